// A view is the list of the homes before a change of neighbours (../outages.ts). It is open until
// this node has caught up, that is, compared its copies with the new homes. A home that goes while
// the view is open may not have passed its copies on. So each home has a fate:
//
//   stayed  ──goes while the view is open───────────────────► missing
//   missing ──returns───────────────────────────────────────► returned, and the view opens again
//   missing ──has handed over, or a neighbour knows better──► replaced
//
// Invariants:
// 1. A home becomes missing only while the view is open. So nodes that fail one after the other
//    cause no doubt: each view closes in between.
// 2. The fate `replaced` is final.
// 3. `missing` holds exactly the homes whose fate is `missing`.

import type { LruMap, Millis } from '@halley/basics'
import { HANDOVER_AT_MOST_MS, type NodeId, VIEW_MS } from '@halley/model'
import type { Span, Word } from '../inheritance.ts'
import type { NeighbourChange } from './neighbourhood.ts'

export type Fate = 'stayed' | 'missing' | 'returned' | 'replaced'

type Fates = readonly (readonly [Word, Fate])[]

export interface StoredView {
  readonly at: Millis
  readonly isOpen: boolean
  readonly homes: Fates
  readonly spans?: readonly Span[]
}

type ViewTraits = Partial<
  Pick<View, 'closesAt' | 'wasInterrupted' | 'isComplete' | 'spans' | 'teller'>
>

export class View {
  /** When these nodes ceased to be the homes, by the wall clock. */
  readonly at: Millis
  readonly homes = new Map<Word, Fate>()
  readonly missing = new Set<Word>()
  /** When an open view closes at the earliest, by the monotonic clock. */
  closesAt: Millis | undefined
  /** Whether this node stopped while the view was open. */
  readonly wasInterrupted: boolean
  /**
   * Whether this node had met all its neighbours when the view began. Any node outside the view has
   * then come later.
   */
  readonly isComplete: boolean
  /**
   * For an inherited view: the ranges of keys that it covers, and the neighbour that first sent it.
   */
  spans: readonly Span[] | undefined
  readonly teller: NodeId | undefined
  #wasOpenAtLastUpdate = false

  constructor(at: Millis, fates: Fates, traits: ViewTraits) {
    this.at = at
    this.closesAt = traits.closesAt
    this.wasInterrupted = traits.wasInterrupted ?? false
    this.isComplete = traits.isComplete ?? false
    this.spans = traits.spans
    this.teller = traits.teller
    for (const [word, fate] of fates) this.setFate(word, fate)
  }

  get isOpen(): boolean {
    return this.closesAt !== undefined
  }

  /**
   * Whether the view comes from a neighbour (doubts.ts), and not from this node's own observation.
   */
  get isInherited(): boolean {
    return this.spans !== undefined
  }

  /**
   * The homes of an inherited view that have just returned. New homes may have taken their place,
   * and have yet to receive the copies from them.
   */
  get returning(): Word[] {
    if (!this.isInherited || !this.isOpen) return []
    return [...this.homes.keys()].filter((word) => this.homes.get(word) === 'returned')
  }

  /** The homes whose copies this node may still lack. */
  get awaited(): Word[] {
    return [...this.missing, ...this.returning]
  }

  keepOpenUntil(time: Millis): void {
    this.closesAt = Math.max(this.closesAt ?? 0, time)
  }

  close(): void {
    this.closesAt = undefined
  }

  setFate(word: Word, fate: Fate): void {
    this.homes.set(word, fate)
    if (fate === 'missing') this.missing.add(word)
    else this.missing.delete(word)
  }

  remove(word: Word): void {
    this.homes.delete(word)
    this.missing.delete(word)
  }

  /** Updates the fates of the homes that are down. */
  markDepartures({ up, gone }: NeighbourChange, handedOver: LruMap<Word, true>): void {
    // If the view was open at the last update, the homes that went before that are marked already.
    const candidates = this.#wasOpenAtLastUpdate ? gone : this.homes.keys()
    this.#wasOpenAtLastUpdate = this.isOpen
    if (!this.isOpen) return
    for (const word of candidates) {
      const fate = this.homes.get(word)
      if (fate === undefined || fate === 'replaced' || up.has(word)) continue
      this.setFate(word, handedOver.get(word) ? 'replaced' : 'missing')
    }
  }

  /**
   * Updates the fates of the missing homes that are up again. The view opens, so that their copies
   * can arrive.
   */
  markReturns(up: ReadonlySet<Word>, now: Millis): void {
    const openMs = this.isInherited ? HANDOVER_AT_MOST_MS : VIEW_MS.every
    for (const word of this.missing) {
      if (!up.has(word)) continue
      this.setFate(word, 'returned')
      this.keepOpenUntil(now + openMs)
    }
  }
}
