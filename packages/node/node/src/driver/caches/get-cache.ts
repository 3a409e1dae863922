// Cache of onGet results.
//
// A result is cached if the sandbox reports that the handler read neither the clock nor coordinates
// nor randomness, and if the object did not change. ../handlers/translate-outcome.ts checks the
// first condition (`outcome.repeatable`), and `isCacheable` the second. An identical get is then
// answered from the cache in under 1 µs; running the handler takes about 20 µs.
//
// Gets are identical if all that the handler could read is equal, byte for byte: code, state,
// `local`, caller, payload, key and node. So no object can be made to answer for another. A get
// with a capability (a token for a later reply) is never cached, because each token is different.
// Nor is a signed call, which has an id of its own.
//
// A watched method that has not looked at its caller answers all its watchers, whoever they are.
// The sandbox observes that (sandbox/src/guest/bootstrap/caller.js).
//
// Budgets: the object is charged as if the handler had run. The node's CPU share is charged only
// the real cost.
import { defined, LruMap } from '@halley/basics'
import { type EncodedValue, type Key, unshared } from '@halley/model'
import type { Invocation, Succeeded } from '@halley/objects'

/** Size of the cache in bytes. */
const MAX_BYTES = 8 * 1024 * 1024

/**
 * The limit on results of one object, for different callers or payloads. Even the last one is found
 * in half a microsecond.
 */
export const MAX_RESULTS_PER_OBJECT = 64

/** Overhead that is counted for each result, in bytes. */
const OVERHEAD_BYTES = 1_024

/** This node, as handlers know it. */
type NodeAddress = Readonly<Record<'id' | 'address', string>>

/**
 * What a repeatable result depends on, besides the key. With `withholdLocal`, the handler fails as
 * soon as it uses `local`.
 */
type Inputs = Pick<
  Invocation,
  'source' | 'hash' | 'signature' | 'caller' | 'state' | 'local' | 'withholdLocal' | 'payload'
>

interface CachedGet {
  readonly given: Inputs
  readonly node: NodeAddress
  readonly ignoresCaller: boolean
  readonly outcome: Succeeded
  readonly bytes: number
}

interface CachedObject {
  /** The most recently used one first. */
  readonly gets: CachedGet[]
  /** Uses since the object last became the most recently used one. */
  uses: number
}

/**
 * A busy object is moved to the front of the LRU order only once in this many uses, because that
 * costs more than finding the result.
 */
const USES_PER_LRU_UPDATE = 16

export class GetCache {
  readonly #byKey = new LruMap<Key, CachedObject>(Number.POSITIVE_INFINITY)
  readonly #max: number
  readonly #onHit: () => void
  #bytes = 0

  /**
   * @param onHit called for each get that the cache answers
   * @param max size in bytes
   */
  constructor(onHit: () => void = () => undefined, max = MAX_BYTES) {
    this.#onHit = onHit
    this.#max = max
  }

  /** Bytes in use. */
  get bytes(): number {
    return this.#bytes
  }

  /** The cached outcome of an identical invocation, or undefined. */
  find(invocation: Invocation, node: NodeAddress): Succeeded | undefined {
    const object = invocation.event === 'get' ? this.#byKey.peek(invocation.key) : undefined
    if (object === undefined) return undefined
    const { gets } = object
    const at = gets.findIndex((entry) => isSame(entry, invocation, node))
    const found = gets[at]
    if (found === undefined) return undefined
    if (at > 0) gets.unshift(...gets.splice(at, 1))
    if (++object.uses % USES_PER_LRU_UPDATE === 0) this.#byKey.get(invocation.key)
    this.#onHit()
    return found.outcome
  }

  /** Caches the outcome of a repeatable run. */
  add(invocation: Invocation, node: NodeAddress, outcome: Succeeded, ignoresCaller = false): void {
    if (!isCacheable(invocation, outcome)) return
    const { key } = invocation
    const given = inputsOf(invocation)
    const { micros: _, ...unmeasured } = outcome
    const entry = {
      given,
      node: { id: node.id, address: node.address },
      ignoresCaller,
      // The handler changed nothing, so the outcome shares the bytes of the input instead of
      // keeping its own.
      outcome: {
        ...unmeasured,
        remembered: true as const,
        ...defined({
          state: given.state,
          local: given.local,
          reply: outcome.reply && unshared(outcome.reply)
        })
      },
      bytes: bytesOf(given, unmeasured)
    }
    const object = this.#byKey.peek(key) ?? { gets: [], uses: 0 }
    this.#byKey.set(key, object)
    const { gets } = object
    gets.unshift(entry)
    this.#bytes += entry.bytes
    if (gets.length > MAX_RESULTS_PER_OBJECT) this.#bytes -= (gets.pop() as CachedGet).bytes
    while (this.#bytes > this.#max) this.#evictOldest()
  }

  #evictOldest(): void {
    const [, { gets }] = this.#byKey.shift() as [Key, CachedObject]
    for (const { bytes } of gets) this.#bytes -= bytes
  }
}

function isCacheable({ event, caller }: Invocation, outcome: Succeeded): boolean {
  if (event !== 'get' || caller.capability !== undefined || caller.request !== undefined)
    return false
  const { stateChanged, localChanged, deleteSelf, timers, replies } = outcome
  return (
    !(stateChanged || localChanged || deleteSelf) && timers === undefined && replies === undefined
  )
}

function isSame(cached: CachedGet, asked: Invocation, here: NodeAddress): boolean {
  const { given: known, node, ignoresCaller } = cached
  return (
    // Most gets differ in the caller, so it comes first.
    (ignoresCaller ? isWatcher(asked.caller) : isSameCaller(known.caller, asked.caller)) &&
    known.hash === asked.hash &&
    known.source === asked.source &&
    known.signature === asked.signature &&
    node.id === here.id &&
    node.address === here.address &&
    known.withholdLocal === asked.withholdLocal &&
    isSameValue(known.state, asked.state) &&
    isSameValue(known.local, asked.local) &&
    isSameValue(known.payload, asked.payload)
  )
}

type Caller = Invocation['caller']

// A room treats the calls of its connections differently.
function isWatcher({ watching, connection }: Caller): boolean {
  return watching === true && connection === undefined
}

// All that handlers know of a caller. Coordinates do not count, because a run that reads them is
// not cached.
function isSameCaller(a: Caller, b: Caller): boolean {
  return (
    a.id === b.id &&
    a.request === b.request &&
    a.address === b.address &&
    a.user === b.user &&
    isSameValue(a.login?.claims, b.login?.claims) &&
    a.object === b.object &&
    a.capability === b.capability &&
    a.connection === b.connection &&
    a.watching === b.watching
  )
}

function isSameValue(a: EncodedValue | undefined, b: EncodedValue | undefined): boolean {
  if (a === b) return true
  return a !== undefined && b !== undefined && a.length === b.length && Buffer.compare(a, b) === 0
}

function inputsOf(invocation: Invocation): Inputs {
  const { source, hash, signature, caller, withholdLocal } = invocation
  const [state, local, payload] = [invocation.state, invocation.local, invocation.payload].map(
    (bytes) => bytes && unshared(bytes)
  )
  return { source, hash, caller, ...defined({ withholdLocal, signature, state, local, payload }) }
}

function bytesOf(
  { source, state, local, payload }: Inputs,
  { reply }: Omit<Succeeded, 'micros'>
): number {
  const lengths = [state, local, payload, reply].map((bytes) => bytes?.length ?? 0)
  // A character of the source takes up to two bytes.
  return lengths.reduce((sum, length) => sum + length, OVERHEAD_BYTES + 2 * source.length)
}
