// The routes for owned keys. They carry signed entries as they are, so that a client can verify them without trusting this node.

import { ENTRY_BODY_BYTES, ENTRY_NAME_BYTES, type SignedEntry } from '@halley/model'
import type { OwnedEntries } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import { BODY_LIMITS } from '../limits.ts'
import { readFlag, readKey, readProperties, readQuery } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'
import { withPatches } from './differences.ts'
import { jsonWriterFor } from './json-forms.ts'
import { PATCH, statesOf, WATCH, WATCH_HEADERS } from './watching.ts'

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
  signature: 'c5-ARXHuhh77Gq-nExmZBPQ0ZEYdOTsbhNQJFcfT4_YAMtBUMrMwQno1BXaDr0FItjyXHwuM6bJeT884I9ZCAg'
}
const ENTRIES =
  'the [signed entries](protocols.md#entries-of-owned-keys) that the key has, the earliest first'

const GET: RouteDescription = {
  does: 'Gets the entries of an [owned key](../build/owned.md), which has the form `OWNER/NAME`.',
  right: 'read',
  isForOwnedKeys: true,
  query: { everyHome: '`true`: wait for all homes that are up, not only for R' },
  statuses: { 200: 'also if there are no entries' },
  answer: { entries: ENTRIES },
  errors: ['a key', 'the nodes that hold the object'],
  example: EXAMPLE
}

const PUT: RouteDescription = {
  does: 'Adds signed entries to an owned key, all or none. It is idempotent.',
  right: 'write',
  isForOwnedKeys: true,
  body: {
    entries: `of each: \`author\`, \`name\` (at most ${ENTRY_NAME_BYTES} bytes), \`seq\`, \`kind\`, \`body\` (at most ${ENTRY_BODY_BYTES} bytes) and \`signature\``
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
    context: 'of no use for an owned key',
    error: 'in an event `error`: why the key cannot be read right now. The events continue'
  },
  errors: ['a key', 'BUSY'],
  example: `-N ${EXAMPLE}/watch`
}

/** @param stopping ends all watches */
export function ownedRoutes(owned: OwnedEntries, stopping: AbortSignal): Route[] {
  return [
    { method: 'GET', path: PATH, about: GET, answer: (call) => get(owned, call) },
    {
      method: 'PUT',
      path: PATH,
      about: PUT,
      bodyLimit: BODY_LIMITS.entries,
      isOnSockets: true,
      answer: (call) => put(owned, call)
    },
    {
      method: 'GET',
      path: `${PATH}/watch`,
      about: WATCH_OWNED,
      answer: (call) => watch(owned, call, stopping)
    }
  ]
}

async function get(owned: OwnedEntries, call: Call): Promise<Answer> {
  const options = { address: call.address, everyHome: readFlag(readQuery(call), 'everyHome') }
  return { status: 200, body: { entries: await owned.read(readKey(call), options) } }
}

async function put(owned: OwnedEntries, call: Call): Promise<Answer> {
  const { entries = [] } = readProperties(call, 'the body is JSON such as {"entries": […]}')
  // The node checks their form, and counts what it refuses.
  const written = await owned.write(readKey(call), entries as SignedEntry[], { address: call.address })
  return { status: 200, body: { entries: written } }
}

function watch(owned: OwnedEntries, call: Call, stopping: AbortSignal): Answer {
  readQuery(call)
  const changes = owned.watch(readKey(call), {
    address: call.address,
    signal: AbortSignal.any([stopping, call.signal()])
  })
  return { status: 200, changes: withPatches(call, 'version', statesOf(changes, jsonWriterFor(call))) }
}
