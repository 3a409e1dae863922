// Finds misspelled options, and suggests the name that was meant.
//
// This file imports nothing, because the client for browsers uses it.

/** A table with an entry for each option of `Options`. The compiler keeps it complete. */
export type OptionNames<Options> = Readonly<Record<keyof Options, true>>

/** Longer names are cut, which bounds the work of a comparison. */
const NAME_CHARACTERS = 64

/** The most similar of `names`, however different it is. */
export function nearestName(typed: string, names: readonly string[]): string | undefined {
  const name = plain(typed)
  // A part of a name, as "secret" is of "secret-file", is nearer than its number of edits says.
  const distanceTo = (other: string): number =>
    editDistance(name, other) /
    (other.length > 3 && (other.includes(name) || name.includes(other)) ? 4 : 1)
  return [...names].sort((a, b) => distanceTo(plain(a)) - distanceTo(plain(b)))[0]
}

/**
 * Whether two names differ only in case, in separators, and by a slip of the finger: two in a long
 * name, and none in a very short one.
 */
export function isNearMiss(typed: string, name: string): boolean {
  const [from, to] = [plain(typed), plain(name)]
  const slips = to.length < 4 ? 0 : to.length < 9 ? 1 : 2
  return Math.abs(from.length - to.length) <= slips && editDistance(from, to) <= slips
}

/**
 * Names the first option that is not `known`, and the nearest one that is. An option that is
 * undefined counts as absent. No value is quoted, because it may be a secret. `owner` is the name
 * of the function that has the options. Returns undefined if all are known.
 */
export function unknownOption(owner: string, options: object, known: object): string | undefined {
  if (typeof options !== 'object')
    return `${owner} takes an object with options, not a ${typeof options}`
  for (const name in options) {
    if (Object.hasOwn(known, name) || !Object.hasOwn(options, name)) continue
    if (Reflect.get(options, name) === undefined) continue
    return unknownName(owner, name, Object.keys(known))
  }
  return undefined
}

export function unknownName(owner: string, name: string, known: readonly string[]): string {
  return `${owner} has no option ${quoted(name)}; the nearest one is "${nearestName(name, known)}"`
}

function quoted(name: string): string {
  return JSON.stringify(name.slice(0, NAME_CHARACTERS))
}

/**
 * The cap on distinct warnings, so that a program that generates code fills neither the console nor
 * the memory.
 */
const MAX_WARNINGS = 100

/** A function that prints each warning for the author of a program only once. */
export function warnOnce(print: (line: string) => void): (warnings: readonly string[]) => void {
  const printed = new Set<string>()
  return (warnings) => {
    for (const warning of warnings) {
      if (printed.has(warning) || printed.size >= MAX_WARNINGS) continue
      printed.add(warning)
      print(`halley: ${warning}`)
    }
  }
}

/** The name in lower case, without separators. */
function plain(text: string): string {
  return text
    .slice(0, NAME_CHARACTERS)
    .toLowerCase()
    .replace(/[^a-z\d]/g, '')
}

/**
 * Levenshtein's distance, in which a swap of two neighbouring letters is one edit (optimal string
 * alignment).
 */
export function editDistance(from: string, to: string): number {
  let before: number[] = []
  let row = Array.from({ length: to.length + 1 }, (_, at) => at)
  for (const [line, letter] of [...from].entries()) {
    const next = [line + 1]
    for (const [at, other] of [...to].entries()) {
      const swap =
        letter === to[at - 1] && other === from[line - 1] ? before[at - 1]! + 1 : Infinity
      next.push(
        Math.min(next[at]! + 1, row[at + 1]! + 1, row[at]! + Number(letter !== other), swap)
      )
    }
    before = row
    row = next
  }
  return row.at(-1) as number
}
