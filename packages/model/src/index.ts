// The public interface of `@halley/model`. Files of this package import each other directly.
//
//   record/        versions of an object, and how they are merged; timers, which are a part of them
//   indexes/       the indexes of classes: their definitions, entries and queries
//   stored/        what a database has besides the records: indexes, and the state of one replica
//   values/        states, payloads and replies: their types, their bytes, and their form in JSON
//   wire/          messages and records as bytes
//   collections/   a few data structures for the cores

export * from './arguments.ts'
export * from './attachments.ts'
export * from './attempt.ts'
export * from './bundle.ts'
export * from './collections/deadlines.ts'
export * from './collections/lru-map.ts'
export * from './collections/transit-map.ts'
export { type Coordinate, distance, roundCoordinate } from './coordinate.ts'
export * from './counts.ts'
export * from './entries.ts'
export * from './errors.ts'
export * from './failure.ts'
export * from './http.ts'
export * from './indexes/definition.ts'
export * from './instance.ts'
export * from './key.ts'
export * from './limits.ts'
export * from './login.ts'
export * from './mail.ts'
export * from './member.ts'
export * from './message.ts'
export type { Mutable } from './mutable.ts'
export * from './object-limits.ts'
export * from './options.ts'
export * from './peer-rules.ts'
export * from './peer-version.ts'
export * from './positions.ts'
export * from './prng.ts'
export * from './quorum.ts'
export * from './quorum-operation.ts'
export * from './record/capacity.ts'
export { contentDigest, digestOf } from './record/digests.ts'
export * from './record/object-timers.ts'
export * from './record/owned.ts'
export { type Pruning, prune } from './record/pruning.ts'
export * from './record/receipts.ts'
export * from './record/record.ts'
export * from './record/revision.ts'
export * from './record/sources.ts'
export * from './record/timer.ts'
export * from './record/version.ts'
export * from './request.ts'
export * from './rows.ts'
export * from './sessions.ts'
export * from './shares.ts'
export * from './stored/index-entry.ts'
export * from './stored/local-state.ts'
export * from './stored/owner-bytes.ts'
export * from './stored/timer-entry.ts'
export * from './time.ts'
export * from './token-bucket.ts'
export * from './upgrade.ts'
export * from './values/json.ts'
export * from './values/json-text.ts'
export * from './values/text.ts'
export * from './values/value.ts'
export * from './webhook-path.ts'
export { readCode, writeCode } from './wire/code.ts'
export * from './wire/codec.ts'
export { readKey, readNode } from './wire/parts.ts'
export { Reader, WireError } from './wire/reader.ts'
export { readRecord, writeRecord } from './wire/record.ts'
export {
  CONDITIONAL_PIN,
  readCaller,
  readRequest,
  restoreRequest,
  writeCaller,
  writeRequest
} from './wire/request.ts'
export { readResponse, toLegacyResponse, writeResponse } from './wire/response.ts'
export { asStored, isCrowded, packedRetryAfter } from './wire/timer-retries.ts'
export { Writer } from './wire/writer.ts'
export * from './workflow.ts'
