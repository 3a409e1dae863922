// Hands the ordered requests of this node's clients to the router. A request without an id gets
// one, so that the router can safely retry it. The ids are numbers in a session
// (objects/sessions.ts), and the node has one session for each group. With a single session, a
// request that waits for a group without a leader would keep all other groups from dropping their
// stored answers.
import {
  type Attempt,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Key,
  Numbering,
  sha256
} from '@halley/model'
import { groupOf } from '../groups/group-of.ts'
import type { NodeParts } from '../shared-parts.ts'
import { failureOf, type Router } from './router.ts'

export interface ClientRequestsInit extends NodeParts {
  readonly router: Router
  readonly groups: () => number | undefined
}

export class ClientRequests {
  readonly #init: ClientRequestsInit
  readonly #sessions = new Map<number, Numbering>()
  #count = 0

  constructor(init: ClientRequestsInit) {
    this.#init = init
  }

  /** Returns a function that cancels the request. It gets no response then. */
  start(
    request: ClientRequest,
    given: Caller,
    done: (response: ClientResponse) => void
  ): () => void {
    // An emitted call (sent through a room, without waiting for a response) is never retried, so it
    // needs no id.
    const isEmit = given.connection?.event === 'emit'
    const own = isEmit || given.attempt !== undefined ? undefined : this.#ownAttempt(request.key)
    const attempt = isEmit ? undefined : (given.attempt ?? own?.attempt)
    const caller =
      attempt === undefined ? given : { ...given, attempt: this.#withLifetime(attempt, request) }
    const cancel = this.#init.router.ask(
      { kind: 'request', request, caller },
      request.key,
      (outcome) => {
        own?.finish?.()
        if ('code' in outcome && !isEmit) this.#init.counts.add('orderedRefusals')
        done('response' in outcome ? outcome.response : { ok: false, failure: failureOf(outcome) })
      }
    )
    return () => {
      cancel()
      own?.finish?.()
    }
  }

  /**
   * An id for a request that has none. Until the number of groups is known, the id belongs to no
   * session. `finish` tells the session that the response is no longer needed.
   */
  #ownAttempt(key: Key): { readonly attempt: Attempt; readonly finish?: () => void } {
    const { self: scope, boot } = this.#init
    const groups = this.#init.groups()
    if (groups === undefined)
      return { attempt: { id: `${boot} ${this.#count++}`, scope, elapsedMs: 0 } }
    const session = this.#sessionOf(groupOf(key, groups))
    const { id, number } = session.begin()
    return { attempt: { id, scope, elapsedMs: 0 }, finish: () => session.finish(number) }
  }

  #sessionOf(group: number): Numbering {
    const { secret, boot } = this.#init
    const begin = () => new Numbering(sha256(`${secret} session ${boot} ${group}`).slice(0, 32))
    return this.#sessions.getOrInsertComputed(group, begin)
  }

  /**
   * Adds a put's lifetime to its attempt, so that the leader can set the expiry by its own clock.
   */
  #withLifetime(attempt: Attempt, request: ClientRequest): Attempt {
    if (request.op !== 'put' || request.expiresAt === undefined) return attempt
    return { ttlMs: Math.max(1, Math.round(request.expiresAt - this.#init.wall())), ...attempt }
  }
}
