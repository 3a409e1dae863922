// The manual's way to another number of groups: an export, a new cluster, and an import.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { counterCode } from '../../../../test/support/class-code.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { eventually } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'

async function start(t: TestContext, data: string, orderedGroups: number) {
  const node = await createNode({ data, n: 1, r: 1, w: 1, workers: 0, tuning: { orderedGroups } })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  const stop = () => gateway.stop().then(() => node.stop())
  t.after(stop)
  return { node, stop, run: (...words: string[]) => captured(...words, '--node', gateway.url) }
}

test('objects move from 4 groups to 300, which a restart keeps', async (t) => {
  const folder = temporaryFolder(t)
  const [file, data] = [join(folder, 'all.jsonl'), join(folder, 'new')]
  const ids = Array.from({ length: 40 }, (_, at) => `${at + 1}`).sort()
  const old = await start(t, join(folder, 'old'), 4)
  await old.node.classes.deploy('counter', { code: await counterCode(1) })
  for (const id of ids) await old.node.classes.call('counter', id, 'add', [Number(id)])
  const { revision: last = Infinity } = await old.node.ordered.set('lock', 'Ann')
  assert.equal((await old.run('export', file)).code, 0)
  await old.stop()

  const created = await start(t, data, 300)
  const imported = await created.run('import', file)
  assert.equal(imported.code, 0, imported.err)
  await created.stop()

  const { node } = await start(t, data, 16)
  assert.equal((await node.ordered.groups()).length, 300)
  for (const id of ids)
    assert.equal(
      (await eventually(() => node.classes.call('counter', id, 'read', []))).value,
      Number(id)
    )
  assert.ok(((await node.ordered.set('lock', 'Ben')).revision ?? 0) > last)
  const { keys } = await node.ordered.keys({ prefix: 'counter/', limit: 30 })
  assert.deepEqual(
    keys.map(({ key }) => key),
    ids.slice(0, 30).map((id) => `counter/${id}`)
  )
})
