// A timer whose `onTimer` fails is kept and retried with backoff, and runs once a deploy has fixed
// the code. The tests use whole nodes with the real sandbox.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { nonEmpty } from '../../support/non-empty.ts'

interface Lot {
  start(name: string, options: object): void
  read(): { name: string; due: number; missed: number }[]
}

const WORKS = 'onTimer({ name, due, missed }) { this.ticks.push({ name, due, missed }) }'
const THROWS = "onTimer() { throw new Error('a bug') }"
/** Faulty versions of `onTimer`, each with what the log must say about it. */
const FAULTS = [
  [THROWS, /a bug/],
  ["onTimer() { this.ticks.push('x'.repeat(5_000_000)) }", /TOO_LARGE|EXCEEDED/],
  ['', /has no onTimer/]
] as const

async function start(ordered: boolean, first: string, nodes = 1) {
  const network = await createTestNetwork({ nodes, n: nodes, story: false })
  const node = network.nodes[0] as TestNode
  const deploy = async (members: string) => {
    const code = await classCode(`import { comet, local } from 'halley-dht/object'
      export default class Lot {
        static ordered = ${ordered}
        ticks = []
        start(name, options) { comet.setTimer(name, options) }
        read() { return this.ticks }
        ${members}
      }`)
    await node.classes.deploy('lot', { code })
  }
  await deploy(first)
  const objects = ordered ? node.ordered : node
  const timers = async () => (await objects.inspect('lot/one')).versions[0]?.timers ?? []
  const log = async () =>
    JSON.stringify(await (ordered ? network.ordered : network).logs('lot/one'))
  return {
    network,
    node,
    deploy,
    timers,
    log,
    lot: node.object<Lot>('lot', 'one'),
    [Symbol.asyncDispose]: network.close
  }
}

for (const ordered of [true, false]) {
  const kind = ordered ? 'an ordered' : 'an always-writable'

  test(`the timers of ${kind} class outlast faulty versions, are shown, and run at the next deploy`, async () => {
    await using world = await start(ordered, WORKS, 3)
    const { network, node, lot } = world
    await lot.start('close', { after: '30s' })
    await lot.start('bill', { after: '30s', every: '30d' })
    const first = (await world.timers())[0]!.due
    for (const [members, reason] of FAULTS) {
      await world.deploy(members)
      await network.advance('3m')
      assert.match(await world.log(), reason)
    }
    const { timersFailing, failingTimers } = await node.classes.status('lot')
    assert.deepEqual(
      [
        timersFailing,
        ...failingTimers.map(({ id, name, failures }) => `${id} ${name} ${failures}`)
      ],
      [2, 'one bill 8', 'one close 8']
    )
    await world.deploy(WORKS)
    await network.advance('15s')
    const ticks = await lot.read()
    assert.deepEqual(ticks.map(({ name }) => name).sort(), ['bill', 'close'])
    assert.equal(ticks.find(({ name }) => name === 'bill')?.due, first)
    const every = 30 * 86_400_000
    assert.deepEqual(await world.timers(), [
      { name: 'bill', due: first + every, every, on: 'primary' }
    ])
    assert.equal((await node.classes.status('lot')).timersFailing, 0)
  })

  test(`all 16 repeating timers of ${kind} class outlast a faulty version and a restart`, async () => {
    await using world = await start(ordered, THROWS)
    const { network, node, lot } = world
    const at = network.time + 30_000
    for (let count = 0; count < 16; count++) {
      // The last ones take the room of retries.
      if (count === 7) await network.advance('2m')
      await lot.start(
        `bill${count}`,
        count < 7 ? { at, every: '30d' } : { after: '5s', every: '30d' }
      )
    }
    await network.advance('10m')
    node.crash()
    node.restart()
    await network.advance('10m')
    assert.equal((await node.classes.status('lot')).timersFailing, 16)
    const failing = await world.timers()
    for (const { failures = 0, due } of nonEmpty(failing))
      assert.ok(failures >= 7 && failures <= 10 && due > network.time)
    await world.deploy(WORKS)
    await network.advance('30s')
    const ticks = (await lot.read()).sort((a, b) => (a.name < b.name ? -1 : 1))
    assert.deepEqual(
      ticks,
      failing.map(({ name, scheduled }) => ({ name, due: scheduled, missed: 0 }))
    )
    const every = 30 * 86_400_000
    assert.deepEqual(
      await world.timers(),
      ticks.map(({ name, due }) => ({ name, due: due + every, every, on: 'primary' }))
    )
  })
}

test('the tick that succeeds counts those that failed, and onUpgrade can clear a timer', async () => {
  await using world = await start(true, THROWS)
  await world.lot.start('beat', { every: '10s' })
  await world.lot.start('unwanted', { after: '1s' })
  await world.network.advance('65s')
  await world.deploy(`${WORKS} onUpgrade() { comet.clearTimer('unwanted') }`)
  await world.network.advance('10s')
  assert.deepEqual(
    (await world.lot.read()).map(({ name, missed }) => `${name} ${missed}`),
    // Six ticks were due in 65 s. One runs and reports the other five as missed. The seventh is on
    // time.
    ['beat 5', 'beat 0']
  )
})

test('a tick at a replica is repeated, too', async () => {
  await using world = await start(false, THROWS)
  await world.lot.start('warm', { after: '1s', on: 'replica' })
  await world.network.advance('6m')
  assert.equal((await world.log()).match(/a bug/g)?.length, 8)
  await world.deploy("onTimer() { comet.log('warmed') }")
  await world.network.advance('10s')
  assert.match(await world.log(), /warmed/)
  await world.network.advance('6m')
  assert.equal((await world.log()).match(/warmed/g)?.length, 1)
})

test('a single object keeps a failing timer too, and runs it as soon as its code is fixed', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0] as TestNode
  await node.put('lot', {
    code: `export default { onPut() { comet.setTimer('close', { after: '1s' }) }, ${THROWS} }`
  })
  await network.advance('1h')
  // The backoff reaches five minutes after six failures.
  assert.equal((await node.inspect('lot')).versions[0]?.timers?.[0]?.failures, 17)
  await node.deploy('lot', { code: 'export default { onTimer({ name }) { this.ran = name } }' })
  await network.advance('2s')
  assert.deepEqual((await node.get('lot')).value, { ran: 'close' })
})
