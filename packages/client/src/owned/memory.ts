// Remembers the highest sequence numbers that the client has seen of each owned key, so that it notices when nodes step back: when they
// answer with an older entry, or leave one out. Signatures cannot show that, because the older entry is authentic too.
import { isCrowded, ownerOf, rulesOf, type SignedEntry, slotOf, standingOf } from '@halley/model/entries'

/** The part of `localStorage` that the client uses. */
export interface Memory {
  getItem(name: string): string | null | undefined
  setItem(name: string, text: string): void
}

/** The sequence number of each slot. It is negative if new rules may have removed the entry: it may be absent, but not older. */
export type Seen = Readonly<Record<string, number>>

/** Without a memory of its own, a client remembers this many keys. */
const KEYS = 10_000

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
    // Answers arrive in any order. What one with earlier rules shows may be revoked by now.
    const isLate = (shown.rules ?? 0) < (before.rules ?? 0)
    const [earlier, later] = isLate ? [shown, before] : [before, shown]
    const isOfMember = memberSlots(key, entries)
    const seen = { ...later }
    for (const [slot, seq] of Object.entries(earlier)) {
      if (Math.abs(seq) <= Math.abs(later[slot] ?? 0)) continue
      if (seq > 0 && isDue(key, slot, earlier, later)) seen[slot] = seq
      else if (!isLate && isOfMember(slot)) seen[slot] = -Math.abs(seq)
    }
    if (Object.entries(seen).some(([slot, seq]) => before[slot] !== seq))
      this.#memory.setItem(`halley:seen:${key}`, JSON.stringify(seen))
  }

  forget(key: string): void {
    this.#memory.setItem(`halley:seen:${key}`, '{}')
  }
}

/** Whether the entries lack something that was seen before. Guests do not count in a crowded key, or a flood would make it unreadable. */
export function isBehind(key: string, entries: readonly SignedEntry[], seen: Seen): boolean {
  const shown = seenIn(entries)
  const lacking = Object.entries(seen).filter(([slot, seq]) => (shown[slot] ?? 0) < Math.abs(seq))
  if (lacking.length === 0) return false
  const [isOfMember, excusesGuests] = [memberSlots(key, entries), isCrowded(key, entries)]
  return lacking.some(([slot, seq]) => {
    const isMissed = seq > 0 && isDue(key, slot, seen, shown)
    return isOfMember(slot) ? isMissed || slot in shown : isMissed && !excusesGuests
  })
}

/** Tells the slots of the owner and the writers, by the rules among the entries. */
function memberSlots(key: string, entries: readonly SignedEntry[]): (slot: string) => boolean {
  const rules = rulesOf(entries)
  return (slot) =>
    slot === 'rules' ||
    standingOf(key, rules, { author: slot.split('/')[0] as string, name: '' }) === 'member'
}

function seenIn(entries: readonly SignedEntry[]): Seen {
  return Object.fromEntries(entries.map((entry) => [slotOf(entry), entry.seq]))
}

/** Whether a later answer has to contain the slot. New rules, or unseen ones before them, may have removed anybody's but the owner's. */
function isDue(key: string, slot: string, earlier: Seen, later: Seen): boolean {
  return (later.rules ?? 0) <= (earlier.rules ?? 0) || slot.startsWith(`${ownerOf(key)}/`)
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
