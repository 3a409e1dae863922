// Tests sweeps, the background passes that upgrade idle instances to the latest version of their
// class. They must reach every instance, however it came into the cluster. No test here calls an
// instance after the deploy, since that would upgrade it too.

import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { orderedKey } from '@halley/model'
import { groupOf } from '@halley/node/cores'
import type {
  ExportedObject,
  HalleyNode,
  ObjectStore
} from '../../../packages/interfaces/library/src/index.ts'
import { saveCopy } from '../../../packages/interfaces/library/src/internal.ts'
import { type Counter, counterCode, MERGING } from '../../support/class-code.ts'
import { nonEmpty } from '../../support/non-empty.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { forReleaseIf } from '../../support/release.ts'
import { eventually, until } from '../../support/wait.ts'

/**
 * The classes of each test, with their extra members. `counter` is ordered, and `merging` is not.
 */
const KINDS = { counter: '', merging: MERGING }
const IDS = [...'abcdefgh']

async function deploy({ classes }: HalleyNode, edition: number, members = ''): Promise<void> {
  for (const [name, kind] of Object.entries(KINDS)) {
    const code = await counterCode(edition, `${kind}\n${members}`)
    await eventually(() => classes.deploy(name, { code }))
  }
}

async function create(node: HalleyNode): Promise<void> {
  for (const name of Object.keys(KINDS))
    for (const id of IDS) await eventually(() => node.object<Counter>(name, id).add())
}

/**
 * Waits until the sweeps have ended, and the latest version of each class has this many instances.
 */
async function swept(
  { classes }: HalleyNode,
  count = IDS.length,
  names = Object.keys(KINDS)
): Promise<void> {
  for (const name of names)
    await eventually(async () => {
      const { state, stalled, outdated, versions } = await classes.status(name)
      assert.deepEqual(
        [name, stalled ?? state, outdated, versions.at(-1)?.instances],
        [name, 'current', 0, count]
      )
    })
}

async function exportOf(node: HalleyNode): Promise<ExportedObject[]> {
  const objects: ExportedObject[] = []
  for (const space of [node, node.ordered] as ObjectStore[])
    for (let page = await space.export(); ; page = await space.export(page.next)) {
      objects.push(...page.objects)
      if (page.next === undefined) break
    }
  return objects
}

async function importInto(node: HalleyNode, objects: readonly ExportedObject[]): Promise<void> {
  for (const { key, versions, ordered } of objects)
    await (ordered ? node.ordered : node).import(key, versions)
}

const isInstance = ({ key }: ExportedObject): boolean => !key.startsWith('halley:')

for (const placement of ['xor', 'ring'] as const)
  test(
    forReleaseIf(
      placement === 'ring',
      `${placement}: imported instances are swept, also if the importing node stops`
    ),
    async () => {
      await using nodes = new Nodes({ placement })
      await nodes.start('abcde')
      const node = nodes.at('a')
      await deploy(node, 1)
      await nodes.whole()
      await create(node)
      const objects = await exportOf(node)
      await deploy(node, 2)
      await swept(node)
      await importInto(nodes.at('b'), objects)
      await swept(node)
      await importInto(nodes.at('b'), objects.filter(isInstance))
      if (placement === 'xor') {
        await nodes.stop('b')
        await nodes.start('b')
      }
      await swept(node)
    }
  )

test('a sweep waits for the code of imported instances, and overtakes versions that it does not know', async () => {
  await using nodes = new Nodes({ n: 1, r: 1, w: 1 })
  await nodes.start('a')
  await using others = new Nodes({ n: 1, r: 1, w: 1 })
  await others.start('x')
  const [here, there] = [nodes.at('a'), others.at('x')]
  const gift = 'gift = 1; take() { delete this.gift } has() { return "gift" in this }'
  for (const edition of [1, 2]) await deploy(here, edition, gift)
  await deploy(there, 11, gift)
  for (const name of Object.keys(KINDS)) await there.classes.call(name, 'a', 'take')
  const objects = await exportOf(there)
  await importInto(here, [
    ...objects.filter(isInstance),
    ...objects.filter((one) => !isInstance(one))
  ])
  await swept(here, 1)
  for (const name of Object.keys(KINDS))
    assert.equal((await here.classes.call(name, 'a', 'has')).value, false)

  for (const edition of [12, 13, 14]) await deploy(there, edition, gift)
  await swept(there, 1)
  await importInto(here, (await exportOf(there)).filter(isInstance))
  await swept(here, 1)
  for (const name of Object.keys(KINDS))
    assert.equal(await here.object<Counter>(name, 'a').edition(), 2)
})

/**
 * Makes `z`, a node that the others do not know, and that has instances of version 1 which they
 * have never seen.
 */
async function withAbsentee(nodes: Nodes, names: string): Promise<void> {
  await nodes.start(names)
  await deploy(nodes.at('a'), 1)
  await eventually(() => nodes.at('a').object<Counter>('merging', 'pattern').add())
  const [pattern] = (await nodes.at('a').exportOne('merging/pattern')).objects.flatMap(
    ({ versions }) => versions
  )
  await nodes.at('a').delete('merging/pattern')
  // The catalog is stored after the sources.
  await until(
    () => Buffer.concat([...nodes.at('a').copy()]).includes('"merging":{'),
    'a to store the class'
  )
  await nodes.whole()
  // A copy of a ring's member takes no writes while the others are down.
  if (nodes.at('a').ring() === undefined)
    await saveCopy(nodes.folderOf('z'), Readable.from([...nodes.at('a').copy()]))
  await nodes.stop()
  await nodes.start('z')
  for (const id of IDS)
    await eventually(() =>
      nodes.at('z').import(`merging/${id}`, [{ ...pattern, value: { count: id === 'h' ? 2 : 1 } }])
    )
  await nodes.stop()
  await nodes.start(names)
}

for (const placement of ['xor', 'ring'] as const)
  test(
    forReleaseIf(
      placement === 'ring',
      `${placement}: the instances that a node brings or hands over after the sweep are upgraded`
    ),
    async () => {
      await using nodes = new Nodes({ placement, r: 1, w: 1 })
      await withAbsentee(nodes, 'abcd')
      await deploy(nodes.at('a'), 2, 'onUpgrade() { if (this.count > 1) return null }')
      await swept(nodes.at('a'), 0)
      await nodes.start('z')
      await eventually(async () => {
        const { versions, failures } = await nodes.at('a').classes.status('merging')
        assert.deepEqual(
          [versions.map(({ instances }) => instances), failures.map(({ id }) => id)],
          // The instance `h` has the count 2, so it refuses the upgrade and stays at version 1.
          [[1, 7], ['h']]
        )
      })
    }
  )

test('a node that has missed the removal of a class deletes its instances, also those that it hands over', async () => {
  await using nodes = new Nodes({ r: 1, w: 1 })
  await withAbsentee(nodes, 'abc')
  await eventually(() => nodes.at('a').classes.remove('merging'))
  await until(async () => (await nodes.at('a').classes.list()).length === 1, 'the removal to end')
  await nodes.start('z')
  const isEmpty = async (name: string) => (await nodes.at(name).export()).objects.length === 0
  await until(() => isEmpty('z'), 'the instances to leave z')
  await until(
    async () => (await Promise.all([...'abc'].map(isEmpty))).every(Boolean),
    'the instances to go'
  )
})

test('a recovery that takes instances back before a sweep begins that again', async () => {
  await using nodes = new Nodes({ tuning: { orderedGroups: 8 } })
  await nodes.start('abcde')
  const deployer = nodes.at('a')
  await deploy(deployer, 1)
  const groups = await nodes.whole()
  const ids = Array.from({ length: 60 }, (_, at) => `i${at}`)
  for (const id of ids) await deployer.object<Counter>('counter', id).add()
  // One group loses the two members that have upgraded its instances, and the group of the catalog
  // keeps one that has the deploy.
  const membersOf = (key: string) =>
    (groups[groupOf(orderedKey(key), groups.length)]?.members ?? []).map(({ node }) =>
      nodes.nameOf(node)
    )
  const ofCatalog = membersOf('halley:classes')
  const members = ids
    .map((id) => membersOf(`counter/${id}`))
    .find((one) => one.some((name) => !ofCatalog.includes(name)))
  const behind =
    members?.find((name) => !ofCatalog.includes(name)) ??
    assert.fail('all groups have the same members')
  await nodes.whole()
  await nodes.stop(behind)
  const [other] = nodes.all as [HalleyNode]
  const code = await counterCode(2)
  await eventually(() => other.classes.deploy('counter', { code }))
  await swept(other, ids.length, ['counter'])
  const rest = [...'abcde'].filter((name) => !members?.includes(name))
  await nodes.stop()
  await nodes.start(behind + rest.join(''))
  const node = nodes.at(behind)
  await until(async () =>
    (await node.ordered.groups()).every(({ state }) => state === 'lost' || state === 'serving')
  )
  await eventually(() => node.ordered.recover())
  await swept(node, ids.length, ['counter'])
})

test('each node knows why a sweep cannot finish, until it does', async () => {
  await using nodes = new Nodes({ placement: 'ring', listen: ['/dns4/localhost/tcp/0'] })
  await nodes.start('abcde')
  await deploy(nodes.at('a'), 1)
  await nodes.whole()
  await create(nodes.at('a'))
  const { id } = nodes.at('e')
  await nodes.stop('e')
  await deploy(nodes.at('a'), 2)
  for (const { classes } of nodes.all)
    await until(async () =>
      (await classes.list()).at(-1)?.stalled?.includes(`at ${id}. Start the nodes`)
    )
  await nodes.start('e')
  await until(async () =>
    (await nodes.at('a').classes.list()).every(({ state }) => state === 'current')
  )
  assert.ok(
    nonEmpty(await nodes.at('a').classes.list()).every(({ stalled }) => stalled === undefined)
  )
})
