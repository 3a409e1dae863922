// What the commands say about the state of an index.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { IndexStatus } from '@halley/class-model'
import { showIndexes } from '../src/gateway/classes.ts'

function shown(...states: IndexStatus['state'][]): string {
  const index = { name: 'best', definition: { key: ['score'] }, groups: { ready: 1, all: 1 } }
  const sizes = { scanned: 0, entries: 0, bytes: 0, unindexed: 0, failures: [] }
  return showIndexes(states.map((state) => ({ ...index, ...sizes, state }))).join('\n')
}

it('says that a replaced index serves only while the new one is being built', () => {
  assert.match(shown('building', 'replaced'), /serves until the new one is built/)
  assert.match(shown('ready', 'replaced'), /replaced; removed when no version needs it/)
})
