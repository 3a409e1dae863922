// Checks an object that counts its gets in a simulated run. It never counts more gets than clients
// have sent, and each acknowledged increment is in the value or in a sibling.

import { decodeValue, type Reply } from '@halley/model'
import { VISITS } from '../plan/plan.ts'
import { isLossExcused } from './acknowledged.ts'
import { missesReceipt, overtaken } from './once.ts'
import { type Checker, endOf, successOf } from './story.ts'

export const counted: Checker = (story, plan) => {
  // A first attempt that was still in flight when its retry was sent may be counted as a further
  // get, unless its coordinator has found the retry's receipt (once.ts).
  const late = overtaken(story).flatMap(({ first, retry }) => {
    const [again, written] = [successOf(first)?.context ?? {}, successOf(retry)?.context]
    return written === undefined || missesReceipt(again, written, plan) ? [first] : []
  })
  const gets = [...story.operations, ...late].filter(
    ({ request }) => request.key === VISITS && request.op === 'get'
  )
  return gets.flatMap((operation) => {
    const success = successOf(operation)
    const counts = success?.op !== 'get' ? [] : success.replies.map(countIn)
    // Gets that were asked later may be answered earlier.
    const at = operation.answers[0]?.at ?? 0
    const asked = gets.filter(({ askedAt }) => askedAt <= at).length
    const highest = Math.max(0, ...counts)
    if (highest <= asked) return []
    const message = `call ${operation.call} is told ${highest}, and there were ${asked} gets`
    return [{ check: 'counted', message, at }]
  })
}

/**
 * Checks that no acknowledged increment is lost. Along one line of versions, the counter reaches
 * each number only once. So if three gets have each counted up to 7, the final read has to show
 * three siblings that have counted beyond that.
 */
export const increments: Checker = function* (story, plan) {
  const operations = story.operations.filter(({ request }) => request.key === VISITS)
  // An update sets the count back. A client sends one if its creation has found the key taken.
  if (operations.some(({ request }) => request.op === 'put' && request.update)) return
  const lastLook = operations.findLast((one) => one.phase === 'last look' && successOf(one))
  const final = lastLook && successOf(lastLook)
  if (lastLook === undefined || final?.op !== 'get') return
  const acknowledged = operations.flatMap((operation) => {
    const success = successOf(operation)
    // Of several siblings, a get changes the last.
    const reply = success?.op === 'get' ? success.replies.at(-1) : undefined
    if (reply === undefined || endOf(operation) >= lastLook.askedAt) return []
    return [{ call: operation.call, count: countIn(reply), dot: reply.dot }]
  })
  // `equals` are the gets that have answered with the same count. The final read is a get too, and
  // adds one, so a sibling that includes such a get shows more than `count`.
  for (const [count, equals] of Map.groupBy(acknowledged, ({ count }) => count)) {
    const siblings = final.replies.filter((reply) => countIn(reply) > count).length
    if (equals.length <= siblings) continue
    const kept = equals.filter(({ dot }) => !isLossExcused(story, plan, VISITS, dot))
    if (kept.length <= siblings) continue
    const calls = kept.map(({ call }) => call).join(', ')
    const message = `calls ${calls} have each counted to ${count}, but ${siblings} siblings are left that have`
    return yield { check: 'increments', message, at: lastLook.askedAt }
  }
}

function countIn({ value }: Reply): number {
  return Number((decodeValue(value) as { readonly count?: number } | null)?.count ?? 0)
}
