// The trackers' swarms and traffic, as gateways share them through their logs: with crashes, failed
// writes, wrong clocks and partitions.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { createTestNetwork } from '@halley/testing'
import * as fc from 'fast-check'
import { until } from '../../../../../test/support/wait.ts'
import { PAGE_BYTES, SLACK_BYTES, WRITE_RATE } from '../../src/ledger/limits.ts'
import { Rows } from '../../src/ledger/rows.ts'
import type { Announcement, Report } from '../../src/swarms.ts'
import type { SwarmTable } from '../../src/table/swarm-table.ts'
import type { Traffic } from '../../src/table/traffic.ts'
import { httpTracker } from '../../src/tracker/http-tracker.ts'
import { Proxies } from '../../src/tracker/proxies.ts'
import { WebTracker } from '../../src/tracker/web-tracker.ts'
import { browser } from '../tracker/client.ts'
import { coreOver, recorded } from '../tracker/recorded.ts'
import { MemoryNetwork, tablesOn } from './memory-network.ts'

const HASH = Buffer.alloc(20, 7)
const NOBODY = { ip: '192.168.0.99', port: 1 }
const DAY_MS = 86_400_000

const peer = (at: number) => ({ ip: `10.${at >> 16}.${(at >> 8) & 255}.${at & 255}`, port: 6881 })
const times = <T>(length: number, make: (at: number) => T) =>
  Promise.all(Array.from({ length }, (_, at) => make(at)))
/** The seeds, leechers and completed downloads of the swarm, as a gateway counts them. */
const countsAt = async ({ table }: { table: SwarmTable }) =>
  Object.values((await table.scrapeAll([HASH]))[0]!)
const logsIn = ({ values }: MemoryNetwork) =>
  [...values.keys()].filter((key) => /log\/\w+$/.test(key))
/** A client reports its total of uploaded bytes, and twice as many downloaded ones. */
const report = (
  { traffic }: { traffic: Traffic },
  uploaded: number,
  { event = undefined as Report['event'], id = 1, channel = '4', key = 'KEY' } = {}
) =>
  traffic.report({
    key,
    infoHash: HASH,
    peerId: Buffer.alloc(20, id),
    bytes: [uploaded, 2 * uploaded],
    event,
    channel,
    lifetimeMs: DAY_MS
  })

test('rows: behave like a set', async () => {
  const steps = fc.array(fc.tuple(fc.boolean(), fc.nat(400)), { maxLength: 1_500, size: 'max' })
  const check = (all: [boolean, number][]) => {
    const [rows, model] = [new Rows(2, 4), new Set<number>()]
    for (const [isAdded, number] of all) {
      const key = Uint8Array.of(number >> 8, number)
      const row = rows.find(key)
      assert.equal(row !== 0, model.has(number))
      if (isAdded && row === 0) rows.add(key)
      if (isAdded) model.add(number)
      if (!isAdded && model.delete(number)) rows.remove(row)
    }
    const held = new Set<number>()
    for (let row = rows.after(0); row !== 0; row = rows.after(row))
      held.add(rows.bytes.readUInt16BE(row))
    assert.deepEqual([held, rows.size], [model, model.size])
  }
  await fc.assert(fc.property(steps, check), { seed: 1, numRuns: 30 })
})

test('table: at a low rate, each answer has all that any gateway has acknowledged, through crashes and with clocks that differ', async (t) => {
  const network = new MemoryNetwork(t)
  const start = (at: number) => network.gateway(`gateway ${at}`, { aheadMs: 20_000 * (at - 1) })
  const gateways = [0, 1, 2].map(start)
  const model = new Map<string, boolean>()
  const step = fc.record({ at: fc.nat(2), who: fc.nat(7), seed: fc.boolean(), kind: fc.nat(9) })
  for (const { at, who, seed, kind } of await fc.sample(step, { seed: 39, numRuns: 80 })) {
    if (kind === 0) {
      gateways[at]!.crash()
      gateways[at] = start(at)
    }
    network.now += WRITE_RATE.everyMs
    const { table } = gateways[at]!
    const isStop = kind > 6
    await table.announce(HASH, peer(who), { seed, event: isStop ? 'stopped' : undefined })
    if (isStop) model.delete(peer(who).ip)
    else model.set(peer(who).ip, seed)
    const offered = table.peers(HASH, NOBODY, { max: 50, family: 4 })
    assert.deepEqual(new Map(offered.map(({ ip, seed }) => [ip, seed])), model)
    const seeds = [...model.values()].filter(Boolean).length
    assert.deepEqual(table.index.totals, {
      swarms: Math.sign(model.size),
      seeds,
      leechers: model.size - seeds
    })
  }
  await until(() => logsIn(network).length <= 3, 'the logs of earlier runs to be deleted')
})

test('table: offers as many peers as are wanted, each in turn, and never the client itself', async (t) => {
  const { table } = new MemoryNetwork(t).gateway('a')
  await times(300, (at) => table.announce(HASH, peer(at), { seed: at < 220 }))
  const ask = (max: number, seedsFirst: boolean, who = 0) =>
    table.peers(HASH, peer(who), { max, family: 4, seedsFirst })
  const seedsAmong = (peers: { seed: boolean }[]) => [
    peers.filter(({ seed }) => seed).length,
    peers.length
  ]
  assert.deepEqual(seedsAmong(ask(200, true, 299)), [150, 200], 'leechers also meet each other')
  assert.deepEqual(seedsAmong(ask(50, false)), [0, 50], 'a seed needs no seeds')
  for (const who of [0, 299])
    for (const max of [298, 299, 400])
      assert.equal(ask(max, who > 0, who).length, Math.min(max, 299))
  const seen = new Set(
    Array.from({ length: 6 }, () => ask(50, true))
      .flat()
      .map(({ ip }) => ip)
  )
  assert.ok(seen.size > 280 && !seen.has(peer(0).ip))
})

test('table: the further ports of an address, or hosts of a /64, get only the room that other peers leave', async (t) => {
  const { table } = new MemoryNetwork(t).gateway('a')
  for (const family of [4, 6] as const) {
    const other = (at: number) => ({
      ip: family === 4 ? `198.18.${at}.1` : `2001:db8:${at + 1}::1`,
      port: 1
    })
    const crowd = (at: number) => ({
      ip: family === 4 ? '198.19.0.1' : `2001:db8::${at + 1}`,
      port: 2 + at
    })
    const ports = (max: number) =>
      table.peers(HASH, other(99), { max, family, seedsFirst: true }).map(({ port }) => port)
    await times(5, (at) => table.announce(HASH, other(at), { seed: at < 2 }))
    await times(400, (at) => table.announce(HASH, crowd(at), { seed: true }))
    for (let round = 0; round < 3; round++) assert.deepEqual(ports(6).sort(), [1, 1, 1, 1, 1, 401])
    assert.equal(new Set(ports(500)).size, 401)
    await times(399, (at) => table.announce(HASH, crowd(399 - at), { event: 'stopped' }))
    assert.deepEqual(ports(50).sort(), [1, 1, 1, 1, 1, 2])
  }
})

test('table: peers that joined during an outage reach the other gateways after it', async (t) => {
  const network = new MemoryNetwork(t)
  const [a, b] = [network.gateway('a'), network.gateway('b')]
  await a.table.announce(HASH, peer(0), {})
  network.fails = () => true
  for (const at of [1, 2, 3])
    await assert.rejects(a.table.announce(HASH, peer(at), {}), { code: 'SWARM_UNREACHABLE' })
  assert.deepEqual(await countsAt(a), [0, 4, 0])
  network.fails = () => false
  await a.ledger.commit()
  a.crash()
  assert.deepEqual(await countsAt(b), [0, 4, 0])
})

test('table: prefers the peers of near gateways, but not only', async (t) => {
  const network = new MemoryNetwork(t)
  const [near, far] = [network.gateway('a'), network.gateway('b', { x: 80 })]
  await times(80, (at) => (at % 2 === 0 ? near : far).table.announce(HASH, peer(at), {}))
  await near.ledger.commit()
  const fromFar = await times(20, () =>
    near.table.peers(HASH, NOBODY, { max: 20, family: 4, seedsFirst: false })
  )
  const counts = fromFar.map(
    (peers) => peers.filter(({ ip }) => Number(ip.split('.')[3]) % 2 === 1).length
  )
  assert.ok(
    fromFar.every(({ length }) => length === 20) &&
      Math.max(...counts) <= 5 &&
      Math.max(...counts) > 0,
    `${counts}`
  )
})

test('table: a completed download counts once, and outlives the peers by a week', async (t) => {
  const network = new MemoryNetwork(t)
  const [a, b] = [network.gateway('a'), network.gateway('b')]
  for (const { table } of [a, b, a])
    await table.announce(HASH, peer(1), { event: 'completed', client: 'id' })
  await a.table.announce(HASH, { ip: '2001:db8::1', port: 1 }, { event: 'completed', client: 'id' })
  await Promise.all(
    [a, b].map(({ table }, at) => table.announce(HASH, peer(2 + at), { event: 'completed' }))
  )
  assert.deepEqual(await countsAt(b), [4, 0, 3])
  for (const [ms, expected] of [
    [44 * 60_000, [4, 0, 3]],
    [2 * 60_000, [0, 0, 3]],
    [7 * DAY_MS, [0, 0, 0]]
  ] as const) {
    network.now += ms
    b.ledger.expire()
    assert.deepEqual(await countsAt(b), expected)
    assert.deepEqual(await countsAt(network.gateway(`new after ${ms}`)), expected)
  }
  assert.equal(b.table.index.size, 0)
})

test('table: a flood does not grow the log without bound, and a crash during a compaction loses nothing', async (t) => {
  const network = new MemoryNetwork(t)
  const [a, b] = [network.gateway('a'), network.gateway('b')]
  await times(20_000, (at) => a.table.announce(HASH, peer(at), { seed: true }))
  const flood = () => times(20, () => a.ledger.commit(() => a.ledger.send(Buffer.alloc(60_000))))
  await a.table.announce(HASH, peer(99_999), {})
  await Promise.all([report(a, 0), report(a, 5)])
  const head = () =>
    network.values.get(logsIn(network)[0]!) as { generation: number; older: number }
  while (head().generation < 3) await flood()
  a.crash()
  assert.ok(head().older > 0, 'the compaction has not ended')
  const pagesOfSlack = SLACK_BYTES / (PAGE_BYTES - 60_000)
  assert.ok(network.values.size < 2 * (pagesOfSlack + 20), `${network.values.size} values`)
  for (const gateway of [b, network.gateway('a')]) {
    assert.deepEqual(await countsAt(gateway), [20_000, 1, 0])
    assert.deepEqual(gateway.traffic.of('KEY'), [5, 10])
  }
})

test('table: the log of a gateway that is gone is taken over, but only once all its pages were read', async (t) => {
  const network = new MemoryNetwork(t)
  const gone = network.gateway('gone')
  await Promise.all([
    report(gone, 0),
    report(gone, 5),
    times(1_000, (at) => gone.table.announce(HASH, peer(at), {}))
  ])
  gone.crash()
  const [log] = logsIn(network)
  const [key, page] = [`${log}/0/0`, network.values.get(`${log}/0/0`)!]
  network.values.delete(key)
  network.now += 8 * DAY_MS
  const heir = network.gateway('heir')
  await heir.ledger.commit()
  await heir.ledger.commit()
  assert.deepEqual(logsIn(network), [log])
  network.values.set(key, page)
  network.now += 61_000
  await until(
    () => ![...network.values.keys()].some((name) => name.startsWith(log!)),
    'the log to be deleted'
  )
  const later = network.gateway('later')
  await later.ledger.commit()
  assert.deepEqual(later.traffic.of('KEY'), [5, 10])
})

test('table: an announcement that is not durable is not acknowledged, and its retry counts once', async (t) => {
  const network = new MemoryNetwork(t)
  const a = network.gateway('a')
  const announce = () =>
    Promise.all([
      a.table.announce(HASH, peer(1), { event: 'completed' }),
      report(a, 0),
      report(a, 100)
    ])
  for (const fails of [
    () => true,
    (_: string, isWrite: boolean) => isWrite,
    (_: string, isWrite: boolean, key: string) => isWrite && key.endsWith('logs')
  ]) {
    network.fails = fails
    await assert.rejects(announce(), { code: 'SWARM_UNREACHABLE' })
  }
  network.fails = () => false
  await announce()
  a.crash()
  const b = network.gateway('b')
  assert.deepEqual(
    [await countsAt(b), b.traffic.of('KEY')],
    [
      [1, 0, 1],
      [100, 200]
    ]
  )
})

test('traffic: only increases count, at whichever gateway and however often they are reported', async (t) => {
  const network = new MemoryNetwork(t)
  const all = ['a', 'b', 'c'].map((id) => network.gateway(id))
  const [a, b] = all as [(typeof all)[0], (typeof all)[0]]
  const expect = async (uploaded: number, why: string) => {
    // One round to see what was credited twice, one to take it back, and one to see that. The
    // totals are right in each, and stay so.
    for (let round = 0; round < 4; round++) {
      await Promise.all(all.map(({ ledger }) => ledger.commit()))
      if (round === 3) network.now += 11_000
      for (const { ledger } of all) ledger.expire()
      for (const { traffic } of all)
        assert.deepEqual(traffic.of('KEY'), [uploaded, 2 * uploaded], why)
    }
  }
  await report(a, 0, { event: 'started' })
  await report(a, 100)
  await report(b, 250)
  await report(a, 250)
  await report(a, 240)
  await expect(250, 'repeated and overtaken reports')
  network.fails = (_, isWrite, key) => !isWrite && key.includes('/log/')
  await Promise.all(all.map((gateway) => report(gateway, 1_000)))
  network.fails = () => false
  await expect(1_000, 'three gateways that do not see each other')
  await report(b, 0, { event: 'started' })
  await report(a, 30)
  await report(b, 500, { id: 2, event: 'started' })
  await report(b, 507, { id: 2 })
  await expect(1_037, 'a restart, and a second client with saved totals')
  network.now += 120_000
  await b.traffic.report({
    key: 'KEY',
    infoHash: HASH,
    peerId: Buffer.alloc(20, 1),
    bytes: [undefined, undefined],
    channel: '4',
    lifetimeMs: DAY_MS
  })
  await report(a, 30)
  await expect(1_037, 'a report without totals')
  network.now += 120_000
  await report(a, 3)
  await report(a, 6)
  await expect(1_040, 'a restart that the client does not announce')
})

test('traffic: a client is credited once, whichever of its addresses lags, and when it gets another key', async (t) => {
  const network = new MemoryNetwork(t)
  const [a, b] = [network.gateway('a'), network.gateway('b')]
  const events = { s: 'started', e: 'stopped', ':': undefined } as const
  // A report is the client's address (a digit), its event (see `events`), its total, and a + if it
  // uses the second key. The two numbers are the bytes that each key is then credited with.
  for (const [id, [reports, ...bytes]] of (
    [
      ['4s0 6s0 4:300 4s0 6:300 6s0 4:50 6:50', 350, 0],
      ['4s0 4:200 6s0 4:300 6:300', 300, 0],
      ['4s0 6s0 4:90 6:90 6s0 6:20 4s0 4:20', 110, 0],
      ['4s0 6s0 4e90 4s0 6e90 6s0 4:20 6:20', 110, 0],
      ['4s0 4e90 5s0 5:20', 110, 0],
      ['4s0 4:100 4:150+ 4:170+', 100, 70],
      ['4s0 6s0 4e100 6e100 4s100+ 6s100+ 4:130+ 6:130+ 4:140', 110, 30],
      ['4s0 4:100 4s0+ 4:150+', 100, 150],
      ['4s0 4:100 9:900+ 4:130', 130, 0],
      ['4s500 6s500 4:520 6:520', 20, 0],
      ['4:500 4:520', 20, 0],
      ['4s0 5:20', 20, 0],
      ['4s0 4:300 4s200 4:250', 350, 0]
    ] as const
  ).entries()) {
    const keys = [`first${id}`, `second${id}`] as const
    for (const one of reports.split(' ')) {
      const terms = {
        id,
        channel: one[0],
        event: events[one[1] as 's'],
        key: keys[one.endsWith('+') ? 1 : 0]
      }
      await report(one[0] === '4' ? a : b, Number.parseInt(one.slice(2), 10), terms)
    }
    await a.ledger.commit()
    assert.deepEqual(
      keys.map((key) => a.traffic.of(key)[0]),
      bytes,
      reports
    )
  }
})

test('table: a download that is reported to all gateways at once counts once at any moment, and again if it is repeated', async (t) => {
  const network = new MemoryNetwork(t)
  const all = ['a', 'b', 'c'].map((id) => network.gateway(id))
  const announce = (what: Announcement) =>
    Promise.all(
      all.map(({ table }, at) => table.announce(HASH, peer(at), { ...what, client: 'id' }))
    )
  for (const downloads of [1, 2]) {
    for (const [at, { table }] of all.entries())
      await table.announce(HASH, peer(at), { event: 'started', seed: false, client: 'id' })
    await Promise.all(all.map(({ ledger }) => ledger.commit()))
    network.fails = (_, isWrite, key) => !isWrite && key.includes('/log/')
    await announce({ event: 'completed' })
    network.fails = () => false
    for (const gateway of [...all, ...all])
      assert.deepEqual(await countsAt(gateway), [3, 0, downloads])
    network.now += 11_000
    for (const { ledger } of all) ledger.expire()
    for (const gateway of [...all, network.gateway(`new ${downloads}`)])
      assert.deepEqual(await countsAt(gateway), [3, 0, downloads])
  }
})

test('table: after a partition, the peers and bytes of both sides are kept, and a departure holds', async (t) => {
  const network = await createTestNetwork({ nodes: 6 })
  const [a, b] = [0, 5].map((at) => tablesOn(t, network.nodes[at]!, () => network.time)) as [
    ReturnType<typeof tablesOn>,
    ReturnType<typeof tablesOn>
  ]
  t.after(() => network.close())
  await Promise.all([a.table.announce(HASH, peer(1), {}), report(a, 0), report(a, 10)])
  await b.ledger.commit()
  network.partition(network.nodes.slice(0, 3))
  await network.advance('10s')
  await Promise.all([a.table.announce(HASH, peer(2), { seed: true }), report(a, 50)])
  await Promise.all([
    b.table.announce(HASH, peer(3), { seed: true }),
    b.table.announce(HASH, peer(1), { event: 'stopped' }),
    report(b, 80)
  ])
  network.heal()
  await network.advance('3m')
  for (const gateway of [a, b, a, b, a, b]) await gateway.ledger.commit()
  for (const gateway of [a, b])
    assert.deepEqual(
      [await countsAt(gateway), gateway.traffic.of('KEY')],
      [
        [2, 0, 0],
        [80, 160]
      ]
    )
})

test('browsers: one that stays connected does not expire, and one of a crashed gateway does', async (t) => {
  const network = new MemoryNetwork(t)
  const [a, b] = [network.gateway('a'), network.gateway('b')]
  const web = new WebTracker(coreOver(recorded().swarms), a.table, a.ledger)
  const server = httpTracker(coreOver(recorded().swarms), { proxies: new Proxies([]), web })
  t.after(() => {
    web.stop()
    server.close()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  await (await browser(t, `127.0.0.1:${(server.address() as AddressInfo).port}`, HASH, 'a')).ask({
    left: 0
  })
  const after = async (minutes: number) => {
    network.now += minutes * 60_000
    web.renew()
    await Promise.allSettled([a.ledger.commit()])
    await b.ledger.commit()
    b.ledger.expire()
    return countsAt(b)
  }
  for (let count = 0; count < 4; count++) assert.deepEqual(await after(2), [1, 0, 0])
  a.crash()
  assert.deepEqual(await after(5), [0, 0, 0])
})

test('table: announcements continue while any other node is paused, and leave no siblings', async (t) => {
  const network = await createTestNetwork({ nodes: 4 })
  const gateway = tablesOn(t, network.nodes[0]!, () => network.time)
  t.after(() => network.close())
  await gateway.table.announce(HASH, peer(0), {})
  for (const [at, node] of network.nodes.slice(1).entries()) {
    node.pause(20_000)
    for (let count = 1; count <= 3; count++)
      await gateway.table.announce(HASH, peer(3 * at + count), {})
    await network.advance('1m')
  }
  await gateway.table.announce(HASH, peer(0), {})
  assert.deepEqual(await countsAt(tablesOn(t, network.nodes[1]!, () => network.time)), [0, 10, 0])
  const [run] = Object.keys((await network.nodes[1]!.get('halley:tracker/logs')).value as object)
  assert.equal((await network.nodes[1]!.get(`halley:tracker/log/${run}`)).siblings, undefined)
})
