// The options and the results of requests for objects and of calls, as the library's users see
// them.
//
// The options `ownerKey`, `owned` and `ownedBy` call the creator of a single object its "owner".
// Only `OwnedEntries` and `OwnedOptions` are about owned keys.
import type {
  ExplainedStuck,
  InspectResponse,
  ObjectLimits,
  Row,
  RowRange,
  SignedEntry,
  Totals,
  Usage,
  Value
} from '@halley/model'
import type { HalleyError } from './errors.ts'

/** Where a request comes from, if not from the node itself. */
interface Asked {
  /** The client's IP address, for the handlers' `caller.address`. */
  readonly address?: string
  /**
   * Signs the request as this [user](../build/client.md#users), whom `createUser` of
   * `halley-dht/client` has made. Default: none.
   */
  readonly user?: {
    /** The id of the user, which handlers see as `caller.user`. */
    readonly id: string
    /** The private key with which the user signs. */
    readonly secret: string
  }
  /**
   * Proves who the user of the client is, for the handlers' `caller.user`: see
   * docs/build/client.md. Default: there is none.
   */
  readonly proof?: string
  /**
   * A JWT of the node's [identity provider](../build/client.md#signing-in), for the handlers'
   * `caller.user` and `caller.claims`. Default: none.
   */
  readonly jwt?: string
  /**
   * The handlers' `caller.user` and `caller.claims`, for a program that has checked them itself.
   * Default: none.
   */
  readonly actAs?: {
    /** What handlers see as `caller.user`. */
    readonly user: string
    /** What handlers see as `caller.claims`. */
    readonly claims?: object
  }
  /**
   * The name of the request in logs: up to 64 printable ASCII characters. This node logs a named
   * request if the network fails it. Default: none.
   */
  readonly requestId?: string
  /** Traces the request: each node that it touches logs it, up to a rate limit. Default: false. */
  readonly traced?: boolean
  /**
   * Names the request for [retries](../build/client.md#retries), with up to 255 printable ASCII
   * characters: a retry with the same key gets the first answer. Default: none.
   */
  readonly idempotencyKey?: string
  /**
   * The scope of the key, if the program serves several clients. Equal keys in different scopes
   * name different requests. Default: none.
   */
  readonly idempotencyScope?: string
  /**
   * With a key: milliseconds since the first attempt, or 0 for the first attempt. A retry that
   * gives this fails with TIMEOUT if it is unknown whether an earlier attempt took effect. Default:
   * such a retry is executed.
   */
  readonly elapsedMs?: number
}

/**
 * Preconditions of a put or a delete. The object's coordinator checks and writes in one event. If a
 * precondition fails, nothing is written, no handler runs, and the error is PRECONDITION_FAILED. A
 * deleted or expired object counts as absent.
 */
interface Conditional extends Asked {
  /** Aborts the request with TIMEOUT. The write is not made unless it has already begun. */
  readonly signal?: AbortSignal
  /**
   * The object is unchanged since the answer with this context, or with one of these; `*`: the
   * object exists. A write whose context matched supersedes all versions.
   */
  readonly ifMatch?: string | readonly string[]
  /** The object matches none of these contexts; `*`: the object does not exist. */
  readonly ifNoneMatch?: string | readonly string[]
}

export interface InspectOptions {
  /**
   * The private key of the object's [owner](../build/objects/guarding.md#an-owner), as
   * `createOperatorKey` made it. Default: none.
   */
  readonly ownerKey?: string
  /** Instead of the key: what `proveOwner` has made for this request. Default: none. */
  readonly ownerProof?: string
}

export interface PutOptions<T = Value> extends Conditional, InspectOptions {
  /**
   * Fails without the owner's key. A put of code that has the key is the owner's anyway. Default:
   * false.
   */
  readonly owned?: boolean
  /**
   * With the owner's key: the public key that is the owner from now on, or `nobody`. Default: the
   * owner stays.
   */
  readonly handTo?: string
  /** JavaScript: a module whose default export is the object, with its state and handlers. */
  readonly code?: string
  /** An operator's signature of the code, from `signCode`. */
  readonly signature?: string
  /** What to store; with `code`, properties that override those of the module's state. */
  readonly value?: T
  /**
   * From an earlier answer, also one that found nothing: the put replaces only the values that it
   * showed. Default: the put replaces all.
   */
  readonly context?: string
  /** Copies of the object, at most 20. Default: as the object has it, or else the node's N. */
  readonly n?: number
  /**
   * Copies that a read waits for, at most `n`. Default: as the object has it, or else the node's R,
   * or `n` if that is less.
   */
  readonly r?: number
  /**
   * Copies that a write waits for, at most `n`. Default: as the object has it, or else the node's
   * W, or `n` if that is less.
   */
  readonly w?: number
  /**
   * Lifetime: milliseconds, or text such as `8h`, at most ten years. Default: forever. For `set`,
   * `keep` leaves it as it is.
   */
  readonly ttl?: number | string
  /** As for a get: the put fails if the object has other code, or does not exist. */
  readonly pin?: string
  /** As for a get: the put fails if the object has another owner, or does not exist. */
  readonly ownedBy?: string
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
  'code' | 'signature' | 'value' | 'context' | 'owned' | 'handTo' | keyof InspectOptions
>

export interface DeployOptions
  extends Conditional,
    InspectOptions,
    Pick<PutOptions, 'signature' | 'pin' | 'ownedBy' | 'update' | 'owned' | 'handTo'> {
  /**
   * With the owner's key: an object that has no owner, or was handed to this key, becomes the
   * key's. Default: false.
   */
  readonly adopt?: boolean
  /** JavaScript: a module whose default export is the object, with its state and handlers. */
  readonly code: string
  /** Nothing is written: the result has the `value` that the state would have. */
  readonly dryRun?: boolean
}

export interface GetOptions<T = Value> extends Asked {
  /** The handlers' `caller.payload`. */
  readonly payload?: T
  /**
   * The hash of the code that the object is expected to have. If it has other code, no handler
   * runs, and the error PIN_MISMATCH names the actual hash.
   */
  readonly pin?: string
  /**
   * The public key that the object has to [belong to](../build/objects/guarding.md#an-owner).
   * Otherwise no handler runs, and the error is OWNER_MISMATCH.
   */
  readonly ownedBy?: string
  /**
   * How long to wait for a later reply, `60s` or milliseconds, at most ten minutes. The object is
   * given a `caller.capability`; if its onGet returns nothing, the answer is what it passes to
   * `comet.reply(capability, data)` later, in any event. Rejects with NO_REPLY when the time is
   * over.
   */
  readonly wait?: string | number
  /**
   * Reads only the copy of the node that is asked, so it works without a quorum, and [may be
   * stale](../start/consistency.md#a-node-that-is-alone). Not for ordered objects, and not with
   * `payload` or `wait`. Default: false.
   */
  readonly ownCopy?: boolean
}

export interface WatchOptions<T = Value>
  extends Pick<
    GetOptions<T>,
    'payload' | 'pin' | 'ownedBy' | 'address' | 'user' | 'proof' | 'jwt' | 'actAs'
  > {
  /** Ends the loop when it is aborted. */
  readonly signal?: AbortSignal
}

/**
 * A state of a watched object, as a get answers it. `found: false`: there is none, or it was
 * deleted, or has expired.
 */
export interface Change<T = Value> extends GetResult<T> {
  /**
   * The current error of the object or the network. The other fields show the last good state, and
   * the loop continues.
   */
  readonly error?: HalleyError
}

export interface ObjectSource {
  /** The name of the version that has this code. */
  readonly version: string
  /** SHA-256 in hex: what a pin names. */
  readonly hash: string
  /** The code as it is stored. */
  readonly source: string
}

export interface LogLine {
  /** Increases from line to line, also across restarts unless the node's clock is set back. */
  readonly seq: number
  /** Milliseconds since the epoch, by the node's clock, when the handler ended. */
  readonly at: number
  /** The kind of event: `call`, `get`, `put`, `timer` and so on. */
  readonly event: string
  /** For a call or a message of an instance: the method. */
  readonly method?: string
  /** The text as the object wrote it: it may hold any character. */
  readonly text: string
  /** The handler failed, and this is why. */
  readonly failed?: true
}

export interface Logged {
  /** The log lines, the earliest first. */
  readonly lines: readonly LogLine[]
  /** Some lines after `after` were dropped, because there were too many. */
  readonly lost: boolean
}

export interface DeleteOptions<T = Value> extends Conditional, InspectOptions {
  /**
   * Fails without the owner's key. A delete that has the key is the owner's anyway. Default: false.
   */
  readonly owned?: boolean
  /**
   * Deletes the object whoever created it, and without running its onDelete. On an open network,
   * this node has to be the creator, one of the key's homes, or named by their `allowExport`.
   * Default: false.
   */
  readonly force?: boolean
  /** The handlers' `caller.payload`. */
  readonly payload?: T
  /** From an earlier answer: only the versions that it showed are deleted. */
  readonly context?: string
  /** As for a get: only an object with this code is deleted. Not for ordered objects. */
  readonly pin?: string
  /** As for a get: only an object of this owner is deleted. */
  readonly ownedBy?: string
}

export interface Answer {
  /** Opaque; pass it to the put or delete that is based on this answer. */
  readonly context: string
  /**
   * What handlers spent: instructions exactly; steps rounded up to a power of two, at least 1,024
   * if a handler ran.
   */
  readonly usage: Usage
  /**
   * For an ordered object: a number that grows with each change, also across deletions. It serves
   * as a fencing token.
   */
  readonly revision?: number
  /** The node that coordinated. */
  readonly coordinator: string
}

export interface GetResult<T = Value> extends Answer {
  /** Whether the object exists. */
  readonly found: boolean
  /**
   * The reply: of the only version, or of the last sibling. Reading it throws CONFLICT if
   * `isConflict`.
   */
  readonly value?: T
  /** The version's name. */
  readonly version?: string
  /** The public key of the object's owner, if it has one. */
  readonly ownedBy?: string
  /**
   * The siblings [conflict](../build/objects/concurrent.md#conflicts), so there is no `value`.
   * Combine them, and put the result with the context.
   */
  readonly isConflict?: true
  /** All replies, if there are concurrent versions. A version whose upgrade has failed has none. */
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

export interface CallOptions extends Omit<GetOptions, 'payload' | 'pin' | 'ownedBy' | 'ownCopy'> {
  /**
   * The client is not trusted, so it may create instances only at a limited rate, counted by its
   * `address`. Default: false.
   */
  readonly isVisitor?: boolean
  /**
   * With `idempotencyKey`: the key of an earlier call. This call [runs after
   * it](../build/client.md#the-order-of-calls), or fails with PRECONDITION_FAILED. Default: none.
   */
  readonly after?: string
  /**
   * With `wait`: called when the method has run, and the wait for its later reply begins. Default:
   * none.
   */
  readonly onWaiting?: () => void
}

export interface CallResult extends Pick<GetResult, 'revision' | 'usage' | 'coordinator'> {
  /** Null if the method returned nothing. */
  readonly value: Value
}

export interface WriteResult extends Answer {
  /** The versions that were written; none if the object stayed as it was. */
  readonly versions: readonly string[]
  /**
   * For a put with a signature: whether the node that stored it knows the operator. If not, the
   * object is an ordinary one.
   */
  readonly signed?: boolean
  /** What the object answered, with `comet.answer`. */
  readonly value?: Value
  /** For a put: SHA-256 of the code that the object has now. Absent if it has none. */
  readonly code?: string
  /**
   * For a put with `ttl`: that has not set the lifetime, because the object existed or chooses its
   * own.
   */
  readonly ttlIgnored?: true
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
  /** For a put: all current versions, if there are several concurrent ones. */
  readonly concurrent?: readonly string[]
}

/** See `halley inspect`. */
export type Inspection = Omit<InspectResponse, 'ok' | 'op' | 'context' | 'usage' | 'stuck'> & {
  /** Names the versions that were found, for a write that is based on them. */
  readonly context: string
  /**
   * Present if the object has siblings that last, a merge that keeps failing, or a timer that
   * cannot write.
   */
  readonly stuck?: readonly ExplainedStuck[]
  /** For an ordered object: see GetResult. */
  readonly revision?: number
  /** The limits of this object at the node that was asked. */
  readonly limits?: ObjectLimits
}

export interface OwnedOptions {
  /** The IP address of the client, for limits and the log. */
  readonly address?: string | undefined
  /** Stops waiting. A write may already have been applied. */
  readonly signal?: AbortSignal | undefined
}

/** Keys have the form `OWNER/NAME`. `ownedKeys` of the client adds signing and encryption. */
export interface OwnedEntries {
  /**
   * The entries of a key, the earliest first. With `everyHome`, all homes that are up are read, not
   * only R.
   */
  read(
    key: string,
    options?: OwnedOptions & {
      /** Reads all homes that are up, and not only R of them. Default: false. */
      readonly everyHome?: boolean | undefined
    }
  ): Promise<SignedEntry[]>
  /**
   * Adds entries, and returns all that the key has now.
   * @throws HalleyError SIGNATURE_INVALID, NOT_A_WRITER, REFUSED, SUPERSEDED, VALUE_TOO_LARGE,
   *   RECORD_FULL, …
   */
  write(
    key: string,
    entries: readonly SignedEntry[],
    options?: OwnedOptions
  ): Promise<SignedEntry[]>
  /** As for an object. The `value` of each state is the list of entries. */
  watch(key: string, options?: OwnedOptions): AsyncGenerator<Change, void, void>
}

export interface RowsOptions extends RowRange {
  /** The most rows on the page, 1 to 1,000. Default: 100. */
  readonly limit?: number | undefined
}

/** `count` and `bytes` are those of all rows of the object. */
export interface ListedRows extends Totals {
  /** The rows of this page, in the order of their keys. */
  readonly rows: readonly Row[]
  /** The revision of the object at which the rows were read. */
  readonly revision: number
  /** Present if there are more rows: the `after` of the next page. */
  readonly next?: string
}
