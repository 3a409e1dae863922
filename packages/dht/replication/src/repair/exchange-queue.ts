// Schedules anti-entropy exchanges (exchange.ts). In one round, this node compares its copies with
// every other replica, in all regions of the key space that both store (are homes of), for each
// replication factor N in use. A plan describes one such exchange. Urgent exchanges come first, and
// those with the same peer are joined into one: in a ring they are many, and each would begin with
// some idle round trips.
//
// A peer that keeps showing differences, but never has anything new, is lying or broken. After
// MAX_FRUITLESS such exchanges in a row, it is backed off exponentially. But the differences may
// also be copies that one side refuses, and these must not delay the repair of others. So after
// failed transfers, the peer waits no longer than the cost of the exchange warrants.

import type { Millis } from '@halley/basics'
import {
  COMPARED_REGIONS,
  type NodeId,
  type Range,
  type Region,
  regionOf,
  regionStart
} from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { ExchangeEnd, ExchangePlan, Rest } from './exchange.ts'

const MAX_FRUITLESS = 3

/** A peer waits 2, 4, 8 … exchange periods, and at most this many. */
const MAX_BACKOFF_PERIODS = 64

/**
 * After failed transfers, a peer waits at most one exchange period for each COST_PER_PERIOD RPCs
 * and differing keys of its last exchange.
 */
const COST_PER_PERIOD = 256

interface Backoff {
  fruitless: number
  until: Millis
}

export class ExchangeQueue {
  readonly #periodMs: number
  /** By name, in the order in which they run. */
  #urgent = new Map<string, ExchangePlan>()
  #plans: ExchangePlan[] = []
  /** The names of all plans of this round. */
  #round = new Set<string>()
  /** In this round a peer was skipped, because it was down or had to wait. */
  #hasSkipped = false
  readonly #backoffs = new Map<NodeId, Backoff>()
  /** What the last exchange of a plan has left, by the plan's name. */
  readonly #rests = new Map<string, Rest>()

  constructor(periodMs: number) {
    this.#periodMs = periodMs
  }

  /** Begins a new round. Urgent exchanges stay urgent. */
  startRound(plans: readonly ExchangePlan[]): void {
    this.#plans = [...plans]
    this.#hasSkipped = false
    this.#setRound(plans)
  }

  /**
   * The homes have changed. New plans are urgent. Unchanged plans keep their state: if they have
   * run in this round, that counts. Otherwise, under constant churn, each change would restart the
   * round.
   */
  replan(plans: readonly ExchangePlan[]): void {
    const notYetRun = new Set(this.#plans.map(nameOf))
    const urgent = new Map<string, ExchangePlan>()
    this.#plans = plans.filter((plan) => {
      const name = nameOf(plan)
      const isUrgent = this.#urgent.has(name) || !this.#round.has(name)
      if (isUrgent) urgent.set(name, plan)
      return !isUrgent && notYetRun.has(name)
    })
    this.#urgent = urgent
    this.#setRound(plans)
  }

  /** Whether the plan belongs to this round. */
  includes(plan: ExchangePlan): boolean {
    return partsOf(plan).every((part) => this.#round.has(nameOf(part)))
  }

  /** The rest of the round becomes urgent. */
  makeAllUrgent(): void {
    this.makeUrgent(this.#plans.splice(0))
  }

  /**
   * These plans become urgent. Those that already were keep their place in the queue, because a
   * peer may come and go many times before they run.
   */
  makeUrgent(plans: readonly ExchangePlan[]): void {
    for (const plan of plans.flatMap(partsOf)) {
      const name = nameOf(plan)
      if (!this.#urgent.has(name)) this.#urgent.set(name, plan)
    }
  }

  clear(): void {
    this.#plans = []
    this.#urgent.clear()
  }

  /** The next exchange with a peer that is up. Undefined if the round is over. */
  next(now: Millis, isDown: (peer: NodeId) => boolean): ExchangePlan | undefined {
    for (;;) {
      const plan = this.#nextUrgent() ?? this.#plans.shift()
      if (plan === undefined) return undefined
      const mustWait = (this.#backoffs.get(plan.peer)?.until ?? 0) > now
      if (!isDown(plan.peer) && !mustWait) return plan
      this.#hasSkipped = true
    }
  }

  /** Whether the last exchanges with the peer have shown differences, but brought nothing. */
  isFruitless(peer: NodeId): boolean {
    return (this.#backoffs.get(peer)?.fruitless ?? 0) >= MAX_FRUITLESS
  }

  /** Where the plan's next exchange begins, if the last one has stopped at its limits. */
  restOf(plan: ExchangePlan): Rest | undefined {
    return this.#rests.get(nameOf(plan))
  }

  /** Whether no peer was skipped in this round. */
  get isComplete(): boolean {
    return !this.#hasSkipped
  }

  /** Exchanges left of this round. */
  get size(): number {
    return this.#plans.length + this.#urgent.size
  }

  /** Whether an urgent exchange is left. */
  get isUrgent(): boolean {
    return this.#urgent.size > 0
  }

  /**
   * An exchange has ended. Its peer may be backed off, but not if this node learned something: a
   * busy peer may abort one exchange after another and still fill this node.
   */
  ended(plan: ExchangePlan, end: ExchangeEnd, now: Millis): void {
    const { peer } = plan
    const { hasFailed, hasDiffered, learned, rest } = end
    if (rest === undefined) this.#rests.delete(nameOf(plan))
    else this.#rests.set(nameOf(plan), rest)
    // The exchange was not fruitless. That ends the backoff, unless it failed before it could show
    // a difference, and so says nothing.
    if (learned > 0 || !hasDiffered) {
      if (learned > 0 || !hasFailed) this.#backoffs.delete(peer)
      return
    }
    const fruitless = (this.#backoffs.get(peer)?.fruitless ?? 0) + 1
    const waitMs =
      fruitless < MAX_FRUITLESS
        ? 0
        : backoffMs(
            fruitless - MAX_FRUITLESS,
            2 * this.#periodMs,
            MAX_BACKOFF_PERIODS * this.#periodMs
          )
    const warrantedMs = Math.floor((end.rpcs + end.differing) / COST_PER_PERIOD) * this.#periodMs
    const isStuck = end.stuck > 0 && !hasFailed
    this.#backoffs.set(peer, {
      fruitless,
      until: now + (isStuck ? Math.min(waitMs, warrantedMs) : waitMs)
    })
  }

  /** Removes the first urgent plan, joined with all others for the same peer and N. */
  #nextUrgent(): ExchangePlan | undefined {
    const [first] = this.#urgent.values()
    if (first === undefined) return undefined
    const { peer, n } = first
    const parts = [...this.#urgent.values()].filter((plan) => plan.peer === peer && plan.n === n)
    for (const part of parts) this.#urgent.delete(nameOf(part))
    if (parts.length === 1) return first
    const regions = parts
      .flatMap((part) => part.regions)
      .sort((a, b) => regionStart(a) - regionStart(b))
    return { peer, n, regions, parts }
  }

  #setRound(plans: readonly ExchangePlan[]): void {
    this.#round = new Set(plans.map(nameOf))
    const peers = new Set(plans.map(({ peer }) => peer))
    for (const peer of this.#backoffs.keys()) if (!peers.has(peer)) this.#backoffs.delete(peer)
    for (const name of this.#rests.keys()) if (!this.#round.has(name)) this.#rests.delete(name)
  }
}

function partsOf(plan: ExchangePlan): readonly ExchangePlan[] {
  return plan.parts ?? [plan]
}

function nameOf({ peer, n, regions }: ExchangePlan): string {
  return `${peer} ${n} ${regions.join(' ')}`
}

/**
 * The exchanges of one round for one N: for each other home, COMPARED_REGIONS regions at a time.
 */
export function plansOf(self: NodeId, n: number, ranges: readonly Range[]): ExchangePlan[] {
  const shared = new Map<NodeId, Region[]>()
  for (const { prefix, bits, homes } of ranges)
    for (const peer of homes)
      if (peer !== self) shared.getOrInsertComputed(peer, () => []).push(regionOf(prefix, bits))
  const plans: ExchangePlan[] = []
  for (const [peer, regions] of shared) {
    const joined = mergeHalves(regions)
    for (let at = 0; at < joined.length; at += COMPARED_REGIONS)
      plans.push({ peer, n, regions: joined.slice(at, at + COMPARED_REGIONS) })
  }
  return plans
}

/**
 * The same part of the key space in as few regions as possible: two halves of a region become that
 * region.
 * @param regions in order
 */
function mergeHalves(regions: readonly Region[]): Region[] {
  const joined: Region[] = []
  let before: Region | undefined
  for (const next of regions) {
    // Ranges that are smaller than the smallest region share one.
    if (next === before) continue
    before = next
    let region = next
    // An odd region is the upper half of its parent, and the number before it is the lower half
    // (dht/model/src/record/positions.ts).
    while (region % 2 === 1 && joined.at(-1) === region - 1) {
      joined.pop()
      region = (region - 1) / 2
    }
    joined.push(region)
  }
  return joined
}
