// Detects when the disk refuses writes, and when it accepts them again. Every write of the node
// passes through here. A disk that hangs or is slow is detected by ../driver/disk/disk-watchdog.ts
// instead.
//
//   accepts writes ──a write is refused──► refuses ──PROBE_MS──► a large probe
//         ▲                                   ▲                     │      │
//         │                                   └──── is refused ─────┘      │
//         └──────────────────────────────────────── is written ────────────┘
//
// Only a successful probe ends a refusal. A small write may find room on a full disk, and if other
// nodes coordinate meanwhile, there may be no other writes at all.
import { existsSync, statfsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Millis } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import type { Timings } from '@halley/local-client'
import { type Storage, StorageError } from '@halley/storage'
import { setAsideFolders, setAsideWarning } from '../old-data/set-aside.ts'
import type { DiskView } from './views.ts'

export interface DiskRefusal {
  /** One of CODES. */
  readonly code: string
  readonly message: string
}

/** Failures of the disk. All other codes concern a single write, or a node that is stopping. */
const CODES: ReadonlySet<string> = new Set(['DISK_FULL', 'WRITE_FAILED', 'QUEUE_FULL'])

const PROBE_MS = 5_000
const PROBE = { space: 'meta', key: new TextEncoder().encode('tried') } as const
/** The size of the probe: the default limit of an object's state. */
const PROBE_BYTES = 100 * 1024

const FILES = ['halley.mdb', 'halley.log']

/**
 * Reports a full disk when only the reserve is left. Ordered objects stop growing then, although
 * the storage has refused nothing yet.
 */
function fullness(storage: Storage): DiskRefusal | undefined {
  const room = storage.room?.()
  if (room === undefined || room.freeBytes >= room.reserveBytes) return undefined
  return { code: 'DISK_FULL', message: 'the disk is full, except for a reserve for deletions' }
}

export class DiskHealth {
  readonly folder: string | undefined
  readonly #timings: Timings
  readonly #setAside: readonly string[]
  /** Why the disk refuses writes. Undefined if it accepts them. */
  refusal: DiskRefusal | undefined
  #storage: Storage | undefined
  #probeAt: Millis = 0
  /** How often copies of objects were written or removed. */
  copiesWritten = 0
  /** Called after each write, when it is durable, unless the storage has been closed meanwhile. */
  onWritten: (() => void) | undefined

  /** @param folder the database's folder. Undefined if it is in memory */
  constructor(folder: string | undefined, timings: Timings) {
    this.folder = folder
    this.#timings = timings
    this.#setAside = folder === undefined ? [] : setAsideFolders(folder)
  }

  /**
   * A sentence for each folder that an old release has set aside (../old-data/set-aside.ts), until
   * the operator removes it.
   */
  get warnings(): string[] {
    return this.#setAside.filter(existsSync).map(setAsideWarning)
  }

  /** The size of the database, and the free space on its disk. Undefined if it is in memory. */
  get space(): DiskView | undefined {
    const folder = this.folder
    if (folder === undefined) return undefined
    const { bavail, bsize } = statfsSync(folder)
    const sizes = FILES.map(
      (name) => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0
    )
    return { databaseBytes: sizes.reduce((sum, size) => sum + size, 0), freeBytes: bavail * bsize }
  }

  /** Wraps the storage, so that its writes are monitored. */
  watched(storage: Storage): Storage {
    this.#storage = storage
    const write: Storage['write'] = (changes) => {
      if (changes.some(({ space }) => space === 'record')) this.copiesWritten++
      const since = steadyMs()
      const writing = storage.write(changes)
      writing.then(
        () => {
          this.#timings.add('disk', 'commit', steadyMs() - since)
          this.onWritten?.()
        },
        // The caller gets the failure as well.
        (error: unknown) => this.#failed(error)
      )
      return writing
    }
    const close = (): Promise<void> => {
      this.onWritten = undefined
      return storage.close()
    }
    return { ...storage, write, close }
  }

  /**
   * Probes the disk if it refuses writes, or if the database has failed to grow (`room`). To be
   * called every second or so.
   */
  async tryAgain(now: Millis): Promise<void> {
    if (this.#storage === undefined || now < this.#probeAt) return
    if (this.refusal === undefined && this.#storage.room?.() === undefined) return
    this.#probeAt = now + PROBE_MS
    try {
      await this.#storage.recover()
      await this.#storage.write([{ ...PROBE, value: new Uint8Array(PROBE_BYTES) }])
      this.refusal = fullness(this.#storage)
      await this.#storage.write([{ ...PROBE, value: null }])
    } catch (error) {
      this.#failed(error)
    }
  }

  #failed(error: unknown): void {
    if (error instanceof StorageError && CODES.has(error.code)) this.refusal = error
  }
}
