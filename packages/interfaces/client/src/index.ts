// @halley/client: the client for web pages and other programs, which talks to a node's gateway.
//   Start reading at client.ts.
export type { Remote, RemoteQueries, Watched } from '@halley/aso/remote'
export type { Peer, PeerChanges, RoomHandle, RoomOptions, RoomStatus } from '@halley/aso/room'
export type { Run, RunError, RunState, RunStatus } from '@halley/aso/run'
export type { Guest, Rules } from '@halley/model/entries'
export { Client, type ClientOptions, createClient, type Identity } from './client.ts'
export { HalleyError } from './errors.ts'
export type { JwtSource } from './jwt.ts'
export type { KeySpace } from './key-space.ts'
export { createUser } from './keys.ts'
export { createSecret } from './owned/cryptography.ts'
export {
  type OwnedChange,
  type OwnedEntry,
  type OwnedGetOptions,
  type OwnedKeys,
  type OwnedKeysOptions,
  type OwnedPutOptions,
  type OwnedResult,
  type OwnedWatchOptions,
  type OwnedWrite,
  ownedKeys
} from './owned/owned-keys.ts'
export type { RuleChanges } from './owned/rules.ts'
export type {
  Change,
  DeleteOptions,
  DeployOptions,
  GetOptions,
  GetResult,
  ObjectOptions,
  PutOptions,
  QueryOptions,
  SetOptions,
  Updated,
  UpdateOptions,
  WatchOptions,
  WriteResult
} from './types.ts'
export type { User } from './user.ts'
export type { Value } from './values.ts'
