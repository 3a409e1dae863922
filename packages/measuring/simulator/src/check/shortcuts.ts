// Checks that two shortcuts for gets still read as many copies as an ordinary get
// (packages/dht/request-path/src/request/plan.ts). Each saves a round trip. In a checked get, the
// coordinator answers from its own copy while the origin reads a second home. With `with-copy`, the
// origin sends its own copy along with the request.
import type { Reply, VersionVector } from '@halley/model'
import { isCalm } from '../plan/plan.ts'
import type { TraceEvent } from '../world/trace.ts'
import type { Checker } from './story.ts'
import { knowsAll } from './versions.ts'

/**
 * In a checked get, the answer from the coordinator's own copy reaches the client only if it covers
 * the copy of the second home.
 */
export const checked: Checker = function* ({ only }) {
  /**
   * The version vectors in the answers to reads, by `origin rpc`. The origin is the client's node.
   */
  const copies = new Map<string, VersionVector>()
  /**
   * For each answer from a coordinator's own copy: the read of the second home, which the origin
   * sent just before the request.
   */
  const checks = new Map<readonly Reply[], string>()
  for (const event of only('received', 'answered')) {
    if (event.type === 'received') {
      const { node, message } = event
      const name = `${node} ${message.id}`
      if (message.type === 'record' && !copies.has(name)) copies.set(name, message.record.context)
      if (message.type === 'history' && !copies.has(name)) copies.set(name, message.history.context)
      // `alone` marks the answer to a checked get. The read has the message id before the
      // request's.
      if (message.type === 'response' && 'alone' in message.response)
        checks.set(message.response.replies, `${node} ${message.id - 1}`)
    }
    if (event.type !== 'answered' || !('replies' in event.response)) continue
    const read = checks.get(event.response.replies)
    if (read === undefined) continue
    const copy = copies.get(read)
    if (copy !== undefined && knowsAll(event.response.context, copy)) continue
    const message = `call ${event.call} is answered from one copy, which the second home has not confirmed`
    yield { check: 'checked', message, at: event.at }
  }
}

/**
 * The versions that the client's node sends along with a request are those on its disk. Runs with
 * faults are skipped, because a fault can make a node discard its copy.
 */
export const withCopy: Checker = function* ({ only }, plan) {
  if (!isCalm(plan)) return
  const latest = new Map<string, TraceEvent & { type: 'stored' }>()
  for (const event of only('stored', 'sent')) {
    const { node, at } = event
    if (event.type === 'stored') latest.set(`${node} ${event.key}`, event)
    if (event.type !== 'sent' || event.message.type !== 'request') continue
    const { request, knows } = event.message
    const stored = latest.get(`${node} ${request.key}`)
    if (knows === undefined || stored?.record === undefined || stored.at === at) continue
    if (knowsAll(knows.context, stored.record.context)) continue
    yield {
      check: 'with-copy',
      message: `${node} sends less of ${request.key} along than its disk has`,
      at
    }
  }
}
