// Parses the outer structure of a WebAssembly binary: its sections, signatures, imports and
// exports, and where each function's body lies. This is the first step of the rewriter
// (rewrite.ts), which inserts metering code into the QuickJS binary.
import { Reader } from './bytes.ts'
import { RewriteError } from './errors.ts'

export const SECTION = {
  type: 1,
  import: 2,
  function: 3,
  table: 4,
  global: 6,
  export: 7,
  code: 10
} as const

/** What an import or an export is. */
export const KIND = { function: 0, table: 1, memory: 2, global: 3 } as const

export interface Section {
  readonly id: number
  readonly start: number
  readonly end: number
}

export interface FunctionBody {
  /** The function's index among all functions, imported ones included. */
  readonly index: number
  readonly parameters: number
  /** Where its declarations of locals start, and where its body ends, in the binary. */
  readonly start: number
  readonly end: number
}

export interface BinaryModule {
  readonly bytes: Uint8Array
  readonly sections: readonly Section[]
  readonly types: number
  /** How many of the functions are imported. */
  readonly imported: number
  readonly functions: number
  readonly globals: number
  readonly exports: ReadonlyMap<string, { readonly kind: number; readonly index: number }>
  readonly bodies: readonly FunctionBody[]
}

/** @throws RewriteError MALFORMED */
export function readModule(bytes: Uint8Array): BinaryModule {
  const sections = readSections(bytes)
  const open = (id: number): Reader => {
    const section = sections.find((candidate) => candidate.id === id)
    if (section === undefined)
      throw new RewriteError('UNRECOGNISED', `the binary has no section ${id}`)
    return new Reader(bytes, section.start, section.end)
  }
  const parameters = readVector(open(SECTION.type), readType)
  const imported = readVector(open(SECTION.import), readImport).filter(
    (kind) => kind === KIND.function
  ).length
  const declared = readVector(open(SECTION.function), (reader) => parameters[reader.u32()])
  return {
    bytes,
    sections,
    types: parameters.length,
    imported,
    functions: imported + declared.length,
    globals: open(SECTION.global).u32(),
    exports: new Map(readVector(open(SECTION.export), readExport)),
    bodies: readVector(open(SECTION.code), (reader, at) =>
      readBody(reader, imported + at, declared[at])
    )
  }
}

function readSections(bytes: Uint8Array): Section[] {
  const magic = [0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00]
  if (!magic.every((byte, index) => bytes[index] === byte)) {
    throw new RewriteError('MALFORMED', 'this is not a WebAssembly module of version 1')
  }
  const reader = new Reader(bytes, magic.length)
  const sections: Section[] = []
  while (!reader.done) {
    const id = reader.byte()
    const size = reader.u32()
    const start = reader.at
    reader.skip(size)
    sections.push({ id, start, end: reader.at })
  }
  return sections
}

function readVector<T>(reader: Reader, read: (reader: Reader, index: number) => T): T[] {
  return Array.from({ length: reader.u32() }, (_, index) => read(reader, index))
}

/** Returns the number of the signature's parameters. */
function readType(reader: Reader): number {
  if (reader.byte() !== 0x60) throw new RewriteError('MALFORMED', 'a type is not a function type')
  const parameters = readVector(reader, () => reader.byte()).length
  readVector(reader, () => reader.byte())
  return parameters
}

/** Returns the import's kind. */
function readImport(reader: Reader): number {
  const name = `${reader.name()}.${reader.name()}`
  const kind = reader.byte()
  if (kind === KIND.function) reader.u32()
  else if (kind === KIND.memory) {
    const limits = reader.byte()
    reader.u32()
    if (limits === 1) reader.u32()
    else if (limits !== 0)
      throw new RewriteError('UNRECOGNISED', 'the memory is shared or 64 bits wide')
  } else
    throw new RewriteError(
      'UNRECOGNISED',
      `${name} imports something other than a function or memory`
    )
  return kind
}

function readExport(reader: Reader): [name: string, { kind: number; index: number }] {
  return [reader.name(), { kind: reader.byte(), index: reader.u32() }]
}

function readBody(reader: Reader, index: number, parameters: number | undefined): FunctionBody {
  const size = reader.u32()
  const start = reader.at
  reader.skip(size)
  if (parameters === undefined)
    throw new RewriteError('MALFORMED', `function ${index} has no signature`)
  return { index, parameters, start, end: reader.at }
}
