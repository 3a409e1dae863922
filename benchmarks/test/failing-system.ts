// A system for the suite `joins` whose third node ends its process, or blocks it if the variable
// FAILS_BY is `hanging`.
import type { StartInMemory } from '../src/systems/system.ts'

let nodes = 0

export const start: StartInMemory = async ({ isVisitor }) => {
  if (!isVisitor && ++nodes === 3) {
    if (process.env.FAILS_BY === 'hanging')
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
    throw new Error('this failure is planted')
  }
  return { addresses: [], put: async () => {}, get: async () => {}, stop: async () => {} }
}
