// What classes need of real nodes: announcements, the disk, and exports. The test network has the
// rest (classes.test.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type {
  ExportedObject,
  HalleyNode,
  ObjectStore
} from '../../../packages/interfaces/library/src/index.ts'
import { type Counter, counterCode, MERGING } from '../../support/class-code.ts'
import { IMPATIENT, Nodes } from '../../support/ordered-nodes.ts'
import { eventually, until } from '../../support/wait.ts'

const counter = (node: HalleyNode, name = 'counter') => node.object<Counter>(name, 'c')

async function exportOf(space: ObjectStore): Promise<ExportedObject[]> {
  const objects: ExportedObject[] = []
  for (let page = await space.export(); ; page = await space.export(page.next)) {
    objects.push(...page.objects)
    if (page.next === undefined) return objects
  }
}

test('a deploy reaches all nodes, also one that was down, and an export restores it elsewhere', async () => {
  await using nodes = new Nodes()
  await nodes.start('abcd')
  const deploy = async (at: string, edition: number) => {
    await nodes.at(at).classes.deploy('counter', { code: await counterCode(edition) })
    await nodes.at(at).classes.deploy('merging', { code: await counterCode(edition, MERGING) })
  }
  await deploy('a', 1)
  await nodes.whole()
  for (const name of ['counter', 'merging'])
    for (const node of nodes.all) await counter(node, name).add()
  await nodes.stop('d')
  await deploy('b', 2)
  await nodes.start('d')
  await until(
    async () => (await nodes.at('a').classes.list()).every(({ state }) => state === 'current'),
    'the sweeps to end'
  )
  for (const name of ['counter', 'merging']) {
    const { instances, outdated } = await nodes.at('c').classes.status(name)
    assert.deepEqual([instances, outdated], [1, 0])
    await until(
      async () => (await nodes.at('d').object<Counter>(name, 'absent').edition()) === 2,
      'd to know the version'
    )
  }
  assert.deepEqual(
    (await nodes.at('a').ordered.keys()).keys.map(({ key }) => key),
    ['counter/c']
  )

  await using others = new Nodes({ n: 1, r: 1, w: 1 })
  await others.start('x')
  const [from, to] = [nodes.at('a'), others.at('x')]
  for (const { key, versions } of await exportOf(from.ordered))
    await to.ordered.import(key, versions)
  for (const { key, versions } of await exportOf(from)) await to.import(key, versions)
  // Each of the four nodes had added one before the export.
  for (const name of ['counter', 'merging'])
    assert.deepEqual([await counter(to, name).add(), await counter(to, name).edition()], [5, 2])
})

test('a node that never ran a class runs it after a restart, without any majority', async () => {
  await using nodes = new Nodes({ r: 1, w: 1 })
  await nodes.start('abc')
  await nodes.at('a').classes.deploy('counter', { code: await counterCode(1, MERGING) })
  // The catalog is stored after the sources.
  await until(
    () => Buffer.concat([...nodes.at('c').copy()]).includes('class catalog'),
    'c to store the class'
  )
  await nodes.stop()
  await nodes.start('c', IMPATIENT)
  await counter(nodes.at('c')).add()
  assert.equal(await counter(nodes.at('c')).read(), 1)
})

test('a malformed catalog ends no node, and a deploy still works', async () => {
  await using nodes = new Nodes({ n: 1, r: 1, w: 1 })
  await nodes.start('a')
  const { classes, ordered } = nodes.at('a')
  const version = { version: 1, hash: 'f'.repeat(64), deployedAt: 0 }
  const record = {
    ordered: true,
    versions: [version],
    percent: 100,
    stable: 1,
    methods: [],
    state: 'upgrading',
    failures: []
  }
  const odd = [null, 1, 'text', [], [null], [{}], { length: 1 }, 2n ** 70n, new Uint8Array(1)]
  const records = [
    ...odd,
    ...Object.keys(record).flatMap((name) => odd.map((value) => ({ ...record, [name]: value })))
  ]
  for (const value of [
    ...odd,
    Object.fromEntries(records.map((one, at) => [`c${at}`, one])),
    { record }
  ]) {
    await ordered.import('halley:classes', [{ value }])
    await classes.list()
  }
  await assert.rejects(classes.call('record', 'c', 'add'), { code: 'CLASS_UNAVAILABLE' })
  await classes.deploy('counter', { code: await counterCode(1) })
  assert.equal(await counter(nodes.at('a')).add(), 1)
})

test('in an open network, a node that may export counts all instances', async () => {
  await using nodes = new Nodes({ listen: ['/dns4/localhost/tcp/0'], n: 1, r: 1, w: 1 })
  await nodes.start('a')
  const allowExport = [nodes.at('a').id]
  await nodes.stop()
  await nodes.start('ab', { allowExport })
  const deployer = nodes.at('b')
  for (const edition of [1, 2])
    for (const [name, options] of Object.entries({ counter: undefined, merging: MERGING })) {
      const code = await counterCode(edition, options)
      await eventually(() => deployer.classes.deploy(name, { code }))
      if (edition === 1) for (const id of 'abcdef') await deployer.object<Counter>(name, id).add()
    }
  await until(
    async () => (await deployer.classes.list()).every(({ state }) => state === 'current'),
    'the sweeps to end'
  )
  for (const name of ['counter', 'merging'])
    assert.partialDeepStrictEqual(await nodes.at('a').classes.status(name), {
      instances: 6,
      outdated: 0
    })
  assert.equal(nodes.logged('b', 'classes-delayed'), false)
})

test('five nodes of an open network finish sweeps, although none may list all instances', async () => {
  const tuning = { orderedGroups: 8 }
  await using nodes = new Nodes({ listen: ['/dns4/localhost/tcp/0'], n: 2, r: 1, w: 2, tuning })
  await nodes.start('abcde')
  await nodes.found(2)
  const deployer = nodes.at('b')
  const { classes } = deployer
  const kinds = Object.entries({ counter: undefined, merging: MERGING })
  const ids = [...'abcdefghijklmnopqrst']
  for (const edition of [1, 2])
    for (const [name, members] of kinds) {
      await classes.deploy(name, { code: await counterCode(edition, members) })
      if (edition === 1) for (const id of ids) await deployer.object<Counter>(name, id).add()
    }
  await until(
    async () => (await classes.list()).every(({ state }) => state === 'current'),
    'the sweeps to end'
  )
  for (const [name] of kinds) {
    const pages = await Promise.all(nodes.all.map((node) => node.classes.instances(name)))
    assert.ok(
      pages.some(({ silent }) => silent.length > 0),
      'listings are refused'
    )
    const found = pages.flatMap(({ instances }) =>
      instances.map(({ id, version }) => `${id} ${version}`)
    )
    assert.deepEqual(new Set(found), new Set(ids.map((id) => `${id} 2`)))
    await classes.remove(name)
  }
  await until(async () => (await classes.list()).length === 0, 'the removals to end')
  for (const id of ids) {
    assert.equal((await deployer.ordered.get(`counter/${id}`)).found, false)
    assert.equal((await deployer.get(`merging/${id}`)).found, false)
  }
})
