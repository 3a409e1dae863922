// Checks, in a simulated run, that a node drops a leftover copy only if all homes know every write
// in it. A key's homes are its N replicas, and a leftover is a copy at any other node.
//
// There are four exceptions, all about the grace time, for which tombstones are kept. A copy that
// is "set aside" is no longer served, but stays on the disk for the operator.
//
// - The object was deleted or has expired, and the grace time has passed.
// - The copy is older than the grace time, no home knows any of its versions, each of them has been
//   superseded, and it is set aside.
// - The copy is from before the node slept past the grace time, no home that stayed up knows any of
//   its versions, enough homes were up ever since it was written, and it is set aside.
// - On an open network, the copy is older than the grace time, and two homes have superseded all
//   its versions.
//
// On an open network, a home beyond the default N may also lack the copy, if another home has its
// writes and later ones. Such a home refuses the copy just as it would if the object had lowered
// its N (dht/replication/src/repair/vouching.ts).

import type { Millis } from '@halley/basics'
import type { Dot, Key, NodeId, ObjectRecord } from '@halley/model'
import { quorumOf } from '../plan/plan.ts'
import { readingOf, TRUE_CLOCK } from '../world/clock.ts'
import { Absences, fewestWitnesses, WITNESSES } from './sleepers.ts'
import type { Checker } from './story.ts'
import { knows, knowsAll, remembered, supersedes, unlessPurgeable } from './versions.ts'

export const leftovers: Checker = function* (story, plan) {
  const { only, damages } = story
  /**
   * By `node key`: the copy on each disk, the last copy that was purged there, and the preference
   * lists that the node has found.
   */
  const disks = new Map<string, ObjectRecord>()
  const purged = new Map<string, ObjectRecord>()
  const lists = new Map<string, { readonly at: Millis; readonly list: readonly NodeId[] }[]>()
  const recordsEver = new Map<Key, ObjectRecord[]>()
  const { graceMs, isOpenNetwork, quorum } = plan.world.node
  const absences = new Absences(story, plan)
  const isKnownToAny = (homes: readonly NodeId[], key: Key, { siblings }: ObjectRecord): boolean =>
    homes.some((home) =>
      siblings.some(({ dot }) => knows(disks.get(`${home} ${key}`)?.context ?? {}, dot))
    )
  const wasSuperseded = (key: Key, dot: Dot): boolean =>
    recordsEver.getOrInsert(key, []).some((record) => supersedes(record, dot))
  const isOldAndSuperseded = (key: Key, { siblings }: ObjectRecord, at: number): boolean =>
    siblings.every(
      ({ writtenAt }) => writtenAt + graceMs <= readingOf(TRUE_CLOCK, at) + CLOCKS_APART_MS
    ) && siblings.every(({ dot }) => wasSuperseded(key, dot))
  /** The third exception above. `isOldAndSuperseded` is the second. */
  const isGivenUp = (
    node: NodeId,
    homes: readonly NodeId[],
    key: Key,
    before: ObjectRecord,
    at: number
  ): boolean =>
    absences.isFromBefore(before, node, at) &&
    homes.filter((home) => absences.isWitness(home, before)).length >= fewestWitnesses(plan, key)
  const holdsAll = (home: NodeId, key: Key, { context }: ObjectRecord): boolean => {
    // A home may purge its tombstone just after it has confirmed that it has the leftover's writes.
    const known = (disks.get(`${home} ${key}`) ?? purged.get(`${home} ${key}`))?.context ?? {}
    return damages.has(`${home} ${key}`) || knowsAll(known, remembered(context, known, plan))
  }
  // Whether the home has all writes of the record, and later ones too.
  const isAhead = (home: NodeId, key: Key, record: ObjectRecord): boolean =>
    holdsAll(home, key, record) &&
    !knowsAll(record.context, disks.get(`${home} ${key}`)?.context ?? {})
  const hasSupersededAll = (home: NodeId, key: Key, { siblings }: ObjectRecord): boolean => {
    const record = disks.get(`${home} ${key}`) ?? purged.get(`${home} ${key}`)
    return record !== undefined && siblings.every(({ dot }) => supersedes(record, dot))
  }
  for (const event of only('located', 'stored')) {
    if (event.type === 'located') lists.getOrInsert(`${event.node} ${event.key}`, []).push(event)
    if (event.type !== 'stored') continue
    const { node, key, record, at, askedAt } = event
    const name = `${node} ${key}`
    const held = disks.get(name)
    if (record !== undefined) {
      disks.set(name, record)
      recordsEver.getOrInsert(key, []).push(record)
    }
    if (event.forgotten !== true) continue
    disks.delete(name)
    const before = unlessPurgeable(held, plan, story.clocks.latest(at))
    if (held !== undefined && before !== held) purged.set(name, held)
    // The homes are those that the node knew of when it began to drop the copy.
    const known = lists.get(name)?.findLast((located) => located.at <= askedAt)?.list ?? []
    // The tombstone of a key that had no object has the nodes' N, whatever the puts of the plan ask
    // for.
    const { n } = held?.siblings.every((version) => version.quorum === undefined)
      ? quorum
      : quorumOf(plan, key)
    const homes = known.slice(0, n)
    if (homes.includes(node) || damages.has(name)) continue
    const isOutdated = homes.some((home) => isAhead(home, key, before))
    const needed = isOpenNetwork === true && isOutdated ? homes.slice(0, quorum.n) : homes
    const missing = needed.filter((home) => !holdsAll(home, key, before))
    if (missing.length === 0) continue
    const superseding = homes.filter((home) => hasSupersededAll(home, key, before))
    if (isOpenNetwork && superseding.length >= WITNESSES && isOldAndSuperseded(key, before, at))
      continue
    const mayGo = isOldAndSuperseded(key, before, at) || isGivenUp(node, homes, key, before, at)
    const awake = homes.filter((home) => !absences.wasAway(home))
    if (mayGo && event.isSetAside && !isKnownToAny(awake, key, before)) continue
    const message = `${node} drops its copy of ${key}, though these homes lack a part of it: ${missing.join(' ')}`
    yield { check: 'leftovers', message, at }
  }
}

/** Two clocks of a plan differ by less than this. */
const CLOCKS_APART_MS = 10_000
