// What nodes tell each other about their versions, and which they refuse.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  formatPeerVersion,
  OLDEST_PEER,
  OWN_LEVEL,
  ownPeerVersion,
  parsePeerVersion,
  whyOutdated
} from '../src/peers/peer-version.ts'

test('other nodes read what a node says about its version, also if they know fewer forms', () => {
  for (const version of [ownPeerVersion('1.2.3'), { version: '1.0.0-rc.1+7', forms: 1_000 }])
    assert.deepEqual(parsePeerVersion(formatPeerVersion(version)), version)
  assert.equal(formatPeerVersion({ version: '1.2.3', forms: 2 }), 'halley/1.2.3 forms/2')
})

test('a node below the level of the previous release is refused, with what to do', () => {
  assert.equal(
    whyOutdated(formatPeerVersion({ version: 'old', forms: OLDEST_PEER.forms - 1 })),
    `it runs Halley old, which is too old for this node. Upgrade that cluster to ${OLDEST_PEER.version} first, or stop all nodes and upgrade them together`
  )
})

test('the previous release, this one and later ones are not refused', () => {
  for (const version of [
    OLDEST_PEER,
    ownPeerVersion('own'),
    { version: 'later', forms: OWN_LEVEL + 5 }
  ])
    assert.equal(whyOutdated(formatPeerVersion(version)), undefined)
})

test('a node that announces no level is refused', () => {
  const texts = [
    '',
    'halley',
    'halley/1.2.3',
    'js-libp2p/3.1.0',
    'halley/1.2.3 forms/2e9',
    'halley/a b forms/99'
  ]
  for (const text of [...texts, `halley/${'9'.repeat(65)} forms/99`])
    assert.match(whyOutdated(text) ?? '', /^it runs Halley of an unknown version, /)
})
