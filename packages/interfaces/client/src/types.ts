// The options and results of the client's methods. They are those of the library
// (packages/dht/local-client/src/options.ts), as far as a gateway supports them.

import type { Storable } from '@halley/aso'
import type { HalleyError } from './errors.ts'
import type { User } from './user.ts'
import type { Value } from './values.ts'

/**
 * A value of the application's own type. The compiler names what cannot be stored, such as a
 * RegExp.
 */
export type Sent<T> = (Storable<T> & {}) | null

interface Cancelled {
  /** Aborts the request. A write may already have been applied. */
  readonly signal?: AbortSignal
}

interface Retried extends Cancelled {
  /**
   * The request is idempotent, so it is [retried](../build/client.md#retries) after any failure.
   * Default: false.
   */
  readonly repeatable?: boolean
}

/**
 * Preconditions of a write. If one fails, nothing is written, and the error is PRECONDITION_FAILED.
 */
interface Conditional extends Retried {
  /**
   * The object is unchanged since an answer with this context, or with one of these. `*`: the
   * object exists.
   */
  readonly ifMatch?: string | readonly string[]
  /** The object matches none of these contexts. `*`: the object does not exist. */
  readonly ifNoneMatch?: string | readonly string[]
  /**
   * From an earlier answer: the write supersedes only the versions that it showed, instead of all.
   */
  readonly context?: string
}

export interface GetOptions<T = Value> extends Retried {
  /** The handlers' `caller.payload`. */
  readonly payload?: T
  /** SHA-256 of the code that the object must have. */
  readonly pin?: string
  /** The public key that the object must [belong to](../build/objects/guarding.md#an-owner). */
  readonly ownedBy?: string
  /** How long to wait if the object replies later: `60s` or milliseconds, at most ten minutes. */
  readonly wait?: string | number
  /**
   * Reads only the copy of the node that is asked, so it works without a quorum, and [may be
   * stale](../start/consistency.md#a-node-that-is-alone). Not for ordered objects, and not with
   * `payload` or `wait`. Default: false.
   */
  readonly ownCopy?: boolean
}

export interface PutOptions<T = Value> extends Conditional {
  /** What to store. With `code`, properties that replace those of the module's state. */
  readonly value?: T
  /** JavaScript: a module whose default export is the object. */
  readonly code?: string
  /** The signature of the code, as `halley sign` prints it. */
  readonly signature?: string
  /** Copies of the object. */
  readonly n?: number
  /** Copies that a read waits for. */
  readonly r?: number
  /** Copies that a write waits for. */
  readonly w?: number
  /**
   * Lifetime: milliseconds, or text such as `8h`. Default: forever. For `set`, `keep` leaves it as
   * it is.
   */
  readonly ttl?: number | string
  /** SHA-256 of the code that the object must have. */
  readonly pin?: string
  /** The public key that the object must [belong to](../build/objects/guarding.md#an-owner). */
  readonly ownedBy?: string
  /** The key of the object's owner: what `createUser` makes of the text of a key file. */
  readonly ownerKey?: User
  /**
   * The request is the owner's, and fails without `ownerKey`. Code with an `ownerKey` implies it.
   */
  readonly owned?: boolean
  /** With the owner's key: the public key that is the owner from now on, or `nobody`. */
  readonly handTo?: string
  /**
   * The value is for an existing object, or else the error is NOT_FOUND. An `onUpdate` needs this.
   */
  readonly update?: boolean
  /** Only create a new object: the same as `ifNoneMatch: '*'`. */
  readonly ifAbsent?: boolean
}

/** As for a put. */
export type SetOptions = Omit<
  PutOptions,
  'code' | 'signature' | 'value' | 'context' | 'ownerKey' | 'owned' | 'handTo'
>

export interface DeployOptions
  extends Omit<Conditional, 'context'>,
    Pick<
      PutOptions,
      'signature' | 'pin' | 'ownedBy' | 'update' | 'ifAbsent' | 'ownerKey' | 'owned' | 'handTo'
    > {
  /**
   * With the owner's key: an object that has no owner, or was handed to this key, becomes the
   * key's.
   */
  readonly adopt?: boolean
  /** JavaScript: a module whose default export is the object, with its state and handlers. */
  readonly code: string
  /** Write nothing: the result has the `value` that the state would have. */
  readonly dryRun?: boolean
}

export interface DeleteOptions<T = Value> extends Conditional, Pick<PutOptions, 'ownerKey'> {
  /** Fails without the owner's key. A delete that has the key is the owner's anyway. */
  readonly owned?: boolean
  /**
   * Deletes the object whoever created it, and without running its `onDelete`. The token needs the
   * scope `operate`.
   */
  readonly force?: boolean
  /** SHA-256 of the code that the object must have. Not for ordered objects. */
  readonly pin?: string
  /** The public key that the object must [belong to](../build/objects/guarding.md#an-owner). */
  readonly ownedBy?: string
  /** The handlers' `caller.payload`. */
  readonly payload?: T
}

/** Options that are not given keep their current values. */
export type UpdateOptions = Pick<PutOptions, 'ttl' | 'n' | 'r' | 'w' | 'signal'>

export type WatchOptions<T = Value> = Pick<GetOptions<T>, 'payload' | 'pin' | 'ownedBy' | 'signal'>

/** These options apply to each call and watch of the instance. */
export interface ObjectOptions {
  /** How long to wait if a method replies later: `60s` or milliseconds, at most ten minutes. */
  readonly wait?: string | number
  /** Aborts the calls in flight, which may already have run, and ends the watches. */
  readonly signal?: AbortSignal
}

export type QueryOptions = Pick<ObjectOptions, 'signal'>

interface Answer {
  /** Names the versions in this answer, for a write that is based on it. */
  readonly context: string
  /**
   * For an ordered object: a number that grows with each change, also across deletions. It serves
   * as a fencing token.
   */
  readonly revision?: number
  /** What the handlers used. */
  readonly usage?: {
    /** The bytecode instructions that were run. */
    readonly instructions: number
    /** The work of built-in functions, which run no bytecode. */
    readonly steps: number
    /** The peak of the memory, in bytes. */
    readonly memory: number
  }
  /** The node that coordinated the request. */
  readonly coordinator?: string
}

export interface GetResult<T = Value> extends Answer {
  /** Whether the object exists. */
  readonly found: boolean
  /**
   * The answer of the object: of the only version, or of the last sibling. Reading it throws
   * CONFLICT if `isConflict`.
   */
  readonly value?: T
  /** The name of the version that `value` comes from. */
  readonly version?: string
  /** The public key of the object's owner, if it has one. */
  readonly ownedBy?: string
  /**
   * The siblings [conflict](../build/objects/concurrent.md#conflicts), so there is no `value`.
   * Combine them, and put the result with the context.
   */
  readonly isConflict?: true
  /**
   * If there are concurrent versions, the answers of all. A version whose upgrade has failed has
   * none.
   */
  readonly siblings?: readonly {
    /** The reply of this version. */
    readonly value: T
    /** The name of this version. */
    readonly version: string
    /** The public key of this version's owner, if it has one. */
    readonly ownedBy?: string
  }[]
  /**
   * The answer is from one node's copy (`ownCopy`). The object may have changed or been deleted
   * since.
   */
  readonly mayBeStale?: true
}

/**
 * A state of a watched object. `found: false`: there is none, or it was deleted, or has expired.
 */
export interface Change<T = Value> extends GetResult<T> {
  /**
   * The current error of the object or the network. The other fields show the last good state, and
   * the watch continues.
   */
  readonly error?: HalleyError
}

export interface WriteResult extends Answer {
  /** Names of the new versions; none if the object stayed as it was. */
  readonly versions: readonly string[]
  /** For a put with a signature: whether the node that stored it accepts the operator's key. */
  readonly signed?: boolean
  /**
   * For a put with `ttl`: that has not set the lifetime, because the object existed or chooses its
   * own.
   */
  readonly ttlIgnored?: true
  /** What the object answered, with `comet.answer`. */
  readonly value?: Value
  /** For a put: SHA-256 of the code that the object has now, if it has any. */
  readonly code?: string
  /**
   * For a put with code: its [likely mistakes](../build/objects.md#warnings), which are also
   * printed once.
   */
  readonly warnings?: readonly {
    /** What the likely mistake is. */
    readonly message: string
    /** The source file that has it, if that is known. */
    readonly file?: string
    /** The line, counted from 1. */
    readonly line?: number
    /** The column, counted from 1. */
    readonly column?: number
  }[]
  /** For a put: all current versions, if there are several. */
  readonly concurrent?: readonly string[]
}

export interface Updated<T> extends Pick<Answer, 'revision'> {
  /** What is stored. */
  readonly value: T
  /** The context of the stored version. */
  readonly context: string
}
