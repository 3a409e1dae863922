// Runs an experiment, and writes its result folder:
//
//   manifest.json            what was run, and a hash of each file; it appears last, so a folder
//                            that has it is complete
//   experiment.yaml, data/   the experiment, and the files that it names
//   lookups.jsonl            a line for each lookup; a large one is compressed: lookups.jsonl.gz
//   nodes.jsonl              a line for each node
//   rows.csv, failures.csv   what objects have measured, and why their handlers failed
//   summary.csv              a row for each run, a column for each metric
//   plots/, report.html      each plot as SVG, and its data as CSV
//   machine.json, runs/      where and how fast it ran, and the data for resuming or extending it;
//                            not reproducible
//   observations/            from a running network: each observation as it has arrived
//                            (../objects/journal.ts)
//   interrupted/             from a running network: the results of earlier commands that were
//                            interrupted (live.ts)
import { createHash } from 'node:crypto'
import { createReadStream, createWriteStream } from 'node:fs'
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { availableParallelism, cpus } from 'node:os'
import { basename, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import { wallMs } from '@halley/clock'
import { sha256 } from '@halley/model'
import about from '../../package.json' with { type: 'json' }
import { LabError } from '../errors.ts'
import type { Experiment } from '../experiment/read.ts'
import { Journal, OBSERVATIONS } from '../objects/journal.ts'
import { type RunningNetwork, runnerIn } from '../objects/network.ts'
import type { Runner } from '../rows.ts'
import { runnerFor } from '../runners.ts'
import { type Data, readData, removeOldData, standalone, withCopies, writeData } from './data.ts'
import { figuresOf } from './figures.ts'
import { claim, earlierRuns, setAside } from './live.ts'
import { MANIFEST, type Manifest, RESULT_FILES, RUNS, readManifest } from './manifest.ts'
import { objectTables } from './objects.ts'
import { dataOf, draw } from './plot.ts'
import { Progress } from './progress.ts'
import { reportOf } from './report.ts'
import {
  execute,
  type Finished,
  failureOf,
  findFinished,
  PARTIAL,
  type Rows,
  rowsFile,
  type Task
} from './runs.ts'
import { csvOf, type Study, variantsOf } from './summary.ts'
import { runOnThreads } from './threads.ts'
import { warningsOf } from './warnings.ts'

export interface RunOptions {
  readonly folder: string
  readonly on: Study['on']
  /** Overrides the runner that the settings select. Used for crawls. */
  readonly runner?: Runner
  /**
   * Further files of such a runner, by name, each in pieces, or undefined if the runner has written
   * it. Called after the runs.
   */
  readonly files?: () => Readonly<Record<string, Iterable<string> | undefined>>
  /** Further sections of its report, as HTML. */
  readonly sections?: () => readonly string[]
  /** Where measuring objects are put, with `on: 'network'`. */
  readonly network?: RunningNetwork | undefined
  /** Whether another experiment's results in the folder may be overwritten. */
  readonly replace: boolean
  /** Threads for simulated runs. */
  readonly threads?: number | undefined
  /** The text of the experiment file. */
  readonly text: string
  readonly signal: AbortSignal
  readonly progress: (progress: Progress) => void
}

const { version } = about

/** Increases when the format of the files in `runs` changes, so that older runs are not reused. */
const RUN_FORMAT = 4

/** Larger tables of rows are compressed. Spreadsheets and editors have trouble with them anyway. */
const LARGE_BYTES = 64_000_000

/**
 * Executes the runs that the folder does not have yet, and writes the results of all runs. An
 * interrupted measurement in a running network gives the results that it has (`interrupted`).
 * @throws LabError, or the signal's reason; finished runs are kept, and the next call resumes from
 *   there
 */
export async function runExperiment(experiment: Experiment, options: RunOptions): Promise<Study> {
  const { folder, on, runner, network } = options
  const data = await readData(runner === undefined ? experiment.runs : [])
  const asked = [
    ...new Set([...experiment.measure, ...experiment.expect.map(({ metric }) => metric)])
  ]
  const tasks = experiment.runs.map(({ variant, seed, settings }): Task => {
    const inputs = [version, RUN_FORMAT, network?.nodes ?? on, variant, seed, settings]
    const id = sha256(JSON.stringify(inputs, (_, value) => data.get(value)?.hash ?? value))
    return { variant, seed, settings, id: id.slice(0, 20), folder: join(folder, RUNS), asked }
  })
  const clear = await inspect(options, tasks, data)
  const release = network && (await writing(folder, () => claim(folder)))
  try {
    return await complete(experiment, options, tasks, data, await writing(folder, clear))
  } finally {
    await release?.()
  }
}

/** Executes the missing runs, and writes the results. */
async function complete(
  experiment: Experiment,
  options: RunOptions,
  tasks: readonly Task[],
  data: Data,
  caveats: string[]
): Promise<Study> {
  const { folder, on, signal, network } = options
  const finished = new Map<Task, Finished>()
  for (const task of tasks) {
    const found = await findFinished(task)
    if (found !== undefined) finished.set(task, found)
  }
  if (on !== 'sim') caveats.push(...earlierRuns([...finished.values()], tasks.length))
  const progress = new Progress(tasks, finished, options.progress)
  options.progress(progress)
  const rest = tasks.filter((task) => !finished.has(task))
  try {
    if (on === 'sim')
      await runOnThreads(rest, options.threads ?? availableParallelism(), progress, signal)
    else await runHere(rest, progress, options)
  } catch (error) {
    // Only an interrupted measurement in a running network continues, with the runs that it has.
    if (network === undefined || error !== signal.reason || finished.size === 0) throw error
  } finally {
    await removePartial(join(folder, RUNS))
  }
  const done = tasks.filter((task) => finished.has(task))
  const results = done.map((task) => finished.get(task) as Finished)
  const missing = tasks.length - done.length
  if (missing > 0)
    caveats.push(
      `${missing} of ${tasks.length} runs are missing, because the command was interrupted.`
    )
  const isInterrupted = missing > 0 || results.some(({ objects }) => objects?.isPartial)
  const runs = experiment.runs.filter((_, at) => finished.has(tasks[at] as Task))
  const study = {
    data: summariesOf(done, results, data),
    ...{
      experiment: { ...experiment, runs },
      on,
      version,
      caveats,
      variants: variantsOf(runs, results)
    },
    ...(isInterrupted && { interrupted: new Date(wallMs()).toISOString() })
  }
  await writing(folder, async () => {
    await write(study, options, done, results, data)
    for (const [task, { objects }] of finished)
      if (!objects?.isOpen) new Journal(folder, task.id).close()
  })
  return study
}

/**
 * Runs the tasks in this thread, one at a time, because runs with real nodes would disturb each
 * other.
 */
async function runHere(
  tasks: readonly Task[],
  progress: Progress,
  options: RunOptions
): Promise<void> {
  const { folder, signal, network } = options
  for (const task of tasks) {
    signal.throwIfAborted()
    const runner =
      options.runner ??
      (network
        ? runnerIn(network, new Journal(folder, task.id))
        : await runnerFor(task.settings, 'local'))
    const note = (share: number) => progress.note(task, share)
    const finished = await execute(task, runner, signal, note).catch((error) => {
      // A failure to save observations is reported even after Ctrl-C.
      if (network === undefined) signal.throwIfAborted()
      throw error === signal.reason ? error : failureOf(task, error)
    })
    progress.finish(task, finished)
    if (finished.objects?.isPartial) return
  }
}

/**
 * A line for each data file. It has the name of the file's copy, so that the report is the same on
 * every machine.
 */
function summariesOf(tasks: readonly Task[], results: readonly Finished[], copies: Data): string[] {
  const lines = tasks.flatMap(({ settings }, at) =>
    (results[at]?.data ?? []).map(({ of, text }) => {
      const path = of === 'latency' ? settings.latency.file : settings.phases[0]?.churn.trace
      return `${basename(copies.get(path)?.name ?? of)}: ${text}`
    })
  )
  return [...new Set(lines)]
}

/** Reports an error of the system, such as a full disk, as FILE_UNWRITABLE. */
async function writing<T>(folder: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (error instanceof LabError || code === undefined) throw error
    throw new LabError(
      'FILE_UNWRITABLE',
      `cannot write the folder ${folder}: ${message}`,
      { folder },
      error
    )
  }
}

/**
 * A marker file in `runs`. A folder without it might not be the lab's, so nothing in it is
 * replaced.
 */
const MARK = 'README.txt'
const MARK_TEXT = `The runs of an experiment. With them, "halley lab run" resumes after an interruption, and extends the results.\n`

/**
 * Refuses a folder whose contents would be lost.
 * @returns a function that creates or clears the folder, and returns notes for the user
 */
async function inspect({ folder, replace }: RunOptions, tasks: readonly Task[], data: Data) {
  const runs = join(folder, RUNS)
  const refuse = (why: string) => new LabError('RESULTS_TAKEN', `${folder} has ${why}`, { folder })
  const present = await readdir(folder).catch((): string[] => [])
  const kept = await readdir(runs).catch((): string[] => [])
  const manifest = await readManifest(folder).catch(() => undefined)
  const hasResults = manifest?.halley !== undefined && manifest.interrupted === undefined
  const isOurs = kept.includes(MARK) || manifest?.halley !== undefined
  if (!isOurs && present.some((name) => name !== OBSERVATIONS))
    throw refuse('other files; name a new folder with --out')
  // `before` are the finished runs in the folder, and `others` those that are not this
  // experiment's.
  const ids = new Set(tasks.map(({ id }) => `${id}.json`))
  const before = kept.filter((name) => name.endsWith('.json'))
  const others = before.filter((name) => !ids.has(name))
  const instead = 'name another folder with --out, or replace them with --replace'
  if (!replace && others.length > 0)
    throw refuse(
      'results that this file would not give, because the file, its data or Halley have changed since ' +
        `(${others.length} of ${before.length} runs); ${instead}`
    )
  if (!replace && hasResults && before.length === 0)
    throw refuse(`results that cannot be extended, because ${RUNS} was deleted; ${instead}`)
  return async (): Promise<string[]> => {
    const notes =
      manifest?.interrupted === undefined ? [] : [await setAside(folder, manifest.interrupted)]
    await removeOldData(folder, Object.keys(manifest?.data ?? {}), data)
    // This experiment's own runs are kept, so that the same command resumes after an interruption.
    if (replace && (others.length > 0 || hasResults)) {
      await rm(join(folder, MANIFEST), { force: true })
      await rm(runs, { recursive: true, force: true })
    }
    if (replace) for (const { id } of tasks) new Journal(folder, id).close()
    await mkdir(runs, { recursive: true })
    await writeFile(join(runs, MARK), MARK_TEXT)
    return notes
  }
}

/**
 * Removes the unfinished files of this command, and of killed ones. Another command may still be
 * writing its own.
 */
async function removePartial(runs: string): Promise<void> {
  for (const name of (await readdir(runs)).filter((name) => name.endsWith(PARTIAL))) {
    // The name ends with `.PID.partial` (runs.ts).
    const writer = Number(name.split('.').at(-2))
    if (writer === process.pid || hasEnded(writer)) await rm(join(runs, name), { force: true })
  }
}

function hasEnded(pid: number): boolean {
  try {
    // The signal 0 only tests whether the process exists.
    return !process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH'
  }
}

async function write(
  study: Study,
  { folder, text: given, files, sections, runner }: RunOptions,
  tasks: readonly Task[],
  finished: readonly Finished[],
  data: Data
): Promise<void> {
  const { experiment, on } = study
  // No path of this machine appears in the results.
  const variants = study.variants.map((one) => ({
    ...one,
    settings: withCopies(one.settings, data)
  }))
  for (const name of [MANIFEST, ...RESULT_FILES])
    await rm(join(folder, name), { recursive: true, force: true })
  const results: Record<string, string> = {}
  for (const rows of ['lookups', 'nodes'] as const) {
    const bytes = finished.reduce((sum, one) => sum + one.bytes[rows], 0)
    const name = `${rows}.jsonl${bytes > LARGE_BYTES ? '.gz' : ''}`
    results[name] = await joinRows(join(folder, name), tasks, rows)
  }
  const add = async (name: string, content: string) => {
    await writeFile(join(folder, name), content)
    results[name] = sha256(content)
  }
  for (const [name, pieces] of Object.entries(files?.() ?? {})) {
    const hash = createHash('sha256')
    if (pieces !== undefined) await pipeline(pieces, createWriteStream(join(folder, name)))
    for await (const chunk of createReadStream(join(folder, name))) hash.update(chunk)
    results[name] = hash.digest('hex')
  }
  const figures = figuresOf(study)
  await add('summary.csv', csvOf(variants))
  for (const [name, content] of objectTables(variants)) await add(name, content)
  await mkdir(join(folder, 'plots'))
  for (const figure of figures) {
    await add(`plots/${figure.name}.svg`, draw(figure))
    await add(`plots/${figure.name}.csv`, dataOf(figure))
  }
  await add('report.html', reportOf({ ...study, variants }, figures, sections?.()))
  const text = runner !== undefined ? given : standalone(given, experiment, data)
  await writeFile(join(folder, 'experiment.yaml'), text)
  await writeData(folder, data)
  const machine = {
    finished: new Date(wallMs()).toISOString(),
    node: process.version,
    system: `${process.platform} ${process.arch}`,
    processor: `${availableParallelism()} × ${cpus()[0]?.model ?? 'unknown'}`,
    seconds: tasks.map(({ variant, seed }, at) => ({
      variant,
      seed,
      began: finished[at]?.began,
      seconds: finished[at]?.seconds
    }))
  }
  await writeFile(join(folder, 'machine.json'), JSON.stringify(machine, null, 2))
  const manifest: Manifest = {
    halley: version,
    on,
    ...(study.interrupted !== undefined && { interrupted: study.interrupted }),
    title: experiment.title,
    ...(experiment.source !== undefined && { source: experiment.source }),
    experiment: sha256(text),
    data: Object.fromEntries([...data.values()].map(({ name, hash }) => [name, hash])),
    variants: variants.map(({ name, settings, results: runs }) => ({
      name,
      settings,
      runs: runs.map(({ seed, metrics }) => ({ seed, metrics }))
    })),
    warnings: warningsOf(study),
    results,
    notCompared: ['machine.json', `${RUNS}/`]
  }
  await writeFile(join(folder, MANIFEST), `${JSON.stringify(manifest, null, 2)}\n`)
}

/** Joins the rows of all runs into one file. @returns the hash of its text */
async function joinRows(file: string, tasks: readonly Task[], rows: Rows): Promise<string> {
  const hash = createHash('sha256')
  const text = async function* () {
    for (const task of tasks)
      for await (const chunk of createReadStream(rowsFile(task, rows)).pipe(createGunzip())) {
        hash.update(chunk)
        yield chunk
      }
  }
  // Concatenated gzip files form a valid gzip file.
  const compressed = async function* () {
    for (const task of tasks) yield* createReadStream(rowsFile(task, rows))
  }
  if (file.endsWith('.gz')) {
    // The text is read only for its hash.
    for await (const _ of text());
    await pipeline(compressed, createWriteStream(file))
  } else await pipeline(text, createWriteStream(file))
  return hash.digest('hex')
}
