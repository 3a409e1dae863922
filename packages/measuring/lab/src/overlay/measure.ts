// Evaluates the custom metrics that a user's protocol declares (`nodeMetrics` and `lookupMetrics`
// in ../protocols/peer.ts), for one row of the results.
import type { Measured } from '../protocols/peer.ts'
import { brief } from './ids.ts'

/** The values by name, or undefined if there are none. */
export function measure(
  metrics: Readonly<Record<string, (...of: never[]) => Measured>>,
  ...of: unknown[]
): Record<string, number> | undefined {
  let values: Record<string, number> | undefined
  for (const name in metrics) {
    const value = metrics[name]?.(...(of as never[]))
    if (value === undefined) continue
    if (typeof value !== 'boolean' && !Number.isFinite(value))
      throw new TypeError(
        `the metric ${name} is ${brief(value)}; allowed: a finite number, a boolean, or undefined for none`
      )
    values ??= {}
    values[name] = Number(value)
  }
  return values
}
