// Requests are refused by their size before they are parsed, on every route and in every adapter.
import assert from 'node:assert/strict'
import test from 'node:test'
import { createPrng } from '@halley/basics'
import { outlineOf, PAYLOAD_BYTES } from '@halley/model'
import type { HalleyNode } from 'halley'
import { limited } from '../src/access/limited.ts'
import { bodyLimitOf, largestBodyOf, ParsedValues } from '../src/access/sizes.ts'
import { Visits } from '../src/access/visits.ts'
import { readMessage } from '../src/adapters/socket-messages.ts'
import type { Call, Route } from '../src/call.ts'
import { BODY_LIMITS } from '../src/limits.ts'
import { allRoutes } from '../src/routes/all.ts'
import { exportRoutes } from '../src/routes/exports.ts'
import type { Monitoring } from '../src/routes/operators.ts'
import { type TrackerControl, trackerRoutes } from '../src/routes/tracker.ts'
import { fileOf, JSON_BODY, opened, served } from './served.ts'

const listOf = (values: number): string => `[${'0,'.repeat(values - 2)}0]`

test('every route refuses a body by its own limits, over HTTP and WebSockets', async (t) => {
  const { node, gateway, ask } = await served(t)
  const socket = await opened(gateway.url)
  for (const route of allRoutes(node, {} as Monitoring, t.signal)) {
    // The body for a class is not JSON (incoming.test.ts).
    if (route.about.isForClass || (route.method === 'GET' && !route.about.isOnSockets)) continue
    const [{ method }, { bytes, values }] = [route, bodyLimitOf(route)]
    const path = route.path.replaceAll(':', '')
    const refusals = []
    if (method !== 'GET') {
      // The body itself never comes.
      const headers = { ...JSON_BODY, 'content-length': String(bytes + 1) }
      refusals.push([(await ask(method, path, { headers })).json, 'BODY_TOO_LARGE', bytes])
      // It is not even JSON, so parsing it would give another error.
      const body = listOf(values + 1).slice(0, -1)
      const sized = { ...JSON_BODY, 'content-length': String(body.length) }
      refusals.push([
        (await ask(method, path, { headers: sized, body })).json,
        'VALUE_TOO_LARGE',
        values
      ])
    }
    if (route.about.isOnSockets) {
      const send = async (body: string) => {
        socket.send(`{"body":${body},"id":1,"method":"${method}","path":"${path}"}`)
        return (await socket.next()).body
      }
      refusals.push([await send(`"${'x'.repeat(bytes)}"`), 'BODY_TOO_LARGE', bytes])
      refusals.push([await send(listOf(values + 1)), 'VALUE_TOO_LARGE', values])
    }
    for (const [{ error }, ...wanted] of refusals)
      assert.deepEqual([error.code, error.allowed], wanted, `${method} ${path}`)
    if (route.about.isForVisitors) assert(bytes <= largestBodyOf('call'), path)
    if (route.about.isForOwnedKeys) assert(bytes <= largestBodyOf('owned'), path)
  }
  assert.deepEqual(node.asked, [])
})

test('the largest arguments pass, however they are written', async (t) => {
  const { ask } = await served(t)
  for (const body of [JSON.stringify(['\u001f'.repeat(PAYLOAD_BYTES)]), listOf(PAYLOAD_BYTES)]) {
    const { json } = await ask('POST', '/v1/classes/seats/a/b', { headers: JSON_BODY, body })
    assert.equal(json.error.code, 'CLASS_UNKNOWN')
  }
})

test('a message that no route would take from a visitor ends its WebSocket, as do many values outside the body', async (t) => {
  const { gateway } = await served(t, {}, { tokens: await fileOf(t, 'call:seats page') })
  for (const [message, code] of [
    [`{"id":1,"method":"PUT","path":"/v1/objects/k","body":${listOf(1e6)}}`, 'BODY_TOO_LARGE'],
    [`{"id":1,"path":"/v1/hello","headers":{"a":${listOf(2_000)}}}`, 'HEADERS_TOO_LARGE']
  ] as const) {
    const { ask, send, next, closed } = await opened(gateway.url)
    await ask({ token: 'page', id: 0, path: '/healthz' })
    send(message)
    assert.equal((await next()).body.error?.code, code)
    assert.deepEqual(await closed, [1008, code])
  }
})

test('the values of requests and watches in flight share a part of the heap', async () => {
  const gone = new AbortController()
  const { promise, resolve } = Promise.withResolvers<{ status: number }>()
  const states = async function* () {}
  const answer = ({ query }: Call) => (query === '' ? promise : { status: 200, changes: states() })
  const route = limited(
    { about: { bodyLimit: BODY_LIMITS.call }, answer } as Route,
    new ParsedValues(1_000_000),
    new Visits({ id: '', identify: () => assert.fail('no request has a JWT') })
  )
  const send = async (address: string, values: number, query = '') =>
    route.answer({
      about: { right: 'none' },
      address,
      query,
      body: { values },
      signal: () => gone.signal
    } as Call)
  await send('10.0.0.1', 0, `args=${encodeURIComponent(listOf(3_000))}`)
  const held = [send('10.0.0.1', 3_000)]
  await assert.rejects(send('10.0.0.1', 1_000), { code: 'BUSY' })
  held.push(send('10.0.0.1', 10), send('10.0.0.2', 1_000))
  resolve({ status: 200 })
  await Promise.all(held)
  await assert.rejects(send('10.0.0.1', 60_000), { code: 'BUSY' })
  gone.abort()
  assert.equal((await send('10.0.0.1', 60_000)).status, 200)
})

test('the outline of any JSON agrees with the parser, and a message keeps its body', () => {
  const prng = createPrng('outline')
  const text = () => prng.pick(['', 'body', '"body":', '\\', '\\"', '[{,', '}]', 'é\n'])
  const some = <T>(make: () => T): T[] => Array.from({ length: prng.pick([0, 1, 2, 3]) }, make)
  const draw = (depth: number): unknown => {
    const kind = prng.pick(
      depth === 0 ? ['text', 'other'] : ['text', 'other', 'list', 'list', 'object']
    )
    if (kind === 'list') return some(() => draw(depth - 1))
    if (kind === 'object') return Object.fromEntries(some(() => [text(), draw(depth - 1)]))
    return kind === 'text' ? text() : prng.pick([null, true, -1.5])
  }
  const count = (value: unknown): number =>
    Object.values(typeof value === 'object' ? (value ?? {}) : {}).reduce<number>(
      (n, part) => n + count(part),
      1
    )
  for (let round = 0; round < 2_000; round++) {
    const [body, indent] = [draw(4), prng.pick(['', '\t', ' \r'])]
    assert.equal(outlineOf(JSON.stringify(body, null, indent)).values, count(body))
    const rest = { path: text(), headers: { body: text() } }
    const sent = JSON.stringify(
      prng.pick([
        { body, ...rest },
        { ...rest, body }
      ]),
      null,
      indent
    )
    const { body: read, path, headers } = readMessage(sent)
    assert.deepEqual(
      [JSON.parse(read?.text ?? ''), read?.values, { path, headers }],
      [body, count(body), rest]
    )
  }
})

test('a route for large bodies refuses what cannot be valid before it parses it', async () => {
  const tracker = () => ({}) as TrackerControl
  const routes = [...exportRoutes({} as HalleyNode), ...trackerRoutes(tracker)]
  // It is not even JSON, so parsing it would give another error.
  const objects = `[${'{},'.repeat(1_100_000)}`
  for (const [method, path, name, code] of [
    ['POST', '/v1/import', 'value', 'VALUE_TOO_LARGE'],
    ['PUT', '/v1/tracker/lists/:list', 'hashes', 'REQUEST_INVALID'],
    ['POST', '/v1/tracker/lists/:list', 'add', 'REQUEST_INVALID']
  ]) {
    const route = routes.find((one) => one.method === method && one.path === path) as Route
    const body = { type: 'json', text: `{"${name}":${objects}` }
    const call = {
      about: route.about,
      query: '',
      headers: {},
      params: ['deny'],
      body
    } as unknown as Call
    await assert.rejects(async () => route.answer(call), { code }, `${method} ${path}`)
  }
})
