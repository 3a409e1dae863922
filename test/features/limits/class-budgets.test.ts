// CPU budgets protect a node from strangers' code. A class or a deployed object is exempt from
// them, but only in a cluster where no stranger can run a node. Code that is put always has a
// budget.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isPrivate } from '../../../packages/node/node/src/start/options.ts'
import { type Counter, counterCode } from '../../support/class-code.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { eventually } from '../../support/wait.ts'

/** The budget is so small that 200 calls exceed it. */
const ALONE = { n: 1, r: 1, w: 1, tuning: { objectCpuMs: 1, ownerCpuMs: 1_000 } }
const SINGLE = 'export default { onGet() { return 200 } }'
/** A name may resolve to any machine. */
const PUBLIC = ['/dns4/localhost/tcp/4001']

for (const [where, options, expected] of [
  ['on one machine', {}, 200],
  ['with a secret', { announce: PUBLIC, secrets: ['b'.repeat(64)] }, 200],
  ['in an open network', { announce: PUBLIC }, 'BUDGET_EXCEEDED']
] as const)
  test(`a class ${where} has ${expected === 200 ? 'no budget' : 'a budget'}, as has a deployed object; code that is put has one`, async () => {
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
    const outcome = (key: string) =>
      repeat(async () => (await node.get(key)).value).catch((error) => error.code)
    await node.deploy('deployed', { code: SINGLE })
    assert.equal(await outcome('deployed'), expected)
    assert.deepEqual((await node.inspect('deployed')).versions[0]?.handlers, ['onGet'])
    await node.put('put', { code: SINGLE })
    assert.equal(await outcome('put'), 'BUDGET_EXCEEDED')
    await node.deploy('put', { code: SINGLE })
    assert.equal(await outcome('put'), expected)
  })

test('code that replaces a deployed object has a budget, whatever it calls its methods', async () => {
  await using nodes = new Nodes(ALONE)
  await nodes.start('a')
  const node = nodes.at('a')
  await node.deploy('k', { code: SINGLE })
  await node.delete('k')
  await node.put('k', { code: "export default { onGet() { return 1 }, '(deployed)'() {} }" })
  await assert.rejects(
    async () => {
      for (let calls = 0; calls < 200; calls++) await node.get('k')
    },
    { code: 'BUDGET_EXCEEDED' }
  )
})

test('in an open network, the readers of an instance do not block its writers', async () => {
  await using nodes = new Nodes({ ...ALONE, announce: PUBLIC })
  await nodes.start('a')
  const node = nodes.at('a')
  const code = await counterCode(1)
  await eventually(() => node.classes.deploy('counter', { code }))
  await node.object<Counter>('counter', 'first').add()
  const counter = node.object<Counter>('counter', 'c')
  await assert.rejects(
    async () => {
      for (let calls = 0; calls < 200; calls++) await counter.read()
    },
    { code: 'BUDGET_EXCEEDED' }
  )
  assert.equal(await counter.add(), 1)
})

test('a node that a proxy may expose is not private, unless it has a secret', () => {
  const listen = ['/ip4/127.0.0.1/tcp/4002/ws']
  assert.equal(isPrivate({ listen }, []), false)
  assert.equal(isPrivate({ bootstrap: ['/ip4/127.0.0.1/tcp/443/tls/ws/p2p/12D3Koo\n'] }, []), false)
  assert.equal(isPrivate({ listen, secrets: ['b'.repeat(64)] }, []), true)
})

test('a node that may dial strangers is not private', () => {
  assert.equal(isPrivate({ bootstrap: ['/ip4/127.0.0.1/tcp/4001'] }, ['/ip6/::1/tcp/4001']), true)
  for (const options of [{ bootstrap: PUBLIC }, { listen: ['/ip4/0.0.0.0/tcp/0'] }, { mdns: true }])
    assert.equal(isPrivate(options, []), false)
  assert.equal(isPrivate({}, PUBLIC), false)
  assert.equal(isPrivate({ secrets: ['b'.repeat(64)], secretOptional: true }, PUBLIC), false)
})
