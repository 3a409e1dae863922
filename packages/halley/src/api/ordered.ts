// `node.ordered`: the key space of ordered objects in the library (api.ts). These are linearizable, and are divided among Raft groups.
// Requests go through the same client as those of always-writable objects. Listings and exports ask the leader of each group.
import { setTimeout as pause } from 'node:timers/promises'
import type { Arrivals, ClassParts, Scan } from '@halley/classes'
import { steadyMs, wallMs } from '@halley/clock'
import {
  type Failure,
  type Key,
  keyBytes,
  ModelError,
  orderedKey,
  parseClassName,
  parseKey,
  RESERVED_PREFIX,
  TRACKER_PREFIX
} from '@halley/model'
import { type GroupView, groupOf, type Listed, type Listing, type Page } from '@halley/node'
import type { Client, Logged, Logs } from '@halley/requests'
import {
  checked,
  type ExportedObject,
  type ExportPage,
  errorOf,
  exported,
  HalleyError
} from '@halley/requests'
import { importOrdered } from '../backup/import.ts'
import { BAD_CURSOR, exportOrdered } from '../backup/ordered.ts'
import { importSends, isSendId, readSendLines } from '../backup/outbox.ts'
import { type RaiseParts, revisionRaiser } from '../backup/revisions.ts'
import { type AskRows, exportRows, isRowsCursor, listRows, type RowsCursor } from '../backup/rows.ts'
import { type AskOutbox, askEachGroup, askFor, takeCut, withRaisedRevision } from '../backup/snapshot.ts'
import type { CancelOptions, ExportOneOptions, OrderedObjects, Recovery } from './api.ts'
import { failedSends } from './failed-sends.ts'
import type { KeysPage } from './keys.ts'
import { checkKeysOptions, type KeysOptions } from './keys-options.ts'

export interface OrderedParts {
  /** Makes a client that maps its keys into the ordered key space with this function. */
  readonly clientWith: (mark: (key: string) => Key) => Client
  /** Returns the state of all groups. `order.recover` also forces the recovery of those without a majority. */
  readonly survey: (type: 'order.survey' | 'order.recover') => Promise<readonly GroupView[]>
  readonly page: (group: number, listing: Listing) => Promise<Page | Failure>
  readonly rows: AskRows
  /** Without it, sends can be neither exported nor cancelled. */
  readonly outbox?: AskOutbox
  readonly logs: Logs
  readonly importCatalog: Arrivals['importCatalog']
  /** Runs each other step of an import, and is told of a recovery. Both may bring outdated instances of classes. */
  readonly importing?: Arrivals['importing']
  readonly recovered?: Arrivals['recovered']
  /** Checks an entry of an import against the classes. Default: it is stored as it is. */
  readonly admit?: Arrivals['admit']
  /** Without these, an import leaves the revisions as they are. */
  readonly raising?: RaiseParts
  /** The number of groups, if the node knows that they were created. */
  readonly groups: () => number | undefined
}

/** Objects on a page of an export, and the bytes of their rows after which it ends. */
const EXPORTED_OBJECTS = 1_000
const EXPORTED_ROW_BYTES = 2 * 1024 * 1024

/** How long recovered groups have to elect their leaders. */
const RECOVERY_MS = 10_000

/** The public interface, and what classes need besides. */
export function orderedObjects({
  clientWith,
  survey,
  page: ask,
  rows,
  outbox = async () => ({ code: 'OUTBOX_UNSUPPORTED', message: 'this node cannot reach outboxes' }),
  logs,
  importCatalog,
  importing = (step) => step(),
  recovered = async () => {},
  admit = async (_, versions) => ({ versions }),
  raising,
  groups: knownGroupCount
}: OrderedParts): { readonly api: OrderedObjects } & Pick<
  ClassParts,
  'scanOrdered' | 'listRows' | 'hasGroups'
> {
  const client = clientWith(unreserved)
  const groups = (): Promise<readonly GroupView[]> => survey('order.survey')
  // Listing must not create the groups, so that a cluster without ordered objects stays without them.
  const groupCount = async (): Promise<number> => knownGroupCount() ?? (await groups()).length
  const raise =
    raising && revisionRaiser(raising, (above) => takeCut(outbox, groupCount, { leaseMs: 0, above }))
  const hasGroups = async (): Promise<boolean> => (await groupCount()) > 0
  const importParts = {
    client: clientWith(orderedKey),
    rows,
    hasGroups,
    importCatalog,
    importing,
    admit,
    raise
  }
  const list = async (group: number, listing: Listing): Promise<Page> => {
    const page = await ask(group, listing)
    if ('code' in page) throw errorOf(page)
    return page
  }

  async function keys(options: KeysOptions = {}): Promise<KeysPage> {
    const { prefix, after, limit } = checked(() => checkKeysOptions(options))
    const length = await groupCount()
    // Hashing spreads the keys of a page over the groups, so each needs to list little more than its share.
    const listing = {
      prefix,
      after,
      limit: Math.min(limit, 16 + Math.ceil((2 * limit) / length)),
      withRecords: false
    }
    const answers = await askEachGroup(length, (group) =>
      options.partial ? unlessRefused(list(group, listing)) : list(group, listing)
    )
    const pages = answers.filter((page) => page !== undefined)
    const silent = answers.flatMap((page, group) => (page === undefined ? `group ${group}` : []))
    const objects = pages.flatMap((page) => page.objects).sort((a, b) => byBytes(a.key, b.key))
    // The merged page ends at the earliest key at which any group's page was cut, because that group may have more keys right after it.
    const pageEnds = [
      ...pages.flatMap(({ next }) => next ?? []),
      ...(objects.length > limit ? [objects[limit - 1]?.key as string] : [])
    ]
    const [next] = pageEnds.sort(byBytes)
    const isCovered = (key: string): boolean => next === undefined || byBytes(key, next) <= 0
    return {
      keys: objects
        .filter(({ key }) => isCovered(key) && !key.startsWith(RESERVED_PREFIX))
        .map(({ key, revision, stateBytes, codeHash, writtenAt }) => {
          return {
            key,
            versions: 1,
            revision,
            stateBytes,
            ...(codeHash === undefined ? {} : { codeHash }),
            writtenAt
          }
        }),
      unread: pages.flatMap(({ unread }) => unread).filter(isCovered),
      ...(silent.length > 0 && { silent }),
      ...(next === undefined ? {} : { next })
    }
  }

  /** One page of all groups, one after another. Its `next` is a cursor. */
  async function scanGroups(
    cursor: string | undefined,
    wanted: Pick<Listing, 'prefix' | 'withRecords' | 'cut'>
  ): Promise<Page> {
    const { group, after } = checked(() => readCursor(cursor))
    const groupTotal = await groupCount()
    if (groupTotal === 0 && cursor === undefined) return { objects: [], unread: [] }
    if (group >= groupTotal) throw new HalleyError('REQUEST_INVALID', BAD_CURSOR)
    const page = await list(group, { ...wanted, after, limit: EXPORTED_OBJECTS })
    const next = page.next === undefined ? { group: group + 1, after: '' } : { group, after: page.next }
    return {
      ...page,
      next: next.group < groupTotal ? cursorOf(next) : undefined
    }
  }

  /** An object with rows may take several pages. The cursor then names it, and says how far its rows have got. */
  async function exportPage(
    cursor: string | undefined,
    cut: string | undefined,
    prefix: string
  ): Promise<ExportPage> {
    const { group, after, rows: from } = checked(() => readCursor(cursor))
    if (from !== undefined) {
      const { next, page } = await rowsOf(after, from, cut)
      return { ...page, next: cursorOf({ group, after, rows: next }) }
    }
    const listed = await scanGroups(cursor, { prefix, withRecords: true, cut })
    const [objects, unread]: [ExportedObject[], string[]] = [[], []]
    let bytes = 0
    for (const object of listed.objects) {
      const { key } = object
      const found = object.hasRows
        ? await rowsOf(key, undefined, cut)
        : { page: pageWith(object), bytes: 0, next: undefined }
      objects.push(...found.page.objects)
      unread.push(...found.page.unread)
      bytes += found.bytes
      if (found.next === undefined && bytes < EXPORTED_ROW_BYTES) continue
      unread.push(...listed.unread.filter((other) => byBytes(other, key) < 0))
      return { objects, unread, silent: [], next: cursorOf({ group, after: key, rows: found.next }) }
    }
    return {
      objects,
      unread: [...unread, ...listed.unread],
      silent: [],
      ...(listed.next && { next: listed.next })
    }
  }

  async function rowsOf(key: string, from?: RowsCursor, cut?: string) {
    const ask: AskRows = (query) => rows(query.kind === 'rows' ? { ...query, cut } : query)
    const found = await exportRows(ask, orderedKey(key), key, wallMs(), from)
    const page: ExportPage = {
      objects: found?.entries ?? [],
      unread: found === undefined ? [key] : [],
      silent: []
    }
    return { page, bytes: found?.bytes ?? 0, next: found?.next }
  }

  async function exportOne(
    key: string,
    { next: cursor, withRows = true }: ExportOneOptions = {}
  ): Promise<ExportPage> {
    const [fullKey, { rows: from }] = [checkedOrderedKey(key), checked(() => readCursor(cursor))]
    const groupTotal = await groupCount()
    if (groupTotal === 0) return EMPTY_PAGE
    if (from === undefined) {
      const listed = await list(groupOf(fullKey, groupTotal), {
        prefix: key,
        after: '',
        limit: 1,
        withRecords: true
      })
      const object = listed.objects.find((one) => one.key === key)
      if (object === undefined) return { ...EMPTY_PAGE, unread: listed.unread.filter((one) => one === key) }
      if (!object.hasRows || !withRows) return pageWith(object)
    }
    const { next, page } = await rowsOf(key, from)
    return { ...page, ...(next && { next: cursorOf({ group: 0, after: key, rows: next }) }) }
  }

  async function cancel(key: string, { id, force = false }: CancelOptions = {}): Promise<number> {
    const fullKey = checkedOrderedKey(key)
    if (typeof force !== 'boolean' || (id !== undefined && !isSendId(id)))
      throw new HalleyError('REQUEST_INVALID', '"id" is the id of a send, and "force" true or false')
    const groupTotal = await groupCount()
    if (groupTotal === 0) return 0
    const query = { kind: 'cancel', key: fullKey, id, withMessages: force } as const
    return (await askFor('count', outbox(groupOf(fullKey, groupTotal), query))).count
  }

  async function recover({ dryRun = false } = {}): Promise<Recovery> {
    const before = await survey(dryRun ? 'order.survey' : 'order.recover')
    const recovery = { founded: before.length === 0, groups: before.filter(({ state }) => state === 'lost') }
    if (dryRun || (!recovery.founded && recovery.groups.length === 0)) return recovery
    for (const until = steadyMs() + RECOVERY_MS; steadyMs() < until; await pause(100)) {
      const now = await groups()
      if (now.length === 0 || now.some(({ leader }) => leader === undefined)) continue
      await recovered()
      return recovery
    }
    void recovered()
    throw new HalleyError(
      'NO_MAJORITY',
      'some groups still have no leader; "halley health" names them. Recover again'
    )
  }

  const api: OrderedObjects = {
    put: client.put.bind(client),
    set: client.set.bind(client),
    deploy: client.deploy.bind(client),
    get: (key, options) => client.get(key, options),
    watch: (key, options) => client.watch(key, options),
    delete: client.delete.bind(client),
    inspect: client.inspect.bind(client),
    source: client.source.bind(client),
    import: async (key, versions, options) =>
      importOrdered(importParts, checkedOrderedKey(key), key, versions, options),
    rows: async (key, options = {}) => listRows(rows, checkedOrderedKey(key), options),
    logs: (key, after): Logged => logs.read(checkedOrderedKey(key), after),
    lookup: async (key) => {
      const { coordinator, replicas } = await client.inspect(key)
      return [...new Set([coordinator, ...replicas.map(({ node }) => node)])]
    },
    keys,
    export: async (cursor, { classes } = {}) => {
      const prefixes =
        classes && checked(() => [...new Set(classes)].map((name) => `${parseClassName(name)}/`))
      return exportOrdered(
        { outbox, groupCount, objects: exportPage },
        cursor,
        prefixes && [RESERVED_PREFIX, ...prefixes]
      )
    },
    importSends: async (lines, { dryRun = false } = {}) => {
      const sends = readSendLines(lines)
      if (!dryRun) await importing(() => importSends(outbox, groupCount, sends))
    },
    cut: (options) => takeCut(outbox, groupCount, options),
    cancel,
    failed: failedSends(outbox, groupCount),
    exportOne,
    groups: async () => {
      const views = await groups()
      return askEachGroup(views.length, (group) => withRaisedRevision(outbox, views[group] as GroupView))
    },
    recover
  }
  const scanOrdered: Scan = async (prefix, cursor, withRecords = false) => {
    const page = await unlessRefused(scanGroups(cursor, { prefix, withRecords }))
    if (page === undefined) {
      const { group } = readCursor(cursor)
      const next = group + 1 < (await groupCount()) ? cursorOf({ group: group + 1, after: '' }) : undefined
      return { objects: [], silent: [`group ${group}`], next }
    }
    const { objects, unread, next } = page
    const found = objects.map(({ key, codeHash = '', record }) => ({
      key,
      codeHashes: [codeHash],
      ...(record && { codes: record.siblings.flatMap(({ code }) => code?.source ?? []) }),
      versions: record?.siblings ?? [],
      timers: record?.siblings[0]?.timers ?? []
    }))
    return { objects: [...found, ...unread.map((key) => ({ key, codeHashes: [] }))], silent: [], next }
  }
  return { api, scanOrdered, listRows: api.rows, hasGroups }
}

/** Undefined if the group lists its objects only for its members, as on an open network. */
function unlessRefused(page: Promise<Page>): Promise<Page | undefined> {
  return page.catch((error: HalleyError) => {
    if (error.code !== 'NOT_A_HOME') throw error
    return undefined
  })
}

function checkedOrderedKey(key: string): Key {
  return orderedKey(checked(() => parseKey(key)))
}

function unreserved(key: string): Key {
  // The BitTorrent gateway keeps its feed through this API.
  if (!key.startsWith(RESERVED_PREFIX) || key.startsWith(TRACKER_PREFIX)) return orderedKey(key)
  throw new ModelError('KEY_INVALID', `ordered keys that begin with "${RESERVED_PREFIX}" are Halley's own`)
}

const EMPTY_PAGE: ExportPage = { objects: [], unread: [], silent: [] }

function pageWith({ key, record }: Listed): ExportPage {
  const object = record && exported(key, record, wallMs())
  return { ...EMPTY_PAGE, objects: object ? [{ ...object, ordered: true }] : [] }
}

interface Cursor {
  readonly group: number
  readonly after: string
  /** The rows of the object `after` are not finished. */
  readonly rows?: RowsCursor | undefined
}

function cursorOf(cursor: Cursor): string {
  return Buffer.from(JSON.stringify(cursor)).toString('base64url')
}

function readCursor(text: string | undefined): Cursor {
  if (text === undefined) return { group: 0, after: '' }
  try {
    const { group, after, rows } = JSON.parse(Buffer.from(text, 'base64url').toString())
    if (Number.isInteger(group) && group >= 0 && (rows === undefined || isRowsCursor(rows)))
      return { group, after: after === '' && rows === undefined ? '' : parseKey(after), rows }
  } catch {
    // Not a cursor: the error below says so.
  }
  throw new ModelError('REQUEST_INVALID', BAD_CURSOR)
}

function byBytes(a: string, b: string): number {
  return Buffer.compare(keyBytes(a), keyBytes(b))
}
