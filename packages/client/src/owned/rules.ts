// Makes the rules that the owner signs: adds the history (`RulesHistory`) of the rules that they replace, and fits their bans into one entry.
import {
  bytesOfText,
  ENTRY_BODY_BYTES,
  parseRules,
  type Rules,
  rulesOf,
  type SignedEntry,
  type SignedRules,
  signedRules
} from '@halley/model/entries'

/** An author's clock may be this far ahead. Higher numbers are not followed, or one entry could use up the numbers of all guests. */
const AHEAD_MS = 86_400_000

/** Each list of the history keeps this many users, the latest ones, so that it leaves room for the rules themselves. */
const USERS = 200

/** A user's id in a list of JSON. */
const BAN_BYTES = 46

export function areRules(rules: Rules): boolean {
  if (typeof rules !== 'object' || rules === null || Array.isArray(rules)) return false
  const { guestBytes = 0, ...others } = rules
  // JSON would silently drop a validator that is a function.
  const isWhole = typeof rules.validator !== 'function' && rules.validator !== ''
  return (
    isWhole &&
    Number.isSafeInteger(guestBytes) &&
    guestBytes >= 0 &&
    parseRules(JSON.stringify(others)) !== undefined
  )
}

/**
 * The rules to sign next. A key has room for more guests than its rules have for bans. If these do not fit, the rules keep those of writers,
 * then those of users with entries, and then the last of the list. Further rules have to follow until `isComplete`.
 *
 * @param seq of the new rules
 * @param entries what the key has now
 * @param applied the users that the earlier rules of this series have banned
 */
export function nextRules(
  wanted: Rules,
  seq: number,
  entries: readonly SignedEntry[],
  applied: ReadonlySet<string>
): { readonly rules: SignedRules; readonly isComplete: boolean } {
  const whole = withHistory(signedRules(wanted), seq, entries)
  if (excessOf(whole) <= 0) return { rules: whole, isComplete: true }
  const [writers, authors] = [new Set(wanted.writers), new Set(entries.map(({ author }) => author))]
  const isDue = (user: string): boolean => authors.has(user) && !applied.has(user)
  const rank = (user: string): number => (writers.has(user) ? 2 : Number(isDue(user)))
  const users = [...new Set(wanted.banned)].sort((a, b) => rank(a) - rank(b))
  // Each set of rules has to ban all these writers and one more user, or the series would not end.
  const least = users.filter((user) => writers.has(user)).length + 1
  for (let count = Math.min(users.length, Math.floor(ENTRY_BODY_BYTES / BAN_BYTES)); count >= least; ) {
    const { history, ...rest } = withHistory(
      { ...signedRules(wanted), banned: users.slice(-count) },
      seq,
      entries
    )
    // A reader may never see these bans. It takes their removals for those of a new validator.
    const rules = { ...rest, history: { ...history, validator: seq } }
    if (excessOf(rules) <= 0) return { rules, isComplete: !users.slice(0, -count).some(isDue) }
    count -= Math.ceil(excessOf(rules) / BAN_BYTES)
  }
  // They are refused as too large.
  return { rules: whole, isComplete: true }
}

function excessOf(rules: SignedRules): number {
  return bytesOfText(JSON.stringify(rules)) - ENTRY_BODY_BYTES
}

/**
 * A right that ends gets a floor above the entries that were written with it. The floor rises again when the right returns, to cover
 * entries that were in flight when it ended.
 *
 * @param seq of the new rules
 * @param entries what the key has now
 */
function withHistory(rules: SignedRules, seq: number, entries: readonly SignedEntry[]): SignedRules {
  const { history = {}, ...before } = rulesOf(entries)
  const early = entries.filter((entry) => entry.seq > seq && entry.seq <= seq + AHEAD_MS)
  const floorOf = (user?: string, earlier = 0): number => {
    const ended = early.filter((entry) => user === undefined || entry.author === user)
    return Math.max(seq, earlier, ...ended.map((entry) => entry.seq))
  }
  const [writers, banned] = [{ ...history.writers }, { ...history.banned }]
  const revoked = without(before.writers, rules.writers)
  const restored = without(rules.writers, before.writers).filter((user) => user in writers)
  for (const user of [...revoked, ...restored]) writers[user] = floorOf(user, writers[user])
  // The list of bans remembers its users itself, so most need a floor only when they leave it.
  const ahead = without(rules.banned, before.banned).filter((user) => floorOf(user) > seq)
  for (const user of [...ahead, ...without(before.banned, rules.banned)])
    banned[user] = floorOf(user, banned[user])
  const closes = before.validator !== undefined && rules.validator === undefined
  const reopens = before.validator === undefined && rules.validator !== undefined && 'guests' in history
  return {
    ...rules,
    history: {
      ...history,
      writers: latest(writers),
      banned: latest(banned),
      ...((closes || reopens) && { guests: floorOf(undefined, history.guests) }),
      ...(before.validator !== rules.validator && { validator: seq })
    }
  }
}

/** A sequence number above this one has all the rights that the rules give the user. */
export function highestFloor({ history }: SignedRules, user: string): number {
  return Math.max(history?.writers?.[user] ?? 0, history?.banned?.[user] ?? 0, history?.guests ?? 0)
}

function without(users: readonly string[] = [], others: readonly string[] = []): string[] {
  const excluded = new Set(others)
  return users.filter((user) => !excluded.has(user))
}

function latest(floors: Record<string, number>): Record<string, number> {
  const sorted = Object.entries(floors).sort(([, a], [, b]) => a - b)
  return Object.fromEntries(sorted.slice(-USERS))
}
