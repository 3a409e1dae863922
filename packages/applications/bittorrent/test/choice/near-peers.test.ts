// Which peers the trackers offer with proximity. test/networks/proximity measures the result with
// real clients.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NEAR_PEERS, nearPeers } from '../../src/choice/near-peers.ts'
import type { SwarmPeer } from '../../src/swarms.ts'

const CLIENT = { ip: '10.9.0.1', port: 1, seed: false, wanted: 200, protocol: 'udp' } as const
const peersAt = (length: number, rttMs?: number, seed = false): SwarmPeer[] =>
  Array.from({ length }, (_, port) => ({
    ip: `10.0.0.${rttMs ?? 0}`,
    port,
    seed,
    ...(rttMs && { rttMs })
  }))
/** Three groups of 32 peers, whose round trips to the gateway are 5, 90 and 180 ms. */
const SWARM = [5, 90, 180].flatMap((ms) => peersAt(32, ms))

test('a client gets its neighbours, and a ninth of others, however many it wants', () => {
  for (const rttMs of [5, 90, 180])
    for (const [wanted, near, all] of [
      [200, 32, 36],
      [9, 8, 9],
      [1, 1, 1]
    ] as const) {
      const peers = nearPeers({ ...CLIENT, rttMs: rttMs + 20, wanted }, SWARM)
      assert.deepEqual(
        [peers.filter((peer) => peer.rttMs === rttMs).length, peers.length],
        [near, all]
      )
    }
})

test('a leecher gets a seed however far, a loner five peers, and without times everybody gets all', () => {
  const swarm = [...SWARM, ...peersAt(1, 250, true)]
  assert.ok(nearPeers({ ...CLIENT, rttMs: 5 }, swarm).some(({ seed }) => seed))
  assert.ok(!nearPeers({ ...CLIENT, rttMs: 250, seed: true }, swarm).some(({ seed }) => seed))
  assert.equal(nearPeers({ ...CLIENT, rttMs: 400 }, SWARM).length, 5)
  assert.equal(nearPeers(CLIENT, SWARM).length, SWARM.length)
  assert.equal(nearPeers({ ...CLIENT, rttMs: 5 }, [...peersAt(1, 5), ...peersAt(50)]).length, 51)
})

test('only a far gateway holds its answer back', async () => {
  const answers = [5, 90].map((rttMs) =>
    NEAR_PEERS.choose(Buffer.alloc(20), { ...CLIENT, rttMs }, SWARM)
  )
  assert.deepEqual(answers.map(Array.isArray), [true, false])
  assert.equal((await answers[1]!).length, 36)
})
