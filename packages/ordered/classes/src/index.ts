// @halley/classes: classes, and what is built on them: calls, queries, rooms, workflows and releases. All are clients of the cores, so a real
// node and a simulated one share them. Start reading at calls/calls.ts.
export { ClassActivity } from './activity/activity.ts'
export type {
  Activity,
  ClassLogs,
  ClassLogsOptions,
  ClassSummary,
  Disks,
  FailureGroup,
  InstanceLine,
  MethodSummary
} from './activity/api.ts'
export type {
  CallOptions,
  CallResult,
  Classes,
  ClassOptions,
  ClassStatus,
  ClassView,
  Difference,
  FailedUpgrade,
  FailingTimer,
  InstancesOptions,
  InstancesPage,
  MethodView,
  Migrating,
  Ownership,
  QueryOptions,
  RunningMigration,
  RunOptions,
  TriedUpgrade,
  TryUpgradeOptions,
  UpgradeFailure,
  VersionView
} from './classes/api.ts'
export { Arrivals } from './classes/arrivals.ts'
export { CATALOG_KEY } from './classes/catalog.ts'
export { NodeClasses } from './classes/classes.ts'
export { UNDER_HASH } from './classes/guard.ts'
export { mentionsCache } from './classes/mentions-cache.ts'
export { type NewerClass, newerClasses } from './classes/newer-features.ts'
export { objectOf, queriesOf } from './classes/object.ts'
export { proveOwner } from './classes/owners.ts'
export type { ClassParts, Scan, StoredVersion } from './classes/parts.ts'
export type { PageFile, Release, ReleaseOptions, Releases } from './releases/api.ts'
export { releasesOf } from './releases/releases.ts'
export type {
  ConnectionsPage,
  ConnectionView,
  JoinOptions,
  NodeRoomOptions,
  RoomConnection,
  RoomListener
} from './rooms/api.ts'
export { roomOf } from './rooms/handle.ts'
export { NodeRooms } from './rooms/rooms.ts'
export { countRunEvent } from './workflows/counts.ts'
export { evaluateRun, isRunBehind } from './workflows/events.ts'
export { workflowOf } from './workflows/handle.ts'
export type { ListedRun, RunCounts, RunsOptions, RunsPage } from './workflows/listing.ts'
