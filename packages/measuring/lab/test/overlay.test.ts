// Tests the overlay simulation: its parts against naive computations, and the whole on small
// networks whose results are known.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { createPrng } from '@halley/basics'
import { Queue } from '@halley/simulator/queue'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { nonEmpty } from '../../../../test/support/non-empty.ts'
import { forReleaseIf } from '../../../../test/support/release.ts'
import { readExperiment } from '../src/experiment/read.ts'
import { createDraw } from '../src/overlay/churn.ts'
import { SortedIds } from '../src/overlay/ids.ts'
import { observedSessions } from '../src/overlay/observe.ts'
import { runOverlay } from '../src/overlay/run.ts'
import { sharesByXor, sharesOnCircle } from '../src/overlay/shares.ts'
import { clockwise, geometryOf, SPACE } from '../src/overlay/space.ts'
import type { LookupRow, NodeRow, StepRow, WantedRow } from '../src/rows.ts'

interface Result {
  readonly lookups: LookupRow[]
  readonly nodes: NodeRow[]
  readonly steps: StepRow[]
  readonly wanted: WantedRow[]
}

async function run(text: string, seed = 1): Promise<Result> {
  const result: Result = { lookups: [], nodes: [], steps: [], wanted: [] }
  const { settings } = readExperiment(text, '/one.yaml').runs[0]!
  const recorder = {
    lookup: (row: LookupRow) => void result.lookups.push(row),
    node: (row: NodeRow) => void result.nodes.push(row),
    step: (row: StepRow) => void result.steps.push(row),
    wanted: (row: WantedRow) => void result.wanted.push(row),
    progress: (share: number) => assert.ok(share >= 0 && share <= 1)
  }
  await runOverlay(settings, seed, recorder, new AbortController().signal)
  return result
}

const mean = (numbers: readonly number[]): number =>
  numbers.reduce((sum, one) => sum + one, 0) / numbers.length

const CHURN = 'churn.sessions: { distribution: exponential, mean: 10 min }'
const BUSY = `nodes: 150\nduration: 10 min\nworkload.every: 20 s\noverlay: { k: 8, refresh: 5 min }\n${CHURN}`

describe('positions', () => {
  const prng = createPrng('positions')
  const list = Int32Array.from({ length: 500 }, () => prng.below(SPACE)).sort()

  const spaces = [
    'xor',
    'circle',
    'successor',
    'predecessor',
    (key: number, id: number) => Math.abs(key - id)
  ] as const

  it('the nearest are those that a full sort gives, in each space', () => {
    for (const geometry of spaces.map(geometryOf))
      for (const count of [0, 1, 7, 20, 499, 600]) {
        const ids = new SortedIds(geometry)
        ids.replace(list)
        const key = count === 7 ? list[3]! : prng.below(SPACE)
        const sorted = (some: number[]) =>
          some.sort((a, b) => geometry.distance(key, a) - geometry.distance(key, b))
        assert.deepEqual(sorted(ids.nearest(key, count)), sorted([...list]).slice(0, count))
      }
  })

  it('a set of ids wraps around the circle', () => {
    const ids = new SortedIds()
    ids.replace([30, 10, 20, 10])
    assert.deepEqual(
      [ids.at(-1), ids.at(3), ids.successor(31), ids.successor(SPACE + 20)],
      [30, 10, 10, 20]
    )
    assert.deepEqual([ids.predecessor(10), ids.predecessor(-1)], [30, 30])
    assert.deepEqual([...ids.between(10, 30)], [10, 20])
    assert.deepEqual([...ids.between(25, 15)], [10, 30])
    assert.deepEqual([...ids.between(25, SPACE + 15)], [10, 30])
    assert.deepEqual(ids.sample(5, prng).sort(), [10, 20, 30])
  })
})

describe('shares of the keys', () => {
  const prng = createPrng('shares')
  const list = Int32Array.from({ length: 60 }, () => prng.below(SPACE)).sort()
  const KEYS = 2 ** 14
  /**
   * Samples keys all over the space. Returns a function that gives, for each position, the share of
   * those keys for which it is among the `count` nearest.
   */
  const counting = (distance: (key: number, position: number) => number) => {
    const ranks = new Map(
      Array.from(list, (position) => [position, Array<number>(list.length).fill(0)])
    )
    for (let at = 0; at < KEYS; at++) {
      const key = Math.floor((at + prng.next()) * (SPACE / KEYS))
      const nearest = [...list].sort((a, b) => distance(key, a) - distance(key, b))
      for (const [rank, position] of nearest.entries()) ranks.get(position)![rank]!++
    }
    return (count: number) =>
      Array.from(
        ranks.values(),
        (keys) => keys.slice(0, count).reduce((sum, one) => sum + one) / KEYS
      )
  }

  it('are those that one counts', () => {
    const byXor = counting((key, position) => key ^ position)
    const after = counting(clockwise)
    const around = counting((a, b) => Math.min(clockwise(a, b), clockwise(b, a)))
    for (const count of [1, 3, 20, 59, 70]) {
      for (const [exact, expected] of [
        [sharesByXor(list, count), byXor(count)],
        [sharesOnCircle(list, count), after(count)],
        [sharesOnCircle(list, count, true), around(count)]
      ] as const)
        for (const [at, share] of exact.entries())
          assert.ok(Math.abs(share - (expected[at] as number)) < 0.003, `${count}: ${share}`)
    }
  })
})

it('events come in the order of their times, and then of their adding', () => {
  const queue = new Queue<number>()
  const times = Array.from({ length: 5_000 }, (_, at) => (at * 7_919) % 100)
  for (const [at, time] of times.entries()) queue.add(time, at)
  const expected = [...times.keys()].sort((a, b) => times[a]! - times[b]! || a - b)
  for (const one of expected) assert.equal(queue.next(), one)
  assert.equal(queue.next(), undefined)
})

it('a Weibull distribution with shape 0.5 and a mean of 10,000 s has a median of 2,402 s', () => {
  const given = { median: undefined, scale: undefined, mean: 10_000, shape: 0.5 }
  const draw = createDraw({ distribution: 'weibull', ...given })!
  const half = { next: () => 0.5 } as ReturnType<typeof createPrng>
  assert.equal(Math.round(draw(half)), 2_402)
})

describe('an observer', () => {
  const hour = 3_600_000
  const look = (from: 'inside' | 'outside', isBehindNat: boolean, lost = 0) =>
    observedSessions(
      { from: 2 * hour, to: 6 * hour },
      { from: 0, to: 20 * hour },
      isBehindNat,
      { from, every: hour / 6, lost, contact: hour },
      createPrng('observer')
    )

  it('sees a whole session from inside, and of nodes that can be dialled also from outside', () => {
    assert.deepEqual(look('inside', true), [(4 - 1 / 6) * hour])
    assert.deepEqual(look('outside', false), [(4 - 1 / 6) * hour])
  })

  it('sees pieces where dials are lost, or where a NAT lets them in only now and then', () => {
    assert.ok(look('outside', false, 0.2).length > 1)
    const pieces = look('outside', true)
    assert.ok(pieces.length > 1 && pieces.every((ms) => ms < hour))
  })
})

describe('the overlay', () => {
  it('gives the same rows for the same seed, and others for another', async () => {
    const [one, same, other] = [await run(BUSY), await run(BUSY), await run(BUSY, 2)]
    assert.equal(JSON.stringify(one), JSON.stringify(same))
    assert.notEqual(JSON.stringify(one.lookups), JSON.stringify(other.lookups))
  })

  it('finds all nearest nodes without churn, and most with it', async () => {
    const still = await run(BUSY.replace(CHURN, ''))
    assert.ok(nonEmpty(still.lookups).every(({ ok, timeouts }) => ok && timeouts === 0))
    assert.ok(mean(still.lookups.map(({ found, wanted }) => found / wanted)) > 0.99)
    assert.ok(still.nodes.every(({ near = 9 }) => near <= 8))
    assert.ok(mean(still.nodes.map(({ near = 0 }) => near)) > 7.5)
    const busy = await run(BUSY)
    assert.ok(mean(busy.lookups.map(({ ok }) => Number(ok))) > 0.95)
    assert.ok(busy.nodes.some(({ stale }) => stale.some((count) => count > 0)))
    assert.ok(busy.nodes.length > 200, 'those that left are reported, too')
  })

  it('fills larger first buckets, and knows how many know a node', async () => {
    const { nodes } = await run('nodes: 600\noverlay: { k: 8, firstBuckets: 64/32, refresh: 0 }')
    assert.ok(
      nodes.every(
        ({ entries: [half, quarter, next] }) => half === 64 && quarter === 32 && next === 8
      )
    )
    const entries = nodes.flatMap((row) => row.entries).reduce((sum, one) => sum + one)
    assert.equal(
      nodes.reduce((sum, { known = 0 }) => sum + known, 0),
      entries
    )
  })

  it('explains each lookup', async () => {
    const { lookups, steps, wanted } = await run(BUSY)
    for (const { lookup, requests, found, wanted: many } of nonEmpty(lookups.slice(0, 50))) {
      const all = wanted.filter((row) => row.lookup === lookup)
      assert.equal(all.length, many)
      assert.equal(all.filter((row) => row.found).length, found)
      // Requests that were in progress at the end have no step.
      assert.ok(steps.filter((row) => row.lookup === lookup).length <= requests)
    }
  })

  it('needs half as many hops in Chord as its fingers have bits, one in the ring, and few in Pastry', async () => {
    const hops = async (overlay: string) => {
      const { lookups } = await run(`nodes: 1024\nworkload.lookups: 1000\noverlay: { ${overlay} }`)
      assert.ok(nonEmpty(lookups).every(({ ok }) => ok))
      return mean(lookups.map((row) => row.hops))
    }
    assert.ok(Math.abs((await hops('protocol: chord, successors: 1')) - 5) < 0.3)
    assert.ok(Math.abs((await hops('protocol: ring')) - 1) < 0.01)
    assert.ok(Math.abs((await hops('protocol: pastry')) - 2.4) < 0.3)
  })

  for (const overlay of [
    'protocol: chord, stabilize: 10 s, fixFingers: 1 min, proximity: neighbours',
    'protocol: chord, routing: recursive',
    'protocol: ring',
    'protocol: pastry, refresh: 2 min',
    'protocol: kad-dht',
    'paths: 4, tables: joined, k: 8',
    'parallel: loose, learn: heard, siblings: 8, stabilize: 30 s, k: 8',
    'replacement: ping, attempts: 3, timeout: 3 rtt',
    'proximity: both, routing: recursive, k: 8'
  ])
    for (const nodes of [60, 200])
      it(
        forReleaseIf(nodes > 60, `continues through churn of ${nodes} nodes with ${overlay}`),
        async () => {
          const { lookups } = await run(
            `nodes: ${nodes}\nduration: 10 min\nworkload.every: 30 s\n${CHURN}\noverlay: { ${overlay} }`
          )
          assert.ok(lookups.length > 15 * nodes)
          assert.ok(mean(lookups.map(({ ok }) => Number(ok))) > 0.75)
        }
      )

  it('waits longer for nodes that it has no connection to', async () => {
    const text =
      'nodes: 300\nlatency: { model: constant, roundTrip: 100 ms }\nworkload.lookups: 100'
    const ms = async (overlay: string) =>
      mean((await run(`${text}\noverlay: { k: 8, ${overlay} }`)).lookups.map((row) => row.ms))
    assert.ok((await ms('handshake: 3')) > 2 * (await ms('handshake: 0')))
  })

  it('asks fewer nodes if all paths end together, and finds the same', async () => {
    const figures = async (end: string) => {
      const overlay = `{ protocol: kad-dht, prefix: 4, k: 8, paths: 4, alpha: 2, end: ${end} }`
      const { lookups } = await run(`nodes: 500\nworkload.lookups: 200\noverlay: ${overlay}`)
      return [lookups.map((row) => row.requests), lookups.map((row) => row.found)].map(mean)
    }
    const [[asked = 0, found = 0], [less = 0, same = 0]] = [
      await figures('settled'),
      await figures('together')
    ]
    assert.ok(
      less < 0.95 * asked && same > found - 0.2,
      `${asked} and ${less} requests; ${found} and ${same}`
    )
  })

  it('learns how far away nodes are, and prefers near ones as if it knew', async () => {
    const text = 'nodes: 300\nwarmup: 30 min\nduration: 10 min\nworkload.every: 10 s'
    const overlay = 'k: 4, end: reached, replicas: 1'
    const figures = async (more: string) => {
      const { lookups, nodes } = await run(`${text}\noverlay: { ${overlay}, ${more} }`)
      return [
        mean(lookups.map((row) => row.ms)),
        mean(nodes.map(({ misjudged = 1 }) => misjudged))
      ] as const
    }
    const [blind] = await figures('proximity: none')
    const [learned, error] = await figures('proximity: neighbours, coordinates: yes')
    assert.ok(learned < 0.9 * blind, `${learned} ms, and ${blind} ms without`)
    assert.ok(error < 0.4, `${error}`)
  })

  it('lets nodes behind NAT ask, and asks others only', async () => {
    const { lookups, nodes } = await run(
      'nodes: 200\nnat.share: 50 %\nworkload.lookups: 500\noverlay.k: 8'
    )
    assert.ok(nonEmpty(lookups).every(({ ok }) => ok))
    assert.ok(nodes.filter(({ served }) => served === 0).length > 70)
  })

  it('suffers from adversaries, less so on disjoint paths', async () => {
    const found = async (paths: number) => {
      const text = `nodes: 1000\nadversaries.share: 20 %\nworkload.lookups: 500\noverlay: { k: 8, paths: ${paths} }`
      const { lookups } = await run(text)
      return mean(lookups.map((row) => row.found / row.wanted))
    }
    const [one, eight] = [await found(1), await found(8)]
    assert.ok(one < 0.9 && eight > one, `${one} and ${eight}`)
  })

  it('stores objects, and finds their holders', async () => {
    const text =
      'nodes: 300\nworkload: { objects: 50, lookups: 300 }\noverlay: { k: 8, returned: 2 }'
    const { lookups } = await run(text)
    assert.ok(
      nonEmpty(lookups).every(({ kind, ok, wanted }) => kind === 'get' && ok && wanted === 8)
    )
    assert.ok(
      mean(lookups.map(({ found }) => found)) < 8,
      'answers with two contacts lead to few holders'
    )
  })

  it('stops the clock when a message arrives', async () => {
    const network =
      'nodes: 300\nlatency: { model: constant, roundTrip: 100 ms }\noverlay: { k: 8, end: reached'
    const ms = async (more: string) => {
      const { lookups } = await run(`${network}${more}\nworkload.lookups: 200`)
      return lookups.filter(({ hops }) => hops === 2).map((row) => row.ms)
    }
    assert.deepEqual(new Set(await ms(' }')), new Set([200]))
    assert.deepEqual(new Set(await ms(' }\nworkload.until: arrival')), new Set([250]))
    assert.deepEqual(new Set(await ms(', routing: recursive }')), new Set([150]))
    assert.deepEqual(
      new Set(await ms(', routing: recursive }\nworkload.until: arrival')),
      new Set([100])
    )
  })

  it('counts in a ring whom the others still take for online', async () => {
    const text = `nodes: 50\nduration: 10 min\nnat.share: 30 %\noverlay: { protocol: ring, spread: 20 s }\n${CHURN}`
    for (const identity of ['new', 'same']) {
      const { nodes } = await run(
        `${text}\nchurn: { identity: ${identity}, absences: { distribution: exponential, mean: 15 s } }`
      )
      assert.ok(
        nodes.every(({ entries: [all = 0], stale: [gone = 0] }) => gone >= 0 && gone <= all)
      )
      assert.ok(nodes.some(({ stale: [gone = 0] }) => gone > 0))
    }
  })

  it('hides objects behind adversaries beside their keys, if lookups ask few nodes', async () => {
    const gets = async (answers: number) => {
      const { lookups } = await run(`
nodes: 500
adversaries.beside: 8
overlay: { k: 10, answers: ${answers} }
workload: { objects: 20, lookups: 200 }`)
      return mean(lookups.map(({ ok }) => Number(ok)))
    }
    assert.ok((await gets(3)) < 0.3)
    assert.ok((await gets(20)) > 0.95)
  })

  it('takes in many nodes that join together', async () => {
    const { nodes, lookups } = await run(
      'nodes: 200\noverlay.k: 8\nphases: [{ duration: 10 min, joins: 100 %, measured: no }, { duration: 10 min }]'
    )
    assert.equal(nodes.length, 400)
    assert.ok(nonEmpty(lookups).every(({ ok }) => ok))
    assert.ok(mean(lookups.map(({ found, wanted }) => found / wanted)) > 0.95)
  })

  it('loses nodes at the beginning of a phase', async () => {
    const { nodes, lookups } = await run(
      'nodes: 200\noverlay.k: 8\nphases: [{ duration: 1 min, measured: no }, { duration: 1 min, failures: 25 % }]'
    )
    assert.ok(lookups.some(({ timeouts }) => timeouts > 0))
    assert.ok(nonEmpty(lookups).every(({ at }) => at >= 60_000))
    // Those that failed were never measured.
    assert.equal(nodes.filter(({ ms }) => ms === 60_000).length, 150)
    assert.equal(nodes.length, 150)
  })
})

describe('closed forms', () => {
  const share = (rows: readonly LookupRow[], test: (row: LookupRow) => boolean): number =>
    rows.filter(test).length / rows.length
  const isNear = (found: number, expected: number, bound: number): void =>
    assert.ok(Math.abs(found - expected) < bound, `${found} rather than ${expected}`)

  // J. Kong and others, A General Framework for Scalability and Performance Analysis of DHT Routing
  // Systems, DSN 2006. A target differs from the asking node in h of 12 bits, and each step
  // corrects one.
  it('failures leave as many nodes in reach of a tree and of a hypercube as the theory says', async () => {
    const bits = 12
    const inReach = (of: (bits: number, failures: number) => number, failures: number): number => {
      let [sum, combinations] = [0, 1]
      for (let h = 1; h <= bits; h++) {
        combinations = (combinations * (bits - h + 1)) / h
        sum += combinations * of(h, failures)
      }
      return sum / ((1 - failures) * (2 ** bits - 1))
    }
    const tree = (h: number, failures: number): number => (1 - failures) ** h
    const hypercube = (h: number, failures: number): number =>
      Array.from({ length: h }, (_, at) => 1 - failures ** (at + 1)).reduce(
        (product, one) => product * one
      )
    const geometries = [
      ['detours: no', tree],
      ['tables: hypercube', hypercube]
    ] as const
    for (const [geometry, of] of geometries)
      for (const failures of [0.1, 0.3, 0.5]) {
        const { lookups } = await run(`
nodes: ${2 ** bits}
failures: ${100 * failures} %
overlay: { k: 1, replicas: 1, ids: even, routing: recursive, static: yes, ${geometry} }
workload: { lookups: 2000, targets: nodes }`)
        isNear(
          share(lookups, ({ ok }) => ok),
          inReach(of, failures),
          0.03
        )
        if (geometry === 'detours: no')
          assert.ok(lookups.every(({ ok, timeouts }) => timeouts === (ok ? 0 : 1)))
      }
  })

  // I. Stoica and others, Chord, 2003, table II: 1,000 nodes with 20 successors.
  it('Chord has the path lengths and timeouts of its paper after failures', async () => {
    const published = [
      [0, 3.84, 0],
      [20, 4.22, 1.17],
      [50, 5.09, 5.1]
    ] as const
    for (const [failures, hops, timeouts] of published) {
      const { lookups } = await run(`
nodes: 1000
failures: ${failures} %
overlay: { protocol: chord, successors: 20, static: yes }
workload.lookups: 2000`)
      assert.ok(nonEmpty(lookups).every(({ ok }) => ok))
      isNear(mean(lookups.map((row) => row.hops)), hops, 0.15)
      isNear(mean(lookups.map((row) => row.timeouts)), timeouts, 0.4)
    }
  })

  // A. Rowstron and P. Druschel, Pastry, 2001: half of the leaf set lies on each side, and a
  // message goes to the nearest node by number.
  it('Pastry finds the node with the nearest number, also with churn', async () => {
    const text = `
nodes: 1000
warmup: 10 min
duration: 10 min
overlay: { protocol: pastry, timeout: 500 ms }
churn.sessions: { distribution: exponential, mean: 1 h }
workload: { every: 2 min, success: nearest }`
    const { lookups, nodes } = await run(text)
    assert.ok(share(lookups, ({ ok }) => ok) > 0.995)
    isNear(mean(lookups.map(({ hops }) => hops)), 2.6, 0.3)
    // A row of 15 contacts for each of two and a half digits, and 16 leaves.
    isNear(mean(nodes.map(({ entries }) => entries.reduce((sum, one) => sum + one, 0))), 44, 8)
  })

  // After a hop, the rest of the way is the shortest of k random ones in half of the space that was
  // left: on average it is shorter by the factor e to the power of H(k) + 2 ln 2 - 1, where H(k) is
  // the k-th harmonic number.
  it('paths of Kademlia grow with the network as the size of buckets lets expect', async () => {
    const hops = async (nodes: number, k: number) => {
      const overlay = `{ k: ${k}, replicas: 1, alpha: 1, end: reached, ids: even, static: yes }`
      const { lookups } = await run(`nodes: ${nodes}\noverlay: ${overlay}\nworkload.lookups: 4000`)
      return mean(lookups.map((row) => row.hops))
    }
    for (const [k, harmonic] of [
      [1, 1],
      [4, 25 / 12]
    ] as const)
      isNear(
        (await hops(4_096, k)) - (await hops(256, k)),
        Math.log(16) / (harmonic + 2 * Math.LN2 - 1),
        0.1
      )
  })

  it('as many nodes are online as the file says, by Little’s law', async () => {
    const { nodes } = await run(`
nodes: 400
duration: 4 h
overlay: { protocol: ring }
workload.lookups: 1
churn:
  sessions: { distribution: weibull, shape: 0.6, mean: 1 h }
  absences: { distribution: exponential, mean: 2 h }`)
    isNear(nodes.reduce((sum, { ms = 0 }) => sum + ms, 0) / (4 * 3_600_000), 400, 25)
  })

  it('a popular object is asked for as Zipf’s law says, and requests are as long as the ways that they take', async () => {
    const still = 'nodes: 50\nlatency: { model: constant }\noverlay.protocol: ring'
    const { lookups } = await run(
      `${still}\nworkload: { objects: 100, popularity: 1, lookups: 4000 }`
    )
    const counts = new Map<string, number>()
    for (const { key } of lookups) counts.set(key, (counts.get(key) ?? 0) + 1)
    // The sum of 1/n up to 100 is 5.187.
    isNear(Math.max(...counts.values()) / lookups.length, 1 / 5.187, 0.02)
    for (const [until, ms] of Object.entries({ answer: 100, arrival: 150, reply: 200 })) {
      const { lookups: rows } = await run(`${still}\nworkload: { lookups: 50, until: ${until} }`)
      assert.ok(nonEmpty(rows).every((row) => row.hops === 0 || row.ms === ms))
    }
  })

  // The distances between random nodes on a circle are exponential.
  it('keys are spread over the nodes of Chord as its paper says', async () => {
    const { nodes } = await run(
      'nodes: 500\noverlay: { protocol: chord, static: yes }\nworkload: { objects: 20000, lookups: 1 }'
    )
    const stored = nodes.map((row) => row.stored ?? 0).sort((a, b) => a - b)
    assert.equal(mean(stored), 40)
    isNear((stored[495] as number) / 40, Math.log(100), 1)
    isNear((stored[250] as number) / 40, Math.log(2), 0.15)
  })

  it('Chord keeps objects at the nodes after their keys, as many as there are replicas', async () => {
    const gets = async (replicas: number) => {
      const { lookups } = await run(`
nodes: 300
failures: 50 %
overlay: { protocol: chord, replicas: ${replicas} }
workload: { objects: 200, lookups: 1000 }`)
      return share(lookups, ({ ok }) => ok)
    }
    isNear(await gets(1), 0.5, 0.1)
    isNear(await gets(4), 1 - 0.5 ** 4, 0.05)
  })

  it('objects stay where they are stored again', async () => {
    const gets = async (republish: string) => {
      const { lookups, nodes } = await run(`
nodes: 150
warmup: 3 h
duration: 10 min
overlay: { k: 5 }
churn.sessions: { distribution: exponential, mean: 1 h }
workload: { objects: 50, lookups: 200, republish: ${republish} }`)
      assert.ok(nodes.some(({ stored = 0 }) => stored > 0))
      return share(lookups, ({ ok }) => ok)
    }
    assert.ok((await gets('never')) < 0.5)
    assert.ok((await gets('20 min')) > 0.95)
  })
})

describe('files', () => {
  function write(t: TestContext, text: string): string {
    const folder = temporaryFolder(t)
    writeFileSync(join(folder, 'data'), text)
    return join(folder, 'data')
  }

  it('takes round trips from a matrix', async (t) => {
    const file = write(t, '0 40 40\n40 0 40\n40 40 0\n')
    const { lookups } = await run(
      `nodes: 30\nworkload.lookups: 50\nlatency: { model: matrix, file: ${file} }`
    )
    assert.ok(nonEmpty(lookups).every(({ ms }) => ms % 40 === 0))
    const quoted = write(t, '"0";"40"\r\n\r\n"40";"0"\r\n')
    const same = await run(
      `nodes: 30\nworkload.lookups: 50\nlatency: { model: matrix, file: ${quoted} }`
    )
    assert.ok(nonEmpty(same.lookups).every(({ ms }) => ms % 40 === 0))
    const pairs = write(t, 'a,b,rtt\na,b,40\nb,c,40\na,c,40\n')
    const listed = await run(
      `nodes: 30\nworkload.lookups: 50\nlatency: { model: matrix, file: ${pairs} }`
    )
    assert.ok(nonEmpty(listed.lookups).every(({ ms }) => ms % 40 === 0))
    const bad = `latency: { model: matrix, file: ${write(t, '0 40\n40\n')} }`
    await assert.rejects(run(bad), /data:2: the row has 1 cell, and line 1 has 2/)
  })

  it('takes sessions from a trace', async (t) => {
    const file = write(t, 'node,start,end\na,0,1000\nb,0,Infinity\nc,0,30\nc,50,inf\nd,60,1000\n')
    const { nodes } = await run(
      `duration: 100 s\nworkload.every: 10 s\nchurn: { trace: ${file}, identity: same }`
    )
    assert.deepEqual(
      nodes.map(({ node }) => node),
      [2, 0, 1, 2, 3]
    )
    await assert.rejects(
      run(`churn.trace: ${write(t, 'a,5,1\n')}`),
      /data:1: the session ends before it starts/
    )
  })
})

it('copies along the path shorten the way to popular objects, and take load off their holders', async () => {
  const text = `
nodes: 300
overlay: { k: 4, replicas: 1, end: reached, refresh: 0 }
workload: { objects: 50, popularity: 1, lookups: 2000 }
cache.at:`
  const [none, nearest, path] = [
    await run(`${text} none`),
    await run(`${text} nearest`),
    await run(`${text} path`)
  ]
  const hops = ({ lookups }: Result) => mean(lookups.map((one) => one.hops))
  const load = ({ nodes }: Result) => Math.max(...nodes.map((one) => one.served))
  assert.ok(
    hops(path) < hops(nearest) && hops(nearest) < hops(none),
    [none, nearest, path].map(hops).join()
  )
  assert.ok(load(path) < load(none))
  assert.ok([none, nearest, path].every(({ lookups }) => lookups.every(({ ok }) => ok)))
})

it('tables that Halley’s lookup has not filled are unknown, and so are in-degrees', async () => {
  const { nodes } = await run(
    'nodes: 300\nduration: 1 min\nworkload.lookups: 1\noverlay: { halley: true, k: 8, refresh: 0 }'
  )
  assert.ok(
    nonEmpty(nodes.filter((row) => row.isTableUnknown)).every(({ near }) => near === undefined)
  )
  assert.ok(
    nonEmpty(nodes.filter((row) => !row.isTableUnknown)).every(({ entries }) => entries[0] === 8)
  )
  assert.ok(nodes.every(({ known }) => known === undefined))
})
