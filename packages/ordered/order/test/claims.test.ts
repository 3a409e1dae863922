// Unique keys at the moments that the simulator rarely hits: a leader fails while an entry or a
// claim of its own is undecided.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { indexId } from '@halley/class-model'
import { encodeValue, type NodeId, orderedKey, sha256, stubOf } from '@halley/model'
import { groupOf } from '../src/groups/group-of.ts'
import { Cluster, NODES, run, withCode } from './cluster.ts'

const definition = { key: ['name'], unique: true }

const source = stubOf({ version: 1, hash: '0'.repeat(64) })
const code = { source, hash: sha256(source), handlers: [] }

/** An instance in each group. */
const [LOW, HIGH] = [0, 1].map((group) =>
  Array.from('abcdefgh', (id) => orderedKey(`user/${id}`)).find((key) => groupOf(key, 2) === group)
) as [string, string]

function start() {
  const cluster = new Cluster({ orderedGroups: 2 })
  const wanted = { className: 'user', definition, declared: new Map() }
  cluster.indexes = { revision: 1, indexes: new Map([[indexId('user', definition), wanted]]) }
  cluster.run = (event) => run(withCode(event, code))
  /** Sends the put, and lets no time pass. Returns a function that gives its outcome so far. */
  const take = (node: NodeId, key: string, name: string, more = {}) => {
    let outcome = 'waits'
    cluster.at(node, (core) =>
      core.request(
        { op: 'put', key, value: encodeValue({ name }), ...more },
        { id: node },
        (response) => {
          outcome = response.ok ? 'taken' : response.failure.code
        }
      )
    )
    return () => outcome
  }
  const awaited = (outcome: () => string): string => {
    cluster.pass(20_000, () => outcome() !== 'waits')
    return outcome()
  }
  for (const node of NODES) for (const key of [LOW, HIGH]) awaited(take(node, key, key))
  cluster.pass(5_000)
  const appends = (group: number) =>
    cluster.sent.filter(
      ({ message }) =>
        message.group === group && message.type === 'raft' && message.rpc.type === 'append'
    )
  const [low, high] = [0, 1].map((group) => appends(group).at(-1)?.from) as [NodeId, NodeId]
  assert.notEqual(low, high)
  return { cluster, take, awaited, appends, low, high }
}

for (const [what, name, outcome] of [
  ['gives up a key leaves it taken', LOW, 'UNIQUE_TAKEN'],
  ['takes a key leaves it free', 'new', 'taken']
] as const)
  test(`an entry that is never committed and ${what}`, () => {
    const { cluster, take, awaited, low, high } = start()
    cluster.isCut = (from, _, messages) =>
      from === low && messages.some(({ type, group }) => type === 'raft' && group === 0)
    take(low, LOW, 'new')
    cluster.pass(100)
    const rival = take(high, HIGH, name)
    cluster.pass(200)
    assert.equal(rival(), 'waits')
    cluster.stop(low)
    assert.equal(awaited(rival), outcome)
  })

test('a deposed leader cannot use an answer that comes late', () => {
  const { cluster, take, awaited, low, high } = start()
  cluster.isCut = (from, to) => to === low && from !== low
  cluster.sent.length = 0
  const deposed = take(low, LOW, 'new')
  const late = cluster.sent.filter(({ to, message }) => to === low && message.type === 'answer')
  assert.ok(late.length > 0)
  cluster.paused.add(low)
  cluster.isCut = (from, to) => from === low || to === low
  assert.equal(awaited(take(high, HIGH, 'new')), 'taken')
  for (const { from, message } of late) cluster.inject(from, low, message)
  cluster.paused.clear()
  cluster.isCut = () => false
  assert.equal(awaited(deposed), 'UNIQUE_TAKEN')
})

test('an expired instance is removed before its key is given to another', () => {
  const { cluster, take, awaited, appends, low, high } = start()
  assert.equal(awaited(take(low, LOW, 'brief', { expiresAt: cluster.wall(low) + 300 })), 'taken')
  assert.equal(take(high, HIGH, 'brief')(), 'UNIQUE_TAKEN')
  // Without a tick, no timer removes the instance.
  cluster.now += 400
  cluster.sent.length = 0
  assert.equal(take(high, HIGH, 'brief')(), 'taken')
  assert.ok(appends(0).length > 0)
})
