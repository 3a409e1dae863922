// The part of `comet` that concerns workflows (docs/build/workflows.md), and the type of a workflow's export `allow`.
// Cleanup is code that continues after a cancellation. A replay runs the function again from the run's journal, as when it moves to another node.
import type { Duration } from '../comet.ts'
import type { Caller } from '../object.ts'
import type { AnyClass, AnyQueries, Remote, RemoteQueries } from '../remote.ts'
import type { AnyWorkflow, RunCommands, Workflow } from './run.ts'

/** All but `workflow`, `object` and `queries` exist only in a workflow. */
export interface WorkflowComet {
  /**
   * A run of a workflow. A method can `start`, `signal` and `cancel` it: these are messages, which commit with the call, and return nothing.
   * A workflow can await all of its commands.
   */
  workflow<W extends Workflow = AnyWorkflow>(name: string, id: string): RunCommands<W>
  /**
   * An instance of an ordered class. In a workflow, each call of a method is a step, and takes effect exactly once. A method or a query
   * function can await the methods that only read: `await comet.object<Org>('org', id).isMember(user)`.
   */
  object<T = AnyClass>(name: string, id: string): Called<Remote<T>>
  /** The query functions of a class, for a workflow or a query function. In a workflow each call is a step, so a replay sees the same result. */
  queries<Class = AnyQueries>(name: string): Called<RemoteQueries<Class>>
  /** Waits for a time such as `3d`, or until a date, and rejects when the `signal` aborts. */
  sleep(time: Duration | Date, options?: Abortable): Promise<void>
  // With a second parameter here, `times.map(comet.sleep)` would not compile.
  /** Waits for a time such as `3d`, or until a date. */
  sleep(time: Duration | Date): Promise<void>
  /** The oldest signal that has one of these names. `Signals` gives the type of the value for each name. */
  receive<Signals = AnySignals, const Name extends NameIn<Signals> = NameIn<Signals>>(
    names: readonly Name[]
  ): Promise<Received<Signals, Name>>
  /** The oldest signal that has one of these names, or undefined if no signal comes in time. */
  receive<Signals = AnySignals, const Name extends NameIn<Signals> = NameIn<Signals>>(
    names: readonly Name[],
    options: Abortable & { readonly timeout?: Duration }
  ): Promise<Received<Signals, Name> | undefined>
  /** The value of the oldest signal of this name. If none has come, it waits for one. */
  receive<T = unknown>(name: string): Promise<T>
  // `Parameters<typeof comet.receive>` is that of the last overload, so this one stays last. A constraint on `Signals` would reject `receive<T>`.
  /** The value of the oldest signal of this name, or undefined if no signal comes in time. */
  receive<T = unknown>(
    name: string,
    options: Abortable & { readonly timeout?: Duration }
  ): Promise<T | undefined>
  /**
   * Runs the task, and returns its result. The steps that it begins, also after an `await` and in timers, continue when the run is
   * cancelled, and the run does not end before it. Needs `export const rules = '0.5'`.
   */
  cleanup<T>(task: () => T): Promise<Awaited<T>>
  /** Aborts when the run is cancelled. Inside a cleanup it is another signal, which never aborts. Needs `export const rules = '0.5'`. */
  readonly signal: AbortSignal
  /** Sets the `progress` in the run's status. */
  progress(value: unknown): void
  /** Begins the function again with these arguments, an empty journal and the latest code: `return comet.restart(n + 1)`. */
  restart(...args: unknown[]): Promise<never>
  /** The id under which the run was started. */
  readonly runId: string
}

interface Abortable {
  /** Ends the wait, which rejects with its reason. Needs `export const rules = '0.5'`. */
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

/** What a workflow's `allow` is asked. */
export interface RunAccess {
  readonly action: 'start' | 'signal' | 'follow' | 'cancel'
  readonly caller: Client
  /** The id of the run. */
  readonly id: string
  /** Who has started the run. Absent if nobody has. */
  readonly starter?: Client
  /** The arguments of a start. */
  readonly args?: readonly unknown[]
  /** The name and the value of a signal. */
  readonly signal?: string
  readonly value?: unknown
  /** Whether a cancellation may cut the cleanup short, because it is forced or the run is being cancelled already. */
  readonly force?: boolean
}
