// Workflows, their requests, and large HTTP requests to a class, beside a node of an earlier version.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FORMS } from '@halley/model'
import { classCode } from '../../../test/support/class-code.ts'
import { eventually } from '../../../test/support/wait.ts'
import { peersLack } from '../../membership/test/older-peers.ts'
import { Nodes } from './ordered-nodes.ts'

const SITE = `import { http } from 'halley-dht/object'
export default class Site {
  static http = http()
  sent = 0
  async onRequest(request) { return Response.json((await request.bytes()).length) }
  send() {
    comet[Symbol.for('halley.request')]({ url: 'https://unlisted.test/', method: 'GET', headers: [], context: 1 })
    return ++this.sent
  }
  onAnswer() {}
}`

test('requests and earlier versions', async (t) => {
  await using nodes = new Nodes()
  await nodes.start('abc')
  const node = nodes.at('a')
  const [site, flow] = [
    await classCode(SITE),
    await classCode('export default async function flow() { return 1 }')
  ]
  await eventually(() => node.classes.deploy('site', { code: site }))
  await node.classes.deploy('flow', { code: flow })
  const send = async () => (await node.classes.call('site', 'a', 'send')).value
  const post = async (bytes: number) => {
    const request = new Request('https://shop.test/', { method: 'POST', body: new Uint8Array(bytes) })
    return (await node.classes.fetch('site', 'a', request)).json()
  }

  await t.test('beside an older node, nothing is stored or sent that it cannot read', async (t) => {
    peersLack(t, FORMS.requests)
    await assert.rejects(send(), { code: 'OUTBOX_UNSUPPORTED', message: /level 31/ })
    await assert.rejects(node.workflow('flow', 'a').start(), { code: 'CLASS_UNAVAILABLE' })
    await assert.rejects(post(100_000), { code: 'VALUE_TOO_LARGE' })
    assert.equal(await post(1_000), 1_000)
  })

  await t.test('all of it works once that node is updated', async () => {
    assert.deepEqual(
      [await send(), await node.workflow('flow', 'a').run(), await post(100_000)],
      [1, 1, 100_000]
    )
  })
})
