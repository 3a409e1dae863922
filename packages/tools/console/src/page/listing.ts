// Lists keys for the console like the files of a folder: those that share a prefix up to the next
// `/` or `:` are one entry. When a page of keys ends inside such a group, the next request starts
// after the group. So 100,000 keys with one prefix cost one request, and do not hide the keys after
// them.
import type { KeysPage, ListedKey } from 'halley'

export interface Entry {
  /** The shared prefix, or the key of an object that is in no group. */
  readonly name: string
  readonly first: ListedKey
  readonly count: number
  /** The rest of the group was skipped, so it may have more than `count` keys. */
  readonly isCut: boolean
}

export interface Listing {
  readonly entries: readonly Entry[]
  /** The number of objects whose stored copy cannot be read. */
  readonly unread: number
  readonly hasMore: boolean
  readonly isPartial: boolean
}

/** The limits of one page of the list. Each click on "More" adds a page. */
const PER_PAGE = { entries: 100, requests: 10 }

/** Sorts after every other character. */
const LAST = '\u{10ffff}'
/**
 * The longest prefix that surely leaves room for LAST in a key: 340 UTF-16 units of up to 3 bytes,
 * plus 4 bytes, make 1,024.
 */
const SKIPPABLE_LENGTH = 340

/**
 * @param read gets the keys with the prefix that come after the given one
 * @param pagesShown 1, plus the clicks on "More"
 */
export async function listEntries(
  read: (after: string) => Promise<KeysPage>,
  prefix: string,
  pagesShown: number
): Promise<Listing> {
  const groupOf = (key: string): string | undefined => {
    const end = key.slice(prefix.length).search(/[/:]/)
    return end < 0 ? undefined : key.slice(0, prefix.length + end + 1)
  }
  const entries = new Map<string, Entry>()
  let after: string | undefined = ''
  let unread = 0
  let isPartial = false
  const maxRequests = pagesShown * PER_PAGE.requests
  const maxEntries = pagesShown * PER_PAGE.entries
  for (let requests = 0; requests < maxRequests && entries.size < maxEntries; requests++) {
    const page: KeysPage = await read(after)
    unread += page.unread.length
    isPartial ||= page.silent !== undefined
    for (const listed of page.keys) {
      const name = groupOf(listed.key) ?? listed.key
      const { first = listed, count = 0, isCut = false } = entries.get(name) ?? {}
      entries.set(name, { name, first, count: count + 1, isCut })
    }
    after = page.next
    if (after === undefined) break
    // If the response ended inside a group, skip the rest of that group. That is impossible if the
    // cursor would be too long for a key, or if it is beyond the point to skip to already.
    const group = entries.get(groupOf(after) ?? '')
    if (
      group === undefined ||
      group.name.length > SKIPPABLE_LENGTH ||
      after.startsWith(group.name + LAST)
    )
      continue
    entries.set(group.name, { ...group, isCut: true })
    after = group.name + LAST
  }
  return { entries: [...entries.values()], unread, hasMore: after !== undefined, isPartial }
}

/** The prefix one level up: `a/b/` → `a/`. */
export function parentOf(prefix: string): string {
  return /^(.*[/:])./s.exec(prefix)?.[1] ?? ''
}
