// The routes for owned keys. They carry signed entries as they are, so that a client can verify
// them without trusting this node.

import { ENTRY_BODY_BYTES, ENTRY_NAME_BYTES, type SignedEntry } from '@halley/model'
import type { OwnedEntries } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import { BODY_LIMITS } from '../limits.ts'
import { readFlag, readKey, readProperties, readQuery } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'
import { jsonRoute } from './json-route.ts'
import { sharingResults } from './shared-results.ts'
import { changesAnswer, PATCH, WATCH, WATCH_HEADERS } from './watching.ts'

const PATH = '/v1/owned/:key'
/** The public key of the examples in RFC 8037. */
const OWNER = '11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo'
const EXAMPLE = `http://127.0.0.1:7070/v1/owned/${OWNER}%2Fprofile`
const EXAMPLE_ENTRY: SignedEntry = {
  author: OWNER,
  name: '',
  seq: 1,
  kind: 'value',
  body: '42',
  signature:
    'c5-ARXHuhh77Gq-nExmZBPQ0ZEYdOTsbhNQJFcfT4_YAMtBUMrMwQno1BXaDr0FItjyXHwuM6bJeT884I9ZCAg'
}
const ENTRIES =
  'the [signed entries](protocols.md#entries-of-owned-keys) that the key has, the earliest first'

const GET: RouteDescription = {
  does: 'Gets the entries of an [owned key](../build/owned.md), which has the form `OWNER/NAME`.',
  right: 'read',
  isForOwnedKeys: true,
  query: { everyHome: '`true`: wait for all homes that are up, not only for R' },
  statuses: { 200: 'always, even if there are no entries' },
  answer: { entries: ENTRIES },
  errors: ['a key', 'the nodes that hold the object'],
  example: EXAMPLE
}

const PUT: RouteDescription = {
  does: 'Adds signed entries to an owned key, all or none. It is idempotent.',
  right: 'write',
  isOnSockets: true,
  bodyLimit: BODY_LIMITS.entries,
  isForOwnedKeys: true,
  body: {
    entries: `a list. Each item has \`author\`, \`name\` (at most ${ENTRY_NAME_BYTES} bytes), \`seq\`, \`kind\`, \`body\` (at most ${ENTRY_BODY_BYTES} bytes) and \`signature\``
  },
  statuses: { 200: 'the entries are durable at W nodes' },
  answer: { entries: ENTRIES },
  errors: [
    'a body',
    'a key',
    'the nodes that hold the object',
    'SIGNATURE_INVALID',
    'NOT_A_WRITER',
    'REFUSED',
    'SUPERSEDED',
    'VALUE_TOO_LARGE',
    'RECORD_FULL',
    'STORAGE_EXCEEDED',
    'WRITE_QUORUM_UNMET'
  ],
  example: `-X PUT ${EXAMPLE} -H 'content-type: application/json' -d '${JSON.stringify({ entries: [EXAMPLE_ENTRY] })}'`
}

const { 'Halley-Proof': _, 'Halley-JWT': __, ...HEADERS } = WATCH_HEADERS

const WATCH_OWNED: RouteDescription = {
  ...WATCH,
  does: 'Sends the entries of an owned key, now and after each change, as server-sent events.',
  isForOwnedKeys: true,
  query: {},
  headers: HEADERS,
  answer: {
    found: 'whether there are entries',
    value: ENTRIES,
    patch: PATCH,
    version: 'a hash of the entries',
    context: 'not used for an owned key',
    error: 'in an event `error`: why the key cannot be read right now. The events continue'
  },
  errors: ['a key', 'BUSY'],
  example: `-N ${EXAMPLE}/watch`
}

/** @param stopping ends all watches */
export function ownedRoutes(owned: OwnedEntries, stopping: AbortSignal): Route[] {
  const watch = (call: Call): Answer => {
    readQuery(call)
    const key = readKey(call)
    const signal = AbortSignal.any([stopping, call.signal()])
    return changesAnswer(
      call,
      owned.watch(key, { address: call.address, signal, ...sharingResults(call) })
    )
  }
  return [
    jsonRoute('GET', PATH, GET, async ({ call, query }) => {
      const options = { address: call.address, everyHome: readFlag(query, 'everyHome') }
      return { entries: await owned.read(readKey(call), options) }
    }),
    jsonRoute('PUT', PATH, PUT, async ({ call }) => {
      const { entries = [] } = readProperties(call, 'the body is JSON such as {"entries": […]}')
      // The node checks their form, and counts what it refuses.
      return {
        entries: await owned.write(readKey(call), entries as SignedEntry[], {
          address: call.address
        })
      }
    }),
    { method: 'GET', path: `${PATH}/watch`, about: WATCH_OWNED, answer: watch }
  ]
}
