// Runs one job: a step (a check that is a program of its own, steps.ts), or some test files.
// Whatever the job does, it ends with a result, and none of its processes is left.
//
// Node has a time limit for single tests, but none for files. Its own runner waits forever if a
// file loops, leaves something open, or starts a process that holds its output. So each job has a
// process group of its own, which is ended as a whole.
import type { ChildProcess } from 'node:child_process'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { cpuSecondsOfChildren } from './cpu.ts'
import { endGroup, giveWay, startGroup } from './group.ts'
import { type Cost, type Failure, NEWS_DESCRIPTOR, type News, type Skip } from './news.ts'
import { limitStart } from './start-limit.ts'

export const TIERS = ['quick', 'long', 'release'] as const
export type Tier = (typeof TIERS)[number]

export interface Job {
  readonly name: string
  /** The program and its arguments. `node` is the Node of the runner. */
  readonly command: readonly string[]
  /** Variables besides those of the runner. */
  readonly env?: Readonly<Record<string, string>>
  /**
   * The job is ended after this time. For test files, the time begins again whenever a test begins
   * or ends.
   */
  readonly minutes: number
  /**
   * How long its process may be idle before the tests of a file start (start-limit.ts). Default:
   * START_S.
   */
  readonly startSeconds?: number
  /** The test files that the command runs. A step has none, and its exit code is its verdict. */
  readonly files?: readonly string[]
  /**
   * Nothing in the job depends on real time, so it may run on the CPU time that other jobs leave
   * (schedule.ts).
   */
  readonly isFiller?: true
  /** Returns why the job cannot run on this machine, if so. */
  readonly skip?: () => string | undefined
}

export interface Result {
  readonly job: Job
  readonly passed: number
  readonly failures: readonly Failure[]
  readonly skips: readonly Skip[]
  readonly costs: readonly Cost[]
  /** The file that has its output. */
  readonly log: string
  output(): string
}

export interface Observer {
  onStart?(child: ChildProcess): void
  onFailure?(): void
}

/** A job of test files is ended if no test begins or ends for this long. */
const SILENCE_S = Number(process.env.TEST_SILENCE_SECONDS ?? 600)

/**
 * The time limit of a single test. It is shorter than `SILENCE_S`, because a test that times out
 * gives a more useful message than a job that is ended.
 */
const TEST_MS = 9 * 60_000

const START_S = 10

/** How long child processes may hold the output of a job that has ended. */
const GRACE_MS = SILENCE_S * 50

/** How much of the output of a failed process becomes its message. */
const END_LINES = 25

const TEST_PROCESS = join(import.meta.dirname, 'test-process.ts')

/**
 * Selects tests by their tag (support/release.ts). The runner's own tests always run, and their
 * names end with that of a file.
 */
const SELECTIONS = {
  all: [],
  untagged: ['--test-skip-pattern=\\[release\\]$'],
  tagged: ['--test-name-pattern=(\\[release\\]|\\.ts)$']
}

/** @param tests a selection, or the names of the tests to run */
export function jobOfFiles(
  files: readonly string[],
  tests: keyof typeof SELECTIONS | readonly string[] = 'all'
): Job {
  const selection =
    typeof tests === 'string'
      ? SELECTIONS[tests]
      : [
          ...SELECTIONS.untagged,
          ...['\\.ts$', ...tests.map((name) => `^${RegExp.escape(name.trim())}$`)].map(
            (pattern) => `--test-name-pattern=${pattern}`
          )
        ]
  const reporters = ['spec', import.meta.resolve('./reporter.ts')].flatMap((reporter) => [
    `--test-reporter=${reporter}`,
    '--test-reporter-destination=stdout'
  ])
  return {
    name: files.length === 1 ? `${files[0]}` : `${files[0]} and ${files.length - 1} more`,
    command: [
      'node',
      `--test-timeout=${TEST_MS}`,
      ...selection,
      ...reporters,
      TEST_PROCESS,
      ...files
    ],
    minutes: SILENCE_S / 60,
    files
  }
}

export async function runJob(
  job: Job,
  log: string,
  signal: AbortSignal,
  observer: Observer = {}
): Promise<Result> {
  writeFileSync(log, '')
  const output = () => readFileSync(log, 'utf8')
  const result = {
    job,
    passed: 0,
    failures: [] as Failure[],
    skips: [] as Skip[],
    costs: [] as Cost[],
    log,
    output
  }
  const reason = job.skip?.()
  if (reason !== undefined) return { ...result, skips: [{ where: job.name, reason }] }

  let isFinished = false
  const { fault, exit, cost } = await supervise(job, log, signal, observer, (news) => {
    if (news.passed) result.passed++
    if (news.failed) result.failures.push(news.failed)
    if (news.skipped) result.skips.push(news.skipped)
    if (news.cost) result.costs.push(news.cost)
    isFinished ||= news.finished === true
  })
  const fail = (message: string) => result.failures.push({ where: job.name, message })
  const ending = () => output().trimEnd().split('\n').slice(-END_LINES).join('\n')
  if (fault !== undefined) fail(job.files ? fault : `${fault}\n${ending()}`)
  else if (job.files && !isFinished) fail(`ended with ${exit} before its last test\n${ending()}`)
  else if (exit !== 'exit code 0' && result.failures.length === 0)
    fail(`ended with ${exit}\n${ending()}`)
  else if (!job.files) result.passed++
  if (!job.files) result.costs.push(cost)
  return result
}

/**
 * The CPU time of all jobs that have ended. Linux shows only the total of all children, so a job's
 * own time is the increase at its exit.
 */
let chargedSeconds = 0

/** Runs the process group. A `fault` says why it had to be ended. */
async function supervise(
  {
    name,
    command: [program = '', ...words],
    env,
    minutes,
    files,
    isFiller,
    startSeconds = START_S
  }: Job,
  log: string,
  signal: AbortSignal,
  observer: Observer,
  onNews: (news: News) => void
): Promise<{ fault: string | undefined; exit: string; cost: Cost }> {
  const startedAt = process.uptime()
  const child = startGroup(program === 'node' ? process.execPath : program, words, {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe', files ? 'pipe' : 'ignore']
  })
  observer.onStart?.(child)
  if (isFiller) giveWay(child)
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (bytes) => appendFileSync(log, bytes))

  const { promise: over, resolve: end } = Promise.withResolvers<string | undefined>()
  let running: readonly string[] = []
  const where = () =>
    running.length === 0 ? 'outside of a test' : `in the test "${running.join('" > "')}"`
  const limit = setTimeout(() => {
    end(
      files
        ? `was ended after ${minutes * 60} s of silence ${where()}`
        : `was ended after ${minutes} minutes`
    )
  }, minutes * 60_000)
  const interrupt = () => end(files ? `was interrupted ${where()}` : 'was interrupted')
  signal.addEventListener('abort', interrupt)
  let liftStartLimit = () => {}
  const expectStart = (obstacle: string) => {
    liftStartLimit()
    liftStartLimit = limitStart(child.pid as number, startSeconds, (what) =>
      end(
        `could not start its tests on Node ${process.versions.node}: ${obstacle}. The process has ${what}.`
      )
    )
  }
  if (files) {
    expectStart('node:test does not run the first test')
    createInterface({ input: child.stdio[NEWS_DESCRIPTOR] as Readable }).on('line', (line) => {
      const news = JSON.parse(line) as News
      limit.refresh()
      if (news.starting) expectStart(news.starting)
      if (news.started) liftStartLimit()
      running = news.running ?? running
      if (news.open)
        end(`continued after its last test. What it left open: ${news.open.join(', ')}`)
      onNews(news)
      if (news.failed) observer.onFailure?.()
    })
  }

  let exit = ''
  let cpuSeconds = 0
  child.once('error', (error) => end(`could not be started: ${error.message}`))
  child.once('exit', (code, killedBy) => {
    exit = killedBy ?? `exit code ${code}`
    cpuSeconds = (cpuSecondsOfChildren() ?? 0) - chargedSeconds
    chargedSeconds += cpuSeconds
    setTimeout(
      () => end('has ended, but a process that it started holds its output'),
      GRACE_MS
    ).unref()
  })
  child.once('close', () => end(undefined))

  const fault = await over
  clearTimeout(limit)
  liftStartLimit()
  signal.removeEventListener('abort', interrupt)
  endGroup(child)
  for (const stream of child.stdio) stream?.destroy()
  return { fault, exit, cost: { name, cpuSeconds, wallSeconds: process.uptime() - startedAt } }
}
