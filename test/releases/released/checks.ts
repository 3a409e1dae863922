// Checks that the tests of several releases share, because their archives have the same things:
// cancelled runs, and a Yjs document.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { Run, RunStatus } from '@halley/client'
import { HalleyProvider } from 'halley-dht/yjs'
import * as Y from 'yjs'
import { until } from '../../support/wait.ts'
import { PENDING_MS } from './archive.ts'
import type { Received } from './nodes.ts'
import type { Stored } from './stored-network.ts'

export interface WithRuns {
  readonly runs: Record<string, { readonly status: RunStatus; readonly request?: Received }>
}

/**
 * Checks that the stored run `name/id` ends in the state `ending`, and has released its booking and
 * refunded exactly once. The run `later` is cancelled here, and the run `run` is let continue.
 */
export async function cleansUp(
  { client, expected, show, requestsTo }: Stored<WithRuns>,
  name: string,
  id: string,
  ending = 'cancelled'
): Promise<void> {
  const key = `${name}/${id}`
  const run = client.workflow(name, id)
  const { status, request } = expected.runs[key]!
  // The other runs continue by themselves.
  if (id === 'later' || id === 'run') await hasStatus(run, status)
  if (id === 'later') await run.cancel()
  if (id === 'run') await client.workflow('gate', `${name}-run`).signal('open')

  const { state, cleanupError } = await ended(run)
  assert.deepEqual({ state, cleanupError }, { state: ending, cleanupError: undefined })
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
export async function hasStatus(run: Pick<Run, 'status'>, stored: RunStatus): Promise<void> {
  const status = await run.status()
  assert.deepEqual(status, { ...status, ...stored })
}

export function ended(run: Pick<Run, 'status'>): Promise<RunStatus> {
  const hasEnded = async () => {
    const status = await run.status()
    return status.endedAt !== undefined && status
  }
  return until(hasEnded, 'the run to end', PENDING_MS)
}

export async function checkDocument(
  t: TestContext,
  { folder, expected, client }: Stored<{ readonly shapes: object }>
): Promise<void> {
  const stored = () => client.object('canvas', 'board').shapes!()
  assert.deepEqual(await stored(), expected.shapes)

  const page = new Y.Doc()
  t.after(() => page.destroy())
  Y.applyUpdate(page, readFileSync(join(folder, 'private/offline.yjs')))
  const provider = new HalleyProvider(client, 'canvas', 'board', page)
  await until(() => provider.synced && provider.saved)
  const edited = { ...expected.shapes, 'shape 0': 'moved offline' }
  assert.deepEqual(page.getMap('shapes').toJSON(), edited)
  assert.deepEqual(await stored(), edited)
}
