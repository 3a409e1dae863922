// Unknown options of createNode, and values of the wrong type, as a program without types gives
// them.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { createNode } from '../src/index.ts'

const SECRET = 'a'.repeat(64)

async function start(t: TestContext, options: object) {
  const node = await createNode({ n: 1, ...options })
  t.after(() => node.stop())
  return node
}

test('an unknown option is refused with the nearest name, before anything starts', async (t) => {
  const data = temporaryFolder(t)
  const meant = { secret: 'secrets', secerts: 'secrets', bootstarp: 'bootstrap', dataDir: 'data' }
  for (const [name, nearest] of Object.entries(meant))
    await assert.rejects(start(t, { data, [name]: SECRET }), {
      code: 'REQUEST_INVALID',
      message: `createNode has no option "${name}"; the nearest one is "${nearest}"`
    })
  assert.deepEqual(readdirSync(data), [])
  for (const secrets of [[undefined], [7], ''])
    await assert.rejects(start(t, { secrets }), { code: 'CLUSTER_INVALID' })
})

test('the text "false" does not make the secret optional, and NaN lifts no limit', async (t) => {
  await assert.rejects(
    start(t, { secrets: [SECRET], secretOptional: 'false' }),
    /"secretOptional".*or false$/
  )
  await assert.rejects(start(t, { relay: Number.NaN }), /"relay".*a number from 0$/)
})

test('stop refuses a misspelt option, and a value that is no boolean', async (t) => {
  const node = await start(t, { secret: undefined })
  await assert.rejects(node.stop({ leav: true } as object), /no option "leav".* "leave"$/)
  await assert.rejects(node.stop({ leave: 0 } as object), /takes true or false$/)
  await node.set('colour', 'red')
})
