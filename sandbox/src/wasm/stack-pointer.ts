// For the rewriter (rewrite.ts): finds the interpreter's writes to the C stack pointer that can
// deepen the stack. Only those need a stack guard.
//
// A function that needs a frame starts with `stackPointer = frame = stackPointer - size`, and most
// end with `stackPointer = frame + size`. If nothing else writes to `frame`, the second restores
// the pointer's value at entry, which was already checked. Every other write is assumed to deepen
// the stack.
import { type Code, type FunctionCode, matches } from './code.ts'
import { OP } from './instructions.ts'

/** The writes of a function that need a probe, in the order of its code. */
export function deepeningWrites(code: Code, body: FunctionCode): number[] {
  const frame = frameOf(code, body)
  const writes: number[] = []
  for (let at = body.first; at < body.afterLast; at++) {
    if (code.opcode[at] !== OP.globalSet) continue
    const restores =
      frame !== undefined && isRestore(code, at, frame) && at - RESTORE.length >= body.first
    if (!restores) writes.push(at)
  }
  return writes
}

/** A function's part of the C stack. */
interface Frame {
  /** The local that holds the frame's address, from instruction `entered` onwards. */
  readonly local: number
  readonly size: number
  readonly entered: number
}

const ENTER: readonly number[] = [OP.globalGet, OP.i32Const, OP.i32Sub, OP.localTee, OP.globalSet]
const RESTORE: readonly number[] = [OP.localGet, OP.i32Const, OP.i32Add]

/**
 * The function's frame. Undefined unless it is set up before the first branch, block or call, and
 * therefore on every path, and its local is never written again.
 */
export function frameOf(code: Code, body: FunctionCode): Frame | undefined {
  let entered = body.first
  while (entered < body.afterLast && !matches(code, entered, ENTER)) {
    if (CONTROL.has(code.opcode[entered]!)) return undefined
    entered++
  }
  if (entered + ENTER.length > body.afterLast) return undefined
  // Instruction 1 of ENTER is the constant with the size, and instruction 3 sets the local.
  const [size, local] = [code.operand[entered + 1]!, code.operand[entered + 3]!]
  for (let at = body.first; at < body.afterLast; at++) {
    const writes = code.opcode[at] === OP.localSet || code.opcode[at] === OP.localTee
    if (writes && code.operand[at] === local && at !== entered + 3) return undefined
  }
  return { local, size, entered: entered + 3 }
}

const CONTROL: ReadonlySet<number> = new Set([
  ...[
    OP.block,
    OP.loop,
    OP.if,
    OP.else,
    OP.end,
    OP.br,
    OP.brIf,
    OP.brTable,
    OP.return,
    OP.unreachable
  ],
  ...[OP.call, OP.callIndirect]
])

function isRestore(code: Code, at: number, frame: Frame): boolean {
  const from = at - RESTORE.length
  return (
    matches(code, from, RESTORE) &&
    code.operand[from] === frame.local &&
    code.operand[from + 1] === frame.size
  )
}
