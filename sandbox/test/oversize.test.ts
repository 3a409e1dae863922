// Output that is too large is refused by the worker, which measures it without building it.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { encodeValue } from '@halley/model'
import { createSandbox, type StoredOutcome } from '../src/index.ts'
import { encodedSize } from '../src/values/size.ts'

const deployedLimits = {
  instructions: 100_000_000,
  steps: 200_000_000,
  memoryBytes: 64_000_000,
  stateBytes: 2 ** 20,
  wallClockMs: 60_000
}
const sandbox = await createSandbox({ workers: 1, attempts: true, deployedLimits })
after(() => sandbox.close())

async function errorOf(body: string) {
  const found: StoredOutcome[] = []
  await sandbox.run({
    code: `export default { onGet() { ${body} } }`,
    isDeployed: true,
    state: encodeValue({}),
    events: [{ event: { type: 'get', time: 0, seed: '' } }],
    take: (outcome) => found.push(outcome) > 0
  })
  const outcome = found[0]!
  return outcome.ok ? assert.fail('it has succeeded') : outcome.error
}

// The caller's thread would stop decoding at twice the limit, and could not tell the exact size.
const grid = (cell: string) => `Array(1500).fill(Array(1500).fill(${cell}))`
// The grid's size in CBOR, given the size of a cell. The head of an array of 1,500 takes 3 bytes.
const gridSize = (cell: number) => 3 + 1500 * (3 + 1500 * cell)

test('a state is measured exactly, with each occurrence of its shared parts', async () => {
  const cells = [
    '0',
    'new Set()',
    `[-300, 1.5, 0.1, 'é€', null, true, 5n, new Date(1e12), { a: 1, 7: 2, b: undefined }]`,
    '((bytes) => new Map([[bytes, bytes.subarray(1)], [1, new Set([bytes])]]))(new Uint8Array(30))',
    '((bytes) => [bytes, bytes.subarray(1), ...Array(2).fill({ bytes })])(new Uint8Array(30))'
  ]
  for (const cell of cells) {
    const { default: value } = await import(
      `data:text/javascript,export default ${encodeURIComponent(cell)}`
    )
    const { code, used } = await errorOf(`this.v = ${grid(cell)}`)
    assert.deepEqual([code, used], ['STATE_TOO_LARGE', 3 + gridSize(encodedSize(value))], cell)
  }
})

test('so are a reply, `local` and the data of actions', async () => {
  const large = grid('new Set()')
  for (const body of [
    `return ${large}`,
    `comet.answer(${large})`,
    `comet.send('other').take(${large})`,
    `local.v = ${large}`
  ]) {
    const { code, used = 0 } = await errorOf(body)
    assert.equal(code, 'STATE_TOO_LARGE', body)
    assert.ok(used >= gridSize(4), body)
  }
})

test('a size beyond all integers is reported as a lower bound', async () => {
  const { message } = await errorOf(
    'for (let i = 0; i < 60; i++) this.v = [this.v ?? 0, this.v ?? 0]'
  )
  assert.match(
    message,
    /^the state takes more than 9007199254740991 bytes; at most 1048576 are allowed/
  )
})
