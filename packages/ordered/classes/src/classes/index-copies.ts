// Answers queries while the stored entries of some instances are not those that the query's code expects (shapes.ts), as during a deploy
// that renames an indexed field. The querying node lists the instances, upgrades copies of the outdated ones, and computes the index itself.
// Nothing is stored.
//
// An instance whose upgrade fails is left out. If that is true of most, the query fails rather than return almost nothing.
//
// A query must see every change that was acknowledged before it began, so each query lists the instances again. Concurrent queries share a listing, and
// a copy is cached until its instance changes. In a large class, only the instances that the sweep failed to upgrade are fetched,
// and those whose entries a page has to check (index-pages.ts).
import { type IndexDefinition, Indexer, isInSpan } from '@halley/class-model'
import { errorOf, HalleyError } from '@halley/local-client'
import {
  type Attachment,
  type ClassVersion,
  type EncodedValue,
  type Failure,
  isTemporary,
  parseStub
} from '@halley/model'
import type { IndexAnswer, IndexQuestion } from '@halley/request-path'
import { faultOf } from '../dry-run/indexes.ts'
import { Upgrade } from '../dry-run/upgrade.ts'
import type { VersionView } from './api.ts'
import { definitionsOf } from './index-variants.ts'
import type { ClassParts, ScannedPage, StoredVersion } from './parts.ts'
import {
  type ClassRecord,
  isSwept,
  latestOf,
  MAX_REPORTED_FAILURES,
  rolloutOf,
  versionReader
} from './record.ts'
import type { Misfit, ShapeChecks, Verdict } from './shape-checks.ts'
import { LARGE_CLASS } from './shapes.ts'
import type { Sources } from './sources.ts'
import { scan } from './sweep.ts'

/** The most that a node lists for a query. */
export const LISTED = { instances: 10_000, bytes: 64 * 1024 * 1024, failures: 1_000 }

/** Instances that are fetched at a time. */
const CONCURRENCY = 64

/** A class that was too large is not listed again for this long. */
const OVERSIZED_MS = 10_000

export interface Instance {
  readonly id: string
  readonly stub: ClassVersion
  readonly stored: StoredVersion
}

/** An index of a class, and the version whose code reads it. */
export interface Reading {
  readonly className: string
  readonly record: ClassRecord
  readonly index: string
  readonly reader: VersionView
}

/** How a query's result has to differ from the stored index. */
export interface Correction extends Exclude<Verdict, Misfit> {
  /** Why each instance is left out, by its id. */
  readonly leftOut: ReadonlyMap<string, string>
  /** Whether `entries` is the whole index. Otherwise it has the stored entries of the instances that are left out. */
  readonly isWhole: boolean
  readonly entries: readonly Attachment[]
}

/** Why a query cannot be answered. `failed`: for how many instances the upgrade fails, if these are the majority. */
export type Obstacle = Misfit & { readonly failed?: number }

interface Computed extends Correction {
  readonly failing: Obstacle | undefined
  /** Set if instances of a later version are left out. */
  readonly later: Misfit | undefined
}

interface Listing {
  readonly instances: readonly Instance[]
  /** By the reader's hash and the index. */
  readonly computed: Map<string, Promise<Computed>>
}

/** Undefined if the upgrade deletes the instance. */
type Copy = EncodedValue | Failure | undefined

/** What a node remembers of one class. */
class Memory {
  /** The listing in flight, and the one that follows it. */
  listing: Promise<unknown> = Promise.resolve()
  next: Promise<Listing | undefined> | undefined
  size = 0
  oversizedUntil = 0
  /** The keys of the instances that the sweep of this rollout has failed to upgrade. */
  failed: { readonly rollout: string; readonly keys: Promise<string[] | undefined> } | undefined
  readonly copies = new Map<string, { readonly name: string; readonly copy: Promise<Copy> }>()
  /** The size of the states that were copied since `copies` was empty. */
  copiedBytes = 0
}

export class IndexCopies {
  readonly #parts: ClassParts
  readonly #sources: Sources
  readonly #shapes: ShapeChecks
  readonly #classes = new Map<string, Memory>()

  constructor(parts: ClassParts, sources: Sources, shapes: ShapeChecks) {
    this.#parts = parts
    this.#sources = sources
    this.#shapes = shapes
  }

  /** Frees the copies of the classes that have no outdated instances. */
  review(records: ReadonlyMap<string, ClassRecord>): void {
    for (const name of this.#classes.keys()) {
      const record = records.get(name)
      if (record === undefined || record.state === 'removed' || (isSwept(record) && !record.failures.length))
        this.#classes.delete(name)
    }
  }

  /** Computes the correction for a query, or why there is none. @param present the instances' versions, if the groups know them. @throws HalleyError */
  async correct(
    reading: Reading,
    present: readonly ClassVersion[] | undefined,
    misfit: Misfit
  ): Promise<Correction | Obstacle> {
    const { className, record, index, reader } = reading
    const memory = this.#memoryOf(className)
    const few = () =>
      memory.size > LARGE_CLASS.instances ? this.#withoutFailures(reading, present, memory) : undefined
    const known = await few()
    if (known !== undefined) return known
    const listing = await this.#nextListing(className, memory)
    if (listing === undefined) return (await few()) ?? misfit
    const computed = await this.#computed(reading, listing, memory)
    if (computed.later === undefined) return computed.failing ?? computed
    const latest = latestOf(record)
    if (latest.hash === reader.hash || !Object.hasOwn(definitionsOf(latest), index)) return computed.later
    const { failing } = await this.#computed({ ...reading, reader: latest }, listing, memory)
    return failing === undefined ? computed.later : computed
  }

  /** The index of only these instances, as their upgrades will leave them. @throws HalleyError */
  async entriesOf(reading: Reading, ids: readonly string[]): Promise<Correction> {
    const { className } = reading
    const memory = this.#memoryOf(className)
    // There may be no listing that prunes the cache.
    if (memory.copies.size > LISTED.instances || memory.copiedBytes > LISTED.bytes) {
      memory.copies.clear()
      memory.copiedBytes = 0
    }
    const keys = ids.map((id) => `${className}/${id}`)
    return this.#compute(reading, await this.#fetch(className, keys), memory)
  }

  #memoryOf(className: string): Memory {
    const memory = this.#classes.get(className) ?? new Memory()
    this.#classes.set(className, memory)
    return memory
  }

  async #fetch(className: string, keys: readonly string[]): Promise<Instance[]> {
    const { findOrdered } = this.#parts
    if (!findOrdered) throw new HalleyError('INDEX_UNSUPPORTED', 'this node cannot fetch instances')
    const found: ScannedPage['objects'][] = []
    for (let at = 0; at < keys.length; at += CONCURRENCY)
      found.push(...(await Promise.all(keys.slice(at, at + CONCURRENCY).map(findOrdered))))
    return instancesIn(className, found.flat())
  }

  /** A cheaper correction, which only leaves out the instances that the sweep failed to upgrade. Undefined if the reader cannot read others too. */
  async #withoutFailures(
    { className, record, index, reader }: Reading,
    present: readonly ClassVersion[] | undefined,
    memory: Memory
  ): Promise<Correction | undefined> {
    if (!present || !isSwept(record)) return undefined
    const keys = await this.#failedKeys(className, record, memory)
    if (keys === undefined) return undefined
    const failed = (await this.#fetch(className, keys)).filter(({ stub }) => stub.hash !== reader.hash)
    const others = present.filter(({ hash }) => failed.every(({ stub }) => stub.hash !== hash))
    const verdict = await this.#shapes.check(record, index, reader, others)
    if ('misfit' in verdict) return undefined
    const definition = definitionsOf(reader)[index] as IndexDefinition
    const indexer = new Indexer(definition)
    return {
      ...verdict,
      isWhole: false,
      leftOut: new Map(failed.map(({ id }) => [id, 'its upgrade fails'])),
      entries: failed
        .map(({ id, stored }) => indexer.of(id, stored.state, undefined))
        .flatMap((indexed) => (faultOf(definition, indexed) === undefined ? [...indexed.entries] : []))
    }
  }

  /** The catalog names only the first failures. If there may be more, the class is listed once, without its states. Undefined if they are too many. */
  async #failedKeys(className: string, record: ClassRecord, memory: Memory): Promise<string[] | undefined> {
    if (record.failures.length < MAX_REPORTED_FAILURES)
      return record.failures.map(({ id }) => `${className}/${id}`)
    const list = async () => {
      const [versionOf, keys] = [versionReader(record), [] as string[]]
      for await (const { objects, silent } of scan(this.#parts.scanOrdered, className)) {
        for (const { key, codeHashes } of objects)
          if (versionOf(codeHashes) !== latestOf(record).version) keys.push(key)
        if (silent.length > 0 || keys.length > LISTED.failures) return undefined
      }
      return keys
    }
    const rollout = rolloutOf(record)
    if (memory.failed?.rollout !== rollout) memory.failed = { rollout, keys: list() }
    return memory.failed.keys.catch((error: unknown) => {
      memory.failed = undefined
      throw error
    })
  }

  #nextListing(className: string, memory: Memory): Promise<Listing | undefined> {
    const start = () => {
      memory.next = undefined
      return this.#list(className, memory)
    }
    memory.next ??= memory.listing.then(start, start)
    memory.listing = memory.next
    return memory.next
  }

  /** Undefined if the class is too large, or a group does not list its instances to this node. */
  async #list(className: string, memory: Memory): Promise<Listing | undefined> {
    const { scanOrdered, steady } = this.#parts
    if (steady() < memory.oversizedUntil) return undefined
    const instances: Instance[] = []
    let bytes = 0
    for await (const { objects, silent } of scan(scanOrdered, className, undefined, true)) {
      if (silent.length > 0) return undefined
      for (const instance of instancesIn(className, objects)) {
        instances.push(instance)
        bytes += instance.stored.state.length
      }
      if (instances.length <= LISTED.instances && bytes <= LISTED.bytes) continue
      memory.size = Infinity
      memory.oversizedUntil = steady() + OVERSIZED_MS
      return undefined
    }
    memory.size = instances.length
    const ids = new Set(instances.map(({ id }) => id))
    for (const id of memory.copies.keys()) if (!ids.has(id)) memory.copies.delete(id)
    return { instances, computed: new Map() }
  }

  #computed(reading: Reading, listing: Listing, memory: Memory): Promise<Computed> {
    const name = `${reading.reader.hash} ${reading.index}`
    const computed = listing.computed.get(name) ?? this.#compute(reading, listing.instances, memory)
    listing.computed.set(name, computed)
    return computed
  }

  async #compute(reading: Reading, instances: readonly Instance[], memory: Memory): Promise<Computed> {
    const { className, record, index, reader } = reading
    const definition = definitionsOf(reader)[index] as IndexDefinition
    const indexer = new Indexer(definition)
    const upgrade = new Upgrade(this.#parts, this.#sources, true, await this.#sources.get(reader.hash), 0)
    const verdicts = new Map<number, Verdict>()
    const [missing, leftOut, entries] = [{}, new Map<string, string>(), [] as Attachment[]]
    const failures: Misfit[] = []
    let later: Misfit | undefined
    for (const instance of instances) {
      const { id, stub, stored } = instance
      const verdict = verdicts.get(stub.version) ?? (await this.#shapes.check(record, index, reader, [stub]))
      verdicts.set(stub.version, verdict)
      if ('missing' in verdict) Object.assign(missing, verdict.missing)
      else if (stub.version > reader.version) {
        later = verdict
        leftOut.set(id, `it has version ${stub.version}`)
        continue
      }
      const isAsStored = 'missing' in verdict && !verdict.isPresumed
      const state = isAsStored ? stored.state : await copyOf(className, instance, upgrade, memory)
      if (state === undefined) continue
      if ('code' in state) {
        failures.push({ version: stub.version, misfit: `${id}: ${state.message}` })
        leftOut.set(id, `its upgrade fails: ${state.message}`)
        continue
      }
      const indexed = indexer.of(id, state, undefined)
      const fault = faultOf(definition, indexed)
      if (fault === undefined) entries.push(...indexed.entries)
      else leftOut.set(id, fault)
    }
    entries.sort(([a], [b]) => (a < b ? -1 : 1))
    const isMajority = failures.length > Math.max(1, instances.length / 2)
    const failing = isMajority ? majorityOf(failures, reader) : undefined
    return { missing, leftOut, entries, isWhole: true, later, failing }
  }
}

/** What the groups would have answered if they had stored the corrected index. Pages still have to skip what is left out. */
export function corrected(
  { entries, isWhole, leftOut }: Correction,
  question: IndexQuestion,
  stored: IndexAnswer
): IndexAnswer {
  if (!('span' in question)) return stored
  const selected = entries.filter(([position]) => isInSpan(position, question.span))
  if (!isWhole)
    return { ...stored, count: stored.count - selected.length, unindexed: stored.unindexed + leftOut.size }
  const limit = question.op === 'page' ? question.limit : 0
  return {
    ...stored,
    entries: (question.span.reverse ? selected.reverse() : selected).slice(0, limit),
    hasMore: selected.length > limit,
    count: selected.length,
    unindexed: leftOut.size
  }
}

export function instancesIn(className: string, objects: ScannedPage['objects']): Instance[] {
  return objects.flatMap(({ key, versions: [stored] = [] }) => {
    const stub = parseStub(stored?.code?.source)
    return stored && stub ? { id: key.slice(className.length + 1), stub, stored } : []
  })
}

/** @throws HalleyError if another attempt may succeed */
export async function upgradedCopy(
  className: string,
  { id, stored }: Instance,
  upgrade: Upgrade
): Promise<Copy> {
  const result = await upgrade.try(`${className}/${id}`, stored)
  if (result === 'skipped') return { code: 'VALUE_TOO_LARGE', message: 'its rows are too large for a copy' }
  if (!('code' in result)) return result.deleteSelf ? undefined : result.state
  if (isTemporary(result.code)) throw errorOf(result)
  return result
}

async function copyOf(className: string, instance: Instance, upgrade: Upgrade, memory: Memory) {
  const { copies } = memory
  const name = `${upgrade.hash} ${instance.stored.dot?.counter}`
  const cached = copies.get(instance.id)
  const copy = cached?.name === name ? cached.copy : upgradedCopy(className, instance, upgrade)
  if (copy !== cached?.copy) memory.copiedBytes += instance.stored.state.length
  copies.set(instance.id, { name, copy })
  try {
    return await copy
  } catch (error) {
    copies.delete(instance.id)
    throw error
  }
}

/** Names the version that most of the failed instances have. */
function majorityOf(failures: readonly Misfit[], reader: VersionView): Obstacle {
  const byVersion = [...Map.groupBy(failures, ({ version }) => version).values()]
  const { version, misfit } = byVersion.sort((a, b) => b.length - a.length).flat()[0] as Misfit
  const failed = failures.length
  return {
    version,
    failed,
    misfit: `the upgrade to version ${reader.version} fails for most, as for ${misfit}`
  }
}
