// Tells a slow line from a silent peer, so that requests wait for it instead of failing over.
//
// A line is the network path to a peer. It is slow while bytes keep arriving without completing a
// frame. Only the receiver sees that, because the sender's kernel buffers megabytes at once. So the
// receiver answers with an empty frame, a receipt, and both nodes extend the timeouts of their RPCs
// to each other.
import { steadyMs } from '@halley/clock'
import type { Connection, Libp2p } from '@libp2p/interface'
import { onBytesOf } from '../libp2p/heartbeats.ts'
import { onDisconnect } from '../libp2p/stalls.ts'
import type { NodeId } from '../port.ts'

/**
 * A receipt is due after this time, and after this many bytes. On a line of at least about 32
 * kbit/s, it then arrives before an RPC times out.
 */
const RECEIPT = { ms: 250, bytes: 4_096 }
/** Bytes that follow a longer pause belong to another transfer. */
const PAUSE_MS = 1_000

/**
 * A full line loses packets, and nothing arrives until TCP has sent them again, which can take two
 * seconds. So each report of a slow line is repeated this many times, at intervals below the
 * timeout of an RPC.
 */
const REPEAT = { times: 2, ms: 750 }

const EMPTY = new Uint8Array(0)

interface SlowLinesParent {
  send(peer: NodeId, frame: Uint8Array): void
  /** The line to the peer is slow, in either direction. */
  onSlow(peer: NodeId): void
}

/** What has arrived from a peer since its last frame, or since the last receipt. */
interface Arrivals {
  bytes: number
  firstMs: number
  lastMs: number
  /** Repeats the last report. */
  timer?: NodeJS.Timeout
}

export class SlowLines {
  readonly #parent: SlowLinesParent
  readonly #peers = new Map<NodeId, Arrivals>()

  constructor(host: Pick<Libp2p, 'addEventListener' | 'getConnections'>, parent: SlowLinesParent) {
    this.#parent = parent
    onDisconnect(host, (peer) => this.#peers.delete(peer))
  }

  /** A node of the same cluster is connected. */
  onAdmitted(connection: Connection): void {
    if (connection.status !== 'open') return
    const peer = connection.remotePeer.toString()
    this.#peers.set(peer, { bytes: 0, firstMs: 0, lastMs: 0 })
    onBytesOf(connection, ({ data }) => this.#onBytes(peer, data.byteLength))
  }

  /** Notes a frame from the peer. Returns whether it is a receipt, which has then been handled. */
  takes(peer: NodeId, frame: Uint8Array): boolean {
    const arrivals = this.#peers.get(peer)
    if (arrivals !== undefined) arrivals.bytes = 0
    const isReceipt = frame.length === 0
    if (isReceipt) this.#report(peer)
    return isReceipt
  }

  #onBytes(peer: NodeId, bytes: number): void {
    const arrivals = this.#peers.get(peer)
    if (arrivals === undefined) return
    const now = steadyMs()
    if (now - arrivals.lastMs > PAUSE_MS) arrivals.bytes = 0
    if (arrivals.bytes === 0) arrivals.firstMs = now
    arrivals.lastMs = now
    arrivals.bytes += bytes
    if (arrivals.bytes < RECEIPT.bytes || now - arrivals.firstMs < RECEIPT.ms) return
    arrivals.bytes = 0
    this.#report(peer)
    this.#parent.send(peer, EMPTY)
  }

  #report(peer: NodeId, repeats = REPEAT.times): void {
    this.#parent.onSlow(peer)
    const arrivals = this.#peers.get(peer)
    if (arrivals === undefined) return
    clearTimeout(arrivals.timer)
    const repeat = (): void => {
      if (this.#peers.get(peer) === arrivals) this.#report(peer, repeats - 1)
    }
    if (repeats > 0) arrivals.timer = setTimeout(repeat, REPEAT.ms).unref()
  }
}
