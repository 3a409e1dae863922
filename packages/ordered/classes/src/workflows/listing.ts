// Lists the runs of a workflow by their state. Each workflow has an index for that (sandbox/src/guest/workflows/main.js), so a page costs the same
// among ten runs and among a million.
import { RUN_STATES, type RunState } from '@halley/aso/run'
import type { IndexItem } from '@halley/class-model'
import { invalidRequest } from '@halley/local-client'
import type { IndexReader } from '../classes/index-reader.ts'

export interface RunsOptions {
  /** Default: all runs, one state after the other. */
  readonly state?: RunState | undefined
  /** The most runs on the page, 1 to 1,000. Default: 100. */
  readonly limit?: number | undefined
  /** The `next` of the page before. */
  readonly next?: string | undefined
}

export interface ListedRun {
  readonly id: string
  readonly state: RunState
  /** The version of the workflow whose code the run has. */
  readonly version: number
  /** Milliseconds since 1970. */
  readonly startedAt: number
  readonly endedAt?: number
  /** The code of the error of a failed or cancelled run. */
  readonly code?: string
}

export interface RunsPage {
  /** Within a state, the latest start comes first. */
  readonly runs: readonly ListedRun[]
  /** Present if there is another page. */
  readonly next?: string
}

export type RunCounts = Readonly<Record<RunState, number>>

const INDEX = 'runs'

export async function listRuns(
  index: IndexReader,
  name: string,
  { state, limit, next }: RunsOptions = {}
): Promise<RunsPage> {
  if (state !== undefined && !RUN_STATES.includes(state))
    throw invalidRequest(`the state of a run is one of ${RUN_STATES.join(', ')}`)
  const page = await index.query(name, INDEX, {
    where: state && { state },
    reverse: true,
    limit,
    after: next
  })
  return { runs: page.items.map(runOf), ...(page.next !== undefined && { next: page.next }) }
}

export async function countRuns(index: IndexReader, name: string): Promise<RunCounts> {
  const counts = RUN_STATES.map(async (state) => [
    state,
    await index.count(name, INDEX, { where: { state } })
  ])
  return Object.fromEntries(await Promise.all(counts))
}

function runOf({ id, fields: { 'error.code': code, ...fields } }: IndexItem): ListedRun {
  const present = Object.entries({ ...fields, code }).filter(([, value]) => (value ?? null) !== null)
  return { id, ...Object.fromEntries(present) } as ListedRun
}
