// Keeps what a node writes by itself from undoing what a client has written. A tick, a stored merge
// and the upgrade of an instance each make a version that no client has asked for. Such a version
// is derived, and its lineage names the clients' writes that it continues. `merge` and `applyEdits`
// (record.ts) apply these rules:
//
//   1. A derived version is dropped when all those writes have been superseded, by clients or by a
//      deletion.
//   2. If a tick has changed its state, it stays as a remnant instead, as long as the object lives
//      on. A remnant is merged like any version (reconcile.ts), but runs no timers by itself.
//   3. A version that only repeats another one with new timers is also dropped when that one has
//      been changed in any way.
//
//   one side ticks      {a:2} [a2, continues a1]
//   the other deletes   {a:1, b:1} [b1: tombstone]
//   merged              {a:2, b:1} [b1: tombstone]
//
// The second record knows a1, and has no version that continues it. So a1 was superseded, and a2 is
// dropped. (record.ts explains the notation.)
//
// No tick is lost when its version is dropped. The version that stays has not seen it, so its timer
// is still due.
//
// A stored version may lack its lineage. So a version with code and without a lineage may continue
// any write, and a record that has one proves nothing. That is why the clients' writes to such
// objects have a lineage too, which says only that they are not derived.

import type { Millis } from '@halley/basics'
import { SIBLINGS } from '../settings/limits.ts'
import { FLAG, flagged, list, optional, whole } from '../wire/codecs.ts'
import type { Code } from './code.ts'
import { DOT } from './dot-set.ts'
import { areRelated, type History } from './history.ts'
import { parseStub } from './instance.ts'
import type { Timer } from './timer.ts'
import { covers, type Dot, includesDot, sameDot, type VersionVector } from './version.ts'

export interface Lineage {
  /** The version's own dot. The field is void in a version with another dot. */
  readonly of: Dot
  /** Absent for a client's write, and for a deletion. */
  readonly derived?: Derivation | undefined
}

interface Derivation {
  /** The clients' writes that the version continues. Empty for a remnant. */
  readonly writes: readonly Dot[]
  /** When the latest of them was made. */
  readonly writtenAt: Millis
  /** The earlier version from which this one differs only in its timers. */
  readonly repeats?: Dot | undefined
  /** The state has more in it than those writes: the change of a tick, or the state of a rival. */
  readonly isChanged?: true | undefined
  /** One of those writes had no lineage. */
  readonly isUnsure?: true | undefined
}

const DERIVATION = flagged({
  writes: list(DOT, SIBLINGS),
  writtenAt: whole(),
  repeats: optional(DOT),
  isChanged: FLAG,
  isUnsure: FLAG
})

export const LINEAGE = flagged({ of: DOT, derived: optional(DERIVATION) })

/** The parts of a version (record.ts) that these rules read. */
interface Version {
  readonly kind: 'value' | 'tombstone'
  readonly dot: Dot
  readonly born: string
  readonly code?: Code
  readonly state: Uint8Array
  readonly timers?: readonly Timer[]
  readonly writtenAt: Millis
  readonly expiresAt?: Millis
  readonly lineage?: Lineage
  readonly history?: History
}

function lineageOf({ dot, lineage }: Version): Lineage | undefined {
  return lineage !== undefined && sameDot(lineage.of, dot) ? lineage : undefined
}

function derivationOf(version: Version): Derivation | undefined {
  return lineageOf(version)?.derived
}

/** The clients' writes that the version is, or continues. */
export function writesOf(version: Version): readonly Dot[] {
  return derivationOf(version)?.writes ?? [version.dot]
}

/**
 * The time of the latest client's write that the version is, or continues. Unlike `writtenAt`, no
 * tick renews it.
 */
export function clientTimeOf(version: Version): Millis {
  return (derivationOf(version) ?? version).writtenAt
}

/** The version that first had this one's state and code. */
function originalOf(version: Version): Dot {
  return derivationOf(version)?.repeats ?? version.dot
}

/** All dots by which a context can refer to the version. */
export function namesOf(version: Version): readonly Dot[] {
  return [version.dot, originalOf(version), ...writesOf(version)]
}

/** Whether the version is derived, and all clients' writes behind it were superseded (rule 2). */
export function isRemnant(version: Version): boolean {
  return derivationOf(version)?.writes.length === 0
}

/** Whether the version may continue writes that it does not name. */
function isUnsure(version: Version): boolean {
  const lineage = lineageOf(version)
  return lineage === undefined ? version.code !== undefined : lineage.derived?.isUnsure === true
}

/** Whether the context covers all clients' writes behind the version. */
export function knowsWritesOf(context: VersionVector, version: Version): boolean {
  return writesOf(version).every((write) => covers(context, write))
}

/** Whether a client with this context has seen all that the version holds. */
export function hasSeen(context: VersionVector, version: Version): boolean {
  if (covers(context, version.dot) || covers(context, originalOf(version))) return true
  return derivationOf(version)?.isChanged !== true && knowsWritesOf(context, version)
}

/**
 * The lineage of a client's write or a deletion. Undefined for the many objects from which no node
 * derives anything.
 */
export function lineageOfWrite(version: Version, parents: readonly Version[]): Lineage | undefined {
  return needsLineage(version) || parents.some(needsLineage) ? { of: version.dot } : undefined
}

/**
 * Whether a node may derive versions from this one or its siblings: by a tick, by onMerge, or as it
 * has done before.
 */
function needsLineage({ kind, lineage, timers, code }: Version): boolean {
  // A tombstone with code and without a lineage would count as continuing any write (`isUnsure`),
  // so the deletion would not drop the derived versions.
  if (kind === 'tombstone' && code !== undefined) return true
  return (lineage ?? timers) !== undefined || code?.handlers.includes('onMerge') === true
}

/**
 * The lineage of a version that a node has derived from others. Undefined if it would name too many
 * writes.
 *
 * @param parents without outranked rivals, whose writes must not keep the object alive
 * @param isChanged whether anything but the parents has gone into its state
 */
export function lineageOfDerived(
  version: Version,
  parents: readonly Version[],
  isChanged: boolean
): Lineage | undefined {
  const writes = parents
    .flatMap(writesOf)
    .filter((write, at, all) => !includesDot(all.slice(0, at), write))
  if (writes.length > SIBLINGS) return undefined
  const [repeats] = parents.map(originalOf)
  const isRepeated = (parent: Version): boolean =>
    sameDot(originalOf(parent), repeats as Dot) &&
    parent.code?.hash === version.code?.hash &&
    Buffer.compare(parent.state, version.state) === 0
  const derived: Derivation = {
    writes,
    writtenAt: Math.max(0, ...parents.map(clientTimeOf)),
    ...(repeats !== undefined && parents.every(isRepeated) && { repeats }),
    ...((isChanged || parents.some((parent) => derivationOf(parent)?.isChanged)) && {
      isChanged: true
    }),
    ...(parents.some(isUnsure) && { isUnsure: true })
  }
  return { of: version.dot, derived }
}

/** The version, which no longer continues the writes that have been superseded. */
export function withoutWrites<V extends Version>(
  version: V,
  isSuperseded: (write: Dot) => boolean
): V {
  const derived = derivationOf(version)
  if (!derived?.writes.some(isSuperseded)) return version
  const writes = derived.writes.filter((write) => !isSuperseded(write))
  return { ...version, lineage: { of: version.dot, derived: { ...derived, writes } } }
}

/**
 * Applies to `versions` what the other record has superseded. Derived versions stop continuing the
 * superseded writes, and those that only repeat a superseded version are dropped (rule 3). Pass the
 * result through `withoutOrphans`, which applies rules 1 and 2.
 */
export function yieldTo<V extends Version>(
  versions: readonly V[],
  { context, siblings }: { readonly context: VersionVector; readonly siblings: readonly Version[] }
): readonly V[] {
  if (!versions.some(derivationOf) || siblings.some(isUnsure)) return versions
  const originals = siblings.flatMap((other) => [other.dot, originalOf(other)])
  const writes = siblings.flatMap((other) => [other.dot, ...writesOf(other)])
  // The other record has superseded a dot if it knows it, but none of its versions is or continues
  // it.
  const isGone = (dot: Dot, present: readonly Dot[]): boolean =>
    covers(context, dot) && !includesDot(present, dot)
  return versions
    .filter(
      (version) => !(derivationOf(version)?.repeats && isGone(originalOf(version), originals))
    )
    .map((version) => withoutWrites(version, (write) => isGone(write, writes)))
}

/**
 * The versions of two records that the rules would drop because of each other. They have to stay.
 * This happens while the votes on two rivals (seniority.ts) are still coming in: two nodes may
 * merge the rivals, each in favour of a different one. Each merge then seems to have superseded the
 * write that the other continues.
 *
 * @param left the versions of both records that remain after `yieldTo` and `withoutOrphans`
 */
export function cancelledOut<V extends Version>(
  ours: readonly V[],
  theirs: readonly V[],
  left: readonly V[]
): V[] {
  const hasVanished = (version: V): boolean =>
    derivationOf(version)?.isChanged === true && !left.some(({ born }) => born === version.born)
  if (!ours.some(hasVanished) || !theirs.some(hasVanished)) return []
  return [...ours, ...theirs].filter(hasVanished)
}

/** Drops the derived versions that continue no write any more, or makes them remnants. */
export function withoutOrphans<V extends Version>(versions: V[]): V[] {
  if (!versions.some(isRemnant)) return versions
  const others = versions.filter((version) => version.kind === 'value' && !isRemnant(version))
  return versions.flatMap((version) => {
    if (!isRemnant(version)) return version
    const livesOn = others.some((other) => areRelated(other, version) || looksAlike(other, version))
    if (!derivationOf(version)?.isChanged || !livesOn) return []
    const { timers: _, ...remnant } = version
    return remnant as V
  })
}

/**
 * Whether `other` is the same object with the same code, and lasts as long. This replaces
 * `areRelated` for versions without a history. An instance has the code of its class, whichever
 * version it names.
 */
function looksAlike(
  other: Version,
  { born, code, expiresAt = Number.POSITIVE_INFINITY }: Version
): boolean {
  const isSameCode =
    (other.code?.hash === code?.hash && other.code?.signature === code?.signature) ||
    (parseStub(other.code?.source) !== undefined && parseStub(code?.source) !== undefined)
  return (
    other.born === born && isSameCode && (other.expiresAt ?? Number.POSITIVE_INFINITY) >= expiresAt
  )
}
