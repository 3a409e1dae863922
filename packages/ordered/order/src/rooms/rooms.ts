// The rooms of a Raft group, for one term of its leader (docs/internals/ordered.md). It knows the
// committed connections, passes presence and broadcasts on to their gateways, and runs `onLeave`
// for each connection that has ended.
//
//   a committed event ──► joins, broadcasts, leaves ──┐
//   announce ──► presence ────────────────────────────┴──► the stream of each gateway in the room
//       │                                                    └──► listen
//       └──► leaves ──┐
//   a lease ends ─────┴──► the event of onLeave, which also removes the connection
//                            └──► or the class marks it as away ──► its grace period ends
//                                 ──► the event of onLeave
//
// Only the connections are stored. A new leader reads them, and each gateway announces its clients'
// presence again. `listen` and `announce` are the gateways' queries (messages.ts). A gateway that
// stops listening loses its lease, and so its connections.
//
// A connection is an attachment of its instance: in CONNECTIONS_TABLE, or in LEAVING_TABLE if the
// class has ended it and `onLeave` is yet to run. It has NO_GATEWAY if its client is away, or if it
// was imported or is unreadable. The successive connections of one client share a session: a prefix
// of their ids.
//
// Before a join, the leader ends the earlier connection of that session. A remote client's session
// is the hash of a secret, so no other client can end its connection. Leases are counted in
// heartbeats, so a paused leader ends none.

import type { Millis } from '@halley/basics'
import {
  decodeConnection,
  hasConnections,
  isConnectionName,
  type LeaveReason,
  NO_GATEWAY,
  type StoredConnection,
  sessionOf,
  storedConnection
} from '@halley/class-model'
import {
  type Attachment,
  type AttachmentChange,
  type Broadcast,
  type Caller,
  type CallRequest,
  type ClientResponse,
  CONNECTIONS_TABLE,
  type EncodedValue,
  encodeValue,
  type Failure,
  type Key,
  keyText,
  LEAVE_METHOD,
  LEAVING_TABLE,
  type NodeId,
  orderedKey,
  parseStub,
  sha256,
  under,
  unlessInvalid
} from '@halley/model'
import { unlessDamaged } from '../disk/layout.ts'
import { KEYS, roomKey } from '../objects/format.ts'
import type { Store } from '../objects/store.ts'
import { isTransientFailure } from '../outbox/parts.ts'
import type { RoomQuery, RoomResult } from '../questions.ts'
import type { LeaderParts } from '../shared-parts.ts'
import { type Announcement, type Cursor, LEASE_MS, LISTED_CONNECTIONS } from './messages.ts'
import { Stream } from './stream.ts'

export interface RoomsInit extends LeaderParts {
  readonly store: Store
  /**
   * Whether the group has the capacity for another event. (This "room" is not a room of clients.)
   */
  readonly hasRoom: () => boolean
  /** Runs an event. `ended` gets no response if the event was discarded. */
  readonly run: (
    request: CallRequest,
    caller: Caller,
    ended: (response?: ClientResponse) => void
  ) => void
}

/** What an event has done to the room of its object. */
export interface RoomChanges {
  readonly key: Key
  readonly born: string
  readonly attached: readonly AttachmentChange[]
  readonly broadcasts: readonly Broadcast[]
}

interface Room {
  readonly key: Key
  /** The id of the instance's life, which tells it from a later instance with the same key. */
  readonly born: string
  readonly connections: Map<string, Connection>
  readonly bySession: Map<string, Connection>
  /** How many connections each gateway has here. */
  readonly gateways: Map<Gateway, number>
}

interface Connection {
  readonly id: string
  readonly room: Room
  readonly gateway: Gateway
  stored: StoredConnection
  /** The client's presence value. Set only while the room's other clients see the connection. */
  presence?: EncodedValue | undefined
  /** Why the connection leaves. Undefined until it is to leave. */
  reason?: LeaveReason
  /** Its access was taken away, so it gets no grace period. */
  isRefused?: boolean
  /**
   * How long its client has been away. It is counted in heartbeats, and each leader begins at 0.
   */
  awayMs: Millis
}

interface Gateway {
  readonly id: NodeId
  readonly connections: Set<Connection>
  /** Undefined if the gateway has missed something. Its next poll begins a new stream. */
  stream: Stream | undefined
  /**
   * How long it has not polled. Counted in heartbeats, so that a pause of this node ends no lease.
   */
  silentMs: Millis
}

/**
 * The peers of a gateway that is silent for this long are no longer shown. They stay connected
 * until the lease ends.
 */
const HIDDEN_MS = 4_000

/** The most runs of onLeave in flight. */
const CONCURRENCY = 64

/**
 * With this many gateways, the polls of any further one are refused, unless it has a connection.
 */
const GATEWAYS = 4_096

export class Rooms {
  readonly #init: RoomsInit
  readonly #rooms = new Map<Key, Room>()
  readonly #gateways = new Map<NodeId, Gateway>()
  /**
   * Rooms that may have lost their last connection, but still have their mark in the group's state
   * (`roomKey`).
   */
  readonly #emptied = new Set<Key>()
  /** The connections whose onLeave is to run now. */
  readonly #leaving = new Set<Connection>()
  /** The connections whose onLeave is tried again at the next heartbeat. */
  readonly #postponed: Connection[] = []
  /** What the next flush has to do for the rooms whose instances were deleted or replaced. */
  readonly #replaced: (() => unknown)[] = []
  #running = 0
  /** Whether a stream may have something to say. */
  #isChanged = false
  /**
   * Whether the connections that were read at the election are known to be committed. That takes a
   * committed entry of this term, and nothing is sent before.
   */
  #isCommitted = false
  #streams = 0

  constructor(init: RoomsInit) {
    this.#init = init
    for (const [name] of init.store.view.scan(under(KEYS.room)))
      this.#load(orderedKey(keyText(name.slice(KEYS.room.length))))
    if (this.#rooms.size === 0) this.#isCommitted = true
    else
      init.leader.afterCommit(() => {
        this.#isCommitted = true
        this.#changed()
      })
  }

  /** Whether the rooms can do without heartbeats, which count the leases and remove the marks. */
  get isIdle(): boolean {
    return this.#gateways.size + this.#emptied.size === 0
  }

  ask(query: RoomQuery, reply: (result: RoomResult | Failure) => void): void {
    if (query.kind === 'connections') return reply(this.#list(query.key))
    if (query.kind === 'listen') return this.#listen(query.gateway, query, reply)
    this.#announce(query.gateway, query)
    reply({ kind: 'announced' })
  }

  /**
   * A join is about to run. The earlier connection of its session leaves first, or it would keep
   * the client's place until its lease ends.
   */
  joining(key: Key, id: string): void {
    const earlier = this.#rooms.get(key)?.bySession.get(sessionOf(id))
    // An earlier connection in its grace period is left alone, since the join itself ends that.
    if (earlier === undefined || earlier.id === id || isAway(earlier.stored)) return
    this.#leave(earlier, 'lost')
    if (this.#init.hasRoom() && this.#leaving.delete(earlier)) this.#runLeave(earlier)
    this.#changed()
  }

  /** An event is committed. A connection that it ends still hears its broadcasts. */
  committed({ key, born, attached, broadcasts }: RoomChanges): void {
    const changes = [...new Map(attached)].filter(([name]) => isConnectionName(name))
    this.#endOtherLife(key, born)
    for (const [name, bytes] of changes) if (bytes !== null) this.#store(key, born, name, bytes)
    const room = this.#rooms.get(key)
    if (room === undefined) return
    for (const broadcast of broadcasts) this.#broadcast(room, broadcast)
    // A name is a table's letter and a connection's id. A connection that the event has only moved
    // to the other table is still `stored`, and stays. The other changed ones have left.
    const stored = new Set(
      changes.flatMap(([name, bytes]) => (bytes === null ? [] : name.slice(1)))
    )
    for (const [name] of changes) {
      const connection = room.connections.get(name.slice(1))
      if (connection !== undefined && !stored.has(connection.id))
        this.#remove(connection, connection.reason ?? (isAway(connection.stored) ? 'lost' : 'left'))
    }
    this.#changed()
  }

  /**
   * An entry has deleted or replaced the object. Its connections go with its other attachments, and
   * an import may bring others. `before` and `after` are its `born`, or undefined for no object.
   * The room changes only after the commit, at the next flush. If it belongs to yet another life by
   * then, it is left alone.
   */
  replaced(key: Key, before: string | undefined, after: string | undefined): void {
    if (this.#init.store.view.read(roomKey(key)) === undefined) return
    const imported = after === undefined ? [] : this.#storedIn(key).connections
    this.#init.leader.afterCommit(() => {
      // The connections first hear what the event has broadcast.
      this.#replaced.push(() => {
        if (this.#rooms.get(key)?.born === before) this.#endOtherLife(key, after)
        if (after === undefined || (this.#rooms.get(key)?.born ?? after) !== after) return
        for (const [name, bytes] of imported) this.#store(key, after, name, bytes, true)
      })
      this.#changed()
    })
  }

  /**
   * Answers the polls for which the inputs so far have brought something, and begins the leaves
   * that are due. Returns false if there was nothing to do.
   */
  flush(): boolean {
    if (!this.#isChanged || !this.#isCommitted) return false
    for (const end of this.#replaced.splice(0)) end()
    this.#isChanged = false
    for (const connection of this.#leaving) {
      if (this.#running >= CONCURRENCY || !this.#init.hasRoom()) break
      this.#leaving.delete(connection)
      this.#runLeave(connection)
    }
    const now = this.#init.now()
    for (const { stream } of this.#gateways.values()) stream?.flush(now)
    return true
  }

  beat(): void {
    if (this.isIdle || !this.#isCommitted) return
    for (const gateway of this.#gateways.values()) {
      gateway.silentMs += this.#init.options.heartbeatMs
      // The connections of a silent gateway are first hidden from their peers. They leave only when
      // its lease ends.
      if (gateway.silentMs > HIDDEN_MS && gateway.stream !== undefined) {
        this.#endStream(gateway)
        for (const connection of gateway.connections) this.#show(connection, undefined)
      }
      if (gateway.silentMs <= LEASE_MS) continue
      for (const connection of gateway.connections)
        if (!isAway(connection.stored)) this.#leave(connection, 'lost')
      if (gateway.connections.size === 0) this.#gateways.delete(gateway.id)
    }
    // A connection without a gateway is away, and leaves when its grace period ends.
    for (const connection of this.#gateways.get(NO_GATEWAY)?.connections ?? []) {
      connection.awayMs += this.#init.options.heartbeatMs
      if (connection.awayMs > (connection.stored.graceMs ?? 0)) this.#leave(connection, 'lost')
    }
    for (const connection of this.#postponed.splice(0)) this.#leaving.add(connection)
    if (this.#init.hasRoom()) this.#removeMarks()
    this.#changed()
  }

  #changed(): void {
    this.#isChanged = true
    this.#init.touched()
  }

  // ── connections ──

  #load(key: Key): void {
    const { born, connections } = this.#storedIn(key)
    for (const [name, bytes] of connections) this.#store(key, born, name, bytes, true)
    if (!this.#rooms.has(key)) this.#emptied.add(key)
  }

  /** A damaged room is left alone. Its next event reports the damage. */
  #storedIn(key: Key): { readonly born: string; readonly connections: readonly Attachment[] } {
    const { store } = this.#init
    const version = unlessDamaged(() => store.peek(key))
    const connections: Attachment[] = []
    unlessDamaged(() => {
      for (const table of [CONNECTIONS_TABLE, LEAVING_TABLE])
        for (const connection of store.attachmentsOf(version).scan(under(table)))
          connections.push(connection)
    })
    return { born: version?.born ?? '', connections }
  }

  /**
   * Adds or updates a connection from its attachment, whose `name` is a table's letter and the id.
   * @param isLoaded the connection was read from the state or imported, and has not just joined
   */
  #store(key: Key, born: string, name: string, bytes: Uint8Array, isLoaded = false): void {
    const [id, stored] = [name.slice(1), connectionIn(bytes)]
    const known = this.#rooms.get(key)?.connections.get(id)
    // A connection whose grace period begins has left, as far as its gateway is concerned. It is
    // added again below, without a gateway.
    if (known !== undefined && isAway(stored) && !isAway(known.stored))
      this.#detach(known, known.reason ?? 'lost')
    const isOld = isLoaded || known !== undefined
    const room = this.#rooms.get(key) ?? {
      key,
      born,
      connections: new Map(),
      bySession: new Map(),
      gateways: new Map()
    }
    this.#rooms.set(key, room)
    let connection = room.connections.get(id)
    if (connection === undefined) {
      const gateway = this.#gateways.get(stored.gateway) ?? this.#addGateway(stored.gateway, !isOld)
      connection = { id, room, gateway, stored, awayMs: 0 }
      room.connections.set(id, connection)
      room.bySession.set(sessionOf(id), connection)
      gateway.connections.add(connection)
      room.gateways.set(gateway, (room.gateways.get(gateway) ?? 0) + 1)
      gateway.stream?.add({ type: 'joined', key, id, isResumed: false })
      if (room.gateways.get(gateway) === 1) this.#follow(gateway, room)
      if (!isOld) this.#init.counts.add('roomJoins')
    }
    connection.stored = stored
    if (name.startsWith(LEAVING_TABLE)) this.#leave(connection, 'disconnected')
    else if (stored.gateway === NO_GATEWAY && !isAway(stored)) this.#leave(connection, 'lost')
  }

  #remove(connection: Connection, reason: LeaveReason): void {
    this.#init.counts.add('roomLeaves')
    if (reason === 'lost') this.#init.counts.add('roomConnectionsLost')
    this.#detach(connection, reason)
  }

  #detach(connection: Connection, reason: LeaveReason): void {
    const { id, room, gateway, stored } = connection
    const others = (room.gateways.get(gateway) ?? 1) - 1
    this.#show(connection, undefined)
    this.#leaving.delete(connection)
    room.connections.delete(id)
    if (room.bySession.get(sessionOf(id)) === connection) room.bySession.delete(sessionOf(id))
    gateway.connections.delete(connection)
    gateway.stream?.add({ type: 'left', key: room.key, id, reason, message: stored.message })
    if (others > 0) return void room.gateways.set(gateway, others)
    room.gateways.delete(gateway)
    gateway.stream?.unfollow(room.key)
    if (room.connections.size > 0) return
    this.#rooms.delete(room.key)
    this.#emptied.add(room.key)
  }

  /** Removes all connections of the key's room, if that belongs to another life than `born`. */
  #endOtherLife(key: Key, born: string | undefined): void {
    const room = this.#rooms.get(key)
    if (room === undefined || room.born === born) return
    // After an import there is an instance again, which the clients may join.
    for (const connection of room.connections.values())
      this.#remove(connection, born === undefined ? 'deleted' : 'lost')
    this.#changed()
  }

  /**
   * Removes the marks of rooms without connections. A join that is not committed yet counts as a
   * connection.
   */
  #removeMarks(): void {
    const { store } = this.#init
    const isEmpty = (key: Key): boolean => !hasConnections(store.attachmentsOf(store.peek(key)))
    const keys = this.#emptied.values().take(1_000).toArray()
    for (const key of keys) this.#emptied.delete(key)
    const empty = keys.filter((key) => unlessDamaged(() => isEmpty(key)))
    if (empty.length > 0) store.append(empty.map((key) => [roomKey(key), null]))
  }

  // ── leaving ──

  #leave(connection: Connection, reason: LeaveReason): void {
    if (connection.reason === undefined) this.#leaving.add(connection)
    if (connection.reason === undefined || reason === 'disconnected') connection.reason = reason
    this.#show(connection, undefined)
  }

  /**
   * Runs the event of onLeave. It does nothing if the connection is gone, so it may be repeated.
   */
  #runLeave(connection: Connection): void {
    const { self, store, run } = this.#init
    const { id, room, reason = 'lost' } = connection
    if (room.connections.get(id) !== connection) return
    const version = unlessDamaged(() => store.load(room.key))
    if (version?.born !== room.born) return void this.#postponed.push(connection)
    const stub = parseStub(version.code?.source)
    if (stub === undefined) return this.#removeWithoutHook(connection)
    const mayBeginGrace = !isAway(connection.stored) && !connection.isRefused
    const payload = encodeValue([LEAVE_METHOD, reason, mayBeginGrace])
    const request = {
      op: 'call',
      key: room.key,
      payload,
      instance: { ...stub, mode: 'call-existing' }
    } as const
    this.#running++
    run(request, { id: self, connection: { id, event: 'leave' } }, (response) => {
      this.#running--
      if (response === undefined || (!response.ok && isRetryable(response.failure)))
        this.#postponed.push(connection)
      else if (!response.ok) this.#removeWithoutHook(connection)
      this.#changed()
    })
  }

  /**
   * Removes a connection without running `onLeave`, because that has had its one run and failed, or
   * the object is no instance.
   */
  #removeWithoutHook(connection: Connection): void {
    const { store, leader } = this.#init
    const { key, born } = connection.room
    const attached = [CONNECTIONS_TABLE, LEAVING_TABLE].map(
      (table) => [table + connection.id, null] as const
    )
    const isAppended = unlessDamaged(() => {
      const before = store.load(key)
      if (before?.born !== born) return false
      store.append([], { key, before, after: store.next(before), attached })
      return true
    })
    if (isAppended)
      leader.afterCommit(() => this.committed({ key, born, attached, broadcasts: [] }))
    else this.#postponed.push(connection)
  }

  // ── gateways ──

  /** @param hasMissedNothing the gateway has had no connection before, so its stream begins now */
  #addGateway(id: NodeId, hasMissedNothing: boolean): Gateway {
    const gateway: Gateway = { id, connections: new Set(), stream: undefined, silentMs: 0 }
    this.#gateways.set(id, gateway)
    if (hasMissedNothing) this.#beginStream(gateway)
    return gateway
  }

  #beginStream(gateway: Gateway): Stream {
    const { secret, epoch, leader } = this.#init
    const stream = new Stream(
      sha256(`${secret} ${epoch} ${leader.term} ${this.#streams++}`).slice(0, 16)
    )
    gateway.stream = stream
    const rooms = new Set<Room>()
    for (const { id, room } of gateway.connections) {
      stream.add({ type: 'joined', key: room.key, id, isResumed: true })
      rooms.add(room)
    }
    stream.add({ type: 'resumed' })
    for (const room of rooms) this.#follow(gateway, room)
    return stream
  }

  #endStream(gateway: Gateway): void {
    gateway.stream?.release()
    gateway.stream = undefined
  }

  /** Makes the gateway's stream carry the peers of a room, beginning with all present ones. */
  #follow({ stream }: Gateway, { key, connections }: Room): void {
    if (stream === undefined) return
    stream.follow(key)
    for (const { id, presence, stored } of connections.values())
      if (presence !== undefined) stream.change(key, { id, presence, identity: stored })
  }

  #listen(id: NodeId, cursor: Cursor, reply: (result: RoomResult | Failure) => void): void {
    if (!this.#gateways.has(id) && this.#gateways.size >= GATEWAYS) return reply(TOO_MANY_GATEWAYS)
    const gateway = this.#gateways.get(id) ?? this.#addGateway(id, true)
    gateway.silentMs = 0
    if (gateway.stream?.continues(cursor) === false) this.#endStream(gateway)
    const stream = gateway.stream ?? this.#beginStream(gateway)
    stream.listen(cursor, (page) => reply({ kind: 'heard', ...page }), this.#init.now())
    this.#changed()
  }

  #announce(from: NodeId, { stream: streamId, number, values, leaves }: Announcement): void {
    const own = (key: Key, id: string): Connection | undefined => {
      const connection = this.#rooms.get(key)?.connections.get(id)
      return connection?.gateway.id === from ? connection : undefined
    }
    const stream = this.#gateways.get(from)?.stream
    if (stream?.id === streamId && number > stream.announced) {
      stream.announced = number
      for (const { key, id, presence } of values) {
        const connection = own(key, id)
        if (connection?.stored.isListed && connection.reason === undefined)
          this.#show(connection, presence)
      }
    }
    for (const { key, id, reason } of leaves) {
      const connection = own(key, id)
      if (connection === undefined) continue
      connection.isRefused ||= reason === 'refused'
      this.#leave(connection, reason === 'refused' ? 'expired' : reason)
    }
    this.#changed()
  }

  /** Tells the room's gateways a connection's presence value, or with undefined that it is gone. */
  #show(connection: Connection, presence: EncodedValue | undefined): void {
    const { id, room, stored, presence: before } = connection
    if ((presence ?? before) === undefined) return
    connection.presence = presence
    const change = { id, presence, identity: before === undefined ? stored : undefined }
    for (const { stream } of room.gateways.keys()) stream?.change(room.key, change)
  }

  #broadcast({ key, connections, gateways }: Room, broadcast: Broadcast): void {
    const { counts } = this.#init
    const { to } = broadcast
    const entry = { type: 'event', key, ...broadcast } as const
    const reached =
      to === undefined
        ? gateways.keys()
        : new Set(to.flatMap((id) => connections.get(id)?.gateway ?? []))
    counts.add('roomBroadcasts')
    for (const gateway of reached) {
      gateway.stream?.add(entry)
      if (gateway.stream?.isOverflowing) this.#endStream(gateway)
    }
  }

  #list(key: Key): RoomResult {
    const all = this.#rooms.get(key)?.connections ?? new Map<string, Connection>()
    const connections = [...all.keys()]
      .sort()
      .slice(0, LISTED_CONNECTIONS)
      .map((id) => ({ ...(all.get(id) as Connection).stored, id, presence: all.get(id)?.presence }))
    return { kind: 'connections', size: all.size, connections }
  }
}

function connectionIn(bytes: Uint8Array): StoredConnection {
  const stored = unlessInvalid(() => storedConnection(decodeConnection(bytes)))
  return stored ?? storedConnection({ gateway: NO_GATEWAY })
}

/** Whether the connection is in its grace period. */
function isAway({ gateway, graceMs }: StoredConnection): boolean {
  return gateway === NO_GATEWAY && graceMs !== undefined
}

function isRetryable(failure: Failure): boolean {
  return isTransientFailure(failure) || failure.code === 'STORAGE_EXCEEDED'
}

const TOO_MANY_GATEWAYS: Failure = {
  code: 'BUSY',
  message: `${GATEWAYS} nodes listen to the rooms of this group already`,
  details: { allowed: GATEWAYS }
}
