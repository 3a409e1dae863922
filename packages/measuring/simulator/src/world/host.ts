// A simulated machine: one node with its disk and its clock.
//
// A crash loses the memory of the node, and the stores that its disk had not finished. The machine
// then starts again on the same disk. While the node is stalled, as by swapping or garbage
// collection, its inputs wait. They also wait for the CPU, if the machine has one (cpu.ts).

import type { Deadline, Millis } from '@halley/basics'
import {
  type Actor,
  actorOfStart,
  type Coordinate,
  type IndexEntry,
  type NodeId
} from '@halley/model'
import {
  type ClientInput,
  type CreationFacts,
  type Effect,
  type Input,
  InputQueue,
  type Node,
  type NodeInit,
  type NodeOptions,
  type PeerVersions,
  type RingStart,
  type Way
} from '@halley/node/cores'
import { Order } from '@halley/order/core'
import type { Agenda } from './agenda.ts'
import type { Clock } from './clock.ts'
import type { Cpu } from './cpu.ts'
import type { Disk } from './disk.ts'
import { compareIndexEntries } from './disk-indexes.ts'
import { Hang } from './hang.ts'
import type { Load, Trace } from './trace.ts'
import { VERIFIER } from './users.ts'

/**
 * The part of a node that the world uses. Tests put a faulty node here, to see whether the checkers
 * notice.
 */
export interface NodeLike {
  step(input: Input, now: Millis, wall: Millis): Effect[]
  deadline(): Deadline | undefined
  clockAhead?(now: Millis, wall: Millis): Millis
  topicClockAhead?(now: Millis, wall: Millis): Millis
  readonly load: Load
  /** The number of groups of ordered objects, if the node knows of their founding. */
  readonly groups?: number | undefined
  readonly membership?: Node['membership']
  readonly counts?: Readonly<Record<string, number>>
  readonly standing?:
    | Pick<NonNullable<Node['standing']>, 'isEstablished' | 'isLate' | 'role'>
    | undefined
  readonly waysTaken?: ReadonlySet<Way>
  readonly peers?: {
    readonly coordinates: { readonly own: Coordinate | undefined }
    readonly liveness: { isDown(node: NodeId): boolean }
    readonly versions: PeerVersions
    readonly clocks: { majorityTime(now: Millis, wall: Millis): Millis }
  }
}

export type Build = (init: NodeInit) => NodeLike

export interface HostInit {
  readonly id: NodeId
  /** The name of the database on the disk. */
  readonly database: Actor
  /** Draws the number at which the message ids of the next start begin. */
  readonly boot: () => number
  readonly options: NodeOptions
  /** The machine's IP address. */
  readonly address: string
  /** In a ring: what the node tells the other members about itself. */
  readonly profile: RingStart['profile']
  /** In a ring: the nodes that it asks for the members. */
  readonly seeds: readonly NodeId[]
  /**
   * What the node needs to decide who is the first candidate for creating the groups of ordered
   * objects.
   */
  readonly creationFacts: () => CreationFacts
  /** The other nodes that this node knows in the overlay. */
  readonly contacts: () => readonly NodeId[]
  readonly build: Build
  readonly agenda: Agenda
  readonly trace: Trace
  readonly clock: Clock
  readonly disk: Disk
  readonly perform: (host: Host, effect: Effect) => void
}

export class Host {
  readonly id: NodeId
  readonly address: string
  readonly disk: Disk
  readonly hangs: { readonly disk: Hang; readonly sandbox: Hang }
  /** Undefined while the machine is down. */
  node: NodeLike | undefined
  /** Undefined if the machine is infinitely fast. */
  cpu: Cpu | undefined
  /** The options of the running node, and of its next start. */
  options: NodeOptions
  /**
   * The node's incarnation, which counts its starts. An answer to an earlier incarnation is
   * dropped.
   */
  life = 0
  /** When the node last started, by its monotonic clock. */
  startedAt: Millis = 0
  /** Whether the machine died, and its disk with it. */
  gone = false
  /** Whether the node has left the ring and stopped. */
  left = false
  /** Whether the operator has asked the node to leave for good (`World.depart`) since its start. */
  isAskedToLeave = false
  /** How many copies and group memberships the node could not hand over, when asked to leave. */
  notHandedOver = 0
  readonly #init: HostInit
  #earlierWays: readonly Way[] = []
  #stalledUntil: Millis = 0
  #inbox = new InputQueue()
  /** The calls of methods that have arrived at this moment. The node gets them as one batch. */
  #calls: ClientInput[] = []
  /** The node's deadline after its latest step. */
  #deadline: Deadline | undefined
  /** The world's time of the next wake-up. */
  #wakesAt = Number.POSITIVE_INFINITY

  constructor(init: HostInit) {
    this.id = init.id
    this.address = init.address
    this.disk = init.disk
    this.options = init.options
    this.#init = init
    this.hangs = { disk: init.disk.hang, sandbox: new Hang(init.agenda) }
    for (const part of ['disk', 'sandbox'] as const)
      this.hangs[part].onStalled = (isPresent) =>
        this.take({ type: 'node.symptom', symptom: part, isPresent })
  }

  get isUp(): boolean {
    return this.node !== undefined
  }

  /** Undefined in a ring, and while the node is down. */
  get role(): NonNullable<NodeLike['standing']>['role'] | undefined {
    return this.node?.standing?.role
  }

  get load(): Load | undefined {
    return this.node?.load
  }

  /** Whether the node takes part without storing, by its operator's choice. */
  get isVisitor(): boolean {
    return this.options.isVisitor === true
  }

  /**
   * What the node tells a new peer: `empty` if it holds no keys, `late` if it joined after its
   * neighbours already held copies, and otherwise nothing.
   */
  get greetsAs(): 'empty' | 'late' | undefined {
    if (this.disk.state.keys === 0) return 'empty'
    return this.node?.standing?.isLate ? 'late' : undefined
  }

  /**
   * The routes (dht/request-path/src/request/plan.ts) that requests have taken at this node, in all
   * its incarnations.
   */
  get ways(): readonly Way[] {
    return [...this.#earlierWays, ...(this.node?.waysTaken ?? [])]
  }

  /** What the wall clock shows. */
  get reading(): Millis {
    return this.#init.clock.wall(this.#init.agenda.now)
  }

  /** What the monotonic clock shows. */
  get steady(): Millis {
    return this.#init.clock.steady(this.#init.agenda.now)
  }

  /**
   * The time that most nodes agree on, as far as this one knows. A real node's client counts
   * lifetimes from it.
   */
  get agreedTime(): Millis {
    const { agenda, clock } = this.#init
    return this.reading + (this.node?.clockAhead?.(clock.steady(agenda.now), this.reading) ?? 0)
  }

  /** The time that topics use. See `Simulation` in ../scenario.ts. */
  get topicTime(): Millis {
    const { agenda, clock } = this.#init
    return (
      this.reading + (this.node?.topicClockAhead?.(clock.steady(agenda.now), this.reading) ?? 0)
    )
  }

  /** The time that classes use. See `Simulation` in ../scenario.ts. */
  get majorityTime(): Millis {
    const { agenda, clock } = this.#init
    return (
      this.node?.peers?.clocks.majorityTime(clock.steady(agenda.now), this.reading) ?? this.reading
    )
  }

  /** Starts the node with what the disk holds. */
  start(): void {
    const { id, database, boot, build, clock, trace } = this.#init
    const { options } = this
    if (this.isUp || this.gone || this.left) return
    this.life++
    this.startedAt = this.steady
    this.isAskedToLeave = false
    this.notHandedOver = 0
    const drawn = boot()
    const actor = actorOfStart(database, drawn)
    this.node = build({
      Order,
      self: id,
      actor,
      boot: drawn,
      secret: `${id} ${drawn}`,
      epoch: this.disk.epoch,
      uptime: this.disk.uptime,
      versions: this.disk.versions,
      options,
      disk: this.disk.order,
      sources: this.disk.sources,
      loadAtOnce: (key) => this.disk.loadAtOnce(key),
      electorate: () => ({ nodes: this.#init.contacts(), mayHaveForgotten: this.disk.isReplaced }),
      verifier: VERIFIER
    })
    trace.add(id, { type: 'started', actor, clock: clock.options })
    this.feedCreationFacts()
    if (options.placement === 'ring') this.#enterRing()
    for (const [home, keys] of this.disk.hints())
      for (const key of keys) this.take({ type: 'storage.hinted', home, key })
    this.take({ type: 'storage.owed', debts: this.disk.debts() })
    this.take(this.disk.timers.page())
    this.#readIndex()
  }

  /** Tells the node who should create the Raft groups. Called again when that changes. */
  feedCreationFacts(): void {
    this.take({ type: 'order.creationFacts', ...this.#init.creationFacts() })
  }

  #enterRing(): void {
    const { id, profile, seeds, trace } = this.#init
    const { membership } = this.disk
    if (membership !== undefined) trace.add(id, { type: 'members', members: membership.members })
    const known = membership === undefined ? {} : { membership }
    this.take({ type: 'membership.started', start: { profile, seeds, rejoin: false, ...known } })
  }

  /** The node has left the ring, and its process ends. */
  leave(): void {
    this.crash()
    this.left = true
    this.#init.trace.add(this.id, { type: 'left' })
  }

  /**
   * Gives the node its index in pieces, each after the last entry of the one before. The node may
   * write between two pieces.
   */
  #readIndex(after?: IndexEntry): void {
    this.after(INDEX_MS, () => {
      const rest = this.disk.index
        .entries()
        .filter((entry) => after === undefined || compareIndexEntries(entry, after) > 0)
      const entries = rest.slice(0, INDEX_PIECE)
      const last = rest.length <= INDEX_PIECE
      this.take({ type: 'storage.indexed', entries, last })
      if (!last) this.#readIndex(entries.at(-1))
    })
  }

  /** Ends the node as `kill -9` does. With `losesDisk`, it can never start again. */
  crash(losesDisk = false): void {
    const { id, trace } = this.#init
    this.#earlierWays = this.ways
    // The protocol levels of the peers survive, because a real node stores them within half a
    // second of each change.
    this.disk.versions = this.node?.peers?.versions.stored ?? this.disk.versions
    this.node = undefined
    this.#deadline = undefined
    this.#inbox = new InputQueue()
    this.#calls = []
    this.#stalledUntil = 0
    this.#wakesAt = Number.POSITIVE_INFINITY
    for (const hang of Object.values(this.hangs)) hang.dropWaiting()
    trace.add(id, { type: 'crashed', lostStores: this.disk.crash() })
    if (!losesDisk) return
    this.gone = true
    trace.add(id, { type: 'gone' })
  }

  /** Stalls the node. Its inputs wait until the stall is over. */
  stall(ms: Millis): void {
    const { id, agenda, trace } = this.#init
    if (!this.isUp || ms <= 0) return
    trace.add(id, { type: 'paused', ms })
    this.#stalledUntil = Math.max(this.#stalledUntil, agenda.now + ms)
    this.after(ms, () => this.#resume())
    this.cpu?.pause(ms)
  }

  /** Suspends the machine: the node is stalled, and its monotonic clock stops. */
  suspend(ms: Millis): void {
    if (!this.isUp) return
    this.#init.clock.suspend(this.#init.agenda.now, ms)
    this.stall(ms)
  }

  /** Sets the wall clock. The node notices it a little later, as on a real machine. */
  stepClock(byMs: Millis): void {
    const { id, clock, trace } = this.#init
    clock.step(byMs)
    trace.add(id, { type: 'clock', byMs, clock: clock.options })
    this.after(CLOCK_LOOK_MS, () => this.take({ type: 'time.reached' }))
  }

  /** Ends a stall at once. */
  wake(): void {
    this.#stalledUntil = 0
    this.#resume()
  }

  /** Gives the node an input. */
  take(input: Input): void {
    if (!this.isUp) return
    // Calls of methods wait until the end of this moment, and form one batch. Any other request, or
    // a client that hangs up, sends that batch ahead, so that the order is kept.
    if (input.type === 'client.request' && input.request.op === 'call') {
      if (this.#calls.push(input) === 1) this.#init.agenda.after(0, () => this.#passCalls())
      return
    }
    if (input.type === 'client.request' || input.type === 'client.gone') this.#passCalls()
    if (this.cpu === undefined || WITHIN_A_JOB.has(input.type)) this.#deliver(input)
    else this.#whenFree(() => this.#deliver(input))
  }

  #deliver(input: Input): void {
    if (this.isStalled) this.#inbox.add(input)
    else if (this.isUp) this.#step(input)
  }

  /** Runs `action` when the CPU gets to it, unless the node has started again by then. */
  #whenFree(action: () => void): void {
    if (this.cpu === undefined) return action()
    const { life } = this
    this.cpu.run(() => {
      if (life === this.life) action()
    })
  }

  #passCalls(): void {
    if (this.#calls.length > 0) this.take({ type: 'batch', inputs: this.#calls.splice(0) })
  }

  /** Gives the node the answer to an effect, unless it has crashed since. */
  answer(life: number, input: Input): void {
    if (life === this.life) this.take(input)
  }

  /** Runs `action` in `ms` milliseconds, unless the node has started again by then. */
  after(ms: Millis, action: () => void): void {
    const { life } = this
    this.#init.agenda.after(ms, () => {
      if (life === this.life) action()
    })
  }

  get isStalled(): boolean {
    return this.#init.agenda.now < this.#stalledUntil
  }

  #resume(): void {
    if (!this.isUp || this.isStalled) return
    this.#inbox.add({ type: 'time.resumed' })
    for (let input = this.#inbox.take(); input !== undefined; input = this.#inbox.take())
      this.#step(input)
    this.#whenFree(() => this.#wake())
  }

  /** Runs one step of the cores, and executes its effects. A node that throws is crashed. */
  #step(input: Input): void {
    const { id, agenda, clock, trace } = this.#init
    if (this.node === undefined) return
    this.cpu?.charge('inputMs')
    if (input.type === 'message.received') this.cpu?.charge('messageMs')
    let effects: Effect[]
    try {
      effects = this.node.step(input, clock.steady(agenda.now), clock.wall(agenda.now))
    } catch (error) {
      trace.add(id, {
        type: 'threw',
        error: `${input.type}: ${(error as Error).stack ?? String(error)}`
      })
      this.crash()
      return
    }
    for (const effect of effects) this.#perform(effect)
    this.#deadline = this.node?.deadline()
    this.#arrangeWaking()
  }

  /** A message leaves when the CPU has done the work for it. */
  #perform(effect: Effect): void {
    const { perform } = this.#init
    const isMessage = effect.type === 'message.send' || effect.type === 'client.respond'
    if (this.cpu === undefined || !isMessage) return perform(this, effect)
    this.after(this.cpu.charge('messageMs'), () => {
      if (this.isUp) perform(this, effect)
    })
  }

  // Schedules a wake-up for the node's deadline. Only the earliest wake-up is kept. If it comes too
  // early, it arranges the next one.
  #arrangeWaking(): void {
    const deadline = this.#deadline
    if (deadline === undefined) return
    const { agenda, clock } = this.#init
    const at = Math.max(agenda.now, clock.worldTimeOf(deadline.at))
    if (at >= this.#wakesAt) return
    this.#wakesAt = at
    const wakeUp = (): void => {
      if (this.#wakesAt !== at) return
      this.#wakesAt = Number.POSITIVE_INFINITY
      if (!this.isStalled) this.#wake()
    }
    this.after(at - agenda.now, () => this.#whenFree(wakeUp))
  }

  /** Gives the node `time.reached`, if its deadline has come. */
  #wake(): void {
    this.cpu?.beforeTimeouts?.()
    const { id, agenda, clock, trace } = this.#init
    const now = clock.steady(agenda.now)
    const deadline = this.#deadline
    if (deadline === undefined) return
    if (deadline.at > now) return this.#arrangeWaking()
    this.#step({ type: 'time.reached' })
    const next = this.#deadline?.at
    trace.add(id, {
      type: 'ticked',
      now,
      deadline: deadline.at,
      ...(next === undefined ? {} : { next })
    })
    // A faulty node may name the same deadline again. Virtual time would then never advance, so the
    // node is stalled.
    if (next !== undefined && next <= now) this.stall(1_000)
  }
}

/**
 * These inputs come from code that has the CPU already, such as the gateway or a synchronous read.
 * So they do not queue for it again.
 */
const WITHIN_A_JOB: ReadonlySet<Input['type']> = new Set([
  'client.request',
  'client.gone',
  'storage.loaded',
  'placement.found',
  'node.load',
  'peer.delayed'
])

/** How often a node checks whether its wall clock was set. */
const CLOCK_LOOK_MS = 5_000

/**
 * Entries in one piece of the index, and how long it takes to read them. They are few, so that
 * writes happen between two pieces.
 */
const INDEX_PIECE = 3
const INDEX_MS = 5
