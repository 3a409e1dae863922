// A helper for checkers: finds the nodes that were away for longer than tombstones are kept (the
// grace time), either asleep ("sleepers") or cut off. Their old copies may belong to objects that
// were deleted since, and whose tombstones were purged. So such a node sets a copy aside if the
// key's replicas (homes) that stayed up know none of its versions. The rules are in
// dht/replication/src/repair/long-absence.ts.

import type { Millis } from '@halley/basics'
import { clientTimeOf, type Dot, type Key, type NodeId, type ObjectRecord } from '@halley/model'
import { FOUNDING_MS, type Plan, quorumOf } from '../plan/plan.ts'
import { readingOf, TRUE_CLOCK } from '../world/clock.ts'
import type { EventOf } from '../world/trace.ts'
import type { Story } from './story.ts'
import { AHEAD, knows } from './versions.ts'

/**
 * A witness is a home that stayed up, and so would know of a version unless its object was deleted.
 * With this many witnesses, a node gives up its copy whatever the other homes say.
 */
export const WITNESSES = 2

/** How many witnesses suffice for a sleeper if all homes answer. */
export function fewestWitnesses(plan: Plan, key: Key): number {
  const { isOpenNetwork, quorum } = plan.world.node
  return isOpenNetwork || quorumOf(plan, key).n < quorum.n ? WITNESSES : 1
}

/**
 * How many uptime records a node writes within the grace time. After a sleep, the last one tells
 * when it fell asleep.
 */
const UPTIME_RECORDS_IN_GRACE = 16

/** Allows for the difference of clocks, and for the time until a new node is known as a home. */
const NOTICE_MS = 5_000

/** The counterpart of AHEAD: a clock that is just as far behind. */
const BEHIND = { ...AHEAD, offsetMs: -AHEAD.offsetMs }

export class Absences {
  /**
   * Nodes that cannot tell what was deleted: those that were away, and those that joined after, or
   * shortly before, the first one fell asleep.
   */
  readonly absentees: ReadonlySet<NodeId>
  readonly #away: ReadonlySet<NodeId>
  readonly #graceMs: Millis
  /** The wall time by which all sleepers were asleep. */
  readonly #asleepAt: Millis
  /**
   * The earliest wall time at which each node that joined during the run may seem to have joined.
   */
  readonly #joinedAt = new Map<NodeId, Millis>()

  constructor(story: Story, plan: Plan) {
    const { faults, world } = plan
    const { graceMs } = world.node
    const sleeps = faults.filter((step) => step.do === 'sleep')
    // A node that joins after `begin` is `late`: the first sleeper's last uptime record may be
    // older than its join.
    const noticeMs = graceMs / UPTIME_RECORDS_IN_GRACE + NOTICE_MS
    const begin = Math.min(...sleeps.map(({ atMs }) => atMs)) - noticeMs
    const late = faults.flatMap((step) =>
      step.do === 'join' && step.atMs >= begin ? [step.node] : []
    )
    // All other faults are shorter than the grace time. But the sleeper may be the only relay of
    // other nodes.
    const cutOff = sleeps.length === 0 ? new Set<NodeId>() : unreached(story, graceMs - noticeMs)
    this.#away = new Set([...sleeps.map(({ node }) => node), ...cutOff])
    this.absentees = new Set([...this.#away, ...late, ...seemingNewcomers(plan)])
    this.#graceMs = graceMs
    this.#asleepAt = readingOf(AHEAD, FOUNDING_MS + Math.max(0, ...sleeps.map(({ atMs }) => atMs)))
    for (const step of faults)
      if (step.do === 'join')
        this.#joinedAt.set(step.node, readingOf(BEHIND, FOUNDING_MS + step.atMs))
  }

  wasAway(node: NodeId | undefined): boolean {
    return node !== undefined && this.#away.has(node)
  }

  /**
   * Whether the home can tell that the copy's object was deleted. An isolated node may have written
   * its copy after a latecomer joined.
   */
  isWitness(home: NodeId, { siblings }: ObjectRecord): boolean {
    if (!this.absentees.has(home)) return true
    const joinedAt = this.#joinedAt.get(home) ?? 0
    return (
      !this.#away.has(home) &&
      joinedAt < Math.max(this.#asleepAt, ...siblings.map(({ writtenAt }) => writtenAt))
    )
  }

  /**
   * Whether the node was away past the grace time, and the clients' writes in the copy are from
   * before that.
   */
  isFromBefore({ siblings }: ObjectRecord, node: NodeId, at: Millis): boolean {
    // A version that a tick or a merge has derived counts with the time of the client's write that
    // it comes from (dht/model/src/record/lineage.ts).
    return (
      this.#away.has(node) &&
      siblings.every(
        (version) =>
          (version.lineage?.derived ?? version).writtenAt + this.#graceMs <= readingOf(AHEAD, at)
      )
    )
  }
}

/**
 * Initial nodes whose clocks are so far ahead of a sleeper's that they seem to have joined after
 * its last uptime record.
 */
function seemingNewcomers({ nodes, clocks, faults, world }: Plan): NodeId[] {
  const readingAt = (node: NodeId, at: Millis): Millis =>
    readingOf(clocks[nodes.indexOf(node)] ?? TRUE_CLOCK, at)
  const asleepAt = Math.min(
    ...faults.flatMap((step) =>
      step.do === 'sleep' ? [readingAt(step.node, FOUNDING_MS + step.atMs)] : []
    )
  )
  return nodes.filter(
    (node) => readingAt(node, 0) >= asleepAt - world.node.graceMs / UPTIME_RECORDS_IN_GRACE
  )
}

/** Nodes that once received no message for longer than `ms`. */
function unreached({ only }: Story, ms: Millis): Set<NodeId> {
  const heardAt = new Map<NodeId, Millis>()
  const nodes = new Set<NodeId>()
  for (const { node, at } of only('received')) {
    if (at - (heardAt.get(node) ?? at) > ms) nodes.add(node)
    heardAt.set(node, at)
  }
  return nodes
}

/**
 * Whether a sleeper once had hints of the key for all other homes. It then cannot know that any
 * home has received the key.
 */
export function wasKeptForAll(
  { only }: Story,
  sleepers: ReadonlySet<NodeId>,
  key: Key,
  homes: readonly NodeId[]
): boolean {
  const hinted = new Map<NodeId, Set<NodeId>>()
  for (const event of only('stored')) {
    if (event.key !== key || !sleepers.has(event.node)) continue
    const kept = hinted.getOrInsertComputed(event.node, () => new Set())
    for (const home of event.hints) kept.add(home)
    for (const home of event.unhints) kept.delete(home)
    if (homes.every((home) => home === event.node || kept.has(home))) return true
  }
  return false
}

/** The messages that count as contact (dht/replication/src/repair/contacts.ts). */
const ABOUT_COPIES: ReadonlySet<string> = new Set(['write', 'stored', 'sums'])

/**
 * Whether the sleeper `node` holds the version `dot`, and cannot know that any of these homes has
 * received it. For each home, it has either kept a hint, or had no contact between the write and
 * its sleep.
 */
export function wasUnconfirmed(
  { only, stores, clocks }: Story,
  { world }: Plan,
  { node, key, dot, homes }: { node: NodeId; key: Key; dot: Dot; homes: readonly NodeId[] }
): boolean {
  const holding = stores.filter((store) => store.key === key && knows(store.record.context, dot))
  if (!holding.some((store) => store.node === node)) return false
  const writtenAt = holding[0]!.at
  // A contact counts only if the sleeper can tell that it came after the write: its own clock has
  // reached the write's timestamp, or the message brings a version that is at least as late.
  const stampedAt = Math.max(...holding[0]!.record.siblings.map(clientTimeOf))
  const seemsLater = ({ at, message }: EventOf<'received'>): boolean =>
    clocks.earliest(node, at, at) >= stampedAt ||
    (message.type === 'write' &&
      message.record.siblings.some((version) => version.writtenAt >= stampedAt))
  const [heard, hinted] = [new Set<NodeId>(), new Set<NodeId>()]
  for (const event of only('received', 'stored')) {
    if (event.node !== node || event.at < writtenAt || event.at > writtenAt + world.node.graceMs)
      continue
    if (event.type === 'received' && ABOUT_COPIES.has(event.message.type) && seemsLater(event))
      heard.add(event.from)
    if (event.type !== 'stored' || event.key !== key) continue
    for (const home of event.hints) hinted.add(home)
    for (const home of event.unhints) hinted.delete(home)
  }
  return homes.every((home) => hinted.has(home) || !heard.has(home))
}
