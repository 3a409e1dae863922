// A gateway's side of the rooms of one Raft group (docs/internals/ordered.md). While the gateway
// has connections in these rooms, it keeps one long poll at the leader, and hands each page of the
// leader's stream to the connections.
// In the other direction, it batches their presence values and leaves into announcements.
//
// The stream "names" a connection by the entry `joined`. A new stream names again all connections
// that the leader has for this gateway, and then sends `resumed`. A connection that it has not
// named by then is lost, unless it is still joining.
//
// Presence is announced at most every 8 ms, so the number of messages does not grow with the number
// of moves. After a change of leader, the gateway announces all values again, and keeps the former
// peers for 3 seconds, so that none flickers.
import type { RoomUpdate } from '@halley/aso/room'
import { ROOM_LIMITS } from '@halley/class-model'
import { errorOf, HalleyError, STOPPING } from '@halley/local-client'
import type { FailedResponse, Failure, Key, ResultDecoder } from '@halley/model'
import {
  ANNOUNCED,
  type Announcement,
  type Cursor,
  type RoomEntry,
  type RoomPage,
  type RoomQuery,
  type RoomResult
} from '@halley/order'
import { type Connection, MISSED, type OwnReason, type Upstream } from './connection.ts'
import type { RoomParts } from './parts.ts'
import { Peers, readValue } from './peers.ts'

/**
 * The least time between two announcements, and between two pages with peers. A value that comes
 * after a longer pause is sent at once.
 */
const ANNOUNCE_MS = 8
const PEERS_MS = 16

/** A connection's presence values are passed on at this rate at most, so large ones less often. */
const BYTES_PER_MS = 32

const ANNOUNCEMENT_BYTES = 256 * 1024

/**
 * After this many polls in a row have failed, all connections end: the lease is over, or the group
 * has no leader, so the clients should try another gateway. Polls are counted rather than time, so
 * that a pause of this node ends nothing.
 */
const FAILED_POLLS = 6

/** Between attempts that were refused at once. */
const RETRY_MS = 500

/**
 * The stream names a join as soon as it is committed. If it has not after this time, the connection
 * must have left while no stream ran, and counts as lost.
 */
const UNHEARD_MS = 5_000

const TIDY_MS = 250

interface Room {
  readonly connections: Map<string, Connection>
  /**
   * The connections of this gateway that the stream has named. It follows the room's peers while
   * there are any.
   */
  readonly named: Set<string>
  readonly peers: Peers
}

export class Subscription implements Upstream {
  readonly #parts: RoomParts
  readonly #group: number
  readonly #rooms = new Map<Key, Room>()
  /** Connections whose join the stream has not named yet. */
  readonly #joining = new Set<Connection>()
  /** The presence values and the leaves that are yet to be announced. */
  readonly #changed = new Set<Connection>()
  readonly #leaves = new Map<string, Announcement['leaves'][number]>()
  #cursor: Cursor = { stream: '', page: 0 }
  /**
   * The number of the last announcement. The leader ignores the presence values of one that was
   * overtaken.
   */
  #announced = 0
  #tidyAt = 0
  #isListening = false
  #isAnnouncing = false

  constructor(parts: RoomParts, group: number) {
    this.#parts = parts
    this.#group = group
  }

  /** To be called before the connection's join is sent. */
  add(connection: Connection): void {
    const { key, id, cleanups } = connection
    const { connections } = this.#room(key)
    connection.upstream = this
    connections.set(id, connection)
    this.#joining.add(connection)
    cleanups.push(() => {
      connections.delete(id)
      this.#joining.delete(connection)
      this.#changed.delete(connection)
      // The leader is told of the leave if it knows the connection: a join may have been committed
      // although it has failed here.
      if (this.#rooms.get(key)?.named.has(id)) this.#leave(key, id, connection.reason ?? 'lost')
    })
    if (!this.#isListening) void this.#listen()
  }

  announce(connection: Connection): void {
    if (connection.reason !== undefined)
      return this.#leave(connection.key, connection.id, connection.reason)
    this.#changed.add(connection)
    if (!this.#isAnnouncing) void this.#announce()
  }

  peersOf({ key }: Connection): RoomUpdate & { type: 'peers' } {
    return (this.#rooms.get(key)?.peers ?? new Peers()).all
  }

  #room(key: Key): Room {
    const empty = (): Room => ({ connections: new Map(), named: new Set(), peers: new Peers() })
    return this.#rooms.getOrInsertComputed(key, empty)
  }

  async #ask(query: RoomQuery): Promise<RoomResult | Failure> {
    if (this.#parts.stopping.aborted) return (STOPPING as FailedResponse).failure
    try {
      return await this.#parts.ask(this.#group, query)
    } catch (error) {
      if (!(error instanceof HalleyError)) throw error
      return { code: error.code, message: error.message }
    }
  }

  // ── from the leader ──

  async #listen(): Promise<void> {
    const { self, sleep } = this.#parts
    this.#isListening = true
    for (let failures = 0; this.#rooms.size > 0;) {
      const result = await this.#ask({ kind: 'listen', gateway: self, ...this.#cursor })
      if ('code' in result || result.kind !== 'heard') {
        const failure = 'code' in result ? result : WRONG_ANSWER
        if (++failures >= FAILED_POLLS || failure.code === 'STOPPING') this.#endAll(failure)
        else await sleep(RETRY_MS)
        continue
      }
      failures = 0
      this.#take(result)
      // The pause lets the leader batch presence values.
      if (result.peers.length > 0) await sleep(PEERS_MS)
    }
    this.#isListening = false
  }

  #take({ stream, page, entries, peers }: RoomPage): void {
    const isNew = stream !== this.#cursor.stream
    // A page that is out of turn is ignored, such as the page 0 that only ends a poll.
    if (page !== (isNew ? 1 : this.#cursor.page + 1)) return
    this.#cursor = { stream, page }
    if (isNew) for (const { named } of this.#rooms.values()) named.clear()
    for (const { key, ...changes } of peers) this.#changePeers(this.#room(key), changes)
    for (const entry of entries) this.#takeEntry(entry)
    this.#tidy()
  }

  #changePeers({ peers, connections }: Room, changes: Parameters<Peers['take']>[0]): void {
    const isShown = changes.isFirst && connections.values().some(({ state }) => state === 'joined')
    const update = peers.take(changes, this.#parts.steady(), isShown)
    if (update !== undefined) for (const connection of connections.values()) connection.hear(update)
  }

  #takeEntry(entry: RoomEntry): void {
    if (entry.type === 'resumed') return this.#endUnnamed()
    const room = this.#room(entry.key)
    if (entry.type === 'event') return deliver(room, entry)
    const { key, id } = entry
    const connection = room.connections.get(id)
    if (entry.type === 'left') {
      room.named.delete(id)
      this.#leaves.delete(id)
      return connection?.end(entry.reason, endError(entry))
    }
    room.named.add(id)
    // This node has given the connection up, or has restarted since.
    if (connection === undefined) return this.#leave(key, id, 'lost')
    this.#joining.delete(connection)
    if (connection.state === 'joining') connection.joined(room.peers.all.changed)
    // Events may have been lost between the streams. The new stream also needs the connection's
    // presence again, or its leave.
    if (entry.isResumed) connection.hear(MISSED)
    if (connection.state !== 'ended') this.announce(connection)
  }

  #endUnnamed(): void {
    for (const { connections, named } of this.#rooms.values())
      for (const connection of connections.values())
        if (!named.has(connection.id) && !this.#joining.has(connection))
          connection.end('lost', errorOf(LOST))
  }

  /**
   * Ends the joins that the stream never named, forgets empty rooms, and drops the peers whose
   * grace is over. It looks at all rooms, so it runs at most every TIDY_MS.
   */
  #tidy(): void {
    const now = this.#parts.steady()
    if (now < this.#tidyAt) return
    this.#tidyAt = now + TIDY_MS
    for (const connection of this.#joining)
      if (now - (connection.admittedAt ?? now) > UNHEARD_MS) connection.end('lost', errorOf(LOST))
    for (const [key, room] of this.#rooms) {
      if (room.connections.size + room.named.size === 0) this.#rooms.delete(key)
      else if (room.peers.hasUnconfirmed) this.#changePeers(room, { isFirst: false, changes: [] })
    }
  }

  #endAll(failure: Failure): void {
    const rooms = [...this.#rooms.values()]
    this.#rooms.clear()
    this.#leaves.clear()
    // The next poll asks for a new stream. The old one would not name the ended connections again,
    // so their leaves would never be sent.
    this.#cursor = { stream: '', page: 0 }
    for (const { connections } of rooms)
      for (const connection of connections.values()) connection.end('lost', errorOf(failure))
  }

  // ── to the leader ──

  #leave(key: Key, id: string, reason: OwnReason): void {
    this.#leaves.set(id, { key, id, reason })
    if (!this.#isAnnouncing) void this.#announce()
  }

  async #announce(): Promise<void> {
    const { self, sleep, stopping } = this.#parts
    this.#isAnnouncing = true
    // Yields once, so that other changes of this iteration of the event loop go into the same
    // announcement.
    await undefined
    while (this.#changed.size + this.#leaves.size > 0 && !stopping.aborted) {
      const connections = this.#nextChanged()
      const leaves = this.#leaves
        .values()
        .take(ANNOUNCED / 4)
        .toArray()
      const values = connections.map(({ key, id, presence }) => ({ key, id, presence }))
      // The pause begins before the request, so that the round trip counts towards it.
      const pause = sleep(ANNOUNCE_MS)
      if (values.length + leaves.length > 0) {
        const announcement = {
          stream: this.#cursor.stream,
          number: ++this.#announced,
          values,
          leaves
        }
        for (const { id } of leaves) this.#leaves.delete(id)
        const result = await this.#ask({ kind: 'announce', gateway: self, ...announcement })
        if ('code' in result) {
          // The announcement has failed, so all that is still relevant goes into a later one.
          for (const connection of connections)
            if (connection.state === 'joined') this.#changed.add(connection)
          for (const leave of leaves)
            if (this.#rooms.get(leave.key)?.named.has(leave.id)) this.#leaves.set(leave.id, leave)
          await sleep(RETRY_MS)
        }
      }
      await pause
    }
    this.#isAnnouncing = false
  }

  #nextChanged(): Connection[] {
    const now = this.#parts.steady()
    const taken: Connection[] = []
    let bytes = 0
    for (const connection of this.#changed) {
      if (taken.length === ANNOUNCED || bytes >= ANNOUNCEMENT_BYTES) break
      if (connection.announceAt > now) continue
      this.#changed.delete(connection)
      connection.announceAt = now + connection.presence.length / BYTES_PER_MS
      bytes += connection.key.length + connection.presence.length
      taken.push(connection)
    }
    return taken
  }
}

function deliver(
  { connections }: Room,
  { name, value, to, except }: RoomEntry & { type: 'event' }
): void {
  const updates = new Map<ResultDecoder, RoomUpdate>()
  const excluded = except && new Set(except)
  for (const id of to === undefined ? connections.keys() : new Set(to)) {
    const connection = connections.get(id)
    if (connection === undefined || excluded?.has(id)) continue
    const { decode } = connection
    if (!updates.has(decode))
      updates.set(decode, {
        type: 'event',
        name,
        value: readValue(value, ROOM_LIMITS.eventBytes, decode)
      })
    connection.hear(updates.get(decode) as RoomUpdate)
  }
}

function endError({ reason, message }: RoomEntry & { type: 'left' }): HalleyError {
  if (reason === 'disconnected')
    return new HalleyError('DISCONNECTED', message ?? 'the room has ended this connection')
  return reason === 'deleted'
    ? new HalleyError('DISCONNECTED', 'the instance was deleted')
    : errorOf(LOST)
}

const LOST: Failure = {
  code: 'NOT_JOINED',
  message: 'the room has lost this connection; join again'
}

export const WRONG_ANSWER: Failure = {
  code: 'TIMEOUT',
  message: 'the leader gave the answer to another question'
}
