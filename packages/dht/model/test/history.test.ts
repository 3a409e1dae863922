// Tests histories and the rules that read them, where the test network cannot reach: copied
// histories, limits, and many random partitions.
// A history says which write last changed each part of a version (src/record/history.ts), so that
// concurrent changes of different parts can be combined.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createPrng } from '@halley/basics'
import { dotSetOf, hasDot, intersects, isSubset, unionOf } from '../src/record/dot-set.ts'
import { combine } from '../src/record/reconcile.ts'
import {
  applyEdits,
  CONTENT_FIELDS,
  type Content,
  EMPTY_RECORD,
  merge,
  type ObjectRecord,
  type Sibling
} from '../src/record/record.ts'
import { activeSiblings, endOfLife, needsMerge, ownQuorum } from '../src/record/siblings.ts'
import type { Timer } from '../src/record/timer.ts'
import { includesDot } from '../src/record/version.ts'
import { decodeRecord, encodeRecord } from '../src/wire/codec.ts'
import { sibling } from './words.ts'

const actor = (number: number) => number.toString(16).padStart(16, 'a')
const timer = (due: number, name = 'lease'): Timer => ({ name, due, on: 'primary' })
const state = (text: string) => ({ state: new Uint8Array(Buffer.from(text)) })
const textOf = (version: Sibling) => Buffer.from(version.state).toString()

/** An object with the state `x`, and a timer that is due at 1. */
const FIRST = applyEdits(EMPTY_RECORD, actor(0), [
  { supersedes: [], content: { ...sibling('a1=x!timer'), ...state('x'), timers: [timer(1)] } }
])

/** The record after a client's write to one version, as another node receives it. */
function write(
  record: ObjectRecord,
  by: number,
  change: Partial<Content>,
  version = activeSiblings(record, 0).at(-1)!
) {
  const { siblings } = record
  const supersedes = siblings
    .map(({ dot }) => dot)
    .filter((dot) => dot === version.dot || hasDot(version.history?.ancestors ?? [], dot))
  const edit = { supersedes, content: { ...version, ...change }, basis: { version, siblings } }
  return decodeRecord(encodeRecord(applyEdits(record, actor(by), [edit])))
}

/** The state and the due times of each version, after the records have met. */
function met(...records: ObjectRecord[]): string[] {
  return activeSiblings(records.reduce(merge), 0)
    .map((version) => [textOf(version), ...(version.timers ?? []).map(({ due }) => due)].join(' '))
    .sort()
}

// Two concurrent writes: one changes only the state, and the other only the timer.
const LETTER = write(FIRST, 1, state('letter'))
const RENEWED = write(FIRST, 2, { timers: [timer(2)] })

it('a set of dots has exactly the dots that it was made of', () => {
  const prng = createPrng('dots')
  const all = [0, 1].flatMap((by) =>
    Array.from({ length: 8 }, (_, at) => ({ actor: actor(by), counter: at + 1 }))
  )
  const draw = () => Array.from({ length: prng.below(12) }, () => prng.pick(all))
  for (let round = 0; round < 300; round++) {
    const some = draw()
    const others = draw()
    const a = unionOf([dotSetOf(some)])
    const b = unionOf([dotSetOf(others)])
    for (const dot of all)
      assert.equal(hasDot(unionOf([a, b]), dot), includesDot([...some, ...others], dot))
    assert.equal(
      intersects(a, b),
      some.some((dot) => includesDot(others, dot))
    )
    assert.equal(
      isSubset(a, b),
      some.every((dot) => includesDot(others, dot))
    )
  }
})

it('versions that count as one are stored as one, and equal results are not stored again', () => {
  const both = merge(LETTER, RENEWED)
  const stored = merge(write(both, 3, {}), write(both, 4, {}))
  assert.deepEqual([met(both), needsMerge(both, 0)], [['letter 2'], true])
  assert.deepEqual([met(stored), needsMerge(stored, 0)], [['letter 2'], false])
})

it('replicas purge and place a record by the settings that count', () => {
  const quorum = { n: 5, r: 3, w: 3 }
  const both = merge(write(FIRST, 0, { expiresAt: 9, quorum }), write(LETTER, 1, {}))
  assert.deepEqual([endOfLife(both), ownQuorum(both)], [9, quorum])
})

it('versions that await onMerge are not purged by a lifetime that only one has chosen', () => {
  const code = { ...FIRST.siblings[0]!.code!, handlers: ['onMerge'] }
  const first = write(FIRST, 0, { code, expiresAt: 50 })
  const short = write(first, 1, { ...state('a'), expiresAt: 9 })
  assert.equal(endOfLife(merge(short, write(first, 2, state('b')))), 50)
  assert.equal(endOfLife(merge(short, write(first, 2, { timers: [timer(2)] }))), 9)
})

it('a merged lifetime yields only to a later change by the side that it came from', () => {
  const short = write(FIRST, 1, { expiresAt: 20 })
  const long = write(FIRST, 2, { expiresAt: 30 })
  const merged = write(merge(short, long), 3, {})
  const endWith = (other: ObjectRecord) =>
    endOfLife(merge(merged, write(other, 4, { expiresAt: 10 })))
  assert.deepEqual([endWith(short), endWith(long)], [30, 10])
})

it('a merged timer outlives a clearing that has missed one of its settings, and no other', () => {
  const [early, late] = [RENEWED, write(FIRST, 3, { timers: [timer(3)] })]
  const cleared = (record: ObjectRecord, by: number) =>
    write(record, by, { timers: undefined } as never)
  const afterMergeWith = (other: ObjectRecord) =>
    met(write(merge(early, other), 4, {}), cleared(early, 5))
  assert.deepEqual([afterMergeWith(late), afterMergeWith(cleared(FIRST, 3))], [['x 2'], ['x']])
})

it('a second change of the quorum beats the first', () => {
  const first = write(FIRST, 1, { quorum: { n: 4, r: 2, w: 2 } })
  const second = write(first, 2, { quorum: { n: 5, r: 3, w: 3 } })
  assert.equal(ownQuorum(merge(second, write(first, 3, state('letter'))))?.n, 5)
})

it('an upgrade yields to the upgraded write of the other side, also after a renewal', () => {
  const code = sibling('a1=x!get').code!
  const deployed = write(write(FIRST, 2, { code, ...state('X') }), 2, { timers: [timer(2)] })
  assert.deepEqual(met(deployed, write(LETTER, 1, { code, ...state('LETTER') })), ['LETTER 2'])
})

it('a put of signed code stays apart from a concurrent write to the unsigned code', () => {
  const signed = write(FIRST, 2, { code: { ...FIRST.siblings[0]!.code!, signature: 'signed' } })
  assert.deepEqual(met(signed, LETTER), ['letter 1', 'x 1'])
})

it('two equal changes do not yield to a version that continues only one of them', () => {
  const twin = write(FIRST, 2, state('letter'))
  const both = write(merge(LETTER, twin), 3, {})
  assert.deepEqual(met(both, write(twin, 2, state('later'))), ['later 1', 'letter 1'])
})

it('a stored write that has copied the history is not taken for unchanged', () => {
  const dot = { actor: actor(2), counter: 2 }
  const old = {
    context: { ...RENEWED.context, [dot.actor]: 2 },
    siblings: [{ ...RENEWED.siblings[0]!, ...state('old'), dot }]
  }
  assert.deepEqual(met(old, LETTER), ['letter 1', 'old 2'])
})

describe('a history stays small', () => {
  const afterWriters = (record: ObjectRecord, from: number, count: number) =>
    Array.from({ length: count }).reduce<ObjectRecord>(
      (before, _, at) => write(before, from + at, state(`${from + at}`)),
      record
    )

  it('and remembers an old timer through 20 coordinators after its renewal', () => {
    const aged = afterWriters(RENEWED, 300, 40)
    const renewed = afterWriters(write(aged, 3, { timers: [timer(3)] }), 400, 19)
    assert.deepEqual(met(renewed, write(aged, 4, state('letter'))), ['418 3', 'letter 3'])
  })

  it('and still clears a timer whose name it has no room for', () => {
    let record = FIRST
    for (let round = 0; round < 3; round++) {
      const timers = Array.from({ length: 16 }, (_, at) =>
        timer(5, `${round} ${at}`.padEnd(64, '.'))
      )
      record = write(record, 2, { timers })
      assert.ok(CONTENT_FIELDS.sizeOf(record.siblings[0]!) < 2_100)
    }
    assert.deepEqual(met(record, LETTER), [`letter${' 5'.repeat(16)}`])
  })
})

it('in random partitions no state is lost, and a timer has the time of a change that nobody has overwritten', () => {
  for (let seed = 1; seed <= 150; seed++) {
    const prng = createPrng(`history ${seed}`)
    /** Each replica's record, and the due times that were overwritten as far as it knows. */
    const replicas = [1, 2, 3].map((by) => ({ by, record: FIRST, known: new Set([1]) }))
    const marks = new Set(['x'])
    const overwritten = new Set<number>()
    const marksIn = (versions: readonly Sibling[]) =>
      new Set(versions.flatMap((one) => textOf(one).split(',')))
    for (let step = 2; step < 22; step++) {
      const replica = prng.pick(replicas)
      const { record, by } = replica
      const members = activeSiblings(record, 0)
      const host = prng.pick(members)
      const action = prng.pick(['receive', 'receive', 'mark', 'move', 'merge'])
      if (action === 'receive') {
        const other = prng.pick(replicas)
        replica.record = merge(record, other.record)
        replica.known = replica.known.union(other.known)
      } else if (action === 'mark') {
        replica.record = write(record, by, state(`${textOf(host)},${step}`), host)
        marks.add(`${step}`)
      } else if (action === 'move') {
        replica.record = write(record, by, { timers: [timer(step)] }, host)
        for (const due of replica.known) overwritten.add(due)
        replica.known.add(step)
      } else
        replica.record = write(
          record,
          by,
          {},
          combine({ host, members }, state([...marksIn(members)].join()).state)
        )
    }
    const versions = activeSiblings(replicas.map(({ record }) => record).reduce(merge), 0)
    assert.deepEqual(marksIn(versions), marks, `seed ${seed}`)
    for (const { timers } of versions) assert.ok(!overwritten.has(timers![0]!.due), `seed ${seed}`)
  }
})
