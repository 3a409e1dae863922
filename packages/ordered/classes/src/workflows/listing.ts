// Lists the runs of a workflow by their state. Each workflow has an index for that
// (sandbox/src/guest/workflows/main.js), so a page costs the same among ten runs and among a
// million.
import {
  RUN_FILTERS,
  RUN_STATES,
  type RunFilter,
  type RunState,
  type RunStatus
} from '@halley/aso/run'
import type { IndexItem } from '@halley/class-model'
import { HalleyError, invalidRequest } from '@halley/local-client'
import type { IndexReader } from '../classes/index-reader.ts'

export interface RunsOptions {
  /**
   * `cleanup-failed` selects the runs that have a `cleanupError` or an `inheritedCleanupError`.
   * Default: all runs, one state after the other.
   */
  readonly state?: RunFilter | undefined
  /** The most runs on the page, 1 to 1,000. Default: 100. */
  readonly limit?: number | undefined
  /** The `next` of the page before. */
  readonly next?: string | undefined
}

export interface ListedRun {
  /** The id of the run. */
  readonly id: string
  /** Whether the run is in progress, and otherwise how it has ended. */
  readonly state: RunState
  /** The version of the workflow whose code the run has. */
  readonly version: number
  /** Milliseconds since 1970. */
  readonly startedAt: number
  /** When the run ended, in milliseconds since 1970. Absent until then. */
  readonly endedAt?: number
  /** The code of the error of a failed or cancelled run. */
  readonly code?: string
  /**
   * The code of its `cleanupError`. If it has none, the list `cleanup-failed` gives that of its
   * `inheritedCleanupError`.
   */
  readonly cleanupError?: string
}

export interface RunsPage {
  /** Within a state, the latest start comes first. */
  readonly runs: readonly ListedRun[]
  /** Present if there is another page. */
  readonly next?: string
}

/** How many runs of a workflow are in each state. */
export type RunCounts = Readonly<{
  /** The runs that have a call or a request in flight. */
  running: number
  /** The runs that wait only for time, a signal or another run. */
  waiting: number
  /** The runs that have returned a result. */
  completed: number
  /** The runs that have ended with an error. */
  failed: number
  /** The runs that were cancelled. */
  cancelled: number
}>

const INDEX = 'runs'

/** A stored version of a workflow may lack this index. */
const FAILED_CLEANUPS = 'failedCleanups'

/** How many runs of a page are asked for their status at once. */
const STATUSES_IN_FLIGHT = 32

interface RunReader extends IndexReader {
  call(name: string, id: string, method: 'status', args: []): Promise<{ readonly value?: unknown }>
}

export async function listRuns(
  index: RunReader,
  name: string,
  { state, limit, next }: RunsOptions = {}
): Promise<RunsPage> {
  if (state !== undefined && !RUN_FILTERS.includes(state))
    throw invalidRequest(`the state of a run is one of ${RUN_FILTERS.join(', ')}`)
  const range = { reverse: true, limit, after: next }
  const page =
    state === 'cleanup-failed'
      ? await index.query(name, FAILED_CLEANUPS, range).catch(unlessIndexed)
      : await index.query(name, INDEX, { ...range, where: state && { state } })
  if (page === undefined)
    throw invalidRequest(
      `the deployed version of ${name} has no index of failed cleanups; deploy it again to list them`
    )
  const indexed = page.items.map(runOf)
  const runs = state === 'cleanup-failed' ? indexed : await withOwnErrors(index, name, indexed)
  return { runs, ...(page.next !== undefined && { next: page.next }) }
}

/**
 * Removes `cleanupError` from the runs that have only inherited it from an expired run with the
 * same id. The index does not show that, so each run that has one is asked for its status.
 */
async function withOwnErrors(
  reader: RunReader,
  name: string,
  runs: readonly ListedRun[]
): Promise<ListedRun[]> {
  const checked = async (run: ListedRun): Promise<ListedRun> => {
    const { cleanupError, ...clean } = run
    if (cleanupError === undefined) return run
    try {
      const { value } = await reader.call(name, run.id, 'status', [])
      return (value as RunStatus).cleanupError === undefined ? clean : run
    } catch (error) {
      // The run may be deleted, forbidden, damaged or busy. That must not hide the other runs of
      // the page.
      if (error instanceof HalleyError) return run
      throw error
    }
  }
  const all: ListedRun[] = []
  for (let at = 0; at < runs.length; at += STATUSES_IN_FLIGHT) {
    const batch = runs.slice(at, at + STATUSES_IN_FLIGHT)
    all.push(...(await Promise.all(batch.map(checked))))
  }
  return all
}

export async function countRuns(index: IndexReader, name: string): Promise<RunCounts> {
  const counts = RUN_STATES.map(async (state) => [
    state,
    await index.count(name, INDEX, { where: { state } })
  ])
  return Object.fromEntries(await Promise.all(counts))
}

export function countFailedCleanups(index: IndexReader, name: string): Promise<number | undefined> {
  return index.count(name, FAILED_CLEANUPS).catch(unlessIndexed)
}

function unlessIndexed(error: unknown): undefined {
  if (!(error instanceof HalleyError) || error.code !== 'INDEX_UNKNOWN') throw error
}

function runOf({
  id,
  fields: { 'error.code': code, 'cleanupError.code': cleanupError, ...fields }
}: IndexItem): ListedRun {
  const present = Object.entries({ ...fields, code, cleanupError }).filter(
    ([, value]) => (value ?? null) !== null
  )
  return { id, ...Object.fromEntries(present) } as ListedRun
}
