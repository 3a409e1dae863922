// Imports that arrive together are stored in batches, with the guarantees of single requests.
//
// There are five nodes (small-cluster.ts). A key's first letter names its coordinator, so the homes
// of `b1` are B, C and D. A batch takes these steps:
//
//   import-many          the origin sends it to the coordinator
//   probe-many, flags    the coordinator asks the other nodes whether the keys are free
//   confirm, confirmed   it asks the origin for permission to write
//   write-many, flags    it sends the copies to the other homes
//   imported             it answers the origin
//
// An import that is made "alone" travels as an ordinary `request`.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type ClientRequest,
  type Content,
  encodeValue,
  type Message,
  type ObjectRecord,
  restoreRequest
} from '@halley/model'
import { Objects } from '@halley/objects'
import { record } from '../../../../dht/model/test/words.ts'
import { NODE_DEFAULTS } from '../../src/cores/options.ts'
import { SmallCluster } from './small-cluster.ts'

const IF_ABSENT = { noneMatch: '*' } as const
const QUORUM = { n: 3, r: 2, w: 2 }

function imported(more: Partial<Content> = {}): ObjectRecord {
  const dot = { actor: '0'.repeat(16), counter: 1 }
  const version = { dot, born: dot.actor, writtenAt: 0, state: encodeValue('new'), ...more }
  return { context: { [dot.actor]: 1 }, siblings: [{ kind: 'value', ...version }] }
}

function imports(keys: readonly string[], conditions = {}, value = imported()): ClientRequest[] {
  return keys.map((key) => restoreRequest(key, value, conditions))
}

function put(key: string, conditions = {}): ClientRequest {
  return { op: 'put', key, value: encodeValue('own'), over: 'set', conditions }
}

function numbered(prefix: string, length: number): string[] {
  return Array.from({ length }, (_, at) => prefix + at)
}

const all = (outcome: string, length: number) => Array.from({ length }, () => outcome)

/** A cluster that keeps back the messages of one type. */
function holding(type: Message['type']): SmallCluster {
  const cluster = new SmallCluster()
  cluster.holds = ({ message }) => message.type === type
  return cluster
}

/** Two keys whose homes are B, C and D. */
const PAIR = ['b1', 'b2']
const AT_HOMES = 'B=new C=new D=new'

test('each node gets one message of each kind for all keys', () => {
  const cluster = new SmallCluster()
  const keys = [...numbered('a', 50), ...numbered('b', 50)]
  assert.deepEqual(cluster.request('A', imports(keys))(), all('ok', 100))
  // A and B each probe four nodes, and write to two. Only B's batch has to leave the origin.
  const counts = Object.entries(Object.groupBy(cluster.sent, ({ message }) => message.type))
  assert.deepEqual(Object.fromEntries(counts.map(([type, sent]) => [type, sent.length])), {
    ...{ 'import-many': 1, confirm: 1, confirmed: 1, imported: 1 },
    ...{ 'probe-many': 8, 'write-many': 4, flags: 12 }
  })
  assert.deepEqual([cluster.copies('a7'), cluster.copies('b7')], ['A=new B=new C=new', AT_HOMES])
})

test('a batch stores what a single import stores', () => {
  const cluster = new SmallCluster()
  for (const [at, more] of [{}, { owner: 'X', expiresAt: 99_000 }].entries()) {
    const [alone, first, second] = numbered(`b${at}`, 3) as [string, string, string]
    cluster.request('A', imports([alone], {}, imported(more)))
    cluster.request('A', imports([first, second], {}, imported(more)))
    const versions = [alone, first, second].map((key) => cluster.recordAt('C', key).siblings[0])
    assert.deepEqual({ ...versions[1], born: '' }, { ...versions[0], born: '' })
    assert.equal(new Set(versions.map((version) => version?.born)).size, 3)
  }
  assert.deepEqual([cluster.count('request'), cluster.count('import-many')], [2, 2])
})

// At most 1,024 imports are in batches at a time, and 128 alone (import/batch-origin.ts).
test('thousands of imports wait for their turn, in batches and alone', () => {
  const cluster = new SmallCluster()
  const requests = imports(numbered('b', 1_100))
  cluster.holds = ({ message }) => message.type === 'import-many'
  const first = cluster.request('A', requests)
  const sizes = cluster.held.map(({ message }) => ('copies' in message ? message.copies.length : 0))
  assert.deepEqual(sizes, [256, 256, 256, 256])
  cluster.release()
  assert.deepEqual(first(), all('ok', 1_100))

  cluster.holds = ({ message }) => message.type === 'request'
  const second = cluster.request('A', requests.slice(0, 300))
  assert.equal(cluster.held.length, 128)
  cluster.release()
  assert.deepEqual(second(), all('ok', 300))
})

test('a batch fits an ordinary frame, and a large value travels alone', () => {
  const cluster = new SmallCluster()
  const ofSize = (bytes: number) => imported({ state: encodeValue('x'.repeat(bytes)) })
  cluster.request('A', imports(numbered('b', 12), {}, ofSize(10_000)))
  cluster.request('A', imports(numbered('c', 2), {}, ofSize(20_000)))
  assert.deepEqual([cluster.count('import-many'), cluster.count('request')], [3, 2])
})

test('an import that has waited for too long is refused, and never stored', () => {
  const cluster = holding('request')
  const outcomes = cluster.request('A', imports(numbered('b', 130), { match: '*' }))
  cluster.wait(9_000)
  assert.deepEqual(outcomes().slice(128), ['BUSY', 'BUSY'])
})

for (const holder of ['B', 'D', 'A'])
  test(`a copy that only ${holder} has, and that no index shows, is found`, () => {
    const disks = { [holder]: { b1: record('{f1} f1=old'), b2: record('{f1} f1=old') } }
    const cluster = new SmallCluster({ disks, isIndexWhole: false })
    const requests = [...imports(['b1', 'b3'], IF_ABSENT), ...imports(['b2'])]
    assert.deepEqual(cluster.request('E', requests)(), ['PRECONDITION_FAILED', 'ok', 'ok'])
    assert.doesNotMatch(cluster.copies('b1'), /new/)
    assert.match(cluster.copies('b2'), /B=new C=new D=new/)
    assert.equal(cluster.count('request'), 2)
  })

test('a second import replaces the first, and asks no other node in vain', () => {
  const cluster = new SmallCluster()
  cluster.request('A', imports(PAIR))
  const again = imports(PAIR, {}, imported({ state: encodeValue('newer') }))
  assert.deepEqual(cluster.request('A', again)(), ['ok', 'ok'])
  assert.equal(cluster.copies('b1'), 'B=newer C=newer D=newer')
  assert.equal(cluster.count('probe-many'), 4)
})

for (const phase of ['probe-many', 'confirm', 'write-many'] as const)
  test(`writes that arrive during ${phase} follow the import`, () => {
    const cluster = holding(phase)
    const importing = cluster.request('A', imports(PAIR, IF_ABSENT))
    const writing = cluster.request('B', [put('b1', IF_ABSENT), put('b2')])
    assert.deepEqual(writing(), [undefined, undefined])
    cluster.release()
    assert.deepEqual([...importing(), ...writing()], ['ok', 'ok', 'PRECONDITION_FAILED', 'ok'])
    assert.deepEqual(PAIR.map(cluster.copies, cluster), [AT_HOMES, 'B=own C=own D=own'])
  })

test('an import follows a write in flight, and an import of the same key', () => {
  const cluster = holding('read')
  const writing = cluster.request('B', [put('b1')])
  const importing = cluster.request('A', imports(['b1', 'b2', 'b2'], IF_ABSENT))
  cluster.release()
  assert.deepEqual(writing(), ['ok'])
  assert.deepEqual(importing(), ['PRECONDITION_FAILED', 'ok', 'PRECONDITION_FAILED'])
  assert.deepEqual(PAIR.map(cluster.copies, cluster), ['B=own C=own D=own', AT_HOMES])
})

test('an import is reported only when W copies are durable', () => {
  const cluster = holding('write-many')
  const outcomes = cluster.request('A', imports(PAIR))
  assert.deepEqual([outcomes(), cluster.copies('b1')], [[undefined, undefined], 'B=new'])
  cluster.wait(7_000)
  assert.deepEqual(outcomes(), all('WRITE_QUORUM_UNMET', 2))
})

test('a node that is down leaves the batches to the others, which keep hints', () => {
  const cluster = new SmallCluster()
  cluster.crash('B')
  assert.deepEqual(cluster.request('A', imports(PAIR))(), ['ok', 'ok'])
  assert.deepEqual(
    [cluster.copies('b1'), cluster.hints],
    ['C=new D=new E=new', ['E B b1', 'E B b2']]
  )
  assert.equal(cluster.count('request') + cluster.count('write'), 0)

  cluster.crash('C')
  assert.deepEqual(cluster.request('A', imports(['b3', 'b4']))(), all('READ_QUORUM_UNMET', 2))
})

test('a fallback takes the copies of a home that crashes, or whose disk is full', () => {
  const cluster = holding('write-many')
  cluster.fullDisks.add('D')
  const outcomes = cluster.request('A', imports(PAIR))
  cluster.crash('C')
  cluster.release()
  assert.deepEqual([outcomes(), cluster.copies('b1')], [['ok', 'ok'], 'A=new B=new E=new'])

  // A full node may have missed writes, so its word that a key is free does not count.
  cluster.request('A', imports(['d1', 'd2']))
  cluster.request('A', imports(['b3', 'b4']))
  assert.ok(
    cluster.sent.some(({ message }) => JSON.stringify(message).includes('"put","key":"b3"'))
  )
})

test("a coordinator's full disk fails the imports that others may have stored", () => {
  const cluster = new SmallCluster()
  cluster.fullDisks.add('B')
  assert.deepEqual(cluster.request('A', imports(PAIR, IF_ABSENT))(), all('WRITE_QUORUM_UNMET', 2))
  assert.deepEqual(cluster.request('A', imports(PAIR))(), ['ok', 'ok'])
})

test('the storage limit holds within a batch', () => {
  const cluster = new SmallCluster({ options: { ownerStorageBytes: 1_000 } })
  const outcomes = cluster.request('A', imports(numbered('b', 5)))()
  assert.deepEqual(outcomes, [...all('ok', 3), ...all('STORAGE_EXCEEDED', 2)])
  assert.equal(cluster.copies('b4'), '')
})

for (const lost of ['import-many', 'probe-many', 'confirm'] as const)
  test(`the imports of a lost ${lost} are made alone, and its late arrival changes nothing`, () => {
    const cluster = holding(lost)
    const outcomes = cluster.request('A', imports(PAIR, IF_ABSENT))
    cluster.holds = () => false
    cluster.wait(500)
    assert.equal(cluster.count('request'), 0)
    cluster.wait(4_000)
    assert.deepEqual(outcomes(), ['ok', 'ok'])
    cluster.release()
    assert.equal(cluster.count('write-many'), 0)
    assert.doesNotMatch(cluster.copies('b1'), /\+/)
  })

test('a coordinator writes nothing once the origin has given up on it', () => {
  const cluster = holding('import-many')
  cluster.request('A', imports(PAIR))
  cluster.holds = ({ message }) => message.type === 'request'
  cluster.feed('A', { type: 'peer.lost', peer: 'B' })
  cluster.feed('B', { type: 'message.received', ...cluster.held[0]! })
  assert.deepEqual([cluster.count('confirm'), cluster.copies('b1')], [1, ''])
})

test('a coordinator that crashes is replaced before its permission, and not after it', () => {
  for (const [phase, outcome] of [
    ['confirm', 'ok'],
    ['write-many', 'TIMEOUT']
  ] as const) {
    const cluster = holding(phase)
    const outcomes = cluster.request('A', imports(PAIR))
    cluster.holds = () => false
    cluster.crash('B')
    assert.deepEqual(outcomes(), [outcome, outcome])
  }
})

test('a permission from before a pause is void', () => {
  const cluster = holding('confirmed')
  const outcomes = cluster.request('A', imports(PAIR))
  cluster.feed('B', { type: 'time.resumed' })
  cluster.release()
  assert.deepEqual([outcomes(), cluster.count('write-many')], [['ok', 'ok'], 0])
})

test('a batch that has lost its locks writes nothing', () => {
  const cluster = new SmallCluster({ options: { coordinatorTimeoutMs: 500 } })
  cluster.holds = ({ message }) => message.type === 'probe-many'
  const importing = cluster.request('A', imports(PAIR, IF_ABSENT))
  cluster.holds = () => false
  cluster.held.splice(0).forEach(({ to, from, message }) => {
    const flags = { type: 'flags', id: message.id, flags: [true, true] } as const
    cluster.held.push({ from: to, to: from, message: flags })
  })
  const writing = cluster.request('B', [put('b1')])
  cluster.wait(1_000)
  cluster.release()
  assert.deepEqual([...writing(), ...importing()], ['ok', 'PRECONDITION_FAILED', 'ok'])
})

test('a duplicated batch is carried out once', () => {
  const cluster = holding('write-many')
  const outcomes = cluster.request('A', imports(PAIR, IF_ABSENT))
  cluster.feed('B', { type: 'message.received', ...cluster.sent[0]! })
  cluster.release()
  assert.deepEqual([outcomes(), cluster.count('imported')], [['ok', 'ok'], 1])
})

test('a node that is handing over confirms no free key, and one that hangs coordinates none', () => {
  const leaving = new SmallCluster()
  leaving.feed('D', { type: 'placement.leave', forGood: true })
  leaving.request('A', imports(PAIR))
  assert.deepEqual([leaving.count('probe-many'), leaving.count('write-many')], [4, 0])

  for (const phase of ['import-many', 'confirmed'] as const) {
    const cluster = holding(phase)
    cluster.request('A', imports(PAIR))
    cluster.feed('B', { type: 'node.symptom', symptom: 'disk', isPresent: true })
    cluster.release()
    assert.equal(cluster.count('write-many'), 0)
  }
})

test('a node with a wrong clock leaves values with a lifetime to the path of a request', () => {
  const objects = new Objects({
    ...{ self: 'A', secret: 'A', options: NODE_DEFAULTS },
    ...{ wall: () => 0, clockAhead: () => 3_600_000, emit: () => {} }
  })
  const commitOf = (value: ObjectRecord) =>
    objects.commitOfImport(1, { key: 'k', record: value }, 'A', QUORUM)
  assert.ok(commitOf(imported()))
  assert.equal(commitOf(imported({ expiresAt: 99_000 })), undefined)
})

test('a node of the previous release gets no batch', () => {
  const cluster = new SmallCluster({ older: 'C' })
  assert.deepEqual(cluster.request('A', imports(['a1', 'b1', 'c1']))(), all('ok', 3))
  assert.ok(cluster.sent.every(({ to, message }) => to !== 'C' || !message.type.endsWith('-many')))
})

test('the keys of a class, and all but plain values, take the whole path of a request', () => {
  const classOf = (key: string) => (key.startsWith('b/') ? { version: 1, hash: '' } : undefined)
  const timers = [{ name: 'soon', due: 99_000, on: 'primary' }] as const
  const code = { source: 'export default {}', hash: '', handlers: [] }
  const others = [{ code }, { timers }, { quorum: QUORUM }, { kind: 'tombstone' as const }]
  for (const requests of [
    imports(['b/1', 'b/2']),
    imports(PAIR, { match: '*' }),
    imports(PAIR, {}, record('{e1 f1} e1=x f1=y')),
    ...others.map((more) => imports(PAIR, {}, imported(more)))
  ]) {
    const cluster = new SmallCluster({ classOf })
    cluster.request('B', requests)
    assert.deepEqual([cluster.count('write-many'), cluster.count('read') > 0], [0, true])
  }
})

test('a coordinator checks a batch itself', () => {
  const cluster = new SmallCluster()
  const send = (id: number, key: string, value: ObjectRecord, quorum = QUORUM) => {
    const message = { type: 'import-many', id, quorum, copies: [{ key, record: value }] } as const
    cluster.feed('B', { type: 'message.received', from: 'A', message })
  }
  send(1, 'b1', imported({ quorum: { n: 20, r: 1, w: 1 } }))
  send(2, 'b1', record('{}'))
  send(3, 'c1', imported())
  send(4, 'b1', imported(), { ...QUORUM, n: 4 })
  send(5, 'b1', imported(), { ...QUORUM, r: 3 })
  send(6, 'b1', imported(), { ...QUORUM, w: 3 })
  assert.deepEqual(
    cluster.sent.map(({ message }) => message),
    [1, 2, 3, 4, 5, 6].map((id) => ({ type: 'imported', id, results: [] }))
  )
})

test('on an open network no batch is sent, and none is accepted', () => {
  const options = { isPrivate: false, isOpenNetwork: true, limitsCopies: true }
  const cluster = new SmallCluster({ options })
  cluster.request('A', imports(['a1', 'a2', ...PAIR]))
  assert.ok(cluster.sent.every(({ message }) => !message.type.endsWith('-many')))

  cluster.sent.length = 0
  const copies = [{ key: 'b3', record: imported() }]
  for (const message of [
    { type: 'import-many', id: 1, quorum: QUORUM, copies },
    { type: 'probe-many', id: 2, keys: ['b1'] },
    { type: 'write-many', id: 3, copies }
  ] as const)
    cluster.feed('B', { type: 'message.received', from: 'C', message })
  const answers = cluster.sent.map(({ message }) => message.type)
  assert.deepEqual([answers, cluster.copies('b3')], [['imported', 'failed', 'failed'], ''])
})
