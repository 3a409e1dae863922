// Checks that the reads of a simulated run are as fresh as overlapping quorums make them.
//
// When a get begins, the version vector of each replica covers certain writes ("events"). The coordinator reads at least R replicas, and
// its own copy. So the answer must cover every write that any R of those replicas would have reported. If quorums overlap and no other node
// stood in for a replica, this implies what clients rely on: read-your-writes and monotonic reads. If the client's node sends its versions
// along with the get, it counts as a replica that was read. So does a replica that the client's node reads itself, to check the answer.
//
// A copy does not count if its node has since been away for longer than tombstones are kept (sleepers.ts).
import type { Key, Millis, NodeId, ObjectRecord, VersionVector } from '@halley/model'
import { type Plan, quorumOf } from '../plan/plan.ts'
import type { TraceEvent } from '../world/trace.ts'
import { Absences } from './sleepers.ts'
import type { Checker, Operation, Violation } from './story.ts'
import { knowsAll, remembered } from './versions.ts'

type Disks = Map<NodeId, VersionVector>

const NOTHING: VersionVector = {}

export const fresh: Checker = (story, plan) => {
  const { only, byCall } = story
  const absences = new Absences(story, plan)
  const disks = new Map<Key, Map<NodeId, VersionVector>>()
  /** For each get in flight, the writes that the replicas covered when it began. */
  const before = new Map<number, Disks>()
  /** The latest record on each disk, by `node key`. */
  const latest = new Map<string, ObjectRecord>()
  /** The nodes that a node has read, by `reader key`. */
  const reads = new Map<string, { readonly at: Millis; readonly from: NodeId }[]>()
  const violations: Violation[] = []
  for (const event of only('stored', 'damaged', 'asked', 'sent', 'answered')) {
    if (event.type === 'stored' || event.type === 'damaged') {
      if (event.type === 'stored' && event.record === undefined && event.forgotten !== true) continue
      if (event.type === 'stored' && event.record !== undefined)
        latest.set(`${event.node} ${event.key}`, event.record)
      const known = disks.get(event.key) ?? new Map<NodeId, VersionVector>()
      const former = known.get(event.node) ?? NOTHING
      const now = event.type === 'damaged' ? NOTHING : (event.record?.context ?? NOTHING)
      disks.set(event.key, known.set(event.node, now))
      // A copy that is dropped, replaced or damaged during the get does not count. Its versions may be at homes that cannot be reached.
      if (event.type === 'damaged' || event.forgotten === true || !knowsAll(now, former))
        for (const [call, atStart] of before)
          if (byCall.get(call)?.request.key === event.key) atStart.delete(event.node)
    } else if (event.type === 'asked') {
      if (event.request.op === 'get') before.set(event.call, new Map(disks.get(event.request.key)))
    } else if (event.type === 'sent') {
      const read = readBy(event)
      if (read === undefined) continue
      const asked = reads.get(read.name)
      if (asked === undefined) reads.set(read.name, [{ at: event.at, from: read.from }])
      else asked.push({ at: event.at, from: read.from })
    } else if (event.type === 'answered') {
      const operation = byCall.get(event.call)
      const { response } = event
      if (operation === undefined || !response.ok) continue
      violations.push(...contextShrank(operation, response.context))
      const known = before.get(event.call)
      // A retry may get the answer to an earlier attempt.
      if (response.op !== 'get' || known === undefined || operation.isRetry) continue
      const { key } = operation.request
      const during = [response.coordinator, operation.node]
        .flatMap((reader) => reads.get(`${reader} ${key}`) ?? [])
        .filter(({ at }) => at >= operation.askedAt)
      const replicas = new Set([response.coordinator, ...during.map(({ from }) => from)])
      const r = leastR(plan, key)
      if (replicas.size < r) {
        const message = `call ${event.call}, a get of ${key}, has read only ${[...replicas].join(' ')}, though R is ${r}`
        violations.push({ check: 'fresh', message, at: event.at })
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
      violations.push({ check: 'fresh', message, at: event.at })
    }
  }
  return violations
}

/** The read that this message causes, if any. `name` is `reader key`, and `from` is the node whose copy is read. */
function readBy({ node, to, message }: TraceEvent & { type: 'sent' }) {
  if (message.type === 'read') return { name: `${node} ${message.key}`, from: to }
  if (message.type !== 'request' || message.knows === undefined) return undefined
  return { name: `${to} ${message.request.key}`, from: node }
}

/** Reports an answer whose context does not cover the context of its request. */
function contextShrank({ call, request, answers }: Operation, context: VersionVector): Violation[] {
  if (!('context' in request) || request.context === undefined) return []
  if (knowsAll(context, request.context)) return []
  const message = `call ${call} passed a context and was answered with one that knows less`
  return [{ check: 'fresh', message, ...(answers[0] === undefined ? {} : { at: answers[0].at }) }]
}

/** An event that the answer does not cover, although any R of the replicas, or the coordinator's own copy, would have reported it. */
function missedEvent(
  known: Disks,
  replicas: ReadonlySet<NodeId>,
  coordinator: NodeId,
  r: number,
  context: VersionVector
): string | undefined {
  const vectors = [...replicas].map((node) => known.get(node) ?? NOTHING)
  const own = known.get(coordinator) ?? NOTHING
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
