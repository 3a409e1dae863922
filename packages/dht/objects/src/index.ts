// @halley/objects: the core that runs each object's events in order, and decides what handlers may
//   do. Start reading at objects.ts.
export { DEBT_KINDS, type Debt } from './budgets/debts.ts'
export { priceOf } from './budgets/price.ts'
export type { SpendingState } from './budgets/spending.ts'
export { nextUpgradeRun } from './classes/class-upgrade.ts'
export { NOT_UPGRADED } from './classes/instance.ts'
export * from './classes/migration-progress.ts'
export * from './classes/upgrade-plan.ts'
export { OBJECTS_COUNTS } from './counts.ts'
export type { CallEffect, ObjectsEffect } from './effects.ts'
export { withRecordedChanges } from './events/crdt.ts'
export { withNewNames } from './events/renames.ts'
export { checkTimers, firstTimers, timersFull } from './events/timers.ts'
export type * from './handlers/calls.ts'
export { callRefusal } from './handlers/calls.ts'
export * from './handlers/invocation.ts'
export {
  HANDLER_NAMES,
  misspeltCode,
  misspeltHandler,
  REPLICATION_OPTIONS
} from './handlers/misspelt-code.ts'
export { Objects } from './objects.ts'
export { OBJECTS_DEFAULTS, type ObjectsOptions } from './options.ts'
export { checkSends, ONLY_ORDERED } from './ordered/mail.ts'
export {
  isRead,
  type ReadTarget,
  requestOfRead,
  seenRead,
  versionToRetry
} from './ordered/read-requests.ts'
export {
  EARLY_READ,
  nestedRead,
  OPEN_NETWORK,
  READ_STEPS,
  resultOfRead,
  usageOfRead
} from './ordered/reads.ts'
export {
  NO_CALLS,
  NO_LOCAL,
  OWN_QUORUM,
  replicaRefusal,
  SEVERAL_VERSIONS
} from './ordered/rules.ts'
export { sendsOf } from './ordered/sends.ts'
export { urlOf } from './ordered/webhook-path.ts'
export { tooLargeForHandlers } from './steps/size-limits.ts'
export type { ClassCreator, ClassGuard, ClassTarget } from './steps/step.ts'
export { stuckLine } from './turns/results.ts'
