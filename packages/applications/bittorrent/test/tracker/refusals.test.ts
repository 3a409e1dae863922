// What clients and the operator are told when a request is limited or fails, and how clients are
// timed.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { type TestContext, test } from 'node:test'
import { BittorrentCounts } from '../../src/counts.ts'
import { BittorrentError, refused } from '../../src/errors.ts'
import { Answers, type AnswersOptions } from '../../src/mainline/answers.ts'
import { ANNOUNCEMENTS, GETS, ITEMS_IN_FLIGHT } from '../../src/mainline/limits.ts'
import { OPEN } from '../../src/policy/rules.ts'
import { RateLimit, type RateOptions } from '../../src/rates.ts'
import type { TrackerSwarms } from '../../src/swarms.ts'
import { MAX_IN_FLIGHT, REQUEST_RATES, TIMING } from '../../src/tracker/limits.ts'
import { ClientTimes } from '../../src/tracker/round-trips.ts'
import { MemorySwarms } from '../mainline/memory.ts'
import { atPort, hash, range } from '../swarm/stub-node.ts'
import { coreOver, recorded } from './recorded.ts'

/** Its address is public, because a private one may exceed its rate. */
const CLIENT = { ip: '192.0.2.99', port: 1 }

function watched() {
  const notices: string[] = []
  return {
    notices,
    counts: new BittorrentCounts(
      undefined,
      () => 0,
      (line) => notices.push(line)
    )
  }
}

test('an address may start with a large burst, unless its rate was lowered, and leaves half to the others', () => {
  const burstOf = (
    chosen?: RateOptions,
    rates: typeof ANNOUNCEMENTS | typeof REQUEST_RATES = REQUEST_RATES
  ) => {
    const limit = new RateLimit(rates, chosen)
    return range(30_000).filter(() => limit.take(CLIENT.ip, 0) === undefined).length
  }
  assert.deepEqual(
    [burstOf(), burstOf({ address: 51 }), burstOf({ address: 2_000 })],
    [10_000, 10_000, 20_000]
  )
  assert.deepEqual(
    [burstOf({ address: 49 }), burstOf({ all: 400 }), burstOf({}, ANNOUNCEMENTS)],
    [490, 2_000, 5_000]
  )
})

test('the trackers warn once of each limit, and of a busy store', () => {
  const { notices, counts } = watched()
  const flood = (rates: RateOptions, length: number, ipOf: (at: number) => string) => {
    const core = coreOver(recorded().swarms, { counts, rates })
    for (const at of range(length))
      try {
        core.enter(ipOf(at))
      } catch (error) {
        assert.equal(core.retrySecondsOf(error), 60)
        core.reasonOf(error)
      }
    return notices.splice(0).join('\n')
  }
  assert.equal(
    flood({ address: 1 }, 10, () => CLIENT.ip),
    ''
  )
  assert.match(
    flood({ address: 1 }, 12, () => CLIENT.ip),
    /^.*192\.0\.2\.99.*--announce-rate .*$/
  )
  assert.match(
    flood({ all: 1 }, 12, (at) => `192.0.2.${at}`),
    /^.*all addresses.*--announce-rate-all .*$/
  )
  assert.match(
    flood({ address: 1e4 }, MAX_IN_FLIGHT, () => CLIENT.ip),
    /^.* is full.*$/
  )
  for (const code of ['SWARM_UNREACHABLE', 'SWARM_BUSY'] as const)
    coreOver(recorded().swarms, { counts }).reasonOf(new BittorrentError(code, code))
  assert.match(notices.join(), /^[^_]*SWARM_BUSY$/)
})

test('the DHT warns of each limit, and of a busy store', async () => {
  const { notices, counts } = watched()
  const swarms = new MemorySwarms()
  const answers = new Answers({
    ...{ swarms, counts, rates: { address: 1 }, acceptsLocal: () => true },
    items: { get: () => new Promise(() => {}) },
    tokens: { of() {}, holds: () => true },
    nearest: { self() {}, reply: () => ({}) }
  } as unknown as AnswersOptions)
  const ask = (method: string, ip = CLIENT.ip) => {
    const args = new Map(Object.entries({ info_hash: hash(1), target: hash(1), port: 1 }))
    return answers.to({ method, args } as never, { ip, port: 1, family: 4 }, 0)
  }
  const warnings = () => notices.splice(0).join('\n')
  for (const code of ['SWARM_UNREACHABLE', 'SWARM_BUSY'] as const) {
    swarms.failing = new BittorrentError(code, code)
    await ask('announce_peer')
  }
  assert.match(warnings(), /^[^_]*SWARM_BUSY$/)
  for (const _ of range(10)) await ask('announce_peer')
  assert.match(warnings(), /^.*192\.0\.2\.99.*--announce-rate .*$/)
  for (const _ of range(GETS.address * GETS.burst + 1)) void ask('get')
  assert.match(warnings(), /^.*192\.0\.2\.99[^-]*$/)
  for (const at of range(ITEMS_IN_FLIGHT)) void ask('get', `198.18.${at % 9}.1`)
  assert.match(warnings(), /^.* is full.*$/)
})

test('a refused client returns sooner than the interval says, unless a tracker object has named another', () => {
  const errors = [
    new BittorrentError('SWARM_UNREACHABLE', ''),
    new BittorrentError('SWARM_REFUSED', ''),
    new Error(),
    refused('no'),
    refused('no', 7_200)
  ]
  const secondsAt = (interval: number) => {
    const core = coreOver(recorded().swarms, {
      rules: { ...OPEN, settings: { ...OPEN.settings, interval } }
    })
    return errors.map((error) => core.retrySecondsOf(error))
  }
  assert.deepEqual(
    [secondsAt(3_600), secondsAt(30)],
    [
      [60, 300, 300, 1_800, 7_200],
      [30, 30, 30, 30, 7_200]
    ]
  )
})

/** A core whose store offers one peer with this interval. */
function offering(interval: number | undefined, failure?: Error, timing?: 'cheap' | 'probe') {
  const stored: unknown[] = []
  const swarms = {
    timing,
    announce: async (
      _hash: unknown,
      _peer: unknown,
      what: { event: string; lifetimeMs: number }
    ) => {
      stored.push([what.event, what.lifetimeMs / 1_000])
      if (failure) throw failure
    },
    offer: () => ({ peers: Buffer.alloc(6), interval })
  } as unknown as TrackerSwarms
  const core = coreOver(recorded().swarms, {
    swarms,
    rules: { ...OPEN, admits: (infoHash) => infoHash[19] === 1 }
  })
  const announce = (event: 'started' | 'completed' | 'stopped', swarm = 1) =>
    core.announce(CLIENT, { infoHash: hash(swarm), event })
  return { core, stored, announce }
}

test('a peer lives for one and a half intervals, and an outage shortens any interval', async () => {
  const healthy = offering(undefined)
  await healthy.announce('started')
  assert.deepEqual(healthy.stored, [['started', 2_700]])
  const outage = new BittorrentError('SWARM_UNREACHABLE', 'planted')
  for (const [interval, seconds] of [
    [3_600, 60],
    [5, 5]
  ]) {
    const { core, announce } = offering(interval, outage)
    assert.equal((await announce('started')).interval, seconds)
    await assert.rejects(announce('completed'), outage)
    assert.deepEqual(
      [core.counts.all().trackerFailures, core.counts.all().trackerAnnouncements],
      [1, 0]
    )
    assert.throws(() => core.announceInRound(CLIENT, { infoHash: hash(1) }), { code: 'SWARM_BUSY' })
  }
  await assert.rejects(offering(5, new BittorrentError('SWARM_REFUSED', '')).announce('started'), {
    code: 'SWARM_REFUSED'
  })
})

/**
 * Replaces TCP, so that no probe leaves the process. Each probe ends with the next of `replies`,
 * after that many milliseconds.
 */
function probed(t: TestContext) {
  const world = {
    now: 0,
    probes: 0,
    open: 0,
    replies: [] as (readonly [event: string, ms: number, code?: string])[]
  }
  const { mock } = t.mock.method(net, 'connect', () => {
    const socket = Object.assign(new EventEmitter(), { destroy: () => world.open-- })
    const [event, ms, code] = world.replies.shift() ?? ['timeout', 0]
    world.probes++
    world.open++
    queueMicrotask(() => {
      world.now += ms
      socket.emit(event, { code })
    })
    return socket
  })
  syncBuiltinESMExports()
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
  })
  return world
}

test('a client’s time is the shortest of up to three, and is kept for a while', async (t) => {
  const world = probed(t)
  const times = new ClientTimes(() => world.now)
  // Returns the round trip of the client at `port`, and how many probes that has taken.
  const timeOf = async (
    port: number,
    sampleMs: number | undefined,
    mayProbe: boolean,
    ...replies: typeof world.replies
  ) => {
    Object.assign(world, { replies, probes: 0 })
    return [await times.of(atPort(port), sampleMs, mayProbe), world.probes]
  }
  assert.deepEqual(await timeOf(1, undefined, false), [undefined, 0])
  assert.deepEqual(await timeOf(0, 90, true), [90, 0])
  assert.deepEqual(
    await timeOf(
      1,
      undefined,
      true,
      ['connect', 90],
      ['error', 30, 'ECONNREFUSED'],
      ['connect', 50]
    ),
    [30, 3]
  )
  assert.deepEqual(await timeOf(2, 90, true, ['connect', TIMING.shortMs]), [TIMING.shortMs, 1])
  assert.deepEqual(await timeOf(3, undefined, true, ['error', 1, 'EHOSTUNREACH']), [undefined, 1])
  assert.deepEqual(await timeOf(4, undefined, true, ['timeout', 1]), [undefined, 1])
  assert.deepEqual(
    [await timeOf(4, undefined, true), await timeOf(4, 70, true)],
    [
      [undefined, 0],
      [70, 0]
    ]
  )
  assert.deepEqual(
    [await timeOf(1, 25, true), await timeOf(1, 80, true)],
    [
      [25, 0],
      [25, 0]
    ]
  )
  await timeOf(5, 10, false)
  world.now += TIMING.keptMs
  assert.deepEqual(
    [await timeOf(1, 80, false), await timeOf(5, 80, false)],
    [
      [80, 0],
      [10, 0]
    ]
  )
  for (const first of [1_000, 2_000]) {
    world.probes = 0
    await Promise.all(
      range(TIMING.probes + 9, first).map((port) => times.of(atPort(port), undefined, true))
    )
    assert.deepEqual([world.probes, world.open], [TIMING.probes, 0])
  }
})

test('a client is probed only if the choice needs it, and neither when it leaves nor for a refused torrent', async (t) => {
  const world = probed(t)
  await offering(5, undefined, 'cheap').announce('started')
  const { announce } = offering(5, undefined, 'probe')
  await announce('stopped')
  await assert.rejects(announce('started', 2), { code: 'TRACKER_REFUSED' })
  assert.equal(world.probes, 0)
  await announce('started')
  assert.equal(world.probes, 1)
})
