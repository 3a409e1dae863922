// The text with which a run of mutants ends.
import { cpuSecondsOfChildren } from '../runner/cpu.ts'
import type { Mutant } from './mutants.ts'
import type { Verdict } from './trials.ts'

export interface Outcome {
  readonly verdicts: ReadonlyMap<Mutant, Verdict>
  /** The mutants that no test reaches, including those outside the sample. */
  readonly unreached: readonly Mutant[]
  readonly total: number
  /** How many test files passed without a mutant. */
  readonly used: number
  /** The test files that depend on the code, but for which there was no time. */
  readonly unused: readonly string[]
}

export function describe({ file, line, original, replacement }: Mutant): string {
  const short = (code: string) => code.replace(/\s+/g, ' ').replace(/(?<=^.{70}).{2,}/, '…')
  return `${file}:${line}  ${short(original)}  →  ${short(replacement)}`
}

export function report({ verdicts, unreached, total, used, unused }: Outcome): string {
  const byPlace = (a: Mutant, b: Mutant) => a.file.localeCompare(b.file) || a.line - b.line
  const survivors = [...verdicts]
    .sort(([a], [b]) => byPlace(a, b))
    .flatMap(([mutant, verdict]) => {
      if (verdict.is !== 'survived') return []
      return `  ${describe(mutant)}${verdict.untried > 0 ? `  (no time for ${verdict.untried} more test files)` : ''}`
    })
  const places = [...Map.groupBy(unreached.toSorted(byPlace), ({ file }) => file)].map(
    ([file, own]) => `  ${file}:${[...new Set(own.map(({ line }) => line))].join(', ')}`
  )
  const count = (is: Verdict['is']) => [...verdicts.values()].filter((one) => one.is === is).length
  const cpu = cpuSecondsOfChildren()
  return [
    ...(survivors.length > 0 ? ['\nSurvivors:', ...survivors] : []),
    ...(places.length > 0 ? ['\nLines with code that none of the tests reaches:', ...places] : []),
    `\n${used} test files were used, in ${process.uptime().toFixed(0)} s${cpu ? `, with ${cpu.toFixed(0)} s of CPU` : ''}.`,
    ...(unused.length > 0
      ? [
          `There was no time for ${unused.length} more, such as ${unused[0]}. Choose them with --tests.`
        ]
      : []),
    `Of ${total} mutants, ${verdicts.size} were tried: ${count('caught')} caught, ${count('survived')} survived, ${count('unreached')} not reached`
  ].join('\n')
}
