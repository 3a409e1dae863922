// Builds the rules of an owned key, as its owner signs them in `share` (owned-keys.ts). The rules
// say who may write entries: the listed writers, and guests if a validator accepts their entries,
// but no banned user. They are stored as an entry themselves. Each entry has a sequence number
// (`seq`), which is normally its author's clock in milliseconds.
//
// This file adds two things to the rules that the owner asks for:
//
// 1. A history (`RulesHistory`). When a user loses a right, the history records a floor: a sequence
//    number up to which the user's entries do not have that right, even if later rules grant it
//    again. For example:
//
//      seq 100   Bob, a writer, writes an entry
//      seq 200   the owner revokes Bob: history.writers = { bob: 200 }
//                The entry is removed.
//      seq 300   the owner adds Bob again: history.writers = { bob: 300 }
//                A replayed copy of the entry stays invalid.
//
// 2. Batches of bans. If the bans do not fit into one entry, the owner signs a series of rules,
//    each of which bans some of the users.
//
// The history records the last 200 revoked and the last 200 unbanned users. A node that has kept a
// removed entry can still bring it back if its author's clock was more than a day ahead, or if a
// concurrent `share` has overwritten the one that removed it.
import {
  bytesOfText,
  ENTRY_BODY_BYTES,
  parseRules,
  plainRules,
  type Rules,
  rulesOf,
  type SignedEntry,
  type SignedRules,
  signedRules
} from '@halley/model/entries'
import { HalleyError } from '../errors.ts'

/**
 * A floor is raised above an entry whose author's clock is up to this far ahead. Entries that are
 * further ahead are ignored, because one huge sequence number would otherwise put the floor out of
 * reach for all guests.
 */
const AHEAD_MS = 86_400_000

/**
 * Each list of the history keeps this many users, the latest ones, so that it leaves room for the
 * rules themselves.
 */
const USERS = 200

/** The size of a user's id in a JSON array, with its quotes and its comma. */
const BAN_BYTES = 46

/**
 * The settings that `share` changes. One that is left out stays as it is, and `null` clears one.
 */
export type RuleChanges = { readonly [Name in keyof Rules]?: Rules[Name] | null | undefined }

/** The rules of these entries, with the caller's changes. @throws HalleyError REQUEST_INVALID */
export function changedRules(entries: readonly SignedEntry[], changes: RuleChanges): Rules {
  const named = Object.entries(changes ?? {}).filter(([, value]) => value !== undefined)
  const all = Object.entries({ ...plainRules(rulesOf(entries)), ...Object.fromEntries(named) })
  const rules: Rules = Object.fromEntries(all.filter(([, value]) => value !== null))
  if (named.length === 0 || !named.every(([name]) => SETTINGS.includes(name)) || !areRules(rules))
    throw new HalleyError(
      'REQUEST_INVALID',
      'share changes `writers` or `banned`, which are lists of user ids, `validator`, which is source code, or `guestBytes`, a whole number. What it does not name stays; to clear a setting, pass null, as in { writers: null, validator: null }'
    )
  // `guestBytes` is stored as a part of the validator, so without a validator it would be lost.
  if (rules.guestBytes !== undefined && rules.validator === undefined && changes.validator !== null)
    throw new HalleyError(
      'REQUEST_INVALID',
      'the key has no guests to limit: pass `guestBytes` with a `validator`'
    )
  return rules
}

const SETTINGS = ['writers', 'banned', 'validator', 'guestBytes']

function areRules({ guestBytes = 0, ...others }: Rules): boolean {
  // JSON would silently drop a validator that is a function.
  const hasValidValidator = typeof others.validator !== 'function' && others.validator !== ''
  return (
    hasValidValidator &&
    Number.isSafeInteger(guestBytes) &&
    guestBytes >= 0 &&
    parseRules(JSON.stringify(others)) !== undefined
  )
}

/**
 * The rules to sign next. A key has room for more guests than its rules have for bans. If the bans
 * do not fit, these rules keep as many as they can: first the bans of writers, then those of users
 * who still have entries, and then those at the end of the list. The caller signs further rules
 * until `isComplete`, which means that the entries of all banned users have been removed.
 *
 * @param seq the sequence number of the new rules
 * @param entries the current entries of the key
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
  const needsBan = (user: string): boolean => authors.has(user) && !applied.has(user)
  const rank = (user: string): number => (writers.has(user) ? 2 : Number(needsBan(user)))
  // The most urgent bans come last. The loop below keeps the last `count` of them, and lowers
  // `count` until the rules fit.
  const users = [...new Set(wanted.banned)].sort((a, b) => rank(a) - rank(b))
  // Each set of rules has to ban all these writers and one more user, or the series would not end.
  const least = users.filter((user) => writers.has(user)).length + 1
  for (
    let count = Math.min(users.length, Math.floor(ENTRY_BODY_BYTES / BAN_BYTES));
    count >= least;
  ) {
    const { history, ...rest } = withHistory(
      { ...signedRules(wanted), banned: users.slice(-count) },
      seq,
      entries
    )
    // The next rules of the series may drop these bans. A reader that never sees them would take
    // the removed entries for a rollback (memory.ts). So the validator is recorded as changed,
    // after which any guest's entry may be missing.
    const rules = { ...rest, history: { ...history, validator: seq } }
    if (excessOf(rules) <= 0) return { rules, isComplete: !users.slice(0, -count).some(needsBan) }
    count -= Math.ceil(excessOf(rules) / BAN_BYTES)
  }
  // Not even the smallest batch fits. These rules will be refused as too large.
  return { rules: whole, isComplete: true }
}

/** By how many bytes the rules are too large for an entry. Zero or less if they fit. */
function excessOf(rules: SignedRules): number {
  return bytesOfText(JSON.stringify(rules)) - ENTRY_BODY_BYTES
}

/**
 * Adds the history to new rules. If they take a right from a user, or from all guests, they record
 * a floor that covers all entries written with that right. If they grant the right again, they
 * raise the floor once more, to cover entries that were in flight when it was taken.
 *
 * @param seq the sequence number of the new rules
 * @param entries the current entries of the key
 */
function withHistory(
  rules: SignedRules,
  seq: number,
  entries: readonly SignedEntry[]
): SignedRules {
  const { history = {}, ...before } = rulesOf(entries)
  const datedAhead = entries.filter((entry) => entry.seq > seq && entry.seq <= seq + AHEAD_MS)
  // The new floor of a user, or of all guests: `seq`, raised to cover entries that are dated ahead.
  const floorOf = (user?: string, earlier = 0): number => {
    const ended = datedAhead.filter((entry) => user === undefined || entry.author === user)
    return Math.max(seq, earlier, ...ended.map((entry) => entry.seq))
  }
  const [writers, banned] = [{ ...history.writers }, { ...history.banned }]
  const revoked = without(before.writers, rules.writers)
  const restored = without(rules.writers, before.writers).filter((user) => user in writers)
  for (const user of [...revoked, ...restored]) writers[user] = floorOf(user, writers[user])
  // While a user is banned, all their entries are void, so the floor is set when the ban is lifted.
  // It is needed at once only if the user has entries that are dated ahead, because those will be
  // gone by then.
  const ahead = without(rules.banned, before.banned).filter((user) => floorOf(user) > seq)
  for (const user of [...ahead, ...without(before.banned, rules.banned)])
    banned[user] = floorOf(user, banned[user])
  const closes = before.validator !== undefined && rules.validator === undefined
  const reopens =
    before.validator === undefined && rules.validator !== undefined && 'guests' in history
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

/** The highest floor that applies to the user. An entry above it has all the user's rights. */
export function highestFloor({ history }: SignedRules, user: string): number {
  return Math.max(history?.writers?.[user] ?? 0, history?.banned?.[user] ?? 0, history?.guests ?? 0)
}

function without(users: readonly string[] = [], others: readonly string[] = []): string[] {
  const excluded = new Set(others)
  return users.filter((user) => !excluded.has(user))
}

/** The `USERS` highest floors. */
function latest(floors: Record<string, number>): Record<string, number> {
  const sorted = Object.entries(floors).sort(([, a], [, b]) => a - b)
  return Object.fromEntries(sorted.slice(-USERS))
}
