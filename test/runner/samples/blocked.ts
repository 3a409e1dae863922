import { test } from 'node:test'

test('passes', () => {})

// Blocks like an endless loop, but without using the CPU.
test('blocks its thread', () => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
})
