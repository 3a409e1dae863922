// Ordered and always-writable objects have separate key spaces. Inside the console, as inside a
// node, an ordered key is marked by a prefix that no real key can have, so that one string
// identifies either kind.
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

/** Whether the object is one of those in which the BitTorrent trackers keep their state. */
export function isOfTrackers(key: string): boolean {
  return bareKey(key).startsWith('halley:tracker/')
}

/** Whether Halley maintains the object itself, so that a change by hand would damage it. */
export function isInternal(key: string): boolean {
  return isOfTrackers(key) || key.startsWith('halley:topic/')
}

/** The key that a form with the fields `key` and `ordered` names. */
export function keyOfForm(data: FormData): string {
  return keyIn(data.has('ordered'), String(data.get('key')))
}
