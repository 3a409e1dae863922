// `comet.cached` in classes: a cache holds exactly what was committed, through refused calls,
// discarded runs, deploys and changes of leader.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createPrng } from '@halley/basics'
import {
  createTestNetwork,
  type TestNetworkOptions
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

interface View {
  readonly cached: string[]
  readonly stored: string[]
  /** Drawn whenever the cache is loaded. */
  readonly load: number
}

interface Journal {
  add(entry: string, flaw?: string): void
  rename(title: string): void
  view(): View
  tell(to: string, entry: string, flaw: string): void
  addLater(entry: string): void
}

/** `add` changes the cache and the rows alike, and then fails if it is given a `flaw`. */
const JOURNAL = `import { comet, Refusal } from 'halley-dht/object'
const stored = () => comet.rows.list({ limit: 1000 }).map(({ value }) => value)
const cache = () => comet.cached('journal', () => ({ entries: stored(), load: Math.random() }))
export default class Journal {
  static senders = { take: ['journal'] }
  title = ''
  add(entry, flaw = '') {
    comet.rows.put(String(1000 + cache().entries.push(entry)), entry)
    if (flaw === 'throws') throw new Refusal('NO')
    // The sandbox accepts this run, and the node discards it.
    if (flaw === 'is discarded') comet.setTimer('wrong', { every: 1 })
  }
  rename(title) { this.title = title }
  view() { return { cached: cache().entries, stored: stored(), load: cache().load } }
  tell(to, entry, flaw) { comet.send(to).take(entry, flaw) }
  take(entry, flaw) { this.add(entry, flaw) }
  addLater(entry) { comet.setTimer(entry, { after: '1s' }) }
  onTimer({ name }) { this.add(name) }
}`

const code = await classCode(JOURNAL)

async function start(t: TestContext, options: TestNetworkOptions) {
  const network = await createTestNetwork({ story: false, cacheLoss: 0, ...options })
  t.after(() => network.close())
  await network.nodes[0]!.classes.deploy('journal', { code })
  return {
    network,
    journal: (at = 0, id = 'j') => network.nodes[at]!.object<Journal>('journal', id)
  }
}

test('refused calls, discarded runs, messages, timers and other methods cause no second load', async (t) => {
  const { network, journal } = await start(t, { nodes: 1, n: 1 })
  await journal().add('a')
  const { load } = await journal().view()
  await assert.rejects(journal().add('x', 'throws'), { code: 'NO' })
  await assert.rejects(journal().add('y', 'is discarded'), { code: 'TIMER_INVALID' })
  await assert.rejects(journal().add.watch('z')[Symbol.asyncIterator]().next(), {
    code: 'METHOD_WRITES'
  })
  await journal().rename('notes')
  await Promise.allSettled([
    journal().add('b'),
    journal().add('x', 'is discarded'),
    journal().add('c')
  ])
  await journal(0, 'other').tell('journal/j', 'x', 'throws')
  await journal(0, 'other').tell('journal/j', 'd', '')
  await network.advance('1s')
  await journal().addLater('e')
  await network.advance('2s')
  assert.deepEqual(await journal().view(), { cached: [...'abcde'], stored: [...'abcde'], load })

  await network.nodes[0]!.classes.deploy('journal', {
    code: await classCode(`${JOURNAL}\nexport const other = 1; Journal.edition = 2`)
  })
  assert.notEqual((await journal().view()).load, load)
})

test('a leader that comes back has nothing in its cache that the others did not commit', async (t) => {
  const { network, journal } = await start(t, { nodes: 3 })
  const prng = createPrng('leaders')
  await journal().add('first')
  const leaders: string[] = []
  for (let round = 0; round < 8; round++) {
    const { coordinator } = await network.nodes[0]!.ordered.inspect('journal/j')
    const leader = network.nodes.findIndex(({ id }) => id === coordinator)
    leaders.push(coordinator)
    await journal(leader).view()
    // The leader runs the call and logs it, but cannot commit it.
    network.partition([network.nodes[leader]!])
    await assert.rejects(journal(leader).add(`lost ${round}`))
    if (prng.chance(0.7)) await journal((leader + 1) % 3).add(`kept ${round}`)
    network.heal()
    await network.advance('10s')
    const { cached, stored } = await journal(leader).view()
    assert.deepEqual(cached, stored)
    assert.ok(!stored.includes(`lost ${round}`))
  }
  assert.ok(new Set(leaders).size < leaders.length, 'a former leader has led again')
})

test('an instance that is not stored keeps its cache as long as its constructor gives the same state', async (t) => {
  const { network, journal } = await start(t, { nodes: 1, n: 1 })
  const { load } = await journal().view()
  assert.equal((await journal().view()).load, load)
  await journal().add('a')
  assert.equal((await journal().view()).load, load)
  const node = network.nodes[0]!
  await node.ordered.delete('journal/j')
  assert.deepEqual((await journal().view()).cached, [])

  const dice = `export default class Dice { roll = Math.random(); isFresh() { return comet.cached('roll', () => this.roll) === this.roll } }`
  await node.classes.deploy('dice', { code: await classCode(dice) })
  for (const _ of [1, 2])
    assert.equal(await node.object<{ isFresh(): boolean }>('dice', 'd').isFresh(), true)
})

test('the test network drops caches at random, and the same ones for the same seed', async (t) => {
  const dropsWith = async (seed: string): Promise<number[]> => {
    const { journal } = await start(t, { nodes: 1, n: 1, seed, cacheLoss: 0.1 })
    await journal().add('a')
    const loads: number[] = []
    while (loads.length < 50) loads.push((await journal().view()).load)
    return loads.flatMap((load, at) => (at > 0 && load !== loads[at - 1] ? at : []))
  }
  const drops = await dropsWith('one')
  assert.ok(drops.length > 0 && drops.length < 20, `${drops}`)
  assert.deepEqual(await dropsWith('one'), drops)
  assert.notDeepEqual(await dropsWith('two'), drops)
})

test('a cache is loaded with an allowance of its own, and in an always-writable class for each call', async (t) => {
  const { network } = await start(t, { nodes: 1, n: 1 })
  const node = network.nodes[0]!
  const table = (members: string) =>
    classCode(`import { comet, limits } from 'halley-dht/object'
    export default class Table {
      static limits = limits({ instructions: 100_000 })
      loads = 0
      ${members}
      spin(turns = 10_000) { while (turns > 0) turns-- }
      load() { this.spin(); return comet.cached('table', () => (this.spin(), ++this.loads)) }
      spinTwice() { this.spin(); this.spin() }
      loadTwo() { for (const name of 'ab') comet.cached(name, () => this.spin()) }
    }`)
  await node.classes.deploy('ordered', { code: await table('') })
  await node.classes.deploy('merging', { code: await table('static ordered = false') })
  const twice = async (name: string) => {
    const instance = node.object<{ load(): number }>(name, 't')
    return [await instance.load(), await instance.load()]
  }
  assert.deepEqual(
    [await twice('ordered'), await twice('merging')],
    [
      [1, 1],
      [1, 2]
    ]
  )
  // The instructions that are allowed for loading a cache are no more than the class's limit.
  const limited = node.object<{ spinTwice(): void; loadTwo(): void }>('ordered', 't')
  await assert.rejects(limited.spinTwice(), { code: 'INSTRUCTIONS_EXCEEDED' })
  await assert.rejects(limited.loadTwo(), {
    code: 'INSTRUCTIONS_EXCEEDED',
    message: /used all 100,000 instructions for loading its cache/
  })
})

test('a class keeps its cache by whatever name it calls `comet.cached`', async (t) => {
  const { network } = await start(t, { nodes: 1, n: 1, cacheLoss: 0 })
  const node = network.nodes[0]!
  const heads = [
    "import { comet } from 'halley-dht/object'; const { cached } = comet",
    "import { comet as host } from 'halley-dht/object'; const { log, cached: keep } = host; const cached = keep",
    "import { comet as host } from 'halley-dht/object'; const cached = host.cached",
    "import * as halley from 'halley-dht/object'; const $h = halley.comet; const cached = $h['cached']"
  ]
  for (const [at, head] of heads.entries()) {
    const source = `${head}\nexport default class Loads { n = 0; load() { return cached('n', () => ++this.n) } }`
    await node.classes.deploy(`loads${at}`, { code: await classCode(source) })
    const instance = node.object<{ load(): number }>(`loads${at}`, 'a')
    await instance.load()
    assert.equal(await instance.load(), await instance.load(), head)
  }
})
