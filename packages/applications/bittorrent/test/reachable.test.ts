// A client is offered only peers that it can reach, or is told why not.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { knownPeer } from '../src/swarm/record.ts'
import { Swarm } from '../src/swarm/swarm.ts'
import { gatewayAt } from './gateway.ts'
import { loneNode, proxiedGateway } from './proxied.ts'
import { announcePath, browser, httpGet, textOf } from './tracker/client.ts'

test('scopes: a swarm in objects offers no stored or recent peer that is out of reach', () => {
  const swarm = new Swarm('', randomBytes(20), 4, '')
  const peersAt = (port: number) =>
    ['127.0.0.1', '10.0.0.1', '192.0.2.1'].map((ip) => knownPeer({ ip, port }, false))
  const counts = { seeds: 0, leechers: 3, completed: 0 }
  swarm.update(swarm.root, { seeds: [], leechers: peersAt(1), counts, branches: 0 }, 0)
  for (const peer of peersAt(2)) swarm.announced(peer, false, 1)
  const offered = (ip: string) =>
    swarm.pick({ ip, port: 3 }, { max: 50, family: 4 }).map((peer) => peer.ip)
  assert.deepEqual(offered('192.0.2.9'), ['192.0.2.1', '192.0.2.1'])
  assert.deepEqual([offered('10.0.0.9').length, offered('127.0.0.1').length], [4, 6])
})

test('a gateway offers only peers within reach', async (t) => {
  const node = await loneNode(t)

  await t.test('with and without a tracker object', async () => {
    await using gateway = await proxiedGateway(node)
    const hash = randomBytes(20)
    const peers = ['127.0.0.1', '192.168.1.5', '192.0.2.1', '::1', 'fd00::1', '2001:db8::1']
    for (const [at, ip] of peers.entries()) await gateway.announce(hash, ip, at + 1)
    // The ports that a client at `ip` is offered. Each is its peer's place in `peers`, from 1.
    const portsFor = async (ip: string) =>
      (await gateway.announce(hash, ip, 0)).offered
        .map((peer: string) => Number(peer.at(-1)))
        .sort()
    const check = async () => {
      for (const ip of ['192.0.2.9', '2001:db8:9::9']) assert.deepEqual(await portsFor(ip), [3, 6])
      assert.deepEqual(await portsFor('192.168.1.9'), [2, 3, 5, 6])
      assert.deepEqual(await portsFor('127.0.0.9'), [1, 2, 3, 4, 5, 6])
    }
    await check()
    await gateway.admin.deploy(
      'export default { perClient: true, onGet: ({ payload }) => payload.peers }'
    )
    await check()
    await gateway.admin.removeObject()
  })

  await t.test('with proximity', async () => {
    await using gateway = await proxiedGateway(node, { trackerProximity: true })
    const hash = randomBytes(20)
    for (const ip of ['127.0.0.1', '192.168.1.5', '192.0.2.1']) await gateway.announce(hash, ip, 1)
    assert.deepEqual((await gateway.announce(hash, '192.0.2.9', 0)).offered, ['192.0.2.1:1'])
  })

  await t.test('behind an unlisted proxy, by HTTP and WebSocket', async (t) => {
    await using gateway = await proxiedGateway(node, { trackerProxies: [] })
    const hash = randomBytes(20)
    assert.match((await gateway.announce(hash, '192.0.2.1', 1)).failure, /--tracker-proxy/)
    const page = await browser(t, gateway.tracker, hash, 'a', { forwarded: 'for=192.0.2.1' })
    assert.match(String((await page.ask({ left: 0 }))['failure reason']), /--tracker-proxy/)
    const { answer } = await httpGet(gateway.tracker, announcePath(hash, 0))
    assert.deepEqual([answer.get('complete'), answer.get('incomplete')], [0, 0])
    assert.deepEqual([gateway.notices.length, gateway.admin.warnings().length], [1, 1])
  })

  await t.test('behind a proxy that sets no header', async () => {
    await using gateway = await gatewayAt(node)
    const hash = randomBytes(20)
    const announce = async (port: number) =>
      (await httpGet(gateway.tracker, announcePath(hash, port))).answer
    for (let port = 1; port <= 5; port++) assert.ok(!(await announce(port)).has('warning message'))
    assert.match(textOf(await announce(6), 'warning message'), /127\.0\.0\.1.*--tracker-proxy/)
    assert.match(gateway.notices.join(), /many peers at 127\.0\.0\.1/)
  })
})
