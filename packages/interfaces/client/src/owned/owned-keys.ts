// The client's methods for owned keys (docs/build/owned.md). It trusts no node: it signs what it
// writes, and verifies each answer.
//
// An owned key holds signed entries, each with a sequence number (`seq`); for each author and name,
// the highest wins. One entry holds the owner's rules, which say who may write: members (the owner
// and the listed writers), and guests if a validator accepts their entries. An entry's slot is
// `AUTHOR/NAME`, where the key's value has the empty name, or `rules`. `Seen` has the highest `seq`
// that this client has seen in each slot. It is negative if a change of the rules may have removed
// the entry since (memory.ts). A key's homes are the nodes that store it.
//
//   an answer ──► form, signatures, rules ──► not behind what was seen? ──► decrypt ──► the result
//                      └──► SIGNATURE_INVALID      └──► read every home, once
//                                                       └──► STEPPED_BACK, or for guests `missing`

import type { OptionNames } from '@halley/basics/spelling'
import { wallMs } from '@halley/clock'
import {
  bytesOfEntry,
  compareEntries,
  ENTRY_BODY_BYTES,
  ENTRY_NAME_BYTES,
  type Guest,
  guestsOf,
  isOversized,
  isWeakKey,
  latestEntries,
  ownerOf,
  parseEntries,
  plainRules,
  type Rules,
  rulesOf,
  type SignedEntry,
  slotOf,
  standingOf
} from '@halley/model/entries'
import { HalleyError, inDoubt } from '../errors.ts'
import { checkKey } from '../limits.ts'
import { parseForeign } from '../link.ts'
import { refuseUnknown } from '../options.ts'
import type { Sent } from '../types.ts'
import { newId, type User } from '../user.ts'
import { fromJson, toJson, type Value } from '../values.ts'
import { Cipher, Signatures, sign, type UnsignedEntry } from './cryptography.ts'
import { readFrom, type Shown, type Verified, watchAt } from './gateways.ts'
import { History, type Memory, missingIn, type Seen } from './memory.ts'
import { changedRules, highestFloor, nextRules, type RuleChanges } from './rules.ts'
import type { EntrySource } from './source.ts'

export interface OwnedKeysOptions {
  /** Signs what is written. Default: nobody, so keys can only be read. */
  readonly user?: User | undefined
  /**
   * Keeps the sequence numbers that were seen, such as `localStorage`. Default: they are forgotten
   * when the program ends.
   */
  readonly memory?: Memory | undefined
}

export interface OwnedWatchOptions {
  /** From `createSecret`: encrypts the value that is written, and decrypts those that are read. */
  readonly secret?: string
  /** Aborts the request. A write may already have been applied. */
  readonly signal?: AbortSignal | undefined
  /**
   * For `get` and `watch`: merge the answers of this many of the client's `nodes`, so that one
   * honest gateway among them is enough. Default: 1.
   */
  readonly gateways?: number | undefined
}

export interface OwnedGetOptions extends OwnedWatchOptions {
  /**
   * Wait for all homes that are up, so that one honest home is enough for the latest entries.
   * Default: R homes.
   */
  readonly everyHome?: boolean | undefined
}

export interface OwnedPutOptions extends Omit<OwnedWatchOptions, 'gateways'> {
  /** Write the user's entry with this name, instead of the key's value. */
  readonly name?: string | undefined
}

export interface OwnedEntry<T = Value> {
  /** The id of the user who has signed it. */
  readonly author: string
  /** The name of the entry. */
  readonly name: string
  /**
   * Grows with each change. It is usually the time of the change in milliseconds, but the author
   * chooses it.
   */
  readonly seq: number
  /** The value, decrypted if it was encrypted. */
  readonly value: T
}

/** `value`, `author` and `seq` are those of the key's value, if it has one. */
export interface OwnedResult<T = Value, E = Value> extends Partial<Omit<OwnedEntry<T>, 'name'>> {
  /** Whether the key has a value. */
  readonly found: boolean
  /** The named entries, the earliest first. */
  readonly entries: readonly OwnedEntry<E>[]
  /** The rules that the owner has set for the key. */
  readonly rules: Rules
  /**
   * With a validator: all guests that take room, the largest first, also those whose entries are
   * deletions or were skipped.
   */
  readonly guests?: readonly Guest[]
  /** Entries that were left out, because they could not be decrypted or decoded. */
  readonly skipped: number
  /**
   * Invalid entries of guests that were left out, and with `gateways` whole answers. Usually that
   * means that a gateway lies.
   */
  readonly forged: number
  /**
   * Entries of guests that this client has seen, and that the homes now lack or have older versions
   * of. Nodes lie, or have lied before.
   */
  readonly missing: readonly Pick<OwnedEntry, 'author' | 'name' | 'seq'>[]
}

export interface OwnedChange<T = Value, E = Value> extends OwnedResult<T, E> {
  /**
   * Why the current state is not known. The other fields show the last verified one, and the watch
   * continues.
   */
  readonly error?: HalleyError
}

export type OwnedWrite = Pick<OwnedEntry, 'name' | 'seq'>

/**
 * An answer that has passed the check for rollbacks. `entries` leaves out those that are older than
 * what was seen, and `stored` has all.
 */
type Accepted = Verified & Pick<OwnedResult, 'missing'> & { readonly stored: Verified['entries'] }

/**
 * What to write. `seq` is set only for rules, which depend on the entries that were just read, and
 * so are not retried with a higher one.
 */
type Content = Pick<SignedEntry, 'kind' | 'body'> & { readonly seq?: number }

/** What decides an entry's slot. */
type Place = Pick<SignedEntry, 'author' | 'name' | 'kind'>

/** Makes what a write stores, once its author, its name and its cipher are known. */
type ContentOf = (place: Pick<SignedEntry, 'author' | 'name'>, cipher?: Cipher) => Promise<Content>

/**
 * A new value gets a higher `seq` than the values of all other writers. If one of theirs is above
 * this limit, the write fails instead, so that no writer can use up the owner's numbers.
 */
const HIGHEST_FOLLOWED = 2 ** 52

/**
 * The limit on an answer: twice what a key can hold. Anybody can sign any number of entries as a
 * guest, and each costs a reader time and memory.
 */
const ANSWER_BYTES = 2 * 1024 * 1024

/**
 * Owned keys through a node of the library. That node runs in the same program and has verified the
 * signatures, so they are not checked again.
 */
export function ownedKeys(
  node: {
    /** The node's access to the entries of owned keys. */
    readonly owned: EntrySource
  },
  options: OwnedKeysOptions = {}
): OwnedKeys {
  refuseUnknown('ownedKeys', options, {
    user: true,
    memory: true
  } satisfies OptionNames<OwnedKeysOptions>)
  return new OwnedKeys(node.owned, options, { isValid: async () => true })
}

export class OwnedKeys {
  readonly #source: EntrySource
  readonly #gateways: readonly EntrySource[]
  readonly #user: User | undefined
  readonly #history: History
  readonly #signatures: Pick<Signatures, 'isValid'>
  /**
   * The last write of each key that has one in flight. Writes of a key take turns, so the last one
   * that was called wins.
   */
  readonly #writes = new Map<string, Promise<unknown>>()

  /** @param gateways one source for each node that the client knows */
  constructor(
    source: EntrySource,
    { user, memory }: OwnedKeysOptions,
    signatures: Pick<Signatures, 'isValid'> = new Signatures(),
    gateways: readonly EntrySource[] = [source]
  ) {
    this.#gateways = gateways
    this.#source = source
    this.#user = user
    this.#history = new History(memory)
    this.#signatures = signatures
  }

  /**
   * Gets and verifies a key such as `${user.id}/profile`.
   * @throws HalleyError SIGNATURE_INVALID, STEPPED_BACK, DECRYPTION_FAILED, …
   */
  async get<T = Value, E = Value>(
    key: string,
    options: OwnedGetOptions = {}
  ): Promise<OwnedResult<T, E>> {
    const cipher = await prepare(key, options, 'everyHome', 'gateways')
    return resultOf(key, await this.#read(key, options), cipher)
  }

  /**
   * Yields the current state, and then each later one. A state that fails verification is never
   * shown: it becomes an `error`.
   */
  async *watch<T = Value, E = Value>(
    key: string,
    options: OwnedWatchOptions = {}
  ): AsyncGenerator<OwnedChange<T, E>, void, void> {
    const cipher = await prepare(key, options, 'gateways')
    const { signal } = options
    const needed = this.#needed(options)
    const states =
      needed === 1
        ? this.#watchOne(key, this.#source, signal)
        : watchAt(key, this.#gateways, needed, (one, done) =>
            this.#watchOne(key, one, either(done, signal))
          )
    let last: OwnedResult<T, E> = {
      found: false,
      entries: [],
      rules: {},
      skipped: 0,
      forged: 0,
      missing: []
    }
    for await (const state of states) {
      let failure = state instanceof Error ? state : undefined
      try {
        // A state may be older than what the client has seen, merely because a write of this client
        // has overtaken it. `#accept` then reads the key again, and finds a later state.
        if (!(state instanceof Error))
          last = await resultOf(
            key,
            await this.#accept(key, state, this.#history.of(key), options),
            cipher
          )
      } catch (thrown) {
        if (signal?.aborted) return
        if (!(thrown instanceof Error && 'code' in thrown)) throw thrown
        failure = thrown
      }
      yield failure === undefined ? last : { ...last, error: failure as HalleyError }
    }
  }

  /**
   * Sets the value, or with `name` one of the user's entries. Of concurrent writes, one wins.
   * @throws HalleyError NOT_A_WRITER, REFUSED, RECORD_FULL, …
   */
  put<T = Value>(key: string, value: Sent<T>, options: OwnedPutOptions = {}): Promise<OwnedWrite> {
    const contentOf: ContentOf = async (place, cipher) => {
      const json = JSON.stringify(toJson(value, 'the value'))
      if (cipher === undefined) return { kind: 'value', body: json }
      return { kind: 'encrypted', body: await cipher.encrypt(key, place, json) }
    }
    return this.#inTurn(key, () => this.#write(key, options, contentOf))
  }

  /** Writes an entry with a new, random name. */
  add<T = Value>(
    key: string,
    value: Sent<T>,
    options: OwnedWatchOptions = {}
  ): Promise<OwnedWrite> {
    return this.put(key, value, { ...options, name: newId() })
  }

  /**
   * Deletes the value, or with `name` one of the user's entries. The deletion is signed, and is
   * kept.
   */
  delete(key: string, options: OwnedPutOptions = {}): Promise<OwnedWrite> {
    return this.#inTurn(key, () =>
      this.#write(key, options, async () => ({ kind: 'deleted', body: '' }))
    )
  }

  /**
   * The owner changes the settings that it names, and `null` clears one. Entries that the rules
   * then do not permit are removed.
   */
  share(
    key: string,
    changes: RuleChanges,
    options: Pick<OwnedWatchOptions, 'signal'> = {}
  ): Promise<OwnedWrite> {
    return this.#inTurn(key, async () => {
      refuseUnknown('share', options, { signal: true })
      const { signal } = options
      // Bans that do not fit into one set of rules take several.
      const applied = new Set<string>()
      let isComplete = true
      let rules: Rules | undefined
      const contentOf = async ({ author }: Pick<SignedEntry, 'author'>): Promise<Content> => {
        if (author !== ownerOf(key))
          throw new HalleyError('NOT_A_WRITER', 'only the owner can share a key')
        // Only the rules have to be current: the owner must be able to revoke a writer whose
        // entries are missing.
        const seen = this.#history.of(key).get('rules') ?? 0
        const { entries } = await this.#verify(
          key,
          await this.#source.read(key, { everyHome: true, signal })
        )
        const replaced = entries.find(({ kind }) => kind === 'rules')?.seq ?? 0
        if (replaced < seen) throw steppedBack()
        const seq = Math.max(Math.floor(wallMs()), replaced + 1)
        rules ??= changedRules(entries, changes)
        const next = nextRules(rules, seq, entries, applied)
        for (const user of next.rules.banned ?? []) applied.add(user)
        isComplete = next.isComplete
        return { kind: 'rules', body: JSON.stringify(next.rules), seq }
      }
      for (;;) {
        const written = await this.#write(key, { signal }, contentOf)
        if (isComplete) return written
      }
    })
  }

  /** Forgets what was seen of the key, so that its next answer cannot be `STEPPED_BACK`. */
  forget(key: string): void {
    this.#history.forget(key)
  }

  /** Runs `write` when the earlier writes of the key have ended. */
  #inTurn(key: string, write: () => Promise<OwnedWrite>): Promise<OwnedWrite> {
    const written = (this.#writes.get(key) ?? Promise.resolve()).then(write, write)
    const forget = () => this.#writes.get(key) === written && this.#writes.delete(key)
    this.#writes.set(key, written)
    written.then(forget, forget)
    return written
  }

  async #write(key: string, options: OwnedPutOptions, contentOf: ContentOf): Promise<OwnedWrite> {
    const cipher = await prepare(key, options, 'name')
    const { name = '' } = options
    if (this.#user === undefined)
      throw new HalleyError('REQUEST_INVALID', 'only a client with a `user` can write an owned key')
    if (typeof name !== 'string' || !name.isWellFormed())
      throw new HalleyError('REQUEST_INVALID', 'the name of an entry is text')
    const place = { author: this.#user.id, name }
    const entry = { ...place, ...(await contentOf(place, cipher)) }
    if (isOversized(entry)) {
      const message = `an entry has at most ${ENTRY_BODY_BYTES} bytes as JSON, or encrypted in base64, and its name ${ENTRY_NAME_BYTES}`
      throw new HalleyError('VALUE_TOO_LARGE', message, { allowed: ENTRY_BODY_BYTES })
    }
    return { name, seq: await this.#store(key, this.#user, entry, options) }
  }

  // Signs and writes an entry, in at most two attempts. The first may lose, because another device
  // or writer may have a clock that is ahead. But its answer shows every write that was complete
  // when this one began, so the second attempt supersedes them all. Whatever supersedes the second
  // is concurrent with it.
  async #store(
    key: string,
    user: User,
    entry: Omit<UnsignedEntry, 'seq'> & Content,
    { signal }: OwnedPutOptions
  ): Promise<number> {
    // The rules may deny the user's rights to entries up to some `seq`, their floor (rules.ts). The
    // first answer shows those rules, and the second attempt stays above the floor.
    let floor = 0
    // Rules come with a fixed `seq` (see `Content`), so their first attempt is the last.
    for (let isLast = entry.seq !== undefined; ; isLast = true) {
      const seen = this.#history.of(key)
      const signed = await sign(user, key, {
        ...entry,
        seq: entry.seq ?? Math.max(nextSeq(entry, seen), floor + 1)
      })
      // With this, a gateway answers only what `#acceptWrite` checks.
      const sent = { ...signed, knownRules: seen.get('rules') ?? 0 }
      let refusal: unknown
      const { entries, rules } = await this.#source.write(key, [sent], { signal }).then(
        // The node has accepted the entry, so a failed check is no refusal.
        (answer) =>
          this.#acceptWrite(key, entry, answer, seen, signal).catch((error) =>
            Promise.reject(inDoubt(error))
          ),
        (error) => {
          refusal = error
          return error?.code === 'SUPERSEDED'
            ? this.#read(key, { signal, everyHome: true })
            : Promise.reject(error)
        }
      )
      const latest = entries.findLast((other) => competes(entry, other))
      // 0: the key shows this entry. Positive: another has superseded it. Negative: the key shows
      // an earlier one, or none.
      const order = latest === undefined ? -1 : compareEntries(latest, signed)
      if (order === 0 || (order > 0 && isLast)) return signed.seq
      // `refusal` is set if the node has answered SUPERSEDED. Without it, the entry has to be
      // there.
      if (order < 0 && refusal === undefined)
        throw new HalleyError(
          'STEPPED_BACK',
          'the node has accepted the entry, but does not show it'
        )
      if (isLast) throw refusal
      floor = highestFloor(rules, user.id)
    }
  }

  // Checks the answer to a write. A write shows no entries to its caller, so only the rules and the
  // entries that could hide the written one are checked. If the rules are new, or one of those
  // entries is missing or older than what was seen, the whole answer is checked like that of a get.
  async #acceptWrite(
    key: string,
    entry: Place,
    answer: unknown,
    seen: Seen,
    signal: AbortSignal | undefined
  ): Promise<Verified> {
    if (Array.isArray(answer)) {
      const part = answer.filter((other) => other?.kind === 'rules' || competes(entry, other ?? {}))
      const verified = await this.#verify(key, part)
      const isCurrent = missingIn(key, verified.entries, rivalsIn(seen, entry)).length === 0
      if (isCurrent && this.#history.addPart(key, verified.entries)) return verified
    }
    return this.#accept(key, await this.#verify(key, answer), seen, { signal })
  }

  async #read(key: string, options: OwnedGetOptions): Promise<Accepted> {
    const { everyHome, signal } = options
    // The answer is compared with what was seen before the request. While the request is in flight,
    // the client may see later entries than the answer has, and that is no rollback.
    const seen = this.#history.of(key)
    const needed = this.#needed(options)
    const read = async (source: EntrySource, signal: AbortSignal | undefined) =>
      this.#verify(key, await source.read(key, { everyHome, signal }))
    const verified = await (needed === 1
      ? read(this.#source, signal)
      : readFrom(key, this.#gateways, needed, (one, done) => read(one, either(done, signal))))
    return this.#accept(key, verified, seen, options)
  }

  async *#watchOne(
    key: string,
    source: EntrySource,
    signal: AbortSignal | undefined
  ): AsyncIterable<Shown> {
    for await (const { value = [], error } of source.watch(key, { signal }))
      yield error ?? (await this.#verify(key, value).catch((thrown: Error) => thrown))
  }

  /** How many gateways have to answer. @throws HalleyError REQUEST_INVALID */
  #needed({ gateways = 1 }: OwnedWatchOptions): number {
    const known = this.#gateways.length
    if (Number.isInteger(gateways) && gateways >= 1 && gateways <= known) return gateways
    const message = `"gateways" has to be a whole number from 1 to ${known}, the number of different addresses in "nodes"`
    throw new HalleyError('REQUEST_INVALID', message)
  }

  // Checks an answer against what the client has seen before (memory.ts). If entries are missing,
  // the key is read again from every home. A member's entry that is still missing fails the get,
  // but a guest's does not: anybody can be a guest, so a gateway could show an entry that no home
  // has, and thereby fail all later gets.
  async #accept(
    key: string,
    verified: Verified,
    seen: Seen,
    options: OwnedGetOptions
  ): Promise<Accepted> {
    const gaps = missingIn(key, verified.entries, seen)
    if (gaps.length > 0 && !options.everyHome)
      return this.#read(key, { ...options, everyHome: true })
    if (gaps.some(({ standing }) => standing === 'member')) throw steppedBack()
    this.#history.add(key, verified.entries)
    const outdated = new Set(gaps.map(({ slot }) => slot))
    return {
      ...verified,
      stored: verified.entries,
      entries: verified.entries.filter(
        (entry) => outdated.size === 0 || !outdated.has(slotOf(entry))
      ),
      missing: gaps.map(({ author, name, seq }) => ({ author, name, seq }))
    }
  }

  // Checks an answer's form, signatures and rules. A guest's entry with a weak public key is left
  // out. Implementations of Ed25519 disagree about such keys, and a guest must not be able to make
  // the owned key unreadable.
  async #verify(key: string, answer: unknown): Promise<Verified> {
    const sent = parseEntries(key, answer)
    if (sent === undefined) throw forgery('the node has not sent a list of signed entries')
    if (sent.reduce((bytes, entry) => bytes + bytesOfEntry(entry), 0) > ANSWER_BYTES)
      throw forgery('the node has sent more entries than a key can hold')
    const all = latestEntries(sent)
    const rules = rulesOf(all)
    const areValid = await Promise.all(all.map((entry) => this.#signatures.isValid(key, entry)))
    const entries = all.filter((entry, at) => {
      const standing = standingOf(key, rules, entry)
      if (standing === 'stranger')
        throw forgery(`the node has sent an entry of ${entry.author}, who may not write it`)
      if (!areValid[at] && standing === 'member')
        throw forgery(`the node has sent an entry that ${entry.author} has not signed`)
      return (
        areValid[at] && (standing === 'member' || !(isOversized(entry) || isWeakKey(entry.author)))
      )
    })
    return { entries, rules, forged: all.length - entries.length }
  }
}

/**
 * Checks the key and the options, and returns the cipher if there is a `secret`. An option for
 * objects, such as `ttl` or `ifMatch`, is refused.
 */
async function prepare(
  key: string,
  options: OwnedWatchOptions,
  ...allowed: string[]
): Promise<Cipher | undefined> {
  checkKey(key)
  if (ownerOf(String(key)) === undefined)
    throw new HalleyError('KEY_INVALID', 'an owned key is the id of its owner, a slash, and a name')
  const known = Object.fromEntries(['secret', 'signal', ...allowed].map((name) => [name, true]))
  refuseUnknown('this request for an owned key', options, known)
  // A secret that is missing by mistake must not publish the value.
  return 'secret' in options ? Cipher.of(options.secret as string) : undefined
}

/** Whether the entry is a writer's value of the key, as opposed to a named entry or the rules. */
function isValue({ name, kind }: Place): boolean {
  return name === '' && kind !== 'rules'
}

/**
 * Whether the other entry can hide this one. The values of all writers compete, because only the
 * latest is shown.
 */
function competes(entry: Place, other: Place): boolean {
  if (other.name !== entry.name) return false
  return isValue(entry) ? isValue(other) : other.author === entry.author && !isValue(other)
}

/** What was seen of the entries that compete with this one. */
function rivalsIn(seen: Seen, entry: Place): Seen {
  // The slot of a value is `AUTHOR/`, and all user ids have one length. So the length picks out the
  // values of all writers.
  const valueSlotLength = entry.author.length + '/'.length
  const slots = isValue(entry)
    ? seen.keys().filter(({ length }) => length === valueSlotLength)
    : [slotOf(entry)]
  return new Map(Array.from(slots, (slot) => [slot, seen.get(slot) ?? 0]))
}

/**
 * The `seq` for a new entry: the time, or more if that is needed to exceed the competing entries
 * that the client has seen.
 */
function nextSeq(entry: Place, seen: Seen): number {
  let next = Math.floor(wallMs())
  for (const [slot, seq] of rivalsIn(seen, entry)) {
    if (seq > HIGHEST_FOLLOWED && slot !== slotOf(entry))
      throw new HalleyError(
        'SUPERSEDED',
        `${slot.slice(0, -1)} has used up the sequence numbers; the owner has to revoke that writer`
      )
    // A negative `seq` is that of an entry which may have been removed (memory.ts). The new entry
    // has to exceed it only in its own slot.
    next = Math.max(next, (slot === slotOf(entry) ? Math.abs(seq) : seq) + 1)
  }
  return next
}

/**
 * Decrypts and decodes the entries into the result. An entry that cannot be opened is skipped, so
 * that no writer can make the key unreadable.
 */
async function resultOf<T, E>(
  key: string,
  { entries, stored, rules: signed, forged, missing }: Accepted,
  cipher?: Cipher
): Promise<OwnedResult<T, E>> {
  const rules = plainRules(signed)
  const failures: { readonly author: string; readonly error: HalleyError }[] = []
  let skipped = 0
  const open = async <V>(entry: SignedEntry): Promise<OwnedEntry<V> | undefined> => {
    const { author, name, seq, kind } = entry
    const isGuest = name !== '' && standingOf(key, signed, entry) === 'guest'
    try {
      // If the reader has a secret, the unencrypted entries of guests are skipped.
      if (!isGuest || cipher === undefined || kind === 'encrypted')
        return { author, name, seq, value: (await decode(key, entry, cipher, isGuest)) as V }
    } catch (error) {
      if (!isGuest) failures.push({ author, error: error as HalleyError })
    }
    skipped++
    return undefined
  }
  const opened = await Promise.all(
    entries.filter(({ name, kind }) => name !== '' && kind !== 'deleted').map(open<E>)
  )
  const named = opened.filter((entry) => entry !== undefined)
  // The key's value is the latest one that can be opened, unless a deletion is later.
  let latest: OwnedEntry<T> | undefined
  for (const entry of entries
    .filter(({ name, kind }) => name === '' && kind !== 'rules')
    .reverse()) {
    if (entry.kind !== 'deleted') latest = await open<T>(entry)
    if (entry.kind === 'deleted' || latest !== undefined) break
  }
  // The reader's secret is wrong if it does not open what the owner has written, or anything at
  // all.
  const isEmpty = latest === undefined && named.length === 0
  for (const { author, error } of failures)
    if (error.code === 'DECRYPTION_FAILED' && (isEmpty || author === ownerOf(key))) throw error
  const guests = rules.validator !== undefined && { guests: guestsOf(key, signed, stored) }
  const rest = { entries: named, rules, ...guests, skipped, forged, missing }
  if (latest === undefined) return { found: false, ...rest }
  return { found: true, author: latest.author, seq: latest.seq, value: latest.value, ...rest }
}

/** @throws HalleyError DECRYPTION_FAILED; any error if the body is not a value in JSON */
async function decode(
  key: string,
  entry: SignedEntry,
  cipher: Cipher | undefined,
  isGuest: boolean
): Promise<Value> {
  const what = entry.name === '' ? 'the value' : `the entry ${JSON.stringify(entry.name)}`
  let json = entry.body
  if (entry.kind === 'encrypted') {
    if (cipher === undefined)
      throw new HalleyError('DECRYPTION_FAILED', `${what} is encrypted; pass its \`secret\``)
    json = await cipher.decrypt(key, entry).catch(() => {
      throw new HalleyError(
        'DECRYPTION_FAILED',
        `${entry.author} has encrypted ${what} with another secret`
      )
    })
  }
  return fromJson(isGuest ? parseForeign(json) : JSON.parse(json))
}

function either(done: AbortSignal, signal: AbortSignal | undefined): AbortSignal {
  return signal === undefined ? done : AbortSignal.any([done, signal])
}

function steppedBack(): HalleyError {
  return new HalleyError(
    'STEPPED_BACK',
    'the nodes show an earlier state of the key than this client has seen'
  )
}

function forgery(message: string): HalleyError {
  return new HalleyError('SIGNATURE_INVALID', message)
}
