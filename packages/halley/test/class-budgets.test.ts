// Budgets bound strangers' code. A class is an operator's only where no stranger can run a node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Counter, counterCode } from '../../../test/support/class-code.ts'
import { eventually } from '../../../test/support/wait.ts'
import { isPrivate } from '../src/options.ts'
import { Nodes } from './ordered-nodes.ts'

const ALONE = { n: 1, r: 1, w: 1, tuning: { objectCpuMs: 1, ownerCpuMs: 1_000 } }
/** A name may resolve to any machine. */
const PUBLIC = ['/dns4/localhost/tcp/4001']

for (const [where, options, expected] of [
  ['on one machine', {}, 200],
  ['with a secret', { announce: PUBLIC, secrets: ['b'.repeat(64)] }, 200],
  ['in an open network', { announce: PUBLIC }, 'BUDGET_EXCEEDED']
] as const)
  test(`a class ${where} has ${expected === 200 ? 'no budget' : 'a budget'}, and a single object has one`, async () => {
    await using nodes = new Nodes({ ...ALONE, ...options })
    await nodes.start('a')
    const node = nodes.at('a')
    const repeat = async (call: () => Promise<unknown>): Promise<unknown> => {
      for (let calls = 1; calls < 200; calls++) await call()
      return call()
    }
    const code = await counterCode(1)
    await eventually(() => node.classes.deploy('counter', { code }))
    const counter = node.object<Counter>('counter', 'c')
    assert.equal(await repeat(() => counter.add()).catch((error) => error.code), expected)
    await node.put('single', { code: 'export default { onGet() { return 1 } }' })
    await assert.rejects(
      repeat(() => node.get('single')),
      { code: 'BUDGET_EXCEEDED' }
    )
  })

test('a node that may dial strangers is not private', () => {
  assert.equal(isPrivate({ bootstrap: ['/ip4/127.0.0.1/tcp/4001'] }, ['/ip6/::1/tcp/4001']), true)
  for (const options of [{ bootstrap: PUBLIC }, { listen: ['/ip4/0.0.0.0/tcp/0'] }, { mdns: true }])
    assert.equal(isPrivate(options, []), false)
  assert.equal(isPrivate({}, PUBLIC), false)
  assert.equal(isPrivate({ secrets: ['b'.repeat(64)], secretOptional: true }, PUBLIC), false)
})
