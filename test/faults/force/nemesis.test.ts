// Real nodes behind proxies: all kinds of faults happen one at a time while clients work. Then the
// checkers look at what the clients saw. HALLEY_SEED repeats the faults of a run, but not the exact
// timing of the processes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import { Cluster } from './cluster.ts'
import { drawFaults } from './faults.ts'
import { detailsOf, summaryOf } from './report.ts'
import { playRound } from './round.ts'

const NAMES = ['n0', 'n1', 'n2', 'n3', 'n4']

/** After this time, no further fault begins. So a busy machine has fewer of them. */
const FAULTS_MS = 35_000

test('nodes lose no write through any kind of fault, and agree at the end', {
  skip: process.platform !== 'linux' && 'the proxies need /proc, which only Linux has'
}, async (context) => {
  const seed = process.env.HALLEY_SEED ?? String(Math.floor(Math.random() * 1e6))
  const prng = createPrng(seed)
  const placement = prng.pick(['xor', 'ring'] as const)
  const say = (line: string): void => context.diagnostic(line)
  say(`seed ${seed}, placement ${placement}`)
  const cluster = await Cluster.start({ names: NAMES, placement, seed })
  try {
    const settings = {
      seed,
      faults: drawFaults(prng),
      forMs: FAULTS_MS,
      keys: 4,
      clients: 6,
      thinkMs: 150,
      say
    }
    const round = await playRound(cluster, settings)
    for (const line of summaryOf([round])) say(line)
    assert.deepEqual(round.violations, [], `seed ${seed}\n${detailsOf(round).join('\n')}`)
    const acknowledged = round.history.calls.filter(
      ({ op, answer }) => op === 'put' && answer?.ok === true
    )
    assert.ok(acknowledged.length > 0, 'some puts were acknowledged')
  } finally {
    await cluster.close()
  }
})
