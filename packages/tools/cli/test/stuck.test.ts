// What `halley inspect`, `logs` and `health` say of a stuck object at real nodes, and to whom.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { Nodes } from '../../../../test/support/ordered-nodes.ts'
import { until } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'

const cart = (onMerge: string) => `export default {
  items: [],
  onUpdate({ add }) { this.items.push(add) },
  onGet() { return this.items.length },
  onMerge() { ${onMerge} }
}`

test('a failing merge shows in the commands, with its key and its message only for an operator', async (t) => {
  const nodes = new Nodes({ n: 2, r: 1, w: 1 })
  t.after(() => nodes[Symbol.asyncDispose]())
  await nodes.start('ab')
  await nodes.at('a').put('cart-7', { code: cart('throw new Error("no " + this.items)') })
  await until(async () =>
    (await nodes.at('a').inspect('cart-7')).replicas.every(({ versions }) => versions?.length === 1)
  )
  await nodes.stop('b')
  await nodes.at('a').put('cart-7', { value: { add: 'tea' }, update: true })
  await nodes.stop('a')
  await nodes.start('b')
  await nodes.at('b').put('cart-7', { value: { add: 'tea and jam' }, update: true })
  await nodes.start('a')

  const node = nodes.at('a')
  const tokens = join(temporaryFolder(t), 'tokens')
  await writeFile(tokens, 'operate operator-0123456789\nread reader-0123456789\n')
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0, tokens })
  t.after(() => gateway.stop())
  const as = (who: string, ...args: string[]) =>
    captured(...args, '--node', gateway.url, '--token', `${who}-0123456789`)
  await until(() =>
    nodes.all.every((one) => one.status().notices?.some(({ kind }) => kind === 'merge-failing'))
  )

  const inspected = await as('operator', 'inspect', 'cart-7')
  assert.match(
    inspected.out,
    /stuck +since .*merge keeps failing.*\n +error +HANDLER_THREW: .*no tea.*\n +what to do +Deploy/
  )
  const { stuck } = JSON.parse((await as('reader', 'inspect', 'cart-7', '--json')).out)
  assert.deepEqual(Object.keys(stuck[0]), ['kind', 'since', 'code', 'cause', 'remedy'])
  assert.match((await as('reader', 'logs', 'cart-7')).err, /RIGHT_MISSING/)
  assert.equal(
    (await as('operator', 'logs', 'cart-7')).out.match(/merge keeps failing/g)?.length,
    1
  )

  const health = await as('operator', 'health', '--check')
  assert.equal(health.code, 0)
  assert.match(health.out, /notices +1 object has a merge that keeps failing \("cart-7"\)\. Deploy/)
  assert.equal(health.out.match(/keeps failing/g)?.length, 1)
  for (const command of ['health', 'status']) {
    const { out } = await as('reader', command, '--json')
    assert.deepEqual(
      [out.includes('merge-failing'), out.includes('cart-7')],
      [true, false],
      command
    )
  }

  await node.deploy('cart-7', { code: cart('') })
  await until(async () => !(await as('operator', 'health')).out.includes('notices'))
  assert.doesNotMatch((await as('operator', 'inspect', 'cart-7')).out, /stuck/)
})
