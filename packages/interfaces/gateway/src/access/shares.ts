// Decides when a visitor's request may begin, so that one visitor cannot take the CPU from the
// others. visits.ts applies the decisions.
//
// A visitor is a client whose token has only the scope `call` or `owned`. Each of its requests has
// a price in milliseconds of CPU (prices.ts), which is charged to token buckets. Handlers and
// parsers cannot be interrupted, so other clients are delayed by the length of each single request,
// not only by a visitor's total. Hence two kinds of requests:
//
//   light   delayed, so that the visitor takes at most a third of the time, and less while the node
//           is busy
//   heavy   refused once the visitor has taken a tenth of the time. It then gets 0.4 %, which is
//           too little to show in the p99 of others
//
// Both rules hold only while others use the node. People who share an address are one visitor here.
// So a visitor's light requests never wait for its heavy ones, and its connections with only light
// requests count as other users.
//
// One rule holds even on an idle node: heavy requests that fail may take 2 % of the time. They help
// nobody.
import { LruMap, type Millis, type Rate, TokenBucket } from '@halley/basics'
import type { Visitor } from '@halley/model'

/** A request above this price is heavy. */
export const HEAVY_MS = 4

/** The token buckets of each visitor, in milliseconds of CPU. */
const RATES = {
  light: { size: 30, gain: 1, everyMs: 3 },
  heavy: { size: 150, gain: 1, everyMs: 10 },
  failed: { size: 300, gain: 1, everyMs: 50 },
  /**
   * For the handler runs and the results of open watches. One write can trigger all of them, so the
   * allowed burst is large.
   */
  watching: { size: 1_000, gain: 1, everyMs: 3 }
} as const satisfies Record<string, Rate>

/**
 * The penalty: once a visitor has used up `heavy`, that bucket fills this many times more slowly,
 * until it has not been refused for PENALTY_MS.
 */
const SLOWDOWN = 25
const PENALTY_MS = 30_000

/**
 * While the utilization of the node's thread is above this, the factor `#strain` is multiplied by
 * STRAIN.step with each sample. Otherwise it falls back towards 1. Queues form long before a thread
 * is saturated: with 0.8, a flood made the p99 of others 18 times as long.
 */
const BUSY = 0.5
const STRAIN = { step: 1.5, most: 24 }

/** A client counts as a user of the node for this long after its request. */
const PRESENT_MS = 2_000

/**
 * Replaces PRESENT_MS while a visitor is under a penalty. That visitor may have stalled the node,
 * so that the other clients' later requests were not even read.
 */
const PRESENT_IN_PENALTY_MS = 10_000

/** No request waits for longer. */
export const MAX_WAIT_MS = 2_000

/** How many visitors have an account, and how many kinds of heavy requests an account remembers. */
const ACCOUNTS = 10_000
const KINDS = 64

/** The remembered price of a kind falls by this factor with each request that is cheaper. */
const DECAY = 0.8

/** Stands for all clients that are not visitors. */
const TRUSTED: Visitor = ''

/** One request of a visitor. */
export interface Visit {
  readonly visitor: Visitor
  readonly connection: object
  /**
   * Requests of one kind are expected to cause similar work: they name the same method, or the same
   * owned key.
   */
  readonly kind: string
  /** The price of reading the request. */
  readonly inputMs: number
}

/** A request may begin after `waitMs`, and has been charged `paidMs`. Or it is refused. */
export type Decision =
  { readonly waitMs: Millis; readonly paidMs: number } | { readonly retryAfterMs: Millis }

class Account {
  readonly light: TokenBucket
  readonly heavy: TokenBucket
  readonly failed: TokenBucket
  readonly watching: TokenBucket
  /**
   * For each kind of request that has been costly: what it has cost beyond its input. That is the
   * expected price of the next one.
   */
  readonly kinds = new LruMap<string, number>(KINDS)
  penaltyUntil = Number.NEGATIVE_INFINITY

  constructor(now: Millis) {
    this.light = new TokenBucket(RATES.light, now)
    this.heavy = new TokenBucket(RATES.heavy, now)
    this.failed = new TokenBucket(RATES.failed, now)
    this.watching = new TokenBucket(RATES.watching, now)
  }

  /**
   * Refills `heavy`, more slowly during a penalty, and returns the milliseconds until it is no
   * longer overdrawn.
   */
  heavyWaitMs(now: Millis): Millis {
    if (this.heavy.at < this.penaltyUntil)
      this.heavy.refill(Math.min(now, this.penaltyUntil), SLOWDOWN)
    const waitMs = waitOf(this.heavy, 'heavy', now)
    return now < this.penaltyUntil ? Math.min(PENALTY_MS, SLOWDOWN * waitMs) : waitMs
  }
}

export class Shares {
  readonly #accounts = new LruMap<Visitor, Account>(ACCOUNTS)
  readonly #heavyConnections = new WeakSet<object>()
  /** The client that made the latest request. */
  #latest = TRUSTED
  /** When `#latest` made its last request, and (`#otherAt`) when any other client did. */
  #latestAt = Number.NEGATIVE_INFINITY
  #otherAt = Number.NEGATIVE_INFINITY
  /** When a connection that has had only light requests got its last answer. */
  #lightAt = Number.NEGATIVE_INFINITY

  /**
   * Multiplies the charge for light work. A third of the time is too much if several flood, or if
   * the machine is slower than the prices say.
   */
  #strain = 1

  /** @param utilization of the node's thread since the last sample, from 0 to 1 */
  sampled(utilization: number): void {
    const factor = utilization > BUSY ? STRAIN.step : 1 / STRAIN.step
    this.#strain = Math.min(STRAIN.most, Math.max(1, this.#strain * factor))
  }

  /**
   * Notes that a client uses the node.
   * @param visitor undefined for a client that is not a visitor
   */
  seen(visitor: Visitor = TRUSTED, now: Millis): void {
    if (visitor !== this.#latest) this.#otherAt = this.#latestAt
    this.#latest = visitor
    this.#latestAt = now
  }

  /**
   * Decides whether and when a request may begin. The expected price is charged in advance, or
   * requests that arrive together would all pass.
   */
  decide({ visitor, connection, kind, inputMs }: Visit, now: Millis): Decision {
    const account = this.#accountOf(visitor, now)
    const price = inputMs + (account.kinds.get(kind) ?? 0)
    if (price <= HEAVY_MS) {
      if (!this.#hasOthers(visitor, now)) return { waitMs: 0, paidMs: price }
      const waitMs = waitOf(account.light, 'light', now)
      if (waitMs > MAX_WAIT_MS) return { retryAfterMs: waitMs }
      account.light.charge(price * this.#strain)
      return { waitMs, paidMs: price }
    }
    this.#heavyConnections.add(connection)
    const waitMs = this.#hurtsOthers(visitor, now) ? account.heavyWaitMs(now) : 0
    if (waitMs > 0) account.penaltyUntil = now + PENALTY_MS
    const retryAfterMs = Math.max(waitMs, waitOf(account.failed, 'failed', now))
    if (retryAfterMs > 0) return { retryAfterMs }
    this.#chargeHeavy(account, visitor, price, now)
    return { waitMs: 0, paidMs: price }
  }

  /**
   * Charges the difference between a request's real price and what was paid in advance, once the
   * request has ended.
   * @param workMs its price beyond its input
   * @param hasFailed for a reason that the visitor could have avoided
   */
  settle(visit: Visit, paidMs: number, workMs: number, hasFailed: boolean, now: Millis): void {
    const { visitor, connection, inputMs } = visit
    const account = this.#accountOf(visitor, now)
    const price = inputMs + workMs
    this.#remember(account, visit, workMs, now)
    // A request that was expected to be light may turn out heavy, or the reverse. Its real price
    // decides which bucket pays.
    const [heavyMs, paidHeavyMs] = [price > HEAVY_MS ? price : 0, paidMs > HEAVY_MS ? paidMs : 0]
    if (heavyMs !== paidHeavyMs) this.#chargeHeavy(account, visitor, heavyMs - paidHeavyMs, now)
    if (heavyMs === 0) {
      // What was paid to `heavy` has just been refunded, so only a light payment counts here.
      if (this.#hasOthers(visitor, now))
        account.light.charge((price - paidMs + paidHeavyMs) * this.#strain)
      if (!this.#heavyConnections.has(connection)) this.#lightAt = now
      return
    }
    this.#heavyConnections.add(connection)
    if (account.heavy.tokens < 0) account.penaltyUntil = now + PENALTY_MS
    if (!hasFailed) return
    account.failed.refill(now)
    account.failed.charge(price)
  }

  /**
   * Charges work that an open watch has caused. Returns 0 if the watch may continue. Otherwise it
   * has to end, and the result is the milliseconds until it may begin again.
   */
  watched(visit: Visit, price: number, now: Millis): Millis {
    const { visitor } = visit
    const account = this.#accountOf(visitor, now)
    if (price > HEAVY_MS) {
      this.settle({ ...visit, inputMs: 0 }, 0, price, false, now)
      return this.#hurtsOthers(visitor, now) ? account.heavyWaitMs(now) : 0
    }
    if (!this.#hasOthers(visitor, now)) return 0
    const waitMs = waitOf(account.watching, 'watching', now)
    account.watching.charge(price * this.#strain)
    return waitMs
  }

  /**
   * Updates the expected price of the next request of this kind. It rises at once, and falls
   * slowly. During a penalty it does not fall.
   */
  #remember(
    { kinds, penaltyUntil }: Account,
    { kind, inputMs }: Visit,
    workMs: number,
    now: Millis
  ): void {
    // A request with large arguments is not remembered. It says nothing about the next call of the
    // method, which may come from another person at the same address.
    if (inputMs > HEAVY_MS) return
    const expected = Math.max(workMs, (kinds.get(kind) ?? 0) * (now < penaltyUntil ? 1 : DECAY))
    if (expected > HEAVY_MS / 4) kinds.set(kind, expected)
    else kinds.delete(kind)
  }

  /**
   * Charges the bucket `heavy`. On an otherwise idle node it is at most emptied, so that the
   * visitor is left without a debt.
   */
  #chargeHeavy(account: Account, visitor: Visitor, ms: number, now: Millis): void {
    // Called only to refill the bucket.
    account.heavyWaitMs(now)
    const { heavy } = account
    heavy.charge(this.#hurtsOthers(visitor, now) ? ms : Math.min(ms, Math.max(0, heavy.tokens)))
  }

  /** Whether any other client has used the node lately. */
  #hasOthers(visitor: Visitor, now: Millis, withinMs = PRESENT_MS): boolean {
    return now - (visitor === this.#latest ? this.#otherAt : this.#latestAt) < withinMs
  }

  /**
   * Whether a heavy request of the visitor would delay anybody: another client, or a connection
   * that has had only light requests, which may be at the visitor's own address.
   */
  #hurtsOthers(visitor: Visitor, now: Millis): boolean {
    const withinMs =
      now < this.#accountOf(visitor, now).penaltyUntil ? PRESENT_IN_PENALTY_MS : PRESENT_MS
    return this.#hasOthers(visitor, now, withinMs) || now - this.#lightAt < withinMs
  }

  #accountOf(visitor: Visitor, now: Millis): Account {
    return this.#accounts.getOrInsertComputed(visitor, () => new Account(now))
  }
}

/** Milliseconds until the bucket is no longer overdrawn. */
function waitOf(bucket: TokenBucket, rate: keyof typeof RATES, now: Millis): Millis {
  return Math.ceil(Math.max(0, -bucket.refill(now)) * RATES[rate].everyMs)
}
