// halley: the library. It assembles a node from the cores, and connects them to disk, network and sandbox. Start reading at api/api.ts.
export type { Storable } from '@halley/aso'
export type { Remote, RemoteQueries, Watched } from '@halley/aso/remote'
export type {
  Peer as RoomPeer,
  PeerChanges,
  RoomHandle,
  RoomOptions,
  RoomStatus,
  RoomUpdate
} from '@halley/aso/room'
export type { JournalEntry, JournalPage, Run, RunError, RunState, RunStatus } from '@halley/aso/run'
export type { Coordinate, SignedEntry, Usage, Value } from '@halley/model'
export { distance, fromJson, parseDuration, parseJson, showDot, toJson } from '@halley/model'
export type { GroupMember, GroupView } from '@halley/node'
export type * from './activity/api.ts'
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
} from './api/api.ts'
export { HalleyError } from './api/errors.ts'
export type {
  FailedFilter,
  FailedListing,
  FailedPage,
  FailedSend,
  FailedSends,
  ResendOptions,
  Resent
} from './api/failed-sends.ts'
export type { KeysOptions, KeysPage, ListedKey } from './api/keys.ts'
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
} from './api/requests.ts'
export { createOperatorKey, type OperatorKey, signCode, signText } from './auth/operators.ts'
export {
  downgradeFolder,
  findOversized,
  findRooms,
  findValueTypes,
  type Oversized,
  readCopies,
  readSends,
  saveCopy,
  surveyCopies
} from './backup/folder.ts'
export {
  type ExportedObject,
  type ExportedRows,
  type ExportedVersion,
  type ExportPage,
  exportLine
} from './backup/format.ts'
export type { ExportedSend } from './backup/outbox.ts'
export type { ListedRows, RowsOptions } from './backup/rows.ts'
export type { Cut, CutOptions } from './backup/snapshot.ts'
export type * from './classes/api.ts'
export { proveOwner } from './classes/owners.ts'
export { COUNTERS, type CounterName, TROUBLE } from './driver/counters.ts'
export type { RepairReport } from './driver/operator-requests.ts'
export type { Credential, DestinationOptions } from './driver/webhooks/destinations.ts'
export type { LogEvent } from './health/event-monitor.ts'
export { TIMING_BOUNDS, type Timing } from './health/timings.ts'
export type * from './releases/api.ts'
export type {
  ConnectionsPage,
  ConnectionView,
  JoinOptions,
  NodeRoomOptions,
  RoomConnection,
  RoomListener
} from './rooms/api.ts'
export { createNode } from './start/create-node.ts'
export type { CreateNodeOptions } from './start/options.ts'
export type { ListedRun, RunCounts, RunsOptions, RunsPage } from './workflows/listing.ts'

// ── internal ──
// The test network and the console assemble nodes from these parts. They are no part of the documented API, but they have been released,
// so they stay.

export { type Asked, Client } from './api/client.ts'
export { Logs } from './api/logs.ts'
export { orderedObjects } from './api/ordered.ts'
export { Operators } from './auth/operators.ts'
export { NodeClasses } from './classes/classes.ts'
export { objectOf, queriesOf } from './classes/object.ts'
export type { GivenClassParts as ClassParts } from './classes/parts.ts'
export { GetCache as Recollections } from './driver/caches/get-cache.ts'
export { evaluate, evaluateJob } from './driver/handlers/evaluate.ts'
export { roomOf } from './rooms/handle.ts'
export { workflowOf } from './workflows/handle.ts'
