// An object pays for the handlers of a put only once the put is written. Otherwise a stranger could
// use up its budget with puts that its handlers accept, but that the node has no room for.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Nodes } from '../../support/ordered-nodes.ts'

const SMALL = { n: 1, r: 1, w: 1, tuning: { objectCpuMs: 20, storageBytes: 5_000 } }
const code = `export default {
  text: '', updates: 0,
  onUpdate(text) { for (let work = 0; work < 9000; work++); this.text = text; this.updates++ }
}`

/** Puts the text in waves, and returns the message of the first budget that is used up. */
async function overspend(value: string, atOnce: number): Promise<string> {
  await using nodes = new Nodes(SMALL)
  await nodes.start('a')
  const node = nodes.at('a')
  await node.put('note', { code })
  const put = () => node.put('note', { value, update: true }).catch((error) => error)
  for (let wave = 0; wave < 100; wave++) {
    const results = await Promise.all(Array.from({ length: atOnce }, put))
    const failure = results.find(({ code }) => code === 'BUDGET_EXCEEDED')
    if (failure !== undefined) return failure.message
  }
  assert.fail('no budget was used up')
}

// Concurrent puts share a write.
for (const atOnce of [1, 8]) {
  test(`the sender pays for puts that do not fit, ${atOnce} at a time`, async () => {
    assert.match(await overspend('x'.repeat(10_000), atOnce), /requests of this sender/)
  })

  test(`the object pays for puts that are written, ${atOnce} at a time`, async () => {
    assert.match(await overspend('short', atOnce), /handlers of this object/)
  })
}
