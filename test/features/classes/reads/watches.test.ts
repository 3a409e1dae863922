// Query functions that read, and watches that follow what was read, in a simulated network.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { classCode, counterCode } from '../../../support/class-code.ts'
import { CODE, start } from './world.ts'

test('a query function reads instances, and the query functions of other classes', async () => {
  await using world = await start()
  const { project, org, queries } = world
  await project().add('a')
  await project('ann', 'q').move('other')
  assert.deepEqual(
    await queries()
      .inOrg('other')
      .catch(({ code }) => code),
    'FORBIDDEN'
  )
  await org('other').add('ann')
  assert.deepEqual(await queries().inOrg('other'), ['q'])
  assert.deepEqual(
    (await queries().mine()).filter((id) => id !== 'log'),
    ['p', 'q']
  )
  assert.deepEqual(await queries().tryMany('acme', 'secret', 1), [{ object: 'project/' }])
  assert.equal(await queries('eve').orNothing('acme'), 'nothing')
  for (const [call, code] of [
    [() => queries().tryQuery('org', 'further'), 'CALLS_NESTED'],
    [() => queries().tryQuery('project', 'mine'), 'CALLS_NESTED'],
    [() => queries().tryQuery('org', 'absent'), 'METHOD_UNKNOWN'],
    [() => queries().tryQuery('absent', 'of'), 'CLASS_UNKNOWN'],
    [() => queries().tryMany('acme', 'visit', 1), 'METHOD_WRITES'],
    [() => queries().tryMany('acme', 'echo', 1_000), 'ACTIONS_EXCEEDED']
  ] as const)
    await assert.rejects(call(), { code })
})

test('a removed member loses the result within a second, and gets it back when added again', async () => {
  await using world = await start({ latencyMs: 10 })
  const { project, org, queries, next } = world
  await org().add('bob')
  await project().move('other')
  await project().move('acme')
  const [list, inOrg, mine] = [
    project().list.watch(),
    queries().inOrg.watch('acme'),
    queries().mine.watch()
  ]
  const bobs = queries('bob').inOrg.watch('acme')
  const all = () => Promise.all([next(list), next(inOrg), next(mine)])
  assert.deepEqual([await all(), await next(bobs)], [[[], ['p'], ['p']], ['p']])
  for (let round = 0; round < 3; round++) {
    await org().remove('ann')
    assert.deepEqual(await all(), [['FORBIDDEN', undefined], ['FORBIDDEN', undefined], []])
    await org().add('ann')
    assert.deepEqual(await all(), [[], ['p'], ['p']])
  }
  await project().move('other')
  assert.deepEqual(await next(bobs), [], 'the other member has seen nothing in between')
})

test('a watch follows the reads of its latest run, also of one that has thrown', async () => {
  await using world = await start()
  const { network, project, org, next } = world
  const list = project('eve').list.watch()
  assert.deepEqual(await next(list), ['FORBIDDEN', undefined])
  const shown = list.next()
  await project().add('hidden')
  await project().move('unused')
  await org().add('eve')
  assert.equal(await Promise.race([shown, network.advance('2s')]), undefined)
  await org('unused').add('eve')
  assert.deepEqual((await shown).value?.value, ['1 before hidden', '1 past hidden'])
})

test('a watch runs again only if a read gives another result', async () => {
  await using world = await start()
  const { network, project, org, next, a } = world
  const dice = project().peek.watch('org', 'acme', 'dice')
  await next(dice)
  const rolled = dice.next()
  assert.equal(await Promise.race([rolled, network.advance('3s')]), undefined)
  await org().visit()
  await rolled

  await a.classes.deploy('counter', { code: await counterCode(1) })
  const edition = project().peek.watch('counter', 'unused', 'edition')
  assert.equal(await next(edition), 1)
  await a.classes.deploy('counter', { code: await counterCode(2) })
  assert.equal(await next(edition), 2)
})

test('the watchers of one instance wait for their reads together, and calls keep their turn', async () => {
  await using world = await start({ latencyMs: 20 })
  const { project, org, next } = world
  const users = Array.from({ length: 40 }, (_, at) => `user ${at}`)
  await Promise.all(users.map((user) => org().add(user)))
  await project().list()
  const watches = users.map((user) => project(user).list.watch())
  await Promise.all(watches.map((watch) => watch.next()))
  await project().add('a')
  for (const list of await Promise.all(watches.map(next)))
    assert.deepEqual(list, ['1 before a', '1 past a'])
})

test('a watch outlasts a bad deploy of the class that it reads', async () => {
  await using world = await start()
  const { project, queries, next, a } = world
  const watches = [project().list.watch(), queries().inOrg.watch('acme')]
  const all = () => Promise.all(watches.map(next))
  assert.deepEqual(await all(), [[], []])
  for (const [method, code] of [
    ['renamed() {}', 'METHOD_UNKNOWN'],
    ['isMember(_user: number) {}', 'ARGUMENTS_INVALID'],
    ['isMember(_user?: string) { this.visits++ }', 'METHOD_WRITES']
  ]) {
    const source = `export default class Org { members: string[] = []; visits = 0; ${method} }`
    await a.classes.deploy('org', { code: await classCode(source) })
    assert.deepEqual(await all(), Array(2).fill([code, undefined]))
    await a.classes.deploy('org', { code: CODE.org })
    assert.deepEqual(await all(), [[], []])
  }
})
