// The overlay: finds the nodes that are nearest to a key by Kademlia's XOR distance, and decides
// when that takes a lookup (lookup.ts). Real nodes and simulated ones run this file; their drivers
// send the requests and keep the time.
//
// Usually no message is needed. The answer comes from the roster, the list of known nodes
// (roster.ts). It is exact if this node knows every node in a region of the key space around the
// key (regions.ts):
//
//     closest('greeting', 3) → position 6a…
//                            → region 6 (4 bits), known for 20 s, 9 nodes inside
//                            → answer from the roster
//
//   - Unknown region: the caller waits for a lookup. The nodes that answer it enter the roster, and
//     the region becomes known.
//   - Stale region: the roster answers at once, and a lookup renews the region in the background.
//
// A node joins by one lookup of its own position, which makes it known to its k nearest neighbours.
// It then finds two contacts in each farther bucket, through which it can route to any key. Nodes
// that join at the same moment may miss each other, so it checks its own position again after
// growing pauses. A node that never stores (roles.ts) gets no lookup requests, and skips all this.
//
// A node connects to the nodes that have to know it: its k nearest neighbours, and all that it asks
// while it joins. Any other node may be asked by datagram, and then does not learn who has asked.
//
// A stranger is a node that a peer has named, and that this one neither knows nor has asked. An
// outsider was asked, but has not entered the roster: it is `silent`, or `other` if it answers but
// stores nothing. A node that has caught a liar is wary for an hour: its lookups send extra probes
// (lookup.ts).
import { CountMap, LruMap, type Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import {
  compareDistance,
  roughDistance,
  sharedPrefixBits,
  type Target,
  targetOf
} from './distance.ts'
import { type Acquaintance, LATE_AFTER, Lookup, WARY_MS, Wariness } from './lookup.ts'
import { DROP_AFTER, type Freshness, Regions, targetInBucket } from './regions.ts'
import type { KnownPeer, Roster } from './roster.ts'

export interface OverlayOptions {
  /** The size of a bucket. */
  readonly k: number
  /** The number of disjoint paths of a lookup. */
  readonly paths: number
  readonly askTimeoutMs: Millis
  readonly lookupTimeoutMs: Millis
  /** How long a region stays fresh. */
  readonly refreshMs: Millis
  /** The limit on concurrent lookups. Others wait in a queue. */
  readonly lookupsAtOnce: number
}

export interface OverlayInit {
  readonly roster: Roster
  /** The bytes whose hash is the position of this node. */
  readonly ownKey: Uint8Array
  /** False: this node is a visiting node for good. */
  readonly stores: boolean
  readonly options: OverlayOptions
  readonly positionOf: (id: NodeId) => Uint8Array
  /**
   * The address range of a node that has answered. Undefined if any number of nodes may share it.
   */
  readonly rangeOf?: ((id: NodeId) => string | undefined) | undefined
  /** The k nodes of the routing table that are nearest to a position. */
  readonly table: (position: Uint8Array) => readonly NodeId[]
  /** The connected nodes that may be asked, including visiting nodes. */
  readonly connected: () => readonly NodeId[]
  /**
   * Sends FIND_NODE, and adds the asked node to the roster if it is a home. Then calls `done`,
   * never synchronously. `done` gets the nodes that the answer names, or undefined if there is no
   * answer within `timeoutMs`. With `mustConnect`, a datagram will not do.
   */
  readonly ask: (
    id: NodeId,
    key: Uint8Array,
    done: (named: readonly NodeId[] | undefined) => void,
    timeoutMs: Millis,
    mustConnect: boolean
  ) => void
  /** Begins to connect to a home that is about to get a request. */
  readonly dial?: (id: NodeId) => void
  readonly after: (ms: Millis, run: () => void) => void
  /**
   * Like `after`, but later while the node is starved of CPU. It times the lookups of the node's
   * own position, which no request waits for.
   */
  readonly afterAdaptiveTimeout?: (ms: Millis, run: () => void) => void
  readonly now: () => Millis
}

export interface ClosestOptions {
  /** Forces a lookup, which also asks the nodes that are known already. */
  readonly isFull?: true | undefined
  /** How many of the nearest nodes must be exact, if fewer than usual will do. */
  readonly exact?: number | undefined
}

/**
 * The fraction of the k nearest nodes that `closest` finds exactly. The rest of its list are the
 * nearest that are known.
 */
export const EXACT = 1 / 2

/**
 * Each bucket needs this many contacts that were seen within `CONTACT_MS`, which is the refresh
 * interval of the Kademlia paper.
 */
export const BUCKET_CONTACTS = 2
const CONTACT_MS = 3_600_000
/**
 * The most buckets that a node fills by lookups. Finding a key in bucket b takes 2^(b + 1) hashes.
 * With a million nodes, the k nearest fill all further buckets.
 */
const FILLED_BUCKETS = 16

/**
 * Lookups that renew regions start only while fewer than this many run, so that they do not delay
 * those that a caller waits for.
 */
const BACKGROUND_LOOKUPS = 2
/**
 * The limit on lookups that run or wait. Beyond that a caller gets an answer from the roster at
 * once.
 */
const MAX_WAITING = 1_000

/**
 * Nodes that were asked, but have not entered the roster: how many are remembered, and for how many
 * refresh intervals.
 */
const OUTSIDERS = 1_000
const OUTSIDER_REFRESHES = 2
/**
 * The pauses before a node is asked again whose first request has failed. There are few retries,
 * because a hostile peer can name any address.
 */
const REACH_AGAIN_MS = [1_000, 4_000, 16_000]

/**
 * A node is discredited for one refresh interval if `dead` of the strangers that it has named have
 * failed, and `ratio` times as many as have answered. Made-up nodes cost nothing to name, and each
 * takes a dial and a timeout.
 */
const DISCREDIT = { dead: 8, ratio: 4 }

/**
 * The pause before a node checks its own position. It grows by `factor` each time that the check
 * finds no new neighbour.
 */
const CHECK_MS = { first: 1_000, factor: 4, most: 600_000 }
/**
 * How often a check asks all k neighbours. That exposes the liars among them, before the node
 * ceases to be wary.
 */
const FULL_CHECK_MS = WARY_MS / 2

/** A lookup that has been requested. It may wait in the queue before it runs. */
interface Search {
  readonly target: Target
  /** How many of the nearest homes are sought. */
  readonly width: number
  /** Whether the lookup also asks the nodes that are known already. */
  readonly isFull?: boolean
  /**
   * Whether a request waits. Its likely coordinator is then dialled while the lookup confirms that
   * no home is nearer.
   */
  readonly isAwaited?: boolean
  /**
   * Checked when the search leaves the queue, because an earlier one may have made it unnecessary.
   */
  readonly isNeeded?: () => boolean
  /**
   * If present, the search follows a single path, makes no region known, and ends as soon as this
   * returns true.
   */
  readonly until?: () => boolean
}

/** @param bits the length of the prefix of the region that has become known, if any has */
type OnSearched = (bits?: number) => void

export class Overlay {
  readonly #init: OverlayInit
  readonly #own: Target
  readonly #regions: Regions
  /** The callers of each search that runs or waits. */
  readonly #searches = new Map<string, OnSearched[]>()
  readonly #queue: (() => void)[] = []
  #running = 0
  #isDequeuing = false
  /** How many requests to each node are in flight. */
  readonly #asking = new CountMap<NodeId>()
  readonly #outsiders = new LruMap<
    NodeId,
    { readonly at: Millis; readonly is: 'other' | 'silent' }
  >(OUTSIDERS)
  /**
   * For each node: how many strangers that it has named have lately answered or failed, and until
   * when that counts.
   */
  readonly #credit = new LruMap<NodeId, { alive: number; dead: number; until: Millis }>(OUTSIDERS)
  /**
   * The lookup of this node's own position from which `unmet` is counted. That is the last full
   * lookup or, if it got no answer, a later one. Undefined once all its nodes have been met.
   */
  #joinLookup: Lookup<NodeId> | undefined
  readonly #bucketTargets = new Map<number, Target | undefined>()
  /**
   * Counts the calls of `join`. A new call ends the periodic checks that the previous one started.
   */
  #joins = 0
  readonly #wariness = new Wariness()
  /** Whether any node has answered a request. */
  #isAnswered = false
  #isStopped = false

  constructor(init: OverlayInit) {
    this.#init = init
    this.#own = targetOf(init.ownKey)
    this.#regions = new Regions(init.options.refreshMs, init.options.k)
  }

  /**
   * Calls `found` with the `count` homes nearest to the key, the nearest first. If a lookup fails,
   * these are the nearest that are known.
   */
  closest(
    key: string,
    count: number,
    options: ClosestOptions,
    found: (list: NodeId[]) => void
  ): void {
    const { roster, now } = this.#init
    const { k } = this.#init.options
    const target = targetOf(key)
    const { position } = target
    const exact = Math.min(options.exact ?? count, Math.ceil(EXACT * k))
    const answer = (): void => found(roster.nearest(position, count))
    const freshness = (): Freshness =>
      this.#regions.freshness(position, exact, (bits) => roster.countWithin(position, bits), now())
    const known = options.isFull ? 'none' : freshness()
    if (known === 'fresh') return answer()
    // A lone node has nobody to ask, and so no region of it is ever fresh.
    if (this.#isAlone) return answer()
    // A possible home of the key needs its whole list: for objects with many copies, and to find
    // their former homes.
    const width = roster.hasSelf && this.#isNear(position) ? k : exact
    if (options.isFull) return this.#search({ target, width, isFull: true }, answer)
    // One lookup renews a region for all its keys. If the region is fresh but has too few nodes,
    // the part next to it is looked up.
    const renew = (): void => {
      if (this.#searches.size < BACKGROUND_LOOKUPS && freshness() !== 'fresh')
        this.#search({ target: this.#regions.gap(position, now()) ?? target, width })
    }
    if (known === 'stale') {
      renew()
      return answer()
    }
    /** Whether the key lies in a fresh region that merely has too few nodes. */
    const wasHere = this.#regions.isFresh(position, now())
    this.#search(
      { target, width, isAwaited: true, isNeeded: () => freshness() !== 'fresh' },
      () => {
        answer()
        if (wasHere) renew()
      }
    )
  }

  /**
   * Returns the list of a key's nearest nodes, together with the nodes that would be in it if they
   * had answered lately (`Roster.silent`). Each is inserted by its distance from the key.
   *
   * A silent node counts only if it has failed recently. The periodic checks of this node's own
   * position ask a silent neighbour again, for as long as any peer names it.
   */
  withSilent(key: string, list: readonly NodeId[]): NodeId[] {
    const { roster, positionOf, options, now } = this.#init
    const { position } = targetOf(key)
    // The longest that a silent neighbour goes unasked: a pause between two checks, after the time
    // for which an outsider is not asked again.
    const since = now() - CHECK_MS.most - OUTSIDER_REFRESHES * options.refreshMs
    const all = [...list]
    for (const id of roster.silent.keys()) {
      if (roster.silent.peek(id)! < since || list.includes(id)) continue
      const place =
        all.findLastIndex(
          (other) => compareDistance(position, positionOf(other), positionOf(id)) < 0
        ) + 1
      if (place < options.k) all.splice(place, 0, id)
    }
    return all
  }

  /**
   * How many of the k nearest nodes that the last join has heard of have not answered so far. If
   * its contacts have not answered, all k count.
   */
  get unmet(): number {
    const [heard, respondents] = [
      this.#joinLookup?.heard ?? [],
      this.#joinLookup?.respondents ?? []
    ]
    if (heard.length > 0 && respondents.length === 0) return this.#init.options.k
    const isMet = (id: NodeId): boolean =>
      this.#init.roster.has(id) ||
      respondents.includes(id) ||
      this.#outsiders.peek(id)?.is === 'other'
    return heard.filter((id) => !isMet(id)).length
  }

  /**
   * A node entered the roster. Unless a lookup found it, other new nodes may have joined with it,
   * so its regions become stale.
   */
  onNewNode(id: NodeId): void {
    if (this.#asking.of(id) === 0)
      this.#regions.markStale(this.#init.positionOf(id), this.#init.now())
  }

  /** The roster has dropped a node to make room. */
  onEvicted(id: NodeId): void {
    this.#regions.drop(this.#init.positionOf(id))
  }

  /** Makes this node and its neighbours known to each other, and calls `done` after that. */
  join(done: () => void = () => {}): void {
    const join = ++this.#joins
    const { after, now } = this.#init
    let fullAt = now()
    const checkAfter = (ms: Millis): void =>
      after(ms, () => {
        if (join !== this.#joins || this.#isStopped) return
        const isFull = now() - fullAt >= FULL_CHECK_MS
        if (isFull) fullAt = now()
        const before = this.#neighbours
        this.#lookUpSelf({ isFull }, () =>
          checkAfter(
            this.#neighbours === before ? Math.min(ms * CHECK_MS.factor, CHECK_MS.most) : ms
          )
        )
      })
    this.#regions.clear()
    if (!this.#init.stores) return done()
    checkAfter(CHECK_MS.first)
    this.#lookUpSelf({ isFull: true }, done)
  }

  /** Finds the nodes that have joined near this one without telling it. */
  lookAround(): void {
    if (this.#init.stores) this.#lookUpSelf({ isFull: false }, () => {})
    else this.#search({ target: this.#own, width: this.#init.options.paths })
  }

  /** Answers all callers that wait, and asks nobody any more. */
  stop(): void {
    this.#isStopped = true
    for (const name of [...this.#searches.keys()]) this.#report(name)
  }

  get #isAlone(): boolean {
    const { roster, connected, table } = this.#init
    return roster.size === 0 && connected().length === 0 && table(this.#own.position).length === 0
  }

  /** The k nearest nodes as one text, to see whether they have changed. */
  get #neighbours(): string {
    return this.#init.roster.nearest(this.#own.position, this.#init.options.k).join()
  }

  /**
   * Whether the position lies among the k nearest neighbours: at most k homes share more leading
   * bits with this node than the position does.
   */
  #isNear(position: Uint8Array): boolean {
    const { roster, options } = this.#init
    const own = this.#own.position
    return roster.countWithin(own, sharedPrefixBits(position, own) + 1) <= options.k
  }

  /** Looks up this node's own position, and then finds contacts in the farther buckets. */
  #lookUpSelf({ isFull }: { isFull: boolean }, done: () => void): void {
    this.#search({ target: this.#own, width: this.#init.options.k, isFull }, (bits = 0) => {
      // `unmet` is read for as long as the node runs. Once it is 0, the lookup is dropped, so that
      // it need not be counted again.
      if (this.#joinLookup?.isOver && this.#joinLookup.respondents.length > 0 && this.unmet === 0)
        this.#joinLookup = undefined
      for (let bucket = 0; bucket < Math.min(bits, FILLED_BUCKETS); bucket++) this.#fill(bucket)
      done()
    })
  }

  /** Starts a lookup in a bucket, unless that has BUCKET_CONTACTS recently seen contacts. */
  #fill(bucket: number): void {
    const { roster } = this.#init
    const isContact = (peer: KnownPeer): boolean =>
      peer.bucket === bucket && this.#wasSeen(peer, CONTACT_MS)
    const until = (): boolean => [...roster.all()].filter(isContact).length >= BUCKET_CONTACTS
    if (until()) return
    if (!this.#bucketTargets.has(bucket))
      this.#bucketTargets.set(bucket, targetInBucket(this.#own.position, bucket, roster.self))
    const target = this.#bucketTargets.get(bucket)
    if (target !== undefined) this.#search({ target, width: BUCKET_CONTACTS, isFull: true, until })
  }

  /** Queues a search, or joins the same one of another caller. */
  #search(search: Search, done: OnSearched = () => {}): void {
    const name = `${search.width} ${search.isFull === true} ${search.target.position.subarray(0, 16).join()}`
    const callers = this.#searches.get(name)
    if (callers !== undefined) return void callers.push(done)
    if (this.#isStopped || this.#searches.size >= MAX_WAITING) return done()
    this.#searches.set(name, [done])
    const end: OnSearched = (bits) => {
      this.#running--
      this.#report(name, bits)
      this.#dequeue()
    }
    this.#queue.push(() => (search.isNeeded?.() === false ? end() : this.#run(search, end)))
    this.#dequeue()
  }

  // A search may end at once. The flag keeps a long queue of those from becoming a deep recursion.
  #dequeue(): void {
    if (this.#isDequeuing) return
    this.#isDequeuing = true
    while (
      this.#queue.length > 0 &&
      this.#running < this.#init.options.lookupsAtOnce &&
      !this.#isStopped
    ) {
      this.#running++
      this.#queue.shift()!()
    }
    this.#isDequeuing = false
  }

  #report(name: string, bits?: number): void {
    const callers = this.#searches.get(name) ?? []
    this.#searches.delete(name)
    for (const done of callers) done(bits)
  }

  /**
   * Runs one lookup: sends the requests that `Lookup` chooses, and gives it their answers and
   * timeouts.
   */
  #run({ target, width, isFull, until, isAwaited }: Search, done: OnSearched): void {
    const { roster, options, positionOf, now } = this.#init
    const after = (target === this.#own && this.#init.afterAdaptiveTimeout) || this.#init.after
    const seeds = this.#seedsFor(target.position)
    const lookup = new Lookup<NodeId>({
      seeds,
      self: roster.self,
      distanceOf: (id) => roughDistance(target.position, positionOf(id)),
      acquaintanceOf: (id) => {
        if (isFull) return undefined
        // In a lookup of this node's own position, connected homes count as known. Otherwise each
        // of a new node's k neighbours would ask it once, on a stream of its own. A home that has
        // parted (roster.ts) is asked, because it may not know this node.
        const peer = target === this.#own ? roster.get(id) : undefined
        if (peer?.hasParted) return undefined
        return peer?.connected ? 'home' : this.#acquaintanceOf(id)
      },
      width,
      paths: until === undefined ? options.paths : 1,
      k: options.k,
      // A busy machine fails to reach honest nodes too, and must still find its neighbours.
      isDiscredited: target === this.#own ? undefined : (id) => this.#isDiscredited(id),
      farProbes: this.#wariness.farProbes(now())
    })
    if (target === this.#own && (isFull || this.#joinLookup?.respondents.length === 0))
      this.#joinLookup = lookup
    let isEnded = false
    const dialAhead = isAwaited ? this.#dialsAhead(lookup, seeds.length < options.k) : undefined
    const end: OnSearched = (bits) => {
      if (isEnded) return
      isEnded = true
      done(bits)
    }
    const advance = (): void => {
      if (isEnded || this.#isStopped || until?.()) return end()
      const toAsk = lookup.next()
      this.#wariness.note(lookup, now())
      if (lookup.isOver) return end(until === undefined ? this.#learn(target, lookup) : undefined)
      if (toAsk.length === 0) return
      // The first contacts may take as long as the whole lookup. If they were too slow, this node
      // would never learn of any other.
      const isFirstContact = !this.#isAnswered
      const timeoutMs = isFirstContact ? options.lookupTimeoutMs : options.askTimeoutMs
      for (const id of toAsk) {
        const namers = () => lookup.namersOf(id)
        this.#ask(id, target, timeoutMs, namers, (named) => {
          if (named === undefined) lookup.failed(id)
          else lookup.answered(id, named, roster.has(id), this.#init.rangeOf?.(id))
          if (named !== undefined) dialAhead?.(id)
          advance()
        })
      }
      after(LATE_AFTER * options.askTimeoutMs, () => {
        for (const id of toAsk) lookup.late(id)
        advance()
      })
      // Once any node has answered, the other first contacts get only the usual timeout.
      if (isFirstContact)
        after(options.askTimeoutMs, () => {
          if (this.#isAnswered) for (const id of toAsk) lookup.failed(id)
          advance()
        })
    }
    after(options.lookupTimeoutMs, () => end())
    advance()
  }

  /**
   * Dials the likely coordinator of a request while the lookup for its key still runs. Returns the
   * function to call after each answer of that lookup.
   *
   * It dials the nearest node heard of so far, at most twice. The first dial is a guess, once one
   * of the k nearest nodes has answered. The second follows when the nearest node has answered
   * itself.
   * @param isNew whether this node has few contacts, and so none near the target. It then guesses
   *   after the first answer
   */
  #dialsAhead(lookup: Lookup<NodeId>, isNew: boolean): (respondent: NodeId) => void {
    let guess: NodeId | undefined
    let isConfirmed = false
    return (respondent) => {
      if (isConfirmed) return
      const { heard } = lookup
      const nearest = heard[0]!
      isConfirmed = respondent === nearest && this.#init.roster.has(nearest)
      const mayGuess = guess === undefined && this.#outsiderOf(nearest) === undefined
      const isLikely = mayGuess && (isNew || heard.includes(respondent))
      if (nearest === guess || !(isConfirmed || isLikely)) return
      guess = nearest
      this.#init.dial?.(nearest)
    }
  }

  // The nodes with which a lookup begins: those of the routing table. If that has too few, the
  // connected peers are added. They may be missing there, because visiting nodes never enter it,
  // and new peers only after a moment.
  #seedsFor(position: Uint8Array): readonly NodeId[] {
    const { table, connected, options } = this.#init
    const contacts = table(position)
    return contacts.length >= options.paths
      ? contacts
      : [...contacts, ...connected().slice(0, options.k)]
  }

  /**
   * Sends one request of a lookup, and records whether the node has answered.
   * @param namers the nodes that have named the asked one. They gain or lose credit by its answer
   *   (DISCREDIT).
   * @param retries the pauses before further requests, if this one fails and the node is not in the
   *   roster
   */
  #ask(
    id: NodeId,
    target: Target,
    timeoutMs: Millis,
    namers: () => readonly NodeId[],
    done: (named: readonly NodeId[] | undefined) => void,
    retries = this.#outsiderOf(id) === 'silent' || this.#asking.of(id) > 0 ? [] : REACH_AGAIN_MS
  ): void {
    const { roster, ask, after, now } = this.#init
    const isStranger =
      !roster.has(id) && this.#asking.of(id) === 0 && this.#outsiders.peek(id) === undefined
    this.#asking.add(id, 1)
    const answered = (named: readonly NodeId[] | undefined): void => {
      this.#isAnswered ||= named !== undefined
      this.#asking.add(id, -1)
      if (isStranger) for (const namer of namers()) this.#charge(namer, named !== undefined)
      const peer = roster.get(id)
      if (peer === undefined)
        this.#outsiders.set(id, { at: now(), is: named === undefined ? 'silent' : 'other' })
      else peer.hasAnswered ||= named !== undefined
      const isSilentOutsider = peer === undefined && named === undefined
      if (isSilentOutsider) roster.silent.set(id, now())
      else roster.silent.delete(id)
      // A first dial may fail because a machine is busy, or a relay is not ready, so it is retried.
      // Without that node, this one would disagree with all others about the homes of some keys,
      // and miss their writes. Nodes of the roster are redialled anyway.
      const [pauseMs, ...later] = retries
      if (isSilentOutsider && pauseMs !== undefined)
        after(pauseMs, () => {
          if (this.#isStopped || roster.has(id)) return
          const isMadeUp =
            namers().length > 0 && namers().every((namer) => this.#isDiscredited(namer))
          if (target === this.#own || !isMadeUp)
            this.#ask(id, target, timeoutMs, namers, () => {}, later)
        })
      done(named)
    }
    ask(id, target.bytes, answered, timeoutMs, this.#mustConnect(id, target))
  }

  /**
   * Whether the request needs a connection, so that the asked node gets to know this one. That
   * holds for the lookups of a join, and for the k nearest neighbours.
   */
  #mustConnect(id: NodeId, target: Target): boolean {
    const { stores, positionOf, roster, options } = this.#init
    if (target === this.#own || this.#bucketTargets.values().some((one) => one === target))
      return true
    return stores && roster.countNearer(positionOf(id)) <= options.k
  }

  /** Records for DISCREDIT whether a stranger that `namer` has named has answered. */
  #charge(namer: NodeId, isAlive: boolean): void {
    const { now, options } = this.#init
    const before = this.#credit.get(namer)
    const { alive = 0, dead = 0 } = before !== undefined && now() < before.until ? before : {}
    const until = now() + options.refreshMs
    this.#credit.set(namer, {
      alive: alive + Number(isAlive),
      dead: dead + Number(!isAlive),
      until
    })
  }

  #isDiscredited(id: NodeId): boolean {
    const { alive = 0, dead = 0, until = 0 } = this.#credit.peek(id) ?? {}
    return dead >= Math.max(DISCREDIT.dead, DISCREDIT.ratio * alive) && this.#init.now() < until
  }

  /**
   * Records the region that a lookup has made known, and returns the length of its prefix. The
   * region ends before the first node that was named but is unknown, or before the k-th, beyond
   * which no answer reaches. Without either, all nodes of a small network are known.
   */
  #learn({ position }: Target, { heard, respondents }: Lookup<NodeId>): number | undefined {
    const { roster, positionOf, options, now } = this.#init
    if (respondents.length === 0) return undefined
    const unknown = heard.filter((id) => !roster.has(id) && this.#outsiderOf(id) === undefined)
    for (const id of unknown) this.#regions.markStale(positionOf(id), now())
    const beyond = unknown[0] ?? heard[options.k - 1]
    const bits = beyond === undefined ? 0 : sharedPrefixBits(position, positionOf(beyond)) + 1
    this.#regions.add(position, bits, now())
    return bits
  }

  #acquaintanceOf(id: NodeId): Acquaintance {
    const peer = this.#init.roster.get(id)
    if (peer === undefined) return this.#outsiderOf(id)
    return peer.hasAnswered && this.#wasSeen(peer, DROP_AFTER * this.#init.options.refreshMs)
      ? 'home'
      : undefined
  }

  #outsiderOf(id: NodeId): 'other' | 'silent' | undefined {
    const { now, options } = this.#init
    const outsider = this.#outsiders.peek(id)
    return outsider && now() - outsider.at < OUTSIDER_REFRESHES * options.refreshMs
      ? outsider.is
      : undefined
  }

  #wasSeen({ connected, lastSeenMs, failingSinceMs }: KnownPeer, withinMs: Millis): boolean {
    return connected || (failingSinceMs === undefined && this.#init.now() - lastSeenMs < withinMs)
  }
}
