// Release 0.6.0 has changed listeners, signals and disposal. A bundle keeps the meaning of its
// release.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { readObject } from '@halley/aso'
import { createTestNetwork } from '../../../../packages/measuring/testing/src/index.ts'
import { bundleBy, endingsOf, RECORDING, type Recorded } from './signals.ts'

const [OF_05, OF_06]: [Recorded, Recorded] = JSON.parse(
  gunzipSync(readFileSync(RECORDING)).toString()
)
const CURRENT = { code: await bundleBy(readObject), endings: OF_06.endings }

for (const [release, { code, endings }] of Object.entries({
  '0.5.0': OF_05,
  '0.6.0': OF_06,
  today: CURRENT
}))
  test(`the runs of a bundle of ${release} end as they did in its release`, async () => {
    assert.deepEqual(await endingsOf(createTestNetwork, code), endings)
  })
