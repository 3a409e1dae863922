// A `Room` holds the entries of an owned key, and decides whether another one fits. Each entry has
// a slot, which is its author and its name; a later entry replaces the earlier one in its slot.
//
// There are two separate quotas of bytes (ENTRY_ROOM), by the author's standing: one for members,
// which are the owner and the listed writers, and one for guests, who are all other permitted
// authors. The check needs neither signatures nor the owner's validator, so verifier.ts runs it
// before those.
//
// A put works on a copy of the key's room, so that it examines only the slots that it changes.
import {
  bytesOfEntry,
  compareEntries,
  ENTRY_ROOM,
  type Failure,
  type Key,
  rulesOf,
  type SignedEntry,
  type SignedRules,
  signedKey,
  slotOf,
  standingOf
} from '@halley/model'

export const FULL: Failure = {
  code: 'RECORD_FULL',
  message: `the key has no room for the entry: its owner and writers have ${ENTRY_ROOM.member} bytes, and its guests ${ENTRY_ROOM.guest}. A get lists the \`guests\` that take room, and the owner can ban them`
}

/**
 * `copy` has to clone `#changed`. With more slots than this, they are merged into `#base` first.
 */
const CHANGED_SLOTS = 32

export class Room {
  readonly key: Key
  readonly rules: SignedRules
  /** The bytes that are still free, for each standing. */
  #left: Record<keyof typeof ENTRY_ROOM, number> = { ...ENTRY_ROOM }
  /** Copies share the base. The slots in `#changed` override it. */
  #base: ReadonlyMap<string, SignedEntry> = new Map()
  #changed = new Map<string, SignedEntry>()
  /** In the order of their arrival, which makes them cheap to sort. */
  #list: SignedEntry[] = []
  #sorted: readonly SignedEntry[] | undefined

  /**
   * @param held the entries that the key has. They take their room in this order, as far as they
   *   fit
   */
  constructor(key: Key, rules: SignedRules, held: readonly SignedEntry[] = []) {
    this.key = key
    this.rules = rules
    for (const entry of held) this.take(entry)
  }

  copy(): Room {
    const copy = new Room(this.key, this.rules)
    copy.#left = { ...this.#left }
    if (this.#changed.size > CHANGED_SLOTS) {
      this.#base = new Map([...this.#base, ...this.#changed])
      this.#changed = new Map()
    }
    copy.#base = this.#base
    copy.#changed = new Map(this.#changed)
    copy.#list = this.#list.slice()
    return copy
  }

  /**
   * The entries, the earliest first. Ties are broken by slot, so that all replicas agree. Only a
   * weak key can cause a tie, by giving two entries the same signature.
   */
  entries(): readonly SignedEntry[] {
    this.#sorted ??= this.#list.toSorted(
      (a, b) => compareEntries(a, b) || (slotOf(a) < slotOf(b) ? -1 : 1)
    )
    return this.#sorted
  }

  get rulesEntry(): SignedEntry | undefined {
    return this.#entryIn('rules')
  }

  /**
   * The latest rules, once these entries have arrived. They are `this.rules` itself unless those
   * are replaced.
   */
  rulesWith(entries: readonly SignedEntry[]): SignedRules {
    const later = entries.filter(
      (one) => one.kind === 'rules' && !this.isSuperseded(one) && !this.has(one)
    )
    return later.length === 0 ? this.rules : rulesOf(later)
  }

  has(entry: SignedEntry): boolean {
    const rival = this.rivalOf(entry)
    return (
      rival?.kind === entry.kind && rival.body === entry.body && compareEntries(rival, entry) === 0
    )
  }

  /** The held entry that has the same slot: the same author and name. */
  rivalOf(entry: SignedEntry): SignedEntry | undefined {
    return this.#entryIn(slotOf(entry))
  }

  isSuperseded(entry: SignedEntry): boolean {
    const rival = this.rivalOf(entry)
    return rival !== undefined && compareEntries(rival, entry) > 0
  }

  /**
   * The bytes that the entry would add to its standing's room. Negative if it replaces a larger
   * one.
   */
  growthBy(entry: SignedEntry): number {
    if (entry.kind === 'rules' || this.isSuperseded(entry)) return 0
    const rival = this.rivalOf(entry)
    const isFreed = rival !== undefined && this.#standingOf(rival) === this.#standingOf(entry)
    return bytesOfEntry(entry) - (isFreed ? bytesOfEntry(rival) : 0)
  }

  fits(entry: SignedEntry): boolean {
    return this.growthBy(entry) <= this.#left[this.#standingOf(entry)]
  }

  /** Returns false, and does nothing, if the entry does not fit. */
  take(entry: SignedEntry): boolean {
    if (!this.fits(entry)) return false
    if (this.isSuperseded(entry)) return true
    const rival = this.rivalOf(entry)
    if (rival !== undefined) this.#list.splice(this.#list.indexOf(rival), 1)
    this.#list.push(entry)
    this.#changed.set(slotOf(entry), entry)
    this.#sorted = undefined
    if (entry.kind === 'rules') return true
    if (rival !== undefined) this.#left[this.#standingOf(rival)] += bytesOfEntry(rival)
    this.#left[this.#standingOf(entry)] -= bytesOfEntry(entry)
    return true
  }

  /** The entries that do not fit, after the others have taken their room. */
  overflow(entries: readonly SignedEntry[]): SignedEntry[] {
    return this.ordered(entries).filter((entry) => !this.take(entry))
  }

  /**
   * The entries in the order in which they take room: the rules, then those that need no room and
   * may free some, then the others.
   */
  ordered(entries: readonly SignedEntry[]): SignedEntry[] {
    const rank = (entry: SignedEntry): number =>
      entry.kind === 'rules' ? 0 : this.growthBy(entry) > 0 ? 2 : 1
    const ranks = entries.map(rank)
    return [0, 1, 2].flatMap((next) => entries.filter((_, at) => ranks[at] === next))
  }

  #entryIn(slot: string): SignedEntry | undefined {
    return this.#changed.get(slot) ?? this.#base.get(slot)
  }

  #standingOf(entry: SignedEntry) {
    return standingOf(signedKey(this.key), this.rules, entry)
  }
}
