// The wall clock jumps by more than an hour, forwards and backwards: nodes find each other as
// before, and destroy nothing.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { createNode, type HalleyNode } from '../../../packages/interfaces/library/src/index.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { eventually } from '../../support/wait.ts'

const KEYS = Array.from({ length: 8 }, (_, at) => `key-${at}`)
const MINUTE = 60_000

/** Returns the function that moves the clock of all nodes. */
function ownClock(t: TestContext): (minutes: number) => void {
  const real = Date.now
  let jumpedMs = 0
  Date.now = () => real() + jumpedMs
  t.after(() => {
    Date.now = real
  })
  return (minutes) => {
    jumpedMs += minutes * MINUTE
  }
}

test('a newcomer reads what is there, and survivors answer, after jumps of the clock', async (t) => {
  const jump = ownClock(t)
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
    jump(minutes)
    const newcomer = await join()
    await readAll(newcomer)
    // The node through which the newcomer has joined stops, so the newcomer has to know the others.
    await nodes.shift()?.stop()
    for (const survivor of nodes) await readAll(survivor)
  }
})

test('a jump that all clocks make destroys no live value, even across a restart', async (t) => {
  const jump = ownClock(t)
  const folders = [temporaryFolder(t), temporaryFolder(t)]
  const nodes: HalleyNode[] = []
  const stop = () => Promise.all(nodes.splice(0).map((node) => node.stop()))
  t.after(stop)
  const start = async (): Promise<HalleyNode> => {
    const tuning = { reclaimEveryMs: 200 }
    for (const data of folders)
      nodes.push(
        await createNode({ data, n: 2, r: 2, w: 2, tuning, bootstrap: nodes[0]?.addresses() ?? [] })
      )
    return nodes[0] as HalleyNode
  }

  const before = await start()
  await eventually(() => before.put('session', { value: 'alive', ttl: '1h' }))
  jump(120)
  for (const node of nodes) await eventually(() => node.get('session'))
  // The nodes note the jump when their timers fire, which are due before this one.
  await setTimeout(1_000)
  await eventually(() => before.set('later', 'brief', { ttl: '1m' }))
  await stop()
  jump(10)
  const after = await start()
  // The value that was written after the jump expires, and its copies shrink. That shows that both
  // nodes have swept their expired values.
  await eventually(async () => {
    for (const node of nodes) assert.ok((await node.status()).counters.copiesShrunk! > 0)
  })
  jump(-130)
  assert.equal((await eventually(() => after.get('session'))).value, 'alive')
})

async function readAll(node: HalleyNode): Promise<void> {
  for (const key of KEYS) assert.equal((await eventually(() => node.get(key))).value, key)
}
