// Optimistic protocol selection. In multistream-select, one end proposes a protocol, and the other
// accepts by echoing the proposal. libp2p waits for that echo, which costs a round trip for each
// connection and each stream. Here the first data follows the proposal at once, and only the reader
// waits. The peer sees the same bytes as ever, so this works with any release. But libp2p drops a
// stream that has ended before the connection's upgrade is complete, so a stream that is opened
// right behind the handshake has to stay open until it gets an answer.
//
// libp2p 3 declares the option `negotiateFully`, but ignores it. It does leave the selection to a
// multiplexer that offers it.
import {
  type ConnectionProtector,
  type CreateStreamOptions,
  type MessageStream,
  type NewStreamOptions,
  type StreamMessageEvent,
  type StreamMuxer,
  type StreamMuxerFactory,
  UnsupportedProtocolError,
  type UpgraderOptions
} from '@libp2p/interface'
import { HALLEY_PROTOCOLS, SWARM_PROTOCOL } from '../protocol.ts'
import { Layer } from './layer.ts'

const echoes = new WeakMap<MessageStream, Promise<void>>()

/**
 * Resolves when the peer has accepted the stream's protocol. Nothing may read the stream before.
 * Undefined if libp2p has selected the protocol in the usual way, so that there is nothing to wait
 * for.
 * @throws UnsupportedProtocolError if the peer refuses; Error if the stream ends first
 */
export function acceptance(stream: MessageStream): Promise<void> | undefined {
  return echoes.get(stream)
}

/**
 * Honours `negotiateFully: false` for Halley's protocols. The readers of other protocols would not
 * wait for the `acceptance`.
 */
export function withOptimisticStreams(factory: StreamMuxerFactory): StreamMuxerFactory {
  return {
    ...factory,
    createStreamMuxer: (connection) => optimistic(factory.createStreamMuxer(connection))
  }
}

function optimistic(muxer: StreamMuxer): StreamMuxer {
  const create = muxer.createStream.bind(muxer)
  muxer.createStream = async (options: CreateStreamOptions & NewStreamOptions = {}) => {
    const stream = await create(options)
    const { protocol = '', negotiateFully } = options
    if (
      negotiateFully !== false ||
      !(HALLEY_PROTOCOLS.has(protocol) || protocol === SWARM_PROTOCOL)
    )
      return stream
    stream.protocol = protocol
    expectEcho(stream, protocol)
    stream.send(proposalOf(protocol))
    return stream
  }
  return muxer
}

/**
 * Stands in for a dialled transport while libp2p selects the encryption. It echoes libp2p's
 * proposal at once, so that the Noise handshake begins without waiting. encrypter.ts waits for the
 * real echo before it reads.
 */
export class Proposing extends Layer {
  constructor(raw: MessageStream, protocol: string) {
    super(raw)
    expectEcho(raw, protocol)
    this.onData(proposalOf(protocol))
  }
}

/**
 * Wraps each dialled transport in `Proposing`. It protects nothing: a "protector" is just libp2p's
 * only hook between a transport and the selection.
 * @param protocol that of the node's only encrypter
 */
export function proposing(protocol: string): ConnectionProtector {
  return {
    async protect(
      raw,
      { initiator, skipEncryption }: Partial<UpgraderOptions> & { skipEncryption?: boolean } = {}
    ) {
      // Only the end that dials proposes, and a transport that encrypts by itself selects nothing.
      const selects = raw.direction === 'outbound' && initiator !== false && skipEncryption !== true
      return selects ? new Proposing(raw, protocol) : raw
    }
  }
}

/**
 * The bytes that propose a protocol: two lines, each after its length. A length below 128 is one
 * byte.
 */
function proposalOf(protocol: string): Buffer {
  const lines = ['/multistream/1.0.0\n', `${protocol}\n`]
  return Buffer.from(lines.map((line) => String.fromCharCode(line.length) + line).join(''))
}

/** Reads the peer's echo of the proposal off the stream, and settles the stream's `acceptance`. */
function expectEcho(stream: MessageStream, protocol: string): void {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  let missing = proposalOf(protocol)
  const stop = (): void => {
    stream.removeEventListener('message', read)
    for (const event of ['end', 'close'] as const) stream.removeEventListener(event, ended)
  }
  const ended = (): void => {
    stop()
    reject(new Error(`the peer has hung up before it accepted ${protocol}`))
  }
  const read = ({ data }: StreamMessageEvent): void => {
    const bytes = data.subarray()
    const echo = bytes.subarray(0, missing.length)
    if (!missing.subarray(0, echo.length).equals(echo)) {
      stop()
      return reject(new UnsupportedProtocolError(`the peer does not speak ${protocol}`))
    }
    missing = missing.subarray(echo.length)
    if (missing.length > 0) return
    stop()
    // Without a listener, the stream keeps the rest for its reader.
    stream.unshift(bytes.subarray(echo.length))
    resolve()
  }
  stream.addEventListener('message', read)
  for (const event of ['end', 'close'] as const) stream.addEventListener(event, ended)
  promise.catch((error: Error) => stream.abort(error))
  echoes.set(stream, promise)
}
