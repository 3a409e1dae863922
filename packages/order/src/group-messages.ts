// The messages that nodes exchange about Raft groups. Each concerns one group. Those for the same node travel together in one packet.
import type { NodeId } from '@halley/model'
import type { Pledge } from './disk/layout.ts'
import type { Electorate } from './groups/electorate.ts'
import type { TermCheck } from './indexes/format.ts'
import type { Backlog } from './outbox/format.ts'
import type { Query, Result } from './questions.ts'
import type { MemberId, Members } from './raft/members.ts'
import type { Position, RaftMessage } from './raft/messages.ts'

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
