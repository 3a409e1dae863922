// The limits of the store of swarms (keeper.ts), each with its derivation. A swarm is the set of
// peers of one torrent. It is stored in one Halley object, which splits into a tree of objects when
// it is full (swarm.ts). A view is the cached answer of one object.

/**
 * Milliseconds between two puts to the same object, by its level (swarm.ts), so that announcements
 * are batched. An object on a deeper level gets only a part of the announcements, so it waits
 * longer. The first one after a pause does not wait.
 */
export const GATHER_MS = [100, 400, 1_000, 1_000, 1_000] as const
/**
 * Announcements in one put. 250 of them use two thirds of an object's instructions if it already
 * has 900 peers.
 */
export const BATCH_PEERS = 250
/**
 * Puts in progress. Even an overloaded node accepts sixteen requests, and commits them together.
 */
export const MAX_CONCURRENT_PUTS = 16
/**
 * Pending announcements, for all swarms: about 200 bytes each, and five seconds of what a gateway
 * accepts.
 */
export const MAX_PENDING = 50_000
/** Time between two deferred puts while puts fail. */
export const OUTAGE_MS = 1_000

/**
 * The rate up to which a gateway counts as calm: ten a second, or a few percent of a core, and
 * bursts of 200. Beyond it, the puts of announcements are deferred (write-behind.ts), and gets of
 * unchanged swarms are skipped (shortcuts.ts). Puts and gets are counted separately.
 */
export const CALM_RATE = { size: 200, gain: 1, everyMs: 100 } as const
/** The deferred part of the queue (writes.ts). */
export const DEFERRED = {
  /** The most swarms with deferred puts: five minutes of puts at CALM_RATE. */
  swarms: 3_000,
  /**
   * The most deferred peers. All may belong to one swarm, and then have to fit into MAX_PENDING.
   */
  peers: MAX_PENDING / 2,
  /**
   * After its deferred put, a peer stays in the ledger's table for this long, until every view has
   * it.
   */
  overlapMs: 6_000
} as const

/** Time after which an object drops a peer that does not announce itself. */
export const SILENT_MS = 45 * 60_000
/**
 * Completed downloads that are remembered for that time, so that each is counted once: about 200
 * bytes each.
 */
export const MAX_COMPLETIONS = 50_000

/** A view older than this is still served, but the object is read again in the background. */
export const VIEW_MS = 1_000
/** A view older than this is served only during an outage. The client waits for a new one. */
export const VIEW_STALE_MS = 5_000
/** How long a client waits for a new view if the old one has peers. */
export const VIEW_WAIT_MS = 1_500
/**
 * Time before an object that failed is read again, so that many clients of the same swarm do not
 * overload it.
 */
export const FAILED_MS = 200
/**
 * How many seeds, and how many leechers, each read of an object asks for. Most clients want 50
 * peers, and some up to 200.
 */
export const VIEW_PEERS = 100
/**
 * Objects of a split swarm that are read in one refresh. A swarm of 100,000 peers has 273 objects,
 * which are all read within 35 s.
 */
export const VIEW_OBJECTS = 8
/** How many seeds, and how many leechers, of one swarm are kept to answer clients. */
export const OFFERED_PEERS = 1_000
/** Maximum age of the counts of a split swarm when a client asks for them. */
export const COUNTS_MS = 30_000

/**
 * Reads of objects that are queued or in progress, of which one address may cause 4,000. Beyond
 * this, a request for a swarm that is not in the cache fails with SWARM_BUSY.
 */
export const MAX_READS = 5_000
/**
 * Gets in progress: enough for 600 lookups a second if the replicas are 100 ms away. Those that the
 * node refuses as BUSY are retried.
 */
export const MAX_CONCURRENT_GETS = 64
/**
 * Swarms in the cache, counted separately for IPv4 and IPv6. The least recently used are dropped.
 */
export const MAX_SWARMS = 50_000
/** Peers in the cache, for all swarms: about 200 bytes each. */
export const CACHED_PEERS = 200_000
/**
 * How many times a swarm can split. On the last level there are 16^4 objects with 450 peers each,
 * which is about 30 million peers.
 */
export const MAX_LEVELS = 4
/** Number of objects into which a full one splits. */
export const MAX_BRANCHES = 16
