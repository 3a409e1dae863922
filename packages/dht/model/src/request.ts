// The requests of clients and their responses. A request says what its caller wants, and not how nodes deliver it
// (packages/dht/request-path/src/request/plan.ts).

import type { Totals } from './attachments.ts'
import type { Coordinate } from './coordinate.ts'
import { ModelError } from './errors.ts'
import type { Failure } from './failure.ts'
import type { InstanceTerms } from './instance.ts'
import type { Key } from './key.ts'
import { CAPABILITY_CHARACTERS } from './limits.ts'
import type { Login } from './login.ts'
import type { Mail, OutboxSummary } from './mail.ts'
import type { ConnectionTerms } from './ordered.ts'
import type { Quorum } from './quorum.ts'
import type { OwnerClaim } from './record/ownership.ts'
import type { ObjectRecord } from './record/record.ts'
import type { Timer, TimerFailure } from './record/timer.ts'
import type { UpgradeFailure } from './record/upgrade-failure.ts'
import type { Dot, VersionVector } from './record/version.ts'
import type { Millis } from './time.ts'
import type { EncodedValue } from './values/value.ts'
import type { Extensible } from './wire/fields.ts'
import type { WriteWarning } from './write-warning.ts'

/** A node of the network: its libp2p peer id in base58. */
export type NodeId = string

/** The node or object that makes a request. */
export interface Caller extends Extensible {
  /** The node that received the request from its client. The connection proves this id. */
  readonly id: NodeId
  /** The IP address of the client, if it is known. */
  readonly address?: string
  /** The network coordinate of the node, as reported by the node itself. */
  readonly coordinates?: Coordinate
  /** The key of the object whose handler makes the request, as reported by the node that runs the handler. */
  readonly object?: Key
  /** The depth of nested calls: how many handlers are waiting for the response. Absent if a client makes the request. */
  readonly depth?: number
  /** A token with which the object can answer the client later, once; see `capabilityOf`. */
  readonly capability?: string
  /**
   * The JWT with which the client's user has signed the request. Each node that gets the request checks it, and then sets `user`
   * (packages/dht/request-path/src/request/proofs.ts).
   */
  readonly proof?: string
  /** Instead of a proof: the user as the origin reports it. */
  readonly login?: Login
  /** The public key that the proof has proven here, or the name in the login. It is never sent. */
  readonly user?: string
  /** For a signed write: the id of the request, from its proof (the claim `jti`). */
  readonly request?: string
  /** Names the request, so that its coordinator recognizes a retry (packages/dht/request-path/src/request/receipts.ts). Handlers do not see it. */
  readonly attempt?: Attempt
  /** The (N, R, W) that the node `id` demands for objects without their own. A coordinator never goes below them. */
  readonly quorum?: Quorum
  /** The handler runs for a watcher, so its changes are discarded. In requests this is GetRequest.watching. */
  readonly watching?: true
  /** The call comes from a connection of the instance's room, or makes one join or leave. */
  readonly connection?: ConnectionTerms
  /** The mark with which an earlier coordinator has declined the request (packages/dht/request-path/src/request/declining.ts). */
  readonly declined?: string
  /** An earlier coordinator has fallen silent, and may still make the write. */
  readonly isInDoubt?: true
  /** The coordinators that have declined this retry, and have run none of its earlier attempts. Each names its last write of the object, if it can. */
  readonly cleared?: readonly (readonly [node: NodeId, lastWrite: string])[]
}

/** One attempt at a request that has an id. */
export interface Attempt {
  /** Chosen by the client, and the same for all attempts. */
  readonly id: string
  /** Who may use the id, such as a digest of the client's token. Equal ids in different scopes name different requests. */
  readonly scope: string
  /** How long ago the client sent the first attempt: 0 if this is the first. Absent if the client does not say. */
  readonly elapsedMs?: Millis
  /** The lifetime that a put asks for. Its `expiresAt` differs from attempt to attempt. */
  readonly ttlMs?: Millis
  /**
   * The id of its predecessor, a request of the same user and scope. The coordinator runs this one only after that one has run, and only
   * if it keeps that one's answer. So a client can pipeline requests, and no retry changes their order.
   */
  readonly after?: string
}

/**
 * Conditions of a put or delete, like If-Match and If-None-Match in HTTP. If they do not hold, the request fails with PRECONDITION_FAILED.
 * An object matches a context if it has not changed since a client got that context.
 */
export interface Conditions {
  /** The object exists, and with `*` nothing else is needed. Otherwise it must match one of these contexts. */
  readonly match?: '*' | readonly VersionVector[]
  /** With `*` the object must not exist. Otherwise it must not match any of these contexts. */
  readonly noneMatch?: '*' | readonly VersionVector[]
}

export interface PutRequest extends Extensible {
  readonly op: 'put'
  readonly key: Key
  /** The source of an ES module with handlers. It makes the object active. */
  readonly code?: string
  /** The signature of an operator who vouches for the code. */
  readonly signature?: string
  readonly value?: EncodedValue
  /** The context of an earlier get or put: this put supersedes the versions that it knows. Without it the put supersedes none. */
  readonly context?: VersionVector
  readonly quorum?: Quorum
  readonly expiresAt?: Millis
  /** With `over: 'set'`, instead of `expiresAt`: the value expires when the last of the versions that it replaces would have. */
  readonly keeps?: 'lifetime'
  /** For the catalog of classes and the releases: shows that their owner has asked for the change. */
  readonly ownerProof?: string
  /** The hash of the code that the object is expected to have. If it has other code, the put fails. */
  readonly pin?: string
  /** The public key that the object is expected to belong to. As with a pin, no other object is run. */
  readonly ownedBy?: string
  /** The signature with which the owner creates the object, or deploys to it. */
  readonly claim?: OwnerClaim
  /** Only change an existing object; do not create one. */
  readonly update?: true
  readonly conditions?: Conditions
  /**
   * Versions from an export, instead of code and a value. They replace the object as they are, and no handler runs. Such a put always has
   * conditions, though perhaps none that could fail.
   */
  readonly restored?: ObjectRecord
  /** How the put treats existing versions. If absent, the object and the context decide. A put with `over` always has `conditions`, perhaps empty. */
  readonly over?: PutMode
}

/**
 * - `set`: the value replaces each version that has no code
 * - `deploy`: the code replaces that of each version, which keeps its state
 * - `rehearse`: a dry run of `deploy`: nothing is written, and the answer has the new state
 */
export type PutMode = 'set' | 'deploy' | 'rehearse'

export interface GetRequest extends Extensible {
  readonly op: 'get'
  readonly key: Key
  readonly payload?: EncodedValue
  /** The node answers from its own copy, without a quorum. Its onGet may change `local`, but not the object. */
  readonly alone?: true
  /** The hash of the code that the object is expected to have. Other code is not run. */
  readonly pin?: string
  /** The public key that the object is expected to belong to. As with a pin, no other object is run. */
  readonly ownedBy?: string
  /** The client wants the source of the object's code, and not its answer. */
  readonly source?: true
  /** The get is for a watcher that has had an answer before. Its onGet runs, but its changes are discarded. */
  readonly watching?: true
  /** A method or a query function reads this instance (reads.ts). The request is also `watching`, and its caller names the reader. */
  readonly read?: true
  /** Names the version of a class, for the events of an instance that are not calls: a watch, a message, an upgrade or a removal. */
  readonly instance?: InstanceTerms
  readonly mail?: Mail
  /** For an owned key: wait for all homes that are up, not only for R. It is never sent, because the client's node serves such a get. */
  readonly everyHome?: true
  /** The client's node answers from its own copy, and only if the get changes nothing. It is never sent. */
  readonly ownCopy?: true
}

/**
 * A call of a method of a class. It is answered with a GetResponse, whose reply is the result. Between nodes, and in a user's proof, it has
 * the form of a get with a payload, which is how all releases of Halley send it.
 */
export interface CallRequest extends Extensible {
  readonly op: 'call'
  readonly key: Key
  /** `[method, ...arguments]` */
  readonly payload: EncodedValue
  readonly instance: InstanceTerms
  /** As for a get. */
  readonly alone?: true
}

/** The requests that an object answers, and that change it only if its code does so. */
export type GetOrCall = GetRequest | CallRequest

export function isGetOrCall<Request extends { readonly op: string }>(
  request: Request
): request is Extract<Request, { readonly op: 'get' | 'call' }> {
  return request.op === 'call' || request.op === 'get'
}

export interface DeleteRequest extends Extensible {
  readonly op: 'delete'
  readonly key: Key
  /** For the handlers, as `caller.payload`. */
  readonly payload?: EncodedValue
  /** The context of an earlier get or put: the versions that it knows are deleted. Without it all versions are deleted. */
  readonly context?: VersionVector
  /** As for a get. Releases before 0.6.0 cannot read it. */
  readonly pin?: string
  /** The public key that the object is expected to belong to. As with a pin, no other object is run. */
  readonly ownedBy?: string
  readonly conditions?: Conditions
}

export interface InspectRequest extends Extensible {
  readonly op: 'inspect'
  readonly key: Key
  /** With it, the owner sees the message of a failed timer. */
  readonly claim?: OwnerClaim
}

export type ClientRequest = CallRequest | PutRequest | GetRequest | DeleteRequest | InspectRequest

/** The resources that the handlers of a request have used. All numbers are 0 if no handler ran. */
export interface Usage {
  readonly instructions: number
  /** The work of built-in functions, which run no bytecode. */
  readonly steps: number
  /** The peak, in bytes. */
  readonly memory: number
}

export const NO_USAGE: Usage = Object.freeze({ instructions: 0, steps: 0, memory: 0 })

/** One version, as a client sees it. */
export interface Reply {
  readonly value: EncodedValue
  readonly dot: Dot
  /** The handler returned nothing, but can reply later, because the request had a capability. */
  readonly silent?: true
  readonly ownedBy?: string
}

/** One version, as an operator sees it: without its state and its code. */
export interface VersionSummary {
  readonly dot: Dot
  readonly kind: 'value' | 'tombstone'
  readonly codeHash?: string
  /** The node whose client put it. */
  readonly owner?: string
  /** The public key whose holder has deployed the code. */
  readonly ownedBy?: string
  /** The key that alone may deploy from now on, or `nobody`. */
  readonly handedTo?: string
  readonly handlers: readonly string[]
  readonly stateBytes: number
  /** Absent if it has no rows. */
  readonly rows?: Totals
  readonly timers?: readonly Timer[]
  readonly timerFailures?: readonly TimerFailure[]
  /** Why a concurrent deploy could not upgrade this version. It is kept, but its code does not run. */
  readonly upgradeFailure?: UpgradeFailure
  readonly writtenAt: Millis
  readonly expiresAt?: Millis
}

/** The copy of one node. */
export interface ReplicaSummary {
  readonly node: NodeId
  /** `home`: one of the N. `fallback`: stands in for a home that is down. `leased`: the object has chosen this node for a further copy. */
  readonly role: 'home' | 'fallback' | 'leased'
  /** Absent if the node did not answer. */
  readonly versions?: readonly Dot[]
}

interface SuccessResponse {
  readonly ok: true
  readonly coordinator: NodeId
  readonly context: VersionVector
  readonly usage: Usage
}

/** A method that a method or a query function awaits of another instance (reads.ts). */
export interface InstanceRead {
  /** `CLASS/ID` */
  readonly key: Key
  /** `[method, ...arguments]` */
  readonly payload: EncodedValue
}

export interface SeenRead extends InstanceRead {
  /** SHA-256 of the result, or of the error. */
  readonly digest: string
  /** The revision of the instance that gave the result. 0 for an error. */
  readonly revision: number
}

interface WatchedResponse {
  /** For the watcher of a method: the other instances that the method has read. Absent if there are none. */
  readonly reads?: readonly SeenRead[]
}

export interface GetResponse extends SuccessResponse, WatchedResponse {
  readonly op: 'get'
  /** One for each concurrent version. Empty if there is no object. */
  readonly replies: readonly Reply[]
  /** The answer to a checked get (packages/dht/request-path/src/request/plan.ts): it comes from the coordinator's own copy. */
  readonly alone?: true
}

export interface WriteResponse extends SuccessResponse {
  readonly op: 'put' | 'delete'
  /** The versions that the request has made. Empty if the object decided to stay as it was. */
  readonly dots: readonly Dot[]
  /** For a put with a signature: whether the coordinator accepts it as an operator's. */
  readonly signed?: boolean
  /** What a handler gave to comet.answer. */
  readonly value?: EncodedValue
  /** For a put: the hash of the code that the latest version has now. Absent if it has none. */
  readonly code?: string
  /** For a put with code: no version has taken the code. */
  readonly codeKept?: true
  /** For a put with a lifetime: no version has taken it. */
  readonly ttlIgnored?: true
  /** For a put with code: the likely mistakes that its effect shows. */
  readonly warnings?: readonly WriteWarning[]
  /** For a put: all versions that are there now, if there are several. */
  readonly concurrent?: readonly Dot[]
}

/** One budget of an object, in microseconds or in bytes. */
export interface BudgetSummary {
  /** What was used in about the last minute. */
  readonly spent: number
  /** The current allowance per minute, after any penalty. */
  readonly allowed: number
  /** The usual budget is divided by this number, 1 to 16. It grows when the budget is used up again and again. */
  readonly penalty: number
  /** In how many milliseconds handlers may run again; 0 if they may run now. */
  readonly waitMs: Millis
}

/** How many network operations handlers may start. */
interface OperationsSummary {
  readonly left: number
  /** The most that can be left. */
  readonly allowed: number
}

/** Disk space, in bytes. */
interface StorageSummary {
  /** The size of the object, including its replica-local state. */
  readonly objectBytes: number
  /** The size of all objects of its owner. */
  readonly ownerBytes: number
  /** The owner's quota. */
  readonly allowed: number
}

/** What an object and all objects of its owner have used at the node that answers. */
export interface BudgetUsage {
  readonly cpuMicros: BudgetSummary
  readonly bytes: BudgetSummary
  readonly ownerCpuMicros: BudgetSummary
  readonly ownerBytes: BudgetSummary
  readonly operations: OperationsSummary
  readonly ownerOperations: OperationsSummary
  readonly storage: StorageSummary
}

export interface InspectResponse extends SuccessResponse {
  readonly op: 'inspect'
  readonly versions: readonly VersionSummary[]
  readonly replicas: readonly ReplicaSummary[]
  readonly quorum: Quorum
  readonly spent: BudgetUsage
  /** For an ordered object whose messages or webhooks wait, or have failed. */
  readonly outbox?: OutboxSummary
}

export interface FailedResponse extends WatchedResponse {
  readonly ok: false
  readonly failure: Failure
}

export type ClientResponse = GetResponse | WriteResponse | InspectResponse | FailedResponse

export function readsOf(response: ClientResponse): readonly SeenRead[] | undefined {
  return (response as WatchedResponse).reads
}

// ── pins ──

const PIN = /^[0-9a-f]{64}$/

/** The pin that only values without code match: the SHA-256 of the empty text. */
export const NO_CODE_PIN = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'

/**
 * Checks a pin: the hash of the code that a client expects an object to have. No other code is run for this client.
 * @throws ModelError REQUEST_INVALID
 */
export function parsePin(text: unknown): string {
  if (typeof text === 'string' && PIN.test(text)) return text
  throw new ModelError(
    'REQUEST_INVALID',
    'a pin is the SHA-256 of the code, 64 hexadecimal digits: "inspect" shows it'
  )
}

// ── capabilities ──
//
// With a capability an object can answer a client later, once: `<32 hex digits>.<the id of the client's node>`. That node has a table of
// its capabilities, with the client and the object that may use each. So a capability needs no signature: it is useless without the table,
// and nobody can guess it.
//
//   da7e 6ac1f0b2 91c0…               until when the client waits, in seconds since 1970, and 80 random bits
//   128 random bits                   from nodes of Halley's first release, which do not say until when
//
// The deadline lets an object forget clients that have stopped waiting. The sandbox's `comet.isWaiting` reads the same format.

/** Hex digits that read as "date". They mark a capability that has a deadline. */
const DATED = 'da7e'

/**
 * @param nonce 32 hex digits from a source that nobody can predict
 * @param until when the client stops waiting, in milliseconds since 1970
 */
export function capabilityOf(node: NodeId, nonce: string, until?: Millis): string {
  if (until === undefined) return `${nonce}.${node}`
  const second = Math.ceil(until / 1_000)
    .toString(16)
    .padStart(8, '0')
  return `${DATED}${second}${nonce.slice(DATED.length + second.length)}.${node}`
}

/** The node whose client the capability answers; undefined if the text is not a capability. */
export function issuerOf(capability: string): NodeId | undefined {
  if (capability.length > CAPABILITY_CHARACTERS) return undefined
  return /^[0-9a-f]{32}\.(.+)$/s.exec(capability)?.[1]
}
