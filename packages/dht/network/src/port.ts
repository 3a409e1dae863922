// The interface through which the rest of Halley uses a network: a "port", in the sense of ports
// and adapters.
//
// There are two implementations, one over libp2p (`network.ts`) and one in memory for tests
// (`test/memory.ts`). Both pass the same tests (`test/conformance.ts`). The port is small on
// purpose. It sends frames of bytes to nodes, finds the nodes nearest to a key, and tells which
// nodes are connected. Requests, deadlines and retries belong to the packages above.
//
//     const listen = ['/ip4/0.0.0.0/tcp/0']
//     const network = await createLibp2pNetwork({ privateKey, listen, events })
//     const [nearest] = await network.closest('greeting', 3)
//     network.send(nearest, frame)    // returns at once; the answer arrives in events.onFrame
import type { ClosestOptions, QuorumSettings } from '@halley/membership'
import type { Neighbour } from '@halley/model'
import type { MismatchKind, MismatchText } from './cluster/greeting.ts'
import type { NetworkError } from './errors.ts'

/** A libp2p peer id in base58btc (`12D3Koo…`). The network in memory takes any string. */
export type NodeId = string

export interface Network {
  readonly self: NodeId

  /** The multiaddrs at which others can dial this node, each with `/p2p/<self>` at the end. */
  addresses(): string[]

  /**
   * Queues one frame and returns at once. Never throws. The caller must not change the bytes
   * afterwards, because they are not copied.
   *
   * Frames to one peer arrive in the order in which they were sent, and never twice. Only those of
   * more than 65,000 bytes may be overtaken. Frames may be lost when a connection breaks.
   * `onUndeliverable` reports those that were not sent, or were sent along with a handshake that
   * failed. Any other frame in flight is not reported, and that is why requests have deadlines. A
   * frame to `self` arrives through `onFrame`. An empty frame is a receipt (peers/slow-lines.ts),
   * which the peer does not pass on.
   *
   * @param rest the end of the frame, if it is in memory of its own. Frames to several peers can
   *   share it.
   * @returns false if too many bytes wait for the peer already. The frame is not sent then, and not
   *   reported.
   */
  send(to: NodeId, frame: Uint8Array, rest?: Uint8Array): boolean

  /**
   * The `count` nodes nearest to the key, nearest first. This node may be one of them. Nearness is
   * the XOR distance to SHA-256(key).
   *
   * The answer comes at once if the nodes around the key are known. Otherwise it takes a lookup,
   * which ends after `lookupTimeoutMs`. Never rejects: if a lookup fails, the answer consists of
   * the nodes that are known.
   */
  closest(key: string, count: number, options?: ClosestOptions): NodeId[] | Promise<NodeId[]>

  /**
   * Adds to a list from `closest` the nodes that would be in it if they had answered this node
   * lately.
   */
  withSilent?(key: string, list: readonly NodeId[]): NodeId[]

  /**
   * Another node says that the peer can be dialled at these multiaddrs. They are tried when there
   * is a frame for the peer.
   */
  learn(peer: NodeId, addresses: readonly string[]): void

  /** The Halley nodes that this node knows, without itself. */
  peers(): PeerView[]

  /** The nodes from which `closest` chooses, this one included. */
  neighbours(): Neighbour[]

  /**
   * How many neighbours this node has heard of in its join, but not reached. It is a full bucket if
   * the node could not ask, and infinite while no bootstrap node has answered. Absent for a network
   * in memory.
   */
  readonly unmet?: number

  /**
   * A number that changes when `unmet` or the homes in `peers` or `neighbours` do, so that a caller
   * can skip work. It also changes every minute, so that the caller sees changes of their other
   * fields. Absent for a network in memory.
   */
  readonly revision?: number

  /**
   * Calls the watcher whenever `revision` may be about to change, except that `unmet` may also fall
   * as time passes. Absent for a network in memory.
   */
  watch?(watcher: () => void): void

  /**
   * Makes this node a home, or a visiting node, which `closest` and `neighbours` leave out at all
   * nodes. Absent for a network in memory.
   */
  setStoring?(stores: boolean): void

  /**
   * Looks for nodes that have joined near this one without telling it. Absent for a network in
   * memory.
   */
  explore?(): void

  /** The cluster of this node. Absent for a network in memory. */
  cluster?(): ClusterView

  /**
   * Each peer that was lately refused as too old, or as a node of another cluster. Absent for a
   * network in memory.
   */
  refusedPeers?(): ClusterClash[]

  /** The outcome of the last dial of each bootstrap address. Absent for a network in memory. */
  readonly bootstrapDials?: ReadonlyMap<string, string>

  /** Whether others can dial this node, and what it relays. Absent for a network in memory. */
  reach?(): ReachView
  /** `ReachView.cutOffFrom` alone, because `reach` costs too much for every health check. */
  readonly cutOffFrom?: IpFamily | undefined
  /**
   * Whether this node has yet to get an address that others can dial, as right after a start behind
   * NAT.
   */
  readonly awaitsAddress?: boolean
  /**
   * Whether this node has peers on other machines, and they can dial it neither directly nor
   * through a relay.
   */
  readonly isLocalOnly?: boolean
  /** A UDP port at which the lookups of other nodes should arrive, and do not. */
  readonly closedUdpPort?: number | undefined
  /** The UDP ports that this node wants, and another program has. */
  readonly takenUdpPorts?: readonly number[]

  /**
   * Closes everything. Frames that still wait for connected peers get a moment to arrive. No
   * callback is called any more. May be called again.
   */
  stop(): Promise<void>
}

export interface PeerView {
  readonly id: NodeId
  /** If this node has dialled the peer, the address at which it answered comes first. */
  readonly addresses: string[]
  readonly connected: boolean
  /**
   * The two nodes need no connection at present. The peer still counts as connected, and the next
   * message opens one.
   */
  readonly idle?: true
  /** The connection goes through another node, because neither of the two can dial the other. */
  readonly relayed?: true
  /** The peer takes part without storing. */
  readonly visitor?: true
  /** The round trip time of the last heartbeat in milliseconds, if there was one. */
  readonly rttMs?: number
}

export interface ClusterView {
  /**
   * Undefined until the node has met others, or has given up waiting for them. `none`: its data
   * folders have no id.
   */
  readonly id?: string
  /** The name of the cluster, if it has one. */
  readonly name?: string
  /** Whether other nodes have to know the secret. Undefined if this node has none. */
  readonly secret?: 'optional' | 'required'
  /** With a secret: how many connected nodes have not proved that they know it. */
  readonly withoutSecret?: number
  /** Why this node does not coordinate requests: its settings do not match the cluster's. */
  readonly misfit?: string
}

export type IpFamily = 'IPv4' | 'IPv6'

/** Whether others can dial a node. */
export interface ReachView {
  /** Whether other nodes can dial this one. */
  readonly reachable: 'yes' | 'no' | 'unknown'
  /** The same for each IP version. It is unknown while no peer is connected in that version. */
  readonly byIpVersion?: Readonly<Record<IpFamily, ReachView['reachable']>>
  /** The address at which a node elsewhere has tried to dial this one. */
  readonly at?: string
  /** The nodes through which others reach this one. */
  readonly relays: readonly NodeId[]
  /** What this node relays for others. */
  readonly relaying: RelayView
  /** The router's response to the port forwarding request. Absent if none was made. */
  readonly upnp?: string
  /**
   * There are nodes with only this IP version. This node lacks it, and no node that has both relays
   * between them.
   */
  readonly cutOffFrom?: IpFamily
}

/** What a node does for others that cannot be dialled. */
export interface RelayView {
  /** The maximum number of connections that are relayed at a time. */
  readonly connections: number
  /** The most bytes that are relayed in a second. */
  readonly bytesPerSecond: number
  /** Nodes that others reach through this one. */
  readonly clients: number
  /** Connections that are relayed now. */
  readonly relayed: number
  /** The bytes that were relayed since the node started. */
  readonly relayedBytes: number
  /** Clients and connections that were refused. */
  readonly refused: number
}

/** A peer that was refused, or whose cluster settings differ from this node's. */
export interface ClusterClash extends MismatchText {
  readonly peer: NodeId
  readonly clash: MismatchKind
}

/**
 * Callbacks of the code that created the network. If `onFrame` throws, the sender's connection ends
 * as a fault. The others must not throw.
 */
export interface NetworkEvents {
  /**
   * A frame has arrived. It is a view of a receive buffer of up to 64 KB, to which nobody writes
   * any more. So it is safe to keep it. But each frame keeps its whole buffer in memory: copy small
   * frames that you keep for long.
   */
  onFrame(from: NodeId, frame: Uint8Array): void
  /**
   * A peer that speaks Halley is connected. Called once until the matching `onDisconnected` or
   * `onParted`. `agent` is its agent string.
   */
  onConnected(peer: NodeId, agent: string): void
  /** The last connection to the peer is gone. */
  onDisconnected(peer: NodeId): void
  /**
   * Called instead of `onDisconnected` if both nodes have closed their connection as idle, or are
   * visiting nodes. The next frame opens another.
   */
  onParted?(peer: NodeId): void
  /**
   * A home without a connection has answered a lookup, and is new or has another agent string. It
   * counts like a peer that has parted.
   */
  onSighted?(peer: NodeId, agent: string): void
  /**
   * A connected peer, or this node, has become a home or a visiting node. Also called when a
   * visiting node connects.
   */
  onRole?(node: NodeId, stores: boolean): void
  /** This many frames to this peer were not sent. `reason` is that of the last one. */
  onUndeliverable(peer: NodeId, frames: number, reason: NetworkError): void
  /** Another part of a large frame was sent to the peer, or received from it. */
  onProgress?(peer: NodeId): void
  /**
   * Bytes of any stream are on a slow line to or from the peer, or have arrived through a relay or
   * in a handshake. Frames may wait behind more of them.
   */
  onDelayed?(peer: NodeId): void
  /**
   * The TCP ports on which the node listens, in the order of the addresses in `listen`. Called
   * once, before any peer is connected.
   */
  onListening?(ports: readonly number[]): void
  /**
   * A bootstrap address that has never answered has failed again, and this node is still alone.
   * Called once for each address.
   */
  onBootstrapFailed?(address: string, reason: string): void
  /**
   * A DNS lookup has failed. The name's connection or listener works, but serves neither hole
   * punching nor lookups by UDP.
   */
  onNameFailed?(failure: Error): void
  /**
   * The socket for hole punching could not be opened, or its library could not be loaded. Called
   * once.
   */
  onPunchUnavailable?(cause: string): void
  /** A UDP port could not be opened. Called again without a cause when it is open. */
  onUdpPortTaken?(port: number, cause: string | undefined): void
  /** A peer broke the protocol, and its connection was closed. */
  onFault?(fault: NetworkError): void
  /**
   * The embedding program's stream handler, or its topology (libp2p's listener for the peers of a
   * protocol), has thrown. The connection stays open.
   */
  onHandlerFailed?(failure: NetworkError): void
  /**
   * A peer's cluster settings do not match. Called once for each peer and reason, and again if the
   * mismatch recurs after ten minutes.
   */
  onMismatch?(clash: ClusterClash): void
  /**
   * Called with a reason when other nodes would no longer see this node's writes, and with
   * undefined when they would again.
   */
  onExcluded?(reason: string | undefined, outvotedBy?: QuorumSettings): void
}
