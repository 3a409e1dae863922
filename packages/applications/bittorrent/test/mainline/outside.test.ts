// A gateway with proximity that has joined the rest of Mainline: it leads clients there, and finds
// their announcements there.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NODE_BYTES } from '@halley/mainline'
import { FollowUps } from '../../src/mainline/follow-ups.ts'
import { FOLLOW_UPS } from '../../src/mainline/limits.ts'
import { HASH, OTHER, Wired } from './wired.ts'

test('other nodes are named once a bootstrap node is no gateway, except to a client that joins', async () => {
  const wired = new Wired({ withProximity: true })
  const gateway = { id: Buffer.alloc(20, 0xe0), ip: '10.0.0.1', port: 6_881 }
  for (let at = 0; at < 8; at++)
    wired.table.heard(Buffer.alloc(20, at), { ip: `10.1.0.${at}`, port: 1 }, wired.now)
  wired.gateways.addBootstrap([gateway])
  wired.gateways.replace([gateway])
  wired.gateways.report(gateway, true)
  await wired.prove('127.0.0.1')
  const named = async (target: Buffer) =>
    (await wired.ask('find_node', { target })).r.nodes.length / NODE_BYTES[4]
  assert.equal(await named(HASH), 1)
  wired.gateways.addBootstrap([{ ip: '10.1.0.1', port: 1 }])
  assert.deepEqual([await named(HASH), await named(OTHER)], [8, 1])
})

test('a swarm is looked up for two clients, a limited number of times, and only those that Mainline lists are taken', () => {
  const clientAt = (port: number) =>
    ({ ip: '10.0.0.1', port, family: 4, roundTrip: { ms: 1 } }) as const
  const found: number[] = []
  let [now, lookups] = [0, 0]
  const followUps = new FollowUps({
    lookUp: (_, onPeer) => {
      lookups++
      for (const port of [2, 3]) onPeer(clientAt(port))
    },
    onFound: (_, { client }) => found.push(client.port)
  })
  const ask = (port: number) => {
    followUps.asked(HASH, { client: clientAt(port), seed: false }, now)
    for (const end = now + 60_000; now < end; now += 1_000) followUps.run(now)
    return lookups
  }
  // The lookups begin with the second client. Mainline lists the ports 2 and 3, and 3 is no client.
  assert.deepEqual([[1, 1, 2].map(ask), found], [[0, 0, FOLLOW_UPS.tries], [2]])
})
