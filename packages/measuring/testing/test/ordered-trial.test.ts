// Trials of ordered objects refuse what a node refuses.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createSandbox } from '@halley/sandbox'
import { runEvent, type Trial } from '../src/trial/index.ts'

const sandbox = await createSandbox({ workers: 0 })
after(() => sandbox.close())

const REFUSED: readonly (readonly [string, Trial, RegExp])[] = [
  ['onGet() { return local.n ?? 0 }', { event: 'get' }, /Keep the data in `this`/],
  ['onGet() { return 1 }', { event: 'get', local: {} }, /Keep the data in `this`/],
  [
    'async onGet() { return await comet.lookup() }',
    { event: 'get' },
    /Send a message with comet\.send/
  ],
  ['selectReplicas(nodes) { return nodes }', { event: 'load' }, /Remove selectReplicas/],
  [
    "onPut() { comet.setTimer('t', { every: '1m', on: 'replica' }); return this }",
    { event: 'put' },
    /Leave out on/
  ],
  ['onMerge() {}', { event: 'merge', siblings: [{}, {}] }, /never runs/]
]

for (const [members, trial, advice] of REFUSED)
  test(`only an ordered object is refused: ${members}, ${trial.event}`, async () => {
    const run = async (ordered: boolean) =>
      (await runEvent(sandbox, `export default { ${members} }`, 'a.js', { ...trial, ordered }))
        .outcome
    assert.ok((await run(false)).ok)
    const outcome = await run(true)
    assert.ok(!outcome.ok)
    assert.equal(outcome.error.code, 'ORDERED_UNSUPPORTED')
    assert.match(outcome.error.message, advice)
  })

test('an ordered object that keeps its data in `this` runs as any other', async () => {
  const code = 'export default { n: 0, onGet() { return ++this.n } }'
  const { outcome } = await runEvent(sandbox, code, 'a.js', { event: 'get', ordered: true })
  assert.equal(outcome.ok && outcome.reply, 1)
})
