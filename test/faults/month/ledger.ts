// The ledger records what the cluster has acknowledged during the simulated month, and checks later
// reads against it: no write is lost, and nothing that was deleted or has expired returns.
import { inspect, isDeepStrictEqual } from 'node:util'
import type { Prng } from '@halley/basics'
import { HalleyError } from 'halley'
import type { TestNode } from '../../../packages/measuring/testing/src/index.ts'

/** Reads something at a node. The result is undefined if it does not exist. */
export type Read = (node: TestNode) => Promise<unknown>

/**
 * A read returns `value` from `since` to `until`, and nothing from `goneAt` on. At other times it
 * may return anything.
 */
export interface Life {
  readonly value: unknown
  readonly since?: number
  readonly until?: number
  readonly goneAt?: number
}

/** Returns what is wrong, if anything is. */
type Audit = (node: TestNode) => Promise<string | undefined>

const READS_AT_ONCE = 32

export class Ledger {
  /**
   * Whether the cluster is free of faults, and has had time to recover from the last. Then no
   * request may fail.
   */
  isCalm = true
  readonly #now: () => number
  readonly #report: (finding: string) => void
  readonly #audits = new Map<string, Audit>()
  readonly #counts = new Map<string, { acknowledged: number; attempted: number }>()

  constructor(now: () => number, report: (finding: string) => void) {
    this.#now = now
    this.#report = report
  }

  /** Makes a request, and returns whether it was acknowledged. */
  async attempt(name: string, request: () => Promise<unknown>): Promise<boolean> {
    try {
      await request()
      return true
    } catch (error) {
      if (!(error instanceof HalleyError)) throw error
      if (this.isCalm)
        this.#report(`a request fails without a fault: ${name}: ${error.code}: ${error.message}`)
      return false
    }
  }

  /** Records what later audits must read under this name, in place of any earlier expectation. */
  expect(
    name: string,
    read: Read,
    { value, since = 0, until = Infinity, goneAt = Infinity }: Life
  ): void {
    this.#audits.set(name, async (node) => {
      const from = this.#now()
      const found = await read(node)
      if (from >= goneAt) return mismatch(name, found, undefined)
      return from >= since && this.#now() < until ? mismatch(name, found, value) : undefined
    })
  }

  /**
   * Stops checking a key. Call it before overwriting or deleting the key: a request that fails may
   * still take effect, so the value is then unknown.
   */
  forget(name: string): void {
    this.#audits.delete(name)
  }

  /**
   * Notes an attempt to add one to a count. An acknowledged attempt counts exactly once, and
   * another at most once.
   */
  count(name: string, read: (node: TestNode) => Promise<number>, isAcknowledged: boolean): void {
    const count = this.#counts.get(name) ?? { acknowledged: 0, attempted: 0 }
    this.#counts.set(name, count)
    count.attempted++
    if (isAcknowledged) count.acknowledged++
    this.#audits.set(name, async (node) => {
      const found = await read(node)
      if (found >= count.acknowledged && found <= count.attempted) return undefined
      return `a count is wrong: ${name} are ${found}, after ${count.acknowledged} acknowledged of ${count.attempted}`
    })
  }

  compare(name: string, found: unknown, expected: unknown): void {
    const finding = mismatch(name, found, expected)
    if (finding !== undefined) this.#report(finding)
  }

  /**
   * Reads back `sample` random entries of the ledger, or by default all. No write may be in flight.
   */
  async audit(nodes: readonly TestNode[], prng: Prng, sample?: number): Promise<void> {
    const all = [...this.#audits]
    const chosen = sample === undefined ? all : Array.from({ length: sample }, () => prng.pick(all))
    const check = ([name, audit]: [string, Audit]) =>
      this.attempt(`reading ${name}`, async () => {
        const finding = await audit(prng.pick(nodes))
        if (finding !== undefined) this.#report(finding)
      })
    while (chosen.length > 0) await Promise.all(chosen.splice(0, READS_AT_ONCE).map(check))
  }
}

function mismatch(name: string, found: unknown, expected: unknown): string | undefined {
  if (isDeepStrictEqual(found, expected)) return undefined
  if (expected === undefined)
    return `something that has ended is back: ${name} is ${inspect(found)}`
  return `an acknowledged write is lost: ${name} is ${inspect(found)}, and not ${inspect(expected)}`
}
