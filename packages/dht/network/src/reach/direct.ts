// Direct connections to the peers of a swarm that were found through BitTorrent's Mainline DHT
// (packages/dht/mainline/src/meetings). Such a connection is Noise and yamux on a UDX stream, which
// is a reliable stream over UDP. The libp2p host does not know of it. So the peer gets channels
// (../libp2p/channels.ts), but neither joins this node's network nor sees it.
import { isIP } from 'node:net'
import { every } from '@halley/clock'
import type { MessageStream, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { type Channel, type ChannelListener, channelOf, STREAMS } from '../libp2p/channels.ts'
import { signingOnce } from '../libp2p/ciphers.ts'
import { withParts } from '../libp2p/components.ts'
import { encrypter } from '../libp2p/encrypter.ts'
import { type Muxer, muxer, WINDOW_BYTES } from '../libp2p/muxer.ts'
import type { Components, NodeLibp2p } from '../libp2p/types.ts'
import { streamLimit } from '../protocol.ts'
import type { Endpoint } from './messages.ts'
import { resumable } from './resumable-stream.ts'
import { UdpSocket } from './udp-socket.ts'
import { UdxConnection } from './udx-connection.ts'

export { UdpSocket }

/** The connection to set up, and the listener for its channels. */
interface Wanted extends ChannelListener {
  readonly direction: 'inbound' | 'outbound'
  /** The ids of the UDX streams at both ends. */
  readonly id: number
  readonly peerId: number
  readonly to: Endpoint
  /** The node that has to be there. */
  readonly peer: string
  readonly signal: AbortSignal
}

/** @throws Error if the handshake fails */
export type SecureStream = (wanted: Wanted) => Promise<DirectConnection>

const HANDSHAKE_MS = 10_000
const CLOSE_MS = 1_000
/**
 * After this many seconds without a byte from the peer, the connection is pinged, counts as silent,
 * and is aborted. The seconds are counted in ticks, so a pause of this process does not count as
 * silence.
 */
const QUIET = { ping: 4, silent: 10, dead: 55 }
/** Seconds for which a connection stays after its last channel, in case another follows. */
const LINGER = 10

/**
 * Returns a function that, for a UDP socket, returns the function that sets up connections on it.
 * They use the host's key.
 */
export function directConnections(host: NodeLibp2p): (socket: UdpSocket) => SecureStream {
  const { components } = host as unknown as { components: Components }
  const noise = encrypter(withParts(components, { privateKey: signingOnce(components.privateKey) }))
  const yamux = muxer({
    ...streamLimit(STREAMS),
    enableKeepAlive: false,
    streamOptions: { maxStreamWindowSize: WINDOW_BYTES }
  })()
  const log = components.logger.forComponent('halley:direct')
  return (socket) => async (wanted) => {
    const { direction, id, peerId, to, peer } = wanted
    const address = multiaddr(`/ip${isIP(to.host)}/${to.host}/udp/${to.port}`)
    const raw = new UdxConnection(resumable(socket, id, peerId, to), address, direction, log)
    const signal = AbortSignal.any([wanted.signal, AbortSignal.timeout(HANDSHAKE_MS)])
    try {
      const secure = direction === 'inbound' ? noise.secureInbound : noise.secureOutbound
      const { connection, remotePeer } = await secure(raw, {
        signal,
        skipStreamMuxerNegotiation: true
      })
      signal.throwIfAborted()
      if (remotePeer.toString() !== peer) throw new Error('another node has answered')
      return new DirectConnection(raw, yamux.createStreamMuxer(connection), wanted)
    } catch (error) {
      raw.abort(error as Error)
      throw error
    }
  }
}

export class DirectConnection {
  readonly peer: string
  readonly isDirect = true
  readonly closed: Promise<unknown>
  readonly #raw: MessageStream
  readonly #muxer: Muxer
  readonly #onChange: () => void
  /** Seconds since the last byte arrived. */
  #quiet = 0
  /** Seconds since the last channel ended. */
  #unused = 0

  constructor(
    raw: MessageStream,
    muxer: Muxer,
    { peer, onChannel, onChange }: ChannelListener & { peer: string }
  ) {
    this.peer = peer
    this.#raw = raw
    this.#muxer = muxer
    this.#onChange = onChange
    raw.addEventListener('message', () => (this.#quiet = 0))
    muxer.addEventListener('stream', ({ detail }) => onChannel(this.#channelOf(detail)))
    const stop = every(1_000, () => this.#tick())
    this.closed = new Promise((resolve) => raw.addEventListener('close', resolve)).then(stop)
  }

  get isSilent(): boolean {
    return this.#quiet >= QUIET.silent
  }

  get isLive(): boolean {
    return this.#raw.status === 'open' && this.#unused < LINGER && !this.isSilent
  }

  async openChannel(): Promise<Channel> {
    return this.#channelOf(await this.#muxer.createStream())
  }

  /** Delivers what was sent, unless the peer takes too long. */
  async close(): Promise<void> {
    this.#unused = LINGER
    await this.#raw
      .close({ signal: AbortSignal.timeout(CLOSE_MS) })
      .catch((error) => this.#raw.abort(error))
  }

  #channelOf(stream: Stream): Channel {
    this.#unused = 0
    return channelOf(stream, this)
  }

  #tick(): void {
    this.#quiet++
    this.#unused = this.#muxer.streams.length === 0 ? this.#unused + 1 : 0
    if (this.#unused === LINGER) void this.close()
    else if (this.#quiet >= QUIET.dead) this.#raw.abort(new Error('the peer is silent'))
    else if (this.#quiet === QUIET.silent) this.#onChange()
    else if (this.#quiet === QUIET.ping)
      this.#muxer.ping?.({}).catch((error) => this.#raw.abort(error))
  }
}
