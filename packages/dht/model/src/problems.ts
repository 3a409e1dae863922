// The problems that a node reports, and how the command and the console read them. This file has no imports, because the console's page loads it.

/** Something that an operator should know. A node lists each problem once, for as long as it lasts. */
export interface HealthProblem {
  /** Such as `node-down`. Later versions may add kinds. */
  readonly kind: string
  /** `info` marks a state that is no fault, such as a cluster that cannot spare a node. */
  readonly level: 'info' | 'warn' | 'error'
  /** The ids of the nodes that cause it, as far as they are known. */
  readonly nodes: readonly string[]
  /** What the problem is, in words. */
  readonly message: string
  /** What to do. Problems with a common cause have the same remedy. */
  readonly remedy: string
  /**
   * `failing`: requests fail. `degraded`: objects may lack copies, or groups lack members. `unready`: a load balancer should avoid this node.
   * `stop-unsafe`: no other node may be stopped.
   */
  readonly effects: readonly ('failing' | 'degraded' | 'unready' | 'stop-unsafe')[]
}

/** Objects that are stuck in the same way. That is a matter for their author, and no problem of the cluster. */
export interface HealthNotice {
  /** Such as `merge-failing`. Later versions may add kinds. */
  readonly kind: string
  /** The ids of the nodes that report such objects. */
  readonly nodes: readonly string[]
  /** How many objects there are, and what they have in common. */
  readonly message: string
  /** What to do. */
  readonly remedy: string
  /** Up to ten of their keys. Only the health has them, and over HTTP only for the scope `operate`. */
  readonly keys?: readonly string[]
}

/** The parts of the answer of `GET /v1/health` that are read here. */
interface Report {
  readonly problems?: readonly HealthProblem[]
  readonly notices?: readonly HealthNotice[]
  readonly summary: string
  readonly copies: { readonly short: readonly number[]; readonly unknown: number }
  readonly groups?: readonly {
    readonly state: string
    readonly members: readonly { readonly state: string }[]
  }[]
  readonly failing?: readonly string[]
  readonly remedy?: string
  readonly beforeStop: readonly string[]
  readonly warnings: readonly string[]
}

type Section = 'failing' | 'degraded' | 'warnings' | 'notes'

/** Each notice with its keys and its remedy. */
export function noticesOf({ notices = [] }: Pick<Report, 'notices'>): string[] {
  return notices.map(({ message, keys = [], remedy }) => {
    const named = keys.map((key) => JSON.stringify(key)).join(', ')
    return `${message}${named && ` (${named})`}. ${remedy}`
  })
}

/** The message of each problem in exactly one section, and each remedy once. */
export function bySection(report: Report): Record<Section | 'remedies', readonly string[]> {
  const { problems } = report
  if (problems === undefined) return sectionsOfOlderNode(report)
  const sections: Record<Section, string[]> = { failing: [], degraded: [], warnings: [], notes: [] }
  for (const problem of problems) sections[sectionOf(problem)].push(problem.message)
  const faults = problems.filter(({ level }) => level !== 'info')
  return { ...sections, remedies: [...new Set(faults.map(({ remedy }) => remedy))] }
}

function sectionOf({ effects, level }: HealthProblem): Section {
  if (effects.includes('failing')) return 'failing'
  if (effects.includes('degraded')) return 'degraded'
  return level === 'info' ? 'notes' : 'warnings'
}

/** Nodes before 0.8.0 report only sentences, and several fields may have the same one. */
function sectionsOfOlderNode(report: Report): ReturnType<typeof bySection> {
  const { summary, copies, groups = [], failing = [], remedy, beforeStop, warnings } = report
  const hasCopies = copies.short.every((count) => count === 0) && copies.unknown === 0
  const hasMembers = groups.every(
    ({ state, members }) => state === 'serving' && members.every((one) => one.state === 'current')
  )
  const degraded = hasCopies && hasMembers ? [] : [summary]
  const isNew = (text: string): boolean => ![...failing, ...degraded].some((stated) => stated.includes(text))
  // A reason against a stop may repeat a warning, with its cause added.
  const detailed = warnings.map(
    (warning) => beforeStop.find((reason) => reason.startsWith(warning)) ?? warning
  )
  return {
    failing,
    degraded,
    warnings: detailed.filter(isNew),
    notes: beforeStop.filter((reason) => isNew(reason) && !detailed.includes(reason)),
    remedies: remedy === undefined ? [] : [remedy]
  }
}
