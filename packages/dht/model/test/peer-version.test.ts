// What nodes tell each other about their programs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  FIRST_RELEASE,
  formatPeerVersion,
  ownPeerVersion,
  parsePeerVersion,
  whyOutdated
} from '../src/peer-version.ts'

test('other nodes read what a node says about its program, also if they know fewer forms', () => {
  for (const program of [ownPeerVersion('0.2.0'), { version: '1.0.0-rc.1+7', forms: 1_000 }])
    assert.deepEqual(parsePeerVersion(formatPeerVersion(program)), program)
  assert.equal(formatPeerVersion({ version: '0.2.0', forms: 2 }), 'halley/0.2.0 forms/2')
})

test('a node before 0.3.0 is outdated, and is told to install that release', () => {
  for (const [announced, version] of [
    ['halley', '0.1.0'],
    ['halley/0.2.0 forms/11', '0.2.0'],
    ['halley/0.2.0 forms/20', '0.2.0']
  ] as const)
    assert.match(
      whyOutdated(announced) ?? '',
      new RegExp(`runs Halley ${version}, .* install 0.3.0 there first`)
    )
  for (const announced of ['halley/0.3.0 forms/35', 'halley/0.4.0 forms/36', 'halley/0.6.0 forms/37'])
    assert.equal(whyOutdated(announced), undefined)
})

test('a node that says nothing about forms counts as one of the first release', () => {
  const others = [
    '',
    'halley',
    'halley/0.2.0',
    'js-libp2p/3.1.0 node/24',
    'halley/0.2.0 forms/2e9',
    'halley/a b forms/2'
  ]
  for (const text of [...others, `halley/${'9'.repeat(65)} forms/2`])
    assert.deepEqual(parsePeerVersion(text), FIRST_RELEASE)
})
