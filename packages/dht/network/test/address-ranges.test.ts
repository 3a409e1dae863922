// Tests the limit on nodes from one address range (a /24 of IPv4, or a /48 of IPv6) in the routing
// table. A range gets two places at each distance from this node.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { sharedPrefixBits } from '@halley/membership'
import { RangeBound } from '../src/overlay/address-ranges.ts'
import { nodePosition } from '../src/overlay/nearest.ts'

/** Five nodes whose positions share exactly this many leading bits with that of `self`. */
function nodesAt(bits: number): string[] {
  const all = Array.from({ length: 100 }, (_, at) => `node ${at}`)
  return all
    .filter((id) => sharedPrefixBits(nodePosition('self'), nodePosition(id)) === bits)
    .slice(0, 5)
}

/** How many of five nodes at one distance get a place, if they have these addresses. */
function admitted(
  addressOf: (at: number) => string,
  bound = new RangeBound('self', () => ['/ip4/9.9.9.1/tcp/1'])
): number {
  return nodesAt(0).filter((id, at) => bound.admit(id, `${addressOf(at)}/tcp/4001`)).length
}

it('a public range gets two places at a distance, however its addresses are written', () => {
  assert.equal(
    admitted((at) => `/ip4/5.6.7.${at}`),
    2
  )
  assert.equal(
    admitted((at) => (at % 2 === 0 ? `/ip4/5.6.7.${at}` : `/ip6/::ffff:5.6.7.${at}`)),
    2
  )
  assert.equal(
    admitted((at) => (at % 2 === 0 ? `/ip6/2a01:4f8::${at}` : `/ip6/2a01:4f8:0:${at}::1`)),
    2
  )
  assert.equal(
    admitted((at) => `/ip4/5.6.${at}.1`),
    5
  )
  assert.equal(
    admitted((at) => `/ip6/2a01:4f8:${at}::1`),
    5
  )
})

it('private addresses, relays and the node’s own range are not bounded', () => {
  for (const address of [
    '/ip4/127.0.0.1',
    '/ip4/10.0.0.1',
    '/ip6/::1',
    '/ip4/9.9.9.2',
    '/ip4/5.6.7.8/tcp/1/p2p-circuit'
  ])
    assert.equal(
      admitted(() => address),
      5,
      address
    )
})

it('each distance has its own places, and a node that leaves frees its place', () => {
  const bound = new RangeBound('self', () => [])
  const admit = (id = '') => bound.admit(id, '/ip4/5.6.7.8/tcp/4001')
  const [first = '', second, third] = nodesAt(0)
  assert.deepEqual(
    [admit(first), admit(second), admit(third), admit(first), admit(nodesAt(1)[0])],
    [true, true, false, true, true]
  )
  bound.release(first)
  assert.deepEqual([admit(third), admit(first)], [true, false])
})
