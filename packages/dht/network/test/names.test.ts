// Tests how a node finds the IP address of a server that it has dialled by name. datagrams.test.ts
// tests lookups at such a server, and `npm run nat -- visitors` hole punching.
import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import { test } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { farEndOf, lookUp, noteFarEnd } from '../src/reach/names.ts'

test("among a name's addresses, the far end has the connection's IP version, and is one that the peer lists", () => {
  const found = [
    { address: '2001:db8::1', family: 6 },
    { address: '192.0.2.1', family: 4 },
    { address: '192.0.2.2', family: 4 }
  ]
  // `seenAs` is this node's address as the peer sees it, which shows the IP version in use.
  const farEnd = (seenAs: string, listed: string): string => {
    const connection = { remoteAddr: multiaddr('/dns/node.example/tcp/1') }
    noteFarEnd(connection, found, {
      observedAddr: multiaddr(seenAs),
      listenAddrs: [multiaddr(listed)]
    })
    return farEndOf(connection)
  }
  assert.equal(farEnd('/ip4/192.0.2.9', '/ip4/192.0.2.2'), '/ip4/192.0.2.2/tcp/1')
  assert.equal(farEnd('/ip4/192.0.2.9', '/ip4/10.0.0.1'), '/ip4/192.0.2.1/tcp/1')
  assert.equal(farEnd('/ip6/2001:db8::9', '/ip4/192.0.2.2'), '/ip6/2001:db8::1/tcp/1')
})

test('a lookup that fails is reported and finds nothing, and an IP address needs none', async (t) => {
  t.mock.method(dns, 'lookup', () => Promise.reject(new Error('ENOTFOUND')))
  const failures: string[] = []
  const events = { onNameFailed: ({ message }: Error) => failures.push(message) }
  assert.deepEqual(await lookUp('/dns4/node.example/tcp/1', events), [])
  assert.deepEqual(await lookUp('/ip4/192.0.2.1/tcp/1', events), [])
  assert.deepEqual(failures, ['cannot look up node.example: ENOTFOUND'])
})
