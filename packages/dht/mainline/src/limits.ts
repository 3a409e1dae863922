// The limits of the Mainline DHT's packets, of its routing table (table.ts) and of its searches
// (search.ts).

// ── packets ──

/**
 * Largest packet that is read: a typical MTU. A put of BEP 44 has 1,000 bytes of value and about
 * 300 others.
 */
export const PACKET_BYTES = 1_472
/** Largest transaction id of a client, which is sent back to it. Most have two bytes (BEP 5). */
export const TRANSACTION_BYTES = 32

// ── the routing table and searches ──

/** Nodes in a bucket, and nodes in an answer (BEP 5). */
export const BUCKET_NODES = 8
/**
 * After this long without traffic, a node becomes questionable and an unchanged bucket is refreshed
 * (BEP 5).
 */
export const QUIET_MS = 15 * 60_000
/** Number of unanswered queries in a row that make a node bad. */
export const MAX_FAILURES = 2
/** Time to wait for the answer to one of our queries. */
export const QUERY_MS = 2_000
/** Our queries in flight: about 200 bytes each. */
export const MAX_QUERIES = 2_048
/** The most nodes that one search queries. */
export const SEARCH_NODES = 64
/** Nodes that one search asks at the same time. */
export const SEARCH_CONCURRENCY = 3
