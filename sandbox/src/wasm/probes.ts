// The probes: the metering code that rewrite.ts inserts into the QuickJS binary, as WebAssembly
// bytes. Each updates a counter (globals.ts), and traps when a budget is exhausted. Instructions
// count bytecodes, and steps count native work. Each probe leaves the operand stack as the original
// code would. `scratch` is a spare local.
import { s32, u32 } from './bytes.ts'
import { meterIndex } from './globals.ts'
import { EMPTY, OP, TRAP_IF } from './instructions.ts'

/** Charges one bytecode instruction. If none is left, saves the program counter and traps. */
export function countInstruction(scratch: number, programCounter: number): number[] {
  return [
    ...subtractAndTest(meterIndex('instructions'), scratch, [OP.i32Const, 1]),
    ...[OP.if, EMPTY],
    ...[OP.localGet, ...u32(programCounter), OP.globalSet, ...meterIndex('programCounter')],
    ...[OP.unreachable, OP.end]
  ]
}

/** Spends native steps. */
export function countSteps(scratch: number, steps: number): number[] {
  return [
    ...subtractAndTest(meterIndex('steps'), scratch, [OP.i32Const, ...s32(steps)]),
    ...TRAP_IF
  ]
}

/** Replaces `br_if label` with an equivalent that runs `count` when the branch is taken. */
export function branchCounted(count: readonly number[], label: number): number[] {
  // Labels count enclosing blocks, so the new `if` adds one.
  return [OP.if, EMPTY, ...count, OP.br, ...u32(label + 1), OP.end]
}

// left -= cost; pushes (left < 0)
function subtractAndTest(left: number[], scratch: number, cost: readonly number[]): number[] {
  return [
    ...[
      OP.globalGet,
      ...left,
      ...cost,
      OP.i32Sub,
      OP.localTee,
      ...u32(scratch),
      OP.globalSet,
      ...left
    ],
    ...[OP.localGet, ...u32(scratch), OP.i32Const, 0, OP.i32LtS]
  ]
}

/**
 * Bytes that one step pays for in a bulk copy or fill: about what a loop of one step moves in the
 * same time.
 */
const BULK_BYTES_PER_STEP = 64

/**
 * Before a memory.copy or memory.fill: takes the length off the stack, and pays one step, and one
 * more for every 64 bytes. A length has at most 26 bits left after the shift, so the cost is never
 * negative.
 */
export function countBulk(scratch: number): number[] {
  const left = meterIndex('steps')
  const length = u32(scratch)
  const shift = s32(Math.log2(BULK_BYTES_PER_STEP))
  return [
    ...[OP.localSet, ...length],
    ...[OP.globalGet, ...left, OP.i32Const, 1, OP.i32Sub],
    ...[
      OP.localGet,
      ...length,
      OP.i32Const,
      ...shift,
      OP.i32ShrU,
      OP.i32Sub,
      OP.globalSet,
      ...left
    ],
    ...[OP.globalGet, ...left, OP.i32Const, 0, OP.i32LtS, ...TRAP_IF]
  ]
}

/**
 * A write to the stack pointer that also records a new maximum depth.
 * @param deepen the index of the stack guard (appended.ts)
 */
export function setStackPointer(scratch: number, stackPointer: number, deepen: number): number[] {
  const value = u32(scratch)
  return [
    ...[OP.localTee, ...value, OP.globalSet, ...u32(stackPointer)],
    ...[OP.localGet, ...value, OP.globalGet, ...meterIndex('stackLow'), OP.i32Ltu],
    ...[OP.if, EMPTY, OP.localGet, ...value, OP.call, ...u32(deepen), OP.end]
  ]
}
