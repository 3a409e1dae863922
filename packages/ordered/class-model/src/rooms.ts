// The connections and broadcasts of a room (docs/build/rooms.md), as the handlers of its instance
// read and write them. Connections are attachments (keyed values stored beside the object's state),
// so they commit together with the changes of `onJoin` and `onLeave`. Broadcasts are part of an
// event's outcome, and are never stored.

import type { Millis } from '@halley/basics'
import {
  type Attachments,
  type Broadcast,
  type ChangedAttachments,
  CONNECTIONS_TABLE,
  decodeValue,
  type EncodedValue,
  encodeValue,
  type Failure,
  isPlainObject,
  keyText,
  LEAVING_TABLE,
  ModelError,
  textKey,
  USER_BYTES,
  under,
  type Value
} from '@halley/model'

export const ROOM_LIMITS = {
  connections: 20_000,
  /** Encoded bytes of a connection's presence, and of what `onJoin` returns. */
  presenceBytes: 4_096,
  /**
   * The size of an event, with its name and its audience. The sandbox limits it as it does a row.
   */
  eventBytes: 65_536,
  nameBytes: 256,
  /** The size of the message that `disconnect` gives the client. */
  messageBytes: 1_024,
  /** The longest grace period. */
  graceMs: 600_000,
  /** The most connections of a room with a grace period, because a join there reads them all. */
  connectionsWithGrace: 1_000,
  /** What one handler may read of the connections. */
  readBytes: 8 * 1024 * 1024
} as const

/**
 * The `gateway` of a connection without a client: the client is away, or the connection was
 * imported or is unreadable.
 */
export const NO_GATEWAY = '-'

export const LEAVE_REASONS = ['left', 'lost', 'expired', 'disconnected', 'deleted'] as const

export type LeaveReason = (typeof LEAVE_REASONS)[number]

export const CONNECTION_ID_CHARACTERS = 16

/**
 * The ids of all connections that one client opens in turn begin with the same characters, its
 * session. A room has at most one connection of a session, so a client that joins again replaces
 * its earlier connection.
 */
export const SESSION_CHARACTERS = 11

export function sessionOf(connection: string): string {
  return connection.slice(0, SESSION_CHARACTERS)
}

/** What the nodes need of a stored connection. */
export interface StoredConnection {
  readonly gateway: string
  readonly user: string | undefined
  readonly address: string | undefined
  readonly info: EncodedValue | undefined
  readonly joinedAt: Millis
  /** Whether the room's other clients see this connection. */
  readonly isListed: boolean
  /** The message for the client that was passed to `disconnect`. */
  readonly message: string | undefined
  /**
   * Set while the client is away: the length of the grace period, after which the connection leaves
   * the room.
   */
  readonly graceMs: number | undefined
}

/**
 * Parses a stored connection. Code in the sandbox has written it, so each field is checked.
 * @throws ModelError
 */
export function storedConnection(value: Value): StoredConnection {
  const { gateway, user, address, info, joinedAt, isListed, message, graceMs } = fieldsOf(value)
  return {
    gateway: text(gateway, 'the gateway', 128),
    user: user === undefined ? user : text(user, 'the user', USER_BYTES),
    address: address === undefined ? address : text(address, 'the address', 64),
    info:
      info === undefined
        ? info
        : encodeValue(info, 'what onJoin returns', ROOM_LIMITS.presenceBytes),
    joinedAt: Number.isSafeInteger(joinedAt) ? Math.max(0, Number(joinedAt)) : 0,
    isListed: isListed === true,
    message:
      message === undefined ? message : text(message, 'the message', ROOM_LIMITS.messageBytes),
    graceMs: Number.isSafeInteger(graceMs)
      ? Math.min(Number(graceMs), ROOM_LIMITS.graceMs)
      : undefined
  }
}

export function isConnectionId(id: unknown): id is string {
  return typeof id === 'string' && id.length === CONNECTION_ID_CHARACTERS && /^[\w-]+$/.test(id)
}

export function isConnectionName(name: string): boolean {
  return name[0] === CONNECTIONS_TABLE || name[0] === LEAVING_TABLE
}

export type Read<T> = { readonly value: T } | Failure

/**
 * The room as one run of a handler sees it, in the form of rows. A key is the letter of a table and
 * the id of a connection. A put under any other key is a broadcast.
 */
export class RoomTransaction {
  /** Undefined unless the run has broadcast, or has changed a connection. */
  broadcasts: Broadcast[] | undefined
  /** Set if the handler wrote a value that the sandbox allows, but a room does not. */
  failure: Failure | undefined
  readonly #changed: Attachments & Pick<ChangedAttachments, 'set'>
  #readBytes = 0

  constructor(changed: ChangedAttachments) {
    this.#changed = changed
  }

  get(key: string): Read<Value | undefined> {
    const bytes = isConnectionName(key) ? this.#changed.get(textKey(key)) : undefined
    if (bytes === undefined) return { value: undefined }
    return this.#mayRead(bytes) ? { value: decodeConnection(bytes) } : TOO_MANY_READS
  }

  list(
    { after }: { readonly after?: string | undefined },
    limit: number
  ): Read<{ key: string; value: Value }[]> {
    const all = under(CONNECTIONS_TABLE)
    const span = after?.startsWith(CONNECTIONS_TABLE) ? { ...all, after: textKey(after) } : all
    const rows: { key: string; value: Value }[] = []
    for (const [name, bytes] of this.#changed.scan(span)) {
      if (rows.length >= limit) break
      if (!this.#mayRead(bytes)) return TOO_MANY_READS
      rows.push({ key: keyText(name), value: decodeConnection(bytes) })
    }
    return { value: rows }
  }

  count(): Read<number> {
    return { value: this.#changed.totals(CONNECTIONS_TABLE).count }
  }

  set(key: string, value: Value | undefined): void {
    this.broadcasts ??= []
    try {
      if (!isConnectionName(key)) return void this.broadcasts.push(broadcastOf(value))
      if (!isConnectionId(key.slice(1)))
        throw new ModelError('VALUE_INVALID', 'this is no id of a connection')
      if (value !== undefined) storedConnection(value)
      this.#changed.set(
        key,
        value === undefined ? null : encodeValue(value, 'the connection', STORED_BYTES)
      )
    } catch (error) {
      if (!(error instanceof ModelError)) throw error
      this.failure ??= { code: error.code, message: error.message }
    }
  }

  #mayRead(bytes: Uint8Array): boolean {
    this.#readBytes += bytes.length
    return this.#readBytes <= ROOM_LIMITS.readBytes
  }
}

/**
 * The size limit of a stored connection, which is that of a row. A user's claims take at most half
 * of it.
 */
const STORED_BYTES = 65_536

/** @throws ModelError */
export function decodeConnection(bytes: Uint8Array): Value {
  return decodeValue(bytes, 'the connection', STORED_BYTES)
}

function broadcastOf(given: Value | undefined): Broadcast {
  const { name, value = null, to, except } = fieldsOf(given)
  // Text that is not a connection id cannot match any connection, so it is dropped.
  const idsOf = (ids: Value | undefined) =>
    Array.isArray(ids) ? ids.filter(isConnectionId) : undefined
  return {
    name: text(name, 'the name of an event', ROOM_LIMITS.nameBytes),
    value: encodeValue(value, 'the event', ROOM_LIMITS.eventBytes),
    to: idsOf(to),
    except: idsOf(except)
  }
}

function fieldsOf(value: Value | undefined): Readonly<Record<string, Value | undefined>> {
  return isPlainObject(value) ? (value as Record<string, Value>) : {}
}

function text(value: Value | undefined, what: string, bytes: number): string {
  if (typeof value === 'string' && value.isWellFormed() && Buffer.byteLength(value) <= bytes)
    return value
  throw new ModelError('VALUE_INVALID', `${what} is text of at most ${bytes} bytes`)
}

const TOO_MANY_READS: Failure = {
  code: 'ROWS_EXCEEDED',
  message: `a call may read ${ROOM_LIMITS.readBytes} bytes of connections; use this.room.size or this.room.get`
}
