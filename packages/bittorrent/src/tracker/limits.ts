// The limits of the HTTP and UDP trackers, each with its derivation. A client announces itself to join a swarm (the peers of a torrent),
// and scrapes to get the counts of swarms.

/** Seconds between the announcements of a peer. The object of a swarm drops a peer that is silent for one and a half times as long. */
export const INTERVAL_SECONDS = 1_800
/** Shortest time between two announcements that clients are asked to keep, in seconds. */
export const MIN_SECONDS = 60

/** Peers in an answer if the client does not ask for a number (BEP 3). */
export const PEERS_DEFAULT = 50
/** Maximum number of peers in an answer, by family: as many as fit into a UDP packet after 20 bytes of header (BEP 15). */
export const MAX_PEERS = { 4: 200, 6: 78 } as const

/** Maximum number of swarms in a scrape: as many as fit into a UDP packet (BEP 15). The HTTP tracker has the same limit. */
export const MAX_SCRAPES = 74

/** Announcements and scraped swarms per second: from one address, and from all; 10 seconds' worth may come at once. */
export const REQUEST_RATES = { address: 50, all: 50_000, burst: 10 } as const
/** Requests in progress: as many as one gateway accepts in two seconds. */
export const MAX_IN_FLIGHT = 20_000

/** Peer ids that are remembered: about 200 bytes each. */
export const MAX_PEER_IDS = 50_000

/** Lifetime of a connection id (BEP 15). */
export const CONNECTION_MS = 120_000
/** Maximum age of a connection id that counts as a round-trip time. A client that takes longer did not send its request at once. */
export const ROUND_TRIP_MS = 2_000

/** Largest HTTP header: a scrape has 74 info-hashes of 60 characters and a path. */
export const HEADER_BYTES = 8_192
/** Open connections of one HTTP tracker. */
export const MAX_CONNECTIONS = 10_000
/** Time for a client to send all headers. */
export const HEADERS_MS = 10_000
/** Time for a client to send the whole request. */
export const REQUEST_MS = 15_000
/** Interval at which these two are checked. */
export const CHECK_MS = 1_000
/** Time after which a client that reads no answers is disconnected: longer than any announcement takes. */
export const STALLED_MS = 60_000
/** Time that an idle connection is kept open. */
export const IDLE_MS = 5_000
/** Time for open requests to finish when the tracker stops. */
export const GRACE_MS = 5_000
