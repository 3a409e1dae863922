// Pings the neighbours that may vanish at any moment, so that their copies are restored within seconds. An object is lost when all its homes
// fail within that time, so the risk falls with its square. The network's own heartbeats would take half a minute to notice a silent node.
import type { Deadline, Millis, NodeId, Ranges } from '@halley/model'
import type { Standings } from '../preference-lists.ts'
import type { Rpcs } from '../rpc.ts'
import { type HomeRangesOptions, quickly } from './home-ranges.ts'

export interface VigilInit {
  readonly self: NodeId
  /** The default N. */
  readonly n: number
  readonly options: HomeRangesOptions & { readonly replicaTimeoutMs: Millis }
  readonly standings: Standings
  readonly rpcs: Rpcs
  readonly isDown: (node: NodeId) => boolean
}

/** The answer needs no handling, and an RPC that times out makes its node count as down. */
const PING = { background: true, answered: () => {}, unanswered: () => {} } as const

export class Vigil {
  readonly #init: VigilInit
  #watched: readonly NodeId[] = []
  #nextAt: Millis = 0

  constructor(init: VigilInit) {
    this.#init = init
  }

  /** Watches the homes of the keys for which this node is a home, or the next stand-in. */
  rangesChanged(ranges: Ranges): void {
    const { self, n, standings } = this.#init
    this.#watched = [...new Set(ranges.of(n + 1).flatMap(({ homes }) => homes))].filter(
      (node) => node !== self && standings.mayVanish(node)
    )
  }

  deadline(): Deadline | undefined {
    return this.#watched.length === 0 ? undefined : { at: this.#nextAt, reason: 'ping the neighbours' }
  }

  tick(now: Millis): void {
    if (this.#watched.length === 0 || now < this.#nextAt) return
    const { options, standings, rpcs, isDown } = this.#init
    this.#nextAt = now + quickly(options)
    this.#watched = this.#watched.filter((node) => standings.mayVanish(node))
    for (const node of this.#watched)
      if (!isDown(node)) rpcs.ask(node, now + options.replicaTimeoutMs, (id) => ({ type: 'ping', id }), PING)
  }
}
