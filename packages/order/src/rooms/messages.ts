// What a gateway (any node at which clients have joined rooms) asks the leader of a group, and what it is answered. One stream carries all
// rooms of the group to the gateway, in pages. docs/internals/rooms.md has the whole protocol.
import type { Broadcast, EncodedValue, Key, LeaveReason, NodeId, StoredConnection } from '@halley/model'

/** The leader begins a new stream when it cannot continue the old one. Pages are numbered from 1. */
export interface Cursor {
  readonly stream: string
  readonly page: number
}

export type RoomQuery =
  /** A long poll for the page after the cursor. It also renews the lease of the gateway's connections. */
  | ({ readonly kind: 'listen'; readonly gateway: NodeId } & Cursor)
  | ({ readonly kind: 'announce'; readonly gateway: NodeId } & Announcement)
  /** From an operator. */
  | { readonly kind: 'connections'; readonly key: Key }

export const ROOM_QUERIES = ['listen', 'announce', 'connections'] as const

export function isRoomQuery(query: { readonly kind: string }): query is RoomQuery {
  return (ROOM_QUERIES as readonly string[]).includes(query.kind)
}

export interface Announcement {
  /** The values count only in this stream, and only if the number is higher than the last. The leaves always count. */
  readonly stream: string
  readonly number: number
  readonly values: readonly (Named & { readonly presence: EncodedValue })[]
  readonly leaves: readonly (Named & { readonly reason: LeaveReason })[]
}

/** The most values, and the most leaves, in one announcement. */
export const ANNOUNCED = 1_000

/** A connection. */
interface Named {
  readonly key: Key
  readonly id: string
}

/** A gateway hears of the joins and leaves of its own connections only. */
export type RoomEntry =
  /** `isResumed`: it has joined before this stream began. */
  | ({ readonly type: 'joined'; readonly isResumed: boolean } & Named)
  | ({ readonly type: 'left'; readonly reason: LeaveReason; readonly message: string | undefined } & Named)
  | ({ readonly type: 'event'; readonly key: Key } & Broadcast)
  /** The stream has named all connections that it resumes. */
  | { readonly type: 'resumed' }

/** Without a presence, the peer is gone. Only the first mention of a peer has `identity`. */
export interface PeerChange {
  readonly id: string
  readonly presence: EncodedValue | undefined
  readonly identity: Pick<StoredConnection, 'user' | 'info'> | undefined
}

export interface RoomPeers {
  readonly key: Key
  /** The stream begins to follow the room, and will name all of its peers. */
  readonly isFirst: boolean
  readonly changes: readonly PeerChange[]
}

export interface RoomPage extends Cursor {
  readonly entries: readonly RoomEntry[]
  readonly peers: readonly RoomPeers[]
}

/** The most entries, and the most changes of peers, on a page. */
export const PAGE_ITEMS = 20_000

export interface ListedConnection extends StoredConnection {
  readonly id: string
  readonly presence: EncodedValue | undefined
}

/** The most connections that an operator is shown. */
export const LISTED_CONNECTIONS = 100

export type RoomResult =
  | ({ readonly kind: 'heard' } & RoomPage)
  | { readonly kind: 'announced' }
  | { readonly kind: 'connections'; readonly size: number; readonly connections: readonly ListedConnection[] }

export const ROOM_RESULTS = ['heard', 'announced', 'connections'] as const

export function isRoomResult(result: object): result is RoomResult {
  return 'kind' in result && (ROOM_RESULTS as readonly unknown[]).includes(result.kind)
}

/** A poll is answered within this time, even if nothing has happened. */
export const LISTEN_MS = 1_000

/** A gateway that is silent for this long loses its connections. */
export const LEASE_MS = 15_000
