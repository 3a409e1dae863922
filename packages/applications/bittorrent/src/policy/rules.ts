// The interface through which the trackers and the DHT node consult the operator's policy, and its
// default settings. policy.ts implements it.

export interface Settings {
  /** Seconds between the announcements of a client. */
  readonly interval: number
  /** Clients need a key. */
  readonly private: boolean
  /** Only the torrents of the allow list are served. */
  readonly allowedOnly: boolean
  /** The Mainline node serves the trackers' swarms. */
  readonly joinDht: boolean
  /** A scrape without an info-hash lists all swarms. */
  readonly fullScrape: boolean
  /** Each interval is up to a tenth shorter or longer, at random. Absent while it is off. */
  readonly varyInterval?: boolean
}

export const DEFAULT_SETTINGS: Settings = {
  interval: 1_800,
  private: false,
  allowedOnly: false,
  joinDht: false,
  fullScrape: false
}

export interface Rules {
  readonly settings: Settings
  /**
   * Undefined once the policy is known. Until then nothing may be served, and requests wait for
   * this promise.
   * @param key if it is not valid here, the promise also waits for the keys that other gateways
   *   have just made
   * @throws BittorrentError SWARM_UNREACHABLE
   */
  loading(key?: string): Promise<void> | undefined
  admits(infoHash: Uint8Array): boolean
  stateOf(key: string): 'valid' | 'expired' | 'revoked' | 'unknown'
}

/** The rules of a network whose operator has set none. */
export const OPEN: Rules = {
  settings: DEFAULT_SETTINGS,
  loading: () => undefined,
  admits: () => true,
  stateOf: () => 'unknown'
}
