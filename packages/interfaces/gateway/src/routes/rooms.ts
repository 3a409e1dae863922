// The routes of rooms: a client joins one over its WebSocket (adapters/socket-rooms.ts), and an
// operator lists the connections.
import { createHash } from 'node:crypto'
import { boxedFromJson, DECODER, decodeBoxedResult } from '@halley/model'
import type { Classes } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import { BODY_LIMITS } from '../limits.ts'
import { callerOptions, checkProperties, invalid, readQuery } from '../parsing/read-request.ts'
import { ACTING_QUERY, type RouteDescription } from './description.ts'
import { jsonWriterFor, TYPES_HEADER } from './json-forms.ts'
import { jsonRoute } from './json-route.ts'
import { argumentsOf, shown, UNDEFINED_QUERY } from './methods.ts'

const ROOM_PATH = '/v1/rooms/:class/:id'

const SECRET_CHARACTERS = 16

const PATH = { class: 'name of a class that extends `Room`', id: 'name of the instance' }

const JOIN: RouteDescription = {
  does: 'Joins a [room](../build/rooms.md). Only a WebSocket carries this request, which stays in flight until the client has left: see [Rooms on a WebSocket](#rooms-on-a-websocket).',
  right: 'write',
  bodyLimit: BODY_LIMITS.call,
  isOnSockets: true,
  isJoin: true,
  isForVisitors: true,
  path: PATH,
  query: { ...UNDEFINED_QUERY, ...ACTING_QUERY },
  headers: {
    'Halley-Proof': 'as for a call of the method `#onJoin` with the `args`',
    'Halley-JWT': 'as for a call. The connection ends when the JWT expires, unless it is renewed'
  },
  body: {
    args: 'an array of the arguments of `onJoin`, after the connection. Default: none',
    presence: 'the first value of this client. Default: `null`',
    session:
      'random text that the client keeps secret, and repeats when it joins again. Its earlier connection then leaves first. Default: none',
    waits:
      'with `true`, the client does not join. After a refusal with `details.reads` in this session, the request fails with `NOT_JOINED` when those reads or the class change. Default: `false`'
  },
  assumedType: 'application/json',
  statuses: {
    200: 'the class has admitted the client',
    400: 'the request is not on a WebSocket, as here'
  },
  answer: { updates: 'what has happened in the room, in order' },
  errors: ['ROOMS_EXCEEDED'],
  example: "http://127.0.0.1:7070/v1/rooms/board/plans -d '{}'"
}

const CONNECTIONS: RouteDescription = {
  does: 'Lists the connections of a [room](../build/rooms.md), at all gateways.',
  right: 'operate',
  path: PATH,
  headers: TYPES_HEADER,
  statuses: { 200: 'the connections', 404: 'there is no such class, as here' },
  answer: {
    count: 'the number of connections',
    connections:
      'the first 100. Each has its `id`, `gateway` and `joinedAt`, and may have `user`, `address`, `info` and `presence`'
  },
  example: 'http://127.0.0.1:7070/v1/rooms/board/plans'
}

export function roomRoutes(classes: Classes): Route[] {
  return [
    { method: 'POST', path: ROOM_PATH, about: JOIN, answer: (call) => join(classes, call) },
    jsonRoute('GET', ROOM_PATH, CONNECTIONS, async ({ name, call }) => {
      const { count, connections } = await classes.connections(name, call.params[1] ?? '')
      return { count, connections: connections.map((one) => jsonWriterFor(call)({ ...one })) }
    })
  ]
}

function join(classes: Classes, call: Call): Promise<Answer> {
  const [name = '', id = ''] = call.params
  const query = readQuery(call)
  const properties = call.body === undefined ? {} : checkProperties(call, call.body)
  const { args = [], presence = null, session, waits } = properties
  if (session !== undefined && (typeof session !== 'string' || session.length < SECRET_CHARACTERS))
    throw invalid(`session is random text of at least ${SECRET_CHARACTERS} characters`)
  const options = {
    ...callerOptions(call, query),
    ...(call.isVisitor() && { isVisitor: true }),
    args: argumentsOf(args, query),
    presence: boxedFromJson(presence),
    // The session's secret is hashed. All peers in the room see the ids of the session's
    // connections, and must not learn the secret from them.
    replaces: session && createHash('sha256').update(session).digest('base64url'),
    waits: waits === true,
    meter: call.meter,
    [DECODER]: decodeBoxedResult
  }
  if (call.socket === undefined) throw invalid('a room is joined over a WebSocket, at /v1/socket')
  return call.socket.rooms.join(call.socket.request, {
    key: `${name}/${id}`,
    open: (listener) => classes.join(name, id, options, listener),
    shown: (error) => shown(error, call),
    signal: call.signal()
  })
}
