// Rooms at a gateway, which is any node whose clients join one (docs/build/rooms.md). This file
// admits joins. A join is a call of the instance, and the connection counts as joined when the
// stream from the leader names it (subscription.ts). The connections that one client opens in turn
// share a session, the start of their ids. `replaces` is the id of the client's previous
// connection.
//
// If `onJoin` has read other instances, its verdict may change with them or with the class's code.
// So an admitted connection is checked again after such a change (access.ts). A refused client may
// come back with `waits`: that connection never joins, and ends as `lost` after such a change, so
// that the client tries again.
import type { RoomHandle } from '@halley/aso/room'
import { defined, LruMap, type Rate, TokenBucket } from '@halley/basics'
import { CONNECTION_ID_CHARACTERS, sessionOf } from '@halley/class-model'
import {
  type CallOptions,
  type CallResult,
  checked,
  errorOf,
  HalleyError
} from '@halley/local-client'
import {
  instanceKey,
  JOIN_METHOD,
  type Key,
  orderedKey,
  type SeenRead,
  type Source,
  sourceOf
} from '@halley/model'
import { retryOf } from '@halley/model/retries'
import { groupOf } from '@halley/order'
import { usable } from '../classes/catalog.ts'
import { Access, type Grounds } from './access.ts'
import type { ConnectionsPage, NodeRoomOptions, RoomCommands } from './api.ts'
import { Connection, sizeOfCall } from './connection.ts'
import { roomOf } from './handle.ts'
import type { RoomParts } from './parts.ts'
import { withValues } from './peers.ts'
import { Subscription, WRONG_ANSWER } from './subscription.ts'

/** Connections of one node, with those that are joining. */
const CONNECTIONS = 50_000

/** The visitors at one address: their connections at a node, and how fast they may join. */
const VISITORS = {
  connections: 1_000,
  joins: { size: 1_000, gain: 50, everyMs: 1_000 } satisfies Rate
}

/**
 * Joins and access checks that one node has in flight for a group. Others wait here, to leave room
 * for the calls of those who have joined.
 */
const JOINS_IN_FLIGHT = 64

interface Group {
  readonly subscription: Subscription
  joinsInFlight: number
  /** Joins that wait, by source. The sources take turns. */
  readonly waiting: Map<Source, (() => void)[]>
}

export class NodeRooms implements RoomCommands {
  /** Connections at this node. */
  size = 0
  readonly #parts: RoomParts
  readonly #groups = new Map<number, Group>()
  readonly #visitors = new Map<Source, number>()
  readonly #visitorJoins = new LruMap<Source, TokenBucket>(10_000)
  /**
   * By session: why a client is kept out, if `onJoin` has read other instances or a check has ended
   * its connection.
   */
  readonly #refusals = new LruMap<string, Grounds>(1_000)

  constructor(parts: RoomParts) {
    this.#parts = parts
  }

  readonly join: RoomCommands['join'] = (name, instance, options, listener) => {
    const parts = this.#parts
    const { presence: _, meter: __, waits, replaces = '', args = [], ...caller } = options
    if (!Array.isArray(args))
      throw new HalleyError('ARGUMENTS_INVALID', 'the arguments of a join are an array')
    // Only checks the arguments, so that `join` itself throws if they are invalid.
    sizeOfCall(JOIN_METHOD, args)
    // A character of base64url holds 6 bits. The session of the previous connection, if there was
    // one, replaces the beginning of the random id.
    const random = Buffer.from(parts.random((CONNECTION_ID_CHARACTERS * 6) / 8)).toString(
      'base64url'
    )
    const session = sessionOf(replaces)
    const id = session + random.slice(session.length)
    const connection = new Connection({ parts, id, name, instance, options, listener })
    const { address } = options
    const reader = { object: `${name}/${instance}`, ...(address && { address }) }
    const access = new Access(parts, connection, name, reader)
    const onReads = (reads: readonly SeenRead[]) => {
      access.reads = reads
    }
    // An emit is a call that may not write. Sent as one, the join only checks that `onJoin` would
    // still admit the client (access.ts).
    const send = (event: 'join' | 'emit', as: CallOptions) =>
      parts.call(name, instance, JOIN_METHOD, args, as, { connection: { id, event }, onReads })
    // The version of the class that the join was sent to. Undefined until it is sent, and if it has
    // succeeded but its response was lost.
    let version: number | undefined
    const remember = () => this.#refusals.set(sessionOf(id), { reads: access.reads, version })
    const run = async (): Promise<void> => {
      this.#admit(connection, options.isVisitor ? sourceOf(address) : undefined)
      if (waits) {
        await access.untilChanged(
          this.#refusals.get(session) ?? { reads: [], version: access.target?.version }
        )
        return connection.end('lost')
      }
      const { key, group } = await this.#locate(name, instance)
      const inTurn = (task: () => Promise<unknown>) =>
        takeTurn(this.#groupOf(group), sourceOf(address), task)
      version = access.target?.version
      try {
        await inTurn(() =>
          this.#join(connection, key, group, () =>
            send('join', caller).finally(() => access.afterJoin())
          )
        )
      } catch (error) {
        // The stream may have named the join although its response was lost.
        if (connection.state !== 'joined') throw error
        version = undefined
      }
      this.#refusals.delete(session)
      if (await access.follow(version, () => inTurn(() => send('emit', {})))) remember()
    }
    run().catch((error: unknown) => {
      if (!(error instanceof HalleyError)) throw error
      const isTransient = retryOf(error) !== 'no'
      const reads = access.reads.length
      // If the error has `details.reads`, the client waits for a change before it tries again.
      // After a failed check, it should wait even if the new code refuses it before its first read.
      const isFollowed = !waits && (reads > 0 || this.#refusals.get(session) !== undefined)
      if (isFollowed) remember()
      connection.end(
        isTransient ? 'lost' : 'refused',
        joinError(error, name, isFollowed ? { reads } : {})
      )
    })
    return connection
  }

  readonly connections: RoomCommands['connections'] = async (
    name,
    id
  ): Promise<ConnectionsPage> => {
    const { key, group } = await this.#locate(name, id)
    const result = await this.#parts.ask(group, { kind: 'connections', key })
    if ('code' in result) throw errorOf(result)
    if (result.kind !== 'connections') throw errorOf(WRONG_ANSWER)
    const connections = result.connections.map(
      ({ id, gateway, joinedAt, user, address, info, presence }) =>
        withValues({ id, gateway, joinedAt, ...defined({ user, address }) }, { info, presence })
    )
    return { count: result.size, connections }
  }

  /** `node.room`. */
  readonly room = <T>(name: string, id: string, options: NodeRoomOptions<T> = {}): RoomHandle<T> =>
    roomOf({ ...this.#parts, join: this.join }, name, id, options)

  async #join(
    connection: Connection,
    key: Key,
    group: number,
    send: () => Promise<CallResult>
  ): Promise<void> {
    if (connection.state !== 'joining') return connection.end('left')
    connection.key = key
    this.#groupOf(group).subscription.add(connection)
    // A join returns false if it has to wait, and true if the room has a grace period
    // (ordered/aso/src/guest/room.js).
    const { value } = await send()
    if (value === false)
      throw new HalleyError('BUSY', 'the earlier connection of this client is yet to leave')
    connection.hasGrace = value === true
    connection.admittedAt = this.#parts.steady()
  }

  #groupOf(index: number): Group {
    return this.#groups.getOrInsertComputed(index, () => ({
      subscription: new Subscription(this.#parts, index),
      joinsInFlight: 0,
      waiting: new Map()
    }))
  }

  /** @throws HalleyError BUSY */
  #admit(connection: Connection, visitor: Source | undefined): void {
    const refuse = (message: string, allowed: number): never => {
      this.#parts.count('roomJoinsRefused')
      throw new HalleyError('BUSY', message, { allowed, retryAfterMs: 1_000 })
    }
    if (this.size >= CONNECTIONS)
      refuse(`this node has ${CONNECTIONS} connections of rooms, and takes no more`, CONNECTIONS)
    if (visitor !== undefined) {
      const [now, count] = [this.#parts.steady(), this.#visitors.get(visitor) ?? 0]
      const joins = this.#visitorJoins.getOrInsertComputed(
        visitor,
        () => new TokenBucket(VISITORS.joins, now)
      )
      if (count >= VISITORS.connections)
        refuse(
          `this address has ${count} connections of rooms at this node, and gets no more`,
          VISITORS.connections
        )
      if (!joins.take(now))
        refuse('this address joins rooms too fast; try again in a moment', VISITORS.joins.gain)
      this.#visitors.set(visitor, count + 1)
    }
    this.size++
    connection.cleanups.push(() => {
      this.size--
      if (visitor === undefined) return
      const left = (this.#visitors.get(visitor) ?? 1) - 1
      if (left === 0) this.#visitors.delete(visitor)
      else this.#visitors.set(visitor, left)
    })
  }

  async #locate(name: string, id: string): Promise<{ readonly key: Key; readonly group: number }> {
    const { groups, catalog } = this.#parts
    const key = orderedKey(checked(() => instanceKey(name, id)))
    if (!usable(name, await catalog.find(name), catalog.records).ordered) throw notARoom(name)
    // The catalog may have come from this node's cache, before the node knows the number of groups.
    // Reading it finds the groups.
    if (groups() === undefined) await catalog.read()
    return { key, group: groupOf(key, groups() ?? 1) }
  }
}

async function takeTurn(group: Group, source: Source, task: () => Promise<unknown>): Promise<void> {
  if (group.joinsInFlight < JOINS_IN_FLIGHT) group.joinsInFlight++
  else await new Promise<void>((resolve) => group.waiting.getOrInsert(source, []).push(resolve))
  await task().finally(() => passTurn(group))
}

/**
 * Gives the place of a finished task to the first waiting source, which then goes to the back.
 * Without one, the place becomes free.
 */
function passTurn(group: Group): void {
  const [source, queue] = group.waiting.entries().next().value ?? []
  if (source === undefined || queue === undefined) return void group.joinsInFlight--
  queue.shift()?.()
  group.waiting.delete(source)
  if (queue.length > 0) group.waiting.set(source, queue)
}

function joinError(error: HalleyError, name: string, details: { reads?: number }): HalleyError {
  if (error.details.method === undefined) return error
  const isUnknown = error.code === 'METHOD_UNKNOWN' && error.message.includes(JOIN_METHOD)
  return isUnknown
    ? notARoom(name)
    : new HalleyError(error.code, error.message, { ...error.details, ...details, method: 'onJoin' })
}

function notARoom(name: string): HalleyError {
  return new HalleyError(
    'NOT_A_ROOM',
    `the class ${name} does not extend Room, so its instances cannot be joined`
  )
}
