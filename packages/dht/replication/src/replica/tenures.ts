// Decides whether a node has lately been one of a key's homes or stand-ins in the overlay. senders.ts refuses changes to a guarded object from a node that
// has not. A node has not if N nodes that are nearer to the key have been up throughout the last ten minutes.
//
// A node that was away could hand nothing over. So if it went within the grace time, it is judged by the situation when it went.
//
// After a restart, a former neighbour that is soon met again counts as having stayed up, since the time that this node had stored for it.
import { type Key, LruMap, type Millis, type Neighbour, type NodeId, positionOf } from '@halley/model'
import type { UptimeRecord } from '../effects.ts'
import type { Parts } from '../parts.ts'
import { firstWord } from '../repair/home-ranges.ts'

export interface TenuresInit extends Pick<Parts, 'self' | 'now' | 'wall'> {
  readonly options: { readonly graceMs: Millis }
  /** What this node had stored when it stopped. */
  readonly uptime: Pick<UptimeRecord, 'outages' | 'arrivals'> | undefined
}

interface Tenure {
  /** The first 32 bits of the node's position. */
  readonly word: number
  /** Since when the node has been up, as a home. Undefined while it is not. */
  since: Millis | undefined
  /** When that last ended. */
  wentAt?: Millis
}

const LATELY_MS = 600_000

/** A node meets its former neighbours again within this time after its start. */
const MEETING_MS = 60_000

const PEERS = 8_192

export class Tenures {
  readonly #init: TenuresInit
  readonly #tenures = new LruMap<NodeId, Tenure>(PEERS)
  #up = new Map<NodeId, Tenure>()
  #startedAt: Millis | undefined

  constructor(init: TenuresInit) {
    this.#init = init
  }

  /** The homes that are up have changed. */
  update(neighbours: readonly Neighbour[]): void {
    const { self } = this.#init
    const now = this.#init.now()
    this.#startedAt ??= now
    const up = new Map<NodeId, Tenure>()
    for (const { id, position } of neighbours) {
      const tenure = this.#tenures.get(id) ?? { word: firstWord(position), since: undefined }
      const mayHaveStayed = id !== self && tenure.wentAt === undefined && now - this.#startedAt < MEETING_MS
      tenure.since ??= mayHaveStayed ? now - this.#storedAgeOf(tenure.word) : now
      this.#tenures.set(id, tenure)
      up.set(id, tenure)
    }
    for (const [id, tenure] of this.#up)
      if (!up.has(id)) Object.assign(tenure, { since: undefined, wentAt: now })
    this.#up = up
  }

  /** How long the node has been up, if it has stayed since this node stopped. Infinite for a former neighbour that had not come lately. */
  #storedAgeOf(word: number): Millis {
    const { uptime, wall } = this.#init
    if (!uptime?.outages?.homes.includes(word)) return 0
    const [, at = Number.NEGATIVE_INFINITY] = uptime.arrivals?.find(([other]) => other === word) ?? []
    return Math.max(0, wall() - at)
  }

  /** Those of the homes that have come up lately, to be stored. */
  arrivals(homes: readonly number[]): NonNullable<UptimeRecord['arrivals']> {
    const [now, wall] = [this.#init.now(), this.#init.wall()]
    return [...this.#up.values()].flatMap(({ word, since = now }) =>
      now - since <= LATELY_MS && homes.includes(word) ? [[word, wall - (now - since)] as const] : []
    )
  }

  /** Whether the node has not been a home or stand-in of the key lately. @param isAbsent whether a node that is up takes no copies */
  isOver(node: NodeId, key: Key, n: number, isAbsent: (node: NodeId) => boolean): boolean {
    const now = this.#init.now()
    const tenure = this.#tenures.peek(node)
    const { since, wentAt = Number.NEGATIVE_INFINITY } = tenure ?? {}
    const wentWithinGrace = now - wentAt < this.#init.options.graceMs
    if (tenure !== undefined && since === undefined && !wentWithinGrace) return true
    const isAwayOrJustBack = now - (since ?? now) < LATELY_MS
    const judgedAt = wentWithinGrace && isAwayOrJustBack ? wentAt : now
    const distanceOf = ({ word }: Tenure): number => (word ^ positionOf(key).high) >>> 0
    const distance = tenure === undefined ? Number.POSITIVE_INFINITY : distanceOf(tenure)
    const isSteady = ([id, other]: [NodeId, Tenure]): boolean =>
      (other.since as Millis) < judgedAt - LATELY_MS && distanceOf(other) < distance && !isAbsent(id)
    return [...this.#up].filter(isSteady).length >= n
  }
}
