// Tests the flag of V8's garbage collector that a started node sets (src/node/heap.ts).
import assert from 'node:assert/strict'
import test from 'node:test'
import { cachedDataVersionTag, setFlagsFromString } from 'node:v8'
import { tuneHeap } from '../src/node/heap.ts'

test("a node counts its buffers towards the heap's own limit", async () => {
  // The timers of `tuneHeap` do not keep the process running.
  using _running = setInterval(() => {}, 1_000)
  await tuneHeap(false)
  // V8 does not report a flag, but this tag is a hash of them all.
  const tuned = cachedDataVersionTag()
  setFlagsFromString('--no-external-memory-accounted-in-global-limit')
  assert.notEqual(cachedDataVersionTag(), tuned)
})
