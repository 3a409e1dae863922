// A client's handle on a room, which `node.room` returns in the library and the test network, and
// `client.room` in the client. Each of these three supplies a RoomTransport. The handle keeps the
// list of peers, and joins again when its connection is lost. It runs in browsers, too.
import { type Failed, recoveryOf } from '../recovery.ts'
import { type AnyClass, type Remote, remote } from '../remote.ts'
import type { EventsOf, InfoOf, JoinArgumentsOf, LeaveReason, PresenceOf } from './room.ts'

export type { EventsOf }

/** Another connection of the room. */
export interface Peer<Presence = unknown, Info = unknown> {
  /** The id of the connection. */
  readonly id: string
  /** The value of `comet.caller.user` when the peer joined. */
  readonly user?: string
  /** What `onJoin` has returned for it. */
  readonly info?: Info
  /** The presence that the connection has set. Null if it has set none. */
  readonly presence: Presence
}

/** How the peers of a room have changed. */
export type PeerChanges = Readonly<{
  /** The ids of the peers that are new. */
  joined: readonly string[]
  /** The ids of the peers that have a new presence. */
  updated: readonly string[]
  /** The ids of the peers that are gone. */
  left: readonly string[]
}>

/**
 * `joining`: for the first time, or again after a lost connection. `left`: the room was left or has
 * refused the client, which may return.
 */
export type RoomStatus = 'joining' | 'joined' | 'left'

export type RoomError = Error & { readonly code: string }

export interface RoomOptions<T = AnyClass> {
  /** The first value of this client. Default: null. */
  readonly presence?: PresenceOf<T>
  /** For `onJoin`, after the connection. They are sent again with each join. Default: none. */
  readonly args?: JoinArgumentsOf<T>
  /**
   * After a refusal, the status is `left`, but the client tries again with backoff, and at once
   * after a sign-in. Default: false.
   */
  readonly keepTrying?: boolean
}

type Methods<T> = Omit<Remote<T>, 'onJoin' | 'onLeave'>

/** Each function that takes a listener returns a function that removes it. */
export interface RoomHandle<T = AnyClass> extends AsyncDisposable {
  /**
   * Resolves at the first join. Rejects if the class refuses it. It is replaced when the room
   * returns from `left`.
   */
  readonly ready: Promise<void>
  /** Whether this client is in the room. */
  readonly status: RoomStatus
  /**
   * Why the status is `left`, unless `leave` was called. While it is `joining`: why the last
   * attempt has failed, if it has.
   */
  readonly error: RoomError | undefined
  /** The id of the connection while the status is `joined`. Each join has another. */
  readonly id: string | undefined
  /** The other connections. The array is replaced when anything in it changes. */
  readonly peers: readonly Peer<PresenceOf<T>, InfoOf<T>>[]
  /** This client's own presence, as it was last set. */
  readonly presence: PresenceOf<T>
  /**
   * Replaces this client's value. The others may skip values, but get the last.
   * @throws VALUE_INVALID, VALUE_TOO_LARGE
   */
  setPresence(presence: PresenceOf<T>): void
  /**
   * The methods of the instance, called as this connection. A call waits while the status is
   * `joining`.
   */
  readonly call: {
    readonly [Name in keyof Methods<T>]: Methods<T>[Name] extends (
      ...args: infer Args
    ) => infer Result
      ? (...args: Args) => Result
      : never
  }
  /**
   * Calls a method without a response or a retry. The method may broadcast, but not write. Nothing
   * is sent unless the status is `joined`.
   */
  readonly emit: {
    readonly [Name in keyof Methods<T>]: Methods<T>[Name] extends (...args: infer Args) => unknown
      ? (...args: Args) => void
      : never
  }
  /** Listens for the events that the class broadcasts under this name. */
  on<Name extends keyof EventsOf<T> & string>(
    name: Name,
    listener: (value: EventsOf<T>[Name]) => void
  ): () => void
  /** Listens for changes to `peers`. */
  onPeers(listener: (peers: RoomHandle<T>['peers'], changes: PeerChanges) => void): () => void
  /** Events may have been lost. Read the state again: all that happens from now on arrives. */
  onMissed(listener: () => void): () => void
  /** The status or the error has changed. */
  onStatus(listener: (status: RoomStatus) => void): () => void
  /**
   * Tries to join now, also after a refusal or DISCONNECTED. Does nothing while the status is
   * `joined`, or after `leave`.
   */
  rejoin(): void
  /** Resolves when `onLeave` has run, or the connection is lost. */
  leave(): Promise<void>
}

/**
 * What a connection receives, in order. `joined` comes first, unless the join fails, and `left`
 * comes last. Lists of peers may include the connection itself.
 */
export type RoomUpdate =
  | {
      /** The connection has joined the room. */
      readonly type: 'joined'
      /** The id of this connection. */
      readonly id: string
      /** The connections that are in the room. */
      readonly peers: readonly Peer[]
    }
  | {
      /** The class has sent an event. */
      readonly type: 'event'
      /** The name of the event. */
      readonly name: string
      /** The value of the event. */
      readonly value: unknown
    }
  | {
      /** Peers have joined, left, or changed their presence. */
      readonly type: 'peers'
      /** A peer that is known already has only `id` and `presence`. */
      readonly changed: readonly Peer[]
      /** The ids of the peers that have left. */
      readonly gone: readonly string[]
      /** `changed` has all peers, with all their fields. */
      readonly isComplete?: true
    }
  | {
      /** Events may have been lost. */
      readonly type: 'missed'
    }
  /**
   * After `lost` and `expired`, joining again may succeed. After `refused`, the error says whether
   * it may. `deleted`: the instance was deleted.
   */
  | {
      /** The connection has ended. */
      readonly type: 'left'
      /** Why it has ended. */
      readonly reason: LeaveReason | 'refused' | 'deleted'
      /** The error that has ended it, if there is one. */
      readonly error?: RoomError | undefined
    }

/** One connection. */
export interface RoomLink {
  /** @throws if the value is invalid */
  setPresence(presence: unknown): void
  call(method: string, args: readonly unknown[]): Promise<unknown>
  emit(method: string, args: readonly unknown[]): void
  /** Leaves the room. An update `left` follows. */
  leave(): void
}

type Left = RoomUpdate & { readonly type: 'left' }

interface HandleOptions {
  readonly presence?: unknown
  readonly keepTrying?: boolean | undefined
}

export interface RoomTransport {
  /** The client and the library each have a class of their own. */
  readonly HalleyError: new (
    code: 'NOT_JOINED',
    message: string
  ) => RoomError
  /**
   * Begins a join. It must not call `onUpdate` before it has returned.
   * @param dropCalls rejects the calls that wait for the join, because the user who has made them
   *   is gone
   * @param waits if true, the link does not join. It is used after a refusal, and only reports
   *   `lost` when the class's `onJoin`, or an instance that `onJoin` has read, changes
   * @throws if the presence is invalid
   */
  join(
    presence: unknown,
    onUpdate: (update: RoomUpdate) => void,
    dropCalls: () => void,
    waits?: true
  ): RoomLink
  /** @throws if the value is no valid presence */
  check(presence: unknown): void
  /**
   * Waits before another join. Resolves with false if there is to be none.
   * @param failures joins that have failed in a row
   * @param signal aborts when the handle no longer waits
   */
  backOff(failures: number, left: Left, signal: AbortSignal): Promise<boolean>
  /** Whether a JWT that the application has yet to supply may cure this refusal. Default: false. */
  awaitsLogin?(error: RoomError): boolean
  /** `leave` was called. The promise resolves when the connection has ended. */
  leaving?(ended: Promise<void>): void
  /**
   * Wraps each promise that the user may await. The test network advances its simulated time until
   * the promise settles.
   */
  during?<Result>(promise: Promise<Result>): Promise<Result>
}

export function roomHandle<T>(transport: RoomTransport, options: HandleOptions): RoomHandle<T> {
  return new Handle(transport, options) as unknown as RoomHandle<T>
}

// biome-ignore lint/suspicious/noExplicitAny: each topic has its own arguments
type Listener = (...args: any[]) => void

const [PEERS, MISSED, STATUS] = [Symbol('peers'), Symbol('missed'), Symbol('status')]

class Handle {
  status: RoomStatus = 'joining'
  error: RoomError | undefined
  id: string | undefined
  presence: unknown
  readonly call = methods((method, args) => this.#during(this.#call(method, args)))
  readonly emit = methods((method, args) => {
    if (this.status === 'joined') this.#link?.emit(method, args)
  })
  readonly #transport: RoomTransport
  readonly #listeners = new Map<string | symbol, Set<Listener>>()
  readonly #peers = new Map<string, Peer>()
  /** The cached value of `peers`. Undefined after a change. */
  #list: readonly Peer[] | undefined
  readonly #keepsTrying: boolean
  #ready = readiness()
  /** Resolves when `leave` has taken effect. */
  readonly #ended = deferred()
  /**
   * The calls that wait for a join. Each function sends its call, or rejects it if given an error.
   */
  readonly #waiting: ((error?: RoomError) => void)[] = []
  /** The calls in flight. */
  readonly #calls = new Set<Promise<unknown>>()
  /** The current connection, or the attempt to join. Undefined between attempts. */
  #link: RoomLink | undefined
  /**
   * The ids of this handle's latest connections. They are not peers, although the room lists a
   * connection for a moment after it was lost.
   */
  #ownIds: readonly string[] = []
  /** The attempts to join that have failed in a row. */
  #failures = 0
  /** Aborts the pause before the next join. */
  #pause: AbortController | undefined
  /**
   * True once the handle has joined or was refused. The next join then notifies `onMissed`, because
   * what the application has read may be outdated by then.
   */
  #hasHistory = false
  #isLeaving = false

  constructor(transport: RoomTransport, { presence = null, keepTrying = false }: HandleOptions) {
    this.#transport = transport
    this.presence = presence
    this.#keepsTrying = keepTrying
    this.#join()
  }

  get ready(): Promise<void> {
    return this.#during(this.#ready.promise)
  }

  get peers(): readonly Peer[] {
    this.#list ??= [...this.#peers.values()]
    return this.#list
  }

  setPresence(presence: unknown): void {
    if (this.#link === undefined) this.#transport.check(presence)
    else this.#link.setPresence(presence)
    this.presence = presence
  }

  on(topic: string | symbol, listener: Listener): () => void {
    const listeners = this.#listeners.get(topic) ?? new Set()
    this.#listeners.set(topic, listeners.add(listener))
    return () => void listeners.delete(listener)
  }

  onPeers(listener: Listener): () => void {
    return this.on(PEERS, listener)
  }

  onMissed(listener: Listener): () => void {
    return this.on(MISSED, listener)
  }

  onStatus(listener: Listener): () => void {
    return this.on(STATUS, listener)
  }

  rejoin(): void {
    if (this.#isLeaving || this.status === 'joined') return
    if (this.#link === undefined) this.#join()
    if (this.status === 'left') this.#ready = readiness()
    this.#setStatus('joining', undefined)
  }

  leave(): Promise<void> {
    const leave = (): void => (this.#link === undefined ? this.#finish() : this.#link.leave())
    if (!this.#isLeaving) this.#transport.leaving?.(this.#ended.promise)
    this.#isLeaving = true
    this.#pause?.abort()
    // The connection stays open until the calls in flight have settled.
    if (this.#calls.size === 0 || this.#link === undefined) leave()
    else void Promise.allSettled(this.#calls).then(leave)
    return this.#during(this.#ended.promise)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.leave()
  }

  #during<Result>(promise: Promise<Result>): Promise<Result> {
    return this.#transport.during?.(promise) ?? promise
  }

  #call(method: string, args: readonly unknown[]): Promise<unknown> {
    if (this.status === 'joining' && !this.#isLeaving)
      return new Promise((resolve, reject) =>
        this.#waiting.push((error) => (error ? reject(error) : resolve(this.#call(method, args))))
      )
    if (this.#link === undefined || this.status === 'left' || this.#isLeaving)
      return Promise.reject(this.error ?? this.#notJoined())
    const call = this.#link.call(method, args).finally(() => this.#calls.delete(call))
    this.#calls.add(call)
    return call
  }

  #dropCalls(error: RoomError): void {
    for (const call of this.#waiting.splice(0)) call(error)
  }

  #notJoined(message = 'this client has left the room'): RoomError {
    return new this.#transport.HalleyError('NOT_JOINED', message)
  }

  #join(): void {
    this.#pause?.abort()
    this.#link = this.#transport.join(
      this.presence,
      (update) => this.#onUpdate(update),
      () => this.#dropCalls(this.#notJoined('the user who has made this call has signed out'))
    )
  }

  #onUpdate(update: RoomUpdate): void {
    switch (update.type) {
      case 'joined':
        return this.#onJoined(update)
      case 'event':
        return this.#notify(update.name, update.value)
      case 'peers':
        return this.#changePeers(update)
      case 'missed':
        return this.#notify(MISSED)
      case 'left':
        return void this.#onLeft(update)
    }
  }

  #onJoined({ id, peers }: RoomUpdate & { type: 'joined' }): void {
    const isAgain = this.#hasHistory
    if (this.status === 'left') this.#ready = readiness()
    this.#hasHistory = true
    this.id = id
    this.#ownIds = [...this.#ownIds.slice(-3), id]
    this.#failures = 0
    this.status = 'joined'
    this.error = undefined
    for (const call of this.#waiting.splice(0)) call()
    this.#changePeers({ changed: peers, gone: [], isComplete: true })
    this.#ready.resolve()
    this.#notify(STATUS, this.status)
    if (isAgain) this.#notify(MISSED)
  }

  /** The connection has ended. The handle joins again after a backoff, or stays out. */
  async #onLeft(update: Left): Promise<void> {
    const { reason, error = this.#notJoined() } = update
    this.#link = this.id = undefined
    if (this.#isLeaving) return this.#finish()
    const next = this.#afterEnd(reason, error)
    if (next === 'stay out') return this.#setStatus('left', error)

    // A listener may end the pause, by `leave` or `rejoin`.
    this.#pause = new AbortController()
    const { signal } = this.#pause
    const status = next === 'reconnect' && this.status !== 'left' ? 'joining' : 'left'
    // A lost connection is routine, so it shows no error.
    const isRoutine = isLost(reason) && (this.status === 'joined' || recoveryOf(error) === 'now')
    this.#setStatus(status, isRoutine ? this.error : error)

    let paused = this.#transport.backOff(this.#failures++, update, signal)
    if (hasReadOthers(error) && !signal.aborted) paused = this.#untilReadsChange(paused, signal)
    const mayJoin = await paused
    if (signal.aborted) return
    if (mayJoin) this.#join()
    else this.#setStatus('left', error)
  }

  /**
   * What follows the end of a connection. Both `reconnect` and `retry` join again, but the status
   * is `joining` during a reconnect, and `left` during a retry.
   */
  #afterEnd(reason: Left['reason'], error: RoomError): 'reconnect' | 'retry' | 'stay out' {
    if (isLost(reason)) return 'reconnect'
    // The recovery says what could cure the error. `never`: only the application. `login`: a valid
    // JWT. `consent`: the class or the operator, who has refused on purpose.
    const recovery = recoveryOf(error)
    if (reason !== 'refused' || recovery === 'never') return 'stay out'
    if (this.#transport.awaitsLogin?.(error)) return 'reconnect'
    if (this.#keepsTrying) return 'retry'
    // A refused first join is final, so that a program with a mistake fails.
    if (this.#ownIds.length === 0) return 'stay out'
    // A later refusal is final only if it was deliberate, and depends on no other instance.
    const isDeliberate = recovery === 'login' || recovery === 'consent'
    return isDeliberate && !hasReadOthers(error) ? 'stay out' : 'retry'
  }

  /**
   * Ends the backoff early when `onJoin`, or an instance that it has read, changes. If the gateway
   * cannot report that, the backoff runs out.
   */
  #untilReadsChange(paused: Promise<boolean>, signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      const onUpdate = (update: RoomUpdate) => {
        const { reason, error = this.#notJoined() } = update as Left
        if (reason === 'lost' && error.code === 'NOT_JOINED') resolve(true)
      }
      const link = this.#transport.join(null, onUpdate, () => {}, true)
      signal.addEventListener('abort', () => link.leave())
      void paused.then(resolve)
    })
  }

  #finish(): void {
    if (this.status !== 'left') this.#setStatus('left', undefined)
    this.#ended.resolve()
  }

  /** Sets the status and the error, and tells the listeners. */
  #setStatus(status: 'joining' | 'left', error: RoomError | undefined): void {
    // The message of an error may differ with each attempt, so only a new code counts as a change.
    if (status === this.status && error?.code === this.error?.code) return
    this.status = status
    this.error = error
    if (status === 'left') {
      this.#hasHistory = true
      this.#dropCalls(error ?? this.#notJoined())
      this.#ready.reject(error ?? this.#notJoined())
    }
    // The peers stay during a reconnect, so that they do not flicker.
    if (status === 'left' || error !== undefined)
      this.#changePeers({ changed: [], gone: [], isComplete: true })
    this.#notify(STATUS, this.status)
  }

  #changePeers({ changed, gone, isComplete }: Omit<RoomUpdate & { type: 'peers' }, 'type'>): void {
    const [joined, updated]: [string[], string[]] = [[], []]
    for (const peer of changed) {
      if (this.#ownIds.includes(peer.id)) continue
      const known = this.#peers.get(peer.id)
      this.#peers.set(peer.id, known === undefined ? peer : { ...known, ...peer })
      if (known === undefined) joined.push(peer.id)
      else updated.push(peer.id)
    }
    const listed = isComplete && new Set(changed.map(({ id }) => id))
    // A complete list replaces the peers, so those that it lacks have left.
    const absent = listed ? [...this.#peers.keys()].filter((id) => !listed.has(id)) : gone
    const left = absent.filter((id) => this.#peers.delete(id))
    if (joined.length + updated.length + left.length === 0) return
    this.#list = undefined
    if (this.#listeners.has(PEERS)) this.#notify(PEERS, this.peers, { joined, updated, left })
  }

  #notify(topic: string | symbol, ...args: unknown[]): void {
    for (const listener of [...(this.#listeners.get(topic) ?? [])]) {
      try {
        listener(...args)
      } catch (error) {
        // As with an EventTarget, the error is reported as uncaught, and the other listeners still
        // run.
        queueMicrotask(() => {
          throw error
        })
      }
    }
  }
}

function isLost(reason: Left['reason']): boolean {
  return reason === 'lost' || reason === 'expired'
}

/** Whether the `onJoin` that has refused has read other instances, which may change its answer. */
function hasReadOthers({ details }: Failed): boolean {
  return details?.reads !== undefined
}

function methods(call: (method: string, args: readonly unknown[]) => unknown): unknown {
  const watch = (): never => {
    throw new TypeError('a method is watched through object(), not through its room')
  }
  return remote({ call: call as RoomLink['call'], watch })
}

/** The promise for `ready`. Its rejection does not count as unhandled. */
function readiness() {
  const ready = deferred()
  ready.promise.catch(() => 'the user may follow the status instead')
  return ready
}

/** `Promise.withResolvers`, which older browsers lack. */
function deferred() {
  let resolve!: () => void
  let reject!: (error: unknown) => void
  const promise = new Promise<void>((...settle) => {
    ;[resolve, reject] = settle
  })
  return { promise, resolve, reject }
}
