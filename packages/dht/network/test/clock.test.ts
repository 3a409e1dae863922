// Tests that peers are still found when the wall clock jumps by hours.
import assert from 'node:assert/strict'
import { after, type TestContext, test } from 'node:test'
import { createIdentity } from '../src/identity.ts'
import { bytes, Recorder } from './recorder.ts'
import { startNode, stopAll } from './world.ts'

after(stopAll)

/** Returns a function that sets the wall clock back by two hours, for the rest of the test. */
function wallClock(t: TestContext): () => void {
  const real = Date.now
  t.after(() => {
    Date.now = real
  })
  return () => {
    Date.now = () => real() - 2 * 3_600_000
  }
}

test('a peer that gets a new address after that is found there', async (t) => {
  const setBack = wallClock(t)
  const { privateKey } = await createIdentity()
  const [atSeed, atPeer, atNewcomer] = [new Recorder(), new Recorder(), new Recorder()]
  const seed = await startNode(atSeed)
  const bootstrap = seed.addresses()
  const before = await startNode(new Recorder(), { privateKey, bootstrap })
  const moved = before.addresses()
  await before.stop()
  await atSeed.until('the peer is gone', () => atSeed.disconnected.length === 1)

  setBack()
  const peer = await startNode(atPeer, { privateKey, bootstrap })
  assert.notDeepEqual(peer.addresses(), moved)
  const newcomer = await startNode(atNewcomer, { bootstrap })
  assert.ok((await newcomer.closest('key', 3)).includes(peer.self))
  newcomer.send(peer.self, bytes('hello'))
  await atPeer.until('hello', () => atPeer.texts().includes('hello'))
})

test('a learned address outlasts those in the peer store', async (t) => {
  const atPeer = new Recorder()
  const [node, peer] = [await startNode(new Recorder()), await startNode(atPeer)]
  node.learn(peer.self, peer.addresses())
  const real = Date.now
  t.mock.method(Date, 'now', () => real() + 86_400_000)
  node.send(peer.self, bytes('hello'))
  await atPeer.until('hello', () => atPeer.texts().includes('hello'))
})
