// Pings each connection regularly, to measure its round trip and to notice a peer that has vanished silently.
//
// libp2p's own monitor opens a stream for each ping, which takes a dozen messages and two updates of the peer store. And it pings all
// connections at once, which stalls a node with twenty peers for a tenth of a second. These pings are single frames of the stream
// multiplexer (yamux), and each connection has its own phase.
import { setTimeout as pause } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import type { Connection, Libp2p } from '@libp2p/interface'
import { PING_PROTOCOL } from '@libp2p/ping'
import { isUnsupportedProtocol, messageOf } from '../errors.ts'
import { hangUp } from '../faults.ts'
import type { NetworkTuning } from '../options.ts'
import { byTimeline } from './muxer.ts'

export function sendHeartbeats(host: Libp2p, tuning: NetworkTuning): void {
  host.addEventListener('connection:open', ({ detail: connection }) => {
    const closed = new AbortController()
    connection.addEventListener('close', () => closed.abort(), { once: true })
    beat(connection, tuning, closed.signal).catch((error: unknown) =>
      hangUp(connection, `no answer to a ping: ${messageOf(error)}`)
    )
  })
}

/**
 * Rejects if the connection is silent for `timeoutMs` before the answer comes. On a slow route the answer may wait much longer than that,
 * behind the data of streams.
 * @param onBytes called when anything arrives meanwhile
 */
export async function ping(connection: Connection, timeoutMs: number, onBytes?: () => void): Promise<void> {
  const muxer = byTimeline.get(connection.timeline)?.muxer
  const silent = new AbortController()
  const wait = () => setTimeout(() => silent.abort(new Error('the connection is silent')), timeoutMs).unref()
  let timer = wait()
  const heard = (): void => {
    clearTimeout(timer)
    timer = wait()
    onBytes?.()
  }
  const stopListening = onBytesOf(connection, heard)
  try {
    const { signal } = silent
    await (muxer?.ping === undefined ? openStream(connection, signal) : muxer.ping({ signal }))
  } finally {
    clearTimeout(timer)
    stopListening()
  }
}

/** Calls the listener whenever anything arrives on the connection. Returns a function that ends this. */
export function onBytesOf(connection: Connection, listener: () => void): () => void {
  const below = byTimeline.get(connection.timeline)?.below
  below?.addEventListener('message', listener)
  return () => below?.removeEventListener('message', listener)
}

/** A transport such as QUIC has a multiplexer of its own, without pings. Agreeing on the protocol of a stream takes a round trip, too. */
async function openStream(connection: Connection, signal: AbortSignal): Promise<void> {
  try {
    const stream = await connection.newStream(PING_PROTOCOL, { signal, runOnLimitedConnection: true })
    await stream.close({ signal })
  } catch (error) {
    if (!isUnsupportedProtocol(error)) throw error
  }
}

/** Rejects when a ping fails, or the connection has closed. Hanging up then does nothing. */
async function beat(connection: Connection, tuning: NetworkTuning, signal: AbortSignal): Promise<never> {
  // yamux widens the windows of its streams only once it knows the round trip. Nodes that have just met are busy, so this ping gets more time.
  await ping(connection, tuning.heartbeatMs + tuning.dialTimeoutMs)
  for (let waitMs = Math.random() * tuning.heartbeatMs; ; waitMs = tuning.heartbeatMs) {
    await pause(waitMs, undefined, { signal, ref: false })
    const since = steadyMs()
    await ping(connection, tuning.dialTimeoutMs)
    connection.rtt = Math.round(steadyMs() - since)
  }
}
