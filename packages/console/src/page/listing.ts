// Lists keys for the console like the files of a folder: those that share a prefix up to the next `/` or `:` are one entry. When a page of
// keys ends inside such a group, the next request starts after the group. So 100,000 keys with one prefix cost one request, and do not hide
// the keys after them.

/** As `GET /v1/keys` lists it. */
export interface Listed {
  readonly key: string
  readonly versions: number
  readonly stateBytes: number
  readonly codeHash?: string
  readonly writtenAt: number
}

export interface KeysPage {
  readonly keys: readonly Listed[]
  readonly unread: readonly string[]
  readonly next?: string
}

export interface Entry {
  /** The shared prefix, or the key of an object that is in no group. */
  readonly name: string
  readonly first: Listed
  readonly count: number
  /** The rest of the group was skipped, so it may have more than `count` keys. */
  readonly isCut: boolean
}

export interface Listing {
  readonly entries: readonly Entry[]
  /** The number of damaged objects. */
  readonly unread: number
  readonly hasMore: boolean
}

/** What each click on "More" adds, at most. */
const PER_PAGE = { entries: 100, requests: 10 }

/** Sorts after every other character. */
const LAST = '\u{10ffff}'
/** A longer prefix may leave no room for LAST within the 1,024 bytes of a key. */
const SKIPPABLE_LENGTH = 340

/** @param read gets the keys with the prefix that come after the given one */
export async function listEntries(
  read: (after: string) => Promise<KeysPage>,
  prefix: string,
  pages: number
): Promise<Listing> {
  const groupOf = (key: string): string | undefined => {
    const end = key.slice(prefix.length).search(/[/:]/)
    return end < 0 ? undefined : key.slice(0, prefix.length + end + 1)
  }
  const entries = new Map<string, Entry>()
  let after: string | undefined = ''
  let unread = 0
  for (let left = pages * PER_PAGE.requests; left > 0 && entries.size < pages * PER_PAGE.entries; left--) {
    const page: KeysPage = await read(after)
    unread += page.unread.length
    for (const listed of page.keys) {
      const name = groupOf(listed.key) ?? listed.key
      const { first = listed, count = 0, isCut = false } = entries.get(name) ?? {}
      entries.set(name, { name, first, count: count + 1, isCut })
    }
    after = page.next
    if (after === undefined) break
    const group = entries.get(groupOf(after) ?? '')
    if (group === undefined || group.name.length > SKIPPABLE_LENGTH || after.startsWith(group.name + LAST))
      continue
    entries.set(group.name, { ...group, isCut: true })
    after = group.name + LAST
  }
  return { entries: [...entries.values()], unread, hasMore: after !== undefined }
}

/** The prefix one level up: `a/b/` → `a/`. */
export function parentOf(prefix: string): string {
  return /^(.*[/:])./s.exec(prefix)?.[1] ?? ''
}
