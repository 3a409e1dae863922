// Answers queries while the stored entries of some instances are not those that the query's code
// expects (shapes.ts), as during a deploy that renames an indexed field. The querying node upgrades
// copies of the outdated instances, and takes their entries. Nothing is stored.
//
// It does that for the whole class (computed-index.ts), or for the instances that a page returns
// (index-pages.ts). After the sweep of a large class, it fetches only the instances that the sweep
// failed to upgrade.
//
// An instance whose upgrade fails is left out, unless its bundle vouches for the stored entry
// (upgrade-notes.ts). The result is provisional if most are left out, or if the upgrade is a
// rollback. If both hold, the newer query functions answer instead (queries/queries.ts), because
// these instances still run the newer code.
//
//   reader       the version of the class whose query function reads the index
//   verdict      whether the reader may use the stored entries of another version: a `misfit`, or
//                yes with the fields that they lack (`missing`). A yes `isPresumed` if it rests
//                only on the sample of upgrades that the deploy has tried
//   correction   how the result has to differ from the stored index: the whole index as computed
//                here, or the entries to leave out
//   obstacle     a misfit that keeps the reader from answering
import { type IndexDefinition, Indexer } from '@halley/class-model'
import { errorOf, HalleyError, unlessFails } from '@halley/local-client'
import {
  type ClassVersion,
  type EncodedValue,
  type Failure,
  isTemporary,
  parseStub
} from '@halley/model'
import { faultOf } from '../dry-run/indexes.ts'
import { Upgrade } from '../dry-run/upgrade.ts'
import type { VersionView } from './api.ts'
import {
  type Computed,
  ComputedIndex,
  type Correction,
  computedFrom,
  type Obstacle,
  type Row,
  type RowsOf
} from './computed-index.ts'
import { definitionsOf } from './index-variants.ts'
import { type ScannedPage, type StoredVersion, scan } from './parts.ts'
import {
  type ClassRecord,
  isSwept,
  latestOf,
  MAX_REPORTED_FAILURES,
  rolloutOf,
  takesCalls,
  versionReader
} from './record.ts'
import type { ShapeChecks, Verdict } from './shape-checks.ts'
import { fitByNotes, LARGE_CLASS } from './shapes.ts'
import type { SourceParts } from './sources.ts'

/** The most failed upgrades that a query fetches. With more, the node computes the whole index. */
const FETCHED_FAILURES = 1_000

/** The copies of a class that a node caches. */
const CACHED = { copies: 10_000, bytes: 64 * 1024 * 1024 }

/** Instances that are fetched at a time. */
const CONCURRENCY = 64

/** Copies show whole instances, so the right to query indexes does not include making them. */
const NO_COPIES = 'this node may read indexes, but may not copy instances to upgrade them'

/**
 * Stands in for a copy that cannot be made. The instance's real upgrade may well succeed, so a
 * result without this instance is provisional.
 */
const TOO_LARGE: Failure = { code: 'VALUE_TOO_LARGE', message: 'its rows are too large for a copy' }

interface Instance {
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

/**
 * An instance's state after the upgrade, or why that fails. Undefined if it deletes the instance.
 */
type Copy = EncodedValue | Failure | undefined

/** What a node remembers of one class. */
interface Memory {
  /** The class's record at the first query. */
  readonly record: ClassRecord
  readonly indexes: Map<string, ComputedIndex>
  isLarge?: boolean
  /** The keys of the instances that the sweep of this rollout has failed to upgrade. */
  failed?: { readonly rollout: string; readonly keys: Promise<string[] | undefined> } | undefined
  /**
   * The upgraded copies, by id. `name` has the hash of the new code and the instance's revision,
   * and a copy is used only while both stay the same.
   */
  readonly copies: Map<string, { readonly name: string; readonly copy: Promise<Copy> }>
  /** The size of the states that were copied since `copies` was empty. */
  copiedBytes: number
}

export class IndexCopies {
  readonly #parts: SourceParts
  readonly #shapes: ShapeChecks
  readonly #classes = new Map<string, Memory>()

  constructor(parts: SourceParts, shapes: ShapeChecks) {
    this.#parts = parts
    this.#shapes = shapes
  }

  /**
   * Frees what was computed for a version that is replaced, or for a class that has no outdated
   * instances.
   */
  review(records: ReadonlyMap<string, ClassRecord>): void {
    for (const [name, memory] of this.#classes) {
      const record = records.get(name)
      const isSame =
        takesCalls(record) && latestOf(record).version === latestOf(memory.record).version
      // Outdated instances remain until the sweep has ended, and afterwards if upgrades have
      // failed.
      if (isSame && (!isSwept(record) || record.failures.length > 0)) continue
      for (const index of memory.indexes.values()) index.close()
      this.#classes.delete(name)
    }
  }

  /** Frees the computed index, because the stored one serves again. */
  forget(reading: Reading): void {
    const indexes = this.#classes.get(reading.className)?.indexes
    indexes?.get(nameOf(reading))?.close()
    indexes?.delete(nameOf(reading))
  }

  /**
   * Computes the correction for a query, or why there is none.
   * @param present the instances' versions, if the groups know them.
   * @throws HalleyError
   */
  async correct(
    reading: Reading,
    present?: readonly ClassVersion[]
  ): Promise<Correction | Obstacle> {
    const { record, index, reader } = reading
    const memory = this.#memoryOf(reading)
    // A large class first tries the partial correction, which needs no listing of all instances.
    const cheaply = async () =>
      memory.isLarge ? this.#withoutFailures(reading, present, memory) : undefined
    const known = await cheaply()
    if (known !== undefined) {
      this.forget(reading)
      return known
    }
    const computed = await this.#computed(reading)
    if (computed.isRefused) return { misfit: NO_COPIES, version: reader.version }
    memory.isLarge ||= computed.instances >= LARGE_CLASS.instances
    // Two obstacles: `later` if some instances have a later version that the reader cannot read,
    // and `failing` if the upgrade fails for most.
    const { later, failing, isProvisional } = computed
    const provisional = { ...computed, isProvisional: true }
    // Some instances are ahead of the reader. That is an obstacle, so that the latest code answers
    // instead. Only if the latest code cannot answer either (it has the index, but the upgrade to
    // it fails for most) does the reader answer, provisionally and without those instances.
    if (later !== undefined) {
      const latest = latestOf(record)
      if (latest.hash === reader.hash || !Object.hasOwn(definitionsOf(latest), index)) return later
      return (await this.#computed({ ...reading, reader: latest })).failing === undefined
        ? later
        : provisional
    }
    // A provisional index may be incomplete. The class may only now be known to be large, so the
    // cheaper correction gets another chance.
    if (failing === undefined)
      return (
        (isProvisional && (await cheaply())) ||
        (isRollbackFrom(computed.failedVersion, reading) ? provisional : computed)
      )
    // The upgrade fails for most. After a rollback, the obstacle lets the newer code answer (see
    // the header).
    return isRollbackFrom(failing.version, reading) ? failing : provisional
  }

  /** The index of only these instances, as their upgrades will leave them. @throws HalleyError */
  async entriesOf(reading: Reading, ids: readonly string[]): Promise<Correction> {
    const { className } = reading
    const keys = ids.map((id) => `${className}/${id}`)
    const instances = await this.#fetch(className, keys)
    return computedFrom(await this.#rowsOf(reading, instances, this.#memoryOf(reading)))
  }

  #memoryOf({ className, record }: Reading): Memory {
    const empty = (): Memory => ({ record, indexes: new Map(), copies: new Map(), copiedBytes: 0 })
    return this.#classes.getOrInsertComputed(className, empty)
  }

  #computed(reading: Reading): Promise<Computed> {
    const { className } = reading
    const memory = this.#memoryOf(reading)
    const rowsOf: RowsOf = (objects, known) =>
      this.#rowsOf(reading, instancesIn(className, objects), memory, known)
    const make = () => new ComputedIndex(this.#parts, className, rowsOf)
    return memory.indexes.getOrInsertComputed(nameOf(reading), make).read()
  }

  async #fetch(className: string, keys: readonly string[]): Promise<Instance[]> {
    const { findOrdered } = this.#parts
    if (!findOrdered) throw new HalleyError('INDEX_UNSUPPORTED', 'this node cannot fetch instances')
    const found: ScannedPage['objects'][] = []
    for (let at = 0; at < keys.length; at += CONCURRENCY) {
      const some = await unlessFails(
        'NOT_A_HOME',
        Promise.all(keys.slice(at, at + CONCURRENCY).map(findOrdered))
      )
      if (some === undefined)
        throw new HalleyError(
          'INDEX_BUILDING',
          `the class ${className} has outdated instances, and ${NO_COPIES}`
        )
      found.push(...some)
    }
    return instancesIn(className, found.flat())
  }

  /**
   * A cheaper correction, which only leaves out the instances that the sweep failed to upgrade.
   * Undefined if that is not enough, because the reader cannot use the entries of other instances
   * either.
   */
  async #withoutFailures(
    { className, record, index, reader }: Reading,
    present: readonly ClassVersion[] | undefined,
    memory: Memory
  ): Promise<Correction | undefined> {
    if (!present || !isSwept(record)) return undefined
    const keys = await this.#failedKeys(className, record, memory)
    if (keys === undefined) return undefined
    const outdated = (await this.#fetch(className, keys)).filter(
      ({ stub }) => stub.hash !== reader.hash
    )
    const others = present.filter(({ hash }) => outdated.every(({ stub }) => stub.hash !== hash))
    // The entries of all other versions must certainly fit. Those of the `outdated` instances stay
    // if their bundles vouch for them (`fitByNotes`), and are otherwise left out as `failed`.
    const verdict = await this.#shapes.check(record, index, reader, others)
    if ('misfit' in verdict || verdict.isPresumed) return undefined
    const stubs = outdated.map(({ stub }) => stub)
    const noted = await this.#shapes.check(record, index, reader, stubs, fitByNotes)
    const failed = 'misfit' in noted ? outdated : []
    const definition = definitionsOf(reader)[index] as IndexDefinition
    const indexer = new Indexer(definition)
    return {
      missing: { ...verdict.missing, ...('missing' in noted && noted.missing) },
      isWhole: false,
      omitsOutdated: failed.length > 0,
      isProvisional: failed.some(({ stub }) => isRollbackFrom(stub.version, { record, reader })),
      leftOut: new Map(failed.map(({ id }) => [id, 'its upgrade fails'])),
      entries: failed
        .map(({ id, stored }) => indexer.of(id, stored.state, undefined))
        .flatMap((indexed) =>
          faultOf(definition, indexed) === undefined ? [...indexed.entries] : []
        )
    }
  }

  /**
   * The keys of the instances that the sweep failed to upgrade. Undefined if they are too many. The
   * catalog names only the first failures. If there may be more, the class is listed once, without
   * the instances' states.
   */
  async #failedKeys(
    className: string,
    record: ClassRecord,
    memory: Memory
  ): Promise<string[] | undefined> {
    if (record.failures.length < MAX_REPORTED_FAILURES)
      return record.failures.map(({ id }) => `${className}/${id}`)
    const list = async () => {
      const [versionOf, keys] = [versionReader(record), [] as string[]]
      for await (const { objects, silent } of scan(this.#parts.scanOrdered, className)) {
        for (const { key, codeHashes } of objects)
          if (versionOf(codeHashes) !== latestOf(record).version) keys.push(key)
        if (silent.length > 0 || keys.length > FETCHED_FAILURES) return undefined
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

  /**
   * What each instance has in the index: from its stored state if that fits, or else from a copy.
   */
  async #rowsOf(
    { className, record, index, reader }: Reading,
    instances: readonly Instance[],
    memory: Memory,
    known?: (id: string) => Row | undefined
  ): Promise<Row[]> {
    const definition = definitionsOf(reader)[index] as IndexDefinition
    const indexer = new Indexer(definition)
    // The class is ordered (`true`), and the copies run no further batches of migrations (`0`).
    const upgrade = new Upgrade(this.#parts, true, await this.#parts.sources.get(reader.hash), 0)
    const verdicts = new Map<number, Verdict>()
    const rowOf = async (instance: Instance): Promise<Row> => {
      const { id, stub, stored } = instance
      const { version } = stub
      const empty = { id, version, revision: stored.dot?.counter, entries: [], bytes: 0 }
      const kept = known?.(id)
      if (kept?.revision !== undefined && kept.revision === empty.revision) return kept
      const verdict =
        verdicts.get(version) ?? (await this.#shapes.check(record, index, reader, [stub]))
      verdicts.set(version, verdict)
      if ('misfit' in verdict && version > reader.version)
        return {
          ...empty,
          revision: undefined,
          leftOut: { reason: `it has version ${version}`, later: verdict }
        }
      // A copy is needless only if the stored state certainly fits, and lacks no field.
      const isAsStored =
        'missing' in verdict && !verdict.isPresumed && Object.keys(verdict.missing).length === 0
      const state = isAsStored ? stored.state : await copyOf(className, instance, upgrade, memory)
      // The upgrade deletes the instance, so it has no entries.
      if (state === undefined) return empty
      const rowWith = (state: EncodedValue): Row => {
        const indexed = indexer.of(id, state, undefined)
        const reason = faultOf(definition, indexed)
        if (reason !== undefined) return { ...empty, leftOut: { reason } }
        return { ...empty, entries: [...indexed.entries], bytes: indexed.bytes }
      }
      if (!('code' in state)) return rowWith(state)
      // The copy could not be upgraded. The stored state may still serve (`fitByNotes`). Otherwise
      // the instance is left out.
      const noted = await this.#shapes.check(record, index, reader, [stub], fitByNotes)
      if ('missing' in noted) return { ...rowWith(stored.state), missing: noted.missing }
      if (state === TOO_LARGE)
        return { ...empty, leftOut: { reason: state.message, isUntried: true } }
      return { ...empty, leftOut: { reason: `its upgrade fails: ${state.message}`, fails: true } }
    }
    const rows: Row[] = []
    for (const instance of instances) rows.push(await rowOf(instance))
    return rows
  }
}

/**
 * Whether the reader's code was first deployed before this version. For an instance of that
 * version, the upgrade to the reader is then a rollback.
 */
function isRollbackFrom(
  version: number,
  { record, reader }: Pick<Reading, 'record' | 'reader'>
): boolean {
  return record.versions.some((one) => one.hash === reader.hash && one.version < version)
}

function nameOf({ record, reader, index }: Reading): string {
  return `${latestOf(record).version} ${reader.version} ${index}`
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
  if (result === 'skipped') return TOO_LARGE
  if (!('code' in result)) return result.deleteSelf ? undefined : result.state
  if (isTemporary(result.code)) throw errorOf(result)
  return result
}

async function copyOf(className: string, instance: Instance, upgrade: Upgrade, memory: Memory) {
  const { copies } = memory
  if (copies.size > CACHED.copies || memory.copiedBytes > CACHED.bytes) {
    copies.clear()
    memory.copiedBytes = 0
  }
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
