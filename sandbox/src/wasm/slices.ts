// Cooperative time slicing for long computations. The work is a generator that yields where it can
// be interrupted, and its caller decides whether to pause there. The rewriter (rewrite.ts) uses
// this, so that it does not block a node's event loop.

import { setImmediate } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'

/** Work that yields wherever it may be interrupted, and returns its result. */
export type Sliced<T> = Generator<void, T, void>

/** Milliseconds of a slice: as long as a few of a node's other tasks. */
const SLICE_MS = 4

/** Does the work without a break. */
export function runUnsliced<T>(work: Sliced<T>): T {
  for (;;) {
    const step = work.next()
    if (step.done === true) return step.value
  }
}

/** Does the work, and yields to the event loop after each slice. */
export async function inSlices<T>(work: Sliced<T>): Promise<T> {
  for (;;) {
    const end = steadyMs() + SLICE_MS
    while (steadyMs() < end) {
      const step = work.next()
      if (step.done === true) return step.value
    }
    await setImmediate()
  }
}
