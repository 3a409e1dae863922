// Before this node closes a connection, finds out which of the program's streams are in the middle of a transfer, and fails their readers.
//
// A stream that the peer has left open may be idle, like a chat, or may have bytes on their way, like a file. The first has delivered
// every byte, so it ends normally. The second is cut off (cut-off.ts). Only the peer knows which it is, so the connection lingers:
//
//   ping ──► a short wait ──► ping        a stream is idle if it receives nothing in all that time
//
// The answer to a ping queues behind the bytes that the peer has sent. The wait lets a sender continue that was held up by flow control
// or by its disk. A connection without such streams closes at once.
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import type { Connection, Libp2p } from '@libp2p/interface'
import type { AbstractStream } from '@libp2p/utils'
import { isOwnProtocol } from '../protocol.ts'
import { idleAtClose, resettable, resetUnsent } from './cut-off.ts'
import { byTimeline } from './muxer.ts'
import { withAdaptiveTimeout } from './timeouts.ts'

const WAIT_MS = 100
const PING_TIMEOUT_MS = 1_000
/** The first check may see the last message of a chat, which the second does not. */
const CHECKS = 2

const lingering = new WeakMap<Connection, Promise<void>>()

/** Makes every `connection.close()` linger first. */
export function lingerOnClose(host: Libp2p): void {
  host.addEventListener('connection:open', ({ detail: connection }) => {
    const close = connection.close.bind(connection)
    connection.close = async (options) => {
      if (stillReading(connection).length === 0) return close(options)
      await linger(connection, options?.signal)
      // A close must not fail only because lingering has used up its time.
      await close(options?.signal?.aborted ? {} : options)
    }
  })
}

/** Resolves when the connection may be closed. It lingers only once, however often it is closed. Never rejects. */
export function linger(connection: Connection, signal?: AbortSignal): Promise<void> {
  const done = lingering.get(connection) ?? failTransfers(connection, signal)
  lingering.set(connection, done)
  return done
}

async function failTransfers(connection: Connection, signal: AbortSignal | undefined): Promise<void> {
  let inDoubt = stillReading(connection)
  for (let checks = 0; checks < CHECKS && inDoubt.length > 0; checks++) {
    for (const stream of inDoubt) presumeIdle(stream)
    const hasAnswered = await pingTwice(connection, signal)
    // The transport has ended meanwhile, and `resetCutOff` deals with its streams.
    if (connection.status !== 'open') return
    inDoubt = stillReading(connection)
    const isPeerSilent = !hasAnswered && signal?.aborted !== true
    if (!isPeerSilent) inDoubt = inDoubt.filter((stream) => !idleAtClose.has(stream))
    if (!hasAnswered) break
  }
  resetUnsent(inDoubt)
  for (const stream of inDoubt) stream.onRemoteReset()
}

/** The program's streams on which the peer may send more. A transport with a multiplexer of its own, such as QUIC, ends them in its own way. */
function stillReading({ status, timeline }: Connection): AbstractStream[] {
  const muxer = byTimeline.get(timeline)?.muxer
  if (status !== 'open' || muxer?.status !== 'open') return []
  return resettable(muxer.streams).filter(
    ({ protocol, readStatus, remoteWriteStatus }) =>
      protocol !== '' && !isOwnProtocol(protocol) && readStatus !== 'closed' && remoteWriteStatus !== 'closed'
  )
}

/** Counts the stream as idle until its next bytes arrive. */
function presumeIdle(stream: AbstractStream): void {
  // A paused stream holds its sender back, so its silence proves nothing.
  if (stream.readStatus === 'paused') return
  idleAtClose.add(stream)
  // A listener for `message` would take the bytes away from a reader that has not begun yet.
  const onData = stream.onData.bind(stream)
  stream.onData = (data) => {
    idleAtClose.delete(stream)
    onData(data)
  }
}

/** Resolves to whether the peer has answered both pings in time. */
async function pingTwice(connection: Connection, caller: AbortSignal | undefined): Promise<boolean> {
  const muxer = byTimeline.get(connection.timeline)?.muxer
  const closed = new AbortController()
  connection.addEventListener('close', () => closed.abort())
  const ended = caller === undefined ? closed.signal : AbortSignal.any([closed.signal, caller])
  // The ping itself is not aborted, because yamux would take its late answer for a violation.
  const answer = async (signal: AbortSignal): Promise<void> => {
    if (!signal.aborted) await Promise.race([muxer?.ping?.({}), once(signal, 'abort')])
    signal.throwIfAborted()
  }
  const ping = () => withAdaptiveTimeout(PING_TIMEOUT_MS, answer, ended)
  try {
    await ping()
    await pause(WAIT_MS, undefined, { signal: ended })
    await ping()
    return true
  } catch {
    return false
  }
}
