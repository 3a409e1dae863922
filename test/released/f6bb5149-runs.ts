// The runs of workflows that the private network of f6bb5149 (0.4.0) has left. Each must continue where it was, and repeat no step.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { Run, RunStatus } from '@halley/client'
import { until } from '../support/wait.ts'
import { PENDING_MS } from './archive.ts'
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
    if (status.endedAt !== undefined) return t.test(`has the end of ${key}`, () => hasStatus(run, status))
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
  // A run keeps the code that it has begun with.
  if (id === 'signals') await upgrade('trip')
  for (const [name, value] of signals) await run.signal(name, value)
  const { result, error } = await ended(run)
  // `seen` comes from the run's variables, so it equals the stored progress only if the replay was exact.
  assert.deepEqual(
    { result, error },
    { result: { edition: 2, seen: status.progress, got }, error: undefined }
  )
  assert.deepEqual(await show('till', `trip-${id}`), notes)
  assert.deepEqual(requestsTo('/lines'), [])
}

async function cleansUp(
  { client, expected, show, requestsTo }: Network<'private'>,
  name: string,
  id: string
): Promise<void> {
  const key = `${name}/${id}`
  const run = client.workflow(name, id)
  const { status, request } = expected.runs[key]!
  // The other runs continue by themselves.
  if (id === 'later' || id === 'run') await hasStatus(run, status)
  if (id === 'later') await run.cancel()
  if (id === 'run') await client.workflow('gate', `${name}-run`).signal('open')

  const { state, cleanupError } = await ended(run)
  assert.deepEqual({ state, cleanupError }, { state: 'cancelled', cleanupError: undefined })
  assert.deepEqual(await show('till', `${name}-${id}`), ['booked', 'released', 'refunded 200'])
  // A new leader may repeat a request, so requests are told apart by their keys.
  const keysAt = (path: unknown) => {
    const own = requestsTo(path).filter(({ body }) => isDeepStrictEqual(body, { run: key }))
    return [...new Set(own.map(({ key }) => key))]
  }
  assert.equal(keysAt('/refunds').length, 1)
  assert.deepEqual(keysAt('/slow'), request === undefined ? [] : [request.key])
}

/** The archive lists only some fields of a status. */
async function hasStatus(run: Pick<Run, 'status'>, stored: RunStatus): Promise<void> {
  const status = await run.status()
  assert.deepEqual(status, { ...status, ...stored })
}

function ended(run: Pick<Run, 'status'>): Promise<RunStatus> {
  const hasEnded = async () => {
    const status = await run.status()
    return status.endedAt !== undefined && status
  }
  return until(hasEnded, 'the run to end', PENDING_MS)
}
