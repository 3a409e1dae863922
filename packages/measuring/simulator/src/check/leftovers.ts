// Checks, in a simulated run, that a node drops a leftover copy only if all homes know every write
// in it. A key's homes are its N replicas, and a leftover is a copy at any other node.
//
// There are four exceptions, all about the grace time, for which tombstones are kept. A copy that
// is "set aside" is no longer served, but stays on the disk for the operator.
//
// 1. The object was deleted or has expired, and the grace time has passed.
// 2. The copy is older than the grace time, no home that stayed up knows any of its versions, each
//    of them has been superseded, and it is set aside.
// 3. The copy is from before the node slept past the grace time, no home that stayed up knows any
//    of its versions, enough homes were up ever since it was written, and it is set aside.
// 4. On an open network, the copy is older than the grace time, and two homes have superseded all
//    its versions.
//
// On an open network, a home beyond the default N may also lack the copy, if another home has its
// writes and later ones. Such a home refuses the copy just as it would if the object had lowered
// its N (dht/replication/src/repair/vouching.ts).

import type { Millis } from '@halley/basics'
import type { Key, NodeId, ObjectRecord } from '@halley/model'
import { type Plan, quorumOf } from '../plan/plan.ts'
import { readingOf, TRUE_CLOCK } from '../world/clock.ts'
import type { EventOf } from '../world/trace.ts'
import { Absences, fewestWitnesses, WITNESSES } from './sleepers.ts'
import type { Checker, Story, Violation } from './story.ts'
import { knows, knowsAll, remembered, supersedes, unlessPurgeable } from './versions.ts'

export const leftovers: Checker = function* (story, plan) {
  const copies = new Copies(story, plan)
  for (const event of story.only('located', 'stored'))
    if (event.type === 'located') copies.located(event)
    else yield* copies.stored(event)
}

/** Follows the copies on all disks through the trace, and judges each one that is dropped. */
class Copies {
  readonly #story: Story
  readonly #plan: Plan
  readonly #absences: Absences
  /** The copy on each disk, by `node key`. */
  readonly #disks = new Map<string, ObjectRecord>()
  /** The last copy that was purged from each disk, by `node key`. */
  readonly #purged = new Map<string, ObjectRecord>()
  /** The preference lists that each node has found, by `node key`. */
  readonly #lists = new Map<string, EventOf<'located'>[]>()
  readonly #recordsEver = new Map<Key, ObjectRecord[]>()

  constructor(story: Story, plan: Plan) {
    this.#story = story
    this.#plan = plan
    this.#absences = new Absences(story, plan)
  }

  located(event: EventOf<'located'>): void {
    this.#lists.getOrInsert(`${event.node} ${event.key}`, []).push(event)
  }

  *stored(event: EventOf<'stored'>): Iterable<Violation> {
    const { node, key, record, at } = event
    const name = `${node} ${key}`
    const held = this.#disks.get(name)
    if (record !== undefined) {
      this.#disks.set(name, record)
      this.#recordsEver.getOrInsert(key, []).push(record)
    }
    if (event.forgotten !== true) return
    this.#disks.delete(name)
    // Exception 1: a copy that may be purged counts as empty, so no home can lack a part of it.
    const dropped = unlessPurgeable(held, this.#plan, this.#story.clocks.latest(at))
    const isPurged = held !== undefined && dropped !== held
    if (isPurged) this.#purged.set(name, held)

    const homes = this.#homesOf(event, held)
    if (homes.includes(node) || this.#story.damages.has(name)) return
    const missing = this.#homesThatLack(homes, key, dropped)
    if (missing.length === 0 || this.#isExcused(event, homes, dropped)) return
    const message = `${node} drops its copy of ${key}, though these homes lack a part of it: ${missing.join(' ')}`
    yield { check: 'leftovers', message, at }
  }

  /** The homes that the node knew of when it began to drop its copy, `held`. */
  #homesOf({ node, key, askedAt }: EventOf<'stored'>, held: ObjectRecord | undefined): NodeId[] {
    const located = this.#lists.get(`${node} ${key}`)?.findLast(({ at }) => at <= askedAt)
    // The tombstone of a key that had no object has the nodes' N, whatever the puts of the plan ask
    // for.
    const hasDefaultQuorum = held?.siblings.every(({ quorum }) => quorum === undefined)
    const { n } = hasDefaultQuorum ? this.#plan.world.node.quorum : quorumOf(this.#plan, key)
    return (located?.list ?? []).slice(0, n)
  }

  /** The homes that should have all writes of the dropped copy, and do not. */
  #homesThatLack(homes: readonly NodeId[], key: Key, dropped: ObjectRecord): NodeId[] {
    const { isOpenNetwork, quorum } = this.#plan.world.node
    const isOutdated = homes.some((home) => this.#isAhead(home, key, dropped))
    const needed = isOpenNetwork === true && isOutdated ? homes.slice(0, quorum.n) : homes
    return needed.filter((home) => !this.#holdsAll(home, key, dropped))
  }

  /** Whether exception 2, 3 or 4 applies. */
  #isExcused(event: EventOf<'stored'>, homes: readonly NodeId[], dropped: ObjectRecord): boolean {
    const { node, key, at, isSetAside } = event
    const isObsolete = this.#isOldAndSuperseded(key, dropped, at)
    // Exception 4.
    const superseding = homes.filter((home) => this.#hasSupersededAll(home, key, dropped))
    if (this.#plan.world.node.isOpenNetwork && superseding.length >= WITNESSES && isObsolete)
      return true
    // Exceptions 2 and 3 both need a copy that is set aside, and unknown to the homes that stayed
    // up.
    const awake = homes.filter((home) => !this.#absences.wasAway(home))
    if (!isSetAside || awake.some((home) => this.#knowsAny(home, key, dropped))) return false
    // Exception 2.
    if (isObsolete) return true
    // Exception 3.
    if (!this.#absences.isFromBefore(dropped, node, at)) return false
    const witnesses = homes.filter((home) => this.#absences.isWitness(home, dropped))
    return witnesses.length >= fewestWitnesses(this.#plan, key)
  }

  #isOldAndSuperseded(key: Key, { siblings }: ObjectRecord, at: Millis): boolean {
    const { graceMs } = this.#plan.world.node
    const latestNow = readingOf(TRUE_CLOCK, at) + CLOCKS_APART_MS
    const records = this.#recordsEver.get(key) ?? []
    return (
      siblings.every(({ writtenAt }) => writtenAt + graceMs <= latestNow) &&
      siblings.every(({ dot }) => records.some((record) => supersedes(record, dot)))
    )
  }

  #knowsAny(home: NodeId, key: Key, { siblings }: ObjectRecord): boolean {
    const known = this.#disks.get(`${home} ${key}`)?.context ?? {}
    return siblings.some(({ dot }) => knows(known, dot))
  }

  #holdsAll(home: NodeId, key: Key, { context }: ObjectRecord): boolean {
    if (this.#story.damages.has(`${home} ${key}`)) return true
    const known = this.#lastCopy(home, key)?.context ?? {}
    return knowsAll(known, remembered(context, known, this.#plan))
  }

  /** Whether the home has all writes of the record, and later ones too. */
  #isAhead(home: NodeId, key: Key, record: ObjectRecord): boolean {
    const known = this.#disks.get(`${home} ${key}`)?.context ?? {}
    return this.#holdsAll(home, key, record) && !knowsAll(record.context, known)
  }

  #hasSupersededAll(home: NodeId, key: Key, { siblings }: ObjectRecord): boolean {
    const record = this.#lastCopy(home, key)
    return record !== undefined && siblings.every(({ dot }) => supersedes(record, dot))
  }

  /**
   * A purged copy counts too, because a home may purge its tombstone just after it has confirmed
   * that it has the leftover's writes.
   */
  #lastCopy(home: NodeId, key: Key): ObjectRecord | undefined {
    return this.#disks.get(`${home} ${key}`) ?? this.#purged.get(`${home} ${key}`)
  }
}

/** Two clocks of a plan differ by less than this. */
const CLOCKS_APART_MS = 10_000
