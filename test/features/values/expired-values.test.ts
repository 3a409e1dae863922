// Expired values leave the disks of real nodes, and so their backups.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HalleyNode } from '../../../packages/interfaces/library/src/index.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { eventually, until } from '../../support/wait.ts'

const backupOf = (node: HalleyNode): Buffer => Buffer.concat([...node.copy()])

test('a backup has no expired value or code, of either kind of object', async (t) => {
  await using nodes = new Nodes({ tuning: { reclaimEveryMs: 200 } })
  await nodes.start('abc')
  const node = nodes.at('a')
  const code = `export default { note: 'secret state', onGet() {} } // secret code ${'x'.repeat(500)}`
  for (const space of [node, node.ordered]) {
    await eventually(() => space.set('lasting', 'a value that stays'))
    await space.put('value', { value: 'secret value', ttl: '1m' })
    await space.put('object', { code, ttl: '1m' })
  }
  await until(() => nodes.all.map(backupOf).every((backup) => backup.includes('secret code')))
  // Running nodes would distrust a jump of their clocks, so the time passes while they are off.
  await nodes.stop()
  const realNow = Date.now
  t.mock.method(Date, 'now', () => realNow() + 10 * 60_000)
  await nodes.start('abc')
  await until(() => nodes.all.every((one) => one.status().counters.copiesShrunk === 2))
  await eventually(async () => {
    for (const backup of nodes.all.map(backupOf)) {
      assert.equal(/secret \w+/.exec(backup.toString('latin1'))?.[0], undefined)
      assert.ok(backup.includes('a value that stays'))
    }
  })
})
