// Turns the responses of the node into the results that programs get.

import type { Mutable } from '@halley/basics'
import {
  type ClientResponse,
  decodeValue,
  encodeContext,
  type FailedResponse,
  isConflict,
  isOrdered,
  type Key,
  type Reply,
  type ResultDecoder,
  showDot,
  type VersionVector
} from '@halley/model'
import { asConflict, conflictAt } from '@halley/model/conflict'
import { errorOf, HalleyError } from './errors.ts'
import type { GetResult, WriteResult } from './options.ts'

export type Success = Exclude<ClientResponse, FailedResponse>

/** The context of an ordered object has one entry, which is its revision. */
export function encodedContext(
  key: Key,
  vector: VersionVector
): Pick<GetResult, 'context' | 'revision'> {
  const context = encodeContext(key, vector)
  const revision = isOrdered(key) ? Object.values(vector)[0] : undefined
  return revision === undefined ? { context } : { context, revision }
}

// Nearly every request ends in one of the next two functions, so they assign properties one by one,
// which is cheaper than spreading.

export function toGetResult(key: Key, response: Success, decode: ResultDecoder): GetResult {
  if (response.op !== 'get') throw wrongResponse(response)
  const result = encodedContext(key, response.context) as Mutable<GetResult>
  result.usage = response.usage
  result.coordinator = response.coordinator
  const replies = response.replies.map((reply) => toSibling(reply, decode))
  const last = replies.at(-1)
  result.found = last !== undefined
  if (last === undefined) return result
  if (isConflict(response.replies)) {
    result.siblings = replies
    return asConflict(result, () => errorOf(conflictAt(result.context)))
  }
  result.value = last.value
  result.version = last.version
  if (last.ownedBy !== undefined) result.ownedBy = last.ownedBy
  if (replies.length > 1) result.siblings = replies
  return result
}

export function toWriteResult(key: Key, response: Success): WriteResult {
  if (response.op !== 'put' && response.op !== 'delete') throw wrongResponse(response)
  const { signed, value, code, ttlIgnored, concurrent } = response
  const { context, revision } = encodedContext(key, response.context)
  const result = {
    versions: response.dots.map(showDot),
    context
  } as unknown as Mutable<WriteResult>
  if (revision !== undefined) result.revision = revision
  result.usage = response.usage
  result.coordinator = response.coordinator
  if (signed !== undefined) result.signed = signed
  if (value !== undefined) result.value = decodeValue(value, 'the answer')
  if (code !== undefined) result.code = code
  if (ttlIgnored) result.ttlIgnored = ttlIgnored
  if (concurrent !== undefined) result.concurrent = concurrent.map(showDot)
  return result
}

function toSibling(
  { value: bytes, dot, ownedBy }: Reply,
  decode: ResultDecoder
): NonNullable<GetResult['siblings']>[number] {
  const value = decode(bytes, 'the reply')
  const version = showDot(dot)
  return ownedBy === undefined ? { value, version } : { value, version, ownedBy }
}

/** The error for a peer's response that belongs to another kind of request. */
export function wrongResponse({
  op,
  coordinator
}: {
  op: string
  coordinator: string
}): HalleyError {
  return new HalleyError(
    'TIMEOUT',
    `the coordinator ${coordinator} answered another kind of request (${op})`
  )
}
