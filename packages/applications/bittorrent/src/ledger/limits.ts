// The limits of the ledger (ledger.ts), each with its derivation. The ledger replicates the
// trackers' tables through one log for each gateway. In a round, a gateway reads the other logs,
// applies a batch of changes, and writes its own log.

/**
 * Time between the starts of two rounds. A round costs the network about 2 ms of CPU, however many
 * changes it has.
 */
export const ROUND_MS = 20
/**
 * The rate of writes for changes of `commitLazily`: one every 20 s, with bursts of ten. So a
 * gateway with few clients still writes before it answers, and clients at different gateways find
 * each other at once.
 */
export const WRITE_RATE = { size: 10, gain: 1, everyMs: 20_000 } as const
/** Interval at which an idle gateway reads the logs of the others, and expires records. */
export const TICK_MS = 1_000
/**
 * The shorter interval while the gateway relays WebRTC offers and answers for browsers
 * (../tracker/web-tracker.ts).
 */
export const LISTENING_MS = 100
/** A round continues without the logs that it could not read within this time. */
export const READ_MS = 2_000
/**
 * How long a client waits for its round: less than the 5 s after which some clients give up, and
 * only briefly once a round has failed.
 */
export const PATIENCE_MS = { healthy: 4_000, failing: 500 } as const
/** Rows of each table that a tick checks for expiry, in about 3 ms. */
export const EXPIRY_ROWS = 100_000

/**
 * Each write replaces the log's head, which holds the latest records (log.ts). From this size on,
 * these records become a page instead.
 */
export const TAIL_BYTES = 16 * 1_024
/** Largest page. */
export const PAGE_BYTES = 256 * 1_024
/** Pages in one generation of a log: 16 GB at least. A head that claims more is damaged. */
export const MAX_PAGES = 2 ** 20

/**
 * A log is compacted when it has twice the size of the records that still count, plus this. At 100
 * announcements a second, that is every three hours, and adds a fifth to the bytes written.
 */
export const SLACK_BYTES = 64 * 1_024 * 1_024
/** A log is also compacted after this time, so that expired records leave it. */
export const COMPACT_MS = 4 * 3_600_000
/** Rows that a compaction visits in one round: about two pages. */
export const COMPACT_ROWS = 6_000

/** A gateway that writes renews its entry in the list of logs after this time. */
export const RENEW_MS = 5 * 60_000
/**
 * A log counts as active for this time after its entry was renewed, and is then read in every
 * round. The margin is for clocks that differ.
 */
export const ACTIVE_MS = 3 * RENEW_MS
/** Inactive logs are read at this interval, in case a partition has hidden their last records. */
export const DORMANT_MS = 60_000
/** After this time without a renewal, other gateways take over a log: the network's grace time. */
export const ABANDONED_MS = 7 * 86_400_000
