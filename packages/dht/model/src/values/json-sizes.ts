// Refuses JSON text whose values cannot fit their limit, before it is parsed. The checks are lower
// bounds: whatever `encodeValue` would accept passes them.
import { ModelError } from '../errors.ts'
import { PLAIN_VALUE_BYTES } from '../settings/limits.ts'
import { outlineOf, partsOf } from './json-outline.ts'

/**
 * The most JSON values in the text of one value, or in the rows of one request. Each takes at least
 * a byte when it is encoded. The rest is for the wrappers around up to 1,000 rows.
 */
const VALUE_ITEMS = PLAIN_VALUE_BYTES + 8_000

/** JSON values outside states and rows, such as timers, in one line or batch of an export. */
const OTHER_ITEMS = 262_144

/**
 * A content with at most this many values is not listed as large. Parsing it takes about as much
 * memory as its ImportContent would.
 */
const FEW_ITEMS = 4

/** The start of a form such as `$bytes` (json-format.ts), with the type that follows `$object`. */
const FORM = /"\$(?:bytes|bigint|number|object)"\s*:(?:\s*\[\s*"(Map|Set|Date)")?/g

/**
 * Checks the text of one value.
 * @param what its name in the error message
 * @throws ModelError VALUE_TOO_LARGE
 */
export function checkValueText(text: string, what: string): void {
  if (text.length <= VALUE_ITEMS) return
  const { values } = outlineOf(text)
  if (values <= VALUE_ITEMS || values - wrappersIn(text) <= VALUE_ITEMS) return
  const message = `${what} has ${values} JSON values, which do not fit into ${PLAIN_VALUE_BYTES} bytes`
  throw new ModelError('VALUE_TOO_LARGE', message, { used: values, allowed: PLAIN_VALUE_BYTES })
}

/**
 * An upper bound for the JSON values that take no byte when they are encoded: the wrappers of the
 * forms. `{"$bytes": …}` has one, its object. `{"$object": ["Set", …]}` has three: the object, the
 * array and the name of the type.
 */
function wrappersIn(text: string): number {
  let wrappers = 0
  for (const [, type] of text.matchAll(FORM)) {
    if (type === undefined) wrappers += 1
    // The array around each pair of a Map takes no byte either. A key of two or more bytes makes up
    // for that, and a Map has fewer than 60 keys of one byte. So 64 is enough for any Map.
    else wrappers += type === 'Map' ? 64 : 3
  }
  return wrappers
}

/** The text of a `value`, or of a list of `rows`. */
export interface ImportContent {
  /** The names and indexes that lead to it. */
  readonly path: readonly (string | number)[]
  readonly start: number
  readonly end: number
  readonly values: number
}

/**
 * Checks a line of an export, or the body of an import, which may list several of them as
 * `objects`.
 * @returns its large contents, in their order. The rest of the text takes little memory to parse
 * @throws ModelError VALUE_TOO_LARGE
 */
export function checkImportText(text: string): ImportContent[] {
  if (text.length <= OTHER_ITEMS) return []
  const { values } = outlineOf(text)
  if (values <= OTHER_ITEMS) return []
  const large: ImportContent[] = []
  let used = values
  for (const content of contentsOf(text, 0, [], ['objects', 'versions'])) {
    checkValueText(text.slice(content.start, content.end), `"${content.path.at(-1)}"`)
    // The property itself still counts towards OTHER_ITEMS, which thus bounds the number of
    // contents.
    used -= content.values - 1
    if (content.values > FEW_ITEMS) large.push(content)
  }
  if (used <= OTHER_ITEMS) return large
  const message = `there are ${used} JSON values outside "value" and "rows"; at most ${OTHER_ITEMS} are allowed`
  throw new ModelError('VALUE_TOO_LARGE', message, { used, allowed: OTHER_ITEMS })
}

/**
 * The states and rows of the object that begins at `from`.
 * @param lists the properties that may list further such objects, the outermost first
 */
function* contentsOf(
  text: string,
  from: number,
  path: ImportContent['path'],
  lists: readonly string[]
): Generator<ImportContent> {
  for (const { name = '', start, end, values } of partsOf(text, from)) {
    if (name === 'value' || name === 'rows') yield { path: [...path, name], start, end, values }
    else if (lists.includes(name)) {
      const inner = lists.slice(lists.indexOf(name) + 1)
      let at = 0
      for (const item of partsOf(text, start)) {
        if (item.name === undefined && item.values > 1)
          yield* contentsOf(text, item.start, [...path, name, at], inner)
        at++
      }
    }
  }
}
