// An export of many pages outlasts a node that is busy for a moment.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Replication } from '@halley/replication'
import { collectPatiently } from '../../../packages/node/backups/src/patient-pages.ts'
import { Nodes } from '../../support/ordered-nodes.ts'

test('a node that lets a listing time out is asked again', async (t) => {
  await using nodes = new Nodes({ n: 2, r: 1, w: 2 })
  await nodes.start('ab')
  const node = nodes.at('a')
  for (let at = 0; at < 300; at += 20)
    await Promise.all(
      Array.from({ length: 20 }, (_, more) => node.put(`key ${at + more}`, { value: 1 }))
    )
  const first = await node.export()
  const { receive } = Replication.prototype
  let dropped = 0
  t.mock.method(
    Replication.prototype,
    'receive',
    function (this: Replication, ...rpc: Parameters<typeof receive>) {
      const [, message] = rpc
      if (message.type === 'list' && message.after !== undefined && dropped === 0) dropped++
      else receive.apply(this, rpc)
    }
  )
  const second = await node.export(first.next)
  assert.deepEqual(
    [dropped, second.silent, first.objects.length + second.objects.length],
    [1, [], 300]
  )
})

test('a copy that cannot be read is tried only once more', async () => {
  let attempts = 0
  const page = await collectPatiently(async () => ({
    silent: [],
    unread: [`attempt ${++attempts}`]
  }))
  assert.deepEqual(page.unread, ['attempt 2'])
})
