// Runs the programs of docs/reference/library.md.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { nonEmpty } from '../../support/non-empty.ts'
import { pageOf, withLongTimeouts } from './blocks.ts'
import { NO_SHELL, openCheckout } from './checkout.ts'

test('the programs print what their comments say', { skip: NO_SHELL }, async (t) => {
  const blocks = pageOf('docs/reference/library.md').blocks.filter(
    ({ language }) => language === 'js'
  )
  const checkout = await openCheckout(t, {})
  for (const { text } of nonEmpty(blocks)) {
    const program = text.includes('createNode') ? withLongTimeouts(text) : text
    await writeFile(join(checkout.folder, 'examples/shown.mjs'), program)
    const { code, out } = await checkout.run('node examples/shown.mjs 2>&1')
    const promised = [...text.matchAll(/console\.log.* \/\/ (.*)/g)].map(([, line]) => line)
    assert.deepEqual([code, out.trim().split('\n')], [0, promised])
  }
})
