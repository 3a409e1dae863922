// Records since when each neighbour has been a home (its "tenure"), and since when it has been up.
// Membership and replication share one instance, and keep no such times of their own.
//
//   the overlay knows the node   ├────────────────────────────────────────►   homeSince
//   the node is up               ├───────────────┤        ├───────────────►
//                                              wentAt   upSince

import type { Millis } from '@halley/basics'
import { LruMap } from '@halley/basics'
import type { Key, NodeId } from '@halley/model'
import { firstWord, MEETING_MS, type Neighbour, positionOf, TRANSITION_MS } from '@halley/model'

/**
 * The homes that have come up lately, as a node stores them for its next start. Each is identified
 * by its `word`, the first 32 bits of its position. `at` is the time by the wall clock.
 */
export type Arrivals = readonly (readonly [word: number, at: Millis])[]

export interface TenuresInit {
  readonly self: NodeId
  readonly options: { readonly graceMs: Millis }
  /**
   * What this node had stored when it stopped: the words of the homes that it knew, and which of
   * them had come up lately.
   */
  readonly uptime?:
    | {
        readonly outages?: { readonly homes: readonly number[] } | undefined
        readonly arrivals?: Arrivals | undefined
      }
    | undefined
  readonly now: () => Millis
  readonly wall: () => Millis
}

/** The current period in which a home is up. */
interface Stay {
  /** The first 32 bits of the node's position. */
  readonly word: number
  readonly since: Millis
  /**
   * Since when the home is assumed to be up. Usually that is `since`. It is earlier for a neighbour
   * from before this node's restart, if the two met again soon after it. Such a neighbour counts as
   * having stayed up meanwhile.
   */
  readonly steadySince: Millis
}

/** How many homes are remembered after they have gone down. */
const PEERS = 8_192

export class Tenures {
  readonly #init: TenuresInit
  #homes = new Map<NodeId, Millis>()
  #up = new Map<NodeId, Stay>()
  readonly #went = new LruMap<NodeId, { readonly word: number; readonly at: Millis }>(PEERS)
  #startedAt: Millis | undefined
  #metAt: Millis | undefined

  constructor(init: TenuresInit) {
    this.#init = init
  }

  /** The homes that the overlay knows have changed. Some may be down. */
  setHomes(homes: readonly Neighbour[]): void {
    const { self, now } = this.#init
    this.#homes = new Map(homes.map(({ id }) => [id, this.#homes.get(id) ?? now()]))
    if (homes.some(({ id }) => id !== self)) this.#metAt ??= now()
  }

  /** The homes that are up have changed. */
  setUp(homes: readonly Neighbour[]): void {
    const before = this.#up
    this.#up = new Map(homes.map((home) => [home.id, before.get(home.id) ?? this.#beginStay(home)]))
    for (const [id, { word }] of before)
      if (!this.#up.has(id)) this.#went.set(id, { word, at: this.#init.now() })
  }

  #beginStay({ id, position }: Neighbour): Stay {
    const [word, since] = [firstWord(position), this.#init.now()]
    this.#startedAt ??= since
    const mayHaveStayed =
      id !== this.#init.self &&
      this.wentAt(id) === undefined &&
      since - this.#startedAt < MEETING_MS
    return { word, since, steadySince: mayHaveStayed ? since - this.#storedAgeOf(word) : since }
  }

  /**
   * How long a home has been up, according to what this node had stored, and assuming that it has
   * stayed up since. 0 if it was no neighbour then. Infinite if it was one, and was not among the
   * recent arrivals.
   */
  #storedAgeOf(word: number): Millis {
    const { uptime, wall } = this.#init
    if (!uptime?.outages?.homes.includes(word)) return 0
    const [, at = Number.NEGATIVE_INFINITY] =
      uptime.arrivals?.find(([other]) => other === word) ?? []
    return Math.max(0, wall() - at)
  }

  /** When this node first met another home. */
  get metAt(): Millis | undefined {
    return this.#metAt
  }

  homeSince(node: NodeId): Millis | undefined {
    return this.#homes.get(node)
  }

  upSince(node: NodeId): Millis | undefined {
    return this.#up.get(node)?.since
  }

  /** When the node last went down, or ceased to be a home. */
  wentAt(node: NodeId): Millis | undefined {
    return this.#went.peek(node)?.at
  }

  /** Whether this node has ever seen the other up as a home. */
  wasHome(node: NodeId): boolean {
    return this.#up.has(node) || this.wentAt(node) !== undefined
  }

  /**
   * The arrivals to store: those of these homes (given by their words) that have come up within
   * TRANSITION_MS.
   */
  arrivals(homes: readonly number[]): Arrivals {
    const [now, wall] = [this.#init.now(), this.#init.wall()]
    return [...this.#up.values()].flatMap(({ word, steadySince }) =>
      now - steadySince <= TRANSITION_MS && homes.includes(word)
        ? [[word, wall - (now - steadySince)] as const]
        : []
    )
  }

  /**
   * Whether the node's time as a home or stand-in of the key is over. That is so if N nodes that
   * are nearer to the key have been up for all of the last TRANSITION_MS. Replication asks this
   * before it accepts a copy from the node (replication/src/replica/senders.ts).
   *
   * A node that was down could not hand its copies over. So if it went down within the grace time,
   * and is still down or only just back, it is judged by the moment at which it went down. If it
   * has been down for longer than the grace time, its time is over.
   *
   * @param isAbsent whether a node takes no copies although it is up. It then does not count as
   *   nearer
   */
  isOver(node: NodeId, key: Key, n: number, isAbsent: (node: NodeId) => boolean): boolean {
    const now = this.#init.now()
    const [stay, went] = [this.#up.get(node), this.#went.peek(node)]
    const wentWithinGrace = went !== undefined && now - went.at < this.#init.options.graceMs
    if (stay === undefined && went !== undefined && !wentWithinGrace) return true
    const isAwayOrJustBack = now - (stay?.since ?? now) < TRANSITION_MS
    const judgedAt = wentWithinGrace && isAwayOrJustBack ? went.at : now
    // A node that was never seen as a home has no word, and counts as farther than all others.
    const distanceOf = (word: number | undefined): number =>
      word === undefined ? Number.POSITIVE_INFINITY : (word ^ positionOf(key).high) >>> 0
    const distance = distanceOf((stay ?? went)?.word)
    const isSteady = ([id, { word, steadySince }]: [NodeId, Stay]): boolean =>
      steadySince < judgedAt - TRANSITION_MS && distanceOf(word) < distance && !isAbsent(id)
    return [...this.#up].filter(isSteady).length >= n
  }
}
