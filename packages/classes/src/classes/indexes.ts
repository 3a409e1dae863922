// The indexes of classes at one node: it tells the groups that the node leads which indexes the catalog asks for, and queries all groups
// (docs/internals/raft.md).
//
// A changed definition is a new index. The earlier one is kept, and serves, until all groups have built the new one. Any node that sees
// this marks the latest version in the catalog as `isIndexed`, and the groups then drop the earlier one.
import {
  CodedError,
  INDEX_LIMITS,
  type IndexCount,
  type IndexDefinition,
  type IndexDefinitions,
  type IndexPage,
  type IndexQuery,
  type IndexRange,
  type IndexStatus,
  indexId,
  isPlainObject,
  itemOfEntry,
  keyText,
  ModelError,
  POSITION_BYTES,
  parseClassName,
  parseIndexDefinitions,
  type Span,
  sha256,
  spanOfRange
} from '@halley/model'
import type { IndexAnswer, IndexCatalog, IndexQuestion, WantedIndex } from '@halley/node'
import { checked, errorOf, HalleyError } from '@halley/requests'
import { usable } from '../calls/calls.ts'
import type { VersionView } from './api.ts'
import type { Catalog } from './catalog.ts'
import type { IndexReader } from './index-reader.ts'
import type { ClassParts } from './parts.ts'
import { type ClassRecord, latestOf, takesCalls } from './record.ts'

/** One definition of an index. */
interface Variant {
  readonly id: string
  readonly definition: IndexDefinition
  /** Begins its cursors. It is the same for all definitions whose entries are in the same order. */
  readonly order: string
}

/** By the names of the indexes. The latest definition comes first. */
type Variants = ReadonlyMap<string, readonly Variant[]>

/** How long a query waits for an index that is being built, and its pauses meanwhile. */
const BUILD_WAIT_MS = 5_000
/** How long after its deploy new code waits for a changed index, so that a small class never shows the earlier code. */
const FALLBACK_MS = 1_000
const RETRY_MS = { first: 10, longest: 250 }

/** Between the notices to watchers, and after a poll that has failed. */
const NOTICE_MS = 200
const FAILED_POLL_MS = 1_000

/** Between two looks at a build that replaces an index. */
const CHECK_MS = 1_000

export class Indexes {
  readonly api: IndexReader
  readonly #parts: ClassParts
  readonly #catalog: Catalog
  readonly #variants = new WeakMap<ClassRecord, Variants>()
  #wanted: IndexCatalog & { readonly of?: unknown } = { revision: 0, indexes: new Map() }
  /** The classes whose builds this node waits for. */
  readonly #replacing = new Set<string>()
  /** The listeners of each polled index, by its id. */
  readonly #polls = new Map<string, Set<() => void>>()

  constructor(parts: ClassParts, catalog: Catalog) {
    this.#parts = parts
    this.#catalog = catalog
    this.api = {
      query: (name, index, query = {}) => this.query(name, index, query),
      count: (name, index, range = {}) => this.count(name, index, range),
      countEntries: (name, index, range = {}) => this.countEntries(name, index, range),
      indexes: async (name) => {
        checked(() => parseClassName(name))
        const { records } = await catalog.read()
        return this.statusOf(name, usable(name, records.get(name), records))
      },
      watchIndex: (name, index, changed) => this.#watch(name, index, changed)
    }
  }

  /** For the groups. It is the same object until the catalog changes. */
  get wanted(): IndexCatalog {
    const { records, revision } = this.#catalog
    if (this.#wanted.of === records) return this.#wanted
    const indexes = new Map<string, WantedIndex>()
    for (const [className, record] of records) {
      const declarations = record.versions.flatMap((version) =>
        Object.entries(definitionsOf(version)).map(([name, definition]) => {
          return {
            id: indexId(className, definition),
            version: version.version,
            name,
            types: definition.types
          }
        })
      )
      for (const { id, definition } of [...this.#variantsOf(className, record).values()].flat()) {
        const declared = new Map(declarations.filter((one) => one.id === id).map((one) => [one.version, one]))
        indexes.set(id, { className, definition, declared })
      }
    }
    this.#wanted = { revision, indexes, of: records }
    return this.#wanted
  }

  /** The catalog has changed. */
  review(): void {
    for (const name of this.#catalog.records.keys())
      if (this.#isReplacing(name) && !this.#replacing.has(name)) void this.#finishReplacing(name)
  }

  async statusOf(className: string, record: ClassRecord): Promise<IndexStatus[]> {
    const all = [...this.#variantsOf(className, record)].flatMap(([name, variants]) =>
      variants.map(async ({ id, definition }, at): Promise<IndexStatus> => {
        const {
          ready,
          all,
          count,
          scanned,
          bytes,
          unindexed,
          stalled,
          entries,
          refused = []
        } = await this.#ask({
          op: 'status',
          id
        })
        return {
          ...{
            name,
            definition,
            state: at > 0 ? 'replaced' : ready + refused.length === all ? 'ready' : 'building'
          },
          ...{ groups: { ready, all }, scanned, entries: count, bytes, unindexed },
          ...(stalled !== undefined && { stalled }),
          ...(refused.length > 0 && { silent: refused.map((group) => `group ${group}`) }),
          failures: entries.map(([id, reason]) => ({
            id: keyText(id),
            reason: Buffer.from(reason).toString()
          }))
        }
      })
    )
    return Promise.all(all)
  }

  // ── queries ──

  /** @param only the definition that the asking code was written for. Default: any that serves */
  async query(
    className: string,
    index: string,
    query: IndexQuery,
    only?: IndexDefinition
  ): Promise<IndexPage> {
    checkOptions(query, ['where', 'reverse', 'limit', 'after'])
    const { reverse = false, limit = INDEX_LIMITS.defaultPage, after } = query
    if (!Number.isInteger(limit) || limit < 1 || limit > INDEX_LIMITS.page)
      throw new HalleyError(
        'REQUEST_INVALID',
        `the limit must be a whole number from 1 to ${INDEX_LIMITS.page}`
      )
    if (typeof reverse !== 'boolean')
      throw new HalleyError('REQUEST_INVALID', '"reverse" must be true or false')
    const [{ definition, order }, { entries, hasMore, unindexed }] = await this.#read(
      className,
      index,
      only,
      (variant) => {
        const span = { ...spanOfRange(variant.definition, query), reverse }
        return {
          op: 'page',
          id: variant.id,
          limit,
          span: after === undefined ? span : continued(span, variant, after)
        }
      }
    )
    const last = hasMore ? entries.at(-1) : undefined
    return {
      items: checked(() => entries.map((entry) => itemOfEntry(definition, entry))),
      ...(last && { next: order + Buffer.from(last[0], 'latin1').toString('base64url') }),
      ...(unindexed > 0 && { unindexed })
    }
  }

  async count(className: string, index: string, range: IndexRange, only?: IndexDefinition): Promise<number> {
    return (await this.countEntries(className, index, range, only)).count
  }

  async countEntries(
    className: string,
    index: string,
    range: IndexRange,
    only?: IndexDefinition
  ): Promise<IndexCount> {
    checkOptions(range, ['where'])
    const [, { count, unindexed }] = await this.#read(className, index, only, ({ id, definition }) => {
      return { op: 'count', id, span: spanOfRange(definition, range) }
    })
    return { count, ...(unindexed > 0 && { unindexed }) }
  }

  /** Asks the latest definition that all groups have built, and that the query fits. */
  async #read(
    className: string,
    index: string,
    only: IndexDefinition | undefined,
    questionFor: (variant: Variant) => IndexQuestion
  ): Promise<[Variant, IndexAnswer]> {
    const { steady, wall, sleep, announce } = this.#parts
    const since = steady()
    const onlyId = only && indexId(className, only)
    for (let pauseMs = RETRY_MS.first; ; pauseMs = Math.min(2 * pauseMs, RETRY_MS.longest)) {
      let progress: { ready: number; groups: number } | undefined
      let misfit: unknown
      const variants = await this.#find(className, index)
      for (const variant of variants.filter(({ id }) => id === (onlyId ?? id))) {
        let question: IndexQuestion
        try {
          question = checked(() => questionFor(variant))
        } catch (error) {
          misfit ??= error
          continue
        }
        const answer = await this.#ask(question)
        if (answer.ready === answer.all) return [variant, answer]
        progress ??= { ready: answer.ready, groups: answer.all }
      }
      if (progress === undefined)
        throw misfit ?? new HalleyError('INDEX_BUILDING', `a deploy has just changed the index ${index}`)
      // If another definition serves, the code of its version can answer instead (queries/queries.ts).
      const deployedAt = this.#catalog.records.get(className)?.versions.at(-1)?.deployedAt ?? 0
      const hasFallback = only !== undefined && variants.length > 1 && wall() - deployedAt >= FALLBACK_MS
      if (hasFallback || steady() - since >= BUILD_WAIT_MS) {
        const message = `the index ${index} of the class ${className} is being built; "halley class status ${className}" shows how far it is`
        throw new HalleyError('INDEX_BUILDING', message, progress)
      }
      // This node or a leader may have missed a deploy.
      if (pauseMs === 4 * RETRY_MS.first) {
        await this.#catalog.read()
        announce(this.#catalog.revision)
      }
      await sleep(pauseMs)
    }
  }

  async #find(className: string, index: string): Promise<readonly Variant[]> {
    checked(() => parseClassName(className))
    const cached = await this.#catalog.find(className)
    const known = cached && this.#variantsOf(className, cached).get(index)
    if (known !== undefined) return known
    const { records } = await this.#catalog.read()
    const all = this.#variantsOf(className, usable(className, records.get(className), records))
    const variants = all.get(index)
    if (variants !== undefined) return variants
    const others = all.size === 0 ? 'it has none' : `it has ${[...all.keys()].join(', ')}`
    const name = JSON.stringify(String(index).slice(0, 80))
    throw new HalleyError('INDEX_UNKNOWN', `the class ${className} has no index ${name}; ${others}`)
  }

  async #ask(question: IndexQuestion): Promise<IndexAnswer> {
    const answer = await this.#parts.askIndex?.(question)
    if (answer === undefined) throw new HalleyError('INDEX_UNSUPPORTED', 'this node cannot reach indexes')
    if ('code' in answer) throw errorOf(answer)
    return answer
  }

  #variantsOf(className: string, record: ClassRecord): Variants {
    const variants = this.#variants.get(record) ?? variantsOf(className, record)
    this.#variants.set(record, variants)
    return variants
  }

  #current(className: string): Variants {
    const record = this.#catalog.records.get(className)
    return record === undefined ? new Map() : this.#variantsOf(className, record)
  }

  // ── replacing an index ──

  #isReplacing(name: string): boolean {
    const record = this.#catalog.records.get(name)
    if (record === undefined || latestOf(record).isIndexed || this.#parts.stopping.aborted) return false
    return this.#variantsOf(name, record)
      .values()
      .some(({ length }) => length > 1)
  }

  async #finishReplacing(name: string): Promise<void> {
    const { sleep, warn } = this.#parts
    const longer = (ms: number): number => Math.min(2 * ms, 60 * CHECK_MS)
    this.#replacing.add(name)
    for (let pauseMs = CHECK_MS; this.#isReplacing(name); await sleep(pauseMs)) {
      const record = this.#catalog.records.get(name) as ClassRecord
      const { version } = latestOf(record)
      try {
        const all = await this.statusOf(name, record)
        // On an open network, this is left to a node that may ask all groups.
        if (all.some(({ silent }) => silent)) pauseMs = longer(pauseMs)
        else if (all.every(({ state }) => state !== 'building'))
          await this.#catalog.update(name, (now) => now && withIndexed(now, version))
      } catch (error) {
        if (!(error instanceof CodedError)) throw error
        pauseMs = longer(pauseMs)
        if (this.#isReplacing(name))
          warn(`the class ${name} keeps its replaced indexes for now: ${error.message}`)
      }
    }
    this.#replacing.delete(name)
  }

  // ── watching ──

  #watch(className: string, index: string, changed: () => void): () => void {
    const listener = (): void => changed()
    let ids: readonly string[] = []
    const subscribe = (wanted: readonly string[]): void => {
      for (const id of ids) this.#polls.get(id)?.delete(listener)
      ids = wanted
      for (const id of ids) if (!this.#polls.get(id)?.add(listener)) void this.#poll(id, new Set([listener]))
    }
    const idsNow = (): string[] => (this.#current(className).get(index) ?? []).map(({ id }) => id)
    const unfollow = this.#catalog.follow(() => {
      if (idsNow().join() === ids.join()) return
      subscribe(idsNow())
      changed()
    })
    subscribe(idsNow())
    return () => {
      unfollow()
      subscribe([])
    }
  }

  /** The first poll returns at once, and counts as a change: a listener may have queried before the stamps were taken. */
  async #poll(id: string, listeners: Set<() => void>): Promise<void> {
    const { sleep, stopping } = this.#parts
    this.#polls.set(id, listeners)
    for (let stamps: readonly number[] = []; listeners.size > 0 && !stopping.aborted; ) {
      const former = stamps
      try {
        stamps = (await this.#ask({ op: 'watch', id, stamps })).stamps
        if (stamps.every((stamp, group) => stamp === former[group]) && stamps.length > 0) continue
      } catch (error) {
        // The listeners' own queries tell them why.
        if (!(error instanceof CodedError)) throw error
        stamps = []
      }
      for (const listener of [...listeners]) listener()
      await sleep(stamps.length === 0 ? FAILED_POLL_MS : NOTICE_MS)
    }
    this.#polls.delete(id)
  }
}

/** Any admitted node can write the catalog, so malformed definitions count as none. */
function definitionsOf({ indexes = {} }: VersionView): IndexDefinitions {
  try {
    return parseIndexDefinitions(indexes)
  } catch (error) {
    if (error instanceof ModelError) return {}
    throw error
  }
}

function variantsOf(className: string, record: ClassRecord): Variants {
  const variants = new Map<string, Variant[]>()
  if (!takesCalls(record) || !record.ordered) return variants
  const add = (name: string, definition: IndexDefinition): void => {
    const [id, known] = [indexId(className, definition), variants.get(name) ?? []]
    const order = sha256(JSON.stringify([className, definition.key])).slice(0, 8)
    if (!known.some((one) => one.id === id)) variants.set(name, [...known, { id, definition, order }])
  }
  // Earlier definitions count as far back as the index has had its name, and until one is known to be built.
  let names = Object.keys(definitionsOf(latestOf(record)))
  for (const version of record.versions.toReversed()) {
    const definitions = definitionsOf(version)
    names = names.filter((name) => Object.hasOwn(definitions, name))
    for (const [name, definition] of Object.entries(definitions))
      if (names.includes(name) || version.version === record.stable) add(name, definition)
    if (version.isIndexed) names = []
  }
  return variants
}

function withIndexed(record: ClassRecord, version: number): ClassRecord {
  const at = record.versions.findIndex((one) => one.version === version && !one.isIndexed)
  if (at < 0) return record
  return {
    ...record,
    versions: record.versions.with(at, { ...(record.versions[at] as VersionView), isIndexed: true })
  }
}

/** The part of a span that follows a cursor. */
function continued(span: Span, { order }: Variant, cursor: string): Span {
  const isOwn = typeof cursor === 'string' && cursor.startsWith(order) && /^[\w-]{9,2000}$/.test(cursor)
  const position = isOwn ? Buffer.from(cursor.slice(order.length), 'base64url').toString('latin1') : ''
  if (position === '' || position.length > POSITION_BYTES)
    throw new HalleyError(
      'REQUEST_INVALID',
      '"after" is not the "next" of a page of this index, or a deploy has changed its key. Begin with the first page'
    )
  if (span.reverse) return position < span.before ? { ...span, before: position } : span
  return position > span.after ? { ...span, after: position } : span
}

/** A misspelled option would otherwise widen the query. */
function checkOptions(options: unknown, known: readonly string[]): void {
  const isStray = ([name, value]: [string, unknown]): boolean => value !== undefined && !known.includes(name)
  if (isPlainObject(options) && !Object.entries(options).some(isStray)) return
  throw new HalleyError(
    'REQUEST_INVALID',
    `the query must be an object, and can have only these: ${known.join(', ')}`
  )
}
