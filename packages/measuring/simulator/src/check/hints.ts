// Checks hinted handoff in a simulated run. A key's homes are its N replicas. A hint records that
// another node keeps a copy for a home that could not be reached, and has to deliver it later.
//
// 1. A hint is dropped only when its copy is durable at the home. If that node is no longer a home,
//    the copy has to be durable at all current homes instead.
// 2. A node that confirms that it keeps a copy for a home has written the hint to its disk.
// 3. Copies are kept for homes of the key only.

import type { Millis } from '@halley/basics'
import {
  type Actor,
  compareMembers,
  EMPTY_RECORD,
  type Key,
  type Member,
  type NodeId,
  type ObjectRecord,
  type VersionVector
} from '@halley/model'
import { Ring } from '@halley/node/cores'
import { type Plan, quorumOf } from '../plan/plan.ts'
import { type ClockOptions, readingOf } from '../world/clock.ts'
import type { EventOf, TraceEvent } from '../world/trace.ts'
import type { Checker, Story } from './story.ts'
import { AHEAD, EVER_MS, forgetsWithin, knowsAll, remembered, unlessPurgeable } from './versions.ts'

export const hints: Checker = function* (story, plan) {
  const tracker = new HintTracker(story, plan)
  for (const event of story.only(
    'started',
    'clock',
    'stored',
    'located',
    'members',
    'received',
    'sent'
  ))
    for (const message of tracker.note(event)) yield { check: 'hints', message, at: event.at }
}

class HintTracker {
  readonly #story: Story
  readonly #plan: Plan
  /** The latest record on each disk, by `node key`. */
  readonly #disks = new Map<string, ObjectRecord>()
  /** For each hint, the copy that the node held when it last wrote the hint. */
  readonly #keptCopies = new Map<string, ObjectRecord>()
  /**
   * The entries that some disk has pruned from a key's vector. An outdated copy may bring one back
   * with a lower counter.
   */
  readonly #pruned = new Map<Key, Set<Actor>>()
  readonly #clocks = new Map<NodeId, ClockOptions>()
  /** All hints that were ever on a disk, as `node key home`. */
  readonly #everHinted = new Set<string>()
  /** Hints that a node was asked to keep, by `node sender message`. */
  readonly #requestedHints = new Map<string, string>()
  /** All preference lists that a node has found for a key, by `node key`. */
  readonly #lists = new Map<string, Set<readonly NodeId[]>>()
  /** In a ring: the members that each node has heard of. */
  readonly #members = new Map<NodeId, ReadonlyMap<NodeId, Member>>()
  readonly #rings = new Map<NodeId, Ring>()

  constructor(story: Story, plan: Plan) {
    this.#story = story
    this.#plan = plan
  }

  /** Returns the problems that the event shows. */
  note(event: TraceEvent): Iterable<string> {
    const { node } = event
    if (event.type === 'stored') return this.#stored(event)
    if (event.type === 'sent') return this.#sent(event)
    if (event.type === 'started' || event.type === 'clock') this.#clocks.set(node, event.clock)
    else if (event.type === 'located')
      this.#lists.getOrInsertComputed(`${node} ${event.key}`, () => new Set()).add(event.list)
    else if (event.type === 'members') this.#heard(node, event.members)
    else if (event.type === 'received') this.#received(event)
    return []
  }

  #heard(node: NodeId, members: readonly Member[]): void {
    this.#members.set(node, new Map(members.map((member) => [member.id, member])))
    const ring = this.#rings.get(node) ?? new Ring(node, this.#plan.world.node.partitions)
    const hasChanged = ring.make(members.filter(({ status }) => status === 'joined'))
    if (!hasChanged && this.#rings.has(node)) return
    this.#rings.set(node, ring)
    for (const { key } of this.#plan.keys)
      this.#lists.getOrInsertComputed(`${node} ${key}`, () => new Set()).add(ring.list(key))
  }

  #received({ node, from, message }: EventOf<'received'>): void {
    // A node uses new members as soon as it receives them. The event `members` comes later, when
    // the node stores them.
    if ('members' in message && (message.members.length > 0 || !this.#rings.has(node))) {
      const known = new Map(this.#members.get(node))
      for (const member of message.members) {
        const before = known.get(member.id)
        if (before === undefined || compareMembers(member, before) > 0) known.set(member.id, member)
      }
      this.#heard(node, [...known.values()])
    }
    if (message.type !== 'write' || message.hint === undefined || message.hint === node) return
    this.#requestedHints.set(
      `${node} ${from} ${message.id}`,
      `${node} ${message.key} ${message.hint}`
    )
  }

  *#sent({ node, to, message }: EventOf<'sent'>): Iterable<string> {
    if (message.type === 'write' && message.hint !== undefined) {
      // The sender may only name a home from one of the preference lists that it has found.
      const { key, hint, record } = message
      const lists = [...this.#lists.getOrInsertComputed(`${node} ${key}`, () => new Set())]
      const n = Math.max(quorumOf(this.#plan, key).n, this.#nOf(key, record))
      if (lists.length > 0 && !lists.some((list) => list.slice(0, n).includes(hint)))
        yield `${node} has ${key} kept for ${hint}, which is not one of its homes`
    }
    if (message.type !== 'stored') return
    const hint = this.#requestedHints.get(`${node} ${to} ${message.id}`)
    if (hint !== undefined && !this.#everHinted.has(hint))
      yield `${node} says that it keeps a copy for a home, and has no hint of it: ${hint}`
  }

  *#stored({ node, key, record, hints: added, unhints, at }: EventOf<'stored'>): Iterable<string> {
    const name = `${node} ${key}`
    for (const home of unhints) {
      const kept = this.#keptCopies.get(`${name} ${home}`)
      this.#keptCopies.delete(`${name} ${home}`)
      if (kept === undefined || this.#isOld(node, key, kept, at)) continue
      if (this.#isWhereItBelongs(node, key, home, kept.context, at)) continue
      yield `${node} drops its hint of ${key} for ${home}, which does not have the copy`
    }
    if (record !== undefined) {
      this.#notePruned(key, this.#disks.getOrInsert(name, EMPTY_RECORD).context, record.context)
      this.#disks.set(name, record)
    }
    for (const home of added) {
      this.#everHinted.add(`${name} ${home}`)
      this.#keptCopies.set(`${name} ${home}`, this.#disks.getOrInsert(name, EMPTY_RECORD))
    }
  }

  #notePruned(key: Key, before: VersionVector, after: VersionVector): void {
    if (!forgetsWithin(EVER_MS, this.#plan)) return
    for (const actor in before)
      if (after[actor] === undefined)
        this.#pruned.getOrInsertComputed(key, () => new Set()).add(actor)
  }

  // Whether a hint may be dropped because of its age. A copy that is older than the grace time is
  // not delivered. The homes are asked first what they know about it, because they may have purged
  // its tombstone. This also holds if newer versions have reached the copy since, because those are
  // delivered by their own writes.
  #isOld(node: NodeId, key: Key, kept: ObjectRecord, at: Millis): boolean {
    const { graceMs } = this.#plan.world.node
    // The later of the node's own clock and AHEAD, which no clock is ahead of unless a fault has
    // set it.
    const now = Math.max(
      ...[AHEAD, this.#clocks.get(node) ?? AHEAD].map((clock) => readingOf(clock, at))
    )
    const isOld = ({ siblings }: ObjectRecord): boolean =>
      siblings.every(({ writtenAt }) => writtenAt + graceMs <= now)
    return isOld(kept) || isOld(this.#disks.getOrInsert(`${node} ${key}`, EMPTY_RECORD))
  }

  /** Rule 1: whether `node` may drop its hint for `home`, given the `vector` of the kept copy. */
  #isWhereItBelongs(
    node: NodeId,
    key: Key,
    home: NodeId,
    vector: VersionVector,
    at: Millis
  ): boolean {
    const held = this.#disks.getOrInsert(`${node} ${key}`, EMPTY_RECORD)
    // Copies that were deleted or have expired long ago need no home. Their `context` is empty
    // here. A damaged copy cannot be delivered.
    const { context } = unlessPurgeable(held, this.#plan, this.#story.clocks.latest(at))
    if (knowsAll({}, context)) return true
    if (this.#story.damages.has(`${node} ${key}`) || this.#has(home, key, vector)) return true
    // `home` lacks the copy. That is right only if the node has found a preference list on which
    // `home` is not a home, and all of whose homes have the copy.
    const n = this.#nOf(key, held)
    return [...this.#lists.getOrInsertComputed(`${node} ${key}`, () => new Set())].some((list) => {
      const homes = list.slice(0, n)
      return (
        !homes.includes(home) &&
        homes.every((other) => other === node || this.#has(other, key, vector))
      )
    })
  }

  // The N of a record. It is the default N if the record has only tombstones without a quorum: the
  // retry of a delete writes such a tombstone if it finds no object.
  #nOf(key: Key, { siblings }: ObjectRecord): number {
    const isUnaware = siblings.every(
      ({ kind, quorum }) => kind === 'tombstone' && quorum === undefined
    )
    return (isUnaware ? this.#plan.world.node.quorum : quorumOf(this.#plan, key)).n
  }

  /**
   * Whether the node's disk covers the vector. A damaged copy is excused, and so are entries that
   * this run may have pruned (`remembered`).
   */
  #has(node: NodeId, key: Key, vector: VersionVector): boolean {
    if (this.#story.damages.has(`${node} ${key}`)) return true
    const { context } = this.#disks.getOrInsert(`${node} ${key}`, EMPTY_RECORD)
    // An entry that was pruned and has come back may have a lower counter (`#pruned`).
    const hasReturned = (actor: Actor): boolean =>
      actor in context && this.#pruned.getOrInsertComputed(key, () => new Set()).has(actor)
    const expected = Object.entries(remembered(vector, context, this.#plan))
    return knowsAll(context, Object.fromEntries(expected.filter(([actor]) => !hasReturned(actor))))
  }
}
