// Puts together the jobs of a run.
import type { Job, Tier } from './job.ts'
import { STEPS } from './steps.ts'
import { jobsOfTier } from './tiers.ts'

/**
 * The steps come first, and then the jobs with the most files: a long job that starts late would
 * end the run alone.
 */
export function stepsAndTests(tier: Tier): Job[] {
  const sizeOf = ({ files = [] }: Job) => files.length
  return [...STEPS[tier], ...jobsOfTier(tier).toSorted((a, b) => sizeOf(b) - sizeOf(a))]
}

/** @param text such as `2/4` @throws Error if it names no shard */
export function shardOf(jobs: readonly Job[], text: string): Job[] {
  const [, number = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.map(Number) ?? []
  if (number < 1 || number > count)
    throw new Error(`--shard takes a part and the number of parts, such as 2/4, not "${text}"`)
  return jobs.filter((_, at) => at % count === number - 1)
}
