// One run of a query function, in the sandbox of the client's node. The function is suspended while
// the groups answer its queries and its reads. ordered/aso/src/guest/queries.js is the other side,
// in the bundle. `ask`, at the end of this file, answers one such query from its index, and prices
// it.
//
// During a deploy, a page or a count from an index may miss instances. It then has the mark
// `isProvisional`, which the function may pass on, act on, or ignore. To find out whether it has
// ignored the mark, the function is *replayed*: it runs again with the same answers, but without
// the marks. A run is deterministic, so any difference is due to the marks.

import type { IndexDefinition, IndexItem, IndexQuery } from '@halley/class-model'
import { errorOf, HalleyError, methodError } from '@halley/local-client'
import {
  type Caller,
  CodedError,
  decodeBoxed,
  type EncodedValue,
  encodeValue,
  type Failure,
  FieldReader,
  isTemporary,
  PLAIN_VALUE_BYTES,
  type Usage,
  type Value
} from '@halley/model'
import {
  type Call,
  type CallResult,
  hasSideEffects,
  type Invocation,
  type Outcome,
  priceOf,
  type ReadCall
} from '@halley/objects'
import { afterReads, isSameError } from '../calls/reads.ts'
import type { VersionView } from '../classes/api.ts'
import { type Effort, type Indexes, incomplete } from '../classes/indexes.ts'
import type { QueryParts } from '../classes/parts.ts'

/** What distinguishes one caller from another, as a query function sees them. */
export const PERSONAL = ['user', 'claims', 'address'] as const

export type Personal = (typeof PERSONAL)[number]

/** A call of a query function. */
export interface FunctionCall {
  readonly className: string
  readonly name: string
  /** `[name, ...arguments]` */
  readonly payload: EncodedValue
  readonly caller: Caller
  /** What `caller` withholds. The run ends as soon as the function asks for one of these. */
  readonly hidden: readonly Personal[]
  /** Another query function reads this one. */
  readonly isRead?: true
}

/** A call of `query` or `count` by the function. */
export interface Question {
  readonly kind: 'query' | 'count'
  readonly className: string
  readonly index: string
  /** The function's version of the class, and the index as that declares it. */
  readonly version: VersionView
  readonly definition: IndexDefinition
  /** Equal for equal questions. */
  readonly id: string
  readonly range: IndexQuery
}

interface Provisional {
  /** The class whose instances may be missing. */
  readonly className: string
  /**
   * The value without the mark; for a function, the value of its replay. If that equals the real
   * value, the caller cannot see that the result is provisional. Undefined if the replay fails.
   */
  unmarked(): Promise<EncodedValue | undefined>
}

/** The result of a function inherits these from its queries and reads. */
interface Caveats {
  /** The value may change although no index does, as when the function has read the clock. */
  readonly isFleeting?: boolean | undefined
  /** Present if the value may miss instances (classes/computed-index.ts). */
  readonly provisional?: Provisional | undefined
}

/**
 * `ms`: the query's price in milliseconds of CPU. `omitsOutdated`: it leaves out instances whose
 * upgrade fails.
 */
export type Answer = ({ readonly value: EncodedValue } | { readonly error: HalleyError }) &
  Caveats & { readonly ms: number; readonly omitsOutdated?: boolean }

/** `needs`: the function has asked for what `hidden` withholds. */
export type Result =
  | ({ readonly value: EncodedValue; readonly usage: Usage } & Caveats)
  | { readonly error: HalleyError }
  | { readonly needs: readonly Personal[] }

/** What a query or a read has given to a run. */
type Input = { readonly result: CallResult } & Caveats

/** What a read has given. After an `outage` the function fails, whatever it catches. */
export type ReadResult = Input | { readonly outage: HalleyError }

/** What a run gets from the call or the watch that it belongs to. */
export interface Surroundings extends Pick<Invocation, 'source' | 'isDeployed' | 'time' | 'seed'> {
  readonly version: VersionView
  answer(question: Question): Promise<Answer>
  read(call: ReadCall): Promise<ReadResult>
  /** Is told the price of the function itself, in milliseconds of CPU. */
  charge(ms: number): void
}

/**
 * The key under which the query functions of a class run, log, and are signed. No instance has it,
 * because an id is never empty.
 */
export function keyOf(className: string): string {
  return `${className}/`
}

/**
 * Runs the function, resumes it with the answers to its queries and reads until it ends, charges
 * for it, and turns the outcome into a result.
 */
export async function runFunction(
  run: QueryParts['run'],
  { className, name, payload, caller, hidden }: FunctionCall,
  { version, answer, read, charge, ...code }: Surroundings
): Promise<Result> {
  const key = keyOf(className)
  const { hash } = version
  // A query function has no state of its own, so the state tells it what is withheld.
  const state = encodeValue({ hidden })
  const invocation: Invocation = { ...code, hash, key, event: 'get', caller, payload, state }
  const runWith = async (responder: Responder): Promise<Ended> => {
    const ended = await runToEnd(run, invocation, responder)
    charge(priceOf(invocation, ended.outcome, 0).micros / 1_000)
    return ended
  }
  const recorder = new Recorder(className, { version, answer, read })
  const { outcome, hasAsked } = await runWith(recorder)
  const { inputs, failures, reads, outage, provisional } = recorder
  const replay = async (): Promise<Outcome> => {
    const replayed = ({ id }: Call | ReadCall) => unmarkedInput(inputs, id)
    return (await runWith({ onCall: replayed, onRead: replayed })).outcome
  }

  if (outage !== undefined) return { error: outage }
  if (!outcome.ok) {
    const error = afterReads(methodError(errorOf(outcome.failure), name), reads)
    if (error.code === 'ACTIONS_EXCEEDED' && hasAsked && reads === 0)
      return { error: withPagingAdvice(error) }
    // A failed query that the function has not caught stays Halley's own error, so that clients
    // retry it.
    const uncaught = failures.find((failure) => isSameError(failure, error))
    if (uncaught) return { error: uncaught }
    // After a provisional answer, an error such as "no such user" may be due only to the missing
    // instances, and an error cannot be marked as provisional. So it is replaced with
    // INDEX_BUILDING, unless the function has taken the mark into account.
    if (provisional && mayHaveIgnoredMarks(outcome.failure, await replay()))
      return { error: incomplete(`the result of ${name}`, provisional.className) }
    return { error }
  }
  if (hasSideEffects(outcome)) {
    const message = `${name} is a query function, so it cannot send, set timers or write; nothing was done. Do that in a method of an instance`
    return { error: new HalleyError('METHOD_WRITES', message) }
  }
  // The result stays encoded, because building a large one would hold the thread.
  const [value = NULL, encodedNeeds = NULL] = REPLY.encoded(outcome.reply ?? NULL)
  const needs = decodeBoxed(encodedNeeds, 'the result', PLAIN_VALUE_BYTES)
  const needed = hidden.filter((one) => Array.isArray(needs) && needs.includes(one))
  if (needed.length > 0) return { needs: needed }
  // The sandbox sets `hasReadClock` only if the function has asked something. Any other function
  // is assumed to have read the clock.
  const mayHaveReadClock = !hasAsked || outcome.hasReadClock === true
  const isFleeting = mayHaveReadClock || failures.length > 0 || inputs.some((one) => one.isFleeting)
  const unmarked = async () => {
    const again = await replay()
    if (again.ok) return REPLY.encoded(again.reply ?? NULL)[0] ?? NULL
    // If the sandbox was too busy for the replay, the value counts as the same.
    return isTemporary(again.failure.code) ? value : undefined
  }
  return {
    value,
    usage: outcome.usage,
    isFleeting,
    provisional: provisional && { ...provisional, unmarked }
  }
}

/** Answers a suspended function: its queries (`onCall`), and its reads of instances (`onRead`). */
interface Responder {
  onCall(call: Call): Promise<CallResult>
  onRead(call: ReadCall): Promise<CallResult>
}

interface Ended {
  readonly outcome: Outcome
  /** The function has made at least one query or read. */
  readonly hasAsked: boolean
}

/** Runs the function, and resumes it each time that it is suspended. */
async function runToEnd(
  run: QueryParts['run'],
  invocation: Invocation,
  responder: Responder
): Promise<Ended> {
  let outcome = await run(invocation)
  const hasAsked = 'chain' in outcome
  // The sandbox limits the number of calls, so this ends.
  while ('chain' in outcome) {
    const { chain, calls, reads = [] } = outcome
    const results = await Promise.all([
      ...calls.map((call) => responder.onCall(call)),
      ...reads.map((call) => responder.onRead(call))
    ])
    outcome = await run({ chain, results, invocation })
  }
  return { outcome, hasAsked }
}

type Sources = Pick<Surroundings, 'version' | 'answer' | 'read'>

/** Gives the first run its real answers, and records them for the result and for a replay. */
class Recorder implements Responder {
  readonly inputs: Input[] = []
  /** The errors of the queries that have failed. */
  readonly failures: HalleyError[] = []
  reads = 0
  /** Set once a read has met an outage. Later reads then fail without being sent. */
  outage: HalleyError | undefined
  readonly #className: string
  readonly #sources: Sources

  constructor(className: string, sources: Sources) {
    this.#className = className
    this.#sources = sources
  }

  /** That of the first provisional input, if there is one. */
  get provisional(): Provisional | undefined {
    return this.inputs.find((one) => one.provisional)?.provisional
  }

  async onCall(call: Call): Promise<CallResult> {
    const { version, answer } = this.#sources
    const { id } = call
    const question = questionOf(call, this.#className, version)
    if (question === undefined) return { id, ok: false, failure: ONLY_QUERIES }
    const found = await answer(question)
    if ('error' in found) this.failures.push(found.error)
    const result: CallResult =
      'value' in found
        ? { id, ok: true, answer: { value: found.value } }
        : { id, ok: false, failure: found.error }
    this.inputs.push({ ...found, result })
    return result
  }

  async onRead(call: ReadCall): Promise<CallResult> {
    const { read } = this.#sources
    const found = this.outage === undefined ? await read(call) : { outage: this.outage }
    this.reads++
    if ('outage' in found) {
      this.outage = found.outage
      return { id: call.id, ok: false, failure: found.outage }
    }
    this.inputs.push(found)
    return found.result
  }
}

function withPagingAdvice({ message, details }: HalleyError): HalleyError {
  const advice =
    'and each query is one. Ask for larger pages, or return "next" and let the client continue'
  return new HalleyError('ACTIONS_EXCEEDED', `${message}, ${advice}`, details)
}

/**
 * Whether a function that has failed may have ignored the marks: its replay fails in the same way,
 * or proves nothing because the sandbox was too busy for it.
 */
function mayHaveIgnoredMarks(failure: Failure, replayed: Outcome): boolean {
  if (replayed.ok) return false
  if (isTemporary(replayed.failure.code)) return true
  return JSON.stringify(replayed.failure) === JSON.stringify(failure)
}

/**
 * The result of a call in a replay. A call without a recorded input fails with ONLY_QUERIES, as a
 * forbidden call has in the first run. The same failure serves for a call that only the replay
 * makes, and for a read whose own replay fails, since no client sees a replay's error.
 */
async function unmarkedInput(inputs: readonly Input[], id: CallResult['id']): Promise<CallResult> {
  const input = inputs.find(({ result }) => result.id === id)
  if (input !== undefined && input.provisional === undefined) return input.result
  const value = await input?.provisional?.unmarked()
  return value === undefined
    ? { id, ok: false, failure: ONLY_QUERIES }
    : { id, ok: true, answer: { value } }
}

const REPLY = new FieldReader(['value', 'needs'])
const NULL = encodeValue(null)

const ONLY_QUERIES: Failure = {
  code: 'FOREIGN_KEY',
  message:
    'a query function can only use query(), count(), comet.object() and comet.queries(); it cannot reach single objects'
}

/**
 * A query leaves the sandbox as a get of the key `query` or `count`. Undefined for any other call.
 */
function questionOf(
  { type, key: kind, payload }: Call,
  className: string,
  version: VersionView
): Question | undefined {
  const { hash, indexes = {} } = version
  if (type !== 'get' || (kind !== 'query' && kind !== 'count') || payload === undefined)
    return undefined
  const { index, range } = {
    ...(decodeBoxed(payload, 'the query') as { index?: unknown; range?: IndexQuery })
  }
  if (typeof index !== 'string' || !Object.hasOwn(indexes, index)) return undefined
  const id = `${className} ${hash} ${kind} ${Buffer.from(payload).toString('latin1')}`
  const definition = indexes[index] as IndexDefinition
  return { kind, className, index, version, definition, id, range: range ?? {} }
}

/**
 * Prices in milliseconds of CPU, over all nodes: of asking the groups, of a byte of the answer, and
 * of an entry that is counted.
 */
const QUERY_MS = 0.5
const BYTE_MS = 0.000_1
const COUNTED_MS = 0.000_5
/** The prices of each further range of a list, and of an entry that a filter has read. */
const RANGE_MS = 0.2
const FILTERED_MS = 0.005

/**
 * Answers a question from its index, and prices the work. An item shows each field of `with` that
 * it lacks as null.
 */
export async function ask(indexes: Indexes, question: Question): Promise<Answer> {
  const { kind, className, index, version, definition, range } = question
  const effort: Effort = { reads: 0, ranges: 0, entries: 0 }
  const readingMs = (): number =>
    Math.max(1, effort.reads) * QUERY_MS +
    (effort.ranges - effort.reads) * RANGE_MS +
    (range.filter === undefined ? 0 : effort.entries * FILTERED_MS)
  try {
    const method = kind === 'count' ? 'countEntries' : kind
    const found = await indexes[method](className, index, range, definition, version, effort)
    const missing = Object.fromEntries((definition.with ?? []).map((field) => [field, null]))
    const completed = ({ id, fields }: IndexItem) => ({ id, fields: { ...missing, ...fields } })
    const shown = 'items' in found ? { ...found, items: found.items.map(completed) } : found
    const encoded = (page: object) =>
      encodeValue(page as Value, `the page of the index ${index}`, PLAIN_VALUE_BYTES)
    const value = encoded(shown)
    const ms = readingMs() + ('items' in found ? value.length * BYTE_MS : found.count * COUNTED_MS)
    if (!effort.isCorrected) return { value, ms }
    const { isProvisional, ...rest } = shown
    const provisional = isProvisional && { className, unmarked: async () => encoded(rest) }
    return {
      value,
      ms,
      isFleeting: true,
      provisional,
      omitsOutdated: effort.omitsOutdated === true
    }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    const own = error instanceof HalleyError ? error : new HalleyError(error.code, error.message)
    return { error: own, ms: readingMs() }
  }
}
