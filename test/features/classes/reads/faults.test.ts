// Reads of other instances under seeded faults (faults.ts), and planted faults that show that the
// checks can fail.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { forReleaseIf } from '../../../support/release.ts'
import { runReads } from './faults.ts'

/** These reveal all planted faults. */
const TELLING_SEEDS = [1, 4]

for (const seed of [1, 2, 3, 4, 5, 6])
  test(
    forReleaseIf(
      !TELLING_SEEDS.includes(seed),
      `reads keep their promises under the faults of seed ${seed}`
    ),
    () => runReads(seed)
  )

/** `seed`: where the search begins. */
const PLANTED = [
  {
    what: 'reuses the response to a read for half a second',
    file: 'node/node/src/cores/ordered.ts',
    find: 'answerOfRead(read, response)',
    replace:
      'answerOfRead(read, ((this.kept ??= {})[read.key + Math.floor(now() / 500)] ??= response))',
    caught: /a stale read/,
    seed: 1
  },
  {
    what: 'answers a read without confirming that it still leads',
    file: 'ordered/order/src/objects/event-logger.ts',
    find: 'if (run.room === undefined) return leader.afterConfirmation(release)',
    replace:
      'if (run.room === undefined) return run.request.watching ? release() : leader.afterConfirmation(release)',
    caught: /a stale read|never committed/,
    seed: 1
  },
  {
    what: 'lets no read pass a call that waits',
    file: 'dht/objects/src/objects.ts',
    find: 'return isRead(request) ||',
    replace: 'return',
    caught: /failed without a fault/,
    seed: 4
  }
]

test('each planted fault has one place in the source', () => {
  for (const { file, find } of PLANTED)
    assert.equal(
      readFileSync(new URL(`../../../../packages/${file}`, import.meta.url), 'utf8').split(find)
        .length,
      2,
      find
    )
})

for (const { caught, seed, ...fault } of PLANTED)
  test(`a node that ${fault.what} is caught [release]`, async (t) => {
    const worker = new Worker(new URL('faults-worker.ts', import.meta.url), {
      workerData: { fault, seeds: [seed, seed + 30] }
    })
    t.after(() => worker.terminate())
    const [failure] = await once(worker, 'message')
    t.diagnostic(failure.split('\n')[0])
    assert.match(failure, caught)
  })
