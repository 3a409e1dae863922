// Budgets of handlers: CPU and bytes for each object and for each owning node (through which the
// code was put), and CPU for the whole node. In this folder, `owner` is always such a node, as in
// the settings `--owner-*`, and never the user who owns a key or a class.
//
// The budgets are checked before an event's first handler, and charged after each handler. Each
// node counts only what it has run itself. The node's own budget is called its share: the part of a
// core that all handlers together may take.
//
// Objects and owners have each budget twice: for gets, and for all other events. So readers cannot
// use up what writers need. Code that an operator has deployed ("trusted", see trust.ts) has no
// budgets, and only its background events count against the share.
//
//   event ──refusal──► BUDGET_EXCEEDED: CPU or bytes of the object or its owner
//              │       (a tick or a merge is postponed)
//              ├─────► BUSY: this node's share for handlers
//              └─────► handler ──charge──► all budgets

import { LruMap, type Millis } from '@halley/basics'
import type { BudgetSummary, BudgetUsage, Failure, Key, NodeId } from '@halley/model'
import type { ObjectsCounts } from '../counts.ts'
import type { ObjectsOptions } from '../options.ts'
import { Budget } from './budget.ts'
import { type Debt, Debts } from './debts.ts'
import { Ledger } from './ledger.ts'
import type { Price } from './price.ts'

/** Whose budgets pay for a handler. */
export interface Spender {
  readonly key: Key
  readonly owner: NodeId
}

/** Why a handler runs. */
export interface Trigger {
  readonly isGet: boolean
  /** An operator has deployed the code. */
  readonly isTrusted: boolean
  /**
   * The owner puts or deletes the object. Such a write may exceed a budget (see `#reserveWaitMs`).
   */
  readonly isOwnerWrite: boolean
  /** No client waits for the event: a tick, a merge or a choice of replicas. */
  readonly isBackground: boolean
}

/** The state of all budgets, for metrics. */
export interface SpendingState {
  /** How many objects have their handlers refused now. */
  readonly objectsOverBudget: number
  readonly ownersOverBudget: number
  /** The used part of the node's CPU share: 0 to 1, or more if it is overdrawn. */
  readonly shareUsed: number
}

export class Spending {
  readonly #options: ObjectsOptions
  readonly #counts: ObjectsCounts
  readonly #cpu: Ledger
  readonly #bytes: Ledger
  readonly #ownerCpu: Ledger
  readonly #ownerBytes: Ledger
  /** When each owner has last used its reserve. */
  readonly #reserveUsedAt = new LruMap<NodeId, Millis>(OWNERS)
  /** Budgets that are overdrawn or under a penalty, for the disk. */
  readonly debts: Debts
  readonly #share: Budget
  readonly #shareBucketSize: number
  /** Turns with a running handler. */
  readonly #running = new Set<number>()
  /** Expected microseconds of each running handler: a decaying maximum of recent ones. */
  #expectedMicros = 0
  #expectedAt: Millis = 0

  constructor(
    options: ObjectsOptions,
    counts: ObjectsCounts,
    wall: () => Millis,
    owe: (debts: readonly Debt[]) => void
  ) {
    this.#options = options
    this.#counts = counts
    this.#cpu = new Ledger(options.objectCpuMs * MICROS_PER_MS)
    this.#bytes = new Ledger(options.objectBytes)
    this.#ownerCpu = new Ledger(options.ownerCpuMs * MICROS_PER_MS)
    this.#ownerBytes = new Ledger(options.ownerBytes)
    // The node's share, in microseconds: the size of its bucket, and its gain in each millisecond.
    // At 50 %, that is 500,000 and 450 (see NODE_WINDOW_MS).
    const max = (options.handlerPercent / 100) * MICROS_PER_MS * NODE_BURST_MS
    const perMs = (max * (NODE_WINDOW_MS - NODE_BURST_MS)) / (NODE_BURST_MS * NODE_WINDOW_MS)
    this.#share = new Budget({ size: max, gain: perMs, everyMs: 1 }, 0, 'forgiving')
    this.#shareBucketSize = max
    const kinds = { objectCpu: this.#cpu, objectBytes: this.#bytes }
    const owners = { ownerCpu: this.#ownerCpu, ownerBytes: this.#ownerBytes }
    this.debts = new Debts({ ...kinds, ...owners }, options.debtsMs, wall, owe)
  }

  /**
   * The reason why handlers may not run now, or undefined.
   *
   * @param sender pays if the request writes nothing (senders.ts)
   */
  refusal(spender: Spender, trigger: Trigger, now: Millis, sender?: Spender): Failure | undefined {
    const { isTrusted, isOwnerWrite, isBackground } = trigger
    if (isTrusted) return isBackground ? this.shareRefusal(trigger, now) : undefined
    // The sender's budgets are checked before the object's. If one is used up (`over`), only the
    // owner's write may pass, and only if its reserve is ready, that is, `reserveWaitMs` is 0.
    const overSender = sender && this.#overspent(accountsOf(sender, trigger), now)
    const over = overSender
      ? { ...overSender, ...OF_SENDER }
      : this.#overspent(accountsOf(spender, trigger), now)
    const reserveWaitMs = isOwnerWrite
      ? this.#reserveWaitMs(spender.owner, now)
      : Number.POSITIVE_INFINITY
    if (over !== undefined && reserveWaitMs > 0) {
      this.#counts.add(over.count)
      return exceeded(over, Math.min(over.summary.waitMs, reserveWaitMs))
    }
    const busy = this.shareRefusal(trigger, now)
    if (busy === undefined && over !== undefined) {
      // A budget is used up, but the owner's reserve lets this write through.
      this.#counts.add('mended')
      this.#reserveUsedAt.set(spender.owner, now)
    }
    return busy
  }

  /**
   * A failure if the node's CPU share cannot cover another event. The expected cost of running
   * handlers counts as used; otherwise events that arrive together would overdraw the share
   * together. Events without a client use only half of the bucket, so that clients are served
   * however many timers are due. Gets leave a tenth to writes.
   */
  shareRefusal(
    { isBackground, isGet }: Pick<Trigger, 'isBackground' | 'isGet'>,
    now: Millis
  ): Failure | undefined {
    const headroom = this.#shareBucketSize * (isBackground ? 0.5 : isGet ? 0.1 : 0)
    const retryAfterMs = this.#share.waitMs(
      now,
      headroom + this.#running.size * this.#expectedNow(now)
    )
    if (retryAfterMs === 0) return undefined
    this.#counts.add('busyHandlers')
    const allowed = this.#options.handlerPercent
    const message = `the handlers at this node have used the ${allowed} % of a core that they may take; try again ${retryText(retryAfterMs)}`
    return { code: 'BUSY', message, details: { allowed, retryAfterMs } }
  }

  /**
   * Milliseconds until the owner may use its reserve for repairs; 0: now. While a budget is used
   * up, an object's owner may still put or delete it, once in a few seconds. So an author can
   * always repair or remove a runaway object. The object's own handlers still decide about the put
   * or delete.
   */
  #reserveWaitMs(owner: NodeId, now: Millis): Millis {
    const usedAt = this.#reserveUsedAt.get(owner)
    // If the clock was set back, nobody waits for longer.
    return usedAt === undefined || usedAt > now
      ? 0
      : Math.max(0, usedAt + this.#options.reserveEveryMs - now)
  }

  #overspent({ key, owner }: Spender, now: Millis): Overspent | undefined {
    // Fast path for the usual case, which needs no account summaries.
    const objectWaitMs = this.#cpu.waitMs(key, now) || this.#bytes.waitMs(key, now)
    const waitMs =
      objectWaitMs || this.#ownerCpu.waitMs(owner, now) || this.#ownerBytes.waitMs(owner, now)
    if (waitMs === 0) return undefined
    const checks = [
      ['cpuOverspent', 'the handlers of this object have used their CPU', this.#cpu, key],
      ['bytesOverspent', 'the handlers of this object have sent their bytes', this.#bytes, key],
      ['ownersOverspent', 'the objects of this owner have used their CPU', this.#ownerCpu, owner],
      [
        'ownerBytesOverspent',
        'the objects of this owner have sent their bytes',
        this.#ownerBytes,
        owner
      ]
    ] as const
    for (const [count, what, ledger, name] of checks) {
      const summary = ledger.summary(name, now)
      const isCpu = ledger === this.#cpu || ledger === this.#ownerCpu
      if (summary.waitMs > 0) return { count, what, summary, unit: isCpu ? 'ms' : 'bytes' }
    }
    return undefined
  }

  /** A handler of the turn begins to run. */
  begun(turn: number, trigger: Trigger): void {
    if (usesShare(trigger)) this.#running.add(turn)
  }

  /** The handler has ended, or waits for the network. */
  returned(turn: number): void {
    this.#running.delete(turn)
  }

  /**
   * Charges the node's share as soon as a handler ends, even if it is not yet known whether the
   * object or the sender pays (senders.ts). Measured time differs from node to node, so only the
   * share is charged by it.
   */
  chargeShare(trigger: Trigger, price: Price, now: Millis): void {
    if (price.micros === 0 || !usesShare(trigger)) return
    const shareMicros = trigger.isTrusted
      ? Math.min(price.shareMicros, SHORT_RUN_MICROS)
      : price.shareMicros
    this.#counts.add('shareMicros', Math.round(shareMicros))
    this.#share.spend(shareMicros, now)
    this.#expectedMicros = Math.max(shareMicros, this.#expectedNow(now) * EXPECTED_DECAY)
    this.#expectedAt = now
  }

  /** Charges a handler's CPU and bytes to the object and its owner. Trusted code pays nothing. */
  charge(spender: Spender, trigger: Trigger, price: Price, now: Millis): void {
    const { micros, bytes } = price
    this.#counts.add('handlerMicros', micros)
    if (micros > 0 && !trigger.isTrusted) {
      const { key, owner } = accountsOf(spender, trigger)
      if (this.#cpu.spend(key, micros, now)) this.#counts.add('budgetsRunDry')
      if (this.#ownerCpu.spend(owner, micros, now)) this.#counts.add('budgetsRunDry')
    }
    this.chargeBytes(spender, trigger, bytes, now)
    if (!trigger.isTrusted) this.debts.charged(now)
  }

  /** @param spender without an owner, only the object pays */
  chargeBytes(
    spender: Pick<Spender, 'key'> & Partial<Spender>,
    trigger: Pick<Trigger, 'isGet' | 'isTrusted'>,
    bytes: number,
    now: Millis
  ): void {
    if (bytes === 0) return
    this.#counts.add('handlerBytes', bytes)
    if (trigger.isTrusted) return
    const { key, owner } = accountsOf({ owner: '', ...spender }, trigger)
    if (this.#bytes.spend(key, bytes, now)) this.#counts.add('budgetsRunDry')
    if (spender.owner !== undefined && this.#ownerBytes.spend(owner, bytes, now))
      this.#counts.add('budgetsRunDry')
    this.debts.charged(now)
  }

  /**
   * What the object and its owner have spent at this node: of each pair of budgets, the one that is
   * nearer to its limit.
   */
  of(
    { key, owner }: Spender,
    now: Millis
  ): Omit<BudgetUsage, 'operations' | 'ownerOperations' | 'storage'> {
    const tighter = (ledger: Ledger, name: string, unit: number): BudgetSummary => {
      const [gets, others] = [ledger.summary(name, now), ledger.summary(OTHER_EVENTS + name, now)]
      // The longer wait decides; without a wait, the larger used fraction does.
      const order =
        others.waitMs - gets.waitMs || others.spent / others.allowed - gets.spent / gets.allowed
      const { spent, allowed, penalty, waitMs } = order > 0 ? others : gets
      const roundedUp = Math.ceil(Math.round(spent) / unit) * unit
      return { spent: roundedUp, allowed: Math.round(allowed), penalty, waitMs }
    }
    // CPU is rounded up to whole milliseconds, as exact numbers would be a side channel (see
    // `reportedUsage` in ../turns/turn.ts).
    return {
      cpuMicros: tighter(this.#cpu, key, MICROS_PER_MS),
      bytes: tighter(this.#bytes, key, 1),
      ownerCpuMicros: tighter(this.#ownerCpu, owner, MICROS_PER_MS),
      ownerBytes: tighter(this.#ownerBytes, owner, 1)
    }
  }

  state(now: Millis): SpendingState {
    return {
      objectsOverBudget: this.#cpu.dry(now) + this.#bytes.dry(now),
      ownersOverBudget: this.#ownerCpu.dry(now) + this.#ownerBytes.dry(now),
      shareUsed: this.#share.used(now)
    }
  }

  /** `#expectedMicros`, halved for each EXPECTED_HALF_LIFE_MS since it was set. */
  #expectedNow(now: Millis): number {
    return this.#expectedMicros * 2 ** (Math.min(0, this.#expectedAt - now) / EXPECTED_HALF_LIFE_MS)
  }
}

/** The error code for an event that is over the budget of its object or owner. */
export const BUDGET_EXCEEDED = 'BUDGET_EXCEEDED'

/**
 * The most that one run of trusted code is charged to the share. Otherwise one timer with an
 * endless loop would postpone the timers of all objects. The rest of a long run occupies one of the
 * sandbox's workers for long calls, which have their own bounds.
 */
const SHORT_RUN_MICROS = 10_000

const MICROS_PER_MS = 1_000

/** Owners whose last use of the reserve is remembered. */
const OWNERS = 10_000

/**
 * The bucket holds one second's allowance and gains nine more in ten seconds, so no ten-second
 * window exceeds its allowance.
 */
const NODE_WINDOW_MS = 10_000
const NODE_BURST_MS = 1_000

/**
 * The expected cost shrinks by this factor with each cheaper invocation: to a tenth after
 * about 230.
 */
const EXPECTED_DECAY = 0.99

/**
 * The expected cost also shrinks with time. Otherwise one slow run, such as a node's first, would
 * make a quiet node refuse the next burst.
 */
const EXPECTED_HALF_LIFE_MS = 250

/** Marks the accounts for other events than gets. No key or node id begins with it. */
const OTHER_EVENTS = '\u0002'

function accountsOf(spender: Spender, { isGet }: Pick<Trigger, 'isGet'>): Spender {
  return isGet ? spender : { key: OTHER_EVENTS + spender.key, owner: OTHER_EVENTS + spender.owner }
}

/**
 * Whether the run counts against the share. Clients' requests to trusted code do not: admission
 * control and the sandbox's fair queue bound them. The timers of trusted code do, because nothing
 * else would bound them.
 */
function usesShare({ isTrusted, isBackground }: Trigger): boolean {
  return !isTrusted || isBackground
}

interface Overspent {
  readonly count: 'cpuOverspent' | 'bytesOverspent' | 'ownersOverspent' | 'ownerBytesOverspent'
  readonly what: string
  readonly summary: BudgetSummary
  readonly unit: 'ms' | 'bytes'
  readonly payer?: 'sender'
}

const OF_SENDER = {
  what: 'the requests of this sender that wrote nothing have used their budget',
  payer: 'sender'
} as const

function exceeded({ what, summary, unit, payer }: Overspent, waitMs: Millis): Failure {
  const { allowed, penalty } = summary
  const shown = unit === 'ms' ? `${allowed / MICROS_PER_MS} ms` : `${allowed} bytes`
  const less =
    penalty === 1 ? '' : `, a ${penalty === 2 ? 'half' : `${penalty}th`} because they overdo it`
  const message = `${what}, ${shown} a minute${less}; try again ${retryText(waitMs)}`
  return {
    code: BUDGET_EXCEEDED,
    message,
    details: { allowed, penalty, retryAfterMs: waitMs, ...(payer && { payer }) }
  }
}

function retryText(ms: Millis): string {
  return `in ${Math.ceil(ms / 1_000)} s`
}
