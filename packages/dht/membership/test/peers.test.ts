// Tests `Peers`, in which the failure detector and the measuring of round trips share the same
// pings.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TIMED_PING } from '@halley/model'
import { MEMBERSHIP_DEFAULTS } from '../src/options.ts'
import { OLDEST_PEER } from '../src/peers/peer-version.ts'
import { Peers, type PeersEffect } from '../src/peers/peers.ts'

const AT = { vector: [0, 0, 0], height: 0, error: 0.5 }

function setUp(): { peers: Peers; take: () => PeersEffect[] } {
  const effects: PeersEffect[] = []
  const options = { ...MEMBERSHIP_DEFAULTS, probeAfterMs: 100, coordinatesEveryMs: 10_000 }
  const peers = new Peers({
    cluster: 'open overlay',
    self: 'A',
    boot: 1,
    options,
    wall: () => 5_000_000,
    emit: (effect) => effects.push(effect)
  })
  return { peers, take: () => effects.splice(0) }
}

describe('peers', () => {
  it('a node is alone unless a peer is connected and up', () => {
    const { peers } = setUp()
    const steps = [
      () => peers.connected('B', 0, OLDEST_PEER),
      () => peers.lost('B', 0),
      () => peers.liveness.heard('B'),
      () => peers.parted('B', 0),
      () => peers.connected('C', 0, OLDEST_PEER),
      () => peers.disconnected('C', 0)
    ]
    const isAloneAfter = (step: () => void) => {
      step()
      return peers.isAlone
    }
    assert.deepEqual(steps.map(isAloneAfter), [false, true, false, true, false, true])
  })

  it('a ping is answered with this node’s coordinate, and shows that the peer is up', () => {
    const { peers, take } = setUp()
    peers.liveness.suspect('B', 0)
    take()
    assert.equal(peers.receive('B', { type: 'ping', id: 7 }, 10), true)
    const [up, pong] = take()
    assert.deepEqual(up, { type: 'up', peer: 'B' })
    const coordinates = { vector: [0, 0, 0], height: 6 / 64, error: 1 }
    assert.deepEqual(pong, {
      type: 'message.send',
      to: 'B',
      message: { type: 'pong', id: 7, coordinates }
    })
    const id = TIMED_PING
    peers.receive('B', { type: 'ping', id }, 20)
    const timed = { type: 'pong', id, coordinates, wall: 5_000_000 }
    assert.deepEqual(
      take(),
      [{ type: 'message.send', to: 'B', message: timed }],
      'with the time, if it is asked for'
    )
  })

  it('the answer to a probe shows that the peer is up, and is no round trip', () => {
    const { peers, take } = setUp()
    peers.connected('B', 0, OLDEST_PEER)
    peers.liveness.suspect('B', 0)
    take()
    peers.tick(100)
    assert.deepEqual(take(), [{ type: 'message.send', to: 'B', message: { type: 'ping', id: 0 } }])
    assert.equal(peers.receive('B', { type: 'pong', id: 0, coordinates: AT }, 150), true)
    assert.equal(peers.liveness.isDown('B'), false)
    assert.equal(peers.coordinates.own, undefined)
  })

  it('round trips are measured with connected peers', () => {
    const { peers, take } = setUp()
    peers.connected('B', 0, OLDEST_PEER)
    take()
    assert.equal(peers.deadline()?.reason, 'measure a round trip')
    peers.tick(10_000)
    assert.deepEqual(take(), [
      { type: 'message.send', to: 'B', message: { type: 'ping', id: TIMED_PING + 1 } }
    ])
    peers.receive('B', { type: 'pong', id: TIMED_PING + 1, coordinates: AT }, 10_042)
    assert.notEqual(peers.coordinates.own, undefined)
    peers.lost('B', 10_050)
    assert.equal(peers.coordinates.estimate('B'), undefined)
    assert.equal(peers.deadline()?.reason, 'probe a silent peer')
  })

  it('strangers that only send and answer pings do not influence the agreed time', () => {
    const aheadAfterPings = (areNodes: boolean): number => {
      const { peers, take } = setUp()
      for (const peer of ['B', 'C', 'D']) {
        if (areNodes) peers.connected(peer, 0, OLDEST_PEER)
        peers.receive(peer, { type: 'ping', id: 1 }, 0)
      }
      for (let now = 0; now <= 100_000; now += 1_000) {
        peers.tick(now)
        for (const effect of take()) {
          if (effect.type !== 'message.send' || effect.message.type !== 'ping') continue
          peers.receive(
            effect.to,
            { type: 'pong', id: effect.message.id, coordinates: AT, wall: now + 3_600_000 },
            now
          )
        }
      }
      return peers.clocks.aheadBy(100_000, 100_000)
    }
    assert.deepEqual([aheadAfterPings(false), aheadAfterPings(true)], [0, 3_600_000])
  })

  it('any other message shows that the peer is up, and is left to other parts', () => {
    const { peers, take } = setUp()
    peers.liveness.suspect('B', 0)
    take()
    assert.equal(peers.receive('B', { type: 'stored', id: 1 }, 10), false)
    assert.deepEqual(take(), [{ type: 'up', peer: 'B' }])
  })
})

it('a peer has parted until it is connected or lost, and may tell its version without a channel', () => {
  const { peers } = setUp()
  peers.parted('B', 0)
  assert.deepEqual(
    [peers.hasParted('B'), peers.hasParted('C'), peers.versions.hasMet('B')],
    [true, false, false]
  )
  peers.parted('C', 0, OLDEST_PEER)
  assert.ok(peers.versions.hasMet('C'))
  peers.connected('B', 0, OLDEST_PEER)
  peers.lost('C', 0)
  assert.deepEqual([peers.hasParted('B'), peers.hasParted('C')], [false, false])
})
