// Implements call, get, put, delete, watch and the other requests of the library
// (packages/interfaces/library/src/api/api.ts). It validates and encodes each request, hands it to
// the local node, and decodes the response into a result or a HalleyError.

import { randomBytes } from 'node:crypto'
import { defined, type Millis, type Mutable } from '@halley/basics'
import {
  type Attempt,
  type Caller,
  type ClaimableRequest,
  type ClientRequest,
  type ClientResponse,
  CONDITION_CONTEXTS,
  type Conditions,
  capabilityOf,
  codeTooLarge,
  decodeContext,
  decoderOf,
  decodeValue,
  durationMs,
  type EncodedValue,
  encodeContext,
  encodeValue,
  explainStuck,
  type FailedResponse,
  type Failure,
  fromLegacyElapsed,
  type GetRequest,
  IDEMPOTENCY_KEY_CHARACTERS,
  type InstanceTerms,
  isOrdered,
  isOwnKey,
  isPlainObject,
  type Key,
  type Login,
  mayTakeEffect,
  NO_USAGE,
  OBJECT_LIMITS,
  type ObjectLimits,
  PAYLOAD_BYTES,
  PLAIN_VALUE_BYTES,
  type PutRequest,
  parseKey,
  parsePin,
  parseQuorum,
  type Quorum,
  REQUEST_ID_CHARACTERS,
  type ResultDecoder,
  readsOf,
  restoreRequest,
  type SeenRead,
  SIGNATURE_CHARACTERS,
  sha256,
  showDot,
  type Value,
  type VersionVector,
  WAIT_MS,
  withUnknownOutcome
} from '@halley/model'
import { extended } from '@halley/model/conflict'
import type { WatchCursor } from '@halley/request-path'
import { abortable } from './abortable.ts'
import { callerOf, NO_PROVIDER } from './callers.ts'
import {
  conflictOf,
  handlerError,
  isOutOfTurn,
  type MethodCall,
  resultOf
} from './calls/request.ts'
import { isWhole } from './checks.ts'
import type { Counters } from './counters.ts'
import type { SendDirectly } from './direct.ts'
import { checked, errorOf, HalleyError, invalidRequest } from './errors.ts'
import { type ExportedVersion, recordOf } from './export-format.ts'
import { checkOptions } from './guards.ts'
import type {
  CallOptions,
  CallResult,
  Change,
  DeleteOptions,
  DeployOptions,
  GetOptions,
  GetResult,
  Inspection,
  InspectOptions,
  ObjectSource,
  PutOptions,
  SetOptions,
  WatchOptions,
  WriteResult
} from './options.ts'
import { demandOf, withClaim } from './owners.ts'
import {
  encodedContext,
  type Success,
  toGetResult,
  toWriteResult,
  wrongResponse
} from './results.ts'
import { proveUser, type User } from './users.ts'

/** A client's request, as logs name it. */
export interface RequestName {
  readonly id: string
  /** The client has asked for a trace. */
  readonly isTraced: boolean
}

/** The node that the client sends its requests to. */
export interface Asked {
  /**
   * Resolves with the response.
   *
   * @param waitMs how long a caller with a capability waits for a later reply
   * @param name the request's name in logs
   * @param signal aborts when the caller stops waiting
   * @param onWaiting called when the object has taken the request, and the wait for its reply
   *   begins
   */
  request(
    request: ClientRequest,
    caller: Caller,
    waitMs?: number,
    name?: RequestName,
    signal?: AbortSignal,
    onWaiting?: () => void
  ): Promise<ClientResponse>
  /**
   * Waits for a state of an object that a watcher has not seen. If absent, objects cannot be
   * watched here.
   *
   * @param seen the previous result of this function. Without it, the current state is returned
   * @returns undefined if the node stops, or if the signal aborts
   */
  next?(request: GetRequest, caller: Caller, seen?: unknown, signal?: AbortSignal): Promise<unknown>
  /** The node's time in milliseconds since the epoch. */
  now(): Millis
  /**
   * The names of the cluster, for which owners and users sign. Default: none, so that a proof is
   * valid in any cluster.
   */
  audience?(): readonly string[]
}

/** The identity provider of a node (packages/node/node/src/auth/sign-in/provider.ts). */
export interface SignIn {
  /** @throws HalleyError JWT_INVALID, JWT_EXPIRED, JWT_KEYS_UNAVAILABLE */
  verify(jwt: string): Promise<{ readonly login: Login }>
  /** Rejects as soon as `verify` would. Resolves when the signal aborts. */
  follow(jwt: string, signal: AbortSignal): Promise<void>
}

/**
 * A state that a watch yields. If a method is watched, `reads` names the other instances that the
 * method has read.
 */
export type MethodChange = Change & { readonly reads?: readonly SeenRead[] }

/**
 * The limits of an object, if they differ from the default. `isDeployed` is true if the coordinator
 * reports that the object has no budget, as for deployed code.
 */
type LimitsOf = (key: Key, isDeployed?: boolean) => ObjectLimits | undefined

type SendOptions = PutOptions & Pick<CallOptions, 'after' | 'onWaiting'>

/**
 * The reads of instances that the node makes on behalf of other code
 * (ordered/order/src/events/reads.ts). They are not methods of `Client`, because that class
 * is exported to programs.
 */
interface InstanceReads {
  read(request: GetRequest, object: string): Promise<ClientResponse>
  /**
   * Yields the response to a read, and again after each change of the instance.
   * @param reader its address serves only to charge for the watch
   */
  follow(
    request: GetRequest,
    reader: Pick<Caller, 'object' | 'address'>,
    signal: AbortSignal
  ): AsyncGenerator<ClientResponse, void, void>
}

/**
 * Gives the internal reads of a client. The static block of `Client` assigns this function and the
 * next two, because they use private fields.
 */
export let readsThrough: (client: Client) => InstanceReads

/** Counts a call that has failed before it reached `Client.call`. */
export let countUnsentCall: (client: Client) => void

/**
 * Returns the function with which the gateway sends requests straight to the driver (direct.ts).
 */
export let sendThrough: (client: Client) => SendDirectly

type RestoreOptions = Pick<PutOptions, 'ifAbsent' | 'ifMatch'> & { readonly dryRun?: boolean }

export class Client {
  readonly #node: Asked
  readonly #self: string
  readonly #quorum: Quorum
  readonly #limits: ObjectLimits
  readonly #limitsOf: LimitsOf | undefined
  readonly #checkHold: ((key: Key) => void) | undefined
  /** Checks a key, and marks it if it is that of an ordered object. */
  readonly #key: (key: string) => Key
  readonly #counters: Pick<Counters, 'add'>
  readonly #signIn: SignIn

  /**
   * @param quorum N, R and W for puts that name only some of them
   * @param inSpace maps a key into this client's key space: always-writable (the default) or
   *   ordered
   * @param limitsOf the limits that `inspect` shows for deployed code
   * @param checkHold throws while the key's class is on hold, as while `halley undo` replaces its
   *   instances
   */
  constructor(
    node: Asked,
    self: string,
    quorum: Quorum,
    counters: Pick<Counters, 'add'>,
    limits: ObjectLimits = OBJECT_LIMITS,
    inSpace = (key: Key): Key => key,
    signIn: SignIn = NO_PROVIDER,
    limitsOf?: LimitsOf,
    checkHold?: (key: Key) => void
  ) {
    this.#checkHold = checkHold
    this.#limitsOf = limitsOf
    this.#signIn = signIn
    this.#key = (key) => inSpace(parseKey(key))
    this.#limits = limits
    this.#node = node
    this.#self = self
    this.#quorum = quorum
    this.#counters = counters
  }

  /**
   * @param ownerProof for a write of the catalog of classes, or of the releases. It is not among
   *   the options, so that only @halley/classes can pass it
   */
  async put(key: string, options: PutOptions, ownerProof?: string): Promise<WriteResult> {
    this.#counters.add('puts')
    checkOptions('put', options)
    const request = checked(() => this.#claimed(this.#putRequest(key, options), options))
    const proven = typeof ownerProof === 'string' ? { ...request, ownerProof } : request
    return toWriteResult(request.key, await this.#send(proven, options))
  }

  async set(key: string, value: Value, options: SetOptions = {}): Promise<WriteResult> {
    this.#counters.add('puts')
    checkOptions('set', options)
    const request = checked(() => {
      const { ttl, ...others } = options
      const put = this.#putRequest(key, { ...(ttl === 'keep' ? others : options), value })
      const set = {
        // `over` is the kind of write: `set`, `deploy`, or `rehearse` for the dry run of a deploy.
        // Such a put always has conditions, even empty ones, because its stored digest covers
        // `over` only with them.
        conditions: {},
        ...put,
        ...(ttl === 'keep' ? { keeps: 'lifetime' as const } : {}),
        over: 'set' as const
      }
      return this.#claimed(set, options as PutOptions)
    })
    return toWriteResult(request.key, await this.#send(request, options))
  }

  async deploy(key: string, { dryRun = false, ...options }: DeployOptions): Promise<WriteResult> {
    this.#counters.add('puts')
    checkOptions('deploy', options)
    const request = checked(() => {
      checkCode(options.code, this.#limits)
      const put = this.#putRequest(key, options)
      const over = dryRun ? ('rehearse' as const) : ('deploy' as const)
      return this.#claimed({ conditions: {}, ...put, over }, options)
    })
    return toWriteResult(request.key, await this.#send(request, options))
  }

  /**
   * Adds the signed claim of the object's creator, if the options have its key or proof
   * (owners.ts).
   */
  #claimed<Request extends ClaimableRequest>(request: Request, options: InspectOptions): Request {
    const node = this.#node
    return withClaim(
      request,
      options,
      () => node.now(),
      () => node.audience?.() ?? []
    )
  }

  #putRequest(name: string, options: PutOptions): PutRequest {
    const key = this.#key(name)
    const { code, signature, value, context, n, r, w, ttl, pin, ownedBy, update, ...conditions } =
      options
    if (code === undefined && value === undefined)
      throw invalidRequest('a put needs code, or a value, or both')
    if (update === true && (conditions.ifAbsent || conditions.ifNoneMatch === '*'))
      throw invalidRequest('an update changes an object that is there; it cannot ask for none')
    if (code !== undefined) checkCode(code, this.#limits)
    if (signature !== undefined) checkSignature(code, signature)
    if (code !== undefined && value !== undefined && !isPlainObject(value))
      throw invalidRequest(
        'the value of an active object sets properties of its state: give an object with named properties'
      )
    const lifetime = ttl === undefined ? undefined : durationMs(ttl)
    const valueBytes = code === undefined ? PLAIN_VALUE_BYTES : this.#limits.stateBytes
    /** Those of N, R and W that the put does not set. An existing object keeps its own for them. */
    const unnamed = (['n', 'r', 'w'] as const).filter((name) => options[name] === undefined)
    const setsQuorum = unnamed.length < 3
    return {
      op: 'put',
      key,
      ...defined({ code, signature }),
      ...(value === undefined ? {} : { value: encodeValue(value, 'the value', valueBytes) }),
      ...decodedContext(key, context),
      ...pinOf(pin),
      ...demandOf(key, ownedBy),
      ...(update === true ? { update } : {}),
      ...conditionsOf(key, conditions),
      ...(setsQuorum ? { quorum: parseQuorum({ n, r, w }, this.#quorum) } : {}),
      ...(setsQuorum && unnamed.length > 0 && { unnamed }),
      ...(lifetime === undefined ? {} : { expiresAt: this.#node.now() + lifetime })
    }
  }

  /**
   * Calls a method of an instance. The caller has already looked up its class
   * (packages/ordered/classes/src/calls/calls.ts).
   */
  async call(
    key: string,
    { payload, instance, connection, onReads }: MethodCall,
    options: CallOptions = {}
  ): Promise<CallResult> {
    this.#counters.add('methodCalls')
    const { request, waitMs } = checked(() => {
      checkOptions('call', options)
      return {
        request: { op: 'call' as const, key: this.#key(key), payload, instance },
        waitMs: options.wait === undefined ? undefined : checkedWaitMs(options.wait)
      }
    })
    const response = await this.#ask(request, options, waitMs, connection)
    onReads?.(readsOf(response) ?? [])
    if (!response.ok) throw this.#errorOf(request, options, response)
    if (response.op !== 'get') throw wrongResponse(response)
    const failure = conflictOf(request.key, response)
    if (failure !== undefined) throw this.#errorOf(request, options, { ok: false, failure })
    return resultOf(response, isOrdered(request.key), decoderOf(options))
  }

  /**
   * @param instance makes the get upgrade or remove an instance of a class. It is not among the
   *   options, so that only @halley/classes can pass it
   */
  async get(
    key: string,
    { payload, wait, pin, ownedBy, ownCopy, ...options }: GetOptions = {},
    instance?: InstanceTerms
  ): Promise<GetResult> {
    this.#counters.add('gets')
    checkOptions('get', options)
    const request = checked(() => ({
      op: 'get' as const,
      key: this.#key(key),
      ...payloadOf(payload),
      ...pinOf(pin),
      ...demandOf(key, ownedBy),
      ...(instance && { instance })
    }))
    if (ownCopy === true) {
      checkOwnCopy(request, wait)
      const response = await this.#send({ ...request, ownCopy }, options)
      return extended(toGetResult(request.key, response, decoderOf(options)), {
        mayBeStale: true
      } as const)
    }
    const waitMs = wait === undefined ? undefined : checked(() => checkedWaitMs(wait))
    return toGetResult(request.key, await this.#send(request, options, waitMs), decoderOf(options))
  }

  watch(
    key: string,
    { payload, pin, ownedBy, signal, ...others }: WatchOptions = {},
    instance?: InstanceTerms
  ): AsyncGenerator<Change, void, void> {
    this.#counters.add('watches')
    checkOptions('watch', others)
    const request = checked(() => {
      const extra = instance && { instance, watching: true as const }
      const demands = { ...pinOf(pin), ...demandOf(key, ownedBy) }
      return {
        op: 'get' as const,
        key: this.#key(key),
        ...payloadOf(payload),
        ...demands,
        ...extra
      }
    })
    const caller = callerOf(this.#self, others)
    const { jwt, user } = others
    const decode = decoderOf(others)
    if (jwt === undefined)
      return abortable((ended) => this.#changes(request, caller, decode, ended, user), signal)
    return abortable(
      (ended) => this.#changesWhileValid(request, caller, jwt, decode, ended),
      signal
    )
  }

  /**
   * The changes for a user who has signed in. They end with an error as soon as the JWT is no
   * longer valid.
   */
  async *#changesWhileValid(
    request: GetRequest,
    caller: Caller,
    jwt: string,
    decode: ResultDecoder,
    signal: AbortSignal
  ): AsyncGenerator<Change, void, void> {
    const { login } = await this.#signIn.verify(jwt)
    const jwtEnded = new AbortController()
    const signals = AbortSignal.any([signal, jwtEnded.signal])
    this.#signIn.follow(jwt, signals).catch((error) => jwtEnded.abort(error))
    try {
      yield* this.#changes(request, { ...caller, login }, decode, signals)
      jwtEnded.signal.throwIfAborted()
    } finally {
      jwtEnded.abort()
    }
  }

  /**
   * Turns the responses of a watch into its states. After a failure, it yields the last good state
   * with the error.
   */
  async *#changes(
    request: GetRequest,
    caller: Caller,
    decode: ResultDecoder,
    signal: AbortSignal,
    user?: User
  ): AsyncGenerator<MethodChange, void, void> {
    const { key } = request
    let state: Change = { ...ABSENT, context: encodeContext(key, {}), coordinator: this.#self }
    for await (const { response, isRefused } of this.#cursors(request, caller, signal, user)) {
      if (isRefused && !response.ok) throw errorOf(response.failure)
      if (response.ok) state = toGetResult(key, response, decode)
      const change = response.ok
        ? state
        : extended(state, { error: errorFor(request, response.failure) })
      const reads = readsOf(response)
      yield reads === undefined ? change : extended(change, { reads })
    }
  }

  /**
   * Yields the node's response for each new state of a watched object. It signs the request again
   * when the user's proof has expired.
   */
  async *#cursors(
    request: GetRequest,
    caller: Caller,
    signal: AbortSignal,
    user?: User
  ): AsyncGenerator<WatchCursor> {
    if (this.#node.next === undefined) throw new TypeError('objects cannot be watched here')
    let signedAt = this.#node.now()
    let signed = this.#signed(request, caller, user)
    for (let seen: WatchCursor | undefined; ;) {
      const next = (await this.#node.next(request, signed, seen, signal)) as WatchCursor | undefined
      if (next === undefined) return
      const hasExpired = !next.response.ok && next.response.failure.code === 'PROOF_EXPIRED'
      if (user && hasExpired && this.#node.now() - signedAt > FRESH_PROOF_MS) {
        signedAt = this.#node.now()
        signed = this.#signed(request, caller, user)
      } else {
        seen = next
        yield seen
      }
    }
  }

  /** The caller with the proof of its user, if it has one. */
  #signed(
    request: ClientRequest,
    caller: Caller,
    user: User | undefined,
    ttl?: PutOptions['ttl']
  ): Caller {
    if (!user) return caller
    const audience = this.#node.audience?.() ?? []
    const signing = { now: this.#node.now(), audience, attempt: caller.attempt, ttl }
    return { ...caller, proof: proveUser(user, request, signing) }
  }

  static {
    countUnsentCall = (client) => {
      for (const name of ['methodCalls', 'failedMethodCalls', 'failures'] as const)
        client.#counters.add(name)
    }
    sendThrough = (client) => (request, sender) => {
      client.#counters.add(request.op === 'get' ? 'gets' : 'puts')
      return client.#send(request, sender)
    }
    readsThrough = (client) => ({
      read: (request, object) => client.#node.request(request, { id: client.#self, object }),
      async *follow(request, reader, signal) {
        const caller = { ...reader, id: client.#self }
        for await (const { response } of client.#cursors(request, caller, signal)) yield response
      }
    })
  }

  async delete(
    key: string,
    { payload, context, pin, ownedBy, force, ...options }: DeleteOptions = {}
  ): Promise<WriteResult & { found: boolean }> {
    this.#counters.add('deletes')
    checkOptions('delete', options)
    const request = checked(() =>
      this.#claimed(
        {
          op: 'delete' as const,
          key: this.#key(key),
          ...payloadOf(payload),
          ...decodedContext(this.#key(key), context),
          ...pinOf(pin),
          ...demandOf(key, ownedBy),
          ...(force === true && { force }),
          ...conditionsOf(this.#key(key), options)
        },
        options
      )
    )
    if (pin !== undefined && isOrdered(request.key))
      throw invalidRequest('the delete of an ordered object has no option "pin"; use ifMatch')
    const result = toWriteResult(request.key, await this.#send(request, options))
    return { ...result, found: result.versions.length > 0 }
  }

  /**
   * Stores versions from an export.
   * @param staged the token of the object's rows, if they were uploaded beforehand
   *   (packages/node/backups/src/rows.ts)
   */
  async restore(
    key: string,
    versions: readonly ExportedVersion[],
    options: RestoreOptions = {},
    staged?: string,
    ownerProof?: string
  ): Promise<WriteResult> {
    return this.sendRestore(this.checkRestore(key, versions, options, staged), options, ownerProof)
  }

  /** The first half of `restore`: checks the versions, and returns the request that stores them. */
  checkRestore(
    key: string,
    versions: readonly ExportedVersion[],
    options: RestoreOptions,
    staged?: string
  ): PutRequest {
    return checked(() => {
      if (versions.length === 0 && staged === undefined)
        throw invalidRequest('there are no versions to store')
      const record = recordOf(versions, this.#quorum, this.#node.now(), staged)
      const name = this.#key(key)
      return restoreRequest(name, record, conditionsOf(name, options).conditions ?? {})
    })
  }

  /**
   * The second half of `restore`. Nothing is sent for a dry run, or if no version is left to store.
   */
  async sendRestore(
    request: PutRequest,
    { dryRun }: RestoreOptions,
    ownerProof?: string
  ): Promise<WriteResult> {
    if (!dryRun) this.#counters.add('puts')
    if (dryRun || request.restored?.siblings.length === 0)
      return {
        versions: [],
        context: encodeContext(request.key, {}),
        usage: NO_USAGE,
        coordinator: this.#self
      }
    return toWriteResult(
      request.key,
      await this.#send(ownerProof ? { ...request, ownerProof } : request)
    )
  }

  async inspect(key: string, options: InspectOptions = {}): Promise<Inspection> {
    checkOptions('inspect', options)
    this.#counters.add('inspections')
    const request = checked(() =>
      this.#claimed({ op: 'inspect' as const, key: this.#key(key) }, options ?? {})
    )
    const response = await this.#send(request)
    if (response.op !== 'inspect') throw wrongResponse(response)
    const { coordinator, versions, replicas, quorum, spent, outbox, stuck, context } = response
    return {
      coordinator,
      versions,
      replicas,
      quorum,
      spent,
      ...defined({ outbox, stuck: stuck?.map(explainStuck) }),
      limits: this.#limitsOf?.(this.#key(key), spent.cpuMicros.allowed === 0) ?? this.#limits,
      ...encodedContext(this.#key(key), context)
    }
  }

  async source(key: string): Promise<ObjectSource[]> {
    this.#counters.add('gets')
    const response = await this.#send(
      checked(() => ({ op: 'get', key: this.#key(key), source: true }))
    )
    if (response.op !== 'get') throw wrongResponse(response)
    return response.replies.map(({ value, dot }) => {
      const source = String(decodeValue(value, 'the source', PLAIN_VALUE_BYTES))
      return { version: showDot(dot), hash: sha256(source), source }
    })
  }

  /** @throws HalleyError unless the JWT is valid */
  async userOf(jwt: string): Promise<string> {
    return (await this.#signIn.verify(jwt)).login.user
  }

  /** Sends a request, and returns its successful response. A failure is thrown as a HalleyError. */
  async #send(
    request: ClientRequest,
    options: SendOptions = {},
    waitMs?: number
  ): Promise<Success> {
    // While a class is being undone, its instances are on hold. Calls have waited for that already,
    // but a put or a get by key may change one too.
    const isPut = request.op === 'put' && request.restored === undefined
    if (isPut || (request.op === 'get' && !request.instance && mayTakeEffect(request)))
      this.#checkHold?.(request.key)
    const response = await this.#ask(request, options, waitMs)
    if (response.ok) return response
    throw this.#errorOf(request, options, response)
  }

  /**
   * Builds the caller, verifies its JWT if there is one, and sends the request. A failure is
   * returned as a response.
   */
  #ask(
    request: ClientRequest,
    options: SendOptions,
    waitMs?: number,
    connection?: MethodCall['connection']
  ): Promise<ClientResponse> {
    const { jwt, idempotencyKey } = options
    if (options.after !== undefined && idempotencyKey === undefined)
      throw invalidRequest('a call that follows another one needs an idempotency key')
    const caller = callerOf(this.#self, options)
    if (connection !== undefined) caller.connection = connection
    if (jwt === undefined) return this.#askAs(caller, request, options, waitMs)
    return this.#signIn
      .verify(jwt)
      .then(({ login }) => this.#askAs({ ...caller, login }, request, options, waitMs))
  }

  #askAs(
    caller: Mutable<Caller>,
    request: ClientRequest,
    options: SendOptions,
    waitMs: number | undefined
  ): Promise<ClientResponse> {
    const { requestId, traced = false, signal, idempotencyKey } = options
    if (idempotencyKey !== undefined) caller.attempt = attemptOf(idempotencyKey, options)
    // A capability is the token with which the object can reply to this caller later.
    if (waitMs !== undefined)
      caller.capability = capabilityOf(
        this.#self,
        randomBytes(16).toString('hex'),
        this.#node.now() + waitMs
      )
    // The driver notices only aborts that happen after it has got the request.
    if (signal?.aborted)
      throw new HalleyError('TIMEOUT', 'the client has stopped waiting; nothing was done')
    const name =
      requestId === undefined ? undefined : { id: checkedId(requestId), isTraced: traced }
    const signed = this.#signed(request, caller, options.user, options.ttl)
    const sent = signed.proof === undefined ? request : withoutUnnamed(request)
    return this.#node.request(sent, signed, waitMs, name, signal, options.onWaiting)
  }

  /** Counts a failed request, and returns its error. */
  #errorOf(
    request: ClientRequest,
    { after, idempotencyKey }: SendOptions,
    { failure }: FailedResponse
  ): HalleyError {
    // A failed read of Halley's own objects, such as the catalog of classes, is not a client's
    // failure: it serves many requests at once, or none.
    const isOwnRead = isOwnKey(request.key) && (request.op === 'get' || request.op === 'inspect')
    if (!isOwnRead) this.#counters.add('failures')
    if (request.op === 'call' && !isOutOfTurn(failure, after))
      this.#counters.add('failedMethodCalls')
    // Clients retry a TIMEOUT unless it has an `outcome`. That is safe with an idempotency key, or
    // for a harmless get. Any other change of an ordered object is therefore marked with an unknown
    // outcome.
    const isChange = request.op === 'get' ? request.instance !== undefined : mayTakeEffect(request)
    if (
      failure.code === 'TIMEOUT' &&
      isOrdered(request.key) &&
      isChange &&
      idempotencyKey === undefined
    )
      return errorOf(withUnknownOutcome(failure))
    return errorFor(request, failure)
  }
}

/**
 * The error of a failure. What a method of an instance has thrown is not converted here: its caller
 * does that with `methodError`, because it knows the method's name.
 */
function errorFor(request: ClientRequest, failure: Failure): HalleyError {
  return 'instance' in request ? errorOf(failure) : handlerError(errorOf(failure))
}

/**
 * A watch signs again when its proof has expired. If that happens within this time, a clock is
 * wrong, and the watch reports the error.
 */
const FRESH_PROOF_MS = 60_000

const ABSENT = { found: false, usage: NO_USAGE }

function attemptOf(
  id: string,
  { idempotencyScope: scope = '', elapsedMs, ttl, after }: SendOptions
): Attempt {
  if (id === '' || ![id, scope, after ?? ''].every(isShortAscii)) {
    const message = `an idempotency key has 1 to ${IDEMPOTENCY_KEY_CHARACTERS} printable ASCII characters, and its scope no more`
    throw invalidRequest(message)
  }
  if (elapsedMs !== undefined && !isWhole(elapsedMs))
    throw invalidRequest('the time since the first attempt is a whole number of milliseconds')
  const attempt: Mutable<Attempt> = { id, scope }
  if (elapsedMs !== undefined) attempt.elapsedMs = fromLegacyElapsed(id, elapsedMs)
  if (after !== undefined) attempt.after = after
  if (ttl !== undefined && ttl !== 'keep') attempt.ttlMs = checked(() => durationMs(ttl))
  return attempt
}

const PRINTABLE = /^[ -~]*$/
const VISIBLE = /^[!-~]+$/

function isShortAscii(text: unknown): boolean {
  return (
    typeof text === 'string' && text.length <= IDEMPOTENCY_KEY_CHARACTERS && PRINTABLE.test(text)
  )
}

function checkedId(id: string): string {
  if (VISIBLE.test(id) && id.length <= REQUEST_ID_CHARACTERS) return id
  const message = `a requestId has 1 to ${REQUEST_ID_CHARACTERS} printable ASCII characters, without spaces`
  throw invalidRequest(message)
}

function checkOwnCopy({ key, payload }: GetRequest, wait: GetOptions['wait']): void {
  if (isOrdered(key))
    throw invalidRequest('an ordered object is never read stale: its get has no "ownCopy"')
  // The object could not record such a get. So one that counts wrong passwords would let a client
  // guess without limit.
  if (payload !== undefined || wait !== undefined)
    throw invalidRequest(
      'a get with "ownCopy" takes neither "payload" nor "wait", because the object could not record them'
    )
}

function checkedWaitMs(wait: string | number): number {
  const ms = durationMs(wait)
  if (ms <= WAIT_MS) return ms
  throw new HalleyError('DURATION_INVALID', `a wait of ${ms} ms; at most ${WAIT_MS} are allowed`)
}

function checkCode(code: unknown, limits: ObjectLimits): void {
  if (typeof code !== 'string')
    throw new HalleyError('CODE_INVALID', `code is the text of an ES module, not ${typeof code}`)
  if (!code.isWellFormed())
    throw new HalleyError('CODE_INVALID', 'the code has a lone surrogate, which UTF-8 cannot hold')
  const failure = codeTooLarge(code, limits)
  if (failure !== undefined) throw errorOf(failure)
}

function checkSignature(code: unknown, signature: string): void {
  if (code === undefined) throw invalidRequest('a signature is of code, and there is none')
  if (typeof signature === 'string' && signature.length <= SIGNATURE_CHARACTERS) return
  const message = `a signature is text of at most ${SIGNATURE_CHARACTERS} characters, as halley sign prints it`
  throw invalidRequest(message)
}

function decodedContext(key: Key, context: string | undefined): { context?: VersionVector } {
  return context === undefined ? {} : { context: decodeContext(key, context) }
}

function conditionsOf(
  key: Key,
  { ifAbsent, ifMatch, ifNoneMatch }: Pick<PutOptions, 'ifAbsent' | 'ifMatch' | 'ifNoneMatch'>
): { conditions?: Conditions } {
  const [match, noneMatch] = [matchOf(key, ifMatch), ifAbsent ? '*' : matchOf(key, ifNoneMatch)]
  if (match === undefined && noneMatch === undefined) return {}
  return { conditions: defined({ match, noneMatch }) }
}

function matchOf(key: Key, given: string | readonly string[] | undefined): Conditions['match'] {
  if (given === undefined || given === '*') return given
  const contexts = typeof given === 'string' ? [given] : given
  if (contexts.length <= CONDITION_CONTEXTS)
    return contexts.map((context) => decodeContext(key, context))
  const message = `a condition names ${contexts.length} contexts; at most ${CONDITION_CONTEXTS} are allowed`
  throw invalidRequest(message)
}

function payloadOf(payload: Value | undefined): { payload?: EncodedValue } {
  return payload === undefined
    ? {}
    : { payload: encodeValue(payload, 'the payload', PAYLOAD_BYTES) }
}

function pinOf(pin: string | undefined): { pin?: string } {
  return pin === undefined ? {} : { pin: parsePin(pin) }
}

/**
 * Removes `unnamed` (see `#putRequest`) from a signed put. The user's proof says the same, and a
 * node of the previous release refuses a signed request with a field that it does not know.
 */
function withoutUnnamed(request: ClientRequest): ClientRequest {
  if (request.op !== 'put' || request.unnamed === undefined) return request
  const { unnamed: _, ...others } = request
  return others
}
