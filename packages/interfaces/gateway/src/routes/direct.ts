// Recognizes the usual requests for an always-writable object: a get without options, and a put of
// only a value. Their routes (objects.ts) hand them straight to the node's driver, so the options
// of the library need not be built and checked. The answers are the same.

import type { Mutable } from '@halley/basics'
import {
  boxedFromJson,
  encodeValue,
  type Key,
  PLAIN_VALUE_BYTES,
  type PutRequest,
  unlessInvalid
} from '@halley/model'
import type { Sender } from 'halley/internal'
import type { Call } from '../call.ts'
import { UPDATE_HEADER } from '../parsing/read-request.ts'
import { requestIdOptions } from '../parsing/request-ids.ts'
import { retryOptions } from '../parsing/retries.ts'
import type { RouteDescription } from './description.ts'

/** The headers that the direct path honours. */
const USUAL_HEADERS = ['halley-types', 'idempotency-key', 'halley-elapsed', UPDATE_HEADER]

export const SET_QUERY = 'set=true'

/**
 * Returns a test of whether a request has one of these queries, and of the route's headers only
 * those in USUAL_HEADERS. So a request with a header that is later added to the route's description
 * takes the general path.
 */
export function usualFormOf(
  about: RouteDescription,
  queries: readonly string[]
): (call: Call) => boolean {
  const names = Object.keys(about.headers ?? {}).map((name) => name.toLowerCase())
  const unusual = names.filter((name) => !USUAL_HEADERS.includes(name))
  return ({ query, headers }) =>
    queries.includes(query) && unusual.every((name) => headers[name] === undefined)
}

/** @throws ModelError REQUEST_INVALID */
export function senderOf(call: Call, signal?: AbortSignal): Sender {
  const sender: Mutable<Sender> = requestIdOptions(call)
  if (call.address !== undefined) sender.address = call.address
  if (signal !== undefined) sender.signal = signal
  return Object.assign(sender, retryOptions(call))
}

/**
 * The request that `node.put` or `node.set` would make, or undefined if the put is not the usual
 * one.
 *
 * @param properties those of the body
 */
export function usualPut(
  { query, headers }: Call,
  key: Key,
  properties: Record<string, unknown>
): PutRequest | undefined {
  const update = headers[UPDATE_HEADER]
  const isSet = query === SET_QUERY && update === undefined
  const isPut = query === '' && (update === undefined || update === 'true')
  const hasOnlyValue = properties.value !== undefined && Object.keys(properties).length === 1
  if (!hasOnlyValue || !(isSet || isPut)) return undefined
  const value = unlessInvalid(() =>
    encodeValue(boxedFromJson(properties.value), 'the value', PLAIN_VALUE_BYTES)
  )
  // The general path reports and counts an invalid value.
  if (value === undefined) return undefined
  if (isSet) return { conditions: {}, op: 'put', key, value, over: 'set' }
  return update === undefined ? { op: 'put', key, value } : { op: 'put', key, value, update: true }
}
