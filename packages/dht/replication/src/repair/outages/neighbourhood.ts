// Tracks the homes around this node, for the detection of outages (../outages.ts): which are up,
// and what is known about those that were. A home is named by its `Word`, the first 32 bits of its
// position.
//
// Invariant: `present` and `near` are sorted by distance from this node, and `near` is a subset of
// `present`.

import { LruMap } from '@halley/basics'
import { firstWord, type Key, type Neighbour, type NodeId, positionOf } from '@halley/model'
import { nearestTo } from '../home-ranges.ts'
import type { Placed, Word } from '../inheritance.ts'
import type { OutageContext } from './context.ts'

/**
 * A view has at most this many nodes, the nearest to this node. That is enough, because reads come
 * here only for keys near this node.
 */
export const VIEW_NODES = 64

interface Home extends Placed {
  readonly machine: string
}

/** The difference between two updates. */
export interface NeighbourChange {
  /** This node's own word. */
  readonly own: Word
  /** All homes that are up now, and those that have gone since the last update. */
  readonly up: ReadonlySet<Word>
  readonly gone: readonly Word[]
  /** The nearest homes, now and at the last update. */
  readonly near: readonly Home[]
  readonly formerNear: readonly Word[]
  readonly hasNearChanged: boolean
  /** The homes that are new in `near`. */
  readonly arrivals: readonly Home[]
}

interface StoredHomes {
  readonly machines: Iterable<readonly [Word, string]>
  readonly ids?: Iterable<readonly [Word, NodeId]>
}

export class Neighbourhood {
  /** False until the first `update`. */
  isKnown = false
  /** The homes that are up. */
  present: readonly Placed[] = []
  /** The nearest of them, which make up the next view. */
  near: readonly Word[] = []
  /**
   * The words of recent near homes. They are remembered because a node is no longer a neighbour
   * when its `left` notice arrives.
   */
  readonly words = new LruMap<NodeId, Word>(4 * VIEW_NODES)
  /** The machines and the ids of the homes that are near, or in a view. */
  readonly machines: Map<Word, string>
  readonly ids: Map<Word, NodeId>
  /** The nodes that have handed their copies over, and have not come back since. */
  readonly handedOver = new LruMap<Word, true>(VIEW_NODES)
  /**
   * The nodes that have said that they have no data folder. Each is its own value, so that they can
   * be listed.
   */
  readonly #volatile = new LruMap<NodeId, NodeId>(4 * VIEW_NODES)
  readonly #context: OutageContext

  constructor(context: OutageContext, stored: StoredHomes | undefined) {
    this.#context = context
    this.machines = new Map(stored?.machines)
    this.ids = new Map(stored?.ids)
  }

  update(neighbours: readonly Neighbour[]): NeighbourChange {
    const { self } = this.#context
    const all = neighbours.map(({ id, position, machine = id, isOnlySighted }) => ({
      id,
      machine,
      isOnlySighted,
      word: firstWord(position)
    }))
    const own = all.find(({ id }) => id === self)?.word ?? this.words.get(self) ?? 0
    const present = nearestTo(own, all, ({ word }) => word)
    // `near` leaves out nodes that were only sighted. Such a node would not tell this one that it
    // leaves, and a notice to it would need a new connection.
    const near = present.filter(({ isOnlySighted }) => !isOnlySighted).slice(0, VIEW_NODES)

    const formerNear = this.near
    const hasNearChanged =
      formerNear.length !== near.length || near.some(({ word }, at) => word !== formerNear[at])
    const arrivals = near.filter(({ word }) => !formerNear.includes(word))
    const up = new Set(present.map(({ word }) => word))
    const gone = this.present.filter(({ word }) => !up.has(word)).map(({ word }) => word)

    this.isKnown = true
    this.present = present
    this.near = near.map(({ word }) => word)
    for (const { id, word } of near) this.words.set(id, word)
    for (const { word } of arrivals) this.handedOver.delete(word)
    return { own, up, gone, near, formerNear, hasNearChanged, arrivals }
  }

  /** Records the machine and the id of each home, which are needed after it has gone. */
  remember(homes: readonly Home[]): void {
    for (const { id, word, machine } of homes) {
      this.machines.set(word, machine)
      this.ids.set(word, id)
    }
  }

  forgetAllExcept(isUsed: (word: Word) => boolean): void {
    for (const word of this.machines.keys()) if (!isUsed(word)) this.machines.delete(word)
    for (const word of this.ids.keys()) if (!isUsed(word)) this.ids.delete(word)
  }

  /** Whether the node is one of the N nearest to the key, among those that are up. */
  isHomeOf(key: Key, word: Word): boolean {
    const nearest = nearestTo(positionOf(key).high, this.present, (node) => node.word)
    return nearest.slice(0, this.#context.quorum().n).some((node) => node.word === word)
  }

  markVolatile(id: NodeId): void {
    this.#volatile.set(id, id)
  }

  /** The nodes whose copies survive a restart. Only these are worth waiting for. */
  withoutVolatile(words: readonly Word[]): Word[] {
    if (words.length === 0) return []
    const volatile = new Set([...this.#volatile.values()].map((id) => this.words.peek(id)))
    return words.filter((word) => !volatile.has(word))
  }
}
