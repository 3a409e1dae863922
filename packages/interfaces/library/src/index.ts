// halley: the library. It assembles a node from the cores, and connects them to disk, network and
// sandbox. Start reading at api/api.ts.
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
export type {
  JournalEntry,
  JournalPage,
  Run,
  RunError,
  RunFilter,
  RunState,
  RunStatus
} from '@halley/aso/run'
export type {
  Activity,
  CallOptions,
  CallResult,
  Classes,
  ClassLogs,
  ClassLogsOptions,
  ClassOptions,
  ClassStatus,
  ClassSummary,
  ClassView,
  ConnectionsPage,
  ConnectionView,
  Difference,
  Disks,
  FailedUpgrade,
  FailingTimer,
  FailureGroup,
  InstanceLine,
  InstancesOptions,
  InstancesPage,
  JoinOptions,
  ListedRun,
  MethodSummary,
  MethodView,
  Migrating,
  NodeRoomOptions,
  Ownership,
  PageFile,
  QueryOptions,
  Release,
  ReleaseOptions,
  Releases,
  RoomConnection,
  RoomListener,
  RunCounts,
  RunningMigration,
  RunOptions,
  RunsOptions,
  RunsPage,
  TriedUpgrade,
  TryUpgradeOptions,
  UpgradeFailure,
  VersionView
} from '@halley/classes'
export type { GroupMember, GroupView } from '@halley/cores'
export type {
  Change,
  DeleteOptions,
  DeployOptions,
  ExportedSend,
  GetOptions,
  GetResult,
  Inspection,
  InspectOptions,
  ListedRows,
  Logged,
  LogLine,
  ObjectSource,
  OwnedEntries,
  OwnedOptions,
  PutOptions,
  RowsOptions,
  SetOptions,
  WatchOptions,
  WriteResult
} from '@halley/local-client'
export {
  createOperatorKey,
  type ExportedObject,
  type ExportedRows,
  type ExportedVersion,
  type ExportPage,
  HalleyError,
  type OperatorKey,
  type OwnerRequest,
  proveOwner,
  signCode,
  signText,
  type Timing
} from '@halley/local-client'
export type { Coordinate, SignedEntry, Usage, Value } from '@halley/model'
export { distance, parseDuration } from '@halley/model'
export type { HealthNotice, HealthProblem } from '@halley/model/problems'
export { retryOf } from '@halley/model/retries'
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
  Status,
  StopOptions
} from './api/api.ts'
export type {
  FailedFilter,
  FailedListing,
  FailedPage,
  FailedSend,
  FailedSends,
  ResendOptions,
  Resent
} from './api/failed-sends.ts'
export type { KeysPage, ListedKey } from './api/keys.ts'
export type { KeysOptions } from './api/keys-options.ts'
export type { SetAside } from './backup/set-aside.ts'
export type { Cut, CutOptions } from './backup/snapshot.ts'
export type { RepairReport } from './driver/operator-requests.ts'
export type { Credential, DestinationOptions } from './driver/webhooks/destinations.ts'
export type { CounterName } from './health/counters.ts'
export type { LogEvent } from './health/event-monitor.ts'
export { createNode } from './start/create-node.ts'
export type { CreateNodeOptions } from './start/options.ts'
export type {
  Swarm,
  SwarmChunk,
  SwarmEvents,
  SwarmOptions,
  SwarmPeer,
  SwarmSocket
} from './topics/swarm/api.ts'
export type { FindOptions, JoinableTopics, TopicPeer, Topics } from './topics/topics.ts'
