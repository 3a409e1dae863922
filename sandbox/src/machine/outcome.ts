// The requests and replies of the machine. Unlike those of the sandbox (contract.ts), they hold messages of bytes instead of values.
import type { Limits } from '../limits.ts'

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

/** docs/errors.md is made from this table. */
export const SANDBOX_ERRORS = {
  INSTRUCTIONS_EXCEEDED: {
    means: 'a handler executed more bytecode instructions than it may; details: limit, used, allowed',
    advice:
      'Do less in one event: the message has the handler and the figures. An operator can raise `--max-instructions`.',
    retry: false
  },
  STEPS_EXCEEDED: {
    means: 'built-in functions did more work for a handler than they may; details: limit, used, allowed',
    advice: 'Work on less data in one event.',
    retry: false
  },
  MEMORY_EXCEEDED: {
    means: 'a handler needed more memory than it may; details: limit, used, allowed (bytes)',
    advice:
      'Hold less at a time. The state and the arguments do not count. An operator can raise `--max-memory`.',
    retry: false
  },
  STACK_EXCEEDED: {
    means: 'functions of the object called each other too deeply; details: limit, used, allowed (bytes)',
    advice: 'Use a loop instead of the recursion.',
    retry: false
  },
  STATE_TOO_LARGE: {
    means: 'the state, `local` or the reply is larger than the limit; details: limit, used, allowed (bytes)',
    advice: 'Keep less, or spread it over several objects. An operator can raise `--max-state`.',
    retry: false
  },
  HANDLER_THREW: {
    means:
      'a handler threw an error that it did not catch; details: handler, line, column, thrown, and for a put of code over other code whose: `stored` or `new`',
    advice: 'Correct the object. `halley try FILE` runs the handler without a network.',
    retry: false
  },
  CODE_INVALID: {
    means:
      'the code does not load: it is no module whose default export is a plain object, or it is too large, or it cannot take over a value that is no object; details: line, column',
    advice: 'Correct the object. `halley try FILE` shows the same error.',
    retry: false
  },
  VALUE_INVALID: {
    means: 'a handler left or returned something that cannot be stored',
    advice:
      'Use null, booleans, numbers, strings, bigints, Uint8Array, arrays and plain objects. The message names the place.',
    retry: false
  },
  WALL_CLOCK_EXCEEDED: {
    means: 'a worker thread did not answer in time and was replaced',
    advice: 'The machine is overloaded, or stood still.',
    retry: true
  },
  PROMISE_PENDING: {
    means: 'a handler waits for a promise that nothing will settle',
    advice: 'Await only promises of `comet`.',
    retry: false
  },
  CHAIN_LOST: {
    means: 'the worker thread of a handler that waited for an answer was lost',
    advice: 'Try again.',
    retry: true
  },
  BUSY: {
    means: 'too many handlers wait for a worker thread',
    advice: 'If it lasts and the machine has idle cores, raise `--workers`.',
    retry: true
  },
  CLOSED: {
    means: 'the sandbox was closed',
    advice: 'Ask another node: this one stops.',
    retry: true
  },
  SANDBOX_FAULT: {
    means: 'the interpreter or a worker thread failed',
    advice: 'Try again. If the same handler causes it again, please report it.',
    retry: true
  }
} as const

export type ErrorCode = keyof typeof SANDBOX_ERRORS

/** Why an invocation failed. The record it worked on stays as it was. */
export interface InvocationError {
  /** LOCAL_WITHHELD is only for who withheld `local`; no client hears of it. */
  readonly code: ErrorCode | 'LOCAL_WITHHELD'
  /** Says what happened, with figures, and what to do. */
  readonly message: string
  readonly handler?: string
  /** The `code` of the error that was thrown, if it has one: at most 64 capitals, digits and underscores. */
  readonly thrown?: string
  /** Of the error that was thrown, at most 2,048 characters. */
  readonly stack?: string
  /** Where in the object's source: 1 is the first line and column. */
  readonly line?: number
  readonly column?: number
  /** The limit that was exceeded, by its name in `Limits`, with what was used and allowed of it. */
  readonly limit?: keyof Limits
  readonly used?: number
  readonly allowed?: number
}

export interface Usage {
  /** Bytecode instructions that the handler and everything it awaited executed. */
  readonly instructions: number
  /** Native steps that they took. */
  readonly steps: number
  /** The most bytes of heap that it held at once, beyond the object's code and its input. */
  readonly memory: number
  /** Bytes of memory, and steps, that it was allowed on top of its limits because its input is large. Absent: none. */
  readonly extra?: number
  /** Native steps that reading a large input took. They count against no limit. Absent for a small input. */
  readonly loading?: number
  /** Wall-clock time inside the worker. The only figure that is not reproducible. */
  readonly microseconds: number
}

/** What of the usage is reproducible. */
export type Used = Pick<Usage, 'instructions' | 'steps' | 'memory'>

/** `accept`: store the outcome's state. `keep`: the old object stays, in the outcome's state. `refuse`: nothing changes. */
export type Decision = 'accept' | 'keep' | 'refuse'

/** `resume`: goes on with a suspended chain. `drop`: gives one up. */
export type RequestType = EventType | 'resume' | 'drop'

export interface MachineRequest {
  readonly code: string
  /** The code's SHA-256; images are kept by it. */
  readonly hash: string
  readonly type: RequestType
  /** The number under which the handler is suspended when it waits, or of the chain that is to be resumed or dropped. */
  readonly chain: number
  /**
   * The messages of the object, the event and the coordinates (frame.ts). Only valid while the machine runs the request: it lies in
   * memory that is used again, so what is kept has to be copied.
   */
  readonly frame: Uint8Array
  /** Encodes the coordinates when the handler asks for them. Undefined: they are in the frame. */
  readonly coordinates?: () => Uint8Array
  /** Milliseconds since the epoch. */
  readonly time: number
  /** 64 bits of seed. */
  readonly seed: bigint
  readonly limits: Limits
}

export type MachineReply =
  | {
      readonly ok: true
      /** `wait`: the handler waits for its host, and the frame is what it asks for. */
      readonly decision: Decision | 'wait'
      /** The state's message, empty when unchanged, and the rest's (frame.ts); undefined when no handler ran and all is as it was. */
      readonly frame: Uint8Array | undefined
      readonly stateChanged: boolean
      readonly localChanged: boolean
      /** Whether the handler read neither the clock nor coordinates, drew no random number and asked nothing of its host. */
      readonly repeatable: boolean
      readonly handlers: readonly string[]
      readonly usage: Usage
    }
  | { readonly ok: false; readonly error: InvocationError; readonly usage: Usage }

/** Ends an invocation from inside the machine. */
export class InvocationFailure extends Error {
  readonly error: InvocationError
  /** Of a load that failed: what it took. */
  readonly used: Used | undefined

  constructor(error: InvocationError, used?: Used) {
    super(error.message)
    this.error = error
    this.used = used
  }
}
