// Tests the parsers of arguments, with texts as people type and paste them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  collectValues,
  durationArgument,
  hostPortArgument,
  integerArgument,
  jsonArgument,
  nodeArgument,
  originsArgument,
  pinArgument,
  tokenArgument
} from '../src/input/arguments.ts'

const WRONG = { code: 'commander.invalidArgument' }

/** What copying, phones and spreadsheets put around a text. */
const around = fc
  .tuple(
    fc.constantFrom('', ' ', '\u00a0', '\ufeff', '“', '"', "'", '\t„'),
    fc.constantFrom('', ' ', '\u00a0', '\r\n', '”', '"', "'", ',', '.', '“;\n')
  )
  .map(
    ([before, after]) =>
      (text: string) =>
        before + text + after
  )

const hosts = fc.oneof(fc.ipV4(), fc.ipV6(), fc.domain(), fc.constant('localhost'))

test('the origin of a page is what its browser sends', () => {
  for (const [typed, origins] of [
    ['https://app.example', ['https://app.example']],
    [' HTTPS://App.example:443/ ', ['https://app.example']],
    [
      'http://localhost:5173, http://127.0.0.1:5173',
      ['http://localhost:5173', 'http://127.0.0.1:5173']
    ],
    ['*', ['*']]
  ] as const)
    assert.deepEqual(originsArgument(typed, undefined), origins)
  assert.deepEqual(originsArgument('http://b', ['http://a']), ['http://a', 'http://b'])
  for (const text of [
    '',
    'app.example',
    'localhost:5173',
    'https://app.example/page',
    'file:///a',
    'null',
    'https://*.example'
  ])
    assert.throws(() => originsArgument(text, undefined), WRONG, text)
})

test('the address of a node is a URL, or a host and a port', async () => {
  await fc.assert(
    fc.property(
      hosts,
      fc.integer({ min: 1, max: 65_535 }),
      around,
      fc.boolean(),
      (host, port, typed, slash) => {
        const address = `${host.includes(':') ? `[${host}]` : host}:${port}`
        const { origin } = new URL(`http://${address}`)
        const end = slash ? '/' : ''
        for (const form of [`http://${address}`, address, `HTTP://${address.toUpperCase()}`])
          assert.equal(nodeArgument(typed(form + end)), origin)
      }
    ),
    { seed: 11, numRuns: 500 }
  )
  for (const text of [
    '',
    'localhost',
    '7070',
    ':7070',
    '::1:7070',
    'http://a/v1/objects',
    'http://a/halley/console',
    'ftp://a:1',
    'a:b@c:1',
    'a:99999'
  ])
    assert.throws(() => nodeArgument(text), WRONG, text)
  assert.equal(nodeArgument('https://node7.example:7070/'), 'https://node7.example:7070')
  assert.equal(nodeArgument('https://example.org/a/halley/'), 'https://example.org/a/halley')
  assert.equal(nodeArgument('localhost:8080/halley'), 'http://localhost:8080/halley')
})

test('an address to listen on is a host and a port', async () => {
  await fc.assert(
    fc.property(hosts, fc.nat(65_535), around, (host, port, typed) => {
      const address = `${host.includes(':') ? `[${host}]` : host}:${port}`
      for (const form of [address, `http://${address}/`, `udp://${address}`])
        assert.deepEqual(hostPortArgument(typed(form)), { host, port })
    }),
    { seed: 12, numRuns: 500 }
  )
  assert.deepEqual(hostPortArgument('[fe80::1%eth0]:1'), { host: 'fe80::1%eth0', port: 1 })
  for (const text of ['7070', '::1:7070', 'a:70000', 'a b:1', 'http://a:1/b'])
    assert.throws(() => hostPortArgument(text), { ...WRONG, message: /HOST:PORT/ }, text)
})

test('parsers accept or refuse any text, and never throw anything else', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'grapheme' }), (text) => {
      for (const parse of [
        nodeArgument,
        hostPortArgument,
        durationArgument,
        jsonArgument,
        pinArgument
      ]) {
        try {
          parse(text)
        } catch (error) {
          assert.equal((error as { code?: string }).code, WRONG.code)
        }
      }
    }),
    { seed: 13, numRuns: 500 }
  )
})

test('one use of a repeatable option may list several values', () => {
  const [one, two] = ['/ip4/10.0.0.1/tcp/4001/p2p/12D3a', '/dns4/b.example/tcp/4001']
  assert.deepEqual(collectValues(`${one}\r\n`, undefined), [one])
  assert.deepEqual(collectValues(`${one}, ${two}`, ['x']), ['x', one, two])
  assert.deepEqual(collectValues(`${one}\n${two}\n`, undefined), [one, two])
  // An empty text stays in the list, so that the code that uses the list can refuse it.
  for (const text of ['', ' ', '\n']) assert.deepEqual(collectValues(text, undefined), [''])
})

test('quotes and spaces around tokens, hashes, numbers and durations are ignored', async () => {
  const hash = '4f'.repeat(32)
  await fc.assert(
    fc.property(around, (typed) => {
      assert.equal(tokenArgument(typed('owA_-.Zm8')), 'owA_-.Zm8')
      assert.equal(pinArgument(typed(hash.toUpperCase())), hash)
      assert.equal(pinArgument(typed(`sha256 ${hash}`)), hash)
      assert.equal(integerArgument(typed('12'), 1, 20), 12)
      assert.equal(durationArgument(typed('1h 30 min')), '5400000ms')
    }),
    { seed: 14, numRuns: 100 }
  )
})

test('null is a value, and a number that would be rounded is refused', () => {
  for (const text of ['null', 'false', '0', '""', '[]', '{}'])
    assert.deepEqual(jsonArgument(`\u00a0${text}\r\n`), { value: JSON.parse(text) })
  // As the shells of Windows hand it on.
  assert.deepEqual(jsonArgument("'null'"), { value: null })
  assert.throws(() => jsonArgument("'{a: 1}'"), { ...WRONG, message: /write each as \\"\.$/ })
  const message =
    /^it has the number 9007199254740993, .* write {"\$bigint": "9007199254740993"}\.$/
  assert.throws(() => jsonArgument('9007199254740993'), { ...WRONG, message })
  assert.throws(() => jsonArgument('{“a”: 1}'), { ...WRONG, message: /typographic quotes/ })
})
