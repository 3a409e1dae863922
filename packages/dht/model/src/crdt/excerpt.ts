// A shortcut for recording a small change of a large state (`writtenState`, in states.ts). It cuts
// the entries that a handler has not touched out of the state and its bookkeeping (stored.ts),
// without decoding them. What is left is the excerpt. Recording the write (changes.ts) then takes
// time for the changed entries only, and the bookkeeping of the others is copied back as it is:
//
//   before, after, bookkeeping ──excerpt──► the touched entries
//   the touched entries        ──record───► their new bookkeeping
//   their new bookkeeping      ──restore──► that of the whole state
//
// The result has the same bytes as if everything had been decoded. codec.ts explains nodes and
// frames.
import { CBOR_TAG, headOf, MAJOR, readHead } from '../values/cbor.ts'
import { decodeBoxed, encodeValue } from '../values/value.ts'
import { areSameBytes, areSameRuns, joined } from '../wire/bytes.ts'
import { Reader, WireError } from '../wire/reader.ts'
import { Writer } from '../wire/writer.ts'
import type { WrittenNode } from './changes.ts'
import {
  type Declaration,
  type EntryKey,
  idOf,
  isContainer,
  typeOfEntry,
  UNDECLARED
} from './declaration.ts'

/**
 * A part of the plain state before and after a handler, in CBOR, and the encoded node (codec.ts)
 * that belongs to `before`.
 */
export interface Parts {
  readonly before: Uint8Array
  readonly after: Uint8Array
  readonly node: Uint8Array
}

export interface Excerpt extends Parts {
  /** Takes the new node of the excerpt, and returns that of the whole. */
  restore(node: Uint8Array): Uint8Array
}

/** Decoding a smaller part takes no longer than cutting it. */
const SMALL_BYTES = 256

/** Stands for a large value that has not changed. */
const UNCHANGED = encodeValue('\0unchanged')

const whole = (parts: Parts): Excerpt => ({ ...parts, restore: (node) => node })

/** @throws WireError, ModelError if the node does not belong to the part */
export function excerptOf(
  declaration: Declaration,
  parts: Parts,
  written: WrittenNode | undefined
): Excerpt {
  if (parts.before.length < SMALL_BYTES) return whole(parts)
  if (declaration === UNDECLARED && areSameBytes(parts.before, parts.after))
    return whole({ ...parts, before: UNCHANGED, after: UNCHANGED })
  const [before, after] = [parts.before, parts.after].map((bytes) => Entries.of(declaration, bytes))
  if (before === undefined || after === undefined) return whole(parts)
  const frames = new Frames(parts.node, before.count)
  return (declaration.type === 'record' ? ofRecord : ofCollection)(
    declaration,
    before,
    after,
    frames,
    written
  )
}

/**
 * The excerpt of a record: it keeps all fields, and makes an excerpt of each. Their nodes are in
 * the order in which JavaScript lists properties.
 */
function ofRecord(
  declaration: Declaration,
  before: Entries,
  after: Entries,
  frames: Frames,
  written: WrittenNode | undefined
): Excerpt {
  // `was` and `is` give the index of each field in `before` and `after`. `cut` has the excerpts of
  // the fields that both have. A deleted field keeps its whole frame.
  const [was, is] = [before.byName(), after.byName()]
  const cut = new Map<string, Excerpt>()
  const nodes = [...was].map(([name, index], at) => {
    const now = is.get(name)
    if (now === undefined) return frames.run(at, at + 1)
    const parts = { before: before.value(index), after: after.value(now), node: frames.node(at) }
    const field = excerptOf(typeOfEntry(declaration, name), parts, written?.entries.get(idOf(name)))
    cut.set(name, field)
    return frames.withNode(at, field.node)
  })
  const plain = (
    entries: Entries,
    indices: Map<string, number>,
    side: 'before' | 'after'
  ): Uint8Array =>
    entries.with(
      [...indices].map(([name, index]) => [
        entries.key(index),
        cut.get(name)?.[side] ?? entries.value(index)
      ])
    )
  return {
    before: plain(before, was, 'before'),
    after: plain(after, is, 'after'),
    node: frames.with(nodes, nodes.length),
    restore: (node) =>
      restored(
        node,
        [...is.keys()].map((name) => cut.get(name)),
        is.size
      )
  }
}

/**
 * The excerpt of a Map or a Set: it leaves out the unchanged entries. These types keep their order,
 * so one pass over both versions finds them. An unchanged entry that the pass misses stays in the
 * excerpt, which only costs time.
 */
function ofCollection(
  declaration: Declaration,
  before: Entries,
  after: Entries,
  frames: Frames,
  written: WrittenNode | undefined
): Excerpt {
  const writtenKeys = new Set(
    [...(written?.entries.values() ?? [])].map(({ key }) => hashOf(encodeValue(key)))
  )
  const kept = {
    before: [] as Uint8Array[][],
    after: [] as Uint8Array[][],
    nodes: [] as Uint8Array[]
  }
  const places: Place[] = []
  // `at` goes through the entries of `before`, and `next` through those of `after`. `runFrom` is
  // the first of the unchanged entries that precede `at`.
  let [next, runFrom] = [0, 0]
  for (let at = 0; at <= before.count; at++) {
    // An entry is left out if it is unchanged, its node is settled, and the sandbox has not
    // reported it as written. The pass runs one step past the end, to add the last such run.
    const isPair = at < before.count && next < after.count
    if (
      isPair &&
      before.equals(at, after, next) &&
      frames.isSettled(at) &&
      !writtenKeys.has(before.hashOfKey(at))
    ) {
      next++
      continue
    }
    if (runFrom < at) places.push(frames.run(runFrom, at))
    runFrom = at + 1
    if (at === before.count) break
    const key = before.key(at)
    // If both versions have the same key here, the entry may have changed. Otherwise it counts as
    // removed. The entries of `after` that are left at the end count as added.
    if (isPair && areSameBytes(key, after.key(next))) {
      const name = decodeBoxed(key) as EntryKey
      const parts = { before: before.value(at), after: after.value(next++), node: frames.node(at) }
      const entry = excerptOf(
        typeOfEntry(declaration, name),
        parts,
        written?.entries.get(idOf(name))
      )
      kept.before.push([key, entry.before])
      kept.after.push([key, entry.after])
      kept.nodes.push(frames.withNode(at, entry.node))
      places.push(entry)
    } else {
      kept.before.push([key, before.value(at)])
      kept.nodes.push(frames.run(at, at + 1))
    }
  }
  for (; next < after.count; next++) {
    kept.after.push([after.key(next), after.value(next)])
    places.push(undefined)
  }
  return {
    before: before.with(kept.before),
    after: after.with(kept.after),
    node: frames.with(kept.nodes, kept.nodes.length),
    restore: (node) => restored(node, places, after.count)
  }
}

/**
 * How to restore one piece of the whole node. Bytes: the frames of entries that were left out. An
 * `Excerpt`: the next frame of the excerpt's node, which has to be restored itself. Undefined: that
 * next frame as it is.
 */
type Place = Uint8Array | Excerpt | undefined

/**
 * Puts the entries that were left out back into the excerpt's new node. `count` is the number of
 * entries of the whole.
 */
function restored(node: Uint8Array, places: readonly Place[], count: number): Uint8Array {
  const frames = new Frames(node, places.filter((place) => !(place instanceof Uint8Array)).length)
  let at = -1
  const pieces = places.map((place) => {
    if (place instanceof Uint8Array) return place
    at++
    return place === undefined
      ? frames.run(at, at + 1)
      : frames.withNode(at, place.restore(frames.node(at)))
  })
  return frames.with(pieces, count)
}

/** A fast hash of an encoded key. A collision only keeps an unchanged entry in the excerpt. */
function hashOf(bytes: Uint8Array, start = 0, end = bytes.length): number {
  let hash = 0
  for (let at = start; at < end; at++)
    hash = (Math.imul(hash, 31) + (bytes[at] as number)) & 0x3fff_ffff
  return hash
}

/** The entries of a plain object, a Map or a Set in CBOR. Those of a Set have empty values. */
class Entries {
  readonly count: number
  readonly #bytes: Uint8Array
  /** Where the head of the array or the map begins, behind its tag. */
  readonly #headAt: number
  /** Where each key and each value begins, and the end. */
  readonly #offsets: Uint32Array

  /** Undefined if the value is not a container of this type. */
  static of(declaration: Declaration, bytes: Uint8Array): Entries | undefined {
    if (!isContainer(declaration)) return undefined
    const first = readHead(bytes, 0)
    if (declaration.type === 'record')
      return first.major === MAJOR.map ? new Entries(bytes, 0) : undefined
    const hasTag = first.major === MAJOR.tag && first.argument === CBOR_TAG[declaration.type]
    return hasTag ? new Entries(bytes, first.end) : undefined
  }

  private constructor(bytes: Uint8Array, headAt: number) {
    const { major, argument: count, end } = readHead(bytes, headAt)
    if (count > bytes.length) throw new WireError('it ends too early')
    this.count = count
    this.#bytes = bytes
    this.#headAt = headAt
    this.#offsets = new Uint32Array(2 * count + 1)
    let at = end
    for (let index = 0; index < 2 * count; index++) {
      this.#offsets[index] = at
      if (major === MAJOR.map || index % 2 === 0) at = endOfItem(bytes, at)
    }
    this.#offsets[2 * count] = at
  }

  #at(index: number): number {
    return this.#offsets[index] as number
  }

  key(index: number): Uint8Array {
    return this.#bytes.subarray(this.#at(2 * index), this.#at(2 * index + 1))
  }

  value(index: number): Uint8Array {
    return this.#bytes.subarray(this.#at(2 * index + 1), this.#at(2 * index + 2))
  }

  hashOfKey(index: number): number {
    return hashOf(this.#bytes, this.#at(2 * index), this.#at(2 * index + 1))
  }

  /** No item of CBOR is the start of another, so their lengths need no comparison. */
  equals(index: number, other: Entries, otherIndex: number): boolean {
    const [start, end] = [this.#at(2 * index), this.#at(2 * index + 2)]
    return areSameRuns(this.#bytes, start, end, other.#bytes, other.#at(2 * otherIndex))
  }

  /** The index of each property, in the order in which JavaScript would list them. */
  byName(): Map<string, number> {
    const names = Array.from(
      { length: this.count },
      (_, index) => [String(decodeBoxed(this.key(index))), index] as const
    )
    return new Map(Object.entries(Object.fromEntries(names)))
  }

  /** The same kind of container with other entries. */
  with(entries: readonly (readonly Uint8Array[])[]): Uint8Array {
    const head = headOf(readHead(this.#bytes, this.#headAt).major, entries.length)
    return joined([this.#bytes.subarray(0, this.#headAt), head, ...entries.flat()])
  }
}

/**
 * Where the CBOR item at `start` ends. This runs for every item of a state, so it allocates
 * nothing.
 * @throws WireError
 */
function endOfItem(bytes: Uint8Array, start: number): number {
  let at = start
  // `left` counts the items that are still to be skipped. A container adds its own to them.
  for (let left = 1; left > 0; left--) {
    const first = bytes[at++]
    if (first === undefined) throw new WireError('it ends too early')
    const major = first >> 5
    let argument = first & 0x1f
    // The values 24 to 27 say that the argument follows, in 1, 2, 4 or 8 bytes.
    if (argument >= 24) {
      const end = at + (1 << (argument & 3))
      for (argument = 0; at < end; at++) argument = 256 * argument + (bytes[at] ?? 0)
    }
    if (major === MAJOR.bytes || major === MAJOR.text) at += argument
    else if (major === MAJOR.array) left += argument
    else if (major === MAJOR.map) left += 2 * argument
    else if (major === MAJOR.tag) left++
  }
  return at
}

const scratch = new Writer()

function varintOf(number: number): Uint8Array {
  scratch.begin().varint(number)
  return scratch.copied()
}

/** The frames at the start of a container's node, one for each entry of its value (codec.ts). */
class Frames {
  readonly #bytes: Uint8Array
  /** Where each frame begins, and the end of the last. */
  readonly #offsets: Uint32Array

  /** @throws WireError */
  constructor(node: Uint8Array, count: number) {
    const from = new Reader(node)
    from.varint('the number of entries', count, count)
    this.#bytes = node
    this.#offsets = new Uint32Array(count + 1)
    for (let index = 0; index < count; index++) {
      this.#offsets[index] = from.at
      from.skip(from.varint('the length of a node') + 1)
    }
    this.#offsets[count] = from.at
  }

  #endOf(index: number): number {
    return this.#offsets[index + 1] as number
  }

  isSettled(index: number): boolean {
    return this.#bytes[this.#endOf(index) - 1] === 1
  }

  node(index: number): Uint8Array {
    const frame = this.run(index, index + 1)
    return new Reader(frame).view('a node', frame.length)
  }

  /** The bytes of the frames from `from` up to, but not including, `to`. */
  run(from: number, to: number): Uint8Array {
    return this.#bytes.subarray(this.#offsets[from], this.#offsets[to])
  }

  /** The frame with another node in it. Its last byte, which says whether it is settled, stays. */
  withNode(index: number, node: Uint8Array): Uint8Array {
    const end = this.#endOf(index)
    return joined([varintOf(node.length), node, this.#bytes.subarray(end - 1, end)])
  }

  /** The node with other frames. */
  with(frames: readonly Uint8Array[], count: number): Uint8Array {
    return joined([varintOf(count), ...frames, this.#bytes.subarray(this.#offsets.at(-1))])
  }
}
