/**
 * Interns a string: returns the single copy that V8 keeps of each property name. A Map compares two
 * equal copies character by character, which is slow for a long key such as the source of a class.
 * Interned strings are compared by identity.
 */
export function interned(text: string): string {
  return Object.keys({ [text]: true })[0] as string
}
