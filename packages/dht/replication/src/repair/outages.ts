// Keeps this node from answering "not found" for a key whose copies are all on nodes that are down.
//
// Example: A, B and C are the homes of a key, and lose power together (an outage). This node
// becomes a home in their place, but has no copy. It must answer that the key may exist
// (HOMES_MISSING): the key is "in doubt". The overlay cannot tell this, because it forgets a silent
// node within a minute, and a restarted node knows only the nodes that it has met since. So this
// node remembers the former homes.
//
// Whenever its neighbours change, the node saves the list of the homes before the change, called a
// view. A key is in doubt while all its homes in some view are missing. This file passes changes of
// neighbours, notices from peers and the time to the parts in outages/:
//
//   neighbourhood.ts      the homes that are up now
//   view.ts               one view, and what has become of each home in it
//   views.ts              when views open and close, and which of them show an outage
//   waits.ts              which missing homes a key waits for, and until when
//   deserted-buckets.ts   outages that are too large to appear in any view
//   advice.ts             how a node that was away learns which missing homes were replaced
//   doubts.ts             how a new home learns of outages from before its time. inheritance.ts,
//                         beside this file, sends them
//   store-throttle.ts     when the views are written to disk
//
// These files identify a node by its "word": the first 32 bits of its position in the key space.
//
// Invariants:
// 1. No doubt lasts longer than `outageMs` from the start of its view.
// 2. Only this node's operator, or a node that may bypass handlers anyway, can declare all missing
//    homes lost.
import { type Deadline, earliest, type Millis } from '@halley/basics'
import {
  type Failure,
  type Key,
  MEETING_MS,
  type Message,
  mayExport,
  type Neighbour,
  type NodeId,
  VIEW_MS
} from '@halley/model'
import {
  covers,
  type Doubt,
  Inheritance,
  notice,
  type Placed,
  SPANS,
  type Span,
  union,
  type Word
} from './inheritance.ts'
import { HOMES_MISSING, type MissingHomes } from './missing-homes.ts'
import { Advice } from './outages/advice.ts'
import type { OutageContext } from './outages/context.ts'
import { DesertedBuckets } from './outages/deserted-buckets.ts'
import { Doubts } from './outages/doubts.ts'
import { Neighbourhood } from './outages/neighbourhood.ts'
import { StoreThrottle } from './outages/store-throttle.ts'
import type { StoredView } from './outages/view.ts'
import { Views } from './outages/views.ts'
import { Waits } from './outages/waits.ts'

/** What a node keeps on its disk. */
export interface StoredOutages {
  readonly homes: readonly Word[]
  readonly machines: readonly (readonly [Word, string])[]
  /** The ids of the homes. A record from an older release may lack them. */
  readonly ids?: readonly (readonly [Word, NodeId])[]
  readonly views: readonly StoredView[]
  /** See `hasLost`. */
  readonly lost?: readonly Span[]
}

export interface OutagesInit extends Omit<OutageContext, 'quorum'> {
  /** Whether this node's copies end with its process, because it has no data folder. */
  readonly isVolatile?: boolean | undefined
  readonly stored: StoredOutages | undefined
  /** The node has handed over all its copies. */
  readonly left?: (node: NodeId) => void
  /** `stored` has changed. */
  readonly changed: () => void
}

/** The notice with which a leaving node says that it has handed over all its copies. */
export const LEFT_NOTICE = notice('left')

export class Outages {
  readonly #init: OutagesInit
  readonly #neighbourhood: Neighbourhood
  readonly #views: Views
  readonly #deserted: DesertedBuckets
  readonly #waits: Waits
  readonly #advice: Advice
  readonly #doubts: Doubts
  readonly #inheritance: Inheritance
  readonly #store: StoreThrottle
  /**
   * When an operator last declared the missing homes lost, by the wall clock. Earlier outages no
   * longer count.
   */
  #givenUpAt = Number.NEGATIVE_INFINITY
  /** The ranges of keys whose homes have all stayed away together (`hasLost`). */
  #lost: readonly Span[]

  constructor(init: OutagesInit) {
    const context = { ...init, quorum: () => init.standings.largerQuorum ?? init.options.quorum }
    const neighbourhood = new Neighbourhood(context, init.stored)
    const views = new Views(context, neighbourhood)
    this.#init = init
    this.#lost = init.stored?.lost ?? []
    this.#neighbourhood = neighbourhood
    this.#views = views
    this.#deserted = new DesertedBuckets(context, neighbourhood, () => this.#givenUpAt)
    this.#advice = new Advice(context, neighbourhood, views)
    this.#doubts = new Doubts(context, neighbourhood, views)
    this.#waits = new Waits(context, {
      neighbourhood,
      views,
      doubts: this.#doubts,
      deserted: this.#deserted
    })
    this.#store = new StoreThrottle({
      now: init.now,
      changed: init.changed,
      snapshot: () => this.stored
    })
    this.#inheritance = new Inheritance({
      ...init,
      isRestarted: init.stored !== undefined,
      n: () => context.quorum().n,
      doubts: (ageMs) => this.#doubts.olderThan(ageMs),
      isNews: (doubt) =>
        doubt.at > this.#givenUpAt && this.#doubts.isNews(doubt, this.#advice.inTouchMs),
      inherit: (doubt, teller) => this.#inherit(doubt, teller)
    })
  }

  // ── queries ──

  /**
   * The missing nodes at which an object under this key may exist. Undefined if the key is not in
   * doubt.
   */
  missingFor(key: Key): MissingHomes | undefined {
    return this.#waits.forKey(key, this.#inheritance.unjudged)
  }

  /**
   * Whether all homes of the key have once stayed away together. This node's lack of a copy then
   * proves no deletion (survey.ts).
   */
  hasLost(key: Key): boolean {
    this.#noteLosses()
    return this.#lost.length > 0 && covers(this.#lost, key)
  }

  /** The missing nodes that put some key in doubt. Undefined if there are none. */
  get missing(): MissingHomes | undefined {
    return this.#waits.forAnyKey()
  }

  /** What to keep on disk. Undefined before the first `update`. */
  get stored(): StoredOutages | undefined {
    const neighbourhood = this.#neighbourhood
    if (!neighbourhood.isKnown) return undefined
    return {
      homes: neighbourhood.withoutVolatile(this.#views.refreshHomes()),
      machines: [...neighbourhood.machines],
      ids: [...neighbourhood.ids],
      views: this.#views.stored,
      ...(this.#lost.length > 0 && { lost: this.#lost })
    }
  }

  // ── events at this node ──

  /**
   * The set of homes that are up has changed.
   * @param settledAt when a stand-in begins to take the place of a node that has just gone
   */
  update(neighbours: readonly Neighbour[], settledAt: Millis): void {
    const { now, stored } = this.#init
    const views = this.#views
    this.#noteLosses()
    const isFirstUpdate = !this.#neighbourhood.isKnown
    const change = this.#neighbourhood.update(neighbours)

    const closesAt = Math.max(settledAt, now() + VIEW_MS.every)
    const hasMetAllNeighbours = this.#advice.inTouchMs >= MEETING_MS
    if (isFirstUpdate && stored !== undefined) views.restore(stored.views, stored.homes, closesAt)
    if (!isFirstUpdate && change.hasNearChanged)
      views.open(change.formerNear, closesAt, hasMetAllNeighbours)
    views.updateFates(change)
    views.forgetUnusedNodes()
    this.#neighbourhood.remember(change.near)
    this.#deserted.update(change.own)

    this.#announceIfVolatile(change.arrivals)
    this.#advice.askArrivals(change)
    this.#inheritance.update(this.#neighbourhood.present, change.near)
    if (views.all.some((view) => views.isOutage(view))) this.#inheritance.wake()
    this.#store.request()
  }

  /**
   * A volatile node hands nothing over when it leaves, and its copies cannot return. In a private
   * cluster, its neighbours must not wait for it.
   */
  #announceIfVolatile(arrivals: readonly Placed[]): void {
    const { self, isVolatile, options, send } = this.#init
    if (!isVolatile || options.isOpenNetwork) return
    for (const { id } of arrivals) if (id !== self) send(id, notice('volatile'))
  }

  /**
   * This node's cluster has joined another one, and saw nothing of that one's outages.
   * @param wasEmpty this node held no data, and so is a newcomer there
   */
  rejoined(wasEmpty: boolean): void {
    this.#advice.resetInTouch()
    if (wasEmpty) this.#inheritance.arrive()
  }

  /** An operator says that the missing nodes are gone for good. */
  giveUp(): void {
    const { self, send } = this.#init
    for (const { id } of this.#neighbourhood.present) if (id !== self) send(id, notice('lost'))
    this.#forgetMissing()
    this.#store.request()
  }

  /** This node is leaving, so the new homes are told its doubts at once. */
  handOverDoubts(): void {
    this.#inheritance.passOn(0)
  }

  /**
   * Adds the keys of each long outage to `#lost`. Call this before a view may forget its missing
   * homes. An outage shorter than `afterMs` does not count, because its homes return with their
   * copies.
   */
  #noteLosses(
    afterMs = Math.min(this.#init.options.outageMs, this.#init.options.graceMs / 2)
  ): void {
    for (const view of this.#views.all) {
      if (view.missing.size < this.#init.options.quorum.n || this.#views.ageOf(view) < afterMs)
        continue
      const spans = union([
        ...this.#lost,
        ...this.#doubts.ofView(view, [...view.missing].sort()).spans
      ])
      // Too many spans are replaced by a single one that covers them all.
      this.#lost =
        spans.length <= SPANS ? spans : [[(spans[0] as Span)[0], (spans.at(-1) as Span)[1]]]
    }
  }

  #forgetMissing(): void {
    this.#noteLosses(0)
    this.#givenUpAt = this.#init.wall()
    this.#inheritance.dropClaims()
    for (const view of this.#views.all)
      for (const word of view.missing) view.setFate(word, 'replaced')
  }

  deadline(): Deadline | undefined {
    const at = Math.min(this.#store.dueAt, this.#views.nextCloseAt)
    const own = Number.isFinite(at)
      ? { at, reason: 'see whether the new homes have caught up' }
      : undefined
    return earliest(own, this.#inheritance.deadline())
  }

  tick(now: Millis): void {
    this.#inheritance.tick(now)
    this.#store.tick()
    if (now < this.#views.nextCloseAt) return
    this.#noteLosses()
    this.#views.closeDue(now)
    this.#store.request()
  }

  // ── notices from peers ──

  /**
   * Handles a notice about outages (see `notice` in inheritance.ts for the kinds). Returns false
   * for any other message.
   */
  receive(from: NodeId, message: Message): boolean {
    if (
      message.type !== 'failed' ||
      message.id !== 0 ||
      message.failure.code !== HOMES_MISSING.code
    )
      return false
    this.#onNotice(from, message.failure)
    this.#store.request()
    return true
  }

  #onNotice(from: NodeId, { message: kind, details }: Failure): void {
    const { options } = this.#init
    // Undefined unless the sender has recently been a near home.
    const word = this.#neighbourhood.words.get(from)
    switch (kind) {
      case 'ask':
        return this.#advice.give(from)
      case 'tell':
        if (word !== undefined) this.#advice.take(word, details)
        return
      case 'doubt':
        return this.#inheritance.claimed(from, word, details)
      case 'new':
        return this.#inheritance.saidNew(from)
      case 'volatile':
        if (!options.isOpenNetwork) this.#neighbourhood.markVolatile(from)
        return
      case 'lost':
        if (mayExport(options, from)) this.#forgetMissing()
        return
      case 'left':
        if (word !== undefined) this.#views.markHandedOver(word)
        return this.#init.left?.(from)
    }
  }

  #inherit(doubt: Doubt, teller: NodeId): void {
    const result = this.#doubts.inherit(doubt, teller)
    if (result === 'added') this.#inheritance.wake()
    if (result !== 'ignored') this.#store.request()
  }
}
