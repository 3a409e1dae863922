// Deployed code has a server's limits, unless the operator or the class has lowered them.
// Strangers' code keeps Comet's.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { AnyClass } from '@halley/aso/remote'
import {
  createTestNetwork,
  type TestNetworkOptions
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

const worker = (members = '') =>
  classCode(`import { limits } from 'halley-dht/object'
  export default class Worker {
    ${members}
    text = ''
    count(rounds: number) { while (rounds-- > 0); return 'counted' }
    hold(bytes: number) { return new Uint8Array(bytes).length }
    keep(bytes: number) { this.text = 'x'.repeat(bytes) }
    nest(depth: number): number { return depth === 0 ? 0 : 1 + this.nest(depth - 1) }
    take(points: { x: number; y: number }[]) { return points.length }
  }`)

async function start(t: TestContext, code: string, options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ nodes: 1, n: 1, story: false, ...options })
  t.after(() => network.close())
  const node = network.nodes[0]!
  await node.classes.deploy('worker', { code })
  const call = (method: string, arg: unknown) => node.object<AnyClass>('worker', 'w')[method]!(arg)
  return { node, call }
}

test('a class and a deployed object get the limits of a server, and the same code in a put does not', async (t) => {
  // An ordinary static field means nothing.
  const { node, call } = await start(t, await worker('static limits = { instructions: 1 }'))
  assert.equal(await call('count', 300_000), 'counted')
  assert.equal(await call('hold', 60_000_000), 60_000_000)
  assert.equal(await call('nest', 1_500), 1_500)
  await call('keep', 1_000_000)
  await assert.rejects(call('hold', 65_000_000 + 3_000_000), { code: 'MEMORY_EXCEEDED' })
  await assert.rejects(call('keep', 1_048_576), { code: 'STATE_TOO_LARGE' })

  const code = 'export default { onGet() { for (let left = 300_000; left > 0; left--); return 1 } }'
  await node.deploy('deployed', { code })
  await node.put('stranger', { code })
  assert.equal((await node.get('deployed')).value, 1)
  await assert.rejects(node.get('stranger'), {
    code: 'INSTRUCTIONS_EXCEEDED',
    message: /of 100,000/
  })
})

test('the error of a long call has its rough steps, by which a gateway charges a visitor', async (t) => {
  const { call } = await start(
    t,
    await worker('fail(rounds: number) { this.count(rounds); throw new Error() }')
  )
  const stepsOf = (rounds: number) => call('fail', rounds).catch(({ details }) => details.steps)
  assert.equal(await stepsOf(10), undefined)
  assert.ok(Number.isInteger(Math.log2(Number(await stepsOf(2_000_000)))))
})

test('a limit that the operator has set applies to classes, which cannot raise it', async (t) => {
  const code = await worker('static limits = limits({ instructions: 10_000_000 })')
  const { call } = await start(t, code, { limits: { instructions: 100_000 } })
  await assert.rejects(call('count', 300_000), {
    code: 'INSTRUCTIONS_EXCEEDED',
    message: /of 100,000/
  })
  await call('keep', 500_000)
})

test('a class lowers its limits, and checking its arguments does not count against them', async (t) => {
  const lowered =
    'static limits = limits({ instructions: 2_000, memoryBytes: 2 ** 20, stateBytes: 4 * 1024 })'
  const { call } = await start(t, await worker(lowered))
  await assert.rejects(call('count', 2_000), {
    code: 'INSTRUCTIONS_EXCEEDED',
    message: /count used 2,000 of 2,000 instructions, near class.ts:5/
  })
  await assert.rejects(call('hold', 2_000_000), { code: 'MEMORY_EXCEEDED' })
  await assert.rejects(call('keep', 5_000), { code: 'STATE_TOO_LARGE' })
  const points = Array.from({ length: 3_000 }, () => ({ x: 1, y: 2 }))
  assert.equal(await call('take', points), 3_000)
  await assert.rejects(call('take', [...points, { x: 1 }]), { code: 'ARGUMENTS_INVALID' })
})

test('limits that a class cannot have are refused when it is read', async () => {
  const refused = (members: string, message: RegExp) => assert.rejects(worker(members), { message })
  await refused(
    'static limits = limits({ cpu: 1 })',
    /can lower instructions, memoryBytes, stateBytes/
  )
  await refused('static limits = limits({ stateBytes: 2 ** 21 })', /from 1 to 1048576/)
  await refused('static limits = limits({ stateBytes: Number("5") })', /written as a number/)
  await refused('limits = limits({ stateBytes: 5 })', /has no effect here/)
})
