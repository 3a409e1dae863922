// The bookkeeping of crdt fields does not grow with an object's age.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { created, plainOf, Replica } from './replica.ts'
import { COUNTER, map, record, SET } from './types.ts'

const START = Date.UTC(2030, 0, 1)
const DAY = 86_400_000

const AGEING = record({ total: COUNTER, tags: SET, cart: map(COUNTER) })

/**
 * Each write adds ten entries to the set and the map, and removes as many. Ten stay alive. Returns
 * the largest state.
 */
function largestAfterRestarts(
  databaseOf: (start: number) => number,
  msPerStart: number,
  starts = 1_000,
  writes = 5
): number {
  let [version, largest, id] = [created(AGEING, START), 0, 0]
  for (let start = 0; start < starts; start++) {
    const replica = new Replica(AGEING, databaseOf(start), version)
    replica.starts = start
    for (let write = 0; write < writes; write++)
      replica.write(START + start * msPerStart + write, ({ tags, cart }) => {
        for (let added = 0; added < 10; added++, id++) {
          tags.add(`item ${id}`).delete(`item ${id - 10}`)
          cart.set(`item ${id}`, 1).delete(`item ${id - 10}`)
        }
      })
    replica.write(START + start * msPerStart + writes, (state) => state.total++)
    version = replica.version
    largest = Math.max(largest, version.state.length)
  }
  assert.equal((plainOf(version.state) as { total: number }).total, starts)
  return largest
}

test('the size follows what is alive, after 200,000 additions and removals and 1,000 restarts', (t) => {
  const largest = largestAfterRestarts((start) => start % 3, 60_000)
  t.diagnostic(`${largest} bytes`)
  assert.ok(largest < 5_000, `${largest} bytes`)
})

test('it is bounded even if each start is that of a new node', (t) => {
  const [daily, hourly] = [DAY, DAY / 24].map((ms) =>
    largestAfterRestarts((start) => start, ms, 400, 1)
  )
  t.diagnostic(`${daily} bytes with a new node each day, and ${hourly} with one each hour`)
  assert.ok(daily! < 10_000 && hourly! < 70_000, `${daily} and ${hourly} bytes`)
})
