// Rooms under seeded faults (faults.ts), and planted faults that show that its checks can
// fail.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { forReleaseIf } from '../../support/release.ts'
import { runRoom } from './faults.ts'

/** These reveal all planted faults. */
const TELLING_SEEDS = [1, 2, 3, 11]

for (let seed = 1; seed <= 11; seed++)
  test(
    forReleaseIf(
      !TELLING_SEEDS.includes(seed),
      `a room keeps its promises under the faults of seed ${seed}`
    ),
    () => runRoom(seed)
  )

for (const seed of [1, 3, 5])
  test(
    forReleaseIf(seed !== 5, `so does a room with a grace period, under those of seed ${seed}`),
    () => runRoom(seed, { hasGrace: true })
  )

/**
 * Bugs that a test plants in a node's source, by replacing `find`. A run must then fail with a
 * message that matches `caught`. The search for such a run begins at `seed`.
 */
const PLANTED = [
  {
    what: 'broadcasts before the commit',
    file: 'ordered/order/src/objects/event-logger.ts',
    find: 'run.afterwards(() => rooms.committed(room))',
    replace: 'rooms.committed(room)',
    caught: /a discarded run was broadcast|out of order/,
    seed: 3
  },
  {
    what: 'says nothing of a new stream',
    file: 'ordered/classes/src/rooms/subscription.ts',
    find: 'if (entry.isResumed) connection.hear(MISSED)',
    replace: '',
    caught: /lost silently/,
    seed: 2
  },
  {
    what: 'forgets the stored connections when it becomes the leader',
    file: 'ordered/order/src/objects/store.ts',
    find: 'changes.push([roomKey(key), MARK])',
    replace: '{}',
    caught: /has not left|peers are still wrong/,
    seed: 1
  },
  {
    what: 'gives the gateways no new lease when it becomes the leader',
    file: 'ordered/order/src/rooms/rooms.ts',
    find: 'silentMs: 0 }',
    replace:
      'silentMs: 0 }\nif (!hasMissedNothing) this.#replaced.push(() => gateway.connections.forEach((one) => this.#leave(one, "lost")))',
    caught: /has made somebody leave/,
    seed: 2
  },
  {
    what: 'keeps the peers that a new leader does not name',
    file: 'ordered/classes/src/rooms/peers.ts',
    find: 'for (const id of unconfirmed.ids) if (this.#peers.delete(id)) gone.push(id)',
    replace: '',
    caught: /peers are still wrong/,
    seed: 1
  },
  {
    what: 'sends an emitted call again',
    file: 'ordered/order/src/origin/router.ts',
    find: 'pending.inDoubt > 0 && isEmit(pending.query)',
    replace: 'false',
    caught: /has run twice/,
    seed: 11
  }
]

test('each planted fault has one place in the source', () => {
  for (const { file, find } of PLANTED)
    assert.equal(
      readFileSync(new URL(`../../../packages/${file}`, import.meta.url), 'utf8').split(find)
        .length,
      2,
      find
    )
})

for (const { caught, seed, ...fault } of PLANTED)
  test(`a node that ${fault.what} is caught [release]`, async (t) => {
    const seeds = Array.from({ length: 40 }, (_, at) => seed + at)
    const worker = new Worker(new URL('faults-worker.ts', import.meta.url), {
      workerData: { fault, seeds }
    })
    t.after(() => worker.terminate())
    const [failure] = await once(worker, 'message')
    t.diagnostic(failure.split('\n')[0])
    assert.match(failure, caught)
  })
