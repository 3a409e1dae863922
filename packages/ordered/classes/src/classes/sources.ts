// Stores and fetches the source code of classes. An instance holds only a stub with the hash of its
// class's source, which is resolved here before a handler runs. Each source is an ordered value in
// the cluster, and each node caches those that it has needed, in memory and on disk.
//
//   source/HASH     the source; or, if it does not fit into one value, the number of its pieces
//   source/HASH/0   the first piece, as bytes
//   fields/HASH     the names of the class's fields, which are kept when the source is deleted
//
// Before an upgrade, the node learns the fields of both versions from a trial: a run of each
// constructor that has no effects.
import { withCurrentUpgrade } from '@halley/aso/construction'
import { interned, LruMap } from '@halley/basics'
import { mentionsUnique } from '@halley/class-model'
import { HalleyError, unlessFails, unlessUnmet } from '@halley/local-client'
import {
  CLASS_BYTES,
  type ClassVersion,
  CodedError,
  DEPLOYED_CLASS_BYTES,
  type Failure,
  NO_USAGE,
  parseStub,
  RESERVED_PREFIX,
  sha256,
  type Value
} from '@halley/model'
import type { ClassFields, Failed, Invocation } from '@halley/objects'
import type { Catalog } from './catalog.ts'
import type { ClassParts } from './parts.ts'

/** The services of a node, with the sources of its classes. */
export type SourceParts = ClassParts & { readonly sources: Sources }

/** How many sources are cached in memory. */
const CACHED_SOURCES = 32

export class Sources {
  readonly #parts: ClassParts
  readonly #catalog: Catalog
  readonly #inMemory = new LruMap<string, string>(CACHED_SOURCES)
  /** The code that runs upgrades, by the hash of its source. */
  readonly #upgrading = new LruMap<string, string>(CACHED_SOURCES)
  readonly #fetching = new Map<string, Promise<string>>()

  constructor(parts: ClassParts, catalog: Catalog) {
    this.#parts = parts
    this.#catalog = catalog
  }

  /**
   * The invocation with the source of its class in place of an instance's stub. Any other
   * invocation is returned as it is.
   */
  resolve(invocation: Invocation): Invocation | Promise<Invocation | Failed> {
    const stub = parseStub(invocation.source)
    if (stub === undefined) return invocation
    const { hash } = stub
    const { key, event, isTrial } = invocation
    const get = () => (this.#catalog.isBehind(key, stub) ? this.#getAhead(hash) : this.get(hash))
    // On an open network a request can name any version. So before an instance gets this code, the
    // catalog checks that the class's creator has deployed it. `permits` returns true if it knows
    // that already, and a promise if it has to read the catalog first.
    const givesCode = event === 'put' || (event === 'upgrade' && !isTrial)
    const permitted = !givesCode || this.#catalog.permits(key, stub)
    const found = permitted === true ? get() : permitted.then((is) => (is ? get() : unlisted(stub)))
    if (typeof found === 'string') return this.#withSource(invocation, hash, found)
    return found
      .then(
        (source) => this.#withSource(invocation, hash, source),
        (error) => this.#standIn(invocation, hash, error)
      )
      .catch(unavailable)
  }

  #withSource(invocation: Invocation, hash: string, code: string): Invocation {
    const source = invocation.event === 'upgrade' ? this.#forUpgrade(hash, code) : code
    return { ...invocation, source, hash }
  }

  /**
   * Gets code that is newer than this node's catalog. If the code has a unique index, the catalog
   * is read before it runs, because a leader enforces only the indexes that it knows.
   */
  #getAhead(hash: string): string | Promise<string> {
    const caughtUp = (source: string) =>
      mentionsUnique(source) ? this.#catalog.read().then(() => source) : source
    const found = this.get(hash)
    return typeof found === 'string' ? caughtUp(found) : found.then(caughtUp)
  }

  /**
   * The code that runs an upgrade: the stored bundle with this release's upgrade logic in place of
   * its own, unless that would exceed CLASS_BYTES.
   */
  #forUpgrade(hash: string, source: string): string {
    return this.#upgrading.getOrInsertComputed(hash, () => {
      const current = withCurrentUpgrade(source)
      return Buffer.byteLength(current) > CLASS_BYTES ? source : current
    })
  }

  /** The source if it is in memory, as those of current versions are. */
  peek(hash: string): string | undefined {
    return this.#inMemory.get(hash)
  }

  /** @throws HalleyError, in the promise */
  get(hash: string): string | Promise<string> {
    const known = this.#inMemory.get(hash) ?? this.#fetching.get(hash)
    if (known !== undefined) return known
    const cached = this.#parts.cache.read(hash)
    if (cached !== undefined) {
      this.#inMemory.set(hash, interned(cached))
      return cached
    }
    const fetching = this.#fetch(hash).finally(() => this.#fetching.delete(hash))
    this.#fetching.set(hash, fetching)
    return fetching
  }

  /** Undefined if the cluster no longer has the source. */
  getIfKept(hash: string): Promise<string | undefined> {
    return unlessFails('CLASS_UNKNOWN', this.get(hash))
  }

  /**
   * Stores a source, and then calls `publish`, which puts it into the catalog. If the source was
   * there already, a sweep may be about to delete it. So it is written again after `publish`, which
   * makes that deletion fail, or undoes it.
   */
  async store<T>(source: string, publish: () => Promise<T>): Promise<T> {
    const { ordered } = this.#parts.clients
    const existing: [string, Value][] = []
    for (const [key, value] of valuesOf(sha256(source), source))
      if ((await unlessUnmet(ordered.put(key, { value, ifAbsent: true }))) === undefined)
        existing.push([key, value])
    const published = await publish()
    for (const [key, value] of existing) await ordered.put(key, { value })
    return published
  }

  /** Stores this node's copy of a source again if the cluster has lost it, as a recovery may. */
  async putBack(hash: string): Promise<void> {
    const { cache, clients } = this.#parts
    const source = this.#inMemory.get(hash) ?? cache.read(hash)
    for (const [key, value] of source === undefined ? [] : valuesOf(hash, source))
      if ((await clients.ordered.inspect(key)).versions.length === 0)
        await clients.ordered.put(key, { value })
  }

  /**
   * Keeps the names of a version's fields, before its source is deleted. An instance of that
   * version may still arrive.
   */
  async keepFields(hash: string, fields: ClassFields): Promise<void> {
    await this.#parts.clients.ordered.put(fieldsKeyOf(hash), { value: JSON.stringify(fields) })
  }

  /**
   * An invocation that stands in for a deleted source in the trial that asks for its fields. It
   * replies with the fields that `keepFields` has stored.
   * @throws HalleyError `gone` if they were not kept
   */
  async #standIn(invocation: Invocation, hash: string, gone: HalleyError): Promise<Invocation> {
    if (gone.code !== 'CLASS_UNKNOWN' || invocation.isTrial !== true) throw gone
    const { value } = await this.#parts.clients.ordered.get(fieldsKeyOf(hash))
    if (typeof value !== 'string') throw gone
    const source = `export default { onUpgrade() { comet.answer(JSON.parse(${JSON.stringify(value)})) } }`
    return { ...invocation, source, hash: sha256(source) }
  }

  /** Deletes a source from the cluster, unless a deploy has brought it back. */
  async delete(hash: string, isNeeded: (hash: string) => Promise<boolean>): Promise<void> {
    const { ordered } = this.#parts.clients
    const { value } = await ordered.get(sourceKeyOf(hash))
    // The number of pieces goes last, so that a deletion which is interrupted can be repeated.
    for (const key of [...pieceKeysOf(hash, value), sourceKeyOf(hash)]) {
      const { context } = await ordered.inspect(key)
      if (!(await isNeeded(hash))) await unlessUnmet(ordered.delete(key, { ifMatch: context }))
    }
  }

  /** Deletes this node's copy. */
  forget(hash: string): Promise<void> {
    this.#inMemory.delete(hash)
    return this.#parts.cache.write(hash, null)
  }

  async #fetch(hash: string): Promise<string> {
    const { clients, cache } = this.#parts
    const { value: first } = await clients.ordered.get(sourceKeyOf(hash))
    const pieces = await Promise.all(
      pieceKeysOf(hash, first).map((key) => clients.ordered.get(key))
    )
    const bytes = pieces.map(({ value }) => value).filter((value) => value instanceof Uint8Array)
    const value = typeof first === 'string' ? first : Buffer.concat(bytes).toString()
    if (sha256(value) !== hash)
      throw new HalleyError(
        'CLASS_UNKNOWN',
        `the cluster has no source with the hash ${hash}; deploy the class again`
      )
    this.#inMemory.set(hash, interned(value))
    await cache.write(hash, value)
    return value
  }
}

function unlisted({ version, hash }: ClassVersion): never {
  throw new HalleyError(
    'NOT_OWNER',
    `its creator has deployed no version ${version} with the hash ${hash}`
  )
}

export function sourceKeyOf(hash: string): string {
  return `${RESERVED_PREFIX}source/${hash}`
}

/** The keys and values that hold a source, with the pieces first. */
function valuesOf(hash: string, source: string): [string, Value][] {
  const bytes = Buffer.from(source)
  if (bytes.length <= CLASS_BYTES) return [[sourceKeyOf(hash), source]]
  const count = Math.ceil(bytes.length / CLASS_BYTES)
  const pieces = pieceKeysOf(hash, count).map((key, index): [string, Value] => [
    key,
    new Uint8Array(bytes.subarray(index * CLASS_BYTES, (index + 1) * CLASS_BYTES))
  ])
  return [...pieces, [sourceKeyOf(hash), count]]
}

/** @param first the value under the source's own key, which an import may have set to anything */
function pieceKeysOf(hash: string, first: Value | undefined): string[] {
  const length = typeof first === 'number' ? Math.min(first, DEPLOYED_CLASS_BYTES / CLASS_BYTES) : 0
  return Array.from({ length }, (_, index) => `${sourceKeyOf(hash)}/${index}`)
}

function fieldsKeyOf(hash: string): string {
  return `${RESERVED_PREFIX}fields/${hash}`
}

function unavailable(error: unknown): Failed {
  if (!(error instanceof CodedError)) throw error
  const failure: Failure = {
    code: 'CLASS_UNAVAILABLE',
    message: `the node of this instance cannot get the code of its class: ${error.message}`,
    ...(error.code === 'CLASS_UNKNOWN' ? { details: { source: 'gone' } } : {})
  }
  return { ok: false, failure, usage: NO_USAGE }
}
