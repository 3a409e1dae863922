// The checks of the simulated month notice what they are meant to.
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { createPrng } from '@halley/basics'
import type { TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { assembleNetwork } from '../../../packages/measuring/testing/src/network.ts'
import { takeCensus } from './census.ts'
import { growthOf } from './growth.ts'
import { Leaky } from './leaky.ts'
import { Ledger } from './ledger.ts'
import { complaintsOf, diskOf, memoryOf, repairsOf } from './measures.ts'

async function start(t: TestContext) {
  const assembly = await assembleNetwork({ nodes: 3, story: false })
  const { network } = assembly
  t.after(network.close)
  return { assembly, network, nodes: network.nodes as [TestNode, TestNode, TestNode] }
}

describe('the census', () => {
  test('finds what grows in private fields, closures, modules and the entries of a cache, but not the cache itself', () => {
    const leaky = new Leaky()
    const [early, late] = [0, 200].map((from) => {
      for (let value = from; value < from + 200; value++) leaky.add(value)
      const census = takeCensus([leaky])
      return new Map([...census].map(([table, size]) => [`values in memory: ${table}`, size]))
    })
    const tables = growthOf([early!], [late!]).map(
      (finding) => finding.match(/: (.*) has grown/)?.[1]
    )
    assert.deepEqual(tables.sort(), [
      'Leaky.#byKey',
      'Leaky.#byPeer',
      'Leaky.#fields',
      'Leaky.#record > ofModule',
      'Leaky.#record > recorder.recorded',
      'Leaky.#text'
    ])
  })

  test('reaches into the cores and the library of a node', async (t) => {
    const { assembly, network, nodes } = await start(t)
    const before = new Map([...memoryOf(assembly), ...diskOf(assembly)])
    for (let at = 0; at < 50; at++) {
      await nodes[0].topics.announce(`topic ${at}`)
      await nodes[0].watch(`key ${at}`).next()
    }
    await network.advance('1s')
    const findings = growthOf(
      [before],
      [new Map([...memoryOf(assembly), ...diskOf(assembly)])]
    ).join('\n')
    assert.match(findings, /Topics\.#announcements/)
    assert.match(findings, /WatchedKeys\.#/)
    assert.match(findings, /bytes on disk: copies of/)
  })
})

test('the ledger reports lost writes, returns, wrong counts, and failures without a fault', async (t) => {
  const { network, nodes } = await start(t)
  const findings: string[] = []
  const ledger = new Ledger(
    () => network.now,
    (finding) => findings.push(finding)
  )
  const reader = (key: string) => async (node: TestNode) =>
    (await node.get<number>(key)).value as number
  for (const key of ['kept', 'deleted', 'expired', 'count']) await nodes[0].put(key, { value: 2 })
  ledger.expect('kept', reader('kept'), { value: 2 })
  ledger.expect('lost', reader('lost'), { value: 2 })
  ledger.expect('deleted', reader('deleted'), { value: undefined })
  ledger.expect('expired', reader('expired'), { value: 2, until: network.now, goneAt: network.now })
  ledger.count('too few', reader('count'), true)
  for (const isAcknowledged of [true, true, true])
    ledger.count('too many', reader('count'), isAcknowledged)
  for (const isAcknowledged of [true, false, false])
    ledger.count('possible', reader('count'), isAcknowledged)
  await ledger.audit(nodes, createPrng('audit'))
  nodes[1].crash()
  assert.equal(await ledger.attempt('late', () => nodes[1].get('kept')), false)
  assert.deepEqual(findings.map((finding) => finding.match(/^.*?: (too )?\w+/)?.[0]).sort(), [
    'a count is wrong: too few',
    'a count is wrong: too many',
    'a request fails without a fault: late',
    'an acknowledged write is lost: lost',
    'something that has ended is back: deleted',
    'something that has ended is back: expired'
  ])
})

test('a fault shows in the health and in the counters of repair', async (t) => {
  const { assembly, network, nodes } = await start(t)
  const repairs = () => [...repairsOf(assembly).values()].reduce((sum, count) => sum + count)
  await nodes[0].put('early', { value: 1 })
  await network.advance('1m')
  assert.deepEqual([complaintsOf(await nodes[0].health()), repairs()], [[], 0])
  nodes[2].crash()
  await nodes[0].put('late', { value: 1 })
  assert.notDeepEqual(complaintsOf(await nodes[0].health()), [])
  nodes[2].restart()
  await network.advance('1m')
  assert.ok(repairs() > 0)
})
