// What a client can ask of an object: a put, a get, a call, a delete or an inspection. response.ts
// has the answers. A request says what its caller wants, and not how nodes deliver it
// (packages/dht/request-path/src/request/plan.ts).

import type { Millis } from '@halley/basics'
import { ModelError } from '../errors.ts'
import type { Coordinate } from '../peers/coordinate.ts'
import type { InstanceTerms } from '../record/instance.ts'
import type { Key } from '../record/key.ts'
import type { OwnerClaim } from '../record/ownership.ts'
import type { Quorum } from '../record/quorum.ts'
import type { ObjectRecord } from '../record/record.ts'
import type { VersionVector } from '../record/version.ts'
import type { EncodedValue } from '../values/value.ts'
import type { Extensible } from '../wire/fields.ts'
import type { Login } from './login.ts'
import type { Mail } from './mail.ts'
import type { ConnectionTerms } from './ordered.ts'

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
  /**
   * The key of the object whose handler makes the request, as reported by the node that runs the
   * handler.
   */
  readonly object?: Key
  /**
   * The depth of nested calls: how many handlers are waiting for the response. Absent if a client
   * makes the request.
   */
  readonly depth?: number
  /** A token with which the object can answer the client later, once; see `capabilityOf`. */
  readonly capability?: string
  /**
   * The JWT with which the client's user has signed the request. Each node that gets the request
   * checks it, and then sets `user` (packages/dht/request-path/src/request/proofs.ts).
   */
  readonly proof?: string
  /** Instead of a proof: the user as the origin reports it. */
  readonly login?: Login
  /** The public key that the proof has proven here, or the name in the login. It is never sent. */
  readonly user?: string
  /** For a signed write: the id of the request, from its proof (the claim `jti`). */
  readonly request?: string
  /** For a signed put with a quorum: `PutRequest.unnamed`, from its proof. It is never sent. */
  readonly unnamed?: readonly (keyof Quorum)[]
  /**
   * Names the request, so that its coordinator recognizes a retry
   * (packages/dht/request-path/src/request/receipts.ts). Handlers do not see it.
   */
  readonly attempt?: Attempt
  /**
   * The (N, R, W) that the node `id` demands for objects without their own. A coordinator never
   * goes below them.
   */
  readonly quorum?: Quorum
  /**
   * The handler runs for a watcher, so the run fails if it changes anything. In requests this is
   * GetRequest.watching.
   */
  readonly watching?: true
  /** The call comes from a connection of the instance's room, or makes one join or leave. */
  readonly connection?: ConnectionTerms
  /**
   * An earlier coordinator has declined the request. The text is a digest of its limits, or empty
   * if the problem lay with that node (packages/dht/request-path/src/request/declining.ts).
   */
  readonly declined?: string
  /** An earlier coordinator has fallen silent, and may still make the write. */
  readonly isInDoubt?: true
  /**
   * The coordinators that have declined this retry, and have run none of its earlier attempts. Each
   * names its last write of the object, if it can.
   */
  readonly cleared?: readonly (readonly [node: NodeId, lastWrite: string])[]
  /**
   * Tells a put apart from all other requests of the node `id`, if it has a context and no
   * `attempt`. Such a put needs no permission, so two coordinators may both write it.
   */
  readonly serial?: string
}

/** One attempt at a request that has an id. */
export interface Attempt {
  /** Chosen by the client, and the same for all attempts. */
  readonly id: string
  /**
   * Who may use the id, such as a digest of the client's token. Equal ids in different scopes name
   * different requests.
   */
  readonly scope: string
  /**
   * How long ago the client sent the first attempt: 0 if this is the first. Absent if the client
   * does not say.
   */
  readonly elapsedMs?: Millis
  /** The lifetime that a put asks for. Its `expiresAt` differs from attempt to attempt. */
  readonly ttlMs?: Millis
  /**
   * The id of its predecessor, a request of the same user and scope. The coordinator runs this one
   * only after that one has run, and only if it keeps that one's answer. So a client can pipeline
   * requests, and no retry changes their order.
   */
  readonly after?: string
}

/**
 * Conditions of a put or delete, like If-Match and If-None-Match in HTTP. If they do not hold, the
 * request fails with PRECONDITION_FAILED. An object matches a context if it has not changed since a
 * client got that context.
 */
export interface Conditions {
  /**
   * The object exists, and with `*` nothing else is needed. Otherwise it must match one of these
   * contexts.
   */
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
  /**
   * The context of an earlier get or put: this put supersedes the plain values that it knows.
   * Without it the put supersedes them all.
   */
  readonly context?: VersionVector
  readonly quorum?: Quorum
  /**
   * The numbers of `quorum` that the client has not named. An object that has its own keeps them.
   */
  readonly unnamed?: readonly (keyof Quorum)[]
  readonly expiresAt?: Millis
  /**
   * With `over: 'set'`, instead of `expiresAt`: the value expires when the last of the versions
   * that it replaces would have.
   */
  readonly keeps?: 'lifetime'
  /**
   * For the catalog of classes and the releases: shows that their owner has asked for the change.
   */
  readonly ownerProof?: string
  /**
   * The hash of the code that the object is expected to have. If it has other code, the put fails.
   */
  readonly pin?: string
  /**
   * The public key that the object is expected to belong to. As with a pin, no other object is run.
   */
  readonly ownedBy?: string
  /** The signature with which the owner creates the object, or deploys to it. */
  readonly claim?: OwnerClaim
  /** The value is for an existing object, and for its onUpdate if it has code. */
  readonly update?: true
  readonly conditions?: Conditions
  /**
   * Versions from an export, instead of code and a value. They replace the object as they are, and
   * no handler runs. Such a put always has conditions, though perhaps none that could fail.
   */
  readonly restored?: ObjectRecord
  /**
   * How the put treats existing versions. If absent, the object and the context decide. A put with
   * `over` always has `conditions`, perhaps empty.
   */
  readonly over?: PutMode
}

/**
 * - `set`: the value replaces each version that has no code
 * - `deploy`: the code replaces that of each version, which keeps its state
 * - `rehearse`: a dry run of `deploy`: nothing is written, and the answer has the new state
 */
export type PutMode = 'set' | 'deploy' | 'rehearse'

/**
 * Whether the put replaces a plain value that its client has not seen. A put with a context, even
 * an empty one, adds a sibling to such a value instead.
 */
export function replacesUnseen({ over, context }: PutRequest): boolean {
  return over === 'set' || (over === undefined && context === undefined)
}

export interface GetRequest extends Extensible {
  readonly op: 'get'
  readonly key: Key
  readonly payload?: EncodedValue
  /**
   * The node answers from its own copy, without a quorum. Its onGet may change `local`, but not the
   * object.
   */
  readonly alone?: true
  /** The hash of the code that the object is expected to have. Other code is not run. */
  readonly pin?: string
  /**
   * The public key that the object is expected to belong to. As with a pin, no other object is run.
   */
  readonly ownedBy?: string
  /** The client wants the source of the object's code, and not its answer. */
  readonly source?: true
  /** The get is for a watcher. Its onGet runs, and fails if it changes anything. */
  readonly watching?: true
  /**
   * A method or a query function reads this instance (dht/objects/src/ordered/reads.ts). The
   * request is also `watching`, and its caller names the reader.
   */
  readonly read?: true
  /**
   * Names the version of a class, for the events of an instance that are not calls: a watch, a
   * message, an upgrade or a removal.
   */
  readonly instance?: InstanceTerms
  readonly mail?: Mail
  /**
   * For an owned key: wait for all homes that are up, not only for R. It is never sent, because the
   * client's node serves such a get.
   */
  readonly everyHome?: true
  /**
   * The client's node answers from its own copy, and only if the get changes nothing. It is never
   * sent.
   */
  readonly ownCopy?: true
}

/**
 * A call of a method of a class. It is answered with a GetResponse, whose reply is the result.
 * Between nodes, and in a user's proof, it has the form of a get with a payload.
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
  /**
   * The context of an earlier get or put: the versions that it knows are deleted. Without it all
   * versions are deleted.
   */
  readonly context?: VersionVector
  /** As for a get. */
  readonly pin?: string
  /**
   * The public key that the object is expected to belong to. As with a pin, no other object is run.
   */
  readonly ownedBy?: string
  /** The signature with which the owner deletes an object that has no onDelete. */
  readonly claim?: OwnerClaim
  /** An operator's delete, which asks neither the handlers nor the creator. */
  readonly force?: true
  readonly conditions?: Conditions
}

export interface InspectRequest extends Extensible {
  readonly op: 'inspect'
  readonly key: Key
  /** With it, the owner sees the message of a failed timer. */
  readonly claim?: OwnerClaim
}

/** The requests that an owner can sign. */
export type ClaimableRequest = PutRequest | DeleteRequest | InspectRequest

export type ClientRequest = CallRequest | PutRequest | GetRequest | DeleteRequest | InspectRequest

// ── pins ──

const PIN = /^[0-9a-f]{64}$/

/** The pin that only values without code match: the SHA-256 of the empty text. */
export const NO_CODE_PIN = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'

/**
 * Checks a pin: the hash of the code that a client expects an object to have. No other code is run
 * for this client.
 * @throws ModelError REQUEST_INVALID
 */
export function parsePin(text: unknown): string {
  if (typeof text === 'string' && PIN.test(text)) return text
  throw new ModelError(
    'REQUEST_INVALID',
    'a pin is the SHA-256 of the code, 64 hexadecimal digits: "inspect" shows it'
  )
}
