// Tests `serveSteps`, the server that runs a workflow's steps in the author's own process: which
// requests it runs, and which it rejects. It is tested as a listener of node:http, and as a `fetch`
// handler. No node takes part.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { StepError, steps } from '../src/steps/caller.ts'
import { serveSteps, stepKey } from '../src/steps/server.ts'

const [KEY, OTHER_KEY] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)]
const secretOf = (key: Buffer) => `whsec_${key.toString('base64')}`
/** The body of a call. The step's key is made from the first argument. */
const callOf = (name: string, ...args: unknown[]) =>
  JSON.stringify({ name, key: `key of ${args[0]}`, args: args.map((value) => ({ value })) })

/** A request with this body, signed with each of `keys` as Standard Webhooks prescribes. */
function signed(
  body: string,
  { keys = [KEY], timestamp = `${Math.floor(Date.now() / 1_000)}` } = {}
) {
  const sign = (key: Buffer) =>
    createHmac('sha256', key).update(`id.${timestamp}.${body}`).digest('base64')
  const signature = keys.map((key) => `v1,${sign(key)}`).join(' ')
  const headers = {
    'webhook-id': 'id',
    'webhook-timestamp': timestamp,
    'webhook-signature': signature
  }
  return { method: 'POST', headers, body }
}

async function listen(
  t: TestContext,
  listener: Parameters<typeof createServer>[1]
): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

for (const entrance of ['node:http', 'fetch']) {
  const start = async (t: TestContext, functions: object, secret: string[] = [secretOf(KEY)]) => {
    const errors: unknown[] = []
    const server = serveSteps(functions, { secret, onError: (error) => errors.push(error) })
    const url = await listen(t, server)
    const post = async (init: RequestInit) => {
      const response = await (entrance === 'fetch' ? server.fetch : fetch)(new Request(url, init))
      return { status: response.status, ...((await response.json()) as Record<string, unknown>) }
    }
    return { post: post as (init: RequestInit) => Promise<Record<string, unknown>>, errors }
  }

  test(`${entrance}: no function runs for a request that is not a fresh, signed call of it`, async (t) => {
    let calls = 0
    const functions = Object.assign(Object.create({ inherited: () => calls++ }), {
      add: () => ++calls,
      limit: 5
    })
    const { post, errors } = await start(t, functions)
    const add = callOf('add')
    const at = (seconds: number) => ({ timestamp: `${Math.floor(Date.now() / 1_000) + seconds}` })
    const withHeader = (name: string, value: string) => {
      const { headers, ...rest } = signed(add)
      return { ...rest, headers: { ...headers, [name]: value } }
    }
    type Case = [RequestInit, number, string, RegExp]
    const unverified = (init: RequestInit, why: RegExp): Case => [init, 401, 'STEP_UNVERIFIED', why]
    const cases: Case[] = [
      unverified({ method: 'GET' }, /without a signature/),
      unverified({ method: 'POST', body: add }, /without a signature/),
      unverified(signed(add, { keys: [OTHER_KEY] }), /wrong signature/),
      unverified({ ...signed(callOf('add', 1)), body: add }, /wrong signature/),
      unverified(withHeader('webhook-signature', 'v1,'), /wrong signature/),
      unverified(withHeader('webhook-timestamp', at(100).timestamp), /wrong signature/),
      ...[at(-3_600), at(3_600), { timestamp: 'now' }].map((time) =>
        unverified(signed(add, time), /its clock/)
      ),
      ...['missing', 'inherited', 'limit', 'constructor', 'toString', '__proto__'].map(
        (name): Case => [
          signed(callOf(name)),
          404,
          'STEP_UNKNOWN',
          new RegExp(`no function ${name}$`)
        ]
      ),
      ...['{', 'null', '{"name":"add"}', callOf('add', { $bigint: 'x' })].map(
        (body): Case => [signed(body), 400, 'REQUEST_INVALID', /not from steps\(\)/]
      ),
      [
        signed(callOf('add', 'x'.repeat(2 ** 19))),
        413,
        'VALUE_TOO_LARGE',
        /more than 1048576 bytes/
      ]
    ]
    for (const [init, status, code, why] of cases) {
      const { message, ...answer } = await post(init)
      assert.deepEqual(answer, { status, outcome: 'rejected', code }, String(message))
      assert.match(String(message), why)
    }
    assert.deepEqual([calls, errors.length], [0, cases.length])
    assert.deepEqual(await post(signed(add)), { status: 200, outcome: 'returned', value: 1 })
  })

  test(`${entrance}: either side may have two secrets`, async (t) => {
    const functions = { one: () => 1 }
    const [single, double] = [
      await start(t, functions),
      await start(t, functions, [`${secretOf(OTHER_KEY)}\r\n`, secretOf(KEY)])
    ]
    assert.equal((await single.post(signed(callOf('one'), { keys: [OTHER_KEY, KEY] }))).value, 1)
    for (const key of [KEY, OTHER_KEY])
      assert.equal((await double.post(signed(callOf('one'), { keys: [key] }))).value, 1)
  })

  test(`${entrance}: steps that overlap each see their own key`, async (t) => {
    const both = Promise.withResolvers<void>()
    let running = 0
    const key = async () => {
      if (++running === 2) both.resolve()
      await both.promise
      return stepKey()
    }
    const { post } = await start(t, { key })
    const answers = await Promise.all(['a', 'b'].map((name) => post(signed(callOf('key', name)))))
    assert.deepEqual(
      answers.map(({ value }) => value),
      ['key of a', 'key of b']
    )
    assert.throws(stepKey, /only available while/)
  })
}

test('a server without a proper secret does not start', () => {
  for (const secret of [undefined, '', [], 'whsec_c2hvcnQ=', 'a password', [secretOf(KEY), '']])
    assert.throws(() => serveSteps({}, { secret }), /needs the secret of the destination/)
})

test('steps() refuses a bad URL or option, and its steps need a workflow', async () => {
  const url = 'https://db.example'
  assert.throws(() => steps('db'), /needs the URL/)
  for (const attempts of [0, 1.5, Number.POSITIVE_INFINITY])
    assert.throws(() => steps(url, { attempts }), /attempts/)
  assert.throws(() => steps(url, { timeoutMs: '30s' as never }), /timeoutMs/)
  await assert.rejects(steps<{ one(): 1 }>(url).one(), StepError)
})

test('a body that middleware has read is named as the cause', async (t) => {
  const server = serveSteps({ one: () => 1 }, { secret: secretOf(KEY), onError: () => {} })
  const url = await listen(t, (request, response) =>
    buffer(request).then(() => server(request, response))
  )
  assert.match(await (await fetch(url, signed(callOf('one')))).text(), /let no middleware read it/)
})
