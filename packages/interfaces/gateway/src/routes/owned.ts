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
  example: EXAMPLE
}

const PUT: RouteDescription = {
  does: 'Adds signed entries to an owned key, all or none. It is idempotent.',
  right: 'write',
  isOnSockets: true,
  bodyLimit: BODY_LIMITS.entries,
  isForOwnedKeys: true,
  body: {
    entries: `a list. Each item has \`author\`, \`name\` (at most ${ENTRY_NAME_BYTES} bytes), \`seq\`, \`kind\`, \`body\` (at most ${ENTRY_BODY_BYTES} bytes) and \`signature\`. The first may add \`knownRules\`: the \`seq\` of the rules that the writer has last seen, or 0`
  },
  statuses: { 200: 'the entries are durable at W nodes' },
  answer: {
    entries: `${ENTRIES}. If \`knownRules\` is current, only the rules and the entries with the names that were written`
  },
  errors: [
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
  errors: ['BUSY'],
  example: `-N ${EXAMPLE}/watch`
}

/**
 * `knownRules` is part of an entry, because nodes of earlier releases ignore it there. They would
 * refuse a header.
 */
type WrittenEntry = SignedEntry & { readonly knownRules?: unknown }

/**
 * A writer that knows the current rules needs only these, and the entries that could hide its own.
 * Other rules may have removed any entry, so that writer gets all.
 */
function shownAfter(written: readonly WrittenEntry[], all: SignedEntry[]): SignedEntry[] {
  const known = written[0]?.knownRules
  if (known === undefined) return all
  const current = all.find(({ kind }) => kind === 'rules')?.seq ?? 0
  if (known !== current) return all
  const names = new Set(written.map(({ name }) => name))
  return all.filter(({ kind, name }) => kind === 'rules' || names.has(name))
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
  const put = async (call: Call): Promise<Answer> => {
    readQuery(call)
    const { entries = [] } = readProperties(call, 'the body is JSON such as {"entries": […]}')
    // The node checks their form, and counts what it refuses.
    const written = entries as WrittenEntry[]
    const all = await owned.write(readKey(call), written, { address: call.address })
    return { status: 200, body: { entries: shownAfter(written, all) }, unabridged: all }
  }
  return [
    jsonRoute('GET', PATH, GET, async ({ call, query }) => {
      const options = { address: call.address, everyHome: readFlag(query, 'everyHome') }
      return { entries: await owned.read(readKey(call), options) }
    }),
    { method: 'PUT', path: PATH, about: PUT, answer: put },
    { method: 'GET', path: `${PATH}/watch`, about: WATCH_OWNED, answer: watch }
  ]
}
