// A state as a tree of the writes that have made it, and the merge of two such trees. The tree has
// a node for each field, entry and element. A "mark" on a node is one write to it, with the value
// that was written. The "sides" of a merge are the two concurrent states. writers.ts says how
// writes are named, and states.ts has the operations that the rest of Halley calls.
//
// One rule serves all types (Bieniusa et al., "An optimized conflict-free replicated set", 2012). A
// write replaces the marks that a node has with its own, and a removal leaves none. In a merge, a
// mark stays if both sides have it, or if the other side has not seen its write. So nothing needs a
// tombstone, except for the increments of a counter (counter.ts). The types differ only in how they
// read the marks that are left:
//
//   set, map           the entries that have marks or increments
//   record             its declared fields, which have their initial values unless they have marks,
//                      and the other properties that have marks
//   latest             the value of the mark with the highest rank
//   max, min           the highest or the lowest value
//   counter            the increments, added to the value of its latest mark, or else to the
//                      initial value
import type { Millis } from '@halley/basics'
import { encodeValue, timeOfDate, type Value } from '../values/value.ts'
import { hasIncrements, mergeSpans, type Spans, sumOf } from './counter.ts'
import {
  containerOf,
  type Declaration,
  type EntryKey,
  idOf,
  isContainer,
  type Part,
  type RecordDeclaration,
  typeOfEntry
} from './declaration.ts'
import { type Line, type Write, Writers } from './writers.ts'

export interface Mark extends Write {
  /**
   * When the value was assigned. It is 0 for initial values, and for data that an upgrade has given
   * the object ("adopted" data), so that these never beat an assignment.
   */
  readonly rank: Millis
  /** Undefined in the mark of a container, and for a field that was deleted. */
  readonly value: Part
}

export interface TreeNode {
  readonly key: EntryKey
  /** One for each concurrent write. The winner, whose value the node has, comes first. */
  marks: readonly Mark[]
  /** For a counter: its increments (counter.ts). */
  spans: Spans
  /** For a set, a map or a record: its entries, by `idOf` their keys. */
  entries: Map<string, TreeNode> | undefined
}

export interface Tree {
  readonly declaration: RecordDeclaration
  readonly writers: Writers
  readonly root: TreeNode
}

export const NO_MARKS: readonly Mark[] = []
export const NO_SPANS: Spans = []

/** A node has a mark for each concurrent write, so only a forged state comes near this. */
export const MOST_MARKS = 64

export function newNode(key: EntryKey): TreeNode {
  return { key, marks: NO_MARKS, spans: NO_SPANS, entries: undefined }
}

/** Whether a write keeps the node in its set or map. */
export function isPresent({ marks, spans }: TreeNode): boolean {
  return marks.length > 0 || hasIncrements(spans)
}

/** Whether the node holds nothing, not even a tombstone, so that it can be dropped. */
export function isEmpty({ marks, spans, entries }: TreeNode): boolean {
  return marks.length === 0 && spans.length === 0 && !entries?.size
}

/** The value that a counter's increments are added to. */
export function baseOf({ marks: [mark] }: TreeNode, initial: number): number {
  return typeof mark?.value === 'number' ? mark.value : initial
}

/**
 * The value of a counter. A merge cannot refuse a sum beyond the safe integers. So the value stops
 * at that limit, because a value that does not fit its type would fail every later write.
 */
export function countOf(node: TreeNode, initial: number): number {
  const sum = baseOf(node, initial) + sumOf(node.spans)
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(sum, Number.MAX_SAFE_INTEGER))
}

export function valueOfNode(node: TreeNode, declaration: Declaration): Part {
  if (declaration.type === 'counter') return countOf(node, declaration.initial)
  if (!isContainer(declaration))
    return node.marks.length > 0 ? node.marks[0]?.value : declaration.initial
  // A container shows its declared fields, with or without a node, and the other entries that are
  // present. A field whose value is undefined was deleted.
  const fields = declaration.type === 'record' ? Object.keys(declaration.fields) : []
  const nodes = new Map(fields.map((name) => [idOf(name), newNode(name)]))
  const declared = new Set(nodes.keys())
  for (const [id, entry] of node.entries ?? [])
    if (declared.has(id) || isPresent(entry)) nodes.set(id, entry)
  const entries: [EntryKey, Part][] = []
  for (const entry of nodes.values()) {
    const value =
      declaration.type === 'set' ? null : valueOfNode(entry, typeOfEntry(declaration, entry.key))
    if (value !== undefined) entries.push([entry.key, value])
  }
  return containerOf(declaration, entries)
}

export function areEqualParts(a: Part, b: Part): boolean {
  return a === b || (typeof a === 'object' && typeof b === 'object' && compareBytes(a, b) === 0)
}

export function bytesOfPart(part: Part): Uint8Array {
  return encodeValue({ part }, 'a field', Number.POSITIVE_INFINITY)
}

function compareBytes(a: Part, b: Part): number {
  return a === b ? 0 : Buffer.compare(bytesOfPart(a), bytesOfPart(b))
}

/**
 * Orders the marks of a node, with the winner first. Every replica has to choose the same winner,
 * so the values break ties.
 */
function byPrecedence({ type }: Declaration): (a: Mark, b: Mark) => number {
  // The higher score wins, so `min` negates its values. For both types, null loses to any value.
  const sign = type === 'max' ? 1 : -1
  const scoreOf = ({ value }: Mark): number =>
    value === null ? -Number.MAX_VALUE : sign * (timeOfDate(value) ?? Number(value))
  const first = type === 'max' || type === 'min' ? scoreOf : ({ rank }: Mark) => rank
  return (a, b) =>
    first(b) - first(a) ||
    // Between two marks of adopted data, the stamps decide: each is the time of the version that
    // had the data. The stamp of any other mark may only be that of a write which has repeated its
    // value (changes.ts), so it counts after the value.
    (a.rank === 0 && b.rank === 0 ? b.at - a.at : 0) ||
    compareBytes(b.value, a.value) ||
    b.at - a.at ||
    (a.line.actor < b.line.actor ? -1 : 1)
}

/** The tree that has the writes of both. They have the same declaration. */
export function mergeTrees(one: Tree, other: Tree): Tree {
  // `mergeSpans` needs `a` to be the side whose archive of everybody ends later.
  const [a, b] = other.writers.horizon > one.writers.horizon ? [other, one] : [one, other]
  const writers = Writers.union(a.writers, b.writers)
  const root = new Merge(writers, a.writers, b.writers).nodes(a.root, b.root, a.declaration)
  return { declaration: a.declaration, writers, root }
}

class Merge {
  readonly #place: (line: Line) => Line
  readonly #seenByA: (write: Write) => boolean
  readonly #seenByB: (write: Write) => boolean

  constructor(union: Writers, a: Writers, b: Writers) {
    const places = new Map([...a.lines, ...b.lines].map((line) => [line, union.place(line)]))
    this.#place = (line) => places.get(line) as Line
    this.#seenByA = a.seen(b)
    this.#seenByB = b.seen(a)
  }

  nodes(a: TreeNode, b: TreeNode, declaration: Declaration): TreeNode {
    const marks = this.#marks(a.marks, b.marks, declaration)
    const spans = this.#spans(a.spans, b.spans)
    const merged: TreeNode = { key: a.key, marks, spans, entries: undefined }
    if (a.entries === undefined && b.entries === undefined) return merged
    merged.entries = new Map()
    for (const [id, { key }] of new Map([...(a.entries ?? []), ...(b.entries ?? [])])) {
      const [ofA = newNode(key), ofB = newNode(key)] = [a.entries?.get(id), b.entries?.get(id)]
      const entry = this.nodes(ofA, ofB, typeOfEntry(declaration, key))
      if (!isEmpty(entry)) merged.entries.set(id, entry)
    }
    return merged
  }

  #marks(a: readonly Mark[], b: readonly Mark[], declaration: Declaration): Mark[] {
    const indexIn = (marks: readonly Mark[], { line, at }: Mark): number =>
      marks.findIndex((mark) => mark.at === at && this.#place(mark.line) === this.#place(line))
    const ofA = a.filter((mark) => indexIn(b, mark) >= 0 || !this.#seenByB(mark))
    const ofB = b.filter((mark) => indexIn(a, mark) >= 0 || !this.#seenByA(mark))
    // The upgrades of the two sides may have given one mark different values, so its copies are
    // ordered before one is dropped.
    const all = [...ofA, ...ofB].sort(byPrecedence(declaration))
    return all
      .filter((mark, index) => indexIn(all, mark) === index)
      .slice(0, MOST_MARKS)
      .map((mark) => ({ ...mark, line: this.#place(mark.line) }))
  }

  #spans(a: Spans, b: Spans): Spans {
    if (a.length + b.length === 0) return NO_SPANS
    return mergeSpans(
      { spans: a, isSeen: this.#seenByB },
      { spans: b, isSeen: this.#seenByA },
      this.#place
    )
  }
}

export function stateOfTree({ root, declaration }: Tree): Value {
  return valueOfNode(root, declaration) as Value
}
