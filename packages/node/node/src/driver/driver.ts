// The driver connects the cores to the real world. The cores are deterministic state machines
// without I/O, joined in the `Node` of ../cores/node.ts; the simulator runs them as well.
// They take an input, such as a message, and return effects, such as "store this copy". The driver
// executes the effects, and feeds the results back as inputs. It decides nothing.
//
// Start reading at `feed`, `#run` and `#execute`. Effects that need more than a line are in disk/,
// handlers/, cluster/ and webhooks/. "Iteration" always means one pass of the event loop.

import { LruMap, TransitMap } from '@halley/basics'
import type { ClassActivity, NodeClasses } from '@halley/classes'
import { guarded, LoadMeter, steadyMs, wallMs } from '@halley/clock'
import { type RequestName, STOPPED_MIDWAY, STOPPING } from '@halley/local-client'
import { parsePeerVersion } from '@halley/membership'
import {
  bareKey,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  decodeMessage,
  encodeMessage,
  encodeMessageInPieces,
  type GetRequest,
  isOrdered,
  type Key,
  type Message,
  type MessageId,
  mayTakeEffect,
  REPLICAS,
  unlessInvalid
} from '@halley/model'
import type { Network, NetworkEvents, NodeId } from '@halley/network'
import type { Failed, Invocation } from '@halley/objects'
import type { Storage } from '@halley/storage'
import {
  type ClientInput,
  type Effect,
  type FinishedInput,
  type Input,
  InputQueue,
  refusedWatch,
  undeliverable,
  type WatchCursor
} from '../cores/index.ts'
import type { UntimedEvent } from '../health/event-monitor.ts'
import { faultLog, nameLog } from '../health/peer-faults.ts'
import type { Refusals } from '../health/refusals.ts'
import { refusalLog } from '../health/refused-entries.ts'
import { isWaitedFor, RequestTracer } from '../health/request-tracer.ts'
import { punchEvent, udpPortEvent } from '../health/udp-port.ts'
import { BackgroundInbox, isBackground } from './background-inbox.ts'
import type { Copy } from './caches/recent-copies.ts'
import { Alarm, PauseDetector, steadyNow, watchWallClock } from './clock.ts'
import { storeDebts } from './disk/debts.ts'
import { load, type Read, read, startupInputs, store, storeUptime } from './disk/disk.ts'
import { feedIndex } from './disk/disk-index.ts'
import { storeMembership } from './disk/membership-file.ts'
import { orderEvent, writeOrder } from './disk/order-disk.ts'
import { diskSources } from './disk/sources.ts'
import {
  type HandlerParts,
  HandlerRunner,
  type RunEffect,
  recordAccepted
} from './handlers/runner.ts'
import { Validators } from './handlers/validators.ts'
import type { OperatorRequests } from './operator-requests.ts'
import { OrderOnDemand } from './order-on-demand.ts'
import { findClass, postWebhook } from './outbox.ts'
import { Slices } from './slices.ts'
import type { Poster } from './webhooks/poster.ts'

export interface DriverInit extends HandlerParts {
  readonly storage: Storage
  readonly requests: OperatorRequests
  readonly log: (event: UntimedEvent) => void
  /**
   * Absent in a node without classes, as in some tests. An instance stores only a stub that names
   * its class's version, and `sources` replaces that by the code. `stragglers` upgrades the copies
   * that the sweep after a deploy has missed.
   */
  readonly classes?: () => Pick<NodeClasses, 'catalog' | 'sources' | 'stragglers' | 'receiverOf'>
  /** Takes the messages that gather the logs and counts of classes. */
  readonly activity?: Pick<ClassActivity, 'received'>
  /** Absent in a node without destinations of webhooks. */
  readonly poster?: Poster | undefined
  /** Tracks which nodes refuse writes. */
  readonly refusals?: Refusals
  /** Why the node has no peers, if it has none. It is added to the failures of requests. */
  readonly whyAlone?: () => string | undefined
  /** The names of the cluster, for which the creator of an object signs. */
  readonly audience?: () => readonly string[]
}

/** A request of this node's own program or gateway, which has no response yet. */
interface WaitingClient {
  readonly request: ClientRequest
  readonly name: RequestName | undefined
  readonly isTraced: boolean
  readonly since: number
  /** Called when the object has taken the request, and the wait for its later reply begins. */
  readonly onWaiting: (() => void) | undefined
  readonly stopListening: (() => void) | undefined
  readonly resolve: (response: ClientResponse) => void
}

/** The failures that missing nodes cause. */
const NODES_MISSING: ReadonlySet<string> = new Set([
  'READ_QUORUM_UNMET',
  'WRITE_QUORUM_UNMET',
  'NO_REPLICA',
  'NO_MAJORITY',
  'FOUNDER_UNREACHABLE'
])

export class Driver {
  /** Measures how long work waits for this node's CPU. */
  readonly load = new LoadMeter(() => this.#init.node.countRefusal())
  /** The wait for the CPU that the cores were last told of (`node.load`). */
  #toldWaitMs = 0
  readonly order: OrderOnDemand
  readonly #init: DriverInit
  #network: Network | undefined
  readonly #inputs = new InputQueue()
  /**
   * The calls and the messages of Raft groups that this iteration of the event loop has brought.
   * They enter the cores together at its end.
   */
  #gathered: Input[] = []
  readonly #clients = new TransitMap<number, WaitingClient>()
  readonly #watchers = new TransitMap<number, (seen?: WatchCursor) => void>()
  #nextClient = 1
  #stepping = false
  /**
   * The node has had inputs since the last END_OF_ITERATION, so `#endIteration` has to feed
   * another.
   */
  #isMidIteration = false
  #stopped = false
  /** Called when the cores have taken the inputs of an iteration. */
  onIterationEnded: (() => void) | undefined
  /** Called for each input that an idle node would not get (`isUpkeep`). */
  onActivity: (() => void) | undefined
  /**
   * The time that lifetimes count from. If this machine's clock is far off, it is the time that
   * most nodes agree on.
   */
  readonly now = (): number => wallMs() + this.#init.node.clockAhead(steadyNow(), wallMs())
  readonly audience = (): readonly string[] => this.#init.audience?.() ?? []
  /**
   * Fires at the cores' next deadline. Its `check` also schedules `#endIteration`, once for each
   * iteration.
   */
  readonly #alarm: Alarm
  readonly #slices = new Slices()
  readonly #backgroundInbox = new BackgroundInbox((input) => this.feed(input))
  readonly #pauseDetector = new PauseDetector(() => this.#resume())
  /** Handlers that are to run, and the traced requests that they belong to. */
  #queuedHandlers: { readonly effect: RunEffect; readonly request: string | undefined }[] = []
  /** Inputs are held back, because the process has just resumed after a pause. */
  #isHeld = false
  readonly #logFault = faultLog((entry) => this.#init.log(entry), steadyMs)
  readonly #logRefusal = refusalLog((entry) => this.#init.log(entry), steadyMs)
  readonly #validators = new Validators(
    { invoke: (run) => this.#init.sandbox.invoke(run) },
    steadyMs
  )
  readonly #stopWatchingClock: () => void
  readonly #tracer: RequestTracer
  /** For each peer and each reason, when the cores were last told that answers will be late. */
  readonly #progressAt = new LruMap<string, number>(PEERS)
  /** The RPCs that requests wait for, and when each was sent. */
  readonly #pendingRpcs = new TransitMap<
    MessageId,
    { readonly type: Message['type']; readonly at: number }
  >()

  constructor(init: DriverInit) {
    this.#init = init
    this.order = new OrderOnDemand(init.node, init.log)
    this.#tracer = new RequestTracer(init.log)
    this.#alarm = new Alarm(init.node, this.#timeReached, () => this.#endIteration())
    this.#stopWatchingClock = watchWallClock(this.#timeReached)
    this.load.onSample((lateMs) => this.#tellLoad(lateMs))
  }

  // The cores learn of the time that the node has lost before they judge their timeouts.
  readonly #timeReached = (): void => {
    this.load.catchUp()
    this.feed({ type: 'time.reached' })
  }

  /**
   * Tells the cores how long work waits for the CPU, and how much time the node has lost. A small
   * change is left out, because it is not worth a step.
   */
  #tellLoad(lateMs: number): void {
    const waitMs = Math.max(0, Math.floor(this.load.waitMs - TIMER_NOISE_MS))
    const lostMs = lateMs < LOST_MS ? 0 : Math.ceil(lateMs)
    if (lostMs === 0 && Math.abs(waitMs - this.#toldWaitMs) <= this.#toldWaitMs / 2) return
    this.#toldWaitMs = waitMs
    this.feed({ type: 'node.load', waitMs, lostMs })
  }

  /** Callbacks for the network. Create the network with them, then pass it to `start`. */
  readonly events: NetworkEvents = {
    onFrame: (from, frame) => this.#receive(from, frame),
    onConnected: (peer, agent) => {
      this.#peerChanged({ type: 'peer.connected', peer, version: parsePeerVersion(agent) })
      this.#announceTo(peer)
    },
    onDisconnected: (peer) => this.#peerChanged({ type: 'peer.lost', peer, isDisconnected: true }),
    onParted: (peer) => this.feed({ type: 'peer.parted', peer }),
    onSighted: (peer, agent) =>
      this.#peerChanged({ type: 'peer.sighted', peer, version: parsePeerVersion(agent) }),
    onUndeliverable: (peer) => this.feed({ type: 'peer.lost', peer }),
    onProgress: (peer) => this.#progressed('peer.transferring', peer),
    onDelayed: (peer) => this.#progressed('peer.delayed', peer),
    onMismatch: ({ clash, message, remedy }) =>
      this.#init.log({
        level: 'warn',
        event: clash === 'quorum' || clash === 'grace' ? `${clash}-differs` : 'node-refused',
        message,
        remedy
      }),
    onBootstrapFailed: (address, cause) =>
      this.#init.log({
        level: 'warn',
        event: 'bootstrap-failed',
        message: `cannot join the network at ${address}`,
        cause,
        remedy: 'Check the address, and that a node runs there. This node keeps trying',
        details: { address }
      }),
    onNameFailed: nameLog((entry) => this.#init.log(entry), steadyMs),
    onUdpPortTaken: (...port) => this.#init.log(udpPortEvent(...port)),
    onPunchUnavailable: (cause) => this.#init.log(punchEvent(cause)),
    onExcluded: (reason, outvotedBy) => this.feed({ type: 'cluster.misfit', reason, outvotedBy }),
    onFault: (fault) => {
      this.#init.counters.add('protocolFaults')
      this.#logFault(fault)
    }
  }

  /** @param first inputs that the node gets before all others */
  start(network: Network, ...first: readonly Input[]): void {
    this.#network = network
    const sources = diskSources(this.#init.storage)
    guarded(() => sources.checkAll())()
    this.#inputs.prepend([...first, ...startupInputs(this.#init.storage, this.#init.counters)])
    this.feed({ type: 'placement.changed' })
    feedIndex(this.#init.storage, this.#init.counters, (input) => this.feed(input))
  }

  /**
   * Hands a client's request to the node. Resolves with its response.
   * @param name the request's name in logs
   */
  request(
    request: ClientRequest,
    caller: Caller,
    waitMs?: number,
    name?: RequestName,
    signal?: AbortSignal,
    onWaiting?: () => void
  ): Promise<ClientResponse> {
    if (this.#stopped) return Promise.resolve(STOPPING)
    if (this.order.isMissing && isOrdered(request.key))
      return this.order.after(
        () =>
          signal?.aborted ? UNSENT : this.request(request, caller, waitMs, name, signal, onWaiting),
        (failure) => ({ ok: false, failure })
      )
    const { promise, resolve } = Promise.withResolvers<ClientResponse>()
    const id = this.#nextClient++
    const isTraced = name !== undefined && this.#tracer.begins(name)
    const stopListening = signal && this.#followClient(id, signal)
    this.#clients.set(id, {
      request,
      name,
      isTraced,
      since: steadyNow(),
      onWaiting,
      stopListening,
      resolve
    })
    const input: ClientInput = { type: 'client.request', id, request, caller, waitMs }
    if (isTraced) this.#feedGathered()
    // All requests for ordered objects are gathered like calls, so that they stay in order with the
    // calls. Imports are gathered into batches.
    const isGathered = request.op === 'call' || isOrdered(request.key) || 'restored' in request
    if (isGathered && !isTraced) this.#gather(input)
    else this.feed(input, isTraced ? name.id : undefined)
    return promise
  }

  #answer(
    { request, name, isTraced, since, stopListening, resolve }: WaitingClient,
    response: ClientResponse
  ): void {
    stopListening?.()
    if (name !== undefined) this.#tracer.ended(name, isTraced, request, response, since)
    resolve(response.ok ? response : this.#explained(response))
  }

  /**
   * Adds why this node is alone to a failure that missing nodes have caused. The cores know only
   * that replicas are missing.
   */
  #explained(response: Extract<ClientResponse, { ok: false }>): ClientResponse {
    const { failure } = response
    const why = NODES_MISSING.has(failure.code) ? this.#init.whyAlone?.() : undefined
    if (why === undefined) return response
    return { ...response, failure: { ...failure, message: `${failure.message}; ${why}` } }
  }

  /** Tells the cores if the client stops waiting. Returns a function that removes the listener. */
  #followClient(id: number, signal: AbortSignal): () => void {
    const onAbort = (): void => {
      this.#feedGathered()
      this.feed({ type: 'client.gone', id })
    }
    signal.addEventListener('abort', onAbort)
    return () => signal.removeEventListener('abort', onAbort)
  }

  /**
   * Waits for a state of an object that a watcher has not seen.
   *
   * @returns undefined if the node stops, or if the signal aborts
   */
  next(
    request: GetRequest,
    caller: Caller,
    seen?: WatchCursor,
    signal?: AbortSignal
  ): Promise<WatchCursor | undefined> {
    if (this.#stopped || signal?.aborted) return Promise.resolve(undefined)
    if (this.order.isMissing && isOrdered(request.key))
      return this.order.after(() => this.next(request, caller, seen, signal), refusedWatch)
    return new Promise((resolve) => {
      const id = this.#nextClient++
      const onAbort = (): void => {
        this.#watchers.get(id)?.()
        this.feed({ type: 'client.gone', id })
      }
      signal?.addEventListener('abort', onAbort)
      this.#watchers.set(id, (next) => {
        this.#watchers.delete(id)
        signal?.removeEventListener('abort', onAbort)
        resolve(next)
      })
      this.feed({ type: 'client.watch', id, request, caller, seen })
    })
  }

  /** Tells the connected peers which revision of the catalog of classes this node has. */
  announce(): void {
    for (const { id, connected, idle } of this.#network?.peers() ?? [])
      if (connected && !idle) this.#announceTo(id)
  }

  /** Sends a message that bypasses the cores. */
  tell(peer: NodeId, message: Message): void {
    this.#network?.send(peer, encodeMessage(message))
  }

  /**
   * Reads a copy during a step of the cores. If that fails or has to wait, they ask for it with the
   * effect `storage.load`.
   */
  loadAtOnce(key: Key, isBulk = false): Copy | undefined {
    if (this.#slices.isUsedUp) return undefined
    const answer = load(this.#init.storage, key, false, isBulk)
    return answer.type === 'storage.loaded' ? answer.copy : undefined
  }

  /**
   * Adds to a key's nearest nodes those that have stopped answering lately (`Overlay.withSilent`).
   * Undefined if the network cannot tell.
   */
  withSilent(key: string, list: readonly NodeId[]): NodeId[] | undefined {
    return this.#network?.withSilent?.(key, list)
  }

  /** The members of the ring or the nodes that this one knows, and whether each is up. */
  others(): Map<NodeId, boolean> {
    const { node } = this.#init
    const ids = node.membership?.joined ?? this.#network?.peers().map(({ id }) => id) ?? []
    return new Map(
      ids.filter((id) => id !== this.#network?.self).map((id) => [id, !node.isDown(id)])
    )
  }

  #announceTo(peer: NodeId): void {
    const revision = this.#init.classes?.().catalog.revision ?? 0
    if (revision > 0) this.tell(peer, { type: 'catalog', id: 0, revision })
  }

  /**
   * Ignores all further inputs. Clients that still wait get the failure STOPPING, with an unknown
   * outcome if they may have had an effect.
   */
  async stop(): Promise<void> {
    this.#stopped = true
    this.load.stop()
    this.#alarm.stop()
    this.#slices.stop()
    this.#backgroundInbox.stop()
    this.#pauseDetector.stop()
    this.#stopWatchingClock()
    for (const client of [...this.#clients.values()])
      this.#answer(client, mayTakeEffect(client.request) ? STOPPED_MIDWAY : STOPPING)
    this.#clients.clear()
    for (const resolve of [...this.#watchers.values()]) resolve()
    this.#init.requests.stop()
  }

  /** Decodes a frame from a peer, and passes the message to the part that takes it. */
  #receive(from: NodeId, frame: Uint8Array): void {
    const message = unlessInvalid(() => decodeMessage(frame))
    if (message === undefined) return this.#init.counters.add('malformedMessages')
    // The message waits until the core of ordered objects is loaded. If that fails, the message is
    // dropped: the loader logs the failure, and the sender takes the message for lost.
    if (message.type === 'ordered' && this.order.isMissing)
      return void this.order.after(
        () => this.#receive(from, frame),
        () => {}
      )
    if (message.type === 'inquiry' || message.type === 'report')
      return this.#init.activity?.received(from, message)
    const isAwaited = this.#timeAnswer(message)
    const notice = this.#init.refusals?.received(from, message)
    if (notice !== undefined && this.#network !== undefined)
      this.#send(from, notice, this.#network, undefined)
    const request = this.#tracer.received(from, message)
    if (message.type === 'catalog') this.#init.classes?.().catalog.heard(message.revision, from)
    else if (message.type === 'ordered' && request === undefined)
      this.#gather({ type: 'message.received', from, message })
    else if (isBackground(message, isAwaited))
      this.#backgroundInbox.add({ type: 'message.received', from, message }, frame.length)
    else if (message.type !== 'traced')
      this.feed({ type: 'message.received', from, message }, request)
  }

  /**
   * Records the round trip of the RPC that the message answers. Returns whether a request waits for
   * this answer.
   */
  #timeAnswer({ id }: Message): boolean {
    const rpc = this.#pendingRpcs.get(id)
    if (rpc === undefined) return false
    this.#pendingRpcs.delete(id)
    this.#init.counters.timings.add('peer', rpc.type, steadyMs() - rpc.at)
    return true
  }

  /** Tells the cores that a peer's answers will be late, at most once in PROGRESS_MS. */
  #progressed(type: 'peer.transferring' | 'peer.delayed', peer: NodeId): void {
    const [now, key] = [steadyNow(), `${type} ${peer}`]
    if (now - (this.#progressAt.get(key) ?? 0) < PROGRESS_MS) return
    this.#progressAt.set(key, now)
    this.feed({ type, peer })
  }

  #peerChanged(input: Input): void {
    this.#feedGathered()
    this.#inputs.add({ type: 'placement.changed', lost: input.type === 'peer.lost' })
    this.feed(input)
  }

  /**
   * Gives the node an input. Inputs that arise while effects are executed wait until those are
   * done.
   *
   * @param request the traced request that the input belongs to
   */
  feed(input: Input, request?: string): void {
    if (!this.#stepping) this.#pauseDetector.check()
    // The peer's held messages go first. If they came after this input, the cores would take the
    // peer to be up again.
    if (input.type === 'peer.lost' || input.type === 'peer.parted')
      this.#backgroundInbox.flush(input.peer)
    this.#inputs.add(input)
    if (request !== undefined) this.#tracer.add(input, request)
    this.#run()
  }

  /**
   * Holds an input back until the end of the iteration, when all gathered inputs enter the cores as
   * one batch.
   */
  readonly #gather = (input: Input): void => {
    if (this.#stopped) return
    this.#gathered.push(input)
    this.#alarm.check()
  }

  /**
   * Feeds the gathered inputs now. This is called at the end of the iteration, and before an input
   * that must not overtake them.
   */
  #feedGathered(): void {
    const inputs = this.#gathered
    if (inputs.length === 0) return
    this.#gathered = []
    this.feed({ type: 'batch', inputs })
  }

  /**
   * Processes all inputs of this iteration, and runs their handlers. Only then, at
   * END_OF_ITERATION, do the Raft groups send and write. So all of the iteration's work shares one
   * message to each node and one sync of the disk. Nothing waits for a later iteration.
   */
  #endIteration(): void {
    if (this.#network === undefined) return
    // A round may cause further inputs or handlers, which would come after its END_OF_ITERATION. So
    // it repeats until that input was the last, unless the cores take none now.
    do {
      this.#feedGathered()
      while (this.#queuedHandlers.length > 0) this.#runHandlers()
      this.feed(END_OF_ITERATION)
    } while (this.#gathered.length > 0 || (this.#isMidIteration && this.#mayStep))
    this.onIterationEnded?.()
  }

  /**
   * After a pause of the process, inputs are held until Node.js has read all that arrived
   * meanwhile. The queue then orders them, as in the simulator.
   */
  #resume(): void {
    this.#isHeld = true
    this.#inputs.add({ type: 'time.resumed' })
    setTimeout(() => {
      this.#isHeld = false
      this.#run()
    }, HELD_MS)
  }

  get #mayStep(): boolean {
    return !this.#isHeld && !this.#stepping && !this.#stopped
  }

  /** Gives the cores all queued inputs, one step each, and executes the effects of each step. */
  #run(): void {
    if (!this.#mayStep || this.#network === undefined) return
    this.#stepping = true
    this.#slices.begin()
    try {
      for (let next = this.#inputs.take(); next !== undefined; next = this.#inputs.take()) {
        const tracedRequest = this.#tracer.take(next)
        this.#isMidIteration = next !== END_OF_ITERATION
        if (!isUpkeep(next)) {
          this.load.wake()
          this.onActivity?.()
        }
        for (const effect of this.#init.node.step(
          next,
          steadyNow(),
          wallMs(),
          this.#isMidIteration
        ))
          this.#execute(effect, this.#network, tracedRequest)
      }
    } finally {
      this.#stepping = false
    }
    this.#alarm.check()
  }

  /** @param request the traced request that the effect belongs to */
  #execute(effect: Effect, network: Network, request: string | undefined): void {
    const { storage, sandbox } = this.#init
    switch (effect.type) {
      case 'client.respond':
        return this.#respond(effect.id, effect.response)
      case 'message.send':
        return this.#send(effect.to, effect.message, network, request)
      case 'sandbox.invoke':
      case 'sandbox.resume':
        if (this.#queuedHandlers.push({ effect, request }) === 1) queueMicrotask(this.#runHandlers)
        return
      case 'sandbox.accepted':
        return recordAccepted(this.#init, effect, network.self)
      case 'order.write':
        return void writeOrder(storage, effect).then(this.#gather)
      case 'client.waits':
        // The program's function must not run, or throw, in the middle of the node's step.
        return queueMicrotask(guarded(() => this.#clients.get(effect.id)?.onWaiting?.()))
      case 'client.changed':
        return this.#watchers.get(effect.id)?.(effect.seen)
      case 'placement.find':
        return this.#feedWhenDone(closest(network, effect), request)
      case 'storage.store':
        if (effect.store.forgotten) this.#init.classes?.().stragglers.dropped(effect.store.key)
        else if (effect.store.record !== undefined)
          this.#init.classes?.().stragglers.stored(effect.store.key, effect.store.record)
        return this.#feedWhenDone(store(storage, effect.id, effect.store), request)
      case 'storage.load':
      case 'storage.list':
      case 'storage.timers':
        if (this.#mustWait(effect))
          return this.#slices.defer(() => this.#read(effect, storage, request))
        return this.#read(effect, storage, request)
      case 'storage.remember':
        return storeUptime(storage, effect.uptime)
      case 'order.post':
        return this.#feedWhenDone(postWebhook(this.#init.poster, effect, this.now))
      case 'order.request':
        return this.#init.poster?.request(effect.id, effect.request, this.now(), (event) =>
          this.feed({ type: 'order.response', id: effect.id, event })
        )
      case 'order.disconnect':
        return this.#init.poster?.disconnect(effect.id)
      case 'order.findClass':
        return this.#feedWhenDone(findClass(this.#init.classes?.(), effect))
      case 'order.undelivered':
        return this.#init.logs.rejected({ ...effect, event: 'answer' })
      case 'order.damaged':
      case 'order.foreign':
        return this.#init.log(orderEvent(effect))
      case 'storage.owe':
        return storeDebts(storage, effect.debts, () => this.#init.counters.add('unwrittenDebts'))
      case 'membership.store':
        return this.#feedWhenDone(storeMembership(storage, effect.membership))
      case 'placement.declare':
        return network.setStoring?.(effect.stores)
      case 'placement.explore':
        return network.explore?.()
      case 'placement.left':
      case 'membership.departed':
      case 'membership.gone':
      case 'operator.repaired':
      case 'operator.counted':
      case 'operator.collected':
      case 'operator.surveyed':
      case 'operator.excused':
      case 'operator.answered':
        return this.#init.requests.note(effect)
      case 'invariant.broken':
        return this.#init.log({
          level: 'error',
          event: 'invariant-broken',
          message: effect.message,
          remedy: 'This is a bug in Halley. Please report it, with the lines of this log around it'
        })
      case 'owned.validate':
        return this.#feedWhenDone(this.#validators.validate(effect))
      case 'owned.refused':
        return this.#logRefusal(effect)
      case 'peer.addresses':
        return network.learn(effect.peer, effect.addresses)
      case 'sandbox.drop':
        return sandbox.drop(effect.chain)
      case 'sandbox.rejected':
        return this.#init.logs.rejected(effect)
    }
  }

  // A get may be answered synchronously, so a client that asks again at once could starve the event
  // loop. In a long iteration the response is therefore deferred.
  #respond(id: number, response: ClientResponse): void {
    const client = this.#clients.get(id)
    this.#clients.delete(id)
    if (client === undefined) return
    if (this.#alarm.isLate) setImmediate(() => this.#answer(client, response))
    else this.#answer(client, response)
  }

  // Runs the handlers of all inputs that arrived together back to back. The interpreter then stays
  // in the CPU caches, so each handler is faster.
  readonly #runHandlers = (): void => {
    const queued = this.#queuedHandlers
    if (queued.length === 0) return
    this.#queuedHandlers = []
    const runner = new HandlerRunner(this.#init, this.#network as Network)
    const answers = queued.map(({ effect }) => this.#runHandler(effect, runner))
    // The results that are ready enter the cores as one batch. The others are fed one by one: late
    // ones when they are done, and traced ones with their request.
    const inputs = answers.filter((answer, at): answer is FinishedInput => {
      const request = queued[at]?.request
      if (!(answer instanceof Promise) && request === undefined) return true
      this.#feedWhenDone(answer, request)
      return false
    })
    if (inputs.length > 0) this.feed({ type: 'batch', inputs })
  }

  /**
   * Runs one handler. For an instance, the code of its class replaces the stub first, and may have
   * to be fetched.
   */
  #runHandler(effect: RunEffect, runner: HandlerRunner): FinishedInput | Promise<FinishedInput> {
    if (effect.type === 'sandbox.resume') return runner.run(effect, effect.resumption)
    const resolved = this.#init.classes?.().sources.resolve(effect.invocation) ?? effect.invocation
    return resolved instanceof Promise
      ? runWhenResolved(runner, effect, resolved)
      : runner.run(effect, resolved)
  }

  /**
   * Whether the read has to wait for a later iteration. Each input begins a new slice, and a caller
   * that awaits one page after the other, as an export does, brings any number of inputs in one
   * iteration. So listings also wait once the iteration is long.
   */
  #mustWait({ type }: Read): boolean {
    return this.#slices.isUsedUp || (type !== 'storage.load' && this.#alarm.isLate)
  }

  #read(effect: Read, storage: Storage, request: string | undefined): void {
    const answer = read(storage, effect)
    // Logged with the key, because the counter of damaged copies cannot say which objects need
    // attention.
    if (answer.type === 'storage.unloaded' && answer.damage !== undefined) {
      const isOnlyCopy = answer.damage.mark?.n === 1
      this.#init.log({
        level: 'error',
        event: isOnlyCopy ? 'object-lost' : 'copy-damaged',
        message: `the ${isOnlyCopy ? 'only ' : ''}copy of ${JSON.stringify(bareKey(answer.key))} on this disk is damaged and is dropped`,
        cause: answer.failure.message,
        remedy: isOnlyCopy
          ? 'Replace the disk, and bring the object back from a backup'
          : 'Replace the disk. The other homes fill the copy again; an object without any is lost, unless there is a backup',
        details: { key: answer.key }
      })
    }
    this.feed(answer, request)
  }

  // Adapters report I/O failures as inputs. A rejection is a bug, so it ends the process instead of
  // leaving a request without an answer.
  #feedWhenDone(input: Input | Promise<Input>, request?: string): void {
    if (input instanceof Promise) void input.then((answer) => this.feed(answer, request))
    else this.feed(input, request)
  }

  #send(to: NodeId, message: Message, network: Network, request: string | undefined): void {
    // RPCs to nodes that are gone or hostile are never answered.
    if (this.#pendingRpcs.size >= MAX_TRACKED_RPCS) this.#pendingRpcs.clear()
    if (isWaitedFor(message))
      this.#pendingRpcs.set(message.id, { type: message.type, at: steadyMs() })
    const traceMessage = this.#tracer.sent(to, message, request)
    this.#init.counters.add('messagesSent', traceMessage === undefined ? 1 : 2)
    if (traceMessage !== undefined) network.send(to, encodeMessage(traceMessage))
    if (network.send(to, ...encodeMessageInPieces(message))) return
    // The peer's queue is full. Whoever waits for this message gets a failure instead: the peer, or
    // this node.
    const substitute = undeliverable(to, message, {
      code: 'BUSY',
      message: `too many bytes wait for ${to}`
    })
    if (substitute.type === 'message.send') network.send(to, encodeMessage(substitute.message))
    else this.feed(substitute)
  }
}

/** An empty input, which makes the Raft groups send and write (`#endIteration`). */
const END_OF_ITERATION: Input = { type: 'batch', inputs: [] }

const UNSENT: ClientResponse = {
  ok: false,
  failure: { code: 'TIMEOUT', message: 'the client waits no longer. Nothing was done' }
}

const UPKEEP: ReadonlySet<Message['type']> = new Set(['ping', 'pong', 'compare', 'sums'])

/**
 * Whether an idle node gets such inputs too: timers, pings, and the comparisons of anti-entropy.
 */
function isUpkeep(input: Input): boolean {
  if (input.type === 'message.received') return UPKEEP.has(input.message.type)
  return input === END_OF_ITERATION || input.type === 'time.reached' || input.type === 'node.load'
}

/** Even the timers of an idle process are this late. */
const TIMER_NOISE_MS = 2

/**
 * A delay counts as lost time from this length on. Shorter ones are normal on a working node, and
 * the timeouts allow for them.
 */
const LOST_MS = 20

/** While a peer's answers are late, the node is told at most this often. */
const PROGRESS_MS = 200
/** The number of entries in `#progressAt`. */
const PEERS = 1_024

/** More RPCs than a node has pending at a time. */
const MAX_TRACKED_RPCS = 10_000

/**
 * How long inputs are held after a pause: a few iterations of the event loop, in which Node.js
 * notices closed connections.
 */
const HELD_MS = 20

async function runWhenResolved(
  runner: HandlerRunner,
  effect: RunEffect,
  resolved: Promise<Invocation | Failed>
): Promise<FinishedInput> {
  const found = await resolved
  return 'failure' in found
    ? { type: 'sandbox.finished', turn: effect.turn, outcome: found }
    : runner.run(effect, found)
}

/** Answers `placement.find`. */
function closest(
  network: Network,
  { key, isFull, exact }: Effect & { type: 'placement.find' }
): Input | Promise<Input> {
  const found = (list: NodeId[]): Input => ({ type: 'placement.found', key, list })
  const list = network.closest(key, REPLICAS, { isFull, exact })
  return list instanceof Promise ? list.then(found) : found(list)
}
