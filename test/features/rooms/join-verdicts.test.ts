// Which results of onJoin admit a client.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

test('onJoin refuses by returning any falsy value, and admits if it returns no value', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const node = network.nodes[0]!
  const code = await classCode(`import { Room } from 'halley-dht/object'
    class Base extends Room {
      async onJoin({ user }, how) { if (how === 'strict base') return user && true }
    }
    export default class Club extends Base {
      #roles = new Map([['ann', 'host']])
      async #roleOf(user) { return this.#roles.get(user) }
      onJoin(connection, how, password = '') {
        const { user } = connection
        if (how === 'and') return user && this.#roles.has(user)
        if (how === 'async') return this.#roleOf(user)
        if (how === 'password') return password && password === 'sesame'
        if (how.endsWith('base')) return super.onJoin(connection, how)
        if (how === 'chosen') return password ? false : super.onJoin(connection, how)
        if (how === 'kept') { const info = super.onJoin(connection, how); return info }
        if (how === 'bare') return
        const inner = () => { return undefined }
        if (inner() !== undefined) return false
      }
    }`)
  await node.classes.deploy('club', { code })
  const join = (from: Pick<typeof node, 'room'>, ...args: string[]) =>
    from.room('club', 'a', { args }).ready
  for (const how of ['and', 'async', 'password', 'strict base']) {
    await assert.rejects(join(node, how, ''), { code: 'REFUSED', message: /falsy value/ }, how)
    await join(node.as('ann'), how, 'sesame')
  }
  for (const how of ['base', 'chosen', 'kept', 'bare', 'end']) await join(node, how)
})
