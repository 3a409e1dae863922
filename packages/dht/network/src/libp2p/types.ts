// The types of libp2p that programs see in the options of a node, and in `node.libp2p`.
import type { webcrypto } from 'node:crypto'
import type { Identify } from '@libp2p/identify'
import type {
  ConnectionGater,
  ContentRouting,
  Libp2p,
  NodeInfo,
  PeerRouting,
  ServiceMap,
  Transport,
  Upgrader
} from '@libp2p/interface'
import type { RandomWalk, TransportManager } from '@libp2p/interface-internal'
import type { KadDHTComponents } from '@libp2p/kad-dht'
import type { Ping } from '@libp2p/ping'

export type { PrivateKey, ServiceMap } from '@libp2p/interface'

/**
 * What libp2p gives to a factory. The package `libp2p` has this type too, but its declarations
 * include its classes, which stop compiling when a later version of its interfaces gains a method.
 */
export interface Components extends Omit<KadDHTComponents, 'ping'> {
  /** The name and version with which the node identifies itself. */
  nodeInfo: NodeInfo
  /** Adds encryption and multiplexing to new connections. */
  upgrader: Upgrader
  /** Finds random peers in the network. */
  randomWalk: RandomWalk
  /** Dials and listens with the node's transports. */
  transportManager: TransportManager
  /** Decides which connections are allowed. */
  connectionGater: ConnectionGater
  /** Finds the providers of content. */
  contentRouting: ContentRouting
  /** Finds peers by their ids. */
  peerRouting: PeerRouting
}

/** What `tcp()` or `memory()` returns. */
export type TransportFactory = (components: Components) => Transport

/** The built-in services that programs may use. */
type BuiltIn = {
  /** The service with which peers tell each other their addresses and protocols. */
  identify: Identify
  /** The service that measures the round trip to a peer. */
  ping: Ping
}

/** The type of the option `services` of createLibp2p. */
export type ServiceFactories<Services extends ServiceMap = ServiceMap> = {
  [Name in keyof Services]: (components: Components & BuiltIn & Services) => Services[Name]
}

export type NodeLibp2p<Services extends ServiceMap = ServiceMap> = Libp2p<BuiltIn & Services>

// libp2p's declarations use these types of browsers. Without them, a program with neither the
// library "dom" nor `skipLibCheck` would not compile, even if it never used libp2p.
declare global {
  interface EventInit {
    bubbles?: boolean
    cancelable?: boolean
    composed?: boolean
  }
  interface CustomEventInit<T> extends EventInit {
    detail?: T
  }
  interface AddEventListenerOptions extends EventListenerOptions {
    once?: boolean
    passive?: boolean
    signal?: AbortSignal
  }
  interface JsonWebKey extends webcrypto.JsonWebKey {}
}
