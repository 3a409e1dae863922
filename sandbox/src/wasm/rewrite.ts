// The rewriter: takes the WebAssembly binary of the QuickJS interpreter and returns one that meters
// itself. It inserts counters ("probes") and hooks:
//
//   dispatch site             spends one bytecode instruction                   dispatch.ts
//   function entries, loops   spend native steps, where a bound needs it        placement.ts,
//                                                                               coverage.ts
//   memory.copy, .fill        spend a step, and one more for every 64 bytes     probes.ts
//   stack pointer writes      note the lowest, trap below a limit               stack-pointer.ts
//   malloc, realloc calls     note how far up the heap reaches                  appended.ts
//   stores                    mark what was written                             marks.ts
//   the stack of an error     passes through the host                           ../machine/turns.ts
//
// Everything else is copied byte for byte. New globals, functions and exports go after the existing
// ones, so no index changes. The result is validated by the engine before it is returned.
// docs/internals/sandbox.md explains why this bounds the running time.
import { Sink } from '../values/sink.ts'
import { APPENDED, type AppendedFunction, appendedFunctions } from './appended.ts'
import { name, Reader, s32, u32 } from './bytes.ts'
import { decode } from './code.ts'
import { type DispatchSite, dispatchSite } from './dispatch.ts'
import { RewriteError } from './errors.ts'
import {
  initialValue,
  METERS,
  meterExport,
  meterIndex,
  STACK_POINTER_EXPORT,
  TABLE_EXPORT
} from './globals.ts'
import { I32, OP } from './instructions.ts'
import { type Instrumentation, instrument, type ProbeCounts } from './instrument.ts'
import type { Layout } from './layout.ts'
import { placeProbes } from './placement.ts'
import { type BinaryModule, KIND, readModule, SECTION } from './sections.ts'
import type { Sliced } from './slices.ts'

export interface Rewritten {
  readonly binary: Uint8Array<ArrayBuffer>
  readonly module: WebAssembly.Module
  readonly dispatch: DispatchSite
  /** How many probes of each kind were inserted. */
  readonly probes: Readonly<ProbeCounts>
}

/**
 * @param binary the interpreter as its package ships it
 * @throws RewriteError MALFORMED, UNRECOGNISED
 */
export function* rewrite(binary: Uint8Array, layout: Layout): Sliced<Rewritten> {
  const module = readModule(binary)
  if (module.globals !== 1) {
    throw new RewriteError(
      'UNRECOGNISED',
      `the binary has ${module.globals} globals; only a stack pointer is expected`
    )
  }
  const plan = yield* planFor(module, layout)
  const additions = additionsTo(module, plan)
  const writer = new Sink(binary.length * 2)
  // The magic number and the version.
  writer.raw(binary.subarray(0, 8))
  for (const { id, start, end } of module.sections) {
    const content =
      id === SECTION.code
        ? yield* codeSection(plan)
        : extended(binary.subarray(start, end), additions[id])
    writer.byte(id)
    writeSized(writer, content)
  }
  const { dispatch, probes } = plan
  return { binary: writer.written, module: compile(writer.written), dispatch, probes }
}

function compile(binary: Uint8Array<ArrayBuffer>): WebAssembly.Module {
  try {
    return new WebAssembly.Module(binary)
  } catch (error) {
    throw new RewriteError(
      'UNRECOGNISED',
      `the rewritten binary is not valid: ${(error as Error).message}`
    )
  }
}

interface Plan extends Instrumentation {
  readonly appended: readonly AppendedFunction[]
}

function* planFor(module: BinaryModule, layout: Layout): Sliced<Plan> {
  const code = yield* decode(module)
  const dispatch = dispatchSite(code, layout.opcodes)
  const sites = yield* placeProbes(code, dispatch.instruction)
  const index = (which: (typeof APPENDED)[number]) => module.functions + APPENDED.indexOf(which)
  const malloc = exportedFunction(module, layout.exports.malloc)
  const free = exportedFunction(module, layout.exports.free)
  const { realloc } = layout
  // The hook takes a pointer and returns one, as malloc does.
  const hookType = u32(module.types + APPENDED.indexOf('malloc'))
  return {
    appended: appendedFunctions({ appended: index, malloc, free, realloc }),
    code,
    deepen: index('deepen'),
    dispatch,
    sites,
    redirected: new Map([
      [malloc, index('malloc')],
      [realloc, index('realloc')]
    ]),
    hook: {
      at: layout.stackTextAt,
      code: [OP.globalGet, ...meterIndex('stackHook'), OP.callIndirect, ...hookType, 0]
    },
    probes: { entries: 0, loops: 0, bulk: 0, stack: 0, marks: 0 }
  }
}

function exportedFunction(module: BinaryModule, field: string): number {
  const entry = module.exports.get(field)
  if (entry?.kind !== KIND.function)
    throw new RewriteError('UNRECOGNISED', `the binary exports no function ${field}`)
  return entry.index
}

/** The new entries of each section, by its id. */
function additionsTo(module: BinaryModule, { appended }: Plan): Record<number, number[][]> {
  return {
    [SECTION.type]: appended.map(signature),
    [SECTION.function]: appended.map((_, index) => u32(module.types + index)),
    // A global is its type, 1 for mutable, and the code of its initial value.
    [SECTION.global]: METERS.map((meter) => [
      I32,
      1,
      OP.i32Const,
      ...s32(initialValue(meter)),
      OP.end
    ]),
    [SECTION.export]: [
      [...name(STACK_POINTER_EXPORT), KIND.global, 0],
      [...name(TABLE_EXPORT), KIND.table, 0],
      ...METERS.map((meter) => [...name(meterExport(meter)), KIND.global, ...meterIndex(meter)]),
      ...APPENDED.flatMap((field, index) =>
        field.startsWith('allocator.')
          ? [[...name(field), KIND.function, ...u32(module.functions + index)]]
          : []
      )
    ]
  }
}

/** The content of a section with the entries appended. A section that gets some is a vector. */
function extended(
  content: Uint8Array,
  entries: readonly number[][] | undefined
): ArrayLike<number> {
  if (entries === undefined) return content
  const reader = new Reader(content)
  return [...u32(reader.u32() + entries.length), ...content.subarray(reader.at), ...entries.flat()]
}

function signature({ parameters, results }: AppendedFunction): number[] {
  // 0x60 begins the type of a function.
  return [0x60, parameters, ...Array(parameters).fill(I32), results, ...Array(results).fill(I32)]
}

function* codeSection(plan: Plan): Sliced<Uint8Array> {
  const { code, appended } = plan
  const writer = new Sink(code.bytes.length * 2)
  writer.unsigned(code.functions.length + appended.length)
  for (const body of code.functions) {
    writeSized(writer, instrument(plan, body))
    yield
  }
  // A body begins with its groups of locals: here one group of i32, or none.
  for (const { locals, code } of appended)
    writeSized(writer, [...(locals > 0 ? [1, ...u32(locals), I32] : [0]), ...code, OP.end])
  return writer.written
}

function writeSized(writer: Sink, content: ArrayLike<number>): void {
  writer.unsigned(content.length)
  writer.raw(content)
}
