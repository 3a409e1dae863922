/**
 * The one copy of this text that V8 keeps for the names of properties. A map compares a key with an equal copy character by character, which
 * is slow for the source of a class with a library. Interned copies are the same string, and compare at once.
 */
export function interned(text: string): string {
  return Object.keys({ [text]: true })[0] as string
}
