// The last row of the table of versions describes this release, and no two rows can be mistaken for
// each other.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ownPeerVersion } from '@halley/membership'
import manifest from '../../../package.json' with { type: 'json' }
import { LATEST_FORMAT } from '../../../packages/dht/storage/src/format.ts'
import { pageOf } from './blocks.ts'

test('the table of versions ends with this release, which has a number of its own', () => {
  const { text } = pageOf('docs/operate/upgrading.md')
  const rows = [...text.matchAll(/^\| (\d[\d.]+)[^|]*\| (\d+) \| (\d+) \|/gm)].map((row) =>
    row.slice(1)
  )
  const { version, forms } = ownPeerVersion(manifest.version)
  assert.deepEqual(rows.pop(), [version, String(forms), String(LATEST_FORMAT)])
  assert.ok(rows.length > 0 && rows.every(([earlier]) => earlier !== version))
})
