// Closes the connection of a peer that violates a protocol, and reports the fault.
//
// Code that meets an invalid message aborts its stream with the error; libp2p does the same when a
// protocol handler throws. One middleware watches how every stream ends. Timeouts, resets and lost
// connections are not faults.
// Nor is anything that happens in identify, in ping, or in the protocols of the embedding program
// (the one that runs this node).
import type { Connection, Libp2p, MessageStream, StreamMessageEvent } from '@libp2p/interface'
import { messageOf, NetworkError, type NetworkErrorCode } from './errors.ts'
import { resetClosing } from './libp2p/cut-off.ts'
import { HALLEY_PROTOCOLS } from './protocol.ts'

const FAULT_CODES: ReadonlySet<NetworkErrorCode> = new Set([
  'FRAME_TOO_LARGE',
  'FRAME_TRUNCATED',
  'PROTOCOL_VIOLATED'
])

/** The errors of libp2p's decoders, and those of a bug that a message has triggered. */
const FAULT_NAMES = /^(Invalid\w*|Type|Range|Syntax)Error$/

/** libp2p's InvalidMultiaddrError when it closes the second of two connections to an address. */
const DUPLICATE = 'Duplicate multiaddr connection'

/** The reason may quote the peer, and ends up in the log. */
const REASON_CHARACTERS = 200

export function violation(reason: string, cause?: unknown): NetworkError {
  return new NetworkError('PROTOCOL_VIOLATED', reason, {}, cause)
}

/** Reports at most one fault for each connection. */
export function watchStreams(libp2p: Libp2p, onFault: (fault: NetworkError) => void): void {
  const ended = new WeakSet<Connection>()
  libp2p.use((stream, connection, next) => {
    if (!HALLEY_PROTOCOLS.has(stream.protocol)) return next(stream, connection)
    stream.addEventListener('close', ({ error }) => {
      if (error === undefined || !isFault(error) || ended.has(connection)) return
      ended.add(connection)
      const { code, details } = error instanceof NetworkError ? error : violation('')
      const reason = error.message.slice(0, REASON_CHARACTERS).replace(/[^ -~]/g, '?')
      const where = { peer: connection.remotePeer.toString(), protocol: stream.protocol }
      onFault(new NetworkError(code, reason, { ...details, ...where }, error))
      // The connection is closed later, because the muxer may be in the middle of a frame.
      queueMicrotask(() => hangUp(connection, 'the peer broke the protocol'))
    })
    next(stream, connection)
  })
}

function isFault(error: Error): boolean {
  if (error instanceof NetworkError) return FAULT_CODES.has(error.code)
  return FAULT_NAMES.test(error.name) && error.message !== DUPLICATE
}

/**
 * Aborts a stream once more than this many bytes have arrived while `counts` was true. Returns a
 * function that lifts the limit.
 *
 * The stream's reader must already be attached, or be attached without an intervening `await`: a
 * stream that has any listener buffers nothing.
 */
export function limitBytes(
  stream: MessageStream,
  max: number,
  counts = (): boolean => true
): () => void {
  let bytes = 0
  const count = ({ data }: StreamMessageEvent): void => {
    if (counts()) bytes += data.byteLength
    // The reader gets these bytes first, and must not find the stream aborted in the middle of
    // them.
    if (bytes > max) queueMicrotask(() => stream.abort(violation(`more than ${max} bytes`)))
  }
  stream.addEventListener('message', count)
  return () => stream.removeEventListener('message', count)
}

/**
 * Wraps one stream's error for aborting another, so that the second stream's peer is not blamed for
 * the fault.
 */
export function forwardedError(error: unknown): Error {
  return new Error(messageOf(error), { cause: error })
}

/** Aborts a connection. Never throws. */
export function hangUp(connection: Connection, reason: string): void {
  try {
    resetClosing(connection.streams)
    connection.abort(new Error(reason))
  } catch {
    // The muxer could not send its goodbye, because the transport is closing already.
  }
}
