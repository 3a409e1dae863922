// The runs of workflows that the private network of f6bb5149 (0.4.0) has left. Each must continue
// where it was, and repeat no step.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { cleansUp, ended, hasStatus } from './checks.ts'
import type { Network } from './f6bb5149-nodes.ts'

interface Trip {
  readonly signals: readonly (readonly [name: string, value?: string])[]
  readonly got: readonly unknown[]
  readonly notes: readonly string[]
}

/** What each run of `trip` waits for, and what it then returns and notes. */
const TRIPS: Record<string, Trip> = {
  sleep: { signals: [], got: [], notes: ['before', 'after'] },
  signals: {
    signals: [
      ['add', 'add 2'],
      ['pay', 'paid']
    ],
    got: [
      { name: 'add', value: 'add 2' },
      { name: 'pay', value: 'paid' },
      { name: 'early', value: 'early 1' }
    ],
    notes: ['before', 'after']
  },
  race: {
    signals: [['approve', 'ann'], ['go']],
    got: ['ann'],
    notes: ['raced', 'before', 'approved by ann', 'after']
  },
  streams: {
    signals: [['go']],
    got: ['{"n":2}', '{"n":3}', [99, 100, 101, 102]],
    notes: ['wrote 4', 'before', 'wrote 7', 'after']
  }
}

export function checkRuns(t: TestContext, network: Network<'private'>): Promise<void>[] {
  return Object.entries(network.expected.runs).map(([key, { status }]) => {
    const [name, id] = key.split('/') as [string, string]
    const run = network.client.workflow(name, id)
    if (status.endedAt !== undefined)
      return t.test(`has the end of ${key}`, () => hasStatus(run, status))
    if (name === 'trip') return t.test(`completes ${key}`, () => completes(network, id))
    return t.test(`cleans up ${key}`, () => cleansUp(network, name, id))
  })
}

async function completes(
  { client, expected, show, upgrade, requestsTo }: Network<'private'>,
  id: string
): Promise<void> {
  const run = client.workflow('trip', id)
  const { status } = expected.runs[`trip/${id}`]!
  const { signals, got, notes } = TRIPS[id]!
  if (signals.length > 0) await hasStatus(run, status)
  // A run keeps the code and the rules that it has begun with.
  if (id === 'signals') await upgrade('trip', "\nexport const rules = '0.5'")
  for (const [name, value] of signals) await run.signal(name, value)
  const { result, error } = await ended(run)
  // `seen` comes from the run's variables, so it equals the stored progress only if the replay was
  // exact.
  assert.deepEqual(
    { result, error },
    { result: { edition: 2, seen: status.progress, got }, error: undefined }
  )
  assert.deepEqual(await show('till', `trip-${id}`), notes)
  assert.deepEqual(requestsTo('/lines'), [])
}
