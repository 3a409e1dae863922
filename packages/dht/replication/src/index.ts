// @halley/replication: the core for quorum reads and writes, hinted handoff and anti-entropy. Start
//   reading at replication.ts.
export type { BackgroundInput, ComparisonState } from './background.ts'
export type { Check } from './coordinate/short-reads.ts'
export { REPLICATION_COUNTS, type ReplicationCount } from './counts.ts'
export type { StuckAtNode } from './duties/stuck-peers.ts'
export type { Collected, Collection, ReplicationEffect } from './effects.ts'
export type { HintsState } from './hints/handoff.ts'
export { inBatches } from './import/batches.ts'
export type { ExtraCopies, LeaseAnswer } from './leases/extra-copies.ts'
export { REPLICATION_DEFAULTS, type ReplicationOptions } from './options.ts'
export type { Verdict } from './owned/verifier.ts'
export {
  isAmongFirst,
  type PreferenceList,
  type Standings,
  TRUSTED_MEMBERS
} from './preference-lists.ts'
export type { CopyCount } from './repair/copy-count.ts'
export { describeWait, type MissingHomes } from './repair/missing-homes.ts'
export { LEFT_NOTICE } from './repair/outages.ts'
export type { Copy, Damage, Store } from './replica/copy.ts'
export type { StorageState } from './replica/stored-bytes.ts'
export { Replication, type ReplicationInit } from './replication.ts'
export type { SeenVersions } from './watch/copy-summary.ts'
