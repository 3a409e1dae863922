// What a process of tests (test-process.ts) tells the runner (job.ts), as one line of JSON for each
// piece of news.
import { writeSync } from 'node:fs'

export const NEWS_DESCRIPTOR = 3

/** Each file is imported during a test whose name is this text and the file's path. */
export const LOADING = 'loading '

/** Writes synchronously, because the next test may block the thread. */
export function tell(news: News): void {
  writeSync(NEWS_DESCRIPTOR, `${JSON.stringify(news)}\n`)
}

export interface News {
  /**
   * Starts the limit on a file's start (start-limit.ts). The text is the explanation to print if
   * the limit is exceeded. The limit runs until the next `starting` or `started`.
   */
  readonly starting?: string
  readonly started?: true
  /** The names of the tests that are running, from the outermost. */
  readonly running?: readonly string[]
  readonly passed?: true
  readonly failed?: Failure
  readonly skipped?: Skip
  readonly cost?: Cost
  /** The resources that keep the process alive after its last test. */
  readonly open?: readonly string[]
  /** Every test has been reported. */
  readonly finished?: true
}

export interface Failure {
  /** A step, a file, or a line of a file with the name of its test. */
  readonly where: string
  readonly message: string
}

export interface Skip {
  readonly where: string
  readonly reason: string
}

export interface Cost {
  /** A step or a file. */
  readonly name: string
  readonly wallSeconds: number
  readonly cpuSeconds: number
}
