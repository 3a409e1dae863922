// Runs a small form of each bundled experiment. The published numbers need the full size. So a
// small form only has to rank its variants in the right order, which is what the experiment is
// about.

import assert from 'node:assert/strict'
import test from 'node:test'
import { createPrng } from '@halley/basics'
import { nonEmpty } from '../../../../test/support/non-empty.ts'
import { forReleaseIf } from '../../../../test/support/release.ts'
import { originOf } from '../src/experiment/expectations.ts'
import type { Settings } from '../src/experiment/settings.ts'
import { listExperiments } from '../src/results/catalogue.ts'
import { Tally } from '../src/results/metrics.ts'
import { runnerFor } from '../src/runners.ts'

interface SmallForm {
  readonly nodes?: number
  readonly lookups?: number
  /** Phases are shortened by this factor. */
  readonly shorter?: number
  /**
   * The metric rises from each of these variants to the next. If this is absent, all variants run.
   */
  readonly rising?: readonly [metric: string, ...variants: string[]]
  /** The metric of the first variant lies between these. */
  readonly between?: readonly [metric: string, low: number, high: number]
}

const SMALL: Readonly<Record<string, SmallForm>> = {
  balance: {
    nodes: 500,
    lookups: 10,
    rising: ['keys.sd', 'xor-20-copies', 'xor-3-copies', 'chord']
  },
  capture: {
    nodes: 150,
    lookups: 100,
    rising: ['success', 'one-path adversaries.share=80%', 'halley adversaries.share=80%']
  },
  chord: { rising: ['hops.mean', 'ring nodes=1000', 'kademlia nodes=1000', 'chord nodes=1000'] },
  'chord-failures': { rising: ['timeouts.mean', 'failures=0%', 'failures=20%', 'failures=50%'] },
  churn: { nodes: 24, lookups: 200, rising: ['success', 'kademlia-20-hourly', 'halley'] },
  comet: {
    rising: [
      'lifetime.p50',
      ...['lost=10% observe.contact=2h', 'lost=0% observe.contact=2min'].map(
        (one) => `again=yes ${one} sessions.shape=1`
      )
    ]
  },
  coordinates: {
    nodes: 50,
    rising: ['prediction.p90', 'duration=4000s', 'duration=500s'],
    lookups: Number.POSITIVE_INFINITY
  },
  geometries: {
    nodes: 512,
    lookups: 1_000,
    rising: ['success', 'tree failures=30%', 'kademlia failures=30%', 'hypercube failures=30%']
  },
  heep: { nodes: 150, shorter: 6, rising: ['latency.mean', 'proximity', 'iterative'] },
  'kad-holders': { nodes: 300, shorter: 10, between: ['found', 0.2, 0.6] },
  lookups: { lookups: 50, rising: ['requests.mean', 'halley nodes=100', 'kad-dht nodes=100'] },
  mainline: { nodes: 100, shorter: 4, rising: ['latency.p50', 'short-timeout', 'as-it-was'] },
  pastry: { nodes: 1_000, rising: ['stretch.p50', 'near', 'any'] },
  proximity: { nodes: 150, shorter: 6, rising: ['latency.p50', 'known', 'without'] },
  'rfm19.1': { nodes: 1_000, rising: ['hops.mean', 'random', 'random-10'] },
  'rfm19.1-sizes': { nodes: 300, rising: ['hops.mean', 'balanced k=100', 'balanced k=10'] },
  strangers: {
    nodes: 15,
    lookups: 60,
    shorter: 4,
    rising: ['latency.p99', 'kind=fewer-copies', 'kind=slow-link']
  },
  'trade-offs': {
    nodes: 50,
    shorter: 4,
    rising: [
      'bandwidth.mean',
      'chord stabilize=4min refresh=30min,fixFingers=30min',
      'chord stabilize=15s refresh=2min,fixFingers=2min'
    ]
  },
  's-kademlia': { nodes: 500, rising: ['success', 'paths=1', 'paths=2', 'paths=8'] }
}

async function measure(
  full: Settings,
  { nodes = 200, lookups = 300, shorter = 1 }: SmallForm,
  asked: string[]
) {
  const fewer = (workload: Settings['workload']) => ({
    ...workload,
    objects: Math.min(workload.objects, 50),
    ...(Number.isFinite(lookups) && { lookups, rate: undefined })
  })
  const phases = full.phases.map((one) => ({
    ...one,
    duration: one.duration / shorter,
    workload: fewer(one.workload)
  }))
  const settings = {
    ...full,
    nodes: Math.min(full.nodes, nodes),
    workload: fewer(full.workload),
    phases
  }
  const tally = new Tally(phases)
  const recorder = {
    lookup: tally.lookup.bind(tally),
    node: tally.node.bind(tally),
    progress: () => {}
  }
  await (await runnerFor(settings, 'sim'))(settings, 1, recorder, new AbortController().signal)
  return tally.digest(asked).metrics
}

const listed = await listExperiments()

// The experiment `churn` takes longer than all others together, so it runs only for a release.
// nodes.test.ts also runs whole nodes that come and go.
for (const { name, experiment } of listed)
  test(
    forReleaseIf(name === 'churn', `a small form of ${name} measures what it expects`),
    async () => {
      const form = SMALL[name] ?? {}
      const [metric = 'lookups', ...variants] =
        form.rising ?? form.between?.slice(0, 1).map(String) ?? []
      const all = new Map(experiment.runs.map(({ variant, settings }) => [variant, settings]))
      const values: number[] = []
      for (const variant of form.rising === undefined ? all.keys() : variants) {
        const expected = experiment.expect
          .filter((one) => one.variants.includes(variant))
          .map((one) => one.metric)
        const metrics = await measure(
          all.get(variant) ?? assert.fail(`no variant ${variant}`),
          form,
          [metric, ...expected]
        )
        for (const one of [metric, ...expected])
          assert.ok(one in metrics, `${variant} has no ${one}`)
        values.push(metrics[metric] as number)
      }
      const [, low = 0, high = Number.POSITIVE_INFINITY] = form.between ?? []
      const isRight = (value: number, at: number) =>
        form.rising === undefined
          ? value > low && value < high
          : at === 0 || value > (values[at - 1] as number)
      assert.ok(nonEmpty(values).every(isRight), `${metric}: ${values.join(', ')}`)
    }
  )

test('each published number says how it was taken from its source', () => {
  const expected = listed.flatMap(({ experiment }) => experiment.expect)
  assert.deepEqual([...new Set(expected.map(originOf))].sort(), [
    'expected',
    'published, derived',
    'published, not checked against the source',
    'published, stated in the text'
  ])
})

test('what geometries expects of Kademlia is what greedy walks through random buckets give', () => {
  const prng = createPrng('walks')
  /**
   * Whether a greedy lookup reaches its target, which is up. A node is represented by its distance
   * from the target.
   */
  const arrives = (failures: number): boolean => {
    let at = 1 + prng.below(65_535)
    const up = new Map([[0, true]])
    const isUp = (node: number) => up.get(node) ?? up.set(node, !prng.chance(failures)).get(node)
    for (let bit = 15; bit >= 0; bit--) {
      // The contact in a bucket flips one bit of the distance, and its lower bits are random.
      const contact =
        (at >> bit) & 1 ? (((at >> bit) ^ 1) << bit) + prng.below(1 << bit) : undefined
      if (contact !== undefined && isUp(contact)) [at, bit] = [contact, 16]
    }
    return at === 0
  }
  const { expect = [] } = listed.find(({ name }) => name === 'geometries')?.experiment ?? {}
  for (const failures of [10, 30, 50]) {
    const { value = 0 } =
      expect.find(({ variants }) => variants.includes(`kademlia failures=${failures}%`)) ?? {}
    const share =
      Array.from({ length: 20_000 }).filter(() => arrives(failures / 100)).length / 20_000
    assert.ok(Math.abs(share - value) < 0.01, `${share} rather than ${value}`)
  }
})
