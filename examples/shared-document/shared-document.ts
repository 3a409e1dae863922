// A document that several people write at once, line by line. Changes of different lines never conflict. Two changes of one line are merged
// if they touch different parts of it; otherwise both lines stay, one below the other. So concurrent edits do not overwrite each other.
import { comet, Refusal } from 'halley-dht/object'

interface Line {
  /** Chosen at random by the client that added the line. */
  id: string
  /** Null if the line was removed. A concurrent edit brings it back. */
  text: string | null
  /** Counts the edits of the line. */
  changes: number
}

const LINES = 80
const CHARACTERS = 5_000

export default class SharedDocument {
  lines: Line[] = []

  read() {
    return this.lines
  }

  /** Sets the text of a line, or removes it. `from` is the text that the writer last saw: null for a new line, which goes below `after`. */
  edit(id: string, from: string | null, to: string | null, after?: string) {
    if (id === '' || id.length > 40 || !fits(from) || !fits(to))
      throw new Refusal(
        'LINE_INVALID',
        'an id has 1 to 40 characters, and a line at most 500, without line breaks'
      )
    const line = this.#line(id, null, after)
    line.changes++
    if (line.text === from || line.text === null) line.text = to
    else if (to !== null && to !== line.text) {
      // A new line whose answer was lost may have more text by now. The common prefix of both texts serves as the base of the merge.
      const joined = join(from ?? to.slice(0, changed(to, line.text)[0]), to, line.text)
      // A line above the limit could never be named as `from` again.
      if (joined !== undefined && fits(joined)) line.text = joined
      else this.#line(`${id.slice(0, 33)}~${comet.hash(to).slice(0, 6)}`, to, id)
    }
    if (this.lines.length > LINES || charactersOf(this.lines) > CHARACTERS)
      throw new Refusal('DOCUMENT_FULL', 'the document is full')
  }

  /** The line with this id. If there is none, it is added below `after`, or at the top. */
  #line(id: string, text: string | null, after?: string): Line {
    const known = this.lines.find((line) => line.id === id)
    if (known !== undefined) return known
    const line = { id, text, changes: 0 }
    this.lines.splice(this.lines.findIndex(({ id }) => id === after) + 1, 0, line)
    // Make room by dropping the first removed line.
    const removed = this.lines.findIndex((other) => other.text === null && other !== line)
    if (this.lines.length > LINES && removed >= 0) this.lines.splice(removed, 1)
    return line
  }
}

function fits(text: string | null): boolean {
  return text === null || (text.length <= 500 && !text.includes('\n'))
}

function charactersOf(lines: readonly Line[]): number {
  return lines.reduce((sum, { text }) => sum + (text?.length ?? 0), 0)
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
