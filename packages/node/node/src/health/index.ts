// @halley/node/health: what a node reports and what operators ask of it, also in the test network.
export { OperatorRequests, type RepairReport } from '../driver/operator-requests.ts'
export { Copies } from './copies.ts'
export { COUNTERS, type CounterName } from './counters.ts'
export type { DiskHealth } from './disk-health.ts'
export type { LogEvent, UntimedEvent } from './event-monitor.ts'
export { Health, type ObservedDisk, type ObservedNetwork } from './health.ts'
export type { HealthClock } from './health-clock.ts'
export { OWN_VERSION, programsView } from './versions.ts'
export type {
  BudgetsView,
  CopiesView,
  DiskView,
  HealthView,
  ProgramsView,
  Readiness,
  RefusingNode,
  Status
} from './views.ts'
