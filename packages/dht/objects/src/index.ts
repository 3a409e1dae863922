// @halley/objects: the core that runs each object's events in order, and decides what handlers may
//   do. Start reading at objects.ts.
export { DEBT_KINDS, type Debt } from './budgets/debts.ts'
export { priceOf } from './budgets/price.ts'
export type { SpendingState } from './budgets/spending.ts'
export type * from './calls.ts'
export { callRefusal } from './calls.ts'
export { OBJECTS_COUNTS } from './counts.ts'
export type { CallEffect, ObjectsEffect } from './effects.ts'
export { nextUpgradeRun } from './events/class-upgrade.ts'
export { withRecordedChanges } from './events/crdt.ts'
export { NOT_UPGRADED } from './events/instance.ts'
export * from './events/migration-progress.ts'
export {
  NO_CALLS,
  NO_LOCAL,
  OWN_QUORUM,
  replicaRefusal,
  SEVERAL_VERSIONS
} from './events/ordered.ts'
export { checkSends, ONLY_ORDERED } from './events/outbox.ts'
export { withNewNames } from './events/renames.ts'
export { checkTimers, firstTimers, timersFull } from './events/timers.ts'
export * from './events/upgrade-plan.ts'
export * from './invocation.ts'
export {
  HANDLER_NAMES,
  misspeltCode,
  misspeltHandler,
  REPLICATION_OPTIONS
} from './misspelt-code.ts'
export { Objects } from './objects.ts'
export { OBJECTS_DEFAULTS, type ObjectsOptions } from './options.ts'
export {
  isRead,
  type ReadTarget,
  requestOfRead,
  seenRead,
  versionToRetry
} from './read-requests.ts'
export {
  EARLY_READ,
  nestedRead,
  OPEN_NETWORK,
  READ_STEPS,
  resultOfRead,
  usageOfRead
} from './reads.ts'
export { sendsOf } from './sends.ts'
export { tooLargeForHandlers } from './size-limits.ts'
export type { ClassCreator, ClassGuard, ClassTarget } from './step.ts'
export { stuckLine } from './turns/results.ts'
export { urlOf } from './webhook-path.ts'
