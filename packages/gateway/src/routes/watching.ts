// The route /v1/objects/{key}/watch: the states of an object as server-sent events, which browsers read with `EventSource`.
//
//   retry: 2345                                  after a broken connection, the client comes back after so many milliseconds
//
//   id: AaqqqqqqqqqqAg.1b2c3d4e                  the client sends this as Last-Event-ID then, and misses nothing
//   data: {"found":true,"value":"blue",…}
//
//   :                                            every 15 s, so that proxies keep the connection
//
// A client that reads slowly misses states. Its connection holds one or two of them, because the next one is asked for only when there is
// room.
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { PAYLOAD_BYTES } from '@halley/model'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { type Change, HalleyError, type HalleyNode, toJson } from 'halley'
import { whileWaiting } from '../adapters/given-up.ts'
import type { Connections } from '../connections/connections.ts'
import { errorAnswer } from '../errors/error-answers.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import { keyOf, readWatch } from '../parsing/read-request.ts'
import { tagOf } from '../parsing/tags.ts'
import type { RouteDescription } from './description.ts'

const WATCH: RouteDescription = {
  does: 'Sends the present state of an object, and then each later one, as server-sent events (`text/event-stream`). [Watching](watching.md) has examples.',
  right: 'read',
  isEndless: true,
  query: { payload: `JSON of at most ${PAYLOAD_BYTES} bytes, which \`onGet\` reads as \`caller.payload\`` },
  headers: {
    'Halley-Pin':
      'SHA-256 of the code that the object must have, as `inspect` shows it; otherwise there is an event `error` with `PIN_MISMATCH`',
    'Last-Event-ID':
      'the `id` of the last event that the client has. It is not repeated if it is still the present state',
    'Halley-Proof': 'as for a get. The watch ends when the signature is five minutes old',
    'Halley-Heartbeat': `milliseconds between the comments that show that the node is alive, ${GATEWAY_LIMITS.leastHeartbeatMs} to ${GATEWAY_LIMITS.heartbeatMs}. Default: the longest`
  },
  answerHeaders: { 'Halley-Heartbeat': 'the interval in use, in milliseconds' },
  statuses: { 200: 'the events follow, until the client or the node goes' },
  answer: {
    found: 'whether there is an object. It may have been deleted, or have expired',
    value: 'the answer of the object',
    version: 'name of the version',
    siblings: 'if there are concurrent versions: `value` and `version` of each',
    context: 'for a PUT or DELETE that is to supersede these versions',
    error: 'in an event `error`: why the object does not answer at present. The events go on'
  },
  errors: ['a key', 'BUSY', 'JSON_INVALID'],
  example: '-N http://127.0.0.1:7070/v1/objects/colour/watch'
}

/** The states of the object that a request names: the present one, and each later one. */
export type Watch = (request: FastifyRequest, reply: FastifyReply) => AsyncGenerator<Change, void, void>

/** @param stopping ends all watches */
export function watchesOf(node: HalleyNode, stopping: AbortSignal): Watch {
  return (request, reply) =>
    node.watch(keyOf(request), {
      ...readWatch(request),
      signal: AbortSignal.any([stopping, whileWaiting(reply)])
    })
}

export function serveWatching(
  app: FastifyInstance,
  connections: Connections,
  watch: Watch,
  onFault: (fault: unknown) => void
): void {
  // A request for the headers alone would never end.
  const options = { config: { about: WATCH }, exposeHeadRoute: false }
  app.get('/v1/objects/:key/watch', options, async (request, reply) => {
    const changes = watch(request, reply)
    // The first state comes before the headers, so that a client that may not watch gets a status that says so.
    const first = await changes.next()
    if (first.done) throw new HalleyError('STOPPING', 'this node is shutting down')
    const last = request.headers['last-event-id']
    const heartbeatMs = heartbeatOf(request)
    const texts = eventsOf(first.value, withSilences(changes, heartbeatMs), last, onFault)
    reply.header('X-Accel-Buffering', 'no').header('Connection', 'close').type(EVENT_STREAM)
    reply.header('Halley-Heartbeat', heartbeatMs)
    return reply.send(Readable.from(kept(texts, connections, request.socket), { objectMode: false }))
  })
}

function heartbeatOf({ headers }: FastifyRequest): number {
  const { leastHeartbeatMs, heartbeatMs } = GATEWAY_LIMITS
  const asked = Number.parseInt(String(headers['halley-heartbeat']), 10)
  return Number.isNaN(asked) ? heartbeatMs : Math.min(Math.max(asked, leastHeartbeatMs), heartbeatMs)
}

export const EVENT_STREAM = 'text/event-stream'

/** The events as text. @param last the id of the event that the client has */
async function* eventsOf(
  first: Change,
  changes: AsyncIterable<Change | undefined>,
  last: string | string[] | undefined,
  onFault: (fault: unknown) => void
): AsyncGenerator<string, void, void> {
  // When a node stops, its clients come back at different times.
  const retry = `retry: ${Math.round(GATEWAY_LIMITS.retryMs * (1 + Math.random()))}\n\n`
  yield first.error === undefined && idOf(first) === last ? retry : retry + eventOf(first, onFault)
  for await (const change of changes) yield change === undefined ? ':\n\n' : eventOf(change, onFault)
}

/** The changes, and undefined whenever there was none for so long. */
async function* withSilences(
  changes: AsyncGenerator<Change, void, void>,
  ms: number
): AsyncGenerator<Change | undefined, void, void> {
  for (;;) {
    // A race of the change and the timers would keep something of each timer in memory until there is a change.
    const waiting: { take?: () => IteratorResult<Change, void>; wake(): void } = { wake: () => {} }
    const arrived = (take: () => IteratorResult<Change, void>): void => {
      waiting.take = take
      waiting.wake()
    }
    changes.next().then(
      (result) => arrived(() => result),
      (error) =>
        arrived(() => {
          throw error
        })
    )
    while (waiting.take === undefined) {
      const { promise, resolve } = Promise.withResolvers<void>()
      waiting.wake = resolve
      const timer = setTimeout(resolve, ms)
      await promise
      clearTimeout(timer)
      if (waiting.take === undefined) yield undefined
    }
    const { done, value } = waiting.take()
    if (done) return
    yield value
  }
}

/** Passes the texts on. If the client takes none for too long, the connection is closed. */
async function* kept(
  texts: AsyncIterable<string>,
  connections: Connections,
  socket: Socket
): AsyncGenerator<string, void, void> {
  const connection = connections.of(socket)
  const drop = () => connections.drop(connection, 'it does not read the states that it watches')
  for await (const text of texts) {
    const timer = setTimeout(drop, GATEWAY_LIMITS.unreadMs)
    // While this state waits, the one before it is still in the buffer of the socket.
    connections.hold(connection, 2 * text.length)
    try {
      yield text
    } finally {
      clearTimeout(timer)
      connections.hold(connection, -2 * text.length)
    }
  }
}

function eventOf(change: Change, onFault: (fault: unknown) => void): string {
  if (change.error !== undefined)
    return `event: error\ndata: ${JSON.stringify(errorAnswer(change.error, onFault).body)}\n\n`
  return `id: ${idOf(change)}\ndata: ${JSON.stringify(stateBody(change))}\n\n`
}

/** A state as JSON. */
export function stateBody({ found, value, version, siblings, context }: Change): object {
  return {
    found,
    ...(found ? { value: toJson(value ?? null), version } : {}),
    ...(siblings === undefined
      ? {}
      : { siblings: siblings.map(({ value, version }) => ({ value: toJson(value), version })) }),
    context
  }
}

/** The same as the ETag of a get. */
export function idOf({ found, siblings, context }: Change): string {
  return tagOf(context, found ? siblings?.length : 0)
}
