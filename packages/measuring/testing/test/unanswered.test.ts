// What a test is told when a node never answers, which only a bug of Halley can cause. A fake
// simulation stands for such a node.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { DEFAULT_QUORUM, OBJECT_LIMITS } from '@halley/model'
import { createSimulation, type Simulation } from '@halley/simulator'
import { Logs } from 'halley/internal'
import { TestChannels } from '../src/channels.ts'
import { testNode } from '../src/node.ts'
import { Time } from '../src/time.ts'

/** A network whose nodes take requests and leave them at that. */
function silent(): Simulation {
  const simulation = createSimulation({ nodes: 1 })
  return {
    ...simulation,
    get now() {
      return simulation.now
    },
    events: [{ at: 0, node: 'n0', type: 'threw', error: 'Error: a bug' }],
    ask: () => ({ broken: false })
  }
}

function nodeOf(simulation: Simulation) {
  const time = new Time(() => Promise.reject(new Error('nothing runs here')))
  time.begin(simulation)
  return testNode({
    id: 'n0',
    simulation,
    time,
    quorum: DEFAULT_QUORUM,
    limits: OBJECT_LIMITS,
    trust: {
      isPrivate: true,
      limitsCopies: false,
      isOpenNetwork: false,
      exporters: [],
      queriers: []
    },
    logs: new Logs(() => 0),
    evaluate: () => assert.fail('nothing runs here'),
    processOf: () => assert.fail('there is no other node'),
    announce: () => {},
    channels: new TestChannels(simulation, time, () => 1).of('n0'),
    random: () => 0
  }).node
}

it('a request that is never answered ends, and says what failed', async () => {
  const simulation = silent()
  await assert.rejects(
    nodeOf(simulation).get('k'),
    /n0 never answered the get of k; n0 failed: Error: a bug/
  )
  assert.ok(simulation.now >= 600_000 && simulation.now < 601_000)
})

it('of a node that is paused it is waited for longer', async () => {
  const simulation = silent()
  const node = nodeOf(simulation)
  node.pause(3_600_000)
  await assert.rejects(node.get('k'), /never answered/)
  assert.ok(simulation.now >= 4_200_000)
})
