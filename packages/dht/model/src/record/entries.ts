// The signed entries that an owned key consists of (docs/build/owned.md). Nodes and browsers both
// import this file, so that they agree on what is signed, who may write, and which entry supersedes
// which. It therefore imports nothing.
//
//   key      OWNER/NAME, where OWNER is an Ed25519 public key
//   rules    one entry of the owner: who else may write
//   value    the entries without a name, one for each writer. The latest of them is the key's value
//   others   named entries. Each author has names of its own, so nobody can replace another's entry
//
// Of two entries with the same author and name, the later one supersedes the other. "Later" depends
// on signed fields alone.

export interface SignedEntry {
  /** The public key that has signed it, in base64url. */
  readonly author: string
  /** Empty for the key's value, and for the rules. */
  readonly name: string
  /**
   * The sequence number. Clients use the time in milliseconds, or one more than the entry that they
   * replace.
   */
  readonly seq: number
  /** What the entry holds: a value, an encrypted value, a deletion, or the rules of the key. */
  readonly kind: (typeof KINDS)[number]
  /** JSON for `value` and `rules`, base64url for `encrypted`, and empty for `deleted`. */
  readonly body: string
  /** The signature of `signedText`, in base64url. */
  readonly signature: string
}

/** Who may write besides the owner. */
export interface Rules {
  /** These users may write the value and named entries. */
  readonly writers?: readonly string[]
  /**
   * A module with `onValidate`. Any other user is a guest, and may write the named entries that it
   * accepts.
   */
  readonly validator?: string
  /** These users may write nothing, even if they are among the writers. */
  readonly banned?: readonly string[]
  /**
   * The bytes that all entries of one guest may take, as `Guest` counts them. Default: all the room
   * of the guests.
   */
  readonly guestBytes?: number
}

/** A guest that takes room in a key. */
export interface Guest {
  /** The public key of the guest. */
  readonly author: string
  /** How many entries it has, with its deletions and those that a reader cannot open. */
  readonly entries: number
  /**
   * What these take: their names and bodies, and 256 bytes each for the author, the signature and
   * the rest.
   */
  readonly bytes: number
}

/** Rules as the owner signs them. */
export interface SignedRules extends Omit<Rules, 'guestBytes'> {
  readonly history?: RulesHistory
}

/**
 * Revocations by earlier rules, as sequence numbers. Without this history, new rules that permit a
 * user again would also bring back the user's removed entries. And a reader that has missed some
 * rules could not tell which entries were removed.
 */
export interface RulesHistory {
  /** Users that were revoked as writers. Their entries up to this number count as a guest's. */
  readonly writers?: Readonly<Record<string, number>>
  /** Users that were banned. Their entries up to this number are void. */
  readonly banned?: Readonly<Record<string, number>>
  /** The key was closed to guests. Their entries up to this number are void. */
  readonly guests?: number
  /** The number of the rules that last changed the validator. */
  readonly validator?: number
}

/**
 * An author's role under the rules. A `member` is the owner or a writer. A `guest`'s entry counts
 * if the validator accepts it, a `stranger`'s never.
 */
export type Standing = 'member' | 'guest' | 'stranger'

const KINDS = ['value', 'encrypted', 'deleted', 'rules'] as const

/** The largest body and the longest name of an entry, in bytes of UTF-8. */
export const ENTRY_BODY_BYTES = 64 * 1024
export const ENTRY_NAME_BYTES = 128

/**
 * Bytes for the entries of a key, besides its rules. Guests cannot take the members' room. Together
 * they fit into one value of 1 MiB.
 */
export const ENTRY_ROOM = { member: 320 * 1024, guest: 600 * 1024, stranger: 0 } as const

/**
 * Each new entry of a guest costs a signature check and a run of the validator, so one put has at
 * most this many.
 */
export const GUEST_ENTRIES_PER_PUT = 64

/** An entry takes this much besides its name and body. */
const ENTRY_OVERHEAD_BYTES = 256

// Base64 has several spellings for the last character. Only one is allowed, or a third party could
// make variants of an entry.
const PUBLIC_KEY = /^[\w-]{42}[AEIMQUYcgkosw048]$/
const SIGNATURE = /^[\w-]{85}[AQgw]$/
const PUBLIC_KEY_CHARACTERS = 43

export function isPublicKey(text: unknown): text is string {
  return typeof text === 'string' && PUBLIC_KEY.test(text)
}

// Ed25519 has eight points of small order, for which a signature can be made without a secret.
// This matches, in base64url, the first 30 bytes of all encodings of them. Their coordinate y is 0,
// 1, p - 1, p, p + 1 (p is the curve's prime), or that of a point of order 8.
const SMALL_ORDER =
  /^(?:A[AQ]A{38}|7[Pfv]_{38}|JuiVj8KyJ7BFw_SJ8u-Y8NXfrAXTxjM5sTgCiG1T|xxdqcD1N2E-6PAt2DRBnDyogU_osOczGTsf9d5Ks)/

/**
 * Whether anybody can sign for this public key. RFC 8032 permits such keys, so their signatures are
 * valid (old-data/small-order.ts).
 */
export function isWeakKey(publicKey: string): boolean {
  return SMALL_ORDER.test(publicKey)
}

/**
 * Whether the signature's first half, R, is a point of small order. No honest signer makes one.
 * RFC 8032 permits it, but many implementations refuse it, as Node.js 26 does.
 */
export function isWeakSignature(signature: string): boolean {
  return SMALL_ORDER.test(signature)
}

/** The owner of a key such as `OWNER/NAME`. Undefined if the key has another form. */
export function ownerOf(key: string): string | undefined {
  const owner = key.slice(0, PUBLIC_KEY_CHARACTERS)
  const hasName = key[PUBLIC_KEY_CHARACTERS] === '/' && key.length > PUBLIC_KEY_CHARACTERS + 1
  return hasName && isPublicKey(owner) ? owner : undefined
}

/**
 * The text that an author signs. It names the key, so an entry is worthless under any other. No JWT
 * begins like it, so it cannot pass for a signed request.
 */
export function signedText(key: string, entry: Omit<SignedEntry, 'signature'>): string {
  return JSON.stringify([
    'halley-entry-1',
    key,
    entry.author,
    entry.name,
    entry.seq,
    entry.kind,
    entry.body
  ])
}

/**
 * The entries in untrusted data, without any other properties. Undefined if one is malformed.
 * Signatures and sizes are not checked.
 */
export function parseEntries(key: string, data: unknown): SignedEntry[] | undefined {
  if (!Array.isArray(data)) return undefined
  const entries: SignedEntry[] = []
  for (const item of data) {
    const { author, name, seq, kind, body, signature } = item ?? {}
    const entry: SignedEntry = { author, name, seq, kind, body, signature }
    if (!isWellFormed(key, entry)) return undefined
    entries.push(entry)
  }
  return entries
}

function isWellFormed(
  key: string,
  { author, name, seq, kind, body, signature }: SignedEntry
): boolean {
  const hasTexts = [name, body, signature].every(
    (text) => typeof text === 'string' && text.isWellFormed()
  )
  if (!hasTexts || !isPublicKey(author) || !SIGNATURE.test(signature)) return false
  if (!Number.isSafeInteger(seq) || seq < 1 || !KINDS.includes(kind)) return false
  if (kind === 'rules')
    return author === ownerOf(key) && name === '' && parseRules(body) !== undefined
  return kind !== 'deleted' || body === ''
}

/**
 * Undefined unless the JSON is valid rules. An unknown property might be a restriction, so it is
 * not ignored.
 */
export function parseRules(json: string): SignedRules | undefined {
  try {
    const rules = JSON.parse(json)
    const { writers = [], banned = [], validator = '', history = {}, ...unknown } = rules
    const areUsers = [writers, banned].every(
      (list) => Array.isArray(list) && list.every(isPublicKey)
    )
    const isKnown = json.startsWith('{') && Object.keys(unknown).length === 0
    return areUsers && isKnown && isHistory(history) && typeof validator === 'string'
      ? rules
      : undefined
  } catch {
    // Not JSON, or `null`.
    return undefined
  }
}

/** @throws TypeError if a part is `null` */
function isHistory(history: RulesHistory): boolean {
  const { writers = {}, banned = {}, guests = 0, validator = 0, ...unknown } = history
  const floors = [writers, banned].flatMap((users) => Object.entries(users))
  return (
    [history, writers, banned].every((part) => typeof part === 'object') &&
    Object.keys(unknown).length === 0 &&
    floors.every(([user]) => isPublicKey(user)) &&
    [guests, validator, ...floors.map(([, seq]) => seq)].every(Number.isSafeInteger)
  )
}

const encoder = new TextEncoder()

export function bytesOfText(text: string): number {
  return /^[ -~]*$/.test(text) ? text.length : encoder.encode(text).length
}

export function isOversized({ name, body }: Pick<SignedEntry, 'name' | 'body'>): boolean {
  return bytesOfText(name) > ENTRY_NAME_BYTES || bytesOfText(body) > ENTRY_BODY_BYTES
}

/** Entries with the same slot supersede each other. */
export function slotOf({
  kind,
  author,
  name
}: Pick<SignedEntry, 'kind' | 'author' | 'name'>): string {
  return kind === 'rules' ? 'rules' : `${author}/${name}`
}

/**
 * Positive if `a` is the later one. Signatures break ties, so that all replicas choose the same of
 * two concurrent entries.
 */
export function compareEntries(a: SignedEntry, b: SignedEntry): number {
  return a.seq - b.seq || (a.signature === b.signature ? 0 : a.signature < b.signature ? -1 : 1)
}

/** The entries that no other one supersedes, the earliest first. */
export function latestEntries(entries: readonly SignedEntry[]): SignedEntry[] {
  if (entries.length < 2) return [...entries]
  const bySlot = new Map(entries.toSorted(compareEntries).map((entry) => [slotOf(entry), entry]))
  return [...bySlot.values()].sort(compareEntries)
}

/** The latest rules among the entries. Without any, only the owner may write. */
export function rulesOf(entries: readonly SignedEntry[]): SignedRules {
  const [latest] = latestEntries(entries.filter(({ kind }) => kind === 'rules'))
  return (latest && parseRules(latest.body)) ?? {}
}

/**
 * Begins the refusal of an entry on which the validator has thrown an error or exceeded a limit.
 */
export const VALIDATOR_FAILED = 'the validator failed: '

// `guestBytes` is signed as a comment at the end of the validator, because stored signatures cover
// that form.
const GUEST_BYTES = /\n\/\/ guestBytes: (\d{1,16})$/

/** Rules in the form in which they are signed. */
export function signedRules({ guestBytes, ...rules }: Rules): SignedRules {
  if (guestBytes === undefined || rules.validator === undefined) return rules
  return { ...rules, validator: `${rules.validator}\n// guestBytes: ${guestBytes}` }
}

/** The inverse of `signedRules`, without the history. */
export function plainRules({ history: _, ...rules }: SignedRules): Rules {
  const comment = GUEST_BYTES.exec(rules.validator ?? '')
  if (comment === null) return rules
  return {
    ...rules,
    validator: comment.input.slice(0, comment.index),
    guestBytes: Number(comment[1])
  }
}

const userSets = new WeakMap<readonly string[], ReadonlySet<string>>()

/**
 * Whether the user is in the list. The list is cached as a Set, because a key may have thousands of
 * entries, and over a thousand bans.
 */
function lists(users: readonly string[] | undefined, user: string): boolean {
  if (users === undefined) return false
  if (!userSets.has(users)) userSets.set(users, new Set(users))
  return userSets.get(users)?.has(user) === true
}

/**
 * The role in which the author has written this entry, under these rules.
 * @param key has the form `OWNER/NAME`
 */
export function standingOf(
  key: string,
  { writers, banned, validator, history }: SignedRules,
  { author, name, seq }: Pick<SignedEntry, 'author' | 'name' | 'seq'>
): Standing {
  if (author === key.slice(0, PUBLIC_KEY_CHARACTERS)) return 'member'
  if (lists(banned, author) || seq <= (history?.banned?.[author] ?? 0)) return 'stranger'
  if (lists(writers, author) && seq > (history?.writers?.[author] ?? 0)) return 'member'
  return validator === undefined || name === '' || seq <= (history?.guests ?? 0)
    ? 'stranger'
    : 'guest'
}

export function bytesOfEntry({ name, body }: SignedEntry): number {
  return ENTRY_OVERHEAD_BYTES + bytesOfText(name) + bytesOfText(body)
}

/**
 * The guests among the authors, those that take the most room first.
 * @param entries one for each slot
 */
export function guestsOf(
  key: string,
  rules: SignedRules,
  entries: readonly SignedEntry[]
): Guest[] {
  const guests = new Map<string, Guest>()
  for (const entry of entries) {
    if (standingOf(key, rules, entry) !== 'guest') continue
    const { author } = entry
    const before = guests.get(author) ?? { entries: 0, bytes: 0 }
    guests.set(author, {
      author,
      entries: before.entries + 1,
      bytes: before.bytes + bytesOfEntry(entry)
    })
  }
  return [...guests.values()].sort((a, b) => b.bytes - a.bytes)
}
