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
import { Absences } from './sleepers.ts'
import type { Checker } from './story.ts'
import { knowsAll, remembered } from './versions.ts'

/** The version vector of each node's copy of one key. */
type Disks = Map<NodeId, VersionVector>

export const fresh: Checker = function* (story, plan) {
  const { only, byCall } = story
  const absences = new Absences(story, plan)
  const disks = new Map<Key, Disks>()
  /** For each get in flight, the writes that the replicas covered when it began. */
  const before = new Map<number, Disks>()
  /** The latest record on each disk, by `node key`. */
  const latest = new Map<string, ObjectRecord>()
  /** The nodes that a node has read, by `reader key`. */
  const reads = new Map<string, { readonly at: Millis; readonly from: NodeId }[]>()
  for (const event of only('stored', 'damaged', 'asked', 'sent', 'answered')) {
    if (event.type === 'stored' || event.type === 'damaged') {
      if (event.type === 'stored' && event.record === undefined && event.forgotten !== true)
        continue
      if (event.type === 'stored' && event.record !== undefined)
        latest.set(`${event.node} ${event.key}`, event.record)
      const former = disks.get(event.key)?.get(event.node) ?? EMPTY_VECTOR
      const now = event.type === 'damaged' ? EMPTY_VECTOR : (event.record?.context ?? EMPTY_VECTOR)
      disks.getOrInsertComputed(event.key, () => new Map()).set(event.node, now)
      // A copy that is dropped, replaced or damaged during the get does not count. Its versions may
      // be at homes that cannot be reached.
      if (event.type === 'damaged' || event.forgotten === true || !knowsAll(now, former))
        for (const [call, atStart] of before)
          if (byCall.get(call)?.request.key === event.key) atStart.delete(event.node)
    } else if (event.type === 'asked') {
      if (event.request.op === 'get') before.set(event.call, new Map(disks.get(event.request.key)))
    } else if (event.type === 'sent') {
      const { node, to, message, at } = event
      if (message.type === 'read')
        reads.getOrInsert(`${node} ${message.key}`, []).push({ at, from: to })
      // The receiver of a request reads the versions that its sender has sent along.
      if (message.type === 'request' && message.knows !== undefined)
        reads.getOrInsert(`${to} ${message.request.key}`, []).push({ at, from: node })
    } else if (event.type === 'answered') {
      const operation = byCall.get(event.call)
      const { response } = event
      if (operation === undefined || !response.ok) continue
      const { request, answers } = operation
      if ('context' in request && !knowsAll(response.context, request.context ?? {})) {
        const message = `call ${event.call} passed a context and was answered with one that knows less`
        yield { check: 'fresh', message, at: answers[0]?.at ?? event.at }
      }
      const known = before.get(event.call)
      // A retry may get the answer to an earlier attempt.
      if (response.op !== 'get' || known === undefined || operation.isRetry) continue
      const { key } = request
      const during = [response.coordinator, operation.node]
        .flatMap((reader) => reads.getOrInsert(`${reader} ${key}`, []))
        .filter(({ at }) => at >= operation.askedAt)
      const replicas = new Set([response.coordinator, ...during.map(({ from }) => from)])
      const r = leastR(plan, key)
      if (replicas.size < r) {
        const message = `call ${event.call}, a get of ${key}, has read only ${[...replicas].join(' ')}, though R is ${r}`
        yield { check: 'fresh', message, at: event.at }
      }
      // Entries that may have been pruned from the vectors do not count.
      const reported = new Map(
        [...known].map(([node, vector]) => [node, remembered(vector, response.context, plan)])
      )
      const own = latest.get(`${response.coordinator} ${key}`)
      // A coordinator that was asked while it slept reads its copy when it wakes.
      const heardAt = operation.askedAt + operation.stalledMs
      if (own !== undefined && absences.isFromBefore(own, response.coordinator, heardAt))
        reported.delete(response.coordinator)
      const missing = missedEvent(reported, replicas, response.coordinator, r, response.context)
      if (missing === undefined) continue
      const message = `call ${event.call}, a get of ${key}, does not know ${missing}, which every quorum of ${[...replicas].join(' ')} knew before`
      yield { check: 'fresh', message, at: event.at }
    }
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
