// What the manual says about single objects beside classes, and its example of a transfer.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

test('single objects and classes', async (t) => {
  const network = await createTestNetwork({ nodes: 3, story: false })
  t.after(() => network.close())
  const node = network.nodes[0] as TestNode

  await t.test(
    'the transfer of the manual stays whole if an operator resends it after the refund',
    async () => {
      const page = readFileSync(new URL('../../../docs/build/outbox.md', import.meta.url), 'utf8')
      const [, example = ''] = /```ts\n(.*?)```/s.exec(page) ?? []
      const deploy = async (first: string) => {
        const code = example.replace(
          'deposit(amount: number) {',
          `read() { return this.balance }\n$& ${first};`
        )
        await node.classes.deploy('account', { code: await classCode(code) })
      }
      const read = async (id: string) => (await node.classes.call('account', id, 'read')).value
      const balances = () =>
        network.advance('10s').then(async () => [await read('ann'), await read('sam')])
      await deploy(`throw new Refusal('CLOSED')`)
      await node.classes.call('account', 'ann', 'transfer', ['sam', 30])
      assert.deepEqual(await balances(), [100, 100])
      await deploy('')
      await node.ordered.failed.resend({ all: true, force: true })
      assert.deepEqual(await balances(), [70, 130])
    }
  )

  await t.test('they exchange messages and answers', async () => {
    const code = await classCode(`export default class {
      static senders = { ask: ['*'] }
      price = 0
      ask() { comet.send(comet.caller.object).quote() }
      onAnswer({ value }) { this.price = value }
      read() { return this.price }
    }`)
    await node.classes.deploy('lot', { code })
    await node.ordered.put('bid', {
      code: `export default { onPut() { comet.send('lot/1').ask() }, onMessage() { return 7 } }`
    })
    await network.until(async () => (await node.classes.call('lot', '1', 'read')).value === 7)
  })

  await t.test('a refusal by onPut says how to give a reason', async () => {
    await assert.rejects(
      node.put('k', { code: 'export default { onPut() { return null } }' }),
      /returning null.*throw a Refusal/
    )
    const refusing = (kind: string) =>
      classCode(`import { Refusal } from 'halley-dht/object'
        export default ${kind} { onPut() { throw new Refusal('LOW', 'too low') }${kind && '; read() {}'} }`)
    await assert.rejects(node.put('k', { code: await refusing('') }), {
      code: 'LOW',
      message: 'too low'
    })
    await node.classes.deploy('picky', { code: await refusing('class') })
    await assert.rejects(node.classes.call('picky', '1', 'read'), {
      code: 'LOW',
      message: 'too low'
    })
  })
})
