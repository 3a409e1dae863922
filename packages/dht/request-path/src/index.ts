// @halley/request-path: connects the cores into one node, and holds the request path. Start reading at request/plan.ts.
export {
  isGossip,
  type PeerVersions,
  Ring,
  type RingStart,
  ringStatusOf,
  type StoredVersions
} from '@halley/membership'
export * from '@halley/order'
export type { Collected, Collection, CopyCount, HintsState, MissingHomes, Verdict } from '@halley/replication'
export { describeWait } from '@halley/replication'
export { NODE_COUNTS, type NodeCount } from './counts.ts'
export type { Effect } from './effects.ts'
export { InputQueue } from './input-queue.ts'
export type { ClientInput, FinishedInput, Input } from './inputs.ts'
export { Node, type NodeInit } from './node.ts'
export { NODE_DEFAULTS, type NodeOptions, type Placement } from './options.ts'
export { groupName } from './ordered.ts'
export type { Way } from './request/plan.ts'
export { Proofs, proofOf, type Verifier } from './request/proofs.ts'
export type { StoredSources } from './source-exchange.ts'
export { DISK_HANGS_MS, type Symptom } from './stalls.ts'
export { undeliverable } from './undeliverable.ts'
export type { WatchCursor } from './watchers.ts'
