// A cache of what earlier requests have shown about a key's handlers, such as that they have side
// effects. plan.ts uses it to choose how to route a request (its way). A trait only saves a wasted
// attempt or a round trip: if it is wrong or has been evicted, the request is slower, and its
// result is the same.

import { LruMap } from '@halley/basics'
import { type ClientRequest, isGetOrCall, type Key } from '@halley/model'

/** A bit for each trait. */
const TRAITS = {
  // The origin could not serve the request itself. Each kind of request has its own bit: an object
  // whose puts need the coordinator may still let any home answer gets.
  'get declined': 1,
  'watch declined': 2,
  'put declined': 4,
  // The coordinator could not answer a get from its own copy.
  'check declined': 8,
  // The last such request needed the origin's permission to write (permission.ts).
  'get needs permission': 16,
  'put needs permission': 32,
  'delete needs permission': 64,
  'inspect needs permission': 128,
  'call needs permission': 256
} as const

export type Trait = keyof typeof TRAITS

/** Keys with traits. The least recently used ones are evicted. */
const KEYS = 30_000

export class KeyTraits {
  readonly #bits = new LruMap<Key, number>(KEYS)

  has(key: Key, trait: Trait): boolean {
    return ((this.#bits.get(key) ?? 0) & TRAITS[trait]) !== 0
  }

  set(key: Key, trait: Trait, holds = true): void {
    const bits = this.#bits.get(key) ?? 0
    this.#bits.set(key, holds ? bits | TRAITS[trait] : bits & ~TRAITS[trait])
  }
}

/** The trait that the origin could not serve this kind of get or put itself. */
export function declinedTrait(request: ClientRequest): Trait {
  if (!isGetOrCall(request)) return 'put declined'
  return request.op === 'get' && request.watching ? 'watch declined' : 'get declined'
}
