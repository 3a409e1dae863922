// Reads the layers of an experiment file. A layer is the set of fields that one place in the file
// sets: the top level, a variant, a value of a sweep, or a phase. Each value is checked by itself
// here. resolve.ts merges the layers, and checks how their values fit together.
import { dirname, resolve } from 'node:path'
import { isScalar, isSeq, Scalar } from 'yaml'
import { type Entry, type ExperimentDocument, scalarText } from './document.ts'
import { childrenOf, type Fields, fieldAt, unknownField, valueForGroup } from './field-paths.ts'
import { joinWithOr } from './quantities.ts'
import { EXCLUSIVE_FIELDS, FILE, type Field, isProtocolFile } from './settings.ts'

/** A field's value in one layer. */
export interface LayerValue {
  readonly value: unknown
  readonly written: string
  readonly line: number
}

/** The values that one place of the file sets, by the paths of their fields. */
export type Layer = ReadonlyMap<string, LayerValue>

export class LayerReader {
  readonly document: ExperimentDocument
  /** The absolute paths of the files that values have named, by their paths as they are written. */
  readonly files = new Map<string, string>()
  /** Fields with invalid values. The fields that depend on them cannot be checked. */
  readonly invalid = new Set<string>()
  readonly #folder: string
  /**
   * The section `files`: for a path as the experiment writes it, where the file really is. A result
   * folder uses it for its copies.
   */
  readonly #locations = new Map<string, string | undefined>()

  /** @param files the section `files`, if there is one */
  constructor(document: ExperimentDocument, file: string, files: Entry | undefined) {
    this.document = document
    this.#folder = dirname(file)
    for (const entry of files ? document.below(files, ['paths']) : [])
      this.#locations.set(entry.written ?? entry.name, document.text(entry))
  }

  /**
   * Reads one layer from the entries of a mapping. Faults are added to the document.
   * @param sections further names that are allowed beside the fields, for the hint after a wrong
   *   name
   */
  layer(entries: readonly Entry[], fields: Fields, sections: readonly string[] = []): Layer {
    const { document } = this
    const layer = new Map<string, LayerValue>()
    const visit = (entry: Entry, prefix: string): void => {
      const { name, line, value } = entry
      const path = prefix + name
      const field = fieldAt(fields, path)
      if (field !== undefined) {
        const before = layer.get(path)
        if (before !== undefined)
          document.addFault(line, `'${path}' is repeated, after line ${before.line}`)
        const given = this.value(path, field, entry)
        if (given !== undefined) layer.set(path, given)
        return
      }
      const children = childrenOf(fields, `${path}.`)
      if (children.length === 0)
        return document.addFault(line, unknownField(name, prefix, fields, sections))
      const quorum = path === 'quorum' ? quorumEntries(entry) : undefined
      if (quorum === undefined && isScalar(value))
        return document.addFault(line, valueForGroup(path, scalarText(value) ?? '', fields))
      for (const child of quorum ?? document.below(entry, children, path)) visit(child, `${path}.`)
    }
    for (const entry of entries) visit(entry, '')
    for (const rivals of EXCLUSIVE_FIELDS) {
      const given = rivals.filter((path) => layer.has(path))
      if (given.length > 1)
        document.addFault(
          layer.get(given[1] as string)?.line ?? 0,
          `only one of ${joinWithOr(given)} is allowed`
        )
    }
    return layer
  }

  /** Parses the value of one field. If it is invalid, adds a fault and returns undefined. */
  value(path: string, field: Field<unknown>, { value, line }: Entry): LayerValue | undefined {
    const written = scalarText(value)
    const refuse = (what: string, wrong: string) => {
      this.invalid.add(path)
      return this.document.addFault(
        this.document.lineOf(value) || line,
        `${path} is ${what}; allowed: ${field.allowed}${wrong && ` (${wrong})`}`
      )
    }
    const several = `several values belong below 'sweep', as ${path}: [a, b]`
    if (isSeq(value)) return refuse('a list', several)
    if (written === undefined) return refuse(value === null ? 'empty' : 'no single value', '')
    if (written.trim() === '') return refuse('empty', '')
    const outcome = field.read(written)
    if ('wrong' in outcome) {
      // A text such as `10, 20` is probably meant as several values.
      if (/^[^,]+(?:, [^,]+)+$/.test(written)) return refuse(`'${written}'`, several)
      return refuse(`'${written}'`, outcome.wrong)
    }
    const isPath =
      field.allowed === FILE || (path === 'overlay.protocol' && isProtocolFile(written))
    return { value: isPath ? this.#pathOf(written) : outcome.value, written, line }
  }

  /** The absolute path of a file that the experiment names. */
  #pathOf(written: string): string {
    const path = resolve(this.#folder, this.#locations.get(written) ?? written)
    this.files.set(written, path)
    return path
  }
}

/** Merges layers. Later ones override earlier ones. */
export function merge(layers: readonly Layer[]): Layer {
  const merged = new Map<string, LayerValue>()
  for (const layer of layers)
    for (const [path, given] of layer) {
      for (const rival of EXCLUSIVE_FIELDS.find((group) => group.includes(path)) ?? [])
        merged.delete(rival)
      merged.set(path, given)
    }
  return merged
}

/** N, R and W as Dynamo's authors write them: `3/2/2`, `(3, 2, 2)`, `N=3, R=2, W=2`, or a list. */
const QUORUM =
  /^\(?\s*(?:N\s*=)?\s*(?<n>\d+)\s*[/,]\s*(?:R\s*=)?\s*(?<r>\d+)\s*[/,]\s*(?:W\s*=)?\s*(?<w>\d+)\s*\)?$/i

/** The entries `n`, `r` and `w`, if the quorum is written in one of those ways. */
function quorumEntries({ value, line }: Entry): Entry[] | undefined {
  const written = isSeq(value)
    ? value.items.map((item) => scalarText(item) ?? '').join('/')
    : scalarText(value)
  const numbers = QUORUM.exec(written ?? '')?.groups
  return (
    numbers &&
    Object.entries(numbers).map(([name, number]) => ({ name, line, value: new Scalar(number) }))
  )
}
