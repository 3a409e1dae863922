// The requests for runs of workflows that several commands share.
import { wholeJournal } from '@halley/aso/run'
import { ask, type Target } from '@halley/cli-kit'
import { fromJson } from '@halley/model'
import type { JournalEntry, JournalPage, RunCounts, RunStatus } from 'halley'

export interface CountedRuns {
  readonly name: string
  readonly runs: RunCounts
  readonly failedCleanups?: number
}

/** @param parts the id of a run, and what follows it */
export function runPath(workflow: string, ...parts: string[]): string {
  return `/v1/workflows/${[workflow, ...parts].map(encodeURIComponent).join('/')}`
}

/** @param name default: all workflows */
export async function countRuns(target: Target, name?: string): Promise<CountedRuns[]> {
  const path = `/v1/workflows${name === undefined ? '' : `?name=${name}`}`
  return (await ask(target, { method: 'GET', path })).body.workflows as CountedRuns[]
}

/** What `halley run journal` prints. */
export interface SavedRun {
  readonly workflow: string
  readonly id: string
  readonly status: RunStatus
  readonly entries: readonly JournalEntry[]
}

export async function readJournal(target: Target, workflow: string, id: string): Promise<SavedRun> {
  const read = async <T>(path: string) =>
    fromJson((await ask(target, { method: 'GET', path, isOneOfMany: true })).body) as T
  // The status is read first, so that the journal of a run that has ended is complete.
  const status = await read<RunStatus>(runPath(workflow, id))
  const entries = await wholeJournal(({ next = 0, offset = 0 }) =>
    read<JournalPage>(`${runPath(workflow, id, 'journal')}?next=${next}&offset=${offset}`)
  )
  return { workflow, id, status, entries }
}
