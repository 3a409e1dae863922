// Works out which missing homes a key waits for, and until when. Such a key is in doubt, and must
// not be reported as "not found" (../outages.ts). There are four reasons to wait:
//
// 1. A view of former homes shows an outage (views.ts), and all nodes in it that held the key are
//    awaited.
// 2. A view is wary after this node's restart, and W nodes near the key are missing.
// 3. The key lies in a region whose nodes have all gone (deserted-buckets.ts).
// 4. A neighbour claims that the key is in doubt, and the claim has not been judged yet
//    (../inheritance.ts).

import type { Millis } from '@halley/basics'
import { type Key, positionOf, REPLICAS } from '@halley/model'
import { nearestTo } from '../home-ranges.ts'
import { covers, type Doubt, type Word } from '../inheritance.ts'
import type { MissingHomes } from '../missing-homes.ts'
import type { OutageContext } from './context.ts'
import type { DesertedBuckets } from './deserted-buckets.ts'
import type { Doubts } from './doubts.ts'
import type { Neighbourhood } from './neighbourhood.ts'
import type { View } from './view.ts'
import type { Views } from './views.ts'

/**
 * One reason to refuse keys: the homes that are awaited, and until when by the wall clock. A
 * deserted bucket has no known homes.
 */
interface Wait {
  readonly homes: readonly Word[]
  readonly until: Millis
}

interface Evidence {
  readonly neighbourhood: Neighbourhood
  readonly views: Views
  readonly doubts: Doubts
  readonly deserted: DesertedBuckets
}

export class Waits {
  readonly #context: OutageContext
  readonly #evidence: Evidence

  constructor(context: OutageContext, evidence: Evidence) {
    this.#context = context
    this.#evidence = evidence
  }

  /** Undefined if the key is not in doubt. */
  forKey(key: Key, unjudgedClaims: readonly Doubt[]): MissingHomes | undefined {
    const { views, deserted } = this.#evidence
    const claims = unjudgedClaims.filter(({ spans }) => covers(spans, key))
    return this.#summarize([
      ...claims.map(({ at, missing }) => this.#waitSince(at, missing)),
      ...deserted.desertedAt(key).map((at) => this.#waitSince(at, [])),
      ...views.all.flatMap((view) => this.#waitInView(key, view) ?? [])
    ])
  }

  /** Undefined if no key is in doubt. */
  forAnyKey(): MissingHomes | undefined {
    const { views, doubts, deserted } = this.#evidence
    const waits: Wait[] = []
    for (const view of views.all) {
      const homes = view.awaited.sort()
      const hasLostKeys = views.isOutage(view) && doubts.ofView(view, homes).spans.length > 0
      if (hasLostKeys) waits.push(this.#waitSince(view.at, homes))
      else if (views.isWary(view)) waits.push({ homes, until: views.waryUntil(view) })
    }
    for (const at of deserted.desertedAt()) waits.push(this.#waitSince(at, []))
    return this.#summarize(waits)
  }

  #waitInView(key: Key, view: View): Wait | undefined {
    const { views } = this.#evidence
    if (!views.isDoubtful(view)) return undefined
    if (view.spans !== undefined && !covers(view.spans, key)) return undefined
    const nearestFirst = nearestTo(positionOf(key).high, [...view.homes.keys()], (word) => word)

    const holders = this.#holdersAmong(nearestFirst)
    if (views.isOutage(view) && holders.every((word) => this.#isAwaited(key, view, word)))
      return this.#waitSince(view.at, holders)

    if (!views.isWary(view)) return undefined
    // While this node was off, nodes beyond the first N may have taken writes as well.
    const possibleWriters = nearestFirst.slice(
      0,
      view === views.restart ? REPLICAS : this.#context.quorum().n
    )
    const homes = possibleWriters.filter((word) => view.missing.has(word))
    if (homes.length < views.waryThreshold) return undefined
    return { homes, until: views.waryUntil(view) }
  }

  /**
   * The nodes with a copy: the first N and, if these share a machine, the nearest node on another
   * machine (../home-ranges.ts).
   */
  #holdersAmong(nearestFirst: readonly Word[]): Word[] {
    const { machines } = this.#evidence.neighbourhood
    const { n } = this.#context.quorum()
    const firstMachine = machines.get(nearestFirst[0] as Word)
    const elsewhere =
      n > 1 ? nearestFirst.find((word) => machines.get(word) !== firstMachine) : undefined
    return nearestFirst.filter((word, at) => at < n || word === elsewhere)
  }

  #isAwaited(key: Key, view: View, word: Word): boolean {
    if (view.missing.has(word)) return true
    // A returned node that is no longer a home of the key has yet to hand over its copy.
    return view.returning.includes(word) && !this.#evidence.neighbourhood.isHomeOf(key, word)
  }

  #waitSince(at: Millis, homes: readonly Word[]): Wait {
    return { homes, until: at + this.#context.options.outageMs }
  }

  /** Merges the waits that have not run out. A deserted bucket counts as N homes. */
  #summarize(all: readonly Wait[]): MissingHomes | undefined {
    const waits = all.filter(({ until }) => this.#context.wall() < until)
    if (waits.length === 0) return undefined
    const words = [...new Set(waits.flatMap(({ homes }) => homes))]
    const desertedBuckets = waits.filter(({ homes }) => homes.length === 0).length
    return {
      count: words.length + this.#context.quorum().n * desertedBuckets,
      nodes: words.flatMap((word) => this.#evidence.neighbourhood.ids.get(word) ?? []),
      until: Math.max(...waits.map(({ until }) => until))
    }
  }
}
