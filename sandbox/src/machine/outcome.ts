// The requests, replies and error codes of the machine, which runs handlers in one interpreter
// (machine.ts). Unlike the sandbox's public types (../contract.ts), they hold encoded messages
// instead of values.
import type { CacheReply, CacheRequest } from '../cache/kept-heap.ts'
import type { Limits, RunLimits } from '../limits.ts'
import type { RowChannel, RowExchange } from '../rows.ts'

export type EventType =
  | 'load'
  | 'put'
  | 'update'
  | 'get'
  | 'timer'
  | 'merge'
  | 'delete'
  | 'select'
  | 'upgrade'
  | 'message'
  | 'answer'
  | 'validate'

/** docs/reference/errors.md is generated from this table. */
export const SANDBOX_ERRORS = {
  INSTRUCTIONS_EXCEEDED: {
    means:
      'a handler executed more bytecode instructions than its [limit](limits.md#calls-and-handlers) allows; details: limit, used, allowed',
    advice: 'Measure the event with `halley try`, and split its work.'
  },
  STEPS_EXCEEDED: {
    means:
      'built-in functions did more work for a handler than its limit allows; details: limit, used, allowed',
    advice: 'Work on less data in one event.'
  },
  MEMORY_EXCEEDED: {
    means:
      'a handler needed more memory than its [limit](limits.md#calls-and-handlers) allows; details: limit, used, allowed (bytes)',
    advice: 'Keep less data in memory at once.'
  },
  STACK_EXCEEDED: {
    means:
      'functions of the object called each other too deeply; details: limit, used, allowed (bytes)',
    advice: 'Use a loop instead of the recursion.'
  },
  STATE_TOO_LARGE: {
    means:
      'the state, `local` or the reply is larger than the [limit](limits.md#calls-and-handlers); details: limit, used, allowed (bytes)',
    advice:
      'Spread what grows over several objects, or move it into [rows](../build/rows.md). A full object can still be read, shrunk, merged and given new code. If that code adds a field, its `onUpgrade` has to make room.'
  },
  HANDLER_THREW: {
    means:
      'a handler threw an error other than a `Refusal`, or a class left a rejected promise unhandled; details: handler, file (in a bundle), line, column, thrown (its code), thrownMessage, and `whose: "new"` if it was the new code of a deploy',
    advice: '`halley try FILE` runs the handler without a network.'
  },
  CODE_INVALID: {
    means:
      'the code does not load: it is not a module whose default export is a plain object, or it is too large, or it cannot take over a value that is not an object; details: line, column',
    advice: 'Correct the object. `halley try FILE` shows the same error.'
  },
  VALUE_INVALID: {
    means:
      'a handler left or returned something that cannot be stored, changed a static field or a module’s variable, or dropped a field without `delete`'
  },
  WALL_CLOCK_EXCEEDED: {
    means: 'a worker thread did not answer in time and was replaced',
    advice: 'The machine is overloaded, or was paused.'
  },
  PROMISE_PENDING: {
    means: 'a handler waits for a promise that nothing will settle',
    advice:
      'Await only promises of `comet`. In a cancelled run, let `comet.signal` reject the promise.'
  },
  CHAIN_LOST: {
    means: 'the worker thread of a handler that waited for an answer was lost'
  },
  BUSY: {
    means: 'too many handlers are waiting for a worker thread',
    advice: 'If the machine has idle cores, raise `--workers`.'
  },
  CLOSED: {
    means: 'the sandbox was closed'
  },
  SANDBOX_FAULT: {
    means: 'the interpreter or a worker thread failed',
    advice: 'If the same handler causes it again, please report it.'
  }
} as const

export type ErrorCode = keyof typeof SANDBOX_ERRORS

/** Why an invocation failed. The record it worked on stays as it was. */
export interface InvocationError {
  /**
   * LOCAL_WITHHELD only reaches the caller that set `withholdLocal`. Clients never see it.
   * VALUE_TOO_LARGE is the codec's, in a batch.
   */
  readonly code: ErrorCode | 'LOCAL_WITHHELD' | 'VALUE_TOO_LARGE' | 'ROWS_EXCEEDED'
  /** Says what happened, with numbers, and what to do. */
  readonly message: string
  /** The name of the handler that has failed, if one was running. */
  readonly handler?: string
  /**
   * The `code` of the error that was thrown, if it has one: at most 64 capitals, digits and
   * underscores.
   */
  readonly thrown?: string
  /** The `message` of the error that was thrown. */
  readonly thrownMessage?: string
  /** The stack of the thrown error, at most 2,048 characters. */
  readonly stack?: string
  /** If the code has a source map: the author's file that `line` and `column` refer to. */
  readonly file?: string
  /** The position in the object's source. Lines and columns start at 1. */
  readonly line?: number
  /** The column in that line, counted from 1. */
  readonly column?: number
  /** The name in `Limits` of the exceeded limit. `used` and `allowed` are in its unit. */
  readonly limit?: keyof Limits
  /** How much was used of the exceeded limit. */
  readonly used?: number
  /** How much that limit allows. */
  readonly allowed?: number
}

export interface Usage {
  /** Bytecode instructions that the handler and everything it awaited executed. */
  readonly instructions: number
  /** Native steps that they took. */
  readonly steps: number
  /** The handler's peak heap use in bytes, excluding the object's code and its input. */
  readonly memory: number
  /**
   * The number that was added to both limits, of memory and of steps, because the input or the
   * module is large. Absent if zero.
   */
  readonly extra?: number
  /**
   * Native steps that reading a large input took. They count against no limit. Absent for a small
   * input.
   */
  readonly loading?: number
  /** Wall-clock time inside the worker. The only number that is not reproducible. */
  readonly microseconds: number
}

/** The deterministic part of the usage. */
export type Used = Pick<Usage, 'instructions' | 'steps' | 'memory'>

/**
 * `keep`: the event takes effect, with whatever its handler has changed. `refuse`: nothing changes.
 */
export type Decision = 'keep' | 'refuse'

/** `resume` continues a suspended handler. `drop` discards one. */
export type RequestType = EventType | 'resume' | 'drop'

export interface MachineRequest {
  readonly code: string
  /**
   * The code's SHA-256, which is the key of its cached image: a snapshot of the heap after the code
   * was loaded.
   */
  readonly hash: string
  readonly type: RequestType
  /**
   * The id under which the handler is stored if it is suspended, or the id of the handler to resume
   * or drop.
   */
  readonly chain: number
  /**
   * The messages of the object, the event and the coordinates (frame.ts). Valid only while the
   * machine runs the request: the buffer is reused, so copy anything that must outlive it.
   */
  readonly frame: Uint8Array
  /**
   * Encodes the network coordinates of the node and the caller, and the seed for `crypto`, when the
   * handler asks for them. Undefined if they are in the frame.
   */
  readonly coordinates?: (() => Uint8Array) | undefined
  /** Undefined if the invocation has no rows. */
  readonly rows?: RowChannel | undefined
  /** Milliseconds since the epoch. */
  readonly time: number
  /** A 64-bit hash of the event's seed, for `Math.random`. */
  readonly seed: bigint
  readonly limits: RunLimits
  /**
   * The address of the event's caller. It is not sent to workers. ../pool/lanes.ts uses it to share
   * the workers for long runs fairly.
   */
  readonly address?: string | undefined
  /** Set if the event runs on a heap that its object keeps. */
  readonly cache?: CacheRequest | undefined
  /** Whether the caller wants a changed state in CBOR too. */
  readonly isStored?: boolean
  /** See `Batch.boxesKeys` in ../contract.ts. */
  readonly boxesKeys?: boolean
  /**
   * Further events of the object, which a worker may run in the same job (in-turn.ts). Their frames
   * have no state.
   */
  readonly following?: readonly FollowingEvent[] | undefined
}

export type EventRequest = MachineRequest & { readonly type: EventType }

export type FollowingEvent = Pick<MachineRequest, 'type' | 'frame' | 'time' | 'seed'>

export type MachineReply =
  | {
      readonly ok: true
      /** `wait`: the handler is suspended, and the frame holds its host calls. */
      readonly decision: Decision | 'wait'
      /**
       * Three messages (frame.ts): the state, empty if unchanged; `local`, reply and actions; and
       * their copies. Undefined if no handler ran and nothing changed.
       */
      readonly frame: Uint8Array | undefined
      readonly stateChanged: boolean
      /**
       * The changed state in CBOR, in memory of its own, if the request has `isStored` and
       * ../translation/ supports the state.
       */
      readonly stored?: Uint8Array | undefined
      readonly localChanged: boolean
      /**
       * Whether the handler read neither the clock nor coordinates, drew no random number and made
       * no host call.
       */
      readonly repeatable: boolean
      /** See `Finished.ignoresCaller` in ../contract.ts. */
      readonly ignoresCaller?: boolean | undefined
      /** Whether the handler made a host call, and read the clock. */
      readonly hasReadClock?: boolean | undefined
      /** The last writes of a handler that has used rows. */
      readonly rows?: RowExchange | undefined
      readonly handlers: readonly string[]
      readonly usage: Usage
      readonly cache?: CacheReply | undefined
      /** The replies of as many following events as ran. */
      readonly following?: readonly MachineReply[]
    }
  | {
      readonly ok: false
      readonly error: InvocationError & { readonly logs?: readonly string[] }
      readonly usage: Usage
      readonly cache?: CacheReply | undefined
      readonly following?: readonly MachineReply[]
    }

export function isWaiting(reply: MachineReply): boolean {
  return reply.ok && reply.decision === 'wait'
}

/** Ends an invocation from inside the machine. */
export class InvocationFailure extends Error {
  readonly error: InvocationError
  /** The usage of a failed load. */
  readonly used: Used | undefined

  constructor(error: InvocationError, used?: Used) {
    super(error.message)
    this.error = error
    this.used = used
  }
}
