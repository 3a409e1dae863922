// Tests that the credentials of a webhook's destination become `***` if its response repeats them,
// in whatever encoding, and that nothing else is changed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { type DestinationOptions, destinationsOf } from '../../src/driver/webhooks/destinations.ts'
import { Mask, StreamMask } from '../../src/driver/webhooks/masking.ts'

const BASE = 'https://shop.test'
const KEY = 'q83vEjRW+eJCrz/8SNFZ4kA=='
const base64 = (text: string) => Buffer.from(text).toString('base64')

function maskOf(options: Partial<DestinationOptions>) {
  const { mask } = destinationsOf({ shop: { url: BASE, classes: ['*'], ...options } }).get('shop')!
  return (text: string) => mask.apply(Buffer.from(text)).toString()
}

test('a credential is found wherever services want it', () => {
  const secret = Buffer.alloc(24, 'secret').toString('base64')
  const places: [Partial<DestinationOptions>, ...credentials: string[]][] = [
    [{ headers: { Authorization: `Bearer ${KEY}` } }, KEY],
    [{ headers: { Authorization: KEY } }, KEY],
    [{ headers: { Authorization: 'Token token=opensesame' } }, 'opensesame'],
    [{ headers: { Authorization: `OAuth realm="orders", oauth_token="${KEY}"` } }, KEY],
    [{ headers: { Authorization: `Basic ${base64('api:Zoë:pw12')}` } }, 'Zoë:pw12', 'api:Zoë:pw12'],
    [
      { headers: { Authorization: `Basic ${base64('sk_test_abc:')}` } },
      'sk_test_abc',
      base64('sk_test_abc:')
    ],
    [{ headers: { Cookie: `theme=darkness; session=${KEY}` } }, KEY],
    [{ headers: { Cookie: 'door=opensesame' } }, 'opensesame'],
    [{ headers: { 'X-Api-Key': 'hunter2' } }, 'hunter2'],
    [{ headers: { 'X-Shop': 'a1b2c3d4e5f6g7h8' } }, 'a1b2c3d4e5f6g7h8'],
    [{ url: `${BASE}/hooks/kQzPwXrTnVbLmJhGfDsAyUeC` }, 'kQzPwXrTnVbLmJhGfDsAyUeC'],
    [
      { url: `${BASE}/bot123456:AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw/` },
      'AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw'
    ],
    [{ url: `${BASE}/hook?sig=${KEY}` }, KEY, KEY.replace('+', ' ')],
    [{ url: `${BASE}/hook?s=q83vEjRW%2beJCrz%2f8SNFZ4kA%3d%3d` }, KEY, encodeURIComponent(KEY)],
    [{ url: `${BASE}/hook?apiKey=opensesame` }, 'opensesame'],
    [{ url: `${BASE}/open-sesame`, mask: ['open-sesame'] }, 'open-sesame'],
    [{ secret: `whsec_${secret}` }, secret]
  ]
  for (const [options, ...credentials] of places)
    for (const credential of credentials)
      assert.equal(maskOf(options)(`Zoë: (${credential})`), 'Zoë: (***)', JSON.stringify(options))
})

test('a credential is masked however it is escaped or encoded', async () => {
  const each = (spell: (code: number) => string) => (text: string) =>
    text.replace(/[^\w]/g, (character) => spell(character.charCodeAt(0)))
  const escapes: ((text: string) => string)[] = [
    encodeURIComponent,
    (text) => JSON.stringify(text).slice(1, -1).replaceAll('/', '\\/'),
    each((code) => `%${code.toString(16)}`),
    each((code) => `\\u00${code.toString(16).toUpperCase()}`),
    each((code) => `&#${code};`),
    each((code) => `&#x${code.toString(16)};`),
    (text) => text.replaceAll('&', '&amp;').replaceAll('"', '&quot;')
  ]
  const encodings = fc.constantFrom('utf8', 'base64', 'base64url', 'hex' as const)
  const keys = fc.stringMatching(/^k[\w+/"&~.-]{15,40}$/)
  await fc.assert(
    fc.property(
      keys,
      encodings,
      fc.array(fc.constantFrom(...escapes), { maxLength: 3 }),
      (key, encoding, steps) => {
        const echo = steps.reduce((text, step) => step(text), Buffer.from(key).toString(encoding))
        assert.equal(
          maskOf({ headers: { 'x-key': key } })(`a%20b <${echo}> \\n`),
          'a%20b <***> \\n'
        )
      }
    ),
    { seed: 1, numRuns: 300 }
  )
  const mask = maskOf({ headers: { Authorization: `Bearer ${KEY}` } })
  for (const before of ['Bearer ', 'a Bearer ', ' Bearer '])
    assert.match(mask(base64(`${before}${KEY} is unknown`)), /^\w{10,13}\*\*\*\w{14,17}=*$/)
})

test('a credential is masked in upper-case hex, in wrapped lines, and if it was escaped before it was encoded', () => {
  const key = 'sk_live/9fA+Qz7&Lm<2>x=="R'
  const mask = maskOf({ headers: { 'x-key': key } })
  assert.equal(mask(`${Buffer.from(key).toString('hex').toUpperCase()}\n next`), '***\n next')
  for (const lineBreak of ['\n', '\r\n', '\n  ', '\\r\\n'])
    for (const encoding of ['base64', 'hex'] as const) {
      const lines = Buffer.from(key)
        .toString(encoding)
        .match(/.{1,16}/g)!
      assert.equal(mask(['a', ...lines, 'b'].join(lineBreak)), ['a', '***', 'b'].join(lineBreak))
    }
  for (const escaped of [
    'sk_live/9fA+Qz7&Lm<2>x==\\"R',
    'sk_live/9fA+Qz7&Lm<2>x==\\\\\\"R',
    'sk_live\\/9fA+Qz7&Lm<2>x==\\"R',
    'sk_live/9fA+Qz7\\u0026Lm\\u003c2\\u003ex==\\"R',
    'sk_live/9fA\\u002BQz7\\u0026Lm\\u003C2\\u003Ex==\\u0022R',
    'sk_live/9fA+Qz7&amp;Lm&lt;2&gt;x==&quot;R',
    encodeURIComponent(key)
  ])
    for (const name of ['a', 'ab', 'abc'])
      assert.match(mask(base64(`{"${name}":"${escaped}"}`)), /^\w{8,11}\*\*\*\w{2,5}=*$/, escaped)
})

test('all else arrives as it was sent', async () => {
  const headers = {
    Accept: 'application/vnd.github+json',
    'User-Agent': 'shop-backend/2.14.0 (build 8f3a9c1d7e20)',
    'Stripe-Version': '2024-06-20.acacia',
    'Stripe-Account': 'acct_1032D82eZvKYlo2C',
    'X-Client-Id': '3f2b8c1e-9d4a-4e7b-8a6f-0c5d2e1b7a94',
    'X-Source': 'production-europe-west1',
    'X-Api-Key': 'hunter2',
    Cookie: 'language=portuguese; sid=a1b2c3d4e5f6',
    Authorization: `Basic ${base64('bookkeeping:b1b2c3d4e5f6')}`
  }
  const path =
    '/2010-04-01-preview/accounts/AC5d2e1b7a940c5d/createPaymentIntent/order-events-2024/123456789012345/T0123456789abc'
  const query = 'api-version=2023-05-15-preview&event=subscription.created&limit=100'
  const mask = maskOf({ url: `${BASE}${path}?${query}`, headers, reveal: ['T0123456789abc'] })
  const { 'X-Api-Key': _, Cookie: __, Authorization: ___, ...harmless } = headers
  const body = `${JSON.stringify(harmless)} ${path}?${query} portuguese bookkeeping Basic hunter22 %zz \\u00e4 &amp;`
  assert.equal(mask(body), body)
  const pieces = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.constantFrom('\\u', 'd83d', '%', '&#', 'x', ';', '\\', 'ff')
  )
  await fc.assert(
    fc.property(fc.array(pieces), (parts) => mask(parts.join('')) === parts.join('')),
    { seed: 1, numRuns: 300 }
  )
})

test('a body that arrives in chunks is masked as the whole would be', async () => {
  const mask = new Mask([KEY])
  const escaped = (text: string) =>
    text.replace(/./g, (one) => `%${one.charCodeAt(0).toString(16)}`)
  const spellings = [
    ...[KEY, base64(KEY), Buffer.from(KEY).toString('hex'), escaped(KEY), escaped(escaped(KEY))],
    KEY.replace(/./g, (one) => `\\u00${one.charCodeAt(0).toString(16)}`),
    KEY.replace(/./g, (one) => `&#${one.charCodeAt(0)};`),
    KEY.replace(/.{5}/g, '$&\r\n  ')
  ]
  const piece = fc.oneof(
    fc.constantFrom(...spellings, KEY.slice(0, 9), '\\', '%', '&', '\n', '%2'),
    fc.string()
  )
  const sizes = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 })
  const merged = (body: Buffer) => body.toString('latin1').replace(/\*{3,}/g, '***')
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 4 }), sizes, (pieces, lengths) => {
      const [body, stream, parts] = [
        Buffer.from(pieces.join('')),
        new StreamMask(mask),
        [] as Buffer[]
      ]
      for (let at = 0, turn = 0; at < body.length; turn++) {
        const end = at + lengths[turn % lengths.length]!
        parts.push(stream.push(body.subarray(at, end)))
        at = end
      }
      assert.equal(merged(Buffer.concat([...parts, stream.end()])), merged(mask.apply(body)))
    }),
    { seed: 1, numRuns: 150 }
  )
})

test('an event of a stream is not held back', () => {
  const event = 'data: {"text":"q83 and 100%"}\n\n'
  assert.equal(new StreamMask(new Mask([KEY])).push(Buffer.from(event)).toString(), event)
})
