// Takes each always-writable object that the project ships or shows through a partition, with
// writes and ticks on both sides. None may end in a conflict, or lose a side's write unless a later
// one replaces it.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join, sep } from 'node:path'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { readObject } from '@halley/aso'
import { createTestNetwork, type TestNetwork, type TestNode } from '@halley/testing'
import { createOperatorKey, signCode, signText, type Value } from 'halley'
import type ChatRoom from '../../../examples/chat-room/chat-room.ts'
import { rootOf } from '../../../packages/node/topics/src/tree.ts'
import { pageOf, ROOT } from '../../manual/pages/blocks.ts'

const KEY = 'k'
const SIGNER = createOperatorKey()
const OPERATOR = createOperatorKey()
const MINUTE = 60_000
const BEGINS = Date.UTC(2030, 0)
const SERVERS = 'packages/applications/servers/src'

/** A client on one side of the partition. The west writes first. */
interface Side {
  readonly name: 'west' | 'east'
  readonly number: 1 | 2
  readonly node: TestNode
  readonly network: TestNetwork
  put(value: Value): Promise<unknown>
  // biome-ignore lint/suspicious/noExplicitAny: the objects answer in every form
  get(payload?: Value): Promise<any>
}

interface Shipped {
  /** Fits the code to a network of two nodes. */
  readonly adapt?: (code: string) => string
  /** What the creator puts with the code. */
  readonly value?: Value
  /** Both sides create the object. Otherwise the west does, before the partition. */
  readonly isCreatedApart?: true
  /** Nothing, for an object that only its ticks change. */
  readonly write?: (side: Side) => Promise<unknown>
  /**
   * How long the partition lasts after the writes. By default, long enough for the periodic tick.
   */
  readonly apart?: string
  /** Default: a get. */
  readonly read?: (side: Side) => Promise<unknown>
  readonly expected: unknown
}

const BOTH = ['east', 'west']
const NODES = ['n0', 'n1']
const keysOf = (object: object) => Object.keys(object).sort()

const COUNTER: Shipped = { write: ({ put, number }) => put({ add: number }), expected: 3 }
const CART: Shipped = { write: ({ put, name }) => put({ add: name }), expected: BOTH }
const LATEST: Shipped = { write: ({ put, name }) => put({ value: name }), expected: 'east' }
/** Both sides measure at the same two times. */
const ROWS: Shipped = { apart: '2m', read: async ({ get }) => (await get()).length, expected: 2 }
const TRACKER: Shipped = {
  write: ({ get, name }) => get({ name }),
  read: async ({ get }) =>
    (await get({ name: 'new' })).map(({ peer }: { peer: string }) => peer).sort(),
  expected: BOTH
}
const TOPIC: Shipped = {
  write: ({ put, name }) => put({ news: name }),
  read: async ({ get }) => Object.values(await get()).sort(),
  expected: BOTH
}

/** By the file, or by the page and a word in the object's code. */
const SHIPPED: Readonly<Record<string, Shipped>> = {
  'examples/access-log/access-log.aso.js': {
    value: { everywhere: true },
    async write({ put, get, name }) {
      if (name === 'west') await put({ value: name })
      else for (let reads = 0; reads < 5; reads++) await get()
    },
    read: async ({ get }) => [(await get({ log: true })).everywhere.length, await get()],
    expected: [5, 'west']
  },
  'examples/counter/counter.aso.js': COUNTER,
  'examples/counter/crdt-counter.aso.js': COUNTER,
  'examples/leaderboard/leaderboard.aso.js': {
    write: ({ put, name, number }) => put({ name, score: number }),
    read: async ({ get }) => (await get()).top.map(({ name }: { name: string }) => name),
    expected: BOTH
  },
  'examples/lifetimes/lifetimes.aso.js': {
    value: { everyMs: MINUTE, collectMs: 3 * MINUTE },
    read: async ({ get }) => keysOf(await get()),
    expected: NODES
  },
  'examples/names/name.aso.js': {
    value: { holder: 'ann' },
    write: ({ node, name }) =>
      node
        .as('ann')
        .put(KEY, { value: name === 'west' ? { address: name } : { renew: true }, update: true }),
    async read({ get }) {
      const { address, until, changedAt } = await get()
      return [address, until - changedAt > 30 * 24 * 60 * MINUTE]
    },
    expected: ['west', true]
  },
  'examples/password/password.aso.js': {
    value: { password: 'sesame' },
    write: ({ put, name }) => put({ password: 'sesame', secret: name }),
    read: ({ get }) => get('sesame'),
    expected: 'east'
  },
  'examples/pub-sub/pub-sub.aso.js': TOPIC,
  'examples/pub-sub-tree/pub-sub-tree.aso.js': TOPIC,
  'examples/recursive-get/recursive-get.aso.js': {
    value: { entries: { old: 'nowhere' } },
    write: ({ put, name }) => put(name === 'west' ? { name: 'old', key: null } : { value: name }),
    read: async ({ get, network }) => [
      await get(),
      keysOf(Object.fromEntries(stateOf(network).entries))
    ],
    expected: [{ value: 'east' }, []]
  },
  'examples/replica-monitor/replica-monitor.aso.js': {
    // The east only ticks. It does so late, so that its version is the later one.
    write: async ({ put, name, node }) =>
      name === 'west' ? put({ value: name }) : node.pause(11 * MINUTE),
    apart: '12m',
    read: async ({ get }) => [await get(), keysOf(await get('replicas'))],
    expected: ['west', NODES]
  },
  'examples/replication/replication.aso.js': LATEST,
  'examples/self-destruct/self-destruct.aso.js': {
    // A first read would delete the message before the sides meet.
    value: { reads: 1 },
    write: ({ get }) => get(),
    expected: 'Burn after reading. You are reader 4.'
  },
  'examples/shopping-cart/cart.aso.js': CART,
  'examples/shopping-cart/crdt-cart.aso.js': CART,
  'examples/smart-replication/smart-replication.aso.js': LATEST,
  'examples/tracker/learning-tracker.aso.js': TRACKER,
  'examples/tracker/tracker.aso.js': TRACKER,
  'packages/applications/bittorrent/src/items/item.aso.js': {
    value: itemOf(0),
    write: ({ put, number }) => put(itemOf(3 - number)),
    read: async ({ get }) => (await get()).seq,
    expected: 2
  },
  'packages/applications/bittorrent/src/swarm/swarm.aso.js': {
    value: { news: { peers: peerOf(0) } },
    write: ({ put, number }) => put({ news: { peers: peerOf(number), completed: 1 } }),
    apart: '16m',
    async read({ get }) {
      const { counts, completed } = await get()
      return { counts, completed }
    },
    expected: { counts: [0, 3], completed: 2 }
  },
  [`${SERVERS}/rendezvous/trigger.aso.ts`]: {
    async write({ get, network }) {
      await get({ listen: '', end: 'name' })
      await network.advance('10m')
    },
    // What began between the two removals has ended too.
    read: ({ get }) => get({ listen: 'between', since: BEGINS + 5 * MINUTE }),
    expected: 'removed'
  },
  [`${SERVERS}/telephone/location.aso.ts`]: {
    write: ({ put, name, number }) =>
      put({ contacts: { [name]: { call: name, until: number * 20 * MINUTE } } }),
    async read({ get, node, network }) {
      const contacts = keysOf((await get()).contacts)
      await network.advance('40m')
      return { contacts, outlivesPhones: (await node.get(KEY)).found }
    },
    expected: { contacts: BOTH, outlivesPhones: false }
  },
  // The merges of these two objects forget which pages have changed, but raise the count. Each
  // proxy then drops all its copies.
  [`${SERVERS}/web-cache/changes.aso.ts`]: {
    write: ({ put, name }) => put({ pages: [name] }),
    expected: { count: 2, recent: [] }
  },
  [`${SERVERS}/web-cache/purges.aso.ts`]: {
    write: ({ put }) => put({ path: '/same' }),
    expected: { count: 2, all: 2, paths: {} }
  },
  [`${SERVERS}/web-cache/proxies.aso.ts`]: {
    write: ({ put, name }) => put({ id: name, address: name }),
    read: async ({ get }) => keysOf((await get()).proxies),
    expected: BOTH
  },
  'packages/measuring/lab/experiments/comet/lifetimes.aso.js': {
    read: async ({ get, network }) => [await get(), keysOf(stateOf(network).known)],
    expected: [[], NODES]
  },
  'packages/measuring/lab/experiments/comet/random.aso.js': {
    write: ({ get }) => get(),
    read: async ({ get, network }) => [await get(), stateOf(network).peers.sort()],
    expected: [['n1'], NODES]
  },
  'packages/tools/cli/template/object/tally.aso.ts': {
    ...COUNTER,
    read: async ({ get }) => (await get()).total
  },
  'docs/more/lab.md // reach.aso.js': ROWS,
  'docs/start/dht.md this.bid': { write: ({ put, number }) => put(3 - number), expected: 2 },
  'docs/start/safe-object.md // poll.aso.ts': {
    value: { voters: BOTH, choices: BOTH },
    write: ({ node, name }) => node.as(name).put(KEY, { value: name, update: true }),
    expected: { closed: true, votes: BOTH }
  },
  'docs/build/objects/copies.md this.gets': {
    adapt: (code) => code.replace('r: 2, w: 4', 'r: 1, w: 1'),
    value: { gets: 999 },
    write: ({ get }) => get(),
    read: async ({ get, network }) => [
      await get(),
      stateOf(network).gets,
      stateOf(network).replication.n
    ],
    expected: ['Hello world!', 1_002, 7]
  },
  'docs/build/objects/guarding.md this.author': {
    write: ({ node, name }) => node.as('ann').put(KEY, { value: { text: name }, update: true }),
    expected: { author: 'ann', text: 'east' }
  },
  'docs/build/objects/handlers.md this.createdAt': {
    isCreatedApart: true,
    read: async ({ get }) => keysOf(await get()),
    expected: ['createdAt']
  },
  'docs/build/objects/handlers.md this.count ': { ...COUNTER, expected: { count: 3 } },
  'docs/build/objects/handlers.md this.ticks': { apart: '61m', expected: { ticks: 1 } },
  'docs/build/objects/host.md this.sequence': {
    value: { maker: SIGNER.publicKey },
    write({ put, name: text, number }) {
      const sequence = 3 - number
      return put({
        text,
        sequence,
        signature: signText(JSON.stringify([KEY, sequence, text]), SIGNER.privateKey)
      })
    },
    expected: 'west'
  },
  'docs/build/objects/host.md this.subscribers': {
    async write({ put, node, network }) {
      const waiting = node.get(KEY, { wait: '1m' })
      await network.advance('1s')
      await put({ news: 'rain' })
      assert.equal((await waiting).value, 'rain')
    },
    read: async ({ network }) => stateOf(network),
    expected: { subscribers: [] }
  }
}

/**
 * The other files of objects, and why they need no row. Comet's programs are in
 * test/papers/comet/churn.test.ts.
 */
const OTHERS: Readonly<Record<string, string>> = {
  'examples/greeting/greeting.aso.js': 'changes only local',
  'examples/job-queue/job-queue.aso.ts': 'ordered',
  'examples/lease/lease.aso.js': 'ordered',
  'examples/one-time/one-time.aso.js': 'ordered',
  'examples/rate-limiter/rate-limiter.aso.js': 'changes only local',
  'examples/time-release/time-release.aso.js': 'never changes',
  'examples/tracker-objects/hide-seeds.aso.ts': 'has no state',
  'examples/tracker-objects/nearest.aso.ts': 'has no state',
  'examples/tracker-objects/own-network.aso.ts': 'has no state',
  'packages/applications/bittorrent/src/feed/feed.aso.js': 'ordered',
  'packages/node/topics/src/bucket.aso.js': 'has a test of its own below'
}

test('every file of an object has a row, or a reason to have none', () => {
  const files = globSync('{examples,packages/*/*/{src,template,experiments}}/**/*.aso.{js,ts}', {
    cwd: ROOT
  })
  const listed = [...Object.keys(SHIPPED), ...Object.keys(OTHERS)].filter(
    (name) => !name.includes(' ')
  )
  assert.deepEqual(files.map((file) => file.replaceAll(sep, '/')).sort(), listed.sort())
})

for (const [source, shipped] of Object.entries(SHIPPED))
  test(`after a partition: ${source}`, async () => {
    const {
      value,
      isCreatedApart,
      write,
      apart = '11m',
      read = ({ get }) => get(),
      expected
    } = shipped
    const shown = await codeOf(source)
    const code = shipped.adapt?.(shown) ?? shown
    const object = {
      code,
      signature: signCode(code, OPERATOR.privateKey),
      ...(value !== undefined && { value })
    }
    await using network = await start()
    const sides = sidesOf(network)
    const [west] = sides
    if (!isCreatedApart) await west.node.as('ann').put(KEY, object)
    await split(network)
    for (const side of sides) {
      if (isCreatedApart) await side.node.put(KEY, object)
      await write?.(side)
      await network.advance(10)
    }
    await network.advance(apart)
    await heal(network, KEY)
    assert.deepEqual(await read(west), expected)
    assert.equal((await west.node.get(KEY)).siblings, undefined)
    assert.deepEqual(
      network.logs(KEY).filter(({ failed }) => failed),
      []
    )
  })

for (const isCreatedApart of [false, true])
  test(`after a partition: a topic${isCreatedApart ? ' that both sides have created' : ''}`, async () => {
    await using network = await start()
    const [west] = sidesOf(network)
    if (!isCreatedApart) await west.node.topics.announce('news')
    await split(network)
    for (const node of network.nodes) await node.topics.announce('news')
    await network.advance('16m')
    network.heal()
    await network.advance('2m')
    const peers = await west.node.topics.find('news', { includeSelf: true })
    assert.equal(peers.length, 2)
    const key = rootOf('news')
    assert.deepEqual(
      network.replicas(key).map(({ versions }) => versions.length),
      [1, 1]
    )
  })

test('after a partition: the chat room, which is a class', async () => {
  await using network = await start()
  const [west, east] = sidesOf(network)
  const code = await codeOf('examples/chat-room/chat-room.ts')
  await west.node.classes.deploy('chat', { code })
  const room = ({ node }: Side) => node.object<ChatRoom>('chat', 'lobby')
  for (const side of [west, east]) await room(side).read()
  await split(network)
  for (const side of [west, east]) await room(side).say(side.name, side.name, 'hello')
  network.heal()
  await network.advance('2m')
  assert.deepEqual((await room(west).read()).map(({ name }) => name).sort(), BOTH)
})

/** Two nodes that each have a copy, and each serve alone. */
function start(): Promise<TestNetwork> {
  const quorum = { n: 2, r: 1, w: 1 }
  return createTestNetwork({
    nodes: 2,
    ...quorum,
    time: BEGINS,
    operatorKeys: [OPERATOR.publicKey],
    story: false
  })
}

function sidesOf(network: TestNetwork): [west: Side, east: Side] {
  const sideOf = (name: Side['name'], number: Side['number']): Side => {
    const node = network.nodes[number - 1]!
    const user = node.as('ann')
    return {
      ...{ name, number, node, network },
      put: (value) => user.put(KEY, { value, update: true }),
      get: async (payload) => (await user.get(KEY, payload === undefined ? {} : { payload })).value
    }
  }
  return [sideOf('west', 1), sideOf('east', 2)]
}

async function split(network: TestNetwork): Promise<void> {
  await network.advance('1s')
  network.partition([network.nodes[0]!])
  await network.advance('20s')
}

/** Ends the partition, and waits until both nodes have the same single version. */
async function heal(network: TestNetwork, key: string): Promise<void> {
  network.heal()
  await network.until(() => {
    const [west, east] = network.replicas(key).map(({ versions }) => versions)
    return west?.length === 1 && isDeepStrictEqual(west, east)
  }, '5m')
}

// biome-ignore lint/suspicious/noExplicitAny: the objects have states of every form
function stateOf(network: TestNetwork): any {
  return network.replicas(KEY)[0]!.versions[0]!.state
}

async function codeOf(source: string): Promise<string> {
  const [, path, word] = /^(\S+) (.+)$/.exec(source) ?? []
  if (path === undefined) return readObject(join(ROOT, source))
  const { text } =
    pageOf(path).blocks.find((block) => block.text.includes(word!)) ??
    assert.fail(`no block has ${word}`)
  if (!text.includes('import ')) return /`(export default.*?)`/s.exec(text)?.[1] ?? text
  return stripTypeScriptTypes(text.replace(/^import .*$/m, ''))
}

/** An item of BEP 44 with this number. */
function itemOf(seq: number): Value {
  const v = `i${seq}e`
  const bytesOf = (text: string) => Uint8Array.fromBase64(text, { alphabet: 'base64url' })
  const sig = signText(`3:seqi${seq}e1:v${v}`, SIGNER.privateKey)
  return { v: new TextEncoder().encode(v), k: bytesOf(SIGNER.publicKey), seq, sig: bytesOf(sig) }
}

/** A swarm's record of a leecher. */
function peerOf(number: number): Uint8Array {
  return Uint8Array.of(10, 0, 0, number, ...Array(12).fill(0))
}
