// The messages between nodes. Most are RPCs: a request has an id, and its answer has the same id. A
// key's homes are its N replicas, its coordinator is the node that runs its handlers, and a
// request's origin is the node that the client asked. wire/message.ts has the encoding.

import type { Millis } from '@halley/basics'
import type { Key } from '../record/key.ts'
import type { Region } from '../record/positions.ts'
import type { Quorum } from '../record/quorum.ts'
import type { CausalHistory, ObjectRecord } from '../record/record.ts'
import type { Dot, VersionVector } from '../record/version.ts'
import type { Failure } from '../requests/failure.ts'
import type { Caller, ClientRequest, NodeId } from '../requests/request.ts'
import type { ClientResponse } from '../requests/response.ts'
import type { EncodedValue } from '../values/value.ts'
import type { Coordinate } from './coordinate.ts'
import type { Member } from './member.ts'

/** The id of an RPC, chosen by the caller. */
export type MessageId = number

/** A ping with this id or a higher one also asks for the time of the wall clock. */
export const TIMED_PING = 2 ** 40

/** A summary of a node's durable copy of a key: enough to tell whether a watcher has seen it. */
export interface CopySummary {
  readonly context: VersionVector
  /** Number of versions that a reader would see now. */
  readonly versions: number
  /** When the next one of them expires. */
  readonly expiresAt?: Millis
}

/**
 * The id of the version that an import has stored, or its failure. With neither, nothing was
 * written, and the import has to be made by a `request`.
 */
export interface ImportResult {
  readonly dot?: Dot | undefined
  readonly failure?: Failure | undefined
}

interface KeyedRecord {
  readonly key: Key
  readonly record: ObjectRecord
}

export type Message = { readonly id: MessageId } & MessageContent

type MessageContent =
  /**
   * A client's request, sent to the coordinator. The caller is the node that sends it, which the
   * connection proves.
   *
   * `knows`: the writes of the object that the sender has stored. If the coordinator has them all,
   * it need not read the copy there.
   */
  | {
      readonly type: 'request'
      readonly request: ClientRequest
      readonly caller: Caller
      readonly knows?: CausalHistory
      /**
       * `checked`: the origin compares the response with a second copy, so the coordinator may read
       * only its own (request-path/src/request/plan.ts).
       */
      readonly via?: 'checked'
    }
  | { readonly type: 'response'; readonly response: ClientResponse }
  /**
   * The coordinator of `request` is about to supersede versions that the client has not seen. It
   * asks the request's origin for permission. Answered by `confirmed`, or by `failed` if the origin
   * has asked another coordinator in the meantime.
   */
  | { readonly type: 'confirm'; readonly request: MessageId }
  | { readonly type: 'confirmed' }
  /**
   * A coordinator borrows the node's lock of the key
   * (packages/dht/request-path/src/request/locks.ts). Answered by `confirmed` once it has the lock,
   * or by `failed`.
   */
  | { readonly type: 'lock'; readonly key: Key }
  /**
   * Ends the `lock` with the same id, whether it was granted or not. There is no answer to this
   * message.
   */
  | { readonly type: 'unlock'; readonly key: Key }
  /**
   * An object answers a client of the receiving node later, with the capability of an earlier
   * request. There is no answer to this message.
   */
  | {
      readonly type: 'reply'
      readonly key: Key
      readonly capability: string
      readonly data: EncodedValue
    }
  /**
   * A coordinator reads a copy. Answered by `record` or `failed`. `background`: requests of clients
   * are served first.
   *
   * `knows`: the writes of the reader's own copy. If the other copy has the same, the answer is
   * `same` instead of `record`. `brief`: the reader gets the object from another node, so the
   * answer may be `history`.
   */
  | {
      readonly type: 'read'
      readonly key: Key
      readonly background?: true
      readonly knows?: CausalHistory
      readonly brief?: true
    }
  | { readonly type: 'same' }
  /** The versions of the copy, without their values. */
  | { readonly type: 'history'; readonly history: CausalHistory }
  | {
      readonly type: 'record'
      readonly record: ObjectRecord
      /** The node has lately refused copies, so this one may be out of date. */
      readonly full?: true
      /** The node became a home before its neighbours held any copy. Never together with `full`. */
      readonly early?: true
    }
  /**
   * A copy is written, repaired, or handed over to its home. `hint`: the receiver keeps the copy
   * for this home, which is down.
   */
  | {
      readonly type: 'write'
      readonly key: Key
      readonly record: ObjectRecord
      readonly hint?: NodeId
      readonly background?: true
    }
  /** The copy is durable. */
  | { readonly type: 'stored' }
  /** The answer to any RPC that failed. */
  | { readonly type: 'failed'; readonly failure: Failure }
  /** Checks that a node is alive. See also TIMED_PING. */
  | { readonly type: 'ping' }
  /**
   * `coordinates`: the network coordinate of the node that answers (coordinate.ts). `wall`: the
   * time of its wall clock.
   */
  | { readonly type: 'pong'; readonly coordinates?: Coordinate; readonly wall?: Millis }
  /**
   * Compares what two members know of the ring. Each member sends this to another one once a
   * second. The digest has a hash for each group of members. `partitions` is a constant of the
   * ring: a node with another number belongs to another ring.
   */
  | { readonly type: 'gossip'; readonly partitions: number; readonly digest: Uint8Array }
  /** The members in the groups that differ. */
  | {
      readonly type: 'gossiped'
      readonly partitions: number
      readonly digest: Uint8Array
      readonly members: readonly Member[]
    }
  /** Members that the other node lacks. It follows a `gossiped`, and there is no answer to it. */
  | { readonly type: 'members'; readonly partitions: number; readonly members: readonly Member[] }
  /**
   * Anti-entropy: compares the copies of two nodes, for objects with N = `n`. `sums` has SUM_BYTES
   * for each region. Answered by `sums`, or by `failed` if the receiver has not computed its own
   * sums yet.
   */
  | {
      readonly type: 'compare'
      readonly n: number
      readonly regions: readonly Region[]
      readonly sums: Uint8Array
    }
  /**
   * For each region: no bytes if the sums are equal, otherwise the sums of its parts. `fetches`:
   * the node lacks many copies, and will fetch them itself.
   */
  | { readonly type: 'sums'; readonly parts: readonly Uint8Array[]; readonly fetches?: true }
  /**
   * Asks for the keys in these regions, in the order of their positions, starting after the key
   * `after`. Answered by `listing`.
   */
  | {
      readonly type: 'list'
      readonly n: number
      readonly regions: readonly Region[]
      readonly after?: Key
    }
  /**
   * The keys, and for each the digest of its record, which has 8 bytes. `more`: further keys follow
   * the last one.
   */
  | {
      readonly type: 'listing'
      readonly keys: readonly Key[]
      readonly digests: Uint8Array
      readonly more: boolean
      /** The bytes of each copy. */
      readonly sizes?: readonly number[]
    }
  /**
   * Asks a node that is not a home of the object to keep a copy for `forMs`. The copy has about
   * `bytes` bytes, and follows in a `write` if the node does not have it. Answered by `leased` or
   * `failed`.
   */
  | { readonly type: 'lease'; readonly key: Key; readonly forMs: Millis; readonly bytes: number }
  /**
   * The node accepts the lease. `digest`: the `contentDigest` of its current copy, or no bytes if
   * it has none.
   */
  | { readonly type: 'leased'; readonly digest: Uint8Array }
  /**
   * Tracing: the next RPC with the same id belongs to the client request named `request` in the
   * logs. There is no answer to this message.
   */
  | { readonly type: 'traced'; readonly request: string }
  /**
   * Subscribes, for `forMs`, to changes of the node's durable copy of the key. Answered by
   * `present`, as is each change.
   */
  | { readonly type: 'watch'; readonly key: Key; readonly forMs: Millis }
  /**
   * A summary of a node's copy (see CopySummary). It has the id of the latest `watch`. The node
   * that coordinated the change may add the copy.
   */
  | ({
      readonly type: 'present'
      readonly key: Key
      readonly record?: ObjectRecord
    } & CopySummary)
  /**
   * Asks for the copies of many keys. Answered by `records`, or by `failed` unless the sender may
   * export.
   */
  | { readonly type: 'read-many'; readonly keys: readonly Key[] }
  /**
   * The copies of the first keys, with their sources. An empty record says nothing about its key.
   */
  | { readonly type: 'records'; readonly records: readonly ObjectRecord[] }
  /**
   * Asks the coordinator to import plain values under those of the keys that are free. It asks for
   * permission by `confirm`. Answered by `imported`. `quorum` is that of the sender.
   */
  | {
      readonly type: 'import-many'
      readonly quorum: Quorum
      readonly copies: readonly KeyedRecord[]
    }
  /** The results for the first keys. */
  | { readonly type: 'imported'; readonly results: readonly ImportResult[] }
  /** Asks which keys a node has no copy of. Answered like `write-many`. */
  | { readonly type: 'probe-many'; readonly keys: readonly Key[] }
  /** Many `write`s. Answered by `flags`, or by `failed` unless the sender may export. */
  | {
      readonly type: 'write-many'
      readonly copies: readonly (KeyedRecord & { readonly hint?: NodeId })[]
    }
  /** For each key: whether the node confirms that it has no copy, or has stored the copy. */
  | { readonly type: 'flags'; readonly flags: readonly boolean[] }
  /** Asks which versions of the key a node has durably. Answered by `known`. */
  | { readonly type: 'versions'; readonly n: number; readonly key: Key }
  /**
   * `home`: the node that answers considers itself one of the `n` homes, and will not drop its
   * copy. `since`: when its database was created. If that was recently, the node's lack of a
   * version proves nothing.
   */
  | {
      readonly type: 'known'
      readonly home: boolean
      readonly since: Millis
      readonly context: VersionVector
      readonly dots: readonly Dot[]
    }
  /**
   * Asks a home whether these copies may shrink to tombstones, or be purged. `digests` has 8 bytes
   * for each. With `isAgreed`, all homes have said yes, and the receiver carries out the step.
   * Answered by `ended`.
   */
  | {
      readonly type: 'end'
      readonly n: number
      readonly keys: readonly Key[]
      readonly digests: Uint8Array
      readonly step: 'shrink' | 'purge'
      readonly isAgreed: boolean
    }
  /** For each key: whether the home agrees. */
  | { readonly type: 'ended'; readonly agrees: readonly boolean[] }
  /**
   * Notes about the groups of ordered objects. Only packages/ordered/order reads the body. The id
   * is 0.
   */
  | { readonly type: 'ordered'; readonly body: Uint8Array }
  /**
   * The sender has this revision of the catalog of classes. The receiver reads the catalog if its
   * own is older. No answer.
   */
  | { readonly type: 'catalog'; readonly revision: number }
  /**
   * `inquiry` asks for the logs or counts of a class, and `report` answers it. Only
   * ordered/classes/src/activity reads the body.
   */
  | { readonly type: 'inquiry' | 'report'; readonly body: Uint8Array }
  /**
   * Asks the sender of a copy for a source that it has omitted. Answered by `source`. The id is 0.
   */
  | { readonly type: 'fetch'; readonly hash: string }
  /** Answers `fetch`. `source` is absent if the node no longer has it. */
  | { readonly type: 'source'; readonly hash: string; readonly source?: string }
