// The limits of the node in BitTorrent's Mainline DHT, each with its derivation. An address is
// "proven" once it has shown that it receives our packets, and so was not forged (proofs.ts).
import { PEERS_PER_ADDRESS } from '../address-limit.ts'

// ── packets ──

/** Largest packet that is sent (BEP 32). Only an item of BEP 44 may need a larger one. */
export const ANSWER_BYTES = 1_024

// ── proofs of addresses (proofs.ts, tokens.ts) ──

/** Lifetime of the secret for tokens (BEP 5). Tokens of the previous secret are accepted, too. */
export const TOKEN_SECRET_MS = 5 * 60_000
/**
 * How long an answer larger than its query waits for the client to prove its address: a round trip
 * between continents.
 */
export const PROOF_MS = 300
/** Answers that wait for a proof, for all addresses together. */
export const MAX_WAITING = 2_048
/** Answers that wait for the proof of one address. */
export const MAX_WAITING_PER_ADDRESS = 32
/**
 * Answers per second that are sent in full to unproven addresses, because shortening would leave
 * nothing of them: items, samples and filters. Read-only nodes need these, since they cannot prove
 * their addresses. So a forger can direct 1,000 bytes per second at one victim, and 200,000 at all
 * victims together.
 */
export const UNPROVEN = { address: 1, all: 200, burst: 10 } as const
/** Answers of this size are sent to any address: an error, or an id with an IPv6 address. */
export const SHORT_BYTES = 72
/** Time for which an address counts as proven. */
export const PROVEN_MS = 15 * 60_000
/** Time after which an address that did not answer its ping is pinged again. */
export const MUTE_MS = 60_000
/**
 * Addresses that are remembered as proven, as silent, or for a rate limit: about 100 bytes each.
 */
export const MAX_ADDRESSES = 50_000
/**
 * Pings per second to unproven addresses, each of which may have several nodes. This bounds the
 * traffic that a forger can reflect at others.
 */
export const CHALLENGES = { address: 10, all: 500, burst: 1 } as const

// ── the other gateways (other-gateways.ts, nearest.ts) ──

/** Addresses of other gateways that are pinged, twice a minute each. */
export const GATEWAY_ADDRESSES = 128
/**
 * Places for gateways among the eight nodes of an answer. The other three let a lookup continue,
 * since clients ask three nodes at a time.
 */
export const NAMED_GATEWAYS = 5

// ── proximity (round-trips.ts, proximity.ts) ──

/** Pings in a row to a new client. */
export const FIRST_PINGS = 3
/** Pings to one client while its address counts as proven. */
export const MAX_PINGS = 8
export const PROXIMITY = {
  /** A host is near a gateway up to this round-trip time, which covers about 2,500 km. */
  nearMs: 40,
  /**
   * Neighbours' round-trip times to a far gateway differ by their access links, and mostly by less
   * than this.
   */
  similarMs: 6,
  /** A swarm of up to this many other peers is offered whole. */
  smallSwarm: 8,
  /** Time after which a client gets other random peers, in case its own have left. */
  orderMs: 5 * 60_000,
  /** Measured peers of one swarm: those that were announced last. Each request sorts them. */
  peersPerSwarm: 1_000,
  /** Measured peers of one swarm at one public address. */
  peersPerAddress: PEERS_PER_ADDRESS,
  /**
   * Measured peers of all swarms: up to 800 bytes each. The least recently used swarms are dropped.
   */
  peers: 100_000
} as const

/** Lookups for the announcements that clients have made elsewhere (follow-ups.ts). */
export const FOLLOW_UPS = {
  /**
   * Time before each try. A client announces itself when its own lookup has ended, which takes 1 to
   * 15 s.
   */
  waitMs: 2_000,
  tries: 8,
  /** Two lookups a second, each of at most SEARCH_NODES queries. */
  rate: { size: 10, gain: 2, everyMs: 1_000 },
  /** Swarms, and clients of each, that are remembered: about 300 bytes for a client. */
  swarms: 2_000,
  clients: 50
} as const

// ── rate limits ──
// Requests per second from one address, and from all. `burst` seconds' worth may come at once.

/**
 * `start` is the largest burst of one address (../rates.ts): a seedbox that starts with 5,000
 * torrents.
 */
export const ANNOUNCEMENTS = { address: 20, all: 20_000, burst: 10, start: 5_000 } as const
/** Puts of items. Each verifies a signature, and is a durable write. */
export const PUTS = { address: 5, all: 2_000, burst: 10 } as const
/** Gets of items. Each reads a quorum. */
export const GETS = { address: 50, all: 5_000, burst: 10 } as const
/**
 * Lookups that an overloaded gateway refuses with an error while it is behind with reading: a few
 * percent of a core. It ignores further ones.
 */
export const REFUSALS = { size: 500, gain: 1, everyMs: 5 } as const
/** Announcements in progress: as many as one gateway accepts in two seconds. */
export const ANNOUNCEMENTS_IN_FLIGHT = 20_000
/** Gets and puts of items in progress, of which one address may have 1,000. */
export const ITEMS_IN_FLIGHT = 1_250

// ── contents of answers ──

/** Largest value of an item (BEP 44). */
export const ITEM_BYTES = 1_000
/** Largest salt of an item (BEP 44). */
export const SALT_BYTES = 64
/** Info-hashes in a sample (BEP 51). */
export const SAMPLES = 20
/** Swarms from which a sample is drawn, in about 20 ms. */
export const SAMPLED_SWARMS = 50_000
/** Lifetime of a sample, in seconds (BEP 51). */
export const SAMPLE_SECONDS = 60
/**
 * Lifetime of a sample that has all info-hashes. It is not 0, because making a sample passes over
 * all cached swarms.
 */
export const MIN_SAMPLE_MS = 1_000
/**
 * Peers from which the filters of BEP 33 are made, approximately. With more peers the estimate is
 * useless.
 */
export const FILTER_PEERS = 6_000
/** Lifetime of cached filters. Making those of a large swarm takes 10 ms. */
export const FILTER_MS = 10_000
/** Swarms whose filters are cached: 512 bytes each. */
export const FILTERED_SWARMS = 1_000
