// A run of a workflow as its clients see it: the types, and `runOf`, a thin layer over the methods
// of the run's instance (sandbox/src/guest/workflows/methods.js). The library, the test network and
// the client share this file, so it runs in browsers, too.
//
// A run's journal records each of its inputs as an entry. A replay runs the function again from the
// journal. Cleanup is code that continues after a cancellation.

import { type OptionNames, unknownOption } from '@halley/basics/spelling'
import { retry } from '@halley/clock'
import { backoffMs } from '@halley/model/retries'
import { ORIGIN, type Remote, type Watched } from '../remote.ts'

// biome-ignore lint/suspicious/noExplicitAny: stands for any async function
export type Workflow = (...args: any[]) => Promise<unknown>

/** A workflow whose type is not given. */
export type AnyWorkflow = (...args: unknown[]) => Promise<unknown>

export const RUN_STATES = ['running', 'waiting', 'completed', 'failed', 'cancelled'] as const

/**
 * `running`: a call or a request is in flight. `waiting`: only for time, a signal or another run.
 */
export type RunState = (typeof RUN_STATES)[number]

/** What a list of runs can select: a state, or the runs that have a `cleanupError`. */
export const RUN_FILTERS = [...RUN_STATES, 'cleanup-failed'] as const

export type RunFilter = (typeof RUN_FILTERS)[number]

export interface RunError {
  /**
   * The code of the error that the function threw, if it is written in capitals. Otherwise
   * WORKFLOW_THREW.
   */
  readonly code: string
  /** The message of the error. */
  readonly message: string
  /** The place in the author's files. Visitors do not get it. */
  readonly file?: string
  /** The line in that file, counted from 1. */
  readonly line?: number
  /** The column in that line, counted from 1. */
  readonly column?: number
  /** If that place is a call: where the called method has failed, such as `account.ts:4:20`. */
  readonly thrownAt?: string
}

/** The user, and the instance or run, that has caused something. */
export interface RunCaller {
  /** The id of the user. */
  readonly user?: string
  /** The key of the instance or the run. */
  readonly object?: string
}

export interface RunStatus<Result = unknown, Progress = unknown> {
  /** Whether the run is in progress, and otherwise how it has ended. */
  readonly state: RunState
  /** What the run has last given to `comet.progress`. */
  readonly progress?: Progress
  /** The result of a completed run. */
  readonly result?: Result
  /** The error of a failed or cancelled run. */
  readonly error?: RunError
  /** Set from a cancellation until the run has ended. */
  readonly isCancelling?: true
  /**
   * For a run that has ended: what a cleanup threw, or CLEANUP_ABANDONED if one was cut short.
   * After a cancellation also REQUEST_UNANSWERED, or the error of a run that had failed.
   *
   * It is set even if the function has caught the cleanup's error. After a cancellation, it is also
   * set if a listener throws, if a cleanup exceeds a limit, or if the function throws another error
   * before any cleanup.
   */
  readonly cleanupError?: RunError
  /**
   * The first `cleanupError` among the expired runs with this id, which keeps the id listed.
   * Visitors do not get it.
   */
  readonly inheritedCleanupError?: RunError
  /**
   * After a cancellation: up to eight steps that it has kept from beginning. Visitors do not get
   * them.
   */
  readonly refused?: readonly Pick<Step, 'kind' | 'name'>[]
  /**
   * Up to eight requests that may have taken effect: those without a response after a cancellation,
   * and repetitions that have stayed in doubt. Visitors do not get them.
   */
  readonly unanswered?: readonly Pick<Step, 'kind' | 'name'>[]
  /** Up to eight steps that the run waits for. Visitors do not get them. */
  readonly waitsFor?: readonly Pick<Step, 'kind' | 'name' | 'until'>[]
  /** Who has started it. Visitors do not get that. */
  readonly caller?: RunCaller
  /** The version of the workflow whose code the run has. */
  readonly version: number
  /** How many steps it has begun. */
  readonly steps: number
  /** Milliseconds since 1970. */
  readonly startedAt: number
  /** When the run last changed, in milliseconds since 1970. */
  readonly updatedAt: number
  /** When the run ended, in milliseconds since 1970. Absent until then. */
  readonly endedAt?: number
}

/** Something that a run awaits. */
export interface Step {
  /** Counts the steps of the run, from 1. */
  readonly step: number
  /** What the run waits for. Later versions may add kinds. */
  readonly kind: 'call' | 'query' | 'fetch' | 'sleep' | 'receive' | 'workflow' | (string & {})
  /**
   * The step's name, such as `order/7 total`, `POST https://pay.example/v1/charges`, or the name of
   * a signal.
   */
  readonly name: string
  /** When a sleep ends, or a `receive` times out. */
  readonly until?: number
  /** A hash of the step's content, which a replay has to repeat. */
  readonly digest: string
}

/** An input of a run, and what the function did when it saw that. */
export interface JournalEntry {
  /** The position of the entry in the journal. */
  readonly index: number
  /** What the run's clock showed, in milliseconds since 1970. */
  readonly at: number
  /**
   * The kind of input: the run's start, the outcome of a step, a signal, a timer, or a
   * cancellation.
   */
  readonly type: 'start' | 'outcome' | 'signal' | 'timer' | 'cancel'
  /** The step that an outcome belongs to. */
  readonly step?: number
  /** The name of a signal. */
  readonly name?: string
  /**
   * The arguments of the start, the result of a call, the status and headers of a response, a
   * signal's value, or why it was cancelled.
   */
  readonly value?: unknown
  /** The body of a response. */
  readonly body?: Uint8Array
  /** Why the step of an outcome has failed. */
  readonly error?: Pick<RunError, 'code' | 'message'>
  /** Further outcomes of this step follow, as of a streamed response. */
  readonly more?: true
  /** Who sent a start, a signal or a cancellation. */
  readonly caller?: RunCaller
  /**
   * In a start: the revision of the engine's rules that the journal follows. Absent means
   * revision 1.
   */
  readonly rules?: number
  /** The size of the entry. */
  readonly bytes: number
  /** The steps that the function began after this input. */
  readonly began: readonly Step[]
  /**
   * The steps that ended without an outcome of their own: sleeps, waits for signals, and what was
   * aborted or cancelled.
   */
  readonly ended: readonly number[]
  /** An operator has discarded this outcome, and the step was performed again. */
  readonly isRetried?: true
  /** The function returned or threw. */
  readonly isEnd?: true
  /** The function has not seen the entry yet, or has failed on it. */
  readonly isNew?: true
}

/**
 * Give `next` and `offset` to get the next page. With an `offset`, that begins with more of the
 * last entry's body.
 */
export interface JournalPage {
  /** The entries, the earliest first. */
  readonly entries: readonly JournalEntry[]
  /** Pass it back to get the next page. Absent on the last page. */
  readonly next?: number
  /**
   * Pass it back with `next`. Present if the next page begins with more of the last entry's body.
   */
  readonly offset?: number
}

/** What methods and other runs can do with a run, as well as clients. */
export interface RunCommands<W extends Workflow = AnyWorkflow> {
  /**
   * Starts the run, unless this id has one already. Its arguments are then ignored, and `isNew` is
   * false.
   */
  start(...args: Parameters<W>): Promise<{
    /** Whether this call has started the run. */
    readonly isNew: boolean
  }>
  /**
   * Waits until the run has ended. Rejects with its error if it has failed, or with RUN_CANCELLED,
   * which tells of a failed cleanup.
   */
  result(): Promise<Awaited<ReturnType<W>>>
  /** `start`, and then `result`. */
  run(...args: Parameters<W>): Promise<Awaited<ReturnType<W>>>
  /** Gives a value to the run's `comet.receive(name)`. The signal waits until it is received. */
  signal(name: string, value?: unknown): Promise<void>
  /** The current state of the run, with its result or error once it has ended. */
  status<Progress = unknown>(): Promise<RunStatus<Awaited<ReturnType<W>>, Progress>>
  /**
   * Makes the run's waits and later steps throw RUN_CANCELLED, except in cleanup. A second call
   * ends the run once its cleanup has had ten seconds.
   *
   * A cancelled run still completes if nothing has thrown RUN_CANCELLED, no code has read the
   * aborted `comet.signal`, and its listeners have changed neither the steps nor the result.
   */
  cancel(reason?: string, options?: CancelRunOptions): Promise<void>
}

export interface CancelRunOptions {
  /** Ends the run at once, without its cleanup. Default: false. */
  readonly force?: boolean
}

export interface Run<W extends Workflow = AnyWorkflow> extends RunCommands<W> {
  /**
   * Yields the status at once, and then each different one, until the run has ended. It waits for a
   * run that has not started yet.
   */
  watch<Progress = unknown>(): AsyncGenerator<
    Watched<RunStatus<Awaited<ReturnType<W>>, Progress>>,
    void,
    void
  >
  /** For operators: the whole journal. */
  journal(): Promise<JournalEntry[]>
  /**
   * For operators: continues a failed run, or a failed cleanup, with the latest code. Rejects with
   * REPLAY_DIFFERS if that does not repeat the run's steps.
   */
  resume(options?: ResumeOptions): Promise<RunStatus<Awaited<ReturnType<W>>>>
}

export interface ResumeOptions {
  /**
   * Discards the outcome on which the run has failed, and performs that step again, as the latest
   * code makes it. Of a cleanup, it retries the last steps that have failed. Default: false.
   *
   * In a cleanup, it does not repeat an aborted request, or a failed step if a later one may have
   * taken effect. To repeat such a step, let the fix catch its error, and take it again at the end
   * of the cleanup.
   */
  readonly retry?: boolean
}

/** The methods of a run's instance. */
export interface RunMethods {
  start(...args: unknown[]): { readonly isNew: boolean }
  signal(name: string, value?: unknown): void
  status(): RunStatus
  cancel(reason?: string, options?: CancelRunOptions): void
  journal(page?: Omit<JournalPage, 'entries'>): JournalPage
  resume(options?: ResumeOptions): RunStatus
}

/** What the library, the test network and the client each supply to `runOf`. */
export interface RunParts {
  /** Creates the errors that arise in this file, such as the one with which `result` rejects. */
  error(error: EndingError): Error
  /** The signal that ends the instance's watches. */
  readonly signal?: AbortSignal | undefined
  /** Default: by `setTimeout`. */
  sleep?(ms: number): Promise<void>
}

/**
 * How long a command and `result` wait for a run that does not exist yet, in milliseconds. A method
 * starts a run by sending a message, which may arrive a moment after the method's caller has its
 * answer.
 */
const PATIENCE = { command: 1_000, result: 10_000 }

/** Errors of a watch that waiting does not cure. */
const FINAL = /^(?:RUN_FORBIDDEN|RUN_UNKNOWN)$/

/** Builds the client's handle on a run from the remote methods of the run's instance. */
export function runOf<W extends Workflow = AnyWorkflow>(
  instance: Remote<RunMethods>,
  parts: RunParts
): Run<W> {
  const { sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms)) } = parts

  /** Retries a call with backoff while the run is unknown, for at most `patienceMs`. */
  function known<T>(call: () => Promise<T>, patienceMs = PATIENCE.command): Promise<T> {
    let waitedMs = 0
    return retry(call, {
      sleep,
      pauseAfter: (error, retries) => {
        if ((error as { code?: unknown }).code !== 'RUN_UNKNOWN' || waitedMs >= patienceMs)
          return 'give up'
        const pauseMs = backoffMs(retries, 10, 500)
        waitedMs += pauseMs
        return pauseMs
      }
    })
  }

  async function* watch(): AsyncGenerator<Watched<RunStatus>, void, void> {
    for await (const seen of instance.status.watch()) {
      if (seen.error?.code === 'RUN_FORBIDDEN') throw seen.error
      // A run that has not started yet is waited for. One that was seen before and is unknown now
      // ends the watch.
      if (seen.error?.code === 'RUN_UNKNOWN' && seen.value === undefined) continue
      yield seen
      if (seen.error === undefined ? seen.value.endedAt !== undefined : FINAL.test(seen.error.code))
        return
    }
  }

  async function lastStatus(): Promise<RunStatus> {
    for await (const { value, error } of instance.status.watch()) {
      if (error !== undefined && FINAL.test(error.code)) throw error
      if (value?.endedAt !== undefined) return value
    }
    parts.signal?.throwIfAborted()
    throw parts.error({
      code: 'STOPPING',
      message: 'the node or the client was closed before the run ended'
    })
  }

  async function result(): Promise<unknown> {
    const status = await known(lastStatus, PATIENCE.result)
    if (status.error !== undefined)
      throw parts.error(endingError(status.error, status.cleanupError))
    return status.result
  }

  function checkOptions<Options>(
    method: string,
    options: object,
    names: OptionNames<Options>
  ): void {
    const message = unknownOption(`run.${method}`, options, names)
    if (message !== undefined) throw parts.error({ code: 'REQUEST_INVALID', message })
  }

  const run = {
    start: (...args: unknown[]) => instance.start(...args),
    result,
    run: (...args: unknown[]) => instance.start(...args).then(result),
    signal: async (name: string, value?: unknown) =>
      void (await known(() => instance.signal(name, value ?? null))),
    status: () => known(() => instance.status()),
    async cancel(reason?: string, options: CancelRunOptions = {}) {
      checkOptions<CancelRunOptions>('cancel', options, { force: true })
      await known(() => instance.cancel(reason ?? '', { force: options?.force === true }))
    },
    watch,
    journal: () => wholeJournal(instance.journal),
    async resume(options: ResumeOptions = {}) {
      checkOptions<ResumeOptions>('resume', options, { retry: true })
      return instance.resume(options)
    },
    [ORIGIN]: instance.status
  }
  return run as Run<W>
}

/**
 * The error of a run. If its cleanup has failed, `cleanupError` is the code of that failure, and
 * the message of a cancellation says so.
 */
export type EndingError = RunError & { readonly cleanupError?: string }

export function endingError(error: RunError, cleanup: RunError | undefined): EndingError {
  if (cleanup === undefined) return error
  const remark =
    error.code === 'RUN_CANCELLED' ? `; its cleanup has failed: ${cleanup.message}` : ''
  return { ...error, message: error.message + remark, cleanupError: cleanup.code }
}

/**
 * Reads all pages of a journal. An entry whose body is split over several pages is put together.
 */
export async function wholeJournal(
  read: (from: Omit<JournalPage, 'entries'>) => Promise<JournalPage>
): Promise<JournalEntry[]> {
  const entries: JournalEntry[] = []
  for (let from: Omit<JournalPage, 'entries'> = {}; ;) {
    const { entries: found, ...next } = await read(from)
    const [first, ...others] = found
    // With an `offset`, this page begins with the rest of the entry that the last page has cut off.
    const cut = from.offset !== undefined && first?.index === from.next ? entries.pop() : undefined
    if (first !== undefined)
      entries.push(cut === undefined ? first : { ...cut, body: joined(cut, first) }, ...others)
    if (next.next === undefined) return entries
    from = next
  }
}

function joined(
  { body: first = new Uint8Array() }: JournalEntry,
  { body: second = new Uint8Array() }: JournalEntry
) {
  const body = new Uint8Array(first.length + second.length)
  body.set(first)
  body.set(second, first.length)
  return body
}
