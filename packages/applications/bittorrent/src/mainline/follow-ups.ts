// Finds the announcements that a gateway's clients have made at other nodes of the Mainline DHT, so
// that proximity.ts has peers to choose from.
//
// A client that knows the rest of Mainline announces itself at the nodes nearest to the info-hash,
// which are rarely gateways. So once two clients have asked this gateway for a swarm, the gateway
// looks the swarm up in Mainline itself. Of the peers that it finds, it accepts only the clients
// that have asked, because it has measured the round-trip time to no others.

import { LruMap, TokenBucket } from '@halley/basics'
import { type Endpoint, hexOf, showEndpoint } from '@halley/mainline'
import { FOLLOW_UPS } from './limits.ts'
import type { MeasuredClient } from './proximity.ts'

export interface FollowUpsParts {
  lookUp(infoHash: Uint8Array, onPeer: (peer: Endpoint) => void): void
  /** Called when Mainline lists a client as a peer. */
  onFound(infoHash: Uint8Array, asker: Asker): void
}

/** A client that has asked this gateway for the peers of a swarm. */
export interface Asker {
  readonly client: MeasuredClient
  readonly seed: boolean
  readonly program?: string | undefined
}

export class FollowUps {
  readonly #parts: FollowUpsParts
  readonly #budget = new TokenBucket(FOLLOW_UPS.rate)
  /** The clients that were not found yet, by info-hash, and then by address and port. */
  readonly #askers = new LruMap<string, LruMap<string, Asker>>(FOLLOW_UPS.swarms)
  /**
   * The swarms to look up, the next first, each with the time of its next try and the tries that
   * are left.
   */
  readonly #due = new Map<string, { readonly at: number; left: number }>()

  constructor(parts: FollowUpsParts) {
    this.#parts = parts
  }

  get isWaiting(): boolean {
    return this.#due.size > 0
  }

  asked(infoHash: Uint8Array, asker: Asker, now: number): void {
    const [swarm, name] = [hexOf(infoHash), showEndpoint(asker.client)]
    // The first client of a swarm causes no lookup, because clients refresh their routing tables by
    // asking for random info-hashes.
    const isShared = this.#askers.peek(swarm) !== undefined
    const askers = this.#askers.getOrInsertComputed(
      swarm,
      () => new LruMap<string, Asker>(FOLLOW_UPS.clients)
    )
    if (isShared && askers.peek(name) === undefined && this.#due.size < FOLLOW_UPS.swarms)
      this.#due.set(swarm, {
        at: this.#due.get(swarm)?.at ?? now + FOLLOW_UPS.waitMs,
        left: FOLLOW_UPS.tries
      })
    askers.set(name, asker)
  }

  /** Begins the lookups that are due. */
  run(now: number): void {
    for (const [swarm, { at, left }] of this.#due) {
      if (at > now) return
      const askers = this.#askers.peek(swarm)
      if (askers?.size && !this.#budget.take(now)) return
      this.#due.delete(swarm)
      if (!askers?.size) continue
      if (left > 1) this.#due.set(swarm, { at: now + FOLLOW_UPS.waitMs, left: left - 1 })
      const infoHash = Buffer.from(swarm, 'hex')
      this.#parts.lookUp(infoHash, (peer) => {
        const asker = askers.take(showEndpoint(peer))
        if (asker !== undefined) this.#parts.onFound(infoHash, asker)
      })
    }
  }
}
