// The WebAssembly functions that rewrite.ts appends to the QuickJS binary: an allocator that counts
// and limits memory, and the stack guard.
//
// QuickJS takes its allocator as four function pointers, so the machine can substitute these. A
// chunk's real size is in the four bytes before it (dlmalloc's header: the size and three flag
// bits). So the count is exact for a million tiny objects as well as for one large buffer. The
// interpreter's own count (the second word of its allocator state, parameter 0) is updated too,
// because it triggers garbage collection.
//
// An allocation beyond the limit traps. The program cannot catch that, and none of the
// interpreter's rarely tested out-of-memory paths runs.
//
// These functions need no metering code (probes): they do not loop, and call only each other and
// the binary's own allocator, which never calls back.
import { u32 } from './bytes.ts'
import { type Meter, meterIndex } from './globals.ts'
import { EMPTY, I32, OP, TRAP_IF } from './instructions.ts'
import { mark } from './marks.ts'

export interface AppendedFunction {
  readonly parameters: number
  readonly results: number
  /** Locals beyond the parameters, all i32. */
  readonly locals: number
  readonly code: readonly number[]
}

/** The indices of functions in the rewritten binary. */
export interface AppendedPlaces {
  /** The index of an appended function. */
  readonly appended: (name: (typeof APPENDED)[number]) => number
  readonly malloc: number
  readonly free: number
  readonly realloc: number
}

/** In index order. The names that start with `allocator.` are exported. */
export const APPENDED = [
  'deepen',
  'malloc',
  'realloc',
  'allocator.malloc',
  'allocator.free',
  'allocator.realloc',
  'allocator.size'
] as const

/** In the order of APPENDED. */
export function appendedFunctions(places: AppendedPlaces): AppendedFunction[] {
  const functions = {
    deepen: { parameters: 1, results: 0, locals: 0, code: deepen() },
    // Every call of malloc and realloc in the binary goes to these two, which only track the heap's
    // high-water mark.
    malloc: { parameters: 1, results: 1, locals: 2, code: tracking(places.malloc, [0]) },
    realloc: { parameters: 2, results: 1, locals: 2, code: tracking(places.realloc, [0, 1]) },
    'allocator.malloc': { parameters: 2, results: 1, locals: 2, code: countedMalloc(places) },
    'allocator.free': { parameters: 2, results: 0, locals: 0, code: countedFree(places) },
    'allocator.realloc': { parameters: 3, results: 1, locals: 3, code: countedRealloc(places) },
    'allocator.size': { parameters: 1, results: 1, locals: 0, code: size() }
  }
  return APPENDED.map((name) => functions[name])
}

/** The stack guard: records a new lowest stack pointer, and traps if it is below the limit. */
function deepen(): number[] {
  return [
    ...[...get(0), OP.globalSet, ...meterIndex('stackLow')],
    ...[...get(0), OP.globalGet, ...meterIndex('stackLimit'), OP.i32Ltu, ...TRAP_IF]
  ]
}

// malloc (bytes) or realloc (pointer, bytes): passes its parameters on to the binary's own function
function tracking(original: number, parameters: number[]): number[] {
  const [pointer, chunk] = [parameters.length, parameters.length + 1]
  return [
    ...[...parameters.flatMap(get), ...call(original), OP.localTee, pointer, OP.if, EMPTY],
    ...[...chunkSize(pointer), OP.localSet, chunk, ...noteTop(pointer, chunk), OP.end],
    ...get(pointer)
  ]
}

// allocator.malloc (state, bytes)
function countedMalloc(places: AppendedPlaces): number[] {
  const [bytes, pointer, chunk] = [1, 2, 3]
  return [
    ...refuseBeyondLimit(bytes),
    ...[...get(bytes), ...call(places.malloc), OP.localTee, pointer, OP.if, EMPTY],
    ...[...chunkSize(pointer), OP.localSet, chunk, ...noteTop(pointer, chunk)],
    ...setTotal([...TOTAL, ...get(chunk), OP.i32Add]),
    ...[...noteGreatest('memoryPeak', TOTAL), OP.end, ...get(pointer)]
  ]
}

// allocator.free (state, pointer)
function countedFree(places: AppendedPlaces): number[] {
  return [
    ...[...get(1), OP.if, EMPTY],
    ...setTotal([...TOTAL, ...chunkSize(1), OP.i32Sub]),
    ...[...get(1), ...call(places.free), OP.end]
  ]
}

// allocator.realloc (state, pointer, bytes)
function countedRealloc(places: AppendedPlaces): number[] {
  const { appended } = places
  // As in C, a null pointer makes this a malloc, and a size of 0 a free.
  const [old, bytes, oldChunk, pointer, chunk] = [1, 2, 3, 4, 5]
  return [
    ...[...get(old), OP.i32Eqz, OP.if, EMPTY],
    ...[...get(bytes), OP.i32Eqz, OP.if, EMPTY, OP.i32Const, 0, OP.return, OP.end],
    ...[...get(0), ...get(bytes), ...call(appended('allocator.malloc')), OP.return, OP.end],
    ...[
      ...get(bytes),
      OP.i32Eqz,
      OP.if,
      EMPTY,
      ...get(0),
      ...get(old),
      ...call(appended('allocator.free'))
    ],
    ...[OP.i32Const, 0, OP.return, OP.end],
    ...[...chunkSize(old), OP.localSet, oldChunk],
    ...refuseBeyondLimit(bytes, oldChunk),
    ...[...get(old), ...get(bytes), ...call(places.realloc), OP.localTee, pointer, OP.if, EMPTY],
    ...[...chunkSize(pointer), OP.localSet, chunk, ...noteTop(pointer, chunk)],
    ...setTotal([...TOTAL, ...get(oldChunk), OP.i32Sub, ...get(chunk), OP.i32Add]),
    ...[...noteGreatest('memoryPeak', TOTAL), OP.end, ...get(pointer)]
  ]
}

// allocator.size (pointer)
function size(): number[] {
  return [
    ...[...get(0), OP.if, I32, ...chunkSize(0), OP.i32Const, HEADER, OP.i32Sub],
    ...[OP.else, OP.i32Const, 0, OP.end]
  ]
}

const HEADER = 4

/** Pushes the bytes that the allocator holds. */
const TOTAL = [OP.globalGet, ...meterIndex('memory')]

function get(local: number): number[] {
  return [OP.localGet, ...u32(local)]
}

function call(target: number): number[] {
  return [OP.call, ...u32(target)]
}

// The size of the chunk that a local points to: load(pointer - 4) & ~7. The `2, 0` after a load are
// its alignment, as a power of two, and its offset. 0x78 is ~7 in signed LEB128.
function chunkSize(pointer: number): number[] {
  return [
    ...get(pointer),
    OP.i32Const,
    HEADER,
    OP.i32Sub,
    OP.i32Load,
    2,
    0,
    OP.i32Const,
    0x78,
    OP.i32And
  ]
}

/** Raises the meter `heapTop` to the end of the chunk, if that is higher. */
function noteTop(pointer: number, chunk: number): number[] {
  return noteGreatest('heapTop', [...get(pointer), ...get(chunk), OP.i32Add])
}

/** meter = max(meter, value) */
function noteGreatest(meter: Meter, value: number[]): number[] {
  const greatest = meterIndex(meter)
  return [
    ...[...value, OP.globalGet, ...greatest, OP.i32Gtu, OP.if, EMPTY],
    ...[...value, OP.globalSet, ...greatest, OP.end]
  ]
}

// Sets the meter `memory`, and the interpreter's own count of allocated bytes, which is at offset 4
// of parameter 0. That write is marked as dirty like any other (marks.ts).
function setTotal(value: number[]): number[] {
  return [
    ...[...value, OP.globalSet, ...meterIndex('memory')],
    ...[...get(0), ...TOTAL, OP.i32Store, 2, 4, ...mark({ local: 0, offset: 0 })]
  ]
}

// A chunk is at most this much larger than the request: header, rounding, and a remainder too small
// for a chunk.
const OVERHEAD = 24

// Traps if an allocation would exceed the limit. `bytes` is the local with the requested size;
// `returned` is the local with the size of the chunk that realloc frees. The sum has 64 bits,
// because a program may request up to 4 GiB.
function refuseBeyondLimit(bytes: number, returned?: number): number[] {
  const used = returned === undefined ? TOTAL : [...TOTAL, ...get(returned), OP.i32Sub]
  return [
    ...[
      ...get(bytes),
      OP.i64ExtendU,
      ...used,
      OP.i64ExtendU,
      OP.i64Add,
      OP.i64Const,
      OVERHEAD,
      OP.i64Add
    ],
    ...[OP.globalGet, ...meterIndex('memoryLimit'), OP.i64ExtendU, OP.i64GtU, OP.if, EMPTY],
    ...[...get(bytes), OP.globalSet, ...meterIndex('memoryRefused'), OP.unreachable, OP.end]
  ]
}
