// Checks that a simulated node does not execute a stale put: one that waited while the node was
// paused, and whose client has had an answer meanwhile. Puts are recognised by their unique text
// (tags.ts). Objects with handlers are left out, because their later versions may contain the same
// tag.

import type { Millis } from '@halley/basics'
import type { Key, NodeId } from '@halley/model'
import { type Plan, plainKeysOf } from '../plan/plan.ts'
import type { EventOf } from '../world/trace.ts'
import { type Checker, endOf, type Operation, type Story, type Violation } from './story.ts'
import { tagOf, tagsIn } from './tags.ts'
import { nameOf } from './versions.ts'

export const late: Checker = function* (story, plan) {
  const puts = new WaitingPuts(story, plan)
  for (const event of story.only('paused', 'crashed', 'phase', 'received', 'stored'))
    switch (event.type) {
      case 'phase':
        // All stalls end with the faults.
        if (event.name === 'healed') return
        break
      case 'paused':
        puts.paused(event)
        break
      case 'crashed':
        puts.crashed(event)
        break
      case 'received':
        puts.received(event)
        break
      case 'stored':
        yield* puts.stored(event)
    }
}

/** Notes which puts have waited at paused nodes, and judges the versions that those nodes make. */
class WaitingPuts {
  readonly #story: Story
  /** When the client of each put had its answer, by `key tag`. */
  readonly #answeredAt = new Map<string, Millis>()
  readonly #resumesAt = new Map<NodeId, Millis>()
  /**
   * For each put that a node has received, by `node key tag`: when that node resumed. Infinity if
   * it was not paused, so that no write counts as begun after the pause.
   */
  readonly #waitedUntil = new Map<string, Millis>()
  /** The puts that one node has passed to another, as `origin node key tag`. */
  readonly #forwarded = new Set<string>()
  /** The versions that were checked already. */
  readonly #checked = new Set<string>()

  constructor(story: Story, plan: Plan) {
    this.#story = story
    const plainKeys = plainKeysOf(plan)
    for (const { request, answers } of story.operations) {
      const tag = tagOf(request)
      if (tag !== undefined && plainKeys.has(request.key) && answers[0] !== undefined)
        this.#answeredAt.set(`${request.key} ${tag}`, answers[0].at)
    }
  }

  paused({ node, at, ms }: EventOf<'paused'>): void {
    this.#resumesAt.set(node, Math.max(this.#resumesAt.get(node) ?? 0, at + ms))
  }

  crashed({ node }: EventOf<'crashed'>): void {
    this.#resumesAt.delete(node)
  }

  received({ node, from, message, at }: EventOf<'received'>): void {
    if (message.type !== 'request') return
    const { request } = message
    const name = `${node} ${request.key} ${tagOf(request)}`
    this.#forwarded.add(`${from} ${name}`)
    // If a message arrives twice, the first one counts.
    if (this.#waitedUntil.has(name)) return
    const resumesAt = this.#resumesAt.get(node) ?? 0
    this.#waitedUntil.set(name, at < resumesAt ? resumesAt : Number.POSITIVE_INFINITY)
  }

  *stored({ node, key, record, askedAt: begunAt }: EventOf<'stored'>): Iterable<Violation> {
    for (const { dot, state } of record?.siblings ?? []) {
      const name = nameOf(key, dot)
      if (this.#checked.has(name) || this.#story.authors.get(name) !== node) continue
      this.#checked.add(name)
      for (const tag of tagsIn(state).filter((tag) => this.#isStale(node, key, tag, begunAt))) {
        const message = `${node} was paused, and then makes ${tag} under ${key}, though its client had been answered`
        yield { check: 'late', message, at: begunAt }
      }
    }
  }

  /**
   * Whether the put with this tag was answered before the node resumed, and the node still began to
   * write it afterwards, at `begunAt`.
   */
  #isStale(node: NodeId, key: Key, tag: string, begunAt: Millis): boolean {
    const answeredAt = this.#answeredAt.get(`${key} ${tag}`)
    const resumedAt = this.#waitedUntil.get(`${node} ${key} ${tag}`)
    if (answeredAt === undefined || resumedAt === undefined) return false
    if (answeredAt >= resumedAt || begunAt < resumedAt) return false
    // The write may be that of a first attempt whose client is still connected, to this node or to
    // one that has forwarded it. Only its retry was answered.
    const isAwaited = (attempt: Operation): boolean =>
      (attempt.node === node || this.#forwarded.has(`${attempt.node} ${node} ${key} ${tag}`)) &&
      attempt.request.key === key &&
      tagOf(attempt.request) === tag &&
      endOf(attempt) > begunAt
    return !this.#story.byCall.values().some(isAwaited)
  }
}
