// Runs the tests that docs/build/testing.md shows.

import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { nonEmpty } from '../../support/non-empty.ts'
import { pageOf } from './blocks.ts'
import { NO_SHELL, openCheckout } from './checkout.ts'

test('the tests of the page pass unchanged', { skip: NO_SHELL }, async (t) => {
  const shown = pageOf('docs/build/testing.md').blocks.filter(({ language }) => language === 'js')
  const [seats] = pageOf('docs/build/classes.md').blocks
  const checkout = await openCheckout(t, {})
  await writeFile(join(checkout.folder, 'examples/seats.ts'), seats!.text)
  for (const { text } of nonEmpty(shown)) {
    await writeFile(join(checkout.folder, 'examples/shown.test.mjs'), text)
    const { code, out } = await checkout.run('node --test examples/shown.test.mjs')
    assert.equal(code, 0, out)
    assert.match(out, /pass 1/)
  }
})
