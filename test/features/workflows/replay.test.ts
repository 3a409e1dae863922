// Ordinary code sees the same in a replay as it did the first time, and a bad value is an error
// that it can catch.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RULES } from '@halley/sandbox/rules'
import { under } from '../../releases/released/programs/old-workflows.ts'
import { startFlow } from './network.ts'

test('a stack has only the author’s frames, in every replay, and does not keep a fix from resuming', async (t) => {
  const body = `const stacks = [await log.refuse().catch(({ stack }) => stack)]
    await comet.receive('go')
    try { ['{'].map(function parse(text) { return [JSON.parse(text)] }) } catch ({ stack }) { stacks.push(stack) }
    await fetch('https://out.test/held', { method: 'POST', body: JSON.stringify(stacks) })
    await log.add(stacks)
    await comet.sleep('1m')
    comet.progress(stacks)`
  const { run, lines, deploy, release } = await startFlow(t, `${body}\nthrow new Error('a bug')`)
  release()
  await run.start(null)
  await run.signal('go')
  await assert.rejects(run.result(), { message: 'a bug' })
  const [stacks] = (await lines()) as string[][]
  assert.deepEqual(
    stacks?.map((stack) =>
      stack
        .replace(/:\d+\)/g, ')')
        .trim()
        .split(/\n +/)
    ),
    [
      ['at flow (class.ts:4)'],
      ['at parse (native)', 'at parse (class.ts:6)', 'at map (native)', 'at flow (class.ts:6)']
    ]
  )
  const { progress, error } = await run.status()
  assert.deepEqual([progress, error?.file, error?.line], [stacks, 'class.ts', 11])
  await deploy(`\n\n${body}`)
  assert.equal((await run.resume()).state, 'completed')
})

test('what has fitted the limits once replays, and a part that exceeds them fails', async (t) => {
  const { node } = await startFlow(
    t,
    `const [kind, ...sizes] = input
    for (const size of sizes) {
      if (kind === 'instructions') for (let at = 0; at < size; at++);
      if (kind === 'steps') for (let at = 0; at < size; at++) comet.hash('a')
      await comet.sleep('1s')
    }`,
    { limits: { instructions: 100_000, memoryBytes: 1_000_000 }, cacheLoss: 1 }
  )
  const run = (id: string, ...input: unknown[]) => node.workflow('flow', id).run(input)
  await run('a', 'instructions', 7_000, 7_000, 7_000, 7_000)
  await assert.rejects(run('b', 'instructions', 7_000, 12_000), { code: 'INSTRUCTIONS_EXCEEDED' })
  await run('c', 'steps', 400, 400, 400, 400)
  await assert.rejects(run('d', 'steps', 400, 800), { code: 'STEPS_EXCEEDED' })
})

test('a replay that takes several events ends, although the network drops every heap', async (t) => {
  const { run } = await startFlow(
    t,
    `const kept = new Uint8Array(30e6)
    await comet.sleep('1s')
    const count = new Uint8Array(50e6).length
    await comet.sleep('1s')
    return kept.length + count`,
    { cacheLoss: 1 }
  )
  assert.equal(await run.run(null), 80e6)
})

test('a log line that throws or counts does so in a replay too', async (t) => {
  const { network, run, lines } = await startFlow(
    t,
    `let reads = 0
    console.log({ get read() { return ++reads } })
    try { comet.log(Object.create(null)) } catch { reads += 10 }
    await log.add(reads)
    await comet.sleep('1m')
    return reads`
  )
  // One read of the getter, and 10 for the log line that throws.
  assert.deepEqual([await run.run(null), await lines()], [11, [11]])
  assert.equal(network.ordered.logs('flow/one').length, 1)
})

test('run() does not return the result of a child from before a restart', async (t) => {
  const { run } = await startFlow(
    t,
    `if (typeof input === 'string') return input
    const child = (id) => comet.workflow('flow', id)
    if (input === 1) return child('old').run('first').then(() => comet.restart(2))
    await child('new').start('second')
    const again = await child('old').run('second').catch(({ code }) => code)
    return [again, await child('old').result(), await child('new').run('third')]`
  )
  assert.deepEqual(await run.run(1), ['RUN_EXISTS', 'first', 'second'])
})

test('a bad progress or restart throws, and the errors of Promise.allSettled can be returned', async (t) => {
  const { run } = await startFlow(
    t,
    `const loop = {}
    loop.self = loop
    const tried = (act) => { try { act() } catch ({ code, message }) { return code + ' ' + message.slice(0, 50) } }
    const bad = [{ share: 0 / 0 }, ['😀'.slice(0, 1)], [undefined], new URL('https://a.test'), { get a() {} }, new Map([[1, new Date(NaN)]]), loop, 'x'.repeat(2 ** 20)]
    const thrown = [...bad.map((value) => tried(() => comet.progress(value))), tried(() => comet.restart('x'.repeat(70_000)))]
    const shown = { done: 0, tags: new Set([1n]), text: 'é'.repeat(400_000) }
    comet.progress(shown)
    shown.done = 1
    await comet.sleep(1)
    shown.done = NaN
    return [thrown, await Promise.allSettled([log.all(), log.refuse(), Promise.reject(new RangeError('far'))])]`
  )
  const [thrown, settled] = (await run.run(null)) as unknown[]
  assert.deepEqual(thrown, [
    'VALUE_INVALID the progress.share is NaN, which cannot be stored',
    'VALUE_INVALID the progress[0] is text with half a surrogate pair',
    'VALUE_INVALID the progress[0] is undefined, which cannot be stor',
    'VALUE_INVALID the progress is an instance of URL, which cannot b',
    'VALUE_INVALID the progress.a is a function, which cannot be stor',
    'VALUE_INVALID the progress[0] is an invalid Date, which cannot b',
    'VALUE_INVALID the progress.self.self.self.self.self.self.self.se',
    'VALUE_TOO_LARGE the progress may take 1044480 bytes',
    'VALUE_TOO_LARGE the arguments of comet.restart() may take 65536 by'
  ])
  assert.deepEqual(settled, [
    { status: 'fulfilled', value: [] },
    { status: 'rejected', reason: { name: 'Error', message: 'not today', code: 'NO' } },
    { status: 'rejected', reason: { name: 'RangeError', message: 'far' } }
  ])
  assert.partialDeepStrictEqual((await run.status()).progress, { done: 1, tags: new Set([1n]) })
})

const LOCALES = `const date = new Date(Date.UTC(2026, 2, 4, 15, 6, 7))
  const tried = (act) => { try { return act() } catch ({ code }) { return code } }
  comet.progress(input ?? 0 / 0)
  comet.progress('replaced')
  return [(1234567.891).toLocaleString(), date.toLocaleString('en-US', { timeZone: 'UTC' }), [1000n].toLocaleString(),
    ['b', 'z', 'é', 'A'].sort((a, b) => a.localeCompare(b)).join(''),
    tried(() => (1).toLocaleString('de')), tried(() => date.toLocaleTimeString('en', { timeZone: 'Asia/Tokyo' })),
    tried(() => 'a'.localeCompare('b', 'sv')), typeof Intl]`
const REFUSED = ['ARGUMENT_INVALID', 'ARGUMENT_INVALID', 'ARGUMENT_INVALID', 'undefined']

test('formatting gives English, and throws for other locales', async (t) => {
  const { run } = await startFlow(t, LOCALES)
  assert.deepEqual(await run.run(1), [
    '1,234,567.891',
    '3/4/2026, 3:06:07 PM',
    '1,000',
    'Abéz',
    ...REFUSED
  ])
})

test('a run under revision 1 keeps its formats, and may replace a bad progress', async (t) => {
  const { run } = await startFlow(t, LOCALES, { compile: under(RULES.first) })
  assert.deepEqual(await run.run(null), [
    '1234567.891',
    '03/04/2026, 03:06:07 PM',
    '1000',
    'Abzé',
    ...REFUSED
  ])
})
