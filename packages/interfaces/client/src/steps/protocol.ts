// What a workflow (caller.ts) and its server of steps (server.ts) say to each other: one POST with
// JSON for each attempt. All of a call is in the body, because the node's signature covers neither
// the path nor other headers.
//
// Deployed workflows keep their copy of this file, and servers get newer ones. So fields may be
// added, but never changed.
import { fromJson, toJson } from '../values.ts'

/** The limit of `fetch`, in both directions. */
export const BODY_BYTES = 1024 * 1024

/** A value in the JSON of the HTTP API, or undefined. */
export interface Packed {
  readonly value?: unknown
}

export interface StepCall {
  readonly name: string
  /** The idempotency key, which is the same in all attempts. */
  readonly key: string
  readonly args: readonly Packed[]
}

export interface StepFailure {
  /**
   * `refused` by the function, or `rejected` by the server. Both are final. Another attempt may
   * help if the function `threw`.
   */
  readonly outcome: 'refused' | 'rejected' | 'threw'
  readonly code: string
  readonly message: string
}

export type StepAnswer = ({ readonly outcome: 'returned' } & Packed) | StepFailure

/** @param place names the value in an error @throws HalleyError VALUE_INVALID, VALUE_TOO_LARGE */
export function pack(value: unknown, place: string): Packed {
  return value === undefined ? {} : { value: toJson(value, place) }
}

export function unpack({ value }: Packed): unknown {
  return fromJson(value)
}
