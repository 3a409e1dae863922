// Topics on real nodes. packages/measuring/testing/test/topics.test.ts has their rules.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { peerIdFromString } from '@libp2p/peer-id'
import { ECHO, echo, say, startNode, startPlain } from './nodes.ts'

test('topics serve provide and findProviders, with addresses that any libp2p node can dial', async (t) => {
  const options = { n: 1, contentRouting: true }
  const home = await startNode(t, options)
  const visitor = await startNode(t, { ...options, visitor: true, bootstrap: home.addresses() })
  await visitor.libp2p.handle(ECHO, echo)
  const cid = peerIdFromString('QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N').toCID()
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
