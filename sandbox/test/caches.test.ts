// Tests the heaps that objects keep for `comet.cached`, on real workers: which heap an event gets
// for each stamp (../src/cache/caches.ts), and that their sizes are bounded, singly and together.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createPrng } from '@halley/basics'
import { decodeValue, encodeValue } from '@halley/model'
import { Caches } from '../src/cache/caches.ts'
import type { KeptHeap } from '../src/cache/kept-heap.ts'
import { createSandbox, type StoredOutcome, type Value } from '../src/index.ts'
import { LimitSets } from '../src/limits.ts'
import { Machines } from '../src/machine/machines.ts'
import type { MachineReply } from '../src/machine/outcome.ts'
import type { Executor } from '../src/pool/job.ts'
import { requestOf } from '../src/request.ts'
import { meteredInterpreter } from '../src/wasm/interpreter-binary.ts'

const deployedLimits = {
  instructions: 100_000_000,
  steps: 200_000_000,
  memoryBytes: 2_000_000,
  wallClockMs: 60_000
}
const sandbox = await createSandbox({ workers: 2, deployedLimits })
after(() => sandbox.close())

/** An object that keeps a list in its state and in its cache. A get's payload says what it does. */
const CODE = `export default {
  items: [],
  async onGet({ payload: [how, item] }) {
    if (how === 'ignores') return 'ignored'
    let isLoaded = false
    const list = comet.cached('list', () => {
      isLoaded = true
      return { items: [...this.items], size: () => this.items.length }
    })
    if (how === 'litters') {
      const cycle = { bytes: new Uint8Array(40_000) }
      cycle.self = cycle
      console.log(comet.hash('x'), new URL('http://a/b').pathname, Math.random(), Promise.reject(1).catch(() => {}))
      comet.setTimer('t', { after: 1 })
      return { isLoaded, text: item }
    }
    if (how === 'hoards') return void (list.hoard ??= []).push(new Uint8Array(900_000))
    if (how === 'drops') return comet.dropCached('list')
    list.items.push(item)
    this.items.push(item)
    if (how === 'throws') throw new Error('no')
    if (how === 'overflows') new Uint8Array(3_000_000)
    if (how === 'is long') for (let left = 400_000; left > 0; left--);
    if (how === 'waits') await comet.get('other')
    return { isLoaded, items: list.items, size: list.size() }
  }
}`

/** An object whose caller commits an outcome, or discards it. */
function objectNamed(name: string) {
  let stored = { state: encodeValue({ items: [] }), stamp: undefined as number | undefined }
  return {
    items: () => (decodeValue(stored.state) as { items: Value[] }).items,
    async call(
      how: string,
      item: Value = null,
      isCommitted = true,
      code = CODE
    ): Promise<StoredOutcome> {
      const found: StoredOutcome[] = []
      await sandbox.run({
        code,
        isDeployed: true,
        fairness: name,
        state: stored.state,
        cache: { name, stamp: stored.stamp },
        events: [
          { event: { type: 'get', caller: { id: 'n', payload: [how, item] }, time: 0, seed: '' } }
        ],
        take: (outcome) => found.push(outcome) > 0
      })
      const outcome = found[0]!
      if (outcome.ok && outcome.chain === undefined && isCommitted)
        stored = { state: outcome.stored, stamp: outcome.cacheStamp }
      return outcome
    }
  }
}

const replyOf = (outcome: StoredOutcome) =>
  (outcome.ok ? outcome.reply : assert.fail(outcome.error.message)) as {
    isLoaded: boolean
    items: Value[]
    size: number
  }

test('a default value that one event has changed and stored is as it was loaded in the next', async () => {
  const code = `const NONE = []
    export default { onGet({ payload: [, item] }) {
      comet.cached('it', () => 1)
      if (item === null) return { items: NONE }
      this.items = NONE
      this.items.push(item)
    } }`
  const object = objectNamed('defaults')
  await object.call('', null, true, code)
  await object.call('', 'tea', true, code)
  assert.deepEqual(object.items(), ['tea'])
  assert.deepEqual(replyOf(await object.call('', null, true, code)).items, [])
})

test('a cache holds what was committed, and is loaded once, whatever fails or is discarded in between', async () => {
  const prng = createPrng('caches')
  const objects = ['a', 'b', 'c'].map(objectNamed)
  for (const object of objects)
    assert.equal(replyOf(await object.call('adds', 'first')).isLoaded, true)
  for (let round = 0; round < 150; round++) {
    const object = prng.pick(objects)
    const how = prng.pick(['adds', 'adds', 'is long', 'throws', 'overflows', 'ignores', 'litters'])
    // Some items make the heap grow beyond its buffer.
    const item = `${round}`.repeat(prng.pick([1, 1, 1, 600]))
    const items = [...object.items(), item]
    const outcome = await object.call(how, item, prng.chance(0.7))
    assert.equal(outcome.ok, how !== 'throws' && how !== 'overflows', JSON.stringify(outcome))
    if (how === 'adds' || how === 'is long')
      assert.deepEqual(replyOf(outcome), { isLoaded: false, items, size: items.length })
  }
})

test('other code, a dropped value and a handler that waits begin with a fresh heap', async () => {
  const object = objectNamed('d')
  await object.call('adds', 1)
  assert.equal(replyOf(await object.call('adds', 2, true, `${CODE} `)).isLoaded, true)
  await object.call('adds', 3)
  await object.call('drops')
  assert.equal(replyOf(await object.call('adds', 4)).isLoaded, true)
  const waiting = await object.call('waits', 5)
  assert.ok(waiting.ok && waiting.chain !== undefined)
  const resumed = await sandbox.resume(waiting.chain, [{ id: 1, ok: true }])
  assert.deepEqual(resumed.ok && resumed.reply, { isLoaded: true, items: [1, 2, 3, 4, 5], size: 5 })
})

test('events leave nothing behind in a kept heap', async () => {
  const object = objectNamed('e')
  await object.call('adds', 'x'.repeat(20_000))
  // Together they take many times what the heap may hold, and more actions and lines than one event
  // may have.
  for (let round = 0; round < 300; round++) {
    const outcome = await object.call('litters', 'y'.repeat(20_000))
    assert.equal(replyOf(outcome).isLoaded, false)
    assert.equal(outcome.ok && outcome.actions.length, 2)
  }
})

test('a cache that grows without end fails the call that takes it beyond the limit, and is dropped', async () => {
  const object = objectNamed('f')
  for (const _ of [1, 2]) assert.equal((await object.call('hoards')).ok, true)
  const outcome = await object.call('hoards')
  assert.equal(!outcome.ok && outcome.error.code, 'MEMORY_EXCEEDED')
  assert.match(
    outcome.ok ? '' : outcome.error.message,
    /the cache has grown to [\d,]+ of 2,000,000 bytes/
  )
  assert.equal(replyOf(await object.call('adds', 1)).isLoaded, true)
})

test('a job that its worker hands back keeps its heap', async () => {
  const objects = ['g', 'h', 'i', 'j', 'k', 'l'].map(objectNamed)
  // Quick calls lower the estimate, so that the next ones are dispatched together, behind one that
  // takes far longer.
  for (let round = 0; round < 10; round++)
    for (const object of objects) await object.call('adds', round)
  const outcomes = await Promise.all(
    objects.map((object, at) => object.call(at % 3 ? 'adds' : 'is long', 10))
  )
  assert.deepEqual(
    outcomes.map((outcome) => [replyOf(outcome).isLoaded, replyOf(outcome).size]),
    objects.map(() => [false, 11])
  )
})

/**
 * `Caches` of `max` bytes, in front of a queue that stands for the workers. Each event that begins
 * without a heap makes one of 100 bytes.
 */
function queuedCaches(max: number) {
  const caches = new Caches(max)
  const stamps = new Map<string, number>()
  const buffers: ArrayBuffer[] = []
  const queue: (() => boolean)[] = []
  const submit = (name: string): void => {
    const run: Executor['run'] = ({ cache }, _, answer) =>
      void queue.push(() => {
        const { heap, stamp } = cache!
        if (heap === undefined) buffers.push(new ArrayBuffer(100))
        const buffer = heap?.buffer ?? buffers.at(-1)
        cache!.heap = undefined
        stamps.set(name, stamp)
        answer({ ok: true, cache: { heap: { stamp, buffer } } } as MachineReply)
        return heap !== undefined
      })
    const batch = { events: [], cache: { name, stamp: stamps.get(name) } }
    const [, { executor }] = caches.prepare(batch as never, { executor: { run } } as never)
    executor.run({ hash: 'h', limits: {} } as never, name, () => {})
  }
  return {
    caches,
    submit,
    /** Runs the oldest event, and says whether it had its heap. */
    runNext: () => queue.shift()!(),
    /** Of the buffers that have not been freed. */
    allocated: () => buffers.reduce((sum, { byteLength }) => sum + byteLength, 0)
  }
}

test('the heaps that were used least recently are freed beyond the bound', () => {
  const { caches, submit, runNext, allocated } = queuedCaches(250)
  const isKept = (name: string): boolean => {
    submit(name)
    return runNext()
  }
  assert.deepEqual([...'abacab'].map(isKept), [false, false, true, false, true, false])
  assert.deepEqual([caches.bytes, allocated()], [200, 200])
})

test('a thousand busy objects stay within the bound, and each gets to run three events on one heap', () => {
  const { submit, runNext, allocated } = queuedCaches(5_000)
  const queued = Array.from({ length: 1_000 }, (_, at) => ({ name: `${at}`, inARow: 0 }))
  for (const { name } of queued) submit(name)
  /** Their last event is being committed, which takes as long as ten other events. */
  const committing: typeof queued = []
  for (let events = 0; queued.length + committing.length > 0; events++) {
    assert.ok(events < 100_000, 'the objects make progress')
    const object = queued.shift()
    if (object !== undefined) {
      object.inARow = runNext() ? object.inARow + 1 : 1
      if (object.inARow < 3) committing.push(object)
    }
    assert.ok(allocated() <= 5_000, `${allocated()} bytes after ${events} events`)
    if (committing.length > (object === undefined ? 0 : 10)) {
      submit(committing[0]!.name)
      queued.push(committing.shift()!)
    }
  }
})

test('a heap is freed as soon as its object drops it, or outgrows its buffer', async () => {
  const machines = new Machines(await meteredInterpreter())
  const limits = new LimitSets({}, deployedLimits).of(undefined, true)
  let stamp = 0
  const run = (how: string, heap?: KeptHeap) => {
    const event = {
      type: 'get',
      caller: { id: 'n', payload: [how, 1] },
      time: 0,
      seed: ''
    } as const
    const request = requestOf({ code: CODE, state: { items: [] }, event }, 'h', limits, 0)
    return machines.run({
      ...request,
      cache: { heap, stamp: ++stamp, maxBytes: limits.memoryBytes }
    }).cache?.heap
  }
  const small = run('adds')!
  const large = run('hoards', small)!
  assert.deepEqual([small.buffer.detached, large.buffer.detached], [true, false])
  assert.equal(run('drops', large), undefined)
  assert.equal(large.buffer.detached, true)
})
