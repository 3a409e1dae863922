// The commands for classes: against a real node, and `try` without one.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { run } from '../src/run.ts'
import { captured, GREETING, running } from './captured.ts'
import { badGateway, startProxy } from './proxy.ts'

const counter = (more = '') => `import { comet } from 'halley-dht/object'
export default class Counter {
  count = 0
  add(amount: number) { return this.count += amount }
  read() { return this.count }
  echo(...values: unknown[]) { return [comet.caller.user ?? null, ...values] }
  fail(code: string) { throw Object.assign(new Error('not today'), { code }) }
  ${more}
}`

async function classFile(t: TestContext, code: string): Promise<string> {
  const file = join(temporaryFolder(t), 'counter.ts')
  await writeFile(file, code)
  return file
}

test('a deploy, a rollback and the list say why a sweep cannot finish', async (t) => {
  const first = await createNode({ n: 1, r: 1, w: 1 })
  const gateway = await startGateway(first, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => first.stop()))
  const halley = (...args: string[]) => captured(...args, '--node', gateway.url)
  const file = await classFile(t, counter('static ordered = false'))
  assert.equal((await halley('deploy', file)).err, '')
  const proxy = await startProxy(t, gateway.url)
  const [view] = await first.classes.list()
  const stalled = JSON.stringify({ ...view, state: 'upgrading', stalled: 'a disk is full' })
  proxy.handle = (path, response, pass) =>
    path === '/v1/classes'
      ? response.setHeader('content-type', 'application/json').end(`{"classes":[${stalled}]}`)
      : pass()
  await writeFile(file, counter('static ordered = false; more = 1'))
  for (const args of [
    ['deploy', file],
    ['class', 'rollback', 'counter'],
    ['class', 'list']
  ]) {
    const { code, err } = await captured(...args, '--node', proxy.url)
    assert.equal(code, 0)
    assert.match(
      err,
      /sweep of the class counter cannot finish yet, and keeps trying: a disk is full/
    )
  }
})

test('a class is deployed, called, upgraded, rolled back and removed', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const halley = (...args: string[]) => captured(...args, '--node', gateway.url)
  const json = async (...args: string[]) => JSON.parse((await halley(...args, '--json')).out)
  const file = await classFile(t, counter())

  await t.test('deploy names the class after its file, and shows its methods', async () => {
    assert.match((await halley('class', 'list')).out, /there are no classes/)
    const { out } = await halley('deploy', file)
    assert.match(
      out,
      /class counter .*version +1\n +kind +ordered\n +methods +add\(amount: number\)/s
    )
    await writeFile(file, counter('static ordered = false'))
    assert.equal((await json('deploy', file, '--name', 'loose')).ordered, false)
    assert.match((await halley('class', 'list')).out, /loose +always-writable +current +1/)
    assert.equal((await halley('deploy', file, '--update')).code, 2)
  })

  await t.test('call reads arguments as set does, and acts as a user', async () => {
    const args = ['12', '-1', '"12"', 'two words', '', '{a: [1]}', 'null']
    const { value } = await json('call', 'counter', '../a b', 'echo', ...args, '--user', 'ann')
    assert.deepEqual(value, ['ann', 12, -1, '12', 'two words', '', { a: [1] }, null])
  })

  await t.test('a refusal by the class has the exit code 3, and is not retried', async (t) => {
    const proxy = await startProxy(t, gateway.url)
    const thrown = await captured('call', 'counter', 'a', 'fail', 'TIMEOUT', '--node', proxy.url)
    assert.match(thrown.err, /^halley: not today, at counter\.ts:7:\d+ \(TIMEOUT\)$/)
    assert.deepEqual([thrown.code, proxy.seen.length], [3, 1])
    for (const [args, exit, code] of [
      [['counter', 'a', 'nope'], 3, 'METHOD_UNKNOWN'],
      [['counter', 'a', 'add', 'one'], 3, 'ARGUMENTS_INVALID'],
      [['counter', 'a', 'add', '1', '--watch'], 1, 'METHOD_WRITES'],
      [['Counter', 'a', 'read'], 1, 'CLASS_UNKNOWN']
    ] as const) {
      const refused = await halley('call', ...args, '--json')
      assert.deepEqual([refused.code, JSON.parse(refused.err).error.code], [exit, code])
    }
  })

  await t.test(
    'a late call is retried with its id, and a later refusal leaves its outcome unknown',
    async (t) => {
      const proxy = await startProxy(t, gateway.url)
      const answers = [
        [504, 'TIMEOUT'],
        [429, 'BUSY'],
        [401, 'TOKEN_INVALID']
      ] as const
      const ids: unknown[] = []
      proxy.handle = (_path, response) => {
        const [status, code] =
          answers[ids.push(response.req.headers['idempotency-key']) - 1] ?? answers[2]
        response.writeHead(status, { 'content-type': 'application/json' })
        response.end(JSON.stringify({ error: { code, message: code } }))
      }
      const { err } = await captured(
        'call',
        'counter',
        'a',
        'add',
        '1',
        '--json',
        '--node',
        proxy.url
      )
      assert.deepEqual(
        [ids.length, new Set(ids).size, JSON.parse(err).error.outcome],
        [3, 1, 'unknown']
      )
    }
  )

  await t.test('a call whose answer is lost takes effect once', async (t) => {
    const proxy = await startProxy(t, gateway.url)
    for (const name of ['counter', 'loose']) {
      proxy.handle = (path, response) => {
        proxy.handle = (_path, _response, pass) => pass()
        const headers = { 'idempotency-key': String(response.req.headers['idempotency-key']) }
        void fetch(gateway.url + path, { method: 'POST', headers, body: '[5]' }).then(() =>
          badGateway(response)
        )
      }
      assert.equal((await captured('call', name, 'a', 'add', '5', '--node', proxy.url)).out, '5')
      assert.equal(await node.object(name, 'a').read!(), 5)
    }
    // Each of the two calls was sent twice.
    assert.equal(proxy.seen.length, 4)
  })

  await t.test('call --watch prints each result', async (t) => {
    const watcher = running(t, ['call', 'counter', 'b', 'read', '--watch', '--node', gateway.url])
    await watcher.matches(/ 0\n/)
    await halley('call', 'counter', 'b', 'add', '7')
    await watcher.matches(/ 7\n/)
  })

  await t.test('status names a failed upgrade, and a rollback ends it', async () => {
    await writeFile(
      file,
      counter("onUpgrade() { if (this.count === 7) throw new Error('not seven') }")
    )
    await halley('deploy', file)
    const { code, out, err } = await halley('class', 'status', 'counter', '--wait')
    assert.match(out, /\n +1 +1 .*\n +2 \(latest\) +1 .*\n +b +[^\n]*not seven/s)
    assert.deepEqual([code, err.endsWith('(UPGRADE_FAILED)')], [1, true])
    assert.deepEqual(await json('class', 'instances', 'counter', '--outdated'), {
      id: 'b',
      version: 1
    })
    assert.match(
      (await halley('class', 'rollback', 'counter')).out,
      /version 1 again\n +version +3/
    )
    assert.equal((await halley('class', 'status', 'counter', '--wait')).code, 0)
    const { out: listed } = await halley('class', 'instances', 'counter')
    assert.deepEqual(listed.split('\n').sort(), ['a\tversion 3', 'b\tversion 3'])
  })

  await t.test('status, --wait and health show a migration until it has ended', async () => {
    const deployShop = async (members: string) => {
      const shop = `import { comet, migrations } from 'halley-dht/object'
        export default class Shop {
          ${members}
          fill() { for (const key of 'abc') comet.rows.put(key, 1) }
        }`
      await halley('deploy', await classFile(t, shop), '--name', 'shop')
    }
    const migration = (each: string) =>
      `static migrations = migrations({ cents: { batch: 1, each({ key }) { ${each} } } })`
    await deployShop('')
    await halley('call', 'shop', 'paris', 'fill')
    await deployShop(migration("if (key === 'c') throw new Error('not c')"))
    const { code, out, err } = await halley('class', 'status', 'shop', '--wait')
    assert.match(out, /0 yet to upgrade, 1 migrating\n.*\n +paris +cents +b\n/s)
    assert.deepEqual([code, /a migration fails in 1 instance/.test(err)], [1, true])
    assert.match((await halley('health')).out, /migrations of the class shop have not ended in 1 /)
    await deployShop(migration(''))
    assert.equal((await halley('class', 'status', 'shop', '--wait')).code, 0)
    assert.doesNotMatch((await halley('health')).out, /migration/)
    await halley('class', 'remove', 'shop', '--yes')
    await until(
      async () => (await node.classes.list()).every(({ name }) => name !== 'shop'),
      'the removal'
    )
  })

  await t.test('status and inspect show a timer that fails', async () => {
    const alarm = `import { comet } from 'halley-dht/object'
      export default class Alarm {
        set() { comet.setTimer('ring', { after: '1s' }) }
        onTimer() { throw new Error('no bell') }
      }`
    await halley('deploy', await classFile(t, alarm), '--name', 'alarm')
    await halley('call', 'alarm', 'early', 'set')
    const failing =
      /1 timer fails\. "halley logs alarm\/ID --ordered" says why.*\n +early +ring +\d+ /s
    await eventually(async () =>
      assert.match((await halley('class', 'status', 'alarm')).out, failing)
    )
    const { out } = await halley('inspect', 'alarm/early', '--ordered')
    assert.match(out, /timer +ring: .*, once; has failed \d+ times?, "halley logs" says why/)
    assert.match((await halley('logs', 'alarm/early', '--ordered')).out, /no bell/)
    assert.equal((await halley('class', 'remove', 'alarm', '--yes')).code, 0)
  })

  await t.test('remove says what it deletes, and needs a confirmation', async () => {
    const remove = ['class', 'remove', 'counter', '--node', gateway.url]
    const unconfirmed = await captured(...remove)
    assert.deepEqual([unconfirmed.code, /2 instances/.test(unconfirmed.out)], [2, true])
    assert.equal(
      await run(remove, { out() {}, err() {}, colour: false, confirm: async () => false }),
      1
    )
    assert.equal((await captured(...remove, '--dry-run', '--yes')).code, 0)
    assert.equal((await halley('call', 'counter', 'a', 'read')).out, '5')
    assert.equal(JSON.parse((await captured(...remove, '--yes', '--json')).out).changed, true)
    assert.match((await halley('call', 'counter', 'a', 'read')).err, /CLASS_UNKNOWN/)
  })
})

test('deploy takes several classes, and never a file as a key', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const folder = temporaryFolder(t)
  const inFolder = (arg: string) => (arg.includes('.') ? join(folder, arg) : arg)
  const halley = (...args: string[]) => captured(...args.map(inFolder), '--node', gateway.url)
  const deployed = async () => (await node.classes.list()).map(({ name }) => name)
  for (const name of ['lot.ts', 'lot.mts', 'wallet.ts'])
    await writeFile(inFolder(name), counter('gone() {}'))
  for (const name of ['a.js', 'b.ts']) await writeFile(inFolder(name), 'export default {}')
  for (const name of ['a.json', 'b.json']) await writeFile(inFolder(name), '1')
  await writeFile(
    inFolder('clock.ts'),
    `\nconst t = Date.now()\nexport default class { t() { return t } }`
  )
  await writeFile(inFolder('throws.ts'), `JSON.parse('{')\nexport default class {}`)

  for (const [line, message] of [
    ['deploy lot.ts wallet.ts a.js', /a\.js has no "export default class"/],
    ['deploy lot.ts clock.ts', /clock\.ts:2:\d+: loading the module read the clock/],
    ['deploy clock.ts', /clock\.ts:2:\d+: loading the module read the clock/],
    ['deploy lot.ts throws.ts wallet.ts', /throws\.ts:1:\d+: the code is invalid: SyntaxError/],
    ['deploy lott.ts wallet.ts', /lott\.ts/],
    ['deploy lot.ts lot.mts', /would both be the class lot/],
    ['deploy lot.ts wallet.ts --name one', /is for one class/],
    ['deploy lot.ts a.js', /lot\.ts is a file, but would be the key/],
    ['put --code a.js b.ts', /b\.ts is a file/],
    ['put --value-file a.json b.json', /b\.json is a file/]
  ] as const) {
    const { code, err } = await halley(...line.split(' '))
    assert.notEqual(code, 0, line)
    assert.match(err, message)
  }
  assert.deepEqual(await deployed(), [])

  const first = await halley('deploy', 'lot.ts', 'wallet.ts')
  assert.deepEqual(
    [await deployed(), first.err, /\(new\)/.test(first.out)],
    [['lot', 'wallet'], '', false]
  )
  await writeFile(inFolder('lot.ts'), counter('reset() {}'))
  const { out, err } = await halley('deploy', 'lot.ts')
  assert.deepEqual(out.match(/\S+ +\(new\)/g), ['reset()  (new)'])
  assert.match(err, /^warning: clients can no longer call gone/)

  await writeFile(inFolder('wallet.ts'), counter('static ordered = false'))
  await writeFile(inFolder('last.ts'), counter(''))
  assert.match(
    (await halley('deploy', 'lot.ts', 'wallet.ts', 'last.ts')).err,
    /wallet\.ts: .*cannot change their kind.*; nothing was deployed /
  )
  assert.deepEqual(await deployed(), ['lot', 'wallet'])
})

test('try calls the methods of a new instance', async (t) => {
  const file = await classFile(
    t,
    counter('onPut() { this.count = 1 }\n  onTimer() { this.count++ }')
  )
  const json = async (...args: string[]) =>
    JSON.parse((await captured('try', file, ...args, '--json')).out)
  assert.match(
    (await captured('try', file)).out,
    /state +\{"count":1\}\n +methods +add\(amount: number\)/
  )
  assert.match(
    (await captured('try', file, 'add', '2')).out,
    /^add of .*\n +reply +3\n +state +\{"count":3\}/
  )
  assert.equal((await json('read', '--state', '{"count": 9}')).reply, 9)
  assert.deepEqual((await json('echo', 'hi', '--user', 'ann')).reply, ['ann', 'hi'])
  assert.deepEqual((await json('--event', 'timer')).state, { count: 2 })
  const thrown = await captured('try', file, 'fail', 'TAKEN')
  assert.match(thrown.err, /^halley: not today, at counter\.ts:7:\d+ \(TAKEN\)$/)
  assert.equal(thrown.code, 3)
  assert.match(
    (await captured('try', file, 'nope')).err,
    /it has add, read, echo, fail \(METHOD_UNKNOWN\)/
  )
  assert.match((await captured('try', GREETING, 'add')).err, /exports no class/)
})
