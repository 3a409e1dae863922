// For dry runs and index queries: upgrades a copy of one instance, with its migrations, under the
// checks that its coordinator would apply. An upgrade takes several runs, which `nextUpgradeRun`
// chooses. It begins with trials, which only ask the former and the new code for their fields.
import { withCurrentUpgrade } from '@halley/aso/construction'
import { ROW_BYTES, rowName } from '@halley/class-model'
import { unlessFails } from '@halley/local-client'
import {
  type AttachmentChange,
  type Attachments,
  ChangedAttachments,
  type Code,
  type EncodedValue,
  encodeValue,
  type Failure,
  HIGHEST_OBJECT_LIMITS,
  NO_ATTACHMENTS,
  NO_TOTALS,
  orderedKey,
  type Send,
  sha256,
  stubOf
} from '@halley/model'
import {
  checkTimers,
  EARLY_READ,
  type Invocation,
  MIGRATION_TIMER,
  NOT_UPGRADED,
  nextUpgradeRun,
  OBJECTS_DEFAULTS,
  type Outcome,
  type Succeeded,
  type TimerAction,
  withRecordedChanges
} from '@halley/objects'
import { checkSends } from '@halley/order'
import type { StoredVersion } from '../classes/parts.ts'
import type { SourceParts } from '../classes/sources.ts'

/** The most bytes of an instance's rows that are copied into memory, if its upgrade uses them. */
export const COPIED_ROWS = { bytes: 64 * 1024 * 1024 }

/**
 * The most batches of migrations that are run by default. Without a limit, a migration that puts
 * further rows into its own range would never end.
 */
const MIGRATION_STEPS = 2_000

/**
 * The upgrades yield after this time, because small handlers run on the node's main thread, which
 * has other work too.
 */
const BUSY_MS = 20

/** The sum of an upgrade and the batches of its migrations. */
export interface Upgraded {
  readonly state: EncodedValue
  readonly deleteSelf: boolean
  readonly formerRows: Attachments
  readonly attached: readonly AttachmentChange[]
  readonly timers: readonly TimerAction[]
  readonly sends: readonly Send[]
  /** The instance's migrations have more batches than were tried. */
  readonly isUnfinished: boolean
}

export class Upgrade {
  readonly hash: string
  readonly #parts: SourceParts
  readonly #isOrdered: boolean
  readonly #code: Omit<Code, 'handlers'>
  readonly #batches: number
  #busySince: number

  /**
   * @param batches how many batches of migrations to run at most, besides the one that is part of
   *   the upgrade
   */
  constructor(parts: SourceParts, isOrdered: boolean, code: string, batches = MIGRATION_STEPS) {
    this.#batches = batches
    this.#parts = parts
    this.#isOrdered = isOrdered
    this.hash = sha256(code)
    this.#code = { source: withCurrentUpgrade(code), hash: this.hash }
    this.#busySince = parts.steady()
  }

  /**
   * Upgrades a copy of the instance. Most upgrades leave the rows alone, so the rows are fetched
   * only if a first attempt has asked for them. `skipped`: they are too large, or the instance is
   * gone.
   */
  async try(key: string, version: StoredVersion): Promise<Upgraded | Failure | 'skipped'> {
    let usesRows = false
    const use = <T>(nothing: T) => {
      usesRows = true
      return nothing
    }
    // Stands in for the rows in the first attempt. It has none, and notes whether they were read.
    const probe: Attachments = {
      get: () => use(undefined),
      scan: () => use([]),
      totals: () => use(NO_TOTALS)
    }
    const first = await this.#upgrade(key, version, probe)
    if (!usesRows && !(first.ok && first.attached)) return this.#migrate(key, NO_ATTACHMENTS, first)
    const rows = await this.#rowsOf(key)
    return rows === undefined
      ? 'skipped'
      : this.#migrate(key, rows, await this.#upgrade(key, version, rows))
  }

  async #upgrade(key: string, version: StoredVersion, rows: Attachments): Promise<Outcome> {
    for (const outcomes: Outcome[] = []; ;) {
      const step = nextUpgradeRun(outcomes, version, this.#code)
      if ('outcome' in step) return step.outcome
      const { source, hash } = step.code
      outcomes.push(await this.#run(key, rows, outcomes.length, { source, hash, ...step.parts }))
    }
  }

  /** Runs the batches that the migration's timer would run after the upgrade. */
  async #migrate(
    key: string,
    formerRows: Attachments,
    upgrade: Outcome
  ): Promise<Upgraded | Failure> {
    if (!upgrade.ok) return upgrade.failure
    if (upgrade.decision === 'refuse') return NOT_UPGRADED
    const rows = new ChangedAttachments(formerRows)
    const [timers, sends]: [TimerAction[], Send[]] = [[], []]
    // Each turn collects the effects of the last run. If that run has set the migration's timer,
    // the next batch runs as a tick of it.
    for (let [last, steps]: [Succeeded, number] = [upgrade, 0]; ; steps++) {
      const { state, deleteSelf } = last
      for (const [name, value] of last.attached ?? []) rows.set(name, value)
      timers.push(...(last.timers ?? []).filter(({ name }) => name !== MIGRATION_TIMER))
      sends.push(...(last.sends ?? []))
      const isUnfinished =
        last.timers?.findLast(({ name }) => name === MIGRATION_TIMER)?.type === 'set'
      if (!isUnfinished || steps === this.#batches)
        return {
          state,
          deleteSelf,
          formerRows,
          attached: rows.changes,
          timers,
          sends,
          isUnfinished
        }
      const timer = {
        name: MIGRATION_TIMER,
        on: 'primary',
        due: this.#parts.wall(),
        missed: 0
      } as const
      const tick = { ...this.#code, event: 'timer', state, timer } as const
      const step = await this.#run(key, rows, `step ${steps}`, tick)
      if (!step.ok)
        return { ...step.failure, message: `its migration stops: ${step.failure.message}` }
      last = step
    }
  }

  /** @param seed differs for each run of the instance */
  async #run(
    key: string,
    attachments: Attachments,
    seed: string | number,
    given: Pick<Invocation, 'source' | 'hash'> & Partial<Invocation>
  ): Promise<Outcome> {
    const { self, wall, steady, sleep, evaluate, isPrivate } = this.#parts
    if (steady() - this.#busySince > BUSY_MS) {
      await sleep(0)
      this.#busySince = steady()
    }
    const invocation: Invocation = {
      ...(isPrivate && { isDeployed: true }),
      ...(this.#isOrdered ? { key: orderedKey(key), attachments, withholdLocal: true } : { key }),
      ...{
        event: 'upgrade',
        caller: { id: self },
        time: wall(),
        seed: () => `${key}/${seed}`,
        ...given
      }
    }
    const resolved = await this.#parts.sources.resolve(invocation)
    const outcome = 'ok' in resolved ? resolved : await evaluate(resolved)
    if ('chain' in outcome)
      return { ok: false, failure: outcome.reads ? EARLY_READ : WAITS, usage: outcome.usage }
    return invocation.isTrial ? outcome : this.#checked(invocation, outcome)
  }

  /**
   * The outcome, or the failure if the coordinator would refuse its crdt fields, timers or sends.
   */
  #checked(invocation: Invocation, raw: Outcome): Outcome {
    const outcome = withRecordedChanges(invocation, raw, HIGHEST_OBJECT_LIMITS)
    const { eventRules } = this.#parts
    if (eventRules === undefined) return outcome
    const timed = checkTimers(invocation, outcome, { ...OBJECTS_DEFAULTS, ...eventRules })
    // The check needs an instance's stub as the source, because destinations admit senders by
    // class, and only an instance has one.
    const asInstance = { ...invocation, source: stubOf({ version: 1, hash: this.hash }) }
    const event = { request: { op: 'get', key: invocation.key }, outcomes: [] } as const
    return checkSends(event, asInstance, timed, eventRules.destinations)
  }

  /** A copy of the instance's rows. Undefined if they are too large, or the instance is gone. */
  async #rowsOf(key: string): Promise<Attachments | undefined> {
    const copy = new ChangedAttachments(NO_ATTACHMENTS)
    let after: string | undefined
    do {
      const page = await unlessFails(
        'NOT_FOUND',
        this.#parts.listRows?.(key, { after, limit: 1_000 })
      )
      if (page === undefined || page.bytes > COPIED_ROWS.bytes) return undefined
      for (const row of page.rows)
        copy.set(rowName(row.key), encodeValue(row.value, 'the row', ROW_BYTES))
      after = page.next
    } while (after !== undefined)
    return copy
  }
}

const WAITS: Failure = {
  code: 'PROMISE_PENDING',
  message: 'onUpgrade waits for other nodes, which a dry run does not ask'
}
