// Lints the code that a test stores, as a real node does. It uses no queue and no thread, because
// simulated time would pass while a put waits for them.
import { inOwnFiles, warningsOf } from '@halley/aso/lint'
import { LruMap } from '@halley/basics'
import { isBundle } from '@halley/model'
import { originOf } from '@halley/sandbox/source-map'
import type { HalleyNode } from 'halley'
import { type Findings, findingsOf, programIn, withWarnings } from 'halley/simulated'

const CACHED_SOURCES = 64
const cache = new LruMap<string, Findings>(CACHED_SOURCES)

/** The store, with warnings in the results of its `put` and `deploy`. */
export function linted<Store extends Pick<HalleyNode, 'put' | 'deploy'>>(
  store: Store,
  kind?: { readonly isOrdered: boolean }
): Store {
  return { ...store, ...withWarnings(store, lintAtOnce, kind) }
}

function lintAtOnce(code: string): Findings {
  return cache.getOrInsertComputed(code, () => {
    const program = programIn(code)
    const found = warningsOf(program, [], { withSiblings: true })
    return findingsOf(isBundle(code) ? inOwnFiles(code, found, originOf) : found)
  })
}
