// Checks that each acknowledged write of a simulated run is durable: before the answer, at least W
// disks (the write quorum) have stored each of its versions. They may lose them later, even while
// the coordinator waits for the last disk.
//
// One exception: if the client's node slept, a value may already have been expired for longer than
// tombstones are kept when it is written. Nodes without a copy of the key do not store such a
// value.

import type { Millis } from '@halley/basics'
import type { Key, NodeId, VersionVector } from '@halley/model'
import { type Plan, quorumOf } from '../plan/plan.ts'
import { readingOf } from '../world/clock.ts'
import type { Checker, Operation } from './story.ts'
import { AHEAD, joined, knows, nameOf } from './versions.ts'

export const durability: Checker = function* ({ only, byCall }, plan) {
  const disks = new Map<Key, Map<NodeId, VersionVector>>()
  for (const event of only('stored', 'answered')) {
    if (event.type === 'stored' && event.record !== undefined) {
      const known = disks.get(event.key) ?? new Map<NodeId, VersionVector>()
      disks.set(
        event.key,
        known.set(event.node, joined(known.get(event.node), event.record.context))
      )
    }
    if (event.type !== 'answered' || !event.response.ok || !('dots' in event.response)) continue
    const request = byCall.get(event.call)?.request
    if (request?.op !== event.response.op || isLongExpired(request, event.at, plan)) continue
    const known = [...(disks.get(request.key)?.values() ?? [])]
    for (const dot of event.response.dots) {
      const got = known.filter((vector) => knows(vector, dot)).length
      const need = quorumOf(plan, request.key).w
      if (got >= need) continue
      const message = `call ${event.call} was told that ${nameOf(request.key, dot)} is written; ${got} of ${need} disks have had it`
      yield { check: 'durability', message, at: event.at }
    }
  }
}

function isLongExpired(request: Operation['request'], at: Millis, { world }: Plan): boolean {
  const expiresAt = request.op === 'put' ? request.expiresAt : undefined
  return expiresAt !== undefined && expiresAt + world.node.graceMs <= readingOf(AHEAD, at)
}
