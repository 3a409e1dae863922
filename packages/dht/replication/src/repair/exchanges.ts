// Runs anti-entropy: starts exchanges (exchange.ts) with the other homes, the nodes that store the
// same keys as this one, and transfers the copies that differ. One exchange runs at a time. A plan
// describes one, and a round has a plan for each other home and each N in use.
//
//   every exchangeEveryMs, on average      ──► the next one of the queue ──► over ──► …
//   the ranges changed, a home is back,
//   or a home has many more copies         ──► urgent ones, in quick succession

import type { Deadline, Millis } from '@halley/basics'
import {
  compareBits64,
  digestOf,
  includes,
  isEmptyRecord,
  type Key,
  type NodeId,
  type ObjectRecord,
  type Ranges,
  type Region
} from '@halley/model'
import type { BackgroundParts } from '../parts.ts'
import { contains, type Roles } from '../replica/roles.ts'
import type { Senders } from '../replica/senders.ts'
import { jittered } from '../throttle.ts'
import {
  BULK_KEYS,
  type Difference,
  Exchange,
  type ExchangeEnd,
  type ExchangeInit,
  type ExchangePlan,
  type Transfer
} from './exchange.ts'
import { ExchangeQueue, plansOf } from './exchange-queue.ts'
import type { Inbound } from './inbound.ts'
import { askVersions } from './queries.ts'

export interface ExchangesInit extends BackgroundParts {
  readonly roles: Roles
  readonly senders: Senders
  readonly inbound: Inbound
  /** Every exchange of a round has run, and none failed. */
  readonly roundCompleted: () => void
}

/** The interval between urgent exchanges, as a fraction of `exchangeEveryMs`. */
const URGENT_SHARE = 0.05

export class Exchanges {
  readonly #init: ExchangesInit
  readonly #queue: ExchangeQueue
  #ranges: Ranges | undefined
  /** The ranges that there would be if no home were skipped because it is down. */
  #unskippedRanges: Ranges | undefined
  /**
   * Cache of a round's plans, valid until the ranges change or another N comes into use. A node
   * with many connections needs them constantly.
   */
  #cachedPlans: { readonly nCount: number; readonly plans: readonly ExchangePlan[] } | undefined
  #current: Exchange | undefined
  #isCurrentUrgent = false
  #nextAt: Millis | undefined
  /** Whether no exchange of this round has failed. */
  #isRoundFlawless = false

  constructor(init: ExchangesInit) {
    this.#init = init
    this.#queue = new ExchangeQueue(init.options.exchangeEveryMs)
  }

  /**
   * The key ranges that this node is a home of have changed. New ranges are compared soon.
   *
   * @param all the ranges if no home were skipped because it is down. Such a home is compared when
   *   it is back.
   */
  rangesChanged(ranges: Ranges, all: Ranges): void {
    this.#ranges = ranges
    this.#unskippedRanges = all
    this.#cachedPlans = undefined
    this.#queue.replan(this.#plans())
    // A stand-in whose home is back would otherwise fetch all remaining copies, only to drop them
    // again.
    const current = this.#current
    if (current !== undefined && !this.#queue.includes(current.plan)) {
      this.#queue.makeUrgent(current.plan.parts?.filter((part) => this.#queue.includes(part)) ?? [])
      current.cancel()
    }
    this.#schedule()
  }

  /** Compares everything as soon as possible. Returns how many exchanges that takes. */
  compareAll(): number {
    this.#queue.clear()
    this.#startRound()
    this.#queue.makeAllUrgent()
    this.#schedule()
    return this.#queue.size
  }

  /** A peer is up again. If it is another home, it may have missed something. */
  up(peer: NodeId): void {
    const plans = this.#plans().filter((plan) => plan.peer === peer)
    if (plans.length === 0) return
    this.#queue.makeUrgent(plans)
    this.#schedule()
  }

  /**
   * A peer's comparison shows that it has more copies in these regions. If they are many, this node
   * fetches them itself, and returns true. Otherwise all other homes would send it the same copies
   * at the same time. If fetching from that peer has been in vain, the peer has to send them.
   */
  offered(peer: NodeId, n: number, surplus: ReadonlyMap<Region, number>): boolean {
    if (surplus.size === 0 || this.#queue.isFruitless(peer)) return false
    const plans = this.#plans().filter((plan) => plan.peer === peer && plan.n === n)
    let lacking = 0
    for (const [region, count] of surplus)
      if (plans.some(({ regions }) => regions.some((shared) => contains(shared, region))))
        lacking += count
    if (lacking < BULK_KEYS) return false
    this.#queue.makeUrgent(plans)
    this.#schedule()
    return true
  }

  /** The index was read after the start: from now on there is something to compare. */
  indexRead(): void {
    this.#schedule()
  }

  /** Whether this node has yet to compare with a home that is new or back. */
  get isCatchingUp(): boolean {
    return this.#queue.isUrgent || (this.#current !== undefined && this.#isCurrentUrgent)
  }

  /** The throttle may have opened. */
  advance(): void {
    this.#current?.advance()
  }

  deadline(): Deadline | undefined {
    if (this.#nextAt === undefined || this.#current !== undefined) return undefined
    return { at: this.#nextAt, reason: 'the next exchange' }
  }

  tick(now: Millis): void {
    if (this.#nextAt === undefined || this.#current !== undefined || now < this.#nextAt) return
    this.#nextAt = undefined
    this.#isCurrentUrgent = this.#queue.isUrgent
    const plan = this.#queue.next(now, this.#init.isDown)
    if (plan !== undefined) this.#begin(plan)
    else this.#endRound()
  }

  /** The next exchange comes soon if one is urgent. */
  #schedule(): void {
    const { options, prng, now, trees } = this.#init
    if (!trees.ready || this.#ranges === undefined) return
    const period = options.exchangeEveryMs * (this.#queue.isUrgent ? URGENT_SHARE : 1)
    const at = now() + jittered(period, prng)
    this.#nextAt = Math.min(this.#nextAt ?? at, at)
  }

  #endRound(): void {
    if (this.#isRoundFlawless && this.#queue.isComplete) this.#init.roundCompleted()
    this.#startRound()
    this.#schedule()
  }

  #startRound(): void {
    this.#queue.startRound(this.#plans())
    this.#isRoundFlawless = true
  }

  #plans(): readonly ExchangePlan[] {
    // The default N is compared even where this node holds nothing.
    const nValues = new Set([this.#init.n, ...this.#init.trees.nValues])
    if (this.#cachedPlans?.nCount !== nValues.size)
      this.#cachedPlans = { nCount: nValues.size, plans: this.#plan([...nValues]) }
    return this.#cachedPlans.plans
  }

  /**
   * The plans of a round. A home that is skipped because it is down gets its plans too, so that
   * `up` finds them when it is back.
   */
  #plan(nValues: readonly number[]): ExchangePlan[] {
    const { self } = this.#init
    const ranges = this.#ranges
    const all = this.#unskippedRanges
    if (ranges === undefined || all === undefined) return []
    return nValues.flatMap((n) => {
      const plans = plansOf(self, n, ranges.of(n))
      if (all === ranges) return plans
      const peers = new Set(plans.map(({ peer }) => peer))
      return [...plans, ...plansOf(self, n, all.of(n)).filter(({ peer }) => !peers.has(peer))]
    })
  }

  // ── one exchange ──

  #begin(plan: ExchangePlan): void {
    this.#init.counts.add('exchanges')
    const init: ExchangeInit = {
      ...this.#init,
      transfer: (difference, done) => this.#transfer(plan, difference, done),
      peerFetches: () => this.#leaveToPeer(),
      over: (end) => this.#ended(plan, end)
    }
    this.#current = new Exchange(plan, init, this.#queue.restOf(plan))
    this.#current.advance()
  }

  /**
   * The peer has said that it fetches what it lacks, and its own exchange will repair both nodes.
   * So this exchange is cancelled, unless it is urgent: then this node is catching up too.
   */
  #leaveToPeer(): void {
    this.#isRoundFlawless = false
    if (!this.#isCurrentUrgent) this.#current?.cancel()
  }

  /**
   * Makes this node's copy and the peer's equal: merges the peer's into the local one, and sends
   * back what the peer lacks. Everything goes through the replica, so whatever the peer is sent is
   * durable here.
   */
  #transfer(plan: ExchangePlan, difference: Difference, done: (outcome: Transfer) => void): void {
    const { key, there } = difference
    const failed = (): void => done('failed')
    // `there` is the digest of the peer's copy. Without one, only this node has the key.
    if (there !== undefined) return this.#fetch(plan.peer, difference, done, failed)
    const onCopy = ({ record }: { record: ObjectRecord }): void =>
      this.#sendCopy(plan.peer, key, record, (outcome) => {
        if (outcome === 'given' && plan.n > this.#init.n)
          this.#followLowerN(plan, difference, record, done)
        else done(outcome)
      })
    this.#init.replica.read(key, { onCopy, refused: failed }, true)
  }

  /**
   * Reads the peer's copy, merges it into this node's, and sends back what the peer lacks.
   * @param withheld is called instead of `done` if the peer does not take this node for a home
   */
  #fetch(
    peer: NodeId,
    { key, here }: Difference,
    done: (outcome: Transfer) => void,
    withheld: () => void
  ): void {
    const { replica, remote, roles, senders } = this.#init
    const failed = (): void => done('failed')
    const merge = (theirs: ObjectRecord): void => {
      const stored = (record: ObjectRecord): void => {
        const hasChanged = here === undefined || compareBits64(digestOf(key, record), here) !== 0
        const outcome = hasChanged && !isEmptyRecord(record) ? 'learned' : 'nothing'
        // Nothing is sent back if the peer has all of the merged record, or has dropped its copy
        // since it listed it.
        if (isEmptyRecord(theirs) || includes(theirs, record)) return done(outcome)
        roles.mayRead(peer, key, record, (refusal) => {
          if (refusal !== undefined) done(outcome)
          else
            this.#sendCopy(peer, key, record, (given) =>
              done(outcome === 'learned' ? outcome : given)
            )
        })
      }
      // An exchange for a large N has peers that are no homes of most keys. They may neither change
      // a copy nor be sent one.
      senders.admit({ from: peer, key, record: theirs, background: true }, (refusal) =>
        refusal === undefined
          ? replica.write(key, { record: theirs, from: peer }, { stored, refused: failed })
          : failed()
      )
    }
    remote.read(peer, key, Number.POSITIVE_INFINITY, {
      onCopy: merge,
      failed: (failure) => (failure?.code === 'NOT_A_HOME' ? withheld() : failed())
    })
  }

  /**
   * Handles an object that may have lowered its N. The peer may then hold a later version under the
   * lower N, which no exchange would show to this node. So this node asks the peer, and fetches
   * that version. If the peer withholds it, this node is no longer a home, and drops its copy. A
   * stand-in keeps its copy: the peer may refuse it merely because it sees fewer nodes down.
   */
  #followLowerN(
    { peer, n }: ExchangePlan,
    difference: Difference,
    record: ObjectRecord,
    done: (outcome: Transfer) => void
  ): void {
    const { self, replica, preferences, now } = this.#init
    const { key } = difference
    const given = (): void => done('given')
    const drop = (): void =>
      preferences.find(key, now(), (list) => {
        if (!list.slice(0, n).includes(self)) given()
        else replica.write(key, { forget: record }, { stored: given, refused: given })
      })
    askVersions(this.#init, peer, { n, key }, (known) => {
      const isLater = known !== undefined && includes(known, record) && !includes(record, known)
      if (isLater) this.#fetch(peer, difference, done, drop)
      else given()
    })
  }

  #sendCopy(peer: NodeId, key: Key, record: ObjectRecord, done: (outcome: Transfer) => void): void {
    if (isEmptyRecord(record)) return done('nothing')
    this.#init.remote.write(peer, { key, record }, Number.POSITIVE_INFINITY, {
      stored: () => done('given'),
      failed: () => done('failed')
    })
  }

  #ended(plan: ExchangePlan, end: ExchangeEnd): void {
    this.#current = undefined
    if (end.hasFailed || end.rest !== undefined) this.#isRoundFlawless = false
    this.#init.counts.add('differences', end.differing)
    // An exchange that has brought many copies is filling this node. If it failed in part, it is
    // repeated soon, as is one that made progress until it reached its limits. While the node is
    // being filled, urgent exchanges follow each other without a pause.
    const isFilling = end.learned >= BULK_KEYS
    if (!end.isCancelled) {
      this.#queue.ended(plan, end, this.#init.now())
      const isCutShort = end.rest !== undefined && end.learned > 0
      const wasDisturbed = isFilling && (end.hasFailed || end.stuck > 0)
      if (isCutShort || wasDisturbed) this.#queue.makeUrgent([plan])
    }
    if (isFilling && this.#queue.isUrgent) this.#nextAt = this.#init.now()
    else this.#schedule()
  }
}
