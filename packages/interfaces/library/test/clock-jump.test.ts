// The wall clock jumps by more than an hour, forwards and backwards: nodes find each other as before.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../../test/support/wait.ts'
import { createNode, type HalleyNode } from '../src/index.ts'

const KEYS = Array.from({ length: 8 }, (_, at) => `key-${at}`)
const MINUTE = 60_000

test('a newcomer reads what is there, and survivors answer, after jumps of the clock', async (t) => {
  const real = Date.now
  let jumpedMs = 0
  Date.now = () => real() + jumpedMs
  t.after(() => {
    Date.now = real
  })
  const nodes: HalleyNode[] = []
  t.after(() => Promise.all(nodes.map((node) => node.stop())))
  const join = async (): Promise<HalleyNode> => {
    const bootstrap = nodes[0]?.addresses() ?? []
    const node = await createNode({ workers: 1, bootstrap })
    nodes.push(node)
    return node
  }
  for (let at = 0; at < 3; at++) await join()
  for (const key of KEYS) await eventually(() => (nodes[0] as HalleyNode).put(key, { value: key }))

  for (const minutes of [90, -180]) {
    jumpedMs += minutes * MINUTE
    const newcomer = await join()
    await readAll(newcomer)
    // The one that it came through goes, so that it has to know the others.
    await nodes.shift()?.stop()
    for (const survivor of nodes) await readAll(survivor)
  }
})

async function readAll(node: HalleyNode): Promise<void> {
  for (const key of KEYS) assert.equal((await eventually(() => node.get(key))).value, key)
}
