// The errors for bad input, such as an invalid key or malformed bytes. Programs act on the codes,
// so a code never changes its meaning.
import type { FailureCode } from './requests/failure.ts'

/** docs/reference/errors.md is generated from this table. */
export const MODEL_ERRORS = {
  KEY_INVALID: {
    means: 'the key is empty, too long, or has characters that are not allowed in keys'
  },
  VALUE_INVALID: {
    means:
      'the value has something that cannot be stored, or its JSON would be read differently than it is written',
    advice: '[Values](../build/objects/values.md) lists what can be stored.'
  },
  QUORUM_INVALID: {
    means: 'N, R or W is out of bounds, or R or W is larger than N'
  },
  CONTEXT_INVALID: {
    means: 'the context does not come from a response for this key',
    advice: 'Pass it on unchanged.'
  },
  DURATION_INVALID: {
    means: 'a duration cannot be read, or is too short or too long',
    advice: 'Write milliseconds, or text such as `90s`, `15m`, `8h` or `30d`.'
  },
  RECORD_INVALID: {
    means: 'the bytes of a stored object cannot be read',
    advice: 'The other copies replace it. If it happens again, check the disk of the node.'
  },
  MESSAGE_INVALID: {
    means: 'the bytes of a message from another node cannot be read',
    advice: 'Run adjacent versions of Halley, and check who else is connected: `halley peers`.'
  },
  MEMBERSHIP_INVALID: {
    means: 'the stored list of the ring’s members cannot be read',
    advice: 'The node learns it again from the other members.'
  }
} as const

export type ModelErrorCode =
  | keyof typeof MODEL_ERRORS
  | Extract<FailureCode, 'VALUE_TOO_LARGE' | 'REQUEST_INVALID' | 'TIMER_INVALID' | 'SEND_INVALID'>

export type ErrorDetails = Readonly<Record<string, string | number>>

/**
 * The base of the error classes of all packages. Each subclass sets its `name`, because bundling
 * may rename classes.
 */
export abstract class CodedError<
  Code extends string = string,
  Details extends object = ErrorDetails
> extends Error {
  /**
   * docs/reference/errors.md lists the codes: what happened, what to do, and whether a retry helps.
   */
  readonly code: Code
  /** The numbers and names in the message, for programs. */
  readonly details: Details

  constructor(code: Code, message: string, details = {} as Details, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
    this.details = details
  }
}

/** Bad input from outside. Our own bugs are assertion errors. */
export class ModelError extends CodedError<ModelErrorCode> {
  override name = 'ModelError'
}

/** The result of `parse`, or undefined if it refuses its input with a ModelError. */
export function unlessInvalid<T>(parse: () => T): T | undefined {
  try {
    return parse()
  } catch (error) {
    if (error instanceof ModelError) return undefined
    throw error
  }
}
