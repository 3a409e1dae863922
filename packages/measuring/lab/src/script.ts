// The schedule of one run of an experiment: when nodes join and leave, and which requests clients
// send. Whole simulated nodes (nodes/) and real nodes (local/) follow the same script, so a file
// and a seed mean the same for both. The overlay model generates its own events, because it has
// millions.
import { createPrng, type Prng } from '@halley/basics'
import { Queue } from '@halley/simulator/queue'
import { createDemand, type Demand } from './demand.ts'
import { MAX_NODES } from './experiment/limits.ts'
import { MAX_BYTES, MAX_STATE_BYTES, type Phase, type Settings } from './experiment/settings.ts'
import { type Churn, createChurn, createDraw, type Draw } from './overlay/churn.ts'
import type { DataLog } from './overlay/data-file.ts'
import { createLatency, type Latency } from './overlay/latency.ts'
import type { Session } from './overlay/trace.ts'
import { sessionsFor } from './overlay/trace-fit.ts'

/** Times are milliseconds since the start of the run. */
export type ScriptStep = { readonly at: number } & (
  | { readonly type: 'come'; readonly node: number }
  /**
   * `isLost`: the node does not come back, and its data is lost. `isGraceful`: it shuts down in
   * good order.
   */
  | {
      readonly type: 'leave'
      readonly node: number
      readonly isLost: boolean
      readonly isGraceful: boolean
    }
  | ({
      readonly type: 'ask'
      readonly from: number
      readonly isMeasured: boolean
    } & ClientOperation)
  | { readonly type: 'phase'; readonly phase: Phase; readonly startsMeasuring: boolean }
)

type ClientOperation =
  /** `draw` determines the key. If `node` is set, the key is that node's id. */
  | { readonly kind: 'lookup'; readonly draw: number; readonly node?: number }
  | { readonly kind: 'get' | 'put'; readonly object: number }

/**
 * A node that leaves a ring gracefully hands its copies to their new homes, and waits for those
 * that are down. After this time it is switched off anyway.
 */
export const HANDOVER_MS = 60_000

export class Script {
  readonly settings: Settings
  readonly seed: number
  readonly latency: Latency
  /** Chooses the nodes through which a node joins. */
  readonly contacts: Prng
  /** The nodes with which the run begins. */
  readonly first: readonly number[]
  /** How long the run lasts, in milliseconds. */
  readonly lasts: number
  /** Objects that are stored before the run: 0, 1 and so on. */
  readonly objects: number
  readonly #size: Draw | undefined
  /** The pending events. Each is a function that updates this schedule, and returns its steps. */
  readonly #queue = new Queue<() => Iterable<ScriptStep>>()
  readonly #random: Readonly<Record<'churn' | 'work' | 'nat' | 'graceful', Prng>>
  readonly #online: number[] = []
  readonly #leavesAt: number[] = []
  readonly #isHidden: boolean[] = []
  #trace: Session[][] | undefined
  #churn: Churn
  #phase: Phase

  constructor(settings: Settings, seed: number, log: DataLog = {}, on: 'sim' | 'local' = 'sim') {
    const prng = createPrng(`lab ${seed}`)
    this.seed = seed
    this.#size = createDraw(settings.workload.sizes)
    this.settings = settings
    this.#random = {
      churn: prng.fork('churn'),
      work: prng.fork('work'),
      nat: prng.fork('nat'),
      graceful: prng.fork('graceful')
    }
    this.#phase = settings.phases[0] as Phase
    this.#churn = createChurn(this.#phase.churn, settings.nodes, this.#random.churn)
    this.lasts = settings.phases.reduce((sum, { duration }) => sum + duration, 0)
    this.objects = Math.max(...settings.phases.map(({ workload }) => workload.objects))
    let at = 0
    for (const phase of settings.phases) {
      this.#queue.add(at, () => this.#beginPhase(phase))
      at += phase.duration
    }
    this.#populate(log, MAX_NODES[on])
    this.first = [...this.#online]
    this.latency = createLatency(settings, prng.fork('latency'), log)
    this.contacts = prng.fork('contacts')
  }

  /** Bytes of an object. */
  sizeOf(object: number): number {
    if (this.#size === undefined) return this.settings.workload.size
    const drawn = this.#size(createPrng(`lab ${this.seed} object ${object}`))
    const max = this.settings.program === undefined ? MAX_BYTES : MAX_STATE_BYTES
    return Math.round(Math.min(max, Math.max(1, drawn)))
  }

  /** Whether the node is behind NAT. */
  isHidden(node: number): boolean {
    return this.#isHidden[node] === true
  }

  /**
   * The first nodes in the order in which they join. Those behind NAT come last, because they need
   * a reachable node to dial.
   */
  get joinOrder(): number[] {
    return this.first.toSorted((a, b) => Number(this.isHidden(a)) - Number(this.isHidden(b)))
  }

  /** All events, in order. */
  *acts(): Generator<ScriptStep> {
    for (
      let run = this.#queue.next();
      run && this.#queue.now < this.lasts;
      run = this.#queue.next()
    )
      yield* run()
  }

  /** Adds a node, draws whether it is behind NAT, and returns its number. */
  #create(): number {
    const { share } = this.settings.nat
    return this.#isHidden.push(this.#random.nat.chance(share)) - 1
  }

  #populate({ warn, read }: DataLog, mostNodes: number): void {
    const { churn } = this.#phase
    if (churn.trace !== undefined) {
      this.#trace = sessionsFor(churn.trace, this.settings, warn, read, mostNodes)
      for (const sessions of this.#trace) {
        const node = this.#create()
        if (sessions[0]?.from === 0) this.#enter(node, sessions.shift()?.to)
        else this.#rejoin(node)
      }
      return
    }
    for (const { isOnline, left } of this.#churn.firstNodes()) {
      const node = this.#create()
      if (isOnline) this.#enter(node, left)
      else this.#queue.add(left, () => this.#arrive(node))
    }
  }

  *#arrive(node: number): Generator<ScriptStep> {
    this.#enter(node, this.#trace?.[node]?.shift()?.to)
    yield { at: this.#queue.now, type: 'come', node }
  }

  #enter(node: number, leavesAt = this.#queue.now + this.#churn.session()): void {
    this.#online.push(node)
    this.#leavesAt[node] = leavesAt
    // The event is stale if the node has failed since, or a phase has given it a new session.
    const leave = () => (this.#leavesAt[node] === leavesAt ? [this.#leave(node, false)] : [])
    if (leavesAt < this.lasts) this.#queue.add(leavesAt, leave)
  }

  /** @param isPermanent whether it leaves without a replacement */
  #leave(node: number, isPermanent: boolean): ScriptStep {
    const { now: at } = this.#queue
    this.#online.splice(this.#online.indexOf(node), 1)
    this.#leavesAt[node] = Number.POSITIVE_INFINITY
    const isSame = this.#phase.churn.identity === 'same' && !isPermanent
    if (!isPermanent) {
      // The same node returns later, or a new one takes its place, and with it the rest of its
      // trace.
      const next = isSame ? node : this.#create()
      if (this.#trace === undefined)
        this.#queue.add(at + this.#churn.absence(), () => this.#arrive(next))
      else {
        this.#trace[next] = this.#trace[node] as Session[]
        this.#rejoin(next)
      }
    }
    const isGraceful = !isPermanent && this.#random.graceful.chance(this.#phase.churn.graceful)
    return { at, type: 'leave', node, isLost: !isSame, isGraceful }
  }

  /** Schedules the next session of a trace. */
  #rejoin(node: number): void {
    const from = this.#trace?.[node]?.[0]?.from
    if (from !== undefined) this.#queue.add(from, () => this.#arrive(node))
  }

  *#beginPhase(phase: Phase): Generator<ScriptStep> {
    const before = this.#phase
    this.#phase = phase
    const startsMeasuring = phase === this.settings.phases.find(({ measured }) => measured)
    yield { at: this.#queue.now, type: 'phase', phase, startsMeasuring }
    if (this.#trace === undefined && JSON.stringify(phase.churn) !== JSON.stringify(before.churn)) {
      this.#churn = createChurn(phase.churn, this.settings.nodes, this.#random.churn)
      // The sessions of the online nodes are drawn again.
      for (const node of this.#online.splice(0))
        this.#enter(node, this.#queue.now + this.#churn.firstSession())
    }
    const failing = Math.round(phase.failures * this.#online.length)
    for (let count = 0; count < failing; count++)
      yield this.#leave(this.#random.churn.pick(this.#online), true)
    this.#scheduleRequest(
      createDemand(phase, this.#queue.now, phase.workload.objects, this.#random.work)
    )
  }

  #scheduleRequest(demand: Demand): void {
    const at = demand.nextAt(this.#queue.now, this.#online.length)
    if (at !== undefined) this.#queue.add(at, () => this.#work(demand))
  }

  *#work(demand: Demand): Generator<ScriptStep> {
    const { work } = this.#random
    const { workload, measured: isMeasured } = this.#phase
    this.#scheduleRequest(demand)
    // Always draw the same random numbers, regardless of who is online, so that all variants get
    // the same keys.
    const [who, draw, how] = [work.next(), work.next(), work.next()]
    const from = this.#online[Math.floor(who * this.#online.length)]
    if (from === undefined) return
    const act = { at: this.#queue.now, type: 'ask', from, isMeasured } as const
    if (workload.objects > 0) {
      const kind = how < workload.puts ? 'put' : 'get'
      yield { ...act, kind, object: demand.objectFor(draw) }
    } else if (workload.targets === 'keys') yield { ...act, kind: 'lookup', draw }
    else {
      const node = this.#online[Math.floor(draw * this.#online.length)] as number
      yield { ...act, kind: 'lookup', draw, node }
    }
  }
}
