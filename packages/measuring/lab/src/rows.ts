// The rows that an experiment's run reports: one for each lookup, and one for each node. They are
// the same for all three runners (the overlay model, whole simulated nodes and real processes), so
// results/ can process them alike.

import type { Settings } from './experiment/settings.ts'
import type { DataSummary } from './overlay/data-file.ts'

/** One lookup, or one request for an object. Times are milliseconds since the start of the run. */
export interface LookupRow {
  /**
   * The lookup's number in the run, from 0 in order of start. Lookups overlap, and rows are written
   * in order of completion.
   */
  readonly lookup: number
  /** When it began. */
  readonly at: number
  /** What was asked for. */
  readonly kind: 'lookup' | 'get' | 'put'
  /** The asking node's number. */
  readonly from: number
  /** The key's position in the overlay, in hexadecimal. */
  readonly key: string
  /** Whether it has succeeded. */
  readonly ok: boolean
  /** How long it took, in milliseconds. */
  readonly ms: number
  /** The hops to the answer. 0 if the requester is among the closest nodes. */
  readonly hops: number
  /**
   * NaN (`null` in files) if a real node does not report it. The same applies to `timeouts` and to
   * a node's `served`.
   */
  readonly requests: number
  /** Requests that got no answer. */
  readonly timeouts: number
  /** The latency divided by that of the direct path to the node that answered, if known. */
  readonly stretch?: number
  /**
   * How many of the `wanted` nodes were found. Those are the live nodes that are really nearest to
   * the key, or the object's holders.
   */
  readonly found: number
  /** How many nodes it should have found. */
  readonly wanted: number
  /** Nodes that hold the object at the end of a get, if these are not the `wanted`. */
  readonly holders?: number
  /** Why it failed. */
  readonly error?: string
  /** For a get: how many acknowledged puts its answer lacks. */
  readonly missed?: number
  /** For a get: how many concurrent versions its answer has. */
  readonly versions?: number
  /**
   * With whole simulated nodes: whether an acknowledged put of the object was on no node's disk
   * when the request ended.
   */
  readonly isLost?: boolean
  /** For a get that a program answered: the numbers in the answer. */
  readonly numbers?: readonly number[]
  /**
   * For a get that a program answered: the round trips from the asking node to the nodes that the
   * answer names, in milliseconds.
   */
  readonly named?: readonly number[]
  /** The metrics of a user's protocol, by name. */
  readonly own?: Readonly<Record<string, number>>
  /** For a crawl: the node's addresses. */
  readonly addresses?: readonly string[]
  /** For a crawl: what came of the visits to the node's addresses. */
  readonly outcome?: string
}

/** One node's traffic and routing table, at the end of the run or when it left. */
export interface NodeRow {
  /** The node's number in the run. */
  readonly node: number
  /** The node's position in the overlay, in hexadecimal. */
  readonly id: string
  /** How long it was online while it was measured. */
  readonly ms?: number
  /** The session lengths that an observer measured. */
  readonly seen?: readonly number[]
  /** Requests that it answered. */
  readonly served: number
  /** The bytes that it has sent. */
  readonly sentBytes: number
  /** The bytes that it has received. */
  readonly receivedBytes: number
  /** How many entries its routing table has in each bucket. */
  readonly entries: readonly number[]
  /** How many of the entries in each bucket are stale. */
  readonly stale: readonly number[]
  /** For a crawl: the entries by bucket that may be stale or not. */
  readonly unchecked?: readonly number[]
  /**
   * Set if its routing table was not measured. `entries` and `stale` are then empty, and count in
   * no metric.
   */
  readonly isTableUnknown?: true
  /**
   * How many of the nodes that are truly nearest to it are in its routing table: of k, or of its
   * leaf set.
   */
  readonly near?: number
  /**
   * How many nodes have it in their routing tables at the end of the run. Absent if it has left
   * before.
   */
  readonly known?: number
  /** Objects that it holds. Absent if there are none. */
  readonly stored?: number
  /**
   * The node's share of the key space, as a multiple of the mean. Absent if it has left, or is
   * responsible for no keys.
   */
  readonly keys?: number
  /** The relative error of its round-trip estimates. Absent if it has no network coordinates. */
  readonly misjudged?: number
  /** Instructions that handlers executed on this node. Absent if the objects have no program. */
  readonly instructions?: number
  /** The metrics of a user's protocol, by name. */
  readonly own?: Readonly<Record<string, number>>
  /** For a crawl: the node's addresses. */
  readonly addresses?: readonly string[]
  /** For a crawl: the software that the node says it runs. */
  readonly agent?: string
}

/** One request of a lookup. Recorded only while a run is being traced. */
export interface StepRow {
  /** When the answer came, or when the asking node gave up. */
  readonly at: number
  /** The number of the lookup, as in its LookupRow. */
  readonly lookup: number
  /** The sender, if it passed the lookup on and expected no answer. */
  readonly passedBy?: number
  readonly to: number
  readonly id: string
  /** The round-trip time, or undefined if the request timed out. */
  readonly ms?: number
  /** The nodes that the answer named, and how many of them were nearer than all known before. */
  readonly named: number
  readonly nearer: number
  readonly isAdversary?: true
}

/** A node that a lookup should have found, for `why`. */
export interface WantedRow {
  readonly lookup: number
  readonly node: number
  readonly id: string
  /** Whether the lookup ended with this node in its result. */
  readonly found: boolean
  /** Whether the asking node, or an answer, had named it. */
  readonly named: boolean
  /**
   * Why it was missed, if the steps do not show that. `left`: during the lookup. `displaced`: it
   * holds the object, but others are responsible for the key. `successors`: the nearest node that
   * was reached has a wrong list of successors.
   */
  readonly cause?: 'left' | 'displaced' | 'successors'
}

export type Cell = number | string | boolean | null

/** One row that an object has measured. */
export interface ObjectRow {
  readonly object: number
  /** When the lab collected it, since the start of the run. */
  readonly collectedMs: number
  readonly cells: Readonly<Record<string, Cell>>
}

/** Similar failures, with the message of the first. */
export interface FailureRow {
  /** The event whose handler failed, or `collect` if the lab could not read an object. */
  readonly event: string
  readonly code: string
  readonly message: string
  readonly count: number
  readonly objects: number
}

/** What the objects of a run with a program have done. */
export interface ObjectResults {
  readonly rows: readonly ObjectRow[]
  /**
   * The share of the objects that the last collection has read. Absent if the run collects nothing.
   */
  readonly collected?: number
  /** How many objects once answered with none of the rows that they had before. */
  readonly withGaps: number
  /** The most frequent first. */
  readonly failures: readonly FailureRow[]
  readonly hasAllFailures: boolean
  /** In a running network: the date at which the run began, and whether it was interrupted. */
  readonly began?: string
  readonly isPartial?: boolean
  /** The objects of a partial run are still there, and the same command continues it. */
  readonly isOpen?: boolean
}

/** What a runner reports its rows to. */
export interface Recorder {
  lookup(row: LookupRow): void
  node(row: NodeRow): void
  /** Set only while steps are traced: at the start of a run, and when `why` repeats one. */
  readonly step?: (row: StepRow) => void
  /**
   * Set only when `why` repeats a run. Receives the `wanted` nodes of each lookup, nearest first,
   * before its LookupRow.
   */
  readonly wanted?: (row: WantedRow) => void
  /** Called at the end of a run with a program. */
  readonly objects?: (results: ObjectResults) => void
  /** Reports why the run's results cannot be trusted. */
  readonly warn?: (text: string) => void
  /** Reports what the run has taken from a data file. */
  readonly read?: (summary: DataSummary) => void
  /** The share of the run that is done, from 0 to 1. */
  progress(share: number): void
}

/**
 * Executes one run. For simulated runs, the same settings and seed give the same rows in the same
 * order.
 */
export type Runner = (
  settings: Settings,
  seed: number,
  recorder: Recorder,
  signal: AbortSignal
) => Promise<void>

export const UNKNOWN_TABLE = { entries: [], stale: [], isTableUnknown: true } as const

/** The columns of a NodeRow that describe a routing table. */
export function countByBucket<Contact>(
  contacts: Iterable<Contact>,
  bucketOf: (contact: Contact) => number,
  isStale: (contact: Contact) => boolean
): Pick<NodeRow, 'entries' | 'stale'> {
  const entries: number[] = []
  const stale: number[] = []
  for (const contact of contacts) {
    const bucket = bucketOf(contact)
    while (entries.length <= bucket) {
      entries.push(0)
      stale.push(0)
    }
    entries[bucket] = (entries[bucket] as number) + 1
    if (isStale(contact)) stale[bucket] = (stale[bucket] as number) + 1
  }
  return { entries, stale }
}

/** Rows have three decimals, which are enough, and keep the lines short. */
export function rounded(value: number): number {
  return Math.round(value * 1_000) / 1_000
}
