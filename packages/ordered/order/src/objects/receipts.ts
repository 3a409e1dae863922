// Makes a request with an id take effect exactly once (Raft dissertation, section 6.3). The entry
// that carries the request's changes also carries a receipt with its response. So every later
// leader knows it, and a retry gets that response instead of being run.
//
// A request that changes nothing gets a receipt as well, if another attempt may be in flight.
// Otherwise the client could be told "refused", and the late attempt could succeed afterwards. The
// first attempt at a get that changes nothing needs no receipt, so plain reads write nothing. If a
// request changes nothing and its response is large, the response is stored only while there is
// plenty of room. Otherwise the receipt only says that the request had no effect. A retry then runs
// again, and fails if it would have an effect this time.
//
// Receipts are stored in generations: periods of `receiptMs` on the group's `age` clock
// (group-clock.ts). The current and the previous generation are consulted, and older ones are
// removed. receipt-room.ts bounds their size.
//
// A request may be numbered within a session instead. The session then keeps its response, only
// until the sender has it (sessions.ts). The responses below a session's `mark` may have been
// dropped. A session that is full has `outgrown` its room, and continues with ordinary receipts.

import { type Millis, type Mutable, memoize } from '@halley/basics'
import {
  type Attempt,
  awaitsLateReply,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  digestOfRequest,
  type Failure,
  idReused,
  isTemporary,
  NOT_THE_HANDLERS_FAULT,
  type Numbered,
  nameOfPredecessor,
  namesOfAttempt,
  OUTCOME_UNKNOWN,
  parseNumbered,
  REPLY_LOST,
  under,
  VALUE_BYTES
} from '@halley/model'
import { type Change, keyNumber, numberKey } from '../disk/journal.ts'
import type { LeaderParts } from '../shared-parts.ts'
import { ANSWER, type Answer, hashedName, KEYS, RECEIPT } from './format.ts'
import { RESERVED_BYTES, ReceiptRoom, SMALL_RECEIPT_BYTES } from './receipt-room.ts'
import { Sessions } from './sessions.ts'
import type { Store } from './store.ts'

/** A request with an id. */
export interface IdentifiedRequest {
  readonly request: ClientRequest
  readonly caller: Caller
  readonly attempt: Attempt
  /** The names under which it is known while it is in progress. */
  readonly names: readonly string[]
  /** The name of the request's predecessor, which must have run first, if the request names one. */
  readonly after: string | undefined
  /** The request's place in a session. `session` includes the user and the scope. */
  readonly numbered: Numbered | undefined
}

/** Receipts that one entry removes. */
const SWEEP_BATCH = 1_000

/** Stands in a receipt for a response that was not kept. */
const NOT_KEPT: ClientResponse = {
  ok: false,
  failure: { ...OUTCOME_UNKNOWN, details: { ...OUTCOME_UNKNOWN.details, answer: 'dropped' } }
}

/** Whether a response from `find` means that the request may run again, but must have no effect. */
export function isNotKept(response: ClientResponse): boolean {
  return (
    !response.ok &&
    response.failure.code === 'TIMEOUT' &&
    response.failure.details?.answer === 'dropped'
  )
}

export const NO_ROOM: Failure = {
  code: 'BUSY',
  message:
    'the answers that are kept for retries fill the storage of the leader’s node, or this address’s share of it; nothing was done. They expire within minutes',
  details: { retryAfterMs: 10_000 }
}

export function identify(
  request: ClientRequest,
  caller: Caller,
  attempt: Attempt
): IdentifiedRequest {
  // A signed write uses no session. Anybody could replay it under another id, and only a receipt
  // under the signed id stops that.
  const numbered =
    caller.request === undefined ? numberedOf(caller, attempt.scope, attempt.id) : undefined
  // An id that the client's node has made needs no further name, because nobody else can guess its
  // session.
  const isOwn = numbered !== undefined && attempt.scope === caller.id
  const names = isOwn ? [attempt.id] : namesOfAttempt(caller, attempt)
  const after = isOwn ? attempt.after : nameOfPredecessor(caller, attempt)
  return { request, caller, attempt, names, after, numbered }
}

/**
 * A session belongs to one user and scope, as an id does. A node's own session has the node as its
 * scope, and serves all its users.
 */
function numberedOf(
  { id: origin, user = '' }: Caller,
  scope: string,
  id: string
): Numbered | undefined {
  const numbered: Mutable<Numbered> | undefined = parseNumbered(id)
  if (numbered === undefined) return undefined
  const signer = scope === origin ? '' : user
  const last = lastName(numbered.session)
  if (last.name === '' || last.scope !== scope || last.user !== signer)
    Object.assign(last, { scope, user: signer, name: `${numbered.session}\n${scope}\n${signer}` })
  numbered.session = last.name
  return numbered
}

/**
 * Cache of each session's full name. Reusing the very same string for each request makes lookups in
 * a Map faster.
 */
const lastName = memoize(4_096, (_session: string) => ({ scope: '', user: '', name: '' }))

const UNKNOWN: ClientResponse = { ok: false, failure: OUTCOME_UNKNOWN }

export class Receipts {
  readonly #store: Store
  readonly #keptMs: Millis
  /** Reports that this member's copy is damaged. Returns whether another member will take over. */
  readonly #retire: () => boolean
  readonly #room: ReceiptRoom
  readonly #sessions: Sessions
  /** What `record` has prepared for the next entry, besides the pages of sessions. */
  readonly #recorded = new Map<string, Uint8Array | null>()
  /**
   * The generation of new receipts. It may lag behind the group's age until the next one is
   * recorded.
   */
  #generation = 0
  /** The oldest generation that may have receipts. */
  #oldest: number | undefined

  constructor(store: Store, parts: LeaderParts) {
    this.#retire = parts.damaged
    this.#store = store
    this.#keptMs = parts.options.receiptMs
    this.#room = new ReceiptRoom(parts, store.view.read(KEYS.receiptBytes))
    this.#sessions = new Sessions(store.view, parts.groups)
    this.#enterGeneration()
    this.#oldest = this.#findOldest()
  }

  /**
   * Whether the receipts take more than RESERVED_BYTES, and so use space that other groups may
   * need.
   */
  get areMany(): boolean {
    return this.#room.bytes > RESERVED_BYTES
  }

  /**
   * The response to a request that must not run: the recorded response, or UNKNOWN if that may have
   * been dropped or has expired. Undefined if the request may run. `elapsedMs` is the time since
   * the first attempt, so 0 means that no earlier attempt can have run.
   * @throws Damaged
   */
  find(identified: IdentifiedRequest): ClientResponse | undefined {
    const { caller, attempt, numbered } = identified
    const { elapsedMs = 0 } = attempt
    const session = numbered && this.#sessions.get(numbered.session)
    if (numbered !== undefined && session !== undefined) {
      const answer = session.answer(numbered.number)
      if (answer !== undefined) return responseFor(caller, ANSWER.decode(answer))
      if (numbered.number < session.mark) return UNKNOWN
      // A damaged page may hide the response to a retry. A first attempt still runs, unless a
      // member with an intact copy takes over. A node's own session would otherwise fail for
      // minutes.
      const { damage } = session
      if (damage !== undefined && (elapsedMs > 0 || (damage.isLocal && this.#retire())))
        throw damage
      // Ordinary receipts matter only if the session has some, or to a retry, which may have one
      // from a release before sessions.
      if (elapsedMs === 0 && !session.hasReceipts) return undefined
    }
    return this.#findReceipt(identified) ?? (elapsedMs >= this.#keptMs ? UNKNOWN : undefined)
  }

  /** Whether the request names no predecessor, or one that has run. @throws Damaged */
  isInTurn({ caller, attempt, after }: IdentifiedRequest): boolean {
    if (after === undefined) return true
    const numbered = numberedOf(caller, attempt.scope, attempt.after as string)
    if (numbered !== undefined && this.#sessions.get(numbered.session).has(numbered.number))
      return true
    return this.#read(nameOfPredecessor(caller, attempt) as string) !== undefined
  }

  /**
   * Records the response for the next entry, which has to include `changes`. `find` and `isInTurn`
   * know it from now on.
   */
  record(
    identified: IdentifiedRequest,
    response: ClientResponse,
    hasEffect: boolean
  ): 'recorded' | 'not-needed' | 'no-room' {
    const { request, caller, attempt, numbered } = identified
    // An event without an effect gets no receipt in two cases: it is a read that no other attempt
    // can contradict (the first attempt, or `isLargeValue`), or its failure is temporary.
    const isRead = request.op !== 'put' && request.op !== 'delete'
    const needsNone = isRead && (attempt.elapsedMs === 0 || isLargeValue(response))
    if (!hasEffect && (needsNone || !isFinal(response))) return 'not-needed'
    this.#enterGeneration()
    this.#oldest ??= this.#generation
    let answer: Answer = {
      response,
      capability: awaitsLateReply(response) ? caller.capability : undefined
    }
    let bytes = ANSWER.encode(answer)
    if (!hasEffect && bytes.length > SMALL_RECEIPT_BYTES && !this.#room.isPlenty(bytes.length)) {
      answer = { response: NOT_KEPT, capability: undefined }
      bytes = ANSWER.encode(answer)
    }
    // A deletion gets its receipt even without room. That is bounded, because each deletion needs
    // an object whose creation found room.
    const isForced = hasEffect && request.op === 'delete'
    const session = numbered && this.#sessions.get(numbered.session)
    const outcome = numbered && session?.add(numbered, bytes, caller, this.#room, isForced)
    if (outcome === 'refused') return 'no-room'
    // A response that no session has taken gets a receipt of its own.
    if (outcome !== 'added' && !this.#recordReceipt(identified, answer, isForced)) return 'no-room'
    if (outcome === 'outgrown')
      for (const [key, value] of session?.outgrow() ?? []) this.#recorded.set(key, value)
    if (numbered !== undefined) this.#sessions.changed(numbered.session)
    return 'recorded'
  }

  #recordReceipt(
    { request, caller, attempt }: IdentifiedRequest,
    answer: Answer,
    isForced: boolean
  ): boolean {
    const receipt = RECEIPT.encode({ digest: digestOfRequest(request, attempt), ...answer })
    const changes = namesOfAttempt(caller, attempt).map(
      (name): Change => [this.#keyOf(hashedName(name), this.#generation), receipt]
    )
    if (!this.#room.take(caller.address, changes, isForced)) return false
    for (const [key, value] of changes) this.#recorded.set(key, value)
    return true
  }

  /**
   * The changes that store what was recorded since the last call. They have to be appended at once.
   */
  changes(): Change[] {
    const changes: Change[] = [...this.#recorded]
    this.#recorded.clear()
    this.#sessions.close(changes)
    if (changes.length > 0) changes.push(...this.#room.changes())
    return changes
  }

  /** Removes some receipts that have expired. Returns how many. */
  sweep(): number {
    this.#enterGeneration()
    const kept = this.#generation - 1
    const hasExpired = this.#oldest !== undefined && this.#oldest < kept
    const counted = this.#room.changes()
    if (counted.length > 0) this.#store.append(counted)
    if (!hasExpired) return 0
    const changes: Change[] = []
    const expired = { after: KEYS.receipt, before: KEYS.receipt + numberKey(kept) }
    for (const [key] of this.#store.view.scan(expired))
      if (changes.push([key, null]) === SWEEP_BATCH) break
    this.#store.append(changes)
    if (changes.length < SWEEP_BATCH) this.#oldest = this.#findOldest()
    return changes.length
  }

  /**
   * Moves on to the generation of the group's age. It does not while records wait for the next
   * entry, because all records of one entry must have the same generation.
   */
  #enterGeneration(): void {
    if (this.#recorded.size > 0 || this.#sessions.isChanging) return
    this.#generation = Math.floor(this.#store.age / this.#keptMs)
    this.#room.enter(this.#generation)
    this.#sessions.enter(this.#generation)
  }

  #findReceipt({ request, caller, attempt }: IdentifiedRequest): ClientResponse | undefined {
    for (const name of namesOfAttempt(caller, attempt)) {
      const bytes = this.#read(name)
      if (bytes === undefined) continue
      const receipt = RECEIPT.decode(bytes)
      const isSame = receipt.digest === digestOfRequest(request, attempt)
      return isSame ? responseFor(caller, receipt) : idReused(caller)
    }
    return undefined
  }

  #read(name: string): Uint8Array | undefined {
    const [{ view }, hash, generation] = [this.#store, hashedName(name), this.#generation]
    const key = this.#keyOf(hash, generation)
    const current = this.#recorded.get(key) ?? view.read(key)
    return current ?? (generation === 0 ? undefined : view.read(this.#keyOf(hash, generation - 1)))
  }

  #keyOf(hash: string, generation: number): string {
    return KEYS.receipt + numberKey(generation) + hash
  }

  #findOldest(): number | undefined {
    for (const [key] of this.#store.view.scan(under(KEYS.receipt)))
      return keyNumber(key, KEYS.receipt.length)
    return undefined
  }
}

/**
 * The recorded response, or REPLY_LOST. An object that replies later has kept the `capability` (the
 * reply token) of one attempt. Its reply cannot reach an attempt that has another token.
 */
function responseFor(caller: Caller, { response, capability }: Answer): ClientResponse {
  return capability === undefined || capability === caller.capability ? response : REPLY_LOST
}

/**
 * Whether a retry has to get the same response. After a temporary failure, such as BUSY, the retry
 * runs instead.
 */
function isFinal(response: ClientResponse): boolean {
  if (response.ok) return true
  const { code } = response.failure
  return !isTemporary(code) && !NOT_THE_HANDLERS_FAULT.has(code)
}

/**
 * Whether the response is a large value of an object without code. No attempt at reading such an
 * object can have an effect.
 */
function isLargeValue(response: ClientResponse): boolean {
  if (!response.ok || response.op !== 'get' || response.usage.instructions > 0) return false
  return response.replies.some(({ value }) => value.length > VALUE_BYTES)
}
