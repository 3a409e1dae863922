// The driver of the lease on a node's copy of the catalog: it runs ordered/class-model/src/lease.ts
// with real clocks and timers. Calls and deploys get promises that resolve when the lease lets them
// continue.
//
// The catalog lists the deployed classes. A node may use its copy for a few seconds after it began
// to check it: that is the lease. A call waits if the lease has run out, or if a peer has announced
// a later revision. A deploy waits until its revision has spread: all nodes have announced it, or
// all earlier leases have run out.

import {
  type FailedCheck,
  Lease,
  type LeaseEffect,
  type LeaseTime,
  type Spreading
} from '@halley/class-model'
import { errorOf, HalleyError } from '@halley/local-client'
import { CodedError, type Failure } from '@halley/model'
import type { ClassParts } from './parts.ts'

export type LeaseParts = Pick<
  ClassParts,
  'others' | 'reachesMostGroups' | 'sleep' | 'steady' | 'stopping' | 'wall' | 'ownWall'
>

interface Copy {
  readonly revision: number
  /** Brings the copy up to date, and calls `renewal`. */
  check(): Promise<unknown>
}

export class CatalogLease {
  readonly #parts: LeaseParts
  readonly #copy: Copy
  readonly #lease: Lease
  /**
   * The promises that wait for the lease. The key `true` is for the calls of ordered classes, and
   * `false` for those of always-writable ones. Each deploy is a key of its own.
   */
  readonly #waiting = new Map<boolean | Spreading, PromiseWithResolvers<void>>()

  constructor(parts: LeaseParts, copy: Copy) {
    this.#parts = parts
    this.#copy = copy
    this.#lease = new Lease({
      revision: () => copy.revision,
      others: () => parts.others?.() ?? new Map(),
      emit: (effect) => void this.#carryOut(effect)
    })
  }

  /**
   * What a call has to wait for before it uses the copy, if anything.
   * @throws HalleyError, in the promise
   */
  wait(isOrdered: boolean): Promise<void> | undefined {
    return this.#lease.called(isOrdered, this.#now()) ? this.#promiseOf(isOrdered) : undefined
  }

  /** A check begins. Returns the function to call when it has succeeded. */
  renewal(): () => void {
    const began = this.#now()
    return () => this.#lease.renewed(began)
  }

  heard(revision: number, from: string | undefined): void {
    this.#lease.heard(revision, from, this.#now())
  }

  /**
   * Resolves when no node uses an earlier revision than this one has.
   * @throws HalleyError STOPPING
   */
  async spread(): Promise<void> {
    const deploy = this.#lease.deployed()
    if (deploy === undefined) return
    await this.#promiseOf(deploy)
    if (this.#parts.stopping.aborted)
      throw new HalleyError(
        'STOPPING',
        'the change is stored, but this node stops before all others have it'
      )
  }

  #now(): LeaseTime {
    const { steady, wall, ownWall = wall } = this.#parts
    return { steady: steady(), wall: ownWall() }
  }

  /** The calls of one kind share a promise, so that they stay in order. */
  #promiseOf(waiter: boolean | Spreading): Promise<void> {
    return this.#waiting.getOrInsertComputed(waiter, () => Promise.withResolvers()).promise
  }

  #settle(waiter: boolean | Spreading, failure?: Failure): void {
    const waiting = this.#waiting.get(waiter)
    this.#waiting.delete(waiter)
    if (failure === undefined) waiting?.resolve()
    else waiting?.reject(errorOf(failure))
  }

  async #carryOut(effect: LeaseEffect): Promise<void> {
    if (effect.type === 'release') return this.#settle(effect.isOrdered, effect.failure)
    if (effect.type === 'spread') return this.#settle(effect.deploy)
    if (effect.type === 'check') return this.#check(effect.isForCalls)
    await this.#parts.sleep(effect.ms)
    // While the node stops, `sleep` returns at once, so a repeating timer would spin.
    const isRepeated = effect.timer.of === 'renewal' || effect.timer.of === 'pulse'
    if (!isRepeated || !this.#parts.stopping.aborted) this.#lease.fired(effect.timer, this.#now())
  }

  async #check(isForCalls: boolean): Promise<void> {
    // If a bug throws here, the calls must not wait for ever.
    let failed: FailedCheck | undefined = { failure: BUG, reachesMost: false }
    try {
      const failure = await this.#copy.check().then(() => undefined, asFailure)
      failed = failure && { failure, reachesMost: await this.#reachesMost() }
    } finally {
      this.#lease.checked(isForCalls, failed, this.#now())
    }
  }

  /**
   * Whether most nodes and groups are reachable. If they are, this node has heard of any deploy by
   * now, because peers announce their revisions before they answer about groups.
   */
  async #reachesMost(): Promise<boolean> {
    return (
      this.#lease.reachesMostNodes() &&
      (await this.#parts.reachesMostGroups?.().catch(asFailure)) === true
    )
  }
}

const BUG: Failure = { code: 'INTERNAL', message: 'the catalog of classes could not be checked' }

function asFailure(error: unknown): Failure {
  if (error instanceof CodedError) return error as Failure
  throw error
}
