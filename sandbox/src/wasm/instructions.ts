// The WebAssembly instructions that the rewriter (rewrite.ts) can decode when it adds metering to
// the QuickJS binary. Any other is refused, because a wrong guess at its length would corrupt the
// decoding of everything after it.
import type { Reader } from './bytes.ts'
import { RewriteError } from './errors.ts'

export const OP = {
  unreachable: 0x00,
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  else: 0x05,
  end: 0x0b,
  br: 0x0c,
  brIf: 0x0d,
  brTable: 0x0e,
  return: 0x0f,
  call: 0x10,
  callIndirect: 0x11,
  localGet: 0x20,
  localSet: 0x21,
  localTee: 0x22,
  globalGet: 0x23,
  globalSet: 0x24,
  i32Load: 0x28,
  i32Load8u: 0x2d,
  i32Store: 0x36,
  i32Store8: 0x3a,
  i64Store32: 0x3e,
  memorySize: 0x3f,
  memoryGrow: 0x40,
  i32Const: 0x41,
  i32Eqz: 0x45,
  i32Ltu: 0x49,
  i32LtS: 0x48,
  i32Gtu: 0x4b,
  i32Add: 0x6a,
  i32Sub: 0x6b,
  i32And: 0x71,
  i32ShrU: 0x76,
  i64Const: 0x42,
  f32Const: 0x43,
  f64Const: 0x44,
  i64GtU: 0x56,
  i64Add: 0x7c,
  i64ExtendU: 0xad,
  bulk: 0xfc
} as const

// The second opcode of bulk memory instructions.
const BULK = { memoryCopy: 10, memoryFill: 11 } as const

/** Is this the second opcode of an instruction whose cost grows with an operand? */
export function isBulk(operand: number): boolean {
  return operand === BULK.memoryCopy || operand === BULK.memoryFill
}

/** The type of a block without a result. The four value types follow. */
export const EMPTY = 0x40
export const I32 = 0x7f
export const I64 = 0x7e
export const F32 = 0x7d
export const F64 = 0x7c

export const TRAP_IF = [OP.if, EMPTY, OP.unreachable, OP.end]
/** A memory.fill, as it is written. */
export const MEMORY_FILL = [OP.bulk, BULK.memoryFill, 0]

/**
 * Steps over the immediates of an instruction, whose opcode has just been read. Returns its first
 * index or constant: a local, global, function, label depth, an i32, the count of a br_table's
 * targets, or the second opcode of a bulk instruction.
 */
export function readOperand(reader: Reader, opcode: number): number {
  const start = reader.at - 1
  let operand = 0
  if (opcode === OP.bulk) {
    operand = reader.u32()
    skipBulk(reader, operand)
  } else if (opcode === OP.block || opcode === OP.loop || opcode === OP.if) {
    operand = reader.byte()
    // The four number types have consecutive codes, from F64 to I32.
    if (operand !== EMPTY && (operand < F64 || operand > I32))
      refuse(`block type ${operand}`, start)
  } else if (INDEXED[opcode] === 1) {
    operand = reader.u32()
  } else if (opcode === OP.brTable) {
    operand = reader.u32()
    // The default target follows the counted ones.
    for (let target = 0; target <= operand; target++) reader.u32()
  } else if (opcode === OP.callIndirect) {
    operand = reader.u32()
    reader.u32()
  } else if (opcode >= OP.i32Load && opcode <= OP.i64Store32) {
    // Loads and stores have an alignment and an offset.
    reader.u32()
    operand = reader.u32()
  } else if (opcode === OP.memorySize || opcode === OP.memoryGrow) {
    reader.byte()
  } else if (opcode === OP.i32Const) {
    operand = reader.s32()
  } else if (opcode === OP.i64Const) {
    reader.skipInteger()
  } else if (opcode === OP.f32Const) {
    reader.skip(4)
  } else if (opcode === OP.f64Const) {
    reader.skip(8)
  } else if (BARE[opcode] !== 1) {
    refuse(`instruction 0x${opcode.toString(16)}`, start)
  }
  return operand
}

/** The opcodes that are followed by one index. */
const INDEXED = flags([
  OP.br,
  OP.brIf,
  OP.call,
  OP.localGet,
  OP.localSet,
  OP.localTee,
  OP.globalGet,
  OP.globalSet
])

// The opcodes without immediates: unreachable, nop, else, end, return, drop, select, and the
// numeric instructions up to the sign extensions.
const BARE = flags([0x00, 0x01, 0x05, 0x0b, 0x0f, 0x1a, 0x1b, ...range(0x45, 0xc4)])

// A table of opcodes: faster than a set, and every instruction of the binary is looked up.
function flags(opcodes: readonly number[]): Uint8Array {
  const table = new Uint8Array(256)
  for (const opcode of opcodes) table[opcode] = 1
  return table
}

function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index)
}

function skipBulk(reader: Reader, bulk: number): void {
  // 0 to 7 are the saturating conversions of floats, which have no immediates. A copy names two
  // memories, and a fill one.
  if (bulk <= 7) return
  if (bulk === BULK.memoryCopy) reader.skip(2)
  else if (bulk === BULK.memoryFill) reader.skip(1)
  else refuse(`instruction 0xfc ${bulk}`, reader.at)
}

function refuse(what: string, at: number): never {
  throw new RewriteError('MALFORMED', `${what} at byte ${at} is not one that the rewriter knows`)
}

/** The value of `takes` for calls and other control flow. */
export const ELSEWHERE = 255

/** The stack effect of each opcode: how many operands it pops, and whether it pushes a result. */
export const OPERANDS = (() => {
  const takes = new Uint8Array(256).fill(ELSEWHERE)
  const gives = new Uint8Array(256)
  const set = (taken: number, given: number, ...opcodes: readonly number[]) => {
    for (const opcode of opcodes) {
      takes[opcode] = taken
      gives[opcode] = given
    }
  }
  set(0, 1, OP.localGet, OP.globalGet, OP.memorySize, ...range(OP.i32Const, OP.f64Const))
  // 0x1a is drop, and 0x1b select.
  set(1, 0, 0x1a, OP.localSet, OP.globalSet)
  set(3, 1, 0x1b)
  set(2, 0, ...range(OP.i32Store, OP.i64Store32))
  // Comparisons and arithmetic are binary, except the unary ones below: loads, zero tests, bit
  // counts, roots and conversions.
  set(2, 1, ...range(0x46, 0xa6))
  set(1, 1, OP.localTee, ...range(OP.i32Load, 0x35))
  set(1, 1, OP.i32Eqz, 0x50, ...range(0x67, 0x69), ...range(0x79, 0x7b))
  set(1, 1, ...range(0x8b, 0x91), ...range(0x99, 0x9f), ...range(0xa7, 0xc4))
  return { takes, gives }
})()
