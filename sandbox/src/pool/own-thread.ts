// Runs handlers in the caller's own thread instead of the worker pool. It is for tests, where
// waking a worker takes longer than the handlers.
//
// The metering is the same, so outcomes are the same as in a worker. Only the native stack of this
// thread is smaller: code that is nested some thousands of levels deep does not fit. So an
// invocation that runs out of stack runs again in a worker, which has enough. A handler that has
// already waited cannot run again, and stays STACK_EXCEEDED.
import { Machines } from '../machine/machines.ts'
import type { MachineRequest } from '../machine/outcome.ts'
import { type Executor, failed, type Job, type WorkerId } from './job.ts'
import { Pool } from './pool.ts'

export class OwnThread implements Executor {
  readonly #workerId: WorkerId = Symbol()
  #machine: Machines | undefined
  /** Runs what needs more stack. */
  readonly #deep: Pool

  /** @throws if the machine fails its self-check */
  constructor(module: WebAssembly.Module) {
    this.#machine = new Machines(module)
    this.#deep = new Pool(Promise.resolve(module), 1)
  }

  run(request: MachineRequest, fairness: string, answer: Job['answer'], workerId?: WorkerId): void {
    if (this.#machine === undefined) return answer(failed('CLOSED', 'the sandbox is closed'))
    if (workerId !== undefined && workerId !== this.#workerId)
      return this.#deep.run(request, fairness, answer, workerId)
    const reply = this.#machine.run(request)
    const ranOutOfStack = !reply.ok && reply.error.code === 'STACK_EXCEEDED'
    if (workerId === undefined && ranOutOfStack) this.#deep.run(request, fairness, answer)
    else answer(reply, this.#workerId)
  }

  async close(): Promise<void> {
    this.#machine = undefined
    await this.#deep.close()
  }
}
