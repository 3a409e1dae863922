// Fuzzes the HTTP interface: every route, with odd parameters, headers and bodies, pipelined, in
// pieces, and cut off.
import { createHash, createPrivateKey, createPublicKey, sign } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import type { Prng } from '@halley/basics'
import { wallMs } from '@halley/clock'
import { encodeContext } from '@halley/model'
import { keyIn, SOURCES, VALUES } from '../objects.ts'
import {
  bytes,
  fieldsOf,
  isRecord,
  json,
  odd,
  oddNumber,
  oddText,
  rarelyDamaged,
  textOf
} from '../odd.ts'
import type { Prepare, Turn } from '../session.ts'
import { type Target, TOKENS } from '../target.ts'
import { endpointOf, Wire } from '../wire.ts'

type Fields = Readonly<Record<string, unknown>>

export interface Request {
  readonly method: string
  /** With the query. */
  readonly path: string
  readonly headers: Fields
  readonly body?: unknown
}

export const http: Prepare = ({ setup }) => ({
  marks: ['200', '400', '404', '101', 'pipelined', ...(setup.isGuarded ? ['401', '403'] : [])],
  turns: 40,
  async talk(turn, node) {
    const { random } = turn
    const at = endpointOf(node.http)
    if (node.ca !== undefined && random.chance(0.1)) return brokenTls(turn, Wire.to(turn, at))
    const requests = Array.from({ length: random.pick([1, 1, 2, 3, 8]) }, () => {
      const { method, path, headers, body } = random.chance(0.15)
        ? upgrade(random)
        : requestTo(turn, node, 0.6)
      const token = tokenFor(random, node, path)
      const own = {
        Host: `${at.host}:${at.port}`,
        Authorization: token && `Bearer ${token}`,
        ...headers
      }
      return requestBytes(random, { method, path, headers: own, body })
    })
    await exchange(turn, Wire.to(turn, at, node.ca), requests, ([, status], number) => {
      turn.reached(status as string)
      if (number > 0) turn.reached('pipelined')
    })
  }
})

/** Sends requests without waiting for answers. Then it hangs up, or reads the answers. */
export async function exchange(
  { random }: Turn,
  wire: Wire,
  requests: readonly Buffer[],
  onAnswer: (head: RegExpExecArray, number: number) => void | Promise<void>
): Promise<void> {
  const all = Buffer.concat(requests)
  const cut = random.chance(0.3) ? random.below(all.length) : all.length
  wire.write(all.subarray(0, cut))
  await setImmediate()
  if (cut < all.length && random.chance(0.7)) wire.write(all.subarray(cut))
  const awaited = random.chance(0.3) ? random.below(requests.length) : requests.length
  await wire.connected()
  for (let number = 0; number < awaited; number++)
    await onAnswer(await wire.readUntil(/HTTP\/1\.1 (\d{3}) .*?\r\n\r\n/s), number)
}

/** Plain HTTP and broken records at the port of HTTPS. */
async function brokenTls({ random }: Turn, wire: Wire): Promise<void> {
  const hello = Buffer.concat([
    Buffer.from('1603010040' + '0100003c0303', 'hex'),
    bytes(random, 58)
  ])
  wire.write(rarelyDamaged(random, random.pick([hello, Buffer.from('GET / HTTP/1.1\r\n\r\n')])))
  await wire.read(1)
}

export function upgrade(random: Prng): Request {
  const headers = {
    Connection: 'Upgrade',
    Upgrade: 'websocket',
    'Sec-WebSocket-Version': 13,
    'Sec-WebSocket-Key': bytes(random, 16).toString('base64'),
    ...(random.chance(0.2)
      ? { 'Sec-WebSocket-Protocol': 'a, b', 'Sec-WebSocket-Extensions': 'permessage-deflate' }
      : {})
  }
  const path = random.chance(0.85)
    ? '/v1/socket'
    : random.pick(['/healthz', '/v1/objects/k/watch', '/%', '*'])
  return { method: 'GET', path, headers }
}

/**
 * Picks a token for a request. Most requests get one with all rights. A request to leave the ring
 * never does, because the node would stop.
 */
export function tokenFor(random: Prng, { setup }: Target, path: string): string | undefined {
  if (!setup.isGuarded) return undefined
  const { operate, ...lower } = TOKENS
  if (!path.includes('leave') && random.chance(0.7)) return operate
  return random.pick([...Object.values(lower), undefined, undefined, oddText(random)])
}

// ── the bytes of a request ──

const METHODS = ['HEAD', 'OPTIONS', 'CONNECT', 'TRACE', 'PATCH', 'PRI', 'GET', 'POST', 'DELETE']

const COMMON_HEADERS: Fields = {
  Connection: 'close',
  Expect: '100-continue',
  Origin: 'https://app.example',
  'Access-Control-Request-Method': 'PUT',
  'Accept-Encoding': 'gzip, br',
  'Content-Encoding': 'gzip',
  'Content-Length': 5,
  'Transfer-Encoding': 'chunked',
  'X-Forwarded-For': '203.0.113.9, [::1]:80',
  'X-Request-Id': 'order-7',
  'Halley-Proof': 'a.b.c',
  'If-Match': '"x"',
  'If-None-Match': '*',
  Range: 'bytes=0-1',
  Upgrade: 'h2c'
}

export function requestBytes(random: Prng, { method, path, headers, body }: Request): Buffer {
  const isCode = isRecord(body) && typeof body.code === 'string' && random.chance(0.3)
  const content = Buffer.from(
    body === undefined ? '' : isCode ? String(body.code) : json(random, body)
  )
  const isChunked = body !== undefined && random.chance(0.15)
  const framing = isChunked
    ? { 'Transfer-Encoding': 'chunked' }
    : { 'Content-Length': content.length }
  const type = isCode ? 'text/javascript' : 'application/json'
  const all = {
    ...headers,
    ...(body === undefined ? {} : { 'Content-Type': type, ...framing }),
    ...Object.fromEntries(Object.entries(COMMON_HEADERS).filter(() => random.chance(0.015)))
  }
  const fields = random.chance(0.2) ? odd(random, all) : all
  const lines = [
    `${random.chance(0.07) ? random.pick(METHODS) : method} ${path} HTTP/${random.chance(0.03) ? '1.0' : '1.1'}`,
    ...fieldsOf(random, fields ?? {}).map(([name, value]) => `${name}: ${textOf(value)}`)
  ]
  const [before, after] = isChunked
    ? [`${content.length.toString(16)}\r\n`, '\r\n0\r\n\r\n']
    : ['', '']
  const head = `${lines.join('\r\n')}\r\n\r\n${before}`
  return rarelyDamaged(random, Buffer.concat([Buffer.from(head), content, Buffer.from(after)]))
}

// ── routes ──

const SECTIONS = [
  'docs/reference/http-api.md',
  'packages/interfaces/gateway/operator-api.md'
].flatMap((page) =>
  readFileSync(new URL(`../../../../${page}`, import.meta.url), 'utf8').split(/^## /m)
)

/**
 * The routes and their parameters, from the reference that is generated from the gateway. So new
 * ones are fuzzed, too.
 */
const ROUTES = SECTIONS.flatMap((section) => {
  const [, method, pattern] = /^([A-Z]+) (\/\S*)/.exec(section) ?? []
  if (method === undefined || pattern === undefined) return []
  const [shared = ''] = /^- Shared: .*/m.exec(requestPart(section)) ?? []
  const borrowed = [...shared.matchAll(/\[`(.+?)`\]\(.*?#(.+?)\)/g)].flatMap(([, name, anchor]) =>
    parametersIn(SECTIONS.find((other) => anchorOf(other) === anchor)!).filter(
      (one) => one.name === name
    )
  )
  const parameters = [...parametersIn(section), ...borrowed]
  if (!pattern.startsWith('/v1/http/')) return { method, pattern, parameters }
  // The reference has one section for all that a class answers.
  return ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'].flatMap((method) =>
    [pattern, `${pattern}/*`].map((pattern) => ({ method, pattern, parameters }))
  )
})

/** As GitHub makes it from the section's heading. */
function anchorOf(section: string): string {
  const [heading = ''] = section.toLowerCase().split('\n')
  return heading.replace(/[^\w -]/g, '').replaceAll(' ', '-')
}

function requestPart(section: string): string {
  return section.split('**Response**')[0]!
}

function parametersIn(section: string) {
  const items = requestPart(section).matchAll(/^- `(.+?)`(?: \((query|header)\))?:/gm)
  return [...items].map(([, name = '', part = 'body']) => ({ name, part }))
}

const OBJECT_ROUTES = ROUTES.filter(({ pattern }) => pattern.startsWith('/v1/objects/'))

/**
 * The probability of including a parameter without which most requests would be refused at once.
 */
const USUAL: Readonly<Record<string, number>> = { value: 0.9, key: 0.8, code: 0.5, n: 0.4 }

/** @param forObjects the share of requests that go to the routes of objects */
export function requestTo(turn: Turn, node: Target, forObjects: number): Request {
  const { random } = turn
  const { method, pattern, parameters } = random.pick(
    random.chance(forObjects) ? OBJECT_ROUTES : ROUTES
  )
  const key = keyIn(turn)
  const fieldsIn = (wanted: string): Fields => {
    const chosen = parameters.filter(
      ({ name, part }) => part === wanted && random.chance(USUAL[name] ?? 0.15)
    )
    const fields = Object.fromEntries(
      chosen.map(({ name }) => [name, plausible(random, name, key, node)])
    )
    return chosen.length > 0 && random.chance(0.5) ? (odd(random, fields) ?? {}) : fields
  }
  const query = fieldsOf(random, fieldsIn('query')).map(
    ([name, value]) => `${name}=${escaped(textOf(value))}`
  )
  const named = random.chance(0.9)
    ? key
    : random.chance(0.7)
      ? escaped(oddText(random))
      : oddText(random)
  const path = pattern.replace(/\{\w+\}/g, (part) =>
    part === '{class}' && random.chance(0.8) ? 'seats' : named
  )
  const body = () => (pattern.endsWith('{method}') ? odd(random, [...VALUES]) : fieldsIn('body'))
  return {
    method,
    path: path + (query.length > 0 ? `?${query.join('&')}` : ''),
    headers: fieldsIn('header'),
    ...(method === 'PUT' || method === 'POST' ? { body: body() } : {})
  }
}

function escaped(text: string): string {
  return encodeURIComponent(text.toWellFormed())
}

/** A plausible value of a parameter. */
function plausible(random: Prng, name: string, key: string, node: Target): unknown {
  const context = encodeContext(key, { ['a'.repeat(16)]: random.pick([1, 2 ** 32, 2 ** 53 - 1]) })
  if (/match|etag|event-id/i.test(name))
    return random.pick(['*', `"${context}"`, `W/"${context}", "x"`, context])
  if (/context/i.test(name)) return context
  if (/proof/i.test(name)) return proofOf(random, key)
  if (/pin/i.test(name)) return createHash('sha256').update(random.pick(SOURCES)).digest('hex')
  const timers = [{ name: 't', due: wallMs(), every: 60_000, on: 'primary' }]
  const known: Fields = {
    ...{
      key,
      prefix: 'k',
      after: 1,
      limit: 10,
      next: key,
      owner: node.id,
      member: 'other',
      n: 3,
      r: 2,
      w: 2
    },
    ...{
      value: random.pick(VALUES),
      args: JSON.stringify(VALUES),
      payload: JSON.stringify(random.pick(VALUES)),
      code: random.pick(SOURCES)
    },
    ...{
      handlers: ['onGet'],
      signature: 'x'.repeat(130),
      timers,
      versions: [{ value: 1, timers }, { value: 2 }]
    },
    ...{ ttl: random.pick(['2s', 1, oddNumber(random)]), wait: '1s', expiresAt: wallMs() + 5_000 }
  }
  return known[name] ?? true
}

export const USER = createPrivateKey({
  key: Buffer.from(`302e020100300506032b657004220420${'07'.repeat(32)}`, 'hex'),
  format: 'der',
  type: 'pkcs8'
})

export const PUBLIC_KEY = Buffer.from(
  createPublicKey(USER).export({ format: 'jwk' }).x as string,
  'base64url'
)

/** A user's proof for a plain get of the key, with odd claims under a valid signature. */
export function proofOf(random: Prng, key: string): string {
  const req = createHash('sha256')
    .update(JSON.stringify(['get', key, ...Array(10)]))
    .digest('hex')
  const claims = {
    sub: PUBLIC_KEY.toString('base64url'),
    iat: Math.floor(wallMs() / 1_000),
    jti: `${random.below(100)}`,
    req
  }
  const parts = [
    random.chance(0.8) ? { alg: 'EdDSA' } : odd(random, { alg: 'EdDSA', typ: 'JWT' }),
    odd(random, claims)
  ]
  const text = parts.map((part) => Buffer.from(json(random, part)).toString('base64url')).join('.')
  return `${text}.${sign(null, Buffer.from(text), USER).toString('base64url')}`
}
