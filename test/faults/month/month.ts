// Runs a cluster of the test network for a simulated month, and reports what ages badly.
// test/README.md says what is checked.
//
// An hour of five nodes takes seconds to simulate, mostly for heartbeats and health checks. So the
// cluster works in shifts of six minutes, with all its background work at the default intervals.
// Between two shifts all wall clocks are set forward, to the next shift or to the next timer of an
// object.
// Lifetimes, timers and the grace time thus see the whole month, whereas intervals on the monotonic
// clock see little more than the shifts.

import { createPrng, type Prng } from '@halley/basics'
import { NODE_DEFAULTS } from '@halley/node/cores'
import type { TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { assembleNetwork } from '../../../packages/measuring/testing/src/network.ts'
import { Application, WEBHOOKS } from './application.ts'
import {
  DAY,
  FAULTS,
  type Fault,
  HOUR,
  MEASURED_DAYS,
  MINUTE,
  NODES,
  STAGE,
  STAGE_DAYS,
  VETERANS
} from './calendar.ts'
import { type Figures, growthOf, totalsOf } from './growth.ts'
import { Ledger } from './ledger.ts'
import {
  type Assembly,
  complaintsOf,
  diskOf,
  memoryOf,
  repairsOf,
  Traffic,
  valuesExpiredBefore
} from './measures.ts'

export const NETWORKS = {
  private: {},
  ring: { placement: 'ring' },
  open: { open: true, probationMs: NODE_DEFAULTS.probationMs }
} as const

/**
 * Real nodes measure round trips, and drop no caches on purpose. The test network's defaults
 * differ.
 */
const AS_REAL_NODES = { coordinates: true, cacheLoss: 0 }

export interface MonthSettings {
  readonly network: keyof typeof NETWORKS
  /**
   * The time from one shift to the next, which divides a stage. With SHIFT_MS, no time is skipped.
   */
  readonly everyMs: number
  readonly seed: string
  /** Gets a line about each stage. */
  readonly log: (line: string) => void
  /** Gets each thing that is wrong. */
  readonly report: (finding: string) => void
}

/** The length of a shift. It is long enough for the renewal of a topic. */
export const SHIFT_MS = 6 * MINUTE

/**
 * Each half of a shift makes `BEATS` requests of each kind, and then reads back `AUDITS` random
 * entries of the ledger.
 */
const BEATS = 8
const AUDITS = 10

/**
 * Within this many shifts, each node has swept its disk for expired values. The interval of that
 * sweep varies by up to half.
 */
const SWEEP_SHIFTS = Math.ceil((1.5 * NODE_DEFAULTS.reclaimEveryMs) / SHIFT_MS)

/** After a fault, the cluster has this long to recover. */
const RECOVERY_MS = 30 * MINUTE

/**
 * The most time that is really simulated between two shifts. Time is not skipped while work is
 * pending, so without this limit, work that never ends would make a run take hours.
 */
const LONGEST_REST_MS = HOUR

export async function liveMonth(settings: MonthSettings): Promise<void> {
  const { network, seed } = settings
  const assembly = await assembleNetwork({
    nodes: NODES,
    seed,
    story: false,
    webhooks: WEBHOOKS,
    ...AS_REAL_NODES,
    ...NETWORKS[network]
  })
  await using _ = assembly.network
  await new Month(assembly, settings).live()
}

class Month {
  readonly #assembly: Assembly
  readonly #settings: MonthSettings
  readonly #prng: Prng
  readonly #ledger: Ledger
  readonly #application: Application
  readonly #traffic = new Traffic()
  /** When the first shift began. */
  #start = 0
  /** What the wall clocks showed when each shift began. */
  readonly #shiftTimes: number[] = []
  /** Whether the cluster is between two shifts, where time may be skipped. */
  #isResting = false
  /** The fault that has begun, and has yet to end. */
  #fault: Fault | undefined
  /** From when on the cluster must have recovered from the last fault. */
  #recoveredAt = 0
  /** From when on repair must move nothing (`Fault.settlingMs`), by the monotonic clock. */
  #settledAt = 0
  /** The counters of repair at the end of the last shift, if that was calm. */
  #repairs: Figures | undefined

  constructor(assembly: Assembly, settings: MonthSettings) {
    const { network, simulation, time } = assembly
    this.#assembly = assembly
    this.#settings = settings
    this.#prng = createPrng(`${settings.seed} month`)
    this.#ledger = new Ledger(
      () => network.now,
      (finding) => this.#report(finding)
    )
    const hasWorkflows = settings.network !== 'open'
    this.#application = new Application({
      network,
      ledger: this.#ledger,
      prng: this.#prng,
      hasWorkflows
    })
    time.maySkip = () => this.#isResting
    simulation.listen((event) => {
      if (event.type === 'threw') this.#report(`${event.node} has thrown: ${event.error}`)
      if (event.type === 'broken')
        this.#report(`an invariant of ${event.node} is broken: ${event.message}`)
      if (event.type === 'sent' && !this.#isResting) this.#traffic.add(event.message)
    })
  }

  async live(): Promise<void> {
    const { network } = this.#assembly
    const { everyMs, log } = this.#settings
    await network.advance(MINUTE)
    await this.#application.deploy(this.#prng.pick(network.nodes))
    this.#start = network.now
    const shifts = STAGE / everyMs
    const byDay: Figures[] = []
    for (const day of STAGE_DAYS) {
      const fault = FAULTS.get(day)
      for (let shift = 0; shift < shifts; shift++) {
        await this.#restUntil(this.#start + day * DAY + shift * everyMs)
        await this.#work(shift === 0 ? fault : undefined, shift === 0)
      }
      const hasCensus = Object.values(MEASURED_DAYS).flat().includes(day)
      const memory = hasCensus ? memoryOf(this.#assembly) : []
      const figures = new Map([
        ...diskOf(this.#assembly),
        ...this.#traffic.take(shifts * SHIFT_MS),
        ...memory
      ])
      byDay[day] = figures
      log(`day ${day}: ${totalsOf(figures)}${fault === undefined ? '' : `; ${fault.name}`}`)
    }
    await this.#ledger.audit(this.#nodes(), this.#prng)
    const { early, late } = MEASURED_DAYS
    const figuresOf = (days: readonly number[]) => days.map((day) => byDay[day] as Figures)
    for (const finding of growthOf(figuresOf(early), figuresOf(late))) this.#report(finding)
  }

  async #restUntil(at: number): Promise<void> {
    const limit = this.#steady + LONGEST_REST_MS
    this.#isResting = true
    await this.#assembly.time.wait(() => this.#steady > limit, at)
    this.#isResting = false
    if (this.#steady > limit)
      throw new Error(
        `the cluster finds no rest on day ${this.#day}: a send is stuck, or timers keep falling due`
      )
  }

  async #waitUntil(at: number): Promise<void> {
    const { network } = this.#assembly
    if (at > network.now) await network.advance(Math.ceil(at - network.now))
  }

  /**
   * Runs one shift. A fault lasts from the beginning of a shift to its middle, or, if it `isLong`,
   * to the middle of the next stage's first shift.
   */
  async #work(fault: Fault | undefined, isFirstOfStage: boolean): Promise<void> {
    const { network } = this.#assembly
    const begunAt = network.now
    this.#shiftTimes.push(network.time)
    this.#fault ??= fault
    if (fault?.settlingMs !== undefined) this.#settledAt = this.#steady + fault.settlingMs
    const isCalm =
      this.#fault === undefined && begunAt >= this.#recoveredAt && this.#steady >= this.#settledAt
    this.#ledger.isCalm = isCalm
    // If the previous shift was calm too, repair must also have been idle between the two.
    const repairsBefore = this.#repairs ?? repairsOf(this.#assembly)

    await this.#application.announce(this.#nodes())
    await fault?.begin(network)
    await this.#serve()
    await this.#waitUntil(begunAt + SHIFT_MS / 2)
    if (isFirstOfStage && !fault?.isLong) this.#endFault()
    await this.#serve()
    await this.#waitUntil(begunAt + SHIFT_MS - 5_000)
    await this.#application.withdraw(this.#nodes())
    await this.#waitUntil(begunAt + SHIFT_MS)

    if (isCalm) this.#inspect(repairsBefore)
    else this.#repairs = undefined
  }

  /** Checks after a calm shift that repair has moved nothing, and that expired values are gone. */
  #inspect(repairsBefore: Figures): void {
    this.#repairs = repairsOf(this.#assembly)
    for (const [counter, count] of this.#repairs) {
      const added = count - (repairsBefore.get(counter) ?? 0)
      if (added > 0) this.#report(`repair works without a fault: ${added} ${counter}`)
    }
    const sweptSince = this.#shiftTimes.at(-SWEEP_SHIFTS) ?? 0
    const expired = valuesExpiredBefore(
      Math.min(this.#assembly.network.time - HOUR, sweptSince - SHIFT_MS),
      this.#assembly
    )
    if (expired > 0)
      this.#report(`${expired} copies hold a value that expired more than an hour ago`)
  }

  #endFault(): void {
    const { network } = this.#assembly
    if (this.#fault === undefined) return
    this.#fault.end?.(network)
    this.#fault = undefined
    this.#recoveredAt = network.now + RECOVERY_MS
  }

  async #serve(): Promise<void> {
    const nodes = this.#nodes()
    // A node of the test network begins its periodic health checks when it is first asked.
    for (const node of nodes) node.status()
    for (let beat = 0; beat < BEATS; beat++) await this.#application.beat(nodes)
    if (!this.#ledger.isCalm) return
    // The messages of the last calls have to arrive.
    await this.#assembly.network.advance(1_000)
    await this.#ledger.audit(nodes, this.#prng, AUDITS)
    const asked = this.#prng.pick(nodes)
    const complaints = complaintsOf(await asked.health())
    if (complaints.length > 0)
      this.#report(`health at ${asked.id} is not green without a fault: ${complaints.join('; ')}`)
  }

  #nodes(): TestNode[] {
    return this.#assembly.network.nodes.filter(({ isReachable }) => isReachable)
  }

  #report(finding: string): void {
    this.#settings.report(`day ${this.#day}: ${finding}`)
  }

  /** The monotonic clock of a node that never restarts. */
  get #steady(): number {
    return this.#assembly.simulation.machine(VETERANS[0]).steady
  }

  get #day(): number {
    return Math.floor((this.#assembly.network.now - this.#start) / DAY)
  }
}
