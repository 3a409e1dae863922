// Tests that the path of a webhook cannot lead outside the URL of its destination.
import assert from 'node:assert/strict'
import { posix } from 'node:path'
import { unescape as percentDecoded } from 'node:querystring'
import { test } from 'node:test'
import { fullyDecoded } from '@halley/basics'
import * as fc from 'fast-check'
import { pathFault, urlOf } from '../src/outbox/webhook-path.ts'

const DESTINATION = new URL('https://shop.test/v1/hooks?key=k')

test('ordinary paths are allowed', () => {
  for (const path of [
    '',
    'a',
    '/a/b/',
    'a..b/...c',
    'a%2Fb',
    'users:batch',
    '?to=../x&u=https://a.test/',
    '100%'
  ])
    assert.equal(pathFault(path), undefined, path)
})

test('an allowed path stays below its destination, however often a server decodes it', async () => {
  const pieces = [
    '.',
    '..',
    '/',
    '\\',
    '%2e',
    '%2E',
    '%2f',
    '%5c',
    '%25',
    '2e',
    '%',
    '?',
    '#',
    ';',
    ' ',
    '\t',
    '%00',
    '．',
    '@',
    ':',
    'a'
  ]
  const paths = fc
    .array(fc.constantFrom(...pieces), { maxLength: 8 })
    .map((parts) => parts.join(''))
  const property = fc.property(paths, (path) => {
    const url = urlOf(DESTINATION, path)
    fc.pre(typeof url !== 'string')
    assert.deepEqual(
      [url.origin, url.hash, url.searchParams.getAll('key')],
      [DESTINATION.origin, '', ['k']]
    )
    for (let [seen, left] = [url.pathname, 4]; left > 0; seen = percentDecoded(seen), left--) {
      const lenient = seen
        .normalize('NFKC')
        .replaceAll('\\', '/')
        .replace(/;[^/]*/g, '')
      for (const form of [seen, lenient]) assert.match(posix.normalize(form), /^\/v1\/hooks(\/|$)/)
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 5_000 })
})

test('one pass decodes as much as any number of passes', async () => {
  const pieces = fc.constantFrom('%', '%25', '%2', '%3', '25', '2', '3', '5', 'e', 'F', 'x', '/')
  const property = fc.property(fc.array(pieces, { maxLength: 12 }), (parts) => {
    const text = parts.join('')
    const decode = (_: string, digits: string) => String.fromCharCode(Number.parseInt(digits, 16))
    let bytes = text
    for (let left = text.length; left > 0; left--) bytes = bytes.replace(/%([0-9a-f]{2})/gi, decode)
    assert.equal(fullyDecoded(text), Buffer.from(bytes, 'latin1').toString())
  })
  await fc.assert(property, { seed: 1, numRuns: 2_000 })
  assert.equal(fullyDecoded(`é%c3%25a9%${'25'.repeat(4_000)}2e`), 'éé.')
})
