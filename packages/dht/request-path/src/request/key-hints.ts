// A cache of what earlier requests have shown about a key's handlers, such as that they have side effects. plan.ts uses it to choose how to route a request
// (its way). These hints are unrelated to hinted handoff. A hint only saves a wasted attempt or a round trip: if it is wrong or has been evicted, the request
// is slower, and its result is the same.
import { type ClientRequest, isGetOrCall, type Key, LruMap } from '@halley/model'

/** A bit for each hint. */
const HINTS = {
  // The way `direct` was declined. Each kind of request has its own bit: an object whose puts need the coordinator may still let any home answer gets.
  'get declined': 1,
  'watch declined': 2,
  'put declined': 4,
  // The coordinator could not answer a checked get from its own copy.
  'check declined': 8,
  // The last such request needed the origin's permission to write (permission.ts).
  'get needs permission': 16,
  'put needs permission': 32,
  'delete needs permission': 64,
  'inspect needs permission': 128,
  'call needs permission': 256
} as const

export type Hint = keyof typeof HINTS

/** Keys with hints. The least recently used ones are evicted. */
const KEYS = 30_000

export class KeyHints {
  readonly #bits = new LruMap<Key, number>(KEYS)

  has(key: Key, hint: Hint): boolean {
    return ((this.#bits.get(key) ?? 0) & HINTS[hint]) !== 0
  }

  set(key: Key, hint: Hint, holds = true): void {
    const bits = this.#bits.get(key) ?? 0
    this.#bits.set(key, holds ? bits | HINTS[hint] : bits & ~HINTS[hint])
  }
}

/** The hint that the direct way was declined for this kind of get or put. */
export function declinedHint(request: ClientRequest): Hint {
  if (!isGetOrCall(request)) return 'put declined'
  return request.op === 'get' && request.watching ? 'watch declined' : 'get declined'
}
