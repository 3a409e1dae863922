// @halley/node/cores: connects the cores into one node. It also exports what a driver needs from
//   each core. Start reading at node.ts.
export {
  isGossip,
  type PeerVersions,
  Ring,
  type RingStart,
  ringStatusOf,
  type StoredVersions
} from '@halley/membership'
export * from '@halley/order'
export type {
  Collected,
  Collection,
  CopyCount,
  HintsState,
  MissingHomes,
  StuckAtNode,
  Verdict
} from '@halley/replication'
export { describeWait } from '@halley/replication'
export {
  DISK_HANGS_MS,
  type Placement,
  Proofs,
  proofOf,
  refusedWatch,
  type StoredSources,
  type Symptom,
  type Verifier,
  type WatchCursor,
  type Way
} from '@halley/request-path'
export { NODE_COUNTS, type NodeCount } from './counts.ts'
export type { Effect } from './effects.ts'
export { InputQueue } from './input-queue.ts'
export type { ClientInput, FinishedInput, Input } from './inputs.ts'
export { Node, type NodeInit } from './node.ts'
export { NODE_DEFAULTS, type NodeOptions } from './options.ts'
export { groupName } from './ordered.ts'
export { undeliverable } from './undeliverable.ts'
