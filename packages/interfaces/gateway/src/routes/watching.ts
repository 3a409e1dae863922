// The route that watches an object: it yields the current state, and a new one after each change.
// The adapters stream these as server-sent events over HTTP, or as messages on a WebSocket.

import { PAYLOAD_BYTES } from '@halley/model'
import type { Change, HalleyNode } from 'halley'
import type { Answer, Call, Route, State } from '../call.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import { readKey, readWatch } from '../parsing/read-request.ts'
import { ACTING_QUERY, OWNED_BY_QUERY, type RouteDescription } from './description.ts'
import { type JsonWriter, jsonWriterFor, TYPES_HEADER } from './json-forms.ts'
import { sharingResults, withPatches } from './shared-results.ts'
import { SIBLING_FIELDS, siblingFields, tagOfRead } from './siblings.ts'

export const WATCH_HEADERS = {
  'Last-Event-ID':
    'the `id` of the last event that the client has. It is not repeated if it is still the current state',
  'Halley-Patches': '`true`: an event may have a `patch` instead of the `value`',
  ...TYPES_HEADER,
  'Halley-Proof': 'as for a get. The watch ends when the signature is five minutes old',
  'Halley-JWT': 'as for a get. The watch ends with an event `error` when the JWT expires',
  'Halley-Heartbeat': `milliseconds between the comments that show that the node is alive, ${GATEWAY_LIMITS.minHeartbeatMs} to ${GATEWAY_LIMITS.heartbeatMs}. Default: the longest`
}

export const PATCH =
  'instead of `value`: a JSON Patch (RFC 6902) of the last value. The first event of a connection never has one'

export const WATCH: RouteDescription = {
  does: 'Sends the current state of an object, and then each later one, as server-sent events (`text/event-stream`). [Watching](../build/watching.md) has examples.',
  right: 'read',
  isEndless: true,
  query: {
    payload: `JSON of at most ${PAYLOAD_BYTES} bytes, which \`onGet\` reads as \`caller.payload\``,
    ...OWNED_BY_QUERY,
    ...ACTING_QUERY
  },
  headers: {
    'Halley-Pin': 'as for a get, but `PIN_MISMATCH` arrives as an event `error`',
    ...WATCH_HEADERS
  },
  answerHeaders: { 'Halley-Heartbeat': 'the interval in use, in milliseconds' },
  statuses: { 200: 'the events follow, until the client disconnects or the node stops' },
  answer: {
    found: 'whether there is an object. It may have been deleted, or have expired',
    value: 'the result of `onGet`, or the state',
    patch: PATCH,
    version: 'name of the version',
    ownedBy: 'the public key of its creator, if that is a key',
    ...SIBLING_FIELDS,
    context: 'for a PUT or DELETE that should supersede these versions',
    revision: 'for an ordered object: as for a get',
    error:
      'in an event `error`: why the object does not answer right now. The events continue. The state of a conflict has one too, as for a get'
  },
  errors: ['BUSY', 'JSON_INVALID'],
  example: '-N http://127.0.0.1:7070/v1/objects/colour/watch'
}

/** @param stopping ends all watches */
export function watchRoute(
  path: string,
  store: Pick<HalleyNode, 'watch'>,
  stopping: AbortSignal
): Route {
  const answer: Route['answer'] = (call) => {
    const changes = store.watch(readKey(call), {
      ...readWatch(call),
      ...sharingResults(call),
      signal: AbortSignal.any([stopping, call.signal()])
    })
    return changesAnswer(call, changes)
  }
  return { method: 'GET', path, about: WATCH, answer }
}

export function changesAnswer(call: Call, changes: AsyncIterable<Change>): Answer {
  return {
    status: 200,
    changes: withPatches(call, 'version', statesOf(changes, jsonWriterFor(call)))
  }
}

async function* statesOf(
  changes: AsyncIterable<Change>,
  toJson: JsonWriter
): AsyncGenerator<State, void, void> {
  for await (const change of changes)
    yield change.error === undefined ? stateOf(change, toJson) : { error: change.error }
}

/** The state's tag equals the ETag of a get. */
function stateOf(change: Change, toJson: JsonWriter): State {
  const { found, isConflict, version, ownedBy, siblings, context, revision } = change
  const body = {
    found,
    ...(found && !isConflict && { value: toJson(change.value ?? null), version, ownedBy }),
    ...(siblings && siblingFields(change, toJson)),
    context,
    revision
  }
  return { tag: tagOfRead(change), body }
}
