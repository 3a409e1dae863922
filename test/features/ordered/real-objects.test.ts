// Tests what ordered objects can do: conditions, idempotency, watches, timers, deploys, listings
// and exports. The tests share one cluster of four real nodes. A group has three members, so one
// node is always outside it.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { orderedKey } from '@halley/model'
import type { ExportedObject, ObjectStore } from '../../../packages/interfaces/library/src/index.ts'
import { Nodes, TICKETS } from '../../support/ordered-nodes.ts'
import { until } from '../../support/wait.ts'

const nodes = new Nodes({ tuning: { orderedGroups: 4 } })
const [a, b, c] = [...'abc'].map((name) => () => nodes.at(name).ordered) as unknown as [
  Space,
  Space,
  Space
]
type Space = () => ObjectStore

before(async () => {
  await nodes.start('abcd')
  await nodes.found()
})

after(() => nodes[Symbol.asyncDispose]())

test('the two key spaces share neither objects nor contexts', async () => {
  const plain = await nodes.at('a').put('both', { value: 'plain' })
  assert.equal((await b().get('both')).found, false)
  const ordered = await b().put('both', { value: 'ordered' })
  assert.deepEqual(
    [(await nodes.at('c').get('both')).value, (await c().get('both')).value],
    ['plain', 'ordered']
  )
  await assert.rejects(c().put('both', { value: 1, context: plain.context }), {
    code: 'CONTEXT_INVALID'
  })
  await assert.rejects(nodes.at('c').put('both', { value: 1, context: ordered.context }), {
    code: 'CONTEXT_INVALID'
  })
  await assert.rejects(nodes.at('c').get(orderedKey('both')), { code: 'KEY_INVALID' })
})

test('of clients at all nodes at once, each gets a number of its own, and one meets a condition', async () => {
  await a().put('numbers', { code: TICKETS })
  const spaces = [1, 2, 3].flatMap(() => nodes.all.map(({ ordered }) => ordered))
  const drawn = await Promise.all(
    spaces.map((space) => space.put('numbers', { value: 0, update: true }))
  )
  assert.deepEqual(
    drawn.toSorted((x, y) => Number(x.revision) - Number(y.revision)).map(({ value }) => value),
    spaces.map((_, at) => at + 1)
  )
  const race = async (condition: object): Promise<void> => {
    const outcomes = await Promise.all(
      spaces.map((space, value) =>
        space.put('seat', { value, ...condition }).then(
          () => 'won',
          ({ code }) => code
        )
      )
    )
    assert.deepEqual(outcomes.toSorted(), [
      ...spaces.slice(1).map(() => 'PRECONDITION_FAILED'),
      'won'
    ])
    assert.equal((await a().get('seat')).value, outcomes.indexOf('won'))
  }
  await race({ ifAbsent: true })
  await race({ ifMatch: (await b().get('seat')).context })
})

test('a stale context is a conflict, and revisions grow across a deletion', async () => {
  const first = await a().put('doc', { value: 1 })
  const second = await b().put('doc', { value: 2, context: first.context })
  await assert.rejects(c().put('doc', { value: 3, context: first.context }), { code: 'CONFLICT' })
  await assert.rejects(c().delete('doc', { context: first.context }), { code: 'CONFLICT' })
  const deleted = await c().delete('doc')
  await assert.rejects(a().put('doc', { value: 4, update: true }), { code: 'NOT_FOUND' })
  await assert.rejects(a().put('doc', { value: 4, ifMatch: second.context }), {
    code: 'PRECONDITION_FAILED'
  })
  const again = await a().set('doc', 5)
  const revisions = [first, second, deleted, again].map(({ revision }) => Number(revision))
  assert.ok(
    revisions.every((revision, at) => revision > (revisions[at - 1] ?? 0)),
    String(revisions)
  )
  const { value, revision, siblings } = await b().get('doc')
  assert.deepEqual([value, revision, siblings], [5, again.revision, undefined])
})

test('one id takes effect once through all nodes, and a refusal stays a refusal', async () => {
  const answers = await Promise.all([...'abcd'].map((name) => nodes.draw(name, 'first')))
  assert.deepEqual(
    [...answers, await nodes.draw('b'), await nodes.draw('c', 'first')],
    [1, 1, 1, 1, 2, 1]
  )
  await assert.rejects(
    b().put('tickets', { value: 'other', idempotencyKey: 'first', update: true }),
    {
      code: 'IDEMPOTENCY_KEY_REUSED'
    }
  )
  const late = { value: 1, update: true, idempotencyKey: 'late' }
  await assert.rejects(a().put('latecomer', late), { code: 'NOT_FOUND' })
  await a().put('latecomer', { value: 0 })
  await assert.rejects(b().put('latecomer', late), { code: 'NOT_FOUND' })
})

test('a watcher sees an object come, change, and end with its incarnationtime', async () => {
  const watch = b().watch('brief')
  const next = async (): Promise<unknown> => {
    const { value: change } = await watch.next()
    return change?.error ?? (change?.found ? change.value : 'absent')
  }
  assert.equal(await next(), 'absent')
  await a().put('brief', { value: 1, ttl: '1h' })
  assert.equal(await next(), 1)
  const { versions } = await c().inspect('brief')
  await c().set('brief', 2, { ttl: 'keep' })
  assert.equal(await next(), 2)
  assert.equal((await c().inspect('brief')).versions[0]?.expiresAt, versions[0]?.expiresAt)
  await c().set('brief', 3, { ttl: 200 })
  await until(async () => (await next()) === 'absent')
  await watch.return()
  for (const { ordered } of nodes.all) assert.equal((await ordered.get('brief')).found, false)
  assert.deepEqual((await a().keys({ prefix: 'brief' })).keys, [])
})

test('a timer ticks once, and answers a waiting client later', async () => {
  const code = `export default {
    ticks: 0, waiting: '',
    onGet({ capability }) {
      if (!capability) return this.ticks
      this.waiting = capability
      comet.clearTimer('again')
      comet.setTimer('ring', { after: 100 })
    },
    onTimer({ name }) {
      if (name === 'ring') this.ticks++
      comet.reply(this.waiting, this.ticks)
      // A reply is lost if the leader is deposed before the tick commits, as on a busy machine.
      if (comet.isWaiting(this.waiting)) comet.setTimer('again', { after: '5s' })
    }
  }`
  await a().put('alarm', { code })
  for (const [at, { ordered }] of nodes.all.entries())
    assert.equal((await ordered.get('alarm', { wait: '60s' })).value, at + 1)
  assert.equal((await a().get('alarm')).value, 4)
  await a().delete('alarm')
})

test('a deploy keeps the state, and its dry run writes nothing', async () => {
  await a().deploy('app', { code: TICKETS })
  await b().put('app', { value: 0, update: true })
  const code = `export default {
    source: 'public', total: 0,
    onUpgrade({ n }) { this.total = 10 * n; comet.log('upgraded') },
    onGet() { return this.total }
  }`
  await a().deploy('app', { code, dryRun: true })
  assert.equal((await c().get('app')).value, 1)
  const { code: pin = '', coordinator } = await a().deploy('app', { code })
  assert.equal((await c().get('app', { pin })).value, 10)
  await assert.rejects(c().get('app', { pin: '0'.repeat(64) }), { code: 'PIN_MISMATCH' })
  assert.equal((await b().source('app'))[0]?.source, code)
  assert.equal(
    nodes.at(nodes.nameOf(coordinator)).ordered.logs('app').lines.at(-1)?.text,
    'upgraded'
  )
  assert.equal((await b().lookup('app')).length, 3)
})

test('what cannot be ordered is refused with its alternative, and stores nothing', async () => {
  const onPut = (body: string) => ({
    code: `export default { async onPut() { ${body} }, onTimer() {} }`
  })
  const refusals = [
    [onPut('local.x = 1'), /Keep the data in `this`/],
    [onPut("comet.setTimer('t', { every: 60000, on: 'replica' })"), /Leave out on: 'replica'/],
    [onPut('await comet.get(comet.getASOKey())'), /comet\.send/],
    [onPut('await comet.put(comet.getASOKey(), 1)'), /comet\.send/],
    [onPut('await comet.delete(comet.getASOKey())'), /comet\.send/],
    [onPut('await comet.lookup(comet.getASOKey())'), /comet\.send/],
    [{ code: 'export default { selectReplicas(all) { return all } }' }, /Remove selectReplicas/],
    [{ value: 1, n: 2 }, /Leave out n, r and w/],
    [{ value: 1, w: 1 }, /Leave out n, r and w/]
  ] as const
  for (const [options, message] of refusals)
    await assert.rejects(
      b().put('odd', options),
      { code: 'ORDERED_UNSUPPORTED', message },
      JSON.stringify(options)
    )
  await assert.rejects(b().import('odd', [{ value: 1 }, { value: 2 }]), {
    code: 'ORDERED_UNSUPPORTED',
    message: /Merge them first/
  })
  assert.equal((await c().get('odd')).found, false)
})

test('a lost lock is not renewed, whether it was deleted or has expired', async () => {
  const { context: deleted } = await a().put('lock', { value: 'Ann' })
  await b().delete('lock')
  const { context: expired } = await a().put('lock', { value: 'Ann', ttl: 1 })
  await until(async () => !(await b().get('lock')).found, 'the lock has expired')
  for (const context of [deleted, expired]) {
    await assert.rejects(c().put('lock', { value: 'Ann', ifMatch: context }), {
      code: 'PRECONDITION_FAILED'
    })
    await assert.rejects(c().put('lock', { value: 'Ann', context }), { code: 'CONFLICT' })
  }
})

test('the context of a delete, or of a get that found nothing, creates the object', async () => {
  const { context: absent } = await a().get('vacancy')
  await b().put('vacancy', { value: 1, context: absent })
  await assert.rejects(c().put('vacancy', { value: 2, context: absent }), { code: 'CONFLICT' })
  const { context: deleted } = await a().delete('vacancy')
  await b().put('vacancy', { value: 3, context: deleted })
  assert.equal((await c().get('vacancy')).value, 3)
})

test('the log says why a timer cannot use `local`', async () => {
  const code = `export default { onPut() { comet.setTimer('t', { after: '1s' }) }, onTimer() { local.x = 1 } }`
  await a().put('local-timer', { code })
  const lines = () => nodes.all.flatMap(({ ordered }) => ordered.logs('local-timer').lines)
  await until(() => lines().length > 0, 'the tick has failed')
  assert.match(lines()[0]?.text ?? '', /^ORDERED_UNSUPPORTED: .*Keep the data in `this`/)
  // Its retries would change the exports of a later test.
  await a().delete('local-timer')
})

test('pages list the keys of all groups in the order of their bytes', async () => {
  const ends = [
    '',
    ' ',
    '/',
    '//',
    '%00',
    'a',
    'A',
    'aa',
    '~',
    'é',
    'ÿ',
    '\uffee',
    '😀',
    '\u{10ffff}',
    'z'.repeat(200)
  ]
  const keys = ends
    .map((end) => `list${end}`)
    .sort((x, y) => Buffer.compare(Buffer.from(x), Buffer.from(y)))
  await Promise.all(
    [...keys, 'lis', 'lisu', 'list deleted'].map((key) => a().put(key, { value: key }))
  )
  await a().delete('list deleted')
  for (const limit of [1, 4, 1_000]) {
    const listed: string[] = []
    for (let after: string | undefined, isOver = false; !isOver; isOver = after === undefined) {
      const page = await b().keys({
        prefix: 'list',
        limit,
        ...(after === undefined ? {} : { after })
      })
      assert.ok(page.keys.length <= limit)
      listed.push(...page.keys.map(({ key }) => key))
      after = page.next
    }
    assert.deepEqual(listed, keys)
  }
  assert.deepEqual(
    (await c().keys({ prefix: 'listÿ' })).keys.map(({ key }) => key),
    ['listÿ']
  )
  assert.deepEqual((await nodes.at('a').keys({ prefix: 'list' })).keys, [])
})

async function exportOf(space: ObjectStore): Promise<ExportedObject[]> {
  const objects: ExportedObject[] = []
  for (let page = await space.export(); ; page = await space.export(page.next)) {
    objects.push(...page.objects)
    if (page.next === undefined)
      return objects.sort((x, y) => Number(x.key > y.key) - Number(x.key < y.key))
  }
}

test('an export brings state, code, timers and lifetimes into another cluster', async () => {
  const timed =
    "export default { onPut() { comet.setTimer('t', { after: 3600000 }) }, onTimer() {} }"
  await a().put('timed', { code: timed, ttl: '8h' })
  const objects = await exportOf(b())
  const { keys } = await c().keys({ limit: 1_000 })
  assert.deepEqual(new Set(objects.map(({ key }) => key)), new Set(keys.map(({ key }) => key)))
  assert.deepEqual(
    (await c().exportOne('timed')).objects,
    objects.filter(({ key }) => key === 'timed')
  )
  await using other = new Nodes({ n: 1 })
  await other.start('z')
  const { ordered } = other.at('z')
  for (const { key, versions } of objects) await ordered.import(key, versions, { ifAbsent: true })
  assert.deepEqual(await exportOf(ordered), objects)
  assert.equal(await other.draw('z'), await nodes.draw('a'))
  await assert.rejects(ordered.import('timed', [{ value: 1 }], { ifAbsent: true }), {
    code: 'PRECONDITION_FAILED'
  })
})

test('budgets and storage limits hold, also after a restart', async () => {
  await using small = new Nodes({
    n: 1,
    tuning: { orderedGroups: 1, ownerStorageBytes: 10_000, objectCpuMs: 5 }
  })
  await small.start('z')
  const value = 'x'.repeat(4_000)
  for (const key of ['first', 'second']) await small.at('z').ordered.put(key, { value })
  await small.stop()
  await small.start('z')
  const { ordered } = small.at('z')
  await assert.rejects(ordered.put('third', { value }), { code: 'STORAGE_EXCEEDED' })
  await ordered.delete('first')
  await ordered.put('third', { value })

  await ordered.put('busy', {
    code: 'export default { n: 0, onGet() { for (let i = 0; i < 5000; i++) this.n++ } }'
  })
  const exhaust = async (): Promise<void> => {
    for (let count = 0; count < 1_000; count++) await ordered.get('busy')
  }
  await assert.rejects(exhaust(), { code: 'BUDGET_EXCEEDED' })
})
