// Real nodes start on the data folders of the first two releases, which had only always-writable
// objects. Each left two networks: `xor` was stopped, and `ring` was killed.
import assert from 'node:assert/strict'
import { renameSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { acquainted, Processes, type Started } from '../../faults/force/processes.ts'
import { eventually } from '../../support/wait.ts'
import { PLACEMENTS, type Placement, unpack } from './archive.ts'
import { connect, readJson, settled } from './nodes.ts'

interface Expected {
  readonly values: Record<string, unknown>
  readonly siblings: readonly string[]
  readonly deleted: readonly string[]
  readonly gets: number
  readonly tally: unknown
}

for (const commit of ['2a835b8', 'e101958'])
  for (const placement of PLACEMENTS)
    test(`the ${placement} network of ${commit}`, async (t) => {
      const folder = unpack(t, commit)
      const { values, siblings, deleted, gets, tally }: Expected = readJson(folder, 'expected.json')
      const connection = connect(t, await start(t, folder, placement))
      const get = (key: string) => eventually(() => connection.client.get(key))

      for (const [key, value] of Object.entries(values))
        assert.deepEqual((await get(key)).value, value, key)
      assert.deepEqual((await get('two')).siblings?.map(({ value }) => value).sort(), siblings)
      for (const key of deleted) assert.equal((await get(key)).found, false, key)
      assert.deepEqual((await get('greeting')).value, { value: 'Hello world!', gets: gets + 1 })
      assert.deepEqual((await get('tally')).value, tally)
      const [version] = await eventually(() => settled(connection, 'tally'))
      assert.equal(version?.timers?.length, 1)

      await connection.client.set('plain', 'green')
      assert.equal((await get('plain')).value, 'green')
    })

async function start(t: TestContext, folder: string, placement: Placement): Promise<Started[]> {
  const processes = await Processes.create()
  t.after(() => processes.close())
  const nodes: Started[] = []
  for (const name of ['n0', 'n1', 'n2']) {
    renameSync(join(folder, placement, name), processes.folderOf(name))
    const others = nodes.flatMap(({ addresses }) => addresses)
    nodes.push(await processes.start(name, others, ['--placement', placement, '--moved']))
  }
  await acquainted(nodes)
  return nodes
}
