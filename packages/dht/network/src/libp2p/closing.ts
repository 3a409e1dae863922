// Closes the connections of a node that stops, in this order:
//
//   1. Delivery: the node waits until its peers have read what the embedding program has written to
//      its streams.
//   2. The relayed connections are closed. Their last frames travel on the connections to the
//      relays.
//   3. All other connections are closed.
//
// A "gap" is a temporary loss of the route to a peer, after which the connection may continue
// (stalls.ts).
import { once } from 'node:events'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { hangUp } from '../faults.ts'
import { isProgramStream, RELAY_PROTOCOL, RELAYED_PROTOCOL } from '../protocol.ts'
import { cutOff } from './cut-off.ts'
import { ping } from './heartbeats.ts'
import { byTimeline } from './muxer.ts'
import { isLive, STALL_MS } from './stalls.ts'
import { withAdaptiveTimeout } from './timeouts.ts'
import { hasUnconfirmedWrites, owesDelivery, unconfirmedBytes } from './unconfirmed.ts'

/** How long each step of closing waits, in milliseconds. */
const CLOSE_MS = 300
/** A delivery checks its progress at this interval. */
const CHECK_MS = 1_000
/**
 * How long a delivery waits for a peer that reads nothing, or is silent. That is short, because a
 * user or a supervisor waits for the stop. If the program relies on the delivery (`owesDelivery` in
 * unconfirmed.ts), a silent peer gets STALL_MS instead, which outlasts a gap.
 */
const PATIENCE_MS = 3_000
/**
 * How long a delivery may take in all, so that a peer which reads slowly cannot hold up a stop.
 * That is 15 MB at 1 Mbit/s.
 */
const DELIVERY_MS = 120_000
/**
 * The bytes that a peer's kernel buffers for it while it is paused, and that Node then reads from
 * the socket at once.
 */
const ONE_READ_BYTES = 64 * 1024

/** Tells a paused peer from a gap (peers/pauses.ts). */
interface PauseChecks {
  check(connection: Connection, ms: number, onVerdict: (isPaused: boolean) => void): () => void
}

export async function closeInOrder(
  host: Pick<Libp2p, 'getConnections'>,
  pauses: PauseChecks
): Promise<void> {
  // A stalled connection has been silent for some seconds already, so it is awaited only if the
  // program relies on the delivery. A delivery fails if the peer is gone. Its streams then end with
  // an error.
  await Promise.allSettled(
    host
      .getConnections()
      .filter((one) => (isLive(one) ? isUsedByProgram(one) : owesDelivery(one)))
      .map((one) => deliverInTime(one, pauses))
  )
  const relayed = host.getConnections().filter(({ direct }) => !direct)
  const carriers = relayed.length > 0 ? host.getConnections().filter(carriesRelayed) : []
  await closeAll(relayed)
  await untilRead(carriers)
  await closeAll(host.getConnections())
}

function isUsedByProgram(connection: Connection): boolean {
  return connection.streams.some(isProgramStream) || hasUnconfirmedWrites(connection)
}

/** Runs `deliver`, for at most DELIVERY_MS, and only for as long as waiting is of any use. */
async function deliverInTime(connection: Connection, pauses: PauseChecks): Promise<void> {
  const late = setTimeout(
    () => hangUp(connection, 'the node stops before all bytes are read'),
    DELIVERY_MS
  )
  // The wait also ends as soon as no write is unconfirmed, even if a ping is still in flight. On a
  // slow line, that ping may wait behind a download, or behind the rest of a stream that was cut
  // off.
  const needless = Promise.withResolvers<void>()
  const checks = setInterval(
    () => hasUnconfirmedWrites(connection) || needless.resolve(),
    PATIENCE_MS
  )
  const cancelCheck = mayLeaveToMachine(connection)
    ? pauses.check(connection, PATIENCE_MS, (isPaused) => isPaused && needless.resolve())
    : undefined
  await Promise.race([deliver(connection), needless.promise]).finally(() => {
    clearTimeout(late)
    clearInterval(checks)
    cancelCheck?.()
  })
}

/**
 * Whether this node need not wait for a paused peer, because the peer's kernel holds the last bytes
 * for it. When the peer resumes, it must read them all before it writes to the closed socket. So
 * the bytes have to be few, and no stream may be open on which the peer could report its progress.
 */
function mayLeaveToMachine(connection: Connection): boolean {
  const isDone = (stream: Stream): boolean =>
    stream.writeStatus !== 'writable' && !isCongested(stream)
  return (
    connection.streams.filter(isProgramStream).every(isDone) &&
    unconfirmedBytes(connection) <= ONE_READ_BYTES
  )
}

/**
 * Waits until the peer has read the program's streams to their ends, which the answer to a ping
 * proves. A peer that writes to a closed socket gets an error, and loses what it has not read.
 */
async function deliver(connection: Connection): Promise<void> {
  const streams = (): Stream[] => connection.streams.filter(isProgramStream)
  const silenceMs = owesDelivery(connection) ? STALL_MS : PATIENCE_MS
  const roundTrip = async (): Promise<void> => {
    if (connection.status === 'open')
      await Promise.race([ping(connection, silenceMs), once(connection, 'close')])
  }
  // First let the buffers empty, then close the streams, and then wait for the proof.
  if (streams().some(isCongested)) {
    await Promise.all(streams().map((stream) => untilSent(stream, roundTrip)))
    await cutOffWriters(streams(), roundTrip)
  }
  // A stream that cannot close is reset when the connection ends.
  void Promise.allSettled(streams().map((stream) => stream.close()))
  // Yamux may let the first ping share the answer to an earlier one, which proves nothing about the
  // bytes written since.
  await roundTrip()
  await roundTrip()
}

/**
 * Ends with an error the streams to which the program is still writing, so that their readers do
 * not take them for complete. Such a stream is recognised by being written to again within a round
 * trip.
 */
async function cutOffWriters(
  streams: readonly Stream[],
  roundTrip: () => Promise<void>
): Promise<void> {
  const written = new Set<Stream>()
  for (const stream of streams) stream.addEventListener('idle', () => written.add(stream))
  const isWriting = (stream: Stream): boolean =>
    written.has(stream) && stream.writeStatus === 'writable'
  // On a slow line, the round trip lasts as long as a whole window.
  const checks = setInterval(() => streams.filter(isWriting).forEach(cutOff), CHECK_MS)
  await roundTrip().finally(() => clearInterval(checks))
  streams.filter((one) => one.writeBufferLength > 0 || isWriting(one)).forEach(cutOff)
}

function isCongested({ writeBufferLength, writableNeedsDrain }: Stream): boolean {
  return writeBufferLength > 0 || writableNeedsDrain
}

/** Resolves when the stream's buffer has become empty, or has not shrunk for PATIENCE_MS. */
async function untilSent(stream: Stream, roundTrip: () => Promise<void>): Promise<void> {
  const ended = new Promise<boolean>((resolve) => {
    for (const event of ['idle', 'close'] as const)
      stream.addEventListener(event, () => resolve(true))
  })
  let stuckMs = 0
  while (stream.writeBufferLength > 0 && stuckMs < PATIENCE_MS) {
    const before = stream.writeBufferLength
    const hasEnded = await withAdaptiveTimeout(CHECK_MS, (signal) =>
      Promise.race([ended, once(signal, 'abort').then(() => false)])
    )
    if (hasEnded) return
    // The stream counts as stuck only after a round trip, when all bytes in transit have reached
    // the peer.
    await roundTrip()
    stuckMs = stream.writeBufferLength < before ? 0 : stuckMs + CHECK_MS
  }
}

function carriesRelayed({ streams }: Connection): boolean {
  return streams.some(
    ({ protocol }) => protocol === RELAY_PROTOCOL || protocol === RELAYED_PROTOCOL
  )
}

/**
 * Waits until the relays have read all that was sent to them, which the answer to a ping proves. A
 * relay that forwards a peer's bytes to a closed socket gets an error, and loses what it has not
 * read. That peer would take its streams for cut off.
 */
async function untilRead(connections: readonly Connection[]): Promise<void> {
  const signal = AbortSignal.timeout(CLOSE_MS)
  await Promise.allSettled(
    connections.map(({ timeline }) => byTimeline.get(timeline)?.muxer.ping?.({ signal }))
  )
}

async function closeAll(connections: readonly Connection[]): Promise<void> {
  // Without a limit libp2p would wait half a second for each connection that the other side has
  // ended already.
  const signal = AbortSignal.timeout(CLOSE_MS)
  await Promise.allSettled(connections.map((connection) => connection.close({ signal })))
}
