// @halley/client: the client for web pages and other programs, which talks to a node's gateway. Start reading at client.ts.
export type { Remote, Watched } from '@halley/aso/remote'
export { Client, type ClientOptions, createClient } from './client.ts'
export { HalleyError } from './errors.ts'
export type { JwtSource } from './jwt.ts'
export type { KeySpace } from './key-space.ts'
export type {
  Change,
  DeleteOptions,
  DeployOptions,
  GetOptions,
  GetResult,
  ObjectOptions,
  PutOptions,
  SetOptions,
  Updated,
  UpdateOptions,
  WatchOptions,
  WriteResult
} from './types.ts'
export { createUser, type User } from './user.ts'
export type { Value } from './values.ts'
