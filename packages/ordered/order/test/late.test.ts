// What a client is told when its request is not answered in time. NO_MAJORITY sends operators
// looking for dead nodes, so it must be true.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ClientRequest, type ClientResponse, encodeValue, orderedKey } from '@halley/model'
import { Cluster } from './cluster.ts'

const key = orderedKey('k')
const PUT = { op: 'put', key, value: encodeValue(1) } as const

function formed(): Cluster {
  const cluster = new Cluster({}, [...'abcd'])
  assert.ok(cluster.request('a', PUT).ok)
  cluster.pass(5_000)
  return cluster
}

const codeOf = (response: ClientResponse | undefined) =>
  response?.ok === false ? response.failure.code : 'none'

test('a request behind a long queue is late, at the leader, at a follower and at another node', () => {
  const cluster = formed()
  cluster.isStuck = true
  cluster.stop('c')
  for (const node of 'abd') {
    const codes = [PUT, { op: 'inspect', key }].map((request) =>
      codeOf(cluster.request(node, request as ClientRequest))
    )
    assert.deepEqual(codes, ['TIMEOUT', 'BUSY'], node)
  }
})

test('a node that was paused itself does not blame the group', () => {
  const cluster = formed()
  const answers: ClientResponse[] = []
  cluster.isStuck = true
  cluster.at('d', (core) => core.request(PUT, { id: 'd' }, (response) => answers.push(response)))
  cluster.now += 20_000
  cluster.pass(5_000)
  assert.match(codeOf(answers[0]), /^(BUSY|TIMEOUT)$/)
})

test('without a majority, each node says so', () => {
  for (const node of 'ad') {
    const cluster = formed()
    for (const gone of 'bc') cluster.stop(gone)
    assert.equal(codeOf(cluster.request(node, PUT)), 'NO_MAJORITY', node)
  }
})

test('a request that was sent again reports the refusal of full disks, and that its first sending is in doubt', () => {
  const cluster = formed()
  for (const disk of cluster.disks.values())
    Object.assign(disk, { room: () => ({ freeBytes: 0, reserveBytes: 1_000 }) })
  cluster.pass(2_000)
  const response = cluster.answer<ClientResponse>('d', (core, done) => {
    let sendings = 0
    cluster.isCut = () => cluster.sent.at(-1)?.message.type === 'ask' && sendings++ === 0
    core.request({ ...PUT, value: encodeValue('x'.repeat(5_000)) }, { id: 'd' }, done)
  })
  assert.equal(codeOf(response), 'STORAGE_FAILED')
  assert.deepEqual(!response.ok && response.failure.details, {
    reason: 'DISK_FULL',
    outcome: 'unknown'
  })
})

for (const [readOnly, stopped, node, code] of [
  ['abc', '', 'a', 'STORAGE_FAILED'],
  ['ab', '', 'b', 'STORAGE_FAILED'],
  ['a', 'b', 'a', 'STORAGE_FAILED'],
  ['a', 'bc', 'a', 'NO_MAJORITY'],
  ['a', '', 'a', 'none']
] as const)
  test(`with the disks of [${readOnly}] read-only and [${stopped}] down, the failure at ${node} is ${code}`, () => {
    const cluster = formed()
    for (const one of readOnly) cluster.readOnly.add(one)
    for (const one of stopped) cluster.stop(one)
    for (const round of [1, 2, 3])
      assert.equal(codeOf(cluster.request(node, PUT)), code, `request ${round}`)
  })

for (const isFounded of [true, false])
  test(`the only node blames its read-only disk ${isFounded ? 'after' : 'before'} its first write`, () => {
    const cluster = new Cluster({ quorum: { n: 1, r: 1, w: 1 } }, ['a'])
    const start = (): void => {
      cluster.start('a')
      cluster.at('a', (core) =>
        Object.assign(core, { creationFacts: { creator: 'a', isAlone: true } })
      )
    }
    start()
    if (isFounded) assert.ok(cluster.request('a', PUT).ok)
    cluster.readOnly.add('a')
    assert.equal(codeOf(cluster.request('a', PUT)), 'STORAGE_FAILED')
    start()
    assert.equal(codeOf(cluster.request('a', PUT)), 'STORAGE_FAILED')
    cluster.readOnly.clear()
    assert.ok(cluster.request('a', PUT).ok)
  })
