// Decides whether a connection is alive: it is dead if nothing at all arrives while a ping waits
// for its answer (`checkAlive`). Each connection is checked regularly, which also measures its
// round trip. peers/silence.ts and reach/moves.ts ask for further checks. A connection that carries
// a program's stream gets more time, as a stalled one (stalls.ts).
//
// libp2p's own monitor opens a stream for each ping, which takes a dozen messages and two updates
// of the peer store. And it pings all connections at once, which stalls a node with twenty peers
// for a tenth of a second. These pings are single frames of the stream multiplexer (yamux), and
// each connection begins at a random time.
import { setTimeout as pause } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import type { Connection, Libp2p, StreamMessageEvent } from '@libp2p/interface'
import { PING_PROTOCOL } from '@libp2p/ping'
import { isUnsupportedProtocol, messageOf } from '../errors.ts'
import { hangUp } from '../faults.ts'
import type { NetworkTuning } from '../options.ts'
import { byTimeline } from './muxer.ts'
import { isIrreplaceable, isStalled, STALL_MS, setStalled } from './stalls.ts'
import { afterAdaptiveTimeout } from './timeouts.ts'
import { notePing } from './unconfirmed.ts'

/**
 * Up to this many connections, each is pinged every `heartbeatMs`. A node with more is "crowded".
 * It pings a connection only after SILENT_FOR heartbeat intervals of silence, or after
 * MEASURED_EVERY intervals to measure the round trip again. The end that has pinged last waits
 * longer, so the two ends take turns.
 */
const FEW_CONNECTIONS = 20
const SILENT_FOR = { usually: 1.8, afterOwnPing: 2, jitter: 0.15 }
const MEASURED_EVERY = 4

/**
 * A connection that has received this much carries more than small messages. It is a quarter of the
 * smallest flow-control window.
 */
const BULK_BYTES = 64 * 1024

/** Times a silence on a connection. Returns a function that cancels the call of `giveUp`. */
export type SilenceTimer = (connection: Connection, ms: number, giveUp: () => void) => () => void

const PLAIN_TIMER: SilenceTimer = (_connection, ms, giveUp) => afterAdaptiveTimeout(ms, giveUp)

export function sendHeartbeats(host: Libp2p, tuning: NetworkTuning, timer = PLAIN_TIMER): void {
  let connections = 0
  const isCrowded = (): boolean => connections > FEW_CONNECTIONS
  host.addEventListener('connection:close', () => connections--)
  host.addEventListener('connection:open', ({ detail: connection }) => {
    connections++
    const closed = new AbortController()
    connection.addEventListener('close', () => closed.abort(), { once: true })
    beat(connection, tuning, isCrowded, closed.signal, timer).catch((error: unknown) =>
      connection.log('no more heartbeats - %e', error)
    )
    // A connection with bulk data gets an early ping, because yamux widens its flow-control windows
    // only once it knows the round trip. Other connections do not, since each widening costs a
    // message.
    let bytes = 0
    const stopCounting = onBytesOf(connection, ({ data }) => {
      bytes += data.byteLength
      if (bytes < BULK_BYTES) return
      stopCounting()
      void checkAlive(connection, tuning.heartbeatMs + tuning.dialTimeoutMs)
    })
  })
}

interface CheckOptions {
  readonly timer?: SilenceTimer | undefined
  /** Called when anything arrives during the check. */
  readonly onBytes?: () => void
  /** Called just before this check closes the connection. */
  readonly onDead?: () => void
  /** Whether the connection is closed even if it carries a program's stream. */
  readonly isFinal?: boolean
}

/**
 * Pings the peer, and stalls or closes the connection if it is silent for `timeoutMs` before the
 * answer comes. Resolves to whether it is alive.
 */
export async function checkAlive(
  connection: Connection,
  timeoutMs: number,
  { timer = PLAIN_TIMER, onBytes, onDead, isFinal = false }: CheckOptions = {}
): Promise<boolean> {
  // The ping of a stalled connection has to stay pending, because yamux treats the answer to an
  // abandoned ping as a protocol error. So `giveUp` is put off until the connection closes.
  const stalling: SilenceTimer = (_, ms, giveUp) =>
    timer(connection, ms, () =>
      stall(connection) ? connection.addEventListener('close', giveUp) : giveUp()
    )
  try {
    await ping(connection, timeoutMs, onBytes, isFinal ? timer : stalling)
    return true
  } catch (error) {
    if (connection.status === 'open') onDead?.()
    hangUp(connection, `no answer to a ping: ${messageOf(error)}`)
    return false
  }
}

/**
 * Stalls the connection if it carries a program's stream that cannot be replaced. Returns whether
 * it is stalled.
 */
export function stall(connection: Connection): boolean {
  if (isStalled(connection)) return true
  if (connection.status !== 'open' || !isIrreplaceable(connection)) return false
  setStalled(connection, true)
  void checkAlive(connection, STALL_MS, { isFinal: true }).then(
    (isAlive) => isAlive && setStalled(connection, false)
  )
  return true
}

/**
 * Sends a ping, and resolves when it is answered. Rejects if the connection is silent for
 * `timeoutMs` before that. On a slow route the answer may wait much longer than that, behind the
 * data of streams.
 * @param onBytes called when anything arrives meanwhile
 */
export async function ping(
  connection: Connection,
  timeoutMs: number,
  onBytes?: () => void,
  timer = PLAIN_TIMER
): Promise<void> {
  const muxer = byTimeline.get(connection.timeline)?.muxer
  const silent = new AbortController()
  const wait = () =>
    timer(connection, timeoutMs, () => silent.abort(new Error('the connection is silent')))
  let cancel = wait()
  const heard = (): void => {
    cancel()
    cancel = wait()
    onBytes?.()
  }
  const stopListening = onBytesOf(connection, heard)
  try {
    const { signal } = silent
    const noteAnswer = notePing(connection)
    await (muxer?.ping === undefined ? openStream(connection, signal) : muxer.ping({ signal }))
    noteAnswer()
  } finally {
    cancel()
    stopListening()
  }
}

/**
 * Pings the peer only to confirm what was written. Whether the connection is dead is left to its
 * heartbeats.
 */
export async function confirmWrites(connection: Connection): Promise<void> {
  const endless: SilenceTimer = () => () => {}
  await Promise.allSettled([ping(connection, Number.POSITIVE_INFINITY, undefined, endless)])
}

/**
 * Calls the listener whenever anything arrives on the connection. Returns a function that ends
 * this.
 */
export function onBytesOf(
  connection: Connection,
  listener: (event: StreamMessageEvent) => void
): () => void {
  const below = byTimeline.get(connection.timeline)?.below
  below?.addEventListener('message', listener)
  return () => below?.removeEventListener('message', listener)
}

/**
 * Replaces a ping on a transport such as QUIC, whose own multiplexer has no pings. It opens a
 * stream, because agreeing on the stream's protocol takes a round trip too.
 */
async function openStream(connection: Connection, signal: AbortSignal): Promise<void> {
  try {
    const stream = await connection.newStream(PING_PROTOCOL, {
      signal,
      runOnLimitedConnection: true
    })
    await stream.close({ signal })
  } catch (error) {
    // Both errors prove that the peer has answered: libp2p checks the limit on streams only after
    // that.
    const isOneTooMany = (error as Error).name === 'TooManyOutboundProtocolStreamsError'
    if (!isOneTooMany && !isUnsupportedProtocol(error)) throw error
  }
}

/**
 * Sends the heartbeats of one connection. Resolves when the connection is found dead, and rejects
 * when `signal` aborts.
 */
async function beat(
  connection: Connection,
  { heartbeatMs, dialTimeoutMs }: NetworkTuning,
  isCrowded: () => boolean,
  signal: AbortSignal,
  timer: SilenceTimer
): Promise<void> {
  let heardAt = steadyMs()
  // Pretending that the last ping was a random time ago spreads the pings of all connections.
  let pingedAt = heardAt - heartbeatMs * Math.random()
  const jitter = SILENT_FOR.jitter * Math.random()
  onBytesOf(connection, () => (heardAt = steadyMs()))
  for (;;) {
    const silentFor = (heardAt > pingedAt ? SILENT_FOR.usually : SILENT_FOR.afterOwnPing) - jitter
    const dueAt = isCrowded()
      ? Math.min(heardAt + silentFor * heartbeatMs, pingedAt + MEASURED_EVERY * heartbeatMs)
      : pingedAt + heartbeatMs
    const now = steadyMs()
    if (now < dueAt) await pause(dueAt - now, undefined, { signal, ref: false })
    else {
      const isAlive = await checkAlive(connection, dialTimeoutMs, { timer })
      if (!isAlive) return
      pingedAt = steadyMs()
      connection.rtt = Math.round(pingedAt - now)
    }
  }
}
