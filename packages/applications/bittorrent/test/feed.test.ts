// The feed of a private tracker: what it counts, and that a reader gets each entry once through
// crashes and lost answers.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { deflateRawSync } from 'node:zlib'
import { createTestNetwork } from '@halley/testing'
import * as fc from 'fast-check'
import { HalleyError } from 'halley'
import type { FeedEntry } from '../src/feed/feed.ts'
import type { Report } from '../src/swarms.ts'
import { MemoryNetwork } from './table/memory-network.ts'

type Gateway = ReturnType<MemoryNetwork['gateway']>

/**
 * A network for gateways, whose feed is a real ordered object. `faults` loses the requests to that
 * object, or their answers.
 */
async function start(t: TestContext) {
  const cluster = await createTestNetwork({ nodes: 3 })
  t.after(() => cluster.close())
  const { ordered } = cluster.nodes[0]!
  const network = new MemoryNetwork(t)
  const faults = { requests: false, answers: false }
  network.ordered = {
    deploy: (key, options) => ordered.deploy(key, options),
    rows: (key, options) => ordered.rows(key, options),
    put: async (key: string, options: { value?: unknown }) => {
      if (faults.requests) throw new HalleyError('NO_MAJORITY', 'planted')
      const result = await ordered.put(key, options as never)
      if (faults.answers && 'batch' in (options.value as object))
        throw new HalleyError('TIMEOUT', 'planted')
      return result as never
    }
  }
  return { network, faults }
}

/** A client of the user `ann` reports its total of uploaded bytes to a gateway. */
function report(
  { traffic }: Gateway,
  uploaded: number,
  {
    torrent = 1,
    id = '-XX0001-',
    ...more
  }: Partial<Report> & { torrent?: number; id?: string } = {}
) {
  const names = {
    key: 'ann',
    infoHash: Buffer.alloc(20, torrent),
    peerId: Buffer.from(id.padEnd(20, 'x'))
  }
  return traffic.report({
    ...names,
    bytes: [uploaded, 0],
    channel: '4',
    lifetimeMs: 2_700_000,
    ...more
  })
}

/** The sum of one field over a user's entries in the feed. */
async function sumAt(
  { feed }: Gateway,
  name: 'uploaded' | 'seedingSeconds' | 'completed',
  key = 'ann'
) {
  const { entries } = await feed.read(0, 10_000)
  return entries.reduce((sum, entry) => sum + (entry.key === key ? entry[name] : 0), 0)
}

/** Runs reports at gateways that do not see each other, and then lets them meet. */
async function atOnce(
  network: MemoryNetwork,
  gateways: Gateway[],
  act: (gateway: Gateway, at: number) => Promise<void>
) {
  const meet = async () => {
    for (const { ledger } of [...gateways, ...gateways]) await ledger.commit()
  }
  await meet()
  network.fails = (_, isWrite, key) => !isWrite && key.includes('/log/')
  await Promise.all(gateways.map(act))
  network.fails = () => false
  await meet()
}

test('a reader that resumes gets each credit once and in order, whatever crashes or is lost', async (t) => {
  const { network, faults } = await start(t)
  const gateways = [0, 1, 2].map((at) => network.gateway(`gateway ${at}`))
  const totals = [0, 0, 0]
  const send = (at: number, user: number) =>
    report(gateways[at]!, totals[user]!, { key: `user${user}`, torrent: user })
  const read: FeedEntry[] = []
  const resume = async (at: number, limit: number) =>
    read.push(...(await gateways[at]!.feed.read(read.length, limit)).entries)
  const planted = (error: Error) => assert.match(`${error.message} ${error.cause}`, /planted/)
  for (const user of totals.keys()) await send(0, user)
  // Faults: 0 loses the requests to the feed, 1 and 2 their answers, and 3 the gateway's writes to
  // its log. After 2, 3 and 4 the gateway crashes. The other numbers are no fault.
  const step = fc.record({ at: fc.nat(2), user: fc.nat(2), fault: fc.nat(7) })
  const steps = await fc.sample(fc.noBias(step), { seed: 57, numRuns: 60 })
  for (const [index, { at, user, fault }] of steps.entries()) {
    totals[user]! += index + 1
    Object.assign(faults, { requests: fault === 0, answers: fault === 1 || fault === 2 })
    const isLogLost = fault === 3
    network.fails = (_, isWrite) => isWrite && isLogLost
    await send(at, user).catch(planted)
    // With fault 4, the gateway crashes before anybody has published its entry.
    if (fault !== 4)
      await Promise.all([
        resume(at, 2).catch(planted),
        gateways[(at + 1) % 3]!.feed.publish().catch(planted)
      ])
    if (fault >= 2 && fault <= 4) {
      gateways[at]!.crash()
      gateways[at] = network.gateway(`gateway ${at}${index % 2 ? '' : ` of step ${index}`}`)
    }
    network.fails = () => false
    for (const { ledger } of gateways) ledger.expire()
  }
  Object.assign(faults, { requests: false, answers: false })
  for (const user of totals.keys()) await send(1, user)
  await resume(2, 1_000)
  assert.deepEqual(
    read.map(({ position }) => position - 1),
    [...read.keys()]
  )
  assert.deepEqual((await gateways[0]!.feed.read(undefined, 1_000)).entries, read)
  const sums = totals.map((_, user) =>
    read.reduce(
      (sum, { key, infoHash, uploaded }) =>
        sum + (key === `user${user}` && infoHash === `0${user}`.repeat(20) ? uploaded : 0),
      0
    )
  )
  assert.deepEqual(sums, totals)
})

test('a backlog is published in batches, and a reader is told if its position is no longer kept, or was never reached', async (t) => {
  const { network } = await start(t)
  const a = network.gateway('a', { keptBytes: 1_000 })
  assert.deepEqual(await a.feed.read(0, 5), { entries: [], next: 0 })
  await Promise.all(Array.from({ length: 5_002 }, (_, total) => report(a, total)))
  await assert.rejects(a.feed.read(0, 5), /no longer kept; continue after \d+00$/)
  await assert.rejects(a.feed.read(5_002, 5), /has no entry 5002/)
  const { entries, next } = await a.feed.read(undefined, 10_000)
  assert.deepEqual([entries.length % 500, next, a.feed.hasUnpublished], [1, 5_001, false])
  assert.deepEqual((await a.feed.read(next - entries.length, 10_000)).entries, entries)
  assert.deepEqual(await a.feed.read(next, 5), { entries: [], next })
})

test('a row that inflates to more than a batch is refused', async (t) => {
  const { network } = await start(t)
  const rows = [
    { key: `batch/${'1'.padStart(16, '0')}`, value: deflateRawSync(Buffer.alloc(1_000_000)) }
  ]
  network.ordered = { ...network.ordered!, rows: async () => ({ rows }) as never }
  await assert.rejects(network.gateway('a').feed.read(0, 5), { code: 'ERR_BUFFER_TOO_LARGE' })
})

test('seeding time and completions count once for a user and torrent', async (t) => {
  const { network } = await start(t)
  const [a, b] = [network.gateway('a'), network.gateway('b')]
  const after = (seconds: number, more: Parameters<typeof report>[2] = {}) => {
    network.now += 1_000 * seconds
    return report(a, 0, { seed: true, ...more })
  }
  const counted = async () => [await sumAt(a, 'seedingSeconds'), await sumAt(b, 'completed')]
  await after(0, { event: 'started', seed: false })
  network.now += 500_000
  await atOnce(network, [a, b], (gateway, at) =>
    report(gateway, 0, { event: 'completed', seed: true, channel: `${at}` })
  )
  await after(0, { event: 'completed' })
  assert.deepEqual(await counted(), [0, 1])
  await after(100, { id: 'second', event: 'started' })
  network.now += 100_000
  await atOnce(network, [a, b], (gateway, at) =>
    report(gateway, 0, { seed: true, channel: `${at}` })
  )
  await after(100, { id: 'second', event: 'stopped' })
  await after(100, { event: 'stopped' })
  assert.deepEqual(await counted(), [400, 1])
  await after(100, { event: 'started' })
  await after(3_000)
  await after(10, { event: 'started', seed: false })
  await after(10, { event: 'completed' })
  assert.deepEqual(await counted(), [400, 2], 'no time while it is stopped, expired or downloading')
})

test('a hybrid torrent is credited once, and two torrents of one client are both credited', async (t) => {
  const { network } = await start(t)
  const [a, b] = [network.gateway('a'), network.gateway('b')]
  // Each report is a torrent and its total. Two that are joined by + reach both gateways at once.
  for (const [user, [id, reports, bytes]] of (
    [
      ['-XX0001-', '1:0 2:0 1:100 2:100 2:250 1:250', 250],
      ['-XX0001-', '1:0 2:0 1:100+2:100 1:250+2:250', 250],
      ['-XX0001-', '1:0 1:100+1:100', 100],
      ['-qB5000-', '1:0 2:0 1:100 2:100 1:180 2:200 1:300+2:300 1:0 2:0 2:5 1:7', 307],
      ['-qB5000-', '1:0 2:0 1:100 2:70', 170],
      ['-XX0001-', '1:0 2:0 1:100 2:70 1:200 2:200', 400],
      ['-UT3550-', '1:0 2:0 1:100 2:100', 200]
    ] as const
  ).entries()) {
    const key = `user${user}`
    const send = (gateway: Gateway, text: string) => {
      const [torrent, total] = text.split(':').map(Number) as [number, number]
      return report(gateway, total, {
        key,
        id: id + user,
        torrent,
        event: total === 0 ? 'started' : undefined
      })
    }
    for (const one of reports.split(' '))
      if (one.includes('+'))
        await atOnce(network, [a, b], (gateway, at) => send(gateway, one.split('+')[at]!))
      else await send(one.startsWith('1') ? a : b, one)
    assert.deepEqual(
      [await sumAt(a, 'uploaded', key), a.traffic.of(key)[0]],
      [bytes, bytes],
      `${id} ${reports}`
    )
  }
})
