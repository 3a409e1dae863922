// Decides which entries of an owned key (model/record/entries.ts) are authentic and permitted, and
// joins records. Start here for this folder:
//
//   verifier.ts    what may enter
//   put-checks.ts  what a put has to meet before its signatures are checked
//   room.ts        what a key holds, and what fits
//   copies.ts      the two places where records enter: this node's disk, and the answer to a read
//   requests.ts    the gets and puts of this node's clients
//
// A record of an owned key is a set of signed entries, one of which holds the owner's rules. A slot
// is an author with a name, and holds one entry. An author's standing is member (the owner or a
// listed writer), guest (the owner's validator decides) or stranger (may not write).
//
// A record is valid by itself or not at all: its entries are signed, and permitted by the rules
// among them. Honest nodes hold only valid records. Two valid records may still disagree, so a join
// takes the later rules, drops what these do not permit, and keeps the latest of each slot.
//
// The cheap checks come first (form, size, standing, room). Then each entry that could be accepted
// has its signature checked and, if it is a guest's, goes to the owner's validator. The entry with
// the rules is checked first, and the first failure ends the work. Results are cached, so a node
// checks an entry once, however many copies and gets carry it.

import { LruMap, TransitMap } from '@halley/basics'
import {
  decodeEntries,
  EMPTY_RECORD,
  ENTRY_BODY_BYTES,
  ENTRY_NAME_BYTES,
  type EncodedValue,
  type Failure,
  hashOfState,
  isOversized,
  type Key,
  latestEntries,
  type ObjectRecord,
  ownedRecord,
  ownedRecordOf,
  rulesOf,
  type SignedEntry,
  type SignedRules,
  sha256,
  signedKey,
  signedText,
  standingOf,
  VALIDATOR_FAILED
} from '@halley/model'
import type { ReplicationCounts } from '../counts.ts'
import type { ReplicationEffect } from '../effects.ts'
import { notAWriter, refusalOfPut, SUPERSEDED } from './put-checks.ts'
import { FULL, Room } from './room.ts'

export interface EntryVerifierInit {
  readonly isSigned: (user: string, text: string, signature: string) => boolean
  readonly counts: ReplicationCounts
  readonly emit: (effect: ReplicationEffect) => void
}

/**
 * What a validator says of an entry. With `fault` it could not be run, and the entry may be valid.
 */
export type Verdict = { readonly refusal?: string } | { readonly fault: string }

type Question = Omit<ReplicationEffect & { type: 'owned.validate' }, 'type' | 'id' | 'from'>

/**
 * A computation that waits for validators. It yields each question, and `run` resumes it with the
 * validator's refusal, or undefined if it accepts.
 */
export type Work<T> = Generator<Question, T, string | undefined>

/** For whom a computation runs. */
export interface Asker {
  /** A node, or the address of a client. Undefined for this node's own work. */
  readonly from: string | undefined
  /** Whether nobody waits for the result any more. */
  readonly isLate?: () => boolean
}

/** The entries that another node's record can add to this node's copy. */
export interface Offer {
  /** The entries are authentic. */
  readonly entries: readonly SignedEntry[]
  /** Why the record's other entries are left out. */
  readonly refusals: readonly Failure[]
}

export interface Joined {
  readonly record: ObjectRecord
  /** The entries that the first version had before. */
  readonly held: Room
  /** The record's entries. */
  readonly kept: Room
  /**
   * Why entries were dropped, by their signatures. All others that are not kept were superseded.
   */
  readonly dropped: ReadonlyMap<string, Failure>
}

/**
 * The size of each cache. An item takes about 150 bytes. An item of `#valid` holds its key besides.
 */
const CACHED = 32_768

/**
 * The bytes of the states whose rooms are cached. A room takes up to five times the memory of its
 * state.
 */
const CACHED_ROOM_BYTES = 4 * 1024 * 1024

/** What a cached room counts besides its state. */
const ROOM_OVERHEAD_BYTES = 256

/** More than the entries of one key. The message of a refusal has up to 2 KB. */
const CACHED_REFUSALS = 4_096

const COUNTER_OF = {
  SIGNATURE_INVALID: 'ownedForged',
  SUPERSEDED: 'ownedReplayed',
  NOT_A_WRITER: 'ownedUnpermitted',
  REFUSED: 'ownedUnpermitted',
  VALUE_TOO_LARGE: 'ownedOversized',
  RECORD_FULL: 'ownedOversized'
} as const

export class EntryVerifier {
  readonly #init: EntryVerifierInit
  /** The hashes of entries with a valid signature. */
  readonly #authentic = new LruMap<string, true>(CACHED)
  /** The hashes of a validator with an entry that it has accepted. */
  readonly #accepted = new LruMap<string, true>(CACHED)
  /** The hashes of a validator with an entry that it has refused, with the message. */
  readonly #refused = new LruMap<string, string>(CACHED_REFUSALS)
  /** Valid states by their hashes, each with the only key that its signatures fit. */
  readonly #valid = new LruMap<string, { readonly key: Key; readonly writtenAt: number }>(CACHED)
  /** The rooms of valid states, by their hashes. Only their copies may be changed. */
  readonly #rooms = new LruMap<string, { readonly room: Room; readonly bytes: number }>(CACHED)
  #roomBytes = 0
  /**
   * Computations that wait for a validator. The driver bounds their number, by answering with a
   * fault.
   */
  readonly #waiting = new TransitMap<number, (verdict: Verdict) => void>()
  #nextQuestion = 0

  constructor(init: EntryVerifierInit) {
    this.#init = init
  }

  /** Executes the work. `done` is called at once unless a validator has to run. */
  run<T>(work: Work<T>, asker: Asker, done: (result: T | Failure) => void, refusal?: string): void {
    const step = work.next(refusal)
    if (step.done) return done(step.value)
    if (asker.isLate?.())
      return done(busy('the request has run out of time; a retry continues its work'))
    const id = this.#nextQuestion++
    this.#waiting.set(id, (verdict) =>
      'fault' in verdict ? done(busy(verdict.fault)) : this.run(work, asker, done, verdict.refusal)
    )
    this.#init.counts.add('ownedValidations')
    this.#init.emit({ type: 'owned.validate', id, ...step.value, from: asker.from })
  }

  /** Answers `owned.validate`. */
  validated(id: number, verdict: Verdict): void {
    const resume = this.#waiting.get(id)
    this.#waiting.delete(id)
    resume?.(verdict)
  }

  /**
   * Counts a refusal, and reports it for the log.
   * @param from the node, or the address of the client
   */
  report(key: Key, from: string | undefined, failure: Failure): void {
    const counter = COUNTER_OF[failure.code as keyof typeof COUNTER_OF]
    if (counter === undefined) return
    this.#init.counts.add(counter)
    this.#init.emit({ type: 'owned.refused', key, from, failure })
  }

  /** The record that another node has sent, with all its unsigned fields derived again. */
  *verify(key: Key, { siblings }: ObjectRecord): Work<ObjectRecord | Failure> {
    const [only] = siblings
    if (only === undefined) return EMPTY_RECORD
    return siblings.length > 1 ? MALFORMED : yield* this.#verifyState(key, only.state)
  }

  /**
   * The entries of another node's record that the copy could accept. No work is spent on the
   * others.
   */
  *sift(
    key: Key,
    { siblings: [only, ...more] }: ObjectRecord,
    copy: ObjectRecord
  ): Work<Offer | Failure> {
    if (only === undefined) return { entries: [], refusals: [] }
    const sent = more.length > 0 ? MALFORMED : entriesOfRecord(key, only.state)
    if ('code' in sent) return sent
    const own = yield* this.#roomOf(key, copy)
    const sentRules = sent.find(({ kind }) => kind === 'rules')
    const hasEarlierRules =
      sentRules === undefined ? own.rulesEntry !== undefined : own.isSuperseded(sentRules)
    const rules = own.rulesWith(sent)
    // Later rules may remove any entry of the copy, so none of these supersedes another or takes
    // room.
    const room = rules === own.rules ? own.copy() : new Room(key, rules)
    const entries: SignedEntry[] = []
    const refusals: Failure[] = []
    for (const entry of room.ordered(sent)) {
      const obstacle = obstacleTo(key, rules, room, entry)
      const isDoubtful = obstacle === undefined && !room.has(entry)
      const failure = isDoubtful ? yield* this.#failureOf(key, rules, entry) : undefined
      // A failure refuses the whole record, with one exception. An honest node with earlier rules
      // has authentic entries that the present validator refuses, and then only those are left out.
      if (failure !== undefined && (failure === FORGED || !hasEarlierRules)) return failure
      const refusal = obstacle ?? failure
      if (refusal !== undefined) refusals.push(refusal)
      else if (room.take(entry)) entries.push(entry)
    }
    return { entries, refusals }
  }

  /**
   * Joins the versions of a record that this node has read or stored. An invalid version is
   * skipped: a data folder may hold one.
   * @param more further entries, which have to be authentic
   */
  *join(key: Key, { siblings }: ObjectRecord, more: readonly SignedEntry[] = []): Work<Joined> {
    const versions: Room[] = []
    for (const { state } of siblings) {
      const verified = yield* this.#verifyState(key, state)
      if (!('code' in verified)) versions.push(yield* this.#roomOf(key, verified))
    }
    const [held = new Room(key, {}), ...others] = versions
    const incoming = [...others.flatMap((version) => version.entries()), ...more]
    const rules = held.rulesWith(incoming)
    // Under its own rules, the first version is valid as it is. Under later ones, its entries are
    // checked again.
    const base = rules === held.rules ? held : new Room(key, rules)
    const entries =
      base === held ? incoming.filter((one) => !held.has(one)) : [...held.entries(), ...incoming]
    // Guests' entries in a valid version with the same validator are not validated again. The cache
    // is not enough for that, since other keys can evict its verdicts.
    const alike = versions.filter((version) => version.rules.validator === rules.validator)
    const dropped = new Map<string, Failure>()
    const permitted: SignedEntry[] = []
    for (const entry of entries) {
      const isAccepted = alike.some(
        (version) =>
          version.has(entry) && standingOf(signedKey(key), version.rules, entry) === 'guest'
      )
      const refusal = yield* this.#refusalOf(key, rules, entry, isAccepted)
      if (refusal === undefined) permitted.push(entry)
      else dropped.set(entry.signature, refusal)
    }
    let kept = base.copy()
    if (kept.overflow(latestEntries(permitted)).length > 0) {
      // When there is not room for all, those that came first stay, so that a flood cannot displace
      // them.
      kept = base.copy()
      for (const entry of permitted) if (!kept.take(entry)) dropped.set(entry.signature, FULL)
    }
    const record = this.#recordOf(key, kept.entries(), held)
    for (const { state } of record.siblings) this.#cache(state, kept)
    return { record, held, kept, dropped }
  }

  /** A join with a client's entries, which ends at the first of them that cannot be stored. */
  *joinPut(key: Key, record: ObjectRecord, put: readonly SignedEntry[]): Work<Joined | Failure> {
    const settled = yield* this.settle(key, record)
    const held = yield* this.#roomOf(key, settled)
    const refusal = refusalOfPut(key, held, put)
    if (refusal !== undefined) return refusal
    const rules = held.rulesWith(put)
    for (const entry of rulesFirst(put)) {
      const failure =
        (yield* this.#failureOf(key, rules, entry)) ?? (yield* loadFailureOf(key, entry))
      if (failure !== undefined) return failure
    }
    const joined = yield* this.join(key, settled, put)
    return (
      (rules.validator === held.rules.validator ? undefined : faultyValidator(joined)) ?? joined
    )
  }

  /** A join with the entries of an export, which may have been superseded or revoked since. */
  *joinImport(
    key: Key,
    record: ObjectRecord,
    entries: readonly SignedEntry[]
  ): Work<Joined | Failure> {
    for (const entry of entries) {
      const failure = this.#isAuthentic(key, entry) ? yield* loadFailureOf(key, entry) : FORGED
      if (failure !== undefined) return failure
    }
    return yield* this.join(key, record, entries)
  }

  /**
   * Like `join`, but returns only the record. A valid record with at most one version, which is
   * usual, needs no join, and is not even decoded if its state is cached as valid.
   */
  *settle(key: Key, record: ObjectRecord): Work<ObjectRecord> {
    const verified = yield* this.verify(key, record)
    return 'code' in verified ? (yield* this.join(key, record)).record : verified
  }

  /** A record with only the entries of a put, and the rules that permit them. */
  changesOfPut(key: Key, { kept }: Joined, put: readonly SignedEntry[]): ObjectRecord {
    const rules = kept.rulesEntry === undefined ? [] : [kept.rulesEntry]
    return this.#recordOf(key, latestEntries([...rules, ...put.filter((entry) => kept.has(entry))]))
  }

  /**
   * The joined record without the entries of other guests. A home may have given their room to
   * different ones, and must not refuse this put for that.
   */
  recordOfPut(key: Key, { kept }: Joined, put: readonly SignedEntry[]): ObjectRecord {
    const own = new Set(put.map(({ signature }) => signature))
    const isSent = (entry: SignedEntry): boolean =>
      own.has(entry.signature) || standingOf(signedKey(key), kept.rules, entry) === 'member'
    return this.#recordOf(key, kept.entries().filter(isSent), kept)
  }

  *#roomOf(key: Key, record: ObjectRecord): Work<Room> {
    const [version] = (yield* this.settle(key, record)).siblings
    if (version === undefined) return new Room(key, {})
    const cached = this.#rooms.get(hashOfState(version.state))?.room
    if (cached?.key === key) return cached
    const entries = decodeEntries(key, version.state) ?? []
    const room = new Room(key, rulesOf(entries), entries)
    this.#cache(version.state, room)
    return room
  }

  #cache(state: EncodedValue, room: Room): void {
    const hash = hashOfState(state)
    const bytes = state.length + ROOM_OVERHEAD_BYTES
    this.#roomBytes += bytes - (this.#rooms.peek(hash)?.bytes ?? 0)
    this.#rooms.set(hash, { room, bytes })
    while (this.#roomBytes > CACHED_ROOM_BYTES) this.#roomBytes -= this.#rooms.shift()![1].bytes
  }

  *#verifyState(key: Key, state: EncodedValue): Work<ObjectRecord | Failure> {
    const valid = this.#valid.get(hashOfState(state))
    if (valid?.key === key) return ownedRecordOf(key, state, valid.writtenAt)
    const entries = entriesOfRecord(key, state)
    if ('code' in entries) return entries
    const rules = rulesOf(entries)
    for (const entry of rulesFirst(entries)) {
      const failure = yield* this.#failureOf(key, rules, entry)
      if (failure !== undefined) return failure
    }
    return this.#recordOf(key, entries)
  }

  /**
   * @param entries are valid together
   * @param similar a room that has most of them
   */
  #recordOf(key: Key, entries: readonly SignedEntry[], similar?: Room): ObjectRecord {
    const record = ownedRecord(key, entries, similar?.entries())
    for (const { state, writtenAt } of record.siblings)
      this.#valid.set(hashOfState(state), { key, writtenAt })
    return record
  }

  #isAuthentic(key: Key, entry: SignedEntry): boolean {
    const text = signedText(signedKey(key), entry)
    const hash = sha256(entry.signature + text)
    if (this.#authentic.get(hash)) return true
    this.#init.counts.add('ownedSignatures')
    if (!this.#init.isSigned(entry.author, text, entry.signature)) return false
    this.#authentic.set(hash, true)
    return true
  }

  /** The expensive checks of one entry. */
  *#failureOf(key: Key, rules: SignedRules, entry: SignedEntry): Work<Failure | undefined> {
    return this.#isAuthentic(key, entry) ? yield* this.#refusalOf(key, rules, entry) : FORGED
  }

  /** Why the rules do not permit an authentic entry. @param isAccepted by their validator */
  *#refusalOf(
    key: Key,
    rules: SignedRules,
    entry: SignedEntry,
    isAccepted = false
  ): Work<Failure | undefined> {
    const standing = standingOf(signedKey(key), rules, entry)
    if (standing === 'stranger') return notAWriter(entry)
    if (standing === 'member' || isAccepted) return undefined
    const source = rules.validator as string
    const hash = sha256(this.#hashOf(source) + signedText(signedKey(key), entry))
    if (this.#accepted.get(hash)) return undefined
    const refusal = this.#refused.get(hash) ?? (yield { key, source, entry })
    if (refusal === undefined) this.#accepted.set(hash, true)
    else this.#refused.set(hash, refusal)
    return refusal === undefined ? undefined : { code: 'REFUSED', message: refusal }
  }

  /** The entries of a record share their validator, which is hashed once. */
  #lastSource = { source: '', hash: sha256('') }

  #hashOf(source: string): string {
    if (source !== this.#lastSource.source) this.#lastSource = { source, hash: sha256(source) }
    return this.#lastSource.hash
  }
}

/** The entries that a client has sent, if they have the right form and size. */
export function entriesOfPut(key: Key, state: EncodedValue): SignedEntry[] | Failure {
  const entries = decodeEntries(key, state)
  if (entries === undefined || entries.length === 0) return MALFORMED
  return entries.some(isOversized) ? OVERSIZED : entries
}

/** The entries of a state, if it passes the cheap checks. */
function entriesOfRecord(key: Key, state: EncodedValue): SignedEntry[] | Failure {
  const sent = decodeEntries(key, state)
  if (sent === undefined) return MALFORMED
  if (sent.some(isOversized)) return OVERSIZED
  const entries = latestEntries(sent)
  const rules = rulesOf(entries)
  const stranger = entries.find((entry) => standingOf(signedKey(key), rules, entry) === 'stranger')
  if (stranger !== undefined) return notAWriter(stranger)
  if (new Room(key, rules).overflow(entries).length > 0) return FULL
  return entries.length < sent.length ? MALFORMED : entries
}

/** Why a copy with this room would not take the entry, even if it is authentic. */
function obstacleTo(
  key: Key,
  rules: SignedRules,
  room: Room,
  entry: SignedEntry
): Failure | undefined {
  if (standingOf(signedKey(key), rules, entry) === 'stranger') return notAWriter(entry)
  if (room.isSuperseded(entry)) return SUPERSEDED
  return room.fits(entry) ? undefined : FULL
}

/**
 * Sorts the rules first, so that they are checked first. Until they are known to be authentic, the
 * standing of all other entries is only a claim.
 */
function rulesFirst(entries: readonly SignedEntry[]): SignedEntry[] {
  return entries.toSorted((a, b) => Number(b.kind === 'rules') - Number(a.kind === 'rules'))
}

/**
 * Rules whose validator does not load are refused, because they would remove all guests' entries.
 */
function* loadFailureOf(key: Key, entry: SignedEntry): Work<Failure | undefined> {
  const { validator: source } = rulesOf([entry])
  const refusal = source === undefined ? undefined : yield { key, source, entry }
  return refusal === undefined
    ? undefined
    : { code: 'CODE_INVALID', message: `the validator does not load: ${refusal}` }
}

/**
 * A new validator that fails on a stored entry is refused: its mistake would remove the entry for
 * good.
 */
function faultyValidator({ held, dropped }: Joined): Failure | undefined {
  for (const { author, name, signature } of held.entries()) {
    const why = dropped.get(signature)?.message
    if (!why?.startsWith(VALIDATOR_FAILED)) continue
    const message = `nothing was changed, because on the entry "${name}" of ${author} ${why}. To remove an entry, return false for it, or ban its author`
    return { code: 'CODE_INVALID', message }
  }
  return undefined
}

const MALFORMED: Failure = {
  code: 'SIGNATURE_INVALID',
  message:
    'an owned key takes a list of one or more entries, each with author, name, seq (from 1), kind, body (valid rules, if it is `rules`) and signature; see docs/reference/protocols.md'
}

const FORGED: Failure = {
  code: 'SIGNATURE_INVALID',
  message: 'an entry is not signed by its author, or was signed for another key'
}

const OVERSIZED: Failure = {
  code: 'VALUE_TOO_LARGE',
  message: `an entry has at most ${ENTRY_BODY_BYTES} bytes, and its name ${ENTRY_NAME_BYTES}`,
  details: { allowed: ENTRY_BODY_BYTES }
}

function busy(cause: string): Failure {
  return { code: 'BUSY', message: `the validator of the key cannot run now: ${cause}` }
}
