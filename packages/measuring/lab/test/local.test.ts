// Tests experiments with real nodes on loopback (`--on local`): with the latencies that the file
// asks for, and with nodes that come and go.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { readExperiment } from '../src/experiment/read.ts'
import { runLocally } from '../src/local/run.ts'
import { runNodes } from '../src/nodes/run.ts'
import type { LookupRow, NodeRow } from '../src/rows.ts'

async function run(text: string, runner = runLocally) {
  const [lookups, nodes]: [LookupRow[], NodeRow[]] = [[], []]
  const { settings } = readExperiment(text, '/one.yaml', undefined, 'local').runs[0]!
  const recorder = {
    lookup: (row: LookupRow) => void lookups.push(row),
    node: (row: NodeRow) => void nodes.push(row),
    progress: () => {}
  }
  await runner(settings, 1, recorder, new AbortController().signal)
  return { lookups, nodes }
}

it('nodes of kad-dht look up keys, while others leave and join', async () => {
  const { lookups, nodes } = await run(`
nodes: 7
duration: 6 s
latency: { model: constant, roundTrip: 80 ms }
overlay: { k: 3, alpha: 2, timeout: 20 s }
churn.sessions: { distribution: constant, mean: 20 s }
churn.graceful: 50 %
workload.lookups: 20`)
  assert.ok(lookups.length > 10, `${lookups.length} lookups`)
  for (const { ms, requests, timeouts, wanted } of lookups) {
    assert.equal(wanted, 3)
    // Each answer takes a round trip.
    if (requests > timeouts) assert.ok(ms >= 79, `an answer after ${ms} ms`)
  }
  assert.ok(lookups.some(({ ok }) => ok))
  assert.ok(nodes.length > 7, 'nodes have left')
  assert.ok(
    nodes.some(
      ({ served, sentBytes, entries }) => served > 0 && sentBytes > 0 && entries.length > 0
    )
  )
})

it('nodes of kad-dht find the objects that were stored, also if packets get lost', async () => {
  const { lookups } = await run(`
nodes: 8
duration: 5 s
loss: 10 %
latency: { model: constant, roundTrip: 40 ms }
overlay: { k: 3, replicas: 3, end: reached, timeout: 20 s }
workload: { objects: 5, popularity: 1, lookups: 20 }`)
  assert.equal(lookups.length, 20)
  assert.ok(lookups.every(({ kind, ok }) => kind === 'get' && ok))
  const far = lookups.filter(({ hops }) => hops > 0)
  assert.ok(far.length > 0 && far.every(({ ms }) => ms >= 39), far.map(({ ms }) => ms).join())
  assert.ok(
    far.some(({ ms }) => ms > 200),
    'TCP has sent something again'
  )
})

it('nodes of Halley answer for objects, also those behind NAT', async () => {
  const { lookups, nodes } = await run(`
depth: nodes
nodes: 5
nat.share: 40 %
duration: 4 s
latency: { model: constant, roundTrip: 80 ms }
workload: { objects: 4, puts: 20 %, lookups: 12 }`)
  assert.equal(lookups.length, 12)
  const gets = lookups.filter(({ kind, ok }) => kind === 'get' && ok)
  assert.ok(gets.length > 0 && gets.every(({ ms }) => ms >= 79), gets.map(({ ms }) => ms).join())
  assert.equal(nodes.length, 5)
})

it('gets at nodes of Halley succeed although overlapping puts conflict', async () => {
  const { lookups } = await run(`
depth: nodes
nodes: 3
duration: 2 s
latency: { model: constant, roundTrip: 200 ms }
workload: { objects: 1, puts: 50 %, lookups: 60 }`)
  const gets = lookups.filter(({ kind }) => kind === 'get')
  assert.deepEqual(
    gets.filter(({ ok }) => !ok),
    []
  )
  assert.ok(gets.some(({ versions = 0 }) => versions > 1))
})

// A busy machine only makes real nodes slower, so only one direction is asserted.
it('gets take no fewer round trips on real nodes than on simulated ones', async () => {
  const text = `
depth: nodes
nodes: 9
duration: 4 s
latency: { model: constant, roundTrip: 200 ms }
workload: { objects: 10, lookups: 40 }`
  const roundTrips = async (runner: typeof runLocally) => {
    const times = (await run(text, runner)).lookups.map(({ ms }) => ms).sort((a, b) => a - b)
    return Math.round(times[Math.floor(0.7 * times.length)]! / 200)
  }
  const [simulated, real] = [await roundTrips(runNodes), await roundTrips(runLocally)]
  assert.ok(
    simulated > 0 && real >= simulated,
    `${real} round trips, and ${simulated} in the simulation`
  )
})

it('a node of Halley that was away for a moment comes back with its objects', async () => {
  const { lookups, nodes } = await run(`
depth: nodes
nodes: 3
duration: 6 s
churn: { sessions: { distribution: constant, mean: 6 s }, absences: { distribution: constant, mean: 50 ms }, identity: same }
latency: { model: constant, roundTrip: 10 ms }
workload: { objects: 2, lookups: 10 }`)
  assert.ok(lookups.length > 0)
  assert.ok(
    nodes.length > 3 && new Set(nodes.map(({ node }) => node)).size === 3,
    'the same nodes are back'
  )
})
