// Makes a request with an id take effect exactly once (Raft dissertation, section 6.3). The entry that carries the request's changes also
// carries a receipt with its answer. So every later leader knows it, and a retry gets that answer instead of being run.
//
// An answer without a change gets a receipt as well, if another attempt may be on its way. Otherwise the client could be told "refused",
// and the late attempt could succeed afterwards. Only the first attempt at a get that changes nothing needs none, so plain reads write
// nothing. A large answer without a change is stored only while there is plenty of room. Otherwise its receipt only says that the request
// has no effect. A retry then runs again, and fails if it would have one.
//
// Receipts are stored by generations of the group's age. The current and the previous generation are consulted; older ones are removed.
// receipt-room.ts bounds their size.
import {
  type Attempt,
  awaitsLateReply,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  digestOfRequest,
  FAILURES,
  type Failure,
  type FailureCode,
  idReused,
  type Millis,
  NOT_THE_HANDLERS_FAULT,
  nameOfPredecessor,
  namesOfAttempt,
  OUTCOME_UNKNOWN,
  REPLY_LOST,
  sha256,
  under,
  VALUE_BYTES
} from '@halley/model'
import { type Change, keyNumber, numberKey } from '../disk/journal.ts'
import { unlessDamaged } from '../disk/layout.ts'
import { KEYS, RECEIPT } from './format.ts'
import { RESERVED_BYTES, ReceiptRoom, SMALL_RECEIPT_BYTES } from './receipt-room.ts'
import type { Store, StoreInit } from './store.ts'

/** A request with an id. */
export interface IdentifiedRequest {
  readonly request: ClientRequest
  readonly caller: Caller
  readonly attempt: Attempt
  /** Hashes of the names under which it is known. */
  readonly names: readonly string[]
  /** The same for its predecessor, if it names one. */
  readonly after: string | undefined
}

/** Receipts that one entry removes. */
const SWEEP_BATCH = 1_000

/** Stands in a receipt for an answer that was not kept. A leader of an earlier version gives it to the client. */
const NOT_KEPT: ClientResponse = {
  ok: false,
  failure: { ...OUTCOME_UNKNOWN, details: { ...OUTCOME_UNKNOWN.details, answer: 'dropped' } }
}

/** Whether a response from `find` means that the request may run again, but must have no effect. */
export function isNotKept(response: ClientResponse): boolean {
  return !response.ok && response.failure.code === 'TIMEOUT' && response.failure.details?.answer === 'dropped'
}

export const NO_ROOM: Failure = {
  code: 'BUSY',
  message:
    'the answers that are kept for retries fill the storage of the leader’s node, or this address’s share of it; nothing was done. They expire within minutes',
  details: { retryAfterMs: 10_000 }
}

export function identify(request: ClientRequest, caller: Caller, attempt: Attempt): IdentifiedRequest {
  const hashed = (name: string): string => Buffer.from(sha256(name), 'hex').toString('latin1', 0, 16)
  const after = nameOfPredecessor(caller, attempt)
  return {
    request,
    caller,
    attempt,
    names: namesOfAttempt(caller, attempt).map(hashed),
    after: after && hashed(after)
  }
}

export class Receipts {
  readonly #store: Store
  readonly #keptMs: Millis
  readonly #room: ReceiptRoom
  /** The oldest generation that may have receipts. */
  #oldest: number | undefined

  constructor(
    store: Store,
    { options, groups, elsewhere }: Pick<StoreInit, 'options' | 'groups' | 'elsewhere'>
  ) {
    this.#store = store
    this.#keptMs = options.receiptMs
    this.#room = new ReceiptRoom({
      stored: unlessDamaged(() => store.view.read(KEYS.receiptBytes)),
      allowed: options.storageBytes,
      groups,
      elsewhere,
      generation: () => this.#generation
    })
    this.#oldest = this.#findOldest()
  }

  /** Whether they take room that other groups may need. */
  get areMany(): boolean {
    return this.#room.bytes > RESERVED_BYTES
  }

  /** The answer to the request, if it must not be run. @throws Damaged */
  find({ request, caller, attempt, names }: IdentifiedRequest): ClientResponse | undefined {
    const generation = this.#generation
    for (const name of names)
      for (const one of generation === 0 ? [0] : [generation, generation - 1]) {
        const bytes = this.#store.view.read(KEYS.receipt + numberKey(one) + name)
        if (bytes === undefined) continue
        const { digest, response, capability } = RECEIPT.decode(bytes)
        if (digest !== digestOfRequest(request, attempt)) return idReused(caller)
        return capability === undefined || capability === caller.capability ? response : REPLY_LOST
      }
    return (attempt.elapsedMs ?? 0) >= this.#keptMs ? { ok: false, failure: OUTCOME_UNKNOWN } : undefined
  }

  /** Whether the request with this name has run. @throws Damaged */
  has(name: string): boolean {
    const generations = [this.#generation, Math.max(0, this.#generation - 1)]
    return generations.some(
      (one) => this.#store.view.read(KEYS.receipt + numberKey(one) + name) !== undefined
    )
  }

  /** The changes that store the request's receipt; none if it needs none, and undefined if it has no room. */
  issue(
    { request, caller, attempt, names }: IdentifiedRequest,
    response: ClientResponse,
    hasEffect: boolean
  ): Change[] | undefined {
    const isRead = request.op === 'get' && (attempt.elapsedMs === 0 || isLargeValue(response))
    if (!hasEffect && (isRead || !isFinal(response))) return []
    const capability = awaitsLateReply(response) ? caller.capability : undefined
    const digest = digestOfRequest(request, attempt)
    const whole = RECEIPT.encode({ digest, response, capability })
    const isKept = hasEffect || whole.length <= SMALL_RECEIPT_BYTES || this.#room.isPlenty(whole.length)
    const receipt = isKept ? whole : RECEIPT.encode({ digest, response: NOT_KEPT, capability: undefined })
    const generation = this.#generation
    const changes = names.map((name): Change => [KEYS.receipt + numberKey(generation) + name, receipt])
    // A deletion is always possible. Each needs an object, whose creation was not forced.
    if (!this.#room.take(caller.address, changes, hasEffect && request.op === 'delete')) return undefined
    this.#oldest ??= generation
    return [...changes, ...this.#room.changes()]
  }

  /** Removes some receipts that have expired. Returns whether more may be left. */
  sweep(): boolean {
    const kept = this.#generation - 1
    const hasExpired = this.#oldest !== undefined && this.#oldest < kept
    const counted = this.#room.changes()
    if (counted.length > 0) this.#store.append(counted)
    if (!hasExpired) return false
    const changes: Change[] = []
    for (const [key] of this.#store.view.scan({
      after: KEYS.receipt,
      before: KEYS.receipt + numberKey(kept)
    }))
      if (changes.push([key, null]) === SWEEP_BATCH) break
    this.#store.append(changes)
    if (changes.length < SWEEP_BATCH) this.#oldest = this.#findOldest()
    return changes.length === SWEEP_BATCH
  }

  get #generation(): number {
    return Math.floor(this.#store.age / this.#keptMs)
  }

  #findOldest(): number | undefined {
    for (const [key] of this.#store.view.scan(under(KEYS.receipt))) return keyNumber(key, KEYS.receipt.length)
    return undefined
  }
}

/** Whether a retry has to get the same response. After a temporary failure, such as BUSY, it is run. */
function isFinal(response: ClientResponse): boolean {
  if (response.ok) return true
  const { code } = response.failure
  return FAILURES[code as FailureCode]?.retry !== true && !NOT_THE_HANDLERS_FAULT.has(code)
}

/** Such a value has no code, so no attempt at reading it has an effect. */
function isLargeValue(response: ClientResponse): boolean {
  if (!response.ok || response.op !== 'get' || response.usage.instructions > 0) return false
  return response.replies.some(({ value }) => value.length > VALUE_BYTES)
}
