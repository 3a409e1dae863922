// The library's public API: the interface of a node. The options and results of requests are in
// dht/local-client/src/options.ts, and the status and health in node/src/health/views.ts.

import type { Storable } from '@halley/aso'
import type { AnyClass, AnyQueries, Remote, RemoteQueries } from '@halley/aso/remote'
import type { RoomHandle } from '@halley/aso/room'
import type { AnyWorkflow, Run, Workflow } from '@halley/aso/run'
import type {
  Cut,
  CutOptions,
  ImportOptions,
  OrderedImportOptions,
  SetAside
} from '@halley/backups'
import type {
  Activity,
  CallOptions,
  Classes,
  NodeRoomOptions,
  QueryOptions,
  Releases,
  RunOptions
} from '@halley/classes'
import type {
  Change,
  DeleteOptions,
  DeployOptions,
  ExportedSend,
  ExportedVersion,
  ExportPage,
  GetOptions,
  GetResult,
  Inspection,
  InspectOptions,
  ListedRows,
  Logged,
  ObjectSource,
  OwnedEntries,
  PutOptions,
  RowsOptions,
  SetOptions,
  Timing,
  WatchOptions,
  WriteResult
} from '@halley/local-client'
import type { Coordinate, Value } from '@halley/model'
import type { NodeLibp2p, ServiceMap } from '@halley/network'
import type { GroupView, HintsState } from '@halley/node/cores'
import type { HealthView, Readiness, RepairReport, Status } from '@halley/node/health'
import type { JoinableTopics } from '@halley/topics'
import type { FailedSends } from './failed-sends.ts'
import type { KeysPage } from './keys.ts'
import type { KeysOptions } from './keys-options.ts'

export interface StopOptions {
  /**
   * Leave for good: first hand over all copies and places in groups. In a ring, that is `leave()`.
   * Default: the node's option `leaveOnStop`.
   */
  readonly leave?: boolean
}

/** A running node, and through it the whole network. */
export interface HalleyNode<Services extends ServiceMap = ServiceMap> {
  /** libp2p peer id. */
  readonly id: string
  /** Multiaddrs at which other nodes reach this one. */
  addresses(): string[]
  /**
   * The [libp2p node](../build/libp2p.md) that this node runs on, for your own protocols. It stops
   * with this node.
   */
  readonly libp2p: NodeLibp2p<Services>
  /**
   * Announces this node under [topics](../start/dht.md#announce-and-find-peers), and finds other
   * peers.
   */
  readonly topics: JoinableTopics
  /**
   * The key space of [ordered objects](../build/ordered.md). The methods of the node itself act on
   * the always-writable ones.
   */
  readonly ordered: OrderedObjects
  /**
   * The [logs, failures and calls](../build/testing.md#finding-errors) of classes, from all nodes.
   */
  readonly activity: Activity
  /** The signed entries of [owned keys](../build/owned.md). */
  readonly owned: OwnedEntries
  /** Deploys and manages [classes](../build/classes.md). */
  readonly classes: Classes
  /** The deploys of the whole application, and its [page](../build/pages.md#serving-the-page). */
  readonly releases: Releases
  /**
   * Verifies a JWT of the [identity provider](../build/client.md#signing-in), and returns what
   * methods get as `comet.caller.user` and `claims`.
   * @throws HalleyError JWT_INVALID, JWT_EXPIRED, JWT_KEYS_UNAVAILABLE
   */
  identify(jwt: string): Promise<{
    /** The user whom the JWT names, as handlers see it in `caller.user`. */
    readonly user: string
    /** The claims that handlers see in `caller.claims`. */
    readonly claims?: Value
  }>
  /**
   * An instance of a class, whose methods are called as in `await node.object<Seats>('seats',
   * 'concert').book(12)`. This sends nothing yet.
   * @param options for each call. An `idempotencyKey` names one call, so use such an object only
   *   once
   */
  object<T = AnyClass>(name: string, id: string, options?: CallOptions): Remote<T>
  /**
   * Joins an instance of a class that extends `Room`. The [room](../build/rooms.md) is joined again
   * if its connection is lost.
   */
  room<T = AnyClass>(name: string, id: string, options?: NodeRoomOptions<T>): RoomHandle<T>
  /**
   * The [query functions](../build/indexes.md) of a class, as in `await node.queries<typeof
   * Lot>('lot').endingSoon()`.
   */
  queries<Class = AnyQueries>(name: string, options?: QueryOptions): RemoteQueries<Class>
  /**
   * A run of a [workflow](../build/workflows.md), as in `await node.workflow<typeof
   * fulfil>('fulfil', 'order-7').start(7)`. This sends nothing yet.
   * @param options for each call.
   */
  workflow<W extends Workflow = AnyWorkflow>(name: string, id: string, options?: RunOptions): Run<W>
  /**
   * Stores a plain `value`, creates an object with `code`, or with `update` gives `value` to an
   * object's onUpdate. `code` is an ES module whose default export holds the state and the
   * handlers, and `value` then sets properties of that state. Putting the same code again changes
   * nothing.
   * @throws HalleyError REFUSED, PRECONDITION_FAILED, WRITE_QUORUM_UNMET, CODE_INVALID, …
   */
  put<_T = Value>(key: string, options: PutOptions): Promise<WriteResult>
  /**
   * `put` for a value of your own type. A RegExp or a function anywhere in it is a compile error
   * that names the place.
   */
  put<T = Value>(key: string, options: PutOptions<Sent<T>>): Promise<WriteResult>
  /**
   * Sets a value, whatever was there before: it replaces all versions without code. With `update`,
   * the onUpdate of an object with code decides, as for a put.
   * @throws HalleyError REFUSED, also if the object has code, and `update` or an onUpdate is
   *   missing
   */
  set<_T = Value>(key: string, value: Value, options?: SetOptions): Promise<WriteResult>
  /** `set` for a value of your own type. */
  set<T = Value>(key: string, value: Sent<T>, options?: SetOptions): Promise<WriteResult>
  /**
   * Gives an object new code and keeps its state, which the new code's onUpgrade(previous) may
   * migrate. If there is no object, it is created. Only the object's creator may deploy: its
   * owner's key, else the node that put it, and in a cluster with a secret any node.
   */
  deploy(key: string, options: DeployOptions): Promise<WriteResult>
  /**
   * Reads an object: its onGet answers, or its state is the answer. An absent object is
   * `found: false`, not an error.
   * @typeParam T what the application expects, as in `node.get<Todo>('todo')`. It is not checked:
   *   other programs may have put something else
   */
  get<T = Value, _P = unknown>(key: string, options?: GetOptions): Promise<GetResult<T>>
  /** `get` with a payload of your own type. */
  get<T = Value, P = unknown>(key: string, options?: GetOptions<Sent<P>>): Promise<GetResult<T>>
  // No call resolves to this overload. It exists because `ReturnType` takes the last one, and would
  // otherwise report an unknown value.
  get<_T = Value, P = unknown>(key: string, options?: GetOptions<Sent<P>>): Promise<GetResult>
  /**
   * Yields the current state of an object at once, and then each later one soon after its write.
   * Intermediate states may be skipped, but never the last one. The loop ends when the node stops,
   * or when `signal` is aborted.
   * @throws HalleyError KEY_INVALID, …, when the loop begins
   */
  watch<T = Value, _P = Value>(
    key: string,
    options?: WatchOptions
  ): AsyncGenerator<Change<T>, void, void>
  /** `watch` with a payload of your own type. */
  watch<T = Value, P = Value>(
    key: string,
    options?: WatchOptions<Sent<P>>
  ): AsyncGenerator<Change<T>, void, void>
  /**
   * Deletes an object. If it has code, its onDelete decides, and without one only its creator may.
   * `found: false` if there was no object.
   */
  delete<_P = Value>(
    key: string,
    options?: DeleteOptions
  ): Promise<
    WriteResult & {
      /** Whether there was an object to delete. */
      readonly found: boolean
    }
  >
  /** `delete` with a payload of your own type. */
  delete<P = Value>(
    key: string,
    options?: DeleteOptions<Sent<P>>
  ): Promise<
    WriteResult & {
      /** Whether there was an object to delete. */
      readonly found: boolean
    }
  >
  /** The object's versions and replicas; never its state or source. */
  inspect(key: string, options?: InspectOptions): Promise<Inspection>
  /**
   * The sources of the object's code, one for each concurrent version; empty if there is no object,
   * or if it has no code.
   * @throws HalleyError REFUSED unless the object's state says `source: 'public'`
   */
  source(key: string): Promise<readonly ObjectSource[]>
  /**
   * The log output and failures of the object's handlers at this node: at most the last 256 lines.
   * Other nodes are not asked.
   * @param after only lines with a higher `seq`
   */
  logs(key: string, after?: number): Logged
  /**
   * The keys that this node has copies of, in pages. Other nodes are not asked: they may have
   * objects that this one lacks.
   * @throws HalleyError KEY_INVALID, REQUEST_INVALID
   */
  keys(options?: KeysOptions): Promise<KeysPage>
  /** The nodes responsible for a key, nearest first. */
  lookup(key: string): Promise<string[]>
  /**
   * Repairs the copies of one key. Without a key, starts anti-entropy: everything that this node
   * holds is compared with the other homes. Both also happen automatically.
   */
  repair(key?: string): Promise<RepairReport>
  /**
   * The objects of the whole network, a page at a time. Writes continue meanwhile: each object is
   * as it was when its page was read.
   * @param next the `next` of the page before
   */
  export(next?: string): Promise<ExportPage>
  /** Exports one object. There is no further page. */
  exportOne(key: string): Promise<ExportPage>
  /**
   * The objects that this node has [set
   * aside](../operate/failures.md#a-node-was-away-for-over-a-week). Other nodes are not asked.
   */
  readonly setAside: SetAside
  /**
   * A snapshot of this node's database, as `halley backup` saves it, taken when the first bytes are
   * read. A caller that stops early has to call `return`, as `for…of` does.
   */
  copy(): Generator<Uint8Array, void>
  /**
   * Reclaims the disk space of deleted objects. The node continues serving meanwhile.
   * @throws HalleyError COMPACTION_REFUSED, and then nothing has changed
   */
  compact(): Promise<Compacted>
  /**
   * Stores an object from an export in place of the existing one. No handler runs. A value without
   * an `owner` under the key of an instance [becomes that
   * instance](../build/modelling.md#importing-values).
   * @returns no versions if all had expired, and nothing was written
   * @throws HalleyError PRECONDITION_FAILED with `ifAbsent`, if there is an object
   */
  import(
    key: string,
    versions: readonly ExportedVersion[],
    options?: ImportOptions
  ): Promise<WriteResult>
  /** The nodes that this one knows, as `halley peers` shows them. */
  peers(): PeerView[]
  /**
   * This node's network coordinate, learned from measured round trips. The distance between two
   * coordinates estimates the round trip time between their nodes (see `distance`). Absent until
   * the first round trip is measured.
   */
  coordinates(): Coordinate | undefined
  /** This node's state and counters, as `halley status` shows them. */
  status(): Status
  /**
   * Latency histograms since the start: disk commits, answers of other nodes, and runs of handlers.
   */
  timings(): readonly Timing[]
  /**
   * Whether objects lack copies, and whether another node may be stopped: counted now, together
   * with the other nodes.
   */
  health(): Promise<HealthView>
  /**
   * Whether a load balancer should send requests to this node. With `ordered`, at least half of the
   * groups must serve as well.
   */
  readiness(options?: {
    /** Also requires that at least half of the groups serve. Default: false. */
    readonly ordered?: boolean
  }): Readiness
  /**
   * Prepares a stop: from now on `readiness` reports that the node is not ready, but requests are
   * still served. Resolves when load balancers have had time to notice: after `ms`, or by default
   * after 10 s if `readiness` was called in the last minute, and otherwise at once.
   */
  drain(ms?: number): Promise<void>
  /** The ring as this node sees it; absent if keys are placed in the overlay. */
  ring(): RingView | undefined
  /**
   * Hinted handoff: the homes for which this node keeps copies until they return. At most 100 are
   * listed, those with the most copies first.
   */
  hints(): HintsView
  /**
   * Leaves the ring permanently. Resolves when other members know it and all copies have reached
   * their new homes, which takes as long as copying them. The node then only waits to be stopped.
   * With the id of another member: removes that member, which is permanently gone.
   * @throws HalleyError RING_ABSENT, MEMBER_UNKNOWN, LAST_MEMBER
   */
  leave(member?: string): Promise<void>
  /** Resolves when this node has left the ring permanently, whoever asked for it. */
  readonly departed: Promise<void>
  /**
   * Stops the node. Everything acknowledged stays on the disk. On an open network, a node that may
   * not come back first [hands over](../operate/open-network.md#retire-a-node) what it holds. A
   * node that a Raft group needs for its majority waits up to a minute for a successor. Idempotent:
   * the first call decides.
   * @throws HalleyError HANDOVER_INCOMPLETE if it was to leave for good. The node has stopped
   *   nevertheless.
   */
  stop(options?: StopOptions): Promise<void>
}

/** The methods that both key spaces have. */
export type ObjectStore = Pick<
  HalleyNode,
  | 'put'
  | 'set'
  | 'deploy'
  | 'get'
  | 'watch'
  | 'delete'
  | 'inspect'
  | 'source'
  | 'logs'
  | 'keys'
  | 'lookup'
  | 'export'
  | 'exportOne'
  | 'import'
>

/**
 * Objects whose events have one order, and whose requests take effect exactly once. `keys` lists
 * those of the whole cluster, and `lookup` names the members of the key's group, its leader first.
 * Any method may throw NO_MAJORITY.
 */
export interface OrderedObjects extends ObjectStore {
  /**
   * The ordered objects as of one moment, a page at a time. With `classes`, only their instances
   * and Halley's own objects.
   */
  export(
    next?: string,
    options?: {
      /**
       * Exports only the instances of these classes, and Halley's own objects. Default: all
       * objects.
       */
      readonly classes?: readonly string[]
    }
  ): Promise<ExportPage>
  /**
   * A page of an object's rows. No handler runs.
   * @throws HalleyError NOT_FOUND
   */
  rows(key: string, options?: RowsOptions): Promise<ListedRows>
  /** An object with many rows takes several pages. */
  exportOne(key: string, options?: ExportOneOptions): Promise<ExportPage>
  /**
   * Takes each entry of an export, in order: `import(entry.key, entry.versions, entry)`. The object
   * is replaced with its last entry. Revisions are first [raised](../operate/backup.md#revisions)
   * above those of any source. `keepRevisions` skips that, for an export of this cluster. If the
   * revisions cannot be raised, the import fails before the object is replaced.
   * @throws HalleyError CONFLICT if an earlier part of its rows is missing
   */
  import(
    key: string,
    versions: readonly ExportedVersion[],
    options?: OrderedImportOptions
  ): Promise<WriteResult>
  /**
   * Takes the `sends` of an export, in order and after all its objects. Hold a `cut` with
   * `isImport` for the whole import: timers then wait, and a send that is imported twice is
   * recognised.
   */
  importSends(
    sends: readonly ExportedSend[],
    options?: Pick<ImportOptions, 'dryRun'>
  ): Promise<void>
  /**
   * Begins, renews or ends a consistent snapshot: the ordered objects as of now stay in the
   * databases, where a restore finds them. `export` takes its own.
   */
  cut(options: CutOptions): Promise<Cut>
  /**
   * How many messages have taken effect between classes, by `SENDER/RECEIVER`. `halley undo`
   * compares these counts.
   */
  traffic(): Promise<Record<string, number>>
  /**
   * Gives up the sends of an object that wait. Its onAnswer gets the error SEND_CANCELLED.
   * @returns how many
   */
  cancel(key: string, options?: CancelOptions): Promise<number>
  /** The messages and webhooks that have failed for good in the last seven days. */
  readonly failed: FailedSends
  /**
   * The state of the groups, as their members report it now. There are none until the cluster's
   * first ordered request.
   */
  groups(): Promise<readonly GroupView[]>
  /**
   * Makes each group without a majority continue from its longest log that can be found. Writes
   * that only the missing members had are lost. If no node knows of any groups, this one creates
   * them. The keys of [missing homes](../internals/open-network.md#not-found) become free. With
   * `dryRun` it only says what it would do.
   */
  recover(options?: {
    /** Only reports what the recovery would do. Default: false. */
    readonly dryRun?: boolean
  }): Promise<Recovery>
}

export interface CancelOptions {
  /** Only the send with this id. */
  readonly id?: string | undefined
  /** Also cancels messages without an answer. They may have taken effect, or may still. */
  readonly force?: boolean | undefined
}

export interface ExportOneOptions {
  /** The `next` of the page before. */
  readonly next?: string | undefined
  /** Default: true. */
  readonly withRows?: boolean | undefined
}

/** See `halley recover`. */
export interface Recovery {
  /** There were no groups, and this node has created them. */
  readonly founded: boolean
  /**
   * The groups that had no majority, in their state before the recovery. One without a `survivor`
   * begins empty.
   */
  readonly groups: readonly GroupView[]
  /** How many homes of always-writable objects this node was waiting for, if any. */
  readonly missingHomes?: number
}

/**
 * A value to send, of the application's own type. TypeScript does not accept an interface as a
 * `Value`, because other code could add properties to it. The overloads that take a `Value` serve
 * functions that know nothing more specific about their argument. All overloads of a method have
 * the same number of type parameters; only then does the compiler infer the argument types of a
 * test double's functions.
 */
type Sent<T> = (Storable<T> & {}) | null

export interface PeerView {
  /** The id of the peer. */
  readonly id: string
  /** The addresses of the peer that this node knows. */
  readonly addresses: readonly string[]
  /** Whether this node is connected to the peer. */
  readonly connected: boolean
  /** The connection goes through another node, because neither of the two can dial the other. */
  readonly relayed?: true
  /**
   * Both nodes have closed their unused connection. The peer still counts as connected, and the
   * next message opens another.
   */
  readonly idle?: true
  /**
   * The peer stores nothing: it is a [visiting
   * node](../operate/open-network.md#use-it-from-a-program), is on probation, or is leaving.
   */
  readonly visitor?: true
  /** The round-trip time, as measured on the connection. */
  readonly rttMs?: number
  /** Estimated from the coordinates of both nodes; absent if they are not known. */
  readonly estimatedRttMs?: number
  /** The peer's version of Halley. Absent if it has not been connected yet. */
  readonly version?: string
}

/** The size of the database after a compaction, and by how much it has shrunk. */
export interface Compacted {
  /** The size of the database after the compaction, in bytes. */
  readonly databaseBytes: number
  /** By how many bytes it has shrunk. */
  readonly freedBytes: number
}

/** See `halley hints`. */
export type HintsView = HintsState

/** See `halley ring`. */
export interface RingView {
  /** Into how many partitions the ring divides the keys. */
  readonly partitions: number
  /** The N for which the members' `homes` are counted: this node's N. */
  readonly copies: number
  /** Equal at nodes that have the same member records. */
  readonly digest: string
  /** Rounds of gossip since the start. */
  readonly gossipRounds: number
  /** The phase of this node's departure, if it is leaving. */
  readonly leaving?: 'storing' | 'telling' | 'moving' | 'gone'
  /** In the phase `moving`: the copies and hints that are still here. */
  readonly copiesLeft?: number
  /** In the order of their ids, including members that have left. */
  readonly members: readonly MemberView[]
}

export interface MemberView {
  /** The id of the member's node. */
  readonly id: string
  /** Whether it is a member now, or has left the ring. */
  readonly status: 'joined' | 'left'
  /** Its share of the partitions, relative to the weights of the other members. */
  readonly weight: number
  /** Its zone, if it has one. The homes of a key are spread over the zones. */
  readonly zone?: string
  /** The addresses at which it can be dialled. */
  readonly addresses: readonly string[]
  /** Whether it is the node that answers. */
  readonly self: boolean
  /** Whether this node considers the member up. */
  readonly up: boolean
  /** The member's version of Halley when it was last connected. Absent if it never was. */
  readonly version?: string
  /** How many partitions have it as their first node. */
  readonly first: number
  /** How many partitions have it among their first N nodes. */
  readonly homes: number
}
