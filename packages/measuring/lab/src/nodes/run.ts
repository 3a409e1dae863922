// Runs an experiment with whole simulated nodes: the production code, in virtual time
// (packages/measuring/simulator). Handlers run in the real sandbox. The runner plays the schedule
// of ../script.ts, observes the nodes' messages, and reports a row for each request and node
// (../rows.ts). docs/more/lab.md lists the limitations.
import { setImmediate } from 'node:timers/promises'
import { CountMap, createPrng, memoize } from '@halley/basics'
import { MEMBERSHIP_DEFAULTS, Ring } from '@halley/membership'
import {
  type ClientRequest,
  type ClientResponse,
  decodeValue,
  EMPTY_VECTOR,
  encodeMessage,
  encodeValue,
  type GetResponse,
  hashBits,
  join,
  type Message,
  type NodeId,
  PLAIN_VALUE_BYTES,
  parseQuorum,
  type Quorum,
  sha256
} from '@halley/model'
import {
  addParticipant,
  addressOf,
  emptyWorld,
  type TraceEvent,
  type World
} from '@halley/simulator'
import type { Phase, Settings } from '../experiment/settings.ts'
import {
  type Collection,
  Collector,
  collectionsOf,
  READING,
  type Reading
} from '../objects/collector.ts'
import { paddingOf } from '../objects/program.ts'
import { retransmitDelay } from '../overlay/latency.ts'
import { sharesByXor } from '../overlay/shares.ts'
import { BITS } from '../overlay/space.ts'
import { countByBucket, type LookupRow, type Recorder, type Runner, rounded } from '../rows.ts'
import { HANDOVER_MS, Script, type ScriptStep } from '../script.ts'
import { contentOf, payloadOf, Users } from '../users.ts'
import { type Programs, startPrograms } from './programs.ts'

/**
 * How long the network settles after the nodes have joined, and again after the objects are stored.
 */
const SETTLE_MS = 60_000
const JOIN_EVERY_MS = 1
const STORE_EVERY_MS = 10
/** Attempts for each initial put, because messages may be lost. */
const TRIES = 5
/** The runner yields to the event loop after this much virtual time. */
const STEP_MS = 1_000
/** `refreshMs` of packages/dht/network: how long real nodes cache the result of a lookup. */
const REFRESH_MS = 60_000
/**
 * Nodes that leave without notice go silent, like a machine without power. Real nodes detect that
 * by an unanswered ping: they send one on each connection every 30 s, and wait for 5 s
 * (`heartbeatMs` and `dialTimeoutMs` of packages/dht/network). They forget the node a minute later.
 */
const SILENT = {
  told: 1,
  noticing: { leastMs: 5_000, spreadMs: 30_000, slowChance: 0, slowMs: 0 },
  forgetAfterMs: 60_000
}
/** With overlay placement, the nodes form an open network: they have no secret. */
const OPEN_NETWORK = { placement: 'xor', limitsCopies: true, isOpenNetwork: true } as const
/** How well relays connect nodes behind NAT, as measured on real nodes by `npm run nat`. */
const RELAYS = { connects: 0.9, punches: 0.7 }

export const runNodes: Runner = async (settings, seed, recorder, signal) => {
  const script = new Script(settings, seed, recorder)
  const collector = new Collector(script.objects)
  const programs =
    settings.program === undefined ? undefined : await startPrograms(settings.program, collector)
  try {
    await new Run(script, recorder, signal, programs, collector).execute()
    if (programs !== undefined) recorder.objects?.(collector.results())
  } finally {
    await programs?.close()
  }
}

/** One request of a user. */
interface Operation {
  /** The operation's number in the run; undefined if it is not measured. */
  readonly number: number | undefined
  readonly kind: 'get' | 'put'
  readonly from: number
  readonly key: string
  readonly at: number
  /** The latency that is recorded for a failure. */
  readonly failed: number | undefined
  /** The number of puts of the object that were acknowledged before this request began. */
  readonly puts: number
  /** The nodes that were asked to read or store a replica. */
  readonly asked: Set<NodeId>
  /** When each pending RPC was sent. */
  readonly open: Map<Message['id'], number>
  requests: number
  timeouts: number
  isOver: boolean
}

/** What a node has done since the measurement began. */
interface Work {
  served: number
  sentBytes: number
  receivedBytes: number
  instructions: number
}

type RpcRequest = Extract<Message, { type: 'request' | 'read' | 'write' }>

class Run {
  readonly #settings: Settings
  readonly #recorder: Recorder
  readonly #signal: AbortSignal
  readonly #programs: Programs | undefined
  readonly #collector: Collector
  readonly #script: Script
  readonly #world: World
  readonly #quorum: Quorum
  readonly #online = new Set<number>()
  readonly #work = new Map<number, Work>()
  /** The nodes that hold each object, by its key. */
  readonly #holders = new Map<string, Set<NodeId>>()
  /**
   * How many objects each node holds. A row is reported whenever a node leaves, and counting then
   * would scan all objects.
   */
  readonly #stored = new CountMap<NodeId>()
  readonly #users = new Users()
  /** When each node came online, or when measuring began if that is later. */
  readonly #since = new Map<number, number>()
  readonly #sizes = new WeakMap<Message, number>()
  /** When each connection is ready, by the node that dialled and the node that it dialled. */
  readonly #dialled = new Map<NodeId, Map<NodeId, number>>()
  #phase: Phase
  #beganAt = 0
  #nextLookupNumber = 0
  #measuredInFlight = 0
  #readsInFlight = 0
  /** Why the latest request has failed. */
  #lastError = 'TIMEOUT'

  constructor(
    script: Script,
    recorder: Recorder,
    signal: AbortSignal,
    programs: Programs | undefined,
    collector: Collector
  ) {
    const { settings, seed } = script
    const { overlay, loss, nat, bandwidth, upkeep } = settings
    this.#settings = settings
    this.#recorder = recorder
    this.#signal = signal
    this.#programs = programs
    this.#collector = collector
    this.#quorum = parseQuorum(settings.quorum)
    this.#script = script
    this.#phase = settings.phases[0] as Phase
    const prng = createPrng(`lab ${seed}`)
    const jitter = prng.fork('jitter')
    const losses = prng.fork('losses')
    const between = (from: NodeId, to: NodeId): number => {
      const roundTrip = this.#script.latency.roundTrip(numberOf(from), numberOf(to))
      const usual = (roundTrip / 2) * (1 + settings.latency.jitter * (2 * jitter.next() - 1))
      return (
        this.#connecting(from, to, roundTrip) + usual + retransmitDelay(loss, roundTrip, losses)
      )
    }
    this.#world = emptyWorld({
      seed: `lab ${seed}`,
      reach: 'near',
      node: {
        quorum: this.#quorum,
        ...(overlay.protocol === 'ring' ? { placement: 'ring' } : OPEN_NETWORK),
        ...(upkeep !== undefined && upkeepOptions(upkeep))
      },
      // Programs choose nodes by their distance.
      coordinates: true,
      presence: SILENT,
      links: {
        between,
        ...(nat.share > 0 && { relays: RELAYS }),
        ...(bandwidth !== undefined && {
          occupies: (_, message) => (1_000 * this.#sizeOf(message)) / bandwidth
        })
      },
      overlay: {
        k: overlay.k,
        alpha: overlay.alpha,
        refreshMs: REFRESH_MS,
        ...('ms' in overlay.timeout && { timeoutMs: overlay.timeout.ms })
      },
      ...(programs && { handlers: programs }),
      listen: (event) => this.#listen(event)
    })
  }

  async execute(): Promise<void> {
    await this.#begin()
    if (this.#settings.odd?.kind === 'one-address')
      this.#world.agenda.after(this.#script.lasts / 2, () => this.#failOddMachine())
    const collections = [...collectionsOf(this.#settings)]
    // The last collection waits until the nodes are reported, so its reads do not count as their
    // work.
    const last = collections.pop()
    for (const collection of collections)
      this.#world.agenda.after(collection.at, () => this.#collect(collection))
    for (const act of this.#script.acts()) {
      await this.#advanceTime(this.#beganAt + act.at)
      this.#execute(act)
    }
    await this.#advanceTime(this.#beganAt + this.#script.lasts)
    // Let measured requests finish, even after the end of the run.
    while (this.#measuredInFlight > 0) await this.#advanceTime(this.#world.agenda.now + STEP_MS)
    const shares = this.#shares()
    for (const node of [...this.#online].sort((a, b) => a - b))
      this.#report(node, shares.get(nameOf(node)))
    if (last !== undefined) this.#collect(last)
    while (this.#readsInFlight > 0) await this.#advanceTime(this.#world.agenda.now + STEP_MS)
    this.#recorder.progress(1)
  }

  #collect(collection: Collection): void {
    this.#readsInFlight += this.#script.objects
    for (let object = 0; object < this.#script.objects; object++)
      this.#world.agenda.after(object * STORE_EVERY_MS, () => this.#readRows(object, collection, 1))
  }

  /** Reads one measuring object. A failed read is retried, each time through another node. */
  #readRows(object: number, collection: Collection, tries: number): void {
    const end = (response?: ClientResponse): void => {
      const reading = readingOf(response)
      if ('error' in reading && tries < READING.tries)
        return void this.#world.agenda.after(READING.pauseMs, () =>
          this.#readRows(object, collection, tries + 1)
        )
      this.#readsInFlight--
      this.#collector.take(object, collection, reading)
    }
    const from = [...this.#online][(object + tries) % this.#online.size]
    if (from === undefined) end()
    else this.#issue('get', from, object, false, end)
  }

  /** Joins the initial nodes, and stores the objects. */
  async #begin(): Promise<void> {
    const { agenda } = this.#world
    const { first, joinOrder, objects } = this.#script
    if (first.length === 0)
      throw new Error('no node is online when the run begins, so nobody stores the objects')
    for (const node of joinOrder) {
      this.#join(node)
      await this.#advanceTime(agenda.now + JOIN_EVERY_MS)
    }
    await this.#advanceTime(agenda.now + SETTLE_MS)
    const writers = first.filter((node) => !this.#isOdd(node))
    let missing = Array.from({ length: objects }, (_, object) => object)
    for (let tries = 0; missing.length > 0; tries++) {
      if (tries === TRIES)
        throw new Error(
          `${missing.length} of ${objects} objects could not be stored before the run: ${this.#lastError}`
        )
      for (const object of missing) {
        this.#issue('put', writers[object % writers.length] ?? (first[0] as number), object, false)
        await this.#advanceTime(agenda.now + STORE_EVERY_MS)
      }
      for (let waited = 0; waited < SETTLE_MS; waited += STEP_MS) {
        await this.#advanceTime(agenda.now + STEP_MS)
        missing = missing.filter((object) => this.#users.putsOf(keyOf(object)) === 0)
        // Measuring objects start to work once they are stored, so their run does not wait for the
        // network to settle.
        if (missing.length === 0 && this.#settings.collect !== undefined) break
      }
    }
    this.#beganAt = agenda.now
  }

  /**
   * Advances virtual time. It is paused while handlers run, so that results do not depend on the
   * machine's speed.
   */
  async #advanceTime(until: number): Promise<void> {
    const { agenda } = this.#world
    const programs = this.#programs
    while (agenda.now < until || programs?.isAsked) {
      agenda.run(Math.min(until, agenda.now + STEP_MS), () => programs?.isAsked === true)
      if (programs?.isAsked) await programs.run()
      else await setImmediate()
      this.#signal.throwIfAborted()
      if (this.#beganAt > 0)
        this.#recorder.progress(Math.min(1, (agenda.now - this.#beganAt) / this.#script.lasts))
    }
  }

  #execute(act: ScriptStep): void {
    switch (act.type) {
      case 'phase':
        this.#phase = act.phase
        if (!act.startsMeasuring) return
        this.#work.clear()
        for (const node of this.#online) this.#since.set(node, this.#world.agenda.now)
        return
      case 'come':
        return this.#join(act.node)
      case 'leave':
        if (this.#phase.measured) {
          this.#report(act.node)
          // If the node rejoins, its next row starts from that time.
          this.#work.delete(act.node)
        }
        this.#online.delete(act.node)
        return this.#leave(act)
      case 'ask':
        if (act.kind !== 'lookup')
          this.#issue(act.kind, act.from, act.object, act.isMeasured && !this.#isOdd(act.from))
    }
  }

  /**
   * Whether the node differs from the others (the setting `odd`). Odd nodes are evenly spaced, and
   * the first node is never one.
   */
  #isOdd(node: number): boolean {
    const share = this.#settings.odd?.share ?? 0
    return Math.floor((node + 1) * share) > Math.floor(node * share)
  }

  /** With `odd.kind: one-address`, all odd nodes are on one machine, which now fails. */
  #failOddMachine(): void {
    for (const node of this.#online)
      if (this.#isOdd(node))
        this.#execute({ at: 0, type: 'leave', node, isLost: true, isGraceful: false })
  }

  #leave({ node, isLost, isGraceful }: ScriptStep & { type: 'leave' }): void {
    const [world, name] = [this.#world, nameOf(node)]
    this.#dialled.delete(name)
    for (const peers of this.#dialled.values()) peers.delete(name)
    if (!isGraceful) return world.crash(name, isLost)
    // A node that will come back hands nothing over.
    if (!isLost) return world.close(name, false)
    if (this.#settings.overlay.protocol !== 'ring') return world.depart(name)
    world.leave(name, name)
    world.agenda.after(HANDOVER_MS, () => world.crash(name, true))
  }

  /**
   * How long a message waits for its connection to be set up (`overlay.handshake`). A node is
   * already connected to its contacts. A connection to any other node is set up once, and then
   * stays.
   */
  #connecting(from: NodeId, to: NodeId, roundTrip: number): number {
    const { handshake } = this.#settings.overlay
    if (handshake === 0 || this.#dialled.get(to)?.has(from)) return 0
    const { agenda, overlay } = this.#world
    const peers = this.#dialled.get(from) ?? new Map<NodeId, number>()
    const readyAt =
      peers.get(to) ?? agenda.now + (overlay.hasMet(from, to) ? 0 : handshake * roundTrip)
    this.#dialled.set(from, peers.set(to, readyAt))
    return Math.max(0, readyAt - agenda.now)
  }

  #join(node: number): void {
    this.#script.latency.place(node)
    const world = this.#world
    const others = [...this.#online].filter((other) => !this.#script.isHidden(other))
    this.#online.add(node)
    this.#since.set(node, world.agenda.now)
    if (world.hosts.has(nameOf(node))) return world.start(nameOf(node))
    const contacts = others.length === 0 ? [] : [nameOf(this.#script.contacts.pick(others))]
    const oddity = this.#isOdd(node) ? this.#settings.odd?.kind : undefined
    const behindNat = this.#script.isHidden(node)
    addParticipant(world, nameOf(node), contacts, { offsetMs: 0, drift: 0 }, { oddity, behindNat })
  }

  /** Sends a user's get or put through the node `from`, and records its row if it is measured. */
  #issue(
    kind: 'get' | 'put',
    from: number,
    object: number,
    isMeasured: boolean,
    done?: (response?: ClientResponse) => void
  ): void {
    const { agenda } = this.#world
    const { timeout, failed } = this.#phase.workload
    const key = keyOf(object)
    const operation: Operation = {
      number: isMeasured ? this.#nextLookupNumber++ : undefined,
      kind,
      from,
      key,
      at: agenda.now,
      failed,
      puts: this.#users.putsOf(key),
      asked: new Set(),
      open: new Map(),
      requests: 0,
      timeouts: 0,
      isOver: false
    }
    if (isMeasured) this.#measuredInFlight++
    const end = (response?: ClientResponse): void => {
      if (operation.isOver) return
      operation.isOver = true
      if (response?.ok) this.#users.observe(kind, key, response.context)
      else if (response) this.#lastError = `${response.failure.code}: ${response.failure.message}`
      done?.(response)
      if (isMeasured) this.#measuredInFlight--
      // A request is not recorded if its node left in the meantime.
      if (isMeasured && this.#online.has(from)) this.#record(operation, response)
    }
    const caller = { answered: end, broken: () => end() }
    const origin = { caller: { id: nameOf(from), address: addressOf(from) } }
    // All events that the request causes are attributed to it.
    agenda.cause = operation
    this.#world.ask(nameOf(from), 'user', this.#requestFor(kind, object), caller, origin)
    agenda.cause = undefined
    agenda.after(timeout, () => end())
  }

  #requestFor(op: 'get' | 'put', object: number): ClientRequest {
    const key = keyOf(object)
    const { payload } = this.#phase.workload
    if (op === 'get')
      return { op, key, ...(payload !== undefined && { payload: encodeValue(payloadOf(payload)) }) }
    const size = this.#script.sizeOf(object)
    const context = this.#users.contextOf(key)
    const code = this.#programs?.source
    if (code === undefined) {
      const value = encodeValue(new Uint8Array(size), 'the value', PLAIN_VALUE_BYTES)
      return { op, key, value, context: context ?? EMPTY_VECTOR }
    }
    // The first put creates the object, and later ones go to its onUpdate.
    const value = encodeValue(paddingOf(this.#settings, size))
    return this.#users.putsOf(key) === 0
      ? { op, key, value, code }
      : { op, key, value, update: true }
  }

  /** Counts the traffic, requests, copies and instructions that the simulator reports. */
  #listen(event: TraceEvent): void {
    switch (event.type) {
      case 'sent': {
        this.#workOf(event.node).sentBytes += this.#sizeOf(event.message)
        const operation = this.#operationOf(event.message)
        if (operation === undefined) return
        operation.requests++
        operation.open.set(event.message.id, event.at)
        if (event.message.type !== 'request') operation.asked.add(event.to)
        return
      }
      case 'received': {
        const work = this.#workOf(event.node)
        work.receivedBytes += this.#sizeOf(event.message)
        if (isRpcRequest(event.message)) work.served++
        else this.#answered(event.from, event.message)
        return
      }
      case 'dropped': {
        const operation = this.#operationOf(event.message)
        if (operation === undefined || !operation.open.delete(event.message.id)) return
        operation.timeouts++
        this.#recordStep(operation, event.node)
        return
      }
      case 'stored': {
        const holders = this.#holders.getOrInsertComputed(event.key, () => new Set())
        const before = holders.size
        if (event.forgotten) holders.delete(event.node)
        else if (event.record !== undefined) holders.add(event.node)
        this.#stored.add(event.node, holders.size - before)
        return
      }
      case 'invoked':
        this.#workOf(event.node).instructions += event.usage?.instructions ?? 0
    }
  }

  #sizeOf(message: Message): number {
    return this.#sizes.getOrInsertComputed(message, () => encodeMessage(message).length)
  }

  #workOf(node: NodeId): Work {
    const none = (): Work => ({ served: 0, sentBytes: 0, receivedBytes: 0, instructions: 0 })
    return this.#work.getOrInsertComputed(numberOf(node), none)
  }

  /** The user request on whose behalf this RPC is sent. */
  #operationOf(message: Message): Operation | undefined {
    const operation = this.#world.agenda.cause as Operation | undefined
    if (operation === undefined || operation.isOver || !isRpcRequest(message)) return undefined
    const key = message.type === 'request' ? message.request.key : message.key
    return key === operation.key ? operation : undefined
  }

  #answered(from: NodeId, { id }: Message): void {
    const operation = this.#world.agenda.cause as Operation | undefined
    const sentAt = operation?.open.get(id)
    if (operation === undefined || operation.isOver || sentAt === undefined) return
    operation.open.delete(id)
    this.#recordStep(operation, from, this.#world.agenda.now - sentAt)
  }

  /** Records a step for `halley lab why`. */
  #recordStep({ number }: Operation, to: NodeId, ms?: number): void {
    if (number === undefined) return
    const at = this.#world.agenda.now - this.#beganAt
    const took = ms === undefined ? {} : { ms }
    this.#recorder.step?.({
      at,
      lookup: number,
      to: numberOf(to),
      id: hex(to),
      ...took,
      named: 0,
      nearer: 0
    })
  }

  /** Records the row of a request. `response` is undefined if it has timed out. */
  #record(operation: Operation, response: ClientResponse | undefined): void {
    const { kind, key, from, at, asked, requests, timeouts } = operation
    const lookup = operation.number as number
    const { n, r } = this.#quorum
    const holders = [...(this.#holders.get(key) ?? [])].filter((node) =>
      this.#online.has(numberOf(node))
    )
    const coordinator = response?.ok ? response.coordinator : nameOf(from)
    const reached = new Set([...asked, coordinator])
    // `right` has the nodes that the request should reach, and `wanted` is how many of them it
    // needs. A get needs R of the holders. A put writes N copies; with overlay placement they
    // belong at the nodes nearest to the key.
    const isRing = this.#settings.overlay.protocol === 'ring'
    const right = kind === 'get' || isRing ? holders : this.#nearest(key, n)
    const wanted = Math.min(right.length, kind === 'get' ? r : n)
    const found = right.filter((node) => reached.has(node))
    for (const node of right) {
      const isFound = reached.has(node)
      this.#recorder.wanted?.({
        lookup,
        node: numberOf(node),
        id: hex(node),
        found: isFound,
        named: isFound
      })
    }
    const isEmpty = response?.ok === true && response.op === 'get' && response.replies.length === 0
    // `error` is used only if the request is not `ok`. A successful response is then an empty get.
    const error =
      response === undefined ? 'TIMEOUT' : response.ok ? 'NOT_FOUND' : response.failure.code
    const ok = response?.ok === true && !isEmpty
    const ms = this.#world.agenda.now - at
    this.#recorder.lookup({
      lookup,
      at: at - this.#beganAt,
      kind,
      from,
      key: hex(key),
      ok,
      ms: ok ? ms : (operation.failed ?? ms),
      // Hops are counted on the direct path: one to the coordinator, unless that is the client's
      // node, and one to a replica, unless the coordinator holds one.
      hops: (coordinator === nameOf(from) ? 0 : 1) + (holders.includes(coordinator) ? 0 : 1),
      requests,
      timeouts,
      found: Math.min(found.length, wanted),
      wanted,
      ...(kind === 'get' && { holders: holders.length }),
      isLost: this.#isLost(key),
      ...(!ok && { error }),
      ...(ok && response.op === 'get' && this.#read(operation, response))
    })
  }

  /**
   * Whether an acknowledged put is on no disk. The disk of an offline node that may come back
   * counts.
   */
  #isLost(key: string): boolean {
    const hosts = [...(this.#holders.get(key) ?? [])].map((node) => this.#world.host(node))
    const contexts = hosts.flatMap(({ gone, disk }) =>
      gone ? [] : [disk.copy(key).record.context]
    )
    const stored = contexts.reduce((all, one) => join(all, one), EMPTY_VECTOR)
    return this.#users.missedBy(stored, key, this.#users.putsOf(key)) > 0
  }

  /** The result columns of a get. */
  #read({ key, from, puts }: Operation, { context, replies }: GetResponse): Partial<LookupRow> {
    const known = { missed: this.#users.missedBy(context, key, puts), versions: replies.length }
    if (this.#programs === undefined) return known
    const isNode = (text: string): boolean =>
      /^n\d+$/.test(text) && this.#online.has(numberOf(text))
    const values = replies.map(({ value }) => decodeValue(value))
    const { numbers, nodes } = contentOf(values.at(-1) ?? null, isNode)
    const named = nodes.map((node) => rounded(this.#script.latency.roundTrip(from, numberOf(node))))
    return { ...known, ...(numbers.length > 0 && { numbers }), ...(named.length > 0 && { named }) }
  }

  /** The nodes that are online and nearest to a key, the nearest first. */
  #nearest(key: string, count: number): NodeId[] {
    const target = positionOf(key)
    return [...this.#online]
      .map((node) => ({ name: nameOf(node), distance: (positionOf(nameOf(node)) ^ target) >>> 0 }))
      .sort((a, b) => a.distance - b.distance)
      .slice(0, count)
      .map(({ name }) => name)
  }

  /** Each online node's share of the key space, as a multiple of the mean. */
  #shares(): Map<NodeId, number> {
    const names = [...this.#online].map(nameOf)
    const { n } = this.#quorum
    const mean = Math.min(1, n / names.length)
    if (this.#settings.overlay.protocol === 'ring') {
      const { partitions } = MEMBERSHIP_DEFAULTS
      const ring = new Ring('', partitions)
      ring.make(names.map((id) => ({ id, weight: 1 })))
      return new Map([...ring.shares(n)].map(([id, { homes }]) => [id, homes / partitions / mean]))
    }
    const places = new Map(names.map((name) => [positionOf(name) >>> (32 - BITS), name]))
    const list = Int32Array.from(places.keys()).sort()
    const shares = sharesByXor(list, n)
    return new Map(
      Array.from(list, (place, at) => [places.get(place) as NodeId, (shares[at] as number) / mean])
    )
  }

  /** @param keys the node's share of the key space, as a multiple of the mean */
  #report(node: number, keys?: number): void {
    const { overlay, hosts } = this.#world
    const name = nameOf(node)
    const table = countByBucket(
      overlay.contacts(name),
      (contact) => Math.clz32(positionOf(name) ^ positionOf(contact)),
      (contact) => hosts.get(contact)?.isUp !== true
    )
    const { instructions, ...work } = this.#workOf(name)
    const ms = rounded(this.#world.agenda.now - (this.#since.get(node) as number))
    this.#recorder.node({
      node,
      id: hex(name),
      ms,
      ...work,
      ...table,
      stored: this.#stored.of(name),
      ...(keys !== undefined && { keys: Number(keys.toFixed(3)) }),
      ...(this.#programs && { instructions })
    })
  }
}

/**
 * The node options for the setting `upkeep`. `standInAfterMs` is five times as long, because a node
 * pings its new neighbours five times in that period.
 */
function upkeepOptions(ms: number) {
  return { exchangeEveryMs: ms, sweepEveryMs: ms, coordinatesEveryMs: ms, standInAfterMs: 5 * ms }
}

function readingOf(response: ClientResponse | undefined): Reading {
  if (!response?.ok) return { error: response?.failure.code ?? 'TIMEOUT' }
  const answers = (response as GetResponse).replies.map(({ value }) => decodeValue(value))
  return answers.length === 0 ? { error: 'NOT_FOUND' } : { answers }
}

function isRpcRequest(message: Message): message is RpcRequest {
  return (
    message.type === 'request' ||
    ((message.type === 'read' || message.type === 'write') && message.background !== true)
  )
}

function keyOf(object: number): string {
  return `object ${object}`
}

function nameOf(node: number): NodeId {
  return `n${node}`
}

function numberOf(name: NodeId): number {
  return Number(name.slice(1))
}

/** The prefix of a position that results show. */
function hex(name: string): string {
  return sha256(name).slice(0, 8)
}

/** The first 32 bits of a position. They are cached, because each put needs those of all nodes. */
const positionOf = memoize(100_000, (name: string) => hashBits(name).high)
