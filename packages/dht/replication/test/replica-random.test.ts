// The replica under random writes and disk failures, compared with a list of what was acknowledged.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { decodeValue, EMPTY_RECORD, includes, type ObjectRecord } from '@halley/model'
import * as fc from 'fast-check'
import { actor, show, showDot } from '../../model/test/words.ts'
import { REPLICATION_DEFAULTS } from '../src/options.ts'
import type { Copy, Store } from '../src/replica/copy.ts'
import type { Replica, ReplicaEffect } from '../src/replica/replica.ts'
import { createReplica } from './replica-set-up.ts'
import { BROKEN, put } from './words.ts'

const steps = fc.array(
  fc.constantFrom(
    'write',
    'write',
    'merge',
    'succeed',
    'succeed',
    'fail',
    'load',
    'crash',
    'late crash'
  ),
  {
    maxLength: 60
  }
)

it('no dot names two versions, and nothing acknowledged is lost', async () => {
  await fc.assert(fc.property(steps, play), { seed: 1, numRuns: 500 })
})

function play(steps: readonly string[]): void {
  let disk: Copy = { record: EMPTY_RECORD, local: null }
  let stores: { id: number; store: Store }[] = []
  let loads = 0
  let starts = 0
  const start = (): Replica => {
    const emit = (effect: ReplicaEffect): void => {
      if (effect.type === 'storage.load') loads++
      else if (effect.type === 'storage.store') stores.push(effect)
    }
    return createReplica(emit, 0, REPLICATION_DEFAULTS, actor(`a${starts++}`))
  }
  let replica = start()
  /** The version that other nodes know under a dot. */
  const told = new Map<string, string>()
  const tell = ({ siblings }: ObjectRecord): void => {
    for (const { dot, state } of siblings) {
      const version = String(decodeValue(state, 'a state'))
      assert.equal(told.get(showDot(dot)) ?? version, version, `${showDot(dot)} names two versions`)
      told.set(showDot(dot), version)
    }
  }
  const acknowledged: ObjectRecord[] = []
  let writes = 0
  let others = 0
  const writer = {
    made: tell,
    stored: (record: ObjectRecord) => {
      assert.ok(
        includes(disk.record, record),
        `${show(record)} was acknowledged, ${show(disk.record)} is durable`
      )
      acknowledged.push(record)
      tell(record)
    },
    refused: () => {}
  }
  for (const step of steps) {
    if (step === 'write') replica.write('k', { edits: [put(`x${writes++}`)] }, writer)
    if (step === 'merge') {
      const context = { [actor('b')]: ++others }
      replica.write('k', { record: { context, siblings: [] } }, writer)
    }
    if (step === 'load' && loads > 0) {
      loads--
      replica.loaded('k', disk)
    }
    const next = step === 'succeed' || step === 'fail' ? stores.shift() : undefined
    if (next !== undefined && step === 'fail') replica.unwritten(next.id, BROKEN)
    if (next !== undefined && step === 'succeed') {
      disk = after(disk, next.store)
      replica.written(next.id)
    }
    // The disk may have the store or not: nobody was told.
    if (step === 'late crash' && stores[0] !== undefined) disk = after(disk, stores[0].store)
    if (step.endsWith('crash')) {
      ;[stores, loads] = [[], 0]
      replica = start()
    }
    assert.ok(stores.length <= 1, 'one store at a time')
  }
  for (const record of acknowledged)
    assert.ok(includes(disk.record, record), `${show(record)} was lost`)
}

function after(disk: Copy, { record, local }: Store): Copy {
  return { record: record ?? disk.record, local: local ?? disk.local }
}
