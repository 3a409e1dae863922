// What differs on an open network: the rules that the test network then has, what a deploy says of
// them, and the listings that are partial.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork, type TestNetwork, type TestNode } from '@halley/testing'
import { classCode, counterCode, MERGING } from '../../support/class-code.ts'

const IDS = [...'abcdefghijkl']

const player = (key = "'score'", members = '') =>
  classCode(`import { indexes, query } from 'halley-dht/object'
    export default class Player {
      score = 0
      level = 0
      static indexes = indexes({ best: { key: [${key}] } })
      static async top() { return (await query(Player, 'best', { reverse: true, limit: 1 })).items[0].id }
      win(points: number) { this.score += points }
      ${members}
    }`)

async function withPlayers({ nodes }: TestNetwork): Promise<readonly [TestNode, TestNode]> {
  const [first, second] = nodes as [TestNode, TestNode]
  await first.classes.deploy('player', { code: await player() })
  for (const [at, id] of IDS.entries()) await first.classes.call('player', id, 'win', [at + 1])
  return [first, second]
}

async function warningsOf(
  { nodes }: TestNetwork,
  name: string,
  code: Promise<string>
): Promise<string> {
  return (await nodes[0]!.classes.deploy(name, { code: await code })).warnings!.join('\n')
}

test('a class has the limits of a stranger, and its first deploy says so', async () => {
  const busy = 'spin() { for (let at = 0; at < 100_000; at++); }'
  await using open = await createTestNetwork({ nodes: 3, open: true })
  assert.match(await warningsOf(open, 'counter', counterCode(1, busy)), /only 100,000 instructions/)
  assert.doesNotMatch(await warningsOf(open, 'counter', counterCode(2, busy)), /instructions/)
  await assert.rejects(open.nodes[0]!.classes.call('counter', 'a', 'spin'), {
    code: 'INSTRUCTIONS_EXCEEDED'
  })
})

test('a deploy names each feature that will not work, and only on an open network', async () => {
  const withHost = (members: string) =>
    classCode(
      `import { comet, limits } from 'halley-dht/object'\nexport default class Thing { ${members} }`
    )
  const features = [
    ['index', player(), /queries of indexes fail/],
    [
      'cache',
      withHost("read() { return comet.cached('one', () => 1) }"),
      /comet.cached keeps nothing/
    ],
    [
      'limits',
      withHost('static limits = limits({ instructions: 5_000 })'),
      /static limits has no effect/
    ]
  ] as const
  await using open = await createTestNetwork({ nodes: 3, open: true })
  await using closed = await createTestNetwork({ nodes: 3 })
  for (const [name, code, own] of features) {
    const said = await warningsOf(open, name, code)
    for (const [, , warning] of features) assert.equal(warning.test(said), warning === own, said)
    assert.equal(await warningsOf(closed, name, code), '')
  }
  // Each node is a member of every group here, so the class is not refused: it works.
  await open.nodes[0]!.classes.call('index', 'ann', 'win', [1])
  assert.equal((await open.nodes[2]!.classes.callQuery('index', 'top')).value, 'ann')
  const code = await classCode('export default async function flow() { return 1 }')
  await assert.rejects(
    open.nodes[0]!.classes.deploy('flow', { code }),
    /workflows need a private cluster/
  )
})

test('each node counts its part of the instances and index entries, and marks it', async () => {
  await using network = await createTestNetwork({ open: true })
  const [first] = await withPlayers(network)
  await first.classes.deploy('merging', { code: await counterCode(1, MERGING) })
  for (const id of IDS) await first.classes.call('merging', id, 'add')
  await network.advance('1s')
  const sums = { player: 0, merging: 0, entries: 0, keys: 0 }
  for (const { classes, ordered } of network.nodes) {
    for (const name of ['player', 'merging'] as const) {
      const [status, page] = [await classes.status(name), await classes.instances(name)]
      assert.deepEqual(
        [page.instances.length, page.isPartial],
        [status.instances, status.isPartial]
      )
      assert.equal(status.isPartial, status.silent.length > 0 || undefined)
      sums[name] += status.instances
    }
    const { indexes = [], silent } = await classes.status('player')
    assert.deepEqual([indexes[0]?.state, indexes[0]?.silent ?? []], ['ready', silent])
    sums.entries += indexes[0]!.entries
    const listed = await ordered.keys({ partial: true })
    assert.deepEqual(listed.silent ?? [], silent)
    sums.keys += listed.keys.length
    if (silent.length === 0) continue
    // A program that has not asked for a part must not take one for the whole.
    await assert.rejects(ordered.keys(), { code: 'NOT_A_HOME' })
    await assert.rejects(classes.callQuery('player', 'top'), { code: 'NOT_A_HOME' })
  }
  const [members, copies] = [
    3 * IDS.length,
    IDS.flatMap((id) => network.replicas(`merging/${id}`)).length
  ]
  assert.deepEqual(sums, { player: members, merging: copies, entries: members, keys: members })
})

test('a node that allowExport names runs queries, and only it retires a replaced index', async () => {
  await using network = await createTestNetwork({ open: true, allowExport: ['n1'] })
  const [other, named] = await withPlayers(network)
  assert.equal((await named.classes.callQuery('player', 'top')).value, 'l')
  const { instances, isPartial } = await named.classes.status('player')
  assert.deepEqual([instances, isPartial], [IDS.length, undefined])

  named.crash()
  await network.advance('10s')
  await other.classes.deploy('player', { code: await player("'score', 'level'") })
  const isRetired = async () => (await other.classes.list())[0]?.versions.at(-1)?.isIndexed === true
  await network.advance('5s')
  assert.equal(await isRetired(), false)
  named.restart()
  await network.until(isRetired, '5m')
  assert.equal((await named.classes.callQuery('player', 'top')).value, 'l')
})

test('a node that allowQuery names reads and watches indexes, and has no other right', async () => {
  await using network = await createTestNetwork({ open: true, allowQuery: ['n1'], story: false })
  const [other, named] = await withPlayers(network)
  await assert.rejects(other.classes.callQuery('player', 'top'), {
    code: 'NOT_A_HOME',
    message: /--allow-query/
  })
  await using watch = named.classes.watchQuery('player', 'top')
  assert.deepEqual((await watch.next()).value, { value: 'l' })
  await other.classes.call('player', 'a', 'win', [100])
  assert.deepEqual((await watch.next()).value, { value: 'a' })

  const visible = (await named.classes.instances('player')).instances.map(({ id }) => id)
  const key = `player/${IDS.find((id) => !visible.includes(id))}`
  await assert.rejects(named.ordered.exportOne(key), { code: 'NOT_A_HOME' })
  await assert.rejects(named.ordered.cancel(key), { code: 'NOT_A_HOME' })
  const { versions } = (await named.ordered.exportOne(`player/${visible[0]}`)).objects[0]!
  await assert.rejects(named.ordered.import(key, versions), { code: 'NOT_OWNER' })
})

test('with only allowQuery, a query fails until an upgrade of indexed fields has ended', async () => {
  await using network = await createTestNetwork({ open: true, allowQuery: ['*'], story: false })
  const [{ classes }] = await withPlayers(network)
  const code = await player("'score', 'level'", 'onUpgrade() { this.score *= -1 }')
  assert.doesNotMatch(
    (await classes.deploy('player', { code, percent: 50 })).warnings!.join(),
    /NOT_A_HOME/
  )
  await assert.rejects(classes.callQuery('player', 'top'), {
    code: 'INDEX_BUILDING',
    message: /may not copy/
  })
  await classes.deploy('player', { code })
  await network.until(
    async () => (await classes.list())[0]?.versions.at(-1)?.isIndexed === true,
    '5m'
  )
  for (const node of network.nodes)
    assert.equal((await node.classes.callQuery('player', 'top')).value, 'a')
})

test('the nodes take turns to upgrade and to remove the instances that only they can list', async () => {
  await using network = await createTestNetwork({ open: true, story: false })
  const { classes } = network.nodes[0]!
  const versions = async (name: string): Promise<number[]> => {
    const pages = await Promise.all(network.nodes.map((node) => node.classes.instances(name)))
    return [...new Set(pages.flatMap(({ instances }) => instances.map(({ version }) => version)))]
  }
  for (const [name, members] of Object.entries({ ordered: '', merging: MERGING })) {
    await classes.deploy(name, { code: await counterCode(1, members) })
    for (const id of IDS) await classes.call(name, id, 'add')
    await classes.deploy(name, { code: await counterCode(2, members) })
    await network.until(async () => (await classes.list())[0]?.state === 'current', '5m')
    await network.advance('1s')
    assert.deepEqual(await versions(name), [2])
    await classes.remove(name)
    await network.until(async () => (await classes.list()).length === 0, '5m')
    const space = members === '' ? network.nodes[1]!.ordered : network.nodes[1]!
    for (const id of IDS) assert.equal((await space.get(`${name}/${id}`)).found, false)
  }
})

test('allowExport takes the names of nodes', async () => {
  await assert.rejects(
    createTestNetwork({ open: true, allowExport: ['n9'] }),
    /allowExport names n9/
  )
})
