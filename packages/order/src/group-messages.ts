// The messages that nodes exchange about Raft groups. Each concerns one group. Those for the same node travel together in one packet.
import type {
  Caller,
  ClientRequest,
  ClientResponse,
  EncodedValue,
  ExportedRow,
  Key,
  Millis,
  NodeId,
  ObjectRecord,
  Span,
  Totals
} from '@halley/model'
import type { Pledge } from './disk/layout.ts'
import type { Electorate } from './groups/electorate.ts'
import type { IndexRequest, IndexResult, TermCheck } from './indexes/format.ts'
import type {
  Backlog,
  DeadLetter,
  DeadLettersPage,
  Delivered,
  Delivery,
  Recorded,
  SavedSend,
  SendsPage,
  Serial
} from './outbox/format.ts'
import type { MemberId, Members } from './raft/members.ts'
import type { Position, RaftMessage } from './raft/messages.ts'
import type { RoomQuery, RoomResult } from './rooms/messages.ts'

/** What the node of a client asks a group's leader. */
export type Query =
  | { readonly kind: 'request'; readonly request: ClientRequest; readonly caller: Caller }
  /** A long poll. It is answered when the object's revision is not this one (0: no object), or after some seconds. */
  | { readonly kind: 'watch'; readonly key: Key; readonly revision: number }
  | ({ readonly kind: 'list' } & Listing)
  /** From the leader of another group, not from a client. */
  | ({ readonly kind: 'deliver' } & Delivery)
  | RowQuery
  | RoomQuery
  | OutboxQuery
  | IndexRequest

export const CUT_STEPS = ['importing', 'paused', 'marked', 'kept'] as const

/** Takes a consistent snapshot to a step, and renews its lease. Only the first two steps begin one. */
export interface CutStep {
  readonly cut: string
  readonly step: (typeof CUT_STEPS)[number]
  readonly leaseMs: Millis
}

/** The id of a consistent snapshot has this many hex digits. */
export const CUT_DIGITS = 16

/**
 * Makes a query read the state as of this consistent snapshot (objects/consistent-snapshots.ts). If the group does not have it, the current
 * state is read.
 */
export interface AtCut {
  readonly cut?: string | undefined
}

/** An operator takes a consistent snapshot, or exports, imports or cancels sends (outbox/saved.ts). */
export type OutboxQuery =
  /** The count is 1 if the group had the consistent snapshot before. */
  | ({ readonly kind: 'step' } & CutStep)
  | ({ readonly kind: 'sends'; readonly afterSerial?: Serial | undefined } & AtCut)
  /** `senders` is a group. */
  | ({ readonly kind: 'received'; readonly key: Key; readonly senders: number } & AtCut)
  | { readonly kind: 'resend'; readonly sends: readonly SavedSend[] }
  /** Without an id: all sends of the object. `withMessages`: also messages that have no answer, and so may have taken effect. */
  | {
      readonly kind: 'cancel'
      readonly key: Key
      readonly id?: string | undefined
      readonly withMessages: boolean
    }
  | DeadLetterQuery

/** An operator lists, imports, resends or discards dead letters (outbox/dead-letters.ts). The count says how many were resent or discarded. */
export type DeadLetterQuery =
  | ({
      readonly kind: 'dead'
      readonly afterSerial?: Serial | undefined
      readonly withContent: boolean
    } & AtCut)
  | { readonly kind: 'keep'; readonly letters: readonly DeadLetter[] }
  | { readonly kind: 'revive'; readonly serials: readonly Serial[]; readonly withNewIds: boolean }
  | { readonly kind: 'discard'; readonly serials: readonly Serial[] }

export type OutboxResult =
  | { readonly kind: 'count'; readonly count: number }
  | ({ readonly kind: 'sends' } & SendsPage)
  | ({ readonly kind: 'received' } & Recorded)
  | ({ readonly kind: 'dead' } & DeadLettersPage)

export const OUTBOX_QUERIES = ['step', 'sends', 'received', 'resend', 'cancel'] as const

export const DEAD_LETTER_QUERIES = ['dead', 'keep', 'revive', 'discard'] as const

const OUTBOX_KINDS: ReadonlySet<string> = new Set([...OUTBOX_QUERIES, ...DEAD_LETTER_QUERIES])

export function isOutboxQuery(query: Query): query is OutboxQuery {
  return OUTBOX_KINDS.has(query.kind)
}

/** An operator reads the rows of an object (objects/row-pages.ts), or imports some (objects/imports.ts). Both get a RowsPage. */
export type RowQuery = { readonly key: Key } & (
  | ({ readonly kind: 'rows' } & RowListing)
  | ({ readonly kind: 'stage' } & RowPart)
)

/** The most rows on a page, and in a part. */
export const PAGE_ROWS = 1_000

export interface RowListing extends AtCut {
  readonly span: Span
  readonly limit: number
  /** The revision of the snapshot to read; 0 begins one, with the connections. Absent: the page shows the current rows. */
  readonly snapshot?: number | undefined
}

export interface RowPart {
  /** The token of the part before. Absent for the first one. */
  readonly after: string | undefined
  readonly token: string
  readonly rows: readonly ExportedRow<EncodedValue>[]
}

export interface RowsPage {
  /** 0 if there is no object. */
  readonly revision: number
  readonly totals: Totals
  readonly rows: readonly ExportedRow<EncodedValue>[]
  readonly isLast: boolean
  /** On the last page of a snapshot. */
  readonly record?: ObjectRecord | undefined
}

/** The group's objects whose keys have a prefix and come after a key. The keys here are as clients see them. */
export interface Listing extends AtCut {
  readonly prefix: string
  readonly after: string
  readonly limit: number
  readonly withRecords: boolean
}

export interface Listed {
  readonly key: string
  readonly revision: number
  readonly stateBytes: number
  readonly writtenAt: Millis
  readonly codeHash?: string | undefined
  readonly record?: ObjectRecord | undefined
  /** With `record`: the object has rows or connections as well. */
  readonly hasRows?: true | undefined
}

export interface Page {
  readonly objects: readonly Listed[]
  /** Keys of objects that are damaged. */
  readonly unread: readonly string[]
  /** Present if the page ends before the listing does: the last key that it covers. */
  readonly next?: string | undefined
}

/** The revision of an object, or that of its group if it does not exist. */
export interface ObjectRevision {
  readonly revision: number
  readonly exists: boolean
}

export type Result =
  /** The node does not lead the group, or no longer does. `mayHaveRun`: a later leader may still commit the request. */
  | { readonly kind: 'elsewhere'; readonly mayHaveRun: boolean }
  /** `isRecorded`: the request has a receipt, so every attempt gets this response. */
  | { readonly kind: 'response'; readonly response: ClientResponse; readonly isRecorded: boolean }
  | ({ readonly kind: 'presence' } & ObjectRevision)
  | ({ readonly kind: 'page' } & Page)
  | ({ readonly kind: 'rows' } & RowsPage)
  | ({ readonly kind: 'delivered' } & Delivered)
  | RoomResult
  | OutboxResult
  | IndexResult

/** `current`: it answers and has the log. `behind`: it is catching up. `lost`: its node no longer has the member. */
export const MEMBER_STATES = ['current', 'behind', 'silent', 'lost'] as const

export type MemberState = (typeof MEMBER_STATES)[number]

/** What a node that has data of a group knows about it. */
export interface GroupStatus {
  /** Absent: the node has given up its membership, and keeps the data only for a recovery. */
  readonly member?: MemberId | undefined
  readonly term: number
  readonly last: Position
  readonly members: Members
  /** The leader, if the node has heard from it lately. */
  readonly leader?: NodeId | undefined
  /** From the leader itself. */
  readonly leading?: LeaderStatus | undefined
}

export interface LeaderStatus {
  /** Whether it takes requests. */
  readonly isServing: boolean
  /** Of each voter, in the order of `allVoters`. */
  readonly states: readonly MemberState[]
  /** False just after the group was quiescent: the states may be as old as that lasted. */
  readonly isFresh: boolean
  readonly backlog?: Backlog | undefined
}

export type GroupMessageBody =
  | { readonly type: 'raft'; readonly from: MemberId; readonly to: MemberId; readonly rpc: RaftMessage }
  /** Answers a Raft message for a member that the node does not have. */
  | { readonly type: 'vacant'; readonly member: MemberId }
  /** A leader wants the node to become a member. Answered by `joined`, once the node has stored its member id. */
  | { readonly type: 'invite'; readonly term: number }
  | { readonly type: 'joined'; readonly member: MemberId }
  /** A leader says that the member is not needed. */
  | { readonly type: 'dismiss'; readonly member: MemberId; readonly term: number }
  /**
   * Who leads the group? Answered by `found`. `creates`: a client waits, so the groups should be created if there are none. `stray`:
   * the sender has a member that hears from no leader.
   */
  | {
      readonly type: 'find'
      readonly creates: boolean
      readonly stray?: { readonly member: MemberId; readonly term: number } | undefined
    }
  | { readonly type: 'found'; readonly status?: GroupStatus | undefined }
  /** A follower passes these two on, for an origin that cannot reach the leader itself. */
  | { readonly type: 'ask'; readonly origin: NodeId; readonly id: number; readonly query: Query }
  | { readonly type: 'answer'; readonly origin: NodeId; readonly id: number; readonly result: Result }
  /** An operator has the node begin the message's epoch from the data that it has, as the only member. */
  | { readonly type: 'recover' }
  /** One round trip confirms all leaderships of a node (indexes/server.ts). `denied`: the groups whose checks have failed. */
  | { readonly type: 'confirm'; readonly round: number; readonly checks: readonly TermCheck[] }
  | { readonly type: 'confirmed'; readonly round: number; readonly denied: readonly number[] }
  /** These three decide who creates the groups (groups/creation.ts). */
  | { readonly type: 'claim'; readonly round: number }
  | ({ readonly type: 'pledge' } & Pledge & Electorate)
  | { readonly type: 'release'; readonly round: number }

/** @property epoch counts the forced recoveries of the group. A later epoch ends all members of earlier ones. */
export type GroupMessage = GroupMessageBody & { readonly group: number; readonly epoch: number }

export type GroupMessageOf<Type extends GroupMessage['type']> = GroupMessage & { readonly type: Type }

/** @param mayWait the message may wait for other traffic to that node, up to the next heartbeat */
export type Send = (to: NodeId, message: GroupMessage, mayWait?: boolean) => void
