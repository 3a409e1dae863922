// `node.ordered`: the key space of ordered objects in the library (api.ts). Requests go through the same client as those of always-writable
// objects. Listings and exports ask the leader of each group.
import { setTimeout as pause } from 'node:timers/promises'
import { steadyMs, wallMs } from '@halley/clock'
import { type Failure, keyBytes, ModelError, orderedKey, parseKey } from '@halley/model'
import { type GroupView, groupOf, type Listing, type Page } from '@halley/node'
import type { Logged, OrderedObjects, Recovery } from './api.ts'
import type { Client } from './client.ts'
import { checked, errorOf, HalleyError } from './errors.ts'
import { type ExportPage, exported } from './exports.ts'
import type { KeysPage } from './keys.ts'
import { checkKeysOptions, type KeysOptions } from './keys-options.ts'
import type { Logs } from './logs.ts'

export interface OrderedParts {
  /** A client for the ordered key space. */
  readonly client: Client
  readonly survey: (type: 'order.survey' | 'order.recover') => Promise<readonly GroupView[]>
  readonly page: (group: number, listing: Listing) => Promise<Page | Failure>
  readonly logs: Logs
  /** The number of groups, if the node knows that they were created. */
  readonly groups: () => number | undefined
}

/** Objects on a page of an export. */
const EXPORTED = 1_000

/** How long recovered groups have to elect their leaders. */
const RECOVERY_MS = 10_000

export function orderedObjects({
  client,
  survey,
  page: ask,
  logs,
  groups: known
}: OrderedParts): OrderedObjects {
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
        .filter(({ key }) => isCovered(key))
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

  async function exportPage(cursor?: string): Promise<ExportPage> {
    const { group, after } = checked(() => readCursor(cursor))
    const all = await count()
    if (all === 0 && cursor === undefined) return NOTHING
    if (group >= all) throw new HalleyError('REQUEST_INVALID', NO_CURSOR)
    const page = await list(group, { prefix: '', after, limit: EXPORTED, withRecords: true })
    const next = page.next === undefined ? { group: group + 1, after: '' } : { group, after: page.next }
    const more = next.group < all ? { next: Buffer.from(JSON.stringify(next)).toString('base64url') } : {}
    return { ...pageOf(page), ...more }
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

  return {
    put: client.put.bind(client),
    set: client.set.bind(client),
    deploy: client.deploy.bind(client),
    get: client.get.bind(client),
    watch: client.watch.bind(client),
    delete: client.delete.bind(client),
    inspect: client.inspect.bind(client),
    source: client.source.bind(client),
    import: client.restore.bind(client),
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
