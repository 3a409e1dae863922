// Serves the calls that one running handler makes from the interpreter to the host: rows, log
// lines, copies of the data that it sends, and rejected promises. What they leave behind is
// recorded in the run's `Journal` (journal.ts).
//
// instance.ts describes each method, at `HandlerHost`.
import { RUN_ROW_BYTES } from '@halley/model'
import type { Running } from './chains.ts'
import type { HandlerHost } from './instance.ts'
import type { Interpreter } from './interpreter.ts'
import type { InvocationMeter } from './meter.ts'
import { Rejections } from './rejections.ts'
import { strictnessOf } from './results.ts'
import { RowAccess } from './rows.ts'

export class RunningHost implements HandlerHost {
  readonly run: HandlerHost['run']
  readonly #interpreter: Interpreter
  readonly #meter: InvocationMeter
  readonly #running: Running

  constructor(interpreter: Interpreter, meter: InvocationMeter, running: Running) {
    const { program } = running
    this.#interpreter = interpreter
    this.#meter = meter
    this.#running = running
    // Only the program of a workflow keeps its code.
    this.run = program.code === undefined ? undefined : { code: program.code, meter }
  }

  rows(operands: number): number {
    const { program, request, journal } = this.#running
    const maxBytes = program.isRun && request.limits.isDeployed ? RUN_ROW_BYTES.written : undefined
    journal.rows ??= new RowAccess(request.rows, request.boxesKeys, maxBytes)
    return journal.rows.call(this.#interpreter, this.#meter, operands, strictnessOf(this.#running))
  }

  log(line: number): void {
    const { journal } = this.#running
    journal.lines ??= []
    journal.lines.push(this.#interpreter.heap.textAt(line)!)
  }

  copy(operands: number): number {
    const { journal, request } = this.#running
    return journal.copy(
      this.#interpreter,
      this.#meter,
      operands,
      strictnessOf(this.#running),
      request.limits
    )
  }

  exempt(work: 'check' | 'load' | undefined): void {
    this.#meter.exempt(work)
  }

  rejected(promise: bigint, isHandled: boolean): void {
    const { program, journal } = this.#running
    if (!program.isClass && !program.isRun) return
    journal.rejections ??= new Rejections()
    journal.rejections.track(this.#interpreter, promise, isHandled)
  }

  takeRejections(): string[] {
    return this.#running.journal.rejections?.take(this.#interpreter) ?? []
  }
}
