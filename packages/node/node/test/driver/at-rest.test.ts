// Tests that an idle node avoids periodic work, such as listing its peers and checking its health,
// and still notices changes.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Counters, Timings } from '@halley/local-client'
import { DEFAULT_QUORUM } from '@halley/model'
import { everyChange } from '../../src/driver/cluster/overlay.ts'
import { DiskHealth } from '../../src/health/disk-health.ts'
import { Health } from '../../src/health/health.ts'

/** Returns a function that lets seconds pass. */
function stopTime(t: TestContext): (seconds: number) => void {
  let now = performance.now()
  t.mock.method(performance, 'now', () => now)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  return (seconds) => {
    for (let left = seconds; left > 0; left--) {
      now += 1_000
      t.mock.timers.tick(1_000)
    }
  }
}

/** Runs `everyChange` on a fake network. `reads` counts its polls, and `calls` its reports. */
function watched(t: TestContext) {
  const pass = stopTime(t)
  const network = { changes: 0, reads: 0, unmet: 0, wake: () => {} }
  const port = {
    get revision() {
      network.reads++
      return network.changes
    },
    get unmet() {
      return network.unmet
    },
    watch: (watcher: () => void) => (network.wake = watcher)
  }
  const act = t.mock.fn()
  const stop = everyChange(port as never, 1_000, act)
  t.after(stop)
  pass(1)
  return { pass, network, stop, calls: () => act.mock.callCount() }
}

test('the peers are read only when the network reports a change, and once for many', (t) => {
  const { pass, network, stop, calls } = watched(t)
  const { reads } = network
  pass(100)
  assert.deepEqual([network.reads, calls()], [reads, 0])
  const change = (): void => {
    network.wake()
    network.changes++
  }
  for (let times = 0; times < 5; times++) change()
  pass(1)
  assert.equal(calls(), 1)
  change()
  stop()
  change()
  pass(100)
  assert.equal(calls(), 1)
})

test('a node with unmet neighbours notices without an event when it has ceased to wait for them', (t) => {
  const { pass, network, calls } = watched(t)
  network.unmet = 1
  network.wake()
  pass(10)
  Object.assign(network, { unmet: 0, changes: 1 })
  pass(1)
  assert.equal(calls(), 1)
})

/**
 * Runs the health checks of a fake node with two peers. `checks` is called once by each check, and
 * `events` has what is logged.
 * @param watch is given the function that wakes the checks
 */
function checked(t: TestContext, watch?: (wake: () => void) => void) {
  const pass = stopTime(t)
  const peers = t.mock.fn(() => ['b', 'c'].map((id) => ({ id, connected: true })))
  const [down, counters, events] = [new Set<string>(), new Counters(), [] as string[]]
  const copies = { objects: 0, short: [], unknown: 0 }
  const health = new Health(new DiskHealth(undefined, new Timings()), ({ event }) =>
    events.push(event)
  )
  const checks = t.mock.fn()
  const stop = health.begin({
    watch,
    node: {
      addCountsTo: checks,
      isDown: (id: string) => down.has(id),
      stalls: { bySymptom: () => ({}), of: () => undefined },
      clockAhead: () => 0,
      storageUsed: () => 0
    },
    network: { revision: 1, peers },
    counters,
    quorum: DEFAULT_QUORUM,
    requests: { surveyInBackground: () => new Promise(() => {}) },
    copies: { last: copies, check: () => new Promise(() => {}) }
  } as never)
  t.after(stop)
  return { pass, peers, down, counters, events, checks, stop }
}

test('the health checks rest while nothing happens, but not while a problem lasts', (t) => {
  let wake = (): void => {}
  const { pass, down, counters, events, checks, stop } = checked(t, (given) => (wake = given))
  const checksIn = (seconds: number): number => {
    checks.mock.resetCalls()
    pass(seconds)
    return checks.mock.callCount()
  }
  const rests = (): boolean => {
    pass(60)
    return checksIn(100) <= 5
  }
  assert.ok(rests())
  wake()
  assert.ok(checksIn(10) >= 4)
  assert.ok(rests())
  // Neither change is announced, so a check at rest has to find it.
  down.add('b')
  assert.ok(!rests())
  down.clear()
  assert.ok(rests())
  counters.add('sandboxBusy')
  for (let left = 20; left > 0 && !events.includes('trouble'); left--) pass(1)
  pass(10)
  assert.deepEqual(events, ['node-down', 'node-up', 'trouble', 'trouble-over'])
  assert.ok(rests())
  stop()
  wake()
  assert.equal(checksIn(100), 0)
})

test('the health checks list the peers once, and still notice one that is down, and a counter that grows', (t) => {
  const { pass, peers, down, counters, events } = checked(t)
  const eventsOf = (change: () => unknown): string[] => {
    change()
    pass(20)
    return events.splice(0)
  }
  assert.deepEqual(
    eventsOf(() => {}),
    []
  )
  assert.deepEqual(
    eventsOf(() => down.add('b')),
    ['node-down']
  )
  assert.deepEqual(
    eventsOf(() => down.clear()),
    ['node-up']
  )
  assert.deepEqual(
    eventsOf(() => counters.add('sandboxBusy')),
    ['trouble', 'trouble-over']
  )
  assert.equal(peers.mock.callCount(), 1)
})
