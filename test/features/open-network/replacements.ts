// What test files import in place of `node:test` and `halley-dht/testing` when features.test.ts
// runs them on an open network.
import type { TestFn, TestOptions } from 'node:test'
import * as testing from '@halley/testing'
import * as runner from '../../runner/declarations.ts'
import { forReleaseIf } from '../../support/release.ts'
import type { Feature } from './features.ts'

export { after, before, describe } from '../../runner/declarations.ts'
export { test as it }

/**
 * The feature whose file is being loaded or run, and the parts of names that have matched a test.
 */
export const state: { feature?: Feature; readonly matched: Set<string> } = { matched: new Set() }

export function createTestNetwork(
  options: testing.TestNetworkOptions = {}
): Promise<testing.TestNetwork> {
  const allowExport = state.feature?.exports ? ['*'] : []
  return testing.createTestNetwork({ open: true, allowExport, ...options })
}

export function test(name: string, ...rest: [TestOptions, TestFn]): void {
  const isAmong = (parts: readonly string[]): boolean => {
    const found = parts.find((part) => name.includes(part))
    if (found !== undefined) state.matched.add(found)
    return found !== undefined
  }
  const { except = {}, sample } = state.feature ?? {}
  if (isAmong(Object.keys(except))) return
  const canWait = sample !== undefined && !name.endsWith('[release]') && !isAmong(sample)
  void runner.test(forReleaseIf(canWait, `on an open network: ${name}`), ...rest)
}
