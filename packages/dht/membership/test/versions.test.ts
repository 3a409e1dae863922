// Which protocol level a node may use, as its peers come and go. The node has a level above
// OLDEST_PEER here.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { OLDEST_PEER } from '../src/peers/peer-version.ts'
import { PeerVersions, type PeerVersionsInit, type StoredVersions } from '../src/peers/versions.ts'

const OLD = OLDEST_PEER
const OWN_LEVEL = OLD.forms + 1
const NEW = { version: 'new', forms: OWN_LEVEL }

const MINUTE = 60_000

function started(cluster: PeerVersionsInit['cluster'], stored?: StoredVersions): PeerVersions {
  const versions = new PeerVersions({ self: 'self', cluster, stored }, OWN_LEVEL)
  versions.started(0)
  return versions
}

function ringOf(others: readonly string[], stored?: StoredVersions): PeerVersions {
  const versions = started('ring', stored)
  versions.ringChanged(['self', ...others])
  return versions
}

for (const cluster of ['ring', 'private overlay', 'open overlay'] as const)
  describe(`versions in each kind of cluster: ${cluster}`, () => {
    const withPeers = () => (cluster === 'ring' ? ringOf(['a', 'b']) : started(cluster))

    it('a single node reads all that it writes', () => {
      const versions = started(cluster)
      assert.equal(versions.readByAll(), OWN_LEVEL)
    })

    it('the level rises with the last upgrade, and falls with the first rollback', () => {
      const versions = withPeers()
      const levels = (
        [
          ['a', OLD],
          ['b', OLD],
          ['a', NEW],
          ['b', NEW],
          ['a', OLD]
        ] as const
      ).map(([node, version]) => {
        versions.met(node, version)
        return versions.readByAll()
      })
      assert.deepEqual(levels, [OLD.forms, OLD.forms, OLD.forms, OWN_LEVEL, OLD.forms])
    })
  })

describe('versions in a ring', () => {
  it('a member that is down keeps its level, also after a restart of this node', () => {
    for (const version of [OLD, NEW]) {
      const before = ringOf(['a'])
      before.met('a', version)
      before.lost('a', 0)
      for (const versions of [before, ringOf(['a'], before.stored)]) {
        versions.tick(1_000 * MINUTE)
        assert.deepEqual([versions.readByAll(), versions.of('a')], [version.forms, version])
      }
    }
  })

  it('a member that was never met counts as the oldest release that may join, and so does one that was older', () => {
    assert.equal(ringOf(['a']).readByAll(), OLD.forms)
    assert.equal(
      ringOf(['a'], new Map([['a', { version: 'outdated', forms: 20 }]])).readByAll(),
      OLD.forms
    )
  })

  it('a node counts from when it joins until it is removed', () => {
    const versions = ringOf([])
    versions.met('a', OLD)
    assert.equal(versions.readByAll(), OWN_LEVEL)
    versions.ringChanged(['self', 'a'])
    assert.deepEqual([versions.readByAll(), [...versions.stored]], [OLD.forms, [['a', OLD]]])
    versions.ringChanged(['self'])
    assert.deepEqual([versions.readByAll(), [...versions.stored]], [OWN_LEVEL, []])
  })

  it('no number of strangers makes the node forget a member', () => {
    const versions = ringOf(['member'])
    versions.met('member', OLD)
    for (let at = 0; at < 10_000; at++) versions.met(`stranger ${at}`, NEW)
    assert.equal(versions.of('stranger 0'), undefined)
    assert.deepEqual(versions.of('member'), OLD)
  })
})

describe('versions in the overlay', () => {
  it('a lost node of a private cluster counts for a minute, also after a restart of this node', () => {
    const before = started('private overlay')
    before.met('a', OLD)
    before.lost('a', 0)
    for (const versions of [started('private overlay', before.stored), before]) {
      assert.equal(versions.deadline()?.at, MINUTE)
      versions.tick(MINUTE - 1)
      assert.equal(versions.readByAll(), OLD.forms)
      versions.tick(MINUTE)
      assert.deepEqual(
        [versions.readByAll(), versions.stored.size, versions.deadline()],
        [OWN_LEVEL, 0, undefined]
      )
    }
  })

  it('a node that returns within that minute is not forgotten', () => {
    const versions = started('private overlay', new Map([['a', OLD]]))
    versions.met('a', OLD)
    versions.tick(MINUTE)
    assert.equal(versions.readByAll(), OLD.forms)
  })

  it('a stranger in an open network counts only while it is connected, and is never stored', () => {
    const versions = started('open overlay')
    versions.met('a', OLD)
    assert.deepEqual([versions.readByAll(), versions.stored.size], [OLD.forms, 0])
    versions.lost('a', 0)
    assert.equal(versions.readByAll(), OWN_LEVEL)
  })
})

it('a private overlay that has opened forgets a lost node at once, but a ring does not', () => {
  const levels = [started('private overlay'), ringOf(['a'])].map((versions) => {
    versions.met('a', OLD)
    versions.opened()
    versions.lost('a', 0)
    return versions.readByAll()
  })
  assert.deepEqual(levels, [OWN_LEVEL, OLD.forms])
})
