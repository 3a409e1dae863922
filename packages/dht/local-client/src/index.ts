// @halley/local-client: how a program asks a node's cores for an object, and what it gets back: results, errors, logs and counters. The library and
// the classes both build on it. Start reading at client.ts.
export { abortable } from './abortable.ts'
export { callerOf, NO_PROVIDER } from './callers.ts'
export { namedFailure } from './calls/method-names.ts'
export type { CallOptions, CallResult } from './calls/options.ts'
export { encodeCall, isOutOfTurn, type MethodCall, methodError } from './calls/request.ts'
export {
  type Asked,
  Client,
  countUnsentCall,
  type MethodChange,
  type RequestName,
  readsThrough,
  type SignIn
} from './client.ts'
export { COUNTERS, type CounterName, Counters, countInvocation, TROUBLE } from './counters.ts'
export {
  checked,
  checkedAsync,
  errorOf,
  HalleyError,
  publicError,
  STOPPED_MIDWAY,
  STOPPING
} from './errors.ts'
export {
  discoverAllNodes,
  type ExportedObject,
  type ExportedRows,
  type ExportedSend,
  type ExportedVersion,
  type ExportPage,
  exported,
  exportLine,
  exportPage,
  pageQuery
} from './export-format.ts'
export { checkGuards } from './guards.ts'
export { Logs } from './logs.ts'
export {
  createOperatorKey,
  isSignedText,
  type OperatorKey,
  Operators,
  publicKeyFor,
  signCode,
  signText
} from './operators.ts'
export type {
  Change,
  DeleteOptions,
  DeployOptions,
  GetOptions,
  GetResult,
  Inspection,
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
} from './options.ts'
export { bucketOf, TIMING_BOUNDS, type Timing, Timings } from './timings.ts'
