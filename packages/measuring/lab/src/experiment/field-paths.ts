// Finds fields by their dotted paths, such as `overlay.k`, and suggests the right one when a file
// names a field that does not exist.
import { editDistance } from '@halley/basics/spelling'
import { joinWithOr } from './quantities.ts'
import { FIELDS, type Field, fieldsByPath, PHASE_FIELDS } from './settings.ts'

export type Fields = ReadonlyMap<string, Field<unknown>>

export const ALL_FIELDS: Fields = fieldsByPath(FIELDS)
export const FIELDS_OF_PHASES: Fields = fieldsByPath(PHASE_FIELDS)

/** All parameters share one field, since only the protocol knows their names. */
export function fieldAt(fields: Fields, path: string): Field<unknown> | undefined {
  return fields.get(path.replace(/^parameters\.[^.]+$/, 'parameters.NAME'))
}

/** The names directly below a prefix. */
export function childrenOf(fields: Fields, prefix: string): string[] {
  const inside = [...fields.keys()].filter((path) => path.startsWith(prefix))
  return [...new Set(inside.map((path) => path.slice(prefix.length).split('.')[0] as string))]
}

/**
 * The error message for a name that is not a field.
 * @param parent the path of the mapping that has the name, with a final dot. Empty at the top level
 * @param sections further names that are allowed at the top level
 */
export function unknownField(
  written: string,
  parent: string,
  fields: Fields,
  sections: readonly string[]
): string {
  const path = parent + written
  // The name may itself be dotted, as in `overlay.alhpa`. If its group exists, only the last part
  // is wrong.
  const writtenGroup = path.slice(0, path.lastIndexOf('.') + 1)
  const group = childrenOf(fields, writtenGroup).length > 0 ? writtenGroup : parent
  const name = path.slice(group.length)
  const allowed = [...childrenOf(fields, group), ...(group === '' ? sections : [])]
  const namesakes = [...fields.keys()].filter((one) => one.split('.').at(-1) === name)
  // The first guess that finds something is shown.
  const guesses = [
    // A typo.
    allowed
      .filter((one) => isTypoOf(one, name))
      .slice(0, 1)
      .map((one) => group + one),
    // A field that lies deeper in this group.
    namesakes.filter((one) => group !== '' && one.startsWith(group)),
    // A field of another group.
    namesakes
  ]
  const guess = guesses.find((paths) => paths.length > 0)
  const hint =
    guess === undefined ? `there are ${joinWithOr(allowed)}` : `did you mean ${joinWithOr(guess)}?`
  return `there is no field '${path}'; ${hint}`
}

/**
 * The error message for a group of fields that was given a single value, as in `latency: 50 ms`.
 */
export function valueForGroup(path: string, written: string, fields: Fields): string {
  const fitting = [...fields].filter(
    ([name, field]) =>
      name.startsWith(`${path}.`) && !takesAnyText(field) && 'value' in field.read(written)
  )
  const hint =
    fitting.length > 0
      ? `did you mean ${joinWithOr(fitting.map(([name]) => `${name}: ${written}`))}?`
      : `it has the fields ${joinWithOr(childrenOf(fields, `${path}.`))}`
  return `${path} is '${written}', but it is a group of fields; ${hint}`
}

function takesAnyText(field: Field<unknown>): boolean {
  return 'value' in field.read('any text')
}

/** Whether two words differ by at most two typos, or by fewer if one of them is short. */
function isTypoOf(a: string, b: string): boolean {
  const shorter = Math.min(a.length, b.length)
  const allowed = shorter < 2 ? 0 : shorter < 4 ? 1 : 2
  return editDistance(a.toLowerCase(), b.toLowerCase()) <= allowed
}
