// Tracker objects: the examples, their mistakes, and what real gateways tell them.
import '../../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { type TestContext, test } from 'node:test'
import { readObject } from '@halley/aso'
import { createNode } from 'halley'
import { eventually, until } from '../../../../../test/support/wait.ts'
import { chosenSwarms } from '../../src/choice/chooser.ts'
import { checkTrackerCode, ObjectChooser } from '../../src/choice/tracker-object.ts'
import { gatewayAt } from '../gateway.ts'
import { MemoryNetwork } from '../table/memory-network.ts'

const HASH = Buffer.alloc(20, 7)
const example = (name: string) =>
  readObject(new URL(`../../../../../examples/tracker-objects/${name}.aso.ts`, import.meta.url))
const choosing = (body: string) =>
  `export default { perClient: true, runs: 0, async onGet({ payload: { client, peers } }) { ${body} } }`

/**
 * 1,000 peers in five networks, of which 198.N.0.0/16 is 50 × N ms away.
 * @returns a function that lists the networks that a client is offered
 */
async function largeSwarm(t: TestContext, name: string) {
  const chooser = new ObjectChooser({ code: await example(name), probe: false }, { now: Date.now })
  t.after(() => chooser.settle())
  const swarms = chosenSwarms(new MemoryNetwork(t).gateway('a').table, chooser)
  const join = (_: unknown, at: number) =>
    swarms.announce(
      HASH,
      { ip: `198.${at % 5}.${Math.floor(at / 5)}.1`, port: 1 },
      { rttMs: 50 * (at % 5) }
    )
  await Promise.all(Array.from({ length: 1_000 }, join))
  return async (ip: string, rttMs?: number) =>
    (await swarms.peers(HASH, { ip, port: 1 }, { max: 50, family: 4, rttMs }))
      .map((peer) => peer.ip.split('.')[1])
      .join('')
}

test('the example own-network offers the client’s network, and a few others', async (t) => {
  const ask = await largeSwarm(t, 'own-network')
  assert.match(await ask('198.2.0.9'), /^2{45}[^2]{2}$/)
  assert.match(await ask('203.0.113.1'), /^\d{10}$/)
})

test('the example nearest offers the 20 nearest peers', async (t) => {
  const ask = await largeSwarm(t, 'nearest')
  assert.match(await ask('203.0.113.1', 140), /^3{20}\d{0,2}$/)
  assert.match(await ask('203.0.113.1'), /^\d{50}$/)
})

test('a mistake is named before the object serves anybody', async () => {
  for (const [code, message] of [
    [choosing('return ('), /SyntaxError|unexpected/],
    [choosing('return client.seed ? misspelt : peers'), /misspelt/],
    [choosing('peers.sort()'), /return an array/],
    [choosing('return peers.map(({ ip }) => ip)'), /item 0 .* not a peer/],
    [
      choosing('return peers.filter(({ ip }) => ip.split(".")[1].length)'),
      /both IP versions.*peers\.filter/
    ],
    [choosing('for (;;);'), /instructions/],
    [choosing("await comet.get('other')"), /cannot call/],
    ['export default { onGet: ({ payload }) => payload.peers }', /perClient/]
  ] as const)
    await assert.rejects(checkTrackerCode(code, Date.now, true), { code: 'CODE_INVALID', message })
})

test('the state of a tracker object may take 1 MiB', async () => {
  const withText = (bytes: number) =>
    checkTrackerCode(
      choosing('return peers').replace('runs: 0', `text: 'x'.repeat(${bytes})`),
      Date.now,
      true
    )
  assert.equal((await withText(2 ** 20 - 100)).perClient, true)
  await assert.rejects(withText(2 ** 20), { code: 'CODE_INVALID' })
})

test('gateways with a tracker object', async (t) => {
  const node = await createNode({ workers: 1, n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  // On a busy machine, the first put times out while the node's sandbox starts.
  await eventually(() => node.put('warm', { code: 'export default { onPut() {} }' }))
  await using gateway = await gatewayAt(node, {
    trackerObject: await example('hide-seeds'),
    proximity: true
  })
  const { ways, admin, notices } = gateway
  const expectAll = async (hash: Buffer, ports: number[], seed = false) => {
    for (const way of ways) assert.deepEqual((await way.ask(hash, seed)).sort(), ports, way.name)
  }

  await t.test('the example hide-seeds tells clients apart', async () => {
    for (const way of ways)
      for (const port of [7001, 7002]) await way.announce(HASH, port, port === 7001)
    await expectAll(HASH, [7001, 7002])
    await expectAll(HASH, [7002], true)
  })

  await t.test(
    'a deploy at another gateway reaches existing swarms, and can be removed',
    async () => {
      await using other = await gatewayAt(node)
      await other.admin.deploy(choosing('return peers.filter(({ port }) => port !== 7002)'))
      await until(async () => (await admin.overview()).object)
      await expectAll(HASH, [7001])
      assert.match(notices.at(-1)!, /in place of --tracker-object/)
      await admin.removeObject()
      await expectAll(HASH, [7002], true)
    }
  )

  await t.test(
    'the object learns who asks and how far away, and has a state for each swarm',
    async () => {
      // The object answers with four ports, which encode its runs, the protocol, whether the client
      // was timed (21), and how many peers it wants.
      const told = `[++this.runs, 10 + ['dht', 'udp', 'http'].indexOf(client.protocol), client.rttMs >= 0 ? 21 : 20, Math.min(client.wanted, 50)]`
      await admin.deploy(
        choosing(`return ${told}.map((port) => ({ ip: client.ip, port }))`).replace(
          'runs: 0',
          'runs: 0, probe: true'
        )
      )
      // A probe goes to the announced port, so the client announces a port that this test has
      // opened.
      const port = Number(gateway.tracker.split(':')[1])
      for (const [at, way] of [...ways.entries()].reverse())
        await eventually(async () =>
          assert.deepEqual(await way.announce(randomBytes(20), port), [1, 10 + at, 21, 50])
        )
      const answers = await Promise.all([1, 2, 3].map(() => ways[2].ask(HASH)))
      assert.deepEqual(answers.map(([runs]) => runs).sort(), [1, 2, 3])
    }
  )

  await t.test('a later failure offers nobody, and is logged once', async () => {
    await admin.deploy(choosing("return client.ip === '127.0.0.1' ? misspelt : peers"))
    assert.deepEqual(await ways[0].ask(HASH), [])
    await assert.rejects(ways[1].ask(HASH), /refused/)
    assert.equal(notices.filter((line) => /tracker object failed.*misspelt/.test(line)).length, 1)
  })

  await t.test(
    'an object that keeps its peers gets new code with its state, and the client only if it asks',
    async () => {
      const keeping = (
        declared: string,
        port: string
      ) => `export default { ${declared}, onUpdate() {},
      onGet({ payload: { client } }) { return { seeds: new Uint8Array(), leechers: new Uint8Array([192, 0, 2, 1, 0, ${port}]) } } }`
      await admin.deploy(keeping('base: 10', 'this.base + (client ? 1 : 0)'))
      for (const way of ways) await way.announce(HASH, 7001)
      await expectAll(HASH, [10])
      await admin.deploy(keeping('base: 20, perClient: true', 'this.base + (client.seed ? 2 : 1)'))
      await expectAll(HASH, [11])
      await expectAll(HASH, [12], true)
      await admin.deploy(keeping('base: 0', 'unheardOf'))
      await assert.rejects(ways[2].ask(HASH), /refused/)
      assert.match(notices.at(-1)!, /tracker object failed.*unheardOf/)
    }
  )
})
