// The verdict on a run of checks, and its text. For a run that passes, the text fits on a screen.

import type { Result } from './job.ts'
import type { Cost, Failure } from './news.ts'

export interface Run {
  /** The jobs that an interruption kept from starting. */
  readonly notRun: number
  /** Whether a skip fails, unless the machine cannot offer what the test needs. */
  readonly isStrict: boolean
  readonly wallSeconds: number
  readonly cpuSeconds: number | undefined
}

/**
 * The prefix of a skip's reason if no installation would help, as in "this machine has no ::1". CI
 * allows only such skips.
 */
const BEYOND_THE_MACHINE = 'this machine '

/** How many lines of each failure's message are shown. Its log has the others. */
const MESSAGE_LINES = 30

export function summarize(all: readonly Result[], run: Run): { text: string; hasPassed: boolean } {
  const results = run.isStrict ? all.map(withSkipsAsFailures) : all
  const failures = results.flatMap(({ failures, log }) =>
    failures.map(({ where, message }) => ({
      where,
      message: [...message.trimEnd().split('\n').slice(0, MESSAGE_LINES), `output: ${log}`].join(
        '\n'
      )
    }))
  )
  const skips = results.flatMap(({ skips }) => skips)
  failures.push(...failuresOfRun(results, run))

  const cpu = run.cpuSeconds === undefined ? '' : `, ${run.cpuSeconds.toFixed(0)} s of CPU`
  const passed = results.reduce((sum, result) => sum + result.passed, 0)
  const lines = [
    ...partsOf(results),
    ...[...Map.groupBy(skips, ({ reason }) => reason)].map(
      ([reason, [first, ...others]]) =>
        `not run, because ${reason}: ${first?.where}${others.length > 0 ? `, and ${others.length} more` : ''}`
    ),
    ...failures.map(({ where, message }) => `\nFAILED ${where}\n${message.replace(/^/gm, '    ')}`),
    `\n${run.wallSeconds.toFixed(0)} s${cpu}, on Node ${process.versions.node}`,
    `${passed} passed, ${failures.length} failed, ${skips.length} skipped`
  ]
  return { text: lines.join('\n'), hasPassed: failures.length === 0 }
}

function withSkipsAsFailures(result: Result): Result {
  const skips = result.skips.filter(({ reason }) => reason.startsWith(BEYOND_THE_MACHINE))
  const missed = result.skips
    .filter((skip) => !skips.includes(skip))
    .map(({ where, reason }) => ({
      where,
      message: `did not run, which CI does not allow: ${reason}`
    }))
  return { ...result, skips, failures: [...result.failures, ...missed] }
}

function failuresOfRun(results: readonly Result[], { notRun }: Run): Failure[] {
  if (notRun > 0)
    return [{ where: 'the run', message: `was interrupted before ${notRun} of its jobs` }]
  if (results.every(({ passed, failures }) => passed + failures.length === 0))
    return [{ where: 'the run', message: 'checked nothing' }]
  return []
}

/** A line for each kind of step, which names its parts, and a line for all test files. */
function partsOf(results: readonly Result[]): string[] {
  const parts = Map.groupBy(results, ({ job }) =>
    job.files ? 'tests' : `${job.name.split(' ')[0]}`
  )
  return [...parts]
    .sort(([a], [b]) => a.localeCompare(b))
    .map(([name, all]) => {
      const hasFailed = all.some(({ failures }) => failures.length > 0)
      const verdict = hasFailed ? 'FAILED' : all.some(({ passed }) => passed > 0) ? 'ok' : 'not run'
      const files = all.flatMap(({ job }) => job.files ?? [])
      const parts = all.map(({ job }) => job.name.slice(name.length + 1)).sort()
      const detail = files.length > 0 ? `${files.length} files` : parts.join(', ')
      return `${verdict.padEnd(8)}${name.padEnd(12)}${detail}`.trimEnd()
    })
}

/** A table, in which the most expensive checks come last. */
export function costsOf(results: readonly Result[]): string {
  const costs = results
    .flatMap((result) => result.costs)
    .sort((a, b) => a.cpuSeconds - b.cpuSeconds)
  const row = ({ cpuSeconds, wallSeconds, name }: Cost) =>
    `${cpuSeconds.toFixed(1).padStart(7)}${wallSeconds.toFixed(1).padStart(8)}  ${name}`
  return ['  CPU s  wall s', ...costs.map(row)].join('\n')
}
