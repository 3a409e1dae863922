// How much it costs to learn that a key has no object (is "free") in a young network. The shortcuts
// that make this cheap must never report an existing object as not found.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ClientRequest, encodeValue } from '@halley/model'
import { NODE_DEFAULTS } from '@halley/node/cores'
import { createSimulation, type Simulation } from '../src/scenario.ts'

const { probationMs } = NODE_DEFAULTS
const OPEN = { placement: 'xor', probationMs, isOpenNetwork: true, limitsCopies: true } as const
const KEYS = Array.from({ length: 40 }, (_, at) => `key ${at}`)
const REQUEST_MESSAGES = /^(request|response|read|record|write|stored|confirm|confirmed|failed)$/

const get = (key: string): ClientRequest => ({ op: 'get', key })
const set = (key: string): ClientRequest => ({
  op: 'put',
  key,
  value: encodeValue(1),
  over: 'set',
  conditions: {}
})

/** Sends a request for each key at once, each through another of the last nodes. */
function askAll(simulation: Simulation, requestOf: (key: string) => ClientRequest) {
  const { nodes } = simulation
  const calls = KEYS.map((key, at) =>
    simulation.ask(nodes.at(-1 - (at % nodes.length))!, requestOf(key))
  )
  return calls.map((call) => simulation.answer(call))
}

function messagesOf(simulation: Simulation, requestOf: (key: string) => ClientRequest): number {
  const before = simulation.events.length
  assert.ok(askAll(simulation, requestOf).every(({ ok }) => ok))
  const sent = simulation.events
    .slice(before)
    .flatMap((event) => (event.type === 'sent' ? event.message : []))
  return sent.filter(({ type }) => REQUEST_MESSAGES.test(type)).length / KEYS.length
}

for (const isOpenNetwork of [true, false]) {
  const kind = isOpenNetwork ? 'an open network' : 'a private cluster'
  const options = {
    placement: 'xor',
    probationMs,
    isOpenNetwork,
    limitsCopies: isOpenNetwork
  } as const

  test(`in ${kind} of 50 young nodes a free key costs few messages, also after more have joined`, (t) => {
    const simulation = createSimulation({ nodes: 50, options, bytes: false })
    for (const joining of [0, 5]) {
      for (let at = 0; at < joining; at++)
        simulation.join(`n${simulation.nodes.length}`, { via: 'n0' })
      simulation.advance(1_100)
      const [gets, sets] = [get, set].map((of) =>
        messagesOf(simulation, (key) => of(`${joining} ${key}`))
      )
      t.diagnostic(`${simulation.nodes.length} nodes: ${gets} for a get, ${sets} for a set`)
      assert.ok(gets! <= 16 && sets! <= 20)
    }
  })

  test(`when ${kind} grows sixfold just after its first writes, no key seems free`, () => {
    const simulation = createSimulation({ nodes: 3, options, bytes: false })
    askAll(simulation, set)
    for (let at = 3; at < 20; at++) simulation.join(`n${at}`, { via: `n${at - 1}` })
    const replies = askAll(simulation, get).map(
      (one) => one.ok && one.op === 'get' && one.replies.length
    )
    assert.deepEqual(new Set(replies), new Set([1]))
  })

  for (const fault of ['fall silent', 'are out of reach'])
    test(`when nodes join ${kind} together, and most old ones ${fault}, no key seems free`, () => {
      const simulation = createSimulation({ nodes: 5, options, bytes: false })
      askAll(simulation, set)
      const [, ...others] = simulation.nodes
      if (fault === 'are out of reach') for (const old of others) simulation.stall(old, 20_000)
      for (let at = 5; at < 24; at++) simulation.join(`n${at}`, { via: 'n0' })
      if (fault === 'fall silent') for (const old of others) simulation.stall(old, 20_000)
      const newcomers = simulation.nodes.slice(5)
      const calls = KEYS.map((key, at) =>
        simulation.ask(newcomers[at % newcomers.length]!, get(key))
      )
      const answers = calls.map((call) => simulation.answer(call))
      assert.deepEqual(
        answers.filter((one) => one.ok && one.op === 'get' && one.replies.length === 0),
        []
      )
    })
}

test('when a hundred nodes join five in a second, and push the homes out of sight, every get finds its object', () => {
  const simulation = createSimulation({
    nodes: 5,
    options: OPEN,
    latencyMs: 40,
    bytes: false,
    story: false
  })
  const keyOf = (at: number): string => `a ${at % 40}`
  simulation.advance(1_000)
  for (let at = 0; at < 40; at++) simulation.answer(simulation.ask(`n${at % 5}`, set(keyOf(at))))
  const calls = Array.from({ length: 100 }, (_, at) => {
    simulation.join(`m${at}`, { via: 'n0' })
    const asked = [`m${at}`, `n${at % 5}`].map((node) => simulation.ask(node, get(keyOf(at))))
    simulation.advance(10)
    return asked
  })
  const answers = calls.flat().map((call) => simulation.answer(call))
  assert.deepEqual(
    answers.filter((one) => !(one.ok && one.op === 'get' && one.replies.length === 1)),
    []
  )
})

/**
 * Five nodes with data, and four joiners that reach only each other. The first of these has met the
 * old nodes, and names them.
 */
function withStrandedJoiners() {
  const simulation = createSimulation({ nodes: 5, options: OPEN, bytes: false })
  askAll(simulation, set)
  simulation.join('m0', { via: 'n0' })
  simulation.partition(['m0'])
  for (const node of ['m1', 'm2', 'm3']) simulation.join(node, { via: 'm0' })
  simulation.advance(1_100)
  const calls = KEYS.map((key, at) => simulation.ask(`m${1 + (at % 3)}`, get(key)))
  const outcomes = (): Set<unknown> => {
    const answers = calls.map((call) => simulation.answer(call))
    return new Set(
      answers.map((one) => (one.ok ? one.op === 'get' && one.replies.length : one.failure.code))
    )
  }
  return { simulation, outcomes }
}

test('joiners that have met only each other do not say "not found"', () => {
  assert.deepEqual(withStrandedJoiners().outcomes(), new Set(['READ_QUORUM_UNMET']))
})

test('the first get of a joiner waits until it has met the homes', () => {
  const { simulation, outcomes } = withStrandedJoiners()
  simulation.advance(3_000)
  simulation.heal()
  assert.deepEqual(outcomes(), new Set([1]))
})

test('a joiner that cannot reach the homes stays on probation for a minute, before it takes their place', () => {
  const simulation = createSimulation({ nodes: 5, options: OPEN, bytes: false, story: false })
  simulation.advance(probationMs / 4)
  simulation.partition(['n0'])
  simulation.join('m0', { via: 'n0' })
  const roles = [50_000, 15_000].map((ms) => {
    simulation.advance(ms)
    return simulation.machine('m0').role
  })
  assert.deepEqual(roles, ['probation', 'home'])
})
