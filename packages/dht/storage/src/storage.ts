// Implements the storage interface (port.ts) on top of an engine (engine.ts). The engine only
// stores bytes; this file adds limits, checksums, group commit and chunked scans. The code is the
// same for LMDB and for the in-memory engine.
import { crc32 } from 'node:zlib'
import { packCopy } from './copy.ts'
import { type Engine, type Span, spanBeyond } from './engine.ts'
import { StorageError } from './errors.ts'
import { createGroupCommit } from './group-commit.ts'
import { borrowBytes, toText } from './keys.ts'
import { checkBatch, checkKey, SCAN_CHUNK_BYTES, SCAN_CHUNK_ENTRIES, SEAL_BYTES } from './limits.ts'
import type { Change, Entry, ScanOptions, Space, Storage } from './port.ts'

/**
 * @param actor the random id that the engine's database was created with
 * @param release frees the folder once the engine is closed
 */
export function createStorage(
  engine: Engine,
  actor: string,
  release?: () => void | Promise<void>
): Storage {
  const commits = createGroupCommit(engine)
  let closing: Promise<void> | undefined
  let compacting: Promise<void> | undefined

  function assertOpen(): void {
    if (closing !== undefined) throw new StorageError('CLOSED', 'the storage is closed')
  }

  function* scan(space: Space, options: ScanOptions = {}): Generator<Entry> {
    let span: Span = { after: options.after, before: options.before, reverse: options.reverse }
    let left = options.limit ?? Number.POSITIVE_INFINITY
    while (left > 0) {
      assertOpen()
      const max = Math.min(left, SCAN_CHUNK_ENTRIES)
      const chunk = engine.chunk(space, span, max, SCAN_CHUNK_BYTES)
      if (chunk.length === 0) return
      span = spanBeyond(span, chunk.at(-1)!.key)
      for (const { key, value: sealed } of chunk) {
        const value = unseal(key, sealed)
        if (value !== undefined) {
          left--
          yield { key, value }
        } else if (options.onCorrupt) options.onCorrupt({ space, key })
        else throw corruptValue(space, key)
      }
    }
  }

  async function close(): Promise<void> {
    // A failure is reported to the caller of `compact`.
    await compacting?.catch(() => {})
    await commits.idle()
    await engine.close()
    await release?.()
  }

  return {
    actor,
    read(space, key) {
      assertOpen()
      checkKey(key)
      const sealed = engine.get(space, key)
      if (sealed === undefined) return undefined
      const value = unseal(key, sealed)
      if (value === undefined) throw corruptValue(space, key)
      return value
    },
    write(changes) {
      try {
        assertOpen()
        const bytes = checkBatch(changes)
        return changes.length === 0
          ? Promise.resolve()
          : commits.write(changes.map(sealChange), bytes)
      } catch (error) {
        return Promise.reject(error)
      }
    },
    async recover() {
      assertOpen()
      await commits.recover()
    },
    async compact() {
      assertOpen()
      compacting ??= engine
        .compact?.(commits.exclusively, () => closing !== undefined)
        .finally(() => {
          compacting = undefined
        })
      await compacting
    },
    scan,
    room: () => (closing === undefined ? engine.room?.() : undefined),
    copy() {
      assertOpen()
      return packCopy(engine, actor)
    },
    count(space) {
      assertOpen()
      return engine.count(space)
    },
    close() {
      closing ??= close()
      return closing
    }
  }
}

// ── checksums ──
//
// Each value is "sealed", that is, prefixed with a checksum of four bytes: crc32(key ++ value), the
// lowest byte first. If a disk flips a bit, or a bug stores a value under the wrong key, a read
// fails with CORRUPT_VALUE instead of returning garbage. CRC-32 misses one accident in four
// billion. It does not protect against an attacker who can write to the disk: such an attacker
// controls the node anyway.

function sealChange(change: Change): Change {
  const { space, key, value, usesReserve, isNew } = change
  if (value === null && typeof key === 'string') return change
  return {
    space,
    key: toText(key),
    value: value && seal(borrowBytes(key), value),
    usesReserve,
    isNew
  }
}

/** A copy of the value with its checksum in front. */
function seal(key: Uint8Array, value: Uint8Array): Uint8Array {
  const sealed = Buffer.allocUnsafe(SEAL_BYTES + value.length)
  sealed.writeUInt32LE(crc32(value, crc32(key)))
  sealed.set(value, SEAL_BYTES)
  return sealed
}

/** The value without its checksum, in the same memory; undefined if the checksum is wrong. */
function unseal(key: Uint8Array, sealed: Uint8Array): Uint8Array | undefined {
  if (sealed.length < SEAL_BYTES) return undefined
  const expected = (sealed[0]! | (sealed[1]! << 8) | (sealed[2]! << 16) | (sealed[3]! << 24)) >>> 0
  const value = new Uint8Array(
    sealed.buffer,
    sealed.byteOffset + SEAL_BYTES,
    sealed.length - SEAL_BYTES
  )
  return crc32(value, crc32(key)) === expected ? value : undefined
}

function corruptValue(space: Space, key: Uint8Array): StorageError {
  const hex = Buffer.from(key).toString('hex')
  const shown = hex.length > 80 ? `${hex.slice(0, 80)}…` : hex
  const message = `the value of key ${shown} in '${space}' does not match its checksum`
  return new StorageError('CORRUPT_VALUE', message, { space, key: hex })
}
