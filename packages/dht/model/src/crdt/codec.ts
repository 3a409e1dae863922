// Encodes and decodes a tree (tree.ts), which is stored after the header that stored.ts describes.
// The nodes are in the order of the state's entries, so they repeat neither its keys nor its
// values. A tree can therefore only be read together with its state.
//
//   tree    declaration · stamp of the last write · lines (writers.ts) · root
//   node    for a container, a frame for each entry of its value, and then the key and the node of
//           each other entry · marks · for a counter, its spans
//   frame   length · node · 1 if the node is settled: it has neither a tombstone nor the last
//           write, so the next write can copy it (excerpt.ts)
//   write   0 for that of the previous mark in its entry, 1 for the last write, or else 2 plus the
//           index of its line, and then its stamp, counted from the line's first

import { databaseOf } from '../record/version.ts'
import { PLAIN_VALUE_BYTES } from '../settings/limits.ts'
import { decodeBoxed, encodeValue, type Value } from '../values/value.ts'
import { Reader, WireError } from '../wire/reader.ts'
import { Writer } from '../wire/writer.ts'
import { byLine, isTombstone, moved, type Span, type Spans, withoutTombstones } from './counter.ts'
import {
  type Declaration,
  ELEMENT,
  type EntryKey,
  entriesOf,
  idOf,
  isContainer,
  isDeclaration,
  isKey,
  type Part,
  type RecordDeclaration,
  typeOfEntry
} from './declaration.ts'
import { ACTOR_DIGITS, COUNTER_BYTES, MAGIC, SEAL } from './stored.ts'
import {
  isEmpty,
  type Mark,
  MOST_MARKS,
  NO_MARKS,
  NO_SPANS,
  newNode,
  type Tree,
  type TreeNode
} from './tree.ts'
import { isArchive, type Line, soleWrite, type Write, Writers } from './writers.ts'

/**
 * A tree, and its last write if that is still "open": its version has no dot yet (stored.ts). The
 * line of an open write is not among the tree's writers.
 */
export interface OpenTree extends Tree {
  readonly open?: Write | undefined
}

// These limits bound the time that reading a forged state takes. Real states stay far below them.
const LINES = 4_096
const SPANS_OF_LINE = 32
/** The year 6429. */
const LAST_STAMP = 2 ** 47

const [SAME_WRITE, LAST_WRITE, FIRST_LINE] = [0, 1, 2]
/** How a mark that has lost stores its value. That of the winner is in the state. */
const [AS_WINNER, NO_VALUE, OWN_VALUE] = [0, 1, 2]
/** The flags of a number. REMOVED: the span is a tombstone. */
const [NEGATIVE, REMOVED] = [1, 2]

/** The write of a handler, before its version has a dot. */
export function openWrite(at: number): Write {
  return soleWrite('0'.repeat(ACTOR_DIGITS), at)
}

function bytesOf(value: Value): Uint8Array {
  return encodeValue(value, 'a field', Number.POSITIVE_INFINITY)
}

const scratch = new Writer()

/**
 * @param state has the entries of the tree, and the values of its winning marks
 * @param restore completes the root's bytes, if the tree and the state are those of an excerpt
 */
export function encodeTree(
  { declaration, writers, root, open }: OpenTree,
  state: Value,
  restore = (node: Uint8Array) => node
): Uint8Array {
  const { lines } = writers
  new NodeWriter(scratch.begin(), lines).node(root, declaration, state)
  const node = restore(scratch.copied())
  const to = scratch.begin()
  to.raw(MAGIC)
  to.byte(open === undefined ? SEAL.noLastWrite : SEAL.open)
  to.raw(UNSEALED)
  to.bytes(bytesOf(declaration))
  to.varint(open?.at ?? 0)
  to.varint(lines.length)
  for (const { actor, first, since, from, to: end } of lines) {
    to.byte(actor.length / 2)
    to.hex(actor, actor.length)
    to.varint(first)
    to.varint(since)
    to.varint(from - since)
    to.varint(end - from)
  }
  to.raw(node)
  return to.copied()
}

const UNSEALED = new Uint8Array(ACTOR_DIGITS / 2 + COUNTER_BYTES)

class NodeWriter {
  readonly #to: Writer
  readonly #indices: Map<Line, number>
  #previous: Write | undefined
  /** Counts the tombstones and the uses of the last write. A node that adds none is settled. */
  #unsettled = 0

  constructor(to: Writer, lines: readonly Line[]) {
    this.#to = to
    this.#indices = new Map(lines.map((line, index) => [line, index]))
  }

  node({ marks, spans, entries }: TreeNode, declaration: Declaration, value: Part): void {
    const to = this.#to
    if (hasEntries(declaration)) this.#entries(entries ?? new Map(), declaration, value)
    to.varint(marks.length)
    for (const mark of marks) {
      this.#write(mark)
      if (declaration.type === 'counter') this.#number(mark.value as number, 0)
      else if (!isContainer(declaration)) this.#assignment(mark, marks[0] as Mark)
    }
    if (declaration.type === 'counter') {
      to.varint(spans.length)
      for (const span of spans) {
        this.#write(span)
        to.varint(span.at - span.from)
        this.#number(span.sum, isTombstone(span) ? REMOVED : 0)
        if (span.removedAt === undefined) continue
        to.varint(Math.max(0, span.removedAt - span.at))
        this.#unsettled++
      }
    }
  }

  /**
   * Writes a frame for each entry that the state shows, and then the hidden entries with their
   * keys. Those are not in the state, but still have a node, such as a removed counter with a
   * tombstone.
   */
  #entries(entries: ReadonlyMap<string, TreeNode>, container: Declaration, value: Part): void {
    const shown = entriesOf(value)
    let found = 0
    this.#to.varint(shown.length)
    for (const [key, part] of shown) {
      const entry = entries.get(idOf(key))
      if (entry !== undefined) found++
      const unsettled = this.#unsettled
      // An excerpt may leave out any entry of a map or a set, so none may refer to the write of the
      // entry before it.
      if (container.type !== 'record') this.#previous = undefined
      this.#to.withLength(() => this.node(entry ?? newNode(key), typeOfEntry(container, key), part))
      this.#to.byte(this.#unsettled === unsettled ? 1 : 0)
    }
    if (container.type !== 'record') this.#previous = undefined
    this.#to.varint(entries.size - found)
    if (entries.size === found) return
    const ids = new Set(shown.map(([key]) => idOf(key)))
    for (const [id, entry] of entries) {
      if (ids.has(id)) continue
      this.#to.bytes(bytesOf(entry.key))
      this.node(entry, typeOfEntry(container, entry.key), undefined)
    }
  }

  #write(write: Write): void {
    const { line, at } = write
    const index = this.#indices.get(line)
    // Only the last write has a line that is not among the tree's.
    if (index === undefined) this.#unsettled++
    if (this.#previous?.line === line && this.#previous.at === at) this.#to.varint(SAME_WRITE)
    else if (index === undefined) this.#to.varint(LAST_WRITE)
    else {
      this.#to.varint(FIRST_LINE + index)
      this.#to.varint(at - line.from)
    }
    this.#previous = write
  }

  /**
   * Writes the rank and the value of a mark. The rank 0 is stored as 0. Any other is stored as 1
   * plus its distance from the stamp, which is usually a single byte.
   */
  #assignment(mark: Mark, winner: Mark): void {
    const { at, rank, value } = mark
    this.#to.varint(rank === 0 ? 0 : 1 + at - rank)
    if (mark === winner) return
    if (value === winner.value) this.#to.byte(AS_WINNER)
    else if (value === undefined) this.#to.byte(NO_VALUE)
    else {
      this.#to.byte(OWN_VALUE)
      this.#to.bytes(bytesOf(value))
    }
  }

  /**
   * Writes a sign and a magnitude. The magnitude is cut to a safe integer: only a merge can exceed
   * that, and the counter is then inexact anyway.
   */
  #number(number: number, flags: number): void {
    this.#to.byte(flags | (number < 0 ? NEGATIVE : 0))
    this.#to.varint(Math.min(Math.abs(number), Number.MAX_SAFE_INTEGER))
  }
}

/** The elements of a set are containers without anything in them. */
function hasEntries(declaration: Declaration): boolean {
  return isContainer(declaration) && declaration !== ELEMENT
}

function readHeader(from: Reader) {
  from.skip(MAGIC.length)
  const seal = from.byte()
  const actor = from.hex(ACTOR_DIGITS / 2)
  const first = Buffer.from(from.raw(COUNTER_BYTES)).readUIntBE(0, COUNTER_BYTES)
  const declaration = decodeBoxed(from.view('the declaration', PLAIN_VALUE_BYTES))
  if (!isDeclaration(declaration)) throw new WireError('the declaration is invalid')
  return { seal, actor, first, declaration }
}

/** @throws WireError, ModelError */
export function declarationIn(bookkeeping: Uint8Array): RecordDeclaration {
  return readHeader(new Reader(bookkeeping)).declaration
}

/** A stored tree whose nodes have yet to be read. */
export interface Head {
  readonly declaration: RecordDeclaration
  /** The bytes of the root. */
  readonly node: Uint8Array
  /**
   * Whether the lines keep their indexes, so that the bytes of a settled node stay valid. They do
   * not if lines have gone into an archive.
   */
  readonly keepsLines: boolean
  /** @throws WireError, ModelError if the node is malformed, or is not that of this state */
  read(node: Uint8Array, state: Value): OpenTree
}

/**
 * Reads all that precedes the nodes. If the last write has its dot by now, it is added to its line.
 * @throws WireError, ModelError
 */
export function readHeadOfTree(bookkeeping: Uint8Array): Head {
  const from = new Reader(bookkeeping)
  const { seal, actor, first, declaration } = readHeader(from)
  const lastAt = from.varint('a stamp', 0, LAST_STAMP)
  const stored = from.list('the lines', LINES, readLine)
  // Adding the last write changes the lines, but the stamps of the nodes are counted from the
  // stored ones.
  const writers = new Writers(stored.map((line) => ({ ...line })))
  if (seal !== SEAL.noLastWrite && lastAt <= writers.latest)
    throw new WireError('the last write is not the latest')
  const last = openWrite(lastAt)
  // Both seals above `open` say that the last write has its dot. `first` is then its counter or an
  // earlier one, and so at least 1.
  const isSealed = seal > SEAL.open && first > 0
  const lineOfLast = isSealed
    ? writers.addLast(actor, first, lastAt, seal === SEAL.alone)
    : last.line
  const places = new Map(stored.map((line) => [line, writers.place(line)]))
  if (isSealed || seal === SEAL.open) places.set(last.line, lineOfLast)
  const { lines } = writers
  return {
    declaration,
    node: bookkeeping.subarray(from.at),
    keepsLines: stored.every(
      (line, at) => places.get(line) === lines[at] && line.from === lines[at]?.from
    ),
    read(node, state) {
      const reader = new Reader(node)
      const root = new NodeReader(reader, stored, last, places).node(null, declaration, state)
      reader.end()
      return { declaration, writers, root, open: seal === SEAL.open ? last : undefined }
    }
  }
}

function readLine(from: Reader): Line {
  const actor = from.hex(from.varint('the length of an actor', 0, ACTOR_DIGITS / 2))
  const first = from.varint('a counter')
  const since = from.varint('a stamp', 0, LAST_STAMP)
  const start = since + from.varint('a stamp', 0, LAST_STAMP - since)
  const line = {
    actor,
    first,
    since,
    from: start,
    to: start + from.varint('a stamp', 0, LAST_STAMP - start)
  }
  // The archive of everybody has no actor, and that of a period only the digits of a database.
  const digits = isArchive(line) ? [0, databaseOf('0'.repeat(ACTOR_DIGITS)).length] : [ACTOR_DIGITS]
  if (!digits.includes(actor.length)) throw new WireError('an actor is invalid')
  return line
}

class NodeReader {
  readonly #from: Reader
  readonly #lines: readonly Line[]
  readonly #last: Write
  readonly #places: ReadonlyMap<Line, Line>
  readonly #place = (line: Line): Line => this.#places.get(line) as Line
  #previous: Write | undefined

  /** @param places for each stored line, the line that has its writes now */
  constructor(from: Reader, lines: readonly Line[], last: Write, places: ReadonlyMap<Line, Line>) {
    this.#from = from
    this.#lines = lines
    this.#last = last
    this.#places = places
  }

  node(key: EntryKey, declaration: Declaration, value: Part): TreeNode {
    const entries = hasEntries(declaration) ? this.#entries(declaration, value) : undefined
    const count = this.#from.varint('the number of marks', 0, MOST_MARKS)
    const marks: Mark[] = []
    for (let index = 0; index < count; index++)
      marks.push(this.#mark(declaration, value, index === 0))
    return {
      key,
      marks: count === 0 ? NO_MARKS : marks,
      spans: declaration.type === 'counter' ? this.#spans() : NO_SPANS,
      entries
    }
  }

  #entries(container: Declaration, value: Part): Map<string, TreeNode> {
    const from = this.#from
    const entries = new Map<string, TreeNode>()
    const add = (key: unknown, part: Part): void => {
      if (!isKey(key) || (container.type === 'record' && typeof key !== 'string'))
        throw new WireError('a key is invalid')
      const entry = this.node(key, typeOfEntry(container, key), part)
      const isHidden = container.type === 'map' && part === undefined
      if (isHidden && entry.marks.length > 0)
        throw new WireError('an entry is missing from its map')
      if (!isEmpty(entry)) entries.set(idOf(key), entry)
    }
    const shown = entriesOf(value)
    from.varint('the number of entries', shown.length, shown.length)
    for (const [key, part] of shown) {
      from.varint('the length of a node')
      add(key, part)
      from.byte()
    }
    for (let hidden = from.varint('the number of entries'); hidden > 0; hidden--)
      add(this.#value(), undefined)
    return entries
  }

  #mark(declaration: Declaration, ofWinner: Part, isWinner: boolean): Mark {
    const { line: stored, at } = this.#write()
    const line = this.#place(stored)
    if (isContainer(declaration)) return { line, at, rank: 0, value: undefined }
    if (declaration.type === 'counter')
      return { line, at, rank: 0, value: this.#number(this.#from.byte()) }
    // `NodeWriter.#assignment` explains this form of the rank.
    const age = this.#from.varint('a rank', 0, at)
    const form = isWinner ? AS_WINNER : this.#from.byte()
    const value = form === AS_WINNER ? ofWinner : form === NO_VALUE ? undefined : this.#value()
    return { line, at, rank: age === 0 ? 0 : 1 + at - age, value }
  }

  #spans(): Spans {
    const spans = this.#from.list('the spans', LINES, (from): Span => {
      const { line, at } = this.#write()
      const start = at - from.varint('the length of a span', 0, at)
      const flags = from.byte()
      const sum = this.#number(flags)
      const removedAt = flags & REMOVED ? at + from.varint('a stamp', 0, LAST_STAMP) : undefined
      return { line, from: start, at, sum, removedAt }
    })
    const placed = moved(spans, this.#place)
    if (
      placed.length > SPANS_OF_LINE &&
      byLine(placed).some(({ length }) => length > SPANS_OF_LINE)
    )
      throw new WireError('a line has too many spans')
    // Now that the line of the last write is known, the tombstones that it has settled can go.
    const line = this.#places.get(this.#last.line)
    return line === undefined ? placed : withoutTombstones(placed, { line, at: this.#last.at })
  }

  #write(): Write {
    const code = this.#from.varint('a write', 0, FIRST_LINE + this.#lines.length - 1)
    const line = this.#lines[code - FIRST_LINE]
    if (line !== undefined)
      this.#previous = {
        line,
        at: line.from + this.#from.varint('a stamp', 0, line.to - line.from)
      }
    else if (code === LAST_WRITE) this.#previous = this.#last
    if (this.#previous === undefined || !this.#places.has(this.#previous.line))
      throw new WireError('a write has no line')
    return this.#previous
  }

  #number(flags: number): number {
    const magnitude = this.#from.varint('a sum')
    return flags & NEGATIVE ? 0 - magnitude : magnitude
  }

  #value(): Value {
    return decodeBoxed(this.#from.view('a value', PLAIN_VALUE_BYTES))
  }
}
