// The commands that `halley get` suggests for a conflict resolve it.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured } from './captured.ts'

const listWith = (members = '') =>
  `export default { items: [], onUpdate(item) { this.items.push(item) }, ${members} }`

/** A node whose object `list` has two conflicting versions. */
async function served(t: TestContext) {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const about = { code: listWith(), handlers: ['onUpdate'], owner: node.id }
  await node.import(
    'list',
    ['a', 'b'].map((item) => ({ ...about, value: { items: [item] } }))
  )
  const ask = (...args: string[]) => captured(...args, '--node', gateway.url)

  /**
   * Runs the suggested command, with `filler` for its placeholder. Returns the items afterwards.
   */
  const follow = async (command: string, filler: string): Promise<string[]> => {
    const { code, out } = await ask('get', 'list')
    assert.equal(code, 1)
    const [, line = assert.fail(out)] =
      new RegExp(`^  halley (${command} .*)$`, 'm').exec(out) ?? []
    const resolved = await ask(
      ...line.split(' ').map((word) => (/^(…|FILE)$/.test(word) ? filler : word))
    )
    assert.equal(resolved.code, 0, resolved.err)
    const got = await ask('get', 'list', '--json')
    assert.equal(got.code, 0, got.out)
    return JSON.parse(got.out).value.items
  }
  return follow
}

test('an update with the context keeps the last version', async (t) => {
  const follow = await served(t)
  assert.deepEqual(await follow('put', '"c"'), ['b', 'c'])
})

test('a deploy of an onMerge merges the versions', async (t) => {
  const follow = await served(t)
  const file = join(await temporaryFolder(t), 'list.aso.js')
  await writeFile(
    file,
    listWith('onMerge(all) { this.items = all.flatMap(({ state }) => state.items).sort() }')
  )
  assert.deepEqual(await follow('deploy', file), ['a', 'b'])
})
