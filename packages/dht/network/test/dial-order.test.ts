// The order in which a peer's addresses are dialled. The transport here only records them, so
// nothing is sent.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { createIdentity } from '../src/identity.ts'
import { startHost } from './world.ts'

it('a public address comes after a relay of IPv4 only if it is of IPv4 too, which may be behind a firewall', async (t) => {
  const host = await startHost(t)
  const [relay, peer] = [(await createIdentity()).id, (await createIdentity()).id]
  const dial = t.mock.method(host.services.transportManager, 'dial', () =>
    Promise.reject(new Error('no route'))
  )
  const expected = [
    '/ip6/2a0e:44::21/tcp/4001',
    `/ip4/44.9.0.11/tcp/4001/p2p/${relay}/p2p-circuit`,
    '/ip4/44.9.0.21/tcp/4001',
    `/ip6/2a0e:44::11/tcp/4001/p2p/${relay}/p2p-circuit`,
    '/ip4/192.168.1.21/tcp/4001',
    '/ip4/127.0.0.1/tcp/4001'
  ].map((address) => `${address}/p2p/${peer}`)
  await assert.rejects(host.dial(expected.toReversed().map((address) => multiaddr(address))))
  assert.deepEqual(
    dial.mock.calls.map(({ arguments: [address] }) => `${address}`),
    expected
  )
})
