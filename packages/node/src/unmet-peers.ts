// Holds messages that only newer versions can read until the receiver's version is known. A peer announces its version when it connects, so
// just after a start it is unknown. A ping, which every version reads, opens the connection instead.
import { LruMap, type Message, type NodeId } from '@halley/model'

/** Beyond these limits the oldest are dropped, as the network might have done. */
const PEERS = 256
const MESSAGES = 16

export class UnmetPeers {
  readonly #held = new LruMap<NodeId, Message[]>(PEERS)

  /** Returns the message to send instead. */
  hold(peer: NodeId, message: Message): Message {
    this.#held.set(peer, [...(this.#held.get(peer) ?? []), message].slice(-MESSAGES))
    return { type: 'ping', id: 0 }
  }

  /** Removes and returns what waits for the peer. */
  take(peer: NodeId): readonly Message[] {
    return this.#held.take(peer) ?? []
  }
}
