// Checks that deleted objects stay deleted in a simulated run. After an acknowledged delete, the
// final read (the "last look" of run/run.ts) must not show any version that the delete's tombstone
// superseded.
//
// There are these exceptions, which docs/internals/replication.md lists under "Limits":
//
// - W of the nodes that held the tombstone have died or lost their copies.
// - Version vectors were pruned while a fault lasted (mayResurrect in versions.ts).
// - A node was away for longer than tombstones are kept (the grace time), and cannot tell that its
//   copy was deleted. It learns that from a "witness": one of the key's replicas (homes) that
//   stayed up throughout, with room for all copies. An open network needs two witnesses. The node
//   also keeps a version that may be the only copy: one that it wrote itself with W = 1, or one
//   that it cannot know any witness to have received. The rules are in
//   dht/replication/src/repair/long-absence.ts.
import type { Dot, Key, ObjectRecord } from '@halley/model'
import { quorumOf, refusesCopies } from '../plan/plan.ts'
import { lostHolders } from './holders.ts'
import { homesOf } from './homes.ts'
import { Absences, fewestWitnesses, wasKeptForAll, wasUnconfirmed } from './sleepers.ts'
import { type Checker, type Story, successOf } from './story.ts'
import { mayResurrect, nameOf, supersedes } from './versions.ts'

/** A tombstone that an acknowledged delete wrote. */
interface Tombstone {
  readonly call: number
  readonly key: Key
  readonly dot: Dot
  /** The record in which it was first stored. */
  readonly record: ObjectRecord
}

export const buried: Checker = function* (story, plan) {
  const tombstones = tombstonesOf(story)
  if (tombstones.length === 0 || mayResurrect(plan)) return
  const absences = new Absences(story, plan)
  const absent = absences.absentees
  // Whether enough homes stayed up to tell a returning node about the deletion (sleepers.ts).
  const isWitnessed = (key: Key): boolean => {
    if (absent.size === 0) return true
    // A home that has refused a copy is no witness.
    if (refusesCopies(plan)) return false
    const homes = homesOf(story, plan, key)
    return (
      homes.filter((home) => !absent.has(home)).length >= fewestWitnesses(plan, key) &&
      !wasKeptForAll(story, absent, key, homes)
    )
  }
  // Whether a returning node rightly keeps this version: see the last exception above.
  const mayBeOnlyCopy = (key: Key, dot: Dot): boolean =>
    (quorumOf(plan, key).w === 1 && absences.wasAway(story.authors.get(nameOf(key, dot)))) ||
    plan.nodes.some((node) => {
      const homes = homesOf(story, plan, key).filter((home) => !absent.has(home))
      return absences.wasAway(node) && wasUnconfirmed(story, plan, { node, key, dot, homes })
    })
  for (const operation of story.operations) {
    const success = successOf(operation)
    if (operation.phase !== 'last look' || success?.op !== 'get') continue
    const { key } = operation.request
    for (const tombstone of tombstones) {
      if (tombstone.key !== key || !isWitnessed(key)) continue
      const shown = success.replies.find(
        ({ dot }) => supersedes(tombstone.record, dot) && !mayBeOnlyCopy(key, dot)
      )
      if (
        shown === undefined ||
        lostHolders(story, key, tombstone.dot).length >= quorumOf(plan, key).w
      )
        continue
      const message = `call ${operation.call} is shown ${nameOf(key, shown.dot)}, which call ${tombstone.call} had deleted`
      yield { check: 'buried', message, at: operation.askedAt }
    }
  }
}

function tombstonesOf({ operations, stores }: Story): Tombstone[] {
  const first = new Map<string, ObjectRecord>()
  for (const { key, record } of stores)
    for (const { kind, dot } of record.siblings) {
      const name = nameOf(key, dot)
      if (kind === 'tombstone' && !first.has(name)) first.set(name, record)
    }
  return operations.flatMap((operation): Tombstone[] => {
    const { call, request } = operation
    const success = successOf(operation)
    if (success?.op !== 'delete') return []
    return success.dots.flatMap((dot) => {
      const record = first.get(nameOf(request.key, dot))
      return record === undefined ? [] : [{ call, key: request.key, dot, record }]
    })
  })
}
