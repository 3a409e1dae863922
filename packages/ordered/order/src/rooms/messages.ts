// The parts of the questions that a gateway (any node at which clients have joined rooms) asks the
// leader of a group, and of their answers (../questions.ts). One stream carries all rooms of the
// group to the gateway, in pages. docs/internals/ordered.md has an overview.
import {
  CONNECTION_ID_CHARACTERS,
  isConnectionId,
  LEAVE_REASONS,
  type LeaveReason,
  ROOM_LIMITS
} from '@halley/class-model'
import { type ConnectionTerms, USER_BYTES } from '@halley/model'
import {
  BOOLEAN,
  bytes,
  checked,
  list,
  ORDERED_KEY,
  oneOf,
  optional,
  orUndefined,
  struct,
  type TypeOf,
  text,
  union,
  utf8,
  whole
} from '../wire/codec.ts'

/** A poll is answered within this time, even if nothing has happened. */
export const LISTEN_MS = 1_000

/** A gateway that is silent for this long loses its connections. */
export const LEASE_MS = 15_000

/**
 * An announcement is a gateway's report of its clients' presence values and leaves. It has at most
 * this many of each.
 */
export const ANNOUNCED = 1_000

/** The most entries, and the most changes of peers, on a page. */
export const PAGE_ITEMS = 20_000

/** The most connections that an operator is shown. */
export const LISTED_CONNECTIONS = 100

const CONNECTION_ID = checked(
  text(CONNECTION_ID_CHARACTERS),
  isConnectionId,
  'this is no id of a connection'
)

/** A connection: the key of its room, and its id. */
const CONNECTION = { key: ORDERED_KEY, id: CONNECTION_ID }

const STREAM = text(16)
const SMALL_VALUE = bytes(ROOM_LIMITS.presenceBytes)
const MESSAGE = orUndefined(utf8(ROOM_LIMITS.messageBytes))
const IDENTITY = struct({ user: orUndefined(utf8(USER_BYTES)), info: orUndefined(SMALL_VALUE) })

// ── from the gateway ──

/** The connection that makes a call. Only the leader makes the event `leave`. */
export const CONNECTION_TERMS = struct({
  id: CONNECTION_ID,
  event: oneOf<ConnectionTerms['event']>(['join', 'call', 'emit'])
})

/**
 * How far a gateway has read: the id of a stream, and the last page that it has. Pages are numbered
 * from 1. The leader begins a new stream when it cannot continue the old one.
 */
export const CURSOR = struct({ stream: STREAM, page: whole() })

export type Cursor = TypeOf<typeof CURSOR>

/** The reasons that a gateway may give. `refused` is `expired` without a grace period. */
const GATEWAY_REASON = oneOf<LeaveReason | 'refused'>(['left', 'lost', 'expired', 'refused'])

export const ANNOUNCEMENT = struct({
  /**
   * The presence values count only in this stream, and only if `number` is higher than the last.
   * The leaves always count.
   */
  stream: STREAM,
  number: whole(),
  values: list(struct({ ...CONNECTION, presence: SMALL_VALUE }), ANNOUNCED),
  leaves: list(struct({ ...CONNECTION, reason: GATEWAY_REASON }), ANNOUNCED)
})

export type Announcement = TypeOf<typeof ANNOUNCEMENT>

// ── from the leader ──

/** The ids of an audience are part of its event's bytes. */
const AUDIENCE = optional(list(CONNECTION_ID, ROOM_LIMITS.eventBytes / CONNECTION_ID_CHARACTERS))

/** A gateway hears of the joins and leaves of its own connections only. */
const ROOM_ENTRY = union('type', {
  /** `isResumed`: the connection has joined before this stream began. */
  joined: struct({ ...CONNECTION, isResumed: BOOLEAN }),
  left: struct({ ...CONNECTION, reason: oneOf(LEAVE_REASONS), message: MESSAGE }),
  event: struct({
    key: ORDERED_KEY,
    name: utf8(ROOM_LIMITS.nameBytes),
    value: bytes(ROOM_LIMITS.eventBytes),
    to: AUDIENCE,
    except: AUDIENCE
  }),
  /** The stream has named all connections that it resumes. */
  resumed: struct({})
})

export type RoomEntry = TypeOf<typeof ROOM_ENTRY>

/** Without a presence, the peer is gone. Only the first mention of a peer has `identity`. */
const PEER_CHANGE = struct({
  id: CONNECTION_ID,
  presence: orUndefined(SMALL_VALUE),
  identity: orUndefined(IDENTITY)
})

export type PeerChange = TypeOf<typeof PEER_CHANGE>

const ROOM_PEERS = struct({
  key: ORDERED_KEY,
  /** The stream begins to follow the room, and will name all of its peers. */
  isFirst: BOOLEAN,
  changes: list(PEER_CHANGE, PAGE_ITEMS)
})

export type RoomPeers = TypeOf<typeof ROOM_PEERS>

export const ROOM_PAGE = struct({
  ...CURSOR.fields,
  entries: list(ROOM_ENTRY, PAGE_ITEMS),
  peers: list(ROOM_PEERS, PAGE_ITEMS)
})

export type RoomPage = TypeOf<typeof ROOM_PAGE>

/** A stored connection (packages/ordered/class-model/src/rooms.ts), as an operator is shown it. */
export const LISTED_CONNECTION = struct({
  id: CONNECTION_ID,
  gateway: utf8(128),
  ...IDENTITY.fields,
  address: orUndefined(utf8(64)),
  joinedAt: whole(),
  isListed: BOOLEAN,
  message: MESSAGE,
  presence: orUndefined(SMALL_VALUE)
})
