// A document that several people write at once, line by line. Changes of different lines never conflict. Two changes of one line are merged
// if they touch different parts of it; otherwise both lines stay, one below the other. So concurrent edits do not overwrite each other.
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

interface Line {
  /** Chosen at random by the client that added the line. */
  id: string
  /** Null if the line was removed. A concurrent edit brings it back. */
  text: string | null
  /** The line's version vector: the number of changes by each node. */
  changes: Record<string, number>
}

interface Document {
  lines: Line[]
  /** Adds a line after another one, or at the beginning. */
  add(line: Line, above: Line | undefined): void
}

/** The new text of a line, and the text that the client last saw. For a new line, the latter is null, and `after` is the line above. */
type Edit = { line?: unknown; from?: unknown; to?: unknown; after?: unknown } | null

// Two versions of a full document have to fit into the limits of one onMerge.
const LINES = 80
const CHARACTERS = 5_000

export default {
  lines: [],

  onUpdate(edit) {
    const { line: id, from = null, to, after } = edit ?? {}
    if (typeof id !== 'string' || id === '' || id.length > 40 || !isText(from) || !isText(to)) return null
    // A merge may leave more than the limits allow. Such a document can still be made smaller.
    const mostLines = Math.max(LINES, this.lines.length)
    const mostCharacters = Math.max(CHARACTERS, charactersOf(this.lines))
    let line = this.lines.find((one) => one.id === id)
    if (line === undefined) {
      line = { id, text: null, changes: {} }
      this.add(
        line,
        this.lines.find((one) => one.id === after)
      )
    }
    const node = comet.getNodeID().slice(-8)
    line.changes[node] = (line.changes[node] ?? 0) + 1
    if (line.text === from || line.text === null) line.text = to
    else if (to !== null && to !== line.text) {
      // A retry of a new line may have more text by now. The common prefix of both texts serves as the base of the merge.
      const before = from ?? to.slice(0, changed(to, line.text)[0])
      const joined = join(before, to, line.text)
      // A line above the limit could never be named as `from` again.
      if (!isText(joined)) this.add({ id: twinOf(id, to), text: to, changes: {} }, line)
      else line.text = joined
    }
    return this.lines.length > mostLines || charactersOf(this.lines) > mostCharacters ? null : this
  },

  onMerge(siblings) {
    const [first = this, ...others] = siblings.map(({ state }) => state)
    this.lines = first.lines
    const known = new Map(this.lines.map((line) => [line.id, line]))
    for (const { lines } of others) {
      let above: Line | undefined
      for (const line of lines) {
        const own = known.get(line.id)
        if (own === undefined) {
          this.add(line, above)
          known.set(line.id, line)
        }
        above = own ?? line
        if (own === undefined || includes(own.changes, line.changes)) continue
        const isOlder = includes(line.changes, own.changes)
        for (const [node, count] of Object.entries(line.changes))
          own.changes[node] = Math.max(count, own.changes[node] ?? 0)
        if (isOlder || own.text === null) own.text = line.text
        else if (line.text !== null && line.text !== own.text) {
          const [text, other] = [own.text, line.text].sort() as [string, string]
          own.text = text
          this.add({ id: twinOf(line.id, other), text: other, changes: {} }, own)
        }
      }
    }
    return this
  },

  add(line, above) {
    if (this.lines.some(({ id }) => id === line.id)) return
    // Make room by dropping the first removed line.
    const removed = this.lines.length < LINES ? -1 : this.lines.findIndex(({ text }) => text === null)
    if (removed >= 0) this.lines.splice(removed, 1)
    this.lines.splice(above === undefined ? 0 : this.lines.indexOf(above) + 1, 0, line)
  },

  onDelete() {
    return false
  }
} satisfies ActiveObject<Document, unknown, Edit>

function isText(thing: unknown): thing is string | null {
  return thing === null || (typeof thing === 'string' && thing.length <= 500 && !thing.includes('\n'))
}

function charactersOf(lines: readonly Line[]): number {
  return lines.reduce((sum, { text }) => sum + (text?.length ?? 0), 0)
}

/** The id of a line that holds the other text where two people wrote the same line. */
function twinOf(id: string, text: string): string {
  return `${id.slice(0, 33)}~${comet.hash(text).slice(0, 6)}`
}

function includes(changes: Record<string, number>, others: Record<string, number>): boolean {
  return Object.entries(others).every(([node, count]) => (changes[node] ?? 0) >= count)
}

/** A three-way merge of a line. Undefined if both changes touch the same part. */
function join(from: string, mine: string, theirs: string): string | undefined {
  const [start, end] = changed(from, mine)
  const [otherStart, otherEnd] = changed(from, theirs)
  if (end <= otherStart) return mine.slice(0, mine.length - from.length + end) + theirs.slice(end)
  if (otherEnd <= start) return theirs.slice(0, theirs.length - from.length + otherEnd) + mine.slice(otherEnd)
  return undefined
}

/** The range of `from` that differs in `to`. */
function changed(from: string, to: string): [start: number, end: number] {
  const most = Math.min(from.length, to.length)
  let start = 0
  while (start < most && from[start] === to[start]) start++
  let same = 0
  while (same < most - start && from.at(-1 - same) === to.at(-1 - same)) same++
  // Neither end may split a surrogate pair, such as an emoji.
  if (/[\ud800-\udbff]/.test(from.charAt(start - 1))) start--
  if (/[\udc00-\udfff]/.test(from.charAt(from.length - same))) same--
  return [start, from.length - same]
}
