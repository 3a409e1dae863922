// Where a call of a method begins, at the client's node; docs/internals/architecture.md tells its
// whole life. This file finds the class in the catalog (classes/catalog.ts), and names the version
// that the instance should have. The object's coordinator creates or upgrades the instance if
// needed (dht/objects/src/classes/instance.ts). A watch of a method is a watch of the instance's
// key, and of what the method reads (reads.ts). The mode `call` may create the instance, and
// `call-existing` may not. `visit` is like `call`, but tells a workflow's run that the caller is a
// visitor.

import { defined, LruMap, type Rate, TokenBucket } from '@halley/basics'
import { markUndefined } from '@halley/class-model/arguments'
import {
  abortable,
  checked,
  countUnsentCall,
  encodeCall,
  HalleyError,
  isOutOfTurn,
  type MethodCall,
  type MethodChange,
  methodError,
  publicError
} from '@halley/local-client'
import {
  DECODER,
  decodeBoxed,
  decoderOf,
  type EncodedValue,
  EXCHANGE_BYTES,
  encodeValue,
  HTTP_METHOD,
  instanceKey,
  type Source,
  sourceOf,
  type Value
} from '@halley/model'
import type { CallOptions, CallResult, Classes } from '../classes/api.ts'
import { type Catalog, usable } from '../classes/catalog.ts'
import { type ClassParts, clientOf } from '../classes/parts.ts'
import { beingUndone, type ClassRecord, takesCalls, targetOf } from '../classes/record.ts'
import { afterReads, FollowedReads, InstanceReads, isSameError, withdrawsValue } from './reads.ts'

/**
 * The rate at which visitors (clients with a page's shared token) at one address, or one signed-in
 * user, may create instances through one node.
 */
const CREATIONS: Rate = { size: 100, gain: 1, everyMs: 1_000 }
/** How many such addresses and users are remembered. */
const CREATORS = 10_000

/** Errors that waiting cannot cure, so they end a watch. */
const PERMANENT_ERRORS = /^(METHOD_WRITES|METHOD_UNKNOWN|ARGUMENTS_INVALID|NOT_AN_INSTANCE)$/

/** How long a call waits for the end of an undo, and how often it looks. */
const HOLD_MS = { wait: 4_000, check: 100 }

const WATCH_RETRY_MS = 1_000

const NO_RESULT = encodeValue(null)

type WatchOptions = NonNullable<Parameters<Classes['watch']>[4]>

type Seen = Partial<Pick<MethodChange, 'value' | 'revision' | 'error' | 'reads' | 'usage'>>

export class Calls {
  readonly reads: InstanceReads
  readonly #parts: ClassParts
  readonly #catalog: Catalog
  readonly #creations = new LruMap<Source | string, TokenBucket>(CREATORS)

  constructor(parts: ClassParts, catalog: Catalog) {
    this.#parts = parts
    this.#catalog = catalog
    this.reads = new InstanceReads(parts, catalog)
  }

  /**
   * Calls a method of an instance.
   * @param room the connection that makes the call. Only ../rooms passes it
   */
  readonly call = async (
    name: string,
    id: string,
    method: string,
    args: readonly (Value | undefined)[] = [],
    options: CallOptions = {},
    room?: Pick<MethodCall, 'connection' | 'onReads'>
  ): Promise<CallResult> => {
    const { steady, tally, clients } = this.#parts
    const since = steady()
    const count = (record: ClassRecord | undefined, hasFailed: boolean): void => {
      if (takesCalls(record))
        tally?.called(name, record.methods, method, steady() - since, hasFailed)
    }
    let record: ClassRecord | undefined
    try {
      // The caller may change the arguments while the call waits for the catalog.
      const payload = payloadOf(method, args)
      const key = instanceKey(name, id)
      const found = this.#catalog.find(name)
      record = usable(name, found instanceof Promise ? await found : found, this.#catalog.records)
      // While an undo holds the class, calls wait. An emit (a room's call that writes nothing) does
      // not wait, and a room's access check is an emit too.
      if (record.heldUntil !== undefined && room?.connection?.event !== 'emit')
        record = await this.#afterHold(name, record)
      const { version, hash } = targetOf(record, key)
      const mode = options.isVisitor ? 'call-existing' : 'call'
      const call: MethodCall = { payload, instance: { version, hash, mode }, ...room }
      const result = await (options.isVisitor
        ? this.#visit(record, key, call, options)
        : clientOf(this.#parts, record).call(key, call, options))
      count(record, false)
      return result
    } catch (error) {
      // Without a record, the call has failed before it was sent.
      if (record === undefined) {
        countUnsentCall(clients.ordered)
        count(this.#catalog.records.get(name), true)
        throw publicError(error)
      }
      const isOwn = error instanceof HalleyError
      // A call that has merely overtaken its predecessor is not counted, because it is sent again.
      if (!(isOwn && isOutOfTurn(error, options.after))) count(record, true)
      throw isOwn ? methodError(error, method) : error
    }
  }

  /** The record once no undo holds the class. @throws HalleyError BUSY */
  async #afterHold(name: string, held: ClassRecord): Promise<ClassRecord> {
    const { wall, steady, sleep, stopping } = this.#parts
    const until = steady() + HOLD_MS.wait
    let record = held
    while ((record.heldUntil ?? 0) > wall()) {
      if (steady() >= until || stopping.aborted) throw beingUndone(name)
      await sleep(HOLD_MS.check)
      record = usable(name, await this.#catalog.find(name), this.#catalog.records)
    }
    return record
  }

  /**
   * Makes a visitor's call, with a rate limit on new instances. Only the instance's node knows
   * whether the call would create it. So the call is first made without the right to create, and
   * repeated with that right once the visitor is charged.
   */
  async #visit(
    record: ClassRecord,
    key: string,
    call: MethodCall,
    options: CallOptions
  ): Promise<CallResult> {
    const client = clientOf(this.#parts, record)
    try {
      return await client.call(key, call, options)
    } catch (error) {
      if (!(error instanceof HalleyError) || error.code !== 'TOO_MANY_INSTANCES') throw error
      // A user with a JWT is charged as that user. Any other is charged by address, even one who
      // signs with a key, because anybody can make any number of keys.
      const { jwt, address } = options
      this.#chargeCreation(
        error,
        jwt === undefined ? sourceOf(address) : `user ${await client.userOf(jwt)}`
      )
      const mode = record.isWorkflow ? 'visit' : 'call'
      return client.call(key, { ...call, instance: { ...call.instance, mode } }, options)
    }
  }

  readonly watch: Classes['watch'] = (name, id, method, args = [], options = {}) => {
    // The arguments are encoded now, since the caller may change them later. Wrong ones are
    // reported by the first result, like all errors.
    const payload = new Promise<Value>((resolve) => resolve(decodeBoxed(payloadOf(method, args))))
    payload.catch(() => 'the watch may never be read')
    return abortable(
      (signal) => this.#results(name, id, method, payload, { ...options, signal }),
      options.signal
    )
  }

  /**
   * The results of a watch, without repetitions. An error is yielded too, unless waiting cannot
   * cure it.
   */
  async *#results(
    name: string,
    id: string,
    method: string,
    payload: Promise<Value>,
    options: WatchOptions
  ): ReturnType<Classes['watch']> {
    let lastResult: { readonly value: Value } | undefined
    let lastBytes: EncodedValue | undefined
    let lastError: HalleyError | undefined
    // A result is decoded only if its bytes have changed.
    const undecoded = { ...options, [DECODER]: (bytes: EncodedValue) => bytes }
    for await (const change of this.#changes(name, id, await payload, undecoded)) {
      this.reads.charge(change, `${name}/${id}/${method}`, options.address)
      const { revision } = change
      const bytes = change.value instanceof Uint8Array ? change.value : NO_RESULT
      if (change.error !== undefined) {
        const error = afterReads(methodError(change.error, method), change.reads?.length ?? 0)
        // An error that follows a read of another instance never ends the watch: it may have any
        // code, and can go away when that instance changes.
        if (withdrawsValue(error)) lastResult = undefined
        else if (PERMANENT_ERRORS.test(error.code)) throw error
        // The same refusal is not yielded twice. That would tell a watcher without access whenever
        // the instance changes.
        const isKnown = lastError && withdrawsValue(lastError) && isSameError(lastError, error)
        lastError = error
        if (!isKnown) yield { ...lastResult, error }
      } else if (lastError || !lastBytes || Buffer.compare(lastBytes, bytes) !== 0) {
        const value = decoderOf(options)(bytes, 'the reply')
        lastResult = { value }
        lastBytes = bytes
        lastError = undefined
        yield { value, ...defined({ revision }) }
      }
    }
  }

  /** Restarts the watch whenever its result may have changed although the instance has not. */
  async *#changes(
    name: string,
    id: string,
    payload: Value,
    options: WatchOptions
  ): AsyncGenerator<Seen> {
    const key = checked(() => instanceKey(name, id))
    const reader = { object: key, ...defined({ address: options.address }) }
    let outdated = new AbortController()
    const followed = new FollowedReads(this.reads, () => outdated.abort())
    // The consumer may never ask for another result, so `finally` alone would not stop following
    // the reads.
    options.signal?.addEventListener('abort', () => followed.stop())
    try {
      do {
        outdated = new AbortController()
        for await (const change of this.#changesOfVersion(name, key, payload, options, outdated)) {
          followed.update(change.reads ?? [], reader)
          yield change
        }
      } while (outdated.signal.aborted && !options.signal?.aborted)
    } finally {
      followed.stop()
    }
  }

  /**
   * Watches the instance while the class's version stays the same. It aborts `outdated` when the
   * class gets a new version, because an instance that does not exist yet would not notice the
   * deploy.
   */
  async *#changesOfVersion(
    name: string,
    key: string,
    payload: Value,
    options: WatchOptions,
    outdated: AbortController
  ): AsyncGenerator<Seen> {
    const found = yield* this.#recordToWatch(name, options.signal)
    if (options.signal?.aborted) return
    const record = usable(name, found, this.#catalog.records)
    const [client, terms, { isWorkflow }] = [
      clientOf(this.#parts, record),
      targetOf(record, key),
      record
    ]
    const check = (): void => {
      const current = this.#catalog.records.get(name)
      if (!takesCalls(current) || targetOf(current, key).version !== terms.version) outdated.abort()
    }
    const unfollow = this.#catalog.follow(check)
    const signal = AbortSignal.any([outdated.signal, ...(options.signal ? [options.signal] : [])])
    try {
      check()
      const mode = isWorkflow && options.isVisitor ? 'visit' : 'call'
      const authorize = isWorkflow ? options.authorizeRun : undefined
      authorize?.()
      for await (const change of client.watch(
        key,
        { ...options, payload, signal },
        { ...terms, mode }
      )) {
        authorize?.()
        yield change
      }
    } finally {
      unfollow()
    }
  }

  /**
   * Finds the class's record. A watch outlasts an outage, so while the catalog cannot be read, this
   * yields the error and tries again.
   */
  async *#recordToWatch(
    name: string,
    signal?: AbortSignal
  ): AsyncGenerator<Seen, ClassRecord | undefined> {
    const { sleep, stopping } = this.#parts
    while (!signal?.aborted) {
      try {
        return await this.#catalog.find(name)
      } catch (error) {
        const isKnown = takesCalls(this.#catalog.records.get(name))
        if (!(error instanceof HalleyError) || !isKnown || stopping.aborted) throw error
        yield { error }
        await sleep(WATCH_RETRY_MS)
      }
    }
    return undefined
  }

  #chargeCreation({ code, message }: HalleyError, source: Source | string): void {
    const now = this.#parts.steady()
    const bucket = this.#creations.getOrInsertComputed(
      source,
      () => new TokenBucket(CREATIONS, now)
    )
    if (!bucket.take(now)) throw new HalleyError(code, message, { retryAfterMs: CREATIONS.everyMs })
  }
}

function payloadOf(method: string, args: readonly (Value | undefined)[]): EncodedValue {
  if (typeof method !== 'string')
    throw new HalleyError('METHOD_UNKNOWN', 'the name of a method is text')
  if (!Array.isArray(args))
    throw new HalleyError('ARGUMENTS_INVALID', 'the arguments of a method are an array')
  return encodeCall(
    method,
    markUndefined(args),
    method === HTTP_METHOD ? EXCHANGE_BYTES : undefined
  )
}
