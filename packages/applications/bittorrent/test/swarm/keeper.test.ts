// Tests the swarm cache against a stub node: how often it reads, how it handles a busy node, and
// what it evicts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HalleyError, type PutOptions, type Value } from 'halley'
import { until } from '../../../../../test/support/wait.ts'
import { type KeeperOptions, SwarmKeeper } from '../../src/swarm/keeper.ts'
import { MAX_PENDING, MAX_SWARMS } from '../../src/swarm/limits.ts'

const REQUESTER = { ip: '192.168.0.99', port: 1 }
const peer = (at: number) => ({ ip: `10.${at >> 16}.${(at >> 8) & 255}.${at & 255}`, port: 6881 })
const hash = (at: number) => {
  const infoHash = Buffer.alloc(20)
  infoHash.writeUInt32BE(at)
  return infoHash
}

/**
 * A keeper in front of a stub node, whose puts and gets are answered by `answer`, and are recorded.
 * A peer's record in a put has 16 bytes, and `unit` is the time in the first record.
 */
function node(
  answer: { put?: () => Promise<unknown>; get?: (key: string) => Value | undefined } = {},
  options: Partial<KeeperOptions> = {}
) {
  const puts: { key: string; peers: number; gone: number; code: boolean; unit: number }[] = []
  const completed: number[] = []
  const gets: string[] = []
  const time = { now: 1_000, wall: 1_800_000_000_000 }
  const fake = {
    put: async (key: string, { value, code }: PutOptions) => {
      const { news } = value as unknown as {
        news: { peers: Uint8Array; gone: Uint8Array; completed: number }
      }
      const unit = news.peers[6]! * 256 + news.peers[7]!
      const [peers, gone] = [news.peers.length / 16, news.gone.length / 6]
      puts.push({ key, peers, gone, code: code !== undefined, unit })
      completed.push(news.completed)
      await answer.put?.()
    },
    get: async (key: string) => {
      gets.push(key)
      const value = answer.get?.(key)
      return { found: value !== undefined, value }
    },
    coordinates: () => undefined
  }
  const keeper = new SwarmKeeper(fake as unknown as ConstructorParameters<typeof SwarmKeeper>[0], {
    code: 'export default {}',
    now: () => time.wall,
    steady: () => time.now,
    ...options
  })
  return { keeper, puts, gets, time, completed }
}

/** A swarm object's answer with so many leechers, each at port 6881 (26 × 256 + 225). */
const said = (leechers: number, branches = 0): Value => ({
  seeds: new Uint8Array(),
  leechers: Uint8Array.from(
    Array.from({ length: leechers }, (_, at) => [10, 0, 0, at, 26, 225]).flat()
  ),
  counts: [0, leechers],
  completed: 0,
  branches
})

test('keeper: announcements of one swarm are put together, and resolve when they are durable', async () => {
  const { keeper, puts } = node()
  await Promise.all(
    Array.from({ length: 1_000 }, (_, at) => keeper.announce(hash(1), peer(at), {}))
  )
  assert.ok(puts.length <= 6, `${puts.length} puts`)
  assert.equal(
    puts.reduce((sum, { peers }) => sum + peers, 0),
    1_000
  )
  assert.ok(puts.every(({ peers }) => peers <= 250))
  await keeper.settle()
})

test('keeper: only the last announcement of a peer in a batch counts', async () => {
  const { keeper, puts } = node()
  await keeper.announce(hash(1), peer(0), {})
  const both = [
    keeper.announce(hash(1), peer(1), {}),
    keeper.announce(hash(1), peer(1), { event: 'stopped' })
  ]
  await Promise.all(both)
  assert.deepEqual(
    puts.map(({ peers, gone }) => [peers, gone]),
    [
      [1, 0],
      [0, 1]
    ]
  )
})

test('keeper: a completed download that could not be stored counts when it is reported again', async () => {
  let fails = true
  const { keeper, completed } = node({
    put: async () => {
      if (fails) throw new HalleyError('WRITE_QUORUM_UNMET', 'none in reach')
    }
  })
  const complete = () => keeper.announce(hash(1), peer(0), { event: 'completed' })
  await assert.rejects(complete(), { code: 'SWARM_UNREACHABLE' })
  fails = false
  await complete()
  await complete()
  assert.deepEqual(completed, [1, 1, 0])
})

test('keeper: ages go by the monotonic clock, and records by the wall clock', async () => {
  const { keeper, gets, time, puts } = node({ get: () => said(3) })
  const ask = () => keeper.peers(hash(1), REQUESTER, { max: 10, family: 4 })
  await ask()
  time.wall -= 8 * 3_600_000
  assert.ok(Array.isArray(ask()))
  await keeper.announce(hash(1), peer(0), {})
  await keeper.announce(hash(1), peer(1), {})
  assert.deepEqual([gets.length, puts.length], [1, 2])
  // A record has its time in units of four seconds, in 16 bits.
  assert.equal(puts[1]!.unit, Math.floor(time.wall / 4_000 - 1) % 65_536)
})

test('keeper: the first put makes the object, and later ones are sent without its code', async () => {
  let exists = false
  const { keeper, puts } = node({
    put: async () => {
      const was = exists
      exists = true
      if (!was) throw new HalleyError('NOT_FOUND', 'there is none')
    }
  })
  await keeper.announce(hash(1), peer(0), {})
  await keeper.announce(hash(1), peer(1), {})
  assert.deepEqual(
    puts.map(({ code }) => code),
    [false, true, false]
  )
})

test('keeper: BUSY is retried, and other failures are reported as SWARM_UNREACHABLE', async () => {
  let left = 2
  const busy = node({
    put: async () => {
      if (left-- > 0) throw new HalleyError('BUSY', 'no room')
    }
  })
  await busy.keeper.announce(hash(1), peer(0), {})
  assert.equal(busy.puts.length, 3)
  const failing: [string, string][] = [
    ['WRITE_QUORUM_UNMET', 'SWARM_UNREACHABLE'],
    ['BUDGET_EXCEEDED', 'SWARM_BUSY'],
    ['HANDLER_THREW', 'SWARM_REFUSED'],
    ['REFUSED', 'SWARM_REFUSED']
  ]
  for (const [code, expected] of failing) {
    const put = () => Promise.reject(new HalleyError(code as 'REFUSED', 'no'))
    await assert.rejects(node({ put }).keeper.announce(hash(1), peer(0), {}), { code: expected })
  }
})

test('keeper: announcements that a full object refuses go to its branches', async () => {
  const root = `bittorrent/4/${hash(1).toString('hex')}`
  const puts: string[] = []
  const { keeper, puts: all } = node({
    put: async () => {
      const { key } = all.at(-1)!
      puts.push(key)
      if (key === root) throw new HalleyError('REFUSED', 'full')
    },
    get: (key) => (key === root ? said(5, 4) : undefined)
  })
  await Promise.all(Array.from({ length: 100 }, (_, at) => keeper.announce(hash(1), peer(at), {})))
  assert.deepEqual(new Set(puts), new Set([root, ...[0, 1, 2, 3].map((at) => `${root}/${at}`)]))
})

test('keeper: the cache is refreshed after one second, and no longer answers after five', async () => {
  const { keeper, gets, time } = node({ get: () => said(3) })
  const ask = () => keeper.peers(hash(1), REQUESTER, { max: 10, family: 4 })
  const asked = await Promise.all([ask(), ask(), ask()])
  assert.deepEqual(
    asked.map(({ length }) => length),
    [3, 3, 3]
  )
  assert.equal(gets.length, 1, 'one question for all who wait')
  time.now += 900
  assert.ok(Array.isArray(ask()))
  assert.equal(gets.length, 1)
  time.now += 200
  assert.ok(Array.isArray(ask()), 'the old view answers meanwhile')
  assert.equal(gets.length, 2)
  time.now += 6_000
  assert.ok(ask() instanceof Promise)
})

test('keeper: an answer that has no peers is refused', async () => {
  const odd: Value[] = [null, 'peers', [], { seeds: new Uint8Array(), leechers: new Uint8Array(5) }]
  odd.push(
    { ...(said(1) as object), branches: 1_000_000 },
    { ...(said(1) as object), completed: -1 }
  )
  for (const value of odd) {
    const { keeper } = node({ get: () => value })
    await assert.rejects(async () => keeper.peers(hash(1), REQUESTER, { max: 10, family: 4 }), {
      code: 'SWARM_REFUSED'
    })
  }
})

test('keeper: the number of waiting announcements and the size of the cache are limited', async () => {
  const hung = Promise.withResolvers<void>()
  const { keeper } = node({ put: () => hung.promise })
  const all: Promise<unknown>[] = []
  for (let at = 0; at < MAX_PENDING; at++) all.push(keeper.announce(hash(at & 7), peer(at), {}))
  await assert.rejects(keeper.announce(hash(9), peer(0), {}), { code: 'SWARM_BUSY' })
  hung.resolve()
  await Promise.all(all)
  await keeper.announce(hash(9), peer(0), {})
  const idle = node({ get: () => said(1) })
  for (let at = 0; at < MAX_SWARMS + 100; at++) idle.keeper.counts(hash(at), 4)
  await idle.keeper.peers(hash(MAX_SWARMS + 99), REQUESTER, { max: 1, family: 4 })
  assert.deepEqual(idle.keeper.remembered, { swarms: MAX_SWARMS, peers: 1 })
})

test('keeper: samples show no swarm that only a tracker knows, even if somebody has asked for it', async () => {
  const { keeper } = node({ get: () => said(1) })
  await keeper.announce(hash(1), peer(1), { event: 'started' })
  await keeper.peers(hash(1), REQUESTER, { max: 1, family: 4 })
  await keeper.announce(hash(2), peer(2), { isPublic: true })
  assert.deepEqual(keeper.sample(10), [new Uint8Array(hash(2))])
})

test('keeper: if a refresh fails, the cache answers, and only clients of other swarms get the error', async () => {
  let fails = false
  const { keeper, gets, time } = node({
    get: () => {
      if (fails) throw new HalleyError('READ_QUORUM_UNMET', 'none in reach')
      return said(3)
    }
  })
  const ask = async () => keeper.peers(hash(1), REQUESTER, { max: 10, family: 4 })
  await ask()
  fails = true
  time.now += 4_000
  assert.equal((await ask()).length, 3)
  await new Promise(setImmediate)
  time.now += 2_000
  for (let count = 0; count < 50; count++) assert.equal((await ask()).length, 3)
  assert.equal(gets.length, 5, 'each of the two failed reads also tries the node’s own copy')
  await assert.rejects(async () => keeper.peers(hash(2), REQUESTER, { max: 10, family: 4 }), {
    code: 'SWARM_UNREACHABLE'
  })
  fails = false
  time.now += 1_000
  assert.equal((await ask()).length, 3)
})

test('keeper: a peer that the object leaves out is not offered, even just after its announcement', async () => {
  let count = 1
  const { keeper } = node(
    { get: () => said(count) },
    { declared: { perClient: false, probe: false } }
  )
  const ask = async () =>
    (await keeper.peers(hash(1), REQUESTER, { max: 10, family: 4 })).map(({ ip }) => ip)
  await ask()
  await keeper.announce(hash(1), peer(66), {})
  assert.deepEqual([await ask(), await ask()], [['10.0.0.0'], ['10.0.0.0']])
  await keeper.announce(hash(1), peer(count++), {})
  assert.deepEqual(await ask(), ['10.0.0.0', '10.0.0.1'], 'one that it returns is offered at once')
})

test('keeper: a burst of lookups waits for a node that takes few requests at once', async () => {
  let running = 0
  const get = async () => {
    if (running >= 48) throw new HalleyError('BUSY', 'no room')
    running++
    await new Promise(setImmediate)
    running--
    return { found: true, value: said(1) }
  }
  const keeper = new SwarmKeeper({ get } as never, { code: '' })
  const lookups = Array.from({ length: 1_000 }, (_, at) =>
    keeper.peers(hash(at), peer(at + 1), { max: 1, family: 4 })
  )
  assert.equal((await Promise.all(lookups)).flat().length, 1_000)
})

test('keeper: a peer of the DHT that could not be stored is stored after the outage', async () => {
  let failures = 2
  const { keeper, puts } = node({
    put: async () => {
      if (failures-- > 0) throw new HalleyError('TIMEOUT', 'no answer')
    }
  })
  await assert.rejects(keeper.announce(hash(1), peer(0), { isPublic: true }), {
    code: 'SWARM_UNREACHABLE'
  })
  await until(() => keeper.sample(1).length === 1, 'the peer to be stored')
  assert.deepEqual(
    puts.map(({ peers }) => peers),
    [1, 1, 1]
  )
})
