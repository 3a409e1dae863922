// When a node joins, leaves or dies, small copies move at 3,000 a second or more over a round trip
// of 50 ms, and each is sent about once. The simulator charges nothing for CPU, so this shows what
// the protocol allows. `npm run bench -- moves` measures real nodes.
import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import type { Millis } from '@halley/basics'
import { encodeValue, isEmptyRecord, type Key, type NodeId } from '@halley/model'
import type { NodeOptions } from '@halley/node/cores'
import { createSimulation, type Simulation } from '../src/scenario.ts'
import type { Build } from '../src/world/host.ts'

const OLD = ['n0', 'n1', 'n2', 'n3']
const NEWCOMER = 'newcomer'
const N = 3

const SETUPS: Readonly<Record<string, Partial<NodeOptions>>> = {
  'with XOR placement': {},
  'in a ring': { placement: 'ring' },
  'in an open network': { isOpenNetwork: true, limitsCopies: true }
}

interface Filled {
  readonly simulation: Simulation
  readonly keys: readonly Key[]
}

/** A cluster of four nodes that has stored `count` small objects. */
function filled(count: number, options: Partial<NodeOptions>, build?: Build): Filled {
  const simulation = createSimulation({ nodes: OLD, latencyMs: 25, options, bytes: false }, build)
  const keys = Array.from({ length: count }, (_, at) => `key ${at}`)
  const value = encodeValue('x'.repeat(100))
  simulation.advance(20_000)
  for (let from = 0; from < count; from += 200) {
    const calls = keys
      .slice(from, from + 200)
      .map((key, at) => simulation.put(`n${at % 4}`, { key, value }))
    for (const call of calls) assert.ok(simulation.answer(call).ok)
  }
  simulation.advance(5_000)
  return { simulation, keys }
}

/**
 * Makes the change, and waits until every key is at its homes among `members`, and nowhere else.
 * Returns the events since the change.
 */
function settle(
  { simulation, keys }: Filled,
  members: readonly NodeId[],
  change: () => void
): Simulation['events'] {
  const from = simulation.events.length
  const running = (): NodeId[] => simulation.nodes.filter((node) => simulation.machine(node).isUp)
  const held = (): number => running().reduce((sum, node) => sum + simulation.keys(node).length, 0)
  const isAtHomes = (key: Key): boolean =>
    simulation
      .lookup('n0', key)
      .slice(0, N)
      .every((home) => members.includes(home) && !isEmptyRecord(simulation.copy(home, key).record))
  const end = simulation.now + 120_000
  change()
  do {
    assert.ok(
      simulation.now < end,
      `the nodes hold ${held()} copies of ${keys.length} keys after two minutes`
    )
    simulation.advance(5_000)
  } while (held() !== N * keys.length || !keys.every(isAtHomes))
  return simulation.events.slice(from)
}

/** Asserts that 3,000 copies a second are stored and dropped, and that each is sent about once. */
function assertFastAndOnce(t: TestContext, what: string, events: Simulation['events']): void {
  const stores = events.filter((event) => event.type === 'stored')
  const gains = stores.filter(({ record }) => record !== undefined)
  const reads = new Set<string>()
  let sent = 0
  for (const { node, to, message } of events.filter((event) => event.type === 'sent')) {
    if (message.type === 'read' && message.background) reads.add(`${node} ${message.id}`)
    if (message.type === 'write' || (message.type === 'record' && reads.has(`${to} ${message.id}`)))
      sent++
  }
  // Each former home begins to drop its copies at a time of its own.
  const drops = Map.groupBy(
    stores.filter(({ forgotten }) => forgotten),
    ({ node }) => node
  )
  const [most = []] = [...drops.values()].sort((a, b) => b.length - a.length)
  const figures = `${what}: ${gains.length} copies, ${rateOf(gains)} a second, ${sent} sent; one node drops ${most.length}, ${rateOf(most)} a second`
  t.diagnostic(figures)
  assert.ok(rateOf(gains) >= 3_000 && sent <= 1.1 * gains.length, figures)
  assert.ok(most.length === 0 || rateOf(most) >= 3_000, figures)
}

/** From the first event to the last. */
function rateOf(events: readonly { readonly at: Millis }[]): number {
  const ms = (events.at(-1)?.at ?? 1) - (events[0]?.at ?? 0)
  return Math.round((1_000 * events.length) / ms)
}

for (const [where, options] of Object.entries(SETUPS))
  it(`copies move fast and once ${where}`, (t) => {
    const cluster = filled(12_000, options)
    const { simulation } = cluster
    const join = (): void => simulation.join(NEWCOMER, { via: 'n0' })
    assertFastAndOnce(t, 'a join', settle(cluster, [...OLD, NEWCOMER], join))
    const leave = (): void => simulation.stop(NEWCOMER, { leave: true })
    assertFastAndOnce(t, 'a leave', settle(cluster, OLD, leave))
    const die = (): void => {
      simulation.crash('n3', { forGood: true })
      if (options.placement === 'ring')
        simulation.question('n0', { type: 'membership.leave', member: 'n3' })
    }
    assertFastAndOnce(t, 'a death', settle(cluster, OLD.slice(0, 3), die))
  })

for (const [where, options] of Object.entries(SETUPS))
  it(`no copy is lost ${where} if messages are, and nodes crash in the middle of a move`, () => {
    const cluster = filled(3_000, options)
    const { simulation } = cluster
    const disturb = (victim: NodeId): void => {
      const before = simulation.keys(NEWCOMER).length
      simulation.lose([NEWCOMER], 0.002)
      for (
        let ms = 0;
        ms < 20_000 && Math.abs(simulation.keys(NEWCOMER).length - before) < 500;
        ms += 20
      )
        simulation.advance(20)
      simulation.crash(victim)
      simulation.advance(1_000)
      simulation.restart(victim)
      simulation.advance(10_000)
      simulation.lose([NEWCOMER], 0)
    }
    settle(cluster, [...OLD, NEWCOMER], () => {
      simulation.join(NEWCOMER, { via: 'n0' })
      disturb(NEWCOMER)
    })
    settle(cluster, OLD, () => {
      simulation.stop(NEWCOMER, { leave: true })
      disturb('n1')
    })
  })
