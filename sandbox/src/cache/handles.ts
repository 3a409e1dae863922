// Tracks the references and memory blocks that the host acquires in the interpreter's heap during
// an event, so that they can be released. Only heaps that are kept for `comet.cached` need this
// (keeper.ts): each event would leave its state and its result behind in them. Any other heap is
// restored from a snapshot before the next event.
import type { Instance } from '../machine/instance.ts'
import type { Interpreter, Pointer } from '../machine/interpreter.ts'
import type { ExportName } from '../wasm/layout.ts'

/** The functions that return a reference to a value, which `freeValue` releases. */
const REFERENCES: readonly ExportName[] = [
  'call',
  'decode',
  'duplicate',
  'encode',
  'evaluate',
  'getIndex',
  'newArrayBuffer',
  'newFloat64',
  'promiseResult',
  'resolveException',
  'runJobs'
]

export class Handles {
  readonly #interpreter: Interpreter
  readonly #references = new Set<Pointer>()
  /** Copies of bytes, which `free` releases. */
  readonly #blocks: number[] = []

  /** Replaces the interpreter's exported functions by wrappers that record each handle. */
  constructor(interpreter: Interpreter) {
    this.#interpreter = interpreter
    const { host } = interpreter.instance
    const native = interpreter.instance.native as Record<ExportName, Instance['native'][ExportName]>
    const after = (
      name: ExportName,
      note: (result: number, operands: (number | bigint)[]) => void
    ): void => {
      const original = native[name]
      native[name] = (...operands) => {
        const result = original(...operands)
        note(result, operands)
        return result
      }
    }
    for (const name of REFERENCES)
      after(name, (result) => result !== 0 && this.#references.add(result))
    after('getArrayBuffer', (result) => this.#blocks.push(result))
    after('freeValue', (_, [, value]) => this.#references.delete(value as Pointer))
    const { call } = host
    host.call = (...operands) => {
      const result = call(...operands)
      // The interpreter takes over the result of a host function.
      this.#references.delete(result)
      return result
    }
  }

  /** Forgets all handles so far: they belong to the code, or to a heap that is gone. */
  begin(): void {
    this.#references.clear()
    this.#blocks.length = 0
  }

  releaseAll(): void {
    const { instance, context } = this.#interpreter
    for (const reference of this.#references) instance.native.freeValue(context, reference)
    for (const block of this.#blocks.splice(0)) instance.native.free(block)
  }
}
