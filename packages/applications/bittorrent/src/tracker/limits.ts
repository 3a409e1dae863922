// The limits of the trackers, each with its derivation. A client announces itself to join a swarm
// (the peers of a torrent), and scrapes to get the counts of swarms.

/** The intervals between announcements that an operator may choose. */
export const INTERVAL_SECONDS = { least: 1, most: 86_400 } as const
/** With `varyInterval`, the fraction by which an interval may be shorter or longer. */
export const INTERVAL_VARIATION = 0.1
/**
 * A peer expires after one and a half intervals, but not sooner than this: libtorrent waits five
 * minutes, whatever it is told.
 */
export const MIN_LIFETIME_MS = 450_000
/** Shortest time between two announcements that clients are asked to keep, in seconds. */
export const MIN_SECONDS = 60
/**
 * Seconds until a client should return: `fault` after a failure that the operator has to fix, and
 * at most `policy` after a refusal by the policy.
 */
export const RETRY_SECONDS = { fault: 300, policy: 1_800 } as const

/** Peers in an answer if the client does not ask for a number (BEP 3). */
export const PEERS_DEFAULT = 50
/**
 * Maximum number of peers in an answer, which is what libtorrent asks for. By UDP with IPv4, the
 * packet then has 1,248 bytes with its headers.
 */
export const MAX_PEERS = 200
/**
 * Maximum number of peers by UDP with IPv6, whose routers drop a packet that is too large. Every
 * path carries 1,280 bytes (RFC 8200). The headers of IPv6, UDP and BEP 15 take 40, 8 and 20 of
 * them, and a peer takes 18.
 */
export const MAX_UDP_PEERS_6 = 67
/** A larger total of a client's bytes is a counter that has overflowed: a petabyte. */
export const MAX_REPORTED_BYTES = 2 ** 50

/**
 * Maximum number of swarms in a scrape: as many as fit into a UDP packet (BEP 15). The HTTP tracker
 * has the same limit.
 */
export const MAX_SCRAPES = 74

/**
 * Announcements and scraped swarms per second: from one address, and from all; 10 seconds' worth
 * may come at once.
 */
export const REQUEST_RATES = {
  address: 50,
  all: 50_000,
  burst: 10,
  /**
   * A seedbox with 5,000 torrents: Transmission announces and scrapes each, and libtorrent
   * announces a hybrid one twice.
   */
  start: 10_000
} as const
/**
 * Requests in progress: as many as one gateway accepts in two seconds. One address may have 16,000.
 */
export const MAX_IN_FLIGHT = 20_000

/** Peer ids that are remembered: about 200 bytes each. */
export const MAX_PEER_IDS = 50_000

/** Addresses whose last key is remembered: about 200 bytes each. */
export const MAX_KEYED_ADDRESSES = 100_000

/** A full scrape of at least this size, which is 1,000 swarms, is reused for this time. */
export const FULL_SCRAPE_REUSE = { bytes: 70_000, ms: 60_000 } as const
/** For the rate limits, a full scrape counts as this many requests. */
export const FULL_SCRAPE_COST = 100

/**
 * Lifetime of a connection id. BEP 15 has one minute, but some clients keep theirs from one
 * announcement to the next.
 */
export const CONNECTION_MS = 2 * 3_600_000
/**
 * Maximum age of a connection id that counts as a round-trip time. A client that takes longer did
 * not send its request at once.
 */
export const ROUND_TRIP_MS = 2_000
export const TIMING = {
  /** Clients whose round-trip times are remembered, at 200 bytes each, and for how long. */
  clients: 50_000,
  keptMs: 15 * 60_000,
  /** Probes in flight, and how long each may take. */
  probes: 500,
  probeMs: 500,
  /** A new client's time is measured up to `samples` times, or until one is at most `shortMs`. */
  samples: 3,
  shortMs: 20
} as const

/** WebRTC offers of one announcement that are passed on. Clients send five or ten. */
export const MAX_OFFERS = 20
/** Largest offer or answer. A browser's has about 1 KB, and 150 bytes for each further address. */
export const SIGNAL_BYTES = 16_384

/** The WebSocket tracker. */
export const WEB = {
  /** Longest interval. Browsers find new peers only by announcing. */
  intervalSeconds: 120,
  /**
   * The time after which a browser expires if its gateway has crashed. A gateway renews its
   * browsers twice in that time.
   */
  lifetimeMs: 300_000,
  renewMs: 120_000,
  /** Open WebSockets: about 10 KB each. */
  connections: 50_000,
  /** A client is disconnected when so many of its requests were refused between two pings. */
  refusals: 5_000,
  messageBytes: 256 * 1_024,
  /** For the rate limits, a message counts as one request for each such part. */
  requestBytes: 2_048,
  /** Torrents on one connection. */
  swarms: 1_000,
  /** A client that leaves more bytes than this unread is disconnected. */
  unreadBytes: 1_024 * 1_024,
  /**
   * A client that has not answered a ping by the next one is disconnected. Proxies close a silent
   * connection after a minute.
   */
  pingMs: 30_000,
  /**
   * When another connection claims a client's peer id, the client has 3 s to answer a ping:
   * `probePolls` checks, `pollMs` apart.
   */
  probePolls: 30,
  pollMs: 100,
  /** An older offer or answer is dropped: WebTorrent gives up on an offer after 50 s. */
  signalMs: 60_000
} as const
