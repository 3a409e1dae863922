// Timers that lack their quorum hold up no others, in whole nodes with the real sandbox and the
// real index of timers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

const codeOf = (after: string) =>
  `export default { rang: false, onPut() { comet.setTimer('bell', { after: '${after}' }) }, onTimer() { this.rang = true } }`
const keysLike = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${prefix}/${at}`)

test('more than a page of timers without their quorum hold up no others, and run when it is back', async () => {
  await using network = await createTestNetwork({ nodes: 2, n: 2, r: 1, w: 1, story: false })
  const [first, second] = network.nodes as [TestNode, TestNode]
  // These objects have R=2, so their timers cannot run while the second node is down.
  const strict = keysLike('strict', 1_100)
  for (let at = 0; at < strict.length; at += 20)
    await Promise.all(
      strict.slice(at, at + 20).map((key) => first.put(key, { code: codeOf('1m'), r: 2 }))
    )
  await first.put('reminder', { code: codeOf('90s') })
  const hasRung = async (key: string) => ((await first.get(key)).value as { rang: boolean }).rang

  second.crash()
  await network.advance('70s')
  first.crash()
  first.restart()
  await network.advance('30s')
  assert.equal(await hasRung('reminder'), true)

  second.restart()
  await network.advance('2m')
  for (const key of strict) assert.equal(await hasRung(key), true, key)
})
