// Makes a stream that was cut off end with an error. When a connection ends, for whatever reason, yamux ends its streams as if the peer had closed
// them. A reader would then take a part of a file for all of it.
//
// A reset is used, and not an abort, because it leaves the reader the bytes that have arrived.
import type { Stream, StreamMuxer } from '@libp2p/interface'
import { AbstractStream } from '@libp2p/utils'

/** The streams that have received nothing since this node set out to close their connection (linger.ts). */
export const idleAtClose = new WeakSet<Stream>()

/**
 * To be called when the transport has ended, before yamux hears of it. A stream is cut off if it has unsent bytes, or if the peer has not
 * closed it. If this node closes the connection itself, as in a stop, linger.ts decides about the readers.
 */
export function resetCutOff({ streams, status }: StreamMuxer): void {
  for (const stream of resettable(streams)) {
    const isUnexpected = status === 'open' && !idleAtClose.has(stream)
    if (stream.writeBufferLength > 0 || (isUnexpected && stream.remoteWriteStatus !== 'closed'))
      stream.onRemoteReset()
  }
}

/** To be called before this node says goodbye. Yamux does not wait for a stream that was closing already, so the peer would miss its last bytes. */
export function resetUnsent(streams: readonly Stream[]): void {
  for (const stream of resettable(streams)) {
    if (stream.writeBufferLength > 0)
      stream.sendReset(new Error('the connection ends before all bytes are sent'))
  }
}

/** To be called before a connection is aborted. A `close()` that waits for room would otherwise never settle. */
export function resetClosing(streams: readonly Stream[]): void {
  for (const stream of resettable(streams)) if (stream.writeStatus === 'closing') stream.onRemoteReset()
}

export function resettable(streams: readonly Stream[]): AbstractStream[] {
  return streams.filter((stream) => stream instanceof AbstractStream)
}
