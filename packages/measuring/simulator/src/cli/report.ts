// What the simulator's command line prints: a summary of one run, or the failures and the totals of
// many.

import type { Way } from '@halley/node/cores'
import { ORDERED_WAYS } from '../ordered/ways.ts'
import { ORDERED_SEED } from '../plan/plan.ts'
import { type RunResult, runSeed } from '../run/run.ts'
import { digestRun } from '../world/digest.ts'
import type { TraceEvent } from '../world/trace.ts'
import { hashOf } from '../world/trace-text.ts'
import { FAMILIES } from './arguments.ts'

/** The result of a run, small enough to be sent from one thread to another. */
export interface Report {
  readonly seed: string
  /** The checks that failed, each once. */
  readonly failed: readonly string[]
  /** The message of the first violation. */
  readonly first: string
  /** All requests of clients. */
  readonly requests: number
  /** Acknowledged puts and deletes. */
  readonly writes: number
  readonly ways: RunResult['ways']
  /** Present if it was asked for (world/digest.ts). */
  readonly digest?: string
}

/** How seeds are run. */
export interface Mode {
  /** Without faults. */
  readonly fair: boolean
  readonly digest: boolean
}

export function reportSeed(seed: string, { fair, digest }: Mode): Report {
  const result = runSeed(seed, { fair })
  return { ...report(result), ...(digest ? { digest: digestRun(result.trace.events) } : {}) }
}

export function report({ plan, trace, ways, violations }: RunResult): Report {
  let requests = 0
  let writes = 0
  for (const event of trace.events) {
    if (event.type === 'asked') requests++
    if (event.type !== 'answered' || !event.response.ok) continue
    if (event.response.op === 'put' || event.response.op === 'delete') writes++
  }
  return {
    seed: plan.seed,
    failed: [...new Set(violations.map(({ check }) => check))],
    first: violations[0]?.message.split('\n')[0] ?? '',
    requests,
    writes,
    ways
  }
}

/** A summary of one run, in a few lines. */
export function summary({ plan, trace, violations, tookMs }: RunResult): string {
  const { nodes, behindNat, world, clients, keys, faults } = plan
  const byType = Map.groupBy(trace.events, ({ type }) => type)
  const count = (type: TraceEvent['type']): number => byType.get(type)?.length ?? 0
  const gone = (byType.get('gone') ?? []).map(({ node }) => node)
  const responses = trace.events.flatMap((event) =>
    event.type === 'answered' ? event.response : []
  )
  const answers = Map.groupBy(responses, (one) => (one.ok ? `${one.op} ok` : one.failure.code))
  const { n, r, w } = world.node.quorum
  return [
    `seed ${plan.seed}: ${nodes.length} nodes${behindNat.length === 0 ? '' : ` (${behindNat.length} behind NAT)`}, ${clients.length} clients, ${keys.length} keys, quorum (${n},${r},${w})`,
    `  faults: ${faults.length === 0 ? 'none' : `${count('crashed')} crashes, ${count('paused')} stalls, ${count('cut')} cuts, ${count('lost')} losses noticed, ${count('dropped')} messages dropped`}${gone.length === 0 ? '' : `; gone for good: ${gone.join(' ')}`}`,
    `  ${count('asked')} requests: ${[...answers].map(([what, { length }]) => `${length} ${what}`).join(', ')}`,
    `  ${count('sent')} messages, ${count('stored')} stores, ${(tookMs / 1_000).toFixed(1)} s of virtual time`,
    `  trace ${hashOf(trace.events)}, ${trace.events.length} events`,
    ...violations.map(
      ({ check, message, at }) =>
        `  VIOLATED ${check}${at === undefined ? '' : ` at ${at.toFixed(3)}`}: ${message}`
    ),
    violations.length === 0 ? '  all checks hold' : `  ${violations.length} violations`
  ].join('\n')
}

const FLAG_OF_FAMILY = Object.fromEntries(
  FAMILIES.map(({ flag, prefix }) => [prefix, `--${flag} `])
)

/** A failed seed: the first violation, and the command that repeats the run. */
export function failure({ seed, failed, first }: Report, fair: boolean): string {
  const again = `npm run sim -- ${FLAG_OF_FAMILY[seed.charAt(0)] ?? ''}--seed ${numberOf(seed)}${fair ? ' --fair' : ''} --trace`
  return `seed ${seed} failed: ${failed.join(', ')}\n  ${first}\n  ${again}`
}

function numberOf(seed: string): number {
  return Number.parseInt(seed.replace(/^\D/, ''), 10)
}

/**
 * All routes ("ways") that a request can take to its copies (dht/request-path/src/request/plan.ts).
 * The type keeps the list complete.
 */
export const WAYS = Object.keys({
  local: true,
  short: true,
  'with-copy': true,
  forwarded: true,
  'one-replica': true
} satisfies Record<Way, true>)

/**
 * A search of at least this many runs fails if some way of a request was never taken, because the
 * checks would say nothing about that way.
 */
const COVERING_RUNS = 300

/**
 * The totals are printed after every so many runs, so that the log of an interrupted search says
 * how far it came.
 */
const PROGRESS_RUNS = 500

/**
 * Counts the runs of consecutive seeds of one family (arguments.ts), and prints each one that
 * failed as soon as it ends.
 */
export class Tally {
  /** The seeds that failed, in ascending order. */
  readonly failed: string[] = []
  readonly #fair: boolean
  readonly #family: string
  readonly #from: number
  /** The lowest seed that has not ended. */
  #next: number
  /** Runs that have ended before those of lower seeds, on another thread. */
  readonly #early = new Map<number, Report>()
  readonly #digests: string[] = []
  /** The ways that no request has taken yet. */
  readonly #untaken: Set<string>
  #requests = 0
  #writes = 0

  constructor({ fair, family, from }: { fair: boolean; family: string; from: number }) {
    this.#untaken = new Set(family === ORDERED_SEED ? ORDERED_WAYS : family === '' ? WAYS : [])
    this.#fair = fair
    this.#family = family
    this.#from = from
    this.#next = from
  }

  get #runs(): number {
    return this.#next - this.#from
  }

  note(run: Report): void {
    if (run.failed.length > 0) console.log(failure(run, this.#fair))
    // Runs are counted in the order of their seeds, so that the totals always cover a whole range.
    this.#early.set(numberOf(run.seed), run)
    for (
      let next = this.#early.get(this.#next);
      next !== undefined;
      next = this.#early.get(this.#next)
    ) {
      if (this.#runs > 0 && this.#runs % PROGRESS_RUNS === 0)
        console.log(`so far ${this.#totals()}`)
      this.#early.delete(this.#next++)
      this.#count(next)
    }
  }

  #count(run: Report): void {
    for (const way of run.ways) this.#untaken.delete(way)
    this.#requests += run.requests
    this.#writes += run.writes
    if (run.digest !== undefined) this.#digests.push(`${run.seed} ${run.digest}`)
    if (run.failed.length > 0) this.failed.push(run.seed)
  }

  /** Prints the totals, and returns the exit code. */
  conclude(): number {
    for (const line of this.#digests) console.log(line)
    const missed = this.#runs < COVERING_RUNS ? [] : [...this.#untaken]
    if (missed.length > 0) console.log(`no request took these ways: ${missed.join(', ')}`)
    console.log(this.#totals())
    return this.failed.length + missed.length === 0 ? 0 : 1
  }

  #totals(): string {
    const { failed } = this
    const range = `${FLAG_OF_FAMILY[this.#family] ?? ''}--seeds ${this.#from}..${this.#next - 1}`
    const which = failed.length === 0 ? '' : `: ${failed.join(' ')}`
    return `${range}: ${this.#requests} requests, ${this.#writes} writes acknowledged, ${failed.length} failed${which}`
  }
}
