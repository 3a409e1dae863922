// If-Match, If-None-Match and ETag: as RFC 9110 has them, and as people type them.
import assert from 'node:assert/strict'
import test from 'node:test'
import { encodeContext } from '@halley/model'
import * as fc from 'fast-check'
import { HalleyError } from 'halley'
import { contextOf, parseTags, type Tag, tagOf } from '../src/parsing/tags.ts'
import { GOT, WRITTEN } from './fake-node.ts'
import { JSON_BODY, served } from './served.ts'

const NO_USAGE = { instructions: 0, steps: 0, memory: 0 }
const SEEN = encodeContext('k', { aaaaaaaaaaaaaaaa: 3 })
const OLDER = encodeContext('k', { aaaaaaaaaaaaaaaa: 2 })
const OF_ANOTHER = encodeContext('l', { aaaaaaaaaaaaaaaa: 3 })

test('a list of tags is read in any form that RFC 9110 allows', async () => {
  const text = fc
    .string({ unit: fc.constantFrom(..."aZ09,;*/W\\'.-_=é!") })
    .filter((text) => text !== '*')
  const tag = fc.record({ text, weak: fc.boolean() }, { noNullPrototype: true })
  const gap = fc.constantFrom(',', ', ', ' ,\t', ',,', ' , , ')
  await fc.assert(
    fc.property(fc.array(fc.tuple(tag, gap), { minLength: 1, maxLength: 6 }), (list) => {
      const header = list
        .map(([{ text, weak }, gap]) => `${weak ? 'W/' : ''}"${text}"${gap}`)
        .join('')
      assert.deepEqual(
        parseTags(header),
        list.map(([tag]) => tag)
      )
    }),
    { seed: 71, numRuns: 500 }
  )
})

test('a tag is recognized with any quotes or none', async () => {
  const counters = fc.dictionary(
    fc.stringMatching(/^[0-9a-f]{16}$/),
    fc.integer({ min: 1, max: 2 ** 40 })
  )
  const quotes = fc.constantFrom('""', "''", '“”', '„“', '«»', '``', '').map((pair) => [...pair])
  const spaces = fc.constantFrom('', ' ', '\t ')
  await fc.assert(
    fc.property(
      counters,
      fc.nat(16),
      quotes,
      spaces,
      (vector, versions, [open = '', close = ''], space) => {
        const context = encodeContext('k', vector)
        const [tag, ...more] = parseTags(
          `${space}${open}${tagOf(context, versions)}${close}${space}`
        ) as Tag[]
        assert.deepEqual([contextOf(tag as Tag), more.length], [context, 0])
      }
    ),
    { seed: 72, numRuns: 500 }
  )
})

test('reading tags takes linear time for any text', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'binary' }), (text) => void parseTags(text)),
    { seed: 73, numRuns: 500 }
  )
  const began = process.cpuUsage().user
  for (const piece of ['"', ' ', ',', '", ', "'x", 'W/', '"a" ', ', "'])
    parseTags(piece.repeat(100_000))
  assert((process.cpuUsage().user - began) / 1_000 < 2_000)
})

const SPELLINGS: [header: string, tags: '*' | string[]][] = [
  ['*', '*'],
  ['"*"', '*'],
  [' * ', '*'],
  ['\\"a\\"', ['a']],
  ['"a', ['a']],
  ['a, b', ['a', 'b']],
  ['w/"a"', ['a']],
  ['""', ['']],
  ['', []],
  [' , ', []]
]
for (const [header, tags] of SPELLINGS)
  test(`${JSON.stringify(header)} names ${JSON.stringify(tags)}`, () => {
    const found = parseTags(header)
    assert.deepEqual(found === '*' ? found : found.map(({ text }) => text), tags)
  })

test('puts and deletes pass their conditions, without tags of other objects', async (t) => {
  const { node, ask } = await served(t)
  const table: [headers: Record<string, string>, conditions: object][] = [
    [{ 'If-None-Match': '*' }, { ifNoneMatch: '*' }],
    [{ 'If-Match': '*' }, { ifMatch: '*' }],
    [{ 'If-Match': `"${SEEN}"` }, { ifMatch: [SEEN] }],
    [{ 'If-Match': SEEN }, { ifMatch: [SEEN] }],
    [{ 'If-Match': Buffer.from(`“${SEEN}”`).toString('latin1') }, { ifMatch: [SEEN] }],
    [{ 'If-Match': `"${SEEN}-2", "${OLDER}", "x"` }, { ifMatch: [SEEN, OLDER] }],
    [{ 'If-Match': `W/"${SEEN}", "${OF_ANOTHER}"` }, { ifMatch: [] }],
    [{ 'If-None-Match': `W/"${SEEN}"` }, { ifNoneMatch: [SEEN] }],
    [
      { 'If-Match': `"${SEEN}"`, 'If-None-Match': '"x"' },
      { ifMatch: [SEEN], ifNoneMatch: [] }
    ]
  ]
  for (const [headers, conditions] of table) {
    await ask('DELETE', '/v1/objects/k', { headers })
    assert.deepEqual(node.last, {
      op: 'delete',
      key: 'k',
      options: { address: '127.0.0.1', ...conditions }
    })
    // The body is a Buffer. With a string, Node's client would write the headers in the body's
    // encoding, UTF-8, instead of Latin-1.
    const body = Buffer.from('{"value":1}')
    await ask('PUT', '/v1/objects/k', { headers: { ...headers, ...JSON_BODY }, body })
    const options = { address: '127.0.0.1', value: 1, ...conditions }
    assert.deepEqual(node.last, { op: 'put', key: 'k', options })
  }
  await ask('DELETE', `/v1/objects/k?ifMatch=${SEEN}&ifNoneMatch=%2A`)
  const options = { address: '127.0.0.1', ifMatch: [SEEN], ifNoneMatch: '*' }
  assert.deepEqual(node.last, { op: 'delete', key: 'k', options })
})

test('an empty condition is refused, and so is one in both query and header', async (t) => {
  const { node, ask } = await served(t)
  for (const [headers, query] of [
    [{ 'If-Match': '' }, ''],
    [{ 'If-None-Match': ' , ' }, ''],
    [{}, '?ifMatch='],
    [{ 'If-Match': '"x"' }, '?ifMatch=*']
  ] as const) {
    const { status, json } = await ask('DELETE', `/v1/objects/k${query}`, { headers })
    assert.deepEqual([status, json.error.code], [400, 'REQUEST_INVALID'])
  }
  assert.equal(node.last, undefined)
})

test('a condition that does not hold is answered with 412 and the versions found', async (t) => {
  const { node, ask } = await served(t)
  node.deleting = async () => {
    throw new HalleyError('PRECONDITION_FAILED', 'there is another', { found: 'a:1' })
  }
  const { status, json } = await ask('DELETE', '/v1/objects/k', {
    headers: { 'If-Match': `"${SEEN}"` }
  })
  assert.equal(status, 412)
  assert.deepEqual(json.error, {
    code: 'PRECONDITION_FAILED',
    message: 'there is another',
    found: 'a:1'
  })
})

test('a client that has the value gets 304, but answers of handlers are always sent', async (t) => {
  const { node, ask } = await served(t)
  const known = async (tag: string) => {
    const { status, text, headers } = await ask('GET', '/v1/objects/k', {
      headers: { 'If-None-Match': tag }
    })
    assert.equal(headers['halley-context'], SEEN)
    return [status, text === '', headers.etag, headers['cache-control']]
  }
  node.getting = async () => ({ ...GOT, context: SEEN, usage: NO_USAGE })
  const tag = `"${SEEN}"`
  assert.deepEqual(await known(`"x", W/${tag}`), [304, true, tag, 'no-store'])
  assert.deepEqual(await known('*'), [304, true, tag, 'no-store'])
  for (const other of [`"${OLDER}"`, `"${SEEN}-2"`, `"${SEEN}-0"`, ''])
    assert.deepEqual(await known(other), [200, false, tag, 'no-store'])

  const lengthOf = async (method: string, tag: string) =>
    (await ask(method, '/v1/objects/k', { headers: { 'If-None-Match': tag } })).headers[
      'content-length'
    ]
  assert.equal(await lengthOf('GET', tag), undefined)
  assert.equal(await lengthOf('HEAD', tag), await lengthOf('GET', '"x"'))

  const siblings = [{ value: 1, version: 'a:1' }].concat({ value: 2, version: 'b:1' })
  node.getting = async () => ({
    ...GOT,
    context: SEEN,
    usage: NO_USAGE,
    siblings,
    isConflict: true
  })
  assert.deepEqual(await known(tag), [300, false, `"${SEEN}-2"`, 'no-store'])

  node.getting = async () => ({ ...GOT, context: SEEN })
  assert.deepEqual(await known(tag), [200, false, tag, 'no-store'])
})

test('the tag of a put equals that of the next get, unless a handler ran', async (t) => {
  const { node, ask } = await served(t)
  const put = async () =>
    (await ask('PUT', '/v1/objects/k', { headers: JSON_BODY, body: '{"value":1}' })).headers
  assert.equal((await put()).etag, `"${WRITTEN.context}-0"`)
  node.putting = async () => ({ ...WRITTEN, usage: NO_USAGE })
  const headers = await put()
  assert.deepEqual([headers.etag, headers['cache-control']], [`"${WRITTEN.context}"`, 'no-store'])
})

test('no answer may be stored by caches, not even an error', async (t) => {
  const { ask } = await served(t)
  for (const path of ['/v1/status', '/metrics', '/v1/objects/k/inspect', '/v1/nothing'])
    assert.equal((await ask('GET', path)).headers['cache-control'], 'no-store', path)
})
