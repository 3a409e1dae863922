// Tells the coordinator which calls come from visitors (clients with a page's shared token), so
// that they are charged for storage.
//
// A visitor's call has the mode `call-existing`. If it would create the instance, it fails, and is
// sent again as an ordinary call. So this file remembers recent visitors, to recognize the second
// call too.

import { LruMap } from '@halley/basics'
import { type Caller, sourceOf, type Visitor } from '@halley/model'
import type { TurnRequest } from '../turns/turn-request.ts'

/** How many visitors are remembered. Only the time between those two calls has to be covered. */
const REMEMBERED = 4_096

export class Visitors {
  readonly #seen = new LruMap<Visitor, true>(REMEMBERED)

  /** A request arrives. Returns its visitor, if it has one. */
  of(request: TurnRequest, { address, login }: Caller): Visitor | undefined {
    const mode = 'instance' in request ? request.instance?.mode : undefined
    if (mode === undefined || address === undefined) return undefined
    // Anybody can make new key pairs for free, so a user without a login counts as its address.
    const visitor = login === undefined ? sourceOf(address) : `the user ${login.user}`
    if (mode === 'call-existing') this.#seen.set(visitor, true)
    return this.#seen.peek(visitor) ? visitor : undefined
  }
}
