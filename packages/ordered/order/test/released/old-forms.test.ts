// A group whose logs have the old forms of 0.3.0 continues, and replicates them. Each line of
// old-disks.jsonl has a node, a key and a value, as `halley downgrade` of 0.9.0 converted them.
// While `c` was down, the group got a send whose answer waits, and a dead letter.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Failure } from '@halley/model'
import type { Query, Result, ResultOf } from '../../src/questions.ts'
import { decodePacket, encodePackets } from '../../src/wire/group-messages.ts'
import { Cluster, MapDisk, NODES } from '../cluster.ts'

function onOldDisks(nodes: readonly string[]): Cluster {
  const cluster = new Cluster()
  cluster.mailFailure = () => ({ code: 'HANDLER_THREW', message: '' })
  for (const node of NODES) cluster.disks.set(node, new MapDisk())
  const lines = readFileSync(new URL('old-disks.jsonl', import.meta.url), 'utf8')
    .trim()
    .split('\n')
  for (const [node, key, hex] of lines.map((line): [string, string, string] => JSON.parse(line)))
    if (nodes.includes(node)) cluster.disks.get(node)?.apply([[key, Uint8Array.fromHex(hex)]])
  for (const node of NODES) cluster.start(node)
  return cluster
}

function hasOldForms(cluster: Cluster, node: string): boolean {
  const { values } = cluster.disks.get(node) as MapDisk
  return values.values().some((bytes) => Buffer.from(bytes).includes('waits+'))
}

function assertWhole(cluster: Cluster, node: string): void {
  const ask = (query: Query<'sends' | 'dead'>) =>
    cluster.answer<Result | Failure>(node, (core, done) => core.ask({ ...query, group: 0 }, done))
  const { sends } = ask({ kind: 'sends' }) as ResultOf<'sends'>
  const { letters } = ask({ kind: 'dead', withContent: true }) as ResultOf<'dead'>
  assert.deepEqual(
    [...sends, ...letters].map(({ id, wasTold, answer }) => [
      id,
      wasTold,
      answer?.missingBody,
      answer?.error
    ]),
    ['waits', 'dead'].map((id) => [id, true, 'cut-off', undefined])
  )
}

for (const [what, nodes] of [
  ['that is behind', NODES],
  ['without a disk', ['a', 'b']]
] as const)
  test(`a member ${what} gets the old forms`, () => {
    const cluster = onOldDisks(nodes)
    assert.deepEqual(
      NODES.map((node) => hasOldForms(cluster, node)),
      [true, true, false]
    )
    cluster.pass(60_000)
    assert.ok(hasOldForms(cluster, 'c'))
    cluster.stop('a')
    cluster.pass(5_000)
    assertWhole(cluster, 'c')
  })

test('the flag with which 0.9.0 marks entries is accepted', () => {
  const message = { type: 'stopping', group: 0, epoch: 0 } as const
  const [packet = assert.fail()] = encodePackets({ groupSet: undefined, messages: [message] })
  assert.deepEqual(decodePacket(packet.with(0, 2))?.messages, [message])
})
