// Checks hinted handoff in a simulated run. A key's homes are its N replicas. A hint records that another node keeps a copy for a home that
// could not be reached, and has to deliver it later.
//
// 1. A hint is dropped only when its copy is durable at the home. If that node is no longer a home, the copy has to be durable at
//    all current homes instead.
// 2. A node that confirms that it keeps a copy for a home has written the hint to its disk.
// 3. Copies are kept for homes of the key only.
import {
  compareMembers,
  type Key,
  type Member,
  type Message,
  type Millis,
  type NodeId,
  type ObjectRecord,
  type VersionVector
} from '@halley/model'
import { Ring } from '@halley/request-path'
import { type Plan, quorumOf } from '../plan/plan.ts'
import { type ClockOptions, readingOf } from '../world/clock.ts'
import type { TraceEvent } from '../world/trace.ts'
import type { Checker, Story, Violation } from './story.ts'
import { AHEAD, knowsAll, remembered, unlessPurgeable } from './versions.ts'

const NOTHING: VersionVector = {}
const EMPTY: ObjectRecord = { context: NOTHING, siblings: [] }

export const hints: Checker = (story, plan) => {
  const tracker = new HintTracker(story, plan)
  for (const event of story.only('started', 'clock', 'stored', 'located', 'members', 'received', 'sent')) {
    if (event.type === 'started' || event.type === 'clock') tracker.clockSet(event)
    else if (event.type === 'stored') tracker.stored(event)
    else if (event.type === 'located') tracker.located(event)
    else if (event.type === 'members') tracker.heard(event)
    else if (event.type === 'received') tracker.received(event)
    else if (event.type === 'sent') tracker.sent(event)
  }
  return tracker.violations
}

type Of<T extends TraceEvent['type']> = TraceEvent & { readonly type: T }

class HintTracker {
  readonly violations: Violation[] = []
  readonly #story: Story
  readonly #plan: Plan
  readonly #disks = new Map<string, ObjectRecord>()
  /** For each hint, the copy that the node held when it last wrote the hint. */
  readonly #keptCopies = new Map<string, ObjectRecord>()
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

  clockSet({ node, clock }: Of<'started' | 'clock'>): void {
    this.#clocks.set(node, clock)
  }

  located({ node, key, list }: Of<'located'>): void {
    const name = `${node} ${key}`
    this.#lists.set(name, (this.#lists.get(name) ?? new Set()).add(list))
  }

  heard({ node, members }: { readonly node: NodeId; readonly members: readonly Member[] }): void {
    this.#members.set(node, new Map(members.map((member) => [member.id, member])))
    const ring = this.#rings.get(node) ?? new Ring(node, this.#plan.world.node.partitions)
    const hasChanged = ring.make(members.filter(({ status }) => status === 'joined'))
    if (!hasChanged && this.#rings.has(node)) return
    this.#rings.set(node, ring)
    for (const { key } of this.#plan.keys) {
      const name = `${node} ${key}`
      this.#lists.set(name, (this.#lists.get(name) ?? new Set()).add(ring.list(key)))
    }
  }

  received({ node, from, message }: Of<'received'>): void {
    // A node uses new members as soon as it receives them. The event `members` comes later, when the node stores them.
    if ('members' in message && (message.members.length > 0 || !this.#rings.has(node))) {
      const known = new Map(this.#members.get(node))
      for (const member of message.members) {
        const before = known.get(member.id)
        if (before === undefined || compareMembers(member, before) > 0) known.set(member.id, member)
      }
      this.heard({ node, members: [...known.values()] })
    }
    if (message.type !== 'write' || message.hint === undefined || message.hint === node) return
    this.#requestedHints.set(`${node} ${from} ${message.id}`, `${node} ${message.key} ${message.hint}`)
  }

  sent(event: Of<'sent'>): void {
    const { node, to, message, at } = event
    if (message.type === 'write') this.#checkHintedHome(node, message, at)
    if (message.type !== 'stored') return
    const hint = this.#requestedHints.get(`${node} ${to} ${message.id}`)
    if (hint === undefined || this.#everHinted.has(hint)) return
    const problem = `${node} says that it keeps a copy for a home, and has no hint of it: ${hint}`
    this.violations.push({ check: 'hints', message: problem, at })
  }

  // The sender may only name a home from one of the preference lists that it has found.
  #checkHintedHome(node: NodeId, { key, hint, record }: Message & { type: 'write' }, at: Millis): void {
    const lists = this.#lists.get(`${node} ${key}`)
    if (hint === undefined || lists === undefined) return
    const n = Math.max(quorumOf(this.#plan, key).n, this.#nOf(key, record))
    if ([...lists].some((list) => list.slice(0, n).includes(hint))) return
    const message = `${node} has ${key} kept for ${hint}, which is not one of its homes`
    this.violations.push({ check: 'hints', message, at })
  }

  stored({ node, key, record, hints: added, unhints, at }: Of<'stored'>): void {
    const name = `${node} ${key}`
    for (const home of unhints) {
      const kept = this.#keptCopies.get(`${name} ${home}`)
      this.#keptCopies.delete(`${name} ${home}`)
      if (kept === undefined || this.#isOld(node, key, kept, at)) continue
      if (this.#isWhereItBelongs(node, key, home, kept.context, at)) continue
      const message = `${node} drops its hint of ${key} for ${home}, which does not have the copy`
      this.violations.push({ check: 'hints', message, at })
    }
    if (record !== undefined) this.#disks.set(name, record)
    for (const home of added) {
      this.#everHinted.add(`${name} ${home}`)
      this.#keptCopies.set(`${name} ${home}`, this.#disks.get(name) ?? EMPTY)
    }
  }

  // A copy that is older than the grace time is not delivered. The homes are asked first what they know about it, because they may have
  // purged its tombstone. This also holds if newer versions have reached the copy since, because those are delivered by their own writes.
  #isOld(node: NodeId, key: Key, kept: ObjectRecord, at: Millis): boolean {
    const { graceMs } = this.#plan.world.node
    const now = Math.max(...[AHEAD, this.#clocks.get(node) ?? AHEAD].map((clock) => readingOf(clock, at)))
    const isOld = ({ siblings }: ObjectRecord): boolean =>
      siblings.every(({ writtenAt }) => writtenAt + graceMs <= now)
    return isOld(kept) || isOld(this.#disks.get(`${node} ${key}`) ?? EMPTY)
  }

  #isWhereItBelongs(node: NodeId, key: Key, home: NodeId, vector: VersionVector, at: Millis): boolean {
    // Copies that were deleted or have expired long ago need no home. A damaged copy cannot be delivered.
    const { context } = unlessPurgeable(
      this.#disks.get(`${node} ${key}`),
      this.#plan,
      this.#story.clocks.latest(at)
    )
    if (knowsAll(NOTHING, context)) return true
    if (this.#story.damages.has(`${node} ${key}`) || this.#has(home, key, vector)) return true
    const n = this.#nOf(key, this.#disks.get(`${node} ${key}`) ?? EMPTY)
    return [...(this.#lists.get(`${node} ${key}`) ?? [])].some((list) => {
      const homes = list.slice(0, n)
      return !homes.includes(home) && homes.every((other) => other === node || this.#has(other, key, vector))
    })
  }

  // The retry of a delete writes a tombstone even if it finds no object, whose quorum it then cannot know.
  #nOf(key: Key, { siblings }: ObjectRecord): number {
    const isUnaware = siblings.every(({ kind, quorum }) => kind === 'tombstone' && quorum === undefined)
    return (isUnaware ? this.#plan.world.node.quorum : quorumOf(this.#plan, key)).n
  }

  #has(node: NodeId, key: Key, vector: VersionVector): boolean {
    if (this.#story.damages.has(`${node} ${key}`)) return true
    const { context } = this.#disks.get(`${node} ${key}`) ?? { context: NOTHING }
    return knowsAll(context, remembered(vector, context, this.#plan))
  }
}
