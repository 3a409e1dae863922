// The library: what an application sees of Halley.
import type { Storable } from '@halley/aso'
import type { Coordinate, InspectedResponse, ObjectLimits, Quorum, Usage, Value } from '@halley/model'
import type { ClusterView, ReachView } from '@halley/network'
import type { HintsState } from '@halley/node'
import type { RepairReport } from './adapters/operator-requests.ts'
import type { HalleyError } from './errors.ts'
import type { ExportedVersion, ExportPage } from './exports.ts'
import type { Timing } from './health/timings.ts'
import type { KeysOptions, KeysPage } from './keys.ts'

/** A running node, and through it the whole network. */
export interface HalleyNode {
  /** libp2p peer id. */
  readonly id: string
  /** Multiaddrs under which other nodes reach this one. */
  addresses(): string[]
  /**
   * Stores an object. With `code` it is active: `code` is an ES module whose default export holds its state and
   * handlers, and `value`, if given, sets properties of the state. Without, `value` is stored as it is.
   * @throws HalleyError REFUSED (by onPut or onUpdate), PRECONDITION_FAILED, WRITE_QUORUM_UNMET, CODE_INVALID, …
   */
  put<_T = Value>(key: string, options: PutOptions): Promise<WriteResult>
  /** The same for a value of your own type: a Date or a Map anywhere in it is an error that names the place. */
  put<T = Value>(key: string, options: PutOptions<Sent<T>>): Promise<WriteResult>
  /**
   * Sets a value, whatever was there before: it replaces all versions without code. Where there is an object with code, its onUpdate
   * decides, as for a put.
   * @throws HalleyError REFUSED also where the object has code but no onUpdate
   */
  set<_T = Value>(key: string, value: Value, options?: SetOptions): Promise<WriteResult>
  /** The same for a value of your own type. */
  set<T = Value>(key: string, value: Sent<T>, options?: SetOptions): Promise<WriteResult>
  /**
   * Gives an object new code. Its state stays: the new code's onUpgrade(previous) may change it. Where there is none, the object is made.
   * The node that has put the present code may always do so; through any other node the onUpdate of the object decides.
   */
  deploy(key: string, options: DeployOptions): Promise<WriteResult>
  /**
   * Reads an object: its onGet answers, or its state is the answer. An absent object is `found: false`, not an error.
   * @typeParam T what the application expects, as in `node.get<Todo>('todo')`. Nobody checks it: other programs may have put something else
   */
  get<T = Value, _P = unknown>(key: string, options?: GetOptions): Promise<GetResult<T>>
  /** The same with a payload of your own type. */
  get<T = Value, P = unknown>(key: string, options?: GetOptions<Sent<P>>): Promise<GetResult<T>>
  // No call comes to this one: `ReturnType` takes the last, and would be told of an unknown value.
  get<_T = Value, P = unknown>(key: string, options?: GetOptions<Sent<P>>): Promise<GetResult>
  /**
   * The states of an object: the present one at once, and then each later one soon after its write. States between may be missing, the last
   * one never is. The loop ends when the node stops, or when `signal` is aborted.
   * @throws HalleyError KEY_INVALID, …, when the loop begins
   */
  watch<T = Value, _P = Value>(key: string, options?: WatchOptions): AsyncGenerator<Change<T>, void, void>
  /** The same with a payload of your own type. */
  watch<T = Value, P = Value>(
    key: string,
    options?: WatchOptions<Sent<P>>
  ): AsyncGenerator<Change<T>, void, void>
  /** Deletes an object; its onDelete may veto. `found: false` where there was nothing. */
  delete<_P = Value>(key: string, options?: DeleteOptions): Promise<WriteResult & { readonly found: boolean }>
  /** The same with a payload of your own type. */
  delete<P = Value>(
    key: string,
    options?: DeleteOptions<Sent<P>>
  ): Promise<WriteResult & { readonly found: boolean }>
  /** The object's versions and replicas; never its state or source. */
  inspect(key: string): Promise<Inspection>
  /**
   * The sources of the object's code, one for each concurrent version; none where there is no object, or one without code.
   * @throws HalleyError REFUSED unless the object's state says `source: 'public'`
   */
  source(key: string): Promise<readonly ObjectSource[]>
  /**
   * What the object's handlers logged that ran at this node, and why those failed that did: the last 256 lines at most. Other nodes
   * are not asked.
   * @param after only what came after the line of this number
   */
  logs(key: string, after?: number): Logged
  /**
   * The keys that this node has copies of, in pages. Other nodes are not asked: they may have objects that this one has not.
   * @throws HalleyError KEY_INVALID, REQUEST_INVALID
   */
  keys(options?: KeysOptions): Promise<KeysPage>
  /** The nodes responsible for a key, nearest first. */
  lookup(key: string): Promise<string[]>
  /**
   * Makes the copies of one key whole, or without a key begins to compare all that this node holds with the other homes.
   * Both happen by themselves in time.
   */
  repair(key?: string): Promise<RepairReport>
  /**
   * The objects of the whole network, a page at a time. Writes continue meanwhile: each object is as it was when its page was read.
   * @param next the `next` of the page before
   */
  export(next?: string): Promise<ExportPage>
  /** The same for one object. There is no further page. */
  exportOne(key: string): Promise<ExportPage>
  /**
   * The database of this node as it is when the first bytes are read, for `saveCopy`. Whoever stops early has to call `return`, as `for…of`
   * does.
   */
  copy(): Generator<Uint8Array, void>
  /**
   * Gives the disk space of deleted objects back. The node continues serving meanwhile.
   * @throws HalleyError COMPACTION_REFUSED, and then nothing has changed
   */
  compact(): Promise<Compacted>
  /**
   * Stores an object from an export in place of what is there. No handler runs.
   * @returns no versions if all had expired, and nothing was written
   * @throws HalleyError PRECONDITION_FAILED with `ifAbsent`, if there is an object
   */
  import(
    key: string,
    versions: readonly ExportedVersion[],
    options?: { readonly ifAbsent?: boolean }
  ): Promise<WriteResult>
  peers(): PeerView[]
  /**
   * Where this node is in the network, learnt from measured round trips: the distance of two coordinates is the round trip to be
   * expected between their nodes (see `distance`). Absent until the first one is measured.
   */
  coordinates(): Coordinate | undefined
  status(): Status
  /** How long the parts of requests have taken since the start: commits to the disk, answers of other nodes, runs of handlers. */
  timings(): readonly Timing[]
  /** Whether objects lack copies, and whether another node may be stopped: counted now, together with the other nodes. */
  health(): Promise<HealthView>
  /** Whether a load balancer should send requests to this node. */
  readiness(): Readiness
  /**
   * Before a stop: `readiness` says from now on that the node is not ready, and requests are still served. Resolves when load balancers
   * have had time to notice: after `ms`, or by default after 10 s if `readiness` was asked in the last minute, and otherwise at once.
   */
  drain(ms?: number): Promise<void>
  /** The ring as this node sees it; absent where keys are placed in the overlay. */
  ring(): RingView | undefined
  /** For whom this node keeps copies until they are back; the homes with the most copies come first, at most 100 of them. */
  hints(): HintsView
  /**
   * Leaves the ring for good: resolves when others know it and all that was here is with its new homes, which may take as long
   * as copying it does; the node then only waits to be stopped. With the id of another member: removes that one, which is gone
   * for good.
   * @throws HalleyError RING_ABSENT, MEMBER_UNKNOWN, LAST_MEMBER
   */
  leave(member?: string): Promise<void>
  /** Resolves when this node has left the ring for good, whoever asked for it. */
  readonly departed: Promise<void>
  /** Leaves for now: everything acknowledged stays on the disk. Idempotent. */
  stop(): Promise<void>
}

/**
 * A value that is sent, of a type of the application's own. An interface is none of the compiler's `Value`s, since others could add
 * properties to it. The overloads that take a `Value` are there for functions that know no more of theirs. All overloads of a method have
 * equally many type parameters: only then does the compiler tell a test double's functions the types of their arguments.
 */
type Sent<T> = (Storable<T> & {}) | null

/** Where a request comes from, if not from the node itself. */
interface Asked {
  /** The client's IP address, for the handlers' `caller.address`. */
  readonly address?: string
  /** Proves who the user of the client is, for the handlers' `caller.user`: see docs/client.md. Default: there is none. */
  readonly proof?: string
  /**
   * The name of the request in logs: up to 64 printable ASCII characters. This node logs a named request if the network fails it.
   * Default: none.
   */
  readonly requestId?: string
  /** Somebody will look for the request in the logs, so that each node logs it, unless there are very many. Default: false. */
  readonly traced?: boolean
  /**
   * Names the request for [retries](client.md#retries), with up to 255 printable ASCII characters: a retry with the same key gets the first
   * answer. Default: none.
   */
  readonly idempotencyKey?: string
  /** Whose key it is, if the program serves several clients. Equal keys in different scopes name different requests. Default: none. */
  readonly idempotencyScope?: string
  /**
   * With a key: milliseconds since the first attempt, 0 for that one. A retry that says so fails with TIMEOUT if nobody knows whether an
   * earlier attempt took effect. Default: such a retry is carried out.
   */
  readonly elapsedMs?: number
}

/**
 * What has to hold for a put or a delete to be carried out. The object's coordinator looks and writes in one event; where it does not hold
 * nothing is written, no handler runs, and the error is PRECONDITION_FAILED. An object that was deleted or has expired is not there.
 */
interface Conditional extends Asked {
  /** Aborted when nobody waits for the result any more. The write is then not made if it has not begun, and the error is TIMEOUT. */
  readonly signal?: AbortSignal
  /**
   * The object is still as the answer with this context showed it, or with one of these; `*`: there is an object. A write whose context
   * matched supersedes all that is there.
   */
  readonly ifMatch?: string | readonly string[]
  /** The object is not as any answer with one of these contexts showed it; `*`: there is no object. */
  readonly ifNoneMatch?: string | readonly string[]
}

export interface PutOptions<T = Value> extends Conditional {
  /** JavaScript: a module whose default export is the object, with its state and handlers. */
  readonly code?: string
  /** Of the code, as `signCode` makes it: an operator answers for it. */
  readonly signature?: string
  /** What to store; with `code`, properties that are laid over the state of the module. */
  readonly value?: T
  /** From an earlier answer: the versions that this put supersedes. */
  readonly context?: string
  /** Copies of the object, at most 20. Default: as the node has it. */
  readonly n?: number
  /** Copies that a read waits for, at most `n`. Default: as the node has it, or `n` if that is less. */
  readonly r?: number
  /** Copies that a write waits for, at most `n`. Default: as the node has it, or `n` if that is less. */
  readonly w?: number
  /** Lifetime: milliseconds, or text such as `8h`, at most ten years. Default: for ever. For `set`, `keep` leaves it as it is. */
  readonly ttl?: number | string
  /** As for a get: over other code the put is not made. It needs an object that is there. */
  readonly pin?: string
  /** The put changes an object that is there. Where there is none nothing is made, and the error is NOT_FOUND. */
  readonly update?: boolean
  /** There is no object under the key: the same as `ifNoneMatch: '*'`. */
  readonly ifAbsent?: boolean
}

/** As for a put. */
export type SetOptions = Omit<PutOptions, 'code' | 'signature' | 'value' | 'context'>

export interface DeployOptions extends Conditional, Pick<PutOptions, 'signature' | 'pin' | 'update'> {
  /** JavaScript: a module whose default export is the object, with its state and handlers. */
  readonly code: string
  /** Nothing is written: the result has the `value` that the state would have. */
  readonly dryRun?: boolean
}

export interface GetOptions<T = Value> extends Asked {
  /** The handlers' `caller.payload`. */
  readonly payload?: T
  /**
   * The hash of the code that the object is expected to have. Where it has other code, no handler runs, and the error PIN_MISMATCH
   * says which it has.
   */
  readonly pin?: string
  /**
   * How long to wait for a later reply, `60s` or milliseconds, at most ten minutes. The object is given a `caller.capability`; if
   * its onGet returns nothing, the answer is what it passes to `comet.reply(capability, data)` later, in whichever event. Rejects
   * with NO_REPLY when the time is over.
   */
  readonly wait?: string | number
}

export interface WatchOptions<T = Value>
  extends Pick<GetOptions<T>, 'payload' | 'pin' | 'address' | 'proof'> {
  /** Ends the loop when it is aborted. */
  readonly signal?: AbortSignal
}

/** A state of a watched object, as a get answers it. `found: false`: there is none, or it was deleted, or has expired. */
export interface Change<T = Value> extends GetResult<T> {
  /** The object, or the network, answers with this error at present. The rest is the state before. The loop continues. */
  readonly error?: HalleyError
}

export interface ObjectSource {
  readonly version: string
  /** SHA-256 in hex: what a pin names. */
  readonly hash: string
  readonly source: string
}

export interface LogLine {
  /** Grows from line to line, also over restarts of the node as long as its clock does. */
  readonly seq: number
  /** Milliseconds since the epoch, by the node's clock, when the handler had come to its end. */
  readonly at: number
  /** What happened to the object: `get`, `put`, `timer` and so on. */
  readonly event: string
  /** As the object wrote it: it may hold any character. */
  readonly text: string
  /** The handler failed, and this is why. */
  readonly failed?: true
}

export interface Logged {
  readonly lines: readonly LogLine[]
  /** Of what came after the line that was named, the first lines are gone: there were too many. */
  readonly lost: boolean
}

export interface DeleteOptions<T = Value> extends Conditional {
  /** The handlers' `caller.payload`. */
  readonly payload?: T
  /** From an earlier answer: only the versions that it showed are deleted. */
  readonly context?: string
}

export interface Answer {
  /** Opaque; pass it to the put or delete that follows from this answer. */
  readonly context: string
  /** What handlers spent: instructions exactly; steps rounded up to a power of two, at least 1,024 where a handler ran. */
  readonly usage: Usage
  /** The node that coordinated. */
  readonly coordinator: string
}

export interface GetResult<T = Value> extends Answer {
  readonly found: boolean
  /** The reply: of the only version, or of the latest by dot where there are siblings. */
  readonly value?: T
  /** The version's name. */
  readonly version?: string
  /** All replies, where concurrent versions exist: the application decides, and puts with the context. */
  readonly siblings?: readonly { readonly value: T; readonly version: string }[]
}

export interface WriteResult extends Answer {
  /** The versions that were made; none where the object kept itself as it was. */
  readonly versions: readonly string[]
  /** Of a put with a signature: whether the node that stored it knows the operator. If not, the object is an ordinary one. */
  readonly signed?: boolean
  /** What the object answered, with `comet.answer`. */
  readonly value?: Value
  /** Of a put: SHA-256 of the code that the object has now. Absent: it has none. */
  readonly code?: string
  /** Of a put with code: the object has not taken it, and runs its former code. */
  readonly codeKept?: true
  /** Of a put: all versions that are there now, if there are several concurrent ones. */
  readonly concurrent?: readonly string[]
}

/** See `halley inspect`. */
export type Inspection = Omit<InspectedResponse, 'ok' | 'op' | 'context' | 'usage'> & {
  readonly context: string
  /** Those of the node that was asked. */
  readonly limits?: ObjectLimits
}

export interface PeerView {
  readonly id: string
  readonly addresses: readonly string[]
  readonly connected: boolean
  /** The connection goes through another node, because neither of the two can dial the other. */
  readonly relayed?: true
  /** As measured on the connection. */
  readonly rttMs?: number
  /** As the coordinates of both say; absent where they are not known. */
  readonly estimatedRttMs?: number
  /** Of Halley. Absent: the node was not connected yet. */
  readonly version?: string
}

export interface Status {
  readonly id: string
  readonly addresses: readonly string[]
  readonly placement: 'xor' | 'ring'
  /** The cluster of the node, and whether the node fits into it. */
  readonly cluster?: ClusterView
  /** The names of the cluster that [users](client.md#users) sign requests for. Absent: it has no id yet. */
  readonly audience?: readonly string[]
  /** Whether other nodes can dial this one, and what it relays for nodes that cannot be dialled. */
  readonly reach?: ReachView
  readonly quorum: Quorum
  /** The limits of objects with code at this node. */
  readonly limits?: ObjectLimits
  readonly programs: ProgramsView
  readonly peers: number
  /** Absent until a round trip is measured. */
  readonly coordinates?: Coordinate
  /** By how much this machine's clock is ahead of those of most nodes, or behind them where it is negative. Absent: less than a minute. */
  readonly clockAheadMs?: number
  /** What an operator should know at present, a sentence each, such as a disk that refuses writes. */
  readonly warnings: readonly string[]
  /** As counted last. Absent: not yet. */
  readonly copies?: CopiesView
  /** Absent: the database is in memory. */
  readonly disk?: DiskView
  readonly records: number
  readonly uptimeMs: number
  /** Requests and operations in progress, and hints kept for others. */
  readonly load: Readonly<Record<string, number>>
  /** What objects take, at this moment, of what they may. */
  readonly budgets: BudgetsView
  /** Counted since the start. */
  readonly counters: Readonly<Record<string, number>>
}

/** How many copies objects have. Of up to 64 nodes all objects are counted, otherwise those of which this node has a copy. */
export interface CopiesView {
  /** Those that were deleted in the last days are among them. */
  readonly objects: number
  /** How many objects lack one copy, how many two, and so on. */
  readonly short: readonly number[]
  /** The share of the keys that could not be counted, from 0 to 1, because nodes did not answer. */
  readonly unknown: number
  /** When all copies will be there, if the repair continues as in the last minute. Absent: there is none, or it cannot finish. */
  readonly repairedInMs?: number
  /** Other nodes that refuse writes, and so get no copies. Absent: none. */
  readonly refusing?: readonly RefusingNode[]
}

export interface RefusingNode {
  readonly node: string
  /** Such as `its disk is full`. */
  readonly cause: string
}

/** The size of the database after a compaction, and by how much it has shrunk. */
export interface Compacted {
  readonly databaseBytes: number
  readonly freedBytes: number
}

export interface DiskView {
  readonly databaseBytes: number
  /** Bytes that this node may still use on the disk of its data folder. */
  readonly freeBytes: number
}

/** See `halley health`. */
export interface HealthView {
  /** `12 objects have one copy less than they should; repaired in about 40 s` */
  readonly summary: string
  readonly copies: CopiesView
  /** Why no further node may be stopped now, a sentence each. Empty: one may. */
  readonly beforeStop: readonly string[]
  /** As in the status. */
  readonly warnings: readonly string[]
}

export interface Readiness {
  readonly ready: boolean
  /** Why not, a sentence each. */
  readonly reasons: readonly string[]
}

/** Which version of Halley nodes run, and which forms of messages and records they read: see docs/wire.md. */
export interface ProgramsView {
  readonly version: string
  readonly forms: number
  /** The latest form that this node and the others read. Later ones are not used. */
  readonly readByAll: number
  /** The members of the ring, or else the connected nodes: how many of them run what. Without a version: they were never met. */
  readonly others: readonly { readonly version?: string; readonly forms?: number; readonly nodes: number }[]
}

/** What objects take of what they may at a node: see docs/operating.md. */
export interface BudgetsView {
  /** Objects, and owners, whose handlers are refused now. */
  readonly objectsOverBudget: number
  readonly ownersOverBudget: number
  /** Of the bucket of the node's share for handlers: 0, nothing, to 1, all; more where it is overdrawn. */
  readonly shareUsed: number
  /** Bytes that all objects take up here, and which part that is of what they may. */
  readonly storedBytes: number
  readonly storageUsed: number
  /** Owners whose objects have no room left. */
  readonly ownersFull: number
}

/** See `halley hints`. */
export type HintsView = HintsState

/** See `halley ring`. */
export interface RingView {
  readonly partitions: number
  /** Copies of an object that the members' `homes` are counted for: this node's N. */
  readonly copies: number
  /** Equal at nodes that know the same of the members. */
  readonly digest: string
  /** Rounds of gossip since the start. */
  readonly gossipRounds: number
  /** Where this node's departure is, if it is leaving. */
  readonly leaving?: 'storing' | 'telling' | 'moving' | 'gone'
  /** While it moves what it holds: copies, and hints of copies, that are still here. */
  readonly copiesLeft?: number
  /** In the order of their ids, those that left among them. */
  readonly members: readonly MemberView[]
}

export interface MemberView {
  readonly id: string
  readonly status: 'joined' | 'left'
  readonly weight: number
  readonly zone?: string
  readonly addresses: readonly string[]
  readonly self: boolean
  /** Whether this node reckons with it: its own judgement. */
  readonly up: boolean
  /** Of Halley, when it was connected last. Absent: it never was. */
  readonly version?: string
  /** Partitions of which it is the first node, and of which it is one of the first N. */
  readonly first: number
  readonly homes: number
}
