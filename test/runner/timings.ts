// What each test file and step took when it was last recorded (`npm test -- --record`). The order of the jobs, the shards, and the estimate
// of a run's duration follow from that.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Job, type Result, TIERS, type Tier } from './job.ts'
import { CORES, MAX_JOBS } from './schedule.ts'

const FILE = join(import.meta.dirname, 'timings.txt')
const HEAD =
  '# Seconds of CPU, seconds on the clock, tier, and file or step. `npm test -- --record TIER` writes this file.'

/** For a file that has not been recorded: about the mean of its tier. */
const UNKNOWN_S: Readonly<Record<Tier, number>> = { quick: 1, long: 6, release: 30 }

/** For a step that has not been recorded: this share of its limit. */
const UNKNOWN_SHARE = 1 / 10

/** What a process takes to load the modules that its files share. */
const START_S = 2

interface Seconds {
  readonly cpu: number
  readonly wall: number
}

interface Measurement {
  readonly key: string
  readonly seconds: Seconds
  readonly hasFailed: boolean
}

export class Timings {
  readonly #file: string
  readonly #known = new Map<string, Seconds>()

  constructor(file = FILE) {
    this.#file = file
    for (const [, cpu, wall, key = ''] of readFileSync(file, 'utf8').matchAll(
      /^ *([\d.]+) +([\d.]+) +(.+)/gm
    ))
      this.#known.set(key, { cpu: Number(cpu), wall: Number(wall) })
  }

  /** The CPU time of a test file in the first tier that has it. */
  ofFile(file: string): number {
    return TIERS.map((tier) => this.#known.get(`${tier} ${file}`)).find(Boolean)?.cpu ?? UNKNOWN_S.long
  }

  #ofJob(job: Job): Seconds {
    const unknown = job.files ? UNKNOWN_S[job.tier ?? 'long'] : job.minutes * 60 * UNKNOWN_SHARE
    const parts = keysOf(job).map((key) => this.#known.get(key) ?? { cpu: unknown, wall: unknown })
    const total = (kind: keyof Seconds) => sum(parts.map((part) => part[kind])) + (job.files ? START_S : 0)
    // A filler's time on the clock is that of the jobs to which it gave way.
    return { cpu: total('cpu'), wall: total(job.isFiller ? 'cpu' : 'wall') }
  }

  /** A long job that starts late would end the run alone. */
  longestFirst(jobs: readonly Job[]): Job[] {
    return jobs.toSorted((a, b) => this.#ofJob(b).wall - this.#ofJob(a).wall)
  }

  /** Splits the jobs into parts of about equal CPU time: each job, from the most expensive, goes to the part that has least so far. */
  shards(jobs: readonly Job[], count: number): Job[][] {
    const shards = Array.from({ length: count }, () => ({ jobs: [] as Job[], cpu: 0 }))
    for (const job of jobs.toSorted((a, b) => this.#ofJob(b).cpu - this.#ofJob(a).cpu)) {
      const lightest = shards.reduce((best, one) => (one.cpu < best.cpu ? one : best))
      lightest.jobs.push(job)
      lightest.cpu += this.#ofJob(job).cpu
    }
    return shards.map((shard) => jobs.filter((job) => shard.jobs.includes(job)))
  }

  /** How long the jobs take side by side: the cores, the number of jobs at once, or the longest job sets the limit. */
  seconds(jobs: readonly Job[]): number {
    const all = jobs.map((job) => this.#ofJob(job))
    const walls = all.map(({ wall }) => wall)
    return Math.max(sum(all.map(({ cpu }) => cpu)) / CORES, sum(walls) / MAX_JOBS, ...walls)
  }

  /** The files and steps that have not been recorded, each with its tier. */
  unknown(jobs: readonly Job[]): string[] {
    return jobs.flatMap(keysOf).filter((key) => !this.#known.has(key))
  }

  /**
   * Stores the costs of the files and steps. One that failed may have ended early, so it cannot lower its entry.
   * @param all the jobs of all tiers; what none of them has is forgotten
   */
  record(results: readonly Result[], all: readonly Job[]): void {
    for (const { key, seconds, hasFailed } of results.flatMap(measurementsOf)) {
      const least = (hasFailed && this.#known.get(key)) || { cpu: 0, wall: 0 }
      this.#known.set(key, {
        cpu: Math.max(least.cpu, seconds.cpu),
        wall: Math.max(least.wall, seconds.wall)
      })
    }
    const column = (seconds: number) => seconds.toFixed(1).padStart(6)
    const lines = [...new Set(all.flatMap(keysOf))].sort().flatMap((key) => {
      const known = this.#known.get(key)
      return known ? `${column(known.cpu)} ${column(known.wall)}  ${key}` : []
    })
    writeFileSync(this.#file, `${[HEAD, ...lines].join('\n')}\n`)
  }
}

/** The files and steps of the jobs for which a run has no time: they did not start, or their process was killed. */
export function unmeasured(jobs: readonly Job[], results: readonly Result[]): string[] {
  const measured = new Set(results.flatMap(measurementsOf).map(({ key }) => key))
  return jobs.flatMap(keysOf).filter((key) => !measured.has(key))
}

function measurementsOf({ job, costs, failures }: Result): Measurement[] {
  return costs.map(({ name, cpuSeconds, wallSeconds }) => {
    // The first file has paid for the start of the process, which an estimate adds to each job.
    const start = name === job.files?.[0] ? START_S : 0
    return {
      key: keyOf(job, name),
      seconds: { cpu: cpuSeconds - start, wall: wallSeconds - start },
      hasFailed: failures.some(({ where }) => where === name || where.startsWith(`${name}:`))
    }
  })
}

function keysOf(job: Job): string[] {
  return (job.files ?? [job.name]).map((name) => keyOf(job, name))
}

/** A release draws new seeds, so a simulation is known by their number. */
function keyOf({ tier }: Job, name: string): string {
  return `${tier} ${name.replace(/(\d+)\.\.(\d+)$/, (_, first, last) => `${last - first + 1} seeds`)}`
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0)
}
