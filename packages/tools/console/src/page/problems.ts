// Arranges the problems that a node reports for the Network section: the worst is the headline.
import { bySection } from '@halley/node/problems'
import type { HealthView } from 'halley'

export interface Problems {
  readonly isWell: boolean
  readonly headline: string
  /** What the headline does not say. */
  readonly warnings: readonly string[]
  readonly remedies: readonly string[]
  /** Why no node may be stopped, if the headline is not the reason. */
  readonly againstStop: readonly string[]
}

export function problemsOf(health: HealthView): Problems {
  const { failing, degraded, warnings, notes, remedies } = bySection(health)
  const trouble =
    failing.length === 0 ? degraded : [`requests fail: ${failing.join('; ')}`, ...degraded]
  const isWorking = trouble.length === 0
  // The headline says that all is well only if there is no trouble and no warning.
  const [headline = '', ...others] = isWorking
    ? [...warnings, 'all copies are where they belong']
    : [...trouble, ...warnings]
  return {
    isWell: isWorking && remedies.length === 0 && warnings.length === 0,
    headline,
    warnings: others,
    remedies,
    againstStop: isWorking ? notes : []
  }
}

/** What is wrong with a running node, by the kind of its problem. The worst comes first. */
const AILMENTS = {
  'disk-hangs': 'disk hangs',
  'disk-refuses': 'refuses writes',
  'writes-refused': 'refuses writes',
  'sandbox-silent': 'sandbox silent',
  'clock-off': 'clock is off',
  'descriptors-short': 'few descriptors',
  overloaded: 'overloaded',
  'disk-slow': 'disk is slow'
}

/** The worst problem of a node that is running. */
export function ailmentOf(id: string, health: HealthView | undefined): string | undefined {
  const own = health?.problems.filter(({ nodes }) => nodes.includes(id))
  return Object.entries(AILMENTS).find(([kind]) =>
    own?.some((problem) => problem.kind === kind)
  )?.[1]
}
