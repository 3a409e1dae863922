// Checks that a simulated node does not execute a stale put: one that waited while the node was
// paused, and whose client has had an answer meanwhile. Puts are recognised by their unique text
// (tags.ts). Objects with handlers are left out, because their later versions may contain the same
// tag.

import type { Millis } from '@halley/basics'
import type { Key, NodeId } from '@halley/model'
import { plainKeysOf } from '../plan/plan.ts'
import { type Checker, endOf, type Operation } from './story.ts'
import { tagOf, tagsIn } from './tags.ts'
import { nameOf } from './versions.ts'

export const late: Checker = function* ({ only, operations, byCall, authors }, plan) {
  const plainKeys = plainKeysOf(plan)
  const answeredAt = new Map<string, Millis>()
  for (const { request, answers } of operations) {
    const tag = tagOf(request)
    if (tag !== undefined && plainKeys.has(request.key) && answers[0] !== undefined)
      answeredAt.set(`${request.key} ${tag}`, answers[0].at)
  }
  const resumesAt = new Map<NodeId, Millis>()
  /** For each put that was waiting at a paused node, by `node key tag`: when that node resumed. */
  const waitedUntil = new Map<string, Millis>()
  /** The puts that one node has passed to another, as `origin node key tag`. */
  const forwarded = new Set<string>()
  /** The versions that were checked already. */
  const checked = new Set<string>()
  /**
   * Judges one version with this tag that the node has made itself. The node began that write at
   * `askedAt`.
   */
  const isStale = (node: NodeId, key: Key, tag: string, askedAt: Millis): boolean => {
    const answered = answeredAt.get(`${key} ${tag}`)
    const resumed = waitedUntil.get(`${node} ${key} ${tag}`)
    if (answered === undefined || resumed === undefined || answered >= resumed || askedAt < resumed)
      return false
    // The write may be that of a first attempt whose client is still connected, to this node or to
    // one that has forwarded it. Only its retry was answered.
    const isAwaited = (attempt: Operation): boolean =>
      (attempt.node === node || forwarded.has(`${attempt.node} ${node} ${key} ${tag}`)) &&
      attempt.request.key === key &&
      tagOf(attempt.request) === tag &&
      endOf(attempt) > askedAt
    return !byCall.values().some(isAwaited)
  }
  for (const event of only('paused', 'crashed', 'phase', 'received', 'stored')) {
    const { node, at } = event
    if (event.type === 'paused')
      resumesAt.set(node, Math.max(resumesAt.get(node) ?? 0, at + event.ms))
    else if (event.type === 'crashed') resumesAt.delete(node)
    // All stalls end with the faults.
    else if (event.type === 'phase' && event.name === 'healed') break
    else if (event.type === 'received' && event.message.type === 'request') {
      const { request } = event.message
      const name = `${node} ${request.key} ${tagOf(request)}`
      forwarded.add(`${event.from} ${name}`)
      // If a message arrives twice, the first one counts.
      const until = resumesAt.get(node) ?? 0
      if (!waitedUntil.has(name))
        waitedUntil.set(name, at < until ? until : Number.POSITIVE_INFINITY)
    } else if (event.type === 'stored') {
      const { key, record, askedAt } = event
      for (const { dot, state } of record?.siblings ?? []) {
        const name = nameOf(key, dot)
        if (checked.has(name) || authors.get(name) !== node) continue
        checked.add(name)
        for (const tag of tagsIn(state).filter((tag) => isStale(node, key, tag, askedAt))) {
          const message = `${node} was paused, and then makes ${tag} under ${key}, though its client had been answered`
          yield { check: 'late', message, at: askedAt }
        }
      }
    }
  }
}
