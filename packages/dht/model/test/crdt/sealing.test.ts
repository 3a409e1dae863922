// A record tells the crdt fields of a new version whether it has siblings. Only a version without
// them may archive its node's earlier writes, because an archive counts all of those as seen.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readHeadOfTree } from '../../src/crdt/codec.ts'
import { CRDT_MARK } from '../../src/crdt/declaration.ts'
import { isArchive } from '../../src/crdt/writers.ts'
import { encodeValue, splitState, writtenState } from '../../src/index.ts'
import { applyEdits, EMPTY_RECORD, type Sibling } from '../../src/record/record.ts'
import { code, life } from '../words.ts'
import { created, merge, plainOf } from './replica.ts'
import { record, SET } from './types.ts'

const TYPE = record({ items: SET })
const CODE = { ...code('update'), handlers: ['onUpdate', CRDT_MARK] }
const START = Date.UTC(2030, 0, 1)

/** More than the starts whose writes a state remembers one by one. */
const STARTS = [2, 3, 4, 5, 6, 7, 8]

/** One node, which restarts before each write, and adds the number of that start to a set. */
class RestartingNode {
  record = EMPTY_RECORD

  add(start: number, to: Pick<Sibling, 'state'> & Partial<Sibling>): Sibling {
    const actor = `${start.toString(16).padStart(10, '0')}aaaaaa`
    const writtenAt = START + start * 1_000
    const { items } = plainOf(to.state) as { items: Set<number> }
    const plain = encodeValue({ items: items.add(start) })
    const state = writtenState({ state: to.state, writtenAt: START }, plain, [], writtenAt)
    const content = { kind: 'value', code: CODE, state, born: life('0'), writtenAt } as const
    const supersedes = to.dot === undefined ? [] : [to.dot]
    this.record = applyEdits(this.record, actor, [{ supersedes, content }])
    return this.record.siblings.find(({ dot }) => dot.actor === actor)!
  }
}

test("a sibling's write survives the merge, however often its node has restarted beside it", () => {
  const node = new RestartingNode()
  let latest = node.add(0, created(TYPE, START))
  node.add(1, latest)
  for (const start of STARTS) latest = node.add(start, latest)

  const versions = node.record.siblings.map(({ state }) => ({
    state,
    operations: new Set<never>()
  }))
  assert.equal(versions.length, 2)
  assert.deepEqual(plainOf(merge(TYPE, versions).state), { items: new Set([0, 1, ...STARTS]) })
})

test('without a sibling, the writes of earlier starts are archived', () => {
  const node = new RestartingNode()
  let latest = node.add(0, created(TYPE, START))
  for (const start of STARTS) latest = node.add(start, latest)

  const head = readHeadOfTree(splitState(latest.state).bookkeeping!)
  const { writers } = head.read(head.node, plainOf(latest.state))
  assert.ok(writers.lines.some(isArchive))
})
