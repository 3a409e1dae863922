// Executes one run of an experiment (one variant with one seed), and stores its results. Runs are
// stored separately, so that an experiment can be resumed after an interruption, or extended later:
//
//   runs/ID.lookups.gz     its rows, as they appear in lookups.jsonl
//   runs/ID.nodes.gz       the same for nodes.jsonl
//   runs/ID.json           its metrics, curves and objects' rows; it appears last, so a run counts
//                          only if it is complete
//
// The id is a hash of everything that determines the result: the version of Halley, the variant,
// its settings, the seed and the data files.
import {
  closeSync,
  createReadStream,
  existsSync,
  openSync,
  renameSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { createGunzip, gzipSync } from 'node:zlib'
import type { Mutable } from '@halley/basics'
import { steadyMs, wallMs } from '@halley/clock'
import { readForParsing } from '@halley/clock/files'
import { parsedBytesOf } from '@halley/model'
import { DataError, LabError } from '../errors.ts'
import type { ExperimentRun } from '../experiment/read.ts'
import type { DataSummary } from '../overlay/data-file.ts'
import {
  type LookupRow,
  type NodeRow,
  type ObjectResults,
  type Recorder,
  type Runner,
  rounded
} from '../rows.ts'
import { type Digest, Tally } from './metrics.ts'
import { objectWarnings, withObjects } from './objects.ts'
import { LookupSampler, type Scene } from './replay.ts'

/** A pending run. */
export interface Task extends Pick<ExperimentRun, 'variant' | 'seed' | 'settings'> {
  readonly id: string
  /** The folder `runs`. */
  readonly folder: string
  /** Metrics that the experiment asks for, besides those that every run has. */
  readonly asked: readonly string[]
}

/** A finished run. */
export interface Finished extends Digest {
  readonly scene: Scene
  readonly objects?: ObjectResults | undefined
  readonly asked: readonly string[]
  /** What the runner has warned of. */
  readonly warnings: readonly string[]
  /** What the run has taken from its data files. */
  readonly data?: readonly DataSummary[]
  /** The size of its rows as text. */
  readonly bytes: { readonly lookups: number; readonly nodes: number }
  /** An ISO date. */
  readonly began: string
  readonly seconds: number
}

export type Rows = keyof Finished['bytes']

export function rowsFile({ folder, id }: Pick<Task, 'folder' | 'id'>, rows: Rows): string {
  return join(folder, `${id}.${rows}.gz`)
}

/** The suffix of an unfinished run's files. It follows the writer's process id. */
export const PARTIAL = '.partial'

export async function execute(
  task: Task,
  runner: Runner,
  signal: AbortSignal,
  progress: (share: number) => void
): Promise<Finished> {
  const [beganMs, began] = [steadyMs(), new Date(wallMs()).toISOString()]
  const { variant, seed, settings, asked, folder, id } = task
  const partial = (name: string) => join(folder, `${name}.${process.pid}${PARTIAL}`)
  const tally = new Tally(settings.phases)
  const warnings: string[] = []
  const data: DataSummary[] = []
  const lookups = new RowWriter(partial(`${id}.lookups`))
  const nodes = new RowWriter(partial(`${id}.nodes`))
  const sampler = new LookupSampler()
  let objects: ObjectResults | undefined
  const recorder: Mutable<Recorder> = {
    lookup: (row) => {
      const short = { ...row, at: rounded(row.at), ms: rounded(row.ms) }
      tally.lookup(short)
      sampler.lookup(short)
      if (sampler.isOver) delete recorder.step
      lookups.add({ variant, seed, ...short })
    },
    step: (step) => sampler.step(step),
    node: (row) => {
      tally.node(row)
      sampler.node(row)
      nodes.add({ variant, seed, ...row })
    },
    objects: (results) => {
      objects = results
      warnings.push(...objectWarnings(results))
    },
    warn: (text) => warnings.push(text),
    read: (summary) => data.push(summary),
    progress
  }
  try {
    await runner(settings, seed, recorder, signal)
    // A run that has reported its objects is complete, even if it was stopped.
    if (objects === undefined) signal.throwIfAborted()
    lookups.flush()
    nodes.flush()
  } finally {
    lookups.close()
    nodes.close()
  }
  const bytes = { lookups: lookups.bytes, nodes: nodes.bytes }
  const seconds = (steadyMs() - beganMs) / 1_000
  const finished = {
    ...withObjects(tally.digest(asked), objects, asked),
    objects,
    scene: sampler.scene(),
    asked,
    warnings,
    data,
    bytes,
    began: objects?.began ?? began,
    seconds
  }
  renameSync(partial(`${id}.lookups`), rowsFile(task, 'lookups'))
  renameSync(partial(`${id}.nodes`), rowsFile(task, 'nodes'))
  // An interrupted run gets no ID.json, so that the next command does not count it as finished.
  if (objects?.isPartial) return finished
  writeFileSync(partial(id), JSON.stringify(finished), { flush: true })
  renameSync(partial(id), join(folder, `${id}.json`))
  return finished
}

/** @param error what the runner threw; if it crossed threads, only its message survives */
export function failureOf({ variant, seed }: Task, error: unknown): LabError {
  const why = error instanceof Error ? error.message : String(error)
  if (error instanceof DataError) return new LabError('DATA_INVALID', why, { variant }, error)
  return new LabError(
    'RUN_FAILED',
    `the run of '${variant}' with seed ${seed} failed: ${why}`,
    { variant, seed },
    error
  )
}

/**
 * The stored result of a run, or undefined. If the experiment now asks for other metrics than it
 * did then, they are computed from the run's rows.
 */
export async function findFinished(task: Task): Promise<Finished | undefined> {
  const file = join(task.folder, `${task.id}.json`)
  if (!existsSync(file)) return undefined
  const finished: Finished = await readForParsing(file, parsedBytesOf)
    .then(JSON.parse)
    .catch((error: Error) => {
      const message = `cannot read ${file}: ${error.message}`
      throw new LabError('RESULTS_INVALID', message, { folder: task.folder }, error)
    })
  if (task.asked.join() === finished.asked.join()) return finished
  const tally = new Tally(task.settings.phases)
  for await (const row of readRows<LookupRow>(rowsFile(task, 'lookups'))) tally.lookup(row)
  for await (const row of readRows<NodeRow>(rowsFile(task, 'nodes'))) tally.node(row)
  return { ...finished, ...withObjects(tally.digest(task.asked), finished.objects, task.asked) }
}

/** The rows of all runs in a result folder. A large table is compressed. */
export function readResultRows<Row>(folder: string, rows: Rows): AsyncGenerator<Row> {
  const plain = join(folder, `${rows}.jsonl`)
  return readRows(existsSync(plain) ? plain : `${plain}.gz`)
}

async function* readRows<Row>(file: string): AsyncGenerator<Row> {
  const bytes = createReadStream(file)
  const input = file.endsWith('.gz') ? bytes.pipe(createGunzip()) : bytes
  try {
    for await (const line of createInterface({ input })) yield JSON.parse(line) as Row
  } finally {
    // The consumer may have stopped early.
    bytes.destroy()
  }
}

const CHUNK = 1_000_000

/**
 * Writes compressed lines. The writes are synchronous, because a simulated run may not yield to the
 * event loop before it ends.
 */
class RowWriter {
  bytes = 0
  readonly #file: number
  #text = ''

  constructor(path: string) {
    this.#file = openSync(path, 'w')
  }

  add(row: object): void {
    this.#text += `${JSON.stringify(row)}\n`
    if (this.#text.length >= CHUNK) this.flush()
  }

  close(): void {
    closeSync(this.#file)
  }

  flush(): void {
    const bytes = Buffer.from(this.#text)
    this.bytes += bytes.length
    this.#text = ''
    writeFileSync(this.#file, gzipSync(bytes, { level: 3 }))
  }
}
