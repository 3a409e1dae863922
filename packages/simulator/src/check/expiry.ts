// Checks that no get of a simulated run returns a value that had expired before the get began, by the clock of the node that coordinated
// it.
import type { Key, Millis, NodeId } from '@halley/model'
import { type ClockOptions, readingOf } from '../world/clock.ts'
import type { Checker, Violation } from './story.ts'
import { tagOf, tagsIn } from './tags.ts'

/** A node's clock setting, and the time from which it applies. */
interface Setting {
  readonly at: Millis
  readonly clock: ClockOptions
}

export const expiry: Checker = ({ only, operations, byCall }, plan) => {
  const plainKeys = new Set(plan.keys.filter(({ program }) => program === undefined).map(({ key }) => key))
  const expires = new Map<string, Millis>()
  for (const { request } of operations) {
    const tag = tagOf(request)
    if (tag === undefined || request.op !== 'put' || request.expiresAt === undefined) continue
    if (plainKeys.has(request.key)) expires.set(nameOf(request.key, tag), request.expiresAt)
  }
  if (expires.size === 0) return []
  const settings = new Map<NodeId, Setting[]>()
  const violations: Violation[] = []
  for (const event of only('started', 'clock', 'answered')) {
    const { at, node } = event
    if (event.type === 'started' || event.type === 'clock')
      settings.set(node, [...(settings.get(node) ?? []), { at, clock: event.clock }])
    if (event.type !== 'answered' || !event.response.ok || event.response.op !== 'get') continue
    const operation = byCall.get(event.call)
    // A retry may get the answer to an earlier attempt.
    if (operation === undefined || operation.isRetry) continue
    const { coordinator, replies } = event.response
    const { key } = operation.request
    const min = earliestReading(settings.get(coordinator) ?? [], operation.askedAt, at)
    for (const tag of replies.flatMap(({ value }) => tagsIn(value))) {
      const expiresAt = expires.get(nameOf(key, tag))
      if (expiresAt === undefined || min < expiresAt) continue
      const message = `call ${event.call} is shown ${tag}, which had expired ${min - expiresAt} ms before`
      violations.push({ check: 'expiry', message, at })
    }
  }
  return violations
}

function nameOf(key: Key, tag: string): string {
  return `${key} ${tag}`
}

/** The earliest time that the clock showed between the two moments. */
function earliestReading(settings: readonly Setting[], from: Millis, to: Millis): Millis {
  let min = Number.POSITIVE_INFINITY
  settings.forEach(({ at, clock }, index) => {
    const until = settings[index + 1]?.at ?? Number.POSITIVE_INFINITY
    if (at <= to && until >= from) min = Math.min(min, readingOf(clock, Math.max(at, from)))
  })
  return min
}
