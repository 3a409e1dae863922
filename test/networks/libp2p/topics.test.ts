// Topics on real nodes. test/features/topics/topics.test.ts has their rules.
import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { type ContentRouting, contentRoutingSymbol } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { DialBack } from '../../../packages/dht/network/src/reach/dial-back.ts'
import { OwnNetworks } from '../../../packages/dht/network/src/reach/own-networks.ts'
import { UdpSocket } from '../../../packages/dht/network/src/reach/udp-socket.ts'
import { until } from '../../support/wait.ts'
import { ECHO, echo, say, startNode, startPlain } from './nodes.ts'

const cid = peerIdFromString('QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N').toCID()

test('topics serve provide and findProviders, with addresses that any libp2p node can dial', async (t) => {
  const options = { n: 1, contentRouting: true }
  const home = await startNode(t, options)
  const visitor = await startNode(t, { ...options, visitor: true, bootstrap: home.addresses() })
  await visitor.libp2p.handle(ECHO, echo)
  const providers = () => Array.fromAsync(home.libp2p.contentRouting.findProviders(cid))

  await visitor.libp2p.contentRouting.provide(cid)
  const [provider] = await providers()
  assert.ok(provider?.id.equals(visitor.libp2p.peerId))
  assert.equal(await say(await startPlain(t), provider!.multiaddrs, 'hello'), 'hello')
  await visitor.libp2p.contentRouting.cancelReprovide(cid)
  assert.deepEqual(await providers(), [])

  await visitor.topics.announce(cid.multihash.bytes)
  assert.equal((await providers()).length, 1)
  await visitor.stop()
  assert.deepEqual(await providers(), [])
  await assert.rejects(visitor.topics.announce('chat'), { code: 'STOPPING' })
})

test('a node that nobody can dial announces a relay, even right after its start', async (t) => {
  const home = await startNode(t, { n: 1, contentRouting: true })
  const hidden = await startNode(t, {
    n: 1,
    visitor: true,
    listen: [],
    bootstrap: home.addresses()
  })
  await hidden.topics.announce(cid.multihash.bytes)
  const [peer] = await home.topics.find(cid.multihash.bytes)
  assert.match(String(peer?.multiaddrs), /p2p-circuit/)
  await home.libp2p.contentRouting.provide(cid)
  assert.equal((await Array.fromAsync(home.libp2p.contentRouting.findProviders(cid))).length, 2)
})

test('a node behind NAT announces itself when it knows whether it can be dialled, and others do not wait', async (t) => {
  const dialBack = Promise.withResolvers<{ isOpen: boolean }>()
  t.mock.method(DialBack.prototype, 'ask', () => dialBack.promise)
  const home = await startNode(t, { n: 1, relay: 0 })
  const options = { n: 1, visitor: true, bootstrap: home.addresses() }
  const open = await startNode(t, options)
  await open.topics.announce('chat')
  t.mock.method(OwnNetworks.prototype, 'isOwn', () => false)
  const announced = (await startNode(t, options)).topics.announce('chat')
  const found = async () => (await home.topics.find('chat')).map(({ id }) => id)
  // An announcement that did not wait would be stored before these.
  for (const topic of ['first', 'second']) await open.topics.announce(topic)
  assert.deepEqual(await found(), [open.id])
  dialBack.resolve({ isOpen: false })
  await announced
  assert.equal((await found()).length, 2)
})

test('a signal ends each call of content routing, also while the node starts', async (t) => {
  const calls = (routing: ContentRouting) => [
    (signal: AbortSignal) => routing.provide(cid, { signal }),
    (signal: AbortSignal) => routing.cancelReprovide(cid, { signal }),
    (signal: AbortSignal) => Array.fromAsync(routing.findProviders(cid, { signal }))
  ]
  const abortAll = async (routing: ContentRouting) => {
    for (const call of calls(routing)) {
      await assert.rejects(call(AbortSignal.abort()), { name: 'AbortError' })
      const controller = new AbortController()
      const outcome = call(controller.signal)
      await setImmediate()
      controller.abort()
      await assert.rejects(outcome, { name: 'AbortError' })
    }
  }
  const early = ({ contentRouting }: { contentRouting: ContentRouting }) => ({
    start: () => abortAll(contentRouting),
    stop() {}
  })
  const home = await startNode(t, { n: 1 })
  const options = { n: 1, visitor: true, bootstrap: home.addresses(), contentRouting: true }
  await abortAll((await startNode(t, { ...options, services: { early } })).libp2p.contentRouting)
})

test('contentRouting.put fails unless a service stores the record', async (t) => {
  const record = [Buffer.from('/test/key'), Uint8Array.of(7)] as const
  for (const contentRouting of [false, true]) {
    const { libp2p } = await startNode(t, { contentRouting })
    await assert.rejects(libp2p.contentRouting.put(...record), {
      name: 'UnsupportedOperationError'
    })
  }
  const put = t.mock.fn(async () => {})
  const services = { records: () => ({ [contentRoutingSymbol]: { put } }) }
  await (await startNode(t, { contentRouting: true, services })).libp2p.contentRouting.put(
    ...record
  )
  assert.equal(put.mock.callCount(), 1)
})

test('an announcement under a new topic does not wait for a worker thread to start', async (t) => {
  const node = await startNode(t, { n: 1 })
  const started = t.mock.fn()
  process.on('worker', started)
  t.after(() => process.off('worker', started))
  await node.topics.announce('chat')
  assert.equal((await node.topics.find('chat', { includeSelf: true })).length, 1)
  assert.equal(started.mock.callCount(), 0)
})

const byName = (addresses: readonly string[]) =>
  addresses.map((one) => one.replace('/ip4/127.0.0.1', '/dns4/localhost'))

test('a node on loopback whose server in the LAN does not relay is announced, with a warning', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {})
  // In this spelling, loopback counts as another machine.
  t.mock.method(dns, 'lookup', async () => [{ address: '::ffff:127.0.0.1', family: 6 }])
  t.mock.method(OwnNetworks.prototype, 'isNear', () => true)
  const server = await startNode(t, { n: 1, relay: 0 })
  const laptop = await startNode(t, { n: 1, visitor: true, bootstrap: byName(server.addresses()) })
  await laptop.topics.announce('chat')
  assert.equal((await server.topics.find('chat')).length, 1)
  assert.match(
    warn.mock.calls.map((call) => call.arguments).join(),
    /other machines cannot dial this node/
  )
})

test("a failed lookup of the server's name is logged, and the node announces itself all the same", async (t) => {
  t.mock.method(dns, 'lookup', () => Promise.reject(new Error('EAI_AGAIN')))
  const server = await startNode(t, { n: 1 })
  const laptop = await startNode(t, { n: 1, visitor: true, bootstrap: byName(server.addresses()) })
  await laptop.topics.announce('chat')
  assert.equal(
    laptop.logged('dns-lookup-failed')[0]?.message,
    'cannot look up localhost: EAI_AGAIN'
  )
})

test('a node that cannot load its library for hole punching says so, and is reached through its relay', async (t) => {
  t.mock.method(UdpSocket, 'open', () => Promise.reject(new Error('no build for this machine')))
  // Nodes of one machine do not punch.
  t.mock.method(dns, 'lookup', async () => [{ address: '::ffff:127.0.0.1', family: 6 }])
  const server = await startNode(t, { n: 1 })
  const options = { n: 1, visitor: true, listen: [], bootstrap: byName(server.addresses()) }
  const [ann, ben] = [await startNode(t, options), await startNode(t, options)]
  await ann.topics.announce('chat')
  const [peer] = await ben.topics.find('chat')
  assert.equal((await ben.libp2p.dial(peer!.multiaddrs)).direct, false)
  const { cause } = await until(() => ben.logged('hole-punching-unavailable')[0], 'the warning')
  assert.equal(cause, 'no build for this machine')
})
