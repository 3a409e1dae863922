// The invariants of every invocation, whatever the object. A module runs in two machines: one that
// caches images of code and state, and one that loads everything each time. `check` returns the
// violations.

import type { Invocation, Limits, Outcome } from '../../src/index.ts'
import { DEFAULT_LIMITS, MAXIMAL_LIMITS } from '../../src/limits.ts'
import { beyondLimits, codeOf, Examiner } from '../attacks/examine.ts'
import { type LocalSandbox, localSandbox } from '../attacks/local.ts'
import { departures } from '../stored.ts'
import { comparable, event } from '../support.ts'

/** Limits so low that generated modules often exceed them, at arbitrary points. */
const SMALL: Partial<Limits> = {
  instructions: 700,
  steps: 30_000,
  memoryBytes: 12_000,
  stackBytes: 24_000,
  stateBytes: 400
}

const RAISED: Partial<Limits> = Object.fromEntries(
  (['instructions', 'steps', 'memoryBytes', 'stackBytes', 'stateBytes'] as const).map((limit) => [
    limit,
    Math.min(2 * DEFAULT_LIMITS[limit], MAXIMAL_LIMITS[limit])
  ])
)

/** The errors that no object may be able to cause. */
const FAILURES = ['SANDBOX_FAULT', 'WALL_CLOCK_EXCEEDED', 'BUSY', 'CLOSED']

/**
 * The limits are derived so that an invocation takes at most BAR_MS. Only ten times that counts as
 * a failure, because the machine may be busy.
 */
export const BAR_MS = 50
const FAILING_MS = 10 * BAR_MS

export interface Slowest {
  ms: number
  code: string
}

export class Invariants {
  readonly slowest: Slowest = { ms: 0, code: '' }
  readonly codes = new Map<string, number>()
  executions = 0
  readonly #examiner: Examiner
  readonly #cold: LocalSandbox

  private constructor(examiner: Examiner, cold: LocalSandbox) {
    this.#examiner = examiner
    this.#cold = cold
  }

  static async open(): Promise<Invariants> {
    return new Invariants(await Examiner.open(), await localSandbox(0))
  }

  close(): Promise<void> {
    return this.#examiner.close()
  }

  async check(code: string): Promise<string[]> {
    const problems: string[] = []
    let last: Outcome | undefined
    for (const given of EVENTS) {
      const invocation = { ...given, code }
      const outcome = await this.#same(invocation, problems)
      await this.#repeatable(invocation, outcome, problems)
      problems.push(...(await departures(this.#examiner.local, invocation)))
      last = await this.#same({ ...invocation, limits: SMALL }, problems)
      if (mayBeRaised(outcome, code)) {
        const raised = await this.#run(
          this.#examiner.local,
          { ...invocation, limits: RAISED },
          problems
        )
        last = raised
        if (comparable(raised) !== comparable(outcome))
          problems.push(differs('raised limits', outcome, raised))
      }
      // A module that fails to load does so for every event.
      if (codeOf(outcome) === 'CODE_INVALID') break
    }
    problems.push(...(await this.#examiner.disturbed(last)))
    return problems
  }

  // An outcome that is `repeatable` must be the same at another time and with another seed.
  async #repeatable(invocation: Invocation, outcome: Outcome, problems: string[]): Promise<void> {
    if (!outcome.ok || outcome.repeatable !== true) return
    const { time } = invocation.event
    const other = { ...invocation.event, time: time + 86_399_999, seed: 'another seed' }
    const again = await this.#run(this.#examiner.local, { ...invocation, event: other }, problems)
    if (comparable(again) !== comparable(outcome))
      problems.push(differs('another time', outcome, again))
  }

  // Runs the invocation four times, and compares the outcomes: three times in the machine that
  // caches images of code and state, and once in the machine that caches nothing.
  async #same(invocation: Invocation, problems: string[]): Promise<Outcome> {
    const first = await this.#run(this.#examiner.local, invocation, problems)
    const others = [this.#cold, this.#examiner.local, this.#examiner.local]
    let min = first.usage.microseconds
    for (const [index, sandbox] of others.entries()) {
      const other = await this.#run(sandbox, invocation, problems)
      if (comparable(other) !== comparable(first))
        problems.push(differs(`run ${index + 2}`, first, other))
      if (index === 0) min = Math.min(min, other.usage.microseconds)
    }
    this.#time(min / 1000, invocation.code, problems)
    return first
  }

  // `ms` is the faster of the two runs that have loaded the code, because other processes can only
  // add time.
  #time(ms: number, code: string, problems: string[]): void {
    if (ms > this.slowest.ms) Object.assign(this.slowest, { ms, code })
    if (ms > FAILING_MS) problems.push(`took ${ms} ms`)
  }

  async #run(sandbox: LocalSandbox, invocation: Invocation, problems: string[]): Promise<Outcome> {
    this.executions++
    const outcome = await sandbox.invoke(invocation)
    const code = codeOf(outcome)
    this.codes.set(code, (this.codes.get(code) ?? 0) + 1)
    if (FAILURES.includes(code)) problems.push(comparable(outcome))
    const limits = { ...DEFAULT_LIMITS, ...invocation.limits }
    problems.push(...beyondLimits(outcome, limits, invocation.event.type))
    return outcome
  }
}

const EVENTS: Omit<Invocation, 'code'>[] = [
  {
    event: event('get', {
      caller: { id: 'alice', payload: { a: [1, 'x', 2n], b: Uint8Array.of(1, 2, 3) } }
    }),
    state: { n: 1, a: [1, 'two', null], b: Uint8Array.of(7), o: { deep: { er: [0.5] } } },
    local: { seen: 3 }
  },
  { event: event('put'), state: { n: 2 } },
  { event: event('merge', { siblings: [{ a: 1 }, { b: 2 }] }) }
]

// Whether the outcome must be the same under higher limits. It need not be if it has exceeded a
// limit, or if the code calls `comet.remaining`.
function mayBeRaised(outcome: Outcome, code: string): boolean {
  if (code.includes('remaining')) return false
  if (outcome.ok) return true
  const { limit, code: stoppedBy } = outcome.error
  return limit === undefined && stoppedBy !== 'CODE_INVALID'
}

function differs(what: string, first: Outcome, other: Outcome): string {
  return `${what}: ${comparable(first).slice(0, 600)} and then ${comparable(other).slice(0, 600)}`
}
