// Arranges the problems that a node reports for the Network section: the worst is the headline.
import { bySection } from '@halley/model/problems'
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
  const trouble = failing.length === 0 ? degraded : [`requests fail: ${failing.join('; ')}`, ...degraded]
  const isWorking = trouble.length === 0
  // Good news is the headline only if there is no other.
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
