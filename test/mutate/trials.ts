// Runs tests in the copy of the checkout: first without a mutant, to see what each test reaches,
// and then with each mutant those that reach it.
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Job, jobOfFiles, runJob } from '../runner/job.ts'
import { type Failure, LOADING } from '../runner/news.ts'
import { processOf } from '../runner/tiers.ts'
import type { Copy } from './copy.ts'
import { LAUNCHER } from './graph.ts'
import { type Mutant, withMutant } from './mutants.ts'
import type { Entry } from './probe.ts'

/**
 * A mutant counts as hanging if a test, or the loading of a file, takes longer than this factor
 * times the slowest duration without the mutant, plus the margin.
 */
const HANG_FACTOR = 3
const HANG_MARGIN_MS = Number(process.env.MUTANT_MARGIN_SECONDS ?? 10) * 1_000

/**
 * At most this many test files share a process. More would save loading, but the time limit of a
 * mutant is checked only between processes.
 */
const FILES_AT_ONCE = 4

/** A test file that passes without a mutant. */
interface Surveyed {
  readonly loadMs: number
  /** The duration of each test, by its name. */
  readonly tests: Map<string, number>
  /**
   * The names of the tests that reach each mutant, by its id. `all` means that the mutant was
   * reached outside of a test, or in another thread, so that any test of the file may depend on it.
   */
  readonly reached: Map<string, Set<string> | 'all'>
  /**
   * Set if some of the file's tests fail when they run without the others. It then always runs
   * whole.
   */
  isIndivisible?: true
}

/** The names of the tests to run, by file. */
type Selection = ReadonlyMap<string, ReadonlySet<string> | 'all'>

export type Verdict =
  | { readonly is: 'caught'; readonly by: string; readonly suspects: Selection }
  /** `untried` counts the files that reach the mutant, but that did not run for lack of time. */
  | { readonly is: 'survived'; readonly untried: number }
  | { readonly is: 'unreached' }

export class Trials {
  readonly surveyed = new Map<string, Surveyed>()
  readonly #copy: Copy
  readonly #launchers: ReadonlyMap<string, unknown>
  readonly #signal: AbortSignal
  /** How many mutants of a source each test file has caught. */
  readonly #catches = new Map<string, number>()

  /** @param launchers the files that may start `halley` */
  constructor(copy: Copy, launchers: ReadonlyMap<string, unknown>, signal: AbortSignal) {
    this.#copy = copy
    this.#launchers = launchers
    this.#signal = signal
  }

  /** Takes the first file from the queue, and the next ones that may share its process. */
  takeBatch(queue: string[]): string[] {
    const kindOf = (file: string) => `${this.#launchers.has(file)} ${processOf(file)}`
    const kind = kindOf(queue[0]!)
    const batch = queue
      .slice(0, 2 * FILES_AT_ONCE)
      .filter((file) => kindOf(file) === kind)
      .slice(0, FILES_AT_ONCE)
    for (const file of batch) queue.splice(queue.indexOf(file), 1)
    return batch
  }

  /** Runs the files without a mutant. Returns the failures of those that cannot be used. */
  async survey(files: readonly string[]): Promise<Failure[]> {
    const log = join(this.#copy.folder, 'reached.log')
    writeFileSync(log, '')
    const env = {
      HALLEY_REACHED: log,
      HALLEY_MUTATOR: String(process.pid),
      NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import=${import.meta.resolve('./probe.ts')}`
    }
    const { failures } = await this.#run({ ...jobOfFiles(files, 'untagged'), env })
    if (failures.length === 0) this.#learn(files, readFileSync(log, 'utf8'))
    if (failures.length === 0 || files.length === 1) return failures.slice(0, 1)
    const culprits = files.filter((file) => failures[0]!.where.startsWith(`${file}:`))
    const others = files.filter((file) => !culprits.includes(file))
    const left = culprits.length > 0 ? [failures[0]!] : []
    for (const batch of culprits.length > 0 ? [others] : others.map((file) => [file]))
      left.push(...(await this.survey(batch)))
    return left
  }

  /** Fills `surveyed` from the log that probe.ts wrote while `files` ran, in this order. */
  #learn(files: readonly string[], log: string): void {
    const entries = log.split('\n').flatMap((line): Entry[] => (line ? [JSON.parse(line)] : []))
    const loadings = files.map((file) => `${LOADING}${file}`)
    // In another batch, any of the files may be the one that loads their common modules.
    const loadMs = entries.reduce(
      (sum, { ended }) => sum + (ended && loadings.includes(ended[0]) ? ended[1] : 0),
      0
    )
    const all = files.map((): Surveyed => ({ loadMs, tests: new Map(), reached: new Map() }))
    let loadedCount = 0
    let isLoading = true
    for (const { ids, tests = [], ended } of entries) {
      // The entries of other threads name no test, so a loading lasts until its end is reported.
      isLoading ||= tests.some((name) => loadings.includes(name))
      if (isLoading) {
        // A module runs only once, so the later files may depend on it too.
        for (const { reached } of all.slice(loadedCount))
          for (const id of ids) reached.set(id, 'all')
        if (ended) {
          loadedCount++
          isLoading = false
        }
        continue
      }
      const current = all[loadedCount - 1]!
      if (ended) current.tests.set(...ended)
      for (const id of ids) {
        const known = current.reached.get(id) ?? new Set()
        current.reached.set(
          id,
          known === 'all' || tests.length === 0 ? 'all' : known.union(new Set(tests))
        )
      }
    }
    for (const [at, file] of files.entries()) this.surveyed.set(file, all[at]!)
  }

  /**
   * The surveyed files that reach the mutant. That is unknown for a mutant without a switch
   * (mutants.ts), so all are returned for it.
   */
  reaching({ id, text }: Mutant, files: readonly string[]): string[] {
    return files.filter((file) =>
      text ? this.surveyed.has(file) : this.surveyed.get(file)?.reached.has(id)
    )
  }

  /**
   * Runs the tests that reach the mutant, until one fails.
   * @param files the test files, the nearest first
   * @param limitMs after this time, no further process starts
   */
  async judge(mutant: Mutant, files: readonly string[], limitMs: number): Promise<Verdict> {
    const testsOf = (file: string) => {
      const { reached, isIndivisible } = this.surveyed.get(file)!
      return isIndivisible ? 'all' : (reached.get(mutant.id) ?? 'all')
    }
    const catches = (file: string) => this.#catches.get(`${mutant.file} ${file}`) ?? 0
    const queue = this.reaching(mutant, files).sort((a, b) => catches(b) - catches(a))
    if (queue.length === 0) return { is: 'unreached' }
    const until = performance.now() + limitMs
    return withMutant(mutant, async () => {
      do {
        const selection: Selection = new Map(
          this.takeBatch(queue).map((file) => [file, testsOf(file)])
        )
        const failure = await this.#firstFailure(selection)
        if (failure === undefined) continue
        const suspects = suspectsOf(failure, selection)
        for (const file of suspects.keys())
          this.#catches.set(`${mutant.file} ${file}`, catches(file) + 1)
        return { is: 'caught', by: `${failure.where}: ${failure.message.split('\n')[0]}`, suspects }
      } while (queue.length > 0 && performance.now() < until)
      return { is: 'survived', untried: queue.length }
    })
  }

  /**
   * A test may fail only because it ran without the others of its file. So this runs the tests that
   * caught mutants again, without a mutant, and returns the files in which they still fail. Those
   * files run whole from now on.
   */
  async indivisible(selections: readonly Selection[]): Promise<Set<string>> {
    const found = new Set<string>()
    const parts = Map.groupBy(
      selections.flatMap((selection) => [...selection]).filter(([, tests]) => tests !== 'all'),
      ([file]) => file
    )
    for (const [file, own] of parts) {
      const tests = new Set(own.flatMap(([, names]) => [...names]))
      if ((await this.#firstFailure(new Map([[file, tests]]))) === undefined) continue
      this.surveyed.get(file)!.isIndivisible = true
      found.add(file)
    }
    return found
  }

  async #firstFailure(selection: Selection): Promise<Failure | undefined> {
    const chosen = [...selection].map(([file, names]) => {
      const { tests, loadMs } = this.surveyed.get(file)!
      const own = names === 'all' ? [...tests.keys()] : [...names]
      return { own, longestMs: Math.max(loadMs, ...own.map((name) => tests.get(name) ?? 0)) }
    })
    const isWhole = [...selection.values()].every((names) => names === 'all')
    const job = jobOfFiles(
      [...selection.keys()],
      isWhole ? 'untagged' : chosen.flatMap(({ own }) => own)
    )
    const limitMs =
      HANG_FACTOR * Math.max(...chosen.map(({ longestMs }) => longestMs)) + HANG_MARGIN_MS
    return (await this.#run({ ...job, minutes: Math.ceil(limitMs / 1_000) / 60 })).failures[0]
  }

  /** Stops at the first failure. @throws the reason of the signal */
  async #run(job: Job) {
    this.#signal.throwIfAborted()
    // The launcher builds its bundle now, since a test that had to wait for it could time out.
    if (job.files?.some((file) => this.#launchers.has(file)))
      spawnSync(process.execPath, [LAUNCHER, '--version'], { timeout: 300_000 })
    const failed = new AbortController()
    const signal = AbortSignal.any([this.#signal, failed.signal])
    const result = await runJob(job, join(this.#copy.folder, 'tests.log'), signal, {
      onStart: this.#copy.guard,
      onFailure: () => failed.abort()
    })
    this.#copy.guard()
    this.#signal.throwIfAborted()
    return result
  }
}

/** The test that failed, or all that ran if the failure names none of them. */
function suspectsOf({ where }: Failure, selection: Selection): Selection {
  const [file, tests] = [...selection].find(([file]) => where.startsWith(`${file}:`)) ?? []
  if (file === undefined || tests === undefined) return selection
  const named = tests === 'all' ? [] : [...tests].filter((name) => where.endsWith(` ${name}`))
  return new Map([[file, named.length > 0 ? new Set(named) : tests]])
}
