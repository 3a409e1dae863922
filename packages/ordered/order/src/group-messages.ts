// The messages that nodes exchange about Raft groups. Each concerns one group. Those for the same
// node travel together in one packet (wire/group-messages.ts).
import { type NodeId, REPLICAS } from '@halley/model'
import { PLEDGE } from './disk/layout.ts'
import { ALLOWANCES } from './groups/allowances.ts'
import { ELECTORATE_NODES } from './groups/electorate.ts'
import { GROUPS, TERM_CHECKS } from './indexes/format.ts'
import { BACKLOG } from './outbox/format.ts'
import { RESULTS } from './questions.ts'
import { COUNTER } from './raft/entries.ts'
import { MEMBER_ID, MEMBERS } from './raft/members.ts'
import { POSITION, RAFT_MESSAGE } from './raft/messages.ts'
import {
  BOOLEAN,
  type CaseOf,
  list,
  NODE,
  oneOf,
  optional,
  struct,
  type TypeOf,
  union,
  whole
} from './wire/codec.ts'
import { QUERY } from './wire/queries.ts'

/**
 * `current`: it answers and has the log. `behind`: it is catching up. `lost`: its node no longer
 * has the member.
 */
const MEMBER_STATE = oneOf(['current', 'behind', 'silent', 'lost'])

export type MemberState = TypeOf<typeof MEMBER_STATE>

const LEADER_STATUS = struct({
  /** Whether the leader takes requests. */
  isServing: BOOLEAN,
  /**
   * False just after the group was quiescent (idle), because `states` may date from before that.
   */
  isFresh: BOOLEAN,
  /** The state of each voter, in the order of `allVoters`. */
  states: list(MEMBER_STATE, 2 * REPLICAS),
  backlog: optional(BACKLOG)
})

/** What a node that has data of a group knows about it. */
const GROUP_STATUS = struct({
  /** Absent: the node has given up its membership, and keeps the data only for a recovery. */
  member: optional(MEMBER_ID),
  term: COUNTER,
  last: POSITION,
  members: MEMBERS,
  /** The leader, if the node has heard from it lately. */
  leader: optional(NODE),
  /** Only from the leader itself. */
  leading: optional(LEADER_STATUS)
})

export type GroupStatus = TypeOf<typeof GROUP_STATUS>

const MEMBER_IN_TERM = struct({ member: MEMBER_ID, term: COUNTER })

/**
 * The fields of each type of message. The position of a type is its tag, so a new one goes last.
 */
export const GROUP_MESSAGES = {
  raft: struct({ from: MEMBER_ID, to: MEMBER_ID, rpc: RAFT_MESSAGE }),
  /** Answers a Raft message for a member that the node does not have. */
  vacant: struct({ member: MEMBER_ID }),
  /**
   * A leader wants the node to become a member. Answered by `joined`, once the node has stored its
   * member id.
   */
  invite: struct({ term: COUNTER }),
  joined: struct({ member: MEMBER_ID }),
  /** A leader says that the member is not needed. */
  dismiss: MEMBER_IN_TERM,
  /**
   * Who leads the group? Answered by `found`. `creates`: a client waits, so the groups should be
   * created if there are none. `stray`: the sender has a member that hears from no leader.
   */
  find: struct({ creates: BOOLEAN, stray: optional(MEMBER_IN_TERM) }),
  found: struct({ status: optional(GROUP_STATUS) }),
  /**
   * A question to the leader, and its answer (questions.ts). A follower passes both on, for an
   * origin that cannot reach the leader itself.
   */
  ask: struct({ origin: NODE, id: whole(), query: QUERY }),
  answer: struct({ origin: NODE, id: whole(), result: union('kind', RESULTS) }),
  /**
   * Sent on an operator's command. The receiver begins the message's epoch from the data that it
   * has, as the group's only member.
   */
  recover: struct({}),
  /**
   * `claim`, `pledge` and `release` decide who creates the groups (groups/creation.ts). A pledge
   * carries its sender's electorate.
   */
  claim: struct({ round: whole() }),
  pledge: struct({
    ...PLEDGE.fields,
    nodes: list(NODE, ELECTORATE_NODES),
    mayHaveForgotten: BOOLEAN
  }),
  release: struct({ round: whole() }),
  /**
   * One round trip confirms all leaderships of a node (indexes/server.ts). `denied`: the groups
   * whose checks have failed.
   */
  confirm: struct({ round: whole(), checks: TERM_CHECKS }),
  confirmed: struct({ round: whole(), denied: GROUPS }),
  /**
   * The sender's resource limits, so that a leader can hand over to a member that allows more
   * (groups/allowances.ts).
   */
  allows: struct({ allowances: ALLOWANCES }),
  /**
   * The sender is about to stop (groups/stopping.ts). The leader answers `excused` once the group
   * can do without the sender.
   */
  stopping: struct({}),
  excused: struct({ term: COUNTER })
}

export type GroupMessageBody = CaseOf<'type', typeof GROUP_MESSAGES>

/**
 * @property epoch counts the forced recoveries of the group. A later epoch ends all members of
 *   earlier ones.
 */
export type GroupMessage = GroupMessageBody & { readonly group: number; readonly epoch: number }

export type GroupMessageOf<Type extends GroupMessage['type']> = GroupMessage & {
  readonly type: Type
}

/** @param mayWait the message may wait for other traffic to that node, up to the next heartbeat */
export type Send = (to: NodeId, message: GroupMessage, mayWait?: boolean) => void
