// Runs the program and the test of docs/start/dht.md.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { nonEmpty } from '../../support/non-empty.ts'
import { pageOf, withLongTimeouts } from './blocks.ts'
import { NO_SHELL, openCheckout } from './checkout.ts'

test('the program prints what its comments say, and the test passes', {
  skip: NO_SHELL
}, async (t) => {
  const blocks = pageOf('docs/start/dht.md').blocks.flatMap(({ language, text }) =>
    language === 'js' ? text : []
  )
  const program = blocks.slice(0, -1).join('\n')
  const checkout = await openCheckout(t, {})
  await writeFile(join(checkout.folder, 'examples/dht.mjs'), withLongTimeouts(program))
  await writeFile(join(checkout.folder, 'examples/dht.test.mjs'), blocks.at(-1)!)

  const ran = await checkout.run('node examples/dht.mjs 2>&1')
  const promised = nonEmpty([...program.matchAll(/console\.log.* \/\/ (.*)/g)]).map(
    ([, line]) => line
  )
  assert.deepEqual([ran.code, ran.out.trim().split('\n')], [0, promised])

  const tested = await checkout.run('node --test examples/dht.test.mjs')
  assert.equal(tested.code, 0, tested.out)
  assert.match(tested.out, /pass 1/)
})
