// Reads the functions in QuickJS's heap (heap.ts): where each was written, and which variables it
// has captured. variables.ts starts from these.
import { isBundle } from '@halley/model'
import { MODULE_NAME, SourceMap } from '../source-map.ts'
import { CLASS, type Heap, OBJECT } from './heap.ts'
import type { Interpreter } from './interpreter.ts'

/**
 * Who wrote a function. `unknown` stands for one without a position, such as the initialiser of a
 * class's fields.
 */
export type Writer = 'author' | 'package' | 'halley' | 'unknown'

export interface Captured {
  /** The address of the variable's cell, which all functions that use the variable share. */
  readonly cell: number
  /** The atom of its name. */
  readonly name: number
}

// Offsets in this build. The garbage collector links all that it manages in a circular list, whose
// head is in the runtime.
const COLLECTED = { head: 80, next: 4, link: 8, type: 4 } as const
const BYTECODE = {
  captures: 36,
  captureCount: 64,
  file: 68,
  sourceLength: 72,
  positions: 80
} as const
const CAPTURE = { bytes: 8, name: 4 } as const

/** The kinds of capture that refer to a global, in the lowest three bits of a capture. */
const GLOBAL_CAPTURES = [3, 4, 5]

export class Functions {
  readonly #interpreter: Interpreter
  readonly #heap: Heap
  readonly #map: SourceMap | undefined
  /** The writer that is assumed for all functions if the code has no source map. */
  readonly #unmapped: Writer
  /** By the address of the bytecode, which the closures of one function share. */
  readonly #writers = new Map<number, Writer>()

  /** @param code the module that the interpreter has loaded */
  constructor(interpreter: Interpreter, code: string) {
    this.#interpreter = interpreter
    this.#heap = interpreter.heap
    this.#map = SourceMap.of(code)
    this.#unmapped = isBundle(code) ? 'package' : 'author'
  }

  /** The addresses of all functions that were written in JavaScript. */
  all(): number[] {
    const heap = this.#heap
    const head = this.#interpreter.runtime + COLLECTED.head
    const found: number[] = []
    for (
      let link = heap.word(head + COLLECTED.next);
      link !== head;
      link = heap.word(link + COLLECTED.next)
    ) {
      const object = link - COLLECTED.link
      const isObject = (heap.word(object + COLLECTED.type) & 0xf) === 0
      if (isObject && CLASS.functions.includes(heap.classOf(object))) found.push(object)
    }
    return found
  }

  /** Undefined for a built-in function, and for an object that is no function. */
  writerOf(object: number): Writer | undefined {
    if (object === 0 || !CLASS.functions.includes(this.#heap.classOf(object))) return undefined
    const bytecode = this.#heap.word(object + OBJECT.first)
    return this.#writers.getOrInsertComputed(bytecode, () => this.#findWriter(bytecode))
  }

  /** The variables of enclosing scopes that the function uses, without globals. */
  capturedBy(object: number): Captured[] {
    const heap = this.#heap
    const bytecode = heap.word(object + OBJECT.first)
    const cells = heap.word(object + OBJECT.second)
    const captured: Captured[] = []
    for (
      let index = 0;
      cells !== 0 && index < heap.word(bytecode + BYTECODE.captureCount);
      index++
    ) {
      const capture = heap.word(bytecode + BYTECODE.captures) + CAPTURE.bytes * index
      const cell = heap.word(cells + 4 * index)
      if (cell !== 0 && !GLOBAL_CAPTURES.includes(heap.word(capture) & 7))
        captured.push({ cell, name: heap.word(capture + CAPTURE.name) })
    }
    return captured
  }

  #findWriter(bytecode: number): Writer {
    const heap = this.#heap
    if (heap.labelOf(heap.word(bytecode + BYTECODE.file)) !== MODULE_NAME) return 'halley'
    if (heap.word(bytecode + BYTECODE.sourceLength) === 0) return 'unknown'
    if (this.#map === undefined) return this.#unmapped
    // The table of positions begins with the function's own line and column, counted from 0, in
    // LEB128.
    const { memory } = this.#interpreter.instance
    let at = heap.word(bytecode + BYTECODE.positions)
    const next = (): number => {
      const byte = memory[at++]!
      return byte < 0x80 ? byte : byte - 0x80 + 0x80 * next()
    }
    const file = this.#map.fileAt(next() + 1, next() + 1)
    if (file === undefined) return 'halley'
    return file.includes('node_modules/') ? 'package' : 'author'
  }
}
