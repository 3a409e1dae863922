// The bundlers of 0.4.0 to 0.9.0 rewrote the async functions of a workflow, and the engine patches
// `Promise` for them. Such stored code must mean what it means in Node.js.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deployedSandboxLimits, HIGHEST_OBJECT_LIMITS } from '@halley/model'
import { createSandbox } from '@halley/sandbox'
import { RULES } from '@halley/sandbox/rules'
import { replayJournal } from '../../../../packages/measuring/testing/src/trial/replay.ts'
import { startFlow } from '../../../features/workflows/network.ts'
import { classCode } from '../../../support/class-code.ts'
import { oldBundle, under } from './old-workflows.ts'

const BODY = `const seen = []
  class Base { async name() { return 'base' } }
  class Derived extends Base {
    static async ['com' + 'puted'](a, { b } = { b: 2 }, ...rest) { return [a, b, rest, arguments.length] }
    async #hidden() { return this.field }
    field = 'field'
    async name() { return [await super.name(), await (async () => this.#hidden())()] }
  }
  seen.push(await Derived.computed(1), Derived.computed.length, await new Derived().name())
  const object = { async [await 'key'](x) { var x; return x }, arrow: async (a, b) => ({ a, b }) }
  seen.push(await object.key(5), await object.arrow(1, 2), object.arrow.name, object.arrow.length)
  seen.push(await hoisted(null).catch(({ name }) => name), hoisted.name)
  async function hoisted({ part }) { return part }
  async function* count() { try { yield await 1; yield 2; yield 3 } finally { seen.push(await 'closed') } }
  outer: for await (const a of count())
    inner: for await (const b of [Promise.resolve(1), 2]) {
      if (a === 2) break outer
      if (b === 2) continue outer
      seen.push([a, b])
    }
  let at = 0
  do if (await at++) seen.push(at); else continue
  while (at < 2)
  if (at) while (await at--); else seen.push('never')
  const overridden = async () => { try { return Promise.resolve('first') } finally { return (0, await 'last') } }
  seen.push(await overridden(), await { then: (resolve) => resolve('thenable') })
  seen.push(await new Promise((resolve) => { resolve(Promise.resolve('kept')); throw new Error() }))
  seen.push(await Promise.reject(1).then(null).finally(null).then(...[null, (error) => error]))
  seen.push(await Promise.all(5).catch(({ name }) => name), await Promise.any(new Set([Promise.reject(), 'any'])))
  class Own extends Promise {}
  seen.push(Own.resolve().then(() => {}) instanceof Own, Own.race([]) instanceof Own)
  return seen`

const AsyncFunction = (async () => {}).constructor

test('marked code gives the results of Node.js', async (t) => {
  const { run } = await startFlow(t, BODY, { compile: under(RULES.standards) })
  assert.deepEqual(await run.run(null), await AsyncFunction(BODY)())
})

const LIMITS = { instructions: 100_000, memoryBytes: 1_000_000 }

test('what fits the limits without the marks of 0.4 fits with them, and an endless loop does not', async (t) => {
  const body = `const gate = input === 'waiting' ? comet.sleep('1s') : null
    if (input === 'loop') for (let row = 0; row < 4_500; row++) await price(row)
    else if (input === 'endless') for (;;) await price(1)
    else await Promise.all(Array.from({ length: 450 }, async (_, row) => price(row, await gate)))
    return input`
  const more = 'const price = async (row) => row * 2;'
  for (const compile of [under(RULES.first), under(RULES.standards), classCode]) {
    const { node } = await startFlow(t, body, { limits: LIMITS, more, compile })
    for (const shape of ['batch', 'waiting', 'loop'])
      assert.equal(await node.workflow('flow', shape).run(shape), shape)
    await assert.rejects(node.workflow('flow', 'endless').run('endless'), { code: /_EXCEEDED$/ })
  }
})

test('a turn that takes several events answers requests meanwhile, and its function notices nothing', async (t) => {
  const code = await oldBundle(`export const rules = '0.4'
    export default async function flow() {
      const seen = []
      const draw = async (name) => {
        for (let row = 0; row < 1_000; row++) {
          await (async () => row)()
          if (row % 250 === 0) seen.push([name, Math.random(), crypto.randomUUID(), Date.now()])
        }
      }
      await Promise.all([draw('a'), draw('b')])
      await comet.object('log', comet.runId).add(seen)
      return comet.receive('early')
    }`)
  const { node, network, lines } = await startFlow(t, '', { limits: LIMITS })
  await node.classes.deploy('long', { code })
  const [run, cancelled] = [node.workflow('long', 'one'), node.workflow('long', 'two')]
  await run.start()
  const { state, steps } = await run.status()
  assert.deepEqual([state, steps], ['running', 0])
  await run.signal('early', 7)
  await cancelled.start()
  await cancelled.cancel()
  await network.advance('10s')
  assert.deepEqual(
    [await run.result(), (await cancelled.status()).state, await lines('two')],
    [7, 'cancelled', []]
  )

  // A replay compares the digest of `seen`. With the highest limits, it makes no pause.
  for (const limits of [HIGHEST_OBJECT_LIMITS, { ...HIGHEST_OBJECT_LIMITS, ...LIMITS }]) {
    const sandbox = await createSandbox({
      workers: 0,
      deployedLimits: deployedSandboxLimits(limits)
    })
    t.after(() => sandbox.close())
    const last = (
      await Array.fromAsync(replayJournal(sandbox, code, 'long/one', await run.journal()))
    ).at(-1)
    assert.deepEqual(last?.failed ?? last?.end, { state: 'completed', result: 7 })
  }
})
