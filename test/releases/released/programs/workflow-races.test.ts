// Under the rules of 0.4, which stored code has, a wait that has lost a race stops even inside
// other promises.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RULES } from '@halley/sandbox/rules'
import { startFlow } from '../../../features/workflows/network.ts'
import { under } from './old-workflows.ts'

const compile = under(RULES.standards)

test('lost waits take no signal, and leave neither a step nor a timer behind', async (t) => {
  const { network, run } = await startFlow(
    t,
    `const wrapped = async (name) => [name, await comet.receive(name, { timeout: '1h' })]
    const timeout = async () => { await comet.sleep('1h'); return 'late' }
    const got = []
    while (got.length < 4) {
      const guarded = comet.receive('c')
      guarded.catch(() => got.push('failed'))
      got.push(await Promise.race([wrapped('a'), comet.receive('b').then((value) => ['b', value]), guarded, timeout(), comet.sleep('1h').then(() => 'late')]))
    }
    await comet.sleep('1d')
    return got`,
    { compile }
  )
  await run.start(null)
  for (const [value, name] of ['a', 'b', 'c', 'a'].entries()) await run.signal(name, value)
  assert.equal((await run.status()).waitsFor?.length, 1)
  await network.advance('1d')
  assert.deepEqual(await run.result(), [['a', 0], ['b', 1], 2, ['a', 3]])
  assert.equal((await run.journal()).filter(({ type }) => type === 'timer').length, 1)
})

test('a branch that has lost a race still sleeps and calls, and still receives if nothing else is left', async (t) => {
  const { run, lines } = await startFlow(
    t,
    `const done = Promise.withResolvers()
    const branch = async () => { await comet.sleep('1m'); await log.add('slept'); done.resolve(await comet.receive('a')) }
    await Promise.race([branch(), comet.sleep('1s')])
    return done.promise`,
    { compile }
  )
  await run.start(null)
  await run.signal('a', 'taken')
  assert.deepEqual([await run.result(), await lines()], ['taken', ['slept']])
})
