// @halley/node: the steps that start a real node. The other entries load neither libp2p nor LMDB.
export { steadyNow } from './driver/clock.ts'
export { handoverError, handoverFailed } from './driver/cluster/overlay.ts'
export { usableAddresses } from './driver/cluster/ring.ts'
export { publishPrice } from './driver/handlers/method-runs.ts'
export {
  type Credential,
  closedPaths,
  type DestinationOptions
} from './driver/webhooks/destinations.ts'
export { connect } from './start/connect.ts'
export { type Cores, createCores } from './start/create-cores.ts'
export { checkOptions } from './start/mistakes.ts'
export { type Closers, type Opened, openNode } from './start/open-node.ts'
export { type CreateNodeOptions, isConfined, withAddressLists } from './start/options.ts'
