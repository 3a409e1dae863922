// The public types of `topics.join`. They are apart from its code, which a node loads only when it
// first joins a topic.
import type { EventEmitter } from 'node:events'
import type { Duplex } from 'node:stream'

export interface SwarmOptions {
  /**
   * The most sockets at a time, or `Infinity`. The node dials until it has half as many, and keeps
   * the rest for peers that dial it. Default: 32.
   */
  readonly maxPeers?: number | undefined
  /** Whether the node searches for peers and dials them. Default: true. */
  readonly dial?: boolean | undefined
  /**
   * Whether the node announces itself and accepts peers that dial it. Without that, it dials up to
   * `maxPeers`. Default: true.
   */
  readonly accept?: boolean | undefined
  /**
   * Is asked before each socket, whichever side dials. A peer for whose id it returns true gets
   * none.
   */
  readonly refuse?: ((id: string) => boolean) | undefined
}

export interface SwarmPeer {
  /** The id of the peer's node, which the connection has authenticated. */
  readonly id: string
  /** Whether this node has dialled. It is true at exactly one end of a socket. */
  readonly isInitiator: boolean
}

export interface SwarmEvents {
  /** A new socket. One that opens while there is no listener is kept for the next listener. */
  peer: [socket: SwarmSocket, peer: SwarmPeer]
  /**
   * A further socket, which a peer has opened with `open`. Without a listener, these are refused.
   */
  socket: [socket: SwarmSocket, peer: SwarmPeer]
  /**
   * An announcement or a search has failed and will be repeated, a NAT leaves no path, or `refuse`
   * has thrown. Without a listener, the node logs `swarm-failed`.
   */
  warning: [error: Error & { readonly code?: string }]
}

/**
 * This node's part in a [topic that it has joined](../build/swarms.md).
 *
 * A node opens at most 1,024 sockets to one peer. A connection that was opened only for a swarm is
 * closed 5 to 10 s after its last socket, unless the program has a stream on it or has tagged the
 * peer. So a visiting node that has joined a swarm restores lost connections to other visiting
 * nodes only for its sockets.
 */
export interface Swarm extends EventEmitter<SwarmEvents>, AsyncDisposable {
  /** The sockets of the connected peers, by their ids. */
  readonly peers: ReadonlyMap<string, SwarmSocket>
  /**
   * Opens a further socket to a peer in `peers`, which gets it in the event `socket`.
   * @throws Error ENOTCONN if that is no such peer; ECONNREFUSED; ECONNRESET if it does not answer
   */
  open(id: string): Promise<SwarmSocket>
  /**
   * Resolves when the node is announced at one of its sources, has searched it, and has tried the
   * peers that it chose. Also resolves when it leaves.
   * @throws Error if the first announcement or search fails at every source. The swarm keeps trying
   *   nevertheless
   */
  ready(): Promise<void>
  /**
   * Withdraws the announcement, delivers what was written, and closes the sockets. A peer reads a
   * clean end only from a socket whose `end` was called. `node.stop()` and `await using` leave too.
   * The delivery ends after two minutes, or when the peer has taken nothing for 20 s.
   */
  leave(): Promise<void>
}

/**
 * An encrypted stream of bytes to one peer. Each direction ends separately. A cut destroys it with
 * an error whose `code` is `ECONNRESET`.
 */
export interface SwarmSocket extends Duplex {
  /**
   * False while the bytes travel through a relay. The socket moves to a direct connection as soon
   * as there is one. The first 64 KiB leave at once, and the rest waits up to 5 s for that move.
   */
  readonly isDirect: boolean
  /** The bytes that have arrived. */
  readonly bytesRead: number
  /** The bytes that have been sent. */
  readonly bytesWritten: number
  /**
   * Emits `timeout` when no bytes have passed for so long, and leaves the socket open. 0 ends this.
   */
  setTimeout(ms: number, listener?: () => void): this
  /** Ends the socket, and destroys it when the peer has all bytes. */
  destroySoon(): void
  /** Does nothing, because the node pings its connections. */
  setKeepAlive(enable?: boolean, initialDelay?: number): this
  /** Does nothing, because writes are not delayed. */
  setNoDelay(noDelay?: boolean): this
  /** Does nothing, because the node keeps the process alive until it stops. */
  ref(): this
  /** Does nothing, like `ref`. */
  unref(): this
  /** The incoming bytes, for `it-pipe`. */
  readonly source: AsyncGenerator<Buffer, undefined>
  /** Writes all chunks and ends the socket, for `it-pipe`. It also takes a `Uint8ArrayList`. */
  readonly sink: (source: AsyncIterable<SwarmChunk> | Iterable<SwarmChunk>) => Promise<void>
  /**
   * A loop that reads to the end leaves the socket open for an answer. One that is left early
   * destroys it.
   */
  [Symbol.asyncIterator](): AsyncGenerator<Buffer, undefined>
}

export type SwarmChunk =
  | string
  | {
      /** Returns the bytes of the chunk. */
      subarray(): Uint8Array
    }
