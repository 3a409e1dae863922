// Checks that no get of a simulated run returns a value that had expired before the get began, by
// the clock of the get's coordinator.

import type { Millis } from '@halley/basics'
import { plainKeysOf } from '../plan/plan.ts'
import type { Checker } from './story.ts'
import { tagOf, tagsIn } from './tags.ts'

export const expiry: Checker = function* ({ only, operations, byCall, clocks }, plan) {
  const plainKeys = plainKeysOf(plan)
  /** When the value of each put expires, by `key tag`. */
  const expires = new Map<string, Millis>()
  for (const { request } of operations) {
    const tag = tagOf(request)
    if (tag === undefined || request.op !== 'put' || request.expiresAt === undefined) continue
    if (plainKeys.has(request.key)) expires.set(`${request.key} ${tag}`, request.expiresAt)
  }
  if (expires.size === 0) return
  for (const event of only('answered')) {
    const { at } = event
    if (!event.response.ok || event.response.op !== 'get') continue
    const operation = byCall.get(event.call)
    // A retry may get the answer to an earlier attempt.
    if (operation === undefined || operation.isRetry) continue
    const { coordinator, replies } = event.response
    const { key } = operation.request
    // The earliest time that the coordinator's clock has shown during the get.
    const min = clocks.earliest(coordinator, operation.askedAt, at)
    for (const tag of replies.flatMap(({ value }) => tagsIn(value))) {
      const expiresAt = expires.get(`${key} ${tag}`)
      if (expiresAt === undefined || min < expiresAt) continue
      const message = `call ${event.call} is shown ${tag}, which had expired ${min - expiresAt} ms before`
      yield { check: 'expiry', message, at }
    }
  }
}
