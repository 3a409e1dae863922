// The rules for a copy of the database whose client reads slowly, or not at all. The database is a
// small fake, and the temporary file (the spool) is real.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { copyStreams } from '../src/copy-stream.ts'

const MiB = 1024 * 1024
const MINUTE = 60_000
const FRAMES = Array.from({ length: 20 }, (_, at) => Buffer.alloc(100_000, at))
const WHOLE = Buffer.concat(FRAMES)

/**
 * A fake database of 20 frames. `snapshots` counts its open snapshots, and `ended` has the reasons
 * for which copies were ended. `grow` adds enough to need a spool, which the next check notices,
 * 250 ms later.
 */
function database(t: TestContext) {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const disk = {
    folder: temporaryFolder(t),
    space: { databaseBytes: 100 * MiB, freeBytes: 1_000 * MiB }
  }
  const world = {
    disk,
    snapshots: 0,
    framesRead: 0,
    onFrame: (): void => {},
    ended: [] as string[],
    /** A copy that has filled its buffer. */
    async begin(): Promise<Readable> {
      const stream = copyStream().on('error', () => {})
      t.after(() => stream.destroy())
      stream.read(0)
      await turn()
      return stream
    },
    grow(): void {
      disk.space.databaseBytes += 16 * MiB
    },
    async pass(ms: number): Promise<void> {
      t.mock.timers.tick(ms)
      await turn()
    }
  }
  function* copy(): Generator<Uint8Array, void> {
    world.snapshots++
    try {
      for (const frame of FRAMES) {
        world.framesRead++
        world.onFrame()
        yield frame
      }
    } finally {
      world.snapshots--
    }
  }
  const { copyStream } = copyStreams({ copy, disk, ended: (reason) => world.ended.push(reason) })
  return world
}

test('a copy moves to a spool without a name once the database grows, and is whole', async (t) => {
  const world = database(t)
  const stream = await world.begin()
  await world.pass(5 * MINUTE)
  assert.deepEqual([world.snapshots, world.framesRead], [1, 1])
  world.grow()
  await world.pass(250)
  await until(() => world.snapshots === 0)
  assert.deepEqual(readdirSync(world.disk.folder), [])
  await world.pass(2 * MINUTE)
  assert.ok(WHOLE.equals(await buffer(stream)))
})

test('a client may read while the spool is being filled', async (t) => {
  const world = database(t)
  const stream = await world.begin()
  world.grow()
  await world.pass(250)
  const whole = new Promise<Buffer>((resolve) => {
    world.onFrame = () => {
      world.onFrame = () => {}
      resolve(turn().then(() => buffer(stream)))
    }
  })
  assert.ok(WHOLE.equals(await whole))
})

test('a spool leaves room on the disk, and the copy continues from the snapshot', async (t) => {
  const world = database(t)
  const stream = await world.begin()
  world.onFrame = () => {
    if (world.framesRead === 5) world.disk.space.freeBytes = 64 * MiB
  }
  world.grow()
  await world.pass(250)
  await until(() => world.framesRead === 5)
  const first: Buffer[] = []
  for await (const piece of stream.iterator({ destroyOnReturn: false }))
    if (first.push(piece) === 3) break
  assert.equal(world.snapshots, 1)
  assert.ok(WHOLE.equals(Buffer.concat([...first, await buffer(stream)])))
})

test('without room for a spool, a copy that is not read ends after a minute, and a slow one succeeds', async (t) => {
  const world = database(t)
  world.disk.space.freeBytes = 10 * MiB
  const [stopped, slow] = [await world.begin(), await world.begin()]
  world.grow()
  await world.pass(MINUTE - 1_000)
  assert.equal(stopped.destroyed, false)
  const pieces: Buffer[] = []
  for await (const piece of slow) {
    pieces.push(piece)
    await world.pass(MINUTE / 2)
  }
  assert.ok(WHOLE.equals(Buffer.concat(pieces)))
  assert.deepEqual([world.ended, world.snapshots], [['its client has read nothing for 60 s'], 0])
})

test('a copy waits for hours if the database does not grow, or if it has a spool', async (t) => {
  const world = database(t)
  const stream = await world.begin()
  await world.pass(60 * MINUTE)
  world.grow()
  await world.pass(250)
  await until(() => world.snapshots === 0 || stream.destroyed)
  await world.pass(60 * MINUTE)
  assert.deepEqual(world.ended, [])
  assert.ok(WHOLE.equals(await buffer(stream)))
})

test('a spool leaves room for a client that saves the copy on the same disk, until that client stalls', async (t) => {
  const world = database(t)
  world.disk.space.freeBytes = 150 * MiB
  const stream = await world.begin()
  world.grow()
  await world.pass(MINUTE - 1_000)
  // A spool would have been opened before this file.
  await (await open(import.meta.filename)).close()
  await turn()
  assert.deepEqual([readdirSync(world.disk.folder), world.framesRead], [[], 1])
  await world.pass(1_000)
  await until(() => world.snapshots === 0)
  assert.ok(WHOLE.equals(await buffer(stream)))
})

test('two copies have spools at a time, and a copy that is in the way ends after ten minutes without a read', async (t) => {
  const world = database(t)
  const streams = [await world.begin(), await world.begin(), await world.begin()]
  const ended = () => streams.map(({ destroyed }) => destroyed)
  world.grow()
  await world.pass(250)
  await until(() => world.snapshots === 1)
  await world.pass(9 * MINUTE)
  assert.deepEqual(ended(), [false, false, false])
  await world.pass(MINUTE)
  assert.deepEqual(ended(), [false, false, true])
  world.disk.space.freeBytes = 10 * MiB
  await world.pass(250)
  await until(() => streams.every(({ closed }) => closed))
  world.disk.space.freeBytes = 1_000 * MiB
  await world.begin()
  world.grow()
  await world.pass(250)
  await until(() => world.snapshots === 0, 'a spool for a later copy')
})

test('a spool that cannot be written ends the copy, and closes the snapshot', async (t) => {
  const world = database(t)
  await using file = await open(import.meta.filename)
  t.mock.method(Object.getPrototypeOf(file), 'appendFile', () =>
    Promise.reject(new Error('no space left'))
  )
  const stream = await world.begin()
  world.grow()
  await world.pass(250)
  await until(() => stream.closed)
  assert.deepEqual([world.ended, world.snapshots], [['no space left'], 0])
})

test('the event loop runs between the frames, however fast the client reads', async (t) => {
  const world = database(t)
  let inThisTurn = 0
  let most = 0
  world.onFrame = () => {
    if (inThisTurn++ === 0) setImmediate(() => (inThisTurn = 0))
    most = Math.max(most, inThisTurn)
  }
  assert.ok(WHOLE.equals(await buffer(await world.begin())))
  assert.equal(most, 1)
})
