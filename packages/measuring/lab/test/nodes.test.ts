// Tests experiments with whole simulated nodes (`depth: nodes`): requests for objects, churn,
// programs in the nodes, and unsupported settings.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { nonEmpty } from '../../../../test/support/non-empty.ts'
import { ExperimentError, readExperiment } from '../src/experiment/read.ts'
import { runNodes } from '../src/nodes/run.ts'
import type { LookupRow, NodeRow, StepRow } from '../src/rows.ts'

interface Result {
  readonly lookups: LookupRow[]
  readonly nodes: NodeRow[]
  readonly steps: StepRow[]
}

async function run(text: string, signal = new AbortController().signal): Promise<Result> {
  const result: Result = { lookups: [], nodes: [], steps: [] }
  const { settings } = readExperiment(`depth: nodes\n${text}`, '/one.yaml').runs[0]!
  const recorder = {
    lookup: (row: LookupRow) => void result.lookups.push(row),
    node: (row: NodeRow) => void result.nodes.push(row),
    step: (row: StepRow) => void result.steps.push(row),
    progress: () => {}
  }
  await runNodes(settings, 1, recorder, signal)
  return result
}

const SMALL = 'nodes: 12\nduration: 2 min\nlatency: { model: constant, roundTrip: 50 ms }'
const WORK = 'workload: { objects: 10, every: 10 s, puts: 30 % }'

describe('whole simulated nodes', () => {
  it('answer for the objects that were stored, with N copies, R of them read', async () => {
    const { lookups, nodes, steps } = await run(`${SMALL}\n${WORK}`)
    assert.ok(lookups.length > 100 && lookups.every(({ ok }) => ok), `${lookups.length} requests`)
    for (const { kind, found, wanted, hops } of lookups) {
      assert.deepEqual([found, wanted], kind === 'get' ? [2, 2] : [3, 3])
      assert.ok(hops <= 2)
    }
    assert.equal(nodes.length, 12)
    for (const { lookup, requests } of lookups) {
      const told = steps.filter((step) => step.lookup === lookup)
      assert.ok(told.length <= requests && told.every(({ ms }) => (ms ?? 0) >= 50))
    }
    // Once a node knows who is near a key, a get takes one round trip at a home, and two through
    // any other node of an open network.
    const late = lookups.filter(({ kind, at }) => kind === 'get' && at > 60_000)
    assert.ok(nonEmpty(late).every(({ ms, hops }) => ms < (hops === 0 ? 60 : 120)))
  })

  it('give the same rows for the same seed, with nodes that come and go', async () => {
    const text = `${SMALL}\n${WORK}\nchurn.sessions: { distribution: exponential, mean: 2 min }`
    const [one, other] = [await run(text), await run(text)]
    assert.ok(one.nodes.length > 12, 'nodes have left')
    assert.deepEqual(one, other)
  })

  it('show which gets missed a put, and how many versions they found', async () => {
    const { lookups } = await run(`
nodes: 8
duration: 20 s
loss: 10 %
latency: { model: constant, roundTrip: 200 ms }
quorum: { r: 1, w: 1 }
workload: { objects: 3, popularity: 2, puts: 40 %, rate: 30 /s }`)
    const gets = lookups.filter(({ kind, ok }) => kind === 'get' && ok)
    const late = gets.filter(({ missed = 0 }) => missed > 0)
    assert.ok(late.length > 0 && late.length < gets.length / 2, `${late.length} of ${gets.length}`)
    assert.ok(gets.every(({ versions = 0 }) => versions >= 1))
    // Each put carries the context of the versions that clients have seen, so siblings do not pile
    // up.
    assert.ok(lookups.every(({ error }) => error !== 'SIBLINGS_FULL'))
    const byObject = [...Map.groupBy(lookups, ({ key }) => key).values()].map((all) => all.length)
    assert.ok(Math.max(...byObject) > lookups.length / 2, 'one object is popular')
  })

  it('wait for others that have failed silently', async () => {
    const text =
      'nodes: 12\nduration: 10 s\nlatency: { model: constant, roundTrip: 50 ms }\nwarmup: 1 min'
    const slow = async (share: string): Promise<number> => {
      const { lookups } = await run(
        `${text}\nfailures: ${share}\nworkload: { objects: 20, rate: 10 /s }`
      )
      return lookups.filter(({ ms }) => ms > 160).length
    }
    const [none, some] = [await slow('0 %'), await slow('30 %')]
    assert.ok(none === 0 && some > 5, `${none} and ${some} requests are slow`)
  })

  /**
   * Runs five nodes, of which one leaves after a second: once silently, and once gracefully.
   * Returns the requests of each run that began more than `ms` after that.
   */
  const afterLeaving = async (t: TestContext, ms: number, more: string) => {
    const trace = join(temporaryFolder(t), 'sessions.txt')
    writeFileSync(trace, 'a 0 99\nb 0 99\nc 0 99\nd 0 99\ne 0 1\n')
    const text = `duration: 10 s\nlatency: { model: constant, roundTrip: 50 ms }\nworkload: { objects: 20, lookups: 60 }\n${more}`
    const after = async (graceful: string) =>
      (await run(`${text}\nchurn: { trace: ${trace}, graceful: ${graceful} }`)).lookups.filter(
        ({ at }) => at > 1_000 + ms
      )
    return [await after('0 %'), await after('100 %')]
  }

  it('do not ask a node that has left gracefully', async (t) => {
    const [silent = 0, graceful] = (await afterLeaving(t, 100, '')).map(
      (rows) => rows.filter(({ timeouts }) => timeouts > 0).length
    )
    assert.ok(silent > 0 && graceful === 0, `${silent} and ${graceful} requests went to it`)
  })

  it('keep the only copies of a member that has left a ring gracefully', async (t) => {
    const both = await afterLeaving(t, 2_000, 'overlay.protocol: ring\nquorum.n: 1')
    const [silent = 0, graceful] = both.map((rows) => rows.filter(({ ok }) => !ok).length)
    assert.ok(silent > 0 && graceful === 0, `${silent} and ${graceful} requests have failed`)
  })

  it('pay for a handshake with nodes that are not their contacts', async () => {
    const text =
      'nodes: 40\nduration: 1 min\nlatency: { model: constant, roundTrip: 50 ms }\nworkload: { objects: 40, lookups: 60 }'
    const total = async (handshake: number): Promise<number> => {
      const { lookups } = await run(`${text}\noverlay: { k: 4, handshake: ${handshake} }`)
      assert.ok(nonEmpty(lookups).every(({ ok }) => ok))
      return lookups.reduce((sum, { ms }) => sum + ms, 0)
    }
    const [without, with3] = [await total(0), await total(3)]
    assert.ok(with3 > 1.2 * without && with3 < 4 * without, `${without} and ${with3} ms`)
  })

  it('need longer for large objects if they cannot send much', async () => {
    const took = async (size: string): Promise<number> => {
      const { lookups } = await run(
        `${SMALL}\nbandwidth: 1 Mbit/s\nworkload: { objects: 3, lookups: 12, size: ${size} }`
      )
      assert.ok(nonEmpty(lookups).every(({ ok }) => ok))
      return Math.max(...lookups.map(({ ms }) => ms))
    }
    const [small, large] = [await took('100 bytes'), await took('100 kB')]
    assert.ok(
      small < 400 && large > 800,
      `${small} and ${large} ms, where 100 kB take 800 ms to send`
    )
  })

  it('are offered near nodes by a program that knows their coordinates', async () => {
    const tracker = new URL('../../../../examples/tracker/tracker.aso.js', import.meta.url).pathname
    const { lookups } = await run(`
nodes: 12
warmup: 2 min
duration: 1 min
program: ${tracker}
workload: { objects: 1, every: 10 s }`)
    const mean = (numbers: readonly number[]) =>
      numbers.reduce((sum, one) => sum + one, 0) / numbers.length
    const offers = lookups.flatMap(({ named }) => (named === undefined ? [] : [named]))
    const [first, last] = [offers.map((one) => one[0] ?? 0), offers.map((one) => one.at(-1) ?? 0)]
    assert.ok(
      offers.length > 20 && mean(first) < mean(last) / 2,
      `${mean(first)} and ${mean(last)} ms`
    )
  })

  it('run the program of the objects, and count what it costs', async (t) => {
    const folder = temporaryFolder(t)
    const file = join(folder, 'count.js')
    writeFileSync(file, 'export default { gets: 0, onGet() { this.gets++; return this.gets } }')
    const { lookups, nodes } = await run(
      `${SMALL}\nprogram: ${file}\nworkload: { objects: 5, every: 20 s }`
    )
    assert.ok(lookups.length > 30 && lookups.every(({ ok }) => ok))
    assert.ok(nodes.reduce((sum, { instructions = 0 }) => sum + instructions, 0) > 0)
  })

  it('stop when they are told to', async () => {
    const reason = new Error('enough')
    await assert.rejects(run(`${SMALL}\n${WORK}`, AbortSignal.abort(reason)), reason)
  })
})

describe('what a file asks for and its nodes cannot do', () => {
  const faults = (text: string, on: 'sim' | 'local'): readonly string[] => {
    try {
      readExperiment(text, '/one.yaml', undefined, on)
      return []
    } catch (error) {
      assert.ok(error instanceof ExperimentError)
      return error.faults.map((fault) => `${fault.line}: ${fault.text}`)
    }
  }

  it('is refused by line, with the reason', () => {
    assert.deepEqual(faults('nodes: 60\noverlay.protocol: chord', 'local'), [
      '2: overlay.protocol: chord is not possible with --on local: the real nodes run the kad-dht of js-libp2p; possible: kademlia, kad-dht'
    ])
    assert.deepEqual(
      faults('depth: nodes\nworkload.objects: 5\nnodes: 9\noverlay.replicas: 5', 'sim'),
      [
        '4: overlay.replicas is not possible with depth: nodes: quorum.n says how many copies an object has'
      ]
    )
    assert.deepEqual(faults('nodes: 10000', 'local'), [
      '1: nodes is 10000; with --on local at most 300 are possible'
    ])
    assert.deepEqual(
      faults('depth: nodes\nworkload: { objects: 5, size: 1 MB }\nprogram: a.js', 'sim'),
      ['2: workload.size: an object with a program has at most 100 kB']
    )
    assert.deepEqual(faults('depth: nodes\nnodes: 100', 'sim'), [
      '1: whole nodes are asked for objects: write how many there are, such as workload.objects: 100'
    ])
  })

  it('is accepted in a file for both depths if it only tells the model how nodes behave', () => {
    const text = 'nodes: 20\nworkload.objects: 5\noverlay.handshake: 3'
    assert.deepEqual([faults(text, 'local'), faults(`${text}\ndepth: nodes`, 'local')], [[], []])
    const both = `${text}\nsweep: { depth: [overlay, nodes] }\noverlay.replicas: 3\nmessages.header: 90 bytes`
    assert.deepEqual(faults(both, 'sim'), [])
    assert.match(
      faults(`${both}\nadversaries.share: 5 %`, 'sim').join(),
      /^7: adversaries.share is not possible/
    )
  })

  it('is accepted where it is possible', () => {
    const text = `nodes: 60\noverlay: { k: 8, alpha: 3, timeout: 2 s }\nnat.share: 20 %\nloss: 1 %\nworkload.objects: 5`
    assert.deepEqual([faults(text, 'local'), faults(text, 'sim')], [[], []])
  })
})
