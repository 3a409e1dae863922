// Makes the pages and counts of an index query from the answers of the Raft groups (indexes.ts asks
// them). The groups select by position. Filters run here, at the client's node, so they cost the
// leaders no decoding, and see the fields that instances have yet to get from an upgrade.
//
// A page reads until it is full, the entries end, or it has scanned as many as one query may.
// Without a filter, that takes one read.
//
// The stored entries are not trusted if only a trial says that they fit (shapes.ts). Nor are
// computed entries that are provisional (computed-index.ts). Such entries merely nominate
// instances, and the page takes the entries of those instances' upgraded copies instead. So it may
// miss an instance, but shows none that an upgrade hides.
//
//   position    the key of an entry: the instance's index key, followed by its id. A span is a
//               range of positions
//   trial       a deploy's run of the upgrade on a sample of the instances
//   correction  how the result has to differ from the stored index, such as the instances that are
//               `leftOut`
//   live page   a page whose cursor also names its end (`until`), so that a watch of it keeps its
//               borders

import {
  compileFilter,
  declaredTypes,
  INDEX_LIMITS,
  type IndexCount,
  type IndexDefinition,
  type IndexItem,
  type IndexPage,
  type IndexQuery,
  type IndexRange,
  isInSpan,
  itemOfEntry,
  mistypedField,
  spansOfRange
} from '@halley/class-model'
import { checked, HalleyError } from '@halley/local-client'
import type { Attachment, Span, Value } from '@halley/model'
import type { IndexAnswer, IndexQuestion } from '@halley/order'
import type { Correction } from './computed-index.ts'
import {
  type Borders,
  bordersOf,
  cursorsIn,
  isSealed,
  plainCursor,
  sealedCursor
} from './index-cursors.ts'
import type { Variant } from './index-variants.ts'

/** One index, for one query. */
export interface IndexSource {
  readonly className: string
  readonly index: string
  /**
   * Asks all groups. The first read chooses the definition, and the others keep to it.
   * @param distrustsTrial computes the index unless the stored entries certainly fit
   */
  read(questionFor: (variant: Variant) => IndexQuestion, distrustsTrial?: boolean): Promise<Found>
  /** The secret that encrypts the cursors of filtered queries (index-cursors.ts). */
  secret(): Promise<string>
}

export interface Found {
  readonly definition: IndexDefinition
  readonly answer: IndexAnswer
  /** The values of the fields that instances lack until they are upgraded. */
  readonly missing: Readonly<Record<string, Value>>
  /** Present if the stored index does not serve as it is. */
  readonly correction?: Correction
  /**
   * Present if the entries have to be checked. Returns those that these instances have once they
   * are upgraded.
   */
  readonly entriesOf?: (ids: readonly string[]) => Promise<Correction>
}

/** A page ends early at this size, so that it fits into the value that a query function gets. */
const PAGE_BYTES = 512 * 1024

/** The ranges that a count asks for at once. */
const PARALLEL_COUNTS = 8

const NOTHING: Span = { after: '', before: '' }

export async function readPage(source: IndexSource, query: IndexQuery): Promise<IndexPage> {
  const { className, index } = source
  const { limit = INDEX_LIMITS.defaultPage, filter } = query
  const { after, until } = cursorsIn(query)
  const isLive = until !== undefined
  const secret =
    isSealed(after, query) || isSealed(until, query) ? await source.secret() : undefined
  const scan = await scanned(source, query, {
    room: { items: limit, bytes: PAGE_BYTES },
    // A live page (index-cursors.ts) can ask for the maximum, because its borders keep the read
    // short. Any other filtered page guesses that one entry in four matches.
    firstRead: filter === undefined ? limit : isLive ? INDEX_LIMITS.page : Math.max(100, 4 * limit),
    bordersIn: (definition) => bordersOf({ className, index, definition, query }, secret)
  })
  const { definition, positions, matches, items, end, unindexed, correction } = scan
  // The page with the matches among the first `covered` entries that were scanned.
  const pageOf = (covered: number): IndexPage => ({
    items: items.filter((_, at) => (matches[at] as number) < covered),
    ...remarksOn(unindexed, correction)
  })
  if (end === 'entries') return { ...pageOf(positions.length), ...(until && { next: until }) }

  // A live page that has outgrown its borders is halved, so that both parts have room to grow.
  const kept = (length: number): number => (isLive ? Math.ceil(length / 2) : length)
  // The index in `positions` of the page's last entry: a match if the page is full, and otherwise
  // an entry that was only scanned.
  const last =
    end === 'room' ? (matches[kept(matches.length) - 1] as number) : kept(positions.length) - 1
  const [position, paging] = [positions[last] as string, { className, index, definition, query }]
  // A plain cursor shows its position. So it is sealed (encrypted) if the entry there may be one
  // that a filter or an upgrade hides.
  const next =
    filter !== undefined || (end === 'limit' && (scan.hasRefuted || correction))
      ? sealedCursor(position, paging, await source.secret(), end === 'limit')
      : plainCursor(position, paging)
  return { ...pageOf(last + 1), next, ...(end === 'limit' && { isPartial: true }) }
}

export async function readCount(source: IndexSource, range: IndexRange): Promise<IndexCount> {
  const counter = range.filter === undefined ? countSpans : countMatches
  const { count, unindexed, correction } = await counter(source, range)
  return { count, ...remarksOn(unindexed, correction) }
}

function remarksOn(unindexed: number, correction?: Correction): Omit<IndexCount, 'count'> {
  return {
    ...(unindexed > 0 && { unindexed }),
    ...(correction?.isProvisional && { isProvisional: true })
  }
}

type Counted = Pick<Scan, 'unindexed' | 'correction'> & { readonly count: number }

/**
 * Counts without a filter. If the entries have to be checked (`entriesOf`), they are counted one by
 * one as long as they fit on a page. More are counted in the computed index.
 */
async function countSpans(
  source: IndexSource,
  range: IndexRange,
  distrustsTrial = false
): Promise<Counted> {
  let spans: Span[] = []
  const { answer, entriesOf, correction } = await source.read(({ id, definition }) => {
    spans = spansOfRange(definition, range)
    return { op: 'count', id, span: spans.shift() ?? NOTHING }
  }, distrustsTrial)
  let { count } = answer
  while (spans.length > 0) {
    const some = spans.splice(0, PARALLEL_COUNTS)
    const found = await Promise.all(
      some.map((span) => source.read(({ id }) => ({ op: 'count', id, span }), distrustsTrial))
    )
    for (const { answer } of found) count += answer.count
  }
  if (entriesOf && count <= INDEX_LIMITS.page) return countMatches(source, range)
  // Without a correction, only a trial vouches for these entries, so the count is repeated with
  // `distrustsTrial`.
  if (entriesOf && !correction) return countSpans(source, range, true)
  return { count, unindexed: answer.unindexed, correction }
}

async function countMatches(source: IndexSource, range: IndexRange): Promise<Counted> {
  const { matches, end, unindexed, correction } = await scanned(source, range, {
    room: { items: Infinity, bytes: Infinity },
    firstRead: INDEX_LIMITS.page,
    bordersIn: () => ({ after: undefined, until: undefined })
  })
  if (end === 'entries') return { count: matches.length, unindexed, correction }
  const { scanned: allowed, scannedBytes } = INDEX_LIMITS
  throw new HalleyError(
    'SCAN_EXCEEDED',
    `a count with a filter can scan ${allowed} entries or ${scannedBytes} bytes, and "where" selects more of the index ${source.index}. Put the filter's fields into the key, and move them to "where"`,
    { allowed }
  )
}

interface Plan {
  /** How many matches to collect. */
  readonly room: { readonly items: number; readonly bytes: number }
  /** How many entries to ask for at first. */
  readonly firstRead: number
  bordersIn(definition: IndexDefinition): Borders
}

interface Scan {
  readonly definition: IndexDefinition
  /** The positions of the entries that were scanned, in turn. */
  readonly positions: readonly string[]
  /** The indices in `positions` of the entries that match. */
  readonly matches: readonly number[]
  /** The matches that fit on a page. Decoded, all those of a count could exhaust the heap. */
  readonly items: readonly IndexItem[]
  /** What has run out: the entries, the room for matches, or the limit of a scan. */
  readonly end: 'entries' | 'room' | 'limit'
  readonly unindexed: number
  /** Whether an upgrade hides some of the entries. */
  readonly hasRefuted: boolean
  readonly correction: Correction | undefined
}

/** The entries, sorted by position in the direction of the query. */
function inQueryOrder(
  entries: ReadonlyMap<string, Uint8Array>,
  reverse: boolean
): [string, Uint8Array][] {
  const direction = reverse ? -1 : 1
  return [...entries].sort(([a], [b]) => (a < b ? -direction : direction))
}

/**
 * Reads entries in the query's order, and collects those that match, until something runs out
 * (`Scan.end`). The first read also sets `spans` and `passes`.
 */
async function scanned(source: IndexSource, query: IndexQuery, plan: Plan): Promise<Scan> {
  const { reverse = false, filter } = query
  const positions: string[] = []
  const matches: number[] = []
  const items: IndexItem[] = []
  let [scannedBytes, matchedBytes, mistyped] = [0, 0, 0]
  const isFull = (): boolean => matches.length >= plan.room.items || matchedBytes >= plan.room.bytes

  /** What is left to read, in the direction of the query. */
  let spans: Span[] = []
  let passes = (_: IndexItem): boolean => true
  let found = await source.read(({ id, definition }) => {
    const all = spansOfRange(definition, query)
    if (filter !== undefined) passes = compileFilter(definition, filter)
    spans = narrowed(reverse ? all.reverse() : all, plan.bordersIn(definition), reverse)
    return pageQuestion(id, spans, reverse, plan.firstRead)
  })
  const { definition } = found
  const types = declaredTypes(definition)

  /**
   * `refuted`: the positions of the stored entries that have failed their check. `unfit`: the ids
   * of the instances that, as the check has found, the index cannot hold.
   */
  const [refuted, unfit] = [new Set<string>(), new Set<string>()]
  let provisional: Correction | undefined

  const matchOf = (entry: Attachment): IndexItem | undefined => {
    const { id, fields } = itemOfEntry(definition, entry)
    const item = { id, fields: { ...found.missing, ...fields } }
    return !found.correction?.leftOut.has(id) && !refuted.has(entry[0]) && passes(item)
      ? item
      : undefined
  }

  /**
   * Checks the matches that the page still needs, and cuts the answer off after them. Each is
   * `nominated`, and its instance is upgraded as a copy. The entries of the copies join the answer.
   * A nominated position at which no copy has a matching entry is `refuted`.
   */
  const verified = async ({ answer, entriesOf }: Found): Promise<IndexAnswer> => {
    if (entriesOf === undefined) return answer
    // One match beyond the page shows whether another page follows. The more entries have failed,
    // the more are checked at once, so that a long run of them takes few reads.
    const wanted = plan.room.items - matches.length + 1 + refuted.size
    // The id of the instance, by position.
    const nominated = new Map<string, string>()
    const entries = new Map<string, Uint8Array>()
    for (const [position, value] of answer.entries) {
      if (nominated.size === wanted) break
      entries.set(position, value)
      if (mistypedField(position, types)) continue
      const item = checked(() => matchOf([position, value]))
      if (item !== undefined) nominated.set(position, item.id)
    }
    if (nominated.size === 0) return answer
    const hasMore = answer.hasMore || entries.size < answer.entries.length
    const until = hasMore ? [...entries.keys()].at(-1) : undefined
    const covered = narrowed(spans, { after: undefined, until }, reverse)
    const copies = await entriesOf([...new Set(nominated.values())])
    // An upgrade, or a call since the groups have answered, may have moved an entry within what
    // this read covers.
    for (const entry of copies.entries) {
      if (!isInAny(entry[0], covered)) continue
      entries.set(...entry)
      if (checked(() => matchOf(entry))) nominated.delete(entry[0])
    }
    for (const position of nominated.keys()) refuted.add(position)
    for (const id of copies.leftOut.keys()) unfit.add(id)
    if (copies.isProvisional) provisional = copies
    return { ...answer, hasMore, entries: inQueryOrder(entries, reverse) }
  }

  /** Adds an entry to the scan. Returns false if it matches, and there is no room for it. */
  const take = (entry: Attachment): boolean => {
    const [position, value] = entry
    const bytes = position.length + value.length
    if (mistypedField(position, types)) mistyped++
    else {
      const item = matchOf(entry)
      if (item !== undefined) {
        if (isFull()) return false
        matches.push(positions.length)
        if (matchedBytes < PAGE_BYTES) items.push(item)
        matchedBytes += bytes
      }
    }
    positions.push(position)
    scannedBytes += bytes
    return true
  }

  for (;;) {
    const { entries, hasMore, unindexed, versions } = await verified(found)
    // If the answer includes the groups' census (`versions`), `unindexed` already counts the
    // instances with a value of the wrong type.
    const ended = (end: Scan['end']): Scan => {
      const all = unindexed + unfit.size + (versions ? 0 : mistyped)
      const { correction = provisional } = found
      return {
        definition,
        positions,
        matches,
        items,
        end,
        unindexed: all,
        hasRefuted: refuted.size > 0,
        correction
      }
    }
    if (!checked(() => entries.every(take))) return ended('room')
    if (!hasMore) return ended('entries')
    // A filtered or checked page looks for one more match, because `next` must not betray that only
    // hidden entries follow.
    if (isFull() && filter === undefined && !found.entriesOf) return ended('room')
    const left = INDEX_LIMITS.scanned - positions.length
    if (left <= 0 || scannedBytes >= INDEX_LIMITS.scannedBytes)
      return ended(isFull() ? 'room' : 'limit')
    const [after] = entries.at(-1) ?? []
    if (after === undefined || !isInSpan(after, hullOf(spans, reverse)))
      throw new HalleyError(
        'MESSAGE_INVALID',
        'a leader has answered with other entries than it was asked for'
      )
    spans = narrowed(spans, { after, until: undefined }, reverse)
    // If entries are being skipped, nobody knows how many the page needs, so all that the limit
    // allows are read.
    const skipsEntries = filter !== undefined || mistyped > 0
    const wanted = skipsEntries ? left : plan.firstRead + refuted.size
    found = await source.read(({ id }) => pageQuestion(id, spans, reverse, wanted))
  }
}

function pageQuestion(
  id: string,
  spans: readonly Span[],
  reverse: boolean,
  wanted: number
): IndexQuestion {
  const [span, limit] = [
    { ...hullOf(spans, reverse), reverse },
    Math.min(wanted, INDEX_LIMITS.page)
  ]
  return { op: 'page', id, span, limit, ...(spans.length > 1 && { spans }) }
}

function isInAny(position: string, spans: readonly Span[]): boolean {
  return spans.some((span) => isInSpan(position, span))
}

/** The least span that contains all of these. */
function hullOf(spans: readonly Span[], reverse: boolean): Span {
  const [first = NOTHING, last = NOTHING] = [spans[0], spans.at(-1)]
  return reverse
    ? { after: last.after, before: first.before }
    : { after: first.after, before: last.before }
}

/** The parts of the spans that lie between the borders. */
function narrowed(spans: readonly Span[], { after, until }: Borders, reverse: boolean): Span[] {
  // A span excludes both its bounds, but `until` belongs to the page. So its bound is moved just
  // past it, in the direction of the query. `until + '\0'` is the next text above `until`.
  const [lower, upper] = reverse
    ? [until && justBelow(until), after]
    : [after, until && `${until}\0`]
  return spans
    .map((span) => ({
      after: lower !== undefined && lower > span.after ? lower : span.after,
      before: upper !== undefined && upper < span.before ? upper : span.before
    }))
    .filter((span) => span.after < span.before)
}

/**
 * A bound between a position and all lower ones. A position ends with an id, which never has the
 * byte 255. For example, `…ab` gives `…aa\xff`, which is above all positions that begin with `…aa`.
 */
function justBelow(position: string): string {
  const last = position.charCodeAt(position.length - 1)
  return position.slice(0, -1) + (last === 0 ? '' : String.fromCharCode(last - 1, 255))
}
