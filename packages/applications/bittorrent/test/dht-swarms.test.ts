// What the DHT serves under a policy, without one, and in an outage, and how it finds announcements
// that were made elsewhere.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compactOf, decode, type Encodable, type Endpoint, encode } from '@halley/mainline'
import { dhtSwarms, TableSwarms } from '../src/dht-swarms.ts'
import { BittorrentError } from '../src/errors.ts'
import { FollowUps } from '../src/mainline/follow-ups.ts'
import { FOLLOW_UPS } from '../src/mainline/limits.ts'
import { startMainline, type Transport } from '../src/mainline/start.ts'
import { OPEN, type Rules } from '../src/policy/rules.ts'
import { MemoryItems, MemorySwarms } from './mainline/memory.ts'
import { plain } from './mainline/wired.ts'
import { atPort, CLIENT, hash, idle, portsOf, range, WANT } from './swarm/stub-node.ts'
import { MemoryNetwork } from './table/memory-network.ts'

/**
 * Two swarms, each with one peer whose port is the swarm's number, under these rules. `shown` gives
 * the ports that are offered, all ports of the swarm, and the number of swarms in a sample.
 */
async function served(rules: Partial<Rules>) {
  const store = new MemorySwarms()
  for (const swarm of [1, 2]) await store.announce(hash(swarm), atPort(swarm), {})
  const swarms = dhtSwarms({ ...OPEN, ...rules }, () => store)
  const shown = async (swarm: number) => {
    const all = await Promise.all([
      swarms.peers(hash(swarm), CLIENT, WANT),
      swarms.allPeers(hash(swarm), 4, 9)
    ])
    return [...all.map(portsOf), swarms.sample(9).length]
  }
  return { store, swarms, shown }
}

test('a refused torrent is neither announced, offered, counted nor sampled', async () => {
  const { swarms, shown } = await served({ admits: (infoHash) => hash(1).equals(infoHash) })
  assert.deepEqual(
    [await shown(1), await shown(2)],
    [
      [[1], [1], 1],
      [[], [], 1]
    ]
  )
  await assert.rejects(swarms.announce(hash(2), CLIENT, {}), { code: 'TRACKER_REFUSED' })
  assert.ok(Array.isArray(swarms.peers(hash(1), CLIENT, WANT)), 'cached peers need no promise')
})

test('queries wait once for the policy, and get no peers until it is known', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  for (const isLate of [false, true]) {
    const policy = Promise.withResolvers<void>()
    let loading: Promise<void> | undefined = policy.promise
    const { swarms, shown } = await served({ loading: () => loading })
    const first = shown(1)
    assert.equal(await Promise.race([first, idle()]), undefined)
    if (isLate) {
      t.mock.timers.tick(1_500)
      assert.deepEqual(await Promise.race([first, idle()]), [[], [], 0])
      assert.deepEqual(await Promise.race([shown(1), idle()]), [[], [], 0])
      await swarms.announce(hash(1), atPort(3), {})
    }
    loading = undefined
    policy.resolve()
    assert.deepEqual(
      await (isLate ? shown(1) : first),
      isLate ? [[1, 3], [1, 3], 2] : [[1], [1], 2]
    )
  }
})

test('an announcement in an outage is acknowledged, unless a retry may succeed', async () => {
  const { store, swarms } = await served({})
  const outcome = (code: 'SWARM_BUSY' | 'SWARM_UNREACHABLE' | 'SWARM_REFUSED', cause: string) => {
    store.failing = new BittorrentError(code, 'planted', { cause })
    return swarms.announce(hash(1), CLIENT, {}).then(
      () => 'taken',
      () => 'failed'
    )
  }
  assert.equal(await outcome('SWARM_UNREACHABLE', 'WRITE_QUORUM_UNMET'), 'taken')
  assert.equal(await outcome('SWARM_UNREACHABLE', 'TIMEOUT'), 'failed')
  assert.equal(await outcome('SWARM_BUSY', 'BUSY'), 'failed')
  assert.equal(await outcome('SWARM_REFUSED', 'REFUSED'), 'failed')
})

test('joined with the trackers, some lookups of an unknown swarm read the other gateways’ logs first', async (t) => {
  const network = new MemoryNetwork(t)
  const [here, there] = ['a', 'b'].map((id) => new TableSwarms(network.gateway(id).table))
  for (const port of [1, 2])
    await there!.announce(hash(1), atPort(port, `10.0.0.${port}`), { isPublic: true })
  assert.deepEqual(portsOf(await here!.peers(hash(1), CLIENT, WANT)), [1, 2])
  assert.ok(Array.isArray(here!.peers(hash(1), CLIENT, WANT)))
  assert.deepEqual(
    [portsOf(await here!.allPeers(hash(1), 4, 9)), here!.sample(9)],
    [[1, 2], [hash(1)]]
  )
  network.fails = () => true
  const lookups = range(200).map(() => here!.peers(hash(2), CLIENT, WANT))
  assert.deepEqual([lookups[0] instanceof Promise, Array.isArray(lookups.at(-1))], [true, true])
  assert.deepEqual((await Promise.all(lookups)).flat(), [])
})

test('follow-ups begin after a wait, at a limited rate, and end when all clients are found', () => {
  const lookups: number[] = []
  let listed: number[] = []
  const followUps = new FollowUps({
    lookUp: (infoHash, onPeer) => {
      lookups.push(infoHash[19]!)
      for (const port of listed) onPeer(atPort(port))
    },
    onFound: () => {}
  })
  const ask = (swarm: number, port: number, now: number) =>
    followUps.asked(
      hash(swarm),
      { client: { ...atPort(port), family: 4, roundTrip: { ms: 1 } }, seed: false },
      now
    )
  const run = (now: number) => {
    followUps.run(now)
    return lookups.splice(0)
  }
  const { waitMs, rate } = FOLLOW_UPS
  for (const swarm of range(rate.size + 1)) for (const port of [1, 2]) ask(swarm, port, 0)
  ask(1, 3, waitMs - 1)
  listed = [1, 2, 3]
  assert.deepEqual(
    [run(waitMs - 1), run(waitMs), followUps.isWaiting],
    [[], range(rate.size), true]
  )
  assert.deepEqual(
    [run(2 * waitMs), run(3 * waitMs), followUps.isWaiting],
    [[rate.size + 1], [], false]
  )
})

test('a gateway that has joined Mainline stores the announcements that its clients have made there, with proximity only', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  for (const hasProximity of [true, false]) {
    const swarms = new MemorySwarms()
    const listed = [
      compactOf(atPort(1)),
      Buffer.concat([compactOf(atPort(2)), Buffer.alloc(12)]),
      compactOf(atPort(3))
    ]
    let now = 0
    let deliver: (message: Encodable, from: Endpoint) => void
    // No packet leaves the process. Every address answers, and lists these peers.
    const listen: Transport['listen'] = async (local, received) => {
      deliver = (message, { ip, port }) =>
        queueMicrotask(() => received(encode(message), { address: ip, port }))
      const send = (packet: Uint8Array, to: Endpoint) => {
        const { q, t } = plain(decode(Buffer.from(packet))) as Record<string, Buffer>
        if (q !== undefined)
          deliver({ r: { id: hash(to.port), values: listed }, t: t!, y: 'r' }, to)
      }
      return { local, send, close: async () => {} }
    }
    const mainline = await startMainline({
      ...{ swarms, items: new MemoryItems(), listen: ['10.0.0.9:6881'], bootstrap: ['10.0.0.8:9'] },
      proximity: hasProximity ? { now: () => now, secret: () => 'secret' } : undefined,
      transport: { listen, now: () => now }
    })
    t.after(() => mainline.stop())
    await mainline.joined
    for (const port of [1, 2])
      deliver!(
        { a: { id: hash(port), info_hash: hash(7), noseed: 1 }, q: 'get_peers', t: 'aa', y: 'q' },
        atPort(port)
      )
    await idle()
    now += FOLLOW_UPS.waitMs
    t.mock.timers.tick(50)
    await idle()
    assert.deepEqual(
      await swarms.allPeers(hash(7), 4, 9),
      hasProximity ? [{ ...atPort(1), seed: true }] : []
    )
  }
})
