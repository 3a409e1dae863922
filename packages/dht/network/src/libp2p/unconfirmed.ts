// Knows whether a connection may still hold bytes that the program has written. closing.ts and
// stalls.ts ask this before they give up a connection.
//
// The streams cannot tell that. Their bytes move on into the buffers of the system and of relays,
// and a stream is removed from its connection once both ends have closed it. So the writes are
// counted here. A write is "confirmed" when the peer has answered a ping that was sent after it.
import type { Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { isProgramStream } from '../protocol.ts'
import { byTimeline } from './muxer.ts'

/**
 * The least time between two pings that confirm closed streams, so that a program with a stream for
 * each request pays for few of them.
 */
const CONFIRM_MS = 1_000

/** The program's writes on one connection. */
interface Writes {
  /** Counts the writes. The end of a stream is one too. */
  made: number
  /** The number of each stream's last write, until that is confirmed or the stream has failed. */
  readonly unconfirmed: Map<Stream, number>
  /**
   * How much had been written when the ping in flight was sent. Yamux lets further pings share its
   * answer, so they confirm no more than that.
   */
  pinged: { readonly made: number; readonly socketBytes: number | undefined } | undefined
  /** What the socket had written before the last ping that was answered. */
  confirmedBytes: number
  isConfirming: boolean
}

const writesOn = new WeakMap<Connection, Writes>()
/** The streams that the peer has closed after this node, as it does when it has answered. */
const answered = new WeakSet<Stream>()

function writesOf(connection: Connection): Writes {
  return writesOn.getOrInsertComputed(connection, () => ({
    made: 0,
    unconfirmed: new Map(),
    pinged: undefined,
    confirmedBytes: 0,
    isConfirming: false
  }))
}

/**
 * Starts counting the writes to the program's streams.
 * @param ping sends a ping that confirms them, and never rejects
 */
export function noteProgramStreams(
  host: Libp2p,
  ping: (connection: Connection) => Promise<unknown>
): void {
  // Pings until the writes of all closed streams are confirmed. The next heartbeat would be too
  // late: if the peer vanished before it, a stop would wait for bytes that have long arrived.
  async function confirmClosed(connection: Connection): Promise<void> {
    const writes = writesOf(connection)
    if (writes.isConfirming) return
    writes.isConfirming = true
    const isClosed = ({ writeStatus }: Stream): boolean => writeStatus === 'closed'
    while (connection.status === 'open' && writes.unconfirmed.keys().some(isClosed)) {
      await ping(connection)
      await pause(CONFIRM_MS, undefined, { ref: false })
    }
    writes.isConfirming = false
  }

  host.use((stream, connection, next) => {
    if (isProgramStream(stream))
      follow(stream, writesOf(connection), () => void confirmClosed(connection))
    return next(stream, connection)
  })
}

function follow(stream: Stream, writes: Writes, onClosed: () => void): void {
  const noteWrite = (): void => void writes.unconfirmed.set(stream, ++writes.made)
  // A stream reports `idle` whenever it has passed on all that was written to it.
  stream.addEventListener('idle', noteWrite)
  stream.addEventListener('close', ({ error }) => error && writes.unconfirmed.delete(stream))
  stream.addEventListener(
    'remoteCloseWrite',
    () => stream.writeStatus === 'closed' && answered.add(stream)
  )

  // A stream has no event for the end of its own direction.
  const close = stream.close.bind(stream)
  stream.close = async (options) => {
    const wasWritable = stream.writeStatus === 'writable'
    await close(options)
    if (!wasWritable || stream.status === 'aborted' || stream.status === 'reset') return
    noteWrite()
    onClosed()
  }
}

export function hasUnconfirmedWrites(connection: Connection): boolean {
  return withUnconfirmedWrites(connection).length > 0
}

/**
 * Whether the program relies on the node to deliver a stream's last bytes. That is so if the
 * program has closed the stream, and neither awaits nor has got an answer on it.
 *
 * Other streams are not worth waiting for when the node stops. One that is still open is a feed or
 * a transfer that the program cancels. One that it still reads is a request that it gives up.
 */
export function owesDelivery(connection: Connection): boolean {
  return withUnconfirmedWrites(connection).some((stream) => {
    const awaitsAnswer =
      stream.remoteWriteStatus !== 'closed' && stream.listenerCount('message') > 0
    return stream.writeStatus !== 'writable' && !awaitsAnswer && !answered.has(stream)
  })
}

/**
 * The program's streams that have unsent bytes or unconfirmed writes. A stream may be listed twice.
 */
export function withUnconfirmedWrites(connection: Connection): Stream[] {
  const waiting = connection.streams.filter(
    (one) => isProgramStream(one) && one.writeBufferLength > 0
  )
  return [...waiting, ...writesOf(connection).unconfirmed.keys()]
}

/**
 * How many bytes of all streams the peer may not have read. Infinite if the transport is not TCP.
 */
export function unconfirmedBytes(connection: Connection): number {
  return (
    (socketBytesOf(connection) ?? Number.POSITIVE_INFINITY) - writesOf(connection).confirmedBytes
  )
}

function socketBytesOf({ timeline }: Connection): number | undefined {
  const transport = byTimeline.get(timeline)?.below as { socket?: Socket } | undefined
  return transport?.socket?.bytesWritten
}

/** Notes that a ping is sent. Returns the function to call when it has been answered. */
export function notePing(connection: Connection): () => void {
  const writes = writesOf(connection)
  writes.pinged ??= { made: writes.made, socketBytes: socketBytesOf(connection) }
  const { pinged } = writes
  return () => {
    if (writes.pinged !== pinged) return
    for (const [stream, write] of writes.unconfirmed)
      if (write <= pinged.made) writes.unconfirmed.delete(stream)
    writes.confirmedBytes = pinged.socketBytes ?? 0
    writes.pinged = undefined
  }
}
