// halley: the library. It assembles a node from the cores, and connects them to disk, network and sandbox. Start reading at api.ts.
export type { Storable } from '@halley/aso'
export type { Remote, Watched } from '@halley/aso/remote'
export type { Coordinate, SignedEntry, Usage, Value } from '@halley/model'
export { distance, fromJson, parseDuration, parseJson, showDot, toJson } from '@halley/model'
export type { GroupMember, GroupView } from '@halley/node'
export { evaluate } from './adapters/evaluate.ts'
export type { RepairReport } from './adapters/operator-requests.ts'
export type {
  BudgetsView,
  CancelOptions,
  Compacted,
  CopiesView,
  DiskView,
  HalleyNode,
  HealthView,
  HintsView,
  MemberView,
  ObjectStore,
  OrderedObjects,
  PeerView,
  ProgramsView,
  Readiness,
  Recovery,
  RefusingNode,
  RingView,
  Status
} from './api.ts'
export { GetCache as Recollections } from './caches/get-cache.ts'
export type * from './classes/api.ts'
export { NodeClasses } from './classes/classes.ts'
export { objectOf } from './classes/object.ts'
export type { ClassParts } from './classes/parts.ts'
export { type Asked, Client } from './client.ts'
export {
  downgradeFolder,
  findOversized,
  type Oversized,
  readCopies,
  readSends,
  saveCopy,
  surveyCopies
} from './copies.ts'
export { COUNTERS, type CounterName, TROUBLE } from './counters.ts'
export { createNode } from './create-node.ts'
export type { Cut, CutOptions } from './cuts.ts'
export { HalleyError } from './errors.ts'
export {
  type ExportedObject,
  type ExportedRows,
  type ExportedVersion,
  type ExportPage,
  exportLine
} from './exports.ts'
export type {
  FailedFilter,
  FailedListing,
  FailedPage,
  FailedSend,
  FailedSends,
  ResendOptions,
  Resent
} from './failed-sends.ts'
export type { LogEvent } from './health/event-monitor.ts'
export { TIMING_BOUNDS, type Timing } from './health/timings.ts'
export type { KeysOptions, KeysPage, ListedKey } from './keys.ts'
export { Logs } from './logs.ts'
export { createOperatorKey, type OperatorKey, Operators, signCode, signText } from './operators.ts'
export type { CreateNodeOptions } from './options.ts'
export { orderedObjects } from './ordered.ts'
export type {
  Change,
  DeleteOptions,
  DeployOptions,
  GetOptions,
  GetResult,
  Inspection,
  Logged,
  LogLine,
  ObjectSource,
  OwnedEntries,
  OwnedOptions,
  PutOptions,
  SetOptions,
  WatchOptions,
  WriteResult
} from './requests.ts'
export type { ListedRows, RowsOptions } from './rows.ts'
export type { ExportedSend } from './sends.ts'
export type { Credential, DestinationOptions } from './webhooks/destinations.ts'
