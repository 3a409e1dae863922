// Malformed requests are refused with a reason: bodies, paths, parameters, headers, and bytes that
// are not HTTP.
import assert from 'node:assert/strict'
import test from 'node:test'
import { GATEWAY_LIMITS } from '../src/limits.ts'
import { CODE_BODY, JSON_BODY, type Sent, served } from './served.ts'

const PUT_JSON: readonly (readonly [
  body: string,
  status: number,
  code: string,
  message: RegExp
])[] = [
  ['', 400, 'REQUEST_INVALID', /needs a body/],
  ['{', 400, 'JSON_INVALID', /the body is not JSON/],
  ['{"value": 1} x', 400, 'JSON_INVALID', /not JSON/],
  ['\uFEFF\uFEFF{}', 400, 'JSON_INVALID', /not JSON/],
  ['NaN', 400, 'JSON_INVALID', /not JSON/],
  ['[1]', 400, 'REQUEST_INVALID', /wrap it/],
  ['null', 400, 'REQUEST_INVALID', /wrap it/],
  ['"text"', 400, 'REQUEST_INVALID', /wrap it/],
  ['{"vlaue": 1}', 400, 'REQUEST_INVALID', /"vlaue"/],
  ['{"value": 1, "value": 2}', 400, 'JSON_INVALID', /repeats the name "value"/],
  ['{"value": {"a": 1, "b": [{}], "\\u0061": 2}}', 400, 'JSON_INVALID', /repeats the name "a"/],
  ['{"__proto__": {"value": 1}}', 400, 'JSON_INVALID', /__proto__/],
  ['{"value": [{"__pr\\u006fto__": 1}]}', 400, 'JSON_INVALID', /__proto__/],
  ['{"constructor": 1}', 400, 'REQUEST_INVALID', /"constructor"/],
  [`{"value": ${'['.repeat(400_000)}${']'.repeat(400_000)}}`, 400, 'VALUE_INVALID', /nested/],
  [`{"value": ${'{"a":'.repeat(100_000)}1${'}'.repeat(100_000)}}`, 400, 'VALUE_INVALID', /nested/],
  ['{"value": 9007199254740993}', 400, 'JSON_INVALID', /write {"\$bigint": "9007199254740993"}/],
  ['{"value": [{"a": -1e400}]}', 400, 'JSON_INVALID', /-1e400, which is larger/],
  ['{“value”: 1}', 400, 'JSON_INVALID', /typographic quotes/],
  ['{"value": {"$bytes": "?"}}', 400, 'VALUE_INVALID', /base64/],
  ['{"value": {"$bigint": "1e5"}}', 400, 'VALUE_INVALID', /whole number/],
  ['{"value": 1, "n": "3"}', 400, 'REQUEST_INVALID', /"n" has to be a number/],
  ['{"value": 1, "w": {"toString": 1}}', 400, 'REQUEST_INVALID', /"w" has to be a number/],
  ['{"value": 1, "ttl": {"valueOf": 1}}', 400, 'REQUEST_INVALID', /"ttl" has to be/],
  ['{"code": 5}', 400, 'REQUEST_INVALID', /"code" has to be a string/]
]

test('every invalid body of a put is refused with its reason', async (t) => {
  const { node, ask, faults } = await served(t)
  for (const [body, status, code, message] of PUT_JSON) {
    const got = await ask('PUT', '/v1/objects/k', { headers: JSON_BODY, body })
    assert.equal(got.status, status, body.slice(0, 60))
    assert.equal(got.json.error.code, code, body.slice(0, 60))
    assert.match(got.json.error.message, message)
  }
  assert.deepEqual(node.asked, [])
  assert.deepEqual(faults, [])
})

test('the same name in different objects of a body, or in a string, is not a repeated name', async (t) => {
  const { node, ask } = await served(t)
  const body =
    '{"value": [{"a": "a", "b": {"a": ["a", "\\"a", {"a": 1}]}}, {"a": "{\\"a\\":1,\\"a\\":2}"}]}'
  assert.equal((await ask('PUT', '/v1/objects/k', { headers: JSON_BODY, body })).status, 200)
  assert.equal(node.asked.length, 1)
})

const BODIES: readonly (readonly [sent: Sent, status: number, code: string])[] = [
  [{ headers: { 'content-type': 'text/plain' }, body: '{}' }, 415, 'MEDIA_TYPE_UNSUPPORTED'],
  [{ headers: { 'content-type': 'nonsense' }, body: '{}' }, 415, 'MEDIA_TYPE_UNSUPPORTED'],
  [{ body: '{"value": 1}' }, 415, 'MEDIA_TYPE_UNSUPPORTED'],
  [
    { headers: { ...JSON_BODY, 'content-encoding': 'gzip' }, body: 'x' },
    415,
    'MEDIA_TYPE_UNSUPPORTED'
  ],
  [
    { headers: { 'content-type': 'application/json; charset=latin1' }, body: '{}' },
    415,
    'MEDIA_TYPE_UNSUPPORTED'
  ],
  [{ headers: CODE_BODY, body: Buffer.from([0xff, 0xfe]) }, 415, 'MEDIA_TYPE_UNSUPPORTED'],
  [{ headers: JSON_BODY, body: 'x'.repeat(GATEWAY_LIMITS.bodyBytes + 1) }, 413, 'BODY_TOO_LARGE'],
  [
    {
      headers: { ...JSON_BODY, 'transfer-encoding': 'chunked' },
      body: 'x'.repeat(GATEWAY_LIMITS.bodyBytes + 1)
    },
    413,
    'BODY_TOO_LARGE'
  ],
  [{}, 400, 'REQUEST_INVALID']
]

test('bodies of another type or size are refused', async (t) => {
  const { node, ask, faults } = await served(t)
  for (const [sent, status, code] of BODIES) {
    const got = await ask('PUT', '/v1/objects/k', sent)
    assert.equal(got.status, status, JSON.stringify(sent.headers))
    assert.equal(got.json.error.code, code)
  }
  assert.deepEqual(node.asked, [])
  assert.deepEqual(faults, [])
})

test('a body is UTF-8, however its type says so, and other encodings are refused', async (t) => {
  const { node, ask } = await served(t)
  const json = '{"value":"café"}'
  const bodies: [string, string][] = [
    ...[
      '',
      ';',
      '; charset=utf8',
      '; charset="UTF-8"',
      ";charset='utf-8'",
      '; charset = Utf-8 ',
      '; odata=verbose'
    ].map((rest): [string, string] => [`application/json${rest}`, json]),
    ['Application/JSON; Charset=UTF8', `\ufeff${json}`],
    ['application/json; charset=us-ascii', json]
  ]
  for (const [type, body] of bodies) {
    const { status, text } = await ask('PUT', '/v1/objects/k', {
      headers: { 'content-type': type },
      body
    })
    assert.equal(status, 200, `${type}: ${text}`)
    assert.match(JSON.stringify(node.asked.at(-1)), /"value":"café"/, type)
  }
  for (const [type, body, message] of [
    ['application/json', Buffer.from(json, 'latin1'), /not UTF-8.*charset=utf-8/],
    ['application/json', Buffer.from(`\ufeff${json}`, 'utf16le'), /not UTF-8/],
    ['application/json', Buffer.from('{"value":1}', 'utf16le'), /not UTF-8/],
    ['application/json; charset=utf-16', json, /is in utf-16; send it in UTF-8/]
  ] as const) {
    const reply = await ask('PUT', '/v1/objects/k', { headers: { 'content-type': type }, body })
    assert.equal(reply.status, 415)
    assert.match(reply.json.error.message, message)
  }
})

const PATHS: readonly (readonly [method: string, path: string, status: number, code: string])[] = [
  ['GET', '/v1/objects/', 400, 'KEY_INVALID'],
  ['GET', '/v1/objects/%', 400, 'URL_INVALID'],
  ['GET', '/v1/objects/%zz', 400, 'URL_INVALID'],
  ['GET', '/v1/objects/%ff', 400, 'URL_INVALID'],
  ['GET', '/v1/objects/a%C3', 400, 'URL_INVALID'],
  ['GET', '/v1/lookup/%C0%80', 400, 'URL_INVALID'],
  ['GET', '/v1/objects/a%00b', 400, 'KEY_INVALID'],
  ['GET', '/v1/objects/a%0Ab', 400, 'KEY_INVALID'],
  ['GET', `/v1/objects/${'x'.repeat(1_025)}`, 413, 'KEY_TOO_LARGE'],
  ['PUT', `/v1/objects/${'%C3%A9'.repeat(513)}`, 413, 'KEY_TOO_LARGE'],
  ['GET', '/v1/objects/k?payload', 400, 'JSON_INVALID'],
  ['GET', '/v1/objects/k?payload=', 400, 'JSON_INVALID'],
  ['GET', '/v1/objects/k?payload={', 400, 'JSON_INVALID'],
  ['GET', '/v1/objects/k?payload=9007199254740993', 400, 'JSON_INVALID'],
  ['GET', '/v1/objects/k?payload=%zz', 400, 'URL_INVALID'],
  ['GET', '/v1/objects/k?payload=1&payload=2', 400, 'REQUEST_INVALID'],
  ['GET', '/v1/objects/k?paylaod=1', 400, 'REQUEST_INVALID'],
  ['GET', '/v1/objects/k?__proto__=1', 400, 'REQUEST_INVALID'],
  ['GET', `/v1/objects/k?payload=${'['.repeat(50_000)}${']'.repeat(50_000)}`, 400, 'VALUE_INVALID'],
  ['GET', `/${'x'.repeat(GATEWAY_LIMITS.headerBytes)}`, 431, 'HEADERS_TOO_LARGE'],
  ['DELETE', '/v1/objects/k?force=1', 400, 'REQUEST_INVALID']
]

test('malformed paths and unknown query parameters are refused', async (t) => {
  const { node, ask, faults } = await served(t)
  for (const [method, path, status, code] of PATHS) {
    const got = await ask(method, path)
    assert.equal(got.status, status, path.slice(0, 80))
    assert.equal(got.json.error.code, code, path.slice(0, 80))
  }
  assert.deepEqual(node.asked, [])
  assert.deepEqual(faults, [])
})

const RAW: readonly (readonly [bytes: string, status: number, code: string])[] = [
  ['garbage\r\n\r\n', 400, 'HTTP_INVALID'],
  ['GET /v1/status HTTP/9.9\r\n\r\n', 400, 'HTTP_INVALID'],
  ['\x16\x03\x01\x02\x00\x01\x00', 400, 'HTTP_INVALID'],
  ['GET /v1/status HTTP/1.1\r\nHost: a\r\nbad header\r\n\r\n', 400, 'HTTP_INVALID'],
  [
    'PUT /v1/objects/k HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nx',
    400,
    'HTTP_INVALID'
  ],
  [
    'PUT /v1/objects/k HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n',
    400,
    'HTTP_INVALID'
  ],
  [
    `GET / HTTP/1.1\r\nHost: a\r\nX: ${'x'.repeat(GATEWAY_LIMITS.headerBytes)}\r\n\r\n`,
    431,
    'HEADERS_TOO_LARGE'
  ],
  [
    'PUT /v1/objects/k HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n',
    400,
    'HTTP_INVALID'
  ],
  ['GET /healthz HTTP/1.1\r\nHost: localhost\r\nhOST: localhost\r\n\r\n', 400, 'HTTP_INVALID'],
  ['GET /healthz HTTP/1.1\r\nHost: a@localhost\r\n\r\n', 400, 'HTTP_INVALID'],
  [
    'GET /v1/socket HTTP/1.1\r\nHost: localhost\r\nHost: b\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n',
    400,
    'HTTP_INVALID'
  ],
  [codedPut('1.1', 'gzip, chunked'), 501, 'CODING_UNSUPPORTED'],
  [codedPut('1.1', 'gzip\r\nTransfer-Encoding: chunked'), 501, 'CODING_UNSUPPORTED'],
  [codedPut('1.1', 'gzip'), 400, 'HTTP_INVALID'],
  [codedPut('1.0', 'chunked'), 400, 'HTTP_INVALID']
]

function codedPut(version: string, coding: string): string {
  const head = `PUT /v1/objects/k HTTP/${version}\r\nHost: localhost\r\nContent-Type: application/json`
  return `${head}\r\nTransfer-Encoding: ${coding}\r\n\r\nb\r\n{"value":1}\r\n0\r\n\r\n`
}

test('bytes that are not HTTP get one answer, and the connection is closed', async (t) => {
  const { raw, ask, faults } = await served(t)
  for (const [bytes, status, code] of RAW) {
    const text = await raw(bytes)
    assert.match(text, new RegExp(`^HTTP/1.1 ${status} `), bytes.slice(0, 60))
    const body = text.slice(text.indexOf('\r\n\r\n') + 4)
    assert.equal(JSON.parse(body).error.code, code, bytes.slice(0, 60))
  }
  assert.equal((await ask('GET', '/healthz')).status, 200)
  assert.deepEqual(faults, [])
})

test('a parameter or a header that the API lacks is refused, with the nearest name', async (t) => {
  const { ask, node } = await served(t)
  for (const [path, headers, message] of [
    ['/v1/status?verbose=true', {}, /"verbose"; none are allowed/],
    ['/v1/objects/k?paylod=1', {}, /"paylod"; the nearest one is "payload"/],
    ['/v1/objects/k', { 'Halley-Pinn': 'a' }, /"halley-pinn"; the nearest one is "Halley-Pin"/]
  ] as const) {
    const { status, json } = await ask('GET', path, { headers })
    assert.equal(status, 400, path)
    assert.match(json.error.message, message)
  }
  assert.equal(node.last, undefined)
  assert.equal((await ask('GET', '/healthz?probe=1')).status, 200)
})
