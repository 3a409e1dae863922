// What the readers of data files (matrix.ts, trace.ts) tell the user about a file.

export interface DataLog {
  /** Reports why the results cannot be trusted. */
  readonly warn?: ((text: string) => void) | undefined
  /** Reports what was taken from a file. */
  readonly read?: ((summary: DataSummary) => void) | undefined
}

export interface DataSummary {
  /** Which of the run's files it is. A path would be wrong once the results have been moved. */
  readonly of: 'latency' | 'churn'
  /** One line, such as `12 hosts and 66 of their 66 pairs`. */
  readonly text: string
}

/** A run warns if a file lacks more than this share of its data. */
export const MAX_MISSING = 0.1

/** `1 host`, `1,740 hosts` */
export function counted(count: number, thing: string): string {
  return `${count.toLocaleString('en-US')} ${thing}${count === 1 ? '' : 's'}`
}
