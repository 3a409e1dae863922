// Runs an experiment with real nodes on this machine: a few processes with many nodes each, in real
// time, with emulated latency. It follows the same schedule of joins, leaves and requests as a
// simulated run (../script.ts). docs/more/lab.md lists the limitations.
//
// With `depth: nodes`, the nodes are Halley nodes, which get and put objects (`#request`). With
// `depth: overlay`, they run libp2p's kad-dht, and their lookups are judged here (`#lookUp`).
//
// The script identifies a node by its number, and the network by its peer id. `#processes.of` calls
// the process that hosts a node, and `#processes.all` calls every process.
import { mkdtemp, rm } from 'node:fs/promises'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { eachOf, steadyMs } from '@halley/clock'
import { nearestTo } from '@halley/membership'
import { DEFAULT_QUORUM, decodeContext, encodeContext } from '@halley/model'
import type { Phase, Settings } from '../experiment/settings.ts'
import { AT_ONCE, Collector, collectionsOf, type Reading } from '../objects/collector.ts'
import { countByBucket, type LookupRow, type Recorder, type Runner } from '../rows.ts'
import { Script, type ScriptStep } from '../script.ts'
import { Users } from '../users.ts'
import { busyWarning, sumOf } from './delays.ts'
import { slowStartWarning } from './differences.ts'
import type { Traffic } from './distances.ts'
import { identityOf, keyOf, positionOf } from './identities.ts'
import type { RealNode, Request } from './node.ts'
import { Processes } from './processes.ts'

/** The number of bootstrap contacts of a joining node. */
const CONTACTS = 3
const PROCESSES = 4
/** The initial puts are retried, because they can fail while the network is still settling. */
const TRIES = 20
const PAUSE_MS = 1_000
const NOTHING: Traffic = { sent: 0, received: 0 }

export const runLocally: Runner = async (settings, seed, recorder, signal) => {
  const folder = await mkdtemp(join(tmpdir(), 'halley-lab-'))
  const processes = new Processes(Math.min(PROCESSES, availableParallelism()))
  try {
    await new Run(
      new Script(settings, seed, recorder, 'local'),
      recorder,
      signal,
      processes
    ).execute(folder)
  } finally {
    await processes.close()
    await rm(folder, { recursive: true, force: true })
  }
}

/** The result columns of a request's row. */
type Result = Omit<LookupRow, 'lookup' | 'at' | 'kind' | 'from' | 'ok'>

interface Online {
  readonly id: string
  readonly position: Buffer
  readonly addresses: readonly string[]
  /** Whether others can dial it. */
  readonly isOpen: boolean
}

class Run {
  readonly #settings: Settings
  readonly #recorder: Recorder
  readonly #signal: AbortSignal
  readonly #processes: Processes
  readonly #script: Script
  readonly #online = new Map<number, Online>()
  /**
   * What the clients have seen of each object, for the contexts of puts and to find stale reads.
   */
  readonly #users = new Users()
  /** In a kad-dht: the nodes that have each object. */
  readonly #holders = new Map<string, ReadonlySet<string>>()
  /** When each node came online, or when measuring began if that is later. */
  readonly #since = new Map<number, number>()
  /** Each node's pending join or leave. A node does one at a time. */
  readonly #transitions = new Map<number, Promise<void>>()
  /** Work in progress: requests in flight and starting nodes. */
  readonly #inFlight = new Set<Promise<void>>()
  readonly #failed = new AbortController()
  #phase: Phase
  /** The traffic and each node's counters when measuring began. */
  #trafficBefore: ReadonlyMap<string, Traffic> = new Map()
  readonly #before = new Map<number, Pick<RealNode, 'served' | 'instructions'>>()
  #nextLookupNumber = 0
  #nextIncarnation = 0
  #beganAt = 0

  constructor(script: Script, recorder: Recorder, signal: AbortSignal, processes: Processes) {
    this.#script = script
    this.#settings = script.settings
    this.#recorder = recorder
    this.#signal = AbortSignal.any([signal, this.#failed.signal])
    this.#processes = processes
    this.#phase = script.settings.phases[0] as Phase
  }

  async execute(folder: string): Promise<void> {
    await this.#processes.all('begin', this.#settings, this.#script.seed, folder)
    await this.#begin()
    const { lasts, objects } = this.#script
    const collector = new Collector(objects)
    this.#inBackground(this.#collect(collector))
    for (const act of this.#script.acts()) {
      await this.#until(act.at)
      this.#recorder.progress(act.at / lasts)
      this.#inBackground(this.#execute(act))
    }
    await this.#until(lasts)
    await Promise.all(this.#inFlight)
    this.#signal.throwIfAborted()
    const warning = busyWarning(sumOf(await this.#processes.all('takeDelays')))
    if (warning !== undefined) this.#recorder.warn?.(warning)
    const traffic = await this.#traffic()
    for (const node of [...this.#online.keys()].sort((a, b) => a - b))
      await this.#report(node, traffic)
    for (const failure of (await this.#processes.all('failures')).flat()) collector.failed(failure)
    if (this.#settings.program !== undefined) this.#recorder.objects?.(collector.results())
    this.#recorder.progress(1)
  }

  /**
   * Joins the initial nodes. Each then looks up its own id again, to find neighbours that joined
   * later.
   *
   * A join keeps a core busy, so only as many nodes join at a time as there are processes. More
   * joins would make each other time out, and their retries would add to the load.
   */
  async #begin(): Promise<void> {
    const [founder, ...others] = this.#script.joinOrder
    if (founder === undefined) return
    await this.#join(founder)
    const foundedAt = steadyMs()
    const { count } = this.#processes
    await eachOf(others, { atOnce: count, signal: this.#signal }, (node) => this.#join(node))
    const warning = slowStartWarning(this.#settings, steadyMs() - foundedAt)
    if (warning !== undefined) this.#recorder.warn?.(warning)
    await eachOf(others, { atOnce: count, signal: this.#signal }, (node) =>
      this.#processes.of('refreshTable', node)
    )
    await eachOf(
      Array(this.#script.objects).keys(),
      { atOnce: AT_ONCE, signal: this.#signal },
      (object) => this.#store(object)
    )
    await this.#processes.all('addLatency')
    this.#beganAt = steadyMs()
  }

  /** Collects the rows of measuring objects at the scheduled times, through changing nodes. */
  async #collect(collector: Collector): Promise<void> {
    let turn = 0
    const read = async (object: number): Promise<Reading> => {
      const { payload, timeout } = this.#phase.workload
      const from = [...this.#online.keys()][turn++ % this.#online.size]
      const request = {
        kind: 'get',
        key: this.#keyOf(object),
        payload,
        isCollecting: true
      } as const
      const outcome =
        from === undefined ? undefined : await this.#processes.of('ask', from, request, timeout)
      return outcome?.answers
        ? { answers: outcome.answers }
        : { error: outcome?.error ?? 'TIMEOUT' }
    }
    for (const collection of collectionsOf(this.#settings)) {
      await this.#until(collection.at)
      this.#recorder.progress(collection.at / this.#script.lasts)
      await collector.collect(collection, read, this.#signal)
    }
  }

  /** Stores an object before the run, and retries if that fails. */
  async #store(object: number): Promise<void> {
    const { first } = this.#script
    const key = this.#keyOf(object)
    const request = { kind: 'put', key, bytes: this.#script.sizeOf(object) } as const
    const node = first[object % first.length] as number
    for (let tries = 1; this.#users.putsOf(key) === 0 && !this.#holders.has(key); tries++) {
      const outcome = await this.#processes.of(
        'ask',
        node,
        request,
        this.#settings.workload.timeout
      )
      // A kad-dht node also stores its own puts.
      if (outcome?.holders !== undefined)
        this.#holders.set(key, new Set([...outcome.holders, (this.#online.get(node) as Online).id]))
      else if (outcome?.context !== undefined)
        this.#users.observe('put', key, decodeContext(key, outcome.context))
      else if (tries === TRIES)
        throw new Error(
          `object ${object} could not be stored before the run: ${outcome?.message ?? outcome?.error}`
        )
      else await setTimeout(PAUSE_MS)
    }
  }

  #keyOf(object: number): string {
    return `${this.#settings.depth === 'nodes' ? '' : '/lab/'}object ${object}`
  }

  /** Waits until this many milliseconds after the start of the run. */
  async #until(at: number): Promise<void> {
    const left = this.#beganAt + at - steadyMs()
    if (left > 0) await setTimeout(left, undefined, { signal: this.#signal }).catch(() => {})
    this.#signal.throwIfAborted()
  }

  /** Runs work in the background. A failure ends the run. */
  #inBackground(work: Promise<void>): void {
    const open = work.catch((error) => this.#failed.abort(error))
    this.#inFlight.add(open)
    open.then(() => this.#inFlight.delete(open))
  }

  async #execute(act: ScriptStep): Promise<void> {
    switch (act.type) {
      case 'phase':
        this.#phase = act.phase
        if (!act.startsMeasuring) return
        for (const node of this.#online.keys()) this.#since.set(node, steadyMs())
        this.#trafficBefore = await this.#traffic()
        await this.#processes.all('takeDelays')
        for (const node of this.#online.keys())
          this.#before.set(node, await this.#processes.of('accountOf', node))
        return
      case 'come':
        return this.#transition(act.node, () => this.#join(act.node))
      case 'leave':
        return this.#transition(act.node, () => this.#leave(act))
      case 'ask':
        return this.#issue(act)
    }
  }

  #transition(node: number, act: () => Promise<void>): Promise<void> {
    const move = (this.#transitions.get(node) ?? Promise.resolve()).then(act)
    this.#transitions.set(node, move)
    return move
  }

  async #join(node: number): Promise<void> {
    const { id } = await identityOf(this.#script.seed, node)
    const isOpen = !this.#script.isHidden(node)
    this.#script.latency.place(node)
    await this.#processes.all('know', id, node, this.#nextIncarnation++, isOpen)
    // With `nat.listed`, a node behind NAT acts as if it could be dialled, and so enters routing
    // tables.
    const isClient = !isOpen && !this.#settings.nat.listed
    for (;;) {
      const addresses = await this.#processes.of('start', node, this.#contacts(), isClient)
      // If all contacts have left in the meantime, the node tries others.
      if (addresses !== undefined) {
        const port = /^\/ip4\/127\.0\.0\.1\/tcp\/(\d+)\/p2p\/\w+$/.exec(addresses[0] ?? '')?.[1]
        if (port !== undefined) await this.#processes.all('locate', id, Number(port))
        this.#online.set(node, { id, position: positionOf(keyOf(id)), addresses, isOpen })
        this.#since.set(node, steadyMs())
        return
      }
      this.#signal.throwIfAborted()
    }
  }

  /** The addresses through which another node joins. */
  #contacts(): string[] {
    const others = [...this.#online.values()].filter(({ isOpen }) => isOpen)
    if (others.length === 0) return []
    const chosen = Array.from({ length: CONTACTS }, () => this.#script.contacts.pick(others))
    return [...new Set(chosen.map(({ addresses }) => addresses[0] as string))]
  }

  async #leave({ node, isLost, isGraceful }: ScriptStep & { type: 'leave' }): Promise<void> {
    const { id } = this.#online.get(node) as Online
    if (this.#phase.measured) {
      const traffic = await this.#traffic()
      await this.#report(node, traffic)
      // If the node rejoins, its next row starts from that time.
      this.#trafficBefore = new Map(this.#trafficBefore).set(id, traffic.get(id) ?? NOTHING)
    }
    this.#before.delete(node)
    this.#online.delete(node)
    if (isGraceful) await this.#processes.of('stopGracefully', node, isLost)
    await this.#processes.all('forget', id)
    if (!isGraceful) await this.#processes.of('stop', node)
  }

  async #issue(act: ScriptStep & { type: 'ask' }): Promise<void> {
    const requester = this.#online.get(act.from)
    if (requester === undefined) return
    const lookup = act.isMeasured ? this.#nextLookupNumber++ : undefined
    const at = steadyMs() - this.#beganAt
    const result =
      this.#settings.depth === 'nodes' && act.kind !== 'lookup'
        ? await this.#request(requester, act)
        : await this.#lookUp(requester, act)
    // A request is not recorded if its node left in the meantime.
    if (result === undefined || lookup === undefined || this.#online.get(act.from) !== requester)
      return
    const { error, ms, ...rest } = result
    const ok = error === undefined
    const { failed = ms } = this.#phase.workload
    const { from, kind } = act
    this.#recorder.lookup({
      lookup,
      at,
      kind,
      from,
      ok,
      ms: ok ? ms : failed,
      ...rest,
      ...(!ok && { error })
    })
  }

  /**
   * Looks up a key, or the holders of an object. The "aims" are the nodes that the lookup should
   * find, by the runner's global knowledge.
   */
  async #lookUp(requester: Online, act: ScriptStep & { type: 'ask' }): Promise<Result | undefined> {
    const { overlay } = this.#settings
    const { workload } = this.#phase
    const name = act.kind === 'lookup' ? undefined : this.#keyOf(act.object)
    const target =
      act.kind === 'lookup' && act.node !== undefined ? this.#online.get(act.node) : undefined
    const drawn = Buffer.from(
      name ?? `${this.#script.seed} ${act.kind === 'lookup' ? act.draw : ''}`
    )
    const key = target === undefined ? drawn : keyOf(target.id)
    const position = positionOf(key)
    // For a get, the aims are all holders that are online. Otherwise they are the `count` nearest
    // nodes.
    const aimsNow = (count: number): Online[] => {
      const holders = name === undefined ? undefined : this.#holders.get(name)
      const near = this.#nearest(position, holders === undefined ? count : this.#online.size)
      return holders === undefined ? near : near.filter(({ id }) => holders.has(id))
    }
    const aims = aimsNow(workload.success === 'nearest' ? 1 : overlay.replicas)
    // With `isForOne`, the lookup ends at the first aim that answers. Otherwise it runs to
    // completion, and is judged against the aims at that time, which churn may have changed.
    const isForOne = overlay.end === 'reached' && workload.success !== 'all'
    const isAimItself = aims.includes(requester)
    const until = isForOne ? aims.map(({ id }) => id) : []
    const request: Request =
      name === undefined ? { kind: 'lookup', key, until } : { kind: 'get', key: name, isForOne }
    const outcome =
      isAimItself && isForOne
        ? { ms: 0 }
        : await this.#processes.of('ask', act.from, request, workload.timeout)
    if (outcome === undefined) return undefined
    const { steps = [], ms, error } = outcome
    // The nodes that have answered, each with its number of hops.
    const answered = new Map(
      steps.flatMap(({ node, depth, ms }) => (ms === undefined ? [] : [[node, depth]]))
    )
    const depths = aims.flatMap(({ id }) => answered.get(id) ?? [])
    const isFound = (one: Online | undefined): boolean =>
      one !== undefined && (one === requester || answered.has(one.id))
    const right = isForOne ? aims : aimsNow(overlay.replicas)
    const found = right.filter(isFound).length
    const isRight = {
      any: found > 0,
      nearest: isFound(right[0]),
      all: found > 0 && found === right.length
    }
    const why = error ?? (isRight[workload.success] ? undefined : 'NOT_FOUND')
    return {
      key: hex(position),
      ms,
      hops: isAimItself || depths.length === 0 ? 0 : Math.min(...depths),
      requests: steps.length,
      timeouts: steps.length - answered.size,
      found: isForOne ? Math.min(found, 1) : found,
      wanted: isForOne ? Math.min(right.length, 1) : right.length,
      ...(isForOne && name !== undefined && { holders: right.length }),
      ...(why !== undefined && { error: why })
    }
  }

  /** Sends a get or put to a real Halley node, and returns the columns of its row. */
  async #request(
    requester: Online,
    { from, kind, object }: ScriptStep & { type: 'ask'; kind: 'get' | 'put' }
  ): Promise<Result | undefined> {
    const key = this.#keyOf(object)
    const known = this.#users.contextOf(key)
    const context = known && encodeContext(key, known)
    const bytes = this.#script.sizeOf(object)
    const puts = this.#users.putsOf(key)
    const { payload } = this.#phase.workload
    const request = kind === 'get' ? { kind, key, payload } : { kind, key, bytes, context }
    const outcome = await this.#processes.of('ask', from, request, this.#phase.workload.timeout)
    if (outcome === undefined) return undefined
    const { ms, error, coordinator, versions, numbers = [], named = [] } = outcome
    const seen = outcome.context === undefined ? undefined : decodeContext(key, outcome.context)
    if (seen !== undefined) this.#users.observe(kind, key, seen)
    // Real nodes do not report which peers they contacted.
    const unknown = {
      requests: Number.NaN,
      timeouts: Number.NaN,
      found: 0,
      wanted: 0,
      holders: Number.NaN
    }
    const position = positionOf(key)
    // A request has no hop if the client's node is a home of the key and has coordinated it. In a
    // ring there may be no coordinator, because the client's node reads the replicas itself.
    const isHome = this.#nearest(position, this.#settings.quorum.n ?? DEFAULT_QUORUM.n).includes(
      requester
    )
    const hops = isHome && (coordinator ?? requester.id) === requester.id ? 0 : 1
    const others = [...this.#online].filter(([, { id }]) => named.includes(id))
    const trips = others.map(([node]) => this.#script.latency.roundTrip(from, node))
    return {
      ...{ key: hex(position), ms, hops, ...unknown },
      ...(error !== undefined && { error }),
      ...(versions !== undefined &&
        seen !== undefined && { versions, missed: this.#users.missedBy(seen, key, puts) }),
      ...(numbers.length > 0 && { numbers }),
      ...(trips.length > 0 && { named: trips })
    }
  }

  /** The nodes responsible for a key, the nearest first. */
  #nearest(position: Buffer, count: number): Online[] {
    const homes = this.#online
      .values()
      .filter(({ isOpen }) => isOpen || this.#settings.depth === 'nodes')
    return nearestTo(position, homes, (one) => one.position, count)
  }

  /** What each node has sent and received so far. */
  async #traffic(): Promise<ReadonlyMap<string, Traffic>> {
    const total = new Map<string, Traffic>()
    for (const part of await this.#processes.all('traffic'))
      for (const [id, { sent, received }] of part) {
        const before = total.get(id) ?? NOTHING
        total.set(id, { sent: before.sent + sent, received: before.received + received })
      }
    return total
  }

  /** Records a node's row: its work since measuring began, and the state of its routing table. */
  async #report(node: number, traffic: ReadonlyMap<string, Traffic>): Promise<void> {
    const { id, position } = this.#online.get(node) as Online
    const { served, instructions, contacts } = await this.#processes.of('accountOf', node)
    const [before, after] = [this.#trafficBefore.get(id) ?? NOTHING, traffic.get(id) ?? NOTHING]
    const living = new Set([...this.#online.values()].map((one) => one.id))
    const bucketOf = (contact: string): number =>
      Math.clz32(position.readUInt32BE() ^ positionOf(keyOf(contact)).readUInt32BE())
    this.#recorder.node({
      node,
      id: hex(position),
      ms: steadyMs() - (this.#since.get(node) as number),
      served: (served ?? Number.NaN) - (this.#before.get(node)?.served ?? 0),
      sentBytes: after.sent - before.sent,
      receivedBytes: after.received - before.received,
      ...countByBucket(contacts, bucketOf, (contact) => !living.has(contact)),
      ...(instructions !== undefined && {
        instructions: instructions - (this.#before.get(node)?.instructions ?? 0)
      })
    })
  }
}

/** The prefix of a position that results show. */
function hex(position: Buffer): string {
  return position.toString('hex', 0, 4)
}
