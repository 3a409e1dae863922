// Tests a series of crawls, and the sessions that are derived from it. The network is in memory,
// its nodes come and go by a schedule, and the test sets the clock.
import assert from 'node:assert/strict'
import { appendFileSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createPrng } from '@halley/basics'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { Journal } from '../src/crawl/journal.ts'
import { Overview } from '../src/crawl/series/overview.ts'
import { summaryRows } from '../src/crawl/series/report.ts'
import { crawlSeries, reportSeries, type SeriesOptions } from '../src/crawl/series/run.ts'
import { type Line, type Session, Sessions } from '../src/crawl/series/sessions.ts'
import { Survival } from '../src/crawl/series/survival.ts'
import { checkingUplink } from '../src/crawl/series/uplink.ts'
import type { Failure, Link, Walker } from '../src/crawl/walker.ts'
import { readTrace } from '../src/overlay/trace.ts'
import { quantile } from '../src/results/statistics.ts'
import { mute, node, walkerOf } from './crawled-network.ts'

const ZERO = Date.UTC(2027, 0, 1)
const MINUTE = 60_000

/** For each node, the minutes at which it comes and goes, in turns. */
type Schedule = Record<string, readonly number[]>

/**
 * A network that follows the schedule, with a folder for its series. Each node lists all nodes that
 * are up. A crawl takes no time, and there is one every ten minutes.
 */
function world(t: TestContext, schedule: Schedule) {
  const folder = temporaryFolder(t)
  const self = {
    folder,
    minute: 0,
    /** Overrides what a visit meets. */
    fault: (_address: string): Link | Failure | undefined => undefined,
    stop: new AbortController(),
    protocols: [] as (string | undefined)[],
    file: (name: string) => readFileSync(join(folder, name), 'utf8'),
    rows: (name: string) =>
      self
        .file(name)
        .trimEnd()
        .split('\n')
        .slice(1)
        .map((line) => line.split(',')),
    /**
     * The rows of sessions.csv, such as `b 5-25 ended` for node b from minute 5 to 25. A start that
     * was not seen has a question mark.
     */
    sessions: () =>
      self
        .rows('sessions.csv')
        .map(([id, start, , state, seconds, isKnown]) => {
          const from = (Date.parse(start!) - ZERO) / MINUTE
          const [begin, end] = [from, from + Number(seconds) / 60].map(
            (minute) => Math.round(minute) + 0
          )
          return `${id} ${isKnown === 'true' ? '' : '?'}${begin}-${end} ${state}`
        })
        .sort(),
    statuses: () => self.rows('crawls.csv').map((row) => row[3]),
    /** Runs the command from one minute to another. The first crawl is at minute 0. */
    run: (from: number, to: number, more: Partial<SeriesOptions> = {}) => {
      self.minute = from
      self.stop = new AbortController()
      const walk = async (protocol?: string) => {
        self.protocols.push(protocol)
        return walker
      }
      const options: SeriesOptions = {
        ...{ folder, dht: 'kad-dht', bootstrap: 'a', rate: Number.POSITIVE_INFINITY, limit: 100 },
        ...{ everyMs: 10 * MINUTE, forMs: to * MINUTE + 1, stopEarly: self.stop.signal },
        ...{ progress: () => {}, crawled: () => {}, waiting: () => {}, warn: assert.fail },
        ...more
      }
      return crawlSeries(walk, options, {
        now: () => ZERO + self.minute * MINUTE,
        pause: async (ms) => {
          self.minute = Math.round(self.minute + ms / MINUTE)
        }
      })
    }
  }
  const isUp = (id: string) =>
    (schedule[id] ?? []).filter((minute) => minute <= self.minute).length % 2 === 1
  const walker: Walker = {
    ...walkerOf({}),
    protocol: () => '/kad/1',
    open: async (address) =>
      self.fault(address) ??
      (isUp(address)
        ? node(address, Object.keys(schedule).filter(isUp), 100)
        : { outcome: 'TIMEOUT' })
  }
  // The monotonic clock is frozen, so the time of a visit is exactly that of its crawl. A second
  // mock of the method would outlast the test, so tests change this one (`clock`).
  const { mock: clock } = t.mock.method(performance, 'now', () => 0)
  return Object.assign(self, { clock, walker })
}

it('gives the sessions of a schedule, their median, and a trace', async (t) => {
  // The first node leaves too, and no table lists a node that has left.
  const net = world(t, { a: [0, 12], old: [0], b: [3, 24, 33, 46], c: [8, 38], late: [47] })
  const summary = await net.run(0, 50)
  assert.deepEqual(net.sessions(), [
    ...['a ?0-15 ended', 'b 35-45 ended', 'b 5-25 ended'],
    ...['c 5-35 ended', 'late 45-50 open', 'old ?0-50 open']
  ])
  assert.partialDeepStrictEqual(summary, {
    protocol: '/kad/1',
    crawls: { complete: 6 },
    sessions: { ended: 4, open: 2, lost: 0 },
    median: { ms: 20 * MINUTE, sessions: 4 },
    medianRemaining: { ms: 15 * MINUTE, sessions: 2 }
  })
  assert.deepEqual(summary.warnings, [])
  const counts = net
    .rows('crawls.csv')
    .map(([crawl, , , , up, , , , joined, left]) => `${crawl}: ${up} +${joined} -${left}`)
  assert.deepEqual(counts, [
    '1: 2 +0 -0',
    '2: 4 +2 -0',
    '3: 3 +0 -1',
    '4: 2 +0 -1',
    '5: 2 +1 -1',
    '6: 2 +1 -1'
  ])
  assert.deepEqual(
    net
      .rows('plots/nodes.csv')
      .slice(0, 2)
      .map((row) => row.slice(0, 4).join()),
    ['up,measured,0,2', 'up,measured,10,4']
  )
  assert.deepEqual(
    net
      .rows('plots/sessions.csv')
      .slice(0, 5)
      .map(([, , x, y]) => `${x} ${y}`),
    ['0 100', '10 100', '10 66.6667', '20 66.6667', '20 33.3333']
  )
  assert.match(net.file('report.html'), /median session seen:<\/b> 20 min \(at least 0 s\), from 4/)
  const trace = readTrace(join(net.folder, 'sessions.csv'), assert.fail)
  assert.deepEqual(
    trace
      .map((sessions) => sessions.map(({ from, to }) => `${from / MINUTE}-${to / MINUTE}`).join())
      .sort(),
    ['0-15', '0-Infinity', '45-Infinity', '5-25,35-45', '5-35']
  )
})

it('continues after a restart on its schedule, and bridges one missed crawl', async (t) => {
  const net = world(t, { a: [0], b: [3, 28], c: [26] })
  await net.run(0, 10)
  const due: string[] = []
  await net.run(12, 15)
  await net.run(16, 20, { waiting: (until) => due.push(until) })
  assert.deepEqual([due, net.protocols], [['2027-01-01T00:20:00.000Z'], [undefined, '/kad/1']])
  await net.run(40, 40)
  assert.deepEqual(net.sessions(), ['a ?0-40 open', 'b 5-30 ended', 'c 30-40 open'])
  assert.equal(net.statuses().length, 4)
})

it('neither ends nor prolongs a session across a gap, and finds the network without its first node', async (t) => {
  const net = world(t, { a: [0, 20], stays: [3], leaves: [3, 25], comes: [25] })
  await net.run(0, 10)
  const { median, warnings } = await net.run(40, 50)
  assert.deepEqual(net.sessions(), [
    ...['a ?0-10 lost', 'comes ?40-50 open', 'leaves 5-10 lost'],
    ...['stays 5-10 lost', 'stays ?40-50 open']
  ])
  assert.deepEqual([median.ms, median.sessions], [null, 2])
  assert.match(warnings.join(), /gaps \(1\).*keeps a node online/)
  assert.match(net.file('plots/nodes.svg'), /d="M[\d. ]+L[\d. ]+M[\d. ]+L[\d. ]+"/)
  const trace = readTrace(join(net.folder, 'sessions.csv'), assert.fail)
  assert.equal(trace.flat().filter(({ to }) => to === Number.POSITIVE_INFINITY).length, 2)
})

it('ends no session while the crawler is offline, from the start of a crawl or from its middle', async (t) => {
  const net = world(t, { a: [0], b: [0], c: [0] })
  let visits = 0
  net.fault = () =>
    net.minute === 10 || (net.minute === 30 && ++visits > 1) ? { outcome: 'TIMEOUT' } : undefined
  // Each reading of the clock is two seconds later, so that the one answer is no longer recent when
  // the other visits time out.
  let steady = 0
  net.clock.mockImplementation(() => (net.minute === 30 ? ++steady * 2_000 : steady * 2_000))
  assert.equal((await net.run(0, 30)).sessions.open, 3)
  const { warnings } = await net.run(40, 40)
  assert.deepEqual(net.statuses(), ['complete', 'failed', 'complete', 'partial', 'complete'])
  assert.deepEqual(net.sessions(), ['a ?0-40 open', 'b ?0-40 open', 'c ?0-40 open'])
  assert.match(warnings.join(), /no node answered in 1 .*offline in a part of 1/)
})

it('believes a silence if a witness answers, although most known nodes have left', async (t) => {
  let steady = 0
  t.mock.method(performance, 'now', () => steady)
  const close = t.mock.fn(async () => {})
  const walker = walkerOf({ a: Array(4).fill({ ...node('a'), close }) })
  const open = checkingUplink(walker, ['b', 'c', 'd', 'e', 'f', 'g'])
  const visit = async (address: string, afterMs: number) => {
    steady += afterMs
    const link = await open(address, { requests: 0, timeouts: 0 }, t.signal)
    return 'outcome' in link ? link.outcome : 'up'
  }
  const outcomes = [await visit('a', 0), await visit('b', 999)]
  for (const address of 'cdef') outcomes.push(await visit(address, 1_000))
  assert.deepEqual(outcomes, ['up', 'TIMEOUT', 'TIMEOUT', 'TIMEOUT', 'TIMEOUT', 'OFFLINE'])
  assert.equal(close.mock.callCount(), 3)
})

it('is offline if it has no route to any node', async (t) => {
  const open = checkingUplink(walkerOf({ a: [{ outcome: 'NO_ROUTE' }] }), ['b'])
  assert.partialDeepStrictEqual(await open('a', { requests: 0, timeouts: 0 }, t.signal), {
    outcome: 'OFFLINE'
  })
})

for (const [who, count, stays] of [
  ['the first node', 40, 'a'],
  ['one in the middle', 12, 'n2']
] as const)
  it(`is not offline if the nodes that it has just visited leave, and ${who} stays`, async (t) => {
    const ids = ['a', ...Array.from({ length: count }, (_, at) => `n${at}`), 'gone']
    const net = world(t, {})
    Object.assign(net.walker, { start: ids.map((address) => ({ address })) })
    net.fault = (address) => node(address)
    await net.run(0, 0)
    let steady = 0
    net.clock.mockImplementation(() => steady)
    net.walker.open = async (address) => {
      if (address === 'gone') {
        // All other visits end first.
        await setImmediate()
        steady += 2_000
      }
      return steady === 0 || address === stays ? node(address) : { outcome: 'TIMEOUT' }
    }
    await net.run(10, 10)
    assert.deepEqual(net.statuses(), ['complete', 'complete'])
    assert.ok(net.sessions().includes('gone ?0-5 ended'))
  })

it('dials again if its link may have returned while it asked the witnesses', async (t) => {
  const walker = walkerOf({ a: [{ outcome: 'TIMEOUT' }, node('a')], e: [node('e')] })
  const open = checkingUplink(walker, ['b', 'c', 'd', 'e'])
  assert.partialDeepStrictEqual(await open('a', { requests: 0, timeouts: 0 }, t.signal), {
    id: 'a'
  })
})

it('dates a visit by its start, but a session of the first crawl by the start of that', async (t) => {
  const net = world(t, { a: [0] })
  net.clock.mockImplementation(() => net.minute * MINUTE)
  net.fault = (address) => {
    net.minute++
    return node(address, ['b'])
  }
  await net.run(0, 0)
  assert.deepEqual(net.sessions(), ['a ?0-0 open', 'b ?0-1 open'])
  assert.deepEqual(
    readTrace(join(net.folder, 'sessions.csv'), assert.fail)
      .flat()
      .map(({ from }) => from),
    [0, 0]
  )
})

it('counts --for from the first crawl that has found nodes, also after a restart', async (t) => {
  const net = world(t, { a: [100] })
  const run = async (from: number, minutes: number) =>
    (await net.run(from, 0, { forMs: minutes * MINUTE })).crawls.complete
  assert.deepEqual([await run(0, 5), await run(100, 5)], [0, 1])
  assert.doesNotMatch(net.file('report.html'), /still running/)
  assert.deepEqual([await run(110, 25), await run(130, 25), await run(130, 35)], [3, 3, 4])
})

it('warns at once, and in the report, of a start address that the first crawl did not have', async (t) => {
  const net = world(t, { a: [0], b: [0] })
  await net.run(-10, 0, { bootstrap: 'wrong' })
  await net.run(0, 0, { bootstrap: 'a b' })
  assert.doesNotMatch((await net.run(10, 10)).warnings.join(), /began at/)
  const said: string[] = []
  const { warnings } = await net.run(20, 20, { bootstrap: 'a c', warn: (text) => said.push(text) })
  assert.match(said.join(), /began at a b, and continues from c:/)
  assert.equal(warnings[0], said[0])
})

it('keeps no session open that an unfinished crawl has dialled in vain, but those that it has not come to', async (t) => {
  const net = world(t, { a: [0], b: [0], gone: [0, 5], c: [0], new: [5] })
  await net.run(0, 10)
  const lines = net.file('journal.jsonl').split(/(?<=\n)/)
  const openAfterKill = async (isKept: (line: string) => boolean, more = '') => {
    const kept = lines.filter(
      (line) => line.includes('"crawl":1') || line.includes('"begin"') || isKept(line)
    )
    writeFileSync(join(net.folder, 'journal.jsonl'), kept.join('') + more)
    const { sessions } = await reportSeries(net.folder)
    const open = net.sessions().filter((one) => one.endsWith('open'))
    assert.deepEqual(
      [sessions.open, sessions.lost],
      [open.length, net.sessions().length - open.length]
    )
    return open.map((one) => one.split(' ')[0]).join()
  }
  const hasAnswered = (line: string) => line.includes('"id"')
  assert.equal(await openAfterKill(hasAnswered), 'a,b,c,new')
  assert.equal(
    await openAfterKill(
      hasAnswered,
      lines.findLast((line) => line.includes('"begin"'))
    ),
    'a,b,c,new'
  )
  assert.equal(await openAfterKill((line) => line.includes('"id":"a"')), 'a,b,c,gone')
  const ofLast = JSON.parse(lines.findLast((line) => line.includes('"expected":"c"'))!)
  for (const outOfTurn of [{ outcome: 'UNSUPPORTED_TRANSPORT' }, { address: 'a' }]) {
    const more = `${JSON.stringify({ ...ofLast, id: undefined, ...outOfTurn })}\n`
    assert.equal(await openAfterKill((line) => line.includes('"id":"a"'), more), 'a,b,c,gone')
  }
  assert.equal(await openAfterKill((line) => line.includes('"expected":"gone"')), 'a,b,c,gone')
})

it('reports a folder that cannot be written, and releases it', async (t) => {
  const net = world(t, { a: [0] })
  await net.run(0, 0)
  mkdirSync(join(net.folder, '.partial'))
  await assert.rejects(net.run(10, 10), { code: 'FILE_UNWRITABLE', message: /EISDIR|EPERM/ })
  rmdirSync(join(net.folder, '.partial'))
  assert.equal((await net.run(10, 10)).crawls.complete, 2)
})

it('loses the sessions in a long outage, and the one of a node whose state stays unknown', async (t) => {
  const net = world(t, { a: [0], b: [0] })
  net.fault = (address) => {
    if (net.minute >= 10 && net.minute <= 20) return { outcome: 'REFUSED' }
    return address === 'b' && net.minute >= 40 && net.minute <= 50
      ? { outcome: 'HANDSHAKE_FAILED' }
      : undefined
  }
  assert.match(summaryRows(await net.run(0, 60)).join(), /assume that lost sessions/)
  assert.deepEqual(net.sessions(), [
    'a ?0-0 lost',
    'a ?30-60 open',
    'b ?0-0 lost',
    'b ?30-30 lost',
    'b ?60-60 open'
  ])
})

it('keeps the answers of a crawl that Ctrl-C or a kill has cut short, and makes up for it at once', async (t) => {
  const net = world(t, { a: [0], b: [0], c: [0, 5] })
  net.fault = (address) => {
    if (net.minute !== 10 || address !== 'c') return undefined
    // By then, all visits have begun.
    queueMicrotask(() => net.stop.abort())
    return { outcome: 'TIMEOUT' }
  }
  await net.run(0, 99)
  const cut = ['a ?0-10 open', 'b ?0-10 open', 'c ?0-0 lost']
  assert.deepEqual([net.statuses(), net.sessions()], [['complete', 'interrupted'], cut])

  await net.run(11, 11)
  // Cuts the last line, which has the crawl's results, as a kill would.
  writeFileSync(join(net.folder, 'journal.jsonl'), net.file('journal.jsonl').slice(0, -5))
  const { crawls, latest, warnings } = await reportSeries(net.folder)
  assert.deepEqual([crawls.interrupted, latest?.up, warnings], [2, 2, []])
  assert.deepEqual(net.sessions(), ['a ?0-11 open', 'b ?0-11 open', 'c ?0-0 lost'])
  await net.run(12, 12)
  assert.deepEqual(net.sessions(), ['a ?0-12 open', 'b ?0-12 open', 'c ?0-6 ended'])
  for (const line of net.file('journal.jsonl').trimEnd().split('\n')) JSON.parse(line)

  const files = () => ['sessions.csv', 'crawls.csv', 'agents.csv'].map(net.file)
  const live = files()
  appendFileSync(join(net.folder, 'journal.jsonl'), '\0\0\0\n7\n')
  assert.match(
    (await reportSeries(net.folder)).warnings.join(),
    /damaged lines of the journal \(2\)/
  )
  assert.deepEqual(files(), live)
})

it('takes no node for a newcomer that a crawl may have missed at its limit', async (t) => {
  const net = world(t, { a: [0], b: [0] })
  const { warnings } = await net.run(0, 0, { limit: 1 })
  await net.run(10, 10)
  assert.deepEqual(net.sessions(), ['a ?0-10 open', 'b ?10-10 open'])
  assert.match(warnings.join(), /^1 of the crawls ended at --limit[^,]*$/)
})

it('says that --limit prevents a median, and opens no session for a node beyond the limit', async (t) => {
  const net = world(t, { a: [0], b: [0] })
  Object.assign(net.walker, { start: [{ address: 'a' }, { address: 'b' }] })
  const summary = await net.run(0, 10, { limit: 1 })
  assert.deepEqual(net.sessions(), ['a ?0-10 open'])
  assert.match(
    Object.fromEntries(summaryRows(summary))['median session seen']!,
    /^unknown: .*--limit/
  )
})

/** A node that answers each query under a new id. */
const fickle = (id: string): Link => ({
  ...node(id),
  nearest: async () => ({ outcome: 'OTHER_ID' })
})

it('has a session for exactly the nodes that the census counts, also after a kill', async (t) => {
  const net = world(t, { a: [0], restarts: [0], fickle: [0] })
  let ids = 0
  const firstAnswer = [mute('before')]
  net.fault = (address) => {
    if (address === 'fickle') return fickle(`id${ids++}`)
    return address === 'restarts' ? (firstAnswer.pop() ?? node('after')) : undefined
  }
  await net.run(0, 10)
  const seen = () => [
    net.sessions(),
    net.rows('crawls.csv').map((row) => `${row[4]} up, ${row[8]} joined`)
  ]
  const expected = [['a ?0-10 open', 'after ?0-10 open'], Array(2).fill('2 up, 0 joined')]
  assert.deepEqual(seen(), expected)
  writeFileSync(join(net.folder, 'journal.jsonl'), net.file('journal.jsonl').slice(0, -5))
  await reportSeries(net.folder)
  assert.deepEqual(seen(), expected)
})

for (const [name, shape, misbehaving] of [
  ['exponential sessions', 1, 0],
  ['heavy-tailed sessions', 0.5, 0],
  ['sessions of almost one length', 20, 0],
  ['nodes that misbehave', 1, 45]
] as const)
  it(`has the true medians in its intervals, with ${name}`, async (t) => {
    const MEDIAN_MINUTES = 25
    const random = createPrng(name)
    const everSeen = new Set<{ id: string; from: number; to: number }>()
    // At each address, a new node takes over when a session ends. The lengths follow a Weibull
    // distribution.
    const sessionFrom = (from: number) => {
      const to = from + MEDIAN_MINUTES * (-Math.log2(1 - random.next())) ** (1 / shape)
      return { id: `until ${to}`, from, to }
    }
    const current = Array.from({ length: 120 }, () => sessionFrom(-20 * random.next()))
    const net = world(t, {})
    Object.assign(net.walker, { start: current.map((_, at) => ({ address: `${at}` })) })
    net.fault = (address) => {
      const at = Number(address)
      const fault = at < misbehaving ? ['fickle', 'mute', 'flaky'][at % 3] : 'none'
      if (fault === 'fickle') return fickle(`${random.next()}`)
      if (fault === 'flaky' && random.next() < 0.2) return { outcome: 'BAD_ANSWER' }
      while (current[at]!.to <= net.minute) current[at] = sessionFrom(current[at]!.to)
      everSeen.add(current[at]!)
      return fault === 'mute' ? mute(current[at]!.id) : node(current[at]!.id)
    }
    const summary = await net.run(0, 140, { limit: 1_000 })
    const { begun = [], running = [] } = Object.groupBy(everSeen, ({ from }) =>
      from > 0 ? 'begun' : 'running'
    )
    for (const [{ ms, low, high, sessions }, real] of [
      [summary.median, begun],
      [summary.medianRemaining, running]
    ] as const) {
      const lengths = real
        .map(({ from, to }) => (to - Math.max(0, from)) * MINUTE)
        .sort((a, b) => a - b)
      const truth = quantile(lengths, 0.5)
      const said = JSON.stringify({ truth, ms, low, high, sessions })
      assert.ok(low! <= truth && truth <= high! && high! - low! <= 2 * truth, said)
      assert.ok(Math.abs(ms! - truth) <= 10 * MINUTE && Math.abs(sessions - real.length) <= 5, said)
    }
    assert.match(
      summaryRows(summary).join(),
      /only the sessions that a crawl has seen\. Short sessions/
    )
  })

it('claims no bound that too few sessions cannot give, and allows for the error of their lengths', () => {
  const medianOf = (count: number, kind: 'ended' | 'censored') => {
    const survival = new Survival()
    for (let added = 0; added < count; added++) survival.add(1_234, kind, added === 0 ? 10 : 1)
    return survival.copy().quantile(0.5)
  }
  assert.deepEqual(medianOf(0, 'ended'), { ms: null, low: null, high: null })
  // Five sessions are all on one side of the median in one study of 16.
  assert.deepEqual(medianOf(5, 'ended'), { ms: 1_234, low: 0, high: null })
  assert.deepEqual(medianOf(6, 'ended'), { ms: 1_234, low: 1_224, high: 1_244 })
  assert.deepEqual(medianOf(6, 'censored'), { ms: null, low: 1_224, high: null })
})

it('knows the length of a session to one interval, and a remaining time to half of one', async (t) => {
  const nodes = [...'123456789'].flatMap((id) => [
    [`old${id}`, [0, 11]],
    [`new${id}`, [1, 29]]
  ])
  const { median, medianRemaining } = await world(t, { ...Object.fromEntries(nodes), a: [0] }).run(
    0,
    30
  )
  assert.partialDeepStrictEqual(median, { low: 10 * MINUTE, high: 30 * MINUTE })
  assert.partialDeepStrictEqual(medianRemaining, { low: 10 * MINUTE, high: 20 * MINUTE })
})

it('counts software and stale entries, and a stranger’s text stays text', async (t) => {
  const net = world(t, {})
  const agents: Record<string, string> = { a: '<script>\0\n', b: '=1+1,"x"', c: '=1+1,"x"' }
  net.fault = (address) =>
    address in agents
      ? { ...node(address, ['a', 'b', 'c', 'gone', 'quic']), agent: agents[address] }
      : undefined
  await net.run(0, 0)
  assert.deepEqual(net.rows('crawls.csv')[0]?.slice(3, 8), ['complete', '3', '1', '1', '0.3333'])
  assert.deepEqual(net.file('agents.csv').match(/(?<=Z,).*/g), [
    `"'=1+1,""x""",2`,
    '<script>\uFFFD\uFFFD,1'
  ])
  assert.doesNotMatch(net.file('plots/software.csv'), /^"?=/m)
  assert.doesNotMatch(net.file('report.html') + net.file('plots/software.svg'), /<script|\0/)
  assert.match(
    net.file('report.html'),
    />&#60;script&#62;\uFFFD\uFFFD<\/span><\/td><td>1<\/td><td>33.33 %/
  )
})

it('gives up if its very first crawl finds nobody', async (t) => {
  const { crawls, latest } = await world(t, {}).run(0, 99)
  assert.deepEqual(
    [crawls.failed, latest?.failure],
    [1, 'OFFLINE, TIMEOUT, and no other node answers']
  )
})

it('refuses a folder with other files, with another DHT, or with a running crawler', async (t) => {
  const net = world(t, { a: [0], b: [0] })
  const taken = (message: RegExp) => ({ code: 'RESULTS_TAKEN', message })
  await net.run(0, 0)
  const running = await Journal.open(net.folder, 'journal.jsonl')
  await assert
    .rejects(reportSeries(net.folder), taken(/is crawling into/))
    .finally(() => running.close())
  await assert.rejects(net.run(10, 10, { dht: 'mainline' }), taken(/another DHT, \/kad\/1/))
  await assert.rejects(net.run(10, 10, { protocol: '/kad/2' }), taken(/another DHT/))
  const other = temporaryFolder(t)
  writeFileSync(join(other, 'crawls.csv'), 'mine')
  await assert.rejects(net.run(10, 10, { folder: other }), taken(/other files/))
})

/** @param events `minute begin`, `minute end`, or a minute and the node that has answered */
function sessionsAfter(...events: string[]): string[] {
  const closed: Session[] = []
  const sessions = new Sessions((session) => closed.push(session))
  for (const [minute, what] of events.map((event) => event.split(' '))) {
    const rest = {
      begin: { kind: 'begin', everyMs: MINUTE, bootstrap: 'a' },
      end: { kind: 'end', status: 'complete' }
    }[what!]
    const time = new Date(ZERO + Number(minute) * MINUTE).toISOString()
    sessions.add({ time, ...(rest ?? { kind: 'visit', id: what, address: what }) } as Line)
  }
  sessions.settle()
  return [...closed, ...sessions.open.values()].map(
    ({ node, state, isStartKnown }) => `${node} ${isStartKnown ? '' : '?'}${state}`
  )
}

it('tells slow crawls from a machine that has slept, or whose clock was set back', () => {
  const slow = ['0 begin', '0 a', '2 b', '4 c', '6 end', '6 begin', '12 a', '12 new']
  assert.deepEqual(sessionsAfter(...slow), ['a ?open', 'b ?open', 'c ?open', 'new open'])
  const slept = ['0 begin', '0 a', '60 b', '60 end', '60 begin', '60 a', '60 new']
  assert.deepEqual(sessionsAfter(...slept), ['a ?lost', 'b ?open', 'a ?open', 'new ?open'])
  assert.deepEqual(sessionsAfter('0 begin', '0 a', '60 a', '60 end'), ['a ?lost', 'a ?open'])
  assert.deepEqual(sessionsAfter('9 begin', '9 a', '9 end', '8 begin', '8 a'), [
    'a ?lost',
    'a ?open'
  ])
})

it('estimates as Kaplan and Meier, in the remission times of Freireich’s trial', () => {
  const survival = new Survival()
  for (const weeks of [6, 6, 6, 7, 10, 13, 16, 22, 23]) survival.add(weeks, 'ended')
  for (const weeks of [6, 9, 10, 11, 17, 19, 20, 25, 32, 32, 34, 35])
    survival.add(weeks, 'censored')
  const steps = survival
    .copy()
    .steps()
    .map(({ ms, share, low, high }) =>
      [ms, ...[share, low, high].map((one) => one.toFixed(3))].join(' ')
    )
  assert.deepEqual([steps[0], steps.at(-1)], ['6 0.857 0.620 0.952', '23 0.448 0.188 0.680'])
  assert.deepEqual(survival.quantile(0.5), { ms: 23, low: 13, high: null })
})

it('keeps a bounded sample of the crawls, and a bounded number of lengths', () => {
  const overview = new Overview()
  overview.begin({ kind: 'begin', dht: 'mainline', bootstrap: 'a', everyMs: 1, crawl: 1, time: '' })
  for (let crawl = 0; crawl < 5_000; crawl++) {
    overview.addCrawl(
      { crawl, time: '', tookMs: crawl % 3, status: 'complete', up: crawl, joined: 0, left: 0 },
      0
    )
    overview.addSession({
      node: 'a',
      start: 0,
      end: 1e6 + crawl,
      state: 'ended',
      isStartKnown: true,
      errorMs: 0
    })
  }
  assert.deepEqual(
    overview.samples.map(({ up }) => up),
    Array.from({ length: 625 }, (_, at) => 8 * at)
  )
  assert.deepEqual([overview.overruns, overview.lengthsWith([]).begun.steps().length], [1_666, 1])
})
