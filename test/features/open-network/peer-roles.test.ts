// What a peer gets from nodes without a secret. The nodes listen on `localhost` by its name, so
// they count as reachable by strangers.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { EVERYWHERE, encodeValue, type Message, type ObjectRecord } from '@halley/model'
import type {
  CreateNodeOptions,
  HalleyNode
} from '../../../packages/interfaces/library/src/index.ts'
import { checkOptions } from '../../../packages/node/node/src/start/mistakes.ts'
import { classCode } from '../../support/class-code.ts'
import { type ModifiedNode, startModifiedNodes } from '../../support/modified-nodes.ts'
import { eventually, LIMIT_MS, until } from '../../support/wait.ts'

const OPEN = { listen: ['/dns4/localhost/tcp/0'] }
const ALONE = { n: 1, r: 1, w: 1 }
const PATIENT = { replicaTimeoutMs: LIMIT_MS, requestTimeoutMs: LIMIT_MS, orderedGroups: 1 }

async function started(
  t: TestContext,
  count: number,
  options: CreateNodeOptions
): Promise<ModifiedNode[]> {
  const nodes = await startModifiedNodes(count, {
    ...options,
    tuning: { ...PATIENT, ...options.tuning }
  })
  t.after(() => Promise.all(nodes.map(({ node }) => node.stop())))
  return nodes
}

/** Keys for which these nodes come first in the preference list, in this order. */
async function keysAt(count: number, ...order: readonly ModifiedNode[]): Promise<string[]> {
  const keys: string[] = []
  for (let at = 0; keys.length < count; at++) {
    const list = await order[0]?.node.lookup(`key ${at}`)
    if (order.every(({ node }, rank) => list?.[rank] === node.id)) keys.push(`key ${at}`)
  }
  return keys
}

/** A stored object with a value of this many bytes, as one node sends it to another. */
function recordOf(bytes: number): ObjectRecord {
  const dot = { actor: 'a'.repeat(16), counter: 1 }
  const state = encodeValue(new Uint8Array(bytes))
  return {
    context: { [dot.actor]: 1 },
    siblings: [{ dot, kind: 'value', born: dot.actor, writtenAt: Date.now(), state }]
  }
}

function outcomeOf(answer: Message): string {
  return answer.type === 'failed' ? answer.failure.code : answer.type
}

async function exportedKeys(
  node: HalleyNode
): Promise<{ keys: string[]; silent: readonly string[] }> {
  const { objects, silent } = await node.export()
  return { keys: objects.map(({ key }) => key), silent }
}

test('a peer that is not a home can neither list nor read a copy, but its clients are served', async (t) => {
  const [home, stranger] = (await started(t, 2, { ...OPEN, ...ALONE })) as [
    ModifiedNode,
    ModifiedNode
  ]
  const [key = ''] = await keysAt(1, home)
  const watch = stranger.node.watch(key)
  await watch.next()
  const attached: Message[] = []
  home.rewrite = (message) => {
    if (message.type === 'present' && message.record !== undefined) attached.push(message)
    return message
  }
  await stranger.node.put(key, {
    code: 'export default { password: "sesame", onGet: () => "closed" }'
  })
  assert.deepEqual([(await watch.next()).value?.value, attached], ['closed', []])
  assert.equal((await stranger.node.get(key)).value, 'closed')
  const ask = (message: Message) => stranger.ask(home.node.id, message)
  assert.equal(outcomeOf(await ask({ type: 'read', id: 0, key })), 'NOT_A_HOME')
  assert.equal(outcomeOf(await ask({ type: 'read-many', id: 0, keys: [key] })), 'NOT_A_HOME')
  assert.equal(
    outcomeOf(await ask({ type: 'list', id: 0, n: 1, regions: [EVERYWHERE] })),
    'NOT_A_HOME'
  )
  assert.partialDeepStrictEqual(await ask({ type: 'list', id: 0, n: 1, regions: [0b10, 0b11] }), {
    type: 'listing',
    digests: new Uint8Array(0)
  })
  assert.deepEqual(await exportedKeys(stranger.node), { keys: [], silent: [home.node.id] })

  await eventually(() => home.node.ordered.set('ordered', 1))
  const listings = () => Promise.allSettled([home, stranger].map(({ node }) => node.ordered.keys()))
  await until(async () => {
    const outcomes = (await listings()).map((one) =>
      one.status === 'fulfilled' ? one.value.keys.length : one.reason.code
    )
    return outcomes.sort().join() === '1,NOT_A_HOME'
  }, 'only the member of the group to list it')
})

test('an import through a stranger takes a free key, but replaces a guarded object only if the homes have named that node', async (t) => {
  for (const allowExport of [[], ['*']]) {
    const [home, stranger] = (await started(t, 2, { ...OPEN, ...ALONE, allowExport })) as [
      ModifiedNode,
      ModifiedNode
    ]
    const [guarded = '', plain = '', free = ''] = await keysAt(3, home)
    await home.node.put(guarded, {
      code: 'export default { onGet: () => "mine", onUpdate: () => null }'
    })
    await home.node.set(plain, 'theirs')
    const versions =
      (await home.node.export()).objects.find(({ key }) => key === plain)?.versions ?? []
    for (const key of [free, plain]) await stranger.node.import(key, versions)
    assert.equal((await home.node.get(free)).value, 'theirs')
    if (allowExport.length > 0) await stranger.node.import(guarded, versions)
    else {
      await assert.rejects(stranger.node.import(guarded, versions), { code: 'REFUSED' })
      assert.equal((await home.node.get(guarded)).value, 'mine')
      await home.node.import(guarded, versions)
    }
    assert.equal((await home.node.get(guarded)).value, 'theirs')
  }
})

test('the right to query opens the indexes of a home, and none of its copies', async (t) => {
  const [home, stranger] = (await started(t, 2, { ...OPEN, ...ALONE, allowQuery: ['*'] })) as [
    ModifiedNode,
    ModifiedNode
  ]
  const code = await classCode(`import { indexes } from 'halley-dht/object'
    export default class Lot { price = 0; static indexes = indexes({ all: { key: ['price'] } }); bid() { this.price++ } }`)
  await home.node.classes.deploy('lot', { code })
  await home.node.classes.call('lot', 'one', 'bid')
  for (const { node } of [home, stranger]) assert.equal(await node.classes.count('lot', 'all'), 1)
  const [key = ''] = await keysAt(1, home)
  await home.node.set(key, 1)
  assert.deepEqual(await exportedKeys(stranger.node), { keys: [], silent: [home.node.id] })
})

test('a node without a secret warns if it lets everybody export', () => {
  const warningsOf = (options: CreateNodeOptions): string => {
    const messages: string[] = []
    checkOptions({ ...options, log: ({ message }) => messages.push(message) })
    return messages.join()
  }
  assert.match(
    warningsOf({ allowExport: ['*'] }),
    /any stranger .* replace all its objects.* --allow-query/
  )
  assert.equal(warningsOf({ allowExport: ['*'], secrets: ['a secret of the cluster'] }), '')
  assert.equal(warningsOf({ allowExport: ['one'], allowQuery: ['*'] }), '')
})

test('homes repair each other, and an export works where it is allowed, with a secret, and on loopback', async (t) => {
  const [first, second] = (await started(t, 2, { ...OPEN, n: 2, r: 1, w: 1 })) as [
    ModifiedNode,
    ModifiedNode
  ]
  await second.ask(first.node.id, {
    type: 'write',
    id: 0,
    key: 'only at the first',
    record: recordOf(1)
  })
  await until(
    async () => (await second.node.repair()) && second.node.status().records === 1,
    'anti-entropy'
  )

  for (const options of [
    { ...OPEN, allowExport: ['*'] },
    { ...OPEN, secrets: ['a secret of the cluster'] },
    {}
  ]) {
    const [home, exporter] = (await started(t, 2, { ...options, ...ALONE })) as [
      ModifiedNode,
      ModifiedNode
    ]
    const keys = await keysAt(1, home)
    await home.node.set(keys[0] as string, 1)
    assert.deepEqual(await exportedKeys(exporter.node), { keys, silent: [] })
  }
})

test('a node takes copies only of keys that it should hold', async (t) => {
  const nodes = await started(t, 3, ALONE)
  const [key = ''] = await keysAt(1, nodes[0] as ModifiedNode)
  const list = await nodes[0]?.node.lookup(key)
  const [home = '', next = '', far = ''] = list ?? []
  const write = async (to: string, hint?: string) =>
    outcomeOf(
      await (nodes[0] as ModifiedNode).ask(to, {
        type: 'write',
        id: 0,
        key,
        record: recordOf(1),
        ...(hint && { hint })
      })
    )
  // Until its ranges are up to date, a node may take itself for a home.
  await until(
    async () =>
      (await nodes[0]
        ?.ask(far, { type: 'versions', id: 0, n: 1, key })
        .then((known) => known.type === 'known' && !known.home)) === true
  )
  assert.deepEqual(
    [await write(far), await write(far, 'nobody'), await write(next), await write(far, home)],
    ['NOT_A_HOME', 'NOT_A_HOME', 'stored', 'stored']
  )
})

test('one peer cannot fill a node, and all together cannot exceed its storage', async (t) => {
  const storageBytes = 1_000_000
  const [home, ...peers] = (await started(t, 3, { ...ALONE, tuning: { storageBytes } })) as [
    ModifiedNode,
    ModifiedNode,
    ModifiedNode
  ]
  const keys = await keysAt(60, home)
  const used: number[] = []
  for (const peer of peers) {
    const outcomes = new Set<string>()
    for (const key of keys.splice(0, 30))
      outcomes.add(
        outcomeOf(
          await peer.ask(home.node.id, { type: 'write', id: 0, key, record: recordOf(50_000) })
        )
      )
    assert.deepEqual([...outcomes], ['stored', 'STORAGE_EXCEEDED'])
    used.push(home.node.status().budgets.storedBytes)
  }
  const [alone = 0, both = 0] = used
  assert.ok(alone <= 0.8 * storageBytes && both > alone && both <= storageBytes, String(used))
})

test('gets through every node see a write that two full homes have refused', async (t) => {
  const nodes = await started(t, 4, { tuning: { storageBytes: 100_000 } })
  const key = 'grows'
  const list = await (nodes[0] as ModifiedNode).node.lookup(key)
  nodes.sort((a, b) => list.indexOf(a.node.id) - list.indexOf(b.node.id))
  const [coordinator, second, third] = nodes as [ModifiedNode, ModifiedNode, ModifiedNode]
  await coordinator.node.set(key, 'old')
  await coordinator.node.repair(key)
  for (const home of [second, third]) {
    const [filler = ''] = await keysAt(1, home)
    await home.node.put(filler, { value: new Uint8Array(70_000), ...ALONE })
  }
  const value = 'new'.repeat(15_000)
  await coordinator.node.set(key, value)
  await until(
    () => [second, third].every(({ node }) => node.status().counters.storageFull),
    'both refusals'
  )
  // The first home would coordinate, and has the write.
  await coordinator.node.stop()
  for (const { node } of nodes.slice(1))
    assert.equal((await eventually(() => node.get(key))).value, value)
})
