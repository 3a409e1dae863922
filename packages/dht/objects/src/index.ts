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
export { isPlainImport } from './events/restore.ts'
export { checkTimers, firstTimers, SELECT_HANDLER, timersFull } from './events/timers.ts'
export type * from './handlers/calls.ts'
export { callRefusal } from './handlers/calls.ts'
export { NO_CALLS } from './handlers/chains.ts'
export * from './handlers/invocation.ts'
export {
  HANDLER_NAMES,
  misspeltCode,
  misspeltHandler,
  REPLICATION_OPTIONS
} from './handlers/misspelt-code.ts'
export { Objects } from './objects.ts'
export { OBJECTS_DEFAULTS, type ObjectsOptions } from './options.ts'
export { mailOf } from './ordered/mail.ts'
export type { OrderedRules } from './ordered/port.ts'
export {
  EARLY_READ,
  nestedRead,
  OPEN_NETWORK,
  type ReadAnswer,
  stepsOfFailure,
  unreachable
} from './ordered/reads.ts'
export { tooLargeForHandlers } from './steps/size-limits.ts'
export {
  type ClassCreator,
  type ClassGuard,
  type ClassTarget,
  type CommitStep,
  type EventFacts,
  orFailure,
  type Step
} from './steps/step.ts'
export { uncertainWrite } from './turns/commits.ts'
export { stuckLine } from './turns/results.ts'
export { isDryRun, isForWatcher, isRead, type TurnRequest } from './turns/turn-request.ts'
