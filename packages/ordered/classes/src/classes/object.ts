// `node.object`: the typed form of `call` and `watch`. Its calls on one instance run in the order
// in which they were made. Sending them in that order is not enough: they could overtake each other
// while a JWT is verified or a leader changes. So a call names its predecessor (`after`). If that
// is impossible, or the coordinator refuses it, the call is sent only when its predecessor has run.
import { randomUUID } from 'node:crypto'
import {
  type AnyClass,
  type AnyQueries,
  type Remote,
  type RemoteQueries,
  remote
} from '@halley/aso/remote'
import { HalleyError } from '@halley/local-client'
import { isPlainObject, VALUE_DEPTH, type Value, withValueOnly } from '@halley/model'
import type { CallOptions, Classes, QueryOptions } from './api.ts'

type Callable = Pick<Classes, 'call' | 'watch'>

/** One call in the queue of an instance. */
interface QueuedCall {
  /**
   * Undefined for a call on an idle instance. It gets no key, because the nodes have to store the
   * answer of each call that has one.
   */
  readonly idempotencyKey: string | undefined
  readonly sent: Promise<void>
  /** Resolves when the call and all before it have run or failed. */
  readonly ran: Promise<void>
}

/** For each node and instance: its latest calls, until all have run. */
const queues = new WeakMap<Callable, Map<string, QueuedCall[]>>()

/** The calls on one instance that are in flight at once. */
const PIPELINED = 64

export function objectOf<T = AnyClass>(
  classes: Callable,
  name: string,
  id: string,
  options: CallOptions = {}
): Remote<T> {
  const ofNode = queues.getOrInsertComputed(classes, () => new Map())
  const key = `${name}/${id}`

  async function call(method: string, given: readonly unknown[]): Promise<Value> {
    const queue = ofNode.get(key) ?? []
    const earlier = queue.at(-1)
    // This call is sent only after that one has run, which limits the calls in flight.
    const oldestInFlight = queue.at(-PIPELINED)
    // A call that may have to wait copies its arguments, which the program could change meanwhile.
    const args = (earlier === undefined ? given : copyOf(given, 0)) as Value[]
    const sent = Promise.withResolvers<void>()
    const ran = Promise.withResolvers<void>()
    const idempotencyKey =
      earlier === undefined || options.idempotencyKey ? undefined : randomUUID()
    const queued = { idempotencyKey, sent: sent.promise, ran: ran.promise }
    ofNode.set(key, queue)
    if (queue.push(queued) > PIPELINED) queue.shift()
    // Lets the next calls go, once this one has ended, or has run and only waits for a later reply
    // (`onWaiting`).
    const release = async (): Promise<void> => {
      if (earlier !== undefined) await earlier.ran
      if (ofNode.get(key)?.at(-1) === queued) ofNode.delete(key)
      sent.resolve()
      ran.resolve()
    }
    const onWaiting = (): void => {
      void release()
      return options.onWaiting?.()
    }
    const send = async (terms?: CallOptions): Promise<Value> => {
      sent.resolve()
      const all = { ...options, ...(idempotencyKey && { idempotencyKey }), ...terms, onWaiting }
      try {
        return (await classes.call(name, id, method, args, all)).value
      } catch (error) {
        // The outcome is reported as unknown: the program does not know the key, so it cannot retry
        // safely.
        if (idempotencyKey === undefined || !isOwn(error, 'TIMEOUT')) throw error
        throw new HalleyError(error.code, error.message, { ...error.details, outcome: 'unknown' })
      }
    }
    try {
      if (idempotencyKey !== undefined && earlier?.idempotencyKey !== undefined) {
        await Promise.all([earlier.sent, oldestInFlight?.ran])
        try {
          return await send({ after: earlier.idempotencyKey })
        } catch (error) {
          // If the coordinator has refused `after`, the call waits below, and is sent again.
          if (!isOwn(error, 'PRECONDITION_FAILED')) throw error
        }
      }
      if (earlier !== undefined) await earlier.ran
      return await send()
    } finally {
      void release()
    }
  }

  return remote({
    call,
    watch: (method, args) => classes.watch(name, id, method, args as Value[], options)
  })
}

/** `node.queries`: the typed form of `callQuery` and `watchQuery`. */
export function queriesOf<Class = AnyQueries>(
  classes: Pick<Classes, 'callQuery' | 'watchQuery'>,
  name: string,
  options?: QueryOptions
): RemoteQueries<Class> {
  return remote({
    call: async (called, args) =>
      (await classes.callQuery(name, called, args as Value[], withValueOnly(options ?? {}))).value,
    watch: (called, args) => classes.watchQuery(name, called, args as Value[], options)
  }) as unknown as RemoteQueries<Class>
}

/** Whether the error has the code, and no method has thrown it. */
function isOwn(error: unknown, code: string): error is HalleyError {
  return error instanceof HalleyError && error.details.method === undefined && error.code === code
}

/**
 * Deep-copies an argument, because the program may change it while its call is queued. A non-value
 * stays as it is, and the call refuses it.
 */
function copyOf(value: unknown, depth: number, copies = new Map<unknown, unknown>()): unknown {
  if (value instanceof Uint8Array) return Uint8Array.from(value)
  if (value instanceof Date) return new Date(value)
  const isCollection = value instanceof Map || value instanceof Set
  if (depth > VALUE_DEPTH || !(isCollection || Array.isArray(value) || isPlainObject(value)))
    return value
  if (copies.has(value)) return copies.get(value)
  // The original is entered first, so that a cycle finds it and the recursion ends.
  copies.set(value, value)
  const inner = (part: unknown) => copyOf(part, depth + 1, copies)
  let copy: unknown
  if (value instanceof Map)
    copy = new Map(Array.from(value, ([key, part]) => [inner(key), inner(part)]))
  else if (value instanceof Set) copy = new Set(Array.from(value, inner))
  else if (Array.isArray(value)) copy = value.map(inner)
  else copy = Object.fromEntries(Object.entries(value).map(([name, part]) => [name, inner(part)]))
  copies.set(value, copy)
  return copy
}
