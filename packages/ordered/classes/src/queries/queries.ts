// Calls and watches the query functions of classes, at the client's node (docs/build/indexes.md).
// This file verifies the caller and finds the code; run.ts runs a function, and watches.ts shares
// runs among watchers.
//
//   provisional   a result that may miss instances. It fails with INDEX_BUILDING where its receiver
//                 could not see that
//   fleeting      a result that may change although no index does, as when the function has read
//                 the clock
//   hidden        the facts about the caller that a shared run withholds. If the function asks for
//                 one, its result is `needs`
//   blocked       an index that is built, but cannot answer until outdated instances are upgraded.
//                 Its error is INDEX_BUILDING too

import { markUndefined } from '@halley/class-model/arguments'
import {
  abortable,
  callerOf,
  checked,
  checkOptions,
  encodeCall,
  errorOf,
  HalleyError,
  NO_PROVIDER,
  type SignIn
} from '@halley/local-client'
import {
  areSameBytes,
  type Caller,
  decoderOf,
  type Failure,
  meaningOf,
  parseClassName,
  priceOfWork,
  sha256,
  VALUE_ONLY,
  type Value
} from '@halley/model'
import { retryOf } from '@halley/model/retries'
import { nestedRead, OPEN_NETWORK, type ReadCall } from '@halley/objects'
import { answerOfRead } from '@halley/order'
import { type InstanceReads, isSameError, withdrawsValue } from '../calls/reads.ts'
import type { Classes, QueryOptions, VersionView } from '../classes/api.ts'
import { type Catalog, usable } from '../classes/catalog.ts'
import { type Indexes, incomplete, isBlocked } from '../classes/indexes.ts'
import type { QueryParts } from '../classes/parts.ts'
import { type ClassRecord, latestOf } from '../classes/record.ts'
import type { SourceParts } from '../classes/sources.ts'
import {
  type Answer,
  ask,
  type FunctionCall,
  keyOf,
  type Question,
  type ReadResult,
  type Result,
  runFunction
} from './run.ts'
import { once, type RunHost, type Watcher, Watches, type WatchesInit } from './watches.ts'

/** Errors that waiting cannot cure, so they end a watch, unless they are those of a read. */
const PERMANENT_ERRORS = /^(METHOD_WRITES|METHOD_UNKNOWN|ARGUMENTS_INVALID|CLASS_UNKNOWN)$/

type Asked = Omit<FunctionCall, 'caller' | 'hidden'>

type Success = Extract<Result, { value: unknown }>

/**
 * A run of one version of a function. `refusal` is the last INDEX_BUILDING that its queries got,
 * even if the function has caught it.
 */
interface Attempt {
  readonly version: VersionView
  readonly result: Result
  readonly refusal: { readonly index: string; readonly error: HalleyError } | undefined
}

export class Queries {
  readonly #parts: SourceParts
  readonly #catalog: Catalog
  readonly #indexes: Indexes
  readonly #reads: InstanceReads
  /** By the name of the class. */
  readonly #watches = new Map<string, Watches>()
  #runs = 0

  constructor(parts: SourceParts, catalog: Catalog, indexes: Indexes, reads: InstanceReads) {
    this.#parts = parts
    this.#catalog = catalog
    this.#indexes = indexes
    this.#reads = reads
    catalog.follow(() => {
      for (const watches of this.#watches.values()) watches.invalidate()
    })
  }

  /**
   * Calls a query function once.
   * @param object the key of the calling run, if a workflow makes the call
   */
  async call(
    className: string,
    name: string,
    args: readonly (Value | undefined)[] = [],
    options: QueryOptions = {},
    object?: string
  ): ReturnType<Classes['callQuery']> {
    const asked = askedOf(className, name, args)
    const caller = {
      ...this.#proven(asked, await this.#callerOf(options)),
      ...(object && { object })
    }
    const charge = this.#chargerOf(asked, caller, false)
    const { steady, wall, tally } = this.#parts
    const since = steady()
    const answer: RunHost['answer'] = async (question) => {
      const found = await ask(this.#indexes, question)
      charge(found.ms)
      // A workflow is refused a provisional result, and retries its step, because its journal would
      // keep that result for good.
      return object !== undefined && found.provisional ? refused(question, found) : found
    }
    const outcome = await this.#run(
      { ...asked, caller, hidden: [] },
      { time: once(wall), charge, answer }
    )
    const result = VALUE_ONLY in options ? await unlessMarkIsHidden(outcome, name) : outcome
    const functions = this.#catalog.records.get(className)?.queries
    if (functions !== undefined)
      tally?.called(className, functions, name, steady() - since, 'error' in result)
    if ('value' in result) return { ...decoded(result, decoderOf(options)), usage: result.usage }
    throw (result as { error: HalleyError }).error
  }

  readonly watch: Classes['watchQuery'] = (className, name, args = [], options = {}) => {
    // The arguments are encoded now, since the caller may change them later. Wrong ones are
    // reported by the first result, like all errors.
    const asked = new Promise<Asked>((resolve) => resolve(askedOf(className, name, args)))
    asked.catch(() => 'the watch may never be read')
    return abortable((signal) => this.#results(asked, options, signal), options.signal)
  }

  async *#results(
    asking: Promise<Asked>,
    options: QueryOptions,
    signal: AbortSignal
  ): ReturnType<Classes['watchQuery']> {
    const { stopping } = this.#parts
    const decode = decoderOf(options)
    const asked = await asking
    const claimed = await this.#callerOf(options)
    const caller = this.#proven(asked, claimed)
    // An outage does not end the watch. Its first run reports it.
    await this.#recordFor(asked).catch((error: unknown) => {
      if (!(error instanceof HalleyError) || PERMANENT_ERRORS.test(error.code)) throw error
    })

    // A reader that is slow gets only the latest result.
    let latest: Parameters<Watcher['show']>[0] | undefined
    let failure: { readonly error: unknown } | undefined
    let wake = (): void => {}
    const watcher: Watcher = {
      call: { ...asked, caller },
      charge: this.#chargerOf(asked, caller, true),
      show: (result) => {
        latest = result
        wake()
      },
      fail: (error) => {
        failure = { error }
        wake()
      }
    }
    const watches = this.#watchesOf(asked.className)
    const left = new AbortController()
    const ended = AbortSignal.any([signal, stopping, left.signal])
    if (ended.aborted) return
    watches.add(watcher)
    // The consumer may never ask for another result, so the abort itself has to remove the watcher.
    const leave = (): void => {
      watches.remove(watcher)
      wake()
    }
    ended.addEventListener('abort', leave)
    if (options.jwt !== undefined) this.#signIn.follow(options.jwt, ended).catch(watcher.fail)
    try {
      // What the reader has been shown: the last value, and the error since then. An error is shown
      // beside that value, unless it withdraws the value or ends the watch.
      let last: Success | undefined
      let error: HalleyError | undefined
      while (!ended.aborted) {
        if (failure !== undefined) throw failure.error
        const result = latest
        latest = undefined
        if (result === undefined) {
          await new Promise<void>((resolve) => {
            wake = resolve
          })
          continue
        }
        const isKnown =
          'error' in result
            ? isSameError(error, result.error)
            : error === undefined && last !== undefined && isSameResult(last, result)
        if (isKnown) continue
        // The proof is checked again before each result, because a signature expires.
        this.#proven(asked, claimed)
        error = 'error' in result ? result.error : undefined
        if ('value' in result) last = result
        else if (withdrawsValue(result.error)) last = undefined
        else if (PERMANENT_ERRORS.test(result.error.code)) throw error
        yield error === undefined
          ? decoded(last as Success, decode)
          : { ...(last && decoded(last, decode)), error }
      }
    } finally {
      left.abort()
    }
  }

  #watchesOf(className: string): Watches {
    const make = () =>
      new Watches({ ...this.#parts, indexes: this.#indexes, reads: this.#reads, run: this.#run })
    return this.#watches.getOrInsertComputed(className, make)
  }

  /**
   * Runs the latest version of a function. An earlier version answers only while the latest has not
   * taken effect. That is so if its deploy still waits for a changed index, or if it is a rollback
   * whose upgrade fails for most instances, so that these keep the newer code.
   */
  readonly #run: WatchesInit['run'] = async (call, surroundings) => {
    try {
      const record = await this.#recordFor(call)
      const first = await this.#attempt(call, latestOf(record), surroundings)
      let last = first
      for (let version = fallbackOf(record, last); version; version = fallbackOf(record, last)) {
        last = await this.#attempt(call, version, surroundings)
        // The earlier version may lack the function, or take other arguments. Its error is then of
        // no use to the caller. Its value is fleeting, because the latest version is going to take
        // over.
        const { result, refusal } = last
        if ('error' in result && PERMANENT_ERRORS.test(result.error.code)) break
        if (refusal === undefined)
          return 'value' in result ? { ...result, isFleeting: true } : result
      }
      // If a query was refused, the latest version gets another attempt if the record has changed:
      // the build may have ended between the attempts, or the node may have learnt of a later
      // version.
      const now = (last.refusal ?? first.refusal) ? await this.#recordFor(call) : record
      return (now === record ? first : await this.#attempt(call, latestOf(now), surroundings))
        .result
    } catch (error) {
      if (!(error instanceof HalleyError)) throw error
      return { error }
    }
  }

  async #attempt(call: FunctionCall, version: VersionView, given: RunHost): Promise<Attempt> {
    const { run, secret } = this.#queryParts
    const { sources, isPrivate } = this.#parts
    const source = await sources.get(version.hash)
    const host = withoutOmissions(given, source)
    const seed = sha256(`${secret} ${this.#runs++}`)
    let refusal: Attempt['refusal']
    const result = await runFunction(run, call, {
      ...(isPrivate && { isDeployed: true }),
      source,
      version,
      seed: () => seed,
      time: host.time(),
      charge: host.charge,
      answer: async (question) => {
        const found = await host.answer(question)
        if ('error' in found && found.error.code === 'INDEX_BUILDING')
          refusal = { index: question.index, error: found.error }
        return found
      },
      read: (read) => this.#read(call, read, host)
    })
    return { version, result, refusal }
  }

  /**
   * Serves a function's read of an instance, or of another class's query function. Such a function
   * runs at this node too, and its queries count as the reader's own, so a watch of the reader
   * follows them.
   */
  async #read(reader: FunctionCall, call: ReadCall, host: RunHost): Promise<ReadResult> {
    const { id, key, method, payload } = call
    const rejected = (failure: Failure): ReadResult => ({ result: { id, ok: false, failure } })
    if (reader.isRead) return rejected(nestedRead(`${reader.className}.${reader.name}`))
    if (!this.#parts.isPrivate) return rejected(OPEN_NETWORK)
    const object = keyOf(reader.className)
    if (call.type === 'object') {
      const response = await this.#reads.read(call, object)
      const { result, usage, seen } = answerOfRead(call, response)
      host.charge(priceOfWork(usage))
      if ('code' in result) return { outage: errorOf(result) }
      host.onRead?.(seen())
      return { result }
    }
    const asked = {
      className: key,
      name: method,
      payload,
      caller: { id: this.#parts.self, object }
    }
    const found = await this.#run({ ...asked, hidden: [], isRead: true }, host)
    if ('value' in found) {
      const { value, isFleeting, provisional } = found
      return { result: { id, ok: true, answer: { value } }, isFleeting, provisional }
    }
    // The result cannot be `needs`, because nothing about the caller was hidden from this run.
    const { error } = found as Extract<typeof found, { error: unknown }>
    return retryOf(error) === 'no' ? { ...rejected(error), isFleeting: true } : { outage: error }
  }

  /** @throws HalleyError CLASS_UNKNOWN, METHOD_UNKNOWN */
  async #recordFor({ className, name }: Asked): Promise<ClassRecord> {
    const record = usable(className, await this.#catalog.find(className), this.#catalog.records)
    const names = record.queries?.map((one) => one.name) ?? []
    if (names.includes(name)) return record
    const known =
      names.length > 0
        ? `it has ${names.join(', ')}`
        : 'these are the public "static async" methods of a class with indexes'
    throw new HalleyError(
      'METHOD_UNKNOWN',
      `the class ${className} has no query function ${name.slice(0, 64)}; ${known}`
    )
  }

  /**
   * The caller of a query, whose proof is yet to be checked.
   * @throws HalleyError unless its JWT is valid
   */
  async #callerOf(options: QueryOptions): Promise<Caller> {
    checkOptions('query', options)
    const caller = callerOf(this.#parts.self, options)
    if (options.jwt !== undefined) caller.login = (await this.#signIn.verify(options.jwt)).login
    return caller
  }

  get #signIn(): SignIn {
    return this.#queryParts.signIn ?? NO_PROVIDER
  }

  /** The caller with its user. @throws HalleyError PROOF_INVALID, PROOF_EXPIRED */
  #proven({ className, payload }: Asked, claimed: Caller): Caller {
    const caller = this.#queryParts.prove({ op: 'get', key: keyOf(className), payload }, claimed)
    if ('code' in caller) throw errorOf(caller)
    return caller
  }

  #chargerOf({ className, name }: Asked, { id: node, address }: Caller, isWatch: boolean) {
    return (ms: number): void => {
      if (address !== undefined)
        this.#queryParts.onPrice?.({ node, address, path: `${className}/${name}`, isWatch, ms })
    }
  }

  get #queryParts(): QueryParts {
    const { queries } = this.#parts
    if (queries === undefined) throw new TypeError('query functions cannot run here')
    return queries
  }
}

/**
 * Makes the host refuse any answer that may miss instances, unless the code's meaning has
 * `omitsFailedUpgrades`. Stored code without it relies on a query having all instances or failing.
 */
function withoutOmissions(host: RunHost, source: string): RunHost {
  const answer: RunHost['answer'] = async (question) => {
    const found = await host.answer(question)
    const isShort = found.provisional !== undefined || found.omitsOutdated
    return isShort && !meaningOf(source).omitsFailedUpgrades ? refused(question, found) : found
  }
  return { ...host, answer }
}

function refused({ className, index, version: { version } }: Question, { ms }: Answer): Answer {
  return { error: incomplete(`the index ${index}`, className, { version }), ms }
}

/**
 * Turns a provisional result into an error, unless the value itself shows that it is provisional.
 * It does if it is a page, or if the function derives anything else from `isProvisional`. This is
 * for callers that get only the value.
 */
async function unlessMarkIsHidden(result: Result, name: string): Promise<Result> {
  if (!('value' in result) || result.provisional === undefined) return result
  const unmarked = await result.provisional.unmarked()
  const isShown = unmarked === undefined || !areSameBytes(unmarked, result.value)
  return isShown
    ? result
    : { error: incomplete(`the result of ${name}`, result.provisional.className) }
}

function decoded({ value, provisional }: Success, decode: ReturnType<typeof decoderOf>) {
  return {
    value: decode(value, 'the result'),
    ...(provisional && { isProvisional: true as const })
  }
}

function isSameResult(a: Success, b: Success): boolean {
  return !a.provisional === !b.provisional && areSameBytes(a.value, b.value)
}

/** The earlier version that may answer in place of this attempt. */
function fallbackOf(record: ClassRecord, attempt: Attempt): VersionView | undefined {
  const { version: tried, refusal } = attempt
  if (refusal === undefined) return undefined
  const earlier = record.versions.filter(({ version }) => version < tried.version)
  const { index, error } = refusal
  // `details.failed` is set if the upgrade fails for most instances. Only then does the version
  // that they keep (`details.version`) answer.
  if (isBlocked(error))
    return earlier.find(
      ({ version }) => error.details.failed !== undefined && version === error.details.version
    )
  // The index is being built, so the version that declared its earlier definition answers. The new
  // code would misread the earlier index, which may have another order, other fields and other
  // instances.
  const definitionIn = ({ indexes }: VersionView) => JSON.stringify(indexes?.[index])
  const other = earlier.findLast((version) => definitionIn(version) !== definitionIn(tried))
  return Object.hasOwn(other?.indexes ?? {}, index) ? other : undefined
}

function askedOf(className: string, name: string, args: readonly (Value | undefined)[]): Asked {
  checked(() => parseClassName(className))
  if (typeof name !== 'string')
    throw new HalleyError('METHOD_UNKNOWN', 'the name of a query function is text')
  if (!Array.isArray(args))
    throw new HalleyError('ARGUMENTS_INVALID', 'the arguments of a query function are an array')
  return { className, name, payload: encodeCall(name, markUndefined(args)) }
}
