// The simulated disk: what it has acknowledged survives, and a crash leaves only what a real one
// may leave.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import type { ObjectRecord } from '@halley/model'
import { Agenda } from '../src/world/agenda.ts'
import { Disk, type DiskOptions, type Store } from '../src/world/disk.ts'
import { exactly } from '../src/world/latency.ts'
import { Trace } from '../src/world/trace.ts'

const OPTIONS: DiskOptions = {
  storing: exactly(10),
  loading: exactly(0),
  storeFails: 0,
  loadFails: 0,
  commits: 'batches'
}

function setUp(options: Partial<DiskOptions> = {}, seed = 'disk') {
  const agenda = new Agenda()
  const disk = new Disk(
    'n0',
    { ...OPTIONS, ...options },
    agenda,
    new Trace(() => agenda.now),
    createPrng(seed)
  )
  const told: string[] = []
  return {
    disk,
    told,
    pass: (ms: number) => agenda.run(agenda.now + ms),
    store: (key: string) => disk.store(storeOf(key), (durable) => told.push(`${key} ${durable}`)),
    load: (key: string) => {
      let found: unknown
      disk.load(key, (copy) => {
        found = typeof copy === 'string' ? copy : copy.record.context
      })
      agenda.run(agenda.now)
      return found
    }
  }
}

function storeOf(key: string): Store {
  const record: ObjectRecord = { context: { a1: 1 }, siblings: [] }
  return { key, record, hints: [], unhints: [] }
}

test('stores that arrive during a sync become durable together in the next one', () => {
  const { told, store, pass } = setUp()
  store('a')
  store('b')
  store('c')
  pass(10)
  assert.deepEqual(told, ['a true'])
  pass(10)
  assert.deepEqual(told, ['a true', 'b true', 'c true'])
})

for (const commits of ['batches', 'torn'] as const) {
  test(`a crash leaves ${commits === 'torn' ? 'the first stores' : 'all or nothing'} of a batch, and no store in part`, () => {
    const left = new Set<string>()
    for (let seed = 0; seed < 200; seed++) {
      const { disk, store, pass } = setUp({ commits }, `crash ${seed}`)
      store('first')
      for (const key of ['a', 'b', 'c']) store(key)
      pass(15)
      disk.crash()
      assert.deepEqual(
        disk.copy('first').record,
        storeOf('first').record,
        'an acknowledged store survives'
      )
      left.add([...disk.keys()].slice(1).join(''))
    }
    assert.deepEqual([...left].sort(), commits === 'torn' ? ['', 'a', 'ab', 'abc'] : ['', 'abc'])
  })
}

test('every store fails while the disk is full', () => {
  const { disk, told, store, pass } = setUp()
  disk.isFull = true
  store('a')
  pass(10)
  disk.isFull = false
  store('a')
  pass(10)
  assert.deepEqual(told, ['a false', 'a true'])
})

test('every store fails on a broken disk until the restart, which may find the first of them nevertheless', () => {
  const found = new Set<boolean>()
  for (let seed = 0; seed < 50; seed++) {
    const { disk, told, store, pass } = setUp({}, `broken ${seed}`)
    disk.isBroken = true
    store('a')
    pass(10)
    store('b')
    pass(10)
    disk.crash()
    store('c')
    pass(10)
    assert.deepEqual(told, ['a false', 'b false', 'c true'])
    assert.equal(disk.copy('b').record.siblings.length, 0)
    found.add([...disk.keys()].includes('a'))
  }
  assert.equal(found.size, 2)
})

test('a damaged copy cannot be read until it is written again', () => {
  const { disk, store, load, pass } = setUp()
  store('a')
  pass(10)
  disk.corrupt('a')
  assert.equal(load('a'), 'CORRUPT_VALUE')
  store('a')
  pass(10)
  assert.deepEqual(load('a'), { a1: 1 })
})
