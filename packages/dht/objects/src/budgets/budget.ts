// The rate limit on an object's or owning node's use of CPU or traffic (spending.ts). A budget is a
// token bucket that refills at a constant rate and may be spent in one burst. Emptying it ("running
// dry") repeatedly earns a penalty.
//
//   full ──spend──► … ──spend──► dry (the last charge may overdraw it) ──refills──► usable again
//
// If it is dry again within PENALTY_DECAY_MS, it refills half as fast, down to a 16th, with at most
// one such step a minute. Each PENALTY_DECAY_MS without running dry makes it twice as fast again.
//
// The cost of an event is known only when the event is over. So the last event may overdraw the
// bucket, and the next one waits until the overdraft is paid off. In any time t, at most the
// bucket's size and its gain in t are spent, plus that last event.
import { type Millis, type Rate, TokenBucket } from '@halley/basics'

/** A bucket and its penalty, as they are stored. A time of 0 means never. */
export interface BudgetState {
  /** What the bucket held at the time `at`. Negative if it was overdrawn. */
  readonly left: number
  readonly at: Millis
  readonly penalty: number
  /** When the penalty is halved. */
  readonly easeAt: Millis
  /** When the penalty last grew, or the bucket first ran dry. */
  readonly steppedAt: Millis
}

/**
 * The state with its times shifted by `ms`. Budgets use the monotonic clock, and stored states the
 * wall clock.
 */
export function shiftTimes(state: BudgetState, ms: Millis): BudgetState {
  const { at, easeAt, steppedAt } = state
  return {
    ...state,
    at: at + ms,
    easeAt: easeAt && easeAt + ms,
    steppedAt: steppedAt && steppedAt + ms
  }
}

/** Time without running dry after which a penalty is halved. */
export const PENALTY_DECAY_MS = 600_000

/** The refill rate is divided by at most this number. */
export const MAX_PENALTY = 16

/**
 * Shortest time between two increases of the penalty. Under constant load, a bucket runs dry again
 * as soon as it gains anything.
 */
const PENALTY_STEP_MS = 60_000

export class Budget {
  readonly #rate: Rate
  readonly #hasNoPenalty: boolean
  #bucket: TokenBucket
  #penalty = 1
  /** When the penalty is halved. If the bucket runs dry before, the penalty grows. */
  #easeAt: Millis = Number.NEGATIVE_INFINITY
  #steppedAt: Millis = Number.NEGATIVE_INFINITY

  /** @param forgives pass 'forgiving' for a budget that is never penalised */
  constructor(rate: Rate, now: Millis, forgives?: 'forgiving') {
    this.#rate = rate
    this.#hasNoPenalty = forgives !== undefined
    this.#bucket = new TokenBucket(rate, now)
  }

  /** Restores a stored state, with the current size and rate. */
  static from(rate: Rate, { left, at, penalty, easeAt, steppedAt }: BudgetState): Budget {
    const budget = new Budget(rate, at)
    budget.#bucket = new TokenBucket(rate, at, left)
    budget.#penalty = Math.min(MAX_PENALTY, Math.max(1, penalty))
    budget.#easeAt = easeAt
    budget.#steppedAt = steppedAt
    return budget
  }

  get state(): BudgetState {
    return {
      left: this.#left,
      at: this.#bucket.at,
      penalty: this.#penalty,
      easeAt: Math.max(0, this.#easeAt),
      steppedAt: Math.max(0, this.#steppedAt)
    }
  }

  /**
   * Spends the amount, even if that overdraws the bucket. Returns true if the bucket has just run
   * dry.
   */
  spend(amount: number, now: Millis): boolean {
    this.#refill(now)
    const before = this.#left
    const isDry = this.#bucket.charge(amount) <= 0 && before > 0
    if (isDry && !this.#hasNoPenalty) this.#ranDry(now)
    return isDry
  }

  /** Milliseconds until the bucket holds more than `reserved`; 0: it does now. */
  waitMs(now: Millis, reserved = 0): Millis {
    this.#refill(now)
    const refillPerMs = this.#rate.gain / this.#rate.everyMs / this.#penalty
    return this.#left > reserved ? 0 : Math.floor((reserved - this.#left) / refillPerMs) + 1
  }

  /** The part of the bucket that is used, 0 to 1; above 1 if it is overdrawn. */
  used(now: Millis): number {
    this.#refill(now)
    return 1 - this.#left / this.#rate.size
  }

  /** The divisor of the refill rate: 1, 2, 4, 8 or 16. */
  penalty(now: Millis): number {
    this.#refill(now)
    return this.#penalty
  }

  /**
   * Whether the budget is empty, overdrawn or under a penalty. Evicting such a budget would forgive
   * a debt.
   */
  hasDebt(now: Millis): boolean {
    this.#refill(now)
    return this.#left <= 0 || this.#penalty > 1
  }

  get #left(): number {
    return this.#bucket.tokens
  }

  /** Doubles the penalty if the bucket has run dry before within PENALTY_DECAY_MS (see the top). */
  #ranDry(now: Millis): void {
    const isRepeated = now < this.#easeAt
    this.#easeAt = now + PENALTY_DECAY_MS
    if (isRepeated && now - this.#steppedAt < PENALTY_STEP_MS) return
    this.#steppedAt = now
    if (isRepeated) this.#penalty = Math.min(MAX_PENALTY, 2 * this.#penalty)
  }

  // Refills the bucket up to `now`. Each halving of the penalty on the way changes the rate from
  // its own time on. If the clock was set back, the bucket neither gains nor loses, and a penalty
  // does not last longer.
  #refill(now: Millis): void {
    const setBackMs = Math.max(0, this.#bucket.at - now)
    this.#easeAt -= setBackMs
    this.#steppedAt -= setBackMs
    while (setBackMs === 0 && this.#penalty > 1 && this.#easeAt <= now) {
      this.#bucket.refill(Math.max(this.#bucket.at, this.#easeAt), this.#penalty)
      this.#penalty /= 2
      if (this.#penalty > 1) this.#easeAt += PENALTY_DECAY_MS
    }
    this.#bucket.refill(now, this.#penalty)
  }
}
