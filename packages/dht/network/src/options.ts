// The numeric options of the network in one table, with their defaults and bounds. The types and
// the check are derived from it.
//
// Times are in milliseconds and their names end in `Ms`. Sizes are in bytes and their names end in
// `Bytes`.
import { BUCKET_SIZE } from '@halley/membership'
import { type Bounds, FORGET_MS, NODE_OPTIONS } from '@halley/model'
import { NetworkError } from './errors.ts'

export const NETWORK_OPTIONS = {
  /** The largest frame, sent or received. */
  maxFrameBytes: { default: 1 << 20, range: [64, 1 << 26] },
  /** The room for frames that wait for one peer. What exceeds it is undeliverable. */
  maxQueuedBytes: { default: 8 << 20, range: [1024, 1 << 30] },
  /**
   * The time to find an address, dial, encrypt and open a stream, all together. Longer while the
   * node is starved of CPU (libp2p/timeouts.ts).
   */
  dialTimeoutMs: { default: 5_000, range: [50, 120_000] },
  /**
   * If both nodes opened a stream: how long the losing one may take to end before it is aborted.
   */
  settleTimeoutMs: { default: 5_000, range: [100, 60_000] },
  /** The pause after the first failed dial. It doubles with each further failure. */
  redialFirstMs: { default: 250, range: [10, 60_000] },
  /** The longest pause between two dials to a lost peer. */
  redialMaxMs: { default: 10_000, range: [10, 600_000] },
  /**
   * A lost peer is forgotten when dials to it have failed for this long. Until then `closest`
   * counts it.
   */
  forgetAfterMs: { default: FORGET_MS, range: [100, 86_400_000] },
  /** A lost peer is redialled for this long. Bootstrap addresses are redialled forever. */
  abandonAfterMs: { default: 3_600_000, range: [100, 86_400_000] },
  /**
   * A start waits this long for another node and the first lookup. Then the node starts alone and
   * keeps trying.
   */
  joinTimeoutMs: { default: 5_000, range: [0, 120_000] },
  /** The longest time for one lookup. */
  lookupTimeoutMs: { default: 5_000, range: [50, 120_000] },
  /** After this long, what is known of a region of the key space is renewed in the background. */
  refreshMs: { default: 60_000, range: [100, 86_400_000] },
  /**
   * The most connections, of which one address may open four fifths: enough for a thousand laptops,
   * also through a proxy. libp2p closes some if there are more.
   */
  maxConnections: { default: 1_280, range: [8, 65_535] },
  /** With xor placement, idle connections are closed while there are more than this many. */
  keptConnections: { default: 48, range: [0, 65_535] },
  /**
   * With at most this many homes, all are connected, and the UDP ports on loopback are left to the
   * programs.
   */
  smallNetwork: { default: BUCKET_SIZE, range: [0, 65_535] },
  /** A connection is idle after this long. */
  idleMs: { default: 15_000, range: [50, 86_400_000] },
  /**
   * The most inbound connections per second from one address. Nodes on one machine share an
   * address.
   */
  maxInboundPerSecond: { default: 1_000, range: [1, 1_000_000] },
  /**
   * The most inbound connections that are not admitted yet. A further one replaces the oldest of
   * its address.
   */
  maxHalfOpen: { default: 256, range: [1, 65_535] },
  /** The time for an inbound handshake. */
  handshakeTimeoutMs: { default: 5_000, range: [100, 60_000] },
  relayConnections: NODE_OPTIONS.relay,
  relayBytesPerSecond: NODE_OPTIONS.relayBytes,
  /**
   * The time between pings on each connection. They measure `rttMs`, and find peers that vanished
   * silently.
   */
  heartbeatMs: { default: 30_000, range: [1_000, 600_000] }
} as const satisfies Record<string, { default: number; range: Bounds }>

export type NetworkOptionName = keyof typeof NETWORK_OPTIONS
export type NetworkTuning = Record<NetworkOptionName, number>

/** Fills in the defaults. @throws NetworkError BAD_OPTION if a value is out of bounds */
export function tuned(
  given: Partial<Record<NetworkOptionName, number | undefined>>
): NetworkTuning {
  const tuning = {} as NetworkTuning
  for (const name of Object.keys(NETWORK_OPTIONS) as NetworkOptionName[]) {
    const value = given[name] ?? NETWORK_OPTIONS[name].default
    const [min, max] = NETWORK_OPTIONS[name].range
    if (!(value >= min && value <= max)) {
      const message = `${name} is ${value}; it must be between ${min} and ${max}`
      throw new NetworkError('BAD_OPTION', message, { option: name, value })
    }
    tuning[name] = value
  }
  return tuning
}
