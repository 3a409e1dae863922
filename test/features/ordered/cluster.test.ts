// Tests the Raft groups that hold ordered objects, among real nodes: how they are first created
// ("founded"), how members leave, and how a lost majority is recovered. `nodes.draw` takes the next
// number from a shared counter, so its result shows whether a write was lost or repeated.
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { openLmdbStorage } from '@halley/storage'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import { hasOrder } from '../../../packages/node/node/src/driver/disk/order-disk.ts'
import { IMPATIENT, Nodes, TICKETS } from '../../support/ordered-nodes.ts'
import { freePort } from '../../support/program.ts'
import { eventually, until } from '../../support/wait.ts'

test('a single node with one copy and otherwise default options serves, and keeps objects and receipts across a restart', async () => {
  await using nodes = new Nodes()
  const draw = async (idempotencyKey: string): Promise<unknown> => {
    const node = await createNode({ data: nodes.folderOf('a'), n: 1 })
    try {
      await eventually(() => node.ordered.deploy('tickets', { code: TICKETS }))
      return (
        await eventually(() =>
          node.ordered.put('tickets', { value: 0, idempotencyKey, update: true })
        )
      ).value
    } finally {
      await node.stop()
    }
  }
  assert.deepEqual([await draw('one'), await draw('two'), await draw('one')], [1, 2, 1])
})

test('a cluster that uses no ordered objects stores nothing for them, whatever operators ask', async () => {
  await using nodes = new Nodes()
  await nodes.start('abc')
  await nodes.at('a').put('plain', { value: 1 })
  for (const node of nodes.all) {
    await node.health()
    assert.deepEqual((await node.ordered.keys()).keys, [])
    assert.deepEqual((await node.ordered.export()).objects, [])
    assert.deepEqual((await node.ordered.exportOne('plain')).objects, [])
    assert.deepEqual(await node.ordered.recover({ dryRun: true }), { founded: true, groups: [] })
    assert.deepEqual(await node.ordered.groups(), [])
  }
  await nodes.stop()
  for (const name of 'abc') {
    const storage = await openLmdbStorage({ folder: nodes.folderOf(name) })
    const hasAny = hasOrder(storage)
    await storage.close()
    assert.equal(hasAny, false, name)
  }
})

test('the groups are created without the first node, which creates no others when it returns', async () => {
  await using nodes = new Nodes()
  await nodes.start('abc')
  await nodes.stop('a')
  await nodes.at('c').ordered.put('tickets', { code: TICKETS })
  await nodes.start('a')
  assert.equal(await nodes.draw('a'), 1)
  await nodes.whole()
  assert.deepEqual(await nodes.at('a').ordered.recover(), { founded: false, groups: [] })
})

test('a minority creates no groups, also after a restart, until an operator says so', async () => {
  await using nodes = new Nodes()
  await nodes.start('abcde')
  await nodes.stop('ab')
  await nodes.stop()
  await nodes.start('ab', IMPATIENT)
  await assert.rejects(nodes.at('a').ordered.get('tickets'), {
    code: 'FOUNDER_UNREACHABLE',
    message: /did not/
  })
  const { founded, groups } = await nodes.at('b').ordered.recover()
  assert.deepEqual([founded, groups], [true, []])
  await nodes.whole(2)
})

for (const placement of ['xor', 'ring'] as const)
  test(`${placement}: a node that has lost its database creates no groups with a newcomer while the others are down`, async () => {
    await using nodes = new Nodes({ placement })
    await nodes.start('abc')
    await nodes.found()
    assert.equal(await nodes.draw('a'), 1)
    const bootstrap = nodes.at('a').addresses()
    await nodes.stop()
    await rm(join(nodes.folderOf('b'), 'halley.mdb'))
    await nodes.start('b', { ...IMPATIENT, bootstrap })
    await nodes.start('d', IMPATIENT)
    const get = (name: string) => nodes.at(name).ordered.get('tickets')
    await Promise.all(
      [...'bd'].map((name) => assert.rejects(get(name), { code: 'FOUNDER_UNREACHABLE' }))
    )
  })

test('the first node of a ring rejoins it after the loss of its folder, with its newcomer', async () => {
  await using nodes = new Nodes({ placement: 'ring' })
  const listen = [`/ip4/127.0.0.1/tcp/${await freePort()}`]
  await nodes.start('a', { listen })
  await nodes.start('bc', { bootstrap: listen })
  await eventually(() => nodes.at('b').put('old', { value: 1, n: 3, w: 3 }))
  await nodes.stop()
  await nodes.start('d', { listen })
  await nodes.start('e', { bootstrap: listen })
  await nodes.start('bc', { bootstrap: listen })
  await eventually(() => nodes.at('e').put('young', { value: 2 }))
  const sees = async (name: string, key: string) =>
    (await eventually(() => nodes.at(name).get(key))).found
  await until(
    async () => (await sees('e', 'old')) && (await sees('b', 'young')),
    'both sides to be one'
  )
})

test('two members that stop in turn leave their group a majority', async () => {
  await using nodes = new Nodes({ tuning: { orderedGroups: 1 } })
  await nodes.start('abcd')
  await nodes.found()
  const [first, second, third] = (await nodes.whole())[0]!.members.map(({ node }) =>
    nodes.nameOf(node)
  )
  await nodes.stop(first)
  await nodes.stop(second)
  assert.equal(await nodes.draw(third!), 1)
})

test('two foundings that meet are logged, and each side keeps its own objects', async () => {
  await using nodes = new Nodes()
  await nodes.start('abcd')
  for (const side of ['ab', 'cd']) {
    await nodes.stop()
    await nodes.start(side)
    const { ordered } = nodes.at(side.charAt(0))
    assert.equal((await ordered.recover()).founded, true)
    await ordered.put('side', { value: side })
  }
  await nodes.start('ab')
  await until(() =>
    ['ab', 'cd'].every((side) => [...side].some((name) => nodes.logged(name, 'foundings-differ')))
  )
  const seen = await Promise.all([...'abcd'].map((name) => nodes.at(name).ordered.get('side')))
  assert.deepEqual(
    seen.map(({ value }) => value),
    ['ab', 'ab', 'cd', 'cd']
  )
})

test('a lost majority refuses until it is recovered; then revisions grow, and the old members follow', async () => {
  await using nodes = new Nodes()
  await nodes.start('abc')
  await nodes.found()
  // A member counts as current while it lacks the last heartbeat's entries. Without b, c is sure to
  // have this one.
  await nodes.stop('b')
  assert.equal(await nodes.draw('a'), 1)
  await nodes.start('b')
  await nodes.whole()
  await nodes.stop('c')
  const unseen = await nodes.at('a').ordered.put('tickets', { value: 0, update: true })
  const gone = nodes.at('a').id
  await nodes.stop()
  await nodes.start('c', IMPATIENT)
  await nodes.start('d')
  const { ordered } = nodes.at('c')
  for (const request of [
    ordered.get('tickets'),
    ordered.get('absent'),
    ordered.set('x', 1),
    ordered.keys()
  ].map((request) =>
    assert.rejects(request, {
      code: 'NO_MAJORITY',
      message: new RegExp(`majority.*${gone}.*Nothing was done`)
    })
  ))
    await request

  const foreseen = await ordered.recover({ dryRun: true })
  assert.deepEqual(
    foreseen.groups.map(({ state, survivor }) => [state, survivor]),
    [0, 1].map(() => ['lost', nodes.at('c').id])
  )
  await assert.rejects(ordered.get('tickets'), { code: 'NO_MAJORITY' })
  assert.equal((await nodes.at('d').ordered.recover()).groups.length, 2)
  const next = await nodes.at('d').ordered.put('tickets', { value: 0, update: true })
  assert.equal(next.value, 2, 'the write that only the missing members had is lost')
  assert.ok(Number(next.revision) > Number(unseen.revision))
  await assert.rejects(
    nodes.at('d').ordered.put('tickets', { value: 0, ifMatch: unseen.context, update: true }),
    {
      code: 'PRECONDITION_FAILED'
    }
  )

  assert.equal(await nodes.draw('d'), 3)
  await nodes.start('ab')
  for (const name of 'ab')
    await until(async () => (await nodes.at(name).ordered.groups()).every(({ era }) => era > 0))
  assert.deepEqual([await nodes.draw('a'), await nodes.draw('b'), await nodes.draw('d')], [4, 5, 6])
  await nodes.whole()
})

test('requests that wait for a majority leave room for always-writable objects', async () => {
  await using nodes = new Nodes({ r: 1, w: 1, tuning: { requestsAtLeast: 4, requestsAtMost: 4 } })
  await nodes.start('ab')
  await nodes.found(2)
  await nodes.stop('b')
  const node = nodes.at('a')
  const waiting = Array.from({ length: 5 }, () =>
    node.ordered.get('tickets').catch(({ code }) => code)
  )
  assert.equal(await Promise.race(waiting), 'BUSY')
  await node.put('plain', { value: 1 })
  await nodes.start('b')
  await Promise.all(waiting)
})

test('`leave` returns only when the node is replaced, so a member may fail at once', async () => {
  await using nodes = new Nodes({ placement: 'ring' })
  await nodes.start('abcd')
  await nodes.found()
  const [leaver, failing] = (await nodes.at('a').ordered.lookup('tickets')).map((id) =>
    nodes.nameOf(id)
  ) as [string, string]
  assert.equal(await nodes.draw(leaver, 'before'), 1)
  await nodes.at(leaver).leave()
  await nodes.stop([leaver, failing])
  const rest = nodes.nameOf(nodes.all[0]?.id)
  assert.deepEqual([await nodes.draw(rest, 'before'), await nodes.draw(rest)], [1, 2])
})

test('`leave` is refused if no node could replace the member, unless that is down', async () => {
  await using nodes = new Nodes({ placement: 'ring' })
  await nodes.start('abc')
  await nodes.found()
  const { id } = nodes.at('c')
  for (const name of 'ac') await assert.rejects(nodes.at(name).leave(id), { code: 'LAST_MEMBER' })
  await nodes.stop('c')
  await until(() =>
    nodes
      .at('a')
      .leave(id)
      .then(
        () => true,
        ({ code }) => assert.equal(code, 'LAST_MEMBER')
      )
  )
  await nodes.whole(2)
})

test('a node that stops while it leaves starts again, although it holds nothing but seats', async () => {
  await using nodes = new Nodes({ placement: 'ring' })
  await nodes.start('abcd')
  await nodes.found()
  const members = await nodes.at('a').ordered.lookup('tickets')
  const [leaver = '', failing = '', returning = ''] = members.map((id) => nodes.nameOf(id))
  assert.equal(await nodes.draw(leaver), 1)
  await nodes.stop([failing, returning])
  const left = assert.rejects(nodes.at(leaver).leave(), { code: 'STOPPING' })
  await until(() => nodes.at(leaver).ring()?.leaving === 'moving')
  await nodes.stop([leaver])
  await left

  await nodes.start(leaver + returning)
  assert.equal(await nodes.draw(returning), 2)
})

test('values of 1 MiB reach newcomers by snapshot, and outlive all the first members', async () => {
  await using nodes = new Nodes({ tuning: { logEntries: 1, replaceAfterMs: 1_000 } })
  const values = [...'xyz'].map((letter) => letter.repeat(2 ** 20))
  await nodes.start('abc')
  await nodes.found()
  for (const [at, value] of values.entries())
    await nodes.at('b').ordered.put(`large ${at}`, { value })
  for (const [old, fresh] of ['ad', 'be', 'cf'] as [string, string, string]) {
    await nodes.stop(old as string)
    await rm(nodes.folderOf(old as string), { recursive: true })
    await nodes.start(fresh as string)
    await nodes.whole()
  }
  for (const [at, value] of values.entries())
    assert.ok((await nodes.at('f').ordered.get(`large ${at}`)).value === value)
})
