// What other packages may use of `@halley/network`. Files of this package import each other
// directly.

export { peerAddresses, webSocketOf } from './addresses.ts'
export {
  CLUSTER_NAME_CHARACTERS,
  isClusterName,
  NO_CLUSTER_ID,
  type StoredCluster
} from './cluster/greeting.ts'
export { MAX_SECRETS } from './cluster/secret.ts'
export { createIdentity, type Identity, identityFromKey, loadOrCreateIdentity } from './identity.ts'
export type { Channel, ChannelListener, Channels } from './libp2p/channels.ts'
export type {
  NodeLibp2p,
  PrivateKey,
  ServiceFactories,
  ServiceMap,
  TransportFactory
} from './libp2p/types.ts'
export { createLibp2pNetwork, type Libp2pNetworkOptions } from './network.ts'
export { nearest } from './overlay/nearest.ts'
export type { Lan } from './peers/lan.ts'
export type { ClusterView, Network, NetworkEvents, NodeId, PeerView, ReachView } from './port.ts'
