// A member that runs 0.3.0 gets the group's data in the old forms, whenever it was written.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Failure, sha256 } from '@halley/model'
import { toLegacyChange } from '../src/disk/downgrade.ts'
import { groupKeys } from '../src/disk/layout.ts'
import { CODE } from '../src/objects/format.ts'
import { NAME, type SavedSend } from '../src/outbox/format.ts'
import type { Query, Result, ResultOf } from '../src/questions.ts'
import { encodePackets } from '../src/wire/group-messages.ts'
import { Cluster, MapDisk } from './cluster.ts'
import { PUT, savedWebhook } from './odd-messages.ts'

/** Its answer waits, because its onAnswer keeps failing. */
const WAITING: SavedSend = {
  ...savedWebhook('waits'),
  wasTold: true,
  answer: { status: 200, missingBody: 'cut-off' }
}

function start() {
  const cluster = new Cluster()
  cluster.mailFailure = () => ({ code: 'HANDLER_THREW', message: '' })
  const ask = (query: Query<'resend' | 'keep' | 'sends' | 'dead'>, node = 'a') =>
    cluster.answer<Result | Failure>(node, (core, done) => core.ask({ ...query, group: 0 }, done))
  cluster.request('a', PUT)
  cluster.pass(5_000)
  const write = (): void => {
    ask({ kind: 'resend', sends: [WAITING] })
    ask({ kind: 'keep', letters: [{ ...WAITING, id: 'dead', failedAt: cluster.wall('a') }] })
    cluster.pass(2_000)
  }
  const hasTaggedFields = (node: string): boolean =>
    [...(cluster.disks.get(node) as MapDisk).values].some((pair) => toLegacyChange(pair) !== pair)
  const expectWhole = (node: string): void => {
    const { sends } = ask({ kind: 'sends' }, node) as ResultOf<'sends'>
    const { letters } = ask({ kind: 'dead', withContent: true }, node) as ResultOf<'dead'>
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
  return { cluster, write, hasTaggedFields, expectWhole }
}

test('a member of 0.3.0 gets old forms in its log, while the others get tagged fields', () => {
  const { cluster, write, hasTaggedFields, expectWhole } = start()
  cluster.older.add('c')
  write()
  assert.deepEqual(['a', 'b', 'c'].map(hasTaggedFields), [true, true, false])
  expectWhole('c')
})

test('a node of 0.3.0 that joins later gets old forms in its snapshot', () => {
  const { cluster, write, hasTaggedFields } = start()
  write()
  cluster.older.add('c')
  cluster.disks.set('c', new MapDisk())
  cluster.start('c')
  cluster.pass(60_000)
  const values = [...(cluster.disks.get('c') as MapDisk).values.values()]
  assert.ok(values.some((bytes) => Buffer.from(bytes).includes('waits+')))
  assert.equal(hasTaggedFields('c'), false)
})

test('a group continues from disks that were converted', () => {
  const { cluster, write, hasTaggedFields, expectWhole } = start()
  write()
  for (const [node, disk] of cluster.disks) {
    disk.apply([...disk.values].map(toLegacyChange))
    assert.equal(hasTaggedFields(node), false)
    cluster.start(node)
  }
  expectWhole('a')
})

test('the values that a consistent snapshot has saved are converted, and damaged ones stay', () => {
  const state = groupKeys(300).state
  const key = `${state}v${'0'.repeat(16)}n${'0'.repeat(14)}`
  const [, saved] = toLegacyChange([key, Uint8Array.of(0, ...NAME.encode(WAITING))])
  assert.equal(Buffer.from(saved ?? []).toString(), '\0\x06waits+')
  for (const bytes of [Uint8Array.of(1), Uint8Array.of(0, 0xff)])
    assert.equal(toLegacyChange([key, bytes])[1], bytes)
})

test('code that 0.3.0 has stored keeps the order of its marks, from which that release computes its id', () => {
  const code = { source: 's', hash: sha256('s'), handlers: ['(deployed)', 'onGet'] }
  const stored = [`${groupKeys(0).state}i${code.hash}`, CODE.encode(code)] as const
  assert.equal(toLegacyChange(stored), stored)
})

test('0.3.0 cannot take a packet with entries that were not converted for it', () => {
  const { cluster } = start()
  const { message } =
    cluster.sent.find(
      ({ message }) => 'rpc' in message && message.rpc.type === 'append' && message.rpc.entries.length > 0
    ) ?? assert.fail()
  const firstByte = (isLegacy: boolean) =>
    encodePackets({ groupSet: cluster.groupSet, messages: [message] }, isLegacy)[0]?.[0]
  // That release reads only 0 and 1.
  assert.deepEqual([firstByte(true), firstByte(false)], [1, 3])
})
