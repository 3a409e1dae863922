// The fast path reads a connection in front of Node's parser. If the two disagreed on where a request ends, or on what its head says, a
// client could smuggle a request past a proxy. So the same bytes are sent with and without the fast path, and have to have the same effect.
// FUZZ=100000 runs that many cases from a new seed.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import type { Socket } from 'node:net'
import test, { type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import fc from 'fast-check'
import { until } from '../../../test/support/wait.ts'
import { connected, served } from './served.ts'

const RUNS = process.env.FUZZ ? { numRuns: Number(process.env.FUZZ) } : { numRuns: 300, seed: 9112 }

/** More rounds of the event loop than a request to the fake node takes. */
const ROUNDS = 12

function get(key: string): string {
  return `GET /v1/objects/${key} HTTP/1.1\r\nHost: localhost\r\n\r\n`
}

function headOfPut(key: string, framing: string, name = 'a'): string {
  const headers = ['Host: localhost', 'Content-Type: application/json', `Idempotency-Key: ${name}`, framing]
  return `PUT /v1/objects/${key} HTTP/1.1\r\n${headers.join('\r\n')}\r\n\r\n`
}

function put(key: string, body: string, name?: string): string {
  return headOfPut(key, `Content-Length: ${body.length}`, name) + body
}

/** After these, gets and puts may take the fast path. */
const OPENING = [get('k'), put('k', '{"value":0}')]

/** A socket does not count what the fast path writes to its descriptor. @returns these bytes, by descriptor */
function directWrites(t: TestContext): Map<number, number> {
  const written = new Map<number, number>()
  const { writeSync } = fs
  const use = (replacement: unknown): void => {
    Object.assign(fs, { writeSync: replacement })
    syncBuiltinESMExports()
  }
  use((...words: Parameters<typeof writeSync>) => {
    const bytes = writeSync(...words)
    written.set(words[0], (written.get(words[0]) ?? 0) + bytes)
    return bytes
  })
  t.after(() => use(writeSync))
  return written
}

/** @returns a function that sends pieces, each in a read of its own, and tells what the node was asked and the client was answered */
async function sender(t: TestContext) {
  const { node, gateway, faults } = await served(t)
  const direct = directWrites(t)
  const seen = { accepted: [] as Socket[], parsed: 0 }
  const listeners = {
    'net.server.socket': (message: unknown) => seen.accepted.push((message as { socket: Socket }).socket),
    'http.server.request.start': () => seen.parsed++
  }
  for (const [name, listener] of Object.entries(listeners)) {
    subscribe(name, listener)
    t.after(() => unsubscribe(name, listener))
  }
  return async (pieces: readonly string[]) => {
    const { socket, got } = await connected(gateway.url)
    const other = await until(() => seen.accepted.pop())
    const { fd } = (other as unknown as { _handle: { fd: number } })._handle
    direct.set(fd, 0)
    seen.parsed = 0
    for (const piece of pieces) {
      if (!other.writable) break
      socket.setNoDelay().write(piece, 'latin1')
      await until(() => other.bytesRead === socket.bytesWritten || other.destroyed)
      for (let round = 0; round < ROUNDS; round++) await setImmediate()
    }
    await until(() => socket.bytesRead === other.bytesWritten + direct.get(fd)! || socket.destroyed)
    socket.destroy()
    assert.deepEqual(faults, [])
    const answers = got.text.replace(/(x-request-id|Date): .*/g, '$1').split(/(?=HTTP\/1\.1 \d{3} )/)
    return { asked: node.asked.splice(0), answers, bypassed: answers.length - seen.parsed }
  }
}

/** @returns how many requests took the fast path */
async function compare(send: Awaited<ReturnType<typeof sender>>, pieces: readonly string[]): Promise<number> {
  const { bypassed, ...effect } = await send([...OPENING, ...pieces])
  // After an empty line, Node gets all bytes of a connection.
  const { bypassed: _, ...expected } = await send(['\r\n', ...OPENING, ...pieces])
  assert.deepEqual(effect, expected)
  return bypassed
}

test('a request is not found inside another one', async (t) => {
  const send = await sender(t)
  assert.equal(await compare(send, OPENING), 2)
  assert.equal((await send(['\r\n', ...OPENING, ...OPENING])).bypassed, 0)
  const inner = put('smuggled', '{"value":1}')
  const outer = headOfPut('k', `Content-Length: ${inner.length}`)
  const hidden: Record<string, string[]> = {
    'a body': [outer, inner],
    'the body of a get': [get('k').replace(/\r\n$/, `Content-Length: ${inner.length}\r\n\r\n`), inner],
    'the body of a pipelined request': [get('k') + outer, inner],
    'the body of a request whose head is cut': [outer.slice(0, -1), '\n', inner],
    'the body of a request after an empty line': [`\r\n\r\n${outer}`, inner],
    'a chunk': [`${headOfPut('k', 'Transfer-Encoding: chunked')}${inner.length.toString(16)}\r\n`, inner],
    'a head': ['GET /v1/objects/k HTTP/1.1\r\nHost: localhost\r\nNote: ', inner],
    'the body of a refused request': [outer.replace('/v1/', '/v0/'), inner]
  }
  for (const [place, pieces] of Object.entries(hidden)) {
    const { asked } = await send([...OPENING, ...pieces])
    assert.ok(!JSON.stringify(asked).includes('"key":"smuggled"'), place)
    await compare(send, pieces)
  }
})

const key = fc.constantFrom('k', 'other', 'a.b', '..', '%6b', 'k?w=1', 'k/inspect', 'k'.repeat(501))
const body = fc.constantFrom('{"value":1}', '{"value":"\xc3\xa9"}', '{"value":', '\xff', '', get('inner'))
const request = fc.oneof(
  key.map(get),
  fc.tuple(key, body, fc.constantFrom('a', 'bb', '"c d"')).map((parts) => put(...parts)),
  body.map((text) => put('k', text))
)

const SYNTAX = ['\r\n', '\n', '\r', ' ', '\t', ':', '0', '9', '+', '\0', '\xff', '\r\n\r\n', '']
const HEADERS = [
  'Content-Length: 3',
  'content-length:0',
  'Transfer-Encoding: chunked',
  'Idempotency-Key: z',
  'Expect: 100-continue',
  'Connection: close',
  'Connection: Upgrade\r\nUpgrade: h2c',
  'Note: Content-Length: 5',
  ' folded'
]

/** Each is applied to all requests alike, or only to one, since a head has to repeat an earlier one to take the fast path. */
const edit = fc.oneof(
  fc.record({ at: fc.nat(160), drop: fc.nat(2), text: fc.constantFrom(...SYNTAX) }),
  fc.record({ line: fc.nat(4), header: fc.constantFrom(...HEADERS) })
)

function edited(
  text: string,
  edit?: { at: number; drop: number; text: string } | { line: number; header: string }
) {
  if (edit === undefined) return text
  if ('at' in edit) return text.slice(0, edit.at) + edit.text + text.slice(edit.at + edit.drop)
  const lines = text.split('\r\n')
  return lines.toSpliced(Math.min(1 + edit.line, lines.indexOf('')), 0, edit.header).join('\r\n')
}

const rarely = <T>(arbitrary: fc.Arbitrary<T>) =>
  fc.oneof({ weight: 5, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary })

const streams = fc
  .tuple(
    rarely(edit),
    fc.array(
      fc.record({ request, own: rarely(edit), cut: rarely(fc.nat(160)), isJoined: rarely(fc.constant(true)) })
    )
  )
  .map(([common, requests]) => {
    const pieces = ['']
    for (const { request, own, cut, isJoined } of requests) {
      const text = edited(edited(request, common), own)
      pieces.push(
        (isJoined ? pieces.pop() : '') + text.slice(0, cut),
        cut === undefined ? '' : text.slice(cut)
      )
      if (pieces.at(-1) === '') pieces.pop()
    }
    return pieces.filter((piece) => piece !== '')
  })

test('the fast path reads any bytes as Node does', async (t) => {
  const send = await sender(t)
  let bypassed = 0
  await fc.assert(
    fc.asyncProperty(streams, async (pieces) => {
      bypassed += Math.max(0, await compare(send, pieces))
    }),
    RUNS
  )
  assert.ok(bypassed > RUNS.numRuns / 4, `only ${bypassed} requests took the fast path`)
})
