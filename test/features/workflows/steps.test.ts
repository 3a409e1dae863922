// Steps in the author's own process, in the test network: their values and errors, their retries,
// and cancellations.
import assert from 'node:assert/strict'
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Refusal } from '@halley/aso'
import type { Steps } from 'halley-dht/steps'
import { serveSteps, stepKey } from 'halley-dht/steps/server'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import type { TestServer } from '../../../packages/measuring/testing/src/webhooks.ts'
import { classCode } from '../../support/class-code.ts'
import { temporaryFolder } from '../../support/folder.ts'

const secret = `whsec_${Buffer.alloc(32, 1).toString('base64')}`
const served = (functions: object) => ({
  fetch: serveSteps(functions, { secret, onError: () => {} }).fetch,
  secret
})

/**
 * The sources as an installed package. The bundler treats those of a checkout as the author's own,
 * whose cleanup it marks.
 */
async function installed(t: TestContext): Promise<string> {
  const packages = join(temporaryFolder(t), 'node_modules')
  const copy = async (name: string, from: string, exports: object) => {
    await mkdir(join(packages, name), { recursive: true })
    await cp(join(import.meta.dirname, from), join(packages, name), { recursive: true })
    await writeFile(
      join(packages, name, 'package.json'),
      JSON.stringify({ type: 'module', exports })
    )
  }
  await copy('halley-dht', '../../../packages/interfaces/client/src', {
    './steps': './steps/caller.ts'
  })
  await copy('@halley/model', '../../../packages/dht/model/src', {
    './json': './values/for-browsers.ts'
  })
  await copy('@halley/basics', '../../../packages/dht/basics/src', { './*': './*.ts' })
  return packages
}

/** `at(name, options)` in the body gives the steps of the server of that name. */
async function start(t: TestContext, body: string, servers: Record<string, TestServer>) {
  const text = `import { comet, Refusal } from 'halley-dht/object'
import { steps } from 'halley-dht/steps'
const at = (name, options) => steps('https://' + name + '.example', options)
const failure = (step) => step.then(() => 'done', (error) => [error instanceof Refusal, error.code, error.message])
export default async function flow(input?: unknown) {
  ${body}
}`
  const urls = Object.entries(servers).map(([name, server]) => [`https://${name}.example`, server])
  const network = await createTestNetwork({
    nodes: 3,
    story: false,
    servers: Object.fromEntries(urls)
  })
  t.after(network.close)
  const node = network.nodes[0]!
  await node.classes.deploy('flow', { code: await classCode(text, await installed(t)) })
  return { network, node, runOf: (id = 'a') => node.workflow('flow', id) }
}

/** How the workflow's `failure(step)` reports an error. */
type Failure = [isRefusal: boolean, code: string, message: string]

function assertFailures(
  found: unknown,
  expected: [isRefusal: boolean, code: string, message: RegExp][]
): void {
  const failures = found as Failure[]
  assert.deepEqual(
    failures.map((failure) => failure.slice(0, 2)),
    expected.map((failure) => failure.slice(0, 2))
  )
  for (const [at, [, , message]] of expected.entries()) assert.match(failures[at]![2], message)
}

test('a workflow gets the types of the functions', () => {
  const functions = {
    add: (a: number, b?: number) => a + (b ?? 0),
    now: async () => new Date(0),
    limit: 5
  }
  const db: Steps<typeof functions> = {
    add: async (a, b) => functions.add(a, b),
    now: functions.now
  }
  // @ts-expect-error: the argument is a number
  void db.add('1')
  // @ts-expect-error: only functions are steps
  assert.equal(db.limit, undefined)
})

test('arguments and results keep their types', async (t) => {
  const received: unknown[][] = []
  const echo = (...args: unknown[]) => {
    received.push(args)
    return args.at(-1)
  }
  const { runOf } = await start(
    t,
    `const db = await at('db')
    return [await db.echo(undefined, null, input), (await db.echo(1, undefined)) === undefined, await db.buffer()]`,
    { db: served({ echo, buffer: () => Buffer.from('hi') }) }
  )
  const value = {
    at: new Date(5),
    map: new Map([[1, new Set(['ü😀'])]]),
    bytes: new Uint8Array([0, 255]),
    numbers: [2n ** 70n, 0.5],
    lookalike: { $bytes: 'text' }
  }
  assert.deepEqual(await runOf().run(value), [value, true, new Uint8Array([104, 105])])
  assert.deepEqual(received, [
    [undefined, null, value],
    [1, undefined]
  ])
})

test('an error is retried under one key, a refusal is not, and both keep code and message', async (t) => {
  const keys: Record<string, string[]> = {}
  const attempts = (name: string) => {
    keys[name] = [...(keys[name] ?? []), stepKey()]
    return keys[name].length
  }
  const failing = (name: string, error: unknown) => () => Promise.reject(attempts(name) && error)
  const functions = {
    flaky: () => (attempts('flaky') < 3 ? Promise.reject(new Error('not yet')) : undefined),
    refuses: failing('refuses', new Refusal('NOT_COVERED', 'ann lacks 5 cents')),
    coded: failing('coded', Object.assign(new Error('deadlock detected'), { code: '40P01' })),
    plain: failing('plain', new TypeError('oops')),
    instance: () => attempts('instance') && { url: new URL('https://a.example') },
    large: () => attempts('large') && new Uint8Array(900_000)
  }
  const { runOf } = await start(
    t,
    `const db = at('db', { attempts: 3 })
    await db.flaky()
    const failures = [db.refuses(), db.coded(), db.plain(), db.instance(), db.large(), db.missing()].map(failure)
    return Promise.all([...failures, failure(db.flaky(() => 1)), failure(db.flaky('x'.repeat(2 ** 20)))])`,
    { db: served(functions) }
  )
  assertFailures(await runOf().run(), [
    [true, 'NOT_COVERED', /^ann lacks 5 cents$/],
    [false, '40P01', /^deadlock detected$/],
    [false, 'STEP_FAILED', /^oops$/],
    [false, 'VALUE_INVALID', /instance has run, but .* the result\.url is an instance of URL/],
    [false, 'VALUE_TOO_LARGE', /large has run, but/],
    [false, 'STEP_UNKNOWN', /no function missing/],
    [false, 'VALUE_INVALID', /argument 1 of flaky is function/],
    [false, 'VALUE_TOO_LARGE', /at most 1048576/]
  ])
  const counts = Object.entries(keys).map(([name, { length }]) => [name, length])
  assert.deepEqual(Object.fromEntries(counts), {
    flaky: 3,
    refuses: 1,
    coded: 3,
    plain: 3,
    instance: 1,
    large: 1
  })
  assert.ok(Object.values(keys).every((own) => new Set(own).size === 1))
  assert.equal(new Set(Object.values(keys).flat()).size, 6)
})

test('a server that is down, slow, wrongly signed or something else fails the step, and is named as the cause', async (t) => {
  const requests: Record<string, number> = {}
  const good = served({ work: () => 1 })
  const servers: Record<string, TestServer> = {
    down: { fetch: () => Promise.reject('ECONNREFUSED') },
    slow: { fetch: () => new Promise(() => {}) },
    unsigned: { fetch: good.fetch },
    wrong: { ...good, secret: `whsec_${Buffer.alloc(32, 2).toString('base64')}` },
    proxy: { fetch: () => new Response('Bad Gateway', { status: 502 }) },
    other: { fetch: () => Response.json({ value: 1 }) }
  }
  const counted = Object.entries(servers).map(([name, server]) => {
    const fetch = (request: Request) => {
      requests[name] = (requests[name] ?? 0) + 1
      return server.fetch(request)
    }
    return [name, { ...server, fetch }]
  })
  const { runOf } = await start(
    t,
    'return Promise.all(input.map((name) => failure(at(name, { attempts: 2 }).work())))',
    Object.fromEntries(counted)
  )
  assertFailures(await runOf().run([...Object.keys(servers), 'unlisted']), [
    [
      false,
      'FETCH_FAILED',
      /work at https:\/\/down\.example has failed in attempt 2: .*ECONNREFUSED/
    ],
    [false, 'TIMEOUT', /attempt 2: no response within 120000 ms/],
    [false, 'STEP_UNVERIFIED', /give the destination a "secret"/],
    [false, 'STEP_UNVERIFIED', /its secret is not that of the destination/],
    [false, 'STEP_FAILED', /attempt 2: the response is not from serveSteps\(\): 502 Bad Gateway/],
    [false, 'STEP_FAILED', /attempt 1: the response is not from serveSteps\(\): 200/],
    [false, 'DESTINATION_UNKNOWN', /attempt 1/]
  ])
  // The node itself tries a request seven times if its connection fails, in each of the two
  // attempts.
  assert.deepEqual(requests, { down: 14, slow: 2, unsigned: 1, wrong: 1, proxy: 2, other: 1 })
})

test('a payment that is cancelled during any attempt or pause gives back what it has taken, and begins nothing else', async (t) => {
  /** The steps that have taken effect, by run and key. */
  const effects = new Map<string, Map<string, string>>()
  const failed = new Set<string>()
  let attempts = 0
  let onAttempt = async (): Promise<unknown> => undefined
  // Each step takes effect in its first attempt, which then fails.
  const step =
    (name: string) =>
    async (id: string, of = '') => {
      const key = stepKey()
      effects.set(id, (effects.get(id) ?? new Map()).set(key, `${name} ${of}`.trim()))
      attempts++
      await onAttempt()
      if (failed.has(key)) return name
      failed.add(key)
      throw new Error('the connection to the database was lost')
    }
  const { network, runOf } = await start(
    t,
    `const db = at('db')
    const undo = []
    try {
      undo.push(await db.reserve(comet.runId))
      undo.push(await db.charge(comet.runId))
      await comet.receive('shipped')
    } finally {
      for (const done of undo.reverse()) await comet.cleanup(() => db.undo(comet.runId, done))
    }`,
    { db: served({ reserve: step('reserve'), charge: step('charge'), undo: step('undo') }) }
  )
  const afterReserve = ['reserve', 'undo reserve']
  const afterCharge = ['reserve', 'charge', 'undo charge', 'undo reserve']
  for (const [attempt, expected] of [
    afterReserve,
    afterReserve,
    afterCharge,
    afterCharge
  ].entries())
    for (const isHeld of attempt % 2 === 0 ? [true, false] : [true]) {
      const id = `${attempt}-${isHeld}`
      const held = Promise.withResolvers<void>()
      attempts = 0
      onAttempt = async () => isHeld && attempts === attempt + 1 && held.promise
      await runOf(id).start()
      while (attempts <= attempt) await network.advance(200)
      await network.advance(200)
      await runOf(id).cancel('no longer wanted')
      await network.advance('10s')
      held.resolve()
      await assert.rejects(runOf(id).result(), { code: 'RUN_CANCELLED' })
      assert.deepEqual([...effects.get(id)!.values()], expected, id)
      assert.equal(
        attempts,
        2 * expected.length,
        `${id}: the cancellation neither repeats nor ends an attempt`
      )
    }
})

test('a step that is retried after a cancellation lets no other branch begin work', async (t) => {
  const seen: string[] = []
  const held = Promise.withResolvers<void>()
  const work = async (name: string) => {
    seen.push(name)
    await held.promise
    return name
  }
  const { fetch } = served({ work })
  let requests = 0
  const breaking = async (request: Request) => {
    const isFirst = requests++ === 0
    const response = await fetch(request)
    return isFirst ? new Response('Bad Gateway', { status: 502 }) : response
  }
  const { network, runOf } = await start(
    t,
    `const db = at('db')
    const slow = async () => {
      comet.progress(await db.work('in flight'))
      await db.work('after it')
    }
    await Promise.all([slow(), new Promise((resolve) => setTimeout(resolve, 20_000)).then(() => db.work('beside it'))])`,
    { db: { fetch: breaking, secret } }
  )
  await runOf().start()
  while (seen.length === 0) await network.advance(200)
  await runOf().cancel('no longer wanted')
  await network.advance('30s')
  held.resolve()
  await assert.rejects(runOf().result(), { code: 'RUN_CANCELLED' })
  assert.deepEqual(
    [seen, (await runOf().status()).progress],
    [['in flight', 'in flight'], 'in flight']
  )
})

test('a method that calls a step is told to use a workflow', async (t) => {
  const { node } = await start(t, '', {})
  const text = `import { steps } from 'halley-dht/steps'
    export default class Shop { async buy() { await steps('https://db.example').work() } }`
  await node.classes.deploy('shop', { code: await classCode(text, await installed(t)) })
  await assert.rejects(node.object('shop', 'a').buy!(), /only a workflow can call the step work/)
})
