// The numeric options of the network in one table, with default, bounds and meaning. The types, the defaults and the check of the bounds
// are derived from it.
//
// Times are in milliseconds and their names end in `Ms`. Sizes are in bytes and their names end in `Bytes`.
import { type Bounds, NODE_OPTIONS } from '@halley/model'
import { NetworkError } from './errors.ts'

interface Row {
  readonly default: number
  readonly min: number
  readonly max: number
  readonly meaning: string
}

function fromNodeOption(row: { default: number; range: Bounds; text: string }): Row {
  return { default: row.default, min: row.range[0], max: row.range[1], meaning: row.text }
}

export const NETWORK_OPTIONS = {
  maxFrameBytes: { default: 1 << 20, min: 64, max: 1 << 26, meaning: 'largest frame, sent or received' },
  maxQueuedBytes: {
    default: 8 << 20,
    min: 1024,
    max: 1 << 30,
    meaning: 'room for frames that wait for one peer; what exceeds it is undeliverable'
  },
  dialTimeoutMs: {
    default: 5_000,
    min: 50,
    max: 120_000,
    meaning: 'time to find an address, dial, encrypt and open a stream, all together'
  },
  settleTimeoutMs: {
    default: 5_000,
    min: 100,
    max: 60_000,
    meaning: 'if both nodes opened a stream: how long the losing one may take to end before it is aborted'
  },
  redialFirstMs: {
    default: 250,
    min: 10,
    max: 60_000,
    meaning: 'pause after the first failed dial; it doubles with each further failure'
  },
  redialMaxMs: {
    default: 10_000,
    min: 10,
    max: 600_000,
    meaning: 'longest pause between two dials to a lost peer'
  },
  forgetAfterMs: {
    default: 60_000,
    min: 100,
    max: 86_400_000,
    meaning:
      'a lost peer is forgotten when dials to it have failed for this long; until then closest() counts it'
  },
  abandonAfterMs: {
    default: 3_600_000,
    min: 100,
    max: 86_400_000,
    meaning: 'a lost peer is redialled for this long; bootstrap addresses are redialled forever'
  },
  joinTimeoutMs: {
    default: 5_000,
    min: 0,
    max: 120_000,
    meaning:
      'a start waits this long for another node and the first lookup; then the node starts alone and keeps trying'
  },
  lookupTimeoutMs: { default: 5_000, min: 50, max: 120_000, meaning: 'longest time for one lookup' },
  refreshMs: {
    default: 60_000,
    min: 100,
    max: 86_400_000,
    meaning: 'after this long, what is known of a region of the key space is renewed in the background'
  },
  maxConnections: {
    default: 1_000,
    min: 8,
    max: 65_535,
    meaning:
      'most connections, of which one address may open four fifths; libp2p closes some if there are more'
  },
  keptConnections: {
    default: 48,
    min: 0,
    max: 65_535,
    meaning: 'with xor placement, idle connections are closed while there are more than this many'
  },
  idleMs: { default: 15_000, min: 50, max: 86_400_000, meaning: 'a connection is idle after this long' },
  maxInboundPerSecond: {
    default: 1_000,
    min: 1,
    max: 1_000_000,
    meaning: 'most inbound connections per second from one address; nodes on one machine share an address'
  },
  maxHalfOpen: {
    default: 256,
    min: 1,
    max: 65_535,
    meaning:
      'most inbound connections that are not admitted yet; a further one replaces the oldest of its address'
  },
  handshakeTimeoutMs: { default: 5_000, min: 100, max: 60_000, meaning: 'time for an inbound handshake' },
  relayConnections: fromNodeOption(NODE_OPTIONS.relay),
  relayBytesPerSecond: fromNodeOption(NODE_OPTIONS.relayBytes),
  heartbeatMs: {
    default: 30_000,
    min: 1_000,
    max: 600_000,
    meaning:
      'time between pings on each connection; they measure rttMs, and find peers that vanished silently'
  }
} as const satisfies Record<string, Row>

export type NetworkOptionName = keyof typeof NETWORK_OPTIONS
export type NetworkTuning = Record<NetworkOptionName, number>

/** Fills in the defaults. @throws NetworkError BAD_OPTION if a value is out of bounds */
export function tuned(given: Partial<Record<NetworkOptionName, number | undefined>>): NetworkTuning {
  const tuning = {} as NetworkTuning
  for (const [name, row] of Object.entries(NETWORK_OPTIONS) as [NetworkOptionName, Row][]) {
    const value = given[name] ?? row.default
    if (!(value >= row.min && value <= row.max)) {
      const message = `${name} is ${value}; it must be between ${row.min} and ${row.max}`
      throw new NetworkError('BAD_OPTION', message, { option: name, value })
    }
    tuning[name] = value
  }
  return tuning
}
