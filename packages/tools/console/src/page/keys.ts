// Ordered and always-writable objects have separate key spaces. Inside the console, as inside a node, an ordered key is marked by a prefix
// that no real key can have, so that one string identifies either kind.
const MARK = '\u0001'

export function keyIn(isOrderedSpace: boolean, key: string): string {
  return isOrderedSpace ? MARK + key : key
}

export function isOrdered(key: string): boolean {
  return key.startsWith(MARK)
}

export function bareKey(key: string): string {
  return isOrdered(key) ? key.slice(MARK.length) : key
}

/** The key that a form with the fields `key` and `ordered` names. */
export function keyOfForm(data: FormData): string {
  return keyIn(data.has('ordered'), String(data.get('key')))
}
