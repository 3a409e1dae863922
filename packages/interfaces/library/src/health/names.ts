// Lists of nodes or keys in the sentences of warnings.

/** A sentence names at most this many. */
export const MAX_NAMED = 3

/** `a`, `a, b`, or `a, b, c and 14 more` */
export function someOf(names: readonly string[]): string {
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
  return names.slice(0, MAX_NAMED).join(', ') + more
}
