// Tells whether a workflow's running code was begun inside `comet.cleanup`, across `await` and
// `then`, as AsyncLocalStorage does in Node.js.
//
// QuickJS has no hooks for that. But each `await` and `then` creates native functions, which the
// promise job later gets as arguments. QuickJS takes their prototype from a field of its context.
// While cleanup runs, that field holds another object, which inherits from `Function.prototype`. So
// a job's arguments show whether cleanup code registered it, whichever code has settled its
// promise. No job is added.
import { type Interpreter, release } from './interpreter.ts'

/** The offset in this build of the runtime's circular list of jobs. */
const JOBS = 168

/**
 * Offsets in a job. A reaction is a job that runs the callback of an `await` or `then`. It has five
 * arguments: the resolving functions of `then`'s promise, if any, and then the handler.
 */
const JOB = { previous: 0, next: 4, count: 16, resolve: 24, handler: 40 } as const
const REACTION_ARGUMENTS = 5

/** One instance serves one turn of a workflow (turns.ts), which ends with no job left. */
export class CleanupContext {
  readonly #interpreter: Interpreter
  readonly #jobs: number
  /**
   * For each queued job: whether cleanup code queued it. This is used only for jobs that are not
   * reactions: those that call the `then` of a thenable.
   */
  readonly #queuedByCleanup = new Map<number, boolean>()
  #isCleanup = false

  constructor(interpreter: Interpreter) {
    this.#interpreter = interpreter
    this.#jobs = interpreter.runtime + JOBS
  }

  /** Runs all pending jobs, each in its context. */
  runJobs(): void {
    const { instance, runtime, argumentsAt, heap } = this.#interpreter
    const firstJob = () => heap.word(this.#jobs + JOB.next)
    for (let job = firstJob(); job !== this.#jobs; job = firstJob()) {
      this.#noteQueued()
      this.#set(this.#isOfCleanup(job))
      this.#queuedByCleanup.delete(job)
      release(this.#interpreter, instance.native.runJobs(runtime, 1, argumentsAt))
    }
    this.#set(false)
  }

  /**
   * Enters or leaves cleanup, or only asks if there is no argument. Returns whether the running
   * code was cleanup before.
   */
  change(isCleanup = this.#isCleanup): boolean {
    const before = this.#isCleanup
    this.#noteQueued()
    this.#set(isCleanup)
    return before
  }

  /** Attributes the jobs that were queued since the last call to the code that is running. */
  #noteQueued(): void {
    const { heap } = this.#interpreter
    let job = heap.word(this.#jobs + JOB.previous)
    for (
      ;
      job !== this.#jobs && !this.#queuedByCleanup.has(job);
      job = heap.word(job + JOB.previous)
    )
      this.#queuedByCleanup.set(job, this.#isCleanup)
  }

  #isOfCleanup(job: number): boolean {
    const { heap, functionPrototype } = this.#interpreter
    if (heap.word(job + JOB.count) !== REACTION_ARGUMENTS)
      return this.#queuedByCleanup.get(job) === true
    // `made` is the function that QuickJS created when the reaction was registered: the resolving
    // function for a `then`, and the handler for an `await`, which has no resolving functions.
    const made = heap.objectAt(job + JOB.resolve) || heap.objectAt(job + JOB.handler)
    return made !== 0 && heap.prototypeOf(made) === functionPrototype.ofCleanup
  }

  /**
   * Swaps the context's function prototype. The context holds a reference to that object, so both
   * reference counts are adjusted, or the cycle collector would miscount. An object's first word is
   * its count.
   */
  #set(isCleanup: boolean): void {
    if (isCleanup === this.#isCleanup) return
    this.#isCleanup = isCleanup
    const { instance, functionPrototype, heap } = this.#interpreter
    const { at, usual, ofCleanup } = functionPrototype
    const [next, former] = isCleanup ? [ofCleanup, usual] : [usual, ofCleanup]
    instance.setWord(next, heap.word(next) + 1)
    instance.setWord(former, heap.word(former) - 1)
    instance.setWord(at, next)
  }
}
