// Lists of nodes or keys in the sentences of warnings and errors.

/** By default, a sentence names at most this many. */
export const MAX_NAMED = 3

/** `a`, `a, b`, or `a, b, c and 14 more`. @param count how many there are, if some have no name */
export function someOf(names: readonly string[], count = names.length, most = MAX_NAMED): string {
  const named = names.slice(0, most)
  return named.join(', ') + (count > named.length ? ` and ${count - named.length} more` : '')
}
