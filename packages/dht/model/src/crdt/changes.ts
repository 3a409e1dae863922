// Records a handler's changes of a state as writes in that state's tree (tree.ts, which also
// explains marks and ranks). states.ts calls it. Handlers work on plain data, so their writes are
// found by comparing the new state with the tree. The sandbox reports the writes that have left no
// difference, such as adding an element that a set has already.
//
// A write inside an entry of a map also counts as a write of the entry, and writes the values of
// its `latest` fields again, with their old ranks. So if the entry is removed concurrently, it
// survives with those values. Its counters, sets and maps keep only what the removal has not seen.

import type { Millis } from '@halley/basics'
import { ModelError } from '../errors.ts'
import type { Value } from '../values/collections.ts'
import { asRemoved, isTombstone, sumOf, withIncrement } from './counter.ts'
import {
  type Declaration,
  type EntryKey,
  entriesOf,
  idOf,
  isContainer,
  isKey,
  type Part,
  typeOfEntry,
  UNDECLARED
} from './declaration.ts'
import {
  areEqualParts,
  baseOf,
  countOf,
  isEmpty,
  isPresent,
  type Mark,
  MOST_MARKS,
  NO_MARKS,
  newNode,
  type Tree,
  type TreeNode,
  valueOfNode
} from './tree.ts'
import type { Write } from './writers.ts'

/**
 * The entries that a handler has assigned, added or set: for each container, the path to it and the
 * keys.
 */
export type Written = readonly (readonly [path: readonly Value[], keys: readonly Value[]])[]

/**
 * Checks the sandbox's report. The object's code shares its heap with the script that makes the
 * report, and so can forge it.
 */
export function isWritten(value: unknown): value is Written {
  const isPair = (pair: unknown): boolean =>
    Array.isArray(pair) && pair.length === 2 && pair.every(Array.isArray)
  return Array.isArray(value) && value.every(isPair)
}

/**
 * What has caused the changes:
 * - `write`: a client or a merge.
 * - `tick`: a timer. Undeclared fields keep their ranks, so a rank is still the time of the last
 *   request that has assigned the field (exactness.ts).
 * - `creation`: the put that creates the object. Its undeclared fields count as initial values.
 * - `baseline`: the differences are not operations, but data that the object is given, such as by
 *   an upgrade. Both sides of a partition may be given the same data, so it must not add up, beat
 *   an assignment, or keep an entry from being removed.
 * - `restore`: an import. Everything is removed and written again. A counter gets its number as a
 *   baseline, so that two restores do not add up.
 */
export type ChangeKind = 'write' | 'tick' | 'creation' | 'baseline' | 'restore'

/**
 * Changes the tree so that its value is `state`, which has to fit the tree's declaration. Returns
 * whether there was anything to record.
 */
export function recordChanges(
  tree: Tree,
  state: Value,
  write: Write,
  kind: ChangeKind,
  written?: WrittenNode
): boolean {
  const recorder = new Recorder(write, kind, tree.root)
  const place = { written, isInMap: false, writes: [write] }
  if (kind === 'restore') recorder.remove(tree.root)
  recorder.entries(tree.root, tree.declaration, state, place)
  return recorder.hasChanged
}

/** `Written` in the form of a tree. The entries are stored by `idOf` their keys. */
export interface WrittenNode {
  readonly key: EntryKey
  isWritten: boolean
  readonly entries: Map<string, WrittenNode>
}

export function writtenTree(written: Written): WrittenNode {
  const root: WrittenNode = { key: null, isWritten: false, entries: new Map() }
  const entryOf = ({ entries }: WrittenNode, key: EntryKey): WrittenNode => {
    const entry = entries.get(idOf(key)) ?? { key, isWritten: false, entries: new Map() }
    entries.set(idOf(key), entry)
    return entry
  }
  for (const [path, keys] of written) {
    const container = path.filter(isKey).reduce(entryOf, root)
    for (const key of keys.filter(isKey)) entryOf(container, key).isWritten = true
  }
  return root
}

/** Where in the state a node is. */
interface Place {
  readonly written: WrittenNode | undefined
  /** Whether it can be removed with the entry of a map. */
  readonly isInMap: boolean
  /**
   * The writes that the node's new marks stand for. Usually that is the current write. A baseline
   * inside a map uses the writes of the entry that it changes instead, so that removing the entry
   * removes the baseline too.
   */
  readonly writes: readonly Write[]
}

function marksOf(writes: readonly Write[], rank: Millis, value: Part): Mark[] {
  return writes.map(({ line, at }) => ({ line, at, rank, value }))
}

class Recorder {
  hasChanged = false
  readonly #write: Write
  readonly #kind: ChangeKind
  readonly #root: TreeNode

  constructor(write: Write, kind: ChangeKind, root: TreeNode) {
    this.#write = write
    this.#kind = kind
    this.#root = root
  }

  /** Records the entries of a container. Returns whether any was written; removals do not count. */
  entries(node: TreeNode, container: Declaration, value: Part, place: Place): boolean {
    const before = node.entries ?? new Map<string, TreeNode>()
    const after = new Map<string, TreeNode>()
    let hasWritten = false
    const record = (key: EntryKey, part: Part): void => {
      const id = idOf(key)
      const entry = before.get(id) ?? newNode(key)
      const written = place.written?.entries.get(id)
      // An element of a set has no value that could differ, so an old one changes only if the
      // sandbox reports that it was added again.
      const isUntouchedElement =
        container.type === 'set' && written === undefined && entry.marks.length > 0
      if (!isUntouchedElement) {
        const isInMap = place.isInMap || container.type === 'map'
        const writes = this.#kind === 'baseline' && isInMap ? writesOf(entry, place) : place.writes
        if (this.#entry(entry, node, container, part, { written, isInMap, writes }))
          hasWritten = true
      }
      if (!isEmpty(entry)) after.set(id, entry)
      else before.delete(id)
    }
    for (const [key, part] of entriesOf(value)) record(key, part)
    // A declared field that is missing, which only a `latest` field can be, is recorded with the
    // value undefined. Without a mark it would have its initial value again.
    if (container.type === 'record')
      for (const name of Object.keys(container.fields))
        if (!Object.hasOwn(value as object, name)) record(name, undefined)
    for (const [id, entry] of before) {
      if (after.has(id)) continue
      this.remove(entry)
      if (!isEmpty(entry)) after.set(id, entry)
    }
    node.entries = after
    this.hasChanged ||= hasWritten
    return hasWritten
  }

  /** Records one entry of a container. Returns whether it was written. */
  #entry(
    node: TreeNode,
    parent: TreeNode,
    container: Declaration,
    value: Part,
    place: Place
  ): boolean {
    const declaration = typeOfEntry(container, node.key)
    // A declared field always exists. Any other entry exists only because it was written, so a new
    // one counts as written.
    const isField = container.type === 'record' && declaration !== UNDECLARED
    const isWritten =
      place.written?.isWritten === true ||
      this.#kind === 'restore' ||
      (!isField && !isPresent(node))
    if (declaration.type === 'counter')
      return this.#count(node, declaration.initial, value as number, isWritten, place)
    if (!isContainer(declaration)) {
      const rank = parent === this.#root && !isField ? this.#rankOfUndeclared(node) : this.#write.at
      return this.#assign(node, declaration, value, isWritten, rank, place)
    }
    // The entry is a container. It needs a mark only to stay in its parent, so a declared field
    // gets none. Any other gets one if it was written, or if something inside it was, except by a
    // baseline. An element of a set has nothing inside.
    const hasWrittenInside =
      container.type !== 'set' && this.entries(node, declaration, value, place)
    if (isField || !(isWritten || (hasWrittenInside && this.#kind !== 'baseline')))
      return hasWrittenInside
    node.marks = marksOf(place.writes, 0, undefined)
    this.#repeatFields(node, declaration)
    return true
  }

  /** The rank for a change of an undeclared field of the state: see ChangeKind. */
  #rankOfUndeclared({ marks }: TreeNode): Millis {
    // The rank 0 would make the change count as an initial value, so a tick has at least 1.
    if (this.#kind === 'tick') return marks[0]?.rank || 1
    return this.#kind === 'creation' ? 0 : this.#write.at
  }

  /** Records the new value of a counter: as an increment, or for given data as a new base. */
  #count(
    node: TreeNode,
    initial: number,
    value: number,
    isWritten: boolean,
    place: Place
  ): boolean {
    if (value === countOf(node, initial) && !isWritten) return false
    const base = baseOf(node, initial)
    // After an overflow, no difference would give the value exactly.
    if (!Number.isSafeInteger(base + sumOf(node.spans)))
      node.spans = asRemoved(node.spans, this.#write)
    const difference = value - (base + sumOf(node.spans))
    if (this.#kind === 'baseline' || this.#kind === 'restore')
      node.marks = marksOf(place.writes, 0, base + difference)
    else node.spans = withIncrement(node.spans, this.#write, difference)
    const parts = [difference, baseOf(node, initial), ...node.spans.map(({ sum }) => sum)]
    if (parts.every(Number.isSafeInteger)) return true
    throw new ModelError(
      'VALUE_INVALID',
      'the changes of a crdt.counter() add up to more than a safe integer'
    )
  }

  /** Records the value of a `latest`, `max` or `min` field. Returns whether it was written. */
  #assign(
    node: TreeNode,
    declaration: Declaration,
    value: Part,
    isWritten: boolean,
    rank: Millis,
    place: Place
  ): boolean {
    if (!isWritten && areEqualParts(valueOfNode(node, declaration), value)) return false
    const [winner] = node.marks
    // A baseline only replaces the value in the winning mark, which keeps its write and its rank.
    if (this.#kind !== 'baseline') node.marks = marksOf(place.writes, rank, value)
    else
      node.marks = winner === undefined ? marksOf(place.writes, 0, value) : [{ ...winner, value }]
    return true
  }

  /** Writes the values of a record's `latest` fields again, with their old ranks. */
  #repeatFields(node: TreeNode, declaration: Declaration): void {
    if (declaration.type !== 'record' || this.#kind === 'baseline') return
    for (const entry of node.entries?.values() ?? []) {
      const field = typeOfEntry(declaration, entry.key)
      const [winner] = entry.marks
      if (field.type === 'record') this.#repeatFields(entry, field)
      else if (field.type === 'latest' && winner !== undefined)
        entry.marks = marksOf([this.#write], winner.rank, winner.value)
    }
  }

  remove(node: TreeNode): void {
    this.hasChanged ||= isPresent(node)
    node.marks = NO_MARKS
    node.spans = asRemoved(node.spans, this.#write)
    for (const [id, entry] of node.entries ?? []) {
      this.remove(entry)
      if (isEmpty(entry)) node.entries?.delete(id)
    }
  }
}

/** The writes that keep a node in the state. For a new node, those of its place. */
function writesOf({ marks, spans }: TreeNode, place: Place): readonly Write[] {
  const own = marks.length > 0 ? marks : spans.filter((span) => !isTombstone(span))
  return own.length > 0 ? own.slice(0, MOST_MARKS) : place.writes
}
