// A node of an open network creates an object under a taken key while it is offline. The key stays
// with the object that its homes held.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256 } from '@halley/model'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

/**
 * An object that accepts updates and deletes only with `word`. A get with the payload `state`
 * returns its state, and any other payload is recorded in `heard`.
 */
const guarded = (word: string, more = ''): string => `export default {
  text: '${word}', heard: [], ticks: 0,
  onGet ({ payload }) {
    if (payload === 'state') return { ...this }
    if (payload) this.heard.push(payload)
    return this.text
  },
  onUpdate (incoming) {
    if (incoming?.word !== '${word}') return null
    this.text = incoming.text
  },
  onDelete ({ payload }) { return payload === '${word}' },
  ${more}
}`

const [MINE, THEIRS] = [guarded('mine'), guarded('theirs')]

type Put = Parameters<TestNode['put']>[1]

interface Contest {
  readonly mine?: Put
  readonly theirs?: Put
  /** The place of the rival's node among the key's homes. Default: it is not a home. */
  readonly rank?: number
  readonly clockAheadMs?: number
  /** The time that passes after the partition. Default: enough for all copies to meet. */
  readonly healedMs?: number
}

/**
 * The first node (`owner`) and a node that is cut off (`laptop`) each create an object under the
 * same key: `mine` and `theirs`. Then the partition heals.
 */
async function contest(network: TestNetwork, terms: Contest = {}) {
  const { mine = { code: MINE }, theirs = { code: THEIRS }, rank = -1, clockAheadMs = 0 } = terms
  const [owner, laptop] = [network.nodes[0]!, await network.join({ clockAheadMs })]
  await network.advance('10s')
  const rankAt = async (key: string): Promise<number> =>
    (await owner.inspect(key)).replicas.slice(0, 3).findIndex(({ node }) => node === laptop.id)
  let key = 'k'
  while ((await rankAt(key)) !== rank) key += '+'
  network.partition([laptop])
  await network.advance('90s')
  await owner.put(key, mine)
  await laptop.put(key, { r: 1, w: 1, ...theirs })
  // More writes give the rival's version the higher counter (its dot).
  for (const payload of ['a', 'b', 'c']) await laptop.get(key, { payload })
  network.heal()
  await network.advance(terms.healedMs ?? 120_000)
  return { owner, laptop, key }
}

const open = (): Promise<TestNetwork> => createTestNetwork({ nodes: 4, open: true, story: false })

async function assertValue(nodes: readonly TestNode[], key: string, value: unknown): Promise<void> {
  for (const node of nodes) assert.equal((await node.get(key)).value, value, `through ${node.id}`)
}

for (const [who, terms] of Object.entries<Contest>({
  'a node that is no home': {},
  'the coordinator': { rank: 0 },
  'the last home': { rank: 2 },
  'a coordinator with N = 1': { rank: 0, theirs: { code: THEIRS, n: 1 } },
  'a node whose clock is behind': { rank: 0, clockAheadMs: -40_000 },
  'a node whose clock is ahead': { clockAheadMs: 40_000 }
}))
  test(`the rival of ${who} answers only to its pin`, async () => {
    await using network = await open()
    const { owner, laptop, key } = await contest(network, terms)
    const [pin, theirPin] = [sha256(MINE), sha256(THEIRS)]
    await assertValue(network.nodes, key, 'mine')
    assert.equal((await owner.get(key, { pin })).siblings, undefined)
    assert.deepEqual((await owner.inspect(key)).quorum, { n: 3, r: 2, w: 2 })
    await assert.rejects(owner.get(key, { pin: sha256('other') }), {
      details: { pin: sha256('other'), found: pin }
    })

    const value = { word: 'theirs', text: 'defaced' }
    await assert.rejects(laptop.put(key, { value, update: true }), { code: 'REFUSED' })
    await assert.rejects(laptop.delete(key, { payload: 'theirs' }), { code: 'REFUSED' })
    const { context } = await owner.get(key, { payload: 'secret' })
    await laptop.put(key, { value, pin: theirPin, update: true })
    await owner.put(key, {
      value: { word: 'mine', text: 'new' },
      pin,
      ifMatch: context,
      update: true
    })
    await assertValue(network.nodes, key, 'new')

    await owner.delete(key, { payload: 'mine', pin })
    await laptop.put(key, { value, pin: theirPin, update: true })
    await assertValue(network.nodes, key, undefined)
    const rival = await owner.get(key, { pin: theirPin, payload: 'state' })
    assert.deepEqual(rival.value, { text: 'defaced', heard: ['a', 'b', 'c'], ticks: 0 })
    await owner.put(key, { code: MINE, ifAbsent: true })
    assert.equal((await owner.inspect(key)).versions.length, 1)
  })

for (const [what, theirs] of Object.entries<Put>({
  'a plain value': { value: 'theirs' },
  'the same code': { code: MINE, value: { text: 'theirs' } }
}))
  test(`${what} is a sibling, and is deleted with the object`, async () => {
    await using network = await open()
    const { owner, key } = await contest(network, { theirs })
    const pin = sha256(MINE)
    assert.deepEqual(
      (await owner.get(key)).siblings?.map(({ value }) => value),
      ['theirs', 'mine']
    )
    assert.equal((await owner.get(key, { pin })).value, 'mine')
    await owner.delete(key, { payload: 'mine' })
    assert.deepEqual(
      (await owner.inspect(key)).versions.map(({ kind }) => kind),
      ['tombstone']
    )
  })

for (const [what, theirs] of Object.entries<Put>({
  'a rival with R = 1': { code: THEIRS },
  'a rival with N = 1': { code: THEIRS, n: 1 },
  'a plain value with R = 1': { value: 'theirs' }
}))
  test(`a coordinator that returns with ${what} never answers from it`, async () => {
    await using network = await open()
    const { owner, key } = await contest(network, { theirs, rank: 0, healedMs: 1 })
    for (let round = 0; round < 60; round++) {
      await assertValue([owner], key, 'mine')
      await network.advance(50)
    }
  })

test('an object with R = 1 waits for a second home once, and does without if none answers', async () => {
  await using network = await createTestNetwork({
    nodes: 8,
    open: true,
    latencyMs: 50,
    story: false
  })
  const node = network.nodes[0]!
  const keys: string[] = []
  for (let key = 'k'; keys.length < 2; key += '+')
    if ((await node.inspect(key)).replicas[0]?.node === node.id) keys.push(key)
  for (const key of keys) await node.put(key, { value: 'mine', r: 1, w: 1 })
  await network.advance('1s')
  const msOfGet = async (key: string): Promise<number> => {
    const { now } = network
    await assertValue([node], key, 'mine')
    return network.now - now
  }
  // The first get takes a round trip of 100 ms, and the second none.
  assert.ok((await msOfGet(keys[0]!)) >= 100)
  assert.ok((await msOfGet(keys[0]!)) < 50)
  for (const other of network.nodes.slice(1)) other.pause(10_000)
  assert.ok((await msOfGet(keys[1]!)) < 2_500)
})

test('two newcomers that were offline together do not outvote the homes', async () => {
  await using network = await createTestNetwork({
    nodes: 3,
    open: true,
    probationMs: 600_000,
    story: false
  })
  const owner = network.nodes[0]!
  await network.advance('3m')
  for (const key of 'abcdefgh') await owner.put(key, { code: MINE })
  const pair = [await network.join(), await network.join()]
  await network.advance('10s')
  network.partition(pair)
  await network.advance('90s')
  for (const key of 'abcdefgh') await assert.rejects(pair[0]!.put(key, { code: THEIRS }))
  network.heal()
  await network.advance('1m')
  for (const key of 'abcdefgh') await assertValue([owner, ...pair], key, 'mine')
  for (const { role } of pair) assert.equal(role, 'probation')
})

test('a pinned delete removes only the rival', async () => {
  await using network = await open()
  const { owner, laptop, key } = await contest(network)
  await laptop.delete(key, { pin: sha256(THEIRS), payload: 'theirs' })
  await assert.rejects(owner.delete(key, { pin: sha256(THEIRS), payload: 'mine' }), {
    code: 'PIN_MISMATCH'
  })
  const { value, siblings } = await owner.get(key)
  assert.deepEqual([value, siblings], ['mine', undefined])
})

test('a rival does not answer in place of an object that throws', async () => {
  await using network = await open()
  const mine = { code: 'export default { onGet () { throw new Error("no") } }' }
  const { owner, key } = await contest(network, { mine })
  await assert.rejects(owner.get(key), { code: 'HANDLER_THREW' })
})

/** A get without a payload sets 17 timers, one more than an object may have. */
const EXCESSIVE = `export default {
  onGet ({ payload }) {
    if (!payload) for (let at = 0; at < 17; at++) comet.setTimer('t' + at, { after: '1h' })
    return 'theirs'
  },
  onTimer () {}
}`

test('a rival whose change exceeds a limit is still a sibling', async () => {
  await using network = await open()
  const { owner, key } = await contest(network, { theirs: { code: EXCESSIVE } })
  assert.deepEqual(
    (await owner.get(key)).siblings?.map(({ value }) => value),
    ['theirs', 'mine']
  )
  for (const { timers = [] } of (await owner.inspect(key)).versions) assert.ok(timers.length <= 1)
})

test('a rival whose change exceeds a limit does not keep another rival from changing', async () => {
  await using network = await open()
  const { owner, key } = await contest(network, { theirs: { code: EXCESSIVE } })
  const late = await network.join()
  network.partition([late])
  await network.advance('90s')
  await late.put(key, {
    r: 1,
    w: 1,
    code: 'export default { reads: 0, onGet () { return ++this.reads } }'
  })
  network.heal()
  await network.advance('2m')
  for (const reads of [1, 2]) {
    const { siblings = [] } = await owner.get(key)
    assert.deepEqual(
      new Set(siblings.map(({ value }) => value)),
      new Set(['mine', 'theirs', reads])
    )
  }
})

test('a rival cannot give copies of the key away', async () => {
  await using network = await open()
  const code = `export default {
    async onGet () {
      try { await comet.put(comet.getASOKey(), this, await comet.lookup()) } catch ({ code }) { return code }
    }
  }`
  const { owner, key } = await contest(network, { theirs: { code } })
  assert.equal((await owner.get(key, { pin: sha256(code) })).value, 'FOREIGN_KEY')
})

test('onMerge runs on the state of the object, and receives the rival', async () => {
  await using network = await open()
  const code = guarded(
    'mine',
    'onMerge (all) { this.heard = all.flatMap(({ state }) => state.heard) }'
  )
  const { owner, key } = await contest(network, {
    mine: { code },
    theirs: { code, value: { text: 'theirs' } }
  })
  const { value } = await owner.get(key, { payload: 'state' })
  assert.deepEqual(value, { text: 'mine', heard: ['a', 'b', 'c'], ticks: 0 })
})

test('the object keeps its timer, and its watchers see it expire', async () => {
  await using network = await open()
  const timer = (every: string): string =>
    `onPut () { comet.setTimer('t', { every: '${every}' }) }, onTimer () { this.text = 'tick ' + ++this.ticks }`
  const { owner, key } = await contest(network, {
    mine: { code: guarded('mine', timer('150s')), ttl: '4m' },
    theirs: { code: guarded('theirs', timer('1d')) }
  })
  const seen: unknown[] = []
  const watching = (async () => {
    for await (const { value, found } of owner.watch(key)) {
      seen.push(value)
      if (!found) return
    }
  })()
  await network.advance('3m')
  assert.deepEqual(seen, ['mine', 'tick 1', undefined])
  await watching
})

test('the rank outlasts restarts, and all homes that have voted', async () => {
  await using network = await open()
  const { laptop, key } = await contest(network, { rank: 0 })
  for (const node of network.nodes) node.crash()
  for (const node of network.nodes) node.restart()
  await network.advance('20s')
  await assertValue(network.nodes, key, 'mine')
  const old = network.nodes.filter((node) => node !== laptop)
  const fresh = [await network.join(), await network.join()]
  for (const node of old) await node.stop({ leave: true })
  await assertValue([laptop, ...fresh], key, 'mine')
  assert.equal((await laptop.get(key, { pin: sha256(THEIRS) })).value, 'theirs')
})
