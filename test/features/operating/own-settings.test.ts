// One node lacks a setting that the others have. The objects that it coordinates or leads behave as
// everywhere else.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { createOperatorKey, signCode } from '../../../packages/interfaces/library/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { eventually, until } from '../../support/wait.ts'

test('a coordinator without the operator’s key leaves the puts, gets and timers of signed code to the next home', async () => {
  const { publicKey, privateKey } = createOperatorKey()
  await using nodes = new Nodes({ tuning: { timerPatienceMs: 100, timerLeastMs: 100 } })
  await nodes.start('ab', { operatorKeys: [publicKey] })
  await nodes.start('c')
  const code = `export default {
    async ask () {
      await comet.lookup()
      try { return await comet.get('target') } catch ({ code }) { return code }
    },
    onPut () { comet.setTimer('once', { after: 100 }) },
    async onTimer () { this.tick = await this.ask() },
    async onGet () { return this.tick && [this.tick, await this.ask()] }
  }`
  const odd = nodes.at('c')
  let key = 'k'
  while ((await odd.lookup(key))[0] !== odd.id) key += '+'
  await eventually(() => odd.set('target', 'seen'))
  assert.equal((await odd.put(key, { code, signature: signCode(code, privateKey) })).signed, true)
  await eventually(async () => assert.ok((await odd.get(key)).value))
  for (const node of nodes.all) assert.deepEqual((await node.get(key)).value, ['seen', 'seen'])
})

for (const how of ['a webhook', 'a fetch'])
  test(`a leader without the destination hands over for ${how}`, async (t) => {
    let requests = 0
    const server = createServer((_, response) => response.end(String(++requests))).listen(
      0,
      '127.0.0.1'
    )
    t.after(() => server.close().closeAllConnections())
    await once(server, 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
    // A leader hands over only to a member that it has heard within `electionMs`, which has to hold
    // on a busy machine too.
    await using nodes = new Nodes({ tuning: { orderedGroups: 1, electionMs: 5_000 } })
    await nodes.start('abc')
    await nodes.found()
    const leader = async (): Promise<string> => nodes.nameOf((await nodes.whole())[0]?.leader)
    const odd = await leader()
    for (const name of 'abc'.replace(odd, '')) {
      await nodes.stop(name)
      await nodes.start(name, { webhooks: { shop: { url, classes: ['*'] } } })
      await nodes.whole()
    }
    const node = nodes.at(odd)
    if (how === 'a webhook')
      await node.ordered.put('k', {
        code: "export default { onPut () { comet.webhook('shop', {}) } }"
      })
    else {
      const code = await classCode(
        `export default async function flow() { return (await fetch('${url}')).ok }`
      )
      await node.classes.deploy('flow', { code })
      assert.equal(await node.workflow('flow', 'one').run(), true)
    }
    await until(() => requests > 0)
  })
