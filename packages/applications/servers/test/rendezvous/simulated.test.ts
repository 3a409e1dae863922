// Tests packet delivery in a simulated network in which nodes die.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'
import type { Inbox } from '../../src/rendezvous/inbox.ts'
import type { Packet } from '../../src/rendezvous/trigger.aso.ts'
import { Triggers } from '../../src/rendezvous/triggers.ts'
import { Webhooks } from '../../src/rendezvous/webhooks.ts'

const packet = (text: string): Packet => ({ data: new TextEncoder().encode(text) })

test('a packet reaches all that listen at any node, and continues to the longest beginning of its name', async () => {
  await using network = await createTestNetwork({ nodes: 5 })
  const all = network.nodes.map((node) => new Triggers(node))
  const ended = new AbortController()
  const heard: string[] = []
  const listen = async (at: number, name: string) => {
    const packets = await all[at]!.listen(name, '', ended.signal)
    void (async () => {
      for await (const { data } of packets)
        heard.push(`${name} ${at}: ${new TextDecoder().decode(data)}`)
    })()
  }
  for (const [at, name] of [
    [0, 'printer'],
    [1, 'printer/hall'],
    [2, 'printer/hall']
  ] as const)
    await listen(at, name)
  assert.equal(await all[3]!.send('printer/hall', packet('one')), 2)
  assert.equal(await all[4]!.send('printer/hall/3', packet('two')), 2)
  assert.equal(await all[4]!.send('printer/cellar', packet('three')), 1)
  assert.equal(await all[4]!.send('telephone', packet('four')), 0)
  await network.advance('1s')
  assert.deepEqual(heard.sort(), [
    'printer 0: three',
    'printer/hall 1: one',
    'printer/hall 1: two',
    'printer/hall 2: one',
    'printer/hall 2: two'
  ])

  const coordinator = (await network.nodes[0]!.get('rendezvous/printer/hall')).coordinator
  network.nodes.find(({ id }) => id === coordinator)!.crash()
  await network.advance('30s')
  heard.length = 0
  const sender = all[network.nodes.findIndex(({ id }) => id !== coordinator)]!
  assert.ok(Number(await sender.send('printer/hall', packet('again'))) > 0)
  await network.advance('1s')
  assert.ok(heard.length > 0 && heard.every((text) => text.endsWith('again')), heard.join())
  ended.abort()
  await network.advance('10s')
})

test('datagrams that find no room on their way are dropped, which is logged once', async (t) => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const logged = t.mock.method(console, 'error', () => {})
  const get = t.mock.fn(network.nodes[0]!.get)
  const triggers = new Triggers({ ...network.nodes[0]!, get } as (typeof network.nodes)[0])
  // Returns the gets and the log lines so far. At most 64 datagrams are in flight at a time.
  const cast = (count: number) => {
    for (let sent = 0; sent < count; sent++) triggers.cast('game', packet('move'))
    return [get.mock.callCount(), logged.mock.callCount()]
  }
  assert.deepEqual(cast(64), [64, 0])
  assert.deepEqual(cast(10), [64, 1])
  assert.match(`${logged.mock.calls[0]!.arguments}`, /^datagrams for game are dropped/)
  await network.advance('1s')
  assert.deepEqual(cast(70), [128, 1])
})

test('a webhook is not refused while a node that knows no listener runs the name', async () => {
  const inbox = { name: async () => 'reply/a', waiting: new Map() }
  // How many listeners each attempt finds. The first webhook gets one attempt, and the others more.
  const listeners = [0, 1, 0, 0, 1]
  const send = async (_name: string, { id }: Packet) => {
    const count = listeners.shift()!
    if (count > 0) inbox.waiting.get(id)(packet(''))
    return count
  }
  const webhooks = new Webhooks({ send } as unknown as Triggers, inbox as unknown as Inbox)
  await assert.rejects(webhooks.send('builds', packet('before any listener')), { status: 404 })
  assert.equal(await webhooks.send('builds', packet('one')), 1)
  assert.equal(await webhooks.send('builds', packet('two')), 1)
  assert.deepEqual(listeners, [])
})
