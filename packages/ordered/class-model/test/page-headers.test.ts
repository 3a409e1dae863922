// Tests how the `_headers` file of a page is parsed, and which paths its rules match.
import assert from 'node:assert/strict'
import { validateHeaderName, validateHeaderValue } from 'node:http'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { HeaderRules } from '../src/page-headers.ts'

test('a path matches by its splat and placeholders, and is otherwise plain text', () => {
  for (const [pattern, matching, other] of [
    ['/*', '', undefined],
    ['/assets/*', 'assets/a/b.js', 'assets.js'],
    ['/*.css', 'a/b.css', 'a/b.css.map'],
    ['/lots/:id/edit', 'lots/7/edit', 'lots/7/8/edit'],
    ['/a+(b).js', 'a+(b).js', 'aab.js'],
    ['/caf%C3%A9%20%2A', 'café *', 'café menu'],
    ['/cafe\u0301', 'café', 'cafe'],
    ['https://Example.org/a', 'a', 'b']
  ] as const) {
    const rules = new HeaderRules(`${pattern}\n  A: 1`)
    assert.deepEqual(rules.headersFor([matching], '', 'example.org:7080'), { a: '1' }, pattern)
    if (other !== undefined)
      assert.deepEqual(rules.headersFor([other], '', 'example.org'), {}, pattern)
  }
  assert.deepEqual(
    new HeaderRules('https://example.org/*\n  A: 1').headersFor([''], '', 'example.com'),
    {}
  )
})

test('a rule may name a path with or without the base', () => {
  const rules = new HeaderRules('/a.js\n  A: 1\n/game/a.js\n  B: 2')
  for (const path of ['a.js', 'game/a.js'])
    assert.deepEqual(rules.headersFor([path], 'game/'), { a: '1', b: '2' })
})

test('rules add up in their order, however the file was saved', () => {
  const lines = [
    '\uFEFF# note',
    '/*',
    '\tA: 1',
    'B : :splat $& #2 ',
    '',
    ' /x',
    '  a: 2',
    '/y',
    '  ! A',
    '  ! B',
    '  A: 3'
  ]
  for (const end of ['\n', '\r\n', '\r']) {
    const rules = new HeaderRules(lines.join(end))
    assert.deepEqual(rules.problems, [])
    assert.deepEqual(rules.headersFor(['x'], ''), { a: '1, 2', b: ':splat $& #2' })
    assert.deepEqual(rules.headersFor(['y'], ''), { a: '3' })
  }
})

test('a faulty line is named and ignored, and a faulty path takes its headers with it', () => {
  for (const [line, why] of [
    ['  Content-Length: 1', /only the node sets Content-Length/],
    ['  Basic-Auth: ann:secret', /cannot have a password/],
    ['  B: “quoted”', /not printable ASCII/],
    ['  B DENY', /is written on one line/],
    [`  B: ${'x'.repeat(9_000)}`, /more than 8192 characters/],
    ['assets/*\n  B: 2', /begins with "\/"/],
    ['/*/*\n  B: 2', /at most one "\*"/]
  ] as const) {
    const rules = new HeaderRules(`/*\n  A: 1\n${line}`)
    assert.match(rules.problems[0] ?? '', /^_headers:3 is ignored/)
    assert.match(rules.problems[0] ?? '', why)
    assert.deepEqual(rules.lines, ['/*', 'A: 1'])
  }
  assert.match(
    new HeaderRules('/a\n'.repeat(1_001)).problems.join(),
    /^_headers:1001 .* at most 1000 rules$/
  )
})

test('any text gives headers that HTTP can carry, and its valid lines alone give the same', async () => {
  const part = fc.constantFrom(
    '/',
    '/*',
    '*',
    ':a',
    'a',
    'A: ',
    '__proto__:',
    '! ',
    '(',
    '%',
    '%ff',
    ' ',
    '\0',
    'é',
    '\u2028'
  )
  const line = fc.array(part, { maxLength: 4 }).map((parts) => parts.join(''))
  await fc.assert(
    fc.property(fc.array(line, { maxLength: 8 }), line, (lines, path) => {
      const rules = new HeaderRules(['/*', ...lines].join('\n'))
      const [headers, again] = [
        rules.headersFor([path], ''),
        new HeaderRules(rules.lines.join('\n'))
      ]
      for (const [name, value] of Object.entries(headers)) {
        validateHeaderName(name)
        validateHeaderValue(name, value)
      }
      assert.deepEqual([again.problems, again.headersFor([path], '')], [[], headers])
    }),
    { seed: 1, numRuns: 2_000 }
  )
})
