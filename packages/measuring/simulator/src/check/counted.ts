// Checks that the side effect of a get happens at most once in a simulated run: an object that counts its gets never counts more gets than
// clients have sent.

import { decodeValue } from '@halley/model'
import { VISITS } from '../plan/plan.ts'
import { missesReceipt, overtaken } from './once.ts'
import { type Checker, successOf } from './story.ts'

export const counted: Checker = (story, plan) => {
  // A first attempt that its retry has overtaken may count as a get of its own, unless it found the retry's receipt (once.ts).
  const late = overtaken(story).flatMap(({ first, retry }) => {
    const [again, written] = [successOf(first)?.context ?? {}, successOf(retry)?.context]
    return written === undefined || missesReceipt(again, written, plan) ? [first] : []
  })
  const gets = [...story.operations, ...late].filter(
    ({ request }) => request.key === VISITS && request.op === 'get'
  )
  return gets.flatMap((operation) => {
    const success = successOf(operation)
    const counts =
      success?.op !== 'get' ? [] : success.replies.map(({ value }) => countIn(decodeValue(value)))
    // Gets that were asked later may be answered earlier.
    const at = operation.answers[0]?.at ?? 0
    const asked = gets.filter(({ askedAt }) => askedAt <= at).length
    const highest = Math.max(0, ...counts)
    if (highest <= asked) return []
    const message = `call ${operation.call} is told ${highest}, and there were ${asked} gets`
    return [{ check: 'counted', message, at }]
  })
}

function countIn(state: unknown): number {
  return Number((state as { readonly count?: number } | null)?.count ?? 0)
}
