// All WebAssembly instructions of the QuickJS binary, decoded once into flat tables, because the
// passes of the rewriter (rewrite.ts) walk them several times. An instruction is named by its index
// in these tables.
import { Reader } from './bytes.ts'
import { readOperand } from './instructions.ts'
import type { BinaryModule, FunctionBody } from './sections.ts'
import type { Sliced } from './slices.ts'

export interface Code {
  readonly bytes: Uint8Array
  /** By instruction: where its first byte is, what it is, and its first index or constant. */
  readonly start: Uint32Array
  readonly opcode: Uint8Array
  readonly operand: Int32Array
  /**
   * How many functions are imported: they come first in the numbering, and have no instructions.
   */
  readonly imported: number
  readonly functions: readonly FunctionCode[]
}

export interface FunctionCode extends FunctionBody {
  /** How many locals it declares, besides its parameters. */
  readonly locals: number
  /** The index of its first instruction, and one past its last. */
  readonly first: number
  readonly afterLast: number
}

/** @throws RewriteError MALFORMED for an instruction that we do not know */
export function* decode(module: BinaryModule): Sliced<Code> {
  const { bytes, bodies } = module
  // No instruction is shorter than a byte.
  const max = bodies.reduce((sum, body) => sum + body.end - body.start, 0)
  const start = new Uint32Array(max)
  const opcode = new Uint8Array(max)
  const operand = new Int32Array(max)
  let count = 0
  const functions: FunctionCode[] = []
  for (const body of bodies) {
    const reader = new Reader(bytes, body.start, body.end)
    const first = count
    const locals = countLocals(reader)
    for (; !reader.done; count++) {
      start[count] = reader.at
      opcode[count] = reader.byte()
      operand[count] = readOperand(reader, opcode[count]!)
    }
    functions.push({ ...body, locals, first, afterLast: count })
    yield
  }
  return { bytes, start, opcode, operand, imported: module.imported, functions }
}

/** Reads the declarations at a function's start. Each is a count and a type. */
function countLocals(reader: Reader): number {
  let locals = 0
  for (let groups = reader.u32(); groups > 0; groups--) {
    locals += reader.u32()
    reader.byte()
  }
  return locals
}

/** Whether the instructions that begin at `from` have these opcodes. */
export function matches(code: Code, from: number, shape: readonly number[]): boolean {
  return shape.every((opcode, index) => code.opcode[from + index] === opcode)
}

/** Where an instruction of a function ends, in the binary. */
export function endOf(code: Code, body: FunctionCode, at: number): number {
  return at + 1 < body.afterLast ? code.start[at + 1]! : body.end
}

/** The labels of a br_table, its default last. */
export function branchTargets(code: Code, at: number): number[] {
  const reader = new Reader(code.bytes, code.start[at]! + 1)
  return Array.from({ length: reader.u32() + 1 }, () => reader.u32())
}
