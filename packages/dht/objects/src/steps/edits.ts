// Builds the write that an event commits. An edit supersedes some versions of an object, named by
// their dots (the ids of their writes), and may add a new version. See
// dht/model/src/record/record.ts.
//
// Of an event's facts, `live` are the versions that are neither deleted nor expired. `made` has
// those that this event has made but not stored, each with the dots that it replaces. `local` is
// this replica's private data, and `ticks` the last tick that it has run of each timer with on:
// 'replica'.

import { defined, type Millis, type Mutable } from '@halley/basics'
import {
  areSameBytes,
  type Basis,
  type Content,
  covers,
  type Dot,
  dotsOfEquals,
  type Edit,
  type EncodedValue,
  INCARNATION_DIGITS,
  includesDot,
  isOrdered,
  isStoredAs,
  namesOf,
  type ObjectRecord,
  outrankedIn,
  packLocal,
  predecessorsOf,
  receiptsIn,
  reconciledSiblings,
  type Sibling,
  sameDot,
  type Ticks,
  UNSTORED,
  type VersionVector,
  wasDeployedTo,
  withDot
} from '@halley/model'
import { applyTimerActions } from '../events/timers.ts'
import type { Succeeded } from '../handlers/invocation.ts'
import { hasRivals, present } from '../versions/rivals.ts'
import type { EventFacts } from './step.ts'

/**
 * The dots that an edit of a live version supersedes: those of the versions that it stands for, or
 * that it was made from.
 */
export function dotsOf({ record, made, standsFor }: EventFacts, sibling: Sibling): readonly Dot[] {
  return (
    made.get(sibling) ??
    standsFor?.get(sibling.dot) ??
    dotsOfEquals(reconciledSiblings(record), sibling)
  )
}

/** The basis of an edit that continues a live version. */
export function basisOf({ record }: EventFacts, version: Sibling): Basis | undefined {
  return version.dot === UNSTORED ? undefined : { version, siblings: record.siblings }
}

/**
 * The edit that stores a handler's changes to its version. Without changes: the version itself if
 * onMerge has just made it, or else undefined.
 */
export function ownEdit(facts: EventFacts, sibling: Sibling, outcome: Succeeded): Edit | undefined {
  if (
    !outcome.deleteSelf &&
    !outcome.stateChanged &&
    (outcome.timers ?? outcome.attached) === undefined
  )
    return mergeEdit(facts, sibling)
  const supersedes = dotsOf(facts, sibling)
  if (outcome.deleteSelf) return deletion(facts, sibling, supersedes)
  const { timers } = sibling
  const content = contentOf(sibling)
  content.state = outcome.state
  content.writtenAt = facts.now
  if ((timers ?? outcome.timers) !== undefined)
    Object.assign(content, applyTimerActions(timers, outcome.timers, facts))
  const basis = basisOf(facts, sibling)
  // The edit records which timers the handler has cleared. A changed state may stay a sibling, and
  // must not get such a timer back from a concurrent version.
  const clears = outcome.stateChanged
    ? outcome.timers?.filter(({ type }) => type === 'clear')
    : undefined
  return { supersedes, content, basis: basis && clears ? { ...basis, clears } : basis }
}

function contentOf({ dot: _dot, timers: _timers, ...content }: Sibling): Mutable<Content> {
  return content
}

/**
 * The edit that stores a version which a merge, an upgrade or a constructor has made in this event.
 * Undefined for other versions.
 */
export function mergeEdit(facts: EventFacts, sibling: Sibling): Edit | undefined {
  return facts.made.has(sibling) ? storingEdit(facts, sibling) : undefined
}

/** The edit that stores a live version as the event sees it. */
export function storingEdit(facts: EventFacts, sibling: Sibling): Edit {
  const supersedes = dotsOf(facts, sibling)
  const { dot, ...content } = sibling
  if (dot === UNSTORED) return { supersedes, content }
  return { supersedes, content, basis: basisOf(facts, sibling), derived: 'unchanged' }
}

/**
 * Whether the record lacks something of a live version: it was made in this event, or has parts of
 * its siblings.
 */
export function isUnstored(facts: EventFacts, sibling: Sibling): boolean {
  return (
    facts.made.has(sibling) ||
    dotsOf(facts, sibling).some((dot) => !isStoredAs(facts.record, dot, sibling))
  )
}

/** The stored versions that have given a live one its state. */
export function storedAs(facts: EventFacts, sibling: Sibling): readonly Sibling[] {
  const dots = dotsOf(facts, sibling)
  const all = facts.record.siblings.filter(({ dot }) => includesDot(dots, dot))
  const { state } = all.find(({ dot }) => sameDot(dot, sibling.dot)) ?? sibling
  return all.filter((stored) => areSameBytes(stored.state, state))
}

/**
 * The edit that deletes a version. If its code has replaced other code, the tombstone keeps it for
 * the upgrade of a concurrent write. The tombstone keeps no code if storage is half full, because
 * freeing space matters more then.
 */
export function deletion(facts: EventFacts, version: Sibling, supersedes: readonly Dot[]): Edit {
  const bare = tombstone(facts.now, version)
  const hasReplacedCode = wasDeployedTo(version) || predecessorsOf(version).length > 0
  if (!hasReplacedCode || isOrdered(facts.key) || facts.isHalfFull?.(version.owner))
    return { supersedes, content: bare }
  const { code, predecessors } = version
  // The tombstone is marked as expired. Otherwise replicas would vote for it among rivals, as they
  // do for every unexpired version with code (model/src/record/seniority.ts).
  const content = { ...bare, ...defined({ code, predecessors }), expiresAt: 0 }
  return { supersedes, content, basis: basisOf(facts, version) }
}

export function tombstone(
  now: Millis,
  { quorum, born, owner, ownership }: Pick<Sibling, 'quorum' | 'born' | 'owner' | 'ownership'>
): Content {
  return {
    kind: 'tombstone',
    state: new Uint8Array(0),
    born,
    ...(owner === undefined ? {} : { owner }),
    // The ownership stays, so that an old proof of the owner cannot create the object again.
    ...(ownership && { ownership }),
    writtenAt: now,
    ...(quorum === undefined ? {} : { quorum })
  }
}

/**
 * The incarnation id for an object that this event creates. It tells the object from earlier ones
 * with the same key. Each version stores it as `born`.
 */
export function newIncarnation({ seed }: EventFacts): string {
  return seed().slice(0, INCARNATION_DIGITS)
}

/**
 * `local` as it is stored: tagged with the object's current incarnation, or with the one that this
 * commit creates. Null deletes it, and undefined leaves it as it is.
 */
export function packedLocal(
  facts: EventFacts,
  edits: readonly Edit[],
  local: EncodedValue | null | undefined,
  ticks: Ticks = facts.ticks
): { local?: Uint8Array | null } {
  if (local === undefined) return {}
  if (local === null) return { local }
  // The tag is the incarnation of the object that the key belongs to, even if a pin has selected an
  // outranked rival for this event, because the timers look for their ticks under that tag.
  const outranked = outrankedIn(facts.record)
  const seniors = hasRivals(facts) ? present(facts).filter(({ born }) => !outranked.has(born)) : []
  const live = seniors.length > 0 ? seniors : facts.live
  const born =
    (live.findLast(({ code }) => code !== undefined) ?? live.at(-1))?.born ??
    edits.at(-1)?.content?.born
  return born === undefined ? {} : { local: packLocal(born, local, ticks) }
}

/**
 * The context that a client may pass on after its write: what it knew, what it has written, and the
 * receipts, which name no versions.
 *
 * A version vector cannot name one write of a node without all its earlier writes, so it might
 * cover a version that the client has never seen. Then the context is only what the client knew
 * before. The next put may make a needless sibling, but never loses a version.
 */
export function contextAfter(
  known: VersionVector,
  record: ObjectRecord,
  dots: readonly Dot[]
): VersionVector {
  const context = dots.reduce(withDot, known)
  let hasUnseen = false
  for (const version of record.siblings)
    if (!includesDot(dots, version.dot))
      hasUnseen ||= namesOf(version).some((dot) => covers(context, dot) && !covers(known, dot))
  return receiptsIn(record.context).reduce(withDot, hasUnseen ? known : context)
}
