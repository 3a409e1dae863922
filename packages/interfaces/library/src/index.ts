// halley: the library, which is the public API of a node. Start reading at api/api.ts.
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
export type { Cut, CutOptions, SetAside } from '@halley/backups'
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
export { retryOf } from '@halley/model/retries'
export type { CreateNodeOptions, Credential, DestinationOptions } from '@halley/node'
export type { GroupMember, GroupView } from '@halley/node/cores'
export type {
  BudgetsView,
  CopiesView,
  CounterName,
  DiskView,
  HealthView,
  LogEvent,
  ProgramsView,
  Readiness,
  RefusingNode,
  RepairReport,
  Status
} from '@halley/node/health'
export type { HealthNotice, HealthProblem } from '@halley/node/problems'
export type {
  FindOptions,
  JoinableTopics,
  Swarm,
  SwarmChunk,
  SwarmEvents,
  SwarmOptions,
  SwarmPeer,
  SwarmSocket,
  TopicPeer,
  Topics
} from '@halley/topics'
export type {
  CancelOptions,
  Compacted,
  HalleyNode,
  HintsView,
  MemberView,
  ObjectStore,
  OrderedObjects,
  PeerView,
  Recovery,
  RingView,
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
export { createNode } from './start/create-node.ts'
