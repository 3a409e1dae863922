// Two gateways on real sockets share swarms and policy. In the first test one node stores for both;
// in the second, nodes come and go.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { createNode, type HalleyNode } from 'halley'
import { assertSkipsPongs } from '../../../../test/support/pings.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { startBittorrent } from '../src/start.ts'
import { rawClient } from './mainline/clients.ts'
import { announcePath, browser, httpGet, percent, textOf, UdpClient } from './tracker/client.ts'

const hashOf = (byte: number) => Buffer.alloc(20, byte)
/** The ports of compact IPv4 peers, which have four bytes of address and two of port. */
const portsOf = (values: readonly Buffer[] = []) =>
  values.map((value) => value.readUInt16BE(4)).sort()
const offer = (name: string) => ({ offer_id: name, offer: { type: 'offer', sdp: `v=0 ${name} é` } })

const start = (node: HalleyNode) =>
  startBittorrent(node, { mainline: ['127.0.0.1:0'], tracker: '127.0.0.1:0' })

/** The node under another id. */
function alias(node: HalleyNode, id: string): HalleyNode {
  return new Proxy(node, {
    get: (_, name) =>
      name === 'id' ? id : name === 'ordered' ? node.ordered : Reflect.get(node, name).bind(node)
  })
}

test('gateways', async (t) => {
  const node = await createNode({ workers: 1, n: 1, r: 1, w: 1 })
  const [here, there] = [await start(node), await start(alias(node, 'there'))]
  t.after(async () => {
    await Promise.all([here.stop(), there.stop()])
    await node.stop()
  })
  const announce = async (at: typeof here, hash: Buffer, port: number, more = '', prefix = '') =>
    (await httpGet(at.tracker!, prefix + announcePath(hash, port, more))).answer
  const reasonOf = (answer: ReadonlyMap<string, unknown>) =>
    answer.has('failure reason') && textOf(answer, 'failure reason')
  // Changes settings at one gateway, and waits until the other has them.
  const configure = async (settings: Record<string, unknown>) => {
    const wanted = JSON.stringify(await here.admin.configure(settings))
    await until(
      async () => JSON.stringify((await there.admin.overview()).settings) === wanted,
      'the other gateway to follow'
    )
  }
  const dht = await rawClient(there.mainline[0]!)
  t.after(() => dht.close())
  const found = async (hash: Buffer) =>
    portsOf((await dht.ask('get_peers', { info_hash: hash })).r.values)
  const announceToDht = async (hash: Buffer, port: number) => {
    const { token } = (await dht.ask('get_peers', { info_hash: hash })).r
    return dht.ask('announce_peer', { info_hash: hash, port, token })
  }

  await t.test('the trackers and the DHT have separate swarms, until they are joined', async () => {
    const hash = hashOf(1)
    await announce(there, hash, 7001)
    await announceToDht(hash, 7002)
    assert.deepEqual(await found(hash), [7002])
    assert.deepEqual(portsOf([(await announce(here, hash, 7003)).get('peers') as Buffer]), [7001])
    await configure({ joinDht: true })
    await announceToDht(hash, 7004)
    assert.deepEqual(await found(hash), [7001, 7003, 7004])
    assert.equal((await announce(here, hash, 7003)).get('incomplete'), 3)
    await assert.rejects(here.admin.configure({ private: true }), /cannot be joined/)
    await configure({ joinDht: false })
    assert.deepEqual(await found(hash), [7002])
  })

  await t.test(
    'offers and answers reach browsers at the other gateway, and at the same one',
    async (t) => {
      const hash = hashOf(0xe9)
      const [a, b, c] = [
        await browser(t, here.tracker!, hash, 'ÿ'),
        await browser(t, `${there.tracker}/announce`, hash, 'b'),
        await browser(t, there.tracker!, hash, 'c')
      ]
      const info_hash = hash.toString('latin1')
      assert.deepEqual(await a.ask({ left: 0, offers: [offer('lost')] }), {
        action: 'announce',
        info_hash,
        interval: 120,
        complete: 1,
        incomplete: 0
      })
      await b.ask({ left: null })
      assert.equal(
        (await c.ask({ left: 5, offers: ['one', 'two', 'three'].map(offer) })).incomplete,
        2
      )
      for (const [peer, name] of [
        [a, 'one'],
        [b, 'two']
      ] as const) {
        assert.deepEqual(await peer.next(), {
          action: 'announce',
          info_hash,
          peer_id: c.id,
          ...offer(name)
        })
        const answer = { offer_id: name, answer: { type: 'answer', sdp: name } }
        peer.send({ to_peer_id: c.id, ...answer })
        assert.deepEqual(await c.next(), {
          action: 'announce',
          info_hash,
          peer_id: peer.id,
          ...answer
        })
      }
      assert.deepEqual(
        (await announce(here, hash, 0)).get('peers'),
        Buffer.alloc(0),
        'browsers have no address to offer'
      )
      assert.equal(
        (await c.ask({ peer_id: b.id, event: 'stopped' })).incomplete,
        2,
        'nobody stops another peer'
      )
      for (const { id } of [a, b])
        assert.match(
          String((await c.ask({ peer_id: id }))['failure reason']),
          /in use/,
          'nor takes its place'
        )
      // The seed loses its network, and comes back at the other gateway.
      a.socket.pause()
      const moved = await browser(t, there.tracker!, hash, 'ÿ')
      await assertSkipsPongs(moved.socket)
      assert.equal((await moved.ask({ left: 0 })).complete, 1)
      b.socket.terminate()
      await until(
        () => here.metrics.find(({ name }) => name.endsWith('sockets'))?.read() === 0,
        'the socket to close'
      )
      await here.admin.overview()
      const scraped = async () =>
        JSON.stringify((await c.ask({ action: 'scrape', info_hash: [info_hash] })).files)
      const expected = JSON.stringify({
        [info_hash]: { complete: 1, incomplete: 1, downloaded: 0 }
      })
      await until(async () => (await scraped()) === expected, 'the leecher to leave')
      assert.deepEqual([a.unread, b.unread, moved.unread], [[], [], []])
    }
  )

  await t.test(
    'a browser’s invalid messages are refused, and a flood of them ends its connection',
    async (t) => {
      const client = await browser(t, here.tracker!, hashOf(3), 'a')
      for (const [fields, reason] of [
        [{ action: 'other' }, /action/],
        [{ info_hash: '€'.repeat(20) }, /info_hash/],
        [{ peer_id: null }, /peer_id/],
        [{ offers: 7 }, /not a list/],
        [{ offers: [null] }, /offer_id and sdp/],
        [{ answer: {} }, /to_peer_id/],
        [{ offers: [offer('x'.repeat(20_000))] }, /at most/],
        [{ action: 'scrape', info_hash: null }, /1 to 74/]
      ] as const)
        assert.match(String((await client.ask(fields))['failure reason']), reason)
      for (const text of ['null', '{', '[]']) {
        client.socket.send(text)
        assert.deepEqual(await client.next(), {
          action: 'announce',
          'failure reason': 'the message is not a JSON object'
        })
      }
      const flooder = await browser(t, here.tracker!, hashOf(3), 'b')
      for (let count = 0; count < 6_000; count++) flooder.socket.send('')
      await until(
        () => flooder.socket.readyState === flooder.socket.CLOSED,
        'the flood to be cut off'
      )
      client.socket.send('x'.repeat(300_000))
      assert.equal((await once(client.socket, 'close'))[0], 1009)
    }
  )

  await t.test('a takedown ends a swarm for every protocol, at every gateway', async (t) => {
    const hash = hashOf(4)
    await announce(there, hash, 7001)
    await announceToDht(hash, 7002)
    const page = await browser(t, there.tracker!, hash, 'a')
    await page.ask()
    await here.admin.changeList('deny', { add: [hash.toString('hex')] })
    assert.equal(reasonOf(await announce(here, hash, 7003)), 'unregistered torrent')
    assert.equal((await page.next())['failure reason'], 'unregistered torrent')
    assert.equal((await page.ask())['failure reason'], 'unregistered torrent')
    await using udp = new UdpClient(there.tracker!)
    const { action, rest } = await udp.announce(await udp.connect(), hash, 7003)
    assert.deepEqual([action, String(rest)], [3, 'unregistered torrent'])
    assert.equal(
      reasonOf((await httpGet(there.tracker!, `/scrape?info_hash=${percent(hash)}`)).answer),
      'unregistered torrent'
    )
    assert.deepEqual(
      [await found(hash), String((await announceToDht(hash, 7003)).e)],
      [[], '203,unregistered torrent']
    )
    await there.admin.changeList('deny', { remove: hash.toString('hex') })
    assert.equal(
      (await announce(there, hash, 7003)).get('incomplete'),
      1,
      'the old peers do not return'
    )
    await until(async () => (await found(hash)).length === 0, 'the cache of the DHT to follow')
  })

  await t.test('an allow list, the interval and the full scrape apply everywhere', async () => {
    const [one, two] = [hashOf(0xfe), hashOf(6)]
    await assert.rejects(
      here.admin.replaceList('allow', `${one.toString('hex')}\r\nnonsense`),
      /line 2/
    )
    assert.deepEqual(
      await here.admin.replaceList(
        'allow',
        [one, two, one].map((hash) => hash.toString('hex'))
      ),
      { count: 2 }
    )
    await configure({ allowedOnly: true, interval: '30s', fullScrape: true })
    const answer = await announce(there, one, 7001, '&left=0')
    assert.deepEqual([answer.get('interval'), answer.get('min interval')], [30, 30])
    await announce(here, two, 7001)
    await announce(here, two, 7002)
    assert.equal(reasonOf(await announce(there, hashOf(1), 7001)), 'unregistered torrent')
    const files = (await httpGet(there.tracker!, '/scrape')).answer.get('files') as Map<
      string,
      Map<string, number>
    >
    assert.deepEqual(
      [...files].map(([hash, counts]) => [hash, ...counts.values()]),
      [
        [two.toString('latin1'), 0, 0, 2],
        [one.toString('latin1'), 1, 0, 0]
      ]
    )
    await until(async () => (await here.admin.overview()).swarms === 2, 'the other swarms to end')
    const gauges = here.metrics
      .filter(({ name }) => name.includes('network'))
      .map(({ read }) => read())
    // The network's swarms, seeds and leechers.
    assert.deepEqual(gauges, [2, 1, 2])
    assert.deepEqual((await there.admin.busiest(1)).swarms, [
      { infoHash: two.toString('hex'), seeds: 0, leechers: 2, completed: 0, source: 'tracker' }
    ])
    await configure({ allowedOnly: false })
  })

  await t.test(
    'a private tracker needs a key by every protocol, and counts its bytes',
    async (t) => {
      const hash = hashOf(7)
      await configure({ private: true })
      await using udp = new UdpClient(there.tracker!)
      const id = await udp.connect()
      assert.equal(String((await udp.ask(id, 2, hash)).rest), 'passkey is missing')
      assert.equal(reasonOf(await announce(there, hash, 7001)), 'passkey is missing')
      assert.equal(reasonOf(await announce(there, hash, 7001, '', '/guess')), 'passkey is unknown')
      for (const path of ['/scrape', `/scrape?info_hash=${percent(hash)}`])
        assert.equal(reasonOf((await httpGet(there.tracker!, path)).answer), 'passkey is missing')
      assert.equal(
        (await (await browser(t, there.tracker!, hash, 'a')).ask())['failure reason'],
        'passkey is missing'
      )
      const { key } = await here.admin.addKey({ ttl: '1h' })
      await announce(here, hash, 7001, '&uploaded=0&downloaded=0&event=started', `/${key}`)
      assert.equal(
        reasonOf(await announce(here, hash, 7001, '&uploaded=100&downloaded=7', `/${key}`)),
        false
      )
      await until(
        async () =>
          !reasonOf(await announce(there, hash, 7001, `&uploaded=150&downloaded=7&passkey=${key}`)),
        'the key to arrive'
      )
      await announce(there, hash, 7001, '&uploaded=18446744073709551615&downloaded=-5', `/${key}`)
      for (const uploaded of [0, 2 ** 33])
        assert.equal(
          (await udp.announce(id, hash, 7002, { uploaded, url: `/${key}/announce` })).action,
          1
        )
      assert.equal((await udp.ask(id, 2, hash)).action, 2, 'a scrape by UDP has no key of its own')
      const page = await browser(t, `${here.tracker}/${key}`, hash, 'b')
      for (const uploaded of [0, 1_000]) await page.ask({ uploaded })
      await there.admin.revokeKey(key)
      assert.equal(String((await udp.ask(id, 2, hash)).rest), 'passkey is revoked')
      await until(
        async () => reasonOf(await announce(here, hash, 0, '', `/${key}`)) === 'passkey is revoked',
        'the revocation'
      )
      assert.deepEqual((await here.admin.listKeys({ limit: 5 })).keys, [
        { key, state: 'revoked', uploaded: 2 ** 33 + 1_150, downloaded: 7 }
      ])
      const { entries } = await here.admin.readFeed({ limit: 100 })
      assert.equal(
        entries.reduce((sum, { uploaded }) => sum + uploaded, 0),
        2 ** 33 + 1_150
      )
      await configure({ private: false })
    }
  )

  await t.test(
    'a hybrid torrent of libtorrent counts once, even if its info-hashes never report together',
    async () => {
      const { key } = await here.admin.addKey({})
      const hashes = [Buffer.alloc(20, 'v1'), Buffer.alloc(20, 'v2')]
      for (const [at, total] of [0, 40, 100, 130, 200, 200].entries()) {
        const event = at < 2 ? 'started' : ''
        const query = `&peer_id=-qB4520-123456789012&corrupt=0&uploaded=${total}&event=${event}`
        assert.equal(
          reasonOf(await announce(at % 2 ? there : here, hashes[at % 2]!, 7001, query, `/${key}`)),
          false
        )
      }
      const { entries } = await here.admin.readFeed({ limit: 100 })
      assert.deepEqual(
        entries.flatMap((entry) => (entry.key === key ? entry.uploaded : [])).sort((a, b) => a - b),
        // The steps between the totals, which add up to 200 although two info-hashes report them.
        [30, 40, 60, 70]
      )
    }
  )

  await t.test(
    'a key works at once, even where the list of keys lags, and its peers go when it is revoked',
    async (t) => {
      const hash = hashOf(10)
      await configure({ private: true })
      const watch: HalleyNode['watch'] = async function* (key, options) {
        for await (const state of node.watch(key, options)) {
          yield state as never
          if (key.includes('/keys/')) await once(options!.signal!, 'abort')
        }
      }
      const deaf = await start(
        new Proxy(alias(node, 'deaf'), {
          get: (other, name) => (name === 'watch' ? watch : Reflect.get(other, name))
        })
      )
      t.after(() => deaf.stop())
      await deaf.admin.overview()
      await using udp = new UdpClient(deaf.tracker!)
      const id = await udp.connect()
      for (const key of ['ann', 'bob', 'eve']) await here.admin.addKey({ key })
      assert.equal(reasonOf(await announce(deaf, hash, 7001, '', '/ann')), false)
      assert.equal((await udp.announce(id, hash, 7002, { url: '/eve' })).action, 1)
      await (await browser(t, `${deaf.tracker}/eve`, hash, 'e')).ask()
      // This client has got a new key.
      for (const key of ['/eve', '/bob']) await announce(there, hash, 7003, '', key)
      await here.admin.revokeKey('eve')
      const answer = await announce(deaf, hash, 7001, '', '/ann')
      const peers = answer.get('peers') as Buffer
      assert.deepEqual([peers.length, portsOf([peers]), answer.get('incomplete')], [6, [7003], 2])
      await here.admin.addKey({ key: 'eve' })
      assert.equal(reasonOf(await announce(deaf, hash, 7002, '', '/eve')), false)
      await configure({ private: false })
    }
  )
})

test('gateways: swarms, keys and connection ids outlast their gateway and its node', async (t) => {
  const nodes: HalleyNode[] = []
  t.after(() => Promise.all(nodes.map((node) => node.stop())))
  for (let count = 0; count < 3; count++)
    nodes.push(await createNode({ workers: 1, bootstrap: nodes[0]?.addresses() ?? [] }))
  await until(() => nodes.every((node) => node.status().peers === 2), 'the nodes to meet')
  const [hash, url] = [hashOf(8), '/KEY']
  const first = await start(nodes[0]!)
  t.after(() => first.stop())
  // On a busy machine, requests between real nodes can time out.
  await eventually(() => first.admin.addKey({ key: 'KEY' }))
  await until(() =>
    eventually(async () =>
      JSON.stringify((await nodes[1]!.get('halley:tracker/policy')).value).includes('secret')
    )
  )
  await using before = new UdpClient(first.tracker!)
  const id = await before.connect()
  for (const uploaded of [0, 5])
    await until(async () => (await before.announce(id, hash, 7001, { uploaded, url })).action === 1)
  await first.stop()
  await nodes[0]!.stop()
  const second = await start(nodes[1]!)
  t.after(() => second.stop())
  await using after = new UdpClient(second.tracker!)
  const { rest } = await until(async () => {
    const answer = await after.announce(id, hash, 0)
    return answer.action === 1 && answer
  }, 'the connection id to be accepted')
  assert.deepEqual(portsOf([rest.subarray(12)]), [7001])
  assert.equal((await eventually(() => second.admin.showKey('KEY'))).uploaded, 5)
})

test('a gateway that cannot publish to the feed says why, and loses no entry', async (t) => {
  const node = await createNode({ workers: 1, n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  const refuse = () => Promise.reject(new Error('the group has no leader'))
  const ordered = { deploy: refuse, put: refuse, rows: refuse }
  const cutOff = new Proxy(alias(node, node.id), {
    get: (target, name) => (name === 'ordered' ? ordered : Reflect.get(target, name))
  })
  const notices: string[] = []
  // A listener that throws must not interrupt the gateway. Its error is printed.
  t.mock.method(console, 'error', (_: string, error: Error) => notices.push(error.message))
  const first = await startBittorrent(cutOff, {
    tracker: '127.0.0.1:0',
    onNotice: (line) => assert.fail(line)
  })
  try {
    await first.admin.addKey({ key: 'ida' })
    for (const more of ['&uploaded=0&downloaded=0&event=started', '&uploaded=77&downloaded=0'])
      await httpGet(first.tracker!, `/ida${announcePath(hashOf(10), 7001, more)}`)
    await until(() => notices.length > 0, 'the attempt to publish')
  } finally {
    await first.stop()
  }
  assert.match(
    notices[0] as string,
    /wait to be added to the trackers’ feed: the group has no leader$/
  )
  const second = await start(node)
  const { entries } = await second.admin.readFeed({ limit: 10 }).finally(second.stop)
  assert.equal(
    entries.reduce((sum, { uploaded }) => sum + uploaded, 0),
    77
  )
})
