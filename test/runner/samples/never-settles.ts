import { test } from 'node:test'

test('waits for what never comes', async (t) => {
  await t.test('deep inside', async () => {
    setInterval(() => {}, 1_000)
    await new Promise(() => {})
  })
})
