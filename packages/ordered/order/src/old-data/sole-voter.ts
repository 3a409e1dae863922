// Undoes a mistake of release 0.3.0: a member mistook an oversized entry of its own for damage, and
// gave up its membership. If it was the group's only voter, no other member can have continued the
// group, so it is safe to make it a member again.
import type { NodeId } from '@halley/model'
import { ENTRY_LIMITS } from '../raft/entry-size.ts'
import type { Log } from '../raft/log.ts'
import { allVoters, type MemberId, nodeOf } from '../raft/members.ts'

/** The id with which this node becomes a member again, if its log shows that mistake. */
export function resignedSoleVoter(log: Log | undefined, self: NodeId): MemberId | undefined {
  if (log === undefined || log.isCutShort) return undefined
  const [member, ...others] = allVoters(log.configuration.members)
  if (member === undefined || others.length > 0 || nodeOf(member) !== self) return undefined
  for (let at = log.base.index + 1; at <= log.last.index; at++)
    if (log.entry(at).changes.length > ENTRY_LIMITS.changes) return member
  return undefined
}
