// Translates positions in an object's bundled code into positions in its author's files, by the
// inline source map in the code's last line.
//
// The map is untrusted, like the code. One that is malformed is ignored.
import { decode } from '@jridgewell/sourcemap-codec'
import { LRUCache } from 'lru-cache'

/** The name that stands for the object's module in error messages and stacks. */
export const MODULE_NAME = 'object.aso.js'

/** Lines and columns start at 1. */
export interface Origin {
  /** The source file. */
  readonly file: string
  /** The line, counted from 1. */
  readonly line: number
  /** The column, counted from 1. */
  readonly column: number
}

const PREFIX = '\n//# sourceMappingURL=data:application/json;base64,'
const PLACE = new RegExp(`${MODULE_NAME.replaceAll('.', '\\.')}:(\\d+):(\\d+)`, 'g')
/** Matches the end of a stack frame, such as ` (order.ts:12:5)`. */
const FRAME = / \((.{1,200}):(\d{1,9}):(\d{1,9})\)$/m
const PACKAGES = 'node_modules/'
const NAME_CHARACTERS = 200
/** The numbers that `#segments` has for each segment. */
const FIELDS = 5

export class SourceMap {
  /** Decoded maps by their code, up to this many characters of code. The largest source fits. */
  static readonly #known = new LRUCache<string, { map: SourceMap | undefined }>({
    maxSize: 9_000_000
  })
  readonly #sources: readonly unknown[]
  /**
   * Five numbers for each segment of the map, in order: the line and column in the bundle, the
   * index of the source file, and the line and column in that file. One array for each segment
   * would take ten times the memory.
   */
  readonly #segments: Int32Array

  private constructor(sources: readonly unknown[], mappings: string) {
    this.#sources = sources
    const numbers: number[] = []
    for (const [index, segments] of decode(mappings).entries())
      for (const [column, source = -1, ownLine = 0, ownColumn = 0] of segments)
        numbers.push(index + 1, column + 1, source, ownLine, ownColumn)
    this.#segments = Int32Array.from(numbers)
  }

  /** The map of the code, if it has one. */
  static of(code: string): SourceMap | undefined {
    const known = SourceMap.#known.get(code)
    if (known !== undefined) return known.map
    const map = SourceMap.#read(code)
    SourceMap.#known.set(code, { map }, { size: code.length + 1_024 })
    return map
  }

  static #read(code: string): SourceMap | undefined {
    const start = code.lastIndexOf(PREFIX)
    if (start < 0) return undefined
    try {
      const { sources, mappings } = JSON.parse(
        Buffer.from(code.slice(start + PREFIX.length), 'base64').toString()
      )
      return Array.isArray(sources) && typeof mappings === 'string'
        ? new SourceMap(sources, mappings)
        : undefined
    } catch {
      return undefined
    }
  }

  /** The place in the author's files; undefined for a place in a package or in generated code. */
  origin(line: number, column: number): Origin | undefined {
    const found = this.#find(line, column)
    return found?.file.startsWith(PACKAGES) ? undefined : found
  }

  /** The author's file or the package that a place comes from; undefined for generated code. */
  fileAt(line: number, column: number): string | undefined {
    return this.#find(line, column)?.file
  }

  /**
   * The first place in the author's files that a stack mentions. A workflow's stacks are already
   * translated (machine/turns.ts).
   */
  firstIn(stack: string): Origin | undefined {
    const [, file = '', ownLine, ownColumn] = FRAME.exec(stack) ?? []
    if (ownLine !== undefined && this.#sources.includes(file))
      return { file, line: Number(ownLine), column: Number(ownColumn) }
    return [...stack.matchAll(PLACE)]
      .map(([, line, column]) => this.origin(Number(line), Number(column)))
      .find(Boolean)
  }

  /** The package in which a stack ends, if it does not end in the author's files. */
  packageIn(stack: string): string | undefined {
    const innermost = [...stack.matchAll(PLACE)]
      .map(([, line, column]) => this.#find(Number(line), Number(column)))
      .find(Boolean)
    return innermost?.file.startsWith(PACKAGES) ? innermost.file.slice(PACKAGES.length) : undefined
  }

  /** Replaces each place in a text. A place in a package becomes the package's name. */
  translate(text: string): string {
    return text.replace(PLACE, (_, line, column) => {
      const found = this.#find(Number(line), Number(column))
      if (found === undefined) return 'generated code'
      return found.file.startsWith(PACKAGES) ? found.file.slice(PACKAGES.length) : showOrigin(found)
    })
  }

  /** Binary search for the last segment of this line that starts at or before the column. */
  #find(line: number, column: number): Origin | undefined {
    const segments = this.#segments
    let [low, high] = [0, segments.length / FIELDS]
    while (low < high) {
      const middle = (low + high) >>> 1
      const order = segments[FIELDS * middle]! - line || segments[FIELDS * middle + 1]! - column
      if (order <= 0) low = middle + 1
      else high = middle
    }
    // The segment is the one before `low`. If `low` is 0, there is none, and the slice is empty.
    const [foundLine, , source = -1, ownLine = 0, ownColumn = 0] = segments.subarray(
      FIELDS * Math.max(0, low - 1),
      FIELDS * low
    )
    if (foundLine !== line) return undefined
    const file = this.#sources[source]
    if (typeof file !== 'string') return undefined
    return {
      file: file.slice(0, NAME_CHARACTERS).toWellFormed(),
      line: ownLine + 1,
      column: ownColumn + 1
    }
  }
}

/**
 * The place in the author's files that a place in a bundle comes from, if its inline source map
 * names one.
 */
export function originOf(code: string, line: number, column: number): Origin | undefined {
  return SourceMap.of(code)?.origin(line, column)
}

export function showOrigin({ file, line, column }: Origin): string {
  return `${file}:${line}:${column}`
}
