// The package `@halley/aso`: the types for writing active objects in TypeScript, and the reader of
// their source files. ASO stands for "active storage object", the name in the Comet paper.
export type * from './comet.ts'
export { type Crdt, type CrdtKey, crdt } from './crdt.ts'
export { SourceError, type SourceErrorCode } from './errors.ts'
export { comet, http, limits, Refusal } from './global.ts'
export { type Migration, type Migrations, migrations } from './migrations.ts'
export type { ActiveObject, Caller, Local, Sibling } from './object.ts'
export {
  count,
  type IndexDeclaration,
  indexes,
  type Query,
  type QueryPage,
  query
} from './queries.ts'
export {
  type BroadcastOptions,
  type Connection,
  type LeaveReason,
  Room,
  type RoomContext,
  type RoomSettings
} from './rooms/room.ts'
export type { Row, RowPage, RowRange, Rows } from './rows.ts'
export { type ReadOptions, readObject } from './source.ts'
export type { Storable, Unstorable } from './storable.ts'
export type {
  TrackerAnswer,
  TrackerClient,
  TrackerObject,
  TrackerPeer,
  TrackerPolicy,
  TrackerRequest
} from './tracker.ts'
export type { RunAccess } from './workflows/comet.ts'
