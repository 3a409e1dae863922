// The public form of a report's problems and notices, and the functions with which `halley health`
// and the console sort them for display. findings.ts builds the problems. This file has no imports,
// because the console's page loads it.

/**
 * Something that an operator should know. A node lists each problem once, for as long as it lasts.
 */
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
   * `failing`: requests fail. `degraded`: objects may lack copies, or groups lack members.
   * `unready`: a load balancer should avoid this node. `stop-unsafe`: no other node may be stopped.
   */
  readonly effects: readonly ('failing' | 'degraded' | 'unready' | 'stop-unsafe')[]
}

/**
 * Objects that are stuck in the same way. That is a matter for their author, and no problem of the
 * cluster.
 */
export interface HealthNotice {
  /** Such as `merge-failing`. Later versions may add kinds. */
  readonly kind: string
  /** The ids of the nodes that report such objects. */
  readonly nodes: readonly string[]
  /** How many objects there are, and what they have in common. */
  readonly message: string
  /** What to do. */
  readonly remedy: string
  /**
   * Up to ten of their keys. Only the health has them, and over HTTP only for the scope `operate`.
   */
  readonly keys?: readonly string[]
}

/** The parts of the answer of `GET /v1/health` that are read here. */
interface Report {
  readonly problems: readonly HealthProblem[]
  readonly notices?: readonly HealthNotice[]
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
export function bySection({ problems }: Report): Record<Section | 'remedies', readonly string[]> {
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
