// What a process of tests (test-process.ts) tells the runner (job.ts), as one line of JSON for each piece of news.

export const NEWS_DESCRIPTOR = 3

/** Each file is imported during a test whose name is this text and the file's path. */
export const LOADING = 'loading '

export interface News {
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
