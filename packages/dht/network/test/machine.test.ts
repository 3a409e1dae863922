// Which nodes count as one machine, by the addresses that they announce.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { machineOf } from '../src/peers/machine.ts'

const at = (...hosts: string[]): string[] => hosts.map((host, port) => `${host}/tcp/${4001 + port}`)
const relayed = (relay: string): string => `/ip4/${relay}/tcp/4001/p2p/relay/p2p-circuit`
const DOCKER = '/ip4/172.17.0.1'

/** What two nodes have, the addresses of each, and whether they count as one machine. */
const table: [string, string[], string[], boolean][] = [
  [
    'one address, with and without loopback',
    at('/ip4/127.0.0.1', '/ip4/10.0.0.1'),
    at('/ip4/10.0.0.1'),
    true
  ],
  ['neighbouring addresses', at('/ip4/10.0.0.1'), at('/ip4/10.0.0.2'), false],
  [
    'the same bridge on two machines',
    at(DOCKER, '/ip4/10.0.0.1'),
    at(DOCKER, '/ip4/10.0.0.2'),
    false
  ],
  [
    'one public address',
    at('/ip4/10.0.0.1', '/ip4/8.8.8.8'),
    at('/ip4/10.0.0.2', '/ip4/8.8.8.8'),
    true
  ],
  [
    'one IPv6 prefix',
    at('/ip6/2001:db8:0:1::1'),
    at('/ip6/2001:db8:0:1:a::2', '/ip6/fe80::1'),
    true
  ],
  ['two IPv6 prefixes', at('/ip6/2001:db8:0:1::1'), at('/ip6/2001:db8:0:2::1'), false],
  [
    'a subnet with both versions',
    at('/ip6/fd00::1', '/ip4/10.0.0.1'),
    at('/ip6/fd00::2', '/ip4/10.0.0.2'),
    false
  ],
  [
    'one relay',
    [...at('/ip4/10.0.0.1'), relayed('8.8.8.8')],
    [...at('/ip4/10.0.0.2'), relayed('8.8.8.8')],
    false
  ],
  [
    'two relays, and loopback',
    [...at('/ip4/127.0.0.1'), relayed('8.8.8.8')],
    [relayed('9.9.9.9')],
    true
  ],
  ['two host names', at('/dns4/a.example'), at('/dns4/b.example'), false]
]

for (const [name, one, other, isSame] of table)
  test(`nodes with ${name} are ${isSame ? 'one machine' : 'two machines'}`, () => {
    assert.equal(machineOf(one) === machineOf(other), isSame)
  })
