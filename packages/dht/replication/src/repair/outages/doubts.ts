// Converts views of former homes (view.ts) to doubts and back. A doubt is the form in which an
// outage travels to a new home, which never saw the former ones: the missing nodes, and the ranges
// of keys ("spans") that only they held. ../inheritance.ts sends doubts, and decides which to
// believe. The receiver keeps each as an inherited view.
//
// Invariant: inherited views are limited in total and for each sender, and never displace a view of
// this node's own.

import type { Millis } from '@halley/basics'
import { MEETING_MS, type NodeId, TRANSITION_MS } from '@halley/model'
import {
  DOUBTS_OF_A_NODE,
  type Doubt,
  rangesAmong,
  SPANS,
  type Span,
  spansOf,
  union,
  type Word
} from '../inheritance.ts'
import type { OutageContext } from './context.ts'
import type { Neighbourhood } from './neighbourhood.ts'
import { type Fate, View } from './view.ts'
import { VIEWS, type Views } from './views.ts'

export class Doubts {
  readonly #context: OutageContext
  readonly #neighbourhood: Neighbourhood
  readonly #views: Views
  /** The last result of `ofView` for each view, because finding the ranges is expensive. */
  readonly #cache = new WeakMap<View, { readonly inputs: string; readonly doubt: Doubt }>()

  constructor(context: OutageContext, neighbourhood: Neighbourhood, views: Views) {
    this.#context = context
    this.#neighbourhood = neighbourhood
    this.#views = views
  }

  // ── from views to doubts ──

  /**
   * The doubts to send to new homes, counting only nodes that have been gone for `ageMs`. Undefined
   * if there is no outage at all.
   */
  olderThan(ageMs: Millis): Doubt[] | undefined {
    const views = this.#views
    const outages = views.all.filter((view) => views.isOutage(view))
    if (outages.length === 0) return undefined

    const doubts: Doubt[] = []
    for (const view of outages) {
      const missing = [...view.missing].filter((word) => this.#hasBeenGone(word, ageMs)).sort()
      if (missing.length < this.#context.quorum().n || views.ageOf(view) < ageMs) continue
      const doubt = this.ofView(view, missing)
      if (doubt.spans.length > 0) doubts.push(doubt)
    }
    return doubts
  }

  /**
   * Whether the node has been gone for `ageMs`. A slow node will soon be heard again, and one that
   * is handing over will say that it has left. Neither counts as gone.
   */
  #hasBeenGone(word: Word, ageMs: Millis): boolean {
    const { standings, tenures, now } = this.#context
    const id = this.#neighbourhood.ids.get(word)
    if (id === undefined) return true
    const wentAt = tenures.wentAt(id) ?? Number.NEGATIVE_INFINITY
    return now() - wentAt >= ageMs && !standings.leaving.includes(id)
  }

  /** The doubt about the keys whose homes in the view are all among the missing ones. */
  ofView(view: View, missing: readonly Word[]): Doubt {
    const ids = missing.map((word) => this.#neighbourhood.ids.get(word))
    if (view.spans !== undefined) return { at: view.at, missing, ids, spans: view.spans }

    const inputs = `${missing} ${view.homes.size}`
    const cached = this.#cache.get(view)
    if (cached?.inputs === inputs) return cached.doubt
    const doubt = { at: view.at, missing, ids, spans: this.#spansHeldOnlyBy(missing, view) }
    this.#cache.set(view, { inputs, doubt })
    return doubt
  }

  #spansHeldOnlyBy(missing: readonly Word[], view: View): Span[] {
    const { self, quorum } = this.#context
    const { machines } = this.#neighbourhood
    // The id of a missing node may be unknown, so its word serves as one.
    const nodes = [...view.homes.keys()].map((word) => ({
      id: String(word),
      word,
      machine: machines.get(word) ?? String(word)
    }))
    const isMissing = (id: NodeId): boolean => missing.includes(Number(id))
    const affected = rangesAmong(self, nodes).find(quorum().n, (homes) => homes.some(isMissing))
    const lost = affected.filter(({ homes }) => homes.every(isMissing))
    return spansOf(lost).slice(0, SPANS)
  }

  // ── from doubts to views ──

  /**
   * Whether a neighbour's doubt may be new to this node. If this node was already watching when the
   * doubt began, it saw for itself what became of the nodes that it knew. A margin applies if the
   * doubt names unknown nodes, which may have crashed just before this node came.
   * @param inTouchMs for how long this node has been watching the homes (advice.ts)
   */
  isNews({ at, missing }: Doubt, inTouchMs: Millis): boolean {
    const known = new Set(this.#neighbourhood.words.values())
    const marginMs = missing.every((word) => known.has(word)) ? 0 : TRANSITION_MS
    const ageMs = this.#context.wall() - at
    return inTouchMs <= ageMs + marginMs
  }

  /**
   * Keeps a neighbour's doubt as an inherited view, or merges its keys into the view of the same
   * outage.
   */
  inherit(doubt: Doubt, teller: NodeId): 'added' | 'merged' | 'ignored' {
    if (doubt.spans.length === 0) return 'ignored'
    const views = this.#views
    const inherited = views.all.filter((view) => view.isInherited && views.isOutage(view))
    for (const view of inherited) {
      if (!isSameOutage(view, doubt)) continue
      const spans = union([...(view.spans as Span[]), ...doubt.spans])
      if (spans.length > SPANS) continue
      view.spans = spans
      return 'merged'
    }

    const fromTeller = inherited.filter((view) => view.teller === teller)
    if (inherited.length >= VIEWS || fromTeller.length >= DOUBTS_OF_A_NODE) return 'ignored'
    const view = this.#viewOf(doubt, teller)
    if (!views.isOutage(view)) return 'ignored'
    views.replaceInherited([...inherited, view])
    this.#learnIds(doubt)
    views.forgetUnusedNodes()
    return 'added'
  }

  /** The doubt as a view, corrected by what this node knows of the missing nodes. */
  #viewOf({ at, missing, spans }: Doubt, teller: NodeId): View {
    const { handedOver, present } = this.#neighbourhood
    const fates = missing.map((word): [Word, Fate] => [
      word,
      handedOver.peek(word) ? 'replaced' : 'missing'
    ])
    const view = new View(at, fates, { isComplete: true, spans, teller })
    view.markReturns(new Set(present.map(({ word }) => word)), this.#context.now())
    return view
  }

  #learnIds(doubt: Doubt): void {
    const { ids } = this.#neighbourhood
    for (const [index, word] of doubt.missing.entries()) {
      const id = doubt.ids[index]
      if (id !== undefined && !ids.has(word)) ids.set(word, id)
    }
  }
}

/** Neighbours notice one outage at slightly different times. */
function isSameOutage(view: View, { at, missing }: Doubt): boolean {
  const hasSameHomes =
    view.homes.size === missing.length && missing.every((word) => view.homes.has(word))
  return hasSameHomes && Math.abs(view.at - at) < MEETING_MS
}
