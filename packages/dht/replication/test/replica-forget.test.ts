// Tests copies that a replica drops ("forgets"), and later begins again. No dot may be issued
// twice, so the new copy has a higher epoch, and each epoch writes as another actor. Nothing that
// other nodes still hold is lost. `Log` in words.ts explains the expected lines.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { actorOf, EMPTY_RECORD, merge, type ObjectRecord } from '@halley/model'
import { actor, record, show } from '../../model/test/words.ts'
import type { Copy, Store } from '../src/replica/copy.ts'
import type { Replica, ReplicaEffect } from '../src/replica/replica.ts'
import type { VectorOptions } from '../src/replica/revision.ts'
import { createReplica } from './replica-set-up.ts'
import { BROKEN, Log, put } from './words.ts'

/** A replica on a disk that does at once what it is told, and can be started again. */
class Bench {
  copy: Copy = { record: EMPTY_RECORD, local: null }
  epoch = 0
  readonly stores: Store[] = []
  readonly log = new Log()
  replica: Replica
  #todo: ReplicaEffect[] = []

  readonly #vectors: VectorOptions | undefined

  constructor(vectors?: VectorOptions) {
    this.#vectors = vectors
    this.replica = this.#start()
  }

  restart(): void {
    this.#todo = []
    this.replica = this.#start()
  }

  /** Writes, and returns what the writer was told. */
  write(change: Parameters<Replica['write']>[1]): string[] {
    this.replica.write('k', change, this.log.writer('w'))
    this.#settle()
    return this.log.take()
  }

  #start(): Replica {
    return createReplica((effect) => this.#todo.push(effect), this.epoch, this.#vectors)
  }

  #settle(): void {
    for (let effect = this.#todo.shift(); effect !== undefined; effect = this.#todo.shift()) {
      if (effect.type === 'storage.load') this.replica.loaded('k', this.copy)
      else if (effect.type === 'storage.store') {
        this.#apply(effect.store)
        this.replica.written(effect.id)
      }
    }
  }

  #apply(store: Store): void {
    this.stores.push(store)
    const { record = this.copy.record, local = this.copy.local, index, forgotten, epoch } = store
    const mark = index === undefined ? this.copy.mark : { n: index.n, epoch: index.epoch }
    this.copy = forgotten
      ? { record: EMPTY_RECORD, local: null }
      : { record, local, ...(mark === undefined ? {} : { mark }) }
    this.epoch = epoch ?? this.epoch
  }
}

describe('replica: forgetting', () => {
  it('removes the record, the local state and the index entry in one store, and writes down the epoch', () => {
    const bench = new Bench()
    bench.write({ edits: [put('x')] })
    assert.deepEqual(bench.write({ forget: bench.copy.record }), ['w stored {} as []'])
    const { forgotten, unindex, epoch, record, index } = bench.stores.at(-1) as Store
    assert.deepEqual(
      { forgotten, unindex, epoch, record, index },
      {
        forgotten: true,
        unindex: 3,
        epoch: 1,
        record: undefined,
        index: undefined
      }
    )
  })

  it('begins a new epoch, so that no dot is issued twice and no other version counts as superseded', () => {
    const bench = new Bench()
    bench.write({ edits: [put('x')] })
    const elsewhere = bench.copy.record
    bench.write({ forget: elsewhere })
    bench.write({ edits: [put('y')] })
    const again = bench.copy.record
    assert.deepEqual(Object.keys(again.context), [actorOf(actor('a'), 1)])
    const together = merge(elsewhere, again)
    assert.equal(together.siblings.length, 2, show(together))
  })

  it('begins a new epoch even after a start, and if a stale copy came back meanwhile', () => {
    const bench = new Bench()
    bench.write({ edits: [put('x')] })
    const stale = bench.copy.record
    bench.write({ edits: [put('y', 'a1')] })
    bench.write({ forget: bench.copy.record })
    bench.restart()
    bench.write({ record: stale })
    bench.write({ edits: [put('z')] })
    const { context } = bench.copy.record
    assert.deepEqual(context, { [actor('a')]: 1, [actorOf(actor('a'), 1)]: 1 })
  })

  it('does not change the epoch of other copies', () => {
    const bench = new Bench()
    bench.write({ edits: [put('x')] })
    bench.epoch = 7
    bench.restart()
    bench.write({ edits: [put('y', 'a1')] })
    assert.deepEqual(bench.copy.record.context, { [actor('a')]: 2 })
  })

  it('is refused if the copy has changed', () => {
    const bench = new Bench()
    bench.write({ edits: [put('x')] })
    const before = bench.copy.record
    bench.write({ edits: [put('y', 'a1')] })
    assert.deepEqual(bench.write({ forget: before }), ['w is refused: BUSY'])
    assert.equal(show(bench.copy.record), '{a2} a2=y')
  })

  it('is refused while a write to the copy is on its way to the disk', () => {
    const log = new Log()
    const replica = createReplica(log.effect)
    const held = record('{b1} b1=x')
    replica.write('k', { hint: 'B' }, log.writer('hint'))
    replica.loaded('k', { record: held, local: null })
    replica.write('k', { forget: held }, log.writer('forget'))
    assert.deepEqual(log.take(), ['load k', 'store 0: k hints B', 'forget is refused: BUSY'])
  })

  it('is followed by a new copy if something is written at once, or by the old one if the disk refused', () => {
    for (const refused of [false, true]) {
      const log = new Log()
      const replica = createReplica(log.effect)
      const held = record('{b1} b1=x')
      replica.write('k', { forget: held }, log.writer('forget'))
      replica.write('k', { record: record('{c1} c1=y') }, log.writer('write'))
      replica.loaded('k', { record: held, local: null })
      if (refused) replica.unwritten(0, BROKEN)
      else replica.written(0)
      replica.written(1)
      const together = refused ? '{b1 c1} b1=x c1=y' : '{c1} c1=y'
      assert.deepEqual(log.take().slice(2), [
        refused ? 'forget is refused: STORAGE_FAILED' : 'forget stored {} as []',
        `store 1: k ${together}`,
        `write stored ${together} as []`
      ])
    }
  })
})

describe('replica: a disk that fails while it forgets', () => {
  const held = { record: record('{b1} b1=x'), local: null }

  function failed(): { log: Log; replica: Replica } {
    const log = new Log()
    const replica = createReplica(log.effect)
    replica.write('k', { forget: held.record }, log.writer('forget'))
    replica.loaded('k', held)
    replica.unwritten(0, BROKEN)
    log.take()
    return { log, replica }
  }

  it('may have forgotten the copy, so even a write that changes nothing is stored before it is acknowledged', () => {
    const { log, replica } = failed()
    replica.write('k', { record: held.record }, log.writer('w1'))
    replica.loaded('k', held)
    replica.unwritten(1, BROKEN)
    replica.write('k', {}, log.writer('w2'))
    replica.loaded('k', held)
    replica.written(2)
    replica.write('k', {}, log.writer('w3'))
    replica.loaded('k', held)
    assert.deepEqual(log.take(), [
      ...['load k', 'store 1: k {b1} b1=x', 'w1 is refused: STORAGE_FAILED'],
      ...['load k', 'store 2: k {b1} b1=x', 'w2 stored {b1} b1=x as []'],
      ...['load k', 'w3 stored {b1} b1=x as []']
    ])
  })

  it('keeps the copy from being vouched for until it is stored again, but not from being read', () => {
    const { log, replica } = failed()
    replica.read('k', log.reader('r1'))
    replica.loaded('k', held)
    replica.read('k', log.reader('r2'), true)
    replica.loaded('k', held)
    replica.unwritten(1, BROKEN)
    replica.read('k', log.reader('r3'), true)
    replica.loaded('k', held)
    replica.written(2)
    assert.deepEqual(log.take(), [
      ...['load k', 'r1 reads {b1} b1=x'],
      ...['load k', 'store 1: k {b1} b1=x', 'r2 is refused: STORAGE_FAILED'],
      ...['load k', 'store 2: k {b1} b1=x', 'r3 reads {b1} b1=x']
    ])
  })

  it('causes no store if the copy turns out to be gone', () => {
    const { log, replica } = failed()
    replica.write('k', {}, log.writer('w1'))
    replica.loaded('k', { record: EMPTY_RECORD, local: null })
    assert.deepEqual(log.take(), ['load k', 'w1 stored {} as []'])
  })
})

describe('replica: a version vector that has pruned its own entry', () => {
  const later = actorOf(actor('a'), 1)

  /**
   * A replica that has written a1, and then merged a record that prunes its entry. `stale` has a1.
   */
  function pruned(): { bench: Bench; stale: ObjectRecord } {
    const bench = new Bench({ vectorKeep: 1, vectorGraceMs: 100_000 })
    bench.write({ edits: [put('x')] })
    const stale = bench.copy.record
    bench.write({ record: record('{a1 b1@1000 c1@2000} c1=y') })
    return { bench, stale }
  }

  it('is written down with a new epoch in the store that prunes', () => {
    const { bench } = pruned()
    assert.equal(show(bench.copy.record), '{c1} c1=y')
    const { epoch, index } = bench.stores.at(-1) as Store
    assert.deepEqual([epoch, index?.epoch], [1, 1])
  })

  it('begins a new epoch, so that an old copy takes the next write for news', () => {
    const { bench, stale } = pruned()
    bench.write({ edits: [put('z', 'c1')] })
    assert.deepEqual(bench.copy.record.context, { [actor('c')]: 1, [later]: 1 })
    assert.equal(merge(stale, bench.copy.record).siblings.length, 2)
  })

  it('begins a new epoch even after a start, and if the old entry comes back with an old copy', () => {
    const { bench, stale } = pruned()
    bench.restart()
    bench.write({ record: stale })
    bench.write({ edits: [put('z', 'a1 c1')] })
    bench.restart()
    bench.write({ edits: [put('w')] })
    assert.deepEqual(bench.copy.record.context, { [actor('a')]: 1, [actor('c')]: 1, [later]: 2 })
  })

  it('keeps its entry if the disk refused the store', () => {
    const log = new Log()
    const replica = createReplica(log.effect, 0, { vectorKeep: 1, vectorGraceMs: 100_000 })
    replica.write('k', { record: record('{a1 b1@1000 c1@2000} c1=y') }, log.writer('w1'))
    replica.loaded('k', { record: record('{a1} a1=x'), local: null, mark: { n: 3, epoch: 0 } })
    replica.write('k', { edits: [put('z')] }, log.writer('w2'))
    replica.unwritten(0, BROKEN)
    replica.write('k', { edits: [put('v')] }, log.writer('w3'))
    replica.loaded('k', { record: record('{a1} a1=x'), local: null, mark: { n: 3, epoch: 0 } })
    replica.written(1)
    assert.match(log.take().at(-1) ?? '', /^w3 stored \{61 a1\} .* as \[61\]$/)
  })
})

describe('replica: a copy that must not be used', () => {
  const mark = { n: 3, digest: { high: 1, low: 2 }, epoch: 4, goneAt: 0, held: [] }

  it('refuses its readers, is forgotten in a later epoch, and starts afresh', () => {
    const log = new Log()
    const stores: Store[] = []
    const replica = createReplica((effect) => {
      if (effect.type === 'storage.store') stores.push(effect.store)
    })
    replica.read('k', log.reader('r1'))
    replica.disown('k', mark, BROKEN)
    assert.deepEqual(log.take(), ['r1 is refused: STORAGE_FAILED'])
    assert.equal(stores[0]?.forgotten, true)
    assert.equal(stores[0]?.unindex, 3)
    assert.equal(stores[0]?.epoch, 5)
    replica.written(0)
    replica.read('k', log.reader('r2'))
    replica.loaded('k', { record: EMPTY_RECORD, local: null })
    assert.deepEqual(log.take(), ['r2 reads {}'])
  })

  it('takes what is written to it, and tries again after the disk refused', () => {
    const log = new Log()
    const replica = createReplica(log.effect)
    replica.write('k', { record: record('{c1} c1=y') }, log.writer('w1'))
    replica.disown('k', undefined, BROKEN)
    replica.unwritten(0, BROKEN)
    replica.write('k', { record: record('{c1} c1=y') }, log.writer('w2'))
    replica.disown('k', undefined, BROKEN)
    replica.written(1)
    assert.deepEqual(log.take(), [
      'load k',
      'store 0: k {c1} c1=y local=none',
      'w1 is refused: STORAGE_FAILED',
      'load k',
      'store 1: k {c1} c1=y local=none',
      'w2 stored {c1} c1=y as []'
    ])
  })
})
