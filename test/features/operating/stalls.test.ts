// What a node reports while disks hang or a sandbox does not answer.
// test/faults/force/stalls.test.ts has a real disk that hangs.
import assert from 'node:assert/strict'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import threads from 'node:worker_threads'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import { remedyOf } from '../../../packages/node/node/src/health/diagnosis.ts'
import {
  EventMonitor,
  type UntimedEvent
} from '../../../packages/node/node/src/health/event-monitor.ts'
import { effectsOf } from '../../../packages/node/node/src/health/findings.ts'
import { lastingFindings } from '../../../packages/node/node/src/health/lasting-problems.ts'
import type { Snapshot } from '../../../packages/node/node/src/health/snapshot.ts'
import { until } from '../../support/wait.ts'

/** A healthy ring, as the node a sees it. A test adds `symptoms`, which list the affected nodes. */
const THREE_NODES: Snapshot = {
  self: 'a',
  peers: ['b', 'c'].map((id) => ({ id, up: true, connected: true })),
  isRing: true,
  isLeaving: false,
  quorum: { n: 3, r: 2, w: 2 },
  disk: undefined,
  clockAheadMs: 0,
  counters: {},
  copies: undefined
}

for (const [symptoms, effects] of [
  [{ disk: ['a'] }, ['unready', 'stop-unsafe']],
  [{ disk: ['b'] }, ['stop-unsafe']],
  [{ disk: ['b', 'c'] }, ['failing', 'unready', 'stop-unsafe']],
  [{ disk: ['a', 'b', 'c'] }, ['failing', 'stop-unsafe']],
  [{ sandbox: ['a', 'b'] }, ['unready']]
] as const)
  test(`${JSON.stringify(symptoms)} has the effects ${effects} at a`, () => {
    assert.deepEqual(lastingFindings({ ...THREE_NODES, symptoms }, new Set()).map(effectsOf), [
      effects
    ])
  })

test('the advice for a disk that hangs is not to wait', () => {
  assert.match(remedyOf({ ...THREE_NODES, symptoms: { disk: ['b'] } }) ?? '', /disk that hangs/)
})

test('the advice for a slow disk is neither to wait nor to start its node', () => {
  const copies = { objects: 1, short: [1], unknown: 0 }
  const slow = { ...THREE_NODES, copies, symptoms: { 'slow-disk': ['b'] } }
  const adviceWithout = (down: string) =>
    remedyOf({ ...slow, peers: slow.peers.map((peer) => ({ ...peer, up: peer.id !== down })) }) ??
    ''
  assert.match(remedyOf(slow) ?? '', /slow disk/)
  assert.match(adviceWithout('b'), /slow disk/)
  assert.match(adviceWithout('c'), /^Start/)
})

test('the claim of a peer is a warning, and prevents a stop only if no node is spare', () => {
  const judge = (...ids: string[]) => {
    const peers = ids.map((id) => ({ id, up: true, connected: true }))
    const snapshot = {
      ...THREE_NODES,
      isRing: false,
      peers,
      symptoms: { disk: ['b'], sandbox: ['c'] }
    }
    return lastingFindings(snapshot, { has: () => true }).map((found) => [
      found.level,
      ...effectsOf(found)
    ])
  }
  assert.deepEqual(judge('b', 'c'), [['warn', 'stop-unsafe'], ['warn']])
  assert.deepEqual(judge('b', 'c', 'd'), [['warn'], ['warn']])
})

/** The log of checks that are a minute apart. */
function logOf(...changes: Partial<Snapshot>[]): UntimedEvent[] {
  const log: UntimedEvent[] = []
  const monitor = new EventMonitor((event) => log.push(event))
  for (const [minute, change] of changes.entries())
    monitor.check({ ...THREE_NODES, ...change }, minute * 60_000)
  return log
}

test('each further disk that hangs is logged once', () => {
  const log = logOf(
    ...[['c'], ['a', 'c'], ['c'], ['a', 'c']].map((disk) => ({ symptoms: { disk } }))
  )
  assert.deepEqual(
    log.map(({ message }) => message),
    ['the disk of c hangs', 'the disk of this node, c hangs']
  )
})

test('a slow disk that begins to hang is not logged as fast again', () => {
  const hung = { symptoms: { disk: ['b'] } }
  assert.equal(logOf({ symptoms: { 'slow-disk': ['b'] } }, hung, hung).at(-1)?.event, 'disk-hangs')
})

test('the log blames hung disks for failed requests and leaderless groups', () => {
  const hung = { symptoms: { disk: ['b', 'c'] }, leaderless: 1, counters: { writeQuorumsUnmet: 1 } }
  const blamed = logOf(hung, hung).filter(({ remedy }) => remedy?.includes('disk that hangs'))
  assert.deepEqual(
    blamed.map(({ event }) => event),
    ['disk-hangs', 'requests-fail', 'groups-leaderless']
  )
})

test('a count that nodes did not answer ends no shortage of copies', () => {
  const short = { copies: { objects: 1, short: [1], unknown: 0 } }
  const silent = { copies: { objects: 1, short: [], unknown: 1 } }
  const whole = { copies: { objects: 1, short: [], unknown: 0 } }
  assert.equal(logOf(short, short, silent, silent).at(-1)?.event, 'copies-missing')
  assert.equal(logOf(short, short, silent, whole, whole).at(-1)?.event, 'copies-complete')
})

test('a lone node whose workers do not start says so, stays ready, and recovers by itself', async (t) => {
  const { Worker } = threads
  const use = (replacement: unknown): void => {
    Object.assign(threads, { Worker: replacement })
    syncBuiltinESMExports()
  }
  t.after(() => use(Worker))
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 1 })
  t.after(() => node.stop())
  const isReported = () => node.status().problems?.some(({ kind }) => kind === 'sandbox-silent')
  use(
    class extends Worker {
      constructor() {
        super("throw new Error('no memory')", { eval: true })
      }
    }
  )
  // Only a worker runs a handler this long.
  const code = 'export default { onPut() { for (;;); } }'
  await assert.rejects(node.put('long', { code }), { code: 'SANDBOX_FAULT' })
  await until(isReported)
  assert.ok(node.readiness().ready)
  await node.set('plain', 1)
  use(Worker)
  await until(() => !isReported())
})
