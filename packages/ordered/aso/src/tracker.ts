// The type of an object that chooses the peers for each BitTorrent client
// (docs/more/tracker-objects.md).

/**
 * An object that chooses the peers for each client of the BitTorrent gateways.
 * @typeParam Own its state, of which each gateway has a copy for each swarm, and its helpers
 */
export type TrackerObject<Own extends object = object> = Own & {
  /** Makes `onGet` run for each client. */
  readonly perClient: true
  /**
   * Also measures `rttMs` for clients of the HTTP tracker, with a TCP handshake at the port that
   * they announce. Default: false.
   */
  readonly probe?: boolean
  /** Returns the peers to offer, best first. */
  onGet(caller: {
    /** The client that asks, and the peers to choose from. */
    readonly payload: TrackerRequest
  }): readonly Pick<TrackerPeer, 'ip' | 'port'>[]
} & ThisType<Own>

/**
 * A `TrackerObject` that may also ask for a sample of the peers, set the interval, and refuse a
 * client.
 * @typeParam Own its state, of which each gateway has a copy for each swarm, and its helpers
 */
export type TrackerPolicy<Own extends object = object> = Own &
  Pick<TrackerObject, 'probe'> & {
    /** Makes `onGet` run for each client. */
    readonly perClient:
      | true
      | {
          /**
           * The most peers of each IP version that `onGet` gets, from 0 to 1,000. Default: 1,000.
           */
          readonly sample?: number
          /** Needless: a refusal always keeps a client out of the swarm. */
          readonly strict?: true
          /** Needless: `onGet` always gets the peers of both IP versions. */
          readonly dualStack?: true
        }
    /** Decides what the client is told. */
    onGet(caller: {
      /** The client that asks, and the peers to choose from. */
      readonly payload: TrackerRequest
    }): TrackerAnswer
  } & ThisType<Own>

/**
 * The peers to offer, best first, or the reason to refuse the client. `interval` is the seconds
 * until the client should return.
 */
export type TrackerAnswer =
  | ReturnType<TrackerObject['onGet']>
  | {
      /** The peers to offer, best first. */
      readonly peers: ReturnType<TrackerObject['onGet']>
      /** The seconds until the client should return. */
      readonly interval?: number
    }
  | {
      /** The reason why the client is refused. */
      readonly refuse: string
      /** The seconds until the client should return. */
      readonly interval?: number
    }

/** The payload of a tracker object's `onGet`. */
export interface TrackerRequest {
  /** In hex. */
  readonly infoHash: string
  /** The client that asks. */
  readonly client: TrackerClient
  /**
   * Up to 1,000 other peers of each IP version, or the declared sample, in random order. Those of
   * the client's version come first, unless it asks by HTTP over IPv6.
   */
  readonly peers: TrackerPeer[]
}

/** A BitTorrent client that asks for peers. */
export interface TrackerClient extends Omit<TrackerPeer, 'sharedBits'> {
  /** The most peers that it will be sent. */
  readonly wanted: number
  /** How it asks. */
  readonly protocol: 'dht' | 'udp' | 'http'
}

/** A member of a BitTorrent swarm. */
export interface TrackerPeer {
  /** Such as `192.0.2.1` or `2001:db8::1`. */
  readonly ip: string
  /** The port that it has announced. A client that asks the DHT has the port that it sends from. */
  readonly port: number
  /** Whether it has said that it has the whole download. */
  readonly seed: boolean
  /** Its round-trip time to this gateway in milliseconds, if that is known. */
  readonly rttMs?: number
  /**
   * How many leading bits its address shares with the client's: 24 or more in the same /24, and 0
   * if its IP version is another.
   */
  readonly sharedBits: number
}
