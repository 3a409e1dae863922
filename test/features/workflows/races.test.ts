// Waits that lose a race, and steps that nothing awaits. test/generated/differential draws many
// more races.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startFlow } from './network.ts'

test('lost waits take no signal, and leave neither a step nor a timer behind', async (t) => {
  const { network, run } = await startFlow(
    t,
    `const got = []
    while (got.length < 4)
      got.push(await Promise.race([comet.receive('a', { timeout: '1h' }), comet.receive('b'), comet.receive('c'), comet.sleep('1h')]))
    await comet.sleep('1d')
    return got`
  )
  await run.start(null)
  for (const [value, name] of ['a', 'b', 'c', 'a'].entries()) await run.signal(name, value)
  assert.equal((await run.status()).waitsFor?.length, 1)
  await network.advance('1d')
  assert.deepEqual(await run.result(), [0, 1, 2, 3])
  assert.equal((await run.journal()).filter(({ type }) => type === 'timer').length, 1)
})

test('a branch that has lost a race still sleeps and calls, and still receives if nothing else is left', async (t) => {
  const { run, lines } = await startFlow(
    t,
    `const done = Promise.withResolvers()
    const branch = async () => { await comet.sleep('1m'); await log.add('slept'); done.resolve(await comet.receive('a')) }
    await Promise.race([branch(), comet.sleep('1s')])
    return done.promise`
  )
  await run.start(null)
  await run.signal('a', 'taken')
  assert.deepEqual([await run.result(), await lines()], ['taken', ['slept']])
})

test('one wait names several signals', async (t) => {
  const { run } = await startFlow(
    t,
    `await comet.receive('go')
    const next = () => comet.receive(['a', 'b'], { timeout: '1m' })
    return [await next(), await next(), (await next()) ?? 'none', await comet.receive([]).catch(({ name }) => name)]`
  )
  await run.start(null)
  for (const name of ['b', 'other', 'a', 'go']) await run.signal(name, name.toUpperCase())
  assert.deepEqual(await run.result(), [
    { name: 'b', value: 'B' },
    { name: 'a', value: 'A' },
    'none',
    'TypeError'
  ])
})

test('steps that nothing awaits are sent however the function ends, and their errors are logged', async (t) => {
  const paths: string[] = []
  const { network, node, lines } = await startFlow(
    t,
    `if (input === 'again') return
    void (async () => input.missing.deeper)()
    fetch('https://out.test/' + input)
    for (let at = 0; at < (input === 'throw' ? 270 : 1); at++) log.add(at)
    log.refuse()
    if (input === 'throw') throw new Error('given up')
    if (input === 'restart') return comet.restart('again')`,
    {
      servers: { 'https://out.test': ({ url }) => Response.json(paths.push(url.slice(17))) },
      cacheLoss: 0
    }
  )
  for (const [id, state, count] of [
    ['return', 'completed', 1],
    ['throw', 'failed', 270],
    ['restart', 'completed', 1]
  ] as const) {
    const run = node.workflow('flow', id)
    await run.start(id)
    await network.advance('3s')
    assert.deepEqual(
      [(await run.status()).state, (await lines(id)).length, paths.at(-1)],
      [state, count, id]
    )
    const logs = network.ordered.logs(`flow/${id}`).map(({ text }) => text)
    assert.equal(logs.filter((text) => /nothing has awaited .*deeper/.test(text)).length, 1, id)
    assert.equal(logs.filter((text) => /has failed .* NO: not today/.test(text)).length, 1, id)
  }
})
