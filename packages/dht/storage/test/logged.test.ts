// The engine with a log: the conformance suite, random writes and kills compared with a model, and
// disks that fail.
import assert from 'node:assert/strict'
import fs, { existsSync, mkdirSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { forReleaseIf } from '../../../../test/support/release.ts'
import type { Engine } from '../src/engine.ts'
import { StorageError } from '../src/errors.ts'
import {
  LOG_BLOCK_BYTES,
  LOG_BLOCKING_BYTES,
  LOG_FRAME_MAX_BYTES,
  LOG_WAIT_MS
} from '../src/limits.ts'
import { type LmdbEngine, openLmdbEngine } from '../src/lmdb/engine.ts'
import { createLogFile, openLogFile } from '../src/log/file.ts'
import { createLoggedEngine } from '../src/log/logged-engine.ts'
import { type Change, SPACES, type Storage } from '../src/port.ts'
import { createStorage } from '../src/storage.ts'
import { testConformance } from './conformance.ts'
import { asKilled, logOf, withLog } from './logs.ts'
import { ACTOR, onDisk } from './on-disk.ts'
import { bytes, put, remove, scanned, text, withFolder } from './words.ts'

/** A storage with a log. The methods in `hurt` replace those of its database. */
async function opened(folder: string, hurt: Partial<LmdbEngine> = {}): Promise<Storage> {
  const base = { ...(await openLmdbEngine(join(folder, 'halley.mdb'), 1_000_000)), ...hurt }
  return createStorage(await createLoggedEngine(base, join(folder, 'halley.log')), ACTOR)
}

async function openEngine(folder: string): Promise<Engine> {
  return createLoggedEngine(
    await openLmdbEngine(join(folder, 'halley.mdb'), 1_000_000),
    join(folder, 'halley.log')
  )
}

testConformance(onDisk('log', openEngine, withLog))

/**
 * From now on, writes to files other than those of LMDB fail if `fails` says so, but the disk has
 * them all the same.
 */
async function failingDisk(t: TestContext): Promise<{ fails: boolean }> {
  const disk = { fails: false }
  const file = await open(import.meta.filename)
  const prototype = Object.getPrototypeOf(file) as typeof file
  await file.close()
  const { write: writeToHandle } = prototype
  t.mock.method(prototype, 'write', async function (this: typeof file, ...words: unknown[]) {
    const written = await writeToHandle.apply(this, words as never)
    if (disk.fails) throw new Error('EIO: told to fail')
    return written
  })
  const { write } = fs
  t.mock.method(fs, 'write', (...words: unknown[]) => {
    const done = words.pop() as (error: Error | null, written: number) => void
    const told = (error: Error | null, written: number) =>
      done(disk.fails ? new Error('EIO: told to fail') : error, written)
    Reflect.apply(write, fs, [...words, told])
  })
  const { writeSync } = fs
  t.mock.method(fs, 'writeSync', (...words: Parameters<typeof writeSync>) => {
    const written = writeSync(...words)
    if (disk.fails) throw new Error('EIO: told to fail')
    return written
  })
  return disk
}

describe('the log under random writes, checkpoints, failures and kills', () => {
  for (let seed = 1; seed <= 8; seed++)
    it(
      forReleaseIf(
        seed > 4,
        `seed ${seed}: is at any time, and after any kill, what was acknowledged`
      ),
      (t) =>
        withFolder(async (parent) => {
          t.mock.timers.enable({ apis: ['setTimeout'] })
          const disk = await failingDisk(t)
          await live(seed, join(parent, 'first'), disk, () => t.mock.timers.tick(LOG_WAIT_MS))
        })
    )
})

/**
 * Runs random commits, checkpoints, failures and kills, and compares the storage with a model after
 * each step. `wait` lets the time for a checkpoint pass.
 */
async function live(
  seed: number,
  first: string,
  disk: { fails: boolean },
  wait: () => void
): Promise<void> {
  const below = draws(seed)
  const model = new Map<string, string>()
  let folder = first
  // While `holds` is set, a checkpoint waits for `letGo`. Without `room`, the database cannot
  // reserve space for the changes in the log.
  let [holds, room] = [false, true]
  let release = (): void => {}
  const hurt = async (folder: string): Promise<Storage> => {
    const base = await openLmdbEngine(join(folder, 'halley.mdb'), 1_000_000)
    const commitReserved: LmdbEngine['commitReserved'] = async (changes, note) => {
      if (holds) await new Promise<void>((resolve) => (release = resolve))
      await base.commitReserved(changes, note)
    }
    const reserve: LmdbEngine['reserve'] = async (demand) => room && base.reserve(demand)
    const engine = await createLoggedEngine(
      { ...base, commitReserved, reserve },
      join(folder, 'halley.log')
    )
    return withLog(createStorage(engine, ACTOR), folder)
  }
  const letGo = (): void => {
    holds = false
    release()
  }
  const note = ({ space, key, value }: Change): void => {
    const name = `${space} ${text(key)}`
    if (value === null) model.delete(name)
    else model.set(name, text(value)!)
  }
  let storage = await hurt(made(folder))
  for (let step = 0; step < 60; step++) {
    // 0 to 4: a write. 5 and 6: a checkpoint. 7: a held checkpoint continues. 8: a kill and a
    // restart. 9: a write while the disk fails.
    const action = below(10)
    if (action < 5) {
      const batch = Array.from({ length: 1 + below(30) }, () => drawnChange(below))
      if (below(12) === 0)
        batch.push(put('great', `${step}`.repeat(LOG_FRAME_MAX_BYTES / 2), 'record'))
      room = below(6) > 0
      const names = batch.map(({ space, key }) => `${space} ${text(key)}`)
      const isNew = (name = '', at = 0): boolean => !model.has(name) && names.indexOf(name) === at
      const written = storage.write(
        batch.map((change, at) => ({ ...change, isNew: isNew(names[at], at) }))
      )
      // A commit below waits for the checkpoint.
      if (holds) setImmediate(letGo)
      await written
      for (const change of batch) note(change)
    } else if (action < 7) {
      holds = below(2) === 0
      wait()
      await new Promise((resolve) => setImmediate(resolve))
    } else if (action < 8) {
      letGo()
      await new Promise((resolve) => setImmediate(resolve))
    } else if (action < 9) {
      const left = asKilled(folder, `seed-${seed}`)
      letGo()
      await storage.close()
      folder = left
      storage = await hurt(folder)
    } else {
      letGo()
      disk.fails = true
      const change = drawnChange(below)
      const [{ status }] = await Promise.allSettled([storage.write([change])])
      if (status === 'fulfilled') note(change)
      else await assert.rejects(storage.recover(), { code: 'WRITE_FAILED' })
      disk.fails = false
      await storage.recover()
    }
    compare(storage, model, below, `seed ${seed}, step ${step}`)
  }
  letGo()
  await storage.close()
}

function compare(
  storage: Storage,
  model: Map<string, string>,
  below: (n: number) => number,
  when: string
): void {
  for (const space of SPACES) {
    const expected = [...model]
      .filter(([name]) => name.startsWith(`${space} `))
      .sort(([a], [b]) => (a < b ? -1 : 1))
    const found = [...storage.scan(space)].map(({ key, value }) => [
      `${space} ${text(key)}`,
      text(value)
    ])
    assert.deepEqual(found, expected, when)
    assert.equal(storage.count(space), expected.length, when)
    const after = `k${below(60)}`
    const limit = 1 + below(5)
    const part = expected.filter(([name]) => name > `${space} ${after}`).slice(0, limit)
    const some = [...storage.scan(space, { after: bytes(after), limit })]
    assert.deepEqual(
      some.map(({ key }) => `${space} ${text(key)}`),
      part.map(([name]) => name),
      when
    )
    const backwards = [...storage.scan(space, { before: bytes(after), limit, reverse: true })]
    assert.deepEqual(
      backwards.map(({ key, value }) => [`${space} ${text(key)}`, text(value)]),
      expected
        .filter(([name]) => name < `${space} ${after}`)
        .slice(-limit)
        .reverse(),
      when
    )
    assert.equal(text(storage.read(space, bytes(after))), model.get(`${space} ${after}`), when)
  }
}

function drawnChange(below: (n: number) => number): Change {
  const space = SPACES[below(3)]!
  const key = `k${below(60)}`
  return below(3) === 0
    ? remove(key, space)
    : put(key, `${below(1_000)}`.repeat(1 + below(200)), space)
}

/** A seeded generator of integers below `n`. */
function draws(seed: number): (n: number) => number {
  let state = seed * 7_919
  return (n) => {
    state = (state * 48_271) % 2_147_483_647
    return state % n
  }
}

function made(folder: string): string {
  mkdirSync(folder, { recursive: true })
  return folder
}

describe('a new key that is removed', () => {
  const added = (key: string): Change => ({ ...put(key, '1'), isNew: true })

  it('does not reach the database', (t) =>
    withFolder(async (folder) => {
      const base = await openLmdbEngine(join(made(folder), 'halley.mdb'), 1_000_000)
      const checkpoint = t.mock.method(base, 'commitReserved')
      const storage = await withLog(
        createStorage(await createLoggedEngine(base, logOf(folder)), ACTOR),
        folder
      )
      await storage.write([added('a'), added('b')])
      await storage.write([remove('a')])
      await storage.close()
      const keys = checkpoint.mock.calls.flatMap((call) =>
        call.arguments[0].map(({ key }) => text(key))
      )
      assert.deepEqual([keys.includes('a'), keys.includes('b')], [false, true])
    }))

  it('stays removed if a checkpoint has stored it, and then failed', (t) =>
    withFolder(async (folder) => {
      t.mock.timers.enable({ apis: ['setTimeout'] })
      const base = await openLmdbEngine(join(made(folder), 'halley.mdb'), 1_000_000)
      const removed = Promise.withResolvers<void>()
      const commitReserved: LmdbEngine['commitReserved'] = async (changes) => {
        await Promise.all([base.commitReserved(changes), removed.promise])
        throw new StorageError('WRITE_FAILED', 'told to fail')
      }
      const engine = await createLoggedEngine({ ...base, commitReserved }, logOf(folder))
      const storage = await withLog(createStorage(engine, ACTOR), folder)
      await storage.write([added('a')])
      t.mock.timers.tick(LOG_WAIT_MS)
      await storage.write([remove('a')])
      removed.resolve()
      await storage.close()
      const again = await opened(folder)
      const keys = scanned(again, 'record')
      await again.close()
      assert.equal(keys, '')
    }))
})

it(
  'a small write blocks the event loop only while the disk is fast',
  { skip: process.platform !== 'linux' },
  (t) =>
    withFolder(async (folder) => {
      await createLogFile(logOf(made(folder)))
      const file = await openLogFile(logOf(folder))
      t.after(() => file.close())
      const clock = { now: 0, stepMs: 0 }
      t.mock.method(performance, 'now', () => (clock.now += clock.stepMs))
      const blocking = t.mock.method(fs, 'writeSync')
      // Makes `count` writes, and returns how many of them were synchronous.
      const blocked = async (count: number, bytes = LOG_BLOCK_BYTES): Promise<number> => {
        blocking.mock.resetCalls()
        for (let left = count; left > 0; left--)
          await file.write(new Uint8Array(bytes), LOG_BLOCK_BYTES)
        return blocking.mock.callCount()
      }
      assert.equal(await blocked(1), 0)
      await blocked(10)
      assert.deepEqual([await blocked(3), await blocked(3, 2 * LOG_BLOCKING_BYTES)], [3, 0])
      clock.stepMs = 10
      assert.equal(await blocked(5), 1)
    })
)

describe('the log on a disk that fails', () => {
  it('after a failed checkpoint nothing is written, and everything can be read, also after a restart', (t) =>
    withFolder(async (parent) => {
      t.mock.timers.enable({ apis: ['setTimeout'] })
      const folder = made(join(parent, 'node'))
      const commitReserved = () => Promise.reject(new StorageError('WRITE_FAILED', 'told to fail'))
      const storage = await withLog(await opened(folder, { commitReserved }), folder)
      await storage.write([put('a', '1')])
      t.mock.timers.tick(LOG_WAIT_MS)
      await new Promise((resolve) => setImmediate(resolve))
      await assert.rejects(storage.write([put('b', '2')]), { code: 'WRITE_FAILED' })
      assert.equal(scanned(storage, 'record'), 'a')
      const killed = await opened(asKilled(folder, 'killed'))
      assert.equal(scanned(killed, 'record'), 'a')
      await killed.close()
      await storage.recover()
      await storage.write([put('b', '2')])
      await storage.close()
      const again = await opened(folder)
      assert.equal(scanned(again, 'record'), 'a b')
      await again.close()
    }))

  it('after `recover`, a refused write does not come back, although the disk had it', (t) =>
    withFolder(async (parent) => {
      const disk = await failingDisk(t)
      const folder = made(join(parent, 'node'))
      const storage = await withLog(await opened(folder), folder)
      await storage.write([put('a', '1')])
      disk.fails = true
      await assert.rejects(storage.write([put('refused', '2')]), { code: 'WRITE_FAILED' })
      await assert.rejects(storage.recover(), { code: 'WRITE_FAILED', message: /EIO/ })
      await assert.rejects(storage.write([put('c', '3')]), { code: 'WRITE_FAILED' })
      disk.fails = false
      await storage.recover()
      assert.ok(!existsSync(logOf(folder)), 'the log with the refused frame is gone')
      await withLog(storage, folder)
      await storage.write([put('d', '4')])
      assert.equal(scanned(storage, 'record'), 'a d')
      const killed = await opened(asKilled(folder, 'killed'))
      assert.equal(scanned(killed, 'record'), 'a d')
      await killed.close()
      await storage.close()
    }))

  it('if both segments are full, writers wait for the checkpoint, and nothing is lost', () =>
    withFolder(async (parent) => {
      const folder = made(join(parent, 'node'))
      const storage = await withLog(await opened(folder), folder)
      const value = new Uint8Array(500_000)
      await Promise.all(
        Array.from({ length: 60 }, (_, i) =>
          storage.write([{ space: 'record', key: bytes(`k${i}`), value: value.fill(i) }])
        )
      )
      assert.equal(storage.count('record'), 60)
      for (let i = 0; i < 60; i++) assert.equal(storage.read('record', bytes(`k${i}`))?.[7], i)
      await storage.close()
    }))
})
