// A key is in doubt while all its former homes are missing (../outages.ts). This file ends the
// doubts that are only due to this node's own absence. A node that was off or cut off cannot tell
// which missing homes were replaced meanwhile, so it asks the neighbours that it was apart from:
//
//   ask    Which homes do you know?
//   tell   These are up or missing, and I have been in touch for this long.
//
// A missing home that the neighbour does not list has been replaced. A node is "in touch" while it
// is a home, has seen another home, and is past the doubts of its own restart.
//
// Invariant: advice changes a view of former homes only if the adviser has been in touch since
// before the view began.

import type { Millis } from '@halley/basics'
import { type Failure, type NodeId, VIEW_MS } from '@halley/model'
import { notice, type Word } from '../inheritance.ts'
import type { OutageContext } from './context.ts'
import type { NeighbourChange, Neighbourhood } from './neighbourhood.ts'
import type { View } from './view.ts'
import type { Views } from './views.ts'

/**
 * How many of the nearest neighbours are asked for advice. Only the nearest have known the same
 * nodes.
 */
const ADVISERS = 10

/**
 * The most homes in a `tell` notice. A notice is sent as a failure (../inheritance.ts), and each
 * detail of that is cut off after 4,096 characters. A home takes up to ten digits and a space.
 */
const TOLD_HOMES = 372

export class Advice {
  readonly #context: OutageContext
  readonly #neighbourhood: Neighbourhood
  readonly #views: Views
  /** Undefined while this node is out of touch. */
  #inTouchSince: Millis | undefined

  constructor(context: OutageContext, neighbourhood: Neighbourhood, views: Views) {
    this.#context = context
    this.#neighbourhood = neighbourhood
    this.#views = views
  }

  /** Asks those of the new neighbours that may know more about a missing home. */
  askArrivals({ near, arrivals }: NeighbourChange): void {
    const { self, send } = this.#context
    this.#updateInTouch()
    const advisers = near
      .slice(0, ADVISERS)
      .filter((node) => node.id !== self && arrivals.includes(node))
    for (const { id, word } of advisers)
      if (this.#views.all.some((view) => this.#mayAdvise(word, view))) send(id, notice('ask'))
  }

  /** Answers `ask`. */
  give(to: NodeId): void {
    this.#updateInTouch()
    if (this.#inTouchSince === undefined) return
    const missing = this.#views.all.flatMap((view) => [...view.missing])
    const homes = new Set([...missing, ...this.#views.refreshHomes()])
    // A truncated list is not sent: the asker would take the omitted homes for replaced.
    if (homes.size > TOLD_HOMES) return
    this.#context.send(
      to,
      notice('tell', { inTouchMs: this.inTouchMs, homes: [...homes].join(' ') })
    )
  }

  /** Handles `tell`. */
  take(adviser: Word, details: Failure['details']): void {
    const views = this.#views
    const inTouchMs = Number(details?.inTouchMs)
    const homes = String(details?.homes).split(' ').map(Number)
    for (const view of views.all) {
      const hasSeenItAll = inTouchMs > views.ageOf(view) + VIEW_MS.transit
      if (!hasSeenItAll || !this.#mayAdvise(adviser, view)) continue
      if (view === views.restart) views.endRestart()
      for (const word of view.missing) if (!homes.includes(word)) view.setFate(word, 'replaced')
    }
    this.#updateInTouch()
  }

  /** Whether the node may know more about the view's missing homes than this one. */
  #mayAdvise(word: Word, view: View): boolean {
    if (!this.#views.isDoubtful(view)) return false
    // An adviser that is not in the view helps only if the view is incomplete: a complete view has
    // every node that was there, so the adviser came later. An adviser in the view helps only if
    // the two were apart: one that has `stayed` has seen the same as this node.
    const fate = view.homes.get(word)
    return fate === undefined ? !view.isComplete : fate !== 'stayed'
  }

  // ── being in touch ──

  get inTouchMs(): Millis {
    return this.#inTouchSince === undefined ? 0 : this.#context.now() - this.#inTouchSince
  }

  /** Makes this node give no advice about the time until now. */
  resetInTouch(): void {
    this.#inTouchSince = undefined
    this.#updateInTouch()
  }

  #updateInTouch(): void {
    const { self, now } = this.#context
    const { present } = this.#neighbourhood
    // A node that stores nothing does not watch the homes, and may notice them going one by one.
    if (!present.some(({ id }) => id === self)) {
      this.#inTouchSince = undefined
      return
    }
    this.#views.endRestartUnlessWary()
    if (this.#views.restart === undefined && present.length > 1) this.#inTouchSince ??= now()
  }
}
