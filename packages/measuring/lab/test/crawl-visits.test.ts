// Tests which addresses the crawler visits, how often, and how fast.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { steadyMs } from '@halley/clock'
import { until } from '../../../../test/support/wait.ts'
import { Crawl, type CrawlOptions } from '../src/crawl/crawl.ts'
import { checkingUplink } from '../src/crawl/series/uplink.ts'
import type { Link, Walker } from '../src/crawl/walker.ts'
import { mute, node, walkerOf } from './crawled-network.ts'

function crawlOf(walker: Walker, options: Partial<CrawlOptions> = {}): Crawl {
  return new Crawl(walker, {
    rate: 1e6,
    limit: 1_000,
    stopEarly: new AbortController().signal,
    ...options
  })
}

/** Returns each visit as its address and outcome. */
async function visitsOf(crawl: Crawl): Promise<string[]> {
  await crawl.run(() => {})
  return crawl.visits.map(({ address, outcome }) => `${address} ${outcome}`).sort()
}

const addresses = (length: number) => Array.from({ length }, (_, at) => `${at}`)

it('makes the second visit brief only at a silent address, also in a series', async (t) => {
  const walker = walkerOf({ a: [node('a', ['dead', 'mute'])], mute: [mute('mute'), node('mute')] })
  const { mock } = t.mock.method(walker, 'open')
  await visitsOf(crawlOf({ ...walker, open: checkingUplink(walker, []) }))
  const brief = mock.calls.filter((call) => call.arguments[3]).map((call) => call.arguments[0])
  assert.deepEqual(brief, ['dead'])
})

it('visits an address again only if that may help, and never one that it must not dial', async () => {
  const tooLarge: Link = { ...node('large'), nearest: async () => ({ outcome: 'TABLE_TOO_LARGE' }) }
  const network = {
    a: [node('a', ['b', 'twin@b', 'v6', 'other', 'large', 'mute', 'lan', 'neighbour@lan'])],
    b: [node('b', ['a', 'v6'])],
    v6: [{ outcome: 'NO_ROUTE' } as const],
    other: [{ outcome: 'NO_PROTOCOL' } as const],
    large: [tooLarge],
    mute: [mute('mute'), mute('mute'), node('mute')],
    lan: [node('lan')]
  }
  const crawl = crawlOf(walkerOf(network))
  assert.deepEqual(await visitsOf(crawl), [
    ...['a READ', 'b READ', 'lan OUT_OF_RANGE', 'large TABLE_TOO_LARGE'],
    ...['mute TIMEOUT', 'mute TIMEOUT', 'other NO_PROTOCOL', 'v6 NO_ROUTE']
  ])
  assert.deepEqual([network.lan.length, crawl.isLimited], [1, false])
  assert.deepEqual(crawl.nodes.get('a'), { id: 'a', hops: 0, addresses: ['a'] })
})

it('reads the table of a node with several addresses once, and closes each link', async (t) => {
  const close = t.mock.fn(async () => {})
  const network = {
    a: [node('a', ['b@one@two'])],
    one: [{ ...node('b', ['c']), close }],
    two: [{ ...node('b', ['c']), close }],
    c: [node('c', ['b@three'])]
  }
  const walker = walkerOf(network)
  // Both visits are in flight before either has an answer.
  const opened = new Set<string>()
  const open: Walker['open'] = async (address, ...rest) => {
    opened.add(address)
    if (address === 'one' || address === 'two')
      await until(() => opened.has(address === 'one' ? 'two' : 'one'))
    return walker.open(address, ...rest)
  }
  const crawl = crawlOf({ ...walker, open })
  assert.deepEqual((await visitsOf(crawl)).map((visit) => visit.split(' ')[1]).sort(), [
    'ANSWERED',
    'READ',
    'READ',
    'READ'
  ])
  assert.deepEqual([close.mock.callCount(), crawl.nodes.get('c')?.hops], [2, 2])
  assert.deepEqual(crawl.nodes.get('b')?.addresses, ['one', 'two', 'three'])
})

it('knows a first node by its id even if it never answers', async () => {
  const crawl = crawlOf({
    ...walkerOf({}),
    start: [{ address: 'there', id: 'a' }, { address: 'nameless' }]
  })
  assert.equal((await visitsOf(crawl)).length, 4)
  assert.deepEqual([...crawl.nodes.values()], [{ id: 'a', hops: 0, addresses: ['there'] }])
})

it('follows 64 addresses of one node', async () => {
  const crawl = crawlOf(walkerOf({ a: [node('a', [['b', ...addresses(70)].join('@')])] }))
  assert.equal((await visitsOf(crawl)).length, 1 + 2 * 64)
  assert.deepEqual(crawl.nodes.get('b')?.addresses, addresses(64))
})

it('at its limit, takes new addresses of known nodes, and reads no table of a further one', async () => {
  const network = { a: [node('a', ['b@one'])], one: [node('stranger', ['c'])] }
  const crawl = crawlOf(
    {
      ...walkerOf(network),
      start: [
        { address: 'two', id: 'b' },
        { address: 'a', id: 'a' }
      ]
    },
    { limit: 2 }
  )
  assert.deepEqual(await visitsOf(crawl), ['a READ', 'one ANSWERED', 'two TIMEOUT', 'two TIMEOUT'])
  assert.deepEqual([[...crawl.nodes.keys()], crawl.isLimited], [['b', 'a'], true])
})

it('keeps to its rate, also after it was idle', async () => {
  const began = steadyMs()
  const walker = walkerOf({ a: [node('a', addresses(4))] })
  const open: Walker['open'] = async (address, ...rest) => {
    await until(() => steadyMs() - began > 400)
    return address === 'a' ? walker.open(address, ...rest) : { outcome: 'NO_ROUTE' }
  }
  const crawl = crawlOf({ ...walker, open }, { rate: 10 })
  await crawl.run(() => {})
  const [, first, , , last] = crawl.visits
  // A busy machine only lengthens the gaps. Of the idle time, 50 ms count.
  assert.ok(last!.at >= 400 + 3 * 100 - 50 - 5, `${last!.at}`)
  assert.ok(crawl.visits.every(({ at, ms }) => at + ms <= steadyMs() - began) && first!.ms >= 0)
})

for (const [what, msPerPoll, expected] of [
  ['keeps its rate while 1,200 visits wait', 100, 1_200],
  ['has 128 visits in flight while it is short of CPU', 300, 128]
] as const)
  it(what, async (t) => {
    let now = 0
    t.mock.method(performance, 'now', () => now)
    const gate = Promise.withResolvers<{ outcome: 'NO_ROUTE' }>()
    let opened = 0
    const open: Walker['open'] = () => {
      opened++
      return gate.promise
    }
    const stop = new AbortController()
    const start = addresses(1_200).map((address) => ({ address }))
    await crawlOf({ ...walkerOf({}), start, open }, { rate: 2_000, stopEarly: stop.signal }).run(
      () => {
        // The time passes during the poll that follows.
        queueMicrotask(() => {
          now += msPerPoll
        })
        if (now < 1_200) return
        stop.abort()
        gate.resolve({ outcome: 'NO_ROUTE' })
      }
    )
    assert.equal(opened, expected)
  })

it('has 128 visits in flight while sockets are short, and reports the share that has ended', async () => {
  const gate = Promise.withResolvers<{ outcome: 'TIMEOUT' }>()
  let opened = 0
  const start = addresses(200).map((address) => ({ address }))
  const open: Walker['open'] = async () => (++opened <= 20 ? { outcome: 'TIMEOUT' } : gate.promise)
  const shares: number[] = []
  const running = crawlOf(
    { ...walkerOf({}), start, open, hasSpareSockets: () => false },
    { rate: Number.POSITIVE_INFINITY }
  ).run((share) => shares.push(share))
  await until(() => shares.length >= 3)
  const seen = [opened, shares.at(-1)]
  gate.resolve({ outcome: 'TIMEOUT' })
  await running
  assert.deepEqual(seen, [20 + 128, 20 / 220])
  assert.ok(shares.every((share) => share >= 0 && share <= 1))
})

it('ends at an error of its own, when the visits in flight have ended', async () => {
  const walker = walkerOf({ slow: [node('slow', ['later'])] })
  let polls = 0
  const open: Walker['open'] = async (address, ...rest) => {
    if (address === 'broken') throw new Error('a bug')
    await until(() => polls > 0)
    return walker.open(address, ...rest)
  }
  const crawl = crawlOf(
    { ...walker, open, start: [{ address: 'slow' }, { address: 'broken' }] },
    { rate: Number.POSITIVE_INFINITY }
  )
  await assert.rejects(
    crawl.run(() => polls++),
    /a bug/
  )
  assert.deepEqual(
    crawl.visits.map(({ address }) => address),
    ['slow']
  )
})
