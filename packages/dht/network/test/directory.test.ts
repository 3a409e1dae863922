// Tests `Network.learn`, which gives a node the addresses of a peer that it has not met.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createIdentity } from '../src/identity.ts'
import { bytes, Recorder } from './recorder.ts'
import { startNode, stopAll } from './world.ts'

after(stopAll)

test('a peer is reached at an address that was learned, without a bootstrap node or a lookup', async () => {
  const [atA, atB] = [new Recorder(), new Recorder()]
  const [a, b] = [await startNode(atA), await startNode(atB)]
  a.send(b.self, bytes('too early'))
  await atA.until('nobody knows where b is', () => atA.undeliverable.length > 0)
  a.learn(b.self, ['nonsense', '/ip4/127.0.0.1/udp/1', ...b.addresses()])
  await atA.until('b is connected', () => {
    a.send(b.self, bytes('here'))
    return atB.frames.length > 0
  })
  assert.equal(atB.texts()[0], 'here')
  assert.equal(atB.frames[0]?.from, a.self)
})

test('addresses of an invalid peer id, or of this node itself, are ignored', async () => {
  const at = new Recorder()
  const node = await startNode(at)
  node.learn('nobody', ['/ip4/127.0.0.1/tcp/1'])
  node.learn(node.self, ['/ip4/127.0.0.1/tcp/1'])
  const { id } = await createIdentity()
  node.learn(id, [])
  node.send('nobody', bytes('x'))
  await at.until('it cannot be delivered', () => at.undeliverable.length === 1)
  node.send(node.self, bytes('to myself'))
  await at.until('it arrives', () => at.frames.length === 1)
})
