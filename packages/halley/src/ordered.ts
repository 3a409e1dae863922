// `node.ordered`: the key space of ordered objects in the library (api.ts). These are linearizable, and are divided among Raft groups.
// Requests go through the same client as those of always-writable objects. Listings and exports ask the leader of each group.
import { setTimeout as pause } from 'node:timers/promises'
import { steadyMs, wallMs } from '@halley/clock'
import {
  type Failure,
  type Key,
  keyBytes,
  ModelError,
  orderedKey,
  parseKey,
  RESERVED_PREFIX,
  type Value
} from '@halley/model'
import { type GroupView, groupOf, type Listing, type Page } from '@halley/node'
import type { OrderedObjects, Recovery } from './api.ts'
import { CATALOG_KEY } from './classes/catalog.ts'
import type { ClassParts, Scan } from './classes/parts.ts'
import type { Client } from './client.ts'
import { checked, errorOf, HalleyError } from './errors.ts'
import { type ExportPage, exported } from './exports.ts'
import type { KeysPage } from './keys.ts'
import { checkKeysOptions, type KeysOptions } from './keys-options.ts'
import type { Logs } from './logs.ts'
import type { Logged, WriteResult } from './requests.ts'

export interface OrderedParts {
  /** Makes a client that marks its keys with this function. */
  readonly clientWith: (mark: (key: string) => Key) => Client
  readonly survey: (type: 'order.survey' | 'order.recover') => Promise<readonly GroupView[]>
  readonly page: (group: number, listing: Listing) => Promise<Page | Failure>
  readonly logs: Logs
  readonly importCatalog: (value: Value) => Promise<WriteResult>
  /** The number of groups, if the node knows that they were created. */
  readonly groups: () => number | undefined
}

/** Objects on a page of an export. */
const EXPORTED = 1_000

/** How long recovered groups have to elect their leaders. */
const RECOVERY_MS = 10_000

/** The public interface, and what classes need besides. */
export function orderedObjects({
  clientWith,
  survey,
  page: ask,
  logs,
  importCatalog,
  groups: known
}: OrderedParts): { readonly api: OrderedObjects } & Pick<ClassParts, 'scanOrdered' | 'hasGroups'> {
  const client = clientWith(unreserved)
  const groups = (): Promise<readonly GroupView[]> => survey('order.survey')
  // Listing must not create the groups, so that a cluster without ordered objects stays without them.
  const count = async (): Promise<number> => known() ?? (await groups()).length
  const list = async (group: number, listing: Listing): Promise<Page> => {
    const page = await ask(group, listing)
    if ('code' in page) throw errorOf(page)
    return page
  }

  async function keys(options: KeysOptions = {}): Promise<KeysPage> {
    const { prefix, after, limit } = checked(() => checkKeysOptions(options))
    const listing = { prefix, after, limit, withRecords: false }
    const pages = await Promise.all(Array.from({ length: await count() }, (_, group) => list(group, listing)))
    const objects = pages.flatMap((page) => page.objects).sort((a, b) => byBytes(a.key, b.key))
    // A group whose page has ended may have further keys before those of the others.
    const ends = [
      ...pages.flatMap(({ next }) => next ?? []),
      ...(objects.length > limit ? [objects[limit - 1]?.key as string] : [])
    ]
    const [next] = ends.sort(byBytes)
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
      ...(next === undefined ? {} : { next })
    }
  }

  /** One page of all groups, one after another. Its `next` is a cursor. */
  async function walk(
    cursor: string | undefined,
    wanted: Pick<Listing, 'prefix' | 'withRecords'>
  ): Promise<Page> {
    const { group, after } = checked(() => readCursor(cursor))
    const all = await count()
    if (all === 0 && cursor === undefined) return { objects: [], unread: [] }
    if (group >= all) throw new HalleyError('REQUEST_INVALID', NO_CURSOR)
    const page = await list(group, { ...wanted, after, limit: EXPORTED })
    const next = page.next === undefined ? { group: group + 1, after: '' } : { group, after: page.next }
    return {
      ...page,
      next: next.group < all ? Buffer.from(JSON.stringify(next)).toString('base64url') : undefined
    }
  }

  async function exportPage(cursor?: string): Promise<ExportPage> {
    const page = await walk(cursor, { prefix: '', withRecords: true })
    return { ...pageOf(page), ...(page.next === undefined ? {} : { next: page.next }) }
  }

  async function exportOne(key: string): Promise<ExportPage> {
    const marked = orderedKey(checked(() => parseKey(key)))
    const all = await count()
    if (all === 0) return NOTHING
    const { objects, unread } = await list(groupOf(marked, all), {
      prefix: key,
      after: '',
      limit: 1,
      withRecords: true
    })
    return pageOf({
      objects: objects.filter((one) => one.key === key),
      unread: unread.filter((one) => one === key)
    })
  }

  async function recover({ dryRun = false } = {}): Promise<Recovery> {
    const before = await survey(dryRun ? 'order.survey' : 'order.recover')
    const recovery = { founded: before.length === 0, groups: before.filter(({ state }) => state === 'lost') }
    if (dryRun || (!recovery.founded && recovery.groups.length === 0)) return recovery
    for (const until = steadyMs() + RECOVERY_MS; steadyMs() < until; await pause(100)) {
      const now = await groups()
      if (now.length > 0 && now.every(({ leader }) => leader !== undefined)) return recovery
    }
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
    import: (key, versions, options) =>
      key === CATALOG_KEY
        ? importCatalog(versions.at(-1)?.value ?? null)
        : clientWith(orderedKey).restore(key, versions, options),
    logs: (key, after): Logged => logs.read(orderedKey(checked(() => parseKey(key))), after),
    lookup: async (key) => {
      const { coordinator, replicas } = await client.inspect(key)
      return [...new Set([coordinator, ...replicas.map(({ node }) => node)])]
    },
    keys,
    export: exportPage,
    exportOne,
    groups,
    recover
  }
  const scanOrdered: Scan = async (prefix, cursor) => {
    const { objects, unread, next } = await walk(cursor, { prefix, withRecords: false })
    const found = objects.map(({ key, codeHash = '' }) => ({ key, codeHashes: [codeHash] }))
    return { objects: [...found, ...unread.map((key) => ({ key, codeHashes: [] }))], silent: [], next }
  }
  return { api, scanOrdered, hasGroups: async () => (await count()) > 0 }
}

function unreserved(key: string): Key {
  if (!key.startsWith(RESERVED_PREFIX)) return orderedKey(key)
  throw new ModelError('KEY_INVALID', `ordered keys that begin with "${RESERVED_PREFIX}" are Halley's own`)
}

const NOTHING: ExportPage = { objects: [], unread: [], silent: [] }

const NO_CURSOR = 'the next page is asked for with the "next" of the page before'

function pageOf({ objects, unread }: Page): ExportPage {
  const exports = objects.flatMap(({ key, record }) => (record && exported(key, record, wallMs())) ?? [])
  return { objects: exports.map((object) => ({ ...object, ordered: true })), unread, silent: [] }
}

function readCursor(text: string | undefined): { readonly group: number; readonly after: string } {
  if (text === undefined) return { group: 0, after: '' }
  try {
    const { group, after } = JSON.parse(Buffer.from(text, 'base64url').toString())
    if (Number.isInteger(group) && group >= 0) return { group, after: after === '' ? '' : parseKey(after) }
  } catch {
    // It is none, which the error below says.
  }
  throw new ModelError('REQUEST_INVALID', NO_CURSOR)
}

function byBytes(a: string, b: string): number {
  return Buffer.compare(keyBytes(a), keyBytes(b))
}
