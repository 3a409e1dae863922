// Lists and exports ordered objects, for `node.ordered` (ordered.ts). The objects are spread over
// the Raft groups, so a listing asks the leader of each group. `keys` merges their pages by key.
// Exports and scans read one group after another.

import {
  type Ask,
  askEachGroup,
  EMPTY_PAGE,
  exportRows,
  isRowsCursor,
  type RowsCursor
} from '@halley/backups'
import { defined } from '@halley/basics'
import type { Scan } from '@halley/classes'
import { wallMs } from '@halley/clock'
import {
  BAD_CURSOR,
  checked,
  decodeCursor,
  type ExportedObject,
  type ExportPage,
  encodeCursor,
  exported,
  invalidRequest,
  unlessFails
} from '@halley/local-client'
import { compareKeys, type Key, orderedKey, parseKey, RESERVED_PREFIX } from '@halley/model'
import { groupOf, type Listed, type Listing, type Page } from '@halley/node/cores'
import type { ExportOneOptions } from './api.ts'
import type { KeysPage } from './keys.ts'
import { checkKeysOptions, type KeysOptions } from './keys-options.ts'

/**
 * The number of objects on a page of a scan. A page is made in one iteration of the event loop, so
 * it has fewer objects if it includes their records.
 */
const PAGE_OBJECTS = { keysOnly: 1_000, withRecords: 250 }

/** The bytes of rows after which a page of an export ends. */
const EXPORTED_ROW_BYTES = 2 * 1024 * 1024

export class OrderedListing {
  readonly #ask: Ask
  readonly #groupCount: () => Promise<number>

  constructor(ask: Ask, groupCount: () => Promise<number>) {
    this.#ask = ask
    this.#groupCount = groupCount
  }

  #list(group: number, listing: Listing): Promise<Page> {
    return this.#ask({ kind: 'list', group, ...listing })
  }

  /** One page of the keys of all groups, in order. */
  async keys(options: KeysOptions = {}): Promise<KeysPage> {
    const { prefix, after, limit } = checked(() => checkKeysOptions(options))
    const groupTotal = await this.#groupCount()
    const share = shareOfGroup(limit, groupTotal)
    const listing = { prefix, after, limit: share, withRecords: false }
    const answers = await askEachGroup(groupTotal, (group) =>
      options.partial
        ? unlessFails(REFUSED, this.#list(group, listing))
        : this.#list(group, listing)
    )
    const pages = answers.filter((page) => page !== undefined)
    const silent = answers.flatMap((page, group) => (page === undefined ? `group ${group}` : []))
    const objects = pages.flatMap((page) => page.objects).sort((a, b) => compareKeys(a.key, b.key))
    // The merged page ends at the earliest key at which any group's page was cut, because that
    // group may have more keys right after it.
    const pageEnds = [
      ...pages.flatMap(({ next }) => next ?? []),
      ...(objects.length > limit ? [objects[limit - 1]?.key as string] : [])
    ]
    const [next] = pageEnds.sort(compareKeys)
    const isCovered = (key: string): boolean => next === undefined || compareKeys(key, next) <= 0
    return {
      keys: objects
        .filter(({ key }) => isCovered(key) && !key.startsWith(RESERVED_PREFIX))
        .map(({ key, revision, stateBytes, codeHash, writtenAt }) => ({
          key,
          versions: 1,
          revision,
          stateBytes,
          ...defined({ codeHash }),
          writtenAt
        })),
      unread: pages.flatMap(({ unread }) => unread).filter(isCovered),
      ...(silent.length > 0 && { silent }),
      ...defined({ next })
    }
  }

  /**
   * Reads one page of one group. The page's `next` is a cursor, which moves on to the next group
   * when this one is finished.
   */
  async #scanGroups(
    cursor: string | undefined,
    wanted: Pick<Listing, 'prefix' | 'withRecords' | 'cut'>
  ): Promise<Page> {
    const { group, after } = readCursor(cursor)
    const groupTotal = await this.#groupCount()
    if (groupTotal === 0 && cursor === undefined) return { objects: [], unread: [] }
    if (group >= groupTotal) throw invalidRequest(BAD_CURSOR)
    const limit = wanted.withRecords ? PAGE_OBJECTS.withRecords : PAGE_OBJECTS.keysOnly
    const page = await this.#list(group, { ...wanted, after, limit })
    const next =
      page.next === undefined ? { group: group + 1, after: '' } : { group, after: page.next }
    return { ...page, next: next.group < groupTotal ? cursorOf(next) : undefined }
  }

  /**
   * One page of an export. An object with rows may take several pages. The cursor then names that
   * object, and says how far its rows were read.
   * @param cut the id of the consistent snapshot to read, if there is one
   */
  async exportPage(
    cursor: string | undefined,
    cut: string | undefined,
    prefix: string
  ): Promise<ExportPage> {
    const { group, after, rows: from } = readCursor(cursor)
    if (from !== undefined) {
      const { next, page } = await this.#rowsOf(after, from, cut)
      return { ...page, next: cursorOf({ group, after, rows: next }) }
    }
    const listed = await this.#scanGroups(cursor, { prefix, withRecords: true, cut })
    const [objects, unread]: [ExportedObject[], string[]] = [[], []]
    let bytes = 0
    for (const object of listed.objects) {
      const { key } = object
      const found = object.hasRows
        ? await this.#rowsOf(key, undefined, cut)
        : { page: pageWith(object), bytes: 0, next: undefined }
      objects.push(...found.page.objects)
      unread.push(...found.page.unread)
      bytes += found.bytes
      if (found.next === undefined && bytes < EXPORTED_ROW_BYTES) continue
      // The page ends at this object. The next page lists the later keys again, the damaged ones
      // too.
      unread.push(...listed.unread.filter((other) => compareKeys(other, key) < 0))
      return {
        objects,
        unread,
        silent: [],
        next: cursorOf({ group, after: key, rows: found.next })
      }
    }
    return {
      objects,
      unread: [...unread, ...listed.unread],
      silent: [],
      ...(listed.next && { next: listed.next })
    }
  }

  /** The next part of the export of an object with rows. `next` is set if more parts follow. */
  async #rowsOf(key: string, from?: RowsCursor, cut?: string) {
    const found = await exportRows(this.#ask, key, wallMs(), from, cut)
    const page: ExportPage = {
      objects: found?.entries ?? [],
      unread: found === undefined ? [key] : [],
      silent: []
    }
    return { page, bytes: found?.bytes ?? 0, next: found?.next }
  }

  /** One page of the export of a single object. Only an object with rows can take several. */
  async exportOne(
    fullKey: Key,
    key: string,
    { next: cursor, withRows = true }: ExportOneOptions = {}
  ): Promise<ExportPage> {
    const { rows: from } = readCursor(cursor)
    const groupTotal = await this.#groupCount()
    if (groupTotal === 0) return EMPTY_PAGE
    if (from === undefined) {
      const listed = await this.#list(groupOf(fullKey, groupTotal), listingOf(key))
      const object = listed.objects.find((one) => one.key === key)
      if (object === undefined)
        return { ...EMPTY_PAGE, unread: listed.unread.filter((one) => one === key) }
      if (!object.hasRows || !withRows) return pageWith(object)
    }
    const { next, page } = await this.#rowsOf(key, from)
    return { ...page, ...(next && { next: cursorOf({ group: 0, after: key, rows: next }) }) }
  }

  /**
   * One page of the objects with a prefix, for the sweep of a class. A group that refuses this node
   * is skipped, and named in `silent`.
   */
  async scan(prefix: string, cursor?: string, withRecords = false): ReturnType<Scan> {
    const page = await unlessFails(REFUSED, this.#scanGroups(cursor, { prefix, withRecords }))
    if (page === undefined) {
      const { group } = readCursor(cursor)
      const next =
        group + 1 < (await this.#groupCount())
          ? cursorOf({ group: group + 1, after: '' })
          : undefined
      return { objects: [], silent: [`group ${group}`], next }
    }
    const { objects, unread, next } = page
    const found = objects.map(scanned)
    return {
      objects: [...found, ...unread.map((key) => ({ key, codeHashes: [] }))],
      silent: [],
      next
    }
  }

  /** The object with exactly this key, in the form that `scan` gives. Empty if there is none. */
  async find(key: string) {
    const group = groupOf(orderedKey(key), await this.#groupCount())
    const { objects } = await this.#list(group, listingOf(key))
    return objects.filter((one) => one.key === key).map(scanned)
  }
}

/**
 * How many keys each group lists for a page. Hashing spreads the keys, so a group has more than
 * this about once in a million pages: five standard deviations above the mean. The page then ends
 * early.
 */
function shareOfGroup(limit: number, groups: number): number {
  const mean = limit / groups
  return Math.min(limit, Math.ceil(mean + 5 * Math.sqrt(mean) + 4))
}

/** Asks for the first object whose key begins with this one. */
function listingOf(key: string): Listing {
  return { prefix: key, after: '', limit: 1, withRecords: true }
}

function scanned({ key, codeHash = '', record }: Listed) {
  return {
    key,
    codeHashes: [codeHash],
    ...(record && { codes: record.siblings.flatMap(({ code }) => code?.source ?? []) }),
    versions: record?.siblings ?? [],
    timers: record?.siblings[0]?.timers ?? []
  }
}

/** The error of a group that lists its objects only for its members, as on an open network. */
const REFUSED = 'NOT_A_HOME'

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

const cursorOf: (cursor: Cursor) => string = encodeCursor

function readCursor(text: string | undefined): Cursor {
  return text === undefined ? { group: 0, after: '' } : decodeCursor(text, isCursor)
}

function isCursor({ group, after, rows }: Cursor): boolean {
  // `parseKey` throws unless `after` is a key. Only the first page of a group has none.
  if (after !== '' || rows !== undefined) parseKey(after)
  return Number.isInteger(group) && group >= 0 && (rows === undefined || isRowsCursor(rows))
}
