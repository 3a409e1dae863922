// The indexes of classes at one node: it tells the groups that the node leads which indexes the
// catalog asks for, and queries all groups (docs/internals/ordered.md).
//
// The groups' answer is used only if all of them have built the index, and if the instances have
// the fields that the querying code expects (shapes.ts). Otherwise the node takes the entries from
// upgraded copies (index-copies.ts).
//
//   variant      one definition of an index. After a deploy has changed it, the earlier one serves
//                until all groups have built the new one
//   trial        a deploy's test of its upgrade on copies of some instances, which shows the
//                indexed fields that change (index-trial.ts)
//   presumed     only the trial says that the stored entries fit, so those that a query returns are
//                checked (`entriesOf`)
//   correction   entries that this node has computed from upgraded copies. With `isWhole`, they
//                replace the stored index entirely

import { randomBytes } from 'node:crypto'
import { unknownName } from '@halley/basics/spelling'
import {
  declaredTypes,
  INDEX_LIMITS,
  type IndexCount,
  type IndexDefinition,
  type IndexPage,
  type IndexQuery,
  type IndexRange,
  type IndexStatus,
  indexId
} from '@halley/class-model'
import { checked, HalleyError, invalidRequest } from '@halley/local-client'
import { CodedError, isPlainObject, meaningOf, parseClassName } from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { IndexAnswer, IndexCatalog, IndexQuestion, WantedIndex } from '@halley/order'
import type { VersionView } from './api.ts'
import { type Catalog, usable } from './catalog.ts'
import { type Correction, corrected, type Obstacle } from './computed-index.ts'
import { IndexCopies, type Reading } from './index-copies.ts'
import { type Found, type IndexSource, readCount, readPage } from './index-pages.ts'
import type { IndexReader } from './index-reader.ts'
import { indexStatus } from './index-status.ts'
import {
  definitionsOf,
  type Variant,
  type Variants,
  variantsOf,
  withIndexed
} from './index-variants.ts'
import { askGroups } from './parts.ts'
import { type ClassRecord, isSwept, latestOf, reopened } from './record.ts'
import type { ShapeChecks, Verdict } from './shape-checks.ts'
import type { SourceParts } from './sources.ts'

/** An index, and the code that asks for it. Without code, any definition that serves will do. */
interface Asked {
  readonly className: string
  readonly index: string
  readonly only: IndexDefinition | undefined
  readonly version: VersionView | undefined
  /** Computes the index where the stored entries are only presumed to fit. */
  readonly distrustsTrial?: boolean | undefined
}

/** What a query has cost besides its result. */
export interface Effort {
  /** How often the groups were asked. */
  reads: number
  /**
   * The ranges of keys in these questions, and the instances that were fetched to check entries.
   */
  ranges: number
  /** The entries that they have returned. */
  entries: number
  /** The result depends on more than the index, so it may change although the index does not. */
  isCorrected?: true
  /** The result lacks instances whose upgrade fails. */
  omitsOutdated?: true
}

/** How long a query waits for a build or for upgrades. */
const BUILD_WAIT_MS = 5_000
/** How long a deploy waits for the indexes that it has changed. */
const DEPLOY_WAIT_MS = 10_000
/** The backoff between the attempts of such a query or deploy. */
const RETRY_MS = { first: 10, longest: 250 }

/**
 * A query that meets an outdated instance after the sweep restarts the sweep, at most this often.
 */
const RESWEEP_MS = 60_000

/** The least time between two notices to the watchers of an index. */
const NOTICE_MS = 200
/** The pause after a poll that has failed. */
const FAILED_POLL_MS = 1_000

/** Between two looks at a build that replaces an index. */
const CHECK_MS = 1_000

export class Indexes {
  readonly api: IndexReader
  readonly #parts: SourceParts
  readonly #catalog: Catalog
  readonly #shapes: ShapeChecks
  readonly #copies: IndexCopies
  readonly #variants = new WeakMap<ClassRecord, Variants>()
  /** Cache of `wanted`. `of`: the records that it was computed from. */
  #wanted: IndexCatalog & { readonly of?: unknown } = { revision: 0, indexes: new Map() }
  /** The classes whose builds this node waits for. */
  readonly #replacing = new Set<string>()
  /** The listeners of each polled index, by its id. */
  readonly #polls = new Map<string, Set<() => void>>()
  /** When this node last began the sweep of a class again. */
  readonly #resweptAt = new Map<string, number>()

  constructor(parts: SourceParts, catalog: Catalog, shapes: ShapeChecks) {
    this.#copies = new IndexCopies(parts, shapes)
    this.#shapes = shapes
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

  /** The indexes that the groups should keep. It is the same object until the catalog changes. */
  get wanted(): IndexCatalog {
    const { records, revision } = this.#catalog
    if (this.#wanted.of === records) return this.#wanted
    const indexes = new Map<string, WantedIndex>()
    for (const [className, record] of records) {
      const declarations = record.versions.flatMap((version) =>
        Object.entries(definitionsOf(version)).map(([name, definition]) => {
          const id = indexId(className, definition)
          return { id, version: version.version, name, types: definition.types }
        })
      )
      for (const { id, definition } of [...this.#variantsOf(className, record).values()].flat()) {
        const declared = new Map(
          declarations.filter((one) => one.id === id).map((one) => [one.version, one])
        )
        indexes.set(id, { className, definition, declared })
      }
    }
    this.#wanted = { revision, indexes, of: records }
    return this.#wanted
  }

  /** The catalog has changed. */
  review(): void {
    this.#copies.review(this.#catalog.records)
    for (const name of this.#catalog.records.keys())
      if (this.#isReplacing(name) && !this.#replacing.has(name)) void this.#finishReplacing(name)
  }

  async statusOf(className: string, record: ClassRecord): Promise<IndexStatus[]> {
    const all = [...this.#variantsOf(className, record)].flatMap(([name, variants]) =>
      variants.map((variant, at) =>
        indexStatus(
          this.#parts,
          (versions) =>
            this.#check({ className, record, index: name, reader: variant.version }, versions),
          { ...variant, name, isReplaced: at > 0 }
        )
      )
    )
    return Promise.all(all)
  }

  // ── queries ──

  /**
   * Reads one page of an index.
   * @param only the definition that the asking code was written for. Default: any that serves
   * @param version the version of that code. Default: the latest that has the definition
   * @param effort the query's cost is added to this
   */
  async query(
    className: string,
    index: string,
    query: IndexQuery,
    only?: IndexDefinition,
    version?: VersionView,
    effort?: Effort
  ): Promise<IndexPage> {
    checkOptions(query, ['where', 'reverse', 'limit', 'after', 'filter'])
    const { reverse = false, limit = INDEX_LIMITS.defaultPage } = query
    if (!Number.isInteger(limit) || limit < 1 || limit > INDEX_LIMITS.page)
      throw invalidRequest(`the limit must be a whole number from 1 to ${INDEX_LIMITS.page}`)
    if (typeof reverse !== 'boolean') throw invalidRequest('"reverse" must be true or false')
    return readPage(this.#sourceOf({ className, index, only, version }, effort), query)
  }

  async count(
    className: string,
    index: string,
    range: IndexRange,
    only?: IndexDefinition
  ): Promise<number> {
    const effort: Effort = { reads: 0, ranges: 0, entries: 0 }
    const { count, isProvisional } = await this.countEntries(
      className,
      index,
      range,
      only,
      undefined,
      effort
    )
    const record = effort.omitsOutdated && this.#catalog.records.get(className)
    // Code from an earlier release may rely on getting either all instances or an error. For such a
    // class, a count that leaves out failed upgrades is an error too.
    const breaksPromise =
      record && !meaningOf(await this.#parts.sources.get(latestOf(record).hash)).omitsFailedUpgrades
    if (isProvisional || breaksPromise)
      throw incomplete(`the count of the index ${index}`, className)
    return count
  }

  async countEntries(
    className: string,
    index: string,
    range: IndexRange,
    only?: IndexDefinition,
    version?: VersionView,
    effort?: Effort
  ): Promise<IndexCount> {
    checkOptions(range, ['where', 'filter'])
    return readCount(this.#sourceOf({ className, index, only, version }, effort), range)
  }

  #sourceOf(asked: Asked, effort: Effort = { reads: 0, ranges: 0, entries: 0 }): IndexSource {
    const { className, index } = asked
    let { only } = asked
    /**
     * Set once this node has computed the whole index itself. The query's further reads reuse it.
     */
    let computed: { found: Found; correction: Correction; variant: Variant } | undefined
    return {
      className,
      index,
      secret: () => this.#cursorSecret(asked),
      read: async (questionFor, distrustsTrial) => {
        if (computed !== undefined) {
          const { found, correction, variant } = computed
          return { ...found, answer: corrected(correction, questionFor(variant), found.answer) }
        }
        let ranges = 1
        let variant: Variant | undefined
        const found = await this.#read({ ...asked, only, distrustsTrial }, (tried) => {
          const question = questionFor(tried)
          variant = tried
          ranges = question.spans?.length ?? 1
          return question
        })
        const { correction, entriesOf } = found
        if (correction ?? entriesOf) effort.isCorrected = true
        if (correction?.omitsOutdated) effort.omitsOutdated = true
        if (correction?.isWhole && variant !== undefined) computed = { found, correction, variant }
        // The query's further reads keep to the definition that has answered this one.
        only = found.definition
        effort.reads++
        effort.ranges += ranges
        effort.entries += found.answer.entries.length
        if (entriesOf === undefined) return found
        const counted: typeof entriesOf = async (ids) => {
          effort.ranges += ids.length
          const copies = await entriesOf(ids)
          if (copies.omitsOutdated) effort.omitsOutdated = true
          return copies
        }
        return { ...found, entriesOf: counted }
      }
    }
  }

  /**
   * The secret that seals the class's cursors. It is kept in the catalog, because every node must
   * be able to read the cursors of every other.
   */
  async #cursorSecret(asked: Asked): Promise<string> {
    const [record] = await this.#find(asked)
    if (record.cursorSecret !== undefined) return record.cursorSecret
    const cursorSecret = randomBytes(32).toString('hex')
    await this.#catalog.update(asked.className, (own) =>
      own && own.cursorSecret === undefined ? { ...own, cursorSecret } : own
    )
    return this.#cursorSecret(asked)
  }

  /**
   * Reads the index, and retries for a few seconds if it cannot answer yet. A query function waits
   * only briefly for a build, and then has this node compute the index.
   */
  async #read(asked: Asked, questionFor: (variant: Variant) => IndexQuestion): Promise<Found> {
    const { steady, sleep, announce } = this.#parts
    const since = steady()
    for (let retries = 0; ; retries++) {
      const pauseMs = backoffMs(retries, RETRY_MS.first, RETRY_MS.longest)
      // Only a query function names a `version`. It stops waiting for a build once the backoff has
      // reached its longest pause.
      const skipsBuild = asked.version !== undefined && pauseMs === RETRY_MS.longest
      const found = await this.#readOnce(asked, questionFor, skipsBuild)
      if (!(found instanceof HalleyError)) return found
      if (steady() - since >= BUILD_WAIT_MS || !(await this.#isWorthWaiting(asked, found)))
        throw found
      // After the third attempt, the catalog is read and announced once, because this node or a
      // leader may have missed a deploy.
      if (pauseMs === 4 * RETRY_MS.first) {
        await this.#catalog.read()
        announce(this.#catalog.revision)
      }
      await sleep(pauseMs)
    }
  }

  /**
   * Asks the latest definition that can answer, and that the query fits. Returns the reason if none
   * can answer yet.
   * @param skipsBuild an index that the groups are still building is computed from copies instead
   */
  async #readOnce(
    asked: Asked,
    questionFor: (variant: Variant) => IndexQuestion,
    skipsBuild: boolean
  ): Promise<Found | HalleyError> {
    const { className, index, only } = asked
    const onlyId = only && indexId(className, only)
    const [record, variants] = await this.#find(asked)
    let obstacle: HalleyError | undefined
    let invalidQuery: unknown
    for (const variant of variants) {
      if (onlyId !== undefined && variant.id !== onlyId) continue
      const definition = only ?? variant.definition
      const version = asked.version ?? variant.version
      let question: IndexQuestion
      try {
        question = checked(() => questionFor({ ...variant, definition }))
      } catch (error) {
        invalidQuery ??= error
        continue
      }
      const ask = () => askGroups(this.#parts, { ...question, types: declaredTypes(definition) })
      const answer = await ask()
      const isBuilt = answer.ready === answer.all
      if (!isBuilt && !skipsBuild) {
        obstacle ??= building(asked, answer)
        continue
      }
      // An instance that is ahead of this node's catalog shows that the node has missed a deploy.
      if (answer.versions?.some((one) => one.version > latestOf(record).version))
        await this.#catalog.read()
      const freshRecord = this.#catalog.records.get(className) ?? record
      const reading = { className, record: freshRecord, index, reader: version }
      const fit = await (isBuilt
        ? this.#check(reading, answer.versions, asked.distrustsTrial)
        : this.#copies.correct(reading))
      // `fit` is an obstacle (with `misfit`), a correction (with `entries`), or else the verdict
      // that the stored entries serve.
      const servesAsStored = !('misfit' in fit || 'entries' in fit || fit.isPresumed)
      if (servesAsStored) {
        this.#copies.forget(reading)
        return { definition, answer, ...fit }
      }
      // After a complete sweep, the latest code should be able to use the stored entries. It
      // cannot, so an outdated instance may have appeared since.
      const isAllUpgraded = isSwept(record) && record.failures.length === 0
      if (isBuilt && isAllUpgraded && version.hash === latestOf(record).hash)
        await this.#sweepAgain(className, record)
      if ('misfit' in fit) {
        obstacle ??= blocked(asked, fit)
        continue
      }
      // Entries that may be outdated are checked before a page returns them (`entriesOf`).
      const isUnsure = 'entries' in fit ? fit.isProvisional : fit.isPresumed
      const found: Found = {
        definition,
        answer,
        missing: fit.missing,
        ...(isUnsure && { entriesOf: (ids) => this.#copies.entriesOf(reading, ids) })
      }
      if (!('entries' in fit)) return found
      // A partial correction is combined with the stored entries, so the groups are asked again.
      // The first response has outdated entries for any instance that has upgraded since.
      const stored = fit.isWhole ? answer : await ask()
      if (fit.isWhole || stored.ready === stored.all)
        return { ...found, answer: corrected(fit, question, stored), correction: fit }
      obstacle ??= building(asked, stored)
    }
    if (obstacle !== undefined) return obstacle
    throw (
      invalidQuery ??
      new HalleyError('INDEX_BUILDING', `a deploy has just changed the index ${index}`)
    )
  }

  async #check(
    reading: Reading,
    present: IndexAnswer['versions'],
    distrustsTrial = false
  ): Promise<Verdict | Correction | Obstacle> {
    const verdict = await this.#shapes.check(reading.record, reading.index, reading.reader, present)
    const fits = 'missing' in verdict && !(distrustsTrial && verdict.isPresumed)
    return fits ? verdict : this.#copies.correct(reading, present)
  }

  /** Whether a query that has met this obstacle should try again, rather than fail now. */
  async #isWorthWaiting(
    { className, index, version }: Asked,
    obstacle: HalleyError
  ): Promise<boolean> {
    const record = this.#catalog.records.get(className)
    if (record === undefined) return false
    const latest = latestOf(record)
    if (version !== undefined && version.hash !== latest.hash) return false
    // Waiting does not help with a canary, or with an upgrade that has failed: they stay as they
    // are until the next deploy.
    if (isBlocked(obstacle))
      return (
        record.percent === 100 &&
        record.failures.length === 0 &&
        obstacle.details.failed === undefined
      )
    // If an earlier definition serves, the code of its version may answer instead
    // (queries/queries.ts), so waiting is needless. That code cannot answer if it has lost one of
    // its indexes.
    const variants = this.#variantsOf(className, record)
    const earlier = variants.get(index)?.[1]
    if (version === undefined || earlier === undefined) return true
    if (Object.keys(definitionsOf(earlier.version)).some((name) => !variants.has(name))) return true
    // Nor can it answer if it cannot use the entries of instances that have the latest version.
    return 'misfit' in (await this.#shapes.check(record, index, earlier.version, [latest]))
  }

  /**
   * Restarts the sweep. A node that had missed a deploy can create an outdated instance after the
   * sweep, and nothing else would upgrade it.
   */
  async #sweepAgain(className: string, record: ClassRecord): Promise<void> {
    const now = this.#parts.steady()
    if (now - (this.#resweptAt.get(className) ?? -Infinity) < RESWEEP_MS) return
    this.#resweptAt.set(className, now)
    await this.#catalog.updateRollout(className, record, (own) => reopened(own, false))
  }

  async #find({ className, index }: Asked): Promise<[ClassRecord, readonly Variant[]]> {
    checked(() => parseClassName(className))
    const cached = await this.#catalog.find(className)
    const known = cached && this.#variantsOf(className, cached).get(index)
    if (cached && known) return [cached, known]
    const { records } = await this.#catalog.read()
    const record = usable(className, records.get(className), records)
    const all = this.#variantsOf(className, record)
    const variants = all.get(index)
    if (variants !== undefined) return [record, variants]
    const others = all.size === 0 ? 'it has none' : `it has ${[...all.keys()].join(', ')}`
    const name = JSON.stringify(String(index).slice(0, 80))
    throw new HalleyError('INDEX_UNKNOWN', `the class ${className} has no index ${name}; ${others}`)
  }

  #variantsOf(className: string, record: ClassRecord): Variants {
    return this.#variants.getOrInsertComputed(record, () => variantsOf(className, record))
  }

  #current(className: string): Variants {
    const record = this.#catalog.records.get(className)
    return record === undefined ? new Map() : this.#variantsOf(className, record)
  }

  // ── replacing an index ──

  /**
   * Waits until the indexes that a deploy has changed are built, because the earlier query
   * functions answer until then. Returns a warning if that takes too long.
   */
  async untilReplaced(name: string): Promise<string[]> {
    const { steady, sleep } = this.#parts
    const since = steady()
    for (const [index, [variant, earlier]] of this.#current(name)) {
      if (variant === undefined || earlier === undefined) continue
      const question = {
        op: 'status',
        id: variant.id,
        types: declaredTypes(variant.definition)
      } as const
      for (let retries = 0; ; retries++) {
        const answer = await this.#parts.askIndex?.(question)
        if (
          answer &&
          !('code' in answer) &&
          answer.ready + (answer.refused?.length ?? 0) === answer.all
        )
          break
        if (steady() - since >= DEPLOY_WAIT_MS || this.#parts.stopping.aborted)
          return [
            `the earlier query functions answer until the index ${index} is built; "halley class status ${name} --wait" waits for that`
          ]
        await sleep(backoffMs(retries, RETRY_MS.first, RETRY_MS.longest))
      }
    }
    return []
  }

  #isReplacing(name: string): boolean {
    const record = this.#catalog.records.get(name)
    if (record === undefined || latestOf(record).isIndexed || this.#parts.stopping.aborted)
      return false
    return [...this.#current(name).values()].some(({ length }) => length > 1)
  }

  /**
   * Waits until the class's new indexes are built, and then marks its latest version `isIndexed`.
   */
  async #finishReplacing(name: string): Promise<void> {
    const { sleep, warn } = this.#parts
    let failures = 0
    this.#replacing.add(name)
    while (this.#isReplacing(name)) {
      const record = this.#catalog.records.get(name) as ClassRecord
      const { version } = latestOf(record)
      try {
        const all = await this.statusOf(name, record)
        // The version is not marked if some groups are `silent`: on an open network, that is left
        // to a node that may ask all groups. Nor is it marked if an index is `blocked`: while
        // upgrades fail, the earlier code needs its index.
        if (all.some(({ silent, blocked }) => silent ?? blocked)) failures++
        else if (all.every(({ state }) => state !== 'building'))
          await this.#catalog.update(name, (now) => now && withIndexed(now, version))
      } catch (error) {
        if (!(error instanceof CodedError)) throw error
        failures++
        if (this.#isReplacing(name))
          warn(`the class ${name} keeps its replaced indexes for now: ${error.message}`)
      }
      await sleep(backoffMs(failures, CHECK_MS, 60 * CHECK_MS))
    }
    this.#replacing.delete(name)
  }

  // ── watching ──

  #watch(className: string, index: string, changed: () => void): () => void {
    const listener = (): void => changed()
    let ids: readonly string[] = []
    // Moves the listener to the polls of these variants, and starts each poll that is not running.
    const subscribe = (wanted: readonly string[]): void => {
      for (const id of ids) this.#polls.get(id)?.delete(listener)
      ids = wanted
      for (const id of ids)
        if (!this.#polls.get(id)?.add(listener)) void this.#poll(id, new Set([listener]))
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

  /**
   * Long-polls an index for changes. The first poll returns at once, and counts as a change,
   * because a listener may have queried before it. `stamps` has a number for each group, which
   * changes with that group's part of the index. It is empty at first, and after a failed poll.
   */
  async #poll(id: string, listeners: Set<() => void>): Promise<void> {
    const { sleep, stopping } = this.#parts
    this.#polls.set(id, listeners)
    for (let stamps: readonly number[] = []; listeners.size > 0 && !stopping.aborted;) {
      const former = stamps
      try {
        stamps = (await askGroups(this.#parts, { op: 'watch', id, stamps })).stamps
        if (stamps.every((stamp, group) => stamp === former[group]) && stamps.length > 0) continue
      } catch (error) {
        // The listeners are called anyway, and their own queries report the error.
        if (!(error instanceof CodedError)) throw error
        stamps = []
      }
      for (const listener of [...listeners]) listener()
      await sleep(stamps.length === 0 ? FAILED_POLL_MS : NOTICE_MS)
    }
    this.#polls.delete(id)
  }
}

function building({ className, index }: Asked, { ready, all }: IndexAnswer): HalleyError {
  const message = `the index ${index} of the class ${className} is being built; "halley class status ${className}" shows how far it is`
  return new HalleyError('INDEX_BUILDING', message, { ready, groups: all })
}

function blocked({ className, index }: Asked, { misfit, ...details }: Obstacle): HalleyError {
  const message = `the index ${index} of the class ${className} cannot answer until its instances are upgraded: ${misfit}. "halley class status ${className}" shows which are left`
  return new HalleyError('INDEX_BUILDING', message, details)
}

/**
 * The error in place of a result that may miss instances, for a caller that could not be told that
 * the result is provisional.
 */
export function incomplete(
  what: string,
  className: string,
  details?: { version: number }
): HalleyError {
  const message = `${what} may miss instances until they are upgraded; "halley class status ${className}" shows which are left, and why`
  return new HalleyError('INDEX_BUILDING', message, details)
}

/** Whether an error INDEX_BUILDING is due to the shapes of instances, and not to a build. */
export function isBlocked({ details }: HalleyError): boolean {
  return details.version !== undefined
}

/** A misspelled option would otherwise widen the query. */
function checkOptions(options: unknown, known: readonly string[]): void {
  const isStray = ([name, value]: [string, unknown]): boolean =>
    value !== undefined && !known.includes(name)
  if (!isPlainObject(options))
    throw invalidRequest(
      `the query must be an object, and can have only these: ${known.join(', ')}`
    )
  const [stray] = Object.entries(options).find(isStray) ?? []
  if (stray !== undefined) throw invalidRequest(unknownName('the query', stray, known))
}
