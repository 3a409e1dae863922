// Fails each write and sync of a workload in turn, in each way, and checks what a kill then leaves.
// The disk that injects the faults is either mocked-disk.ts or preloaded-disk.ts.
import assert from 'node:assert/strict'
import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { mock } from 'node:test'
import { setTimeout as wait } from 'node:timers/promises'
import { StorageError } from '../../src/errors.ts'
import {
  LOG_BLOCK_BYTES,
  LOG_FIRST_COMMIT,
  LOG_FRAME_MAX_BYTES,
  LOG_SEGMENT_BYTES
} from '../../src/limits.ts'
import { openLmdbStorage, saveCopy } from '../../src/open.ts'
import type { Storage } from '../../src/port.ts'
import { asKilled, logOf, withLog } from '../logs.ts'
import { bytes, put, scanned, text, withFolder } from '../words.ts'

export interface Fault {
  readonly error: 'ENOSPC' | 'EIO' | 'EDQUOT'
  /** A write first takes half of its bytes without an error. */
  readonly isShort: boolean
  /** Whether the call takes effect before it reports the error. */
  readonly arrives: boolean
  /** What fails afterwards: nothing, that file (which then takes no bytes), or all files alike. */
  readonly lasts: 'once' | 'file' | 'disk'
}

export interface Disk {
  /** Opens the storage in a folder, on this disk. */
  open(folder: string): Promise<Storage>
  /** Lets the call with this number fail. The next call has the number 0. */
  fail(call: number, fault: Fault): void
  /** The name of the file that the fault has hit first, if it was reached. */
  hit(): string | undefined
  heal(): void
}

export function faultsThatLast(lasts: Fault['lasts']): Fault[] {
  return [false, true].flatMap((arrives): Fault[] => [
    { error: 'ENOSPC', isShort: false, arrives, lasts },
    { error: 'EIO', isShort: false, arrives, lasts },
    { error: 'EDQUOT', isShort: false, arrives, lasts },
    { error: 'ENOSPC', isShort: true, arrives, lasts }
  ])
}

function nameOf({ error, isShort, arrives, lasts }: Fault): string {
  const scope = { once: 'once', file: 'until the kill', disk: 'on the whole disk' }[lasts]
  return `${isShort ? 'a short write' : error} ${arrives ? 'after' : 'before'} the bytes arrive, ${scope}`
}

/** Each write adds a key of its own, and overwrites the key `last`. */
class Writer {
  readonly storage: Storage
  readonly acknowledged: number[] = []
  readonly refused: number[] = []

  constructor(storage: Storage) {
    this.storage = storage
  }

  /** The default length makes half of a frame an incomplete one. */
  async write(length = 3_000): Promise<void> {
    const number = this.acknowledged.length + this.refused.length
    const changes = [put(`${number}`, 'x'.repeat(length)), put('last', `${number}`, 'index')]
    const isWritten = await succeeds(this.storage.write(changes))
    this[isWritten ? 'acknowledged' : 'refused'].push(number)
  }
}

async function succeeds(attempt: Promise<void>): Promise<boolean> {
  try {
    await attempt
    return true
  } catch (error) {
    if (!(error instanceof StorageError)) throw error
    assert.match(error.code, /^(DISK_FULL|WRITE_FAILED|COMPACTION_REFUSED)$/)
    return false
  }
}

export interface Workload {
  /** Whether the folder has a log at the beginning. */
  readonly hasLog: boolean
  /** How many writes precede those that may fail. */
  readonly earlierWrites: number
  readonly steps: readonly ((writer: Writer, folder: string, disk: Disk) => Promise<unknown>)[]
  /** A file that the faults must reach. */
  readonly file: string
}

const write = (writer: Writer): Promise<void> => writer.write()

export const WORKLOADS = {
  'the first frame of a segment': {
    hasLog: true,
    earlierWrites: 0,
    steps: [write],
    file: 'halley.log'
  },
  // After so many fast writes, the next one blocks the event loop.
  'a later frame': { hasLog: true, earlierWrites: 6, steps: [write], file: 'halley.log' },
  'a checkpoint, and a commit that is too large for the log': {
    hasLog: true,
    earlierWrites: 1,
    steps: [(writer) => writer.write(LOG_FRAME_MAX_BYTES)],
    file: 'halley.mdb'
  },
  'the beginning of a log': {
    hasLog: false,
    earlierWrites: LOG_FIRST_COMMIT - 1,
    steps: [write, (_, folder, disk) => draftIsComplete(folder, disk), write],
    file: 'halley.log'
  },
  'a compaction, which ends the log': {
    hasLog: true,
    earlierWrites: 1,
    steps: [(writer) => succeeds(writer.storage.compact())],
    file: 'halley.mdb.new'
  }
} satisfies Record<string, Workload>

/** The file of a new log is created in the background, and closed when it is complete. */
async function draftIsComplete(folder: string, disk: Disk): Promise<void> {
  const draft = `${logOf(folder)}.new`
  const inodeOf = (path: string) => {
    const stats = statSync(path, { throwIfNoEntry: false })
    return stats && `${stats.dev} ${stats.ino}`
  }
  const isOpen = () =>
    readdirSync('/proc/self/fd').some((fd) => inodeOf(`/proc/self/fd/${fd}`) === inodeOf(draft))
  while (disk.hit() === undefined && (!existsSync(draft) || isOpen())) await wait(1)
  await wait(1)
}

/** Runs the workload once for each of its calls and each fault. */
export function sweep(disk: Disk, workload: Workload, faults: readonly Fault[]): Promise<void> {
  return withFolder(async (parent) => {
    const create = await templateOf(parent, workload)
    // The clock stands still, so that a busy machine changes nothing.
    const clock = mock.method(performance, 'now', () => 0)
    const hit = new Set<string>()
    try {
      for (let call = 0; ; call++)
        for (const fault of faults) {
          const file = await trial(disk, workload, fault, call, create)
          if (file === undefined)
            return assert.ok(hit.has(workload.file), `only ${[...hit]} were hit`)
          hit.add(file)
        }
    } finally {
      clock.mock.restore()
    }
  })
}

/** Returns a function that creates the folder in which a trial begins. Writing a log takes long. */
async function templateOf(parent: string, { hasLog }: Workload): Promise<(folder: string) => void> {
  const original = join(parent, 'original')
  const storage = await openLmdbStorage({ folder: original })
  if (!hasLog) {
    await storage.close()
    return (folder) => cpSync(join(original, 'halley.mdb'), join(folder, 'halley.mdb'))
  }
  await withLog(storage, original)
  const killed = asKilled(original, 'template')
  await storage.close()
  const head = readFileSync(logOf(killed)).subarray(0, LOG_BLOCK_BYTES)
  return (folder) => {
    cpSync(join(killed, 'halley.mdb'), join(folder, 'halley.mdb'))
    writeFileSync(logOf(folder), head)
    truncateSync(logOf(folder), LOG_BLOCK_BYTES + 2 * LOG_SEGMENT_BYTES)
  }
}

/**
 * Returns the name of the file that the fault has hit, or undefined if the workload has fewer
 * calls.
 */
function trial(
  disk: Disk,
  workload: Workload,
  fault: Fault,
  call: number,
  create: (folder: string) => void
): Promise<string | undefined> {
  return withFolder(async (parent) => {
    const folder = join(parent, 'node')
    create(folder)
    const writer = new Writer(await disk.open(folder))
    const kills: { folder: string; acknowledged: number[] }[] = []
    const kill = (): void => {
      kills.push({ folder: asKilled(folder, 'killed'), acknowledged: [...writer.acknowledged] })
    }
    let file: string | undefined
    try {
      for (let count = 0; count < workload.earlierWrites; count++) await writer.write()
      disk.fail(call, fault)
      for (const step of workload.steps) {
        await step(writer, folder, disk)
        if (disk.hit() !== undefined) break
      }
      file = disk.hit()
      if (file === undefined) return undefined
      kill()
      // As a node does: it keeps writing, and tries to recover.
      await writer.write()
      await writer.storage.recover().catch((error: StorageError) => {
        assert.equal(error.code, 'WRITE_FAILED')
        // The error that follows a short write may be still to come.
        if (fault.lasts === 'once' && !fault.isShort)
          assert.match(error.message, /restart the node/)
      })
      await writer.write()
      kill()
    } finally {
      disk.heal()
      await writer.storage.close()
    }
    // A failed commit of LMDB may stay if it has arrived. A frame of the log never does.
    const hitsDatabase = file === 'halley.mdb' || (fault.lasts === 'disk' && file !== 'halley.log')
    const mayStay = fault.arrives && hitsDatabase ? writer.refused[0] : undefined
    for (const [index, { folder, acknowledged }] of kills.entries()) {
      const when: string = `${nameOf(fault)}, at call ${call} (${file}), kill ${index}`
      const { present, last } = await contentOf(folder)
      const certain = present.filter((number) => number !== mayStay)
      assert.deepEqual(certain, acknowledged, `${when}: the writes are not the acknowledged ones`)
      assert.equal(last, present.at(-1), `${when}: an older write has replaced a newer one`)
    }
    if (fault.lasts === 'once' && file.startsWith('halley.log'))
      assert.ok(writer.acknowledged.at(-1)! > (writer.refused.at(-1) ?? -1), 'writing continues')
    return file
  })
}

async function contentOf(folder: string): Promise<{ present: number[]; last: number | undefined }> {
  const storage = await openLmdbStorage({ folder })
  try {
    const present = [...storage.scan('record')]
      .map(({ key }) => Number(text(key)))
      .sort((a, b) => a - b)
    const last = text(storage.read('index', bytes('last')))
    return { present, last: last === undefined ? undefined : Number(last) }
  } finally {
    await storage.close()
  }
}

/** Saves a backup for each of its calls and each fault. It is whole, or leaves no database. */
export function sweepBackup(disk: Disk, faults: readonly Fault[]): Promise<void> {
  return withFolder(async (parent) => {
    const source = await openLmdbStorage({ folder: join(parent, 'source') })
    await source.write([put('a', '1'), put('b', '2', 'index')])
    const copy = [...source.copy()]
    await source.close()
    const save = (folder: string) => saveCopy(folder, ReadableStream.from(copy))
    for (let call = 0; ; call++)
      for (const fault of faults) {
        const folder = join(parent, `${call} ${nameOf(fault)}`)
        disk.fail(call, fault)
        const [{ status }] = await Promise.allSettled([save(folder)])
        const file = disk.hit()
        disk.heal()
        if (file === undefined) return assert.ok(call > 0 && status === 'fulfilled')
        if (status === 'rejected' && !existsSync(join(folder, 'halley.mdb'))) await save(folder)
        const saved = await openLmdbStorage({ folder })
        const found = [saved.actor, scanned(saved, 'record'), scanned(saved, 'index')]
        await saved.close()
        assert.deepEqual(
          found,
          [source.actor, 'a', 'b'],
          `${nameOf(fault)}, at call ${call} (${file})`
        )
      }
  })
}
