// Deduplicates code on disk. Many always-writable objects have the same source code, so this node's
// copies name it by its hash, and each source is stored once and freed when no copy uses it. The
// entries are in the database's `meta` table:
//
//   code HASH             the source
//   code-use HASH KEY     the copy of this key names the source
//   code-check HASH       a use has ended, and the source may have no other
//
// These entries change in the same batch as the copy, so no crash leaves a copy without its source.
// There is an entry for each use instead of a counter, because a full disk may refuse one batch and
// accept the next. A replica stores only one change of a key at a time.

import { CountMap } from '@halley/basics'
import {
  type Code,
  type Key,
  keyBytes,
  keyFromBytes,
  ModelError,
  type ObjectRecord,
  omittedSources,
  SHARED_CODE_CHARACTERS,
  SourceCache,
  withoutSources,
  withSources
} from '@halley/model'
import { type Change, SHARED_CODE_MARK, type Storage, StorageError } from '@halley/storage'
import type { StoredSources } from '../../cores/index.ts'
import { writeMarked } from './fields-mark.ts'
import { ifReadable, noteChange } from './notes.ts'
import { perStorage } from './per-storage.ts'

const [SOURCE, USE, CHECK] = ['code ', 'code-use ', 'code-check ']
const NOTHING = new Uint8Array(0)

class DiskSources implements StoredSources {
  readonly #storage: Storage
  /** Only sources that are durable. */
  readonly #cache = new SourceCache()
  /** For each source, how many batches in flight add a use of it. */
  readonly #adding = new CountMap<string>()
  /** Sources that a batch in flight removes. */
  readonly #removing = new Set<string>()
  /**
   * Whether the database has SHARED_CODE_MARK, which is written with the first source that is
   * stored by its hash.
   */
  #hasSharedCode: boolean

  constructor(storage: Storage) {
    this.#storage = storage
    this.#hasSharedCode = this.#hasEntry(keyFromBytes(SHARED_CODE_MARK))
  }

  has({ source, hash }: Code): boolean {
    return (
      this.#hasSharedCode &&
      source.length >= SHARED_CODE_CHARACTERS &&
      this.read(hash) !== undefined
    )
  }

  /** Undefined also if the source cannot be read: a peer then sends it. */
  read(hash: string): string | undefined {
    return this.#cache.get(hash) ?? this.#loadIfReadable(hash)
  }

  /**
   * The stored record with its sources.
   * @param fresh reads the disk even if a source is in the cache
   * @throws StorageError; ModelError if a source is missing
   */
  resolve(stored: ObjectRecord, fresh = false): ObjectRecord {
    return withSources(stored, (hash) => {
      const source = (fresh ? undefined : this.#cache.get(hash)) ?? this.#load(hash)
      if (source === undefined)
        throw new ModelError('RECORD_INVALID', `the code ${hash} is missing`)
      return source
    })
  }

  /**
   * Writes a batch that replaces the copy of a key, together with the changes of its sources.
   * @param record the new copy; empty if the batch removes it
   * @param used the hashes that the stored copy names
   * @param batch makes the other changes, given the record as it is to be stored
   */
  write(
    key: Key,
    record: ObjectRecord,
    used: () => readonly string[],
    batch: (stored: ObjectRecord) => readonly Change[]
  ): Promise<void> {
    const stored = withoutSources(record, ({ source }) => source.length >= SHARED_CODE_CHARACTERS)
    const [before, after] = [this.#hasSharedCode ? used() : [], omittedSources(stored)]
    // A copy whose source is damaged counts as a new use, so that its repair stores the source
    // again.
    const added = after.filter((hash) => !before.includes(hash) || this.read(hash) === undefined)
    const ended = before.filter((hash) => !after.includes(hash))
    if (added.length + ended.length === 0) return writeMarked(this.#storage, batch(stored))

    const changes = [...batch(stored)]
    if (!this.#hasSharedCode) changes.push({ space: 'meta', key: SHARED_CODE_MARK, value: NOTHING })
    for (const hash of added) {
      this.#adding.add(hash, 1)
      changes.push(noteChange(USE + hash + key, NOTHING))
      if (this.#removing.has(hash) || this.#loadIfReadable(hash) === undefined)
        changes.push(noteChange(SOURCE + hash, sourceIn(record, hash)))
    }
    for (const hash of ended)
      changes.push(noteChange(USE + hash + key, null), noteChange(CHECK + hash, NOTHING))
    return writeMarked(this.#storage, changes)
      .then(() => {
        this.#hasSharedCode = true
      })
      .finally(() => {
        for (const hash of added) this.#adding.add(hash, -1)
        for (const hash of [...added, ...ended]) void this.#freeIfUnused(hash)
      })
  }

  /** Frees the sources whose last use ended just before a crash. */
  async checkAll(): Promise<void> {
    if (!this.#hasSharedCode) return
    for (const name of this.#names(CHECK)) await this.#freeIfUnused(name.slice(CHECK.length))
  }

  /**
   * Frees the source if it has no use. A batch in flight that adds one calls this again when it
   * ends.
   */
  async #freeIfUnused(hash: string): Promise<void> {
    if (this.#adding.of(hash) > 0 || this.#removing.has(hash)) return
    try {
      const done = noteChange(CHECK + hash, null)
      if (this.#names(USE + hash, 1).length > 0)
        return await this.#storage.write(this.#hasEntry(CHECK + hash) ? [done] : [])
      this.#removing.add(hash)
      await this.#storage
        .write([done, noteChange(SOURCE + hash, null)])
        .finally(() => this.#removing.delete(hash))
      this.#cache.delete(hash)
    } catch (error) {
      // The disk's health reports a refused write, and the next start checks again.
      if (!(error instanceof StorageError)) throw error
    }
  }

  /** @throws StorageError */
  #load(hash: string): string | undefined {
    const cached = this.#cache.get(hash)
    this.#cache.delete(hash)
    const bytes = this.#storage.read('meta', keyBytes(SOURCE + hash))
    if (bytes === undefined) return undefined
    // The cached string is reused, so that all copies share one.
    const source = cached ?? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
    this.#cache.set(hash, source)
    return source
  }

  #loadIfReadable(hash: string): string | undefined {
    return ifReadable(() => this.#load(hash))
  }

  #hasEntry(name: string): boolean {
    try {
      return this.#storage.read('meta', keyBytes(name)) !== undefined
    } catch (error) {
      if (error instanceof StorageError && error.code === 'CORRUPT_VALUE') return true
      throw error
    }
  }

  /** The names with a prefix, damaged entries included. No name has the byte 255. */
  #names(prefix: string, limit = Number.POSITIVE_INFINITY): string[] {
    const names: string[] = []
    const add = ({ key }: { readonly key: Uint8Array }): void => void names.push(keyFromBytes(key))
    const after = keyBytes(prefix)
    const span = { after, before: Buffer.from([...after, 255]), limit, onCorrupt: add }
    for (const found of this.#storage.scan('meta', span)) add(found)
    return names
  }
}

function sourceIn({ siblings }: ObjectRecord, hash: string): string {
  return siblings.find(({ code }) => code?.hash === hash)?.code?.source as string
}

export const diskSources = perStorage((storage) => new DiskSources(storage))
