// Indexes in the groups: what a query costs and confirms, and how an index gets over changes that
// bypassed it, recoveries, damage and its removal.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type IndexDefinition, indexId, itemOfEntry, spanOfRange } from '@halley/class-model'
import {
  encodeValue,
  type Failure,
  type NodeId,
  orderedKey,
  sha256,
  stubOf,
  type Value
} from '@halley/model'
import type { IndexAnswer, IndexQuestion } from '../src/indexes/format.ts'
import type { OrderOptions } from '../src/options.ts'
import { Cluster, NODES, run, withCode } from './cluster.ts'

const SCORES: IndexDefinition = { key: ['score'] }
const id = indexId('player', SCORES)
const span = spanOfRange(SCORES, {})

const source = stubOf({ version: 1, hash: '0'.repeat(64) })
const code = { source, hash: sha256(source), handlers: [] }

function start(options: Partial<OrderOptions> = {}, nodes = NODES) {
  const cluster = new Cluster(options, nodes)
  cluster.run = (event) => run(withCode(event, code))
  const declare = (isDeclared: boolean): void => {
    const wanted = { className: 'player', definition: SCORES, declared: new Map() }
    const revision = (cluster.indexes?.revision ?? 0) + 1
    cluster.indexes = { revision, indexes: new Map(isDeclared ? [[id, wanted]] : []) }
  }
  const put = (name: string, score: Value, node = 'a', more = {}) =>
    cluster.request(node, {
      op: 'put',
      key: orderedKey(`player/${name}`),
      value: encodeValue({ score }),
      ...more
    })
  const ask = (question: IndexQuestion, node = 'a') =>
    cluster.answer<IndexAnswer | Failure>(node, (core, done) =>
      core.ask({ kind: 'index', question }, done)
    )
  const answer = (question: IndexQuestion, node = 'a'): IndexAnswer => {
    const found = ask(question, node)
    return 'code' in found ? assert.fail(found.message) : found
  }
  /** The ids in the order of the index, or why there are none. */
  const ids = (node = 'a', limit = 1_000): string => {
    const found = ask({ op: 'page', id, span, limit }, node)
    if ('code' in found) return found.code
    return found.ready < found.all
      ? 'building'
      : found.entries.map((entry) => itemOfEntry(SCORES, entry).id).join()
  }
  const leader = (): NodeId =>
    cluster.sent.findLast(({ message }) => message.type === 'raft' && message.rpc.type === 'append')
      ?.from as NodeId
  const storedBytes = (): number =>
    cluster.answer('a', (core, done) => done(core.condition.storedBytes))
  const keysAt = (node: NodeId) =>
    [...(cluster.disks.get(node)?.values.keys() ?? [])].filter((key) => /^G.d[XY]/s.test(key))
  declare(true)
  assert.ok(put('ann', 2).ok && put('bob', 1).ok)
  cluster.pass(5_000)
  return { cluster, declare, put, ask, answer, ids, leader, storedBytes, keysAt }
}

test('a query takes one request and one confirmation for each other node, and leaves most groups quiescent', () => {
  const { cluster, ids } = start({ orderedGroups: 12, restMs: 3_000 })
  cluster.listOf = (group) => NODES.map((_, at) => NODES[(group + at) % 3] as NodeId)
  cluster.pass(20_000)
  cluster.sent.length = 0
  assert.equal(ids(), 'bob,ann')
  const sent = Map.groupBy(cluster.sent, ({ message }) => message.type)
  assert.deepEqual([sent.get('ask')?.length, sent.get('confirm')?.length], [2, 2])
  assert.equal(new Set(sent.get('raft')?.map(({ message }) => message.group)).size, 3)
})

test('a deposed leader that does not know it yet answers no query', () => {
  const { cluster, put, ids, leader } = start()
  const old = leader()
  const other = NODES.find((node) => node !== old) as NodeId
  cluster.isCut = (from, to) => from === old || to === old
  cluster.paused.add(old)
  assert.ok(put('cy', 0, other).ok)
  // Only the answers to its confirmations reach it.
  cluster.isCut = (_, to, messages) =>
    to === old && messages.some(({ type }) => type !== 'confirmed')
  const answers: unknown[] = []
  cluster.at(old, (core) =>
    core.ask({ kind: 'index', question: { op: 'page', id, span, limit: 5 } }, (answer) =>
      answers.push(answer)
    )
  )
  const terms = cluster.sent.flatMap(({ from, message }) =>
    from === other && message.type === 'raft'
      ? { group: 0, epoch: 0, term: message.rpc.term, nonce: message.from.slice(0, 16) }
      : []
  )
  const query = {
    kind: 'index',
    groups: [0],
    terms: terms.slice(-1),
    question: { op: 'page', id, span, limit: 5 }
  } as const
  cluster.sent.length = 0
  cluster.inject(other, old, { type: 'ask', group: 0, epoch: 0, origin: other, id: 1, query })
  assert.deepEqual(answers, [])
  assert.ok(
    cluster.sent.every(
      ({ message }) => message.type !== 'answer' || message.result.kind === 'elsewhere'
    )
  )
  cluster.paused.clear()
  cluster.isCut = () => false
  assert.equal(ids(old), 'cy,bob,ann')
})

test('a change of the leader keeps the index, but a change that has bypassed it makes it be built again', () => {
  const { cluster, declare, put, ids, keysAt } = start()
  const restart = (): void => {
    for (const node of NODES) cluster.start(node)
    assert.ok(put('bob', 1).ok)
  }
  const before = keysAt('a').sort()
  restart()
  assert.equal(ids(), 'bob,ann')
  cluster.pass(2_000)
  assert.deepEqual(keysAt('a').sort(), before)

  // Plays a release without indexes, which stores their keys but never reads them.
  for (const disk of cluster.disks.values()) disk.hidden = /^G.d[XY]/s
  cluster.indexes = undefined
  restart()
  assert.ok(put('ann', 0).ok)
  cluster.pass(2_000)
  for (const disk of cluster.disks.values()) disk.hidden = undefined
  declare(true)
  restart()
  assert.match(ids(), /^(building|ann,bob)$/)
  cluster.pass(2_000)
  assert.equal(ids(), 'ann,bob')
  assert.equal(keysAt('a').length, before.length)
})

test('a group counts the versions and the wrong types, and counts again if the census is behind the index', () => {
  const { cluster, put, answer } = start()
  const census = () => {
    const { versions, count, unindexed } = answer({ op: 'count', id, span, types: ['number'] })
    return [versions?.map(({ version }) => version), count, unindexed]
  }
  const restart = (): void => {
    for (const node of NODES) cluster.start(node)
    assert.ok(put('bob', 1).ok)
  }
  assert.ok(put('cy', 'many').ok)
  restart()
  assert.deepEqual(census(), [[1], 2, 1])

  // Plays a leader that keeps the index up to date, but leaves the census as it was.
  const censusKeys = (values: Map<string, Uint8Array>) =>
    [...values].filter(([key]) => /^G.dY.{6}[bc]/s.test(key))
  cluster.pass(5_000)
  const stale = [...cluster.disks.values()].map(
    ({ values }) => [values, censusKeys(values)] as const
  )
  assert.ok(stale.every(([, pairs]) => pairs.length === 3))
  restart()
  assert.ok(put('ann', 'few').ok)
  cluster.pass(5_000)
  for (const [values, pairs] of stale) for (const [key, value] of pairs) values.set(key, value)
  restart()
  cluster.pass(2_000)
  assert.deepEqual(census(), [[1], 1, 2])
})

test('a recovery builds the index again, since it may continue from a part of a snapshot', () => {
  const { cluster, ids, keysAt } = start()
  cluster.disks.get('a')?.values.delete(keysAt('a').find((key) => key.endsWith('ann')) as string)
  for (const node of ['b', 'c']) cluster.disks.get(node)?.values.clear()
  for (const node of NODES) cluster.start(node)
  cluster.answer('a', (core, done) => core.recover(done))
  cluster.pass(5_000)
  assert.equal(ids(), 'bob,ann')
})

test('a damaged entry is not left out, and the index is built again', () => {
  const { cluster, ids, leader, keysAt } = start()
  const key = keysAt(leader()).find((one) => one.endsWith('ann')) as string
  cluster.disks.get(leader())?.values.set(key, new Uint8Array(0))
  assert.equal(ids(), 'building')
  cluster.pass(2_000)
  assert.equal(ids(), 'bob,ann')
})

test('an index counts as stored data, waits for room, and gives it back when it is removed', () => {
  const { cluster, declare, put, answer, ids, storedBytes, keysAt } = start({ storageBytes: 3_000 })
  const indexBytes = answer({ op: 'status', id }).bytes
  const withIndex = storedBytes()
  declare(false)
  cluster.pass(3_000)
  assert.deepEqual([storedBytes(), NODES.flatMap(keysAt)], [withIndex - indexBytes, []])
  assert.ok(indexBytes > 0)

  const long = 'x'.repeat(700)
  assert.ok(put('ann', long).ok && put('bob', long).ok)
  declare(true)
  cluster.pass(3_000)
  assert.match(answer({ op: 'status', id }).stalled ?? '', /3000 are allowed/)
  assert.ok(put('bob', 1).ok)
  cluster.pass(3_000)
  assert.equal(ids(), 'bob,ann')
  const refused = put('bob', long)
  assert.equal(refused.ok || refused.failure.code, 'STORAGE_EXCEEDED')
})

test('an instance is gone when its lifetime ends, also while timers are paused', () => {
  const { cluster, put, answer, ids } = start()
  assert.ok(put('cy', 0, 'a', { expiresAt: cluster.wall('a') + 1_000 }).ok)
  const pause = { kind: 'step', cut: '0'.repeat(16), step: 'paused', leaseMs: 60_000 } as const
  cluster.answer('a', (core, done) => core.ask({ ...pause, group: 0 }, done))
  assert.equal(ids(), 'cy,bob,ann')
  cluster.pass(2_000)
  assert.deepEqual([ids(), answer({ op: 'count', id, span }).count], ['bob,ann', 2])
})

test('a long count continues where it has stopped', () => {
  const { put, answer } = start({ orderedGroups: 2 })
  const scores = Array.from({ length: 1_000 }, (_, at) => at)
  for (let at = 0; at < 40; at++) assert.ok(put(`p${at}`, scores).ok)
  for (let at = 0; at < 6; at++) assert.ok(put(`odd${at}`, {}).ok)
  const range = spanOfRange(SCORES, { where: { score: { gte: 10 } } })
  const { count, unindexed } = answer({ op: 'count', id, span: range }, 'b')
  assert.deepEqual([count, unindexed], [40 * 990, 6])
})
