// A ledger holds one rate-limit budget (budget.ts) for each of many names, which are objects or
// owning nodes (spending.ts), in bounded memory.
//
// An unknown name has a full budget. So evicting a name is harmless unless it has a debt: a budget
// that is overdrawn or under a penalty. Names with a debt are kept in a separate LRU map, so nobody
// can evict them by using many other names. Changed debts are recorded so that they can be stored
// (debts.ts).

import { LruMap, type Millis, type Rate } from '@halley/basics'
import type { BudgetSummary } from '@halley/model'
import { Budget, type BudgetState } from './budget.ts'

/** Capacity of each of the two maps: names without a debt, and names with one. */
const NAMES = 10_000

interface Account {
  readonly budget: Budget
  readonly recent: SlidingSum
  /** When the account last became the most recently used one. */
  touchedAt: Millis
}

/**
 * A busy account is moved to the front of the LRU order at most once in this time, because that
 * costs as much as the rest of a charge.
 */
const TOUCHED_MS = 1_000

export class Ledger {
  readonly #rate: Rate
  readonly #debtFree = new LruMap<string, Account>(NAMES)
  readonly #inDebt = new LruMap<string, Account>(NAMES)
  /** Names whose debt has changed since `takeChanges` returned it. */
  readonly #changedDebts = new Set<string>()

  /** @param perMinute each name's allowance per minute, which is also its maximum burst */
  constructor(perMinute: number) {
    this.#rate = { size: perMinute, gain: perMinute / MINUTE_MS, everyMs: 1 }
  }

  /** Charges a name. Returns true if its budget has just run dry. */
  spend(name: string, amount: number, now: Millis): boolean {
    const known = this.#debtFree.peek(name)
    const account = known ?? this.#inDebt.get(name) ?? accountOf(new Budget(this.#rate, now))
    const isDry = account.budget.spend(amount, now)
    account.recent.add(amount, now)
    const mayChangeMaps = known === undefined || account.budget.hasDebt(now)
    if (mayChangeMaps || Math.abs(now - account.touchedAt) >= TOUCHED_MS)
      this.#store(name, account, now)
    return isDry
  }

  /** Restores a debt that was stored before the node restarted. */
  restore(name: string, state: BudgetState, now: Millis): void {
    if (this.#find(name) !== undefined) return
    this.#store(name, accountOf(Budget.from(this.#rate, state)), now)
    // A debt that was paid off while the node was down has to be removed from the disk.
    if (this.#inDebt.get(name) === undefined) this.#changedDebts.add(name)
  }

  get hasChanges(): boolean {
    return this.#changedDebts.size > 0
  }

  /** Takes up to `max` changed debts. A name without a state has no debt any more. */
  takeChanges(max: number): [name: string, state: BudgetState | undefined][] {
    const names = [...this.#changedDebts].slice(0, max)
    for (const name of names) this.#changedDebts.delete(name)
    return names.map((name) => [name, this.#inDebt.get(name)?.budget.state])
  }

  /** How many names have used up their budget, and have to wait. */
  dry(now: Millis): number {
    let count = 0
    for (const { budget } of this.#inDebt.values()) if (budget.waitMs(now) > 0) count++
    return count
  }

  /** Milliseconds until the name may spend; 0: now. Only names with a debt ever have to wait. */
  waitMs(name: string, now: Millis): Millis {
    return this.#inDebt.peek(name)?.budget.waitMs(now) ?? 0
  }

  /**
   * Files the account in the map that fits it, and notes if its debt has changed or was evicted.
   */
  #store(name: string, account: Account, now: Millis): void {
    account.touchedAt = now
    const hadDebt = this.#inDebt.peek(name) !== undefined
    const hasDebt = account.budget.hasDebt(now)
    if (hadDebt || hasDebt) this.#changedDebts.add(name)
    if (hasDebt) {
      this.#debtFree.delete(name)
      const forgotten = this.#inDebt.set(name, account)
      if (forgotten !== undefined) this.#changedDebts.add(forgotten)
    } else {
      this.#inDebt.delete(name)
      this.#debtFree.set(name, account)
    }
  }

  /** The account as operators see it. */
  summary(name: string, now: Millis): BudgetSummary {
    const account = this.#find(name)
    const penalty = account?.budget.penalty(now) ?? 1
    return {
      spent: account?.recent.lastMinute(now) ?? 0,
      allowed: this.#rate.size / penalty,
      penalty,
      waitMs: account?.budget.waitMs(now) ?? 0
    }
  }

  #find(name: string): Account | undefined {
    return this.#inDebt.get(name) ?? this.#debtFree.get(name)
  }
}

function accountOf(budget: Budget): Account {
  return { budget, recent: new SlidingSum(), touchedAt: Number.NEGATIVE_INFINITY }
}

/**
 * A sliding-window sum over about the last 60 seconds: all of the current minute, and the part of
 * the minute before that lies within the 60 seconds. Example: 15 s into a minute, 45/60 of the sum
 * of the minute before count.
 */
export class SlidingSum {
  #minute = Number.NEGATIVE_INFINITY
  #sum = 0
  #before = 0

  add(amount: number, now: Millis): void {
    this.#advanceWindow(now)
    this.#sum += amount
  }

  lastMinute(now: Millis): number {
    this.#advanceWindow(now)
    return this.#sum + this.#before * (1 - (now % MINUTE_MS) / MINUTE_MS)
  }

  #advanceWindow(now: Millis): void {
    const minute = Math.floor(now / MINUTE_MS)
    if (minute === this.#minute) return
    this.#before = minute === this.#minute + 1 ? this.#sum : 0
    this.#sum = 0
    this.#minute = minute
  }
}

const MINUTE_MS = 60_000
