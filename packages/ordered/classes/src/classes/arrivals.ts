// Handles imports and recoveries for classes. It checks imported entries against the classes and
// their creators. It also restarts a class's sweep (sweep.ts) when instances of earlier versions,
// or unfinished migrations, may have come back.
//
// The sweep waits for the end of the import, because an upgrade needs the former code and may send,
// and both code and sends can arrive after the instance. The importing node marks the class in the
// catalog (`isImporting`), and keeps renewing that mark. If the node dies, the other nodes stop
// waiting.
//
// The catalog has the record of each class (record.ts). A seed is a hand-written entry, which
// `Seeds` turns into an instance. On an open network, the nodes that store an instance refuse its
// import with NO_IMPORTER until the class's creator has named the importing node (guard.ts).

import type { ExportedVersion, WriteResult } from '@halley/local-client'
import { CodedError, isPlainObject, orderedKey, parseStub, type Value } from '@halley/model'
import { migrationTimerOf } from '@halley/objects'
import type { Ownership } from './api.ts'
import { CATALOG_KEY, type Catalog, type Change, merged } from './catalog.ts'
import { NO_IMPORTER } from './guard.ts'
import { adopted, checkCreator, ownedRelease, proofOf, RELEASES_KEY } from './owners.ts'
import type { ClassParts } from './parts.ts'
import { type ClassRecord, lapsedHold, latestOf, reopened, unlessRemoved } from './record.ts'
import type { Admitted, Seeds } from './seeds.ts'

/** An import counts as over when nothing has come for this long. */
const QUIET_MS = 2_000
/** How often the mark is renewed: a third of the time for which sweeps wait for it. */
const RENEW_MS = 5_000
const CHECK_MS = 500
/**
 * The longest that an import waits to mark the catalog, because always-writable objects must be
 * importable without a majority.
 */
const CATALOG_WAIT_MS = 1_000
/**
 * A hold (`Classes.hold`) must have this long left, so that it outlasts the import that relies on
 * it, also by the clocks of other nodes.
 */
const HOLD_MARGIN_MS = 15_000
/** How long this node may import the instances of a class, once its creator has named it. */
const IMPORTER_MS = 300_000

export class Arrivals {
  readonly #parts: ClassParts
  readonly #catalog: Catalog
  readonly #seeds: Seeds
  /**
   * The classes to sweep after the import, and when each one's mark (`isImporting`) was last
   * renewed.
   */
  readonly #due = new Map<string, number>()
  /** The writes of the catalog in flight that name this node as an importer, by class. */
  readonly #naming = new Map<string, Promise<void>>()
  #inFlight = 0
  #lastAt = Number.NEGATIVE_INFINITY
  #isRunning = false

  constructor(parts: ClassParts, catalog: Catalog, seeds: Seeds) {
    this.#parts = parts
    this.#catalog = catalog
    this.#seeds = seeds
  }

  /**
   * Checks an entry of an import against the classes, and changes nothing.
   * @param key in the form of `orderedKey`, if the object is ordered
   * @param whileHeld the import relies on a hold of the key's class, and fails if that is running
   *   out
   */
  readonly admit = async (
    key: string,
    versions: readonly ExportedVersion[],
    ownership: Ownership = {},
    whileHeld = false
  ): Promise<Admitted> => {
    if (whileHeld && this.#catalog.classOf(key) !== undefined) {
      const name = this.#catalog.nameOf(key)
      const { heldUntil = 0 } = this.#catalog.records.get(name) as ClassRecord
      if (heldUntil < this.#parts.wall() + HOLD_MARGIN_MS) throw lapsedHold(name)
    }
    if (key === orderedKey(RELEASES_KEY)) return this.#admitReleases(versions, ownership)
    if (key !== orderedKey(CATALOG_KEY)) return this.#seeds.admit(key, versions, ownership)
    // Only a check: `merged` throws if the catalog cannot be imported, and its result is dropped.
    merged(
      await this.#catalog.readIfAny(),
      versions.at(-1)?.value ?? null,
      this.#asCreator(ownership)
    )
    return { versions }
  }

  /** Checks each class that an import would change, and gives a new one its creator. */
  #asCreator(ownership: Ownership): Change {
    return (name, record, own) => {
      if (record === own) return record
      const what = `the class ${name}`
      checkCreator(this.#parts, what, unlessRemoved(own), ownership)
      if (unlessRemoved(own) !== undefined) return record
      const created = adopted(this.#parts, what, record, ownership)
      return created.owner === undefined ? { ...created, creator: this.#parts.self } : created
    }
  }

  async #admitReleases(
    versions: readonly ExportedVersion[],
    ownership: Ownership
  ): Promise<Admitted> {
    const [parts, what] = [this.#parts, 'the list of releases']
    if (parts.open && (await parts.hasGroups()))
      checkCreator(
        parts,
        what,
        ownedRelease((await parts.clients.ordered.get(RELEASES_KEY)).value),
        ownership
      )
    const adopt = (one: Value) => (isPlainObject(one) ? adopted(parts, what, one, ownership) : one)
    // A list without an owner's key belongs to the node that has stored it. A version's field
    // `owner` names that node, not the holder of a key.
    const owned = versions.map((one) => ({
      ...one,
      ...(Array.isArray(one.value) && { value: one.value.map(adopt) }),
      ...(parts.open && { owner: parts.self })
    }))
    return { versions: owned, ownerProof: parts.open && proofOf(parts, ownership) }
  }

  /**
   * Runs one step of an import. If the step brings an instance that needs a sweep, its class is
   * marked first. If the replicas refuse the step with NO_IMPORTER, this node is named as an
   * importer, and the step runs again.
   * @param key in the form of `orderedKey`, if the object is ordered
   */
  readonly importing = async <T>(
    step: () => Promise<T>,
    key = '',
    versions: readonly ExportedVersion[] = [],
    ownership: Ownership = {}
  ): Promise<T> => {
    this.#inFlight++
    try {
      const name = this.#classToSweep(key, versions)
      if (name !== undefined && !this.#due.has(name)) {
        this.#add([name])
        await Promise.race([this.#mark(name, true), this.#parts.sleep(CATALOG_WAIT_MS)])
      }
      return await step().catch(async (error) => {
        if (error?.message !== NO_IMPORTER.message) throw error
        await this.#becomeImporter(this.#catalog.nameOf(key), ownership)
        return step()
      })
    } finally {
      this.#inFlight--
      this.#lastAt = this.#parts.steady()
    }
  }

  /**
   * Names this node in the catalog as an importer of the class, so that the replicas take its
   * imports (guard.ts). Sending them the owner's proof instead would let any of them act as the
   * owner.
   */
  #becomeImporter(name: string, ownership: Ownership): Promise<void> {
    const { self, wall } = this.#parts
    const change = (record: ClassRecord | undefined): ClassRecord | undefined => {
      checkCreator(this.#parts, `the class ${name}`, record, ownership)
      const others = Object.entries(record?.importers ?? {}).filter(([, until]) => until > wall())
      return (
        record && {
          ...record,
          importers: Object.fromEntries([...others, [self, wall() + IMPORTER_MS]])
        }
      )
    }
    return this.#naming.getOrInsertComputed(name, () =>
      this.#catalog
        .update(name, change, ownership)
        .then(() => this.#catalog.spread())
        .finally(() => this.#naming.delete(name))
    )
  }

  /**
   * Imports the catalog, and restarts the sweeps of its classes: instances may have arrived before
   * their class, or its present version.
   */
  importCatalog(value: Value, ownership: Ownership = {}): Promise<WriteResult> {
    const change: Change = (name, ...records) => {
      const record = this.#asCreator(ownership)(name, ...records)
      // A class with only one version has no outdated instances, and needs no sweep.
      if (latestOf(record).version === 1) return record
      this.#add([name])
      return reopened(record, true)
    }
    return this.importing(() => this.#catalog.import(value, change, ownership))
  }

  /**
   * Restarts all sweeps after a recovery. A group may have lost an upgrade or a removal, and the
   * catalog's group may be behind the instances.
   */
  async recovered(): Promise<void> {
    this.#add(this.#catalog.records.keys())
    for (const [name, { ordered }] of this.#catalog.records)
      await this.#update(name, (record) =>
        record.state === 'removed' && ordered
          ? { ...record, state: 'removing' }
          : reopened(record, false)
      )
  }

  /** The class of an imported instance, if the instance has another version or is migrating. */
  #classToSweep(key: string, versions: readonly ExportedVersion[]): string | undefined {
    const target = this.#catalog.classOf(key)
    if (target === undefined) return undefined
    const stubs = versions.flatMap(({ code }) => parseStub(code) ?? [])
    const isOther = stubs.some(
      ({ version, hash }) => version !== target.version || hash !== target.hash
    )
    const isMigrating = versions.some(({ timers }) => migrationTimerOf(timers))
    return isOther || isMigrating ? this.#catalog.nameOf(key) : undefined
  }

  #add(names: Iterable<string>): void {
    for (const name of names) this.#due.set(name, this.#parts.steady())
    if (!this.#isRunning) void this.#run()
  }

  /**
   * Renews the mark of each due class while the import lasts. Afterwards it clears the mark, which
   * lets the sweep begin.
   */
  async #run(): Promise<void> {
    const { sleep, steady, stopping } = this.#parts
    this.#isRunning = true
    while (this.#due.size > 0 && !stopping.aborted) {
      await sleep(CHECK_MS)
      for (const [name, markedAt] of [...this.#due]) {
        const isOver = this.#inFlight === 0 && steady() - this.#lastAt >= QUIET_MS
        const needsWrite = isOver || steady() - markedAt >= RENEW_MS
        if (stopping.aborted || !needsWrite) continue
        if (isOver) this.#due.delete(name)
        const isWritten = await this.#mark(name, !isOver)
        // The class stays due until its mark has been cleared.
        const isCleared = isOver && isWritten
        if (!isCleared) this.#due.set(name, steady())
        if (!isWritten) await sleep(RENEW_MS)
      }
    }
    this.#isRunning = false
  }

  #mark(name: string, isImporting: boolean): Promise<boolean> {
    return this.#update(name, (record) => reopened(record, isImporting))
  }

  async #update(name: string, change: (record: ClassRecord) => ClassRecord): Promise<boolean> {
    try {
      await this.#catalog.update(name, (record) => record && change(record))
      return true
    } catch (error) {
      if (!(error instanceof CodedError)) throw error
      if (!this.#parts.stopping.aborted)
        this.#parts.warn(`the sweep of the class ${name} cannot begin yet: ${error.message}`)
      return false
    }
  }
}
