// Answers a workflow's call of a query function. The run sends it as a message, so that it is
// retried and its result journaled like that of any call. The inbox hands it here instead of to an
// instance (ordered/order/src/outbox/inbox.ts).

import { unmarkUndefined } from '@halley/class-model/arguments'
import {
  CodedError,
  checkAnswer,
  decodeBoxed,
  encodeValue,
  RUN_QUERY,
  SEND_BYTES,
  type Value
} from '@halley/model'
import { retryOf } from '@halley/model/retries'
import type { ClassResult, QueryLetter } from '@halley/order'
import type { Queries } from './queries.ts'

export async function answerStep(
  queries: Queries,
  className: string,
  { from, method, args }: QueryLetter
): Promise<ClassResult> {
  const name = method.slice(RUN_QUERY.length)
  try {
    const list = decodeBoxed(args, 'the arguments')
    const given = Array.isArray(list) ? unmarkUndefined<Value | undefined>(list, undefined) : []
    const { value } = await queries.call(className, name, given, {}, from)
    const encoded = encodeValue(value, `the result of ${name} for a workflow`, SEND_BYTES)
    checkAnswer(value)
    return { answer: { value: encoded } }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    const { code, message } = error
    // After a failure without an answer, the run's outbox asks again.
    return retryOf(error) === 'no' ? { answer: { error: { code, message } } } : { code, message }
  }
}
