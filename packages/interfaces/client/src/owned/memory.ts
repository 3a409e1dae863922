// Detects rollbacks of owned keys. A dishonest node may answer with an older entry, or leave one out ("step back"). Signatures cannot show
// that, because the older entry is authentic too. So the client remembers the highest sequence number that it has seen in each slot. A slot
// is an author with a name, and holds one entry; the owner's rules have the slot `rules`.
//
// An entry may also vanish for a good reason: new rules may have removed it. Their history (rules.ts) tells whether that can be so.
import { ownerOf, rulesOf, type SignedEntry, type Standing, slotOf, standingOf } from '@halley/model/entries'

/** The part of `localStorage` that the client uses. */
export interface Memory {
  /** The text that is stored under a name, if any. */
  getItem(name: string): string | null | undefined
  /** Stores a text under a name. */
  setItem(name: string, text: string): void
}

/** The sequence number of each slot. It is negative if a validator may have removed the entry: it may be absent, but not older. */
export type Seen = Readonly<Record<string, number>>

/** Without a memory of its own, a client remembers this many keys. */
const KEYS = 10_000

/**
 * How many missing entries of guests are remembered: as many as a key can hold. A gateway that shows new ones in each answer must not fill
 * the page's storage.
 */
const MISSING_GUESTS = 2_400

export class History {
  readonly #memory: Memory

  constructor(memory: Memory = transientMemory()) {
    this.#memory = memory
  }

  of(key: string): Seen {
    return JSON.parse(this.#memory.getItem(`halley:seen:${key}`) ?? '{}')
  }

  /** @param entries verified, and one for each slot */
  add(key: string, entries: readonly SignedEntry[]): void {
    const [before, shown] = [this.of(key), seenIn(entries)]
    // Answers arrive in any order. One with earlier rules is ignored, because what it shows may be revoked by now.
    if ((shown.rules ?? 0) < (before.rules ?? 0)) return
    const seen = { ...shown }
    const gaps = gapsIn(key, entries, before)
    // The entries that have been missing longest come last, so that a gateway cannot push them out.
    const guests = gaps.filter(({ standing }) => standing === 'guest').slice(-MISSING_GUESTS)
    const members = gaps.filter(({ standing }) => standing === 'member')
    for (const { slot, seq, isRequired } of [...members, ...guests]) seen[slot] = isRequired ? seq : -seq
    if (Object.entries(seen).some(([slot, seq]) => before[slot] !== seq))
      this.#memory.setItem(`halley:seen:${key}`, JSON.stringify(seen))
  }

  forget(key: string): void {
    this.#memory.setItem(`halley:seen:${key}`, '{}')
  }
}

/** The entries that were seen before, and that this answer wrongly lacks or has in an older version. */
export function missingIn(key: string, entries: readonly SignedEntry[], seen: Seen): Gap[] {
  return gapsIn(key, entries, seen).filter(({ isRequired, isOlder }) => isRequired || isOlder)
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

function gapsIn(key: string, entries: readonly SignedEntry[], seen: Seen): Gap[] {
  const shown = seenIn(entries)
  const lacking = Object.entries(seen).filter(([slot, seq]) => (shown[slot] ?? 0) < Math.abs(seq))
  if (lacking.length === 0) return []
  const [owner, rules, seenRules] = [ownerOf(key) as string, rulesOf(entries), seen.rules ?? 0]
  const { writers, banned, validator = 0 } = rules.history ?? {}
  return lacking.flatMap(([slot, remembered]) => {
    const author = slot === 'rules' ? owner : slot.slice(0, owner.length)
    const entry = { author, name: slot.slice(owner.length + 1), seq: Math.abs(remembered) }
    const standing = standingOf(key, rules, entry)
    // When the rules last changed this author's rights. A change after the rules that the client has seen may have removed the entry.
    const changes = [writers?.[author] ?? 0, banned?.[author] ?? 0, standing === 'guest' ? validator : 0]
    const mayBeRemoved =
      author !== owner && (shown.rules ?? 0) > seenRules && Math.max(...changes) > seenRules
    const isRequired = remembered > 0 && !mayBeRemoved
    return standing === 'stranger' ? [] : { ...entry, slot, standing, isRequired, isOlder: slot in shown }
  })
}

function seenIn(entries: readonly SignedEntry[]): Seen {
  return Object.fromEntries(entries.map((entry) => [slotOf(entry), entry.seq]))
}

function transientMemory(): Memory {
  const items = new Map<string, string>()
  return {
    getItem: (name) => items.get(name),
    setItem(name, text) {
      items.delete(name)
      items.set(name, text)
      if (items.size > KEYS) items.delete(items.keys().next().value as string)
    }
  }
}
