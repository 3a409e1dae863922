// The client's methods for objects: get, put, set, delete, watch and so on. They turn a call into a
// request, and decode its answer. A client has two `KeySpace`s: one for always-writable objects,
// and one for ordered objects (`client.ordered`).
//
// Each request is built twice: as `http`, which is sent, and as `signed`, the parts that a user's
// signature covers (user.ts). It may be retried if it `isRepeatable` (idempotent), or has an
// `idempotencyKey`, by which nodes recognize a retry. Ordered gets and writes always have a key.
import { steadyMs } from '@halley/clock'
import { asConflict, conflictAt } from '@halley/model/conflict'
import { Caller, type CallerInit } from './caller.ts'
import {
  type HttpRequest,
  type Reply,
  type RequestOptions,
  type Transport,
  withQuery
} from './connection.ts'
import {
  checked,
  decoded,
  errorOf,
  foundOrNot,
  HalleyError,
  inDoubt,
  invalidAnswer
} from './errors.ts'
import { checkCode, checkKey, warnOfCode } from './limits.ts'
import { checkOptions } from './options.ts'
import type {
  Change,
  DeleteOptions,
  DeployOptions,
  GetOptions,
  GetResult,
  PutOptions,
  Sent,
  SetOptions,
  Updated,
  UpdateOptions,
  WatchOptions,
  WriteResult
} from './types.ts'
import { type Inspected, type KeyOperations, update } from './update.ts'
import { newId, type OwnerIntent, type Signed } from './user.ts'
import { fromJson, toJson, type Value } from './values.ts'

/**
 * Prefixes an ordered key in what a user signs, so that the signature is not valid for the
 * always-writable object of the same name.
 */
const ORDERED_MARK = '\u0001'

/** `isOrdered`: the methods are for ordered objects, not for always-writable ones. */
interface KeySpaceInit extends CallerInit {
  readonly isOrdered: boolean
}

export class KeySpace {
  readonly #connection: Transport
  readonly #isOrdered: boolean
  readonly #timeoutMs: number
  readonly #caller: Caller
  /** A request id is this prefix and a counter. */
  readonly #idPrefix = newId()
  #calls = 0

  constructor(init: KeySpaceInit) {
    this.#connection = init.connection
    this.#isOrdered = init.isOrdered
    this.#timeoutMs = init.timeoutMs
    this.#caller = new Caller(init)
  }

  /**
   * Gets an object: the answer of its `onGet`, or its state. If there is none, `found` is false.
   */
  async get<T = Value, P = Value>(
    key: string,
    options: GetOptions<Sent<P>> = {}
  ): Promise<GetResult<T>> {
    checkOptions('get', options)
    const { pin, ownedBy, wait, signal, repeatable = false } = options
    const payload = payloadOf(options)
    const ownCopy = options.ownCopy === true || undefined
    const path = this.#pathOf(key, {
      payload,
      wait: typeof wait === 'number' ? `${wait}ms` : wait,
      ownCopy,
      ownedBy
    })
    const http = { method: 'GET', path, headers: headersOf({ pin }) } as const
    const signed = this.#marked({ op: 'get', key, payload, pin })
    // With `wait`, the node enforces the timeout.
    const endMs = wait === undefined ? steadyMs() + this.#timeoutMs : Infinity
    const ask = (isRepeatable: boolean) =>
      this.#caller.ask(http, signed, {
        isRepeatable,
        idempotencyKey: isRepeatable ? undefined : this.#nextId(),
        timeoutMs: endMs - steadyMs(),
        wait,
        signal
      })
    let reply: Reply
    try {
      // A get of the own copy always counts as repeatable, and an ordered get never does.
      reply = await ask((ownCopy ?? repeatable) && !this.#isOrdered)
    } catch (error) {
      // The get may have run, and the nodes cannot tell. It is repeated only if the object has no
      // `onGet`, because it then has no effect.
      const isInDoubt = error instanceof HalleyError && error.details.outcome !== undefined
      if (!isInDoubt || this.#isOrdered || steadyMs() >= endMs) throw error
      // If the inspection fails too, the get is still in doubt.
      const inspected = await this.#inspect(key, signal, endMs - steadyMs()).catch(() => undefined)
      if (!inspected || inspected.versions.some(({ handlers }) => handlers.includes('onGet')))
        throw error
      reply = await ask(true)
    }
    const context = contextOf(reply)
    if (reply.status !== 404) return decoded(() => stateOf<T>(reply.body, context), !repeatable)
    return stateOf<T>({ found: false, revision: errorOf(reply).details.revision }, context)
  }

  /**
   * Yields the current state of an object, and then each later one. A slow loop skips states, but
   * never the last one. It continues if the node fails, and ends when the signal is aborted or the
   * client is closed.
   */
  watch<T = Value, P = Value>(
    key: string,
    options: WatchOptions<Sent<P>> = {}
  ): AsyncIterableIterator<Change<T>, void> {
    const request = () => {
      checkOptions('watch', options)
      const { pin, ownedBy } = options
      const payload = payloadOf(options)
      const path = this.#pathOf(key, { payload, ownedBy }, '/watch')
      return {
        path,
        headers: headersOf({ pin }),
        signed: this.#marked({ op: 'get', key, payload, pin })
      }
    }
    return this.#caller.watch<Change<T>>({
      request,
      initial: { found: false, context: '' },
      decode: (body) => stateOf<T>(body, typeof body.context === 'string' ? body.context : ''),
      signal: options.signal
    })
  }

  /**
   * Stores a value, creates an object with code, or with `update` gives a value to its `onUpdate`.
   */
  async put<T = Value>(key: string, options: PutOptions<Sent<T>>): Promise<WriteResult> {
    checkOptions('put', options)
    return this.#store(key, options)
  }

  /**
   * Sets a value, whatever was there before. An object with code takes it only with `update`, as
   * for a put.
   */
  async set<T = Value>(
    key: string,
    value: Sent<T>,
    options: SetOptions = {}
  ): Promise<WriteResult> {
    checkOptions('set', options)
    return this.#store(key, { ...options, value }, 'set')
  }

  /**
   * Gives an object new code, and keeps its state. If there is no object, it is created. Only the
   * object's creator may deploy, and the token needs the scope `operate`.
   */
  async deploy(key: string, { dryRun, ...options }: DeployOptions): Promise<WriteResult> {
    checkOptions('deploy', options)
    return this.#store(key, options, dryRun ? 'rehearse' : 'deploy')
  }

  /**
   * Changes a value: `change` gets the current one, or undefined if there is none, and returns the
   * new one. If somebody else writes meanwhile, `change` runs again with the new value. The
   * lifetime and N, R and W stay as they are, unless the options give them. Nothing is written if
   * nothing changes.
   *
   * For values without code. The handlers of an object make such changes themselves.
   * @param change gets all concurrent versions as its second argument, if there are several, and
   *   returns one value for them
   * @throws HalleyError CONFLICT if they conflict and `change` has not read them; TIMEOUT if other
   *   writers keep winning, or if it is not known whether the value was written
   */
  async update<T = Value>(
    key: string,
    change: (value: T | undefined, siblings: readonly T[]) => T | Promise<T>,
    options: UpdateOptions = {}
  ): Promise<Updated<T>> {
    checkOptions('update', options)
    const { signal } = options
    const object: KeyOperations<T> = {
      get: () => this.get<T>(key, signal && { signal }),
      set: (value, terms) => this.#store(key, { ...terms, value }, 'set'),
      inspect: () => this.#inspect(key, signal, this.#timeoutMs)
    }
    return update(object, change, options, this.#timeoutMs)
  }

  /**
   * Deletes an object. If it has code, its `onDelete` decides, and without one only its creator
   * may. If there is none, `found` is false.
   */
  async delete<P = Value>(
    key: string,
    options: DeleteOptions<Sent<P>> = {}
  ): Promise<
    WriteResult & {
      /** Whether there was an object to delete. */
      readonly found: boolean
    }
  > {
    checkOptions('delete', options)
    const { context, pin, ownedBy, ifMatch, ifNoneMatch, ownerKey } = options
    const payload = payloadOf(options)
    // The conditions of the write. They go into the headers, and the signature covers them too.
    const bound = { context, pin, ifMatch, ifNoneMatch }
    const owned = options.owned || ownerKey !== undefined || undefined
    const path = this.#pathOf(key, {
      payload,
      ownedBy,
      owned,
      force: options.force === true || undefined
    })
    const signed = this.#marked({ op: 'delete', key, payload, ...bound })
    const proof = ownerKey && (await this.#caller.asOwner(ownerKey, signed, {}))
    const http = { method: 'DELETE', path, headers: { ...headersOf(bound), ...proof } } as const
    const reply = await this.#caller.ask(http, signed, this.#termsOf(options))
    return reply.status === 404
      ? { found: false, versions: [], context: '' }
      : { ...resultOf(reply), found: true }
  }

  /**
   * Sends a put, a set or a deploy.
   * @param over the kind of write: `set`, `deploy`, or `rehearse` for the dry run of a deploy.
   *   Default: a put
   */
  async #store(
    key: string,
    options: PutOptions<unknown> & OwnerIntent,
    over?: Signed['over']
  ): Promise<WriteResult> {
    const { signal: _, repeatable: __, ifAbsent, context, pin, update, ifMatch, ...rest } = options
    // `claims` are the remaining options (`ttl`, `n`, `r`, `w`). They go into the body, and a
    // signature has them as claims of its JWT.
    const {
      ifNoneMatch,
      code,
      signature,
      value: given,
      ownedBy,
      ownerKey,
      owned,
      adopt,
      handTo,
      ...claims
    } = rest
    // Whether the request is made in the name of the object's owner, whose key has to sign it.
    const isOwners =
      owned || adopt || handTo !== undefined || (ownerKey !== undefined && code !== undefined)
    const owners = {
      ownedBy,
      owned: isOwners || undefined,
      adopt: adopt || undefined,
      handTo
    }
    const [method, path] = {
      put: ['PUT', this.#pathOf(key, owners)],
      set: ['PUT', this.#pathOf(key, { set: 'true', ...owners })],
      deploy: ['POST', this.#pathOf(key, owners, '/code')],
      rehearse: ['POST', this.#pathOf(key, { dryRun: 'true', ...owners }, '/code')]
    }[over ?? 'put'] as [HttpRequest['method'], string]
    if (typeof code === 'string') checkCode(code)
    const value = given === undefined ? undefined : toJson(given, 'the value')
    // The conditions of the write. They go into the headers, and the signature covers them too.
    const bound = { context, pin, update, ifMatch, ifNoneMatch: ifAbsent ? '*' : ifNoneMatch }
    const terms = this.#termsOf(over === 'rehearse' ? { ...options, repeatable: true } : options)
    const signed = this.#marked({ op: 'put', key, value, code, signature, over, ...bound })
    const proof =
      ownerKey === undefined || !isOwners
        ? {}
        : await this.#caller.asOwner(ownerKey, signed, { adopt, handTo })
    const headers = { ...headersOf(bound), ...proof }
    const http = { method, path, headers, body: { value, code, signature, ...claims } }
    const written = resultOf(checked(await this.#caller.ask(http, signed, terms, claims)))
    if (code !== undefined) warnOfCode(written.warnings)
    return written
  }

  /** How a write is sent: whether it may be retried, under which id, and with which timeout. */
  #termsOf({ signal, repeatable = false, ifMatch = '*' }: PutOptions<unknown>): RequestOptions {
    // A write that names the version it replaces is safe to repeat, because it fails the second
    // time. No other condition, and no context, keeps a handler from running again.
    const isRepeatable = repeatable || ifMatch !== '*'
    // A write that the caller has declared `repeatable` needs no id, unless it is ordered.
    const idempotencyKey = repeatable && !this.#isOrdered ? undefined : this.#nextId()
    return { isRepeatable, idempotencyKey, timeoutMs: this.#timeoutMs, signal }
  }

  /**
   * The path of an object, with its query.
   * @param rest what follows the key, such as `/watch`
   */
  #pathOf(
    key: string,
    { payload, ...query }: Readonly<Record<string, unknown>> = {},
    rest = ''
  ): string {
    checkKey(key)
    const path = `/v1/${this.#isOrdered ? 'ordered' : 'objects'}/${encodeURIComponent(key)}${rest}`
    return withQuery(path, { ...query, payload: JSON.stringify(payload) })
  }

  #nextId(): string {
    return this.#idPrefix + (this.#calls++).toString(36)
  }

  /** Asks which versions an object has, which handlers they have, and what its N, R and W are. */
  async #inspect(
    key: string,
    signal: AbortSignal | undefined,
    timeoutMs: number
  ): Promise<Inspected> {
    const http = { method: 'GET', path: this.#pathOf(key, {}, '/inspect') } as const
    const reply = foundOrNot(
      await this.#connection.ask(http, { isRepeatable: true, timeoutMs, signal })
    )
    const inspected = reply.status === 404 ? { versions: [] } : (reply.body as unknown as Inspected)
    const { versions, quorum = { n: 1, r: 1, w: 1 } } = inspected
    const isWhole =
      Array.isArray(versions) &&
      versions.every((one) => Array.isArray(one?.handlers)) &&
      [quorum?.n, quorum?.r, quorum?.w].every(Number.isInteger)
    if (isWhole) return inspected
    throw invalidAnswer('it does not describe the versions of an object')
  }

  /** Puts ORDERED_MARK in front of the signed key, if the object is ordered. */
  #marked(signed: Signed): Signed {
    return this.#isOrdered ? { ...signed, key: ORDERED_MARK + signed.key } : signed
  }
}

/** Decodes the answer to a write. */
function resultOf(reply: Reply): WriteResult {
  const { value, ...written } = reply.body
  if (!Array.isArray(written.versions))
    throw inDoubt(invalidAnswer('it does not say what was written'))
  const answered = value === undefined ? {} : { value: decoded(() => fromJson(value), true) }
  return { ...(written as unknown as WriteResult), ...answered, context: contextOf(reply) }
}

/**
 * Decodes the answer to a get, or a state of a watch. `siblings` are the answers of concurrent
 * versions. If they conflict, reading the result's `value` throws CONFLICT.
 */
function stateOf<T>(body: Reply['body'], context: string): GetResult<T> {
  // The client sets `error` and `isConflict` itself, so those of the answer are not copied.
  const {
    siblings,
    value,
    found = true,
    error: _,
    isConflict: __,
    ...rest
  } = body as unknown as Change<unknown>
  if (typeof found !== 'boolean') throw invalidAnswer('it does not say whether there is an object')
  if (!found)
    return { found, context, ...(rest.revision !== undefined && { revision: rest.revision }) }
  const all = siblings?.map((one) => ({ ...one, value: fromJson(one.value) as T }))
  const last = all?.at(-1) ?? { value: fromJson(value) as T }
  if (last.value === undefined) throw invalidAnswer('it has no value')
  // A gateway of the previous release does not say whether siblings conflict, so they may.
  if (all !== undefined && body.isConflict !== false) {
    const { code, message, details } = conflictAt(context)
    return asConflict(
      { ...rest, found, siblings: all, context },
      () => new HalleyError(code, message, details)
    )
  }
  const version = 'version' in last && {
    version: last.version,
    ...(last.ownedBy && { ownedBy: last.ownedBy })
  }
  return { ...rest, found, value: last.value, ...version, ...(all && { siblings: all }), context }
}

/** The payload in its JSON form, if there is one. */
function payloadOf({ payload }: { readonly payload?: unknown }): unknown {
  return payload === undefined ? undefined : toJson(payload, 'the payload', 'payload')
}

type Conditions = Pick<Signed, 'context' | 'pin' | 'update' | 'ifMatch' | 'ifNoneMatch'>

function headersOf({ context, pin, update, ifMatch, ifNoneMatch }: Conditions) {
  return {
    ...(context !== undefined && { 'halley-context': context }),
    ...(pin !== undefined && { 'halley-pin': pin }),
    ...(update && { 'halley-update': 'true' }),
    ...(ifMatch !== undefined && { 'if-match': tagsOf(ifMatch) }),
    ...(ifNoneMatch !== undefined && { 'if-none-match': tagsOf(ifNoneMatch) })
  }
}

/** Contexts as the entity tags of `If-Match` or `If-None-Match`. */
function tagsOf(contexts: string | readonly string[]): string {
  if (contexts === '*') return '*'
  const tags = [contexts].flat().map((context) => `"${context}"`)
  return tags.join(', ')
}

function contextOf({ headers }: Reply): string {
  return headers?.['halley-context'] ?? ''
}
