// The part of `comet` that concerns workflows (docs/build/workflows.md), and the type of a
// workflow's export `allow`. Cleanup is code that continues after a cancellation. A replay runs the
// function again from the run's journal, as when it moves to another node.
import type { Duration } from '../comet.ts'
import type { Caller } from '../object.ts'
import type { AnyClass, AnyQueries, Remote, RemoteQueries } from '../remote.ts'
import type { AnyWorkflow, RunCommands, Workflow } from './run.ts'

/**
 * The members of `comet` for workflows. All but `workflow`, `object` and `queries` exist only in a
 * workflow.
 */
export interface WorkflowComet {
  /**
   * Returns a handle to a workflow run. A method can `start`, `signal` and `cancel` it: these are
   * messages, which commit with the call, and return nothing. A workflow can await all of its
   * commands.
   */
  workflow<W extends Workflow = AnyWorkflow>(name: string, id: string): RunCommands<W>
  /**
   * Returns a handle to an instance of an ordered class. In a workflow, each call of a method is a
   * step, and takes effect exactly once. A method or a query function can await the methods that
   * only read: `await comet.object<Org>('org', id).isMember(user)`.
   */
  object<T = AnyClass>(name: string, id: string): Called<Remote<T>>
  /**
   * Returns the query functions of a class, for use in a workflow or a query function. In a
   * workflow each call is a step, so a replay sees the same result.
   */
  queries<Class = AnyQueries>(name: string): Called<RemoteQueries<Class>>
  /**
   * Waits for a duration such as `3d`, or until a date. The promise rejects if `options.signal`
   * aborts.
   */
  sleep(time: Duration | Date, options?: Abortable): Promise<void>
  // With a second parameter here, `times.map(comet.sleep)` would not compile.
  /** Without options, it simply waits for the duration or until the date. */
  sleep(time: Duration | Date): Promise<void>
  /**
   * Given a list of names, waits for a signal with any of them, and returns the oldest. `Signals`
   * gives the type of the value for each name.
   */
  receive<Signals = AnySignals, const Name extends NameIn<Signals> = NameIn<Signals>>(
    names: readonly Name[]
  ): Promise<Received<Signals, Name>>
  /** Given a list and a `timeout`, returns undefined if no such signal arrives in time. */
  receive<Signals = AnySignals, const Name extends NameIn<Signals> = NameIn<Signals>>(
    names: readonly Name[],
    options: Abortable & {
      /**
       * How long to wait. The result is undefined if no signal has come by then. Default: no limit.
       */
      readonly timeout?: Duration
    }
  ): Promise<Received<Signals, Name> | undefined>
  /** Given one name, waits for a signal with that name, and returns the value of the oldest. */
  receive<T = unknown>(name: string): Promise<T>
  // `Parameters<typeof comet.receive>` is that of the last overload, so this one stays last. A
  // constraint on `Signals` would reject `receive<T>`.
  /** Given one name and a `timeout`, returns undefined if no such signal arrives in time. */
  receive<T = unknown>(
    name: string,
    options: Abortable & {
      /**
       * How long to wait. The result is undefined if no signal has come by then. Default: no limit.
       */
      readonly timeout?: Duration
    }
  ): Promise<T | undefined>
  /**
   * Runs the task, and returns its result. Cancelling the run does not stop the task's steps,
   * including those that it starts after an `await` or in a timer. The run does not end until the
   * task has finished.
   */
  cleanup<T>(task: () => T): Promise<Awaited<T>>
  /**
   * This signal aborts when the run is cancelled. Cleanup code sees a different signal, which never
   * aborts.
   */
  readonly signal: AbortSignal
  /** Sets the `progress` in the run's status. */
  progress(value: unknown): void
  /**
   * Restarts the workflow with these arguments, an empty journal and the latest code:
   * `return comet.restart(n + 1)`.
   */
  restart(...args: unknown[]): Promise<never>
  /** The id under which the run was started. */
  readonly runId: string
}

interface Abortable {
  /** Ends the wait, which rejects with its reason. */
  readonly signal?: AbortSignal
}

type AnySignals = Record<string, unknown>
type NameIn<Signals> = keyof Signals & string

/** A union, so that testing `name` narrows `value`. */
type Received<Signals, Name extends keyof Signals> = Name extends unknown
  ? { readonly name: Name; readonly value: Signals[Name] }
  : never

/** Only clients can watch. */
type Called<T> = {
  readonly [Name in keyof T]: T[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Result
    : never
}

type Client = Pick<Caller, 'user' | 'claims' | 'address' | 'object'>

/** The argument of a workflow's `allow` function, which describes the request to be authorized. */
export interface RunAccess {
  /** What the client wants to do. */
  readonly action: 'start' | 'signal' | 'follow' | 'cancel'
  /** The client that makes the request. */
  readonly caller: Client
  /** The id of the run. */
  readonly id: string
  /** The client that started the run. It is absent if the run has not been started. */
  readonly starter?: Client
  /** The arguments of a start. */
  readonly args?: readonly unknown[]
  /** The name of the signal that the client wants to send. */
  readonly signal?: string
  /** The value of that signal. */
  readonly value?: unknown
  /**
   * Whether a cancellation may cut the cleanup short, because it is forced or the run is being
   * cancelled already.
   */
  readonly force?: boolean
}
