// Tells new homes which keys may still exist at nodes that are missing. outages.ts calls that a
// doubt. A new home has never met the missing nodes, and would otherwise answer "not found" for
// those keys.
//
// Each node sends its doubts to its neighbours (its "heirs"): which nodes are missing, since when,
// and which ranges of keys ("spans") they held.
//
// In a private cluster the receiver believes a doubt at once. On an open network the sender (the
// "teller") may lie, so its doubt is only a claim:
//
//   unjudged   The receiver has just joined, and knows too few neighbours. For now it believes the
//              whole claim.
//   judged     The receiver believes the claim only for the keys of which the teller is a home, or
//              was one before newer nodes joined. A lie about those keys gains nothing, because
//              their home could make requests for them fail anyway.
//   expired    After CLAIM_MS the claim is dropped. The part that was believed stays, as a doubt of
//              the receiver's own.
//
// To judge a claim, the receiver must therefore know which neighbours are newer than the teller.
// Nodes that join together cannot see that of each other. So a newcomer that receives a claim tells
// its neighbours that it is new.

import { type Deadline, LruMap, type Millis } from '@halley/basics'
import type { Tenures } from '@halley/membership'
import {
  ARRIVAL_MS,
  CLAIM_MS,
  type Failure,
  type Key,
  type Message,
  mayExport,
  type NodeId,
  type PeerRules,
  positionOf,
  type Range,
  REGION_BITS,
  TRANSITION_MS
} from '@halley/model'
import type { Standings } from '../preference-lists.ts'
import { XorRanges } from './home-ranges.ts'
import { HOMES_MISSING, readIds, writeIds } from './missing-homes.ts'

/** A short id of a node: the first 32 bits of its position in the key space. */
export type Word = number

/** The keys whose first `REGION_BITS` bits are at least `from`, and less than `to`. */
export type Span = readonly [from: number, to: number]

export interface Doubt {
  /** When the missing nodes ceased to be the homes, by the wall clock. */
  readonly at: Millis
  readonly missing: readonly Word[]
  /** The id of each missing node, if it is known. */
  readonly ids: readonly (NodeId | undefined)[]
  readonly spans: readonly Span[]
}

export interface Placed {
  readonly id: NodeId
  readonly word: Word
}

/**
 * A doubt that an untrusted node has told. `#judge` cuts it down to the keys for which that node is
 * believed.
 */
interface Claim {
  readonly teller: Placed
  readonly doubt: Doubt
  readonly until: Millis
  isJudged?: true
}

export interface InheritanceInit {
  readonly self: NodeId
  readonly options: PeerRules
  // `isNew`: a node's keys may still be at their former homes. `isLatecomer`: the node is new, and
  // does not merely seem so because this node has just started. `leaving`: the former homes that
  // are handing over their copies.
  readonly standings: Pick<Standings, 'isNew' | 'isLatecomer' | 'cameAfter' | 'leaving'>
  /** Whether the node has had neighbours before this start. */
  readonly isRestarted: boolean
  readonly tenures: Tenures
  readonly n: () => number
  /** The doubts that are at least this old. Undefined if the node has none at all. */
  readonly doubts: (ageMs: Millis) => readonly Doubt[] | undefined
  readonly isNews: (doubt: Doubt) => boolean
  readonly inherit: (doubt: Doubt, teller: NodeId) => void
  readonly now: () => Millis
  readonly wall: () => Millis
  readonly send: (to: NodeId, message: Message) => void
}

/**
 * A notice about outages. It is sent as a `failed` message with the id 0, which answers no RPC
 * (packages/dht/model/wire.md). The kinds: `left`, the sender has handed over its copies; `lost`,
 * an operator has given up the missing nodes; `ask` and `tell`, a request for advice and its
 * response (outages/advice.ts); `doubt`, one doubt; `new`, the sender is a newcomer; `volatile`, it
 * has no data folder.
 */
export function notice(
  kind: 'left' | 'lost' | 'ask' | 'tell' | 'doubt' | 'new' | 'volatile',
  details?: Failure['details']
): Message {
  const failure = { code: HOMES_MISSING.code, message: kind, ...(details && { details }) }
  return { type: 'failed', id: 0, failure }
}

/** The maximum number of doubts that are accepted from one node. */
export const DOUBTS_OF_A_NODE = 16

/** The maximum number of spans in a doubt: as many as fit into a detail of a failure. */
export const SPANS = 250

/**
 * The limit on remembered claims, and on remembered neighbours that have said that they are new.
 */
const TELLERS = 256

export class Inheritance {
  readonly #init: InheritanceInit
  /** The homes that are up. */
  #present: readonly Placed[] = []
  /** The nearest homes, and the doubts that each was told. */
  #heirs = new Map<NodeId, readonly string[]>()
  /**
   * When the next `tick` is due. Undefined if there are no doubts to send and no claims to judge.
   */
  #passAt: Millis | undefined
  #claims: Claim[] = []
  /** Until when each neighbour counts as new, because it has said so. */
  readonly #newcomers = new LruMap<NodeId, Millis>(TELLERS)
  /** Whether this node has told its neighbours that it is new. */
  #saysNew = false
  /** When the node's whole cluster joined another one. */
  #arrivedAt: Millis | undefined

  constructor(init: InheritanceInit) {
    this.#init = init
  }

  /**
   * The homes that are up have changed.
   * @param near those of them that are told this node's doubts
   */
  update(present: readonly Placed[], near: readonly Placed[]): void {
    const { self, send } = this.#init
    const others = near.filter(({ id }) => id !== self)
    this.#present = present
    if (this.#saysNew && this.#isWithin(TRANSITION_MS))
      for (const { id } of others) if (!this.#heirs.has(id)) send(id, notice('new'))
    this.#heirs = new Map(others.map(({ id }) => [id, this.#heirs.get(id) ?? []]))
  }

  /** From now on this node counts as a newcomer, however long it has run. */
  arrive(): void {
    this.#arrivedAt = this.#init.now()
    this.#saysNew = false
  }

  /** Schedules the next `tick`, which judges the claims and sends this node's doubts. */
  wake(): void {
    this.#passAt ??= this.#init.now() + ARRIVAL_MS
  }

  /**
   * The claims that came before this node knew enough neighbours to judge them. They hold until it
   * does.
   */
  get unjudged(): Doubt[] {
    return this.#claims.flatMap(({ doubt, isJudged }) => (isJudged ? [] : doubt))
  }

  /**
   * Handles a `doubt` notice: inherits the doubt from a trusted node, and otherwise keeps it as a
   * claim.
   * @param word undefined if this node has not known the sender as a home
   */
  claimed(from: NodeId, word: Word | undefined, details: Failure['details']): void {
    const { options, standings, isRestarted, isNews, inherit, now, wall, send } = this.#init
    const doubt = readDoubt(details, wall())
    if (doubt === undefined || !isNews(doubt)) return
    // `mayExport` holds for the peers that this node trusts, and in a private cluster for all.
    if (mayExport(options, from)) return inherit(doubt, from)
    // A claim is kept only from a present or leaving home, and only within the limits.
    const isHome = this.#present.some(({ id }) => id === from) || standings.leaving.includes(from)
    const count = this.#claims.filter(({ teller }) => teller.id === from).length
    if (
      word === undefined ||
      !isHome ||
      count >= DOUBTS_OF_A_NODE ||
      this.#claims.length >= TELLERS
    )
      return
    this.#claims.push({ teller: { id: from, word }, doubt, until: now() + CLAIM_MS })
    this.wake()
    // A newcomer says once that it is new (see the top). A node that has merely restarted is no
    // newcomer, unless its cluster has joined another one since.
    if (
      !this.#saysNew &&
      (!isRestarted || this.#arrivedAt !== undefined) &&
      this.#isWithin(TRANSITION_MS)
    ) {
      this.#saysNew = true
      for (const id of this.#heirs.keys()) send(id, notice('new'))
    }
    this.#judge(this.#claims.slice(-1))
  }

  dropClaims(): void {
    this.#claims = []
  }

  /**
   * Handles a `new` notice. Tellers may then count as former homes of more keys, so the claims are
   * judged again.
   */
  saidNew(node: NodeId): void {
    if (!this.#heirs.has(node) || this.#newcomers.get(node) !== undefined) return
    this.#newcomers.set(node, this.#init.now() + TRANSITION_MS)
    this.#judge(this.#claims)
  }

  deadline(): Deadline | undefined {
    if (this.#passAt === undefined) return undefined
    return { at: this.#passAt, reason: 'pass doubts on to new homes' }
  }

  tick(now: Millis): void {
    if (this.#passAt === undefined || now < this.#passAt) return
    this.#judge(this.#claims)
    this.#claims = this.#claims.filter(({ until }) => now < until)
    this.passOn(ARRIVAL_MS)
  }

  /**
   * Tells each neighbour the doubts that it has not been told.
   * @param settledMs doubts and neighbours that are newer than this are skipped
   */
  passOn(settledMs: Millis): void {
    const { tenures, now, wall, send } = this.#init
    const doubts = this.#init.doubts(settledMs)
    this.#passAt =
      doubts === undefined && this.#claims.length === 0 ? undefined : now() + ARRIVAL_MS
    const latest = (doubts ?? []).toSorted((a, b) => b.at - a.at).slice(0, DOUBTS_OF_A_NODE)
    const texts = latest.map((doubt) => JSON.stringify(doubt))
    for (const [id, told] of this.#heirs) {
      if (now() - (tenures.upSince(id) ?? now()) < settledMs) continue
      for (const [index, { at, missing, ids, spans }] of latest.entries()) {
        if (told.includes(texts[index] as string)) continue
        const details = {
          ageMs: wall() - at,
          homes: missing.join(' '),
          keys: spans.flat().join(' ')
        }
        send(id, notice('doubt', { ...details, nodes: writeIds(ids) }))
      }
      this.#heirs.set(id, texts)
    }
  }

  /**
   * Inherits the part of each claim that lies in the teller's own ranges. Those are computed
   * without the nodes that joined after the teller.
   */
  #judge(claims: readonly Claim[]): void {
    const { self, standings, n, inherit, now } = this.#init
    // A node that has just arrived knows too few neighbours, so its claims stay unjudged.
    if (this.#isWithin(ARRIVAL_MS)) return
    for (const [id, ofTeller] of Map.groupBy(claims, ({ teller }) => teller.id)) {
      // Whether the node has joined after the teller, and so has displaced it from some keys.
      const isLater = (node: NodeId): boolean => {
        if (node === self)
          return (
            standings.isNew(self) ||
            (this.#arrivedAt !== undefined && this.#isWithin(TRANSITION_MS))
          )
        const hasSaidNew = now() < (this.#newcomers.peek(node) ?? 0)
        const cameAfterTeller = standings.leaving.includes(id) || standings.cameAfter(node, id)
        return hasSaidNew || (standings.isLatecomer(node) && cameAfterTeller)
      }
      const others = this.#present.filter((node) => node.id !== id && !isLater(node.id))
      const own = spansOf(rangesAmong(id, [ofTeller[0]!.teller, ...others]).of(n()))
      for (const claim of ofTeller) {
        claim.isJudged = true
        inherit({ ...claim.doubt, spans: intersection(claim.doubt.spans, own) }, id)
      }
    }
  }

  /**
   * Whether this node has met its first neighbour, or joined another cluster, less than `ms` ago.
   * Also true while it has met none.
   */
  #isWithin(ms: Millis): boolean {
    const metAt = this.#arrivedAt ?? this.#init.tenures.metAt
    return metAt === undefined || this.#init.now() - metAt < ms
  }
}

/**
 * Parses what `passOn` has sent, such as `{ ageMs: 9000, homes: '17 42 99', keys: '0 8 16 20' }`:
 * two bounds for each span. Undefined if it is malformed.
 */
function readDoubt(details: Failure['details'], wall: Millis): Doubt | undefined {
  const numbers = (text: unknown): number[] => String(text).split(' ').map(Number)
  const [ageMs, missing, bounds] = [
    Number(details?.ageMs),
    numbers(details?.homes),
    numbers(details?.keys)
  ]
  const isAscending = bounds.every((bound, at) => bound > (bounds[at - 1] ?? -1))
  if (!(ageMs >= 0) || ![...missing, ...bounds].every(Number.isSafeInteger)) return undefined
  if (!isAscending || bounds.length % 2 > 0 || bounds.length > 2 * SPANS) return undefined
  const spans = bounds.flatMap((from, at): Span[] =>
    at % 2 > 0 ? [] : [[from, bounds[at + 1] as number]]
  )
  return { at: wall - ageMs, missing, ids: readIds(details?.nodes), spans }
}

// ── spans ──

/** The key ranges that `self` would be a home of, if these were all nodes. */
export function rangesAmong(
  self: NodeId,
  nodes: readonly (Placed & { machine?: string })[]
): XorRanges {
  const bytesOf = (word: Word) => Uint8Array.of(word >>> 24, word >>> 16, word >>> 8, word)
  const neighbours = nodes.map((node) => ({ ...node, position: bytesOf(node.word) }))
  return new XorRanges(self, neighbours)
}

export function spansOf(ranges: readonly Range[]): Span[] {
  const size = (bits: number): number => 2 ** (REGION_BITS - bits)
  return union(ranges.map(({ prefix, bits }) => [prefix * size(bits), (prefix + 1) * size(bits)]))
}

/** The same keys in as few spans as possible, in order. */
export function union(spans: readonly Span[]): Span[] {
  const joined: [number, number][] = []
  for (const [from, to] of spans.toSorted(([a], [b]) => a - b)) {
    const last = joined.at(-1)
    if (last !== undefined && from <= last[1]) last[1] = Math.max(last[1], to)
    else joined.push([from, to])
  }
  return joined
}

function intersection(some: readonly Span[], others: readonly Span[]): Span[] {
  return some
    .flatMap((one) =>
      others.map((other): Span => [Math.max(one[0], other[0]), Math.min(one[1], other[1])])
    )
    .filter(([from, to]) => from < to)
    .slice(0, SPANS)
}

export function covers(spans: readonly Span[], key: Key): boolean {
  const at = positionOf(key).high >>> (32 - REGION_BITS)
  return spans.some(([from, to]) => from <= at && at < to)
}
