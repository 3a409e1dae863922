// Hands the requests of this node's clients to the router. One that comes without an id gets one, so that the router can send it again.
// The node has one session in each group for this (objects/sessions.ts). A single session would let a group without a leader hold back
// the mark in all others.
import {
  type Attempt,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Key,
  type Millis,
  type Mutable,
  type NodeId,
  Numbering,
  sha256
} from '@halley/model'
import { groupOf } from '../groups/group-of.ts'
import type { OrderCounts } from '../options.ts'
import { type Asker, failureOf, type Outcome, type Pending, type Router } from './router.ts'

export interface ClientRequestsInit {
  readonly self: NodeId
  /** Both differ from start to start. */
  readonly boot: number
  readonly secret: string
  readonly router: Router
  readonly counts: OrderCounts
  readonly groups: () => number | undefined
  readonly wall: () => Millis
}

export type Done<Client> = (response: ClientResponse, client: Client) => void

export interface Cancellable {
  /** The request gets no response. */
  cancel(): void
}

export class ClientRequests {
  readonly #init: ClientRequestsInit
  readonly #sessions = new Map<number, Numbering>()
  #count = 0

  constructor(init: ClientRequestsInit) {
    this.#init = init
  }

  start<Client>(request: ClientRequest, given: Caller, done: Done<Client>, client: Client): Cancellable {
    // An emitted call is never retried, so it needs no id.
    const isEmit = given.connection?.event === 'emit'
    const started = new Started(this.#init, isEmit, done, client)
    const attempt = isEmit
      ? undefined
      : this.#withLifetime(given.attempt ?? this.#ownAttempt(request.key, started), request)
    const caller = attempt === undefined || attempt === given.attempt ? given : withAttempt(given, attempt)
    started.pending = this.#init.router.begin({ kind: 'request', request, caller }, request.key, started)
    return started
  }

  #ownAttempt(key: Key, numbered: Pick<Started<unknown>, 'session' | 'number'>): Attempt {
    const { self: scope, boot } = this.#init
    const groups = this.#init.groups()
    if (groups === undefined) return { id: `${boot} ${this.#count++}`, scope, elapsedMs: 0 }
    numbered.session = this.#sessionOf(groupOf(key, groups))
    const { id, number } = numbered.session.begin()
    numbered.number = number
    return { id, scope, elapsedMs: 0 }
  }

  #sessionOf(group: number): Numbering {
    const known = this.#sessions.get(group)
    if (known !== undefined) return known
    const { secret, boot } = this.#init
    const session = new Numbering(sha256(`${secret} session ${boot} ${group}`).slice(0, 32))
    this.#sessions.set(group, session)
    return session
  }

  #withLifetime(attempt: Attempt, request: ClientRequest): Attempt {
    if (request.op !== 'put' || request.expiresAt === undefined) return attempt
    return { ttlMs: Math.max(1, Math.round(request.expiresAt - this.#init.wall())), ...attempt }
  }
}

function withAttempt(caller: Caller, attempt: Attempt): Caller {
  const attempting: Mutable<Caller> = Object.assign({}, caller)
  attempting.attempt = attempt
  return attempting
}

class Started<Client> implements Asker, Cancellable {
  pending!: Pending
  /** If this node has numbered the request. */
  session: Numbering | undefined
  number = 0
  readonly #init: ClientRequestsInit
  readonly #isEmit: boolean
  readonly #done: Done<Client>
  readonly #client: Client

  constructor(init: ClientRequestsInit, isEmit: boolean, done: Done<Client>, client: Client) {
    this.#init = init
    this.#isEmit = isEmit
    this.#done = done
    this.#client = client
  }

  answered(outcome: Outcome): void {
    this.session?.finish(this.number)
    if ('code' in outcome && !this.#isEmit) this.#init.counts.add('orderedRefusals')
    this.#done(
      'response' in outcome ? outcome.response : { ok: false, failure: failureOf(outcome) },
      this.#client
    )
  }

  cancel(): void {
    this.#init.router.cancel(this.pending)
    this.session?.finish(this.number)
  }
}
