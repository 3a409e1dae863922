// Tests the `quick` suite, which compares two commits.
import assert from 'node:assert/strict'
import { existsSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkOut } from '../src/checkout.ts'
import { show } from '../src/suites/quick.ts'

test('a step is slower if it took more CPU time in all rounds but one', () => {
  const side = { aloneMs: 1, perSecond: 1_000, cpuMicros: 100 }
  const rows = [
    { step: 'get', before: side, now: side, times: [0.9, 1, 1.3, 1.1, 1.2] },
    { step: 'put', before: side, now: { ...side, cpuMicros: 120 }, times: [1.2, 1.3, 1, 1.1, 1.2] }
  ]
  const text = show({ title: '0a1b2c3 Tell more', rows })
  assert.match(text, /^Beside 0a1b2c3 Tell more\./)
  assert.match(text, /^\| put +\| +120 \| +100 \| +× 1\.2 \|/m)
  assert.match(text, /^Slower: put\.$/m)
  assert.match(show({ title: '', rows: rows.slice(0, 1) }), /^Nothing became slower\.$/m)
  const empty = {
    step: 'an empty HTTP server',
    before: side,
    now: side,
    times: [1.4, 1.2, 1.3, 0.9, 1.1]
  }
  assert.match(show({ title: '', rows: [...rows, empty] }), /^The machine is too busy to tell/m)
})

test('an earlier commit runs with the packages of its own, and the dependencies of this checkout', async () => {
  let folder: string
  {
    await using checkout = await checkOut('HEAD')
    folder = checkout.folder
    assert.match(checkout.title, /^[0-9a-f]{7,} ./)
    const modules = join(realpathSync(folder), 'node_modules')
    assert.equal(
      realpathSync(join(modules, 'halley')),
      join(realpathSync(folder), 'packages/interfaces/library')
    )
    assert.equal(realpathSync(join(modules, 'lmdb')), realpathSync('node_modules/lmdb'))
  }
  assert.ok(!existsSync(folder))
  await assert.rejects(checkOut('no-such-commit'), RangeError)
})
