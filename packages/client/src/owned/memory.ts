// Remembers the highest sequence numbers that the client has seen of each owned key, so that it notices when nodes step back: when they
// answer with an older entry, or leave one out. Signatures cannot show that, because the older entry is authentic too.
import { isCrowded, ownerOf, rulesOf, type SignedEntry, slotOf } from '@halley/model/entries'

/** The part of `localStorage` that the client uses. */
export interface Memory {
  getItem(name: string): string | null | undefined
  setItem(name: string, text: string): void
}

/** The sequence number of each slot. */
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
    const [earlier, later] = (shown.rules ?? 0) < (before.rules ?? 0) ? [shown, before] : [before, shown]
    const seen = { ...later }
    for (const [slot, seq] of stillDue(key, earlier, later)) seen[slot] = Math.max(seq, later[slot] ?? 0)
    if (Object.entries(seen).some(([slot, seq]) => before[slot] !== seq))
      this.#memory.setItem(`halley:seen:${key}`, JSON.stringify(seen))
  }
}

/** Whether the entries lack something that was seen before. Guests do not count in a crowded key, or a flood would make it unreadable. */
export function isBehind(key: string, entries: readonly SignedEntry[], seen: Seen): boolean {
  const shown = seenIn(entries)
  const missing = stillDue(key, seen, shown).filter(([slot, seq]) => (shown[slot] ?? 0) < seq)
  if (missing.length === 0) return false
  const members = [ownerOf(key), ...(rulesOf(entries).writers ?? [])]
  const isOfMember = (slot: string) => slot === 'rules' || members.includes(slot.split('/')[0])
  return !isCrowded(key, entries) || missing.some(([slot]) => isOfMember(slot))
}

function seenIn(entries: readonly SignedEntry[]): Seen {
  return Object.fromEntries(entries.map((entry) => [slotOf(entry), entry.seq]))
}

/** What a later answer has to contain. New rules may have removed the entries of anybody but the owner. */
function stillDue(key: string, earlier: Seen, later: Seen): [string, number][] {
  const hasNewRules = (later.rules ?? 0) > (earlier.rules ?? 0)
  return Object.entries(earlier).filter(([slot]) => !hasNewRules || slot.startsWith(`${ownerOf(key)}/`))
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
