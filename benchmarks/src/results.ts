// Reads and writes the results of suites, as JSON files in benchmarks/results.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'

export interface Written<Result = unknown> {
  /** When it was measured. */
  readonly at: string
  /** The text after the suite's name, as in `soak=10`. */
  readonly input?: string | undefined
  readonly machine: {
    readonly node: string
    readonly cores: number
    readonly model: string
    readonly memoryBytes: number
    /** Share of all cores that other programs used just before. */
    readonly busyBefore: number
  }
  readonly result: Result
}

/**
 * The share of all cores that other programs may use during a measurement. With more, the results
 * are unreliable.
 */
export const BUSY = 0.1

const FOLDER = new URL('../results/', import.meta.url)

/** The last result of a suite, or undefined if there is none. */
export function readResult<Result>(suite: string): Written<Result> | undefined {
  const file = new URL(`${suite}.json`, FOLDER)
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined
}

export function writeResult(suite: string, written: Written): void {
  mkdirSync(FOLDER, { recursive: true })
  writeFileSync(new URL(`${suite}.json`, FOLDER), `${JSON.stringify(written, null, 2)}\n`)
}
