// The gateway sends the usual requests straight to the node's driver (../src/routes/direct.ts). A
// shallow copy of a node, `{ ...node }`, lacks that shortcut. So a gateway on the copy goes through
// the public methods, and shows what the answers have to be.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createNode, type HalleyNode } from 'halley'
import { Client } from 'halley/internal'
import { startGateway } from '../src/start.ts'
import { ask } from './served.ts'

const COUNTER = `export default {
  count: 0,
  onGet(caller) { return { count: this.count, address: caller.address, payload: caller.payload } },
  onUpdate(value) { this.count += value; comet.answer(new Set([this.count])); return this }
}`

type Request = readonly [
  method: string,
  path: string,
  body?: unknown,
  headers?: Record<string, string>
]

const UPDATE = { 'halley-update': 'true' }
const RETRY = { ...UPDATE, 'idempotency-key': 'first', 'halley-elapsed': '0' }

const USUAL: readonly Request[] = [
  ['GET', 'value'],
  ['PUT', 'value', { value: 1 }, UPDATE],
  ['PUT', 'value', { value: { $object: ['Set', [1]] } }],
  ['GET', 'value'],
  ['GET', 'value', undefined, { 'halley-types': 'true' }],
  ['PUT', 'value', { value: 'replaced' }],
  ['GET', 'value'],
  ['PUT', 'value?set=true', { value: null }],
  ['GET', 'value'],
  ['PUT', 'value', { vlaue: 1 }],
  ['PUT', 'counter', { value: 2 }, { ...UPDATE, 'halley-types': 'true' }],
  ['PUT', 'counter', { value: 3 }, RETRY],
  ['PUT', 'counter', { value: 3 }, RETRY],
  ['GET', 'counter'],
  ['GET', 'counter', undefined, { 'halley-elapsed': '5' }]
]

const UNUSUAL: readonly Request[] = [
  ['PUT', 'value', { value: 1, n: 99 }],
  ['PUT', 'value', {}],
  ['PUT', 'value?set=true', { value: 'x'.repeat(1_048_577) }],
  ['PUT', 'value', { value: 1 }, { 'halley-update': 'yes' }],
  ['PUT', 'value?set=true', { value: 1 }, UPDATE],
  ['PUT', 'value?set=false', { value: 1 }],
  ['PUT', 'value', { value: 2 }, { 'if-none-match': '*' }],
  ['PUT', 'value', { value: 2 }, { 'halley-context': 'nonsense' }],
  ['PUT', 'counter', { value: 2 }],
  ['GET', 'value', undefined, { 'halley-pin': 'a'.repeat(64) }],
  ['GET', 'value', undefined, { 'halley-jwt': 'nonsense' }],
  ['GET', 'counter?payload=7'],
  ['HEAD', 'counter']
]

/**
 * Sends the requests to a new node, and returns the answers without what differs between two nodes.
 */
async function answersTo(
  t: TestContext,
  requests: readonly Request[],
  wrap = (node: HalleyNode) => node
) {
  const node = await createNode({ listen: [], n: 1, workers: 1 })
  const gateway = await startGateway(wrap(node), { host: '127.0.0.1', port: 0, onNotice: () => {} })
  t.after(() => gateway.stop().finally(() => node.stop()))
  await node.put('counter', { code: COUNTER })
  const answers = []
  for (const [method, path, body, headers] of requests) {
    const json = body === undefined ? {} : { body: JSON.stringify(body) }
    const sent = { ...json, headers: { 'content-type': 'application/json', ...headers } }
    const {
      status,
      text,
      headers: got
    } = await ask(gateway.url, method, `/v1/objects/${path}`, sent)
    const lasting = text.replace(
      /("(?:coordinator|version|context)":)"[^"]*"|\b[0-9a-f]{8}:/g,
      '$1'
    )
    answers.push({ status, text: lasting, headers: Object.keys(got) })
  }
  const { gets, puts, failures } = node.status().counters
  return { answers, counted: { gets, puts, failures } }
}

for (const [kind, requests] of Object.entries({ usual: USUAL, unusual: UNUSUAL }))
  test(`${kind} requests get the answers of the general path`, async (t) => {
    const general = await answersTo(t, requests, (node) => ({ ...node }))
    assert.deepEqual(await answersTo(t, requests), general)
    assert.ok(general.answers.some(({ status }) => status === 200))
  })

test('usual requests skip the methods of the library', async (t) => {
  const mocks = (['get', 'set', 'put'] as const).map(
    (name) => t.mock.method(Client.prototype, name).mock
  )
  await answersTo(t, USUAL)
  const keys = mocks.flatMap(({ calls }) => calls.map((call) => call.arguments[0]))
  assert.deepEqual(
    keys.filter((key) => !key.startsWith('halley:')),
    ['counter']
  )
})

for (const [name, request] of Object.entries<Request>({
  get: ['GET', 'value'],
  put: ['PUT', 'value', { value: 1 }],
  set: ['PUT', 'value?set=true', { value: 1 }]
}))
  test(`a program that has replaced node.${name} gets the usual requests too`, async (t) => {
    const keys: string[] = []
    await answersTo(t, [request], (node) => {
      const original = node[name as 'get']
      const logged = (key: string, ...rest: []) => {
        keys.push(key)
        return original(key, ...rest)
      }
      return Object.assign(node, { [name]: logged })
    })
    assert.equal(keys.at(-1), 'value')
  })
