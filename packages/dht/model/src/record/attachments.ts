// Attachments: the records that an ordered object keeps beside its state, such as its rows. They
// form one sorted map, change in the log entry of the event that changes them, and end with the
// object.
//
// A name is a string of bytes, written as Latin-1 text so that `<` compares it as the disk does.
// Its first character names its table.
import { firstAbove } from '@halley/basics'

export type Attachment = readonly [name: string, value: Uint8Array]

/** Sets a name, or removes it with `null`. */
export type AttachmentChange = readonly [name: string, value: Uint8Array | null]

/** The names after one and before another, both excluded. */
export interface Span {
  readonly after: string
  readonly before: string
  /** From the last name to the first. */
  readonly reverse?: boolean | undefined
}

/** The size of a table. `bytes` includes the names. */
export interface Totals {
  /** How many rows there are. */
  readonly count: number
  /** The size of the rows with their keys, in bytes. */
  readonly bytes: number
}

export interface Attachments {
  get(name: string): Uint8Array | undefined
  scan(span: Span): Iterable<Attachment>
  totals(table: string): Totals
}

export const NO_TOTALS: Totals = { count: 0, bytes: 0 }

export const NO_ATTACHMENTS: Attachments = {
  get: () => undefined,
  scan: () => [],
  totals: () => NO_TOTALS
}

/** The UTF-8 bytes of a text, as a part of a name. */
export function textKey(text: string): string {
  return ASCII.test(text) ? text : Buffer.from(text).toString('latin1')
}

const ASCII = /^\p{ASCII}*$/u

export function keyText(key: string): string {
  return ASCII.test(key) ? key : Buffer.from(key, 'latin1').toString()
}

/** The span of all names that begin with the prefix and are longer than it. */
export function under(prefix: string): Span {
  // The byte 255 has no successor, so the one before it is raised.
  let last = prefix.length - 1
  while (last > 0 && prefix[last] === '\xff') last--
  return {
    after: prefix,
    before: prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1)
  }
}

/**
 * The `after` of a span that includes this name and no earlier one: `ra\xff` for `rb`. That holds
 * for names that end in UTF-8, which has no byte 255.
 */
export function justBefore(name: string): string {
  const last = name.charCodeAt(name.length - 1)
  return name.slice(0, -1) + (last === 0 ? '' : `${String.fromCharCode(last - 1)}\xff`)
}

/**
 * The totals after a name's value has changed from one size to another. Undefined: there is no
 * value.
 */
export function resized(totals: Totals, name: string, from?: number, to?: number): Totals {
  const bytesOf = (size?: number): number => (size === undefined ? 0 : name.length + size)
  return {
    count: totals.count + Number(to !== undefined) - Number(from !== undefined),
    bytes: totals.bytes + bytesOf(to) - bytesOf(from)
  }
}

/** Changes that are not stored yet, in the order of their names. */
export class SortedChanges<Item extends { readonly value: Uint8Array | null }> {
  readonly #items = new Map<string, Item>()
  /** Undefined until the first scan. Most changes are never scanned. */
  #sorted: string[] | undefined
  /** Names that are not in `#sorted` yet. */
  #added: string[] = []

  get(name: string): Item | undefined {
    return this.#items.get(name)
  }

  set(name: string, item: Item): void {
    if (this.#sorted !== undefined && !this.#items.has(name)) this.#added.push(name)
    this.#items.set(name, item)
  }

  entries(): IteratorObject<[string, Item]> {
    return this.#items.entries()
  }

  /** Forgets the changes that pass the test. */
  drop(isDone: (item: Item) => boolean): void {
    this.#items.forEach((item, name, items) => void (isDone(item) && items.delete(name)))
    const isLeft = (name: string): boolean => this.#items.has(name)
    this.#sorted = this.#sorted?.filter(isLeft)
    this.#added = this.#added.filter(isLeft)
  }

  /** A scan of the stored pairs in the span, with the changes applied. */
  *over(stored: Iterable<Attachment>, { after, before, reverse }: Span): Iterable<Attachment> {
    const sorted = this.#sort()
    const changedNames = sorted.slice(
      firstAbove(sorted, after, true),
      firstAbove(sorted, before, false)
    )
    if (reverse) changedNames.reverse()
    const precedesOrEquals = (name: string | undefined, next: string): boolean =>
      name !== undefined && (reverse ? name >= next : name <= next)
    // Merge the two sorted sequences. A change hides the stored pair of the same name.
    let at = 0
    for (const pair of stored) {
      while (precedesOrEquals(changedNames[at], pair[0]))
        yield* this.#pair(changedNames[at++] as string)
      if (changedNames[at - 1] !== pair[0]) yield pair
    }
    while (at < changedNames.length) yield* this.#pair(changedNames[at++] as string)
  }

  #pair(name: string): Attachment[] {
    const value = this.#items.get(name)?.value
    return value ? [[name, value]] : []
  }

  #sort(): readonly string[] {
    this.#sorted ??= [...this.#items.keys()].sort()
    if (this.#added.length > MAX_INSERTED)
      this.#sorted = this.#sorted.concat(this.#added.splice(0)).sort()
    for (const name of this.#added.splice(0))
      this.#sorted.splice(firstAbove(this.#sorted, name, false), 0, name)
    return this.#sorted
  }
}

/** Up to this many names are inserted one by one. Sorting is faster for more. */
const MAX_INSERTED = 64

/** Attachments with changes on top. The base stays as it is. */
export class ChangedAttachments implements Attachments {
  readonly #base: Attachments
  readonly #changes = new SortedChanges<{ readonly value: Uint8Array | null }>()
  /**
   * Cached totals, only of the tables whose totals were requested. Computing a table's totals reads
   * each changed name.
   */
  readonly #totals = new Map<string, Totals>()

  constructor(base: Attachments, changes: Iterable<AttachmentChange> = []) {
    this.#base = base
    for (const [name, value] of changes) this.set(name, value)
  }

  /** The last change of each name. */
  get changes(): AttachmentChange[] {
    return Array.from(this.#changes.entries(), ([name, { value }]) => [name, value])
  }

  set(name: string, value: Uint8Array | null): void {
    const totals = this.#totals.get(name.charAt(0))
    if (totals)
      this.#totals.set(name.charAt(0), resized(totals, name, this.get(name)?.length, value?.length))
    this.#changes.set(name, { value })
  }

  get(name: string): Uint8Array | undefined {
    const change = this.#changes.get(name)
    return change === undefined ? this.#base.get(name) : (change.value ?? undefined)
  }

  scan(span: Span): Iterable<Attachment> {
    return this.#changes.over(this.#base.scan(span), span)
  }

  totals(table: string): Totals {
    const totals =
      this.#totals.get(table) ??
      this.changes
        .filter(([name]) => name.startsWith(table))
        .reduce(
          (sum, [name, value]) => resized(sum, name, this.#base.get(name)?.length, value?.length),
          this.#base.totals(table)
        )
    this.#totals.set(table, totals)
    return totals
  }
}
