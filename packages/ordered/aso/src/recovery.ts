// The table that says how a client's room, watch or hook recovers from an error
// (docs/build/client.md). It builds on the model's retries.ts, which is about single requests. Web
// pages load this file.
//
// Every error code maps to a kind of recovery. An unlisted code of Halley's counts as `repair`, so
// a new code cannot stop a page for good.
import { backoffMs, type Cause, causeOf } from '@halley/model/retries'

/**
 * The kinds of recovery. Each comment says what has to happen before another attempt can succeed.
 * Each value is the longest pause between attempts, in milliseconds.
 */
const PAUSES_MS = {
  /** Nothing: a node has failed, and the next one may work. */
  now: 5_000,
  /** Time passes, or an operator adds what the cluster lacks. */
  later: 5_000,
  /** The application gets a valid JWT. */
  login: 5_000,
  /** A deploy corrects the class, or the page. */
  repair: 5_000,
  /** The class or the operator, who has refused this caller on purpose, changes that decision. */
  consent: 15_000,
  /** Only the application may ask for another attempt. */
  never: Number.POSITIVE_INFINITY
} as const

export type Recovery = keyof typeof PAUSES_MS

const FIRST_PAUSE_MS = 500

const BY_CAUSE: Readonly<Record<Cause, Recovery>> = {
  connection: 'now',
  load: 'now',
  replicas: 'now',
  leader: 'now',
  budget: 'later',
  fault: 'later',
  space: 'later',
  bug: 'later',
  credentials: 'consent'
}

/** The exceptions to BY_CAUSE, and to the default. */
const BY_CODE = new Map<string, Recovery>([
  ['ANSWER_INVALID', 'now'],
  ['NOT_JOINED', 'now'],
  ['PROOF_EXPIRED', 'later'],
  ['ROOMS_EXCEEDED', 'later'],
  ['SIGN_IN_UNSUPPORTED', 'later'],
  ['JWT_EXPIRED', 'login'],
  ['JWT_INVALID', 'login'],
  ['JWT_UNAVAILABLE', 'login'],
  ['REFUSED', 'consent'],
  ['DISCONNECTED', 'never']
])

/**
 * An error that a method throws counts as `consent`. These codes are the exceptions, because Halley
 * throws them inside the method.
 */
const IN_METHODS = new Map<string, Recovery>([
  ['ROOM_FULL', 'later'],
  ['ROWS_FULL', 'later'],
  ['ROOMS_UNSUPPORTED', 'later'],
  ...[
    ...[
      'METHOD_THREW',
      'METHOD_UNKNOWN',
      'ARGUMENTS_INVALID',
      'ARGUMENT_INVALID',
      'QUERY_MISPLACED'
    ],
    ...['VALUE_INVALID', 'VALUE_TOO_LARGE', 'ROW_TOO_LARGE', 'ROWS_EXCEEDED', 'ROWS_UNAVAILABLE'],
    ...[
      'ACTIONS_EXCEEDED',
      'TIMER_INVALID',
      'SEND_INVALID',
      'INDEX_UNKNOWN',
      'CALLS_NESTED',
      'READ_UNSUPPORTED'
    ]
  ].map((code) => [code, 'repair'] as const)
])

/**
 * The claims that differ with each renewal of a JWT: the standard ones, and Entra's. Watches and
 * rooms ignore them to tell whether the user has changed.
 */
export const VOLATILE_CLAIMS =
  /"(?:exp|iat|nbf|jti|nonce|at_hash|c_hash|aio|rh|uti)"\s*:\s*(?:"[^"]*"|[\d.]+)/g

/** The parts of an error that decide its recovery. `details.method` is set if a method threw it. */
export interface Failed {
  readonly code?: string | undefined
  readonly details?: Readonly<Record<string, unknown>> | undefined
}

export function recoveryOf({ code = '', details }: Failed): Recovery {
  const inMethod = IN_METHODS.get(code)
  if (inMethod !== undefined || details?.method !== undefined) return inMethod ?? 'consent'
  const cause = causeOf({ code, details })
  return BY_CODE.get(code) ?? (cause === undefined ? 'repair' : BY_CAUSE[cause])
}

/**
 * Exponential backoff, without jitter.
 * @param failures attempts in a row that have failed before this one
 */
export function recoveryPauseMs(failed: Failed, failures: number): number {
  return backoffMs(failures, FIRST_PAUSE_MS, PAUSES_MS[recoveryOf(failed)])
}
