// Tests which IP addresses of nodes are shown to handlers.

import assert from 'node:assert/strict'
import test from 'node:test'
import { describeNodes, nodeAddressesOf } from '../../src/driver/handlers/calls.ts'

const peer = (id: string, ...addresses: string[]) => ({ id, addresses, connected: true })

test('handlers get the known addresses of nodes, including their own node’s', () => {
  const peers = [
    peer('A', '/dns4/a.example.org/tcp/1', '/ip4/192.0.2.1/tcp/1'),
    peer('B', '/dns4/b.example.org/tcp/1')
  ]
  const known = () => nodeAddressesOf(peers, { id: 'C', address: '192.0.2.3' })
  assert.deepEqual(describeNodes(['A', 'B', 'C'], known), [
    { id: 'A', address: '192.0.2.1' },
    { id: 'B' },
    { id: 'C', address: '192.0.2.3' }
  ])
  assert.deepEqual(
    describeNodes(['C'], () => nodeAddressesOf(peers, { id: 'C', address: '' })),
    [{ id: 'C' }]
  )
})
