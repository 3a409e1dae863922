// A system that crashes or hangs gets a row that says so, and does not end its suite.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { measure, SHORT, show } from '../src/suites/joins.ts'
import { Entry, PEERS, resultOf, tableOf } from '../src/suites/peers.ts'
import { readSources, summaryOf } from '../src/summary.ts'

/** Relative to the folder of the systems. */
const FAILING = '../../test/failing-system'

test('joins keeps the sizes that a system has reached before it crashed', async () => {
  const networks = await Array.fromAsync(measure(FAILING, [2, 4, 8], false, SHORT))
  assert.deepEqual(
    networks.map(({ size, failure, figures }) => [size, failure, figures.failures]),
    [
      [2, undefined, 0],
      [4, 'crashed', undefined]
    ]
  )
  assert.match(show({ networks }), /\| not measured +\| +\| +crashed \|/)
})

test('joins ends a system that hangs', async (t) => {
  process.env.FAILS_BY = 'hanging'
  t.after(() => delete process.env.FAILS_BY)
  const networks = await Array.fromAsync(
    measure(FAILING, [4], false, { ...SHORT, limitMs: 500, stepMs: 500 })
  )
  assert.deepEqual(
    networks.map(({ size, failure }) => [size, failure]),
    [[4, 'hung']]
  )
})

test('peers names a system whose node was killed between two rounds', async (t) => {
  t.mock.method(console, 'error', () => {})
  await using entry = new Entry(PEERS.find(({ name }) => name === 'hyperdht')!)
  const sources = readSources()
  const summary = () => {
    const result = { ...sources.known.result, networks: [resultOf(3, [entry])] }
    return summaryOf({ ...sources, known: { ...sources.known, result } })
  }
  await entry.start(3)
  await entry.takeRound(0)
  assert.match(summary(), /a read in ms, 3 nodes +\| +– \| +[\d.,]+ /)
  process.kill(entry.network!.pids[1]!, 'SIGKILL')
  await entry.takeRound(1)
  assert.match(tableOf(resultOf(3, [entry])), /\| hyperdht \(failed: .+\) \| +– \|/)
  assert.match(summary(), /\| +hyperdht \(failed\) \|.*a read in ms, 3 nodes +\| +– \| +– /s)
})
