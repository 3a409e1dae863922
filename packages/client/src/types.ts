// What the methods of the client take and give: the same as those of the library (packages/halley/src/api.ts), as far as it passes a
// gateway.
import type { Storable } from '@halley/aso'
import type { HalleyError } from './errors.ts'
import type { Value } from './values.ts'

/** A value of the application's own type. The compiler names what cannot be stored, such as a Date. */
export type Sent<T> = (Storable<T> & {}) | null

interface Cancelled {
  /** Aborts the request. A write may have been made by then. */
  readonly signal?: AbortSignal
}

interface Retried extends Cancelled {
  /** Carrying the request out twice does no harm, so it is [retried](client.md#retries) whatever has failed. Default: false. */
  readonly repeatable?: boolean
}

/** What has to hold for a write; otherwise nothing is written, and the error is PRECONDITION_FAILED. */
interface Conditional extends Retried {
  /** The object is still as an answer with this context, or one of these, showed it. `*`: there is an object. */
  readonly ifMatch?: string | readonly string[]
  /** The object is not as an answer with one of these contexts showed it. `*`: there is none. */
  readonly ifNoneMatch?: string | readonly string[]
  /** Of an earlier answer: the write supersedes only the versions that it showed. */
  readonly context?: string
}

export interface GetOptions<T = Value> extends Retried {
  /** The handlers' `caller.payload`. */
  readonly payload?: T
  /** SHA-256 of the code that the object must have. */
  readonly pin?: string
  /** How long to wait if the object replies later: `60s` or milliseconds, at most ten minutes. */
  readonly wait?: string | number
}

export interface PutOptions<T = Value> extends Conditional {
  /** What to store. With `code`, properties that replace those of the module's state. */
  readonly value?: T
  /** JavaScript: a module whose default export is the object. */
  readonly code?: string
  /** Of the code, as `halley sign` prints it. */
  readonly signature?: string
  /** Copies of the object. */
  readonly n?: number
  /** Copies that a read waits for. */
  readonly r?: number
  /** Copies that a write waits for. */
  readonly w?: number
  /** Lifetime: milliseconds, or text such as `8h`. Default: for ever. For `set`, `keep` leaves it as it is. */
  readonly ttl?: number | string
  /** SHA-256 of the code that the object must have. */
  readonly pin?: string
  /** Only change an object that is there. Otherwise the error is NOT_FOUND. */
  readonly update?: boolean
  /** Only make a new object: the same as `ifNoneMatch: '*'`. */
  readonly ifAbsent?: boolean
}

/** As for a put. */
export type SetOptions = Omit<PutOptions, 'code' | 'signature' | 'value' | 'context'>

export interface DeployOptions
  extends Omit<Conditional, 'context'>,
    Pick<PutOptions, 'signature' | 'pin' | 'update' | 'ifAbsent'> {
  /** JavaScript: a module whose default export is the object, with its state and handlers. */
  readonly code: string
  /** Write nothing: the result has the `value` that the state would have. */
  readonly dryRun?: boolean
}

export interface DeleteOptions<T = Value> extends Conditional {
  /** The handlers' `caller.payload`. */
  readonly payload?: T
}

/** What is not given stays as the object has it. */
export type UpdateOptions = Pick<PutOptions, 'ttl' | 'n' | 'r' | 'w' | 'signal'>

export type WatchOptions<T = Value> = Pick<GetOptions<T>, 'payload' | 'pin' | 'signal'>

interface Answer {
  /** Names the versions in this answer, for the write that follows from it. */
  readonly context: string
  /** What the handlers used. */
  readonly usage?: { readonly instructions: number; readonly steps: number; readonly memory: number }
  /** The node that coordinated the request. */
  readonly coordinator?: string
}

export interface GetResult<T = Value> extends Answer {
  readonly found: boolean
  /** The answer of the object: of the only version, or of the latest. */
  readonly value?: T
  readonly version?: string
  /** If there are concurrent versions, the answers of all. Put what you make of them with the context. */
  readonly siblings?: readonly { readonly value: T; readonly version: string }[]
}

/** A state of a watched object. `found: false`: there is none, or it was deleted, or has expired. */
export interface Change<T = Value> extends GetResult<T> {
  /** The object, or the network, answers with this error at present. The rest is the state before, and later ones follow. */
  readonly error?: HalleyError
}

export interface WriteResult extends Answer {
  /** Names of the new versions; none if the object stayed as it was. */
  readonly versions: readonly string[]
  /** For a put with a signature: whether the node that stored it accepts the operator's key. */
  readonly signed?: boolean
  /** What the object answered, with `comet.answer`. */
  readonly value?: Value
  /** Of a put: SHA-256 of the code that the object has now, if it has any. */
  readonly code?: string
  /** Of a put with code: the object has kept its former code. */
  readonly codeKept?: true
  /** Of a put: all versions that are there now, if there are several. */
  readonly concurrent?: readonly string[]
}

export interface Updated<T> {
  /** What is stored. */
  readonly value: T
  /** Names the version with it. */
  readonly context: string
}
