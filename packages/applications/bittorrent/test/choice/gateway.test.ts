// What clients and the operator get from a real gateway, with each kind of tracker object.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { createNode } from 'halley'
import { eventually, LIMIT_MS, until } from '../../../../../test/support/wait.ts'
import { CALM_RATE } from '../../src/swarm/limits.ts'
import { gatewayAt } from '../gateway.ts'
import { rawClient } from '../mainline/clients.ts'
import { loneNode, proxiedGateway } from '../proxied.ts'
import { code } from '../swarm/keepers.ts'
import { range } from '../swarm/stub-node.ts'
import { browser, percent, UdpClient } from '../tracker/client.ts'

/** A tracker object that chooses peers for each client, by the expression `answer`. */
const choosing = (answer: string, perClient = 'true') =>
  `export default { perClient: ${perClient}, onGet: ({ payload: { client, peers } }) => ${answer} }`
/** The usual swarm object (`code`), which keeps its peers itself, but run for each client. */
const PER_CLIENT = code.replace('news: null,', 'news: null, perClient: true,')

test('a gateway', async (t) => {
  const node = await loneNode(t)
  await using gateway = await proxiedGateway(node)
  const { admin, announce, scrape, ways, notices } = gateway

  await t.test(
    'lets an object that keeps its peers count and offer all peers of an address, by flag or deployed',
    async () => {
      await using gateway = await proxiedGateway(node, { trackerObject: code })
      const ports = [1, 2, 3, 4, 5, 6, 7, 8, 9]
      for (const deployed of [undefined, PER_CLIENT]) {
        if (deployed !== undefined) await gateway.admin.deploy(deployed)
        const hash = randomBytes(20)
        await Promise.all(ports.map((port) => gateway.announce(hash, '203.0.113.7', port)))
        await eventually(async () => {
          const { offered } = await gateway.announce(hash, '192.0.2.1', 0)
          assert.deepEqual(
            offered.sort(),
            ports.map((port) => `203.0.113.7:${port}`)
          )
          assert.equal((await gateway.scrape(hash)).incomplete, ports.length)
        })
      }
      await admin.removeObject()
      assert.match(gateway.notices.join(), /^a deployed tracker object runs in place[^,]*$/)
    }
  )

  await t.test(
    'logs no refusal that an object which keeps its peers has made on purpose',
    async () => {
      await admin.deploy('export default { onPut: () => null, onUpdate: () => null }')
      assert.deepEqual(
        [(await announce(randomBytes(20), '192.0.2.1', 1)).failure, notices],
        ['refused', []]
      )
    }
  )

  await t.test(
    'offers the other IP version only by HTTP, whatever the object returns',
    async () => {
      await admin.deploy(choosing("[{ ip: '2001:db8::9', port: 8 }, { ip: '192.0.2.9', port: 9 }]"))
      for (const ip of ['192.0.2.1', '2001:db8::1'])
        assert.deepEqual((await announce(randomBytes(20), ip, 0)).offered, [
          '192.0.2.9:9',
          '[2001:db8::9]:8'
        ])
      for (const way of ways.slice(0, 2))
        assert.deepEqual(await way.ask(randomBytes(20)), [9], way.name)
    }
  )

  await t.test(
    'shows an object four peers of an address, and a sample only if it asks for one',
    async () => {
      const hash = randomBytes(20)
      await Promise.all(
        range(60).map((at) => announce(hash, at > 6 ? `198.18.0.${at}` : '203.0.113.1', at))
      )
      for (const [perClient, seen] of [
        // Six of the 60 peers share an address, and only four of those are shown.
        ['true, sample: 5', 58],
        ['{ sample: 5 }', 5]
      ] as const) {
        await admin.deploy(choosing("[{ ip: '192.0.2.9', port: peers.length }]", perClient))
        assert.deepEqual(await ways[1].ask(hash), [seen])
      }
    }
  )

  await t.test(
    'passes on an object’s interval and refusal, and removes a refused client',
    async () => {
      const refusal = "{ refuse: 'später', interval: 120 }"
      await admin.deploy(
        choosing(
          `client.port === 2 ? ${refusal} : client.port === 3 ? misspelt : { peers, interval: 30 }`
        )
      )
      const hash = randomBytes(20)
      assert.partialDeepStrictEqual(await announce(hash, '192.0.2.1', 1), {
        interval: 30,
        'min interval': 30
      })
      const {
        failure,
        interval,
        'min interval': least,
        'retry in': retry
      } = await announce(hash, '192.0.2.2', 2)
      assert.deepEqual([failure, interval, least, retry], ['später', 120, 60, undefined])
      await using udp = new UdpClient(gateway.tracker)
      const id = await udp.connect()
      assert.equal((await udp.announce(id, hash, 1)).rest.readUInt32BE(), 30)
      assert.equal(String((await udp.announce(id, hash, 2)).rest), 'später')
      assert.deepEqual([(await scrape(hash)).incomplete, notices], [2, []])
      assert.partialDeepStrictEqual(await announce(hash, '192.0.2.3', 3), {
        failure: 'refused',
        interval: 300
      })
      assert.deepEqual([(await scrape(hash)).incomplete, notices.splice(0).length], [3, 1])
    }
  )

  await t.test(
    'keeps out a refused first seed that is not told why, and logs that once',
    async () => {
      const [dht] = ways
      const joins = [
        (hash: Buffer) => announce(hash, '192.0.2.1', 1, '&left=0&numwant=0'),
        (hash: Buffer) => dht.announce(hash, 1)
      ]
      for (const join of joins) {
        await admin.deploy(choosing("peers.length > 0 ? peers : { refuse: 'no seed yet' }"))
        const hash = randomBytes(20)
        assert.deepEqual(
          [(await announce(hash, '192.0.2.2', 2)).failure, notices],
          ['no seed yet', []]
        )
        for (const _ of range(2)) await join(hash)
        assert.equal((await announce(hash, '192.0.2.2', 2)).failure, 'no seed yet')
        assert.deepEqual(await dht.ask(hash), [])
        assert.match(
          notices.splice(0).join('\n'),
          /^.*keeps a swarm empty.*no seed yet.*return \[\] for it$/
        )
      }
    }
  )

  await t.test('stores no refused client of the DHT', async () => {
    await admin.deploy(choosing("client.seed ? { refuse: 'no' } : peers"))
    const [[dht], hash] = [ways, randomBytes(20)]
    for (const port of [1, 2, 3]) await dht.announce(hash, port, port === 2)
    await eventually(async () => assert.deepEqual((await dht.ask(hash)).sort(), [1, 3]))
    assert.deepEqual(notices, [], 'the swarm was not empty')
  })

  await t.test('marks a deployed object for gateways of the previous release', async () => {
    for (const [source, dualStack] of [
      [choosing('peers'), true],
      [code, true],
      [PER_CLIENT, false]
    ] as const) {
      await admin.deploy(source)
      const { value } = await node.get('halley:tracker/policy')
      assert.partialDeepStrictEqual((value as { object: unknown[] }).object[1], {
        strict: true,
        dualStack
      })
    }
  })

  await t.test(
    'stores no refused client that wants no peers, and leaves the state alone',
    async (t) => {
      await admin.deploy(`export default { perClient: true, runs: 0, onGet({ payload: { client, peers } }) {
      this.runs++
      return client.port === 2 || client.seed ? { refuse: 'no' } : { peers, interval: this.runs } } }`)
      const hash = randomBytes(20)
      for (const [port, more] of [
        [1, '&left=1'],
        [2, '&left=1'],
        [3, '&left=1'],
        [3, '&left=0&event=stopped']
      ] as const)
        assert.equal(
          (await announce(hash, '192.0.2.1', port, `${more}&numwant=0`)).failure,
          undefined
        )
      // A WebSocket does not lead into the swarm of the other clients either.
      await (await browser(t, gateway.tracker, hash, 'a')).ask({ left: 0 })
      const { offered, interval } = await announce(hash, '192.0.2.9', 0)
      assert.deepEqual([offered, interval], [['192.0.2.1:1'], 1])
    }
  )

  await t.test('deploys no object that is too large or has forgotten perClient', async () => {
    for (const wrong of [7, choosing('peers').padEnd(256 * 1_024 + 1)])
      await assert.rejects(admin.deploy(wrong), { code: 'REQUEST_INVALID' })
    await assert.rejects(admin.deploy(choosing('peers', 'false')), { code: 'CODE_INVALID' })
    await admin.deploy(choosing('peers', '{ sample: 5 }').padEnd(256 * 1_024))
  })

  await t.test('resets a full state, and logs that and the object’s lines', async () => {
    const grow = "this.text += 'x'.repeat(client.port === 1 ? 600_000 : 0); comet.log('grown')"
    await admin.deploy(
      `export default { perClient: true, text: '', onGet({ payload: { client } }) { ${grow}; return [] } }`
    )
    const hash = randomBytes(20)
    for (const _ of range(2))
      assert.equal((await announce(hash, '192.0.2.1', 1)).failure, undefined)
    assert.match(
      notices.splice(0).join('\n'),
      new RegExp(`^.*logged: grown\n.*${hash.toString('hex')}.*$`)
    )
  })

  await t.test(
    'names no other client by DHT while an object decides for each client',
    async (t) => {
      const other = await rawClient(gateway.mainline)
      t.after(() => other.close())
      await other.ask('ping')
      const named = async () => {
        const replies = [
          await gateway.dht.ask('find_node', { target: randomBytes(20) }),
          await gateway.dht.ask('get_peers', { info_hash: randomBytes(20) })
        ]
        return replies.filter(({ r }) => r.nodes.includes('client ')).length
      }
      await admin.removeObject()
      await until(async () => (await named()) === 2)
      for (const [object, nodes] of [
        [choosing('peers'), 0],
        [PER_CLIENT, 0],
        [code, 2]
      ] as const) {
        await admin.deploy(object)
        assert.equal(await named(), nodes)
      }
    }
  )

  await t.test(
    'lets an object choose among the trackers’ peers by DHT once they are joined',
    async () => {
      await admin.deploy(choosing('peers.filter(({ port }) => port !== 2)'))
      const hash = randomBytes(20)
      for (const port of [1, 2]) await announce(hash, `192.0.2.${port}`, port)
      for (const [joinDht, ports] of [
        [true, [1]],
        [false, []]
      ] as const) {
        await admin.configure({ joinDht })
        assert.deepEqual(await ways[0].ask(hash), ports)
      }
      await admin.removeObject()
    }
  )

  await t.test('hides seeds from seeds with --tracker-proximity, and not without', async () => {
    await using near = await gatewayAt(node, { trackerProximity: true })
    // A probe goes to the announced port, so the client announces a port that this test has opened.
    const [hash, port] = [randomBytes(20), Number(near.tracker.split(':')[1])]
    await ways[2].announce(hash, port, true)
    assert.deepEqual(
      [await ways[2].ask(hash, true), await near.ways[2].ask(hash, true)],
      [[port], []]
    )
  })

  await t.test('asks a limited client back in a minute, and logs its address', async () => {
    await using strict = await proxiedGateway(node, { rates: { address: 1 } })
    const hashes = range(70).map(() => `info_hash=${percent(randomBytes(20))}`)
    const limited = await until(async () => {
      const answer = await strict.ask(`/scrape?${hashes.join('&')}`, '192.0.2.7')
      return answer['failure reason'] && answer
    })
    assert.deepEqual(
      [limited.interval, limited['min interval'], String(limited['retry in'])],
      [60, 60, '1']
    )
    assert.match(strict.notices[0]!, /192\.0\.2\.7/)
    const tooMany = await strict.ask(
      `/scrape?${[...hashes, ...hashes.slice(0, 5)].join('&')}`,
      '192.0.2.8'
    )
    assert.match(
      String(tooMany['failure reason']),
      /GET string too long/,
      'Transmission looks for these words'
    )
  })

  await t.test(
    'drops the deferred peers of a torrent that is taken down',
    { timeout: 2 * LIMIT_MS },
    async (t) => {
      const { mock } = t.mock.method(node, 'put')
      const put = (hash: Buffer) =>
        mock.calls.some(({ arguments: [key] }) => key.endsWith(hash.toString('hex')))
      const [denied, last] = [randomBytes(20), randomBytes(20)]
      const busy = randomBytes(20)
      const { token } = (await gateway.dht.ask('get_peers', { info_hash: busy })).r
      const hashes = [
        ...range(CALM_RATE.size + 50).map(() => busy),
        ...range(20).map(() => randomBytes(20)),
        denied,
        last
      ]
      // More answers at once would overflow the client's socket, and it would wait for the lost
      // ones for ever.
      while (hashes.length > 0)
        await Promise.all(
          hashes
            .splice(0, 50)
            .map((info_hash) => gateway.dht.ask('announce_peer', { info_hash, port: 1, token }))
        )
      await admin.replaceList('deny', [denied.toString('hex')])
      // On a slow machine its turn may have come first.
      const wasPut = put(denied)
      await until(() => put(last), 'the last deferred put')
      await admin.replaceList('deny', [])
      assert.deepEqual([put(denied), await ways[0].ask(denied)], [wasPut, wasPut ? [1] : []])
    }
  )
})

test('a gateway that has never had a quorum answers every query of the DHT', async (t) => {
  const node = await createNode({ workers: 1 })
  t.after(() => node.stop())
  await using gateway = await gatewayAt(node)
  const info_hash = randomBytes(20)
  const ask = async (method: string, args: object) => {
    const { r, e } = await gateway.dht.ask(method, { info_hash, target: info_hash, ...args })
    return r ?? e[0]
  }
  const { token } = await ask('get_peers', {})
  assert.ok((await ask('announce_peer', { port: 1, token })).id)
  for (const [method, args] of [
    ['get_peers', {}],
    ['get_peers', { scrape: 1 }],
    ['get', {}],
    ['sample_infohashes', {}]
  ] as const) {
    const { nodes, values, num = 0 } = await ask(method, args)
    assert.deepEqual([nodes instanceof Uint8Array, values, num], [true, undefined, 0], method)
  }
  assert.equal(
    await ask('put', { v: 'item', token }),
    202,
    'an item that was not stored is not acknowledged'
  )
})
