// Checks an experiment against the protocols that users have written for it: each file must load,
// and declare the parameters and metrics that the experiment uses.
import { findProtocol, type LoadedProtocol } from '../protocols/load.ts'
import type { Parameter } from '../protocols/parameters.ts'
import { joinWithOr, type Outcome, readAny } from './quantities.ts'
import { FIELDS } from './settings.ts'

export class OwnProtocols {
  readonly #loaded = new Map<string, Outcome<LoadedProtocol>>()

  /** @param name the name of a built-in protocol, or the absolute path of a file */
  load(name: string): Outcome<LoadedProtocol> {
    let outcome = this.#loaded.get(name)
    try {
      outcome ??= { value: findProtocol(name) }
    } catch (error) {
      outcome = { wrong: (error as Error).message }
    }
    this.#loaded.set(name, outcome)
    return outcome
  }

  /** The error message for a metric `own.NAME` that none of the protocols has. */
  metricFault(metric: string): string | undefined {
    const [, name] = /^(?:(?:lookup|get|put)\.)?own\.([^.]*)/.exec(metric) ?? []
    const all = [...this.#loaded.values()]
    if (name === undefined || all.some((one) => 'wrong' in one)) return undefined
    const names = all.flatMap((one) =>
      'value' in one
        ? Object.keys({ ...one.value.protocol.nodeMetrics, ...one.value.protocol.lookupMetrics })
        : []
    )
    if (names.includes(name)) return undefined
    const known = joinWithOr([...new Set(names)].map((one) => `own.${one}`))
    return `no protocol of this experiment has the metric own.${name}; ${known ? `there are ${known}` : 'declare it in nodeMetrics or lookupMetrics'}`
  }
}

/** Reads a parameter as a value of the same type as its default, `usual`. */
export function readParameter(written: string, usual: Parameter): Outcome<Parameter> {
  if (typeof usual === 'string') return { value: written }
  // Booleans are parsed like any field that takes yes or no, for example `nat.listed`.
  const outcome = typeof usual === 'number' ? readAny(written) : FIELDS.nat.listed.read(written)
  const allowed = typeof usual === 'number' ? 'a number, with or without a unit' : 'yes or no'
  return 'value' in outcome
    ? outcome
    : { wrong: `${allowed}${outcome.wrong && ` (${outcome.wrong})`}` }
}
