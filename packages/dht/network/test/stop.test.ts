// What becomes of the frames that a node sends right before it stops.
import assert from 'node:assert/strict'
import { after, it } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { createIdentity } from '../src/identity.ts'
import { startEcho } from './child.ts'
import { bytes, Recorder } from './recorder.ts'
import { startNode, stopAll } from './world.ts'

after(stopAll)

/**
 * Two connected nodes. `sayFarewell` lets `a` send a frame and stop, and waits for that frame at
 * `b`.
 */
async function pair() {
  const [atA, atB] = [new Recorder(), new Recorder()]
  const a = await startNode(atA)
  const b = await startNode(atB, { bootstrap: a.addresses() })
  await atA.until('b', () => atA.connected.has(b.self))
  await atB.until('a', () => atB.connected.has(a.self))
  const sayFarewell = async () => {
    a.send(b.self, bytes('farewell'))
    await a.stop()
    await atB.until('the disconnection', () => atB.disconnected.includes(a.self))
    await atB.until('the farewell', () => atB.texts().includes('farewell'), 5_000)
  }
  return { a, b, atB, sayFarewell }
}

it('a last frame arrives although it is also the first, and so has no stream yet', async () => {
  const { sayFarewell } = await pair()
  await sayFarewell()
})

it('a last frame arrives although the peer writes to the closed socket', async () => {
  const { a, b, atB, sayFarewell } = await pair()
  a.send(b.self, bytes('hello'))
  await atB.until('the greeting', () => atB.frames.length === 1)
  await a.libp2p.handle('/chatter', () => {})
  const stream = await b.libp2p.dialProtocol(a.libp2p.peerId, '/chatter')
  // The first write is answered with a reset, and the second one fails.
  a.libp2p.addEventListener('connection:close', () => {
    for (const text of ['one', 'two'])
      if (stream.writeStatus === 'writable') stream.send(bytes(text))
  })
  await sayFarewell()
})

it('a stop dials nobody for a last frame', async (t) => {
  const a = await startNode(new Recorder())
  const dial = t.mock.method(a.libp2p, 'dial')
  a.send((await createIdentity()).id, bytes('farewell'))
  await a.stop()
  assert.equal(dial.mock.callCount(), 0)
})

it('a stop ends although the peer never reads the last frame', async (t) => {
  const at = new Recorder()
  // Otherwise an unanswered ping would end the connection, and the wait with it.
  const a = await startNode(at, { heartbeatMs: 600_000, dialTimeoutMs: 120_000 })
  const echo = await startEcho(a.addresses())
  t.after(() => echo.kill())
  await at.until('the echo', () => at.connected.has(echo.id))
  a.send(echo.id, bytes('hello'))
  await at.until('its answer', () => at.frames.length === 1)
  echo.pause()
  a.send(echo.id, bytes('farewell'))
  const outcome = await Promise.race([
    a.stop(),
    setTimeout(20_000, 'it still waits', { ref: false })
  ])
  assert.equal(outcome, undefined)
})
