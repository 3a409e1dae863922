// Keeps this node from answering "not found" for a key whose copies are all on nodes that are down.
//
// Example: A, B and C are the homes of a key, and lose power together (an outage). This node becomes a home in their place, but has no copy. It must
// answer that the key may exist (HOMES_MISSING): the key is "in doubt". The overlay cannot tell this, because it forgets a silent node within a minute,
// and a restarted node knows only the nodes that it has met since. So this file remembers the former homes.
//
// Views. Whenever its neighbours change, the node saves the list of the homes before the change, called a view. The view is open until the node has
// caught up, that is, compared its copies with the new homes. A home that goes while the view is open may not have passed its copies on. Each home in
// a view is named by the first 32 bits of its position (a `Word`), and has a fate:
//
//   stayed ──goes while the view is open──► missing ──returns──► returned, and the view opens again
//                                              └──has handed over, or a neighbour knows better──► replaced
//
// The rule. A key is in doubt while all its N homes in some view are missing. If those homes share a machine, the nearest node on another machine has
// a copy too (home-ranges.ts), and must be missing as well. Nodes that fail one after the other cause no doubt, because each view closes in between.
//
// Special cases:
// - Restart. All homes from before the restart count as missing until they are seen again. Any W of them may have outlived this node, and acknowledged
//   writes. So for the first ten minutes, W missing nodes near a key put it in doubt.
// - A view that was open when this node stopped is "wary": W missing homes of a key are enough there too, because its other homes may lack a write.
// - Advice. A node that was off or cut off cannot tell which missing homes were replaced meanwhile. It asks the neighbours that it was apart from.
// - A new home never saw the former homes. Its neighbours send it their doubts (inheritance.ts), which it keeps as "inherited" views of some keys.
// - A cluster that has joined another one saw nothing of that one's outages. Its nodes give no advice about the time before, and inherit like new homes.
// - If all nodes of a large region go, its new homes are too far away to have had them in a view. They notice that the region is deserted instead.
// - In a private cluster, a node without a data folder ("volatile") causes no doubt, since its copies cannot return. It tells each new neighbour that
//   it is volatile, because it hands nothing over when it leaves.
// - An operator can declare the missing homes lost (`giveUp`). The notice of that is accepted only from a node that may bypass handlers anyway.
import {
  type Deadline,
  earliest,
  firstWord,
  HANDOVER_AT_MOST_MS,
  type Key,
  LruMap,
  MEETING_MS,
  type Message,
  type Millis,
  mayExport,
  type Neighbour,
  type NodeId,
  type PeerRules,
  positionOf,
  type Quorum,
  REPLICAS,
  type Tenures,
  TRANSITION_MS,
  VIEW_MS
} from '@halley/model'
import type { ReplicationOptions } from '../options.ts'
import type { Standings } from '../preference-lists.ts'
import { nearestTo } from './home-ranges.ts'
import {
  covers,
  DOUBTS_OF_A_NODE,
  type Doubt,
  Inheritance,
  type InheritanceInit,
  notice,
  type Placed,
  rangesAmong,
  SPANS,
  type Span,
  spansOf,
  union,
  type Word
} from './inheritance.ts'
import { HOMES_MISSING, type MissingHomes } from './missing-homes.ts'

type Fate = 'stayed' | 'missing' | 'returned' | 'replaced'

/** What a node keeps on its disk. */
export interface StoredOutages {
  readonly homes: readonly Word[]
  readonly machines: readonly (readonly [Word, string])[]
  /** Absent before 0.6.0. */
  readonly ids?: readonly (readonly [Word, NodeId])[]
  readonly views: readonly {
    readonly at: Millis
    readonly isOpen: boolean
    readonly homes: readonly (readonly [Word, Fate])[]
    readonly spans?: readonly Span[]
  }[]
}

export interface OutagesInit {
  readonly self: NodeId
  readonly options: PeerRules & Pick<ReplicationOptions, 'quorum' | 'outageMs'>
  /** Whether this node's copies end with its process. */
  readonly isVolatile?: boolean | undefined
  readonly standings: InheritanceInit['standings'] & Pick<Standings, 'largerQuorum'>
  readonly tenures: Tenures
  readonly stored: StoredOutages | undefined
  /** Whether this node has yet to compare its copies with new homes. */
  readonly isCatchingUp: () => boolean
  readonly now: () => Millis
  readonly wall: () => Millis
  readonly send: (to: NodeId, message: Message) => void
  /** `stored` has changed. */
  readonly changed: () => void
}

interface View {
  /** When these nodes ceased to be the homes, by the wall clock. */
  readonly at: Millis
  readonly homes: Map<Word, Fate>
  /** The homes whose fate is `missing`. `setFate` keeps this set in step with `homes`. */
  readonly missing: Set<Word>
  /** When the view closes at the earliest. Undefined once it is closed. */
  closesAt: Millis | undefined
  /** Whether the node stopped while the view was open. */
  readonly wasInterrupted?: boolean
  /** Whether the view was open at the last change of neighbours. Then `#follow` has to check only the nodes that have gone since. */
  isFollowing?: boolean
  /** Whether this node had met all its neighbours when the view began. Any node outside the view has then come later, and cannot advise. */
  readonly isComplete?: boolean
  /** Only in an inherited view: the ranges of keys that it covers. `teller` is the node that first sent the doubt. */
  spans?: readonly Span[]
  readonly teller?: NodeId
  /** The last result of `#doubtOf`, and the missing homes that it was computed for. */
  doubt?: { readonly of: string; readonly doubt: Doubt }
}

/** One reason to refuse keys: the homes that are awaited, and until when by the wall clock. A deserted bucket has no known homes. */
interface Wait {
  readonly homes: readonly Word[]
  readonly until: Millis
}

/** A view has at most this many nodes, the nearest to this node. That is enough, because reads come here only for keys near this node. */
const VIEW_NODES = 64

/** A Kademlia bucket is "deserted" if it is empty although this many nodes are nearer. Ids are random, so the odds of that being chance are 2^-32. */
const CROWD = 32

/** The limit on the views that this node has saved itself, and separately on inherited views. */
const VIEWS = 64

/** Slow neighbours come and go every second, and keep all views changing. So after storing more than a few views, the node pauses before the next store. */
const FEW_VIEWS = 4
const STORE_MS_PER_VIEW = 100

/** How many of the nearest neighbours are asked for advice. Only the nearest have known the same nodes. */
const ADVISERS = 10

/** The most homes in a `tell` notice. A notice is sent as a failure (inheritance.ts), and each detail of that is cut off after 4,096 characters. */
const TOLD_HOMES = 372

/** The notice with which a leaving node says that it has handed over all its copies. */
export const LEFT_NOTICE = notice('left')

export class Outages {
  readonly #init: OutagesInit
  readonly #inheritance: Inheritance
  #views: View[] = []
  /** The homes that are up, the nearest first. Undefined until the first `update`. */
  #present: readonly Placed[] | undefined
  /** Those of them that make up the next view. */
  #near: readonly Word[] | undefined
  /** The names (words) of the nodes of recent views. They are remembered because a node is no neighbour any more when its `left` notice arrives. */
  readonly #words = new LruMap<NodeId, Word>(4 * VIEW_NODES)
  /** The machines and the ids of the nodes in the views. */
  readonly #machines: Map<Word, string>
  readonly #ids: Map<Word, NodeId>
  /** Nodes that have handed over, and have not come back since. */
  readonly #left = new LruMap<Word, true>(VIEW_NODES)
  /** The nodes that have said that they are volatile. Each is its own value, so that they can be listed. */
  readonly #volatile = new LruMap<NodeId, NodeId>(4 * VIEW_NODES)
  /** The deserted buckets, and since when by the wall clock. A far one may merely have lost its few contacts, but then nobody asks here for its keys. */
  #deserted = new Map<number, Millis>()
  /** The homes before the restart, until a neighbour shows that the network has kept running. */
  #restart: View | undefined
  #restartedAt: Millis = 0
  /** Since when this node has been "in touch": a home that sees other homes, and is past the doubts of its restart. */
  #inTouchAt: Millis | undefined
  /** When an operator last gave the missing homes up, by the wall clock. */
  #givenUpAt = Number.NEGATIVE_INFINITY
  #storedText = ''
  #mayStoreAt: Millis = 0
  #isStoreDue = false

  constructor(init: OutagesInit) {
    this.#init = init
    this.#machines = new Map(init.stored?.machines)
    this.#ids = new Map(init.stored?.ids)
    this.#inheritance = new Inheritance({
      ...init,
      isRestarted: init.stored !== undefined,
      n: () => this.#quorum.n,
      doubts: (ageMs) => this.#doubtsOlderThan(ageMs),
      isNews: (doubt) => this.#isNews(doubt),
      inherit: (doubt, teller) => this.#inherit(doubt, teller)
    })
  }

  /**
   * Called when the set of homes that are up has changed. Opens a view of the former homes, updates the fates in all views, and asks new neighbours for advice.
   * @param settledAt when a stand-in begins to take the place of a node that has just gone
   */
  update(neighbours: readonly Neighbour[], settledAt: Millis): void {
    const { self, now, send } = this.#init
    const before = this.#present
    const all = neighbours.map(({ id, position, machine = id, isOnlySighted }) => ({
      id,
      machine,
      isOnlySighted,
      word: firstWord(position)
    }))
    const own = all.find(({ id }) => id === self)?.word ?? this.#words.get(self) ?? 0
    const present = nearestTo(own, all, ({ word }) => word)
    this.#present = present
    // A node that was only sighted would not say that it leaves, and a notice to it would take a connection.
    const near = present.filter(({ isOnlySighted }) => !isOnlySighted).slice(0, VIEW_NODES)
    const former = this.#near
    this.#near = near.map(({ word }) => word)
    for (const { id, word } of near) this.#words.set(id, word)
    const closesAt = Math.max(settledAt, now() + VIEW_MS.every)
    if (former === undefined) this.#restore(closesAt)
    else if (former.length !== near.length || near.some(({ word }, at) => word !== former[at]))
      this.#open(former, closesAt)
    const arrivals = near.filter(({ word }) => !former?.includes(word))
    for (const { id, word } of arrivals) {
      this.#left.delete(word)
      if (id !== self && this.#init.isVolatile && !this.#init.options.isOpenNetwork)
        send(id, notice('volatile'))
    }
    const up = new Set(present.map(({ word }) => word))
    // A node that is handing over drops its copies, so it must not count as a home that has stayed.
    if (!up.has(own)) for (const view of this.#views) setFate(view, own, undefined)
    const gone = before?.filter(({ word }) => !up.has(word)).map(({ word }) => word) ?? []
    for (const view of this.#views) this.#follow(view, up, gone)
    this.#forgetUnused()
    for (const { id, word, machine } of near) {
      this.#machines.set(word, machine)
      this.#ids.set(word, id)
    }
    this.#findDeserted(own, present)
    this.#noteInTouch()
    for (const { id, word } of arrivals.filter((node) => near.indexOf(node) < ADVISERS))
      if (id !== self && this.#views.some((view) => this.#mayAdvise(word, view))) send(id, notice('ask'))
    this.#inheritance.update(present, near)
    if (this.#views.some((view) => this.#isOutage(view))) this.#inheritance.wake()
    this.#store()
  }

  #forgetUnused(): void {
    const near = new Set(this.#homes)
    for (const facts of [this.#machines, this.#ids])
      for (const word of facts.keys())
        if (!near.has(word) && !this.#views.some(({ homes }) => homes.has(word))) facts.delete(word)
  }

  /** The missing nodes at which an object under this key may exist. Undefined if the key is not in doubt. */
  missingFor(key: Key): MissingHomes | undefined {
    const claims = this.#inheritance.unjudged.filter(({ spans }) => covers(spans, key))
    return this.#summarize([
      ...claims.map(({ at, missing }) => this.#waitSince(at, missing)),
      ...this.#desertedWaits((bucket) => this.#standsIn(bucket, key)),
      ...this.#views.flatMap((view) => this.#waitFor(key, view) ?? [])
    ])
  }

  /** The missing nodes that put some key in doubt. Undefined if there are none. */
  get missing(): MissingHomes | undefined {
    const waits = this.#views.flatMap((view) => {
      const homes = [...view.missing, ...returning(view)].sort()
      if (this.#isOutage(view) && this.#doubtOf(view, homes).spans.length > 0)
        return this.#waitSince(view.at, homes)
      return this.#isWary(view) ? { homes, until: this.#waryUntil(view) } : []
    })
    return this.#summarize([...waits, ...this.#desertedWaits(() => true)])
  }

  #waitFor(key: Key, view: View): Wait | undefined {
    if (!this.#isDoubtful(view) || (view.spans !== undefined && !covers(view.spans, key))) return undefined
    const { n } = this.#quorum
    const list = nearestTo(positionOf(key).high, [...view.homes.keys()], (word) => word)
    const machine = this.#machines.get(list[0] as Word)
    // The nearest node on another machine than the first home. If it is not among the first N, it has an extra copy.
    const elsewhere = n > 1 ? list.findIndex((word) => this.#machines.get(word) !== machine) : -1
    const holders = list.filter((_, at) => at < n || at === elsewhere)
    // A returned node that is no longer a home of the key has yet to hand over its copy.
    const isAwaited = (word: Word): boolean =>
      view.missing.has(word) || (returning(view).includes(word) && !this.#isHomeOf(key, word))
    if (this.#isOutage(view) && holders.every(isAwaited)) return this.#waitSince(view.at, holders)
    const homes = list
      .slice(0, view === this.#restart ? REPLICAS : n)
      .filter((word) => view.missing.has(word))
    if (!this.#isWary(view) || homes.length < this.#enoughMissing) return undefined
    return { homes, until: this.#waryUntil(view) }
  }

  #waitSince(at: Millis, homes: readonly Word[]): Wait {
    return { homes, until: at + this.#init.options.outageMs }
  }

  /** Merges the waits that have not run out. A deserted bucket counts as N homes. */
  #summarize(all: readonly Wait[]): MissingHomes | undefined {
    const waits = all.filter(({ until }) => this.#init.wall() < until)
    if (waits.length === 0) return undefined
    const words = [...new Set(waits.flatMap(({ homes }) => homes))]
    return {
      count: words.length + this.#quorum.n * waits.filter(({ homes }) => homes.length === 0).length,
      nodes: words.flatMap((word) => this.#ids.get(word) ?? []),
      until: Math.max(...waits.map(({ until }) => until))
    }
  }

  /** A node's bucket is the number of leading bits that it shares with this node. Only buckets beyond the CROWD nearest nodes can be deserted. */
  #findDeserted(own: Word, present: readonly Placed[]): void {
    const bucketOf = ({ word }: Placed): number => Math.clz32(word ^ own)
    const crowded = present[CROWD]
    const filled = new Set(present.slice(CROWD).map(bucketOf))
    const before = this.#deserted
    this.#deserted = new Map()
    for (let bucket = 0; crowded !== undefined && bucket < bucketOf(crowded); bucket++)
      if (!filled.has(bucket)) this.#deserted.set(bucket, before.get(bucket) ?? this.#init.wall())
  }

  #desertedWaits(isWanted: (bucket: number) => boolean): Wait[] {
    return [...this.#deserted].flatMap(([bucket, at]) =>
      at > this.#givenUpAt && isWanted(bucket) ? this.#waitSince(at, []) : []
    )
  }

  /** Whether the key lies in the bucket, and this node is one of its homes. */
  #standsIn(bucket: number, key: Key): boolean {
    const own = this.#words.peek(this.#init.self)
    return own !== undefined && Math.clz32(own ^ positionOf(key).high) === bucket && this.#isHomeOf(key, own)
  }

  #isHomeOf(key: Key, word: Word): boolean {
    const nearest = nearestTo(positionOf(key).high, this.#present ?? [], (node) => node.word)
    return nearest.slice(0, this.#quorum.n).some((node) => node.word === word)
  }

  /** This node's cluster has joined another one. @param wasEmpty this node held no data, and so is a newcomer there */
  rejoined(wasEmpty: boolean): void {
    this.#inTouchAt = undefined
    this.#noteInTouch()
    if (wasEmpty) this.#inheritance.arrive()
  }

  /** An operator says that the missing nodes are gone for good. */
  giveUp(): void {
    const { self, send } = this.#init
    for (const { id } of this.#present ?? []) if (id !== self) send(id, notice('lost'))
    this.#forgetMissing()
    this.#store()
  }

  /** This node is leaving, so the new homes are told its doubts at once. */
  bequeath(): void {
    this.#inheritance.passOn(0)
  }

  #forgetMissing(): void {
    this.#givenUpAt = this.#init.wall()
    this.#inheritance.dropClaims()
    for (const view of this.#views) for (const word of view.missing) setFate(view, word, 'replaced')
  }

  /** Handles a notice about outages (see `notice` in inheritance.ts for the kinds). Returns false for any other message. */
  receive(from: NodeId, message: Message): boolean {
    if (message.type !== 'failed' || message.id !== 0 || message.failure.code !== HOMES_MISSING.code)
      return false
    const { message: kind, details } = message.failure
    const word = this.#words.get(from)
    if (kind === 'ask') this.#tell(from)
    else if (kind === 'doubt') this.#inheritance.claimed(from, word, details)
    else if (kind === 'volatile' && !this.#init.options.isOpenNetwork) this.#volatile.set(from, from)
    else if (kind === 'new') this.#inheritance.saidNew(from)
    else if (kind === 'lost' && mayExport(this.#init.options, from)) this.#forgetMissing()
    else if (word !== undefined && kind === 'left') {
      this.#left.set(word, true)
      for (const view of this.#views) if (view.missing.has(word)) setFate(view, word, 'replaced')
    } else if (word !== undefined && kind === 'tell')
      this.#told(word, Number(details?.inTouchMs), String(details?.homes).split(' ').map(Number))
    this.#store()
    return true
  }

  /** What to keep on disk. Undefined before the first `update`. */
  get stored(): StoredOutages | undefined {
    if (this.#present === undefined) return undefined
    return {
      homes: this.#durable(this.#homes),
      machines: [...this.#machines],
      ids: [...this.#ids],
      views: this.#views
        .filter((view) => this.#durable([...view.missing]).length > 0)
        .map((view) => ({
          at: view.at,
          isOpen: view.closesAt !== undefined || (view !== this.#restart && this.#isWary(view)),
          homes: [...view.homes],
          ...(view.spans && { spans: view.spans })
        }))
    }
  }

  deadline(): Deadline | undefined {
    let at = this.#isStoreDue ? this.#mayStoreAt : undefined
    for (const { closesAt } of this.#views)
      if (closesAt !== undefined) at = Math.min(at ?? closesAt, closesAt)
    const own = at === undefined ? undefined : { at, reason: 'see whether the new homes have caught up' }
    return earliest(own, this.#inheritance.deadline())
  }

  tick(now: Millis): void {
    this.#inheritance.tick(now)
    if (this.#isStoreDue) this.#store()
    const due = this.#views.filter(({ closesAt }) => closesAt !== undefined && closesAt <= now)
    if (due.length === 0) return
    const isCatchingUp = this.#init.isCatchingUp()
    // The views that stay open are checked together from now on.
    const nextAt = now + VIEW_MS.every - (now % VIEW_MS.every)
    // Under constant churn a node may never catch up, so an old view closes anyway.
    for (const view of due)
      view.closesAt = isCatchingUp && this.#ageOf(view) < TRANSITION_MS ? nextAt : undefined
    this.#views = this.#views.filter((view) => view.closesAt !== undefined || this.#isDoubtful(view))
    this.#store()
  }

  // ── views ──

  /** After a restart: loads the stored views, and adds one in which all former homes are missing. */
  #restore(closesAt: Millis): void {
    const { stored } = this.#init
    if (stored === undefined) return
    this.#restartedAt = this.#init.now()
    const interrupted = { closesAt, wasInterrupted: true }
    for (const { isOpen, homes, ...view } of stored.views)
      this.#views.push({ ...view, ...fatesOf(homes), closesAt: undefined, ...(isOpen && interrupted) })
    const fates = fatesOf(stored.homes.map((word) => [word, 'missing']))
    this.#restart = { at: this.#init.wall(), ...fates, closesAt }
    this.#views.push(this.#restart)
  }

  /** Adds a view of these former homes, or extends the latest view if it has only just begun. At the limit, an old view is dropped. */
  #open(homes: readonly Word[], closesAt: Millis): void {
    const own = this.#views.filter(({ spans }) => spans === undefined)
    const latest = own.at(-1)
    if (
      latest?.closesAt !== undefined &&
      latest !== this.#restart &&
      this.#ageOf(latest) < VIEW_MS.together
    ) {
      latest.closesAt = Math.max(latest.closesAt, closesAt)
      return
    }
    const fates = fatesOf(homes.map((word) => [word, 'stayed']))
    this.#views.push({ at: this.#init.wall(), ...fates, closesAt, isComplete: this.#inTouchMs >= MEETING_MS })
    if (own.length < VIEWS) return
    const harmless = own.find((view) => !this.#isDoubtful(view))
    this.#views.splice(this.#views.indexOf(harmless ?? (own[0] as View)), 1)
  }

  /** Updates the fates of a view. @param up the homes that are up now @param gone those that went at this change */
  #follow(view: View, up: ReadonlySet<Word>, gone: readonly Word[]): void {
    const isOpen = view.closesAt !== undefined
    if (isOpen)
      for (const word of view.isFollowing ? gone : view.homes.keys()) {
        const fate = view.homes.get(word)
        if (fate !== undefined && fate !== 'replaced' && !up.has(word))
          setFate(view, word, this.#left.get(word) ? 'replaced' : 'missing')
      }
    view.isFollowing = isOpen
    for (const word of view.missing) {
      if (!up.has(word)) continue
      setFate(view, word, 'returned')
      const openMs = view.spans === undefined ? VIEW_MS.every : HANDOVER_AT_MOST_MS
      view.closesAt = Math.max(view.closesAt ?? 0, this.#init.now() + openMs)
    }
  }

  /** Whether enough homes are missing that some key may have lost all its copies. */
  #isOutage(view: View): boolean {
    const awaited = [...view.missing, ...returning(view)]
    const isRecent = awaited.length >= this.#quorum.n && this.#ageOf(view) < this.#init.options.outageMs
    return isRecent && this.#durable(awaited).length > 0
  }

  /** These nodes, without the volatile ones. */
  #durable(words: readonly Word[]): Word[] {
    if (words.length === 0) return []
    const volatile = new Set([...this.#volatile.values()].map((id) => this.#words.peek(id)))
    return words.filter((word) => !volatile.has(word))
  }

  get #quorum(): Quorum {
    return this.#init.standings.largerQuorum ?? this.#init.options.quorum
  }

  /**
   * How many missing nodes cause a doubt after a restart: W, which is enough to have taken a write. With R + W <= N it is N, because the operator has
   * accepted that reads miss writes.
   */
  get #enoughMissing(): number {
    const { n, r, w } = this.#quorum
    return r + w > n ? w : n
  }

  /** Whether W missing nodes of the view are enough for a doubt, because this node has restarted. */
  #isWary(view: View): boolean {
    if (view !== this.#restart && !view.wasInterrupted) return false
    return view.missing.size >= this.#enoughMissing && this.#init.wall() < this.#waryUntil(view)
  }

  /** By the wall clock. */
  #waryUntil({ at }: View): Millis {
    const { now, wall, options } = this.#init
    return Math.min(wall() - (now() - this.#restartedAt) + TRANSITION_MS, at + options.outageMs)
  }

  /** Whether the view may put some key in doubt. */
  #isDoubtful(view: View): boolean {
    return this.#isOutage(view) || this.#isWary(view)
  }

  /** Whether the special case "Restart" (see the top) still applies. Once it does not, this drops `#restart`, so it never applies again. */
  get #isRestarting(): boolean {
    if (this.#restart !== undefined && !this.#isWary(this.#restart)) this.#restart = undefined
    return this.#restart !== undefined
  }

  #ageOf({ at }: View): Millis {
    return this.#init.wall() - at
  }

  /** The homes that are up, and those that are awaited after a restart. */
  get #homes(): Word[] {
    const awaited = this.#isRestarting ? [...(this.#restart as View).missing] : []
    return [...(this.#near ?? []), ...awaited.slice(0, VIEW_NODES)]
  }

  #store(): void {
    const now = this.#init.now()
    this.#isStoreDue = now < this.#mayStoreAt
    if (this.#isStoreDue) return
    const { stored } = this
    if (stored === undefined) return
    this.#mayStoreAt = now + STORE_MS_PER_VIEW * Math.max(0, stored.views.length - FEW_VIEWS)
    const text = JSON.stringify(stored)
    if (text === this.#storedText) return
    this.#storedText = text
    this.#init.changed()
  }

  // ── inheriting ──

  /** The doubts to send to new homes, counting only nodes that have been gone for `ageMs`. Undefined if there is no outage at all. */
  #doubtsOlderThan(ageMs: Millis): Doubt[] | undefined {
    const outages = this.#views.filter((view) => this.#isOutage(view))
    if (outages.length === 0) return undefined
    const { standings, tenures, now } = this.#init
    // A slow node will soon be heard again, and one that is handing over will say that it has left.
    const isGone = (word: Word): boolean => {
      const id = this.#ids.get(word)
      if (id === undefined) return true
      return (
        now() - (tenures.wentAt(id) ?? Number.NEGATIVE_INFINITY) >= ageMs && !standings.leaving.includes(id)
      )
    }
    const doubts = outages.flatMap((view) => {
      const missing = [...view.missing].filter(isGone).sort()
      if (missing.length < this.#quorum.n || this.#ageOf(view) < ageMs) return []
      return this.#doubtOf(view, missing)
    })
    return doubts.filter(({ spans }) => spans.length > 0)
  }

  /** The keys whose homes in the view are all among the missing ones. */
  #doubtOf(view: View, missing: readonly Word[]): Doubt {
    const ids = missing.map((word) => this.#ids.get(word))
    if (view.spans !== undefined) return { at: view.at, missing, ids, spans: view.spans }
    const of = `${missing} ${view.homes.size}`
    if (view.doubt?.of === of) return view.doubt.doubt
    const nodes = [...view.homes.keys()].map((word) => {
      return { id: String(word), word, machine: this.#machines.get(word) ?? String(word) }
    })
    const isMissing = (id: NodeId): boolean => missing.includes(Number(id))
    const ranges = rangesAmong(this.#init.self, nodes).find(this.#quorum.n, (homes) => homes.some(isMissing))
    const spans = spansOf(ranges.filter(({ homes }) => homes.every(isMissing))).slice(0, SPANS)
    view.doubt = { of, doubt: { at: view.at, missing, ids, spans } }
    return view.doubt.doubt
  }

  /**
   * Whether a neighbour's doubt may be new to this node. If this node was already in touch when the doubt began, it saw for itself what became of the nodes
   * that it knew. A margin applies if the doubt names unknown nodes, which may have crashed just before this node came.
   */
  #isNews({ at, missing }: Doubt): boolean {
    const known = new Set(this.#words.values())
    const unnoticedMs = missing.every((word) => known.has(word)) ? 0 : TRANSITION_MS
    return this.#inTouchMs <= this.#init.wall() - at + unnoticedMs && at > this.#givenUpAt
  }

  /** Keeps a neighbour's doubt as an inherited view, or adds its keys to the view of the same outage. */
  #inherit({ at, missing, ids, spans }: Doubt, teller: NodeId): void {
    if (spans.length === 0) return
    const inherited = this.#views.filter((view) => view.spans !== undefined && this.#isOutage(view))
    for (const view of inherited) {
      const isSame = view.homes.size === missing.length && missing.every((word) => view.homes.has(word))
      const joined = union([...(view.spans as Span[]), ...spans])
      if (!isSame || Math.abs(view.at - at) >= MEETING_MS || joined.length > SPANS) continue
      view.spans = joined
      return this.#store()
    }
    if (inherited.length >= VIEWS) return
    if (inherited.filter((view) => view.teller === teller).length >= DOUBTS_OF_A_NODE) return
    const fates = fatesOf(missing.map((word) => [word, this.#left.peek(word) ? 'replaced' : 'missing']))
    const view: View = { at, ...fates, closesAt: undefined, isComplete: true, spans, teller }
    this.#follow(view, new Set(this.#present?.map(({ word }) => word)), [])
    if (!this.#isOutage(view)) return
    this.#views = [...this.#views.filter((one) => one.spans === undefined), ...inherited, view]
    for (const [index, word] of missing.entries()) {
      const id = this.#ids.get(word) ?? ids[index]
      if (id !== undefined) this.#ids.set(word, id)
    }
    this.#forgetUnused()
    this.#inheritance.wake()
    this.#store()
  }

  // ── asking the neighbours ──

  /** Whether the node may know more about the view's missing homes. A node that has stayed throughout has seen no more than this one. */
  #mayAdvise(word: Word, view: View): boolean {
    const fate = view.homes.get(word)
    return this.#isDoubtful(view) && (fate === undefined ? !view.isComplete : fate !== 'stayed')
  }

  #noteInTouch(): void {
    const { self, now } = this.#init
    // A node that stores nothing does not watch the homes, and may notice them going one by one.
    if (!this.#present?.some(({ id }) => id === self)) this.#inTouchAt = undefined
    else if (!this.#isRestarting && this.#present.length > 1) this.#inTouchAt ??= now()
  }

  get #inTouchMs(): Millis {
    return this.#inTouchAt === undefined ? 0 : this.#init.now() - this.#inTouchAt
  }

  /** Answers `ask` with the homes that are up or missing, as this node sees them. Any other home was replaced, or went before this node came. */
  #tell(to: NodeId): void {
    this.#noteInTouch()
    if (this.#inTouchAt === undefined) return
    const homes = new Set([...this.#views.flatMap(({ missing }) => [...missing]), ...this.#homes])
    // A truncated list is not sent: the asker would take the omitted homes for replaced.
    if (homes.size > TOLD_HOMES) return
    this.#init.send(to, notice('tell', { inTouchMs: this.#inTouchMs, homes: [...homes].join(' ') }))
  }

  /** Takes a neighbour's advice: a missing home that the neighbour does not list has been replaced. The neighbour must have been a home before the view began. */
  #told(by: Word, inTouchMs: Millis, homes: readonly Word[]): void {
    for (const view of this.#views) {
      if (!this.#mayAdvise(by, view) || !(inTouchMs > this.#ageOf(view) + VIEW_MS.transit)) continue
      if (view === this.#restart) this.#restart = undefined
      for (const word of view.missing) if (!homes.includes(word)) setFate(view, word, 'replaced')
    }
    this.#noteInTouch()
  }
}

/** The homes of an inherited view that have just returned. New homes may have taken their place, and have yet to receive the copies from them. */
function returning({ spans, closesAt, homes }: View): Word[] {
  if (spans === undefined || closesAt === undefined) return []
  return [...homes.keys()].filter((word) => homes.get(word) === 'returned')
}

function fatesOf(homes: readonly (readonly [Word, Fate])[]): Pick<View, 'homes' | 'missing'> {
  const missing = homes.filter(([, fate]) => fate === 'missing').map(([word]) => word)
  return { homes: new Map(homes), missing: new Set(missing) }
}

/** @param fate undefined removes the node from the view */
function setFate({ homes, missing }: View, word: Word, fate: Fate | undefined): void {
  if (fate === undefined) homes.delete(word)
  else homes.set(word, fate)
  if (fate === 'missing') missing.add(word)
  else missing.delete(word)
}
