// Checks that the reads of a simulated run are as fresh as overlapping quorums make them.
//
// When a get begins, the version vector of each replica covers certain writes ("events"). The
// coordinator reads at least R replicas, and its own copy. So the answer must cover every write
// that any R of those replicas would have reported. If quorums overlap and no other node stood in
// for a replica, this implies what clients rely on: read-your-writes and monotonic reads. If the
// client's node sends its versions along with the get, it counts as a replica that was read. So
// does a replica that the client's node reads itself, to check the answer.
//
// A copy does not count if its node has since been away for longer than tombstones are kept
// (sleepers.ts).

import type { Millis } from '@halley/basics'
import {
  EMPTY_VECTOR,
  type Key,
  type NodeId,
  type ObjectRecord,
  type VersionVector
} from '@halley/model'
import { type Plan, quorumOf } from '../plan/plan.ts'
import type { EventOf } from '../world/trace.ts'
import { Absences } from './sleepers.ts'
import type { Checker, Operation, Story, Violation } from './story.ts'
import { knowsAll, remembered } from './versions.ts'

/** The version vector of each node's copy of one key. */
type Disks = Map<NodeId, VersionVector>

const check = 'fresh'

export const fresh: Checker = function* (story, plan) {
  const freshness = new Freshness(story, plan)
  for (const event of story.only('stored', 'damaged', 'asked', 'sent', 'answered'))
    switch (event.type) {
      case 'stored':
        freshness.stored(event)
        break
      case 'damaged':
        freshness.lost(event.node, event.key)
        break
      case 'asked':
        freshness.asked(event)
        break
      case 'sent':
        freshness.sent(event)
        break
      case 'answered':
        yield* freshness.answered(event)
    }
}

/** Follows the disks and the reads through the trace, and judges each answer by them. */
class Freshness {
  readonly #plan: Plan
  readonly #byCall: Story['byCall']
  readonly #absences: Absences
  readonly #disks = new Map<Key, Disks>()
  /** For each get, by its call: the writes that the replicas covered when it began. */
  readonly #disksAtStart = new Map<number, Disks>()
  /** The latest record on each disk, by `node key`. */
  readonly #latest = new Map<string, ObjectRecord>()
  /** The nodes that a node has read, by `reader key`. */
  readonly #reads = new Map<string, { readonly at: Millis; readonly from: NodeId }[]>()

  constructor(story: Story, plan: Plan) {
    this.#plan = plan
    this.#byCall = story.byCall
    this.#absences = new Absences(story, plan)
  }

  stored({ node, key, record, forgotten }: EventOf<'stored'>): void {
    if (record === undefined) {
      if (forgotten === true) this.lost(node, key)
      return
    }
    this.#latest.set(`${node} ${key}`, record)
    const disks = this.#disksOf(key)
    const hasOnlyGrown = knowsAll(record.context, disks.get(node) ?? EMPTY_VECTOR)
    disks.set(node, record.context)
    if (forgotten === true || !hasOnlyGrown) this.#disregard(node, key)
  }

  /** The node's copy was dropped or damaged. */
  lost(node: NodeId, key: Key): void {
    this.#disksOf(key).set(node, EMPTY_VECTOR)
    this.#disregard(node, key)
  }

  asked({ call, request }: EventOf<'asked'>): void {
    if (request.op === 'get') this.#disksAtStart.set(call, new Map(this.#disks.get(request.key)))
  }

  sent({ node, to, message, at }: EventOf<'sent'>): void {
    if (message.type === 'read')
      this.#reads.getOrInsert(`${node} ${message.key}`, []).push({ at, from: to })
    // The receiver of a request reads the versions that its sender has sent along.
    if (message.type === 'request' && message.knows !== undefined)
      this.#reads.getOrInsert(`${to} ${message.request.key}`, []).push({ at, from: node })
  }

  *answered({ call, response, at }: EventOf<'answered'>): Iterable<Violation> {
    const operation = this.#byCall.get(call)
    if (operation === undefined || !response.ok) return
    const { request, answers } = operation
    if ('context' in request && !knowsAll(response.context, request.context ?? {})) {
      const message = `call ${call} passed a context and was answered with one that knows less`
      yield { check, message, at: answers[0]?.at ?? at }
    }

    const atStart = this.#disksAtStart.get(call)
    // A retry may get the answer to an earlier attempt, so it is not judged.
    if (response.op !== 'get' || atStart === undefined || operation.isRetry) return
    const { key } = request
    const { coordinator, context } = response
    const replicas = this.#replicasRead(operation, coordinator)
    const names = [...replicas].join(' ')
    const r = leastR(this.#plan, key)
    if (replicas.size < r) {
      const message = `call ${call}, a get of ${key}, has read only ${names}, though R is ${r}`
      yield { check, message, at }
    }

    // Entries that may have been pruned from the vectors do not count.
    const reported = new Map(
      [...atStart].map(([node, vector]) => [node, remembered(vector, context, this.#plan)])
    )
    if (this.#isFromBeforeAbsence(operation, coordinator)) reported.delete(coordinator)
    const missing = missedEvent(reported, replicas, coordinator, r, context)
    if (missing === undefined) return
    const message = `call ${call}, a get of ${key}, does not know ${missing}, which every quorum of ${names} knew before`
    yield { check, message, at }
  }

  #disksOf(key: Key): Disks {
    return this.#disks.getOrInsertComputed(key, () => new Map())
  }

  /**
   * A copy that is dropped, replaced or damaged during a get does not count for that get. Its
   * versions may be at homes that cannot be reached.
   */
  #disregard(node: NodeId, key: Key): void {
    for (const [call, atStart] of this.#disksAtStart)
      if (this.#byCall.get(call)?.request.key === key) atStart.delete(node)
  }

  /** The coordinator, and the nodes that it or the client's node has read since the get began. */
  #replicasRead({ node, request, askedAt }: Operation, coordinator: NodeId): Set<NodeId> {
    const reads = [coordinator, node]
      .flatMap((reader) => this.#reads.get(`${reader} ${request.key}`) ?? [])
      .filter(({ at }) => at >= askedAt)
    return new Set([coordinator, ...reads.map(({ from }) => from)])
  }

  /** Whether the coordinator has been away past the grace time since its copy was written. */
  #isFromBeforeAbsence({ request, askedAt, stalledMs }: Operation, coordinator: NodeId): boolean {
    const own = this.#latest.get(`${coordinator} ${request.key}`)
    // A coordinator that was asked while it slept reads its copy when it wakes.
    const heardAt = askedAt + stalledMs
    return own !== undefined && this.#absences.isFromBefore(own, coordinator, heardAt)
  }
}

/**
 * An event that the answer does not cover, although any R of the replicas, or the coordinator's own
 * copy, would have reported it.
 */
function missedEvent(
  known: Disks,
  replicas: ReadonlySet<NodeId>,
  coordinator: NodeId,
  r: number,
  context: VersionVector
): string | undefined {
  const vectors = [...replicas].map((node) => known.get(node) ?? EMPTY_VECTOR)
  const own = known.get(coordinator) ?? EMPTY_VECTOR
  for (const actor of new Set(vectors.flatMap((vector) => Object.keys(vector)))) {
    const counters = vectors.map((vector) => vector[actor] ?? 0).sort((a, b) => a - b)
    // The stalest quorum consists of the R lowest counters, and reports the highest of those.
    const sure = Math.max(counters[r - 1] ?? 0, own[actor] ?? 0)
    if ((context[actor] ?? 0) < sure) return `${actor}:${sure}`
  }
  return undefined
}

/** A read begins with the default R. It learns the R of the object only from the first answers. */
function leastR(plan: Plan, key: Key): number {
  return Math.min(plan.world.node.quorum.r, quorumOf(plan, key).r)
}
