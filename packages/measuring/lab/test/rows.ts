// Rows for tests: an ordinary lookup and an idle node, with what a test changes.
import type { LookupRow, NodeRow } from '../src/rows.ts'

export function lookupRow(more: Partial<LookupRow>): LookupRow {
  const usual = { lookup: 0, at: 0, kind: 'lookup', from: 0, key: '00', ok: true, ms: 10 } as const
  return { ...usual, hops: 1, requests: 3, timeouts: 0, found: 1, wanted: 1, ...more }
}

export function nodeRow(more: Partial<NodeRow>): NodeRow {
  return {
    node: 0,
    id: '00',
    served: 0,
    sentBytes: 0,
    receivedBytes: 0,
    entries: [],
    stale: [],
    ...more
  }
}
