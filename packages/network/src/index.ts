// What other packages may use of `@halley/network`. Files of this package import each other directly.
export { SECRETS_AT_MOST } from './cluster/secret.ts'
export type { Kept } from './cluster/terms.ts'
export { isName, NAME_CHARACTERS, NO_ID } from './cluster/terms.ts'
export { createIdentity, type Identity, loadOrCreateIdentity } from './identity.ts'
export { createMemoryNetwork, type MemoryHub } from './memory.ts'
export { createLibp2pNetwork } from './network.ts'
export type {
  ClusterClash,
  ClusterView,
  Network,
  NetworkEvents,
  NodeId,
  PeerView,
  ReachView
} from './port.ts'
export { type Holder, Shares } from './shares.ts'
