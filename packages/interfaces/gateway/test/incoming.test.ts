// HTTP that comes in to a class, and the package `stripe` both ways, at a real node with tokens.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { test } from 'node:test'
import { BODY_BYTES } from '@halley/model'
import { createNode } from 'halley'
import Stripe from 'stripe'
import { codeWithPackages } from '../../../../test/support/class-code.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { startGateway } from '../src/start.ts'

const [SECRET, KEY] = ['whsec_test', 'sk_test_0123456789abcdef']

const ECHO = `import { http, Refusal } from 'halley-dht/object'
export default class Echo {
  static http = http()
  count = 0
  async onRequest(request: Request) {
    this.count++
    const { url, method, headers } = request
    if (url.endsWith('refuse')) throw new Refusal('NO')
    if (url.endsWith('fetch')) await fetch(url)
    if (url.endsWith('size')) return Response.json((await request.bytes()).length)
    if (url.endsWith('bytes')) return new Response(await request.bytes(), { status: 201 })
    const own = { 'set-cookie': 'a=1', 'service-worker-allowed': '/', 'content-security-policy': "img-src 'none'", 'x-own': '1' }
    return Response.json({ url, method, headers: Object.fromEntries(headers) }, { headers: own })
  }
  seen() { return this.count }
}`

const BILLING = `import { comet, http } from 'halley-dht/object'
import Stripe from 'stripe'
const stripe = new Stripe('unused')
export default class Billing {
  static http = http()
  async onRequest(request: Request) {
    const event = await stripe.webhooks.constructEventAsync(await request.text(), request.headers.get('stripe-signature'), '${SECRET}')
    comet.workflow('pay', event.order).signal('paid', event.id)
    return new Response()
  }
}`

const PAY = `import Stripe from 'stripe'
const stripe = new Stripe('at the node')
export default async function pay() {
  const intent = await stripe.paymentIntents.create({ amount: 1250, currency: 'eur' })
  comet.progress(intent.description)
  return [intent.id, await comet.receive('paid')]
}`

test('HTTP that comes in', async (t) => {
  const asked: unknown[][] = []
  const provider = createServer(async (incoming, response) => {
    const { url, headers } = incoming
    asked.push([url, headers.authorization, await text(incoming), headers['idempotency-key']])
    if (asked.length === 1) return void response.destroy()
    response.end(JSON.stringify({ id: 'pi_1', description: KEY }))
  }).listen(0, '127.0.0.1')
  t.after(() => provider.close().closeAllConnections())
  await once(provider, 'listening')
  const stripe = {
    url: `http://127.0.0.1:${(provider.address() as AddressInfo).port}`,
    alias: 'https://api.stripe.com',
    classes: ['pay'],
    headers: { Authorization: `Bearer ${KEY}` }
  }
  const tokens = join(temporaryFolder(t), 'tokens')
  await writeFile(tokens, 'operate halleys-own')
  const node = await createNode({ listen: [], n: 1, workers: 1, webhooks: { stripe } })
  const gateway = await startGateway(node, {
    host: '127.0.0.1',
    port: 0,
    tokens,
    onNotice: () => {}
  })
  t.after(() => gateway.stop().then(() => node.stop()))
  const deploy = async (name: string, source: string) =>
    node.classes.deploy(name, { code: await codeWithPackages(source) })
  const ask = async (method: string, path: string, headers = {}, body?: Buffer | string) => {
    const [response] = await once(
      request(gateway.url, { method, path: `/v1/http/${path}`, headers }).end(body),
      'response'
    )
    const bytes = await buffer(response)
    return {
      status: response.statusCode,
      headers: response.headers,
      bytes,
      json: () => JSON.parse(String(bytes))
    }
  }
  const { methods } = await deploy('echo', ECHO)

  await t.test('a request arrives as it was sent, without cookies and tokens', async () => {
    const sent = {
      cookie: 'a=1',
      'halley-jwt': 'x',
      origin: 'https://other.test',
      'content-type': 'odd;; ='
    }
    const answer = await ask(
      'PATCH',
      'echo/a%2Fb/c?user=d',
      { ...sent, authorization: 'Bearer halleys-own' },
      'x'
    )
    const { url, method, headers } = answer.json()
    assert.deepEqual([url, method], [`${gateway.url}/v1/http/echo/a%2Fb/c?user=d`, 'PATCH'])
    assert.deepEqual(
      Object.keys(headers).filter((name) => /cookie|halley|auth/.test(name)),
      []
    )
    assert.deepEqual([headers.origin, headers['content-type']], [sent.origin, sent['content-type']])
    assert.equal(
      (await ask('GET', 'echo/a', { authorization: 'Bearer theirs' })).json().headers.authorization,
      'Bearer theirs'
    )
    for (const other of ['HEAD', 'OPTIONS', 'DELETE', 'POST'])
      assert.equal((await ask(other, 'echo/a')).status, 200, other)
    const bytes = Buffer.from([0xef, 0xbb, 0xbf, 0xff, 0, 13, 10])
    const echoed = await ask('POST', 'echo/a/bytes', {}, bytes)
    assert.deepEqual([echoed.status, echoed.bytes], [201, bytes])
    assert.equal((await ask('PUT', 'echo/a/size', {}, Buffer.alloc(BODY_BYTES))).json(), BODY_BYTES)
    assert.equal((await ask('PUT', 'echo/a', { 'content-length': BODY_BYTES + 1 })).status, 413)
    assert.equal((await ask('GET', 'echo/a/../b')).status, 400)
  })

  await t.test('the library stops reading a body at the limit', async () => {
    let chunks = 0
    const body = ReadableStream.from(
      Array(100)
        .values()
        .map(() => new Uint8Array(++chunks && BODY_BYTES / 4))
    )
    const large = new Request('http://127.0.0.1/', { method: 'PUT', body, duplex: 'half' })
    await assert.rejects(node.classes.fetch('echo', 'a', large), { code: 'VALUE_TOO_LARGE' })
    assert.ok(chunks < 10)
  })

  await t.test('the response cannot act for the origin', async () => {
    const { headers } = await ask('GET', 'echo/a')
    assert.match(
      headers['content-security-policy'],
      /^sandbox (?!.*same-origin).*, img-src 'none'$/
    )
    assert.deepEqual(
      ['x-content-type-options', 'x-own', 'set-cookie', 'service-worker-allowed'].map(
        (name) => headers[name]
      ),
      ['nosniff', '1', undefined, undefined]
    )
  })

  await t.test('a request is a transaction', async () => {
    await ask('POST', 'echo/counted')
    const [refused, fetched] = [
      await ask('POST', 'echo/counted/refuse'),
      await ask('POST', 'echo/counted/fetch')
    ]
    assert.deepEqual(
      [refused.status, refused.json().error.code, refused.json().error.details?.stack],
      [422, 'NO', undefined]
    )
    assert.match(fetched.json().error.message, /start a workflow/)
    assert.equal((await node.classes.call('echo', 'counted', 'seen')).value, 1)
    assert.deepEqual(
      methods.map(({ name }) => name),
      ['seen', 'http.onRequest']
    )
  })

  await t.test('a class that has not asked is not reached, and gets no globals', async () => {
    await deploy(
      'old',
      'export default class Old { static http = true; onRequest() { return typeof Response + typeof fetch } }'
    )
    const [old, none] = [await ask('GET', 'old/a'), await ask('GET', 'none/a')]
    assert.deepEqual([old.status, old.json()], [404, none.json()])
    assert.equal((await node.classes.call('old', 'a', 'onRequest')).value, 'undefinedundefined')
  })

  await t.test('stripe makes a payment, and its signed webhook continues the run', async () => {
    await deploy('billing', BILLING)
    await deploy('pay', PAY)
    const run = node.workflow('pay', 'order-7')
    await run.start()
    const payload = '{ "id": "evt_1",\r\n"order": "order-7", "note": "é" }'
    const signed = (secret: string) => ({
      'stripe-signature': Stripe.webhooks.generateTestHeaderString({ payload, secret })
    })
    assert.equal((await ask('POST', 'billing/main', signed('whsec_forged'), payload)).status, 422)
    assert.equal((await ask('POST', 'billing/main', signed(SECRET), payload)).status, 200)
    assert.deepEqual(
      [await run.result(), (await run.status()).progress],
      [['pi_1', 'evt_1'], '***']
    )
    assert.deepEqual(asked[0]?.slice(0, 3), [
      '/v1/payment_intents',
      `Bearer ${KEY}`,
      'amount=1250&currency=eur'
    ])
    assert.deepEqual(asked, [asked[0], asked[0]])
  })

  await t.test('strangers create instances only at the rate of visitors', async () => {
    const codes = new Set<unknown>()
    for (let id = 0; id < 2_000 && !codes.has('TOO_MANY_INSTANCES'); id++)
      codes.add((await ask('GET', `echo/new-${id}`)).json().error?.code)
    assert.ok(codes.has('TOO_MANY_INSTANCES'))
  })
})
