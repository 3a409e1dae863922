// Tests the running of a tracker object: what it is told, what its answers mean, how its states are
// kept, and how its clients wait.
import { FRESH_MS, MAX_WAIT_MS, OVERLOADED, UNHURRIED } from '../../src/load/backlog.ts'
import '../../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { LruMap } from '@halley/basics'
import type { Value } from 'halley'
import { withoutSpares } from '../../src/address-limit.ts'
import { type Chooser, chosenSwarms } from '../../src/choice/chooser.ts'
import { peersFor, readReply } from '../../src/choice/exchange.ts'
import { guardedDht } from '../../src/choice/guarded-dht.ts'
import { NEAR_PEERS, nearPeers } from '../../src/choice/near-peers.ts'
import { checkTrackerCode, ObjectChooser } from '../../src/choice/tracker-object.ts'
import { SLOTS, Turns } from '../../src/choice/turns.ts'
import { BittorrentError } from '../../src/errors.ts'
import { PROXIMITY } from '../../src/mainline/limits.ts'
import type { PeerQuery, SwarmPeer, Swarms } from '../../src/swarms.ts'
import { atPort, hash, idle, portsOf, range, WANT } from '../swarm/stub-node.ts'

const CLIENT = { ip: '192.0.2.1', port: 1, seed: false, wanted: 2, protocol: 'udp' } as const
const leecher = (port: number, ip?: string): SwarmPeer => ({ ...atPort(port, ip), seed: false })

test('a public address or /64 has four places, and a private one any number', () => {
  const kept = (ipOf: (at: number) => string) =>
    portsOf(withoutSpares(range(6).map((at) => atPort(at, ipOf(at)))))
  assert.deepEqual(
    [kept(() => '203.0.113.1'), kept((at) => `2001:db8::${at}`)],
    [range(4), range(4)]
  )
  assert.deepEqual([kept(() => '10.0.0.1'), kept((at) => `203.0.113.${at}`)], [range(6), range(6)])
})

test('a chooser gets the client, and the other peers with their times', async () => {
  const peers = [{ ...atPort(1), seed: true }, leecher(2), leecher(1, '10.0.0.2'), leecher(3)]
  // What the store and the chooser are told when the client at this port asks for peers.
  const told = async (port: number, want: Partial<PeerQuery> = {}, sample?: number) => {
    const seen: Record<string, unknown> = {}
    const store = {
      announce: async () => {},
      allPeers() {},
      sample() {},
      peers: async (_hash: unknown, from: object, query: PeerQuery) =>
        query.family === (want.family ?? 4) ? Object.assign(seen, { from, query }) && peers : []
    }
    const choose: Chooser['choose'] = (_hash, client, candidates) =>
      Object.assign(seen, { client, candidates }) && []
    const swarms = chosenSwarms(store as unknown as Swarms, { choose, sample }, new LruMap(9))
    assert.deepEqual([swarms.isChosen, swarms.isPerClient], [true, true])
    for (const what of [{ rttMs: 7 }, {}]) await swarms.announce(hash(1), atPort(2), what)
    await swarms.peers(hash(1), atPort(port), { ...WANT, ...want })
    return seen
  }
  assert.deepEqual(await told(1), {
    from: atPort(0),
    query: { max: 1_000, family: 4, isSample: false },
    client: { ...atPort(1), seed: true, wanted: 50, protocol: 'dht' },
    candidates: [{ ...peers[1], rttMs: 7 }, ...peers.slice(2)]
  })
  assert.partialDeepStrictEqual(await told(2), { client: { seed: false } })
  assert.partialDeepStrictEqual(await told(1, { seedsFirst: true, rttMs: 0 }), {
    client: { seed: false, rttMs: 0 }
  })
  const { query, candidates } = await told(9, { seedsFirst: false, family: 6 }, 1)
  assert.deepEqual(
    [query, candidates],
    [{ max: 2, seedsFirst: false, family: 6, isSample: true }, [peers[0]]]
  )
  assert.deepEqual(await told(1, { max: 0 }), {})
})

test('an object sees the candidates in any order, with the bits that they share with the client', () => {
  const candidates = [
    { ...leecher(1, '192.0.2.129'), rttMs: 0 },
    leecher(2, '64.0.0.1'),
    leecher(3, '192.0.2.1')
  ]
  const draws = range(300).map(() => peersFor(CLIENT, candidates))
  // Three peers have six orders.
  assert.equal(new Set(draws.map((peers) => portsOf(peers).join())).size, 6)
  assert.deepEqual(
    draws[0]!.sort((a, b) => a.port - b.port),
    [24, 0, 32].map((sharedBits, at) => ({ ...candidates[at], sharedBits }))
  )
})

test('peers of the other IP version come last, unless the client asks by HTTP over IPv6', () => {
  const candidates = [leecher(4, '192.0.2.4'), leecher(6, '2001:db8::6')]
  const orders = (ip: string, protocol: 'udp' | 'http') =>
    new Set(range(60).map(() => portsOf(peersFor({ ...CLIENT, ip, protocol }, candidates)).join()))
  assert.deepEqual(
    [
      orders('192.0.2.1', 'udp'),
      orders('192.0.2.1', 'http'),
      orders('::1', 'udp'),
      orders('::1', 'http')
    ],
    [new Set(['4,6']), new Set(['4,6']), new Set(['6,4']), new Set(['4,6', '6,4'])]
  )
})

test('a client gets the first wanted peers of its IP version, each once', () => {
  const mapped = { ip: '::ffff:10.0.0.1', port: 65_535, seed: true }
  const reply = [
    { ip: '2001:DB8::1', port: 1 },
    mapped,
    mapped,
    { ...atPort(1), seed: 1 },
    atPort(3),
    null
  ]
  assert.deepEqual(readReply(reply, CLIENT), [{ ...atPort(65_535), seed: true }, leecher(1)])
  assert.deepEqual(readReply(reply.slice(0, -1), { ...CLIENT, ip: '::1' }), [
    leecher(1, '2001:db8::1')
  ])
  for (const [interval, seconds] of [
    [1, 1],
    [86_400, 86_400],
    [89.6, 90]
  ])
    assert.partialDeepStrictEqual(
      readReply({ peers: [], interval: interval! }, CLIENT),
      Object.assign([], { interval: seconds })
    )
  assert.equal((readReply({ refuse: '😀'.repeat(201) }, CLIENT) as Error).message, '😀'.repeat(200))
})

test('any other answer is a mistake', () => {
  const items = [
    null,
    { ip: 'peer.example', port: 1 },
    { ip: ['10.0.0.1'], port: 1 },
    { ip: '10.0.0.1' }
  ]
  const replies = [
    ...[...items, ...[0, 65_536, 1.5].map((port) => atPort(port))].map((item) => [item]),
    ...[0, 86_401, '60', Number.NaN].map((interval) => ({ peers: [], interval })),
    ...['', true, 404].map((refuse) => ({ peers: [], refuse })),
    ...[undefined, null, 'peers', {}, { peers: 'all' }]
  ]
  for (const reply of replies)
    assert.throws(
      () => readReply(reply as Value, CLIENT),
      { code: 'SWARM_REFUSED' },
      JSON.stringify(reply)
    )
})

test('what an object declares', async () => {
  const declared = async (fields: string, isDeploy = true) => {
    const { code: _, ...rest } = await checkTrackerCode(
      `export default { ${fields} }`,
      Date.now,
      isDeploy
    )
    return rest
  }
  const [chooser, keeper] = [true, false].map((perClient) => ({
    perClient,
    keepsPeers: !perClient,
    probe: false
  }))
  const lists = 'onGet: ({ payload }) => payload.peers'
  assert.deepEqual(await declared(`perClient: true, sample: 5, probe: true, ${lists}`), {
    ...chooser,
    probe: true
  })
  assert.deepEqual(await declared(`perClient: {}, ${lists}`), { ...chooser, sample: 1_000 })
  assert.deepEqual(await declared(`perClient: { sample: 0 }, onGet: () => ({ refuse: 'no' })`), {
    ...chooser,
    sample: 0
  })
  assert.deepEqual(await declared('perClient: { ann: 1 }, onUpdate() {}'), keeper)
  assert.deepEqual(await declared('perClient: true, onUpdate() {}'), { ...keeper, perClient: true })
  assert.deepEqual(await declared('perClient: 1, probe: 1', false), keeper)
  for (const wrong of ['sample: -1', 'sample: 1001', 'sample: 1.5', 'smaple: 5'])
    await assert.rejects(declared(`perClient: { ${wrong} }, ${lists}`), {
      code: 'CODE_INVALID',
      message: /perClient/
    })
  assert.deepEqual(await declared(`perClient: { strict: true, dualStack: true }, ${lists}`), {
    ...chooser,
    sample: 1_000
  })
  for (const [wrong, message] of [
    [`perClient: { strict: false }, ${lists}`, /remove "strict".*return \[\]/],
    [`perClient: { dualStack: false }, ${lists}`, /remove "dualStack".*client\.ip/],
    ['dualStack: false, onUpdate() {}', /remove "dualStack"/]
  ] as const)
    await assert.rejects(declared(wrong), { code: 'CODE_INVALID', message })
  await assert.rejects(
    declared('perClient: true, onGet() { comet.deleteSelf(); return [] }'),
    /deleteSelf/
  )
  await assert.rejects(
    declared('perClient: true, onGet: ({ payload }) => payload.client.seed ? [] : misspelt'),
    /misspelt/
  )
})

/**
 * A tracker object that counts its runs for each swarm in `count`, runs `body`, and answers with
 * the count as a port. `runs` resolves to that count, or to the code of the error. `inTurn` asks
 * about swarm 1 as the clients at these ports.
 */
function counting(t: TestContext, body: string, count = 'this.runs') {
  const reports: string[] = []
  const report = (kind: string) => () => void reports.push(kind)
  const code = `export default { runs: 0, text: '', onGet({ payload: { client } }) {
    ${count} = (${count} ?? 0) + 1; ${body}; return [{ ip: client.ip, port: ${count} }] } }`
  const options = {
    now: Date.now,
    onFailure: report('failed'),
    onReset: report('reset'),
    onLog: (line: string) => reports.push(line)
  }
  const chooser = new ObjectChooser({ code, probe: false }, options)
  t.after(() => chooser.settle())
  const runs = (swarm: number, port = 1) =>
    chooser.choose(hash(swarm), { ...CLIENT, port }, []).then(
      ([peer]) => peer!.port,
      (error) => error.code
    )
  return {
    chooser,
    runs,
    reports,
    inTurn: (ports: number[]) => Promise.all(ports.map((port) => runs(1, port)))
  }
}

test('a state that outgrows a limit is reset, unless the object fails without it too', async (t) => {
  for (const [count, text] of [
    ['this.runs', 'this.text'],
    ['local.runs', 'local.text']
  ]) {
    const { inTurn, reports } = counting(
      t,
      `${text} = 'x'.repeat(400_000 * ${count} * client.port)`,
      count
    )
    // A state may take 1 MiB. Port 3 exceeds that even in a first run, so the state stays. Port 1
    // exceeds it in its third run, so the state is reset.
    assert.deepEqual(await inTurn([1, 3, 1, 1, 1]), [1, 'SWARM_REFUSED', 2, 1, 2])
    assert.deepEqual(reports, ['failed', 'reset'])
  }
})

test('a large state is also reset if it costs too many instructions, but not for an error, and a small one never', async (t) => {
  const body = `if (client.port === 2) this.text = 'x'.repeat(5_000)
    if (client.port === 3 && this.runs > 1) for (;;);
    if (client.port === 4 && this.runs > 1) misspelt`
  const { inTurn } = counting(t, body)
  assert.deepEqual(await inTurn([1, 3, 2, 4, 3, 1]), [1, 'SWARM_REFUSED', 2, 'SWARM_REFUSED', 1, 2])
})

test('beyond 16 MiB, the states that were used least recently begin again', async (t) => {
  const { runs } = counting(t, `this.text ||= 'x'.repeat(1_000_000)`)
  // Sixteen such states fit, so swarm 17 displaces swarm 2.
  for (const swarm of [1, 1, ...range(16), 1, 17]) await runs(swarm)
  assert.deepEqual([await runs(1), await runs(3), await runs(2)], [5, 2, 1])
})

test('an object’s lines are logged, and one that is replaced serves only the clients that wait', async (t) => {
  const { chooser, runs, reports } = counting(
    t,
    `if (this.runs === 2) { comet.log('a'); comet.log('b') }`
  )
  const waiting = [runs(1), runs(1)]
  const settled = chooser.settle()
  assert.deepEqual(
    [await Promise.all([...waiting, runs(1)]), reports],
    [[1, 2, 'SWARM_BUSY'], ['a; b']]
  )
  await settled
})

test('a client that has waited too long for a slow policy is refused, and costs no run', async () => {
  let now = 0
  const turns = new Turns({ ...UNHURRIED, now: () => now })
  const ask = () => turns.run('a', 'address 1', 0, async () => idle().then(() => (now += FRESH_MS)))
  const outcomes = await Promise.all(
    range(23).map(() =>
      ask().then(
        () => 'served',
        ({ code }) => code
      )
    )
  )
  assert.deepEqual(outcomes, [...range(21).map(() => 'served'), 'SWARM_BUSY', 'SWARM_BUSY'])
  assert.equal(await ask(), 22 * FRESH_MS)
})

test('a run that stalls, as when the sandbox starts on a slow machine, gets no other client refused', async () => {
  let now = 0
  const turns = new Turns({ ...UNHURRIED, now: () => now })
  const stall = Promise.withResolvers<void>()
  const ask = () => turns.run('a', 'address 1', 0, () => stall.promise)
  const asked = [ask(), ask()]
  now += 2 * MAX_WAIT_MS
  asked.push(ask())
  stall.resolve()
  await assert.doesNotReject(Promise.all(asked))
})

test('a client of the DHT is stored although a busy node does not read its swarm, but not under overload', async (t) => {
  const announce = t.mock.fn(async () => {})
  const announceDespite = (error: Error) => {
    const store = { announce, peers: () => Promise.reject(error) } as unknown as Swarms
    return guardedDht(store, { choose: () => [] }).announce(hash(1), CLIENT, {})
  }
  await announceDespite(new BittorrentError('SWARM_BUSY', 'planted', { cause: 'BUSY' }))
  await assert.rejects(announceDespite(OVERLOADED), OVERLOADED)
  assert.equal(announce.mock.callCount(), 1)
})

test('swarms take turns, and a crowded swarm or address leaves room for the others', async () => {
  const turns = new Turns()
  const served: string[] = []
  // Queues requests until one is refused or there are `most`. Returns how many were queued.
  const fill = (
    swarmOf: (at: number) => string,
    addressOf: (at: number) => number,
    most = SLOTS
  ) => {
    let at = 0
    try {
      for (; at < most; at++) {
        const swarm = swarmOf(at)
        void turns.run(swarm, `address ${addressOf(at)}`, 1_000, async () => served.push(swarm))
      }
    } catch (error) {
      assert.equal((error as { code: string }).code, 'SWARM_BUSY')
    }
    return at
  }
  const crowd = () =>
    fill(
      () => 'a',
      (at) => at
    )
  assert.deepEqual(
    [
      crowd(),
      fill(
        () => 'b',
        () => -1,
        2
      )
    ],
    [1_016, 2]
  )
  await idle()
  assert.ok(served.length < 1_000, 'the event loop has had a turn')
  await turns.settle()
  assert.deepEqual([served.slice(0, 5).join(''), served.length], ['ababa', 1_018])
  assert.deepEqual(
    [
      fill(String, () => 1),
      fill(
        () => 'b',
        () => 2,
        1
      )
    ],
    [1_220, 1]
  )
  await turns.settle()
  assert.equal(crowd(), 1_016)
  await turns.settle()
})

test('proximity: the edges of what is near, and of a swarm that counts as timed', async (t) => {
  // So many peers with this round trip to the gateway, or with none measured.
  const at = (length: number, rttMs?: number, seed = false) =>
    range(length).map((port) => ({ ...atPort(port), seed, ...(rttMs !== undefined && { rttMs }) }))
  const offered = (swarm: SwarmPeer[], rttMs: number | undefined, wanted = 200) =>
    nearPeers({ ...CLIENT, wanted, ...(rttMs !== undefined && { rttMs }) }, swarm)
  assert.equal(
    offered([...at(16, 5 + PROXIMITY.nearMs), ...at(16, 6 + PROXIMITY.nearMs)], 5).length,
    18
  )
  assert.deepEqual(
    [30, 31].map((others) => offered([...at(10, 5), ...at(others)], 5).length),
    [12, 41]
  )
  assert.deepEqual(
    offered([...at(1, 300, true), ...at(1, 200, true), ...at(9, 5)], 5, 1),
    at(1, 200, true)
  )
  assert.deepEqual(offered([...at(50, 5), ...at(1, 300, true)], undefined, 1), at(1, 300, true))
  assert.ok(new Set(range(50).map(() => offered(at(50, 5), 5, 1)[0]!.port)).size > 1)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const isAtOnce = (client: object, swarm: SwarmPeer[]) =>
    Array.isArray(NEAR_PEERS.choose(hash(1), { ...CLIENT, ...client }, swarm))
  assert.deepEqual(
    [
      isAtOnce({ rttMs: PROXIMITY.nearMs }, at(1)),
      isAtOnce({}, at(1)),
      isAtOnce({ rttMs: 300 }, [])
    ],
    [true, true, true]
  )
})
