// Methods that read other instances, in a simulated network.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from '@halley/aso'
import { hasReads } from '@halley/model'
import { classCode, counterCode, MERGING } from '../../../support/class-code.ts'
import type Account from './account.ts'
import type Org from './org.ts'
import type Project from './project.ts'
import { CODE, start, startWithLoneOrg } from './world.ts'

/** What `state()` returns for a project that no call has changed. */
const UNCHANGED = { count: 0, notes: [], rows: 0, cached: 0 }

test('a call is a transaction across its read', async () => {
  await using world = await start({ cacheLoss: 0 })
  const { network, project, b } = world
  const room = b.as('ann').room<Project>('project', 'p')
  const heard: string[] = []
  room.on('added', (text) => heard.push(text))
  await network.until(() => room.status === 'joined', '5s')
  const timers = async () => (await b.ordered.inspect('project/p')).versions[0]?.timers?.length ?? 0

  assert.deepEqual(await project().state(), UNCHANGED)
  await assert.rejects(project('eve').add('refused'), {
    code: 'FORBIDDEN',
    message: 'only for members'
  })
  assert.deepEqual([await project().state(), await timers()], [UNCHANGED, 0])

  const calls = [
    project().add('a'),
    project('eve')
      .add('refused')
      .catch(() => 0),
    project().add('b')
  ]
  // `add` stores two rows and returns the number of rows. The refused call leaves none.
  assert.deepEqual(await Promise.all(calls), [2, 0, 4])
  await network.advance('2s')
  const texts = ['1 before a', '1 past a', '2 before b', '2 past b']
  assert.deepEqual(await project().state(), { count: 2, notes: [], rows: 4, cached: 4 })
  assert.deepEqual([await project().list(), heard, await timers()], [texts, texts, 4])
  assert.deepEqual((await project('ann', 'log').state()).notes, texts)
})

test('joins, messages, timers, deletes and the calls of a workflow can read', async () => {
  await using world = await start()
  const { network, project, a, b } = world
  const refused = b.as('eve').room<Project>('project', 'p')
  await network.until(() => refused.error?.code === 'FORBIDDEN', '5s')
  await project().remind()
  await network.advance('3s')
  assert.deepEqual((await project().state()).notes, ['message', 'timer'])

  const code = await classCode(`import { comet } from 'halley-dht/object'
    export default async function ask() {
      const projects = await comet.queries('project').tryMany('acme', 'echo', 2)
      return [await comet.object('project', 'p').read('org', 'acme', 'isMember', 'ann'), projects]
    }`)
  await a.classes.deploy('ask', { code })
  assert.deepEqual(await a.workflow('ask', 'one').run(), [true, [[], []]])

  await assert.rejects(b.as('eve').ordered.delete('project/p'), { code: 'REFUSED' })
  assert.equal((await b.as('ann').ordered.delete('project/p')).found, true)
})

test('what is read sees its reader and no user, and gets arguments as a call does', async () => {
  await using world = await start()
  const { project, org, a } = world
  assert.deepEqual(await project().read('org', 'acme', 'secret'), { object: 'project/p' })
  await assert.rejects(org().secret(), { code: 'METHOD_UNKNOWN' })
  const args = [new Date(5), undefined, new Set([1]), { $undefined: true }]
  assert.deepEqual(
    await project().read('org', 'acme', 'echo', ...args),
    args.with(1, 'undefined' as never)
  )

  assert.equal(await project().read('org', 'unused', 'isMember', 'ann'), false)
  assert.deepEqual((await a.ordered.inspect('org/unused')).versions, [])
  const { usage } = await a.classes.call('project', 'p', 'many', [10, false])
  assert.ok(usage.steps > 10 * 100_000, 'the caller pays for the reads')
})

test('a read sees each instance with the version that it should have', async () => {
  await using world = await start()
  const { project, a } = world
  const ids = Array.from({ length: 12 }, (_, at) => `c${at}`)
  const all = (method: string) =>
    Promise.all(ids.map((id) => project().peek('counter', id, method)))
  await a.classes.deploy('counter', { code: await counterCode(1) })
  for (const id of ids) await a.classes.call('counter', id, 'add')
  await a.classes.deploy('counter', {
    code: await counterCode(2, 'onUpgrade() { this.count *= 10 }'),
    percent: 50
  })
  const [editions, counts] = [await all('edition'), await all('read')]
  assert.deepEqual(new Set(editions), new Set([1, 2]))
  for (const [at, id] of ids.entries()) {
    assert.equal(editions[at], (await a.classes.call('counter', id, 'edition')).value)
    assert.equal(counts[at], editions[at] === 2 ? 10 : 1)
  }
})

test('instances that read each other or themselves do not wait for each other', async () => {
  await using world = await start({ latencyMs: 5 })
  const { network, project } = world
  assert.deepEqual(
    await project().read('project', 'p', 'state'),
    UNCHANGED,
    'the state before its own call'
  )
  for (const length of [1, 2, 5]) {
    const since = network.now
    const ring = Array.from({ length: 4 * length }, (_, at) =>
      project('ann', `r${at % length}`).read('project', `r${(at + 1) % length}`, 'owner')
    )
    assert.deepEqual(new Set(await Promise.all(ring)), new Set(['acme']))
    assert.ok(network.now - since < 1_000)
  }
})

test('a bad read fails its call with a clear error, and nothing changes', async () => {
  await using world = await start()
  const { project, org, a } = world
  await a.classes.deploy('merging', { code: await counterCode(1, MERGING) })
  const p = project()
  for (const [call, code, message] of [
    [() => p.read('org', 'acme', 'visit'), 'METHOD_WRITES', /visit of org\/acme.*comet\.send/],
    [() => p.read('org', 'acme', 'readProject', 'p'), 'CALLS_NESTED', /org\/acme is being read/],
    [() => p.read('org', 'acme', 'check', 'eve'), 'NOT_A_MEMBER', /^eve is not a member$/],
    [
      () => p.read('org', 'acme', 'check', 1),
      'ARGUMENTS_INVALID',
      /^reading check of org\/acme.*check\(user/
    ],
    [
      () => p.read('org', 'acme', 'absent'),
      'METHOD_UNKNOWN',
      /^reading absent.*no public method absent/
    ],
    [() => p.read('Org', 'acme', 'isMember'), 'CLASS_UNKNOWN', /but there is org/],
    [() => p.read('org', '', 'isMember'), 'KEY_INVALID', /not empty/],
    [() => p.read('merging', 'a', 'read'), 'READ_UNSUPPORTED', /always-writable/],
    [() => p.many(1_000, false), 'ACTIONS_EXCEEDED', /at most 64 actions, and each read is one/],
    [() => p.many(1_000, true), 'ACTIONS_EXCEEDED', /at most 64 actions, and each read is one/],
    [() => p.queries(), 'QUERY_MISPLACED', /only in a query function/]
  ] as const)
    await assert.rejects(call(), { code, message })
  assert.deepEqual([await p.state(), await org().visit()], [UNCHANGED, 1])
  assert.equal(await p.many(64, false), 64)
  const thrown = { code: 'NOT_A_MEMBER', message: 'eve is not a member' }
  assert.deepEqual(await p.caught('org', 'acme', 'check', 'eve'), thrown)
})

test('a check that nothing awaits still refuses the call', async () => {
  await using world = await start()
  const { project, queries } = world
  await assert.rejects(project('eve').careless(false), { code: 'NOT_A_MEMBER' })
  await assert.rejects(queries('eve').careless('acme'), { code: 'NOT_A_MEMBER' })
  assert.equal(await project().careless(false), 1)
  assert.equal(await project('eve').careless(true), 2, 'void discards the error')
  assert.equal(await project().first('eve'), false, 'a race handles the errors of its losers')
})

test('a class does not compile if a condition is a promise', async () => {
  const careless = [
    "if (!comet.object('org', 'a').isMember(user)) return",
    "if (user && !orgOf('a').isMember(user)) return",
    "const org = orgOf('a'); while (user && org.isMember(user)) break",
    'const value = isMember(user); return value ? 1 : 0',
    'return this.#mayEnter(user) || 0',
    'if ((user && isMember(user)) || user === 1) return',
    'const may = (user && isMember(user)) || false; if (!may) return',
    'return await user.friends.find(async (id) => await isMember(id))',
    "if (!comet.queries('org').has(user)) return",
    "return ['a'].filter((id) => orgOf(id).isMember(user))",
    "return ['a'].some(async (id) => await isMember(id))"
  ]
  const careful = [
    "if (!(await orgOf('a').isMember(user))) return",
    'return user && isMember(user)',
    'return (user && isMember(user)) || 0',
    'if (await ((user && isMember(user)) || 0)) return',
    'let one = isMember(user); [one] = await Promise.all([one]); if (!one) return',
    'const list = { find: (test) => test(user) }; return list.find(async (id) => isMember(id))',
    'class List { some(test) { return test(user) } }; return new List().some(async (id) => id)',
    'let asked; if (user) asked = isMember(user); if (!asked) return',
    'let last = isMember(user); last = await last; if (!last) return',
    'const ask = () => { if (!user) return; return isMember(user) }; const asked = ask(); if (asked) await asked',
    "return ['a'].map((id) => orgOf(id).isMember(user))",
    'const shared = isMember(user); return [await shared].filter((shared) => !shared)'
  ]
  const gate = (bodies: readonly string[]) =>
    classCode(`import { comet } from 'halley-dht/object'
    const orgOf = (id) => comet.object('org', id)
    function isMember(user) { return orgOf('a').isMember(user) }
    export default class Gate { async #mayEnter(user) { return isMember(user) }
    ${bodies.map((body, at) => `async m${at}(user) { ${body} }`).join('\n')}
  }`)
  await gate(careful)
  for (const body of careless)
    await assert.rejects(
      gate([body]),
      { code: 'CODE_INVALID', line: 5, message: /is a promise.*await/ },
      body
    )
})

test('an async method or function of the author is a promise too', async () => {
  for (const source of [
    'export default class { async #ok() { return false } read() { if (!this.#ok()) return 1 } }',
    'const ok = async () => false; export default class { read() { return ok() ? 1 : 0 } }',
    `import { comet } from 'halley-dht/object'
    export default { async ok() { return false }, onGet() { if (this.ok()) return comet.key } }`
  ])
    await assert.rejects(
      classCode(source),
      { code: 'CODE_INVALID', message: /is a promise/ },
      source
    )
  await classCode(`const other = { ok() { return true }, run() { return this.ok() ? 1 : 0 } }
    export default class { async ok() { return other.run() } }`)
  await classCode(`const other = { ok: () => true, run() { return this.ok() ? 1 : 0 } }
    export default class { async ok() { return other.run() } }`)
})

const reader = (members: string) =>
  classCode(`import { comet } from 'halley-dht/object'
  const isMember = () => comet.object('org', 'acme').isMember('ann')
  export default class Reader {
    count = 0
    add() { return ++this.count }
    async ask() { return isMember() }
    ${members}
  }`)

test('only the methods of an ordered class in a private cluster can read', async () => {
  await using world = await start()
  const { classes } = world.a
  const unsupported = (message: RegExp) => ({ code: 'READ_UNSUPPORTED', message })
  await classes.deploy('early', { code: await reader('async onPut() { await isMember() }') })
  await assert.rejects(classes.call('early', 'a', 'add'), unsupported(/constructor/))

  const code = await reader('')
  await classes.deploy('late', { code })
  await classes.call('late', 'a', 'add')
  const tried = await classes.tryUpgrade('late', {
    code: await reader('async onUpgrade() { await isMember() }')
  })
  assert.match(JSON.stringify(tried), /onUpgrade and a migration cannot read/)

  const { warnings } = await classes.deploy('merging', { code: await reader(MERGING) })
  assert.match(String(warnings), /comet\.object fails in an always-writable class/)
  await assert.rejects(classes.call('merging', 'a', 'ask'), unsupported(/ordered class/))

  await using open = await start({ open: true })
  assert.match(
    String((await open.a.classes.deploy('reader', { code })).warnings),
    /open network; reading/
  )
  await assert.rejects(open.a.classes.call('reader', 'a', 'ask'), unsupported(/private cluster/))
  await assert.rejects(open.queries().inOrg('acme'), unsupported(/private cluster/))
})

test('only a bundle that takes them from comet gets the reads, so earlier ones keep their meaning', async () => {
  const withBody = (body: string) =>
    classCode(`import { comet as host } from 'halley-dht/object'
    const z = { object: (shape: unknown) => shape }
    export default class Any { run() { ${body} } }`)
  const bodies = [
    'const { object } = host; object()',
    'const c = host; c.queries()',
    'z.object({})'
  ]
  assert.deepEqual((await Promise.all(bodies.map(withBody))).map(hasReads), [true, true, false])

  await using world = await start()
  const code = await withBody(
    'try { host.object("org", "a") } catch { return typeof host.queries }'
  )
  await world.a.classes.deploy('earlier', {
    code: code.replace(/^\/\/ halley globals: reads$/m, '')
  })
  assert.equal((await world.a.classes.call('earlier', 'a', 'run')).value, 'undefined')
  assert.ok(hasReads(CODE.project))
})

test('an instance that is out of reach fails its readers, and messages and timers wait for it', async () => {
  await using world = await startWithLoneOrg()
  const { network, project, queries, home, id, a } = world
  const unreachable = {
    code: 'INSTANCE_UNREACHABLE',
    message: new RegExp(`^org/${id} could not be read`)
  }
  home.crash()
  const since = network.now
  const calls = Array.from({ length: 5 }, () => project().caught('org', id, 'isMember', 'ann'))
  await Promise.all(calls.map((call) => assert.rejects(call, unreachable)))
  assert.ok(network.now - since < 5_000, 'the calls that wait share one timeout')
  await assert.rejects(queries().orNothing(id), unreachable)
  assert.deepEqual(await project().state(), UNCHANGED)

  await project().remind()
  await network.advance('20s')
  home.restart()
  await network.until(async () => (await project().state()).notes.length === 2, '1m')
  assert.equal(await a.object<Org>('org', id).isMember('ann'), true)
})

test('of rivals for a unique key that read each other, one gets it, and none sees a refused claim', async () => {
  await using world = await start()
  await world.a.classes.deploy('account', {
    code: await readObject(`${import.meta.dirname}/account.ts`)
  })
  const ids = ['x', 'y', 'z']
  const account = (id: string) => world.b.object<Account>('account', id)
  const rivalOf = (at: number) => (at + 1) % ids.length
  const claims = await Promise.allSettled(
    ids.map((id, at) => account(id).claim('ann', `${ids[rivalOf(at)]}`))
  )
  assert.deepEqual(
    claims.map((claim) => (claim.status === 'fulfilled' ? claim.value : claim.reason.code)).sort(),
    ['UNIQUE_TAKEN', 'UNIQUE_TAKEN', null]
  )
  assert.deepEqual(
    await Promise.all(ids.map((id) => account(id).shown())),
    claims.map(({ status }) => (status === 'fulfilled' ? 'ann' : null))
  )
})
