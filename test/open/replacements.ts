// What test files import in place of `node:test` and `halley-dht/testing` when features.test.ts runs them on an open network.
import * as runner from 'node:test'
import * as testing from '@halley/testing'
import type { Feature } from './features.ts'

export { after, before, describe } from 'node:test'
export { test as it }

/** The feature whose file is being loaded or run, and the exceptions that have matched a test. */
export const state: { feature?: Feature; readonly matched: Set<string> } = { matched: new Set() }

export function createTestNetwork(options: testing.TestNetworkOptions = {}): Promise<testing.TestNetwork> {
  const allowExport = state.feature?.exports ? ['*'] : []
  return testing.createTestNetwork({ open: true, allowExport, ...options })
}

export function test(name: string, ...rest: [runner.TestOptions, runner.TestFn]): void {
  const exception = Object.keys(state.feature?.except ?? {}).find((part) => name.includes(part))
  if (exception === undefined) void runner.test(`on an open network: ${name}`, ...rest)
  else state.matched.add(exception)
}
