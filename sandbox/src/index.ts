// @halley/sandbox: runs the handlers of active objects, metered exactly, in worker threads.
export type {
  Action,
  Batch,
  Call,
  Caller,
  CallResult,
  Failed,
  Finished,
  Invocation,
  Outcome,
  SandboxEvent,
  Stored,
  StoredOutcome,
  Waiting
} from './contract.ts'
export type { Limits } from './limits.ts'
export type { Decision, ErrorCode, EventType, InvocationError, Usage } from './machine/outcome.ts'
export type { Rows } from './rows.ts'
export { createSandbox, type Sandbox, type SandboxOptions } from './sandbox.ts'
export type { PlainObject, Value } from './values/value.ts'
