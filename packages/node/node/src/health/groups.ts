// Checks the Raft groups of ordered objects for `halley health`: whether each has its majority, and
// would keep it if one more node stopped. `judgeGroups` reads the result of a status poll, and
// `groupFindings` turns its verdict into a finding (findings.ts).

import { defined, someOf } from '@halley/basics'
import type { GroupMember, GroupView } from '../cores/index.ts'
import type { Finding } from './findings.ts'

export interface GroupsVerdict {
  /** `all 16 groups of ordered objects have all their members` */
  readonly summary: string
  /** What is wrong now, if anything. */
  readonly warning: string | undefined
  /** Why requests for some ordered objects fail now, if they do. An election only delays them. */
  readonly failing?: string
  /** The reason why no further node may be stopped, or undefined. */
  readonly beforeStop: string | undefined
  /**
   * The worst state of any group. `nodes` are the members that are down or behind, which the
   * message leaves out.
   */
  readonly worst?: Required<Pick<Finding, 'kind' | 'message' | 'nodes'>>
}

/**
 * @param isDown whether this node considers a member down. It may have noticed a stop sooner than
 *   the group's leader
 * @param n how many members a group should have
 */
export function judgeGroups(
  groups: readonly GroupView[],
  isDown: (node: string) => boolean,
  n = 1
): GroupsVerdict {
  const isHealthy = ({ node, state }: GroupMember): boolean => state === 'current' && !isDown(node)
  const everybody = ({ members, outgoing = [] }: GroupView): GroupMember[] => [
    ...members,
    ...outgoing
  ]
  // How many more members may stop before the majority is lost.
  const spareMembers = (members: readonly GroupMember[]): number =>
    members.filter(isHealthy).length - (Math.floor(members.length / 2) + 1)
  const phrase = (found: readonly GroupView[], one: string, many: string): string =>
    `${found.length} of the ${groups.length} groups of ordered objects ${found.length === 1 ? one : many}`

  const absent = new Set(
    groups.flatMap(everybody).flatMap((one) => (isHealthy(one) ? [] : one.node))
  )
  const nodes = [...absent]
  const lost = groups.filter(({ state }) => state === 'lost')
  // A group whose leader is down counts as electing: its followers still name that leader for a
  // moment, and only a leader knows which members have caught up.
  const waiting = groups.filter(
    (group) =>
      group.state === 'electing' ||
      group.state === 'forming' ||
      everybody(group).some((one) => one.node === group.leader && !isHealthy(one))
  )
  const incomplete = groups.filter(({ members }) => members.length < n || !members.every(isHealthy))
  // While its membership changes, a group needs a majority of its former members (`outgoing`) as
  // well.
  const withoutSpare = groups.filter(
    ({ members, outgoing = members }) => Math.min(spareMembers(members), spareMembers(outgoing)) < 1
  )

  // A group reports its loss only after some seconds. So it also counts as lost if half of its
  // members are down.
  const stuck = groups.filter(
    ({ state, members }) =>
      state === 'lost' ||
      (members.length > 0 &&
        2 * members.filter(({ node }) => isDown(node)).length >= members.length)
  )

  // Each of the following is undefined unless some group is in that state. `leaderless` and
  // `faulty` take the worst that applies. `one` and `many` are the verb in the singular and the
  // plural.
  const stateOf = (
    kind: string,
    found: readonly GroupView[],
    one: string,
    many: string,
    what: string
  ) =>
    found.length === 0 ? undefined : { kind, nodes, message: `${phrase(found, one, many)} ${what}` }
  const leaderless =
    stateOf('groups-lost', lost, 'has', 'have', 'no majority') ??
    stateOf('groups-electing', waiting, 'is', 'are', 'still electing a leader or gathering members')
  const faulty = leaderless ?? stateOf('groups-incomplete', incomplete, 'lacks', 'lack', 'a member')
  const failing = stateOf('groups-lost', stuck, 'has', 'have', 'no majority')
  const fragile = stateOf(
    'no-spare-member',
    withoutSpare,
    'would lose its',
    'would lose their',
    'majority if a member stopped'
  )

  const advice = lost.length > 0 ? `. ${LOST_REMEDY}` : ''
  const warning = faulty && faulty.message + absentText(nodes) + advice
  const wouldLose = fragile && fragile.message + absentText(nodes)
  return {
    summary: warning ?? `all ${groups.length} groups of ordered objects have all their members`,
    warning,
    beforeStop: leaderless === undefined ? wouldLose : warning,
    ...defined({ failing: failing?.message, worst: failing ?? faulty ?? fragile })
  }
}

/**
 * @param down the nodes that another problem names already
 * @param isLeaderless some group has had no leader for so long that its requests fail
 */
export function groupFindings(
  verdict: GroupsVerdict | undefined,
  down: readonly string[],
  isLeaderless: boolean
): Finding[] {
  if (verdict?.worst === undefined) return []
  const { worst, warning, beforeStop } = verdict
  const message = worst.message + absentText(worst.nodes.filter((node) => !down.includes(node)))
  const common = { ...worst, message, warning, beforeStop }
  if (warning === undefined)
    return [
      { ...common, level: 'info', remedy: 'Stop a node only if ordered objects may be unavailable' }
    ]
  const failing = verdict.failing ?? (isLeaderless ? warning : undefined)
  const level = failing === undefined ? 'warn' : 'error'
  const remedy = 'Start any member that is down: the groups then recover by themselves'
  return [{ ...common, level, remedy, failing, isDegraded: true, isShortage: true }]
}

function absentText(nodes: readonly string[]): string {
  return nodes.length === 0 ? '' : ` (down or behind: ${someOf(nodes)})`
}

/** No node can tell whether another one will return, so the operator has to. */
export const LOST_REMEDY =
  'Bring the missing nodes back, and the groups continue by themselves. Only if their data is gone for good, see "halley recover", which can lose acknowledged writes'
