// The requests of workflows in the outbox, in simulated networks. A class stands for the workflow's
// runtime, so that each part is seen.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BODY_BYTES, type Value } from '@halley/model'
import {
  createTestNetwork,
  type TestNode,
  type TestServer
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

/**
 * Sends and aborts requests as the runtime does. `seen` has a line for each part of a response: its
 * status, body, error code, and "more" if another part follows.
 */
const CODE = await classCode(`export default class Caller {
  parts = []
  send(context, url = 'https://api.test/v1/x', bytes = 0) {
    comet[Symbol.for('halley.request')]({ url, method: 'POST', headers: [], body: new Uint8Array(bytes), context })
  }
  abort(context?) { comet[Symbol.for('halley.abort')](context) }
  sendAndAbort() { this.send(1); this.abort(1) }
  onAnswer({ head, body, error, more }) {
    const text = body?.length > 100 ? body.length : body && new TextDecoder().decode(body)
    if (text === 'poison') throw new Error('a bug')
    this.parts.push([head?.status, text, error?.code, more && 'more'].filter(Boolean).join(' '))
  }
  seen() { return this.parts }
}`)

async function start(
  fetch: (request: Request, attempt: number) => ReturnType<TestServer['fetch']>,
  more = {}
) {
  const requests: Request[] = []
  const api = { fetch: (one: Request) => fetch(one, requests.push(one)), ...more }
  const network = await createTestNetwork({
    nodes: 3,
    story: false,
    servers: { 'https://api.test/v1': api }
  })
  let node = network.nodes[0] as TestNode
  await node.classes.deploy('caller', { code: CODE })
  const call = async (method: string, ...args: Value[]) =>
    (await node.classes.call('caller', 'a', method, args)).value
  const seen = async (count: number) => {
    await network.until(async () => ((await call('seen')) as string[]).length >= count, '1m')
    return call('seen')
  }
  const isIdle = async () => !(await node.ordered.inspect('caller/a')).outbox?.size
  const killLeader = async () => {
    const [id] = await node.ordered.lookup('caller/a')
    node = network.nodes.find((one) => one.id !== id) as TestNode
    await network.nodes.find((one) => one.id === id)?.crash()
    await network.advance('10s')
  }
  const keys = () => new Set(requests.map(({ headers }) => headers.get('idempotency-key')))
  return {
    network,
    node,
    requests,
    call,
    seen,
    isIdle,
    killLeader,
    keys,
    [Symbol.asyncDispose]: network.close
  }
}

const never = () => new Promise<Response>(() => {})

/** A response of server-sent events, which the test writes piece by piece. */
function events() {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>()
  const writer = writable.getWriter()
  return {
    respond: () => new Response(readable, { headers: { 'content-type': 'text/event-stream' } }),
    write: (text: string) => void writer.write(Buffer.from(text)),
    end: () => void writer.close()
  }
}

test('every status goes to the sender, and only a request without a response is repeated', async () => {
  await using it = await start((_, attempt) => {
    if (attempt < 3) throw new Error('reset')
    return new Response('busy', { status: 503 })
  })
  await it.call('send', 1)
  assert.deepEqual(await it.seen(1), ['503 busy'])
  await it.network.advance('1m')
  assert.deepEqual([it.requests.length, it.keys().size, await it.isIdle()], [3, 1, true])
})

test('a URL outside the destinations, and a destination that is down, give errors and no dead letters', async () => {
  await using it = await start(() => Promise.reject(new Error('refused')))
  await it.call('send', 1, 'https://api.test/v2')
  await it.call('send', 2)
  await it.network.advance('90s')
  assert.deepEqual(await it.seen(2), ['DESTINATION_UNKNOWN', 'FETCH_FAILED'])
  assert.equal(it.requests.length, 7)
  assert.deepEqual((await it.node.ordered.failed.list()).sends, [])
})

test('a response may take minutes, and one that hangs is closed while others go on', async () => {
  const slow = Promise.withResolvers<Response>()
  await using it = await start(({ url }) =>
    url.endsWith('slow') ? slow.promise : url.endsWith('x') ? never() : new Response('quick')
  )
  for (const path of ['x', 'slow', 'quick'])
    await it.call('send', path, `https://api.test/v1/${path}`)
  await it.network.advance('595s')
  slow.resolve(new Response('slow'))
  await it.network.advance('11m')
  assert.deepEqual(await it.seen(3), ['200 quick', '200 slow', 'TIMEOUT'])
  assert.deepEqual(
    it.requests.filter(({ url }) => url.endsWith('x')).map(({ signal }) => signal.aborted),
    [true, true]
  )
})

test('bodies of 1 MiB go both ways, and one without end is cut off', async () => {
  const headers = { 'content-type': 'application/json' }
  const endless = new ReadableStream({
    pull: (controller) => controller.enqueue(new Uint8Array(65_536))
  })
  await using it = await start(
    async (request, attempt) =>
      new Response(attempt === 1 ? await request.bytes() : endless, { headers })
  )
  await it.call('send', 1, 'https://api.test/v1', BODY_BYTES)
  await it.seen(1)
  await it.call('send', 2)
  assert.deepEqual(await it.seen(2), [`200 ${BODY_BYTES}`, '200 VALUE_TOO_LARGE'])
  await assert.rejects(it.call('send', 3, 'https://api.test/v1', BODY_BYTES + 1), {
    code: 'VALUE_TOO_LARGE'
  })
})

test('a new leader repeats a request that has no response, with its key', async () => {
  await using it = await start((_, attempt) => (attempt === 1 ? never() : new Response('ok')))
  await it.call('send', 1)
  await it.network.until(() => it.requests.length === 1)
  await it.killLeader()
  assert.deepEqual([await it.seen(1), it.requests.length, it.keys().size], [['200 ok'], 2, 1])
})

test('a stream arrives in gathered parts', async () => {
  const stream = events()
  await using it = await start(stream.respond)
  await it.call('send', 1)
  assert.deepEqual(await it.seen(1), ['200 more'])
  for (const word of 'abc') stream.write(word)
  await it.seen(2)
  stream.write('d')
  stream.end()
  assert.deepEqual(await it.seen(3), ['200 more', 'abc more', 'd'])
  assert.ok(await it.isIdle())
})

for (const [cause, error] of [
  ['leader', 'FETCH_FAILED'],
  ['bug', 'FETCH_FAILED'],
  ['time', 'TIMEOUT']
])
  test(`a stream that breaks off (${cause}) ends with an error, and is not repeated`, async () => {
    const stream = events()
    await using it = await start(stream.respond, { timeout: '30s' })
    stream.write('a')
    await it.call('send', 1)
    await it.seen(1)
    if (cause === 'leader') await it.killLeader()
    if (cause === 'bug') stream.write('poison')
    assert.deepEqual(
      [await it.seen(2), it.requests.length, await it.isIdle()],
      [['200 a more', error], 1, true]
    )
  })

test('an export has the requests that wait, and an import continues them', async () => {
  const stream = events()
  await using it = await start((_, attempt) => (attempt === 1 ? stream.respond() : never()))
  await it.call('send', 1)
  await it.seen(1)
  await it.call('send', 2, 'https://api.test/v1/large', BODY_BYTES)
  await it.network.until(() => it.requests.length === 2)
  await using other = await start(
    async (request) => new Response(`${(await request.bytes()).length}`)
  )
  const { ordered } = other.node
  const { id } = await ordered.cut({ isImport: true, leaseMs: 60_000 })
  for (
    let page = await it.node.ordered.export();
    ;
    page = await it.node.ordered.export(page.next)
  ) {
    for (const entry of page.objects) await ordered.import(entry.key, entry.versions, entry)
    await ordered.importSends(JSON.parse(JSON.stringify(page.sends ?? [])))
    if (page.next === undefined) break
  }
  await ordered.cut({ id, isImport: true, leaseMs: 0 })
  assert.deepEqual(await other.seen(3), ['200 more', 'FETCH_FAILED', `200 ${BODY_BYTES}`])
  assert.deepEqual([...other.keys()], [...it.keys()].slice(1))
})

test('an abort closes its request, and no answer follows', async () => {
  await using it = await start(never)
  await it.call('sendAndAbort')
  for (const context of [1, 2, 3]) await it.call('send', context)
  await it.network.until(() => it.requests.length === 3)
  await it.call('abort', 2)
  assert.deepEqual(
    it.requests.map(({ signal }) => signal.aborted),
    [false, true, false]
  )
  await it.call('abort')
  await it.network.advance('1m')
  assert.deepEqual([await it.call('seen'), it.requests.length, await it.isIdle()], [[], 3, true])
})

test('a workflow reaches the paths of its own destinations alone, however it spells them', async () => {
  const reached: string[] = []
  const fetch = ({ url }: Request) => {
    reached.push(url.replace('https://pay.test/v1/', ''))
    return new Response()
  }
  const servers = {
    'https://pay.test/v1': { fetch, classes: ['lookup'] },
    'https://pay.test/v1/refunds': { fetch, classes: ['refund'] }
  }
  await using network = await createTestNetwork({
    nodes: 1,
    n: 1,
    r: 1,
    w: 1,
    story: false,
    servers
  })
  const node = network.nodes[0] as TestNode
  const code = await classCode(`export default async function ask(paths: string[]) {
    for (const path of paths) await fetch('https://pay.test/v1/' + path).catch(() => 'refused')
  }`)
  const open = ['charges/1', '%63harges', '/charges', 'refunds2']
  const closed = ['refunds/1', '%72efunds/1']
  const neither = [
    '%2572efunds',
    'Refunds',
    '/refunds',
    'refunds;a',
    'refunds/..%2Fcharges',
    'Refunds/..%2Fa'
  ]
  for (const [name, paths] of Object.entries({ lookup: open, refund: closed })) {
    await node.classes.deploy(name, { code })
    await node.workflow(name, 'a').run([...open, ...closed, ...neither])
    assert.deepEqual(reached.splice(0), paths)
  }
})
