// Dirty marks record which parts of the interpreter's WebAssembly memory were written, so that
// resetting it after a handler copies only those. This is card marking, as in garbage collectors.
//
// Memory is divided into blocks of 256 bytes. Each block has a mark: a byte in a table, which is in
// the linear memory too. The rewriter inserts code that marks what the interpreter stores. The host
// marks its own writes (`markWritten`).
//
//     local.get 3   i32.const 1   i32.store 0    plain stores: both addresses start at local 3
//     local.get 3   i32.const 2   i32.store 4
//     mark (local 3)                             one mark for both, before the next branch or call
//
// A mark is set after its stores, so it may be missing after a trap. Then all memory is restored
// (../machine/image.ts). All memory is also restored if a store has hit the table. No code of the
// interpreter writes there, but a bug in it might let a program erase marks. That is detected,
// because the last such store is followed by a mark for a block of the table itself.
import { s32, u32 } from './bytes.ts'
import type { Code, FunctionCode } from './code.ts'
import {
  ELSEWHERE,
  EMPTY,
  F32,
  F64,
  I32,
  I64,
  isBulk,
  MEMORY_FILL,
  OP,
  OPERANDS
} from './instructions.ts'
import { frameOf } from './stack-pointer.ts'

const SHIFT = 8

export const MARKS = {
  /** From an address to its block. */
  shift: SHIFT,
  /**
   * The table is in the lower part of the C stack's 5 MiB. The stack itself uses at most the top
   * 1 MiB.
   */
  table: 0x10_0000,
  /** A mark for each block of 16 MiB. A larger memory has a longer table. */
  tableBytes: 0x100_0000 >> SHIFT,
  blockBytes: 1 << SHIFT,
  /**
   * A mark also covers this many bytes past its block, so one mark suffices for this many bytes
   * from any address.
   */
  beyond: 64
} as const

/** Marks what the host writes. */
export function markWritten(memory: Uint8Array, at: number, length: number): void {
  const last = (at + length - 1) >>> SHIFT
  for (let block = at >>> SHIFT; block <= last; block++) memory[MARKS.table + block] = 1
}

/** Where a function's stores are marked. */
export interface MarkSites {
  /** What is marked before an instruction, in the order of the code. */
  readonly before: readonly (Marked & { readonly at: number })[]
  /** Stores whose address is in no local. They need a mark of their own. */
  readonly alone: ReadonlySet<number>
}

/** An address: the value of a local, plus an offset. */
interface Marked {
  readonly local: number
  readonly offset: number
}

/**
 * Decides where a function's stores are marked, by finding the local that holds each store's
 * address. Stores in the function's own frame are left out: the stack is cleared up to its lowest
 * pointer.
 */
export function markSites(code: Code, body: FunctionCode): MarkSites {
  const frame = frameOf(code, body)
  const before: (Marked & { at: number })[] = []
  const alone = new Set<number>()
  // For each operand on the stack, the local that it was read from. Deeper operands are unknown.
  const operands: number[] = []
  // Stores that are not marked yet, by the local with their address: their least and greatest
  // offset.
  const open = new Map<number, { readonly min: number; readonly max: number }>()

  // Places the mark for the open stores of a local. That is due before control flow, before the
  // local changes, and when one mark cannot cover more.
  const close = (at: number, local: number) => {
    const offsets = open.get(local)
    if (offsets === undefined) return
    open.delete(local)
    // If a mark at the local's own address covers all the stores, that saves adding an offset.
    before.push({ at, local, offset: isCovered(0, offsets.max) ? 0 : offsets.min })
  }
  const store = (at: number, offset: number, local = UNKNOWN) => {
    if (local === UNKNOWN) {
      alone.add(at)
      return
    }
    const isFramed =
      local === frame?.local && at > frame.entered && offset + LARGEST_STORE <= frame.size
    if (isFramed) return
    const { min, max } = open.get(local) ?? { min: offset, max: offset }
    const joined = { min: Math.min(min, offset), max: Math.max(max, offset) }
    if (isCovered(joined.min, joined.max)) open.set(local, joined)
    else {
      close(at, local)
      open.set(local, { min: offset, max: offset })
    }
  }

  for (let at = body.first; at < body.afterLast; at++) {
    const opcode = code.opcode[at]!
    const operand = code.operand[at]!
    // How many operands the instruction pops, or ELSEWHERE for control flow. Under the prefix
    // `bulk`, copy and fill pop three; the others convert one.
    const takes = opcode === OP.bulk ? (isBulk(operand) ? 3 : 1) : OPERANDS.takes[opcode]!
    if (takes === ELSEWHERE) {
      if (open.size > 0) for (const local of [...open.keys()]) close(at, local)
      operands.length = 0
      continue
    }
    // A store's value is on top of the stack, and its address is below that.
    if (isStore(opcode)) store(at, operand, operands.at(-2))
    operands.length = Math.max(0, operands.length - takes)
    if (opcode === OP.localSet || opcode === OP.localTee) {
      close(at, operand)
      // Operands that were read from this local before no longer equal it.
      for (let index = 0; index < operands.length; index++)
        if (operands[index] === operand) operands[index] = UNKNOWN
    }
    if (opcode === OP.localGet || opcode === OP.localTee) operands.push(operand)
    else if (OPERANDS.gives[opcode] === 1 || (opcode === OP.bulk && !isBulk(operand)))
      operands.push(UNKNOWN)
  }
  return { before, alone }
}

const UNKNOWN = -1

function isStore(opcode: number): boolean {
  return opcode >= OP.i32Store && opcode < OP.i32Store + STORES.length
}

/** Whether one mark, at the offset `min`, covers all stores with offsets from `min` to `max`. */
function isCovered(min: number, max: number): boolean {
  return max + LARGEST_STORE - min <= MARKS.beyond
}

const LARGEST_STORE = 8

/** Locals for the operands of a store: its address, and its value by type. */
export type StoreLocals = Readonly<Record<'address' | StoredType, number>>

type StoredType = 'i32' | 'i64' | 'f32' | 'f64'

/** Declares these locals, in groups of one type. */
export const STORE_LOCALS = [
  [2, I32],
  [1, I64],
  [1, F32],
  [1, F64]
] as const

export function storeLocals(first: number): StoreLocals {
  return { address: first, i32: first + 1, i64: first + 2, f32: first + 3, f64: first + 4 }
}

// i32.store, i64.store, f32.store, f64.store, i32.store8, i32.store16, i64.store8, i64.store16,
// i64.store32
const STORES = ['i32', 'i64', 'f32', 'f64', 'i32', 'i32', 'i64', 'i64', 'i64'] as const

/**
 * A store that is marked alone.
 * @param offset what the instruction adds to its address
 */
export function markedStore(locals: StoreLocals, store: Uint8Array, offset: number): number[] {
  // The value and the address are saved in locals and put back, so that the mark after the store
  // still has the address.
  const value = u32(locals[STORES[store[0]! - OP.i32Store]!])
  return [
    ...[
      OP.localSet,
      ...value,
      OP.localTee,
      ...u32(locals.address),
      OP.localGet,
      ...value,
      ...store
    ],
    ...mark({ local: locals.address, offset: isCovered(0, offset) ? 0 : offset })
  ]
}

/** The code that marks the block of an address. */
export function mark({ local, offset }: Marked): number[] {
  return markAt([
    OP.localGet,
    ...u32(local),
    ...(offset === 0 ? [] : [OP.i32Const, ...s32(offset), OP.i32Add])
  ])
}

function markAt(address: readonly number[]): number[] {
  return [...address, ...BLOCK, OP.i32Const, 1, OP.i32Store8, 0, ...u32(MARKS.table)]
}

/** From an address to its block. */
const BLOCK = [OP.i32Const, SHIFT, OP.i32ShrU]

/**
 * A memory.copy or memory.fill that marks what it has written.
 *
 * @param length the local with its last operand; the other two are on the stack
 */
export function markedBulk(
  { address, i32 }: StoreLocals,
  length: number,
  bulk: Uint8Array
): number[] {
  const [to, from, bytes] = [
    [OP.localGet, ...u32(address)],
    u32(i32),
    [OP.localGet, ...u32(length)]
  ]
  const last = [...to, ...bytes, OP.i32Add, OP.i32Const, 1, OP.i32Sub]
  return [
    ...[
      OP.localSet,
      ...from,
      OP.localTee,
      ...u32(address),
      OP.localGet,
      ...from,
      ...bytes,
      ...bulk
    ],
    ...[...bytes, OP.if, EMPTY, ...markAt(last)],
    // The blocks before the last: fill(table + block(to), 1, block(last) - block(to)). Like the
    // mark above, it is skipped if the length is 0.
    ...[...to, ...BLOCK, OP.i32Const, ...s32(MARKS.table), OP.i32Add, OP.i32Const, 1],
    ...[...last, ...BLOCK, ...to, ...BLOCK, OP.i32Sub, ...MEMORY_FILL, OP.end]
  ]
}
