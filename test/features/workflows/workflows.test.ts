// Workflows in the test network: what a run can await, how it ends, and that it continues through
// faults and deploys.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { warningsIn } from '@halley/model'
import {
  createTestNetwork,
  type TestNetworkOptions
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { forReleaseIf } from '../../support/release.ts'

const IMPORT = "import { comet, Refusal } from 'halley-dht/object'\n"

/** The class that the runs call. Its lines show which calls have taken effect, and how often. */
const LEDGER = await classCode(`${IMPORT}
export default class Ledger {
  static senders = { secret: ['flow'], other: ['another'] }
  lines = []
  add(line) { return this.lines.push(line) }
  all() { return this.lines }
  echo(...args) { return args.map((arg) => (arg === undefined ? 'absent' : arg)) }
  refuse() { throw new Refusal('NO', 'not today') }
  secret() { return comet.caller.object }
  other() {}
  launch(id, fails) {
    comet.workflow('flow', id).start(this.lines.push(id))
    if (fails) throw new Refusal('NO')
  }
  poke(id) { comet.workflow('flow', id).signal('go', 'from a method') }
  forge() { comet.send('ledger/b')['await add']('forged') }
}`)

type Ledger = Record<'add' | 'all' | 'launch' | 'poke' | 'forge', (...args: unknown[]) => unknown>

const workflow = (body: string, more = '') =>
  classCode(`${IMPORT}${more}
export default async function flow(input) {
  const ledger = comet.object('ledger', 'a')
  ${body}
}`)

/**
 * Deploys the workflow `flow` with this body, and `more` declarations in front of it. `run` is its
 * run `one`, which is not started yet. `reaches` waits until that run has a state.
 */
async function start(t: TestContext, body: string, more = '', options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ nodes: 3, story: false, ...options })
  t.after(network.close)
  const node = network.nodes[0]!
  const deploy = async (text: string, other = more) =>
    node.classes.deploy('flow', { code: await workflow(text, other) })
  await node.classes.deploy('ledger', { code: LEDGER })
  await deploy(body)
  const ledger = node.object<Ledger>('ledger', 'a')
  const run = node.workflow('flow', 'one')
  const reaches = (state: string) => network.until(async () => (await run.status()).state === state)
  return { network, node, run, ledger, deploy, reaches }
}

test('a run awaits calls, sleeps and signals, and three days pass in a moment', async (t) => {
  const { network, node, run, ledger, reaches } = await start(
    t,
    `const began = Date.now()
    const counts = await Promise.all([ledger.add(input), ledger.add('b')])
    const refused = await ledger.refuse().catch(({ code, message }) => [code, message])
    comet.progress('sleeping')
    await comet.sleep('3d')
    const early = await comet.receive('go')
    const late = await comet.receive('never', { timeout: '1h' })
    await new Promise((resolve) => setTimeout(resolve, 60_000))
    return { counts, refused, early, late, minutes: Math.round((Date.now() - began) / 60_000), id: comet.runId,
      echoed: await ledger.echo(undefined, new Map([[1, new Date(5)]])) }`
  )
  assert.deepEqual(await run.start('a'), { isNew: true })
  assert.deepEqual(await run.start('ignored'), { isNew: false })
  await run.signal('go', { by: 'ann' })
  await reaches('waiting')
  const { progress, steps, version, waitsFor } = await run.status()
  assert.deepEqual([progress, steps, version, waitsFor?.[0]?.kind], ['sleeping', 4, 1, 'sleep'])
  await network.advance('3d')
  assert.deepEqual(await run.result(), {
    counts: [1, 2],
    refused: ['NO', 'not today'],
    early: { by: 'ann' },
    minutes: 3 * 24 * 60 + 61,
    id: 'one',
    echoed: ['absent', new Map([[1, new Date(5)]])]
  })
  assert.deepEqual(await ledger.all(), ['a', 'b'])
  const journal = await run.journal()
  assert.deepEqual(
    journal.flatMap(({ began }) => began.map(({ kind, name }) => `${kind} ${name}`.trim())),
    [
      'call ledger/a add',
      'call ledger/a add',
      'call ledger/a refuse',
      'sleep',
      'receive go',
      'receive never',
      'call ledger/a echo'
    ]
  )
  await assert.rejects(run.signal('go'), { code: 'RUN_ENDED' })
  assert.deepEqual((await node.ordered.failed.list()).sends, [])
})

test('a ring runs workflows, and passes undefined, when one member is down and another restarts', async (t) => {
  const body = 'return await ledger.echo(undefined, 1)'
  const { network, node, run } = await start(t, body, '', { placement: 'ring' })
  network.nodes[2]!.crash()
  node.crash()
  node.restart()
  await network.advance('10s')
  assert.deepEqual(await run.run(null), ['absent', 1])
})

test('a short sleep is short, and a loop of restarts is slow', async (t) => {
  const { network, run } = await start(
    t,
    'const began = Date.now()\nawait comet.sleep(20)\ncomet.progress([input, Date.now() - began])\nreturn comet.restart(input + 1)'
  )
  await run.start(0)
  await network.advance('10s')
  const [restarts = 0, slept = 0] = (await run.status<number[]>()).progress ?? []
  assert.ok(
    restarts >= 8 && restarts <= 12 && slept >= 20 && slept < 30,
    `${restarts} restarts, ${slept} ms`
  )
})

test('time and chance repeat in every replay, and log lines do not', async (t) => {
  const { network, run, ledger } = await start(
    t,
    `const seen = []
    for (let round = 0; round < 5; round++) {
      seen.push([Date.now(), performance.now(), Math.random(), crypto.randomUUID(), crypto.randomUUID()].join())
      console.log('round', round)
      await ledger.add(seen.at(-1))
    }
    return [seen, typeof WeakRef]`,
    '',
    { cacheLoss: 1 }
  )
  const [seen, weak] = (await run.run(null)) as [string[], string]
  assert.deepEqual([seen, weak], [await ledger.all(), 'undefined'])
  // Five rounds with three random values each, all different.
  assert.equal(new Set(seen.flatMap((line) => line.split(',').slice(2))).size, 15)
  assert.equal(network.ordered.logs('flow/one').length, 5)
})

test('a method starts and signals a run in its transaction', async (t) => {
  const { node, network, run, ledger } = await start(
    t,
    "return [input, comet.caller, await comet.receive('go')]"
  )
  await assert.rejects(ledger.launch('none', true), { code: 'NO' })
  await node.as('ann').object<Ledger>('ledger', 'a').launch('one', false)
  await ledger.launch('one', false)
  await ledger.poke('one')
  assert.deepEqual(await run.result(), [1, { user: 'ann', object: 'ledger/a' }, 'from a method'])
  await network.advance('1m')
  await assert.rejects(node.workflow('flow', 'none').signal('go'), { code: 'RUN_UNKNOWN' })
  await assert.rejects(node.workflow('flow', 'none').result(), { code: 'RUN_UNKNOWN' })
})

test('a run calls the methods whose senders name its workflow, and a class cannot pose as a run', async (t) => {
  const { run, ledger } = await start(
    t,
    'return [await ledger.secret(), await ledger.other().catch(({ code }) => code)]'
  )
  assert.deepEqual(await run.run(null), ['flow/one', 'METHOD_UNKNOWN'])
  await assert.rejects(ledger.forge(), { code: 'SEND_INVALID' })
})

test('a run awaits other runs, also those that fail', async (t) => {
  const { run } = await start(
    t,
    `if (input === 'bad') throw new Refusal('BAD', 'a bad child')
    if (input > 0) return comet.sleep(input * 1000).then(() => input * 2)
    const child = (id) => comet.workflow('flow', 'child-' + id)
    const results = await Promise.all([1, 2, 'bad'].map((id) => child(id).run(id).catch(({ code }) => code)))
    return [...results, await child(1).result()]`
  )
  assert.deepEqual(await run.run(0), [2, 4, 'BAD', 2])
})

test('a receive that has lost a race takes no signal, unless it is awaited again', async (t) => {
  const { network, run } = await start(
    t,
    `const kept = comet.receive('b')
    const got = [await Promise.race([comet.receive('a'), kept, comet.sleep('1m')])]
    await comet.sleep('1h')
    got.push(await Promise.race([comet.sleep('1m'), comet.receive('a')]), await kept)
    return got.map(String)`
  )
  await run.start(null)
  await network.advance('10m')
  await run.signal('a', 1)
  await run.signal('b', 2)
  await network.advance('1h')
  assert.deepEqual(await run.result(), ['undefined', '1', '2'])
})

test('a race of two receives takes one of two waiting signals', async (t) => {
  const { run } = await start(
    t,
    `await comet.receive('go')
    const next = () => Promise.race([comet.receive('a'), comet.receive('b')])
    return [await Promise.race(['ready', comet.receive('a')]), await next(), await next()]`
  )
  await run.start(null)
  for (const name of ['b', 'a', 'go']) await run.signal(name, name)
  assert.deepEqual(await run.result(), ['ready', 'b', 'a'])
})

test('a signal that an outage has held up goes before the timeout', async (t) => {
  const { network, run, ledger } = await start(t, "return comet.receive('go', { timeout: '1m' })")
  await run.start(null)
  await ledger.poke('one')
  for (const node of network.nodes) node.crash()
  await network.advance('5m')
  for (const node of network.nodes) node.restart()
  await network.advance('1m')
  assert.equal(await run.result(), 'from a method')
  assert.ok((await run.journal())[1]!.at > network.time - 120_000)
})

test('a failed run can retry its last step, which the fixed code may change', async (t) => {
  const { network, run, ledger, deploy } = await start(
    t,
    "await ledger.add('a')\nawait ledger.refuse()"
  )
  await assert.rejects(run.run(null), { code: 'NO' })
  await deploy(
    "await ledger.add('a')\nconst count = await ledger.add('b')\nawait comet.sleep('1m')\nthrow new Error(count)"
  )
  await assert.rejects(run.resume(), { code: 'REPLAY_DIFFERS' })
  await run.resume({ retry: true })
  await network.advance('2m')
  await assert.rejects(run.result(), { message: '2' })
  await assert.rejects(run.resume({ retry: true }), { message: /no step to retry/ })
  assert.deepEqual(await ledger.all(), ['a', 'b'])
})

test('a method that waits is pointed to workflows', async (t) => {
  const method = (body: string) =>
    classCode(`${IMPORT}export default class A { async m() { ${body} } }`)
  const pointer = { message: /docs\/build\/workflows\.md/ }
  const warningsOf = async (body: string) => warningsIn(await method(body)).join()
  for (const body of [
    "return (await comet.webhook('pay')).status",
    "if (await comet.send('a/b').m()) this.n = 1",
    "const to = comet.send('a/b'); this.n = await to.m()"
  ])
    assert.match(await warningsOf(body), pointer.message)
  for (const body of [
    "await comet.webhook('pay')",
    "this.n && (await comet.send('a/b').m())",
    "await Promise.all(['a/b'].map(async (to) => await comet.send(to).m()))"
  ])
    assert.equal(await warningsOf(body), '')
  const { node } = await start(t, '')
  for (const body of [
    "await fetch('https://pay.example')",
    "await comet.sleep('1s')",
    "await comet.receive('go')"
  ]) {
    await node.classes.deploy('a', { code: await method(body) })
    await assert.rejects(node.classes.call('a', 'b', 'm'), pointer)
  }
})

for (const calls of [200, 1_000])
  test(
    forReleaseIf(calls > 200, `${calls} parallel calls each take effect once, while leaders die`),
    async (t) => {
      const { network, node, run } = await start(
        t,
        `const counts = await Promise.all(Array.from({ length: ${calls} }, (_, at) => comet.object('ledger', 'l' + (at % 10)).add(at)))
    return counts.reduce((sum, count) => sum + count)`,
        '',
        { cacheLoss: 0.002 }
      )
      await run.start(null)
      for (const other of network.nodes) {
        await network.advance(calls / 10)
        if (other === node) assert.equal((await run.status()).endedAt, undefined)
        other.crash()
        await network.advance('5s')
        other.restart()
      }
      // Each of the ten ledgers answers with 1, 2, … `each`, and the run adds all answers up.
      const each = calls / 10
      assert.equal(await run.result(), (10 * each * (each + 1)) / 2)
      assert.equal(((await node.object<Ledger>('ledger', 'l3').all()) as unknown[]).length, each)
    }
  )

test('a journal that is too large for one event is replayed in several', async (t) => {
  const { network, run, reaches } = await start(
    t,
    `let length = 0
    for (let round = 0; round < 60; round++) length += (await ledger.echo('x'.repeat(60_000)))[0].length
    await comet.sleep('1h')
    return length`,
    '',
    { cacheLoss: 0 }
  )
  await run.start(null)
  await reaches('waiting')
  await network.advance('1h')
  assert.equal(await run.result(), 3_600_000)
  // The start, the 60 calls, and the sleep.
  assert.equal((await run.journal()).length, 62)
})

test('a run keeps its code through twelve deploys, and a restart takes the latest', async (t) => {
  const version = (number: number) => `await ledger.add('v${number} ' + input)
    await ledger.add('v${number} ' + await comet.receive('go'))
    return input === 0 ? comet.restart(1) : ${number}`
  const { network, node, run, ledger, deploy, reaches } = await start(t, version(1))
  await run.start(0)
  await reaches('waiting')
  for (let number = 2; number <= 13; number++) {
    await deploy(version(number))
    await network.advance('1s')
  }
  const { state, versions, outdated } = await node.classes.status('flow')
  assert.deepEqual(
    [state, versions[0]?.version, versions[1]?.version, outdated],
    ['current', 1, 4, 0]
  )
  await Promise.all([run.signal('go', 'first'), run.signal('go', 'second')])
  assert.equal(await run.result(), 13)
  assert.deepEqual(await ledger.all(), ['v1 0', 'v1 first', 'v13 1', 'v13 second'])
  assert.equal((await run.status()).version, 13)
  const { rows } = await node.ordered.rows('flow/one')
  assert.equal(rows[0]?.key, String((await run.journal())[0]?.index).padStart(9, '0'))
})

test('a failed run continues with fixed code, but not with code that differs', async (t) => {
  const { run, ledger, deploy } = await start(
    t,
    "await ledger.add('a')\nreturn input.missing.deeper"
  )
  await assert.rejects(run.run({}), { code: 'WORKFLOW_THREW', message: /^TypeError: .*deeper/ })
  assert.equal((await run.status()).error?.line, 6)
  await run.signal('go', 'kept')
  await deploy("await ledger.add('other')\nawait ledger.add('more')")
  await assert.rejects(run.resume(), {
    code: 'REPLAY_DIFFERS',
    message: /step 1 was call ledger\/a add/
  })
  assert.equal((await run.status()).version, 1)
  await deploy("await ledger.add('a')\nreturn ledger.add(await comet.receive('go'))")
  assert.equal((await run.resume()).version, 3)
  assert.equal(await run.result(), 2)
  assert.deepEqual(await ledger.all(), ['a', 'kept'])
  await assert.rejects(run.resume(), { code: 'RUN_NOT_FAILED' })
})

test('a replay that differs fails the run before it sends anything', async (t) => {
  // The global `comet` is the node's own. It gives the workflow a value that differs in a replay.
  const { network, run, ledger } = await start(
    t,
    "await ledger.add(globalThis.comet.remaining())\nawait comet.sleep('1m')\nawait ledger.add('later')"
  )
  await assert.rejects(run.run(null), { code: 'REPLAY_DIFFERS' })
  await network.advance('5m')
  assert.equal(((await ledger.all()) as unknown[]).length, 1)
})

test('cancelling throws at the current await, and lets the run clean up', async (t) => {
  const { node, network, ledger } = await start(
    t,
    `try {
      if (input === 'sleep') await comet.sleep('1d')
      else if (input === 'failed') throw new Error('a bug')
      else await comet.receive('go')
      await ledger.add('too late')
    } finally {
      await comet.cleanup(async () => {
        await ledger.add('cleaned ' + input)
        if (input === 'stubborn') await new Promise((resolve) => setTimeout(resolve, 1e9))
      })
    }`
  )
  for (const id of ['signal', 'sleep', 'failed', 'stubborn']) {
    const run = node.workflow('flow', id)
    await run.start(id)
    await network.advance('1s')
    await run.cancel('enough')
    await network.advance('1s')
    if (id === 'stubborn') await run.cancel()
    await assert.rejects(run.result(), { code: 'RUN_CANCELLED', message: /enough/ })
    assert.equal((await run.status()).state, 'cancelled')
  }
  assert.deepEqual(await ledger.all(), [
    'cleaned signal',
    'cleaned sleep',
    'cleaned failed',
    'cleaned stubborn'
  ])
})

test('bad code fails its own run with a clear error, and other runs continue', async (t) => {
  const { node } = await start(
    t,
    `await comet.sleep(1)
    if (input === 'INSTRUCTIONS_EXCEEDED') for (;;);
    if (input === 'PROMISE_PENDING') await new Promise(() => {})
    if (input === 'STEPS_PENDING') await new Promise((_, reject) => { for (let at = 0; at < 5001; at++) comet.sleep('1d').catch(reject) })
    if (input === 'VALUE_INVALID') return () => 1
    if (input === 'VALUE_TOO_LARGE') await ledger.add('x'.repeat(70_000))
    if (input === 'DURATION_INVALID') await comet.sleep('soon')
    if (input === 'IMPURE') comet.rows.get('a')
    return 'fine'`,
    '',
    { limits: { instructions: 10_000_000 } }
  )
  const codes =
    'INSTRUCTIONS_EXCEEDED PROMISE_PENDING STEPS_PENDING VALUE_INVALID VALUE_TOO_LARGE DURATION_INVALID IMPURE'
  for (const code of codes.split(' ')) {
    await assert.rejects(node.workflow('flow', code).run(code), { code })
    assert.equal((await node.workflow('flow', code).status()).state, 'failed')
  }
  assert.equal(await node.workflow('flow', 'good').run(null), 'fine')
  await assert.rejects(node.workflow('flow', 'few').start(), { code: 'ARGUMENTS_INVALID' })
})

test('the error of a run says what its author has to change', async (t) => {
  const { node } = await start(
    t,
    `const wrapped = (field) => (error) => { throw Object.assign(new Error('Connection error.'), { [field]: error }) }
    if (input === 'cause' || input === 'detail') await fetch('https://unlisted.test').catch(wrapped(input))
    if (input === 'timeout') await Promise.race([comet.receive('go', '1h'), comet.sleep(1)])
    if (input === 'itself') await Promise.race([comet.workflow('flow', input).result(), comet.sleep(1)])
    if (input === 'progress') comet.progress(() => 1)
    return input === 'result' ? [0 / 0] : input === 'large' ? 'x'.repeat(2 ** 20) : null`
  )
  const unlisted =
    /^Connection error\. \(caused by: .*no destination at https:\/\/unlisted\.test.*\)$/
  for (const [input, message] of Object.entries({
    cause: unlisted,
    detail: unlisted,
    timeout: /takes its timeout in an object/,
    itself: /cannot wait for its own result/,
    progress: /^the progress is a function/,
    result: /^the result\[0\] is NaN/,
    large: /^the result and the progress take \d+ bytes/
  }))
    await assert.rejects(node.workflow('flow', input).run(input), { message }, input)
})

test('a journal past its limit fails the run', async (t) => {
  const servers = { 'https://api.test': () => new Response(new Uint8Array(2 ** 20).fill(7)) }
  const options = { cacheLoss: 0, nodes: 1, n: 1, servers }
  const { run } = await start(
    t,
    "for (;;) await (await fetch('https://api.test')).arrayBuffer()",
    '',
    options
  )
  await assert.rejects(run.run(null), { code: 'JOURNAL_FULL', message: /comet\.restart/ })
  const journal = await run.journal()
  assert.equal(
    journal.reduce((sum, { body }) => sum + (body?.length ?? 0), 0),
    64 * 2 ** 20
  )
})

test('cancelling ends the retries of a request, but not the requests that clean up', async (t) => {
  const paths: string[] = []
  const fetch = ({ url }: Request) =>
    paths.push(new URL(url).pathname) === 1 ? new Promise<Response>(() => {}) : new Response('')
  const { network, run } = await start(
    t,
    `try {
      for (let attempt = 0; attempt < 3; attempt++)
        await fetch('https://api.test/work', { signal: comet.signal }).catch(() => new Promise((resolve) => setTimeout(resolve, 500)))
    } finally {
      await comet.cleanup(() => fetch('https://api.test/undo'))
    }`,
    '',
    { servers: { 'https://api.test': fetch } }
  )
  await run.start(null)
  await network.advance('1s')
  await run.cancel()
  await assert.rejects(run.result(), { code: 'RUN_CANCELLED' })
  assert.deepEqual(paths, ['/work', '/undo'])
})

test('visitors may only do what the workflow allows', async (t) => {
  const { node, run, deploy } = await start(t, "return comet.receive('go')")
  const visit = (user: string, id: string) =>
    node.as(user).workflow('flow', id, { isVisitor: true })
  const forbidden = { code: 'RUN_FORBIDDEN' }
  await assert.rejects(visit('ann', 'new').start(null), forbidden)
  await node.as('ann').workflow('flow', 'one').start(null)
  assert.equal((await visit('ann', 'one').status()).waitsFor, undefined)
  for (const command of ['status', 'result', 'cancel', 'journal', 'resume'] as const)
    await assert.rejects(visit('bob', 'one')[command](), forbidden, command)
  await assert.rejects(visit('bob', 'one').watch().next(), forbidden)
  await assert.rejects(visit('ann', 'one').signal('go'), forbidden)
  await assert.rejects(node.object('flow', 'one').startAs!('ann', null), { code: 'METHOD_UNKNOWN' })
  assert.equal((await run.status()).state, 'waiting')

  await deploy(
    "return comet.receive('go')",
    "export const allow = ({ action, caller, starter }) => action === 'start' || caller.user === (action === 'signal' ? 'boss' : starter.user)"
  )
  await visit('ann', 'two').start(null)
  await assert.rejects(visit('ann', 'two').signal('go', 1), forbidden)
  await visit('boss', 'two').signal('go', 2)
  assert.equal(await visit('ann', 'two').result(), 2)
  await assert.rejects(visit('ann', 'two').journal(), forbidden)
})

test('a watcher sees the progress until the end, and the run expires later', async (t) => {
  const { network, run } = await start(
    t,
    "for (const part of [1, 2, 3]) { comet.progress(part); await comet.sleep('1s') }",
    "export const retention = '1h'"
  )
  await run.start(null)
  const seen = []
  for await (const { value } of run.watch()) seen.push(`${value?.state} ${value?.progress}`)
  assert.deepEqual(seen, ['waiting 1', 'waiting 2', 'waiting 3', 'completed 3'])
  await network.advance('61m')
  assert.deepEqual(await run.start(null), { isNew: true })
})

test('a class and a workflow cannot take each other’s name', async (t) => {
  const { node } = await start(t, '')
  await assert.rejects(node.classes.deploy('flow', { code: LEDGER }), {
    code: 'CODE_INVALID',
    message: /name of a workflow/
  })
})
