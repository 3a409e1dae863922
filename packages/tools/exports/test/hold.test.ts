// Tests that an undo warns if it fails to end its hold, which keeps calls from the classes that it
// replaces.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CliError, type Retries } from '@halley/cli-kit'
import { holding } from '../src/undo/hold.ts'

async function warningsOf(ask: (request: { body: { leaseMs: number } }) => unknown) {
  const warnings: string[] = []
  const retries = { ask: async (request: never) => ask(request) } as unknown as Retries
  await holding(
    ['seats'],
    retries,
    (warning) => warnings.push(warning),
    async () => {}
  )
  return warnings
}

test('a hold that lasts gives no warning', async () => {
  assert.deepEqual(await warningsOf(() => {}), [])
})

test('a hold that cannot be ended is reported', async () => {
  const warnings = await warningsOf(({ body }) => {
    if (body.leaseMs === 0) throw new CliError('TIMEOUT', 'no response')
  })
  assert.match(warnings.join(), /another minute: no response/)
})
