// Keeps a Raft member that has just started from electing a leader that lacks committed entries, in
// case its disk was rolled back. This is unrelated to the probation of new nodes on an open
// network.
//
// Raft's rule compares a candidate's log with the voter's own. That is enough only if the voter
// remembers what it has acknowledged. A node notices a restored folder and gives up its membership,
// but nothing on a disk shows that the whole disk is a snapshot. So until it hears from a leader, a
// member also compares candidates, itself included, with the logs of all other members that answer.
//
// Each wait of this check is short, since the members that have the entries may be gone for good.
import type { Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import type { RaftTimes } from '../raft/leader.ts'
import type { Position } from '../raft/messages.ts'
import { isBehind } from '../raft/raft.ts'

export class Probation {
  readonly others: readonly NodeId[]
  readonly #times: RaftTimes
  readonly #logs = new Map<NodeId, { readonly last: Position | undefined; readonly at: Millis }>()
  /** When an election first needed this member. */
  #since: Millis | undefined

  /** @param others the nodes of the other voters */
  constructor(others: readonly NodeId[], times: RaftTimes) {
    this.others = others
    this.#times = times
  }

  /** @param last the end of the node's log, if it has a member */
  heard(node: NodeId, last: Position | undefined, now: Millis): void {
    if (this.others.includes(node)) this.#logs.set(node, { last, at: now })
  }

  /**
   * Whether this member may help to elect a candidate with this log. Undefined while it waits for
   * answers.
   */
  admits(candidate: Position, now: Millis): boolean | undefined {
    const { heartbeatMs, electionMs } = this.#times
    this.#since ??= now
    // Give up after a while, because the member with the longer log may be unable to win.
    if (now - this.#since > 3 * electionMs) return true
    // Only the reports of the last two heartbeats count. One longer log rules the candidate out.
    // Otherwise it is admitted once all others have reported, or after one heartbeat.
    const logs = [...this.#logs.values()].filter(({ at }) => now - at < 2 * heartbeatMs)
    if (logs.some(({ last }) => last !== undefined && isBehind(candidate, last))) return false
    return logs.length === this.others.length || now - this.#since >= heartbeatMs ? true : undefined
  }
}
