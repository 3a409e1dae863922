// Tests derived versions, such as those of ticks: they yield to the writes of clients, and dropping
// one loses no client's write. The examples use the notation of words.ts.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createPrng } from '@halley/basics'
import { toLegacyRecord } from '../src/old-data/record.ts'
import { hasSeen, isRemnant, writesOf } from '../src/record/lineage.ts'
import { prune } from '../src/record/pruning.ts'
import {
  applyEdits,
  type Edit,
  EMPTY_RECORD,
  merge,
  type ObjectRecord,
  type Sibling
} from '../src/record/record.ts'
import { withVotes } from '../src/record/seniority.ts'
import { liveSiblings, ownQuorum } from '../src/record/siblings.ts'
import { covers, type Dot } from '../src/record/version.ts'
import { decodeRecord, encodeRecord } from '../src/wire/codec.ts'
import { actor, show, showDot, sibling, vector } from './words.ts'

const TIMERS = [{ name: 'beat', due: 1, every: 1_000, on: 'primary' }] as const

/** The edit that replaces all versions. */
function editOf({ siblings }: ObjectRecord, text: string, derived?: Edit['derived']): Edit {
  const { dot: _, ...content } = sibling(`a1=${text}`)
  const timers = content.code === undefined ? {} : { timers: TIMERS }
  return {
    supersedes: siblings.map(({ dot }) => dot),
    content: { ...content, ...timers },
    ...(derived && { derived })
  }
}

/**
 * The record after the actor `by` has replaced all its versions. Without `derived`, that is a
 * client's write. Otherwise the node has made it itself, as for a tick, and has changed the state
 * or not.
 */
const after = (
  record: ObjectRecord,
  by: string,
  text: string,
  derived?: Edit['derived']
): ObjectRecord => applyEdits(record, actor(by), [editOf(record, text, derived)])

/** The record as it may be stored: without lineages. */
const stripped = toLegacyRecord

/** Merges in both directions, and over the wire. */
function met(a: ObjectRecord, b: ObjectRecord): string {
  assert.equal(
    show(merge(a, b)),
    show(merge(decodeRecord(encodeRecord(b)), decodeRecord(encodeRecord(a))))
  )
  return show(merge(a, b)).replace(/^\{.*\} /, '')
}

const FIRST = after(EMPTY_RECORD, 'a', 'x!timer')
// Two ticks by b: in IDLE neither has changed the state, and in CHANGED the first has.
const IDLE = after(after(FIRST, 'b', 'x!timer', 'unchanged'), 'b', 'x!timer', 'unchanged')
const CHANGED = after(after(FIRST, 'b', 'y!timer', 'changed'), 'b', 'y!timer', 'unchanged')

describe('ticks on one side, and on the other', () => {
  const deleted = after(FIRST, 'c', '†')
  // Each row: the other side's record, and the versions after its merge with IDLE, and with CHANGED
  // if those differ.
  for (const [what, other, withIdle, withChanged = withIdle] of [
    ['an update', after(FIRST, 'c', 'z!timer'), 'c1=z!timer', 'c1=z!timer b2=y!timer'],
    ['a deploy', after(FIRST, 'c', 'x!get'), 'c1=x!get'],
    ['a plain value', after(FIRST, 'c', 'z'), 'c1=z'],
    ['a shorter lifetime', after(FIRST, 'c', 'x!timer@500'), 'c1=x!timer@500'],
    ['a deletion', deleted, 'c1=†'],
    [
      'a deletion, and a new object with the same code',
      after(deleted, 'c', 'z!timer#1'),
      'c2=z!timer'
    ],
    [
      'idle ticks',
      after(FIRST, 'c', 'x!timer', 'unchanged'),
      'c1=x!timer b2=x!timer',
      'b2=y!timer'
    ],
    [
      'ticks that change the state',
      after(FIRST, 'c', 'z!timer', 'changed'),
      'c1=z!timer',
      'c1=z!timer b2=y!timer'
    ],
    [
      'a write that has not seen the object',
      after(EMPTY_RECORD, 'c', 'z!timer'),
      'c1=z!timer b2=x!timer',
      'c1=z!timer b2=y!timer'
    ]
  ] as const)
    it(what, () =>
      assert.deepEqual([met(IDLE, other), met(CHANGED, other)], [withIdle, withChanged])
    )

  it('a deletion, which a write on the side of the ticks survives', () => {
    const ticked = after(after(IDLE, 'b', 'z!timer'), 'b', 'z!timer', 'unchanged')
    assert.equal(met(ticked, deleted), 'c1=† b4=z!timer')
  })
})

// A remnant is a version whose tick has changed the state, but whose write was superseded.
describe('a remnant', () => {
  const both = merge(CHANGED, after(FIRST, 'c', 'z!timer/5.3.3'))

  it('has no timers and no say', () => {
    const [remnant, own] = liveSiblings(both, 0) as [Sibling, Sibling]
    assert.deepEqual([showDot(remnant.dot), remnant.timers, own.timers], ['b2', undefined, TIMERS])
    assert.equal(ownQuorum(both)?.n, 5)
  })

  it('goes with its object', () => {
    const deletion = { ...editOf(both, '†'), supersedes: [{ actor: actor('c'), counter: 1 }] }
    assert.equal(show(applyEdits(both, actor('d'), [deletion])), '{a1 b2 c1 d1} d1=†')
  })
})

describe('a stored merge', () => {
  const apart = merge(FIRST, after(EMPTY_RECORD, 'c', 'z!timer'))
  const merged = after(apart, 'd', 'xz!timer', 'unchanged')

  it('yields to a write that has seen all of its versions', () => {
    assert.equal(met(merged, after(apart, 'e', 'w!timer')), 'e1=w!timer')
    assert.equal(met(merged, after(FIRST, 'e', '†')), 'd1=xz!timer e1=†')
  })

  it('replaces the idle ticks of its versions', () =>
    assert.equal(met(merged, IDLE), 'd1=xz!timer'))
})

it('two merges of rivals, each in favour of another, do not cancel each other out', () => {
  const rival = after(EMPTY_RECORD, 'c', 'z!timer#1')
  const votedBy = (voter: string, held: ObjectRecord) =>
    withVotes(merge(FIRST, rival), held, { voter, n: 3, now: 0 })
  const forFirst = after(votedBy('d', FIRST), 'd', 'xz!timer', 'unchanged')
  const seen = votedBy('e', rival)
  assert.equal(
    met(forFirst, after(seen, 'e', 'xz!timer#1', 'unchanged')),
    'd1=xz!timer e1=xz!timer'
  )
  // The first merge may also arrive while the second one runs.
  const edit = editOf(seen, 'xz!timer#1', 'unchanged')
  assert.equal(applyEdits(merge(seen, forFirst), actor('e'), [edit], 0, seen).siblings.length, 2)
})

it('a write and a tick are concurrent if one has arrived since the other read the object', () => {
  const deleted = after(FIRST, 'c', '†')
  assert.equal(
    show(applyEdits(IDLE, actor('c'), [editOf(FIRST, '†')], 0, FIRST)),
    '{a1 b2 c1} c1=†'
  )
  assert.equal(
    show(applyEdits(deleted, actor('b'), [editOf(FIRST, 'y!timer', 'changed')], 0, FIRST)),
    '{a1 b1 c1} c1=†'
  )
})

it('a client has seen a version if only its timers have changed since', () => {
  const seen = (record: ObjectRecord, context: string) =>
    hasSeen(vector(context), record.siblings[0] as Sibling)
  assert.deepEqual(
    [seen(IDLE, 'a1'), seen(IDLE, ''), seen(CHANGED, 'a1'), seen(CHANGED, 'a1 b1')],
    [true, false, false, true]
  )
})

it('a stored write that has copied the lineage is not taken for a tick', () => {
  const [ticked] = IDLE.siblings as [Sibling]
  const written = {
    context: vector('a1 b3'),
    siblings: [{ ...ticked, dot: { ...ticked.dot, counter: 3 } }]
  }
  assert.equal(met(written, after(FIRST, 'c', '†')), 'c1=† b3=x!timer')
})

it('ticks keep the entry of their write from being pruned', () => {
  const ticked = applyEdits(IDLE, actor('b'), [editOf(IDLE, 'x!timer', 'unchanged')], 1_000_000)
  assert.deepEqual(prune(ticked, { keep: 1, graceMs: 1_000 }).context, vector('a1 b3'))
})

describe('in random histories', () => {
  /**
   * Returns the replicas' records, the writes that no client has superseded, and those that one
   * has.
   */
  function history(seed: number, strips: boolean) {
    const prng = createPrng(`lineage ${seed}`)
    const records = [FIRST, FIRST, FIRST, FIRST]
    /** The clients' writes behind each version, which the records need not know. */
    const behind = new Map<string, readonly Dot[]>([['a1', writesOf(FIRST.siblings[0] as Sibling)]])
    const [written, superseded] = [new Set(['a1']), new Set<string>()]
    for (let step = 0; step < 25; step++) {
      const at = prng.below(records.length)
      const record = records[at] as ObjectRecord
      if (prng.chance(0.45)) {
        const other = prng.pick(records)
        records[at] = merge(record, strips && prng.chance(0.3) ? stripped(other) : other)
        continue
      }
      const derived = prng.pick([undefined, 'unchanged', 'unchanged', 'changed'] as const)
      const parents = record.siblings.filter(({ code }) => prng.chance(0.7) && (code || !derived))
      if (derived && parents.length === 0) continue
      const text = derived ? `${step}!timer` : prng.pick(['†', `${step}!timer`, `${step}!timer`])
      const edit = editOf({ ...record, siblings: parents }, text, derived)
      const isIdle = derived === 'unchanged' && parents.length === 1
      const by = actor('bcde'[at] as string)
      records[at] = applyEdits(record, by, [
        isIdle ? { ...edit, content: parents[0] as Sibling } : edit
      ])
      const dot = { actor: by, counter: (record.context[by] ?? 0) + 1 }
      const writes = parents.flatMap((parent) => behind.get(showDot(parent.dot)) ?? [])
      behind.set(showDot(dot), derived ? writes : [dot])
      if (derived) continue
      written.add(showDot(dot))
      for (const write of writes) superseded.add(showDot(write))
    }
    const { context, siblings } = records.reduce(merge)
    return { context, siblings, behind, superseded, standing: written.difference(superseded) }
  }

  for (const strips of [false, true])
    it(`no write is lost${strips ? ', even if lineages are lost' : ', and none comes back'}`, () => {
      for (let seed = 1; seed <= 400; seed++) {
        const { context, siblings, behind, standing, superseded } = history(seed, strips)
        const held = siblings.flatMap(({ dot }) => behind.get(showDot(dot)) ?? []).map(showDot)
        assert.deepEqual([...standing.difference(new Set(held))], [], `lost with seed ${seed}`)
        assert.ok(siblings.every(({ dot }) => covers(context, dot)))
        if (strips) continue
        const continued = siblings
          .filter((version) => !isRemnant(version))
          .flatMap(writesOf)
          .map(showDot)
        assert.deepEqual(
          [...superseded.intersection(new Set(continued))],
          [],
          `back with seed ${seed}`
        )
      }
    })
})
