// Checks the Raft groups of ordered objects for `halley health`: whether each has its majority, and would keep it if one more node stopped.
import type { GroupMember, GroupView } from '@halley/node'

export interface GroupsVerdict {
  /** `all 16 groups of ordered objects have all their members` */
  readonly summary: string
  /** What is wrong now, if anything. */
  readonly warning: string | undefined
  /** The reason why no further node may be stopped, or undefined. */
  readonly beforeStop: string | undefined
}

/** The maximum number of nodes in a sentence. */
const MAX_NAMED = 3

/** @param isDown this node may have noticed a stop sooner than a group's leader */
export function judgeGroups(groups: readonly GroupView[], isDown: (node: string) => boolean): GroupsVerdict {
  const isHealthy = ({ node, state }: GroupMember): boolean => state === 'current' && !isDown(node)
  const spareMembers = (members: readonly GroupMember[]): number =>
    members.filter(isHealthy).length - (Math.floor(members.length / 2) + 1)
  const phrase = (found: readonly GroupView[], one: string, many: string): string =>
    `${found.length} of the ${groups.length} groups of ordered objects ${found.length === 1 ? one : many}`

  const absent = new Set(
    groups.flatMap(({ members }) => members.filter((one) => !isHealthy(one)).map(({ node }) => node))
  )
  const absentText = absent.size === 0 ? '' : ` (down or behind: ${named([...absent])})`
  const lost = groups.filter(({ state }) => state === 'lost')
  const waiting = groups.filter(({ state }) => state === 'electing' || state === 'forming')
  const incomplete = groups.filter(({ members }) => !members.every(isHealthy))
  // While its membership changes, a group needs a majority of its former members (`outgoing`) as well.
  const withoutSpare = groups.filter(
    ({ members, outgoing = members }) => Math.min(spareMembers(members), spareMembers(outgoing)) < 1
  )

  let warning: string | undefined
  if (lost.length > 0)
    warning = `${phrase(lost, 'has', 'have')} no majority${absentText}. If those nodes are gone for good, see "halley recover"`
  else if (waiting.length > 0)
    warning = `${phrase(waiting, 'is', 'are')} still electing a leader or gathering members${absentText}`
  else if (incomplete.length > 0) warning = `${phrase(incomplete, 'lacks', 'lack')} a member${absentText}`
  const haveLeaders = lost.length + waiting.length === 0
  const wouldLose =
    withoutSpare.length === 0
      ? undefined
      : `${phrase(withoutSpare, 'would lose its', 'would lose their')} majority if a member stopped${absentText}`
  return {
    summary: warning ?? `all ${groups.length} groups of ordered objects have all their members`,
    warning,
    beforeStop: haveLeaders ? wouldLose : warning
  }
}

function named(nodes: readonly string[]): string {
  const more = nodes.length > MAX_NAMED ? ` and ${nodes.length - MAX_NAMED} more` : ''
  return `${nodes.slice(0, MAX_NAMED).join(', ')}${more}`
}
