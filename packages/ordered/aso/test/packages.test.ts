// Tests that classes with real npm packages, and large bundles, run within the default limits.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { CLASS_BYTES } from '@halley/model'
import { readObject } from '../src/index.ts'
import { bundled, failed, instanceOf, run, succeeded } from './support.ts'

const code = await readObject(new URL('./signup.aso.ts', import.meta.url))
const BILLIE = {
  username: 'billie',
  email: 'billie@example.com',
  site: 'https://example.com/',
  xp: 100
}

it('zod and nanoid work within the default limits', async () => {
  const signup = await instanceOf(code)
  const id = String(await signup.call('add', BILLIE))
  assert.match(id, /^[\w-]{21}$/)
  assert.deepEqual(signup.state, { users: { [id]: { ...BILLIE, tags: [] } } })
  assert.deepEqual(await signup.call('problems', { ...BILLIE, site: 'nowhere', xp: 0.5 }), [
    'site',
    'xp'
  ])
  assert.deepEqual(await signup.call('inline', { name: 'bob' }), { name: 'bob' })
  assert.match(String(await signup.call('pin')), /^[\da-f]{10}$/)
  const { thrownMessage, file, line } = failed(await signup.attempt('add', {}))
  assert.match(thrownMessage ?? '', /expected string/)
  assert.deepEqual([file, line], ['signup.aso.ts', 20])
})

it("a library's start-up does not count against an event", async () => {
  const signup = await instanceOf(code)
  const { usage } = succeeded(await signup.attempt('add', BILLIE))
  assert.ok(usage.instructions < 6_000 && usage.memory < 10_000, JSON.stringify(usage))
  assert.ok(succeeded(await run(code, { type: 'load' })).usage.instructions > 30_000)
  await signup.call('churn', 5_000)
})

it('a bundle of 1 MiB loads, and its calls cost what those of a small one do', async (t) => {
  const library = (count: number) =>
    Array.from(
      { length: count },
      (_, n) =>
        `all.push(function f${n}(a,b){const c=a.map(x=>x*${n}+b);return{sum:c.reduce((s,x)=>s+x,0),n:${n}}})`
    )
  const of = (count: number) =>
    bundled(t, {
      'a.js':
        "import { all } from 'big'\nexport default class { sum(n) { return all[n]([1, 2], 1).sum } }",
      'node_modules/big/index.js': `export const all = []\n${library(count).join('\n')}`
    })
  const [small, large] = [await of(10), await of(10_200)]
  assert.ok(large.length > 0.95 * CLASS_BYTES && large.length <= CLASS_BYTES, String(large.length))
  const costs = []
  for (const one of [small, large]) {
    const { reply, usage } = succeeded(await (await instanceOf(one)).attempt('sum', 7))
    costs.push([reply, usage.instructions])
  }
  assert.deepEqual(costs[1], costs[0])
})
