// The export format of objects, with the conversions in both directions and the paging of an export
// over many nodes. An exported object has everything that belongs to it, but not the metadata of
// its copies. Its versions are plain values, so that other programs can read and write them.

import { defined, type Millis } from '@halley/basics'
import {
  type Actor,
  besidesValue,
  CONTENT_FIELDS,
  decodeRecord,
  decodeValue,
  type ExportedRow,
  encodedToJson,
  encodeRecord,
  encodeValueOf,
  exportedHandlers,
  exportedSiblings,
  fromLegacyCode,
  type Key,
  ModelError,
  NODE_ID_CHARACTERS,
  type NodeId,
  type ObjectRecord,
  parseQuorum,
  type Quorum,
  REPLICAS,
  type Send,
  type SendError,
  type Sibling,
  type Timer,
  toJson,
  unreadBytesOf,
  type Value,
  WireError,
  type WithValue,
  withLazyValue,
  withoutOutranked
} from '@halley/model'
import type { Network } from '@halley/network'
import type { Collected, Collection } from '@halley/replication'
import { decodeCursor, encodeCursor, isWhole } from './checks.ts'
import { HalleyError, invalidRequest } from './errors.ts'

/** One version of an object. */
export interface ExportedVersion {
  /** The state. */
  readonly value: Value
  /** The source of the object's code. Absent for a plain value. */
  readonly code?: string
  /**
   * The names of the handlers in `code`. Entries in parentheses, such as `(deployed)`, are facts
   * about the code, in a form that every release of Halley can import.
   */
  readonly handlers?: readonly string[]
  /** An operator's signature of the code, if it has one. */
  readonly signature?: string
  /** The timers that are set. */
  readonly timers?: readonly Timer[]
  /** The object's own N: the nodes that store a copy. */
  readonly n?: number
  /** The object's own R: the copies that a read waits for. */
  readonly r?: number
  /** The object's own W: the copies that a write waits for. */
  readonly w?: number
  /** The node whose client put it. */
  readonly owner?: string
  /** Milliseconds since 1970. */
  readonly expiresAt?: number
  /** The version's tagged fields, in hex. */
  readonly fields?: string
}

/** The rows of an ordered object, or a part of them. */
export interface ExportedRows {
  /** The rows of this entry. */
  readonly rows?: readonly ExportedRow[] | undefined
  /**
   * If the rows take several entries: the id that these have in common. The last one has the
   * versions.
   */
  readonly series?: string | undefined
  /** The number of this entry within its series. */
  readonly part?: number | undefined
}

export interface ExportedObject extends ExportedRows {
  /** The key of the object. */
  readonly key: string
  /** The object is in the ordered key space. */
  readonly ordered?: true
  /** Several, if there are concurrent ones. None in a part of the rows. */
  readonly versions: readonly ExportedVersion[]
}

/**
 * A message or a webhook that waits, or is kept because it has failed. It is JSON: values are
 * written as in the HTTP API.
 */
export interface ExportedSend {
  /**
   * The id of the send. For a webhook, this is the Idempotency-Key. With a `failure`, it follows
   * `failed:`.
   */
  readonly send: string
  /** `message`: to another object. `webhook`: to a destination. `request`: a workflow's `fetch`. */
  readonly kind: Send['kind']
  /** The key of the sender, and whether that is an instance of a class. */
  readonly from: string
  /** Whether the sender is an instance of a class. */
  readonly isInstance: boolean
  /** The key of the receiver, the name of a destination, or the origin of a request's URL. */
  readonly to: string
  /** The method of the receiving object, or the HTTP method. */
  readonly method: string
  /** The arguments of a message. */
  readonly args?: unknown
  /** The options of `comet.send` or `comet.webhook`. */
  readonly options: unknown
  /** The sender is alive, and has an onAnswer. */
  readonly wantsAnswer: boolean
  /** How many further sends it may cause. */
  readonly allowance: number
  /** When it was sent, in milliseconds since 1970. */
  readonly sentAt: number
  /** Attempts that have failed. */
  readonly attempts: number
  /** Present if it has been delivered, and only the sender's onAnswer is left. */
  readonly answer?: {
    /** The HTTP status of the response. */
    readonly status?: number
    /** What the receiver has answered. */
    readonly value?: unknown
    /** Why it has failed, if it has. */
    readonly error?: SendError
  }
  /** The sender has been told that it failed, and is not told so again. */
  readonly hasFailedBefore?: true
  /**
   * Present if it has failed for good. An import keeps it for an operator, and does not send it.
   */
  readonly failure?: SendError & {
    /** When the send was given up, in milliseconds since 1970. */
    readonly at: number
  }
}

export interface ExportPage {
  /** In no meaningful order. */
  readonly objects: readonly ExportedObject[]
  /** Keys that are missing, because a copy could not be read. */
  readonly unread: readonly string[]
  /** Nodes that did not answer, so that objects may be missing. */
  readonly silent: readonly string[]
  /** On the last pages of ordered objects: the messages and webhooks that wait. */
  readonly sends?: readonly ExportedSend[]
  /** On the very last one: why sends may be lost or repeated when the export is imported. */
  readonly flaw?: string
  /** On that one too: the highest revision of any group. */
  readonly revision?: number
  /**
   * On the last page of always-writable objects: how many objects all pages have. Present only if
   * they have covered as many of this node's copies as its disk has records, so none was skipped.
   */
  readonly total?: number
  /** Present if there is another page: the cursor to pass for it. */
  readonly next?: string
}

/**
 * The object as JSON, as `halley export` writes it in a line. Only one value at a time is on the
 * heap.
 */
export function exportLine({ versions, rows, ...name }: ExportedObject): Buffer {
  const [only] = versions
  if (versions.length === 1 && only !== undefined && rows === undefined) {
    // The usual case. The name loses its closing brace and the other fields their opening one, so
    // that the value fits between them.
    const others = JSON.stringify(besidesValue(only)).slice(1)
    const start = JSON.stringify(name).slice(0, -1)
    return Buffer.from(`${start},"value":${jsonOf(only)}${others === '}' ? '' : ','}${others}`)
  }
  const shown = versions.map((version) => ({ value: null, ...besidesValue(version) }))
  const listed = rows && { rows: rows.map((row) => ({ ...besidesValue(row), value: null })) }
  const outline = { ...name, ...(shown.length > 1 ? { versions: shown } : shown[0]), ...listed }
  // The outline is split at its placeholders, and each value is put in. No string in it can contain
  // this text, because its quotes would be escaped.
  const [first = '', ...rests] = JSON.stringify(outline).split('"value":null')
  const pieces = [...versions, ...(rows ?? [])].map((holder, at) =>
    Buffer.from(`"value":${jsonOf(holder)}${rests[at]}`)
  )
  return Buffer.concat([Buffer.from(first), ...pieces])
}

function jsonOf(holder: WithValue): string {
  const bytes = unreadBytesOf(holder)
  if (bytes === undefined) return JSON.stringify(toJson(holder.value))
  return encodedToJson(bytes, true)?.text ?? JSON.stringify(toJson(decodeValue(bytes, 'the value')))
}

// ── pages ──

/**
 * The number of nodes that one lookup finds: Kademlia's k. A node that knows fewer has no full
 * bucket, and so knows all nodes.
 */
const NEAREST = 20

/** Lookups in flight. */
const LOOKUPS = 8

/**
 * In a large network a node knows only some of the others, and an export would lack the objects of
 * the rest. This looks up keys all over the key space, until as many lookups as there are known
 * nodes have found no new one.
 */
export async function discoverAllNodes(network: Pick<Network, 'peers' | 'closest'>): Promise<void> {
  let known = network.peers().length
  for (let [probe, fruitless] = [0, 0]; known >= NEAREST && fruitless < known;) {
    await Promise.all(
      Array.from({ length: LOOKUPS }, () => network.closest(`export ${probe++}`, NEAREST))
    )
    const found = network.peers().length
    fruitless = found > known ? 0 : fruitless + LOOKUPS
    known = Math.max(known, found)
  }
}

/** The cursor: what a page has to know about the earlier pages. */
interface Cursor {
  /**
   * Nodes index their objects by N, the number of copies. These are the values of N for which
   * objects remain.
   */
  readonly ns: readonly number[]
  readonly after: Key
  /** Nodes that did not answer before: they are not waited for again. */
  readonly silent: readonly NodeId[]
  /** How many other nodes answered. The stored cursor of an interrupted export may lack it. */
  readonly answered?: number
  /** The copies that this node had at the first page, and how many the pages have listed. */
  readonly held?: number | undefined
  readonly listed?: number
  /** The objects on the pages so far. */
  readonly total?: number
}

/** Every number of copies that an object can have. */
export const EVERY_N = Array.from({ length: REPLICAS }, (_, at) => at + 1)

/**
 * Which nodes to ask for the page at the cursor `next`, and for which objects.
 * @throws HalleyError REQUEST_INVALID, NO_REPLICA
 */
export function pageQuery(next: string | undefined, peers: readonly NodeId[]): Collection {
  if (next === undefined) return { nodes: peers, ns: EVERY_N }
  const { ns, after, silent, answered = 0 } = decodeCursor(next, isCursor)
  const nodes = peers.filter((peer) => !silent.includes(peer))
  if (nodes.length >= answered) return { nodes, ns, after }
  // This happens after a restart, for example. The objects of the other nodes would silently be
  // missing.
  throw new HalleyError(
    'NO_REPLICA',
    `this node knows ${nodes.length} of the ${answered} other nodes that the export was reading`
  )
}

function isCursor({ after, silent, ns }: Cursor): boolean {
  return typeof after === 'string' && Array.isArray(silent) && ns.every((n) => EVERY_N.includes(n))
}

/**
 * Converts the records that the nodes sent into a page of the export.
 * @param before the cursor with which this page was requested
 * @param asked how many other nodes were asked
 * @param countHeld counts the records on this node's disk, without its index
 */
export function exportPage(
  page: Collected,
  before: string | undefined,
  now: Millis,
  asked = 0,
  countHeld?: () => number
): ExportPage {
  const { objects, unread, ns, more } = page
  const cursor = before === undefined ? undefined : decodeCursor(before, isCursor)
  const silent = [...(cursor?.silent ?? []), ...page.silent]
  const held = cursor === undefined ? countHeld?.() : cursor.held
  const listed = (cursor?.listed ?? 0) + (page.own ?? 0)
  const shown = objects.flatMap(({ key, record }) => exported(key, record, now) ?? [])
  const total = (cursor?.total ?? 0) + shown.length
  const isCounted = more === undefined && listed === held && listed === countHeld?.()
  const answered = asked - page.silent.length
  return {
    objects: shown,
    unread,
    silent,
    ...(isCounted && { total }),
    ...(more !== undefined && {
      next: encodeCursor({
        ns,
        after: more,
        silent,
        answered,
        held,
        listed,
        total
      } satisfies Cursor)
    })
  }
}

/** A record in the form of an export. Undefined if it has no version to export. */
export function exported(key: Key, record: ObjectRecord, now: Millis): ExportedObject | undefined {
  // Outranked versions are left out. They belong to a rival, a second object that a stranger
  // created under the same key. An import makes one object of all versions, so the rival would
  // become part of it.
  const siblings = exportedSiblings(withoutOutranked(record), now)
  const versions = siblings.map((sibling) => versionOf(sibling, siblings.length > 1))
  return versions.length === 0 ? undefined : { key, versions }
}

/**
 * One version in the form of an export. The fields that the parameter names are left out. `lineage`
 * and `history` name dots (ids of writes), which mean nothing where the version is imported. Nor
 * does the failure of a timer. The ids of incarnations are secret.
 */
function versionOf(
  {
    lineage,
    history,
    createdAt,
    timerFailures,
    predecessors,
    requests,
    isBlind,
    ...sibling
  }: Sibling,
  hasSiblings: boolean
): ExportedVersion {
  const { state, code, timers, quorum, owner, expiresAt } = sibling
  // How a version was written matters only beside its siblings.
  const kept = hasSiblings ? { ...sibling, ...defined({ requests, isBlind }) } : sibling
  return withLazyValue(state, 'the state', {
    ...(code && { code: code.source, handlers: exportedHandlers(code) }),
    ...defined({ signature: code?.signature, timers }),
    ...quorum,
    ...defined({ owner, expiresAt, fields: CONTENT_FIELDS.toHex(kept) })
  })
}

// ── import ──

/** A placeholder actor. The versions get their real dots when they are written. */
const ACTOR: Actor = '0000000000000001'

/**
 * The versions as a record, without those that have expired.
 * @param staged the token under which the object's rows were uploaded beforehand
 *   (packages/node/backups/src/rows.ts). It travels in the field `born`.
 * @throws HalleyError or ModelError if a part of them is wrong
 */
export function recordOf(
  versions: readonly ExportedVersion[],
  base: Quorum,
  now: Millis,
  staged?: string
): ObjectRecord {
  const siblings = versions
    .map((version) => siblingOf(version, base))
    .filter(({ expiresAt }) => expiresAt === undefined || expiresAt > now)
    .map((sibling, at) => ({
      ...sibling,
      born: staged ?? sibling.born,
      dot: { actor: ACTOR, counter: at + 1 }
    }))
  const context = siblings.length === 0 ? {} : { [ACTOR]: siblings.length }
  if (siblings.length === 1 && versions.every(isPlain)) return { context, siblings }
  try {
    // Reading it back checks every limit.
    return decodeRecord(encodeRecord({ context, siblings }))
  } catch (error) {
    throw error instanceof ModelError ? invalidRequest(error.message) : error
  }
}

/** Whether the version is so simple that `siblingOf` has checked all its limits already. */
function isPlain({ code, timers, fields, n, r, w, owner = '' }: ExportedVersion): boolean {
  const isName = owner.length <= NODE_ID_CHARACTERS && owner.isWellFormed()
  return isName && (code ?? timers ?? fields ?? n ?? r ?? w) === undefined
}

function siblingOf(version: ExportedVersion, base: Quorum): Omit<Sibling, 'dot'> {
  const { code, handlers, signature, timers, n, r, w, owner, expiresAt, fields } = version
  for (const [name, text] of Object.entries({ code, signature, owner, fields }))
    if (text !== undefined && typeof text !== 'string')
      throw invalidRequest(`"${name}" has to be a string`)
  if (expiresAt !== undefined && !isWhole(expiresAt))
    throw invalidRequest('"expiresAt" has to be in milliseconds since 1970')
  if (
    code !== undefined &&
    !(Array.isArray(handlers) && handlers.every((name) => typeof name === 'string'))
  )
    throw invalidRequest(
      '"code" needs "handlers", the list of their names; halley put stores code without it'
    )
  if (timers !== undefined && !(Array.isArray(timers) && timers.every(isTimer)))
    throw invalidRequest('"timers" has to be a list as in an export')
  const isQuorum = n !== undefined || r !== undefined || w !== undefined
  return {
    ...(fields === undefined ? {} : fieldsIn(fields)),
    kind: 'value',
    state: encodeValueOf(version, 'the value'),
    ...(code !== undefined &&
      handlers && {
        code: fromLegacyCode({ source: code, hash: '', handlers, ...defined({ signature }) })
      }),
    ...defined({ timers }),
    ...(isQuorum ? { quorum: parseQuorum({ n, r, w }, base) } : {}),
    born: ACTOR,
    writtenAt: 0,
    ...defined({ owner, expiresAt })
  }
}

function fieldsIn(hex: string): Partial<Sibling> {
  try {
    return CONTENT_FIELDS.fromHex(hex)
  } catch (error) {
    throw error instanceof WireError
      ? invalidRequest(`"fields" has to be as in an export: ${error.message}`)
      : error
  }
}

function isTimer(timer: Timer): boolean {
  const {
    name,
    due,
    every,
    on,
    failures,
    scheduled,
    given = true,
    unknownFields = ''
  } = timer ?? {}
  return (
    typeof name === 'string' &&
    isWhole(due) &&
    (every === undefined || isWhole(every)) &&
    (failures === undefined || isWhole(failures)) &&
    (scheduled === undefined || (isWhole(scheduled) && every !== undefined)) &&
    given === true &&
    typeof unknownFields === 'string' &&
    (on === 'primary' || on === 'replica')
  )
}
