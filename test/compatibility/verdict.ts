// Compares the results of a release's tests with the list of expected differences.
import type { Result } from '../runner/job.ts'
import type { Failure } from '../runner/news.ts'
import type { Difference } from './differences.ts'

/** Describes each failure that is not listed, and each listed test that has not failed. */
export function surprisesOf(
  results: readonly Pick<Result, 'job' | 'failures' | 'log'>[],
  differences: readonly Difference[]
): string[] {
  return results.flatMap(({ job, failures, log }) => {
    const listed = differences.filter(({ file, test }) => test !== undefined && job.files?.includes(file))
    return [
      ...failures
        .filter((failure) => !listed.some((difference) => explains(difference, failure)))
        .map(({ where, message }) => `FAILED ${where}\n${message.slice(0, 600)}\noutput: ${log}`),
      ...listed
        .filter((difference) => !failures.some((failure) => explains(difference, failure)))
        .map(({ file, test }) => `${file}: "${test}" does not fail. Remove it from differences.ts`)
    ]
  })
}

function explains({ file, test = '' }: Difference, { where }: Failure): boolean {
  return where.startsWith(`${file}:`) && where.includes(test)
}
