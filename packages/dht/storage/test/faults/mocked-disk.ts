// A disk that fails within this process: Node's calls are replaced, and so are whole commits of
// LMDB, whose own calls only preloaded-disk.ts can reach.
import fs from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { constants } from 'node:os'
import { basename, join } from 'node:path'
import { StorageError } from '../../src/errors.ts'
import { LOG_BLOCK_BYTES, PAGE_BYTES } from '../../src/limits.ts'
import { type LmdbEngine, openLmdbEngine } from '../../src/lmdb/engine.ts'
import { createLoggedEngine } from '../../src/log/logged-engine.ts'
import { createStorage } from '../../src/storage.ts'
import { logOf } from '../logs.ts'
import { ACTOR } from '../on-disk.ts'
import type { Disk, Fault } from './trials.ts'

/** What happens to a call. */
type Fate = 'works' | 'short' | 'fails before' | 'fails after'

export async function mockedDisk(): Promise<Disk & Disposable> {
  let plan: { calls: number; readonly fault: Fault; hit?: string; isDue?: boolean } | undefined

  function fateOf(file: string, isWrite: boolean): Fate {
    if (plan === undefined) return 'works'
    const { isShort, arrives, lasts } = plan.fault
    const failure = arrives ? 'fails after' : 'fails before'
    if (plan.hit === undefined) {
      if (plan.calls-- > 0) return 'works'
      plan.hit = file
      plan.isDue = isShort && isWrite
      return plan.isDue ? 'short' : failure
    }
    if (plan.isDue && file === plan.hit) {
      plan.isDue = false
      return failure
    }
    // LMDB gives up at its first error, before it writes the page that makes a commit count.
    if (lasts === 'disk') return file === 'halley.mdb' ? 'fails before' : failure
    return lasts === 'file' && file === plan.hit ? 'fails before' : 'works'
  }

  /** As Node reports it, which has no name for EDQUOT. */
  function systemError(): Error {
    const { error } = plan!.fault
    const code = error === 'EDQUOT' ? 'UNKNOWN' : error
    return Object.assign(new Error(`${error}: told to fail`), {
      code,
      errno: -constants.errno[error]
    })
  }

  function now<T>(fate: Fate, call: () => T): T {
    if (fate === 'fails before') throw systemError()
    const result = call()
    if (fate === 'fails after') throw systemError()
    return result
  }

  async function later<T>(fate: Fate, call: () => Promise<T>, error = systemError): Promise<T> {
    if (fate === 'fails before') throw error()
    const result = await call()
    if (fate === 'fails after') throw error()
    return result
  }

  const fileOf = (fd: number): string => basename(fs.readlinkSync(`/proc/self/fd/${fd}`))
  const { writeSync, fsyncSync, renameSync } = fs

  function write(
    fd: number,
    bytes: Uint8Array,
    offset: number,
    length: number,
    at: number
  ): number {
    const file = plan === undefined ? '' : fileOf(fd)
    // The thousands of blocks of a new log are all alike.
    const isPoint = file !== 'halley.log.new' || at <= LOG_BLOCK_BYTES
    // So are the pages of zeros that extend a database. One in 128 can be the first to fail.
    const isSkipped =
      file.startsWith('halley.mdb') &&
      plan?.hit === undefined &&
      length === PAGE_BYTES &&
      at % (128 * length) > 0
    const fate = isPoint && !isSkipped ? fateOf(file, true) : 'works'
    return now(fate, () =>
      writeSync(fd, bytes, offset, fate === 'short' ? length >> 1 : length, at)
    )
  }

  type Written = (error: unknown, bytesWritten: number) => void
  const handle = await open(import.meta.filename)
  const handles: FileHandle = Object.getPrototypeOf(handle)
  await handle.close()
  const { sync, datasync } = handles

  // Not `t.mock`, which keeps the arguments and the stack of each call.
  const restorers = [
    replace(fs, {
      writeSync: (...words: Parameters<typeof write>) =>
        typeof words[4] === 'number' ? write(...words) : writeSync(...words),
      write(...words: [...Parameters<typeof write>, Written]) {
        const done = words.pop() as Written
        Promise.try(() => Reflect.apply(write, fs, words)).then(
          (bytesWritten) => done(null, bytesWritten),
          (error) => done(error, 0)
        )
      },
      fsyncSync: (fd: number) => now(fateOf(fileOf(fd), false), () => fsyncSync(fd)),
      renameSync: (from: string, to: string) =>
        now(fateOf(basename(to), false), () => renameSync(from, to))
    }),
    replace(handles, {
      async write(this: FileHandle, bytes: Uint8Array, offset: number, length: number, at: number) {
        return { bytesWritten: write(this.fd, bytes, offset, length, at) }
      },
      sync(this: FileHandle) {
        return later(fateOf(fileOf(this.fd), false), () => sync.call(this))
      },
      datasync(this: FileHandle) {
        return later(fateOf(fileOf(this.fd), false), () => datasync.call(this))
      }
    })
  ]
  syncBuiltinESMExports()

  function failing(base: LmdbEngine): LmdbEngine {
    const error = () => new StorageError('WRITE_FAILED', 'told to fail', {}, systemError())
    const commit = (call: () => Promise<void>) => later(fateOf('halley.mdb', false), call, error)
    return {
      ...base,
      commit: (changes) => commit(() => base.commit(changes)),
      commitReserved: (changes, note) => commit(() => base.commitReserved(changes, note)),
      notes: { ...base.notes, set: (name, text) => commit(() => base.notes.set(name, text)) }
    }
  }

  return {
    async open(folder) {
      const base = failing(await openLmdbEngine(join(folder, 'halley.mdb')))
      return createStorage(await createLoggedEngine(base, logOf(folder)), ACTOR)
    },
    fail(calls, fault) {
      plan = { calls, fault }
    },
    hit: () => plan?.hit,
    heal() {
      plan = undefined
    },
    [Symbol.dispose]() {
      for (const restore of restorers) restore()
      syncBuiltinESMExports()
    }
  }
}

/** Returns a function that puts the originals back. */
function replace(target: object, methods: object): () => void {
  const originals = Object.keys(methods).map((name) => [name, Reflect.get(target, name)])
  Object.assign(target, methods)
  return () => Object.assign(target, Object.fromEntries(originals))
}
