// A record is all that a replica knows of an object: a version vector, and the siblings, which are
// the versions that have not been superseded (version.ts).
//
// Each write has an id, its dot: the writer (actor) and a counter. In a record, a write is in one
// of three states:
//
//   unknown      The vector does not cover its dot.
//   current      The vector covers its dot, and a sibling has that dot.
//   superseded   The vector covers its dot, but no sibling has it.
//
// Invariants: the vector covers the dot of every sibling, and the siblings are sorted by their
// dots.
//
// `merge` joins the knowledge of two records. For the clients' writes it is associative,
// commutative and idempotent, so replicas may receive them in any order and any number of times.
// For example, with the vector in braces and the siblings in brackets:
//
//   {a:1} [a1]  +  {a:2} [a2]       =  {a:2} [a2]
//       The second record knows a1 as superseded.
//   {a:2} [a2]  +  {a:1, b:1} [b1]  =  {a:2, b:1} [a2, b1]
//       Neither knows the other's version, so both stay.
//
// A "derived" version is one that no client has asked for, such as that of a tick. It must not undo
// a client's concurrent write, so lineage.ts has further rules that remove it. Which merge removes
// it may depend on their order. But once one replica has removed it, all do, so they converge.

import type { Millis } from '@halley/basics'
import { CRDT_MARK } from '../crdt/declaration.ts'
import { seal, splitState } from '../crdt/stored.ts'
import { VALUE_BYTES, VECTOR_LATEST } from '../settings/limits.ts'
import { isLargeObject } from '../settings/object-limits.ts'
import { hex, PRESENCE, whole } from '../wire/codecs.ts'
import { type Extensible, TaggedFields } from '../wire/fields.ts'
import type { Code } from './code.ts'
import {
  type Basis,
  creationTimeOf,
  HISTORY,
  type History,
  historyOf,
  nextHistory
} from './history.ts'
import { sha256 } from './key.ts'
import {
  cancelledOut,
  LINEAGE,
  type Lineage,
  lineageOfDerived,
  lineageOfWrite,
  withoutOrphans,
  withoutWrites,
  writesOf,
  yieldTo
} from './lineage.ts'
import { OWNERSHIP, type Ownership } from './ownership.ts'
import { PREDECESSORS, type Predecessors } from './predecessors.ts'
import { prune, touch } from './pruning.ts'
import type { Quorum } from './quorum.ts'
import { outrankedIn } from './seniority.ts'
import { TIMER_FAILURES, type Timer, type TimerFailure } from './timer.ts'
import { STORED_UPGRADE_FAILURE, type StoredUpgradeFailure } from './upgrade-failure.ts'
import {
  type Actor,
  compareDots,
  covers,
  type Dot,
  descends,
  EMPTY_VECTOR,
  type EntryTimes,
  includesDot,
  join,
  sameDot,
  type VersionVector,
  withDot
} from './version.ts'

/**
 * One version of an object: a value, or a tombstone, which marks that the object was deleted. With
 * code it is an active object.
 */
export interface Content extends Extensible {
  readonly kind: 'value' | 'tombstone'
  /**
   * Absent for a plain value. A tombstone has code only if a concurrent write may need it for its
   * upgrade (reconcile.ts).
   */
  readonly code?: Code
  /** The encoded state; see values/value.ts. Empty for a tombstone. */
  readonly state: Uint8Array
  /** In the order of their names. Absent if there are none. */
  readonly timers?: readonly Timer[]
  /** The object's own (N, R, W), if it chose them. */
  readonly quorum?: Quorum
  /**
   * The id of the object's incarnation, which lasts from its creation to its deletion or expiry: 16
   * hex digits. Replica-local state belongs to one incarnation, so a later object with the same key
   * does not see it. No client learns it, because it proves that a node has held a copy
   * (packages/dht/replication/src/replica/senders.ts).
   */
  readonly born: string
  /**
   * The account that disk space and the cost of handlers are charged to: the node whose client put
   * the version, or for an owned key its owner.
   */
  readonly owner?: string
  /**
   * When the version was written, in milliseconds since 1970, by the clock of the coordinator. It
   * is never used to order versions.
   */
  readonly writtenAt: number
  /** From this time on the version counts as absent, in milliseconds since 1970. */
  readonly expiresAt?: number
  /**
   * Whether a client has written the version, or a node has derived it by itself. Only `applyEdits`
   * sets it.
   */
  readonly lineage?: Lineage
  /**
   * The creator's public key, with its signature of the code (ownership.ts). It counts only once it
   * has been verified (packages/dht/objects/src/access/owners.ts).
   */
  readonly ownership?: Ownership
  /**
   * The last failure of each primary timer, oldest first, until that timer succeeds or the code
   * changes.
   */
  readonly timerFailures?: readonly TimerFailure[]
  /** Which writes last changed its parts. Only `applyEdits` stores it. */
  readonly history?: History
  readonly upgradeFailure?: StoredUpgradeFailure
  readonly predecessors?: Predecessors
  /**
   * With a history: when its first ancestor was written, if that is known. Only `applyEdits` sets
   * it.
   */
  readonly createdAt?: Millis
  /**
   * A digest of the value and the user that the object's code was put with. It tells a repeated put
   * from another one.
   */
  readonly initial?: string
  /**
   * A digest of the requests and one-shot timers that have changed the state. Equal states count as
   * one only if it is equal too.
   */
  readonly requests?: string
  /**
   * A plain value that was written without a context or a condition. If all versions are such, they
   * do not conflict, and readers get the latest.
   */
  readonly isBlind?: true
}

export const INITIAL_DIGITS = 16
const REQUESTS_DIGITS = 12

/**
 * The `requests` of a version that has come from these requests, or from versions with these
 * digests.
 */
export function digestOfRequests(parts: readonly (string | undefined)[]): string {
  return sha256(parts.join('\n')).slice(0, REQUESTS_DIGITS)
}

/**
 * A new field of a version is declared here, as in code.ts. It is then stored, replicated, counted
 * and exported with the version.
 */
export const CONTENT_FIELDS = new TaggedFields<Content>({
  lineage: { tag: 2, codec: LINEAGE },
  ownership: { tag: 3, codec: OWNERSHIP },
  timerFailures: { tag: 5, codec: TIMER_FAILURES },
  history: { tag: 6, codec: HISTORY },
  upgradeFailure: { tag: 7, codec: STORED_UPGRADE_FAILURE },
  predecessors: { tag: 8, codec: PREDECESSORS },
  createdAt: { tag: 9, codec: whole() },
  initial: { tag: 10, codec: hex(INITIAL_DIGITS) },
  requests: { tag: 11, codec: hex(REQUESTS_DIGITS) },
  isBlind: { tag: 12, codec: PRESENCE }
})

/** A version with the dot, or id, of the write that made it. */
export interface Sibling extends Content {
  readonly dot: Dot
}

export interface ObjectRecord {
  /**
   * All writes that this record knows. Clients get it in encoded form, as the context of their next
   * put.
   */
  readonly context: VersionVector
  /** The times of the entries in `context`. They only decide which entries may be pruned. */
  readonly times?: EntryTimes
  /** In the order of `compareDots`. */
  readonly siblings: readonly Sibling[]
}

/** Whether the record has a value or code above the default limits of handlers. */
export function hasLargeValue({ siblings }: { readonly siblings: readonly Content[] }): boolean {
  for (const { state, code } of siblings)
    if (state.length > VALUE_BYTES || isLargeObject(code?.source, state)) return true
  return false
}

/** The writes that a record knows, without the contents of its versions. */
export interface CausalHistory {
  readonly context: VersionVector
  readonly siblings: readonly { readonly dot: Dot }[]
}

export const EMPTY_RECORD: ObjectRecord = Object.freeze({
  context: EMPTY_VECTOR,
  siblings: Object.freeze([]) as readonly Sibling[]
})

/**
 * A change to a record: it removes the versions with these dots, and adds a new one unless
 * `content` is absent.
 */
export interface Edit {
  readonly supersedes: readonly Dot[]
  readonly content?: Content
  /** What the new version was made from. Absent if it continues no version with code. */
  readonly basis?: Basis | undefined
  /**
   * No client has asked for the new version (lineage.ts). `changed`: a tick has changed its state.
   */
  readonly derived?: 'unchanged' | 'changed'
  /** For the write of a retry: the entry that it leaves in the vector (receipts.ts). */
  readonly receipt?: Dot
}

/** Merges two records: the result knows every write that either of them knows. */
export function merge(a: ObjectRecord, b: ObjectRecord): ObjectRecord {
  if (a === b || subsumes(a, b)) return a
  if (subsumes(b, a)) return b

  // A version survives unless the other record knows it as superseded.
  const survivors = new Map<string, Sibling>()
  for (const sibling of yieldTo(a.siblings, b)) {
    if (!covers(b.context, sibling.dot) || hasSibling(b, sibling.dot))
      survivors.set(dotKey(sibling.dot), sibling)
  }
  for (const sibling of yieldTo(b.siblings, a)) {
    if (!covers(a.context, sibling.dot) || hasSibling(a, sibling.dot))
      survivors.set(dotKey(sibling.dot), sibling)
  }

  // `yieldTo`, `withoutOrphans` and `cancelledOut` apply the rules for derived versions, such as
  // those of ticks (lineage.ts).
  const siblings = withoutOrphans([...survivors.values()])
  siblings.push(...cancelledOut(unknownTo(b, a.siblings), unknownTo(a, b.siblings), siblings))
  siblings.sort(bySiblingDot)
  const times = join(a.times ?? {}, b.times ?? {})
  return prune({ ...withTimes(times), context: join(a.context, b.context), siblings }, SIZE_PRUNING)
}

function unknownTo({ context }: ObjectRecord, versions: readonly Sibling[]): Sibling[] {
  return versions.filter(({ dot }) => !covers(context, dot))
}

/** Keeps a merged vector small enough to be stored and sent. */
const SIZE_PRUNING = { keep: VECTOR_LATEST, graceMs: 0 }

/** Whether `a` includes `b`, and its entries are at least as recent. */
function subsumes(a: ObjectRecord, b: ObjectRecord): boolean {
  return includes(a, b) && descends(a.times ?? {}, b.times ?? {})
}

function withTimes(times: EntryTimes): { times?: EntryTimes } {
  return Object.keys(times).length > 0 ? { times } : {}
}

/** Whether `a` knows all that `b` knows, so that merging `b` into `a` would change nothing. */
export function includes(a: CausalHistory, b: CausalHistory): boolean {
  if (!descends(a.context, b.context)) return false
  // If `b` knows the dot of a sibling but lacks the sibling, it was superseded, and `a` does not
  // know that.
  for (const sibling of a.siblings)
    if (covers(b.context, sibling.dot) && !hasSibling(b, sibling.dot)) return false
  return true
}

/**
 * Whether the record knows no write: nobody has ever written the key, as far as this replica knows.
 */
export function isEmptyRecord({ context }: CausalHistory): boolean {
  for (const _ in context) return false
  return true
}

/** Whether both records have the same versions and know the same writes. */
export function sameRecord(a: CausalHistory, b: CausalHistory): boolean {
  return a === b || (includes(a, b) && includes(b, a))
}

/** The dot for the next version that `actor` writes. */
export function nextDot(record: ObjectRecord, actor: Actor): Dot {
  return { actor, counter: (record.context[actor] ?? 0) + 1 }
}

/**
 * The record after `edits` at `now`. Each new version gets the next dot of `actor`.
 *
 * @param seen the record from which the edits were made. `record` includes it, and may have learnt
 *   more since.
 */
export function applyEdits(
  record: ObjectRecord,
  actor: Actor,
  edits: readonly Edit[],
  now: Millis = 0,
  seen: ObjectRecord = record
): ObjectRecord {
  let { context } = record
  // The versions of `record` that no edit supersedes.
  let kept = record.siblings
  // The versions of `seen` after the edits so far, including the new ones.
  let edited = seen.siblings
  // The actors whose entries in the vector get the time `now`, which keeps them from being pruned.
  const touched = new Set<Actor>()

  for (const edit of edits) {
    // Remove the versions that the edit supersedes.
    const isNamed = ({ dot }: Sibling): boolean => includesDot(edit.supersedes, dot)
    const parents = edited.filter(isNamed)
    const writes = parents.flatMap(writesOf)
    // The entries of the writes are renewed too: a record that has pruned one could not tell that
    // the write was superseded.
    for (const { dot } of kept.filter(isNamed)) touched.add(dot.actor)
    for (const write of writes) if (covers(context, write)) touched.add(write.actor)
    kept = kept.filter((sibling) => !isNamed(sibling))
    edited = edited.filter((sibling) => !isNamed(sibling))

    // A client's edit also supersedes those writes in the versions that were derived from them.
    if (edit.derived === undefined) {
      const isSuperseded = (write: Dot): boolean =>
        includesDot(writes, write) || includesDot(edit.supersedes, write)
      edited = edited.map((sibling) => withoutWrites(sibling, isSuperseded))
    }
    if (edit.receipt !== undefined) {
      context = withDot(context, edit.receipt)
      touched.add(edit.receipt.actor)
    }

    // Add the new version.
    if (edit.content === undefined) continue
    const dot = nextDot({ context, siblings: kept }, actor)
    context = withDot(context, dot)
    touched.add(actor)
    const { lineage: _lineage, history: _history, createdAt: _createdAt, ...content } = edit.content
    const version = withSeal(withHistory({ ...content, dot }, edit), [...kept, ...edited])
    edited = [...edited, withLineage(version, edit, parents, seen)]
  }

  // The edits are concurrent with all that the record has learnt since they were made, so the rules
  // of `merge` apply.
  const made = unknownTo(record, edited)
  const siblings = withoutOrphans([
    ...yieldTo(kept, { context: seen.context, siblings: edited }),
    ...yieldTo(made, record)
  ])
  siblings.push(...cancelledOut(unknownTo(seen, kept), made, siblings))
  siblings.sort(bySiblingDot)
  const times = touch(record.times, touched, now)
  return { ...withTimes(times), context, siblings }
}

function withHistory(version: Sibling, { basis, derived }: Edit): Sibling {
  const history = basis && nextHistory(version, basis, derived !== undefined)
  if (basis === undefined || history === undefined) return version
  const createdAt = creationTimeOf(basis.version)
  return createdAt === undefined ? { ...version, history } : { ...version, history, createdAt }
}

/** Writes the new version's dot into the bookkeeping of its `crdt` fields (../crdt/stored.ts). */
function withSeal(version: Sibling, others: readonly Sibling[]): Sibling {
  if (!hasCrdtFields(version)) return version
  const { actor, counter } = version.dot
  // The unbroken run of this actor's writes that the version continues, which ends with its own.
  const seen = historyOf(version).ancestors.find(
    (range) => range.actor === actor && range.last === counter
  )
  const state = seal(version.state, actor, seen?.first ?? counter, !others.some(hasCrdtFields))
  return { ...version, state }
}

/** False for a tombstone, even if it has kept such code. */
export function hasCrdtFields({ code, state }: Pick<Content, 'code' | 'state'>): boolean {
  return state.length > 0 && code?.handlers.includes(CRDT_MARK) === true
}

/** The state of a version as handlers and clients see it. */
export function plainStateOf(version: Pick<Content, 'code' | 'state'>): Uint8Array {
  return hasCrdtFields(version) ? splitState(version.state).plain : version.state
}

function withLineage(
  version: Sibling,
  { derived }: Edit,
  parents: readonly Sibling[],
  seen: ObjectRecord
): Sibling {
  // A derived version does not continue the writes of an outranked object under the same key
  // (seniority.ts).
  const outranked = outrankedIn(seen)
  const own = parents.filter(({ born }) => born === version.born || !outranked.has(born))
  const lineage =
    derived === undefined
      ? lineageOfWrite(version, parents)
      : lineageOfDerived(version, own, derived === 'changed' || own.length < parents.length)
  return lineage === undefined ? version : { ...version, lineage }
}

function hasSibling(record: CausalHistory, dot: Dot): boolean {
  for (const sibling of record.siblings) if (sameDot(sibling.dot, dot)) return true
  return false
}

function bySiblingDot(a: Sibling, b: Sibling): number {
  return compareDots(a.dot, b.dot)
}

function dotKey(dot: Dot): string {
  return `${dot.actor}:${dot.counter}`
}

/** The version that the content becomes with this dot. */
export function versionOf(content: Content, dot: Dot): Sibling {
  // The properties are in the order in which wire/record.ts reads them, so that all versions have
  // the same hidden class in V8.
  const { kind, born, writtenAt, state } = content
  const version = Object.assign({ dot, kind, born, writtenAt, state }, content)
  version.dot = dot
  return version
}
