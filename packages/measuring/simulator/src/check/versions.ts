// The checkers' own implementation of version vectors, and what the checkers may still expect when
// a run prunes them. A vector maps each writer (actor) to a counter. An "event" is one write, and
// its id (a writer and a counter) is a dot.
//
// The packages under test have the same functions. The checkers do not use those, because a fault
// there would then hide itself.

import { type Millis, memoize } from '@halley/basics'
import type { Actor, Dot, Key, NodeId, ObjectRecord, VersionVector } from '@halley/model'
import type { Plan } from '../plan/plan.ts'
import type { ClockOptions } from '../world/clock.ts'
import type { TraceEvent } from '../world/trace.ts'

/** Whether the vector covers the event. */
export function knows(vector: VersionVector, dot: Dot): boolean {
  return (vector[dot.actor] ?? 0) >= dot.counter
}

/** Whether `a` covers every event that `b` covers. */
export function knowsAll(a: VersionVector, b: VersionVector): boolean {
  for (const actor in b) if ((a[actor] ?? 0) < (b[actor] ?? 0)) return false
  return true
}

/** Whether this run prunes ("drops") vector entries that are `ms` old. */
export function forgetsWithin(ms: Millis, { world: { node } }: Plan): boolean {
  return node.vectorGraceMs <= ms
}

/** No clock is further ahead of the world than this one, unless a fault sets it. */
export const AHEAD: ClockOptions = { offsetMs: 5_000, drift: 0 }

/** Longer than any run. So `forgetsWithin(EVER_MS, plan)` asks whether a run prunes at all. */
export const EVER_MS: Millis = 3_600_000

/** Many faults last longer than this. */
const FAULTS_MS: Millis = 10_000

/**
 * Whether superseded versions may come back in this run, because vectors drop entries while a fault
 * still lasts. There are two ways:
 *
 * - A copy was out of reach when its versions were superseded. When it is back, no vector knows
 *   that any more. Clocks that differ make this likelier: an event of a clock that is ahead makes
 *   all other events look older.
 * - In a ring, a home died, and no operator removes it. Copies are then kept for it until the grace
 *   time has passed, which is longer than vectors remember.
 *
 * The result is cached, because the checkers ask about the same plan for every store.
 */
export const mayResurrect = memoize(1, (plan: Plan): boolean => {
  const { world, faults } = plan
  const { placement, vectorGraceMs, graceMs } = world.node
  const removed = new Set(faults.map((step) => (step.do === 'remove' ? step.node : undefined)))
  const staysMember = faults.some((step) => step.do === 'die' && !removed.has(step.node))
  return (
    forgetsWithin(FAULTS_MS + maxClockSkew(plan), plan) ||
    (placement === 'ring' && staysMember && vectorGraceMs < graceMs)
  )
})

/** The largest difference between any two clocks of the plan, without their drift. */
export function maxClockSkew({ nodes, clocks, faults }: Plan): Millis {
  const offsets = nodes.flatMap((node, at) => {
    const steps = faults.flatMap((step) =>
      step.do === 'clock' && step.node === node ? [step.byMs] : []
    )
    let offset = clocks[at]?.offsetMs ?? 0
    return [offset, ...steps.map((byMs) => (offset += byMs))]
  })
  return Math.max(...offsets) - Math.min(...offsets)
}

/** Whether some clock is wrong by more than any run lasts. */
export function hasClockJump(plan: Plan): boolean {
  return maxClockSkew(plan) > EVER_MS / 2
}

/**
 * The part of `vector` that a node whose own vector is `by` must still know. Actors without an
 * entry in `by` do not count if vectors drop entries within the run. Nothing counts if superseded
 * versions may come back.
 */
export function remembered(vector: VersionVector, by: VersionVector, plan: Plan): VersionVector {
  if (Object.keys(by).length === 0 || !forgetsWithin(EVER_MS, plan)) return vector
  if (mayResurrect(plan)) return {}
  return Object.fromEntries(Object.entries(vector).filter(([actor]) => by[actor] !== undefined))
}

/** A vector that covers what either of the two covers. */
export function joined(a: VersionVector | undefined, b: VersionVector): VersionVector {
  if (a === undefined || knowsAll(b, a)) return b
  const both: Record<Actor, number> = { ...a }
  for (const [actor, counter] of Object.entries(b))
    both[actor] = Math.max(both[actor] ?? 0, counter)
  return both
}

/** The name of an event. The key is part of it, because each object counts its own events. */
export function nameOf(key: Key, dot: Dot): string {
  return `${key} ${dot.actor}:${dot.counter}`
}

/** A text that is equal for records with equal contexts and versions. */
export function versionsOf({ context, siblings }: ObjectRecord): string {
  const known = Object.entries(context)
    .map(([actor, counter]) => `${actor}:${counter}`)
    .sort()
  const there = siblings.map(({ dot }) => `${dot.actor}:${dot.counter}`).sort()
  return `${known.join(' ')} | ${there.join(' ')}`
}

/** Whether the record has the version that this event made. */
export function holds({ siblings }: ObjectRecord, { actor, counter }: Dot): boolean {
  return siblings.some(({ dot }) => dot.actor === actor && dot.counter === counter)
}

/** Whether the record covers the event, but does not hold its version any more. */
export function supersedes(record: ObjectRecord, dot: Dot): boolean {
  return knows(record.context, dot) && !holds(record, dot)
}

const NOTHING: ObjectRecord = { context: {}, siblings: [] }

/**
 * The record, or an empty one if the object was deleted or has expired at least the grace time ago.
 * One home may then have purged the tombstone already, and another one not yet.
 *
 * @param now the latest time that a clock has shown
 */
export function unlessPurgeable(
  record: ObjectRecord | undefined,
  plan: Plan,
  now: Millis
): ObjectRecord {
  return record === undefined || isPurgeable(record, plan, now) ? NOTHING : record
}

/** Whether every version was deleted or has expired at least the grace time before `now`. */
export function isPurgeable(
  { siblings }: ObjectRecord,
  { world: { node } }: Plan,
  now: Millis
): boolean {
  return siblings.every(
    ({ kind, writtenAt, expiresAt = Number.POSITIVE_INFINITY }) =>
      (kind === 'tombstone' ? writtenAt : expiresAt) + node.graceMs <= now
  )
}

/**
 * The node that made each version, by its `nameOf`: the first one to send it or to store it. The
 * other homes may store it before its coordinator has.
 */
export function authorsIn(events: readonly TraceEvent[]): Map<string, NodeId> {
  const authors = new Map<string, NodeId>()
  for (const { node, key, version } of writtenVersions(events)) {
    const name = nameOf(key, version.dot)
    if (!authors.has(name)) authors.set(name, node)
  }
  return authors
}

/** Each version that a node stores, or sends in a write. */
function* writtenVersions(events: readonly TraceEvent[]) {
  for (const event of events) {
    const message = event.type === 'sent' ? event.message : undefined
    const written = message?.type === 'write' ? message : undefined
    const { key = '', record } = event.type === 'stored' ? event : (written ?? {})
    for (const version of record?.siblings ?? []) yield { node: event.node, key, version }
  }
}

/**
 * The names of the derived versions: those that no client has asked for, such as that of a tick or
 * a merge (dht/model/src/record/lineage.ts). Sent versions count too, because a derived version may
 * be dropped before any disk stores it.
 */
export function derivedVersions(events: readonly TraceEvent[]): Set<string> {
  const derived = new Set<string>()
  for (const { key, version } of writtenVersions(events)) {
    const { dot, lineage } = version
    // A lineage is void unless its `of` is the version's own dot.
    if (lineage?.derived && nameOf(key, lineage.of) === nameOf(key, dot))
      derived.add(nameOf(key, dot))
  }
  return derived
}
