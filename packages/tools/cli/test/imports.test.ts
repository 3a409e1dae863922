// An import that succeeds leaves instances that work, and a request that is refused leaves the
// cluster as it was.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { sha256, stubOf } from '@halley/model'
import { createNode, type ExportedVersion } from 'halley'
import { classCode, counterCode, MERGING } from '../../../../test/support/class-code.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'
import { startProxy } from './proxy.ts'

const ISSUE = `import { comet, indexes, Refusal } from 'halley-dht/object'
export default class Issue {
  static indexes = indexes({ state: { key: ['state'], with: ['title'] } })
  title = ''
  state = 'open'
  labels = new Set<string>()
  assignee?: string
  #votes = 0
  constructor() { comet.rows.put('first', 1); comet.setTimer('stale', { after: '30d' }) }
  vote() { return ++this.#votes }
  read() { return [this.title, this.state, this.labels.size, this.assignee ?? null, comet.rows.get('first') ?? null] }
  refuse() { this.title = 'spoilt'; comet.rows.put('second', 2); throw new Refusal('NO', 'no') }
  onTimer() {}
  onUpgrade() { this.title = 'upgraded' }
}`

const FLOW = 'export default async function flow(count: number) { return count }'

async function cluster(t: TestContext) {
  const folder = temporaryFolder(t)
  const data = join(folder, 'data')
  const node = await createNode({ n: 1, r: 1, w: 1, data, tuning: { orderedGroups: 2 } })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const [saves, file] = [join(folder, 'saves'), join(folder, 'lines.jsonl')]
  const halley = (command: string, ...args: string[]) =>
    captured(
      command,
      ...args,
      ...(command === 'export' ? [] : ['--saves', saves]),
      '--node',
      gateway.url
    )
  const write = (lines: readonly object[]): string => {
    writeFileSync(file, lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
    return file
  }
  const exported = async (): Promise<{ key?: string }[]> => {
    assert.equal((await halley('export', file)).code, 0)
    return readFileSync(file, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
  }
  const call = async (path: string, method: string) =>
    (await node.classes.call(...(path.split('/') as [string, string]), method)).value
  const deployAll = async (): Promise<void> => {
    await node.classes.deploy('issue', { code: await classCode(ISSUE) })
    await node.classes.deploy('tally', { code: await counterCode(1, MERGING) })
    await node.classes.deploy('flow', { code: await classCode(FLOW) })
  }
  return { folder, saves, node, url: gateway.url, halley, write, exported, call, deployAll }
}

test('a line that is written by hand becomes an instance, and undo takes it back', async (t) => {
  const { node, halley, write, call, deployAll } = await cluster(t)
  await deployAll()
  const file = write([
    { key: 'issue/7', ordered: true, value: { title: 'old', votes: 4, assignee: 'Ada' } },
    {
      key: 'issue/8',
      ordered: true,
      value: { state: 'closed' },
      rows: [{ key: 'first', value: 2 }]
    },
    { key: 'tally/a', value: { count: 5 } },
    { key: 'other/1', ordered: true, value: 1 }
  ])
  assert.equal((await halley('import', file)).out, 'imported 4 objects')
  assert.deepEqual(await call('issue/7', 'read'), ['old', 'open', 0, 'Ada', 1])
  assert.deepEqual(await call('issue/8', 'read'), ['', 'closed', 0, null, 2])
  assert.deepEqual([await call('issue/7', 'vote'), await call('tally/a', 'add')], [5, 6])
  assert.equal((await node.ordered.get('other/1')).value, 1)
  const ids = async () => (await node.classes.query('issue', 'state')).items.map(({ id }) => id)
  assert.deepEqual(await ids(), ['8', '7'])
  const [seeded] = (await node.ordered.exportOne('issue/7')).objects
  assert.deepEqual(
    seeded?.versions[0]?.timers?.map(({ name }) => name),
    ['stale']
  )

  assert.equal((await halley('undo', '--yes')).code, 0)
  assert.deepEqual([await ids(), await call('tally/a', 'read')], [[], 0])
})

test('an import warns of repeated keys, and of values whose types it cannot check', async (t) => {
  const { node, halley, write } = await cluster(t)
  const code = await classCode('export default class { tags: string[] = []; at = new Date(0) }')
  await node.classes.deploy('item', { code })
  const warnings = async (...lines: object[]) =>
    (await halley('import', write(lines), '--no-save')).err
  const item = (value: object) => ({ key: 'item/a', ordered: true, value })
  const at = { $object: ['Date', '2026-01-31T12:00:00Z'] }
  const plain = { key: 'a', value: { tags: [1] } }
  assert.equal(await warnings(item({ tags: [], at }), plain, { ...plain, ordered: true }), '')
  assert.match(await warnings(item({ tags: [1] })), /item, such as tags, are not checked/)
  assert.match(
    await warnings(plain, item({}), plain, item({})),
    /in 2 lines, first in line 3 \(a\)/
  )
})

test('exported objects under the name of a class are stored, with a warning', async (t) => {
  const { node, halley, write, deployAll } = await cluster(t)
  await deployAll()
  const lost = {
    code: stubOf({ version: 9, hash: sha256('other') }),
    handlers: ['onGet'],
    owner: 'a'
  }
  const lines = [
    [{ key: 'issue/1', value: 1 }, /issue\/1 .*add "ordered": true/],
    [{ key: 'tally/a', ordered: true, value: 2 }, /tally\/a .*leave out "ordered"/],
    [{ key: 'issue/2', ordered: true, value: 3, owner: 'a' }, /issue\/2: .*blocks an instance/],
    [
      { key: 'flow/1', ordered: true, value: {}, ...lost },
      /flow\/1: the code of this run is neither/
    ]
  ] as const
  const { out, err } = await halley('import', write(lines.map(([line]) => line)))
  assert.equal(out, 'imported 4 objects')
  for (const [, warning] of lines) assert.match(err, warning)
  assert.deepEqual(
    [(await node.get('issue/1')).value, (await node.ordered.get('tally/a')).value],
    [1, 2]
  )
})

test('an undo keeps what is written meanwhile to objects without a class', async (t) => {
  const { node, url, saves, halley, write } = await cluster(t)
  const stores = [node, node.ordered]
  const keys = ['old', 'old, written', 'old, deleted', 'new', 'new, written', 'new, written last']
  for (const store of stores) for (const key of keys.slice(0, 3)) await store.set(key, 'before')
  await halley(
    'import',
    write(
      keys.flatMap((key) => [
        { key, value: 1 },
        { key, ordered: true, value: 1 }
      ])
    )
  )
  const proxy = await startProxy(t, url)
  const writeAll = async () => {
    for (const store of stores) {
      for (const key of ['old, written', 'new, written']) await store.set(key, 'kept')
      await store.delete('old, deleted')
    }
  }
  let written: Promise<unknown> | undefined
  proxy.handle = (path, _, pass) => {
    if (path.includes('whileHeld')) written ??= writeAll()
    // This write comes between the two steps of a deletion.
    const store = stores[Number(path.startsWith('/v1/ordered/'))]!
    void Promise.all([
      written,
      path.includes('last?') && store.set('new, written last', 'kept')
    ]).then(pass)
  }
  const { code, err } = await captured('undo', '--yes', '--saves', saves, '--node', proxy.url)
  // The proxy writes three keys in each of the two key spaces.
  assert.match(err, /6 objects have changed during the undo.*old, written/)
  assert.equal(code, 0)
  for (const store of stores) {
    const values = keys.map((key) => store.get(key).then(({ found, value }) => found && value))
    assert.deepEqual(await Promise.all(values), ['before', 'kept', false, false, 'kept', 'kept'])
  }
})

test('a class that needs a signed-in caller takes a line with the fields that depend on one', async (t) => {
  const { node, call } = await cluster(t)
  const code = await classCode(`import { comet } from 'halley-dht/object'
    export default class Note { text = ''; onPut() { if (!comet.caller.user) return null } read() { return this.text } }`)
  await node.classes.deploy('note', { code })
  await node.ordered.import('note/a', [{ value: { text: 'hello' } }], { keepRevisions: true })
  assert.equal(await call('note/a', 'read'), 'hello')
})

test('an object that had its key before the class comes back as it was, and a second import of its line makes the instance', async (t) => {
  const { node, halley, write, exported, call, deployAll } = await cluster(t)
  const seed = [{ key: 'issue/1', ordered: true, value: { title: 'early' } }]
  await halley('import', write(seed))
  await node.ordered.set('issue/2', 2)
  await node.set('issue/3', 3)
  await deployAll()
  assert.equal((await halley('import', write(await exported()))).code, 0)
  assert.deepEqual(
    [(await node.ordered.get('issue/2')).value, (await node.get('issue/3')).value],
    [2, 3]
  )
  await assert.rejects(call('issue/1', 'read'), {
    code: 'NOT_AN_INSTANCE',
    message: /import it again/
  })
  await halley('import', write(seed))
  assert.deepEqual(await call('issue/1', 'read'), ['early', 'open', 0, null, 1])
})

test('an instance from another cluster works at once, with the code of this one', async (t) => {
  const [there, here] = [await cluster(t), await cluster(t)]
  for (const edition of [1, 2])
    await there.node.classes.deploy('counter', { code: await counterCode(edition) })
  await here.node.classes.deploy('counter', { code: await counterCode(3) })
  await there.call('counter/a', 'add')
  const lines = await there.exported()
  assert.equal((await here.halley('import', here.write(lines), 'counter/a')).code, 0)
  assert.deepEqual(
    [await here.call('counter/a', 'edition'), await here.call('counter/a', 'add')],
    [3, 2]
  )
})

test('named keys bring the code and the classes that they need, and no others', async (t) => {
  const waiting = (result: string) =>
    classCode(`import { comet } from 'halley-dht/object'
      export default async function flow() { await comet.receive('go'); return '${result}' }`)
  const there = await cluster(t)
  await there.node.classes.deploy('flow', { code: await waiting('there') })
  for (const name of ['counter', 'other'])
    await there.node.classes.deploy(name, { code: await counterCode(1) })
  await Promise.all([there.call('counter/a', 'add'), there.node.workflow('flow', 'a').start()])
  const lines = await there.exported()
  for (const command of ['import', 'restore']) {
    const { node, halley, write, call } = await cluster(t)
    await node.classes.deploy('flow', { code: await waiting('here') })
    assert.equal(
      (await halley(command, write(lines), 'flow/a', 'counter/a')).out,
      'imported 2 objects'
    )
    const run = node.workflow('flow', 'a')
    await run.signal('go', 1)
    assert.deepEqual([await run.result(), await call('counter/a', 'add')], ['there', 2])
    assert.deepEqual(
      (await node.classes.list()).map(({ name }) => name),
      ['counter', 'flow']
    )
  }
})

test('a refused request does not create the groups', async (t) => {
  const { node } = await cluster(t)
  await assert.rejects(node.ordered.import('a', []), { code: 'REQUEST_INVALID' })
  await assert.rejects(node.classes.deploy('a', { code: 'export default {}' }), {
    code: 'CODE_INVALID'
  })
  await assert.rejects(node.classes.remove('a'), { code: 'CLASS_UNKNOWN' })
  await assert.rejects(node.classes.rollback('a'), { code: 'CLASS_UNKNOWN' })
  await assert.rejects(node.ordered.cut({ leaseMs: 0, above: -1 }), { code: 'REQUEST_INVALID' })
  assert.deepEqual(await node.ordered.groups(), [])
})

test('a refused deploy does not push out the oldest save', async (t) => {
  const { folder, saves, halley, write, deployAll } = await cluster(t)
  await deployAll()
  for (let at = 0; at < 10; at++) await halley('import', write([{ key: 'colour', value: at }]))
  const before = readdirSync(saves)
  const deploy = (name: string, code: string) => {
    writeFileSync(join(folder, name), code)
    return halley('deploy', join(folder, name))
  }
  assert.match((await deploy('tally.ts', ISSUE)).err, /cannot change their kind/)
  assert.deepEqual(readdirSync(saves), before)
  assert.equal((await deploy('issue.ts', ISSUE.replace("'upgraded'", "'again'"))).code, 0)
  assert.deepEqual(readdirSync(saves).slice(0, -1), before.slice(1))
})

test('a refused request changes nothing', async (t) => {
  const { folder, saves, node, halley, write, exported, call, deployAll } = await cluster(t)
  const { classes, ordered, releases } = node
  await deployAll()
  await Promise.all([call('issue/1', 'vote'), call('tally/a', 'add'), ordered.set('seat', 'Ada')])
  await until(async () => (await classes.list()).every(({ state }) => state === 'current'))

  // Another cluster, whose export would raise the revisions. It has a class that this one lacks,
  // and one of another kind.
  const other = await cluster(t)
  await other.node.classes.deploy('counter', { code: await counterCode(1) })
  await other.call('counter/a', 'add')
  const foreign = await other.exported()
  await other.node.classes.deploy('tally', { code: await counterCode(1) })
  const conflicting = await other.exported()

  /** All that a refused request could have changed. */
  const visible = async () => ({
    ordered: await Promise.all(
      (await exported())
        .flatMap(({ key }) => key ?? [])
        .sort()
        .map(async (key) => [await ordered.exportOne(key), await node.exportOne(key)])
    ),
    keys: [await ordered.keys(), await node.keys()],
    isRaised: (await ordered.groups()).some(({ revision }) => revision > 2 ** 32),
    classes: await classes.list(),
    index: (await classes.query('issue', 'state')).items,
    releases: await releases.list(),
    saves: existsSync(saves) ? readdirSync(saves) : []
  })

  const command = (...args: [string, ...string[]]) =>
    halley(...args).then(({ code, err }) =>
      code === 0 ? undefined : Promise.reject(new Error(err))
    )
  const good = Array.from({ length: 499 }, (_, at) => ({
    key: `good ${at}`,
    ordered: at % 2 === 0,
    value: at
  }))
  const after =
    (line: object, before: readonly object[] = good.slice(0, 2)) =>
    () =>
      command('import', write([...before, line]))
  const seed = (value: unknown, more = {}) =>
    after({ key: 'issue/9', ordered: true, value, ...more })
  const library =
    (versions: unknown, options = {}, key = 'seat') =>
    () =>
      ordered.import(key, versions as ExportedVersion[], options)
  const deploy = (files: Record<string, string>) => () => {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
    return command('deploy', ...Object.keys(files).map((name) => join(folder, name)))
  }
  const [one, rows] = [[{ value: 1 }], [{ key: 'a', value: 1 }]]
  const source = `halley:source/${sha256(await classCode(ISSUE))}`
  const unknownCode = { code: stubOf({ version: 9, hash: sha256('other') }), handlers: ['onGet'] }
  const lostPage = [{ path: 'index.html', bytes: 1, pieces: [sha256('a')] }]

  const requests: [RegExp, () => Promise<unknown>][] = [
    [/no versions/, library([])],
    [/list of objects/, library([null])],
    [/has several/, library([...one, ...one])],
    [/Leave out n, r and w/, library([{ value: 1, n: 1 }])],
    [/at each replica/, library([{ value: 1, timers: [{ name: 'a', due: 1, on: 'replica' }] }])],
    [/"expiresAt"/, library([{ value: 1, expiresAt: 'soon' }], { rows })],
    [/key of a row/, library(one, { rows: [{ key: 1, value: 1 }] })],
    [/parts of the rows are missing/, library(one, { series: 'a', part: 2 })],
    [/parts of the rows are missing/, library(one, { series: 'a', part: 2, rows })],
    [/there is an object/, library(one, { ifAbsent: true, rows })],
    [/nearest one is "ifAbsent"/, library(one, { if_absent: true })],
    [/no versions/, library([], {}, 'halley:classes')],
    [/lacks the hash/, library([{ value: 'other code' }], {}, source)],

    [/line 500 \(bad\).*unknown property "vlaue"/, after({ key: 'bad', vlaue: 1 }, good)],
    [/line 3 .*"expiresAt"/, after({ key: 'bad', value: 1, expiresAt: 'soon' })],
    [/only an ordered object has rows/, after({ key: 'bad', value: 1, rows })],
    [
      /part 0 has to come before/,
      after({ key: 'bad', ordered: true, series: 'a', part: 1, value: 1 })
    ],
    [/a send has to have/, after({ send: 'a', from: 'seat' })],
    [/no "value"/, after({ key: 'bad' }, foreign)],
    [/no "value"/, () => command('restore', write([...foreign, { key: 'bad' }]))],
    [
      /no object absent to resume after/,
      () => command('import', write(foreign), '--after', 'absent')
    ],
    [/of the other kind/, () => command('import', write(conflicting))],
    [/of the other kind/, () => command('restore', write(conflicting), '--keep-code')],
    [/of another kind/, () => command('restore', write(conflicting), '--class', 'tally', '--yes')],
    [/no save/, () => command('undo', '--yes')],

    [/add "ordered": true/, after({ key: 'issue/9', value: {}, ...unknownCode })],
    [/"ifMatch" has to be/, after({ key: 'bad', value: 1, ifMatch: 1 })],
    [/has to be started/, after({ key: 'flow/1', ordered: true, value: {} })],
    [/has no id/, after({ key: 'issue/', ordered: true, value: {} })],
    [/comes with this file/, after({ key: 'counter/b', ordered: true, value: {} }, foreign)],
    [/an object with its fields/, seed('text')],
    [/an object with its fields/, seed([])],
    [/no field "titel"; its fields are title, /, seed({ titel: 'a' })],
    [/no field "read"/, seed({ read: true })],
    [/labels of issue holds a Set/, seed({ labels: ['a'] })],
    [/labels of issue holds a Set/, seed({ labels: null })],
    [/votes of issue holds a number/, seed({ votes: '5' })],
    [/title of issue holds a string/, seed({ title: 7 })],
    [/"handlers" of an instance/, seed({}, { ...unknownCode, handlers: [], owner: 'a' })],
    [/no version of the class/, seed({}, unknownCode)],
    [/no version of the class/, seed({}, { code: 'export default {}', handlers: [] })],
    [/instance of a class/, () => ordered.put('issue/9', { value: {} })],
    [/instance of a class/, () => ordered.deploy('issue/9', { code: 'export default {}' })],

    [
      /cannot change their kind/,
      async () => classes.deploy('tally', { code: await counterCode(2) })
    ],
    [/name of a workflow/, async () => classes.deploy('flow', { code: await counterCode(2) })],
    [/share is 0/, async () => classes.deploy('new', { code: await counterCode(2), percent: 0 })],
    [
      /nothing was deployed/,
      deploy({ 'issue.ts': ISSUE.replace("'upgraded'", "'again'"), 'tally.ts': ISSUE })
    ],
    [/cannot change their kind/, deploy({ 'tally.ts': ISSUE })],
    [/no earlier code/, () => classes.rollback('issue')],
    [/no class or workflow/, () => classes.remove('absent')],
    [/was not uploaded/, () => releases.add({ classes: ['issue'], page: lostPage })],
    [/no class "absent"/, () => releases.add({ classes: ['absent'], page: [] })],
    [/no earlier release/, () => releases.rollback()],

    [/: no$/, () => call('issue/new', 'refuse')],
    [/absent/, () => call('issue/new', 'absent')],
    [/./, () => classes.call('flow', 'new', 'signal', ['a', 1])],
    [/leaseMs/, () => ordered.cut({ leaseMs: -1, above: 2 ** 40 })],
    [/no ring|overlay/, () => node.leave('absent')]
  ]
  const before = await visible()
  for (const [message, request] of requests) {
    await assert.rejects(request, message)
    assert.deepEqual(await visible(), before, String(message))
  }
})
