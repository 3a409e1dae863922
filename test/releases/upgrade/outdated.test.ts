// A cluster of a release that is too old for a rolling upgrade. A node that is upgraded alone
// refuses the others, and names the release to install first. If all nodes are stopped and upgraded
// together, the cluster has its data.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { acquainted, get, Processes, put, type Started } from '../../faults/force/processes.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { freePorts, LAUNCHER } from '../../support/program.ts'
import { until } from '../../support/wait.ts'
import { checkOut, launcherIn } from './checkout.ts'

const COMMIT_OF_0_8 = 'bbe72deb'

const ADVICE = /runs Halley 0\.8\.0, which is too old .*0\.9\.0/

test('nodes of 0.8.0 are refused, and their folders open', async (t) => {
  const checkout = temporaryFolder(t)
  await checkOut(COMMIT_OF_0_8, checkout)
  for (const placement of ['xor', 'ring'])
    await t.test(placement, (t) => skipRelease(t, placement, launcherIn(checkout)))
})

/** @param released the launcher of that release */
async function skipRelease(t: TestContext, placement: string, released: string): Promise<void> {
  const processes = await Processes.create()
  t.after(() => processes.close())
  const firstPort = await freePorts(3)
  const nodes: Started[] = []
  let said = ''
  const start = async (at: number, launcher: string): Promise<Started> => {
    const others = nodes.flatMap(({ addresses }, other) => (other === at ? [] : addresses))
    nodes[at] = await processes.start(`n${at}`, others, ['--placement', placement], {
      listen: `/ip4/127.0.0.1/tcp/${firstPort + at}`,
      launcher,
      onError: (text) => {
        said += text
      }
    })
    return nodes[at]
  }
  const stopAll = () => Promise.all(nodes.map((node) => processes.stop(node)))

  for (const at of [0, 1, 2]) await start(at, released)
  await acquainted(nodes)
  assert.equal(await put(nodes[0]!, 'before', 'kept'), 200)

  await processes.stop(nodes[2]!)
  const alone = await start(2, LAUNCHER)
  await until(
    () => ADVICE.test(said),
    () => `the refusal; the nodes said: ${said}`
  )
  assert.match((await processes.run('health', '--node', alone.http)).out, ADVICE)
  assert.partialDeepStrictEqual(await (await fetch(`${alone.http}/v1/status`)).json(), { peers: 0 })
  assert.equal(await put(nodes[0]!, 'meanwhile', 'kept'), 200)

  await stopAll()
  for (const at of [0, 1, 2]) await start(at, LAUNCHER)
  await acquainted(nodes)
  assert.equal(await put(nodes[0]!, 'after', 'kept'), 200)
  for (const node of nodes) {
    for (const key of ['before', 'meanwhile', 'after'])
      assert.deepEqual(await get(node, key), { status: 200, value: 'kept' })
    assert.doesNotMatch((await processes.run('health', '--node', node.http)).out, ADVICE)
  }
}
