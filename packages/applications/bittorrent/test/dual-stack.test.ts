// Swarms with peers of both IP versions, and varied intervals, at a real gateway.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { eventually } from '../../../../test/support/wait.ts'
import { BittorrentError } from '../src/errors.ts'
import { TrackerCore } from '../src/tracker/core.ts'
import { ObjectSwarms } from '../src/tracker/object-swarms.ts'
import { six } from './loopback.ts'
import { rawClient } from './mainline/clients.ts'
import { loneNode, proxiedGateway } from './proxied.ts'
import { code } from './swarm/keepers.ts'
import { range } from './swarm/stub-node.ts'
import { announcePath, browser, UdpClient } from './tracker/client.ts'

const v4 = (host: number) => `198.18.0.${host}`
const v6 = (host: number) => `2001:db8:${host}::1`
/** The query of a client with a peer id of its own. */
const as = (client: number, more = '&left=1') =>
  `&peer_id=${String(client).padStart(20, 'c')}${more}`
/** How many peers of IPv4 and of IPv6 an answer has. */
const split = ({ offered }: { offered: string[] }) =>
  [false, true].map((isSix) => offered.filter((peer) => peer.startsWith('[') === isSix).length)
const policy = (perClient: string, answer: string) =>
  `export default { perClient: ${perClient}, onGet: ({ payload: { client, peers } }) => ${answer} }`
/** The answer of a tracker object that admits three clients at a time. */
const THREE = "peers.length < 3 ? peers : { refuse: 'full' }"

test('a gateway', async (t) => {
  const node = await loneNode(t)
  await using gateway = await proxiedGateway(node)
  const { admin, announce } = gateway
  // A new swarm with so many leechers of IPv4 and of IPv6.
  const swarmOf = async (fours: number, sixes: number) => {
    const hash = randomBytes(20)
    const ips = [...range(fours).map(v4), ...range(sixes).map(v6)]
    await Promise.all(ips.map((ip, client) => announce(hash, ip, 1, as(client))))
    return hash
  }

  await t.test(
    'offers a client by HTTP the seed of the other IP version, also with proximity',
    async () => {
      await using near = await proxiedGateway(node, { trackerProximity: true })
      // Proximity probes each client, so these have addresses of this machine.
      for (const { announce } of [gateway, near])
        for (const [seed, client, offered] of [
          ['127.0.0.1', '::1', '127.0.0.1:1'],
          ['::1', '127.0.0.1', '[::1]:1']
        ] as const) {
          const hash = randomBytes(20)
          await announce(hash, seed, 1, as(1, '&left=0'))
          assert.deepEqual((await announce(hash, client, 1, as(2))).offered, [offered])
        }
    }
  )

  await t.test(
    'lists peers of both versions for a client that wants no compact answer',
    async () => {
      const hash = await swarmOf(1, 1)
      const path = `/announce?info_hash=${hash.toString('hex').replace(/../g, '%$&')}&port=0&compact=0${as(9)}`
      const { peers } = await gateway.ask(path, v6(9))
      assert.deepEqual(
        peers.map(({ ip }: { ip: Buffer }) => String(ip)),
        [v4(1), v6(1)]
      )
    }
  )

  await t.test('keeps to the list if a peer of the other version has no id', six, async (t) => {
    await using both = await proxiedGateway(node, { mainline: ['127.0.0.1:0', '[::1]:0'] })
    await both.admin.configure({ joinDht: true })
    t.after(() => admin.configure({ joinDht: false }))
    const client = await rawClient(both.mainlines[1]!)
    t.after(() => client.close())
    const info_hash = await swarmOf(1, 0)
    const { token } = (await client.ask('get_peers', { info_hash })).r
    await client.ask('announce_peer', { info_hash, port: 1, token })
    // Only a client on loopback is offered that peer.
    assert.deepEqual(split(await both.announce(info_hash, '127.0.0.9', 0, as(9))), [1, 1])
    const { peers } = await both.ask(announcePath(info_hash, 0, '&compact=0'), '127.0.0.9')
    assert.deepEqual(
      peers.map(({ ip }: { ip: Buffer }) => String(ip)),
      [v4(1)]
    )
  })

  await t.test('gives the other version the free places', async () => {
    // What is offered to a client of IPv4 that is in the swarm, and to one of IPv6 that is not.
    const shares = async (hash: Buffer, more: string) => [
      split(await announce(hash, v4(1), 1, as(0, `&left=1${more}`))),
      split(await announce(hash, v6(99), 0, as(99, `&left=1${more}`)))
    ]
    assert.deepEqual(await shares(await swarmOf(30, 30), '&numwant=20'), [
      [20, 0],
      [0, 20]
    ])
    assert.deepEqual(await shares(await swarmOf(3, 30), '&numwant=20'), [
      [2, 18],
      [0, 20]
    ])
    assert.deepEqual(await shares(await swarmOf(30, 3), '&numwant=20'), [
      [20, 0],
      [17, 3]
    ])
    assert.deepEqual(await shares(await swarmOf(3, 3), '&numwant=0'), [
      [0, 0],
      [0, 0]
    ])
  })

  await t.test('gives IPv4 a quarter of the places while only one version has seeds', async () => {
    const ask = (hash: Buffer, wanted: number) =>
      announce(hash, v6(99), 0, as(99, `&left=1&numwant=${wanted}`))
    const seed = (hash: Buffer, ip: string) => announce(hash, ip, 1, as(77, '&left=0'))
    const [byFour, bySix] = [await swarmOf(30, 30), await swarmOf(30, 30)]
    await seed(byFour, v4(77))
    await seed(bySix, v6(77))
    assert.ok((await ask(byFour, 20)).offered.includes(`${v4(77)}:1`))
    assert.deepEqual(split(await ask(byFour, 20)), [5, 15])
    assert.deepEqual(split(await ask(bySix, 20)), [5, 15])
    assert.deepEqual(split(await ask(byFour, 1)), [0, 1], 'the client may have only IPv6')
    await seed(byFour, v6(77))
    assert.deepEqual(split(await ask(byFour, 20)), [0, 20])
  })

  await t.test('does not offer a client its own other address', async () => {
    const hash = randomBytes(20)
    await announce(hash, v4(1), 1, as(1))
    assert.deepEqual((await announce(hash, v6(1), 1, as(1))).offered, [])
    assert.deepEqual((await announce(hash, v6(2), 2, as(1))).offered, [
      `${v4(1)}:1`,
      `[${v6(1)}]:1`
    ])
  })

  await t.test('keeps no place for that address', async () => {
    const hash = await swarmOf(0, 10)
    await announce(hash, v6(77), 1, as(77, '&left=0'))
    await announce(hash, v4(99), 1, as(99))
    assert.deepEqual(split(await announce(hash, v6(99), 1, as(99, '&left=1&numwant=4'))), [0, 4])
  })

  await t.test(
    'answers by UDP with one IP version, in a packet of at most 1,280 bytes',
    six,
    async () => {
      await using both = await proxiedGateway(node, { tracker: ['127.0.0.1:0', '[::1]:0'] })
      const hash = await swarmOf(210, 80)
      // For each IP version: the bytes of the IP and UDP headers, those of a peer, and the number
      // of peers in an answer. They follow a head of 8 bytes, and 12 for the interval and the
      // counts.
      for (const [index, headers, width, peers] of [
        [0, 28, 6, 200],
        [1, 48, 18, 67]
      ] as const) {
        await using udp = new UdpClient(both.trackers[index]!)
        await eventually(async () => {
          const { rest } = await udp.announce(await udp.connect(), hash, 0, { max: 500 })
          assert.deepEqual(
            [(rest.length - 12) / width, headers + 8 + rest.length <= 1_280],
            [peers, true]
          )
        })
      }
    }
  )

  await t.test('lets "three at a time" count the whole swarm', async () => {
    for (const perClient of ['true', '{ strict: true, dualStack: true }']) {
      await admin.deploy(policy(perClient, THREE))
      assert.equal((await gateway.scrape(await swarmOf(10, 10))).incomplete, 3)
    }
  })

  await t.test('shows an object a client with two addresses once', async () => {
    await admin.deploy(policy('true', THREE))
    const hash = randomBytes(20)
    const failures = []
    for (const client of range(4))
      for (const ip of [v4(client), v6(client)])
        failures.push((await announce(hash, ip, 1, as(client))).failure)
    assert.deepEqual(failures, [...Array(6).fill(undefined), 'full', 'full'])
  })

  await t.test(
    'sends what an object offers by HTTP, and by UDP the part that the answer can hold',
    async () => {
      const sixFirst = 'peers.sort((a, b) => a.sharedBits - b.sharedBits)'
      await admin.deploy(policy('{ sample: 2 }', sixFirst))
      const hash = await swarmOf(5, 5)
      assert.deepEqual(split(await announce(hash, v4(99), 0)), [2, 2])
      assert.deepEqual(split(await announce(hash, v4(99), 0, '&numwant=3')), [1, 2])
      await admin.deploy(policy('true', 'peers.sort((a, b) => b.ip.localeCompare(a.ip))'))
      await using udp = new UdpClient(gateway.tracker)
      assert.equal(
        (await udp.announce(await udp.connect(), hash, 0, { max: 3 })).rest.length,
        12 + 3 * 6
      )
    }
  )

  await t.test('shows an object both versions of a swarm of the DHT', six, async (t) => {
    await admin.deploy(policy('true', "[...peers, { ip: '192.0.2.9', port: 100 + peers.length }]"))
    await using both = await proxiedGateway(node, { mainline: ['127.0.0.1:0', '[::1]:0'] })
    const client = await rawClient(both.mainlines[1]!)
    t.after(() => client.close())
    const info_hash = randomBytes(20)
    const { token } = (await client.ask('get_peers', { info_hash })).r
    await client.ask('announce_peer', { info_hash, port: 1, token })
    await eventually(async () => assert.deepEqual(await both.ways[0].ask(info_hash), [101]))
  })

  await t.test(
    'offers both versions from an object that keeps its peers, unless it runs for each client',
    async () => {
      for (const [source, expected] of [
        [code, [2, 3]],
        [code.replace('export default {', 'export default { dualStack: true,'), [2, 3]],
        [code.replace('export default {', 'export default { own: true,'), [2, 3]],
        [code.replace('export default {', 'export default { perClient: true,'), [0, 3]]
      ] as const) {
        await admin.deploy(source)
        const hash = await swarmOf(2, 3)
        await eventually(async () =>
          assert.deepEqual(split(await announce(hash, v6(99), 0, as(99))), expected)
        )
      }
      await admin.deploy(code)
      const crowd = await swarmOf(4, 4)
      const askAs = async (left: number) =>
        split(await announce(crowd, v6(99), 0, as(99, `&left=${left}&numwant=4`)))
      await eventually(async () => assert.deepEqual(await askAs(0), [1, 3]))
      assert.deepEqual(await askAs(1), [0, 4])
      await announce(crowd, v4(77), 1, as(77, '&left=0'))
      await eventually(async () => assert.deepEqual(await askAs(1), [1, 3]))
    }
  )

  await t.test(
    "serves a client's own version if the other version's object answers wrongly",
    async () => {
      await admin.deploy(`export default { all: [],
      onPut() { this.onUpdate(this) },
      onUpdate({ news }) { for (let at = 0; at < news.peers.length; at += 16) this.all.push(...news.peers.slice(at, at + 6)) },
      onGet() { return { seeds: new Uint8Array(), leechers: new Uint8Array(this.all) } } }`)
      const hash = await swarmOf(2, 1)
      await eventually(async () =>
        assert.deepEqual(split(await announce(hash, v4(99), 0, as(99))), [2, 0])
      )
      await eventually(async () => assert.match(gateway.notices.join(), /tracker object failed/))
      gateway.notices.splice(0)
    }
  )

  await t.test(
    'varies its intervals by up to a tenth, but only if the operator says so',
    async (t) => {
      await admin.removeObject()
      await using udp = new UdpClient(gateway.tracker)
      const [id, hash, denied] = [await udp.connect(), randomBytes(20), randomBytes(20)]
      await admin.replaceList('deny', [denied.toString('hex')])
      const web = await browser(t, gateway.tracker, hash, 'a')
      // The intervals by HTTP, by UDP and for a denied torrent, the least one, and a browser's.
      const intervalsAt = async (random: number) => {
        const { mock } = t.mock.method(Math, 'random', () => random)
        const http = await announce(hash, v4(1), 1)
        const all = [
          http.interval,
          (await udp.announce(id, hash, 1)).rest.readUInt32BE(),
          (await announce(denied, v4(1), 1)).interval,
          http['min interval'],
          (await web.ask()).interval
        ]
        mock.restore()
        return all
      }
      assert.deepEqual(await intervalsAt(0), [1_800, 1_800, 1_800, 60, 120])
      await admin.configure({ varyInterval: true })
      assert.deepEqual(await intervalsAt(0), [1_620, 1_620, 1_620, 54, 108])
      assert.deepEqual(await intervalsAt(0.9999), [1_980, 1_980, 1_980, 66, 132])
      await admin.deploy(policy('true', '({ peers, interval: 600 })'))
      assert.deepEqual((await intervalsAt(0)).slice(0, 2), [600, 600], 'an object’s interval stays')
      await admin.removeObject()
      await admin.configure({ varyInterval: false })
      assert.deepEqual(await intervalsAt(0), [1_800, 1_800, 1_800, 60, 120])
    }
  )
})

test('during an outage, peers of the other version are worth an answer', async () => {
  const outage = new BittorrentError('SWARM_UNREACHABLE', 'no quorum')
  const swarms = new ObjectSwarms({
    announce: () => Promise.reject(outage),
    peers: (_hash, _client, { family }) =>
      family === 4 ? [{ ip: v4(1), port: 1, seed: true }] : [],
    allPeers: async () => [],
    sample: () => [],
    counts: () => ({ seeds: 0, leechers: 0, completed: 0 }),
    scrape: () => Promise.reject(outage)
  })
  const core = new TrackerCore({ swarms, acceptsLocal: () => true, now: () => 0 })
  const offer = await core.announce(
    { ip: v6(1), port: 1 },
    { infoHash: randomBytes(20), protocol: 'http' }
  )
  assert.deepEqual([offer.otherPeers?.length, offer.interval], [6, 60])
})
