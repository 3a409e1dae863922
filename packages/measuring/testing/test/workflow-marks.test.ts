// The bundler rewrites the async functions of a workflow. They must mean what they mean in Node.js, under both rules.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startFlow } from './workflow-network.ts'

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

for (const isOld of [false, true])
  test(`marked code gives the results of Node.js under the ${isOld ? 'first' : 'latest'} rules`, async (t) => {
    const { run } = await startFlow(t, BODY, { isOld })
    assert.deepEqual(await run.run(null), await AsyncFunction(BODY)())
  })
