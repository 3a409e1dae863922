// Makes a stream that was cut off end with an error. When a connection ends, for whatever reason,
// yamux ends its streams as if the peer had closed them. A reader would then take a part of a file
// for all of it.
//
// A reset is used, and not an abort, because the reader then still gets the bytes that have
// arrived. A "goodbye" is yamux's frame Go Away, with which one end announces that it closes the
// connection.
import type { Stream, StreamMuxer } from '@libp2p/interface'
import { type AbstractStream, AbstractStreamMuxer } from '@libp2p/utils'
import { isOwnProtocol } from '../protocol.ts'

/**
 * Resets the streams that were cut off. To be called when the transport has ended, before yamux
 * hears of it. A stream is cut off if it has unsent bytes, or if the peer has not closed it. A
 * reader gets no error if this node has closed the connection itself, as in a stop. The node has
 * then cancelled the reads, and cannot tell an incomplete file from a feed that never ends.
 */
export function resetCutOff({ streams, status }: StreamMuxer): void {
  const isUnexpected = status === 'open'
  for (const stream of resettable(streams))
    if (stream.writeBufferLength > 0 || (isUnexpected && stream.remoteWriteStatus !== 'closed'))
      stream.onRemoteReset()
}

/**
 * Fails the program's streams that have unsent bytes when the peer says goodbye. Yamux then ends
 * them at once, before the transport ends. Halley's own streams are left alone, because a relay
 * would drop the peer's last bytes after a reset.
 */
export function resetUnsentAtPeersGoodbye(muxer: StreamMuxer): void {
  if (!(muxer instanceof AbstractStreamMuxer)) return
  const endStreams = muxer.onTransportClosed.bind(muxer)
  muxer.onTransportClosed = (error) => {
    for (const stream of resettable(muxer.streams))
      if (stream.writeBufferLength > 0 && !isOwnProtocol(stream.protocol)) stream.onRemoteReset()
    endStreams(error)
  }
}

/**
 * Resets the streams that have unsent bytes. To be called before this node says goodbye. Yamux does
 * not wait for a stream that was closing already, so the peer would miss its last bytes.
 */
export function resetUnsent(streams: readonly Stream[]): void {
  for (const stream of resettable(streams)) {
    if (stream.writeBufferLength > 0)
      stream.sendReset(new Error('the connection ends before all bytes are sent'))
  }
}

/** Ends a stream with an error at both ends. */
export function cutOff(stream: Stream): void {
  if (!isResettable(stream) || stream.status !== 'open') return
  stream.sendReset(new Error('the node stops before all bytes are sent'))
  stream.onRemoteReset()
}

/**
 * Resets the streams that are closing. To be called before a connection is aborted. A `close()`
 * that waits for room would otherwise never settle.
 */
export function resetClosing(streams: readonly Stream[]): void {
  for (const stream of resettable(streams))
    if (stream.writeStatus === 'closing') stream.onRemoteReset()
}

function resettable(streams: readonly Stream[]): AbstractStream[] {
  return streams.filter(isResettable)
}

/**
 * `instanceof` would miss the streams of a program's own multiplexer, because the package has its
 * own copy of their class.
 */
function isResettable(stream: Stream): stream is AbstractStream {
  return 'sendReset' in stream && 'onRemoteReset' in stream
}
