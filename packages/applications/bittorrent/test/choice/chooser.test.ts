// Tests which candidates a chooser gets from an address that has many peers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { chosenSwarms } from '../../src/choice/chooser.ts'
import { HASH, REQUESTER } from '../swarm/keepers.ts'
import { MemoryNetwork } from '../table/memory-network.ts'

test('the peers behind one public address take turns, beside its latest seed and leecher', async (t) => {
  const { table } = new MemoryNetwork(t).gateway('a')
  const swarms = chosenSwarms(table, { choose: (_hash, _client, candidates) => candidates })
  for (let port = 1; port <= 8; port++)
    await swarms.announce(HASH, { ip: '203.0.113.1', port }, { seed: port === 3 })
  // An address gets four places: its seed (3), its latest leecher (8), and two of the other six.
  const seen = new Set<number>()
  // A peer misses all 100 draws with a probability below 1e-17.
  for (let draw = 0; draw < 100; draw++) {
    const ports = (await swarms.peers(HASH, REQUESTER, { max: 50, family: 4 })).map(
      ({ port }) => port
    )
    assert.deepEqual([ports.length, new Set(ports).size, ports.slice(0, 2)], [4, 4, [3, 8]])
    for (const port of ports) seen.add(port)
  }
  assert.equal(seen.size, 8)
})
