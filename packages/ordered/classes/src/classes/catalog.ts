// The catalog lists the deployed classes and their versions (record.ts). It is stored as one
// ordered (linearizable) value, so all nodes see deploys in the same order. Each node caches it on
// disk: a call then needs no extra read, and instances of always-writable classes keep working
// without a majority.
//
// A node that gets a new revision announces it to its peers, and to each peer that connects later.
// They then read the catalog. Announcements can be lost or late, so a lease says how long calls may
// use the copy (catalog-lease.ts).
//
// The nodes that store the catalog check who writes it (guard.ts). So a write that changes a class
// with an owner passes the owner's proof (`ownership`).

import { HalleyError, unlessFails, type WriteResult } from '@halley/local-client'
import {
  bareKey,
  type ClassVersion,
  CodedError,
  isClassName,
  isOrdered,
  type Key,
  RESERVED_PREFIX,
  toJson,
  type Value
} from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { ClassTarget } from '@halley/objects'
import type { Ownership } from './api.ts'
import { CatalogLease } from './catalog-lease.ts'
import { proofOf } from './owners.ts'
import type { ClassParts } from './parts.ts'
import {
  beingUndone,
  type ClassRecord,
  imported,
  isClassRecord,
  isSameRollout,
  latestOf,
  takesCalls,
  targetOf,
  unlessRemoved
} from './record.ts'

export type Records = ReadonlyMap<string, ClassRecord>

export const CATALOG_KEY = `${RESERVED_PREFIX}classes`
const CACHE_KEY = 'catalog'

const RETRY_MS = { first: 250, longest: 5_000 }

export class Catalog {
  readonly #parts: ClassParts
  readonly #onChange: (before: Records) => Promise<void>
  readonly #listeners = new Set<() => void>()
  readonly #lease: CatalogLease
  #records: Records
  #revision: number
  /** The context of the last read. */
  #context: string | undefined
  /** The read in flight, and the one that follows it. */
  #reading: Promise<unknown> = Promise.resolve()
  #nextRead: Promise<Snapshot> | undefined
  /** Whether the loop of `refresh` runs. */
  #isRefreshing = false
  /** Whether that loop has to read once more. */
  #isRefreshWanted = false
  /** Whether its last read has failed, so that a warning was logged already. */
  #hasFailed = false

  /** @param changed is called with each new revision, before that is written to the disk */
  constructor(parts: ClassParts, changed: (before: Records) => Promise<void>) {
    this.#parts = parts
    this.#onChange = changed
    this.#lease = new CatalogLease(parts, this)
    const { revision, records } = cachedCatalog((name) => parts.cache.read(name))
    this.#revision = revision
    this.#records = records
  }

  /** This node's copy. */
  get records(): Records {
    return this.#records
  }

  /** 0 if this node knows of no catalog. */
  get revision(): number {
    return this.#revision
  }

  /**
   * The record for a call, as of the last deploy that was answered. Returns synchronously while the
   * lease holds.
   */
  find(name: string): ClassRecord | undefined | Promise<ClassRecord | undefined> {
    const record = this.#records.get(name)
    if (!takesCalls(record)) return this.#findAfter(this.read(), name)
    const renewal = this.#lease.wait(record.ordered)
    return renewal === undefined ? record : this.#findAfter(renewal, name)
  }

  async #findAfter(wait: Promise<unknown>, name: string): Promise<ClassRecord | undefined> {
    await wait
    return this.#records.get(name)
  }

  /**
   * The version that an instance under this key should have, and its creator, by this node's copy.
   * Undefined if no class has the key.
   */
  classOf(key: Key): ClassTarget | undefined {
    if (this.#records.size === 0) return undefined
    const record = this.#records.get(this.nameOf(key))
    if (!takesCalls(record) || record.ordered !== isOrdered(key)) return undefined
    const { version, hash } = targetOf(record, bareKey(key))
    return { version, hash, owner: record.owner, creator: record.creator }
  }

  /** @throws HalleyError BUSY while an undo holds the class of the key, by this node's copy */
  checkHold(key: Key): void {
    const record = this.#records.size === 0 ? undefined : this.#records.get(this.nameOf(key))
    if (record?.heldUntil === undefined || record.ordered !== isOrdered(key)) return
    if (record.heldUntil > this.#parts.wall()) throw beingUndone(this.nameOf(key))
  }

  /** Whether this node's copy is older than the deploy of this version of the key's class. */
  isBehind(key: Key, { version }: ClassVersion): boolean {
    const record = this.#records.get(this.nameOf(key))
    return record === undefined || latestOf(record).version < version
  }

  /**
   * Whether an instance under this key may get the version. On an open network a request can name
   * any version, so the catalog has to list it.
   * @throws HalleyError, in the promise
   */
  permits(key: Key, { version, hash }: ClassVersion): true | Promise<boolean> {
    const recordNow = () => unlessRemoved(this.#records.get(this.nameOf(key)))
    const isPermitted = (record: ClassRecord | undefined): boolean =>
      record === undefined ||
      record.versions.some((one) => one.version === version && one.hash === hash)
    // A private cluster permits any version. On an open network, a yes from this node's copy is
    // enough. Otherwise the catalog is read first, and a key that belongs to no class is permitted.
    if (this.#parts.open === undefined || (takesCalls(recordNow()) && isPermitted(recordNow())))
      return true
    return this.read().then(() => isPermitted(recordNow()))
  }

  /** The name of the class that would have an instance under this key. */
  nameOf(key: Key): string {
    const bare = bareKey(key)
    return bare.slice(0, Math.max(0, bare.indexOf('/')))
  }

  /** Calls `listener` with each new revision, until the returned function is called. */
  follow(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** A peer has announced this revision. */
  heard(revision: number, from?: string): void {
    this.#lease.heard(revision, from)
    if (revision > this.#revision) void this.refresh()
  }

  /** Reads the catalog in the background, until that succeeds. */
  async refresh(): Promise<void> {
    const { sleep, stopping, warn } = this.#parts
    this.#isRefreshWanted = true
    if (this.#isRefreshing) return
    this.#isRefreshing = true
    for (let retries = 0; this.#isRefreshWanted && !stopping.aborted;) {
      this.#isRefreshWanted = false
      try {
        await this.read()
        this.#hasFailed = false
      } catch (error) {
        if (!(error instanceof CodedError)) throw error
        if (!this.#hasFailed && !stopping.aborted)
          warn(`the catalog of classes cannot be read: ${error.message}`)
        this.#hasFailed = true
        this.#isRefreshWanted = true
        await sleep(backoffMs(retries++, RETRY_MS.first, RETRY_MS.longest))
      }
    }
    this.#isRefreshing = false
  }

  /** Brings the copy up to date. The catalog can be large, so it is read only if it has changed. */
  async check(): Promise<void> {
    const renew = this.#lease.renewal()
    const { context } = await this.#parts.clients.ordered.inspect(CATALOG_KEY)
    if (context === this.#context) renew()
    else await this.read()
  }

  /**
   * The catalog as it is now. Reads are made one at a time, so that an earlier one cannot overwrite
   * a later one.
   */
  read(): Promise<Snapshot> {
    if (this.#nextRead !== undefined) return this.#nextRead
    const start = (): Promise<Snapshot> => {
      this.#nextRead = undefined
      return this.#read()
    }
    this.#nextRead = this.#reading.then(start, start)
    this.#reading = this.#nextRead
    return this.#nextRead
  }

  /**
   * The current records. Unlike `read`, it does not create the Raft groups in a cluster that has
   * none.
   */
  async readIfAny(): Promise<Records> {
    return (await this.#parts.hasGroups()) ? (await this.read()).records : new Map()
  }

  /**
   * Changes the record of one class. `change` is called again if another node has changed the
   * catalog meanwhile.
   */
  async update<T extends ClassRecord | undefined>(
    name: string,
    change: (record: ClassRecord | undefined) => T | Promise<T>,
    ownership: Ownership = {}
  ): Promise<T> {
    for (;;) {
      const { records, context } = await this.read()
      const record = await change(records.get(name))
      if (record === undefined || record === records.get(name)) return record
      const changed = new Map([...records, [name, record]])
      if (await this.#write(changed, context, hasOwner(records.get(name)) ? ownership : {}))
        return record
    }
  }

  /** Like `update`, but changes nothing if the class has moved on from the rollout in `record`. */
  updateRollout(name: string, record: ClassRecord, change: (now: ClassRecord) => ClassRecord) {
    return this.update(name, (now) => (now && isSameRollout(record, now) ? change(now) : now))
  }

  /**
   * Resolves when no node's calls use an earlier revision than this node's.
   * @throws HalleyError STOPPING
   */
  spread(): Promise<void> {
    return this.#lease.spread()
  }

  /**
   * Adds the classes of an exported catalog. The catalog is not simply replaced, because that would
   * drop later classes, and give out version numbers twice.
   */
  async import(value: Value, change?: Change, ownership: Ownership = {}): Promise<WriteResult> {
    for (;;) {
      const { records, context } = await this.read()
      const needsProof = records.values().some(hasOwner)
      const written = await this.#write(
        merged(records, value, change),
        context,
        needsProof ? ownership : {}
      )
      if (written === undefined) continue
      if (records.size > 0) await this.spread()
      return written
    }
  }

  /** Writes the catalog. Undefined if another node has changed it since the read with `context`. */
  async #write(
    records: Records,
    context: string,
    ownership: Ownership
  ): Promise<WriteResult | undefined> {
    const value = Object.fromEntries(records) as unknown as Value
    const proof = proofOf(this.#parts, ownership)
    const write = this.#parts.clients.ordered.put(CATALOG_KEY, { value, context }, proof)
    const written = await unlessFails('CONFLICT', write)
    if (written !== undefined) await this.read()
    return written
  }

  async #read(): Promise<Snapshot> {
    const { clients } = this.#parts
    const renew = this.#lease.renewal()
    const { found, value = {}, revision = 0, context } = await clients.ordered.get(CATALOG_KEY)
    // A missing catalog counts as the revision 0, whatever revision the get reports.
    if (found ? revision !== this.#revision : this.#revision !== 0)
      this.#adopt(found ? revision : 0, value as object)
    this.#context = context
    renew()
    return { records: this.#records, context }
  }

  #adopt(revision: number, records: object): void {
    const { announce, cache } = this.#parts
    const before = this.#records
    this.#revision = revision
    this.#records = recordsOf(records)
    announce(revision)
    for (const listener of this.#listeners) listener()
    void this.#onChange(before).then(async () => {
      if (this.#revision === revision)
        await cache.write(
          CACHE_KEY,
          JSON.stringify({ revision, records: toJson(records as Value) })
        )
    })
  }
}

function hasOwner(record: ClassRecord | undefined): boolean {
  return unlessRemoved(record)?.owner !== undefined
}

/** @throws HalleyError CLASS_UNKNOWN unless the class takes calls */
export function usable(name: string, record: ClassRecord | undefined, all: Records): ClassRecord {
  if (takesCalls(record)) return record
  if (record !== undefined) throw new HalleyError('CLASS_UNKNOWN', `the class ${name} was removed`)
  const similar = [...all].find(
    ([other, { state }]) => state !== 'removed' && other.toLowerCase() === name.toLowerCase()
  )
  const hint = similar ? `, but there is ${similar[0]}` : ''
  throw new HalleyError('CLASS_UNKNOWN', `there is no class or workflow ${name}${hint}`)
}

/** A node's own copy of the catalog, from its disk. Without one, the revision is 0. */
function cachedCatalog(cached: (name: string) => string | undefined) {
  const { revision = 0, records } = JSON.parse(cached(CACHE_KEY) ?? '{}')
  return { revision: revision as number, records: recordsOf(records) }
}

/** @param own the record before the import */
export type Change = (
  name: string,
  record: ClassRecord,
  own: ClassRecord | undefined
) => ClassRecord

/** The records with the classes of an exported catalog. @throws HalleyError CONFLICT */
export function merged(
  own: Records,
  value: Value,
  change: Change = (_, record) => record
): Records {
  const records = new Map(own)
  for (const [name, other] of recordsOf(value as object)) {
    const record = imported(name, own.get(name), other)
    if (record !== undefined) records.set(name, change(name, record, own.get(name)))
  }
  return records
}

interface Snapshot {
  readonly records: Records
  readonly context: string
}

/**
 * The well-formed records in a catalog's value. Any admitted node can write the catalog, so a
 * malformed record must not crash the other nodes.
 */
export function recordsOf(value: object | null): Records {
  return new Map(
    Object.entries(value ?? {}).filter(
      ([name, record]) => isClassName(name) && isClassRecord(record)
    )
  )
}
