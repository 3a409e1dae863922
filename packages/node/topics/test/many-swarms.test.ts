// A node that joins many topics at once.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SwarmWorld } from './swarm-world.ts'
import { fail, MINUTE, SECOND } from './world.ts'

const TOPICS = 250

test('many topics become ready with few requests in flight, and then search less often', async () => {
  const world = new SwarmWorld()
  world.latencyMs = 10
  const node = await world.node('ann')
  let mostInFlight = 0
  let answered = 0
  world.before = () => {
    mostInFlight = Math.max(mostInFlight, world.requests.length - answered++)
  }
  const joins = Array.from({ length: TOPICS }, (_, at) =>
    node.join(`document-${at}`, { accept: false })
  )
  const ready = Promise.all(joins.map(async (swarm) => (await swarm).ready()))
  assert.equal((await world.outcome(ready))[0], 'done')
  assert.equal(mostInFlight, 32)
  // Routine searches are 30 ms apart on average, so each of 250 topics has one in 7.5 s.
  await world.pass(7 * SECOND)
  assert.equal(world.requests.length, TOPICS)
  await world.pass(SECOND)
  assert.equal(world.requests.length, 2 * TOPICS)
})

test('`ready` outlasts searches that find the node busy, but not for ever', async () => {
  const world = new SwarmWorld()
  const until = world.now + 20 * SECOND
  world.before = () => world.now < until && fail('BUSY')
  const [outcome, ms] = await world.outcome((await world.join('ann', { accept: false })).ready())
  assert.deepEqual([outcome, ms >= 20 * SECOND], ['done', true])
  for (const [code, longestMs] of [
    ['BUSY', 2.1 * MINUTE],
    ['READ_QUORUM_UNMET', 0]
  ] as const) {
    world.before = () => fail(code)
    const swarm = await world.join(code, { accept: false })
    swarm.on('warning', () => {})
    const [failure, failedMs] = await world.outcome(swarm.ready())
    assert.deepEqual([failure, failedMs <= longestMs], [code, true])
  }
})
