// Classes at one node (docs/build/classes.md). A class is code that is deployed once and shared by
// many objects, its instances. This file has the operator's commands, such as deploy and rollback,
// and connects the parts: the catalog of classes and versions, their source code, calls, and the
// sweep that upgrades idle instances.
//
//   deploy ──► sources, catalog ──announcement──► the catalogs of the other nodes
//          ──► their sources, and a sweep
//   call   ──► catalog: which version? ──► the instance (../calls)
//          ──► where it runs, sources: which code?
//
//   guard        on an open network, checks other nodes' requests against the creators of classes
//   arrivals     checks imports, and restarts the sweep after an import or a recovery. Seeds are
//                the hand-written instances in an import
//   stragglers   upgrades this node's own copies that a sweep could not see
//   shapes       checks that a query's code can read the index entries of all versions

import { LruMap } from '@halley/basics'
import { parseIndexDefinitions } from '@halley/class-model'
import { checked, errorOf, HalleyError, invalidRequest } from '@halley/local-client'
import {
  CLASS_BYTES,
  CRDT_MARK,
  DEPLOYED_CLASS_BYTES,
  decodeValue,
  encodeValue,
  type Failure,
  isWorkflow,
  mergeTimers,
  parseClassName,
  sha256,
  type Timer,
  VALUE_BYTES,
  withoutWarnings
} from '@halley/model'
import { type ClassGuard, hasMigrations, misspeltCode } from '@halley/objects'
import type { ClassResult, QueryLetter } from '@halley/order'
import { Calls } from '../calls/calls.ts'
import { httpCalls } from '../calls/http.ts'
import { receiverOf } from '../calls/reads.ts'
import { NOTHING_TRIED, tryUpgrade } from '../dry-run/dry-run.ts'
import { TriedKeys } from '../dry-run/indexes.ts'
import { OldCreators } from '../old-data/creators.ts'
import { checkRules } from '../old-data/workflow-rules.ts'
import { Queries } from '../queries/queries.ts'
import { answerStep } from '../queries/steps.ts'
import { roomPartsOf } from '../rooms/parts.ts'
import { NodeRooms } from '../rooms/rooms.ts'
import { countFailedCleanups, countRuns, listRuns } from '../workflows/listing.ts'
import type {
  Classes,
  ClassOptions,
  ClassStatus,
  ClassView,
  FailedUpgrade,
  FailingTimer,
  InstancesOptions,
  InstancesPage,
  Ownership,
  TriedUpgrade,
  TryUpgradeOptions,
  UpgradeTrial,
  VersionView
} from './api.ts'
import { Arrivals } from './arrivals.ts'
import { Catalog, type Records, usable } from './catalog.ts'
import { changesOf, shareWarnings, type Version } from './changes.ts'
import { guardOf } from './guard.ts'
import { withDuplicates } from './index-status.ts'
import { tryIndexes } from './index-trial.ts'
import { Indexes } from './indexes.ts'
import { migrationWarning, UnfinishedMigrations } from './migrations.ts'
import { openWarnings, partialMark } from './open-network.ts'
import { checkedOptions } from './options.ts'
import { checkCreator, newCreator } from './owners.ts'
import { type ClassParts, scan, scannerOf } from './parts.ts'
import {
  type ClassRecord,
  type Description,
  deployed,
  lapsedHold,
  latestOf,
  MAX_REPORTED_FAILURES,
  migratingOf,
  paused,
  resumed,
  rollbackTarget,
  rolledBack,
  takesCalls,
  targetOf,
  unlessRemoved,
  versionReader,
  viewOf,
  withStableCode
} from './record.ts'
import { Seeds } from './seeds.ts'
import { ShapeChecks } from './shape-checks.ts'
import { type SourceParts, Sources } from './sources.ts'
import { Stragglers } from './stragglers.ts'
import { hashesIn, Sweeps } from './sweep.ts'

/** Between attempts to fetch the sources of a new catalog. */
const PREFETCH_MS = 2_000

const LONGEST_HOLD_MS = 3_600_000

/** Changes the record of a class before a rollback deploys the code with this hash. */
type Rollback = (record: ClassRecord, hash: string) => ClassRecord

/** What loaded code says about itself. Only a workflow has `rules`. */
type Described = Description & {
  readonly rules?: number | undefined
  readonly missingType?: Failure | undefined
}

export class NodeClasses {
  readonly catalog: Catalog
  readonly sources: Sources
  readonly guard: ClassGuard
  readonly arrivals: Arrivals
  readonly stragglers: Stragglers
  readonly indexes: Indexes
  readonly rooms: NodeRooms
  readonly api: Classes
  readonly #parts: SourceParts
  readonly #queries: Queries
  readonly #shapes: ShapeChecks
  readonly #sweeps: Sweeps
  readonly #oldCreators: OldCreators
  /** The keys tried so far by the dry runs that have further pages, by class and code. */
  readonly #triedKeys = new LruMap<string, TriedKeys>(2)

  constructor(parts: ClassParts) {
    this.catalog = new Catalog(parts, (before) => this.#catalogChanged(before))
    this.sources = new Sources(parts, this.catalog)
    // The object is extended and not copied, because `isPrivate` and `open` change if the node
    // meets an open network.
    this.#parts = Object.assign(parts, { sources: this.sources })
    this.guard = guardOf(parts, this.catalog)
    this.#sweeps = new Sweeps(this.#parts, this.catalog)
    this.#oldCreators = new OldCreators(parts, this.catalog)
    this.arrivals = new Arrivals(parts, this.catalog, new Seeds(this.#parts, this.catalog))
    this.stragglers = new Stragglers(parts, this.catalog)
    this.#shapes = new ShapeChecks(this.#parts)
    this.indexes = new Indexes(this.#parts, this.catalog, this.#shapes)
    const { call, watch, reads } = new Calls(parts, this.catalog)
    this.rooms = new NodeRooms(roomPartsOf(this.#parts, { call, reads, catalog: this.catalog }))
    this.#queries = new Queries(this.#parts, this.catalog, this.indexes, reads)
    this.api = {
      ...this.indexes.api,
      join: (name, id, options, listener) =>
        this.rooms.join(name, id, checkedOptions('join', options), listener),
      connections: this.rooms.connections,
      deploy: async (name, options) => this.#deploy(name, checkedOptions('deploy', options)),
      tryUpgrade: async (name, options) =>
        this.#tryUpgrade(name, checkedOptions('tryUpgrade', options)),
      rollback: async (name, version, ownership) =>
        this.#rollback(name, version, checkedOptions('rollback', ownership)),
      pause: async (name, ownership) =>
        this.#changeRollout(
          name,
          (record) => paused(name, record),
          checkedOptions('pause', ownership)
        ),
      resume: async (name, ownership) =>
        this.#changeRollout(name, resumed, checkedOptions('resume', ownership)),
      hold: async (name, leaseMs, options) =>
        this.#hold(name, leaseMs, checkedOptions('hold', options)),
      remove: async (name, options) => this.#remove(name, checkedOptions('remove', options)),
      list: () => this.#list(),
      status: (name) => this.#status(name),
      instances: async (name, options) =>
        this.#instances(name, checkedOptions('instances', options)),
      runs: async (name, options) =>
        listRuns(this.api, await this.#workflow(name), checkedOptions('runs', options)),
      countFailedCleanups: async (name) =>
        countFailedCleanups(this.api, await this.#workflow(name)),
      countRuns: async (name) => countRuns(this.api, await this.#workflow(name)),
      callQuery: (name, called, args, options) => this.#queries.call(name, called, args, options),
      watchQuery: this.#queries.watch,
      fetch: httpCalls(this.catalog, call),
      call,
      watch
    }
  }

  /**
   * The version that the instance with this key should have when it gets a message, or why there is
   * none. For a query, its answer.
   */
  receiverOf(key: string, query?: QueryLetter): Promise<ClassResult> {
    if (query !== undefined) return answerStep(this.#queries, this.catalog.nameOf(key), query)
    return receiverOf(this.catalog, key)
  }

  /**
   * Rolls a class back to an earlier canary and the stable code beside it. It is one write, so no
   * instance passes through the other code.
   */
  async restoreCanary(
    name: string,
    stable: VersionView,
    share: string,
    percent: number,
    ownership?: Ownership
  ): Promise<ClassView> {
    const options = { ...ownership, code: await this.sources.get(share), percent }
    return this.#deploy(name, options, (record) =>
      withStableCode(record, stable, Math.round(this.#parts.wall()))
    )
  }

  /** For the health of the node: the migrations that have not ended, by its copy of the catalog. */
  get warnings(): string[] {
    return [...this.catalog.records].flatMap(([name, record]) => {
      if (record.state !== 'upgrading') return []
      const migrating = migratingOf(record)
      const mayMigrate = migrating ?? hasMigrations(this.sources.peek(latestOf(record).hash) ?? '')
      return mayMigrate ? migrationWarning(name, migrating) : []
    })
  }

  /** A node that knew classes before its restart catches up, and resumes their sweeps. */
  start(): void {
    if (this.catalog.revision === 0) return
    this.#parts.announce(this.catalog.revision)
    void this.catalog.refresh()
    this.#oldCreators.review()
    this.#sweeps.review()
    this.indexes.review()
    this.stragglers.review(new Map(), this.#sweeps.turns)
  }

  /** Prefetches the code of current versions, so that the node has it during a partition. */
  async #catalogChanged(before: Records): Promise<void> {
    const { records } = this.catalog
    const { sleep, stopping } = this.#parts
    this.#oldCreators.review()
    this.#sweeps.review()
    this.indexes.review()
    this.stragglers.review(before, this.#sweeps.turns)
    const hashesInUse = hashesIn(records.values())
    for (const hash of hashesIn(before.values()))
      if (!hashesInUse.has(hash)) await this.sources.forget(hash)
    // An upgrade also runs the code that it replaces.
    const hasOutdated = ({ state, failures }: ClassRecord) =>
      state === 'upgrading' || failures.length > 0
    const needed = [...records.values()].flatMap((record) =>
      record.versions.filter(
        ({ version, hash }) =>
          (version >= record.stable || hasOutdated(record)) && hashesInUse.has(hash)
      )
    )
    while (records === this.catalog.records && !stopping.aborted) {
      const fetched = await Promise.allSettled(needed.map(({ hash }) => this.sources.get(hash)))
      // A call that needs the missing source will report the error.
      if (fetched.every((one) => one.status === 'fulfilled' || one.reason.code === 'CLASS_UNKNOWN'))
        return
      await sleep(PREFETCH_MS)
    }
  }

  /**
   * Deploys in four steps: check the code, collect warnings and try the indexes, store source and
   * catalog, and wait until all nodes have it.
   */
  async #deploy(name: string, options: ClassOptions, rollback?: Rollback): Promise<ClassView> {
    const { dryRun } = options
    const { code, description, before, after, change } = await this.#plan(name, options, rollback)
    const former = takesCalls(before) ? await this.#latestVersion(before) : undefined
    const next = { ...description, code }
    const changes = await changesOf(this.#parts, name, former, next)
    const { trial, warnings: aboutQueries } = takesCalls(before)
      ? await tryIndexes(this.#parts, this.#shapes, { name, before, after, code })
      : { trial: undefined, warnings: [] }
    const publish = () => this.catalog.update(name, (now) => change(now, trial), options)
    const record = dryRun ? after : await this.sources.store(code, publish)
    const warnings = [
      ...(changes.warnings ?? []),
      ...aboutQueries,
      ...shareWarnings(changes.newMethods, record),
      ...openWarnings(this.#parts, next, former === undefined)
    ]
    // A first version need not spread, because a node that does not know a class reads the catalog
    // at each call.
    if (!dryRun && latestOf(record).version > 1) await this.catalog.spread()
    if (!dryRun) warnings.push(...(await this.indexes.untilReplaced(name)))
    return { ...viewOf(name, record), ...changes, warnings }
  }

  async #tryUpgrade(name: string, options: TryUpgradeOptions): Promise<TriedUpgrade> {
    const { before, after } = await this.#plan(name, { ...options, dryRun: true })
    if (!takesCalls(before) || before.isWorkflow) return NOTHING_TRIED
    const { hash, indexes } = latestOf(after)
    const run = `${name} ${hash}`
    // A later page continues with the keys of the pages before it, to find duplicates across pages.
    const keys = (options.next && this.#triedKeys.get(run)) || new TriedKeys(indexes)
    const tried = await tryUpgrade(this.#parts, name, { before, after, keys }, options)
    if (tried.next === undefined) this.#triedKeys.delete(run)
    else this.#triedKeys.set(run, keys)
    return { ...tried, ...partialMark(this.#parts, tried.silent) }
  }

  /**
   * Checks a deploy before anything is stored, so that a refused deploy leaves no source behind.
   * `change` computes the new record from the current one, and `after` is its result for `before`.
   */
  async #plan(name: string, options: ClassOptions, rollback?: Rollback) {
    const { percent = 100, dryRun } = options
    checked(() => parseClassName(name))
    if (!Number.isInteger(percent) || percent < 1 || percent > 100)
      throw invalidRequest(`the share is ${percent}; a whole number from 1 to 100 is allowed`)
    const { rules, missingType, ...description } = await this.#describe(name, options.code)
    const records = dryRun ? await this.catalog.readIfAny() : (await this.catalog.read()).records
    const before = await this.#oldCreators.completed(name, records.get(name))
    const former = !rollback && takesCalls(before) ? await this.#latestVersion(before) : undefined
    const code = codeToStore(options.code, former?.code)
    const version = { hash: sha256(code), deployedAt: Math.round(this.#parts.wall()) }
    // These two checks are skipped for code that the class has had before, as in a rollback.
    const isStored = before?.versions.some(({ hash }) => hash === version.hash)
    const methods = description.methods.map((method) => method.name)
    const invalid = isStored ? undefined : (misspeltCode(code, methods) ?? missingType)
    if (invalid !== undefined) throw errorOf(invalid)
    const change = async (
      before: ClassRecord | undefined,
      trial?: UpgradeTrial
    ): Promise<ClassRecord> => {
      const existing = unlessRemoved(before)
      checkCreator(this.#parts, `the class ${name}`, existing, options)
      const base = rollback && before !== undefined ? rollback(before, version.hash) : before
      const after = deployed(base, description, { ...version, ...(trial && { trial }) }, percent)
      if (description.isWorkflow && !rollback)
        await checkRules(this.sources, name, before, { code, rules })
      if (after === before) return after
      const created =
        existing === undefined ? { ...after, ...newCreator(this.#parts, options) } : after
      return created.owner === undefined ? created : { ...created, isGuarded: true }
    }
    return { code, description, before, after: await change(before), change }
  }

  /**
   * The latest version with its code, if that is available. Missing code must not block the deploy
   * that replaces it.
   */
  async #latestVersion(record: ClassRecord): Promise<Version> {
    try {
      return { ...record, code: await this.sources.get(latestOf(record).hash) }
    } catch (error) {
      if (!(error instanceof HalleyError)) throw error
      return { ...record, code: undefined }
    }
  }

  /**
   * Loads the code, and asks for its kind and its methods. A compiled class answers a get whose
   * payload is an empty array with these.
   */
  async #describe(name: string, source: string): Promise<Described> {
    if (typeof source !== 'string' || !source.isWellFormed())
      throw new HalleyError(
        'CODE_INVALID',
        'the code of a class is well-formed text, as readObject gives it'
      )
    this.#checkSize(Buffer.byteLength(source))
    const { self, wall, evaluate, isPrivate } = this.#parts
    if (isWorkflow(source) && !isPrivate)
      throw new HalleyError(
        'CODE_INVALID',
        'workflows need a private cluster; give its nodes a secret'
      )
    const common = {
      ...(isPrivate && { isDeployed: true as const }),
      ...{
        key: name,
        source,
        hash: sha256(source),
        caller: { id: self },
        time: wall(),
        seed: () => name
      }
    }
    const outcome = await evaluate({
      ...common,
      event: 'get',
      state: encodeValue({}),
      payload: encodeValue([])
    })
    // Code that is no class may throw at this get. It gets the clearer error at the end.
    if (!outcome.ok && outcome.failure.code !== 'HANDLER_THREW') throw errorOf(outcome.failure)
    // The description is stored in the catalog, so it has a lower limit than other replies.
    const reply =
      'reply' in outcome && outcome.reply !== undefined
        ? decodeValue(outcome.reply, 'the reply', VALUE_BYTES)
        : null
    const told = { ...(reply as Partial<Described>) }
    const { ordered, methods, queries = [], indexes, hasGrace, rules } = told
    if (indexes !== undefined && ordered === false)
      throw new HalleyError(
        'CODE_INVALID',
        'only an ordered class can have indexes, and this one is always-writable'
      )
    const indexed = indexes && { queries, indexes: checked(() => parseIndexDefinitions(indexes)) }
    // A class with `crdt` fields is also loaded, which checks their types.
    const hasTypes = 'handlers' in outcome && outcome.handlers.includes(CRDT_MARK)
    const loaded = hasTypes ? await evaluate({ ...common, event: 'load' }) : outcome
    if (hasTypes && !loaded.ok) throw errorOf(loaded.failure)
    if (typeof ordered === 'boolean' && Array.isArray(methods))
      return {
        ...('missingType' in loaded && { missingType: loaded.missingType }),
        ordered,
        methods,
        ...indexed,
        ...(hasGrace && { hasGrace: true }),
        ...(isWorkflow(source) && { isWorkflow: true, rules })
      }
    throw new HalleyError(
      'CODE_INVALID',
      'this is not the code of a class. Write "export default class", and read the file with readObject or deploy it with "halley deploy"'
    )
  }

  #checkSize(used: number): void {
    const allowed = this.#parts.isPrivate ? DEPLOYED_CLASS_BYTES : CLASS_BYTES
    if (used <= allowed) return
    const condition = used > DEPLOYED_CLASS_BYTES ? '' : ' in a cluster without a secret'
    const message = `the class takes ${used} bytes with all that it imports; at most ${allowed} are allowed${condition}`
    throw new HalleyError('CODE_TOO_LARGE', message, { used, allowed })
  }

  async #rollback(name: string, version?: number, ownership?: Ownership): Promise<ClassView> {
    const record = await this.#findRecord(name)
    checkCreator(this.#parts, `the class ${name}`, record, ownership)
    const { versions } = record
    const number = version ?? rollbackTarget(record)
    const earlier = versions.find((one) => one.version === number)
    if (earlier !== undefined)
      return this.#deploy(
        name,
        { ...ownership, code: await this.sources.get(earlier.hash) },
        rolledBack
      )
    const wanted = version === undefined ? 'earlier code' : `version ${version}`
    throw new HalleyError(
      'CLASS_UNKNOWN',
      `the class ${name} has no ${wanted}; its versions are ${versions.map((one) => one.version).join(', ')}`
    )
  }

  async #changeRollout(
    name: string,
    change: (record: ClassRecord) => ClassRecord,
    ownership?: Ownership
  ): Promise<ClassView> {
    await this.#findRecord(name)
    const asOwner = (found: ClassRecord | undefined): ClassRecord => {
      const record = usable(name, found, this.catalog.records)
      checkCreator(this.#parts, `the class ${name}`, record, ownership)
      return change(record)
    }
    const changed = await this.catalog.update(name, asOwner, ownership)
    await this.catalog.spread()
    return viewOf(name, changed)
  }

  async #hold(...[name, leaseMs, options]: Parameters<Classes['hold']>): Promise<void> {
    checked(() => parseClassName(name))
    if (!Number.isInteger(leaseMs) || leaseMs < 0 || leaseMs > LONGEST_HOLD_MS)
      throw invalidRequest(`"leaseMs" has to be from 0 to ${LONGEST_HOLD_MS}`)
    if (!(await this.#parts.hasGroups())) return
    const held = (record: ClassRecord | undefined): ClassRecord | undefined => {
      if (record === undefined) return record
      checkCreator(this.#parts, `the class ${name}`, unlessRemoved(record), options)
      // A renewal fails only if the hold has run out. A class without a hold gets one, because the
      // undo may just have created it. A `leaseMs` of 0 ends the hold.
      const { heldUntil = Number.POSITIVE_INFINITY, ...free } = record
      if (options?.isRenewal && heldUntil <= this.#parts.wall()) throw lapsedHold(name)
      return leaseMs === 0 ? free : { ...free, heldUntil: Math.round(this.#parts.wall()) + leaseMs }
    }
    if (await this.catalog.update(name, held, options)) await this.catalog.spread()
  }

  async #remove(
    ...[name, { force, ...ownership } = {}]: Parameters<Classes['remove']>
  ): Promise<void> {
    await this.#findRecord(name, true)
    const removing = (record: ClassRecord | undefined): ClassRecord => {
      // With `force`, only the nodes that store the catalog decide. They know whom the operator has
      // named (guard.ts).
      if (force !== true)
        checkCreator(this.#parts, `the class ${name}`, unlessRemoved(record), ownership)
      if (record?.state === 'removing') return record
      return { ...usable(name, record, this.catalog.records), state: 'removing' }
    }
    await this.catalog.update(name, removing, ownership)
    await this.catalog.spread()
  }

  async #list(): Promise<readonly ClassView[]> {
    return [...(await this.catalog.readIfAny())]
      .filter(([, { state }]) => state !== 'removed')
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, record]) => viewOf(name, record, this.#sweeps.stallOf(name)))
  }

  async #status(name: string): Promise<ClassStatus> {
    const record = await this.#findRecord(name, true)
    const counts = new Map<number, number>()
    const failures: FailedUpgrade[] = []
    const failingTimers: FailingTimer[] = []
    const migrations = new UnfinishedMigrations()
    const silent = new Set<string>()
    let [instances, outdated, timersFailing] = [0, 0, 0]
    for await (const page of this.#instancePages(name, record, undefined, true)) {
      for (const { key, timers = [] } of page.objects)
        for (const timer of failingAmong(timers, key.slice(name.length + 1)))
          if (timersFailing++ < MAX_REPORTED_FAILURES) failingTimers.push(timer)
      migrations.add(name, page.objects)
      for (const node of page.silent) silent.add(node)
      for (const { id, version, isOutdated } of page.instances) {
        counts.set(version, (counts.get(version) ?? 0) + 1)
        instances++
        if (!isOutdated) continue
        outdated++
        failures.push(...record.failures.filter((failure) => failure.id === id))
      }
    }
    const statuses = await this.indexes.statusOf(name, record)
    const indexes = await Promise.all(
      statuses.map((status) => withDuplicates(this.#parts, name, status))
    )
    const versions = record.versions.map((one) => ({
      ...one,
      instances: counts.get(one.version) ?? 0
    }))
    const { migrating: _, ...view } = viewOf(name, record, this.#sweeps.stallOf(name))
    return {
      ...view,
      versions,
      instances,
      outdated,
      failures,
      timersFailing,
      failingTimers,
      ...migrations.status,
      ...(indexes.length > 0 && { indexes }),
      silent: [...silent],
      ...partialMark(this.#parts, [...silent])
    }
  }

  async #instances(name: string, options: InstancesOptions = {}): Promise<InstancesPage> {
    const instances: { id: string; version: number }[] = []
    let silent: readonly string[] = []
    let next: string | undefined
    for await (const page of this.#instancePages(
      name,
      await this.#findRecord(name, true),
      options.next
    )) {
      for (const { id, version, isOutdated } of page.instances)
        if (isOutdated || !options.outdated) instances.push({ id, version })
      silent = [...new Set([...silent, ...page.silent])]
      next = page.next
      if (instances.length >= PAGE) break
    }
    return {
      instances,
      silent,
      ...partialMark(this.#parts, silent),
      ...(next !== undefined && { next })
    }
  }

  async *#instancePages(name: string, record: ClassRecord, from?: string, withTimers = false) {
    const versionOf = versionReader(record)
    for await (const page of scan(scannerOf(this.#parts, record), name, from, withTimers)) {
      const instances = page.objects.flatMap(({ key, codeHashes }) => {
        const version = versionOf(codeHashes)
        if (version === undefined) return []
        const isOutdated = !record.isWorkflow && version < targetOf(record, key).version
        return { id: key.slice(name.length + 1), version, isOutdated }
      })
      yield { ...page, instances }
    }
  }

  async #workflow(name: string): Promise<string> {
    if ((await this.#findRecord(name)).isWorkflow) return name
    throw new HalleyError('CLASS_UNKNOWN', `${name} is a class, not a workflow`)
  }

  async #findRecord(name: string, mayBeRemoving = false): Promise<ClassRecord> {
    checked(() => parseClassName(name))
    // Reading the catalog would create the Raft groups in a cluster that has none.
    const hasCatalog = this.catalog.revision > 0 || (await this.#parts.hasGroups())
    const { records } = hasCatalog ? await this.catalog.read() : this.catalog
    const record = await this.#oldCreators.completed(name, records.get(name))
    return mayBeRemoving && record?.state === 'removing' ? record : usable(name, record, records)
  }
}

/** The timers of an instance whose last tick has failed. */
function failingAmong(timers: readonly Timer[], id: string): FailingTimer[] {
  return mergeTimers(timers).flatMap(({ name, failures, due }) =>
    failures === undefined ? [] : { id, name, failures, due }
  )
}

/** A page of instances ends when it has this many. */
const PAGE = 1_000

/**
 * The code that a deploy stores. If it differs from the former code only in the bundler's warnings,
 * the former is kept, since a new version would upgrade every instance, and end a pause.
 */
function codeToStore(code: string, former: string | undefined): string {
  return former !== undefined && withoutWarnings(former) === withoutWarnings(code) ? former : code
}
