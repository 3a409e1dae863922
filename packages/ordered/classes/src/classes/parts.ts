// The services that the implementation of classes (classes.ts) needs from its node: clients, key
// scans, the sandbox, a cache and clocks. A real node and a simulated one (halley-dht/testing) each
// provide them. The functions at the end make them easier to use.

import {
  type Client,
  errorOf,
  HalleyError,
  type ListedRows,
  type RowsOptions,
  type SignIn
} from '@halley/local-client'
import type {
  Caller,
  Failure,
  GetRequest,
  MethodRun,
  ObjectLimits,
  Sibling,
  Timer
} from '@halley/model'
import type { Invocation, ObjectsOptions, Outcome, Resumption, Waiting } from '@halley/objects'
import type { IndexAnswer, IndexQuestion, RoomQuery, RoomResult } from '@halley/order'
import type { Tally } from '../activity/tally.ts'

export interface ClassParts {
  readonly self: string
  /**
   * Clients for always-writable and for ordered objects. The latter may use reserved keys, such as
   * the catalog's.
   */
  readonly clients: { readonly plain: Client; readonly ordered: Client }
  readonly scanOrdered: Scan
  readonly scanPlain: Scan
  /** Lists one ordered object with its version, if it exists. */
  readonly findOrdered?: (key: string) => Promise<ScannedPage['objects']>
  /** Lists the rows of an ordered object, for a dry run. */
  readonly listRows?: (key: string, options?: RowsOptions) => Promise<ListedRows>
  /** What the node allows the timers and sends of an event, for a dry run. */
  readonly eventRules?: Partial<Pick<ObjectsOptions, 'timerLeastMs' | 'destinations'>>
  /** Warnings about the paths that the webhooks of a class cannot reach. */
  readonly closedPaths?: (name: string) => string[]
  /** Lists only the always-writable copies on this node's disk. */
  readonly scanOwn?: Scan
  /** Asks all groups about an index. */
  readonly askIndex?: (question: IndexQuestion) => Promise<IndexAnswer | Failure>
  /** @deprecated Ignored: every node sweeps what it may list. */
  readonly leavesSweeps?: boolean
  /** Whether the cluster has ordered objects. Asking does not create their Raft groups. */
  readonly hasGroups: () => Promise<boolean>
  /** Asks the other nodes whether most groups have a leader. Default: no. */
  readonly reachesMostGroups?: () => Promise<boolean>
  /** The other nodes that this one knows, and whether each is up. Default: none. */
  readonly others?: () => ReadonlyMap<string, boolean>
  /** Runs an invocation in this node's sandbox. */
  readonly evaluate: (invocation: Invocation) => Outcome | Waiting | Promise<Outcome | Waiting>
  /** If absent, query functions cannot run here. */
  readonly queries?: QueryParts
  /**
   * Whether no stranger can run a node, so that classes have the limits of deployed code. Default:
   * false.
   */
  readonly isPrivate?: boolean
  /**
   * On an open network: the limits of all code, and the nodes that may list all copies or read all
   * indexes.
   */
  readonly open?:
    | {
        readonly limits: ObjectLimits
        readonly exporters: readonly string[]
        readonly queriers?: readonly string[]
      }
    | undefined
  /**
   * Texts that survive a restart. A failed write only costs the next start a read over the network.
   */
  readonly cache: {
    read(name: string): string | undefined
    write(name: string, text: string | null): Promise<void>
  }
  /** Tells the other nodes that this one has a new revision of the catalog. */
  readonly announce: (revision: number) => void
  /** If absent, no room can be joined. */
  readonly rooms?: RoomServices
  /** Counts each call that has ended, with its duration. */
  readonly tally?: Pick<Tally, 'called'>
  /** Reports a failure of work in the background. */
  readonly warn: (message: string) => void
  /** The monotonic clock, in milliseconds. */
  readonly steady: () => number
  /** The time that most nodes agree on, whatever this machine's clock shows. */
  readonly wall: () => number
  /**
   * This machine's own wall clock. Only that shows at once that the machine has slept. Default:
   * `wall`.
   */
  readonly ownWall?: () => number
  /** Resolves early when the node stops. */
  readonly sleep: (ms: number) => Promise<void>
  readonly stopping: AbortSignal
}

/** What query functions need, which run at the client's node without passing its cores. */
export interface QueryParts {
  /** Like `evaluate`, but it logs, and continues a run that has waited. */
  run(asked: Invocation | Resumption): Outcome | Waiting | Promise<Outcome | Waiting>
  /** Default: the node has no identity provider. */
  readonly signIn?: SignIn | undefined
  /** Checks the caller's proof, if it has one, and adds the user. */
  prove(request: GetRequest, caller: Caller): Caller | Failure
  /** Is told what each run and each query costs, so that visitors pay for it. */
  readonly onPrice?: (run: MethodRun) => void
  /** The random numbers of runs derive from it. */
  readonly secret: string
}

/** What rooms need in addition (../rooms). */
export interface RoomServices {
  /** Asks the leader of a group. @throws HalleyError STOPPING */
  readonly ask: (group: number, query: RoomQuery) => Promise<RoomResult | Failure>
  /** The number of groups, if this node knows of them. */
  readonly groups: () => number | undefined
  /** Absent in a node without an identity provider. */
  readonly signIn?: SignIn | undefined
  /** @deprecated Ignored: every member of a cluster has rooms. */
  readonly hasOlderMember?: () => boolean
  /** Random bytes, for the id of a connection. */
  readonly random: (length: number) => Uint8Array
  readonly count: (name: 'roomGaps' | 'roomEmitsDropped' | 'roomJoinsRefused') => void
}

/**
 * One page of the cluster's objects whose keys have a prefix, in no particular order. A page may be
 * empty.
 * @param withTimers also lists each object's code and state, besides its timers (`ScannedPage`)
 */
export type Scan = (prefix: string, cursor?: string, withTimers?: boolean) => Promise<ScannedPage>

export type StoredVersion = Pick<Sibling, 'code' | 'state'> & Partial<Pick<Sibling, 'dot'>>

export interface ScannedPage {
  /**
   * Each object has the code hash of each sibling. `codes`, `timers` and `versions` are present at
   * least if `withTimers` was set.
   */
  readonly objects: readonly {
    readonly key: string
    readonly codeHashes: readonly string[]
    readonly codes?: readonly string[]
    readonly timers?: readonly Timer[]
    readonly versions?: readonly StoredVersion[]
  }[]
  /** Nodes that did not answer or refused, and groups that refused, as `group 3`. */
  readonly silent: readonly string[]
  /** The cursor of the next page, if there is one. */
  readonly next?: string | undefined
}

export function clientOf(
  { clients }: ClassParts,
  { ordered }: { readonly ordered: boolean }
): Client {
  return ordered ? clients.ordered : clients.plain
}

export function scannerOf(parts: ClassParts, { ordered }: { readonly ordered: boolean }): Scan {
  return ordered ? parts.scanOrdered : parts.scanPlain
}

/** Asks all groups about an index. @throws HalleyError */
export async function askGroups(
  { askIndex }: ClassParts,
  question: IndexQuestion
): Promise<IndexAnswer> {
  const answer = await askIndex?.(question)
  if (answer === undefined)
    throw new HalleyError('INDEX_UNSUPPORTED', 'this node cannot reach indexes')
  if ('code' in answer) throw errorOf(answer)
  return answer
}

/** All pages of the objects whose keys begin with `name/`, as those of a class's instances do. */
export async function* scan(list: Scan, name: string, cursor?: string, withTimers = false) {
  do {
    const page = await list(`${name}/`, cursor, withTimers)
    yield page
    cursor = page.next
  } while (cursor !== undefined)
}
