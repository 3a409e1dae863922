// On an open network, pings the neighbours that may leave at any moment, so that their copies are
// restored within seconds. An object is lost when all its homes fail before that repair, so the
// risk falls with the square of the repair time. The network's own heartbeats would take half a
// minute to notice a silent node.
//
// On a slow link a ping waits behind large messages. So a late answer only makes a stand-in fetch
// the node's copies. The node does not count as down, which would fail the requests that wait for
// it.
import type { Deadline, Millis } from '@halley/basics'
import type { NodeId, Ranges } from '@halley/model'
import type { Parts } from '../parts.ts'
import { type HomeRanges, quickly } from './home-ranges.ts'

export interface FailureDetectorInit extends Parts {
  readonly homeRanges: HomeRanges
}

export class FailureDetector {
  readonly #init: FailureDetectorInit
  #watched: readonly NodeId[] = []
  /** Nodes that have not been heard since the last pings. */
  readonly #unheard = new Set<NodeId>()
  /** The unheard nodes whose time is up. */
  readonly #silent = new Set<NodeId>()
  /**
   * Ticks alternate between pinging and checking the answers. True from a ping until its check.
   */
  #isAwaiting = false
  #nextAt: Millis = 0

  constructor(init: FailureDetectorInit) {
    this.#init = init
  }

  /**
   * Watches the homes of the keys for which this node is a home, or the next stand-in.
   * @param views the ranges with and without the nodes that are skipped
   */
  rangesChanged(views: readonly Ranges[], now: Millis): void {
    const { self, n, standings, isDown } = this.#init
    const homes = new Set(
      views.flatMap((ranges) => ranges.of(n + 1).flatMap((range) => range.homes))
    )
    this.#watched = [...homes].filter((node) => node !== self && standings.mayVanish(node))
    // A silent node that is no longer watched is counted as up again. From now on only the
    // network's own heartbeats judge it.
    for (const node of this.#silent)
      if (!homes.has(node) && this.#silent.delete(node) && !isDown(node))
        this.#init.homeRanges.up(node, now)
  }

  heard(node: NodeId, now: Millis): void {
    this.#unheard.delete(node)
    if (this.#silent.delete(node)) this.#init.homeRanges.up(node, now)
  }

  /** This node has fallen behind, so answers may be waiting unread. */
  lostTime(ms: Millis): void {
    if (this.#isAwaiting) this.#nextAt += ms
  }

  deadline(): Deadline | undefined {
    return this.#watched.length === 0
      ? undefined
      : { at: this.#nextAt, reason: 'watch the neighbours' }
  }

  /** Pings, and half an interval later looks who has answered. */
  tick(now: Millis): void {
    if (this.#watched.length === 0 || now < this.#nextAt) return
    const { options, standings, homeRanges, isDown, send } = this.#init
    this.#nextAt = now + Math.ceil(quickly(options) / 2)
    this.#isAwaiting = !this.#isAwaiting
    for (const node of this.#unheard) {
      this.#silent.add(node)
      homeRanges.down(node, now, true)
    }
    this.#unheard.clear()
    if (!this.#isAwaiting) return
    this.#watched = this.#watched.filter((node) => standings.mayVanish(node))
    for (const node of this.#watched.filter((one) => !isDown(one))) {
      this.#unheard.add(node)
      send(node, { type: 'ping', id: 0 })
    }
  }
}
