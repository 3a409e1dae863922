// The entries of a Raft log, and the messages between the members of one group. They are the RPCs of Ongaro's dissertation, "Consensus:
// Bridging Theory and Practice" (2014), each split into a request and an answer.
import type { Change, Pair } from '../disk/journal.ts'
import type { Members } from './members.ts'

/**
 * The state machine is a sorted map, and an entry says which keys to set and remove. So applying an entry runs no code, and applying it
 * twice is harmless.
 */
export interface Entry {
  readonly term: number
  readonly changes: readonly Change[]
  /** New members. They count from the moment the entry is in a log, committed or not. */
  readonly members?: Members
}

/** The place of an entry in the log. */
export interface Position {
  readonly index: number
  readonly term: number
}

/** The entry up to which a log has been applied to the state on disk, and the members at that point. */
export interface Checkpoint extends Position {
  readonly members: Members
}

/**
 * - `pre`: would you vote for me? It changes no term, so a member that cannot win disturbs nobody (section 9.6)
 * - `real`: ignored by members that hear from a leader (section 4.2.3)
 * - `transfer`: the leader has asked for this election (section 3.10)
 */
export type Ballot = 'pre' | 'real' | 'transfer'

/**
 * - `busy`: the answer is awaited
 * - `idle`: only a heartbeat. The answer may wait for other traffic to the leader's node
 * - `quiescent`: the next heartbeat follows only after `restMs`
 */
export const PACES = ['busy', 'idle', 'quiescent'] as const

export type Pace = (typeof PACES)[number]

export type RaftMessage = { readonly term: number } & (
  | { readonly type: 'vote'; readonly ballot: Ballot; readonly last: Position }
  | { readonly type: 'voted'; readonly ballot: Ballot; readonly isGranted: boolean }
  | {
      readonly type: 'append'
      readonly previous: Position
      readonly entries: readonly Entry[]
      readonly commit: number
      /** All members have the log up to here, so nobody needs to keep it. */
      readonly shared: number
      /** Echoed by the answer, which thereby confirms the leader for all reads that began before this round (section 6.4). */
      readonly round: number
      readonly pace: Pace
    }
  /** The follower has the leader's log up to `index`, durably. */
  | { readonly type: 'appended'; readonly index: number; readonly round: number }
  /** The follower lacks the entry at `previous`. The logs may agree up to `hint`. */
  | { readonly type: 'mismatch'; readonly previous: number; readonly hint: number; readonly round: number }
  /** A piece of the leader's state: all keys after `after`, up to the last of `pairs`, or to the end if `isLast`. */
  | {
      readonly type: 'snapshot'
      readonly checkpoint: Checkpoint
      readonly after: string
      readonly pairs: readonly Pair[]
      readonly isLast: boolean
      readonly round: number
    }
  /** The follower has the snapshot of this index up to the key `upTo`. The last piece is answered by `appended`. */
  | { readonly type: 'installed'; readonly index: number; readonly upTo: string; readonly round: number }
  /** The leader hands over: start an election now. */
  | { readonly type: 'campaign' }
  /** A follower of a quiescent group has been asked for its leader. */
  | { readonly type: 'unquiesce' }
)

/** A follower says that its disk is full. No snapshot has the index 0. */
export const FULL = { type: 'installed', index: 0, upTo: '' } as const

export type MessageOf<Type extends RaftMessage['type']> = RaftMessage & { readonly type: Type }

/** Highest index, term or round that can be read. Keys have six bytes for an index. */
export const HIGHEST = 2 ** 48 - 2 ** 32

/**
 * Highest term or index that a member takes over from another. It counts on from there, and a single number that cannot be read would cost
 * the whole packet, with the messages of other groups.
 */
export const HIGHEST_ADOPTED = HIGHEST - 2 ** 40
