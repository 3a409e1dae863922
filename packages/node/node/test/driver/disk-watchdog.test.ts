// When a disk counts as hung or slow, and what must not be taken for that.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createMemoryStorage } from '@halley/storage'
import { type DiskPace, DiskWatchdog } from '../../src/driver/disk/disk-watchdog.ts'

const CHANGE = { space: 'meta', key: Uint8Array.of(1), value: null } as const

/** A watchdog over a disk whose writes and compactions end when the test says so. */
function start(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  let now = 0
  const pending: PromiseWithResolvers<void>[] = []
  const begin = (): Promise<void> => {
    const work = Promise.withResolvers<void>()
    pending.push(work)
    return work.promise
  }
  const storage = {
    ...createMemoryStorage({ actor: '0'.repeat(16) }),
    write: begin,
    compact: begin
  }
  const watchdog = new DiskWatchdog(storage, () => now)
  const reports: DiskPace[] = []
  watchdog.onChange = (pace) => reports.push(pace)
  /** @param turnMs how long each iteration of the event loop takes */
  const pass = (ms: number, turnMs = 50): void => {
    for (let left = ms; left > 0; left -= turnMs) {
      now += turnMs
      t.mock.timers.tick(50)
    }
  }
  const complete = (count = pending.length): Promise<void> => {
    for (const { resolve } of pending.splice(0, count)) resolve()
    return setImmediate()
  }
  return {
    watchdog,
    reports,
    pending,
    pass,
    complete,
    write: () => watchdog.storage.write([CHANGE])
  }
}

test('a disk hangs after four seconds, its late writes succeed, and a probe shows its recovery', async (t) => {
  const { reports, pass, complete, write } = start(t)
  const writes = [write(), write()]
  pass(3_900)
  assert.deepEqual(reports, [])
  pass(100)
  await complete()
  await Promise.all(writes)
  assert.deepEqual(reports, ['hung'])
  pass(1_000)
  await complete()
  assert.deepEqual(reports, ['hung', 'well'])
})

test('a write that a full queue refuses does not end a hang', async (t) => {
  const { reports, pending, pass, write } = start(t)
  void write()
  for (let left = 5; left > 0; left--) {
    pass(1_000)
    const refused = write()
    pending.pop()?.reject(new Error('full'))
    await assert.rejects(refused)
  }
  assert.deepEqual(reports, ['hung'])
})

test('neither idleness, a pause, a lack of CPU, a moving queue nor a compaction is a hang', async (t) => {
  const { watchdog, reports, pass, complete, write } = start(t)
  for (let left = 5; left > 0; left--) void write()
  pass(600_000, 600_000)
  pass(30_000, 300)
  for (let left = 5; left > 0; left--) {
    pass(1_500)
    await complete(1)
  }
  pass(10_000)
  void watchdog.storage.compact()
  void write()
  pass(20_000)
  assert.deepEqual(reports, [])
  await complete(1)
  pass(2_000)
  assert.deepEqual(reports, ['hung'], 'the compaction has ended, and the write has not')
})

test('a disk is slow after ten slow commits, until a probe is fast', async (t) => {
  const { reports, pass, complete, write } = start(t)
  for (let left = 10; left > 0; left--) {
    assert.deepEqual(reports, [])
    void write()
    void write()
    pass(300)
    await complete()
  }
  assert.deepEqual(reports, ['slow'])
  pass(1_000)
  await complete()
  assert.deepEqual(reports, ['slow', 'well'])
})

test('a disk that takes 3.5 s for a commit is slow after three', async (t) => {
  const { reports, pass, complete, write } = start(t)
  for (let left = 3; left > 0; left--) {
    assert.deepEqual(reports, [])
    void write()
    void write()
    pass(3_500)
    // The second write completes just after the first, which does not make it fast.
    await complete(1)
    await complete()
  }
  pass(1_000)
  await complete()
  assert.deepEqual(reports, ['slow', 'well'])
})
