// Gives a spread to a suite that measures each thing once: its measurement runs several times.
import { count, showRounds, sum } from './figures.ts'

const RUNS = 3

/** The results of a suite's runs. With `--short` there is only one. */
export type Runs<Result> = readonly [Result, ...Result[]]

/** Makes a suite's `bench` of the function that measures once. */
export function repeated<Result>(
  measure: (input: string | undefined, isShort: boolean) => Promise<Result>
) {
  return async (input?: string, isShort = false): Promise<Runs<Result>> => {
    const runs: [Result, ...Result[]] = [await measure(input, isShort)]
    while (!isShort && runs.length < RUNS) {
      // If the next run fails, this one is still in the log.
      process.stderr.write(`${JSON.stringify(runs.at(-1))}\n`)
      runs.push(await measure(input, isShort))
    }
    return runs
  }
}

/** Such as `120 ± 14`, for one figure of each run. */
export function across<Result>(
  runs: readonly Result[],
  of: (run: Result) => number | undefined
): string {
  return showRounds(runs.map(of))
}

/** Failures are added up, because a median would hide those of a single run. */
export function total<Result>(runs: readonly Result[], of: (run: Result) => number): number {
  return sum(runs.map(of))
}

/** For a worst case, which a median would hide too. */
export function most<Result>(runs: readonly Result[], of: (run: Result) => number): string {
  return count(Math.max(...runs.map(of)))
}

/** The runs of each row of a table. All runs have the same rows. */
export function byRow<Result, Row>(
  runs: Runs<Result>,
  rowsOf: (run: Result) => readonly Row[]
): Runs<Row>[] {
  const [first, ...others] = runs
  return rowsOf(first).map((row, at) => [row, ...others.map((run) => rowsOf(run)[at] as Row)])
}
