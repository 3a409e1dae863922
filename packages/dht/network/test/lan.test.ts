// Tests the list of peers that mDNS has heard in the local network.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PeerInfo } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { Lan } from '../src/peers/lan.ts'

/** An mDNS answer, in which the peer lists these ports. */
const answer = (id: string, ...ports: number[]) =>
  ({
    id,
    multiaddrs: ports.map((port) => multiaddr(`/ip4/192.168.1.2/tcp/${port}`))
  }) as unknown as PeerInfo

test('a peer is new when it appears, moves or returns, and is forgotten when it falls silent', () => {
  let now = 0
  const lan = new Lan(() => now)
  const appeared: number[] = []
  lan.onPeer = () => appeared.push(now)
  const hearAt = (time: number, port: number) => {
    now = time
    lan.hear(answer('ann', port))
    return lan.peers().map(({ ageMs, multiaddrs }) => `${ageMs} ${multiaddrs}`)
  }
  hearAt(0, 1)
  assert.deepEqual(hearAt(30_000, 1), ['30000 /ip4/192.168.1.2/tcp/1/p2p/ann'])
  assert.deepEqual(hearAt(60_000, 2), ['0 /ip4/192.168.1.2/tcp/2/p2p/ann'])
  // A peer is forgotten after 35 s of silence.
  now = 100_000
  assert.deepEqual(lan.peers(), [])
  hearAt(110_000, 2)
  assert.deepEqual(appeared, [0, 60_000, 110_000])
})

test('forged answers take bounded room, and push out the peers that were heard longest ago', () => {
  const lan = new Lan(() => 0)
  for (let at = 0; at < 1_000; at++) {
    lan.hear(answer(`forged${at}`, ...Array(20).keys()))
    if (at % 200 === 0) lan.hear(answer('ann', 1))
  }
  const peers = lan.peers()
  // The list holds 256 peers, with 8 addresses each.
  assert.equal(peers.length, 256)
  assert.equal(Math.max(...peers.map(({ multiaddrs }) => multiaddrs.length)), 8)
  assert.ok(peers.some(({ id }) => id === 'ann'))
})
