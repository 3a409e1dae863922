// Persists debts across restarts. A debt is a CPU or traffic budget (budget.ts) that is overdrawn
// or under a penalty. It is stored shortly after it changes, and read at the next start. Otherwise
// whoever can make a node restart would get a full budget. Other budgets are not stored; they are
// full after a restart.
//
//   ledgers (ledger.ts) ──changed debts──► `tick` ──► the disk
//   the disk ──the next start──► `owed` ──► ledgers
import type { Deadline, Millis } from '@halley/basics'
import { type BudgetState, shiftTimes } from './budget.ts'
import type { Ledger } from './ledger.ts'

/** The four budgets: CPU and bytes, of objects and of owning nodes (spending.ts). */
export const DEBT_KINDS = ['objectCpu', 'objectBytes', 'ownerCpu', 'ownerBytes'] as const

export type DebtKind = (typeof DEBT_KINDS)[number]

/** The debt of one budget. Without a state, the debt is paid off. */
export interface Debt {
  readonly kind: DebtKind
  readonly name: string
  readonly state?: BudgetState
}

/** Maximum number of debts in one write. */
const DEBTS_PER_BATCH = 1_000

export class Debts {
  readonly #ledgers: Readonly<Record<DebtKind, Ledger>>
  /** How long a change waits before it is stored. */
  readonly #delayMs: Millis
  readonly #wall: () => Millis
  readonly #emit: (debts: readonly Debt[]) => void
  /** When the changed debts are stored next. Undefined while none has changed. */
  #due: Millis | undefined

  constructor(
    ledgers: Readonly<Record<DebtKind, Ledger>>,
    delayMs: Millis,
    wall: () => Millis,
    emit: (debts: readonly Debt[]) => void
  ) {
    this.#ledgers = ledgers
    this.#delayMs = delayMs
    this.#wall = wall
    this.#emit = emit
  }

  /** Restores the debts that were stored before the node restarted. */
  owed(debts: readonly Debt[], now: Millis): void {
    for (const { kind, name, state } of debts)
      if (state !== undefined)
        this.#ledgers[kind].restore(name, shiftTimes(state, now - this.#wall()), now)
    this.charged(now)
  }

  /** A budget was charged. Sets the time to store debts, if any has changed. */
  charged(now: Millis): void {
    if (this.#due !== undefined) return
    if (DEBT_KINDS.some((kind) => this.#ledgers[kind].hasChanges)) this.#due = now + this.#delayMs
  }

  deadline(): Deadline | undefined {
    return this.#due === undefined ? undefined : { at: this.#due, reason: 'debts are written down' }
  }

  tick(now: Millis): void {
    if (this.#due === undefined || now < this.#due) return
    this.#due = undefined
    const debts: Debt[] = []
    for (const kind of DEBT_KINDS)
      for (const [name, state] of this.#ledgers[kind].takeChanges(DEBTS_PER_BATCH - debts.length))
        debts.push({ kind, name, ...(state && { state: shiftTimes(state, this.#wall() - now) }) })
    this.#emit(debts)
    this.charged(now)
  }
}
