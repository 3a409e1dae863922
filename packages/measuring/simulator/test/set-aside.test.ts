// A node that was away for longer than tombstones are kept (the grace time) may hold copies of
// deleted objects. It sets aside the copies that a witness denies, and no others. A witness is a
// replica that would know the object if it still existed (dht/replication/src/repair/survey.ts).
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { encodeValue } from '@halley/model'
import type { NodeOptions } from '@halley/node/cores'
import { createSimulation, type Simulation } from '../src/index.ts'

const GRACE_MS = 5 * 60_000
const KEYS = Array.from({ length: 16 }, (_, at) => `k${at}`)
const [DELETED, KEPT] = [KEYS.slice(0, 12), KEYS.slice(12)]

/** What happens between the writes and the deletions. Returns the nodes that are away. */
type Absence = (simulation: Simulation) => string[]

const DELETIONS: Record<string, [nodes: number, Partial<NodeOptions>, Absence]> = {
  'was replaced': [3, {}, (simulation) => replace(simulation, ['n0'])],
  'was replaced on an open network': [
    3,
    { isOpenNetwork: true },
    (simulation) => replace(simulation, ['n0'])
  ],
  'was replaced together with another': [3, {}, (simulation) => replace(simulation, ['n0', 'n1'])],
  'was replaced, as were all others since': [
    3,
    {},
    (simulation) => ['n0', 'n1', 'n2'].flatMap((node) => replace(simulation, [node])).slice(0, 1)
  ],
  'is one of two homes': [
    3,
    { quorum: { n: 2, r: 1, w: 2 } },
    (simulation) => replace(simulation, ['n0'])
  ],
  'was replaced while it ran without a network': [
    3,
    {},
    (simulation) => {
      simulation.partition(['n0'])
      join(simulation)
      return ['n0']
    }
  ]
}

for (const [what, [nodes, options, leave]] of Object.entries(DELETIONS))
  it(`nothing deleted returns with a node that ${what}`, () => {
    const simulation = filled(nodes, options)
    const away = leave(simulation)
    const via = simulation.nodes.at(-1) as string
    for (const key of DELETED) assert.ok(simulation.answer(simulation.delete(via, { key })).ok)
    simulation.advance(2 * GRACE_MS)
    const held = away.map((node) => DELETED.filter((key) => simulation.keys(node).includes(key)))
    assert.ok(held.every((keys) => keys.length > 0))
    bringBack(simulation, away)
    assert.deepEqual(found(simulation, via), KEPT)
    assert.deepEqual(
      away.map((node) => aside(simulation, node)),
      held
    )
  })

it('a ring sets aside what was deleted after the node had been removed from it', () => {
  const simulation = filled(4, { placement: 'ring' })
  simulation.crash('n0')
  simulation.advance(20_000)
  simulation.question('n1', { type: 'membership.leave', member: 'n0' })
  join(simulation)
  for (const key of DELETED) assert.ok(simulation.answer(simulation.delete('n1', { key })).ok)
  simulation.advance(2 * GRACE_MS)
  bringBack(simulation, ['n0'])
  assert.deepEqual(found(simulation, 'n1'), KEPT)
  assert.notDeepEqual(aside(simulation, 'n0'), [])
})

it('a node whose disk is full at its return still doubts its copies when it has room again', () => {
  const simulation = lostElsewhere({})
  const { disk } = simulation.machine('n0')
  disk.isFull = true
  bringBack(simulation, ['n0'])
  disk.isFull = false
  simulation.advance(GRACE_MS / 2)
  assert.deepEqual([aside(simulation, 'n0'), found(simulation, 'a')], [KEYS, []])
})

it('the timer of a deleted object does not run when the node returns', () => {
  const simulation = filled(3, { timerEveryMs: 10_000 })
  const code = JSON.stringify({ program: 'metronome' })
  const ticking = ['t1', 't2', 't3']
  for (const key of ticking) assert.ok(simulation.answer(simulation.put('n1', { key, code })).ok)
  simulation.advance(30_000)
  replace(simulation, ['n0'])
  for (const key of ticking) assert.ok(simulation.answer(simulation.delete('n1', { key })).ok)
  simulation.advance(2 * GRACE_MS)
  const records = ticking.map((key) => simulation.copy('n0', key).record)
  bringBack(simulation, ['n0'])
  assert.deepEqual(
    ticking.map((key) => simulation.machine('n0').disk.aside.get(key)?.context),
    records.map(({ context }) => context)
  )
  assert.deepEqual(
    simulation.nodes.flatMap((node) =>
      simulation.keys(node).filter((key) => ticking.includes(key))
    ),
    []
  )
})

it('a folder without a note of its contacts sets aside what was deleted', () => {
  const simulation = filled(3, {})
  replace(simulation, ['n0'])
  const { disk } = simulation.machine('n0')
  disk.uptime = disk.uptime && { since: disk.uptime.since, seenAt: disk.uptime.seenAt }
  for (const key of DELETED) assert.ok(simulation.answer(simulation.delete('n1', { key })).ok)
  simulation.advance(2 * GRACE_MS)
  bringBack(simulation, ['n0'])
  assert.deepEqual([aside(simulation, 'n0'), found(simulation, 'n1')], [DELETED, KEPT])
})

it('the last copies are set aside, and survive crashes at any moment of that', () => {
  const simulation = lostElsewhere({})
  for (let ms = 0; aside(simulation, 'n0').length < KEYS.length; ms += 250) {
    assert.ok(ms < 30_000)
    simulation.restart('n0')
    simulation.advance(ms)
    simulation.crash('n0')
    assert.deepEqual([...simulation.keys('n0'), ...aside(simulation, 'n0')].sort(), KEYS.toSorted())
  }
})

it('on an open network, strangers cannot make a node set its copies aside', () => {
  const simulation = lostElsewhere({ isOpenNetwork: true })
  bringBack(simulation, ['n0'])
  assertIntact(simulation)
})

it('on an open network, neither can a single home', () => {
  const simulation = filled(3, { isOpenNetwork: true, quorum: { n: 2, r: 1, w: 2 } })
  simulation.crash('n0')
  simulation.advance(2 * GRACE_MS)
  for (const node of ['n1', 'n2']) simulation.crash(node)
  for (const node of ['n1', 'n2']) denyAll(simulation, node)
  bringBack(simulation, ['n0'])
  assert.deepEqual(aside(simulation, 'n0'), [])
})

const HARMLESS: Record<string, [nodes: number, away: number, Partial<NodeOptions>]> = {
  'the whole cluster': [5, 5, {}],
  'a whole ring': [4, 4, { placement: 'ring' }],
  'a cluster of one': [1, 1, { quorum: { n: 1, r: 1, w: 1 } }],
  'the only home': [3, 1, { quorum: { n: 1, r: 1, w: 1 } }],
  'all nodes but one': [5, 4, {}],
  'all homes of some keys': [5, 3, { outageMs: GRACE_MS / 7 }],
  'both homes of some keys': [4, 2, { quorum: { n: 2, r: 1, w: 2 } }]
}

for (const [what, [nodes, count, options]] of Object.entries(HARMLESS))
  it(`nothing is set aside after a long absence of ${what}`, () => {
    const simulation = filled(nodes, options)
    const away = simulation.lookup('n0', 'k0').slice(0, count)
    for (const node of away) simulation.crash(node)
    simulation.advance(3 * GRACE_MS)
    for (const node of away) bringBack(simulation, [node])
    assertIntact(simulation)
  })

it('homes that have lost their disks are no witnesses', () => {
  const simulation = filled(3, {})
  for (const node of simulation.nodes) simulation.crash(node)
  for (const node of ['n1', 'n2']) {
    simulation.machine(node).disk.wipe()
    simulation.restart(node)
  }
  simulation.advance(2 * GRACE_MS)
  bringBack(simulation, ['n0'])
  assertIntact(simulation)
})

it('a home that has only just joined is no witness', () => {
  const simulation = filled(3, {})
  for (const node of ['n1', 'n2']) simulation.crash(node, { forGood: true })
  simulation.crash('n0')
  simulation.advance(2 * GRACE_MS)
  simulation.restart('n0')
  for (const node of ['a', 'b']) simulation.join(node, { via: 'n0' })
  simulation.advance(GRACE_MS / 2)
  assertIntact(simulation)
})

it('nor is it to a node whose clock has jumped ahead', () => {
  const simulation = filled(2, {})
  simulation.join('x', { via: 'n0', aheadMs: 3 * GRACE_MS })
  simulation.advance(GRACE_MS / 2)
  simulation.crash('x')
  // By its own record, it last ran when its clock was still right.
  const { disk } = simulation.machine('x')
  disk.uptime = disk.uptime && { ...disk.uptime, seenAt: simulation.clock('n0') }
  simulation.advance(1_000)
  for (const node of ['a', 'b']) simulation.join(node, { via: 'n0' })
  for (const node of ['n0', 'n1']) simulation.crash(node, { forGood: true })
  simulation.advance(90_000)
  bringBack(simulation, ['x'])
  assert.deepEqual([aside(simulation, 'x'), simulation.keys('a').length], [[], KEYS.length])
})

it('an object with a smaller N stays if both its homes were away', () => {
  const simulation = filled(5, {}, { n: 2, r: 1, w: 2 })
  const away = simulation.lookup('n0', 'k0').slice(0, 2)
  for (const node of away) simulation.crash(node)
  simulation.advance(2 * GRACE_MS)
  for (const node of away) bringBack(simulation, [node])
  assertIntact(simulation)
})

function filled(
  nodes: number,
  options: Partial<NodeOptions>,
  quorum?: NodeOptions['quorum']
): Simulation {
  const simulation = createSimulation({
    nodes,
    options: { graceMs: GRACE_MS, reclaimEveryMs: 30_000, partitions: 16, ...options },
    story: false
  })
  simulation.advance(GRACE_MS / 2)
  for (const key of KEYS) {
    const put = simulation.put('n0', { key, value: encodeValue(key), ...(quorum && { quorum }) })
    assert.ok(simulation.answer(put).ok)
  }
  simulation.advance(60_000)
  return simulation
}

/**
 * Only n0 has the objects, and has been off while two new nodes have run for twice the grace time.
 */
function lostElsewhere(options: Partial<NodeOptions>): Simulation {
  const simulation = filled(3, options)
  simulation.crash('n0')
  simulation.advance(1_000)
  for (const node of ['a', 'b']) simulation.join(node, { via: 'n1' })
  for (const node of ['n1', 'n2']) simulation.crash(node, { forGood: true })
  simulation.advance(2 * GRACE_MS)
  return simulation
}

/** The node restarts without its copies, but still claims that it has missed nothing. */
function denyAll(simulation: Simulation, node: string): void {
  const { disk } = simulation.machine(node)
  const { uptime } = disk
  disk.wipe()
  disk.uptime = uptime
  simulation.restart(node)
}

function replace(simulation: Simulation, nodes: string[]): string[] {
  for (const node of nodes) simulation.crash(node)
  for (const _ of nodes) join(simulation)
  return nodes
}

function join(simulation: Simulation): void {
  simulation.join(`n${simulation.nodes.length}`, { via: simulation.nodes.at(-1) as string })
  simulation.advance(90_000)
}

function bringBack(simulation: Simulation, nodes: readonly string[]): void {
  simulation.heal()
  for (const node of nodes) if (simulation.cores(node) === undefined) simulation.restart(node)
  simulation.advance(GRACE_MS / 2)
}

function found(simulation: Simulation, node: string): string[] {
  return KEYS.filter((key) => {
    const response = simulation.answer(simulation.get(node, { key }))
    assert.ok(response.ok && response.op === 'get', JSON.stringify(response))
    return response.replies.length > 0
  })
}

function aside(simulation: Simulation, node: string): string[] {
  return KEYS.filter((key) => simulation.machine(node).disk.aside.has(key))
}

function assertIntact(simulation: Simulation): void {
  const running = simulation.nodes.filter((node) => simulation.cores(node) !== undefined)
  assert.deepEqual(
    running.flatMap((node) => aside(simulation, node)),
    []
  )
  assert.deepEqual(found(simulation, 'n0'), KEYS)
}
