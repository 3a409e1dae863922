// The check of storage quotas, on a trace in which a full node coordinates a put for an object that
// it has never held.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue, type ObjectRecord } from '@halley/model'
import { room } from '../src/check/room.ts'
import { readStory } from '../src/check/story.ts'
import { drawPlan } from '../src/plan/draw/plan.ts'
import type { TraceEvent } from '../src/world/trace.ts'

function recordOf(counter: number, bytes: number): ObjectRecord {
  const state = encodeValue('x'.repeat(bytes))
  return {
    context: { writer: counter },
    siblings: [
      { dot: { actor: 'writer', counter }, kind: 'value', state, writtenAt: 0, born: 'writer:1' }
    ]
  }
}

function stored(at: number, node: string, key: string, record: ObjectRecord): TraceEvent {
  return { type: 'stored', at, node, key, record, hints: [], unhints: [], askedAt: at }
}

function violationsOfPut(bytes: number): number {
  const { world, ...plan } = drawPlan('1', {})
  const record = recordOf(2, bytes)
  const story = readStory([
    stored(0, 'full', 'filler', recordOf(1, 2_000)),
    stored(0, 'home', 'k', recordOf(1, 100)),
    {
      type: 'sent',
      at: 20_000,
      node: 'full',
      to: 'home',
      message: { type: 'write', id: 1, key: 'k', record }
    },
    stored(20_001, 'home', 'k', structuredClone(record)),
    stored(20_002, 'full', 'k', record)
  ])
  const node = { ...world.node, storageBytes: 1_500 }
  return [...room(story, { ...plan, world: { ...world, node } })].length
}

test('a full node may shrink an object but not grow it, also if a home stores the new version first', () => {
  assert.deepEqual([violationsOfPut(50), violationsOfPut(150)], [0, 1])
})
