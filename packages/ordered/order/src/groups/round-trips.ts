// Adapts a Raft group to slow links: which nodes are too slow, and how long the election timeout
// has to be. The round-trip times come from the node's latest measurements of its peers' clocks.
import type { ClusterClocks, Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import type { RaftTimes } from '../raft/leader.ts'
import { type MemberId, type Members, nodeOf, reachedByMajority } from '../raft/members.ts'

/**
 * An election timeout grows at most to this multiple, because a pause of this node looks like a
 * slow link.
 */
const LONGEST_ELECTION = 5

/** A slow node is measured again this often. */
const MEASURE_MS = 5_000

/** The latest round-trip time to the node, or 0 if none was measured. */
function roundTripTo({ samples }: ClusterClocks, node: NodeId): Millis {
  const sample = samples.get(node)
  return sample === undefined ? 0 : sample.heardAt - sample.askedAt
}

/** Whether the node answers too late for an election. */
export function isSlow(clocks: ClusterClocks, { electionMs }: RaftTimes, node: NodeId): boolean {
  const isLate = roundTripTo(clocks, node) > electionMs
  if (isLate) clocks.measure(node, MEASURE_MS)
  return isLate
}

/**
 * The election timeout of a member: long enough for two round trips to a majority, or each election
 * would end before its votes arrive.
 */
export function electionMsOf(
  clocks: ClusterClocks,
  { electionMs }: RaftTimes,
  members: Members
): Millis {
  if (members.voters.length === 0) return electionMs
  // `reachedByMajority` finds the highest value, so negated times give the shortest round trip
  // within which a majority answers.
  const speed = (member: MemberId): number => -roundTripTo(clocks, nodeOf(member))
  const needed = -2 * reachedByMajority(members, speed)
  return Math.min(Math.max(electionMs, needed), LONGEST_ELECTION * electionMs)
}
