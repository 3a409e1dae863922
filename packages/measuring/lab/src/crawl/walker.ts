// The interface through which the crawler (crawl.ts) speaks a DHT's protocol, called a Walker.
// libp2p.ts implements it for kad-dht, and the BitTorrent package for Mainline.

/** An entry of a routing table. */
export interface Contact {
  readonly id: string
  readonly addresses: readonly string[]
}

/** Why a visit has not read a whole routing table. */
export interface Failure {
  readonly outcome:
    | 'TIMEOUT'
    | 'REFUSED'
    | 'NO_ROUTE'
    | 'OUT_OF_RANGE'
    | 'UNSUPPORTED_TRANSPORT'
    | 'DIAL_FAILED'
    | 'HANDSHAKE_FAILED'
    | 'NO_PROTOCOL'
    | 'BAD_ANSWER'
    | 'OTHER_ID'
    | 'TABLE_TOO_LARGE'
    | 'NO_ENTRIES'
    | 'OFFLINE'
    | 'STOPPED'
  /** The message of the error behind it. */
  readonly detail?: string
}

/** The packets or messages of one visit, which the walker counts. */
export interface Traffic {
  requests: number
  timeouts: number
}

export interface Nearest {
  /** The position that was asked for. */
  readonly target: Uint8Array
  readonly contacts: readonly Contact[]
}

/** A conversation with the node that has answered at an address. */
export interface Link {
  /** The id that the node itself has given. */
  readonly id: string
  /** Milliseconds until its first reply. */
  readonly ms: number
  readonly agent?: string | undefined
  /**
   * Asks for the contacts that are nearest to some target that shares at least `bits` leading bits
   * with `position`.
   */
  nearest(position: Uint8Array, bits: number): Promise<Nearest | (Failure & Partial<Nearest>)>
  close?(): Promise<void>
}

export interface Walker extends AsyncDisposable {
  /** Where the crawl begins. */
  readonly start: readonly { readonly address: string; readonly id?: string }[]
  /**
   * Set if the protocol's nodes may leave entries out of their answers. A small table then does not
   * prove that the network is small.
   */
  readonly withholding?: {
    /** The number of contacts in the answer of a node that knows enough of them, and hides none. */
    readonly fullAnswer: number
    /** An example of such nodes, as a clause for a warning. */
    readonly example: string
  }
  /** The name of the protocol, if it is negotiated with the first node that answers. */
  protocol?(): string | undefined
  /** The protocols among which `protocol` was chosen. */
  offered?(): readonly string[]
  /** A node's position in the key space. */
  positionOf(id: string): Uint8Array
  /** Why the crawler must not or cannot dial an address. */
  obstacleTo(address: string): Failure['outcome'] | undefined
  /** Whether the process can open more sockets, if each visit needs its own. */
  hasSpareSockets?(): boolean
  /**
   * Dials an address, and waits for the first answer.
   * @param isBrief gives up sooner, because an earlier visit has already waited for the full
   *   timeout
   */
  open(
    address: string,
    traffic: Traffic,
    signal: AbortSignal,
    isBrief?: boolean
  ): Promise<Link | Failure>
}
