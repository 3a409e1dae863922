// A storage in memory, for tests. It has the same limits, checksums and group commit as the storage
// on a disk, and a test can make it fail:
//
//   const disk = createMemoryDisk()
//   const storage = createMemoryStorage({ disk })
//   storage.faults.failCommit(2)                 // the second commit from now fails: a full disk
//   storage.faults.holdSyncs()                   // commits wait, neither durable nor acknowledged
//   storage.crash()                              // a power cut: what was not acknowledged is lost
//   const again = createMemoryStorage({ disk })  // the same node after a restart
import { SortedMap } from '@halley/basics'
import { sha256 } from '@halley/model'
import { type Engine, type Span, spanAsText } from './engine.ts'
import { StorageError } from './errors.ts'
import { toText } from './keys.ts'
import { bySpace, type Entry, type Space, type Storage } from './port.ts'
import { createStorage } from './storage.ts'

/** What survives a crash. */
export interface MemoryDisk {
  readonly spaces: Record<Space, SortedMap<Uint8Array>>
  actor: string | undefined
}

export interface MemoryOptions {
  /** The disk of an earlier storage, to continue after a crash. Default: an empty one. */
  readonly disk?: MemoryDisk
  /** The actor of a new disk, 16 hex digits. Default: made from a counter. */
  readonly actor?: string
}

export interface MemoryFaults {
  /** Makes the `n`-th commit from now (1 is the next one) fail with `code`. Default: DISK_FULL. */
  failCommit(n: number, code?: 'DISK_FULL' | 'WRITE_FAILED'): void
  /** From now on commits wait. They are not durable, and neither acknowledged nor readable. */
  holdSyncs(): void
  /** Ends `holdSyncs`: the commits that waited become durable. */
  releaseSyncs(): void
  /** Flips one bit of the stored bytes of a key. Returns whether there was such a key. */
  flipBit(space: Space, key: Uint8Array): boolean
  /** How many commits were tried. */
  readonly commits: number
}

export interface MemoryStorage extends Storage {
  readonly faults: MemoryFaults
  /**
   * A power cut. Writes that were not acknowledged are lost, and their promises never settle. Every
   * later call fails with CLOSED.
   */
  crash(): MemoryDisk
}

export function createMemoryDisk(): MemoryDisk {
  return { spaces: bySpace(() => new SortedMap()), actor: undefined }
}

let actors = 0

export function createMemoryStorage(options: MemoryOptions = {}): MemoryStorage {
  const disk = options.disk ?? createMemoryDisk()
  disk.actor ??= options.actor ?? sha256(`memory ${++actors}`).slice(0, 16)

  const failures = new Map<number, 'DISK_FULL' | 'WRITE_FAILED'>()
  let commits = 0
  let held: PromiseWithResolvers<void> | undefined
  let crashed = false

  const engine: Engine = {
    get: (space, key) => {
      const value = disk.spaces[space].get(toText(key))
      return value && new Uint8Array(value)
    },
    async commit(changes) {
      const code = failures.get(++commits)
      failures.delete(commits)
      if (code !== undefined)
        throw new StorageError(code, `commit ${commits} was told to fail with ${code}`)
      if (held !== undefined) await held.promise
      if (crashed) return new Promise(() => {})
      for (const { space, key, value } of changes) {
        if (value === null) disk.spaces[space].delete(toText(key))
        else disk.spaces[space].set(toText(key), new Uint8Array(value))
      }
    },
    chunk: (space, span, entries, bytes) => readChunk(disk.spaces[space], span, entries, bytes),
    snapshot() {
      const spaces = bySpace((space) => disk.spaces[space].copy())
      return {
        chunk: (space, span, entries, bytes) => readChunk(spaces[space], span, entries, bytes),
        close() {}
      }
    },
    count: (space) => disk.spaces[space].size,
    async recover() {},
    async close() {}
  }
  const storage = createStorage(engine, disk.actor)

  return {
    ...storage,
    // After a crash, `storage.close` would wait forever for the lost commit.
    close: async () => (crashed ? undefined : storage.close()),
    faults: {
      failCommit(n, code = 'DISK_FULL') {
        failures.set(commits + n, code)
      },
      holdSyncs() {
        held ??= Promise.withResolvers()
      },
      releaseSyncs() {
        held?.resolve()
        held = undefined
      },
      flipBit(space, key) {
        const value = disk.spaces[space].get(toText(key))
        if (value === undefined) return false
        value[value.length - 1]! ^= 1
        return true
      },
      get commits() {
        return commits
      }
    },
    crash() {
      crashed = true
      void storage.close()
      return disk
    }
  }
}

function readChunk(
  values: SortedMap<Uint8Array>,
  span: Span,
  entries: number,
  bytes: number
): Entry[] {
  const found: Entry[] = []
  let left = bytes
  for (const text of values.keys(spanAsText(span), entries)) {
    if (left <= 0) break
    const value = new Uint8Array(values.get(text)!)
    found.push({ key: new Uint8Array(Buffer.from(text, 'latin1')), value })
    left -= text.length + value.length
  }
  return found
}
