// On disk and in messages, a record can omit the source code of its object and name it by its hash.
// This file removes and restores those sources. The cores only see complete records: the source is
// put back when a record is read from the disk (node/node/src/driver/disk/sources.ts) or
// arrives from a peer (dht/request-path/src/source-exchange.ts).
import { LruMap } from '@halley/basics'
import type { Code } from './code.ts'
import type { ObjectRecord } from './record.ts'

/**
 * Shorter code stays in its record, where it takes little more than a reference and its bookkeeping
 * would.
 */
export const SHARED_CODE_CHARACTERS = 512

/** The record without the sources that `isShared` selects. */
export function withoutSources(
  record: ObjectRecord,
  isShared: (code: Code) => boolean
): ObjectRecord {
  return mapCode(record, (code) =>
    isShared(code) ? { ...code, source: '', isOmitted: true } : code
  )
}

/** The record with those of its omitted sources that `find` has. */
export function withSources(
  record: ObjectRecord,
  find: (hash: string) => string | undefined
): ObjectRecord {
  return mapCode(record, (code) => {
    const source = code.isOmitted ? find(code.hash) : undefined
    if (source === undefined) return code
    const { isOmitted: _, ...rest } = code
    return { ...rest, source }
  })
}

/** The hashes of the omitted sources, each once. */
export function omittedSources({ siblings }: ObjectRecord): readonly string[] {
  const hashes: string[] = []
  for (const { code } of siblings)
    if (code?.isOmitted && !hashes.includes(code.hash)) hashes.push(code.hash)
  return hashes
}

/** Returns the same record if no code changes, because the encoder caches records by identity. */
function mapCode(record: ObjectRecord, change: (code: Code) => Code): ObjectRecord {
  let { siblings } = record
  for (const [at, sibling] of record.siblings.entries()) {
    const code = sibling.code && change(sibling.code)
    if (code !== undefined && code !== sibling.code)
      siblings = siblings.with(at, { ...sibling, code })
  }
  return siblings === record.siblings ? record : { ...record, siblings }
}

/** The capacity of a SourceCache: all sources of the largest record fit. */
const CACHED_CHARACTERS = 16 * 1024 * 1024
/** What an entry counts for besides its source, so that short sources are bounded too. */
const ENTRY_CHARACTERS = 256

/** An LRU cache of sources by their hashes, bounded by their total length. */
export class SourceCache {
  readonly #sources = new LruMap<string, string>(Number.POSITIVE_INFINITY)
  #characters = 0

  get(hash: string): string | undefined {
    return this.#sources.get(hash)
  }

  set(hash: string, source: string): void {
    if (this.#sources.get(hash) !== undefined) return
    this.#sources.set(hash, source)
    this.#characters += source.length + ENTRY_CHARACTERS
    while (this.#characters > CACHED_CHARACTERS) this.#removed(this.#sources.shift()?.[1])
  }

  delete(hash: string): void {
    this.#removed(this.#sources.take(hash))
  }

  #removed(source: string | undefined): void {
    if (source !== undefined) this.#characters -= source.length + ENTRY_CHARACTERS
  }
}
