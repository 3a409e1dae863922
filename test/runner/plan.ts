// Puts together the jobs of a run, and says beforehand how long they will take.
import { EVERYTHING } from './affected.ts'
import { type Job, TIERS, type Tier } from './job.ts'
import { STEPS } from './steps.ts'
import { jobsOfTier } from './tiers.ts'
import type { Timings } from './timings.ts'

export function stepsAndTests(tier: Tier, { hasFile, hasStep } = EVERYTHING): Job[] {
  return [...STEPS[tier].filter(hasStep), ...jobsOfTier(tier, hasFile)].map((job) => ({ ...job, tier }))
}

/** @param text such as `2/4` @throws Error if it names no shard */
export function shardOf(jobs: readonly Job[], text: string, timings: Timings): Job[] {
  const [, number, count] = /^(\d{1,3})\/([1-9]\d{0,2})$/.exec(text) ?? []
  const shard = count && timings.shards(jobs, Number(count))[Number(number) - 1]
  if (!shard) throw new Error(`--shard takes a part and the number of parts, such as 2/4, not "${text}"`)
  return shard
}

/** A line for each tier, and one for the whole. */
export function forecast(jobs: readonly Job[], timings: Timings): string {
  const duration = (part: readonly Job[]) => {
    const seconds = timings.seconds(part)
    return `about ${seconds < 100 ? `${Math.ceil(seconds)} s` : `${Math.round(seconds / 60)} min`}`
  }
  const lines = [...Map.groupBy(jobs, ({ tier }) => tier ?? 'named')].map(([tier, own]) => {
    const files = own.flatMap(({ files = [] }) => files).length
    const steps = own.filter(({ files }) => files === undefined).length
    return `${tier.padEnd(8)}${files} test files and ${steps} steps, ${duration(own)}`
  })
  return [...lines, `This will take ${duration(jobs)}.`, ...missingTimes(jobs, timings)].join('\n')
}

/** A line for each tier in which some of the jobs lack a recorded time. */
export function missingTimes(jobs: readonly Job[], timings: Timings): string[] {
  return TIERS.flatMap((tier) => {
    const [first, ...others] = timings.unknown(jobs.filter((job) => job.tier === tier))
    if (first === undefined) return []
    const more = others.length > 0 ? ` and ${others.length} more` : ''
    return `No time is recorded for "${first}"${more}, so estimates use a default. Run \`npm test -- --record ${tier}\`.`
  })
}
