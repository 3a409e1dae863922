// Streams a watch (the successive states of an object) over HTTP as server-sent events, which
// browsers read with `EventSource`.
//
//   retry: 2345                                  milliseconds before the client reconnects after a
//                                                broken connection
//
//   id: AaqqqqqqqqqqAg.1b2c3d4e                  the client sends this as Last-Event-ID when it
//                                                reconnects
//   data: {"found":true,"value":"blue",…}
//
//   :                                            every 15 s, so that proxies keep the connection
//                                                open
//
// A slow reader skips states. Its connection buffers at most two, because the next one is only
// fetched when there is room.
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { HalleyError } from 'halley'
import type { Answer, State } from '../call.ts'
import type { Connections } from '../connections/connections.ts'
import { errorAnswer } from '../errors/error-answers.ts'
import { stringify } from '../json-text.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import type { Endpoint } from './endpoint.ts'

export const EVENT_STREAM = 'text/event-stream'

/** A long event is written in pieces of this size, so that a slow client's progress shows. */
const PIECE_BYTES = 64 * 1024

export async function asEventStream(
  changes: AsyncGenerator<State, void, void>,
  request: IncomingMessage,
  { connections, onFault }: Endpoint
): Promise<Answer> {
  // The headers wait for the first state, so that a refused watch gets an error status.
  const first = await changes.next()
  if (first.done) throw new HalleyError('STOPPING', 'this node is shutting down')
  // A watch ends as soon as its client closes its sending side (FIN). It may write nothing for a
  // long time, and would otherwise notice late that the client has left.
  const { socket } = request
  if (socket.readableEnded) socket.destroy()
  else socket.once('end', () => socket.destroy())
  const heartbeatMs = readHeartbeat(request)
  const last = request.headers['last-event-id']
  const texts = formatEvents(first.value, withHeartbeats(changes, heartbeatMs), last, onFault)
  return {
    status: 200,
    headers: {
      'x-accel-buffering': 'no',
      connection: 'close',
      'content-type': EVENT_STREAM,
      'halley-heartbeat': String(heartbeatMs)
    },
    content: Readable.from(metered(texts, connections, socket), { objectMode: false })
  }
}

function readHeartbeat({ headers }: IncomingMessage): number {
  const { minHeartbeatMs, heartbeatMs } = GATEWAY_LIMITS
  const asked = Number.parseInt(String(headers['halley-heartbeat']), 10)
  return Number.isNaN(asked) ? heartbeatMs : Math.min(Math.max(asked, minHeartbeatMs), heartbeatMs)
}

/** @param last the id of the last event that the client has */
async function* formatEvents(
  first: State,
  changes: AsyncIterable<State | undefined>,
  last: string | string[] | undefined,
  onFault: (fault: unknown) => void
): AsyncGenerator<string, void, void> {
  // The jitter keeps the clients of a stopped node from reconnecting all at once.
  const retry = `retry: ${Math.round(GATEWAY_LIMITS.retryMs * (1 + Math.random()))}\n\n`
  yield first.error === undefined && first.tag === last
    ? retry
    : retry + formatEvent(first, onFault)
  try {
    for await (const change of changes)
      yield change === undefined ? ':\n\n' : formatEvent(change, onFault)
  } catch (error) {
    // The status has been sent, so the last event says why the watch ends, such as an expired JWT.
    yield formatEvent({ error: error as Error }, onFault)
  }
}

/** Yields the changes, and undefined after every `ms` without one. */
async function* withHeartbeats(
  changes: AsyncGenerator<State, void, void>,
  ms: number
): AsyncGenerator<State | undefined, void, void> {
  for (;;) {
    // The wait for the next change or the next heartbeat is built by hand, because Promise.race
    // would leak memory for each timer until the next change.
    const next = changes.next()
    let hasArrived = false
    let wake = (): void => {}
    const arrived = (): void => {
      hasArrived = true
      wake()
    }
    next.then(arrived, arrived)
    while (!hasArrived) {
      const { promise, resolve } = Promise.withResolvers<void>()
      wake = resolve
      const timer = setTimeout(resolve, ms)
      await promise
      clearTimeout(timer)
      if (!hasArrived) yield undefined
    }
    const { done, value } = await next
    if (done) return
    yield value
  }
}

/**
 * Charges each text to the connection until it is read, and closes a connection whose client stops
 * reading.
 */
async function* metered(
  texts: AsyncIterable<string>,
  connections: Connections,
  socket: Socket
): AsyncGenerator<Buffer, void, void> {
  const connection = connections.of(socket)
  const drop = () => connections.drop(connection, 'it does not read the states that it watches')
  for await (const text of texts) {
    const bytes = Buffer.from(text)
    let timer: NodeJS.Timeout | undefined
    // Twice the size is charged, because the previous state is still in the socket's buffer while
    // this one waits.
    connections.hold(connection, 2 * bytes.length)
    try {
      for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
        clearTimeout(timer)
        timer = setTimeout(drop, GATEWAY_LIMITS.unreadMs)
        yield bytes.subarray(at, at + PIECE_BYTES)
      }
    } finally {
      clearTimeout(timer)
      connections.hold(connection, -2 * bytes.length)
    }
  }
}

function formatEvent(change: State, onFault: (fault: unknown) => void): string {
  if (change.error === undefined) return `id: ${change.tag}\ndata: ${stringify(change.body)}\n\n`
  return `event: error\ndata: ${JSON.stringify(errorAnswer(change.error, onFault).body)}\n\n`
}
