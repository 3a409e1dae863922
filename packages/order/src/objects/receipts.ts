// Makes a request with an id take effect exactly once (Raft dissertation, section 6.3). The entry that carries the request's changes also
// carries a receipt with its answer. So every later leader knows it, and a retry gets that answer instead of being run.
//
// An answer without a change gets a receipt as well, if another attempt may be on its way. Otherwise the client could be told "refused",
// and the late attempt could succeed afterwards. Only the first attempt at a get that changes nothing needs none, so plain reads write
// nothing.
//
// Receipts are stored by generations of the group's age. The current and the previous generation are consulted; older ones are removed.
import {
  type Attempt,
  awaitsLateReply,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  digestOfRequest,
  FAILURES,
  type FailureCode,
  idReused,
  type Millis,
  NOT_THE_HANDLERS_FAULT,
  namesOfAttempt,
  OUTCOME_UNKNOWN,
  REPLY_LOST,
  sha256,
  under,
  VALUE_BYTES
} from '@halley/model'
import { type Change, keyNumber, numberKey } from '../disk/journal.ts'
import { KEYS, RECEIPT } from './format.ts'
import type { Store } from './store.ts'

/** A request with an id. */
export interface IdentifiedRequest {
  readonly request: ClientRequest
  readonly caller: Caller
  readonly attempt: Attempt
  /** Hashes of the names under which it is known. */
  readonly names: readonly string[]
}

/** Receipts that one entry removes. */
const SWEEP_BATCH = 1_000

export function identify(request: ClientRequest, caller: Caller, attempt: Attempt): IdentifiedRequest {
  const hashed = (name: string): string => Buffer.from(sha256(name), 'hex').toString('latin1', 0, 16)
  return { request, caller, attempt, names: namesOfAttempt(caller, attempt).map(hashed) }
}

export class Receipts {
  readonly #store: Store
  readonly #keptMs: Millis
  /** The oldest generation that may have receipts. */
  #oldest: number | undefined

  constructor(store: Store, keptMs: Millis) {
    this.#store = store
    this.#keptMs = keptMs
    this.#oldest = this.#findOldest()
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

  /** The changes that store the request's receipt; none if it needs none. */
  issue(
    { request, caller, attempt, names }: IdentifiedRequest,
    response: ClientResponse,
    hasEffect: boolean
  ): Change[] {
    const isRead = request.op === 'get' && (attempt.elapsedMs === 0 || isLargeValue(response))
    if (!hasEffect && (isRead || !isFinal(response))) return []
    const capability = awaitsLateReply(response) ? caller.capability : undefined
    const receipt = RECEIPT.encode({ digest: digestOfRequest(request, attempt), response, capability })
    const generation = this.#generation
    this.#oldest ??= generation
    return names.map((name) => [KEYS.receipt + numberKey(generation) + name, receipt])
  }

  /** Removes some receipts that have expired. Returns whether more may be left. */
  sweep(): boolean {
    const kept = this.#generation - 1
    const hasExpired = this.#oldest !== undefined && this.#oldest < kept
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
