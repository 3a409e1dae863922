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
  const counts = ({ node, state }: GroupMember): boolean => state === 'current' && !isDown(node)
  const spare = (members: readonly GroupMember[]): number =>
    members.filter(counts).length - (Math.floor(members.length / 2) + 1)
  const some = (found: readonly GroupView[], one: string, many: string): string =>
    `${found.length} of the ${groups.length} groups of ordered objects ${found.length === 1 ? one : many}`

  const absent = new Set(
    groups.flatMap(({ members }) => members.filter((one) => !counts(one)).map(({ node }) => node))
  )
  const who = absent.size === 0 ? '' : ` (down or behind: ${named([...absent])})`
  const lost = groups.filter(({ state }) => state === 'lost')
  const waiting = groups.filter(({ state }) => state === 'electing' || state === 'forming')
  const short = groups.filter(({ members }) => !members.every(counts))
  const tight = groups.filter(
    ({ members, outgoing = members }) => Math.min(spare(members), spare(outgoing)) < 1
  )

  let warning: string | undefined
  if (lost.length > 0)
    warning = `${some(lost, 'has', 'have')} no majority${who}. If those nodes are gone for good, see "halley recover"`
  else if (waiting.length > 0)
    warning = `${some(waiting, 'is', 'are')} still electing a leader or gathering members${who}`
  else if (short.length > 0) warning = `${some(short, 'lacks', 'lack')} a member${who}`
  const isServed = lost.length + waiting.length === 0
  const wouldLose =
    tight.length === 0
      ? undefined
      : `${some(tight, 'would lose its', 'would lose their')} majority if a member stopped${who}`
  return {
    summary: warning ?? `all ${groups.length} groups of ordered objects have all their members`,
    warning,
    beforeStop: isServed ? wouldLose : warning
  }
}

function named(nodes: readonly string[]): string {
  const more = nodes.length > MAX_NAMED ? ` and ${nodes.length - MAX_NAMED} more` : ''
  return `${nodes.slice(0, MAX_NAMED).join(', ')}${more}`
}
