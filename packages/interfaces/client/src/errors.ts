// The client's error class, and helpers that turn a node's answers into errors. The class has the
// same codes and details as the library's HalleyError, which needs Node.js and so cannot be
// imported here.
import type { Failed } from '@halley/aso/recovery'

/**
 * Codes that the client adds to those of nodes. docs/reference/errors.md is generated from this
 * table.
 */
export const CLIENT_ERRORS = {
  ANSWER_INVALID: {
    means: 'the gateway sent a response that no node would send',
    advice: 'Check `nodes`, and that no proxy changes the responses.'
  },
  CRYPTO_MISSING: {
    means: 'the page is on plain HTTP, where browsers do not encrypt or decrypt private values',
    advice: 'Serve the page over HTTPS, or from localhost.'
  },
  DECRYPTION_FAILED: {
    means:
      'the value of an owned key is [encrypted](../build/owned.md#private-values), and the `secret` is missing or wrong',
    advice:
      'A get fails only if the secret does not open the entries of the owner, or opens nothing.'
  },
  JWT_UNAVAILABLE: {
    means: 'the function `jwt` has failed, so watches and joins wait until it works again',
    advice: 'While nobody is signed in, the function should return nothing.'
  },
  NODE_UNREACHABLE: {
    means: 'none of the nodes that the client knows answers; details: node'
  },
  SECRET_INVALID: {
    means:
      'the text given to `createUser` is not the secret of a user, or a `secret` is not from `createSecret`'
  },
  STEPPED_BACK: {
    means:
      'the nodes show an earlier state of an owned key than this client has seen: they are lying, have lost copies, or are cut off',
    advice:
      'Try again later, or ask another node. To accept the earlier state, call `owned.forget(key)`.'
  },
  EDIT_LOST: {
    means:
      "an offline edit of a `Y.Map` is lost. It was loaded from the browser's database after a snapshot had dropped the [history of its key](../build/yjs.md#storage). The provider rescues such an edit, unless its value is a shared type, or it was loaded before the provider was created; details: key",
    advice: 'Tell the user. Create the provider before you load the database.'
  },
  UPDATE_TOO_LARGE: {
    means:
      'the unsaved edits of a [Yjs document](../build/yjs.md) exceed the [limit](limits.md#yjs-documents)',
    advice: 'Let the user undo or delete the large edit. The others are then saved.'
  }
} as const

type Details = Readonly<Record<string, string | number>>

export class HalleyError extends Error {
  /** docs/reference/errors.md lists them: what happened, what to do, and whether a retry helps. */
  readonly code: string
  /** The numbers and names in the message, for programs. */
  readonly details: Details

  constructor(code: string, message: string, details: Details = {}, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.name = 'HalleyError'
    this.code = code
    this.details = details
  }
}

interface Answer {
  readonly status: number
  readonly body: Readonly<Record<string, unknown>>
}

/** The error in an answer of a node. */
export function errorOf({ body }: Pick<Answer, 'body'>): HalleyError {
  const { code, message, ...details } = body.error as { code: string; message: string } & Details
  return new HalleyError(code, message, details)
}

export function invalidAnswer(why: string): HalleyError {
  return new HalleyError('ANSWER_INVALID', `the answer of the node is invalid: ${why}`)
}

/**
 * Decodes an answer, which is untrusted.
 * @param mayHaveActed the request may have had an effect
 * @throws HalleyError ANSWER_INVALID in place of whatever `decode` throws
 */
export function decoded<T>(decode: () => T, mayHaveActed = false): T {
  try {
    return decode()
  } catch (thrown) {
    const error = thrown instanceof HalleyError ? thrown : invalidAnswer((thrown as Error).message)
    throw mayHaveActed ? inDoubt(error) : error
  }
}

/**
 * How long a node asks the client to wait. It is capped at 30 s, so that no answer can stop a
 * client for good.
 */
export function retryAfterMs({ details }: Pick<Failed, 'details'>): number {
  const ms = details?.retryAfterMs
  return typeof ms === 'number' ? Math.min(ms, 30_000) : 0
}

/**
 * Adds `details.outcome: 'unknown'` to the error of a request that may have taken effect. The error
 * is changed in place, because it may be the reason of an abort, which programs compare with
 * `signal.reason`. A reason that cannot take a property, such as a string, is replaced by a
 * TIMEOUT.
 */
export function inDoubt<T>(error: T): T | HalleyError {
  const details = { ...Object(error).details, outcome: 'unknown' }
  if (Object.isExtensible(error) && Reflect.set(error as object, 'details', details)) return error
  return new HalleyError(
    'TIMEOUT',
    `the request was aborted, and may still take effect: ${error}`,
    details
  )
}

/** @throws HalleyError if the answer is an error */
export function checked<T extends Answer>(reply: T): T {
  if (reply.status >= 400) throw errorOf(reply)
  return reply
}

/** @throws HalleyError if the answer is an error other than NOT_FOUND */
export function foundOrNot<T extends Answer>(reply: T): T {
  return reply.status === 404 && errorOf(reply).code === 'NOT_FOUND' ? reply : checked(reply)
}
