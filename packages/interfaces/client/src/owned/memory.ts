// Detects rollbacks of owned keys. A dishonest node may answer with an older entry, or leave one
// out ("step back"). Signatures cannot show that, because the older entry is authentic too. So the
// client remembers the highest sequence number that it has seen in each slot. A slot is an author
// with a name, and holds one entry; the owner's rules have the slot `rules`.
//
// An entry may also vanish for a good reason: new rules may have removed it. Their history
// (rules.ts) tells whether that can be so. An author is a member (the owner or a listed writer), or
// a guest, whose entries the owner's validator has to accept. owned-keys.ts calls this file.
import {
  ownerOf,
  rulesOf,
  type SignedEntry,
  type Standing,
  slotOf,
  standingOf
} from '@halley/model/entries'

/** The part of `localStorage` that the client uses. */
export interface Memory {
  /** The text that is stored under a name, if any. */
  getItem(name: string): string | null | undefined
  /** Stores a text under a name. */
  setItem(name: string, text: string): void
}

/**
 * The highest sequence number that the client has seen in each slot of one key. A negative number
 * means that a change of the rules may have removed the entry: with -7, an answer may lack the
 * entry, but may not have one below 7.
 */
export type Seen = ReadonlyMap<string, number>

/** Without the option `memory`, a client remembers this many keys. */
const KEYS = 10_000

/**
 * How many missing entries of guests are remembered: as many as a key can hold. A gateway that
 * shows new ones in each answer must not fill the page's storage.
 */
const MISSING_GUESTS = 2_400

const NOTHING: Seen = new Map()

/** Keeps what was seen of each key. */
interface Store {
  get(key: string): Seen
  set(key: string, seen: Seen): void
}

/** What this client has seen of each owned key. It is not the history in a key's rules. */
export class History {
  readonly #store: Store

  constructor(memory?: Memory) {
    this.#store = memory === undefined ? transientStore() : storeIn(memory)
  }

  of(key: string): Seen {
    return this.#store.get(key)
  }

  /**
   * Records a whole answer. Slots that the answer lacks stay recorded, if the rules still permit
   * their entries.
   * @param entries verified, and one for each slot
   */
  add(key: string, entries: readonly SignedEntry[]): void {
    const [before, seen] = [this.of(key), seenIn(entries)]
    // Answers arrive in any order. One with earlier rules is ignored, because what it shows may be
    // revoked by now.
    if ((seen.get('rules') ?? 0) < (before.get('rules') ?? 0)) return
    const gaps = gapsIn(key, entries, before, seen)
    // Only the last MISSING_GUESTS are kept. These have been missing longest, so a gateway cannot
    // push them out with new ones.
    const guests = gaps.filter(({ standing }) => standing === 'guest').slice(-MISSING_GUESTS)
    const members = gaps.filter(({ standing }) => standing === 'member')
    for (const { slot, seq, isRequired } of [...members, ...guests])
      seen.set(slot, isRequired ? seq : -seq)
    if (seen.entries().some(([slot, seq]) => before.get(slot) !== seq)) this.#store.set(key, seen)
  }

  /**
   * Adds a part of an answer, which includes its rules. Returns false, and does nothing, unless
   * these are the rules that were seen last: new rules may have removed any entry, so they need the
   * whole answer.
   */
  addPart(key: string, entries: readonly SignedEntry[]): boolean {
    const [before, shown] = [this.of(key), seenIn(entries)]
    if (shown.get('rules') !== before.get('rules')) return false
    const seen = new Map(before)
    for (const [slot, seq] of shown) if (seq >= Math.abs(before.get(slot) ?? 0)) seen.set(slot, seq)
    this.#store.set(key, seen)
    return true
  }

  forget(key: string): void {
    this.#store.set(key, NOTHING)
  }
}

/**
 * The entries that were seen before, and that this answer wrongly lacks or has in an older version.
 */
export function missingIn(key: string, entries: readonly SignedEntry[], seen: Seen): Gap[] {
  return gapsIn(key, entries, seen, seenIn(entries)).filter(
    ({ isRequired, isOlder }) => isRequired || isOlder
  )
}

/** An entry that was seen, that the lists of users still permit, and that an answer lacks. */
export interface Gap extends Pick<SignedEntry, 'author' | 'name' | 'seq'> {
  readonly slot: string
  /** Whether the entry's author is a member (the owner or a listed writer) or a guest. */
  readonly standing: Standing
  /** The answer has to contain the entry, because no change of the rules can have removed it. */
  readonly isRequired: boolean
  /** The answer has an earlier entry in its place. */
  readonly isOlder: boolean
}

/**
 * The entries in `seen` that an answer lacks, or has in an older version.
 * @param shown the slots and sequence numbers of `entries`
 */
function gapsIn(key: string, entries: readonly SignedEntry[], seen: Seen, shown: Seen): Gap[] {
  const lacking = [...seen].filter(([slot, seq]) => (shown.get(slot) ?? 0) < Math.abs(seq))
  if (lacking.length === 0) return []
  const [owner, rules, seenRules] = [
    ownerOf(key) as string,
    rulesOf(entries),
    seen.get('rules') ?? 0
  ]
  const { writers, banned, validator = 0 } = rules.history ?? {}
  return lacking.flatMap(([slot, remembered]) => {
    // A slot is `AUTHOR/NAME`, and all user ids are as long as the owner's.
    const author = slot === 'rules' ? owner : slot.slice(0, owner.length)
    const entry = { author, name: slot.slice(owner.length + 1), seq: Math.abs(remembered) }
    const standing = standingOf(key, rules, entry)
    // When the rules last changed this author's rights. A change after the rules that the client
    // has seen may have removed the entry.
    const changes = [
      writers?.[author] ?? 0,
      banned?.[author] ?? 0,
      standing === 'guest' ? validator : 0
    ]
    const mayBeRemoved =
      author !== owner && (shown.get('rules') ?? 0) > seenRules && Math.max(...changes) > seenRules
    const isRequired = remembered > 0 && !mayBeRemoved
    return standing === 'stranger'
      ? []
      : { ...entry, slot, standing, isRequired, isOlder: shown.has(slot) }
  })
}

function seenIn(entries: readonly SignedEntry[]): Map<string, number> {
  return new Map(entries.map((entry) => [slotOf(entry), entry.seq]))
}

/** A store in memory, for the KEYS keys that were changed last. */
function transientStore(): Store {
  const items = new Map<string, Seen>()
  return {
    get: (key) => items.get(key) ?? NOTHING,
    set(key, seen) {
      items.delete(key)
      items.set(key, seen)
      if (items.size > KEYS) items.delete(items.keys().next().value as string)
    }
  }
}

/** A store in the application's `memory`, with one JSON object for each key. */
function storeIn(memory: Memory): Store {
  // The text that was last read or written, parsed. A write needs it several times.
  let last = { text: '{}', seen: NOTHING }
  return {
    get(key) {
      const text = memory.getItem(`halley:seen:${key}`) ?? '{}'
      if (text !== last.text) last = { text, seen: new Map(Object.entries(JSON.parse(text))) }
      return last.seen
    },
    set(key, seen) {
      // An object with thousands of properties would take longer to build than its JSON.
      const text = `{${Array.from(seen, ([slot, seq]) => `${JSON.stringify(slot)}:${seq}`).join()}}`
      memory.setItem(`halley:seen:${key}`, text)
      last = { text, seen }
    }
  }
}
