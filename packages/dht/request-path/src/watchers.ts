// Watches: clients of this node that wait for objects to change. Each asks for the next state of an
// object, and gets it when there is one that it has not seen. A watcher is `resting` if it is up to
// date, and `behind` if it needs a get. A client's first request has no cursor, and its later ones
// do:
//
//   the first state ──► behind ──get──► answered
//   a later one ──► resting ──news──► behind ──get──► something new: answered
//                     ▲                          └──► nothing new ──┐
//                     └─────────────────────────────────────────────┘
//
// - One get answers all watchers of an object if no handler ran for it. Otherwise each view has its
//   own get, because onGet may answer each one differently. Watchers have the same view if a
//   handler cannot tell them apart.
// - No get for a watcher changes anything, not even the first. A change would trigger the watch
//   again, and a client begins its watch anew whenever it reconnects.
// - A slow client asks for the next state later, and skips the states in between. So nothing is
//   buffered for it here.
// - Network failures are retried. A client is notified of a lasting failure, and gets the state
//   when it is available again.
//
// A round checks the resting watchers of one object. A rider is a watcher that is answered by the
// get of another one with the same view.

import { type Cancel, Counts, type Deadline, Deadlines, type Millis } from '@halley/basics'
import {
  type Caller,
  type ClientResponse,
  type Failure,
  type GetRequest,
  isConflict,
  isTemporary,
  type Key,
  Quota,
  readsOf,
  type Source,
  sameDot,
  sourceOf,
  UNSTORED
} from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import { isRead } from '@halley/objects'
import type { Replication, SeenVersions } from '@halley/replication'
import { WATCHER_COUNTS } from './counts.ts'
import type { Parts } from './parts.ts'
import type { Origin } from './request/origin.ts'

/** A state that a client was given. The client passes it back when it asks for the next one. */
export interface WatchCursor extends SeenVersions {
  readonly response: ClientResponse
  /** The watch was refused, because there are too many. */
  readonly isRefused?: true
}

export function refusedWatch(failure: Failure): WatchCursor {
  return { context: {}, response: { ok: false, failure }, isRefused: true }
}

export interface WatchersInit extends Pick<Parts, 'coordinates' | 'now'> {
  /** The tracker of watched keys for this key's space: always-writable or ordered. */
  readonly trackerOf: (
    key: Key
  ) => Pick<
    ReturnType<Replication['watchedKeys']>,
    'follow' | 'unfollow' | 'changeSince' | 'knownOf'
  >
  readonly origin: Pick<Origin, 'start'>
  /** Gives a client the next state. */
  readonly answer: (client: number, seen: WatchCursor) => void
}

interface Watcher {
  readonly client: number
  readonly request: GetRequest
  readonly caller: Caller
  /** Who is charged for it. */
  readonly source: Source
  /**
   * The watcher's place in the sequence of watches and gets. Earlier gets cannot answer it: the
   * client may have written since they began.
   */
  readonly since: number
  /** The last state that the watcher has seen. Undefined before its first. */
  seen: WatchCursor | undefined
  isGone: boolean
  /** Other watchers with the same view, which its next get answers too. */
  readonly riders: Watcher[]
}

/** An object with watchers. */
interface Watched {
  /** Who is charged for the key: the first to watch it. */
  readonly source: Source
  readonly key: Key
  /** Watchers that are up to date. */
  readonly resting: Set<Watcher>
  /** Watchers that need a get. */
  readonly behind: Set<Watcher>
  /** Gets in flight. */
  gets: number
  /** Whether a handler ran for the last answer. */
  isActive: boolean
  /** Since when its gets fail because of the network. */
  failingSince: Millis | undefined
  /**
   * The time of the last round (a check of the resting watchers), and how many rounds in a row
   * found nothing new.
   */
  roundAt: Millis
  emptyRounds: number
  /** The time of the next round, or infinity if none is scheduled. */
  nextRound: Millis
  cancelRound: Cancel
}

interface Get {
  readonly watched: Watched
  readonly watcher: Watcher
  /** The get's place in the sequence of watches and gets, to be compared with `Watcher.since`. */
  readonly order: number
  /** What the homes had reported when the get began. */
  readonly known: SeenVersions
}

/** Maximum number of watchers. */
const WATCHERS = 50_000

/** Maximum number of watched keys. One address may take 80 %, which is well over 10,000. */
const KEYS = 15_000

/** Maximum number of concurrent gets for watchers, so that other requests are still served. */
const MAX_CONCURRENT_GETS = 32
/**
 * Maximum number of concurrent gets for one object. If its handler has to run at the coordinator,
 * the coordinator gets this many from each node.
 */
const MAX_GETS_PER_OBJECT = 12

/**
 * How long to wait after the first notice of a write. By then the write is acknowledged, and a
 * quorum finds it.
 */
const SETTLE_MS = 20

/**
 * The watchers of an object get at most one state in this time. It doubles after each round that
 * finds nothing new, up to MAX_INTERVAL_MS.
 */
const MIN_INTERVAL_MS = 50
const MAX_INTERVAL_MS = 5_000

/**
 * A key stays subscribed for this long after its last watcher was answered. Most clients ask for
 * the next state at once.
 */
const LINGER_MS = 10_000

/** A client is notified of a network failure that lasts for longer than this. */
const FAILING_MS = 5_000

/**
 * The ids of gets for watchers count up from here. That keeps them apart from those of clients,
 * which are positive, and those of handlers' calls, which count down from -1.
 */
const FIRST_ID = -(2 ** 52)

export class Watchers {
  readonly counts = new Counts(WATCHER_COUNTS)
  readonly #init: WatchersInit
  readonly #byClient = new Map<number, Watcher>()
  readonly #watcherQuota = new Quota(WATCHERS)
  readonly #keyQuota = new Quota(KEYS)
  readonly #keys = new Map<Key, Watched>()
  /** Objects with watchers that need a get, in round-robin order. */
  readonly #queue = new Set<Watched>()
  readonly #gets = new Map<number, Get>()
  readonly #rounds = new Deadlines<Watched>()
  #sequence = 0

  constructor(init: WatchersInit) {
    this.#init = init
  }

  /**
   * A client waits for the next state of an object.
   *
   * @param seen the state that it has seen. Default: none, so that it gets the current one
   */
  watch(client: number, request: GetRequest, caller: Caller, seen: WatchCursor | undefined): void {
    const known = this.#keys.get(request.key)
    const source = sourceOf(caller.address)
    // Only a new watch is refused. A client that continues one has seen a state already.
    const isFull =
      !this.#watcherQuota.admits(source) || (known === undefined && !this.#keyQuota.admits(source))
    if (isFull && seen === undefined) {
      this.counts.add('busyWatchers')
      return this.#init.answer(client, refusedWatch(tooManyWatches()))
    }
    const watched = known ?? this.#follow(request.key, source)
    const watcher: Watcher = {
      client,
      request,
      // A watch of a read by another instance is charged to the client's address, but the method
      // must see only the reading instance.
      caller: isRead(request) ? withoutAddress(caller) : caller,
      source,
      since: this.#sequence++,
      seen,
      isGone: false,
      riders: []
    }
    this.#byClient.set(client, watcher)
    this.#watcherQuota.add(source, 1)
    if (seen !== undefined) return this.#rest(watched, watcher)
    watched.behind.add(watcher)
    this.#advance(watched)
  }

  /** The client has stopped waiting. */
  gone(client: number): void {
    const watcher = this.#byClient.get(client)
    if (watcher === undefined) return
    watcher.isGone = true
    this.#remove(watcher)
    const watched = this.#keys.get(watcher.request.key)
    watched?.resting.delete(watcher)
    // A watcher with riders stays behind, because its get is also theirs.
    if (watcher.riders.length === 0) watched?.behind.delete(watcher)
    if (watched !== undefined) this.#lingerIfIdle(watched)
  }

  /** A home has reported a change of a watched key. */
  onChange(key: Key): void {
    const watched = this.#keys.get(key)
    if (watched === undefined) return
    watched.emptyRounds = 0
    let lastChecked: WatchCursor | undefined
    for (const { seen } of watched.resting) {
      // Most watchers of an object have seen the same state.
      if (seen !== lastChecked) this.#schedule(watched, seen)
      lastChecked = seen
    }
  }

  /** A response to a get. Returns false if it was not for a watcher. */
  answered(id: number, response: ClientResponse): boolean {
    const get = this.#gets.get(id)
    if (get === undefined) return false
    this.#gets.delete(id)
    this.#distribute(get, response)
    return true
  }

  /** Gives the response to the watcher whose get it was, and to all others for whom it is valid. */
  #distribute(get: Get, response: ClientResponse): void {
    const { watched, watcher, known } = get
    const isOutage = isFailing(response)
    watched.gets--
    watched.failingSince = isOutage ? (watched.failingSince ?? this.#init.now()) : undefined
    if (!isOutage) watched.isActive = !ranNoHandler(response)
    // A failure names no versions, so it stands for those that the homes had reported when the get
    // began.
    const seen: WatchCursor = response.ok
      ? { response, context: response.context, versions: storedVersions(response) }
      : { response, ...known }
    const isUpToDate = !isOutage && this.#changeSince(watched, seen) === 'none'
    watched.emptyRounds = isUpToDate ? 0 : watched.emptyRounds + 1
    for (const one of [watcher, ...othersServedBy(get, response)]) {
      watched.behind.delete(one)
      for (const each of [one, ...one.riders.splice(0)])
        if (!each.isGone) this.#serve(watched, each, seen)
    }
    this.#lingerIfIdle(watched)
    this.#advance(watched)
  }

  deadline(): Deadline | undefined {
    return this.#rounds.next()
  }

  tick(now: Millis): void {
    for (const watched of this.#rounds.due(now)) this.#runRound(watched)
  }

  /** Clients that wait for a change. */
  get size(): number {
    return this.#byClient.size
  }

  #remove({ client, source }: Watcher): void {
    if (this.#byClient.delete(client)) this.#watcherQuota.add(source, -1)
  }

  #follow(key: Key, source: Source): Watched {
    this.#keyQuota.add(source, 1)
    const watched: Watched = {
      source,
      key,
      resting: new Set(),
      behind: new Set(),
      gets: 0,
      isActive: false,
      failingSince: undefined,
      roundAt: Number.NEGATIVE_INFINITY,
      emptyRounds: 0,
      nextRound: Number.POSITIVE_INFINITY,
      cancelRound: () => {}
    }
    this.#keys.set(key, watched)
    this.#init.trackerOf(key).follow(key)
    return watched
  }

  /**
   * Answers the watcher if the state is new to it, and otherwise lets it rest. A network failure
   * counts as a state only once it has lasted for FAILING_MS.
   */
  #serve(watched: Watched, watcher: Watcher, seen: WatchCursor): void {
    const { failingSince } = watched
    const isReported = failingSince === undefined || this.#init.now() - failingSince >= FAILING_MS
    const isUnchanged = watcher.seen !== undefined && isSame(watcher.seen.response, seen.response)
    if (isReported && !isUnchanged) {
      this.#remove(watcher)
      this.counts.add('changesShown')
      return this.#init.answer(watcher.client, seen)
    }
    if (failingSince === undefined) watcher.seen = seen
    this.#rest(watched, watcher)
  }

  #rest(watched: Watched, watcher: Watcher): void {
    watched.resting.add(watcher)
    this.#schedule(watched, watcher.seen)
  }

  // ── rounds: checking the resting watchers ──

  /** Schedules a round if there is something newer than `seen`. */
  #schedule(watched: Watched, seen: WatchCursor | undefined): void {
    const change = this.#changeSince(watched, seen)
    if (change === 'none') return
    const pace = backoffMs(Math.min(watched.emptyRounds, 10), MIN_INTERVAL_MS, MAX_INTERVAL_MS)
    const settled = this.#init.now() + (change === 'settled' ? 0 : SETTLE_MS)
    this.#scheduleRoundBy(watched, Math.max(settled, watched.roundAt + pace))
  }

  /**
   * Whether there is something newer than `seen`. `unsettled`: a write is in progress, and a quorum
   * may not find it yet.
   */
  #changeSince({ key }: Watched, seen: WatchCursor | undefined): 'none' | 'unsettled' | 'settled' {
    if (seen === undefined || isFailing(seen.response)) return 'settled'
    return this.#init.trackerOf(key).changeSince(key, seen)
  }

  #scheduleRoundBy(watched: Watched, at: Millis): void {
    if (watched.nextRound <= at) return
    watched.cancelRound()
    watched.nextRound = at
    watched.cancelRound = this.#rounds.set(at, 'watchers are looked through', watched)
  }

  /** Moves the resting watchers that have missed a change to `behind`, and starts their gets. */
  #runRound(watched: Watched): void {
    watched.nextRound = Number.POSITIVE_INFINITY
    watched.roundAt = this.#init.now()
    let lastChecked: WatchCursor | undefined
    let isBehind = false
    // The first watcher of each view makes the get, and the others ride along.
    const views = new Map<string, Watcher>()
    for (const watcher of watched.resting) {
      // Consecutive watchers with the same cursor share one check.
      if (watcher.seen === undefined || watcher.seen !== lastChecked)
        isBehind = this.#changeSince(watched, watcher.seen) !== 'none'
      lastChecked = watcher.seen
      if (!isBehind) continue
      watched.resting.delete(watcher)
      const view = watched.isActive ? viewOf(watcher) : undefined
      const first = view === undefined ? undefined : views.get(view)
      if (first !== undefined) first.riders.push(watcher)
      else watched.behind.add(watcher)
      if (view !== undefined) views.set(view, first ?? watcher)
    }
    if (isIdle(watched)) this.#forget(watched)
    else this.#advance(watched)
  }

  #lingerIfIdle(watched: Watched): void {
    if (isIdle(watched)) this.#scheduleRoundBy(watched, this.#init.now() + LINGER_MS)
  }

  #forget(watched: Watched): void {
    if (this.#keys.delete(watched.key)) this.#keyQuota.add(watched.source, -1)
    this.#init.trackerOf(watched.key).unfollow(watched.key)
  }

  // ── gets ──

  /** Starts the gets that watchers need, round-robin over the objects. */
  #advance(ready: Watched): void {
    this.#queue.add(ready)
    for (const watched of this.#queue) {
      if (this.#gets.size >= MAX_CONCURRENT_GETS) return
      this.#queue.delete(watched)
      const [watcher] = watched.behind
      // Without handlers, one get answers all watchers.
      if (watcher === undefined || watched.gets >= (watched.isActive ? MAX_GETS_PER_OBJECT : 1))
        continue
      watched.behind.delete(watcher)
      // The object goes to the back of the queue.
      this.#queue.add(watched)
      this.#get(watched, watcher)
    }
  }

  #get(watched: Watched, watcher: Watcher): void {
    const { trackerOf, origin, coordinates } = this.#init
    const id = FIRST_ID + this.#sequence
    const known = trackerOf(watched.key).knownOf(watched.key)
    this.#gets.set(id, { watched, watcher, order: this.#sequence++, known })
    watched.gets++
    this.counts.add('watcherGets')
    const own = coordinates()
    const caller = own === undefined ? watcher.caller : { ...watcher.caller, coordinates: own }
    origin.start(id, { ...watcher.request, watching: true }, caller)
  }
}

function tooManyWatches(): Failure {
  const limits = `${WATCHERS} watchers of ${KEYS} objects, and an address may take 80 %`
  const message = `this node has no room for more watches from this address: it serves ${limits}; ask another node`
  return { code: 'BUSY', message, details: { allowed: WATCHERS } }
}

/** The watcher's view: all that a handler can know about it, as text. */
function viewOf({ request: { payload, pin, ownedBy, instance }, caller }: Watcher): string {
  const { address, user, proof, login, object } = caller
  const bytes = [payload, login?.claims].map(
    (value) => value && Buffer.from(value).toString('base64')
  )
  return JSON.stringify([bytes, pin, ownedBy, instance, address, user, proof, object])
}

/**
 * The other watchers for whom the response to a get is valid too. They must have come before the
 * get began. An outage is valid for all of them. A stored value is valid for those who ask for it
 * in the same way. The result of a handler is valid for none, because it may depend on the caller.
 */
function othersServedBy({ watched, watcher, order }: Get, response: ClientResponse): Watcher[] {
  if (!isFailing(response) && !ranNoHandler(response)) return []
  const earlier = [...watched.behind].filter(({ since }) => since < order)
  if (isFailing(response)) return earlier
  return earlier.filter(
    ({ request }) =>
      request.pin === watcher.request.pin &&
      request.ownedBy === watcher.request.ownedBy &&
      request.instance === undefined
  )
}

function ranNoHandler(response: ClientResponse): boolean {
  return response.ok && response.usage.instructions === 0
}

function withoutAddress({ address: _, ...caller }: Caller): Caller {
  return caller
}

/** How many versions have replied, not counting an instance that exists only for this get. */
function storedVersions(response: ClientResponse): number {
  const replies = response.ok && response.op === 'get' ? response.replies : []
  return replies.filter(({ dot }) => !sameDot(dot, UNSTORED)).length
}

function isIdle({ resting, behind, gets }: Watched): boolean {
  return resting.size === 0 && behind.size === 0 && gets === 0
}

function codeOf({ code, details }: Failure): string {
  return `${code} ${details?.thrown}`
}

function isFailing(response: ClientResponse): boolean {
  return !response.ok && isTemporary(response.failure.code)
}

/**
 * Whether both show the same versions, or the same failure. False for a method that reads other
 * instances: its result can change without a new version.
 */
function isSame(a: ClientResponse, b: ClientResponse): boolean {
  if (a === b) return true
  if ((readsOf(a) ?? readsOf(b)) !== undefined) return false
  if (!a.ok || !b.ok) return !a.ok && !b.ok && codeOf(a.failure) === codeOf(b.failure)
  if (a.op !== 'get' || b.op !== 'get' || a.replies.length !== b.replies.length) return false
  if (isConflict(a.replies) !== isConflict(b.replies)) return false
  return a.replies.every(({ dot }, at) =>
    sameDot(dot, (b.replies[at] as (typeof a.replies)[0]).dot)
  )
}
