// halley run replay: runs a workflow's code on this machine against the journal of a run, and says
// where the two differ.

import { isDeepStrictEqual } from 'node:util'
import type { Step } from '@halley/aso/run'
import {
  CliError,
  type NodeOptions,
  nameOfFile,
  plural,
  printableLine,
  readCode,
  readText,
  type Terminal
} from '@halley/cli-kit'
import { CONTENT_HEAP_BYTES, NEEDS_HEAP } from '@halley/clock/files'
import {
  fromJson,
  isWorkflow,
  ModelError,
  parsedBytesOf,
  parseJsonText,
  toJson,
  type Value
} from '@halley/model'
import { codeFilesOf, methodFailure, withSandbox } from '@halley/project'
import { type Replayed, replayJournal } from '@halley/testing/trial'
import type { JournalEntry } from 'halley'
import { readJournal, type SavedRun } from './requests.ts'

/**
 * The largest file with a journal. It leaves room for a full journal, whose bodies take more bytes
 * as JSON.
 */
const JOURNAL_FILE_BYTES = 256 * 1024 * 1024
/** A little before the last time that a Date can show. */
const LATEST_TIME_MS = 8e15

/** @throws CliError REPLAY_DIFFERS, or what the code throws */
export async function replay(
  name: string,
  id: string,
  named: string | undefined,
  options: NodeOptions & { readonly journal?: string },
  terminal: Terminal
): Promise<void> {
  const file = named ?? (await fileOf(name))
  const code = await readCode(file)
  if (!isWorkflow(code))
    throw new CliError('FILE_INVALID', `${file} has no "export default async function"`, { file })
  const { status, entries } =
    options.journal === undefined
      ? await readJournal(options, name, id)
      : await readSaved(options.journal, name, id)
  const print = (line: string) => options.json || terminal.out(printableLine(line))
  const logs: string[] = []
  const added: Step[] = []
  const end = await withSandbox(async (sandbox) => {
    let last: Replayed | undefined
    for await (const replayed of replayJournal(sandbox, code, `${name}/${id}`, entries)) {
      last = replayed
      const { entry, failed } = replayed
      print(`${new Date(entry.at).toISOString()} ${showInput(entry)}`)
      for (const line of replayed.logs) print(`  log: ${line}`)
      logs.push(...replayed.logs)
      if (failed !== undefined)
        throw methodFailure(file, { ...failed, logs }, 'the workflow', 'WORKFLOW_THREW')
      for (const step of entry.began) print(`  ${showStep(step)}`)
      for (const step of replayed.added) print(`  ${showStep(step)} (new)`)
      added.push(...replayed.added)
    }
    return last?.end
  })
  const json = (value: unknown) => JSON.stringify(toJson((value ?? null) as Value))
  if (
    status.state === 'completed' &&
    !isDeepStrictEqual(end?.result ?? null, status.result ?? null)
  ) {
    const message = `the steps are the same, but the result was ${json(status.result)}, and is now ${json(end?.result)}`
    throw new CliError('REPLAY_DIFFERS', message, { method: 'the workflow' })
  }
  if (options.json) return terminal.out(json({ steps: status.steps, added, logs, ...end }))
  const outcome =
    end?.state === 'completed'
      ? `, and returns ${json(end.result)}`
      : added.length > 0
        ? `, and then begins ${plural(added.length, 'new one')}`
        : ''
  print(
    `${file} repeats the ${plural(entries.flatMap(({ began }) => began).length, 'step')} of ${name}/${id}${outcome}`
  )
}

async function fileOf(name: string): Promise<string> {
  const file = (await codeFilesOf({ folder: '.', files: [] })).find(
    (one) => nameOfFile(one) === name
  )
  if (file !== undefined) return file
  throw new CliError(
    'FILE_UNREADABLE',
    `the project in this folder has no workflow ${name}; name its file`
  )
}

async function readSaved(file: string, name: string, id: string): Promise<SavedRun> {
  const invalid = (why: string) => new CliError('FILE_INVALID', `${file} ${why}`, { file })
  const text = await readText(file, JOURNAL_FILE_BYTES)
  if (parsedBytesOf(text) > CONTENT_HEAP_BYTES) throw invalid(NEEDS_HEAP)
  let saved: Partial<SavedRun>
  try {
    saved = { ...(fromJson(parseJsonText(text, 'it')) as object) }
  } catch (error) {
    throw error instanceof ModelError ? invalid(`is no journal: ${error.message}`) : error
  }
  const { workflow, entries, status } = saved
  const isEntry = (entry: Partial<JournalEntry> | null) =>
    Array.isArray(entry?.began) && Math.abs(Number(entry.at)) < LATEST_TIME_MS
  if (!Array.isArray(entries) || entries[0]?.type !== 'start' || !entries.every(isEntry) || !status)
    throw invalid('is not what "halley run journal" prints')
  if (workflow !== name || saved.id !== id)
    throw invalid(`is the journal of ${workflow}/${saved.id}`)
  return saved as SavedRun
}

function showInput({ type, step, name, error }: JournalEntry): string {
  if (type === 'outcome')
    return `step ${step} ${error === undefined ? 'answers' : `fails with ${error.code}`}`
  return type === 'timer' ? 'time has passed' : `${type} ${name ?? ''}`.trim()
}

function showStep({ step, kind, name }: Step): string {
  return `step ${step}: ${kind} ${name}`.trim()
}
