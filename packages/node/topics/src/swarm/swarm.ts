// One topic that this node has joined: the `Swarm` that `topics.join` returns (api.ts). It
// announces the node, searches for peers, dials and accepts them, and hands their sockets to the
// program.
//
//   peers.ts     decides whom to dial, admit and drop
//   dialler.ts   opens a channel, and exchanges the greetings that begin a socket
//   routes.ts    chooses between libp2p and the paths through Mainline
//   moves.ts     moves a socket to a better channel
//
// Peers come from up to three sources: the topic's objects in the network, the LAN, and Mainline.
import { EventEmitter, setMaxListeners } from 'node:events'
import { HalleyError } from '@halley/local-client'
import type { Channel, Channels, Lan } from '@halley/network'
import { isOverload } from '../queue.ts'
import type { NodeTopics, TopicPeer } from '../topics.ts'
import type { Swarm, SwarmEvents, SwarmPeer } from './api.ts'
import { Dialler } from './dialler.ts'
import { dialFurther, FURTHER_SOCKETS, type REFUSALS } from './further.ts'
import type { Greeting, Secret } from './greeting.ts'
import { socketError } from './like-tcp.ts'
import { Moves } from './moves.ts'
import { Peers, type Policy } from './peers.ts'
import { type Meet, Routes } from './routes.ts'
import { Socket, UNREAD_BYTES } from './socket.ts'
import type { After, Wire } from './wire.ts'

export interface SwarmParts {
  readonly self: string
  readonly topics: Pick<NodeTopics, 'announce' | 'withdraw' | 'find'>
  /**
   * The nodes on the LAN, a second source of peers. The swarm dials them all, because only a
   * greeting shows which have joined the topic.
   */
  readonly lan?: Pick<Lan, 'peers' | 'onPeer'>
  /** Begins to meet a topic's peers through Mainline, the third source. */
  readonly meet?: Meet
  /** Whether the node was given other nodes that store topics, or has met some. Default: yes. */
  readonly hasNetwork?: () => boolean
  readonly channels: Channels
  /** A monotonic clock. */
  readonly now: () => number
  readonly after: After
  readonly random: () => number
  /** Reports a failure for which the program has no listener. */
  readonly warn: (error: Error) => void
  /**
   * Is given each promise that the program may wait for. The test network lets time pass meanwhile.
   */
  readonly awaited?: (work: Promise<unknown>) => void
}

export interface Settings extends Policy {
  readonly secret: Secret
  readonly refuse: (id: string) => boolean
  /** Gets the channels that peers from Mainline open. */
  readonly onChannel: (channel: Channel) => void
  readonly onLeave: () => void
  /** How many topics the node has joined. */
  readonly joined: () => number
}

/** The first socket to a peer, with that peer's greeting. */
interface Link {
  readonly socket: Socket
  readonly greeting: Greeting
}

/** A search asks for at least this many peers, even if `maxPeers` is smaller. */
const SEARCH_LIMIT = 100
/** The routine searches of all of a node's topics are at least this far apart, on average. */
const SEARCH_SPACING_MS = 30
/** `ready` waits for this many searches that fail with BUSY, which take up to two minutes. */
const BUSY_SEARCHES = 8

export class JoinedSwarm extends EventEmitter<SwarmEvents> implements Swarm {
  readonly #parts: SwarmParts
  readonly #settings: Settings
  readonly #peers: Peers
  readonly #routes: Routes
  readonly #dialler: Dialler
  readonly #moves: Moves
  /** Numbers this node's greetings (`Greeting.count`). */
  #count = 0
  readonly #links = new Map<string, Link>()
  readonly #dials = new Map<string, AbortController>()
  /** The sockets whose channels are not closed yet. */
  readonly #unreleased = new Set<Socket>()
  /** The new sockets that wait for a listener of `peer`, by the peer's id. */
  readonly #unheard = new Map<string, [Socket, SwarmPeer]>()

  readonly #leaving = new AbortController()
  #left: Promise<void> | undefined
  readonly #timers = new Map<'announce' | 'search' | 'dial', () => void>()
  #searches = 0
  #isAnnounced: boolean
  /**
   * Whether a search has ended that began after the announcement. If two peers join at once, such a
   * search lets at least one of them find the other.
   */
  #hasSearched: boolean
  #networkFailure: Error | undefined
  readonly #ready = Promise.withResolvers<void>()

  constructor(parts: SwarmParts, settings: Settings) {
    super()
    this.#parts = parts
    this.#settings = settings
    this.#peers = new Peers(settings, parts.random)
    const { self, secret, accept: accepts, onChannel } = settings
    const { channels, meet, after } = parts
    const routes = new Routes(channels, meet, {
      ...secret.mainline,
      accepts,
      onChannel,
      onChange: () => this.update(),
      // A missing direct path is no cause for a warning if the node has a network, which has
      // relays.
      onWarning: (error) =>
        (Object(error).code === 'NO_DIRECT_PATH' && this.#hasNetwork) || this.#warn(error)
    })
    const dialler = new Dialler({
      self,
      secret,
      routes,
      after,
      session: parts.random(),
      isOnRing: this.#peers.isOnRing
    })
    const addressesOf = (id: string) => this.#peers.addressesOf(id)
    this.#moves = new Moves({
      dialler,
      routes,
      after,
      addressesOf,
      onSilent: () => this.#searchSoon()
    })
    this.#routes = routes
    this.#dialler = dialler
    setMaxListeners(0, this.#leaving.signal)
    this.#isAnnounced = !settings.accept
    this.#hasSearched = !settings.dial
    // The program need not call `ready`, because its error is also a warning. So a rejection must
    // not be unhandled.
    parts.awaited?.(this.#ready.promise)
    this.#ready.promise.catch(() => {})
    ;(this as EventEmitter).on('newListener', () => queueMicrotask(() => this.#emitSockets()))
    if (settings.accept) void this.#announce(0)
    void this.#search()
    if (parts.lan) this.update()
  }

  get peers(): Map<string, Socket> {
    return new Map([...this.#links].map(([id, { socket }]) => [id, socket]))
  }

  ready(): Promise<void> {
    return this.#ready.promise
  }

  leave(): Promise<void> {
    return this.end('leave')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.leave()
  }

  /**
   * Leaves the topic.
   * @param how with `leave`, the announcement is withdrawn. With `stop`, the node does that itself.
   *   With `crash`, the sockets are cut without delivering what was written
   */
  end(how: 'leave' | 'stop' | 'crash'): Promise<void> {
    if (how === 'crash') for (const socket of this.#unreleased) socket.cut('this node has crashed')
    this.#left ??= this.#end(how === 'leave')
    this.#parts.awaited?.(this.#left)
    return this.#left
  }

  async #end(withdraws: boolean): Promise<void> {
    const { secret, accept, onLeave } = this.#settings
    this.#leaving.abort()
    this.#ready.resolve()
    for (const cancel of this.#timers.values()) cancel()
    for (const dial of this.#dials.values()) dial.abort()
    this.#dials.clear()
    onLeave()
    this.#moves.stop()
    for (const socket of this.#moves.sockets) socket.leave()
    const withdrawing = withdraws && accept ? this.#parts.topics.withdraw(secret.topic) : undefined
    const withdrawn = withdrawing?.catch((error) => this.#hasNetwork && this.#warn(error))
    // A network that has never answered must not hold up a swarm that has other sources.
    const isAwaited = this.#isAnnounced || (this.#parts.lan ?? this.#parts.meet) === undefined
    const released = Promise.all([...this.#unreleased].map(({ released }) => released))
    await Promise.all([isAwaited && withdrawn, released.then(() => this.#routes.close())])
  }

  get #hasLeft(): boolean {
    return this.#leaving.signal.aborted
  }

  get #hasNetwork(): boolean {
    return this.#parts.hasNetwork?.() !== false
  }

  // ── finding peers ──

  async #announce(retries: number): Promise<void> {
    try {
      await this.#parts.topics.announce(this.#settings.secret.topic, {
        signal: this.#leaving.signal
      })
    } catch (error) {
      this.#failed(error as Error)
      return this.#schedule('announce', this.#peers.pauseMs(retries), () =>
        this.#announce(retries + 1)
      )
    }
    this.#isAnnounced = true
    void this.#search()
    this.update()
  }

  async #search(): Promise<void> {
    const { secret, dial, maxPeers } = this.#settings
    if (!dial || this.#hasLeft) return
    const wasAnnounced = this.#isAnnounced
    const options = { limit: Math.max(SEARCH_LIMIT, maxPeers), signal: this.#leaving.signal }
    let failure: Error | undefined
    const note = (error: Error): void => {
      failure = error
    }
    const found = await this.#parts.topics.find(secret.topic, options, note).catch(note)
    this.#peers.found('topic', found ?? [], failure === undefined, this.#parts.now())
    // The first searches may fail with BUSY because of the node's other topics. `ready` then keeps
    // waiting, as it does for the announcement.
    const isPostponed = isBusy(failure) && !this.#hasSearched && this.#searches < BUSY_SEARCHES
    if (failure !== undefined && !isPostponed) this.#failed(failure)
    this.#hasSearched ||= wasAnnounced && !isPostponed
    this.#searchLater(isOverload(failure), SEARCH_SPACING_MS * this.#settings.joined())
    this.update()
  }

  /** A peer that has gone may come back at other addresses, or with another id. */
  #searchSoon(): void {
    this.#searches = 0
    this.#searchLater(false, 0)
  }

  #searchLater(isPatient: boolean, minMs: number): void {
    const pauseMs = this.#peers.searchPauseMs(this.#searches++, isPatient)
    this.#schedule('search', Math.max(minMs, pauseMs), () => this.#search())
  }

  #schedule(timer: 'announce' | 'search' | 'dial', ms: number, then: () => unknown): void {
    this.#timers.get(timer)?.()
    if (!this.#hasLeft && Number.isFinite(ms)) this.#timers.set(timer, this.#parts.after(ms, then))
  }

  #failed(error: Error): void {
    if (this.#hasLeft) return
    if (this.#hasNetwork) this.#warn(error)
    this.#networkFailure = error
    this.#settleReady()
  }

  /**
   * Resolves or rejects `ready`, if it is time. One source that has been searched is enough. The
   * LAN's search never ends, so the LAN counts when it has brought a socket, or when the other
   * sources have failed.
   */
  #settleReady(): void {
    const { lan } = this.#parts
    const { mainline } = this.#routes
    // The topic's objects count as a source, unless the node has Mainline and no network.
    const asksNetwork = mainline === undefined || this.#hasNetwork
    const hasSearched =
      mainline === 'searched' || (asksNetwork && this.#isAnnounced && this.#hasSearched)
    // No failure counts while Mainline is still searching. A failure rejects `ready` only if no
    // source has been searched, and the LAN cannot bring peers either.
    const mainlineFailure = mainline instanceof Error ? mainline : undefined
    const failure =
      mainline === 'searching' ? undefined : asksNetwork ? this.#networkFailure : mainlineFailure
    if (!hasSearched && failure !== undefined && lan === undefined)
      return this.#ready.reject(failure)
    const hasMet = this.#links.size > 0 && (lan ?? mainline) !== undefined
    // `ready` resolves on the next tick, so that the events of the new sockets come first.
    if ((hasSearched || hasMet || failure !== undefined) && !this.#peers.isTrying)
      process.nextTick(this.#ready.resolve)
  }

  #warn(error: Error): void {
    // A listener that throws must not interrupt the swarm's work.
    queueMicrotask(() => this.emit('warning', error) || this.#parts.warn(error))
  }

  // ── dialling ──

  /** Starts the dials and moves that are due. */
  update(): void {
    if (this.#hasLeft) return
    const now = this.#parts.now()
    const { lan, meet } = this.#parts
    if (lan && this.#settings.dial) this.#peers.found('lan', lan.peers(), true, now)
    if (meet && this.#settings.dial)
      this.#peers.found('mainline', this.#routes.mainlinePeers(), true, now)
    for (const peer of this.#peers.startDials(now)) void this.#dial(peer)
    this.#moves.update()
    this.#schedule('dial', this.#peers.nextDialAt(now) - now, () => this.update())
    this.#settleReady()
  }

  async #dial({ id, multiaddrs }: Pick<TopicPeer, 'id' | 'multiaddrs'>): Promise<void> {
    const dial = new AbortController()
    const isCurrent = (): boolean => this.#dials.get(id) === dial
    this.#dials.set(id, dial)
    const isRefused = this.#refuses(id)
    const wire = await (isRefused ? undefined : this.#dialler.connect(id, multiaddrs, dial))
    // The peer's own dial has won, or the node has left.
    if (!isCurrent()) return wire?.abort()
    if (wire === undefined) this.#peers.ended(id, this.#parts.now(), isRefused)
    else if (!this.#peers.startGreeting(id)) wire.abort()
    else {
      const count = ++this.#count
      const answer = await this.#dialler.greet(wire, { count }, dial.signal)
      if (!isCurrent()) return wire.abort()
      if (answer === undefined) this.#peers.ended(id, this.#parts.now(), false)
      else this.#open(wire, answer, count)
    }
    this.#dials.delete(id)
    this.update()
  }

  async open(id: string): Promise<Socket> {
    const link = this.#links.get(id)
    if (link === undefined || this.#hasLeft)
      throw socketError('ENOTCONN', 'swarm.open takes the id of a peer that is in swarm.peers now')
    if (link.greeting.version === undefined)
      throw socketError('ECONNREFUSED', 'the peer runs a release of Halley without further sockets')
    const [count, dial] = [++this.#count, new AbortController()]
    this.#dials.set(`${id} ${count}`, dial)
    const dialled = dialFurther(
      this.#dialler,
      { id, multiaddrs: this.#peers.addressesOf(id) },
      count,
      dial
    )
    this.#parts.awaited?.(dialled)
    const [wire, answer] = await dialled.finally(() => this.#dials.delete(`${id} ${count}`))
    const socket = this.#socketOn(wire, answer, count, () => {})
    if (this.#hasLeft) socket.cut('this node has left the topic')
    return socket
  }

  #refuses(id: string): boolean {
    try {
      const answer: unknown = this.#settings.refuse(id)
      if (answer instanceof Promise)
        throw new TypeError('refuse has to answer at once, not with a promise')
      return Boolean(answer)
    } catch (error) {
      this.#warn(error as Error)
      return true
    }
  }

  // ── accepting ──

  /** Takes a channel whose greeting names this topic. */
  accept(wire: Wire, greeting: Greeting): void {
    const { self, secret } = this.#settings
    const id = wire.channel.peer
    if (!secret.isProved(greeting, 'dialler', id, self)) return wire.abort()
    wire.maxUnreadBytes = UNREAD_BYTES
    if (greeting.moves !== undefined) return this.#moves.accept(wire, greeting)
    if (greeting.isFurther) return this.#acceptFurther(wire, greeting)
    const link = this.#links.get(id)
    // A peer dials only if it has no socket to this node. So its greeting replaces an existing
    // socket, unless the greeting was sent before that socket opened.
    const isStale =
      link?.greeting.session === greeting.session && greeting.count <= link.greeting.count
    if (isStale || this.#refuses(id) || !this.#peers.admits(id, greeting.isOnRing))
      return wire.abort()
    this.#dials.get(id)?.abort()
    this.#dials.delete(id)
    link?.socket.cut('the peer has restarted, or has lost this socket')
    this.#dialler.answer(wire, this.#count)
    this.#open(wire, greeting, undefined)
    this.update()
  }

  #acceptFurther(wire: Wire, greeting: Greeting): void {
    const id = wire.channel.peer
    const refuse = (why: keyof typeof REFUSALS): void => this.#dialler.refuse(wire, why)
    // A peer that this node is dialling counts too, because its answer may still be in flight.
    if (!(this.#links.has(id) || this.#dials.has(id)) || this.#refuses(id))
      return refuse('stranger')
    if (this.listenerCount('socket') === 0) return refuse('deaf')
    // The count includes the first socket.
    if (this.#moves.countWith(id) > FURTHER_SOCKETS) return refuse('full')
    this.#dialler.answer(wire, this.#count)
    const socket = this.#socketOn(wire, greeting, undefined, () => {})
    // On the next tick, the event follows that of the first socket, and a listener that throws
    // interrupts nothing.
    process.nextTick(() => this.emit('socket', socket, { id, isInitiator: false }))
  }

  // ── sockets ──

  #socketOn(
    wire: Wire,
    greeting: Greeting,
    dialled: number | undefined,
    onOver: (isOnPurpose: boolean) => void
  ): Socket {
    const { after, now } = this.#parts
    const socket: Socket = new Socket(wire, {
      after,
      now,
      leaving: this.#leaving.signal,
      onOver: (isOnPurpose) => {
        this.#moves.remove(socket)
        onOver(isOnPurpose)
      }
    })
    this.#moves.add(socket, wire.channel.peer, greeting, dialled)
    this.#unreleased.add(socket)
    void socket.released.then(() => this.#unreleased.delete(socket))
    return socket
  }

  /**
   * Opens the first socket to a peer. If that is one too many, it drops the least recently used
   * socket that it may.
   * @param dialled the count of this node's greeting; undefined if the peer has dialled
   */
  #open(wire: Wire, greeting: Greeting, dialled: number | undefined): void {
    const { now } = this.#parts
    const id = wire.channel.peer
    const socket: Socket = this.#socketOn(wire, greeting, dialled, (isOnPurpose) =>
      this.#onOver(id, socket, isOnPurpose)
    )
    this.#links.set(id, { socket, greeting })
    const spare = this.#peers
      .opened(id, greeting.isOnRing, now())
      .map((one) => this.#links.get(one) as Link)
    spare.sort((a, b) => a.socket.usedAt - b.socket.usedAt)[0]?.socket.evict()
    // The socket is emitted on the next tick, so that the `close` of a socket that it replaces
    // comes first.
    process.nextTick(() => {
      this.#unheard.set(id, [socket, { id, isInitiator: dialled !== undefined }])
      socket.once('close', () => this.#unheard.get(id)?.[0] === socket && this.#unheard.delete(id))
      this.#emitSockets()
    })
  }

  #emitSockets(): void {
    for (const [id, [socket, peer]] of this.#unheard) {
      if (this.listenerCount('peer') === 0) return
      this.#unheard.delete(id)
      if (!socket.destroyed) this.emit('peer', socket, peer)
    }
  }

  #onOver(id: string, { bytesRead, bytesWritten }: Socket, isOnPurpose: boolean): void {
    this.#links.delete(id)
    // A socket that has carried data both ways has worked, however short it was.
    if (bytesRead > 0 && bytesWritten > 0) this.#peers.resetBackoff(id)
    this.#peers.ended(id, this.#parts.now(), isOnPurpose)
    if (!isOnPurpose || this.#links.size === 0) this.#searchSoon()
    queueMicrotask(() => this.update())
  }
}

function isBusy(error: Error | undefined): boolean {
  return error instanceof HalleyError && error.code === 'BUSY'
}
