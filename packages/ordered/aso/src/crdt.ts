// `crdt`, with which authors declare fields that merge without an onMerge, as TypeScript and
// Node.js see it. A bundle gets the sandbox's implementation instead (sandbox/src/guest/crdt). Here
// each function only returns the field's initial value, which also gives the field its type.

/** An element of a `crdt.set()`, or a key of a `crdt.map()`. */
export type CrdtKey = string | number | bigint | boolean | null

/**
 * The functions that declare how a field of an always-writable object merges. Use them as the
 * field's initial value.
 *
 * A write that changes nothing is noticed in whatever is reached from `this` by field names and
 * `map.get()`. In entries that are reached by iterating, only changes count. Only the result of an
 * event counts, so an entry that one handler removes and sets again is merely assigned.
 *
 * Halley keeps a history for each field. A counter's takes 12 bytes for each node that has recently
 * changed it. With the history, a state may take four times its limit, up to 1 MiB.
 *
 * If both sides create the object, the `value` of a put counts as initial data, and what `onPut`
 * adds to a counter adds up. When an object with siblings adopts these types, its `onMerge` begins
 * with the entries of all versions in sets and maps, and with the latest number in a counter.
 * Nothing converts a `Set` or a `Map` back if later code drops the types.
 */
export interface Crdt {
  /**
   * An integer. Concurrent changes add up, so no increment or decrement is lost. A merge stops at
   * the limit of the safe integers.
   */
  counter(initial?: number): number
  /** A `Set`. If an element is added and removed concurrently, it stays. */
  set<Element extends CrdtKey = string>(elements?: readonly NoInfer<Element>[]): Set<Element>
  /** Any value, which merges as a whole. Of concurrent assignments, the latest wins. */
  latest<Value>(initial: Value): Value
  /** A number or a `Date`. Of concurrent assignments, the highest wins, and `null` loses. */
  max: Extreme
  /** A number or a `Date`. Of concurrent assignments, the lowest wins, and `null` loses. */
  min: Extreme
  /**
   * A `Map` whose values merge by themselves. If an entry is written and removed concurrently, it
   * stays.
   * @param entry the type of the values, such as `crdt.counter()`, or a plain object whose fields
   *   merge one by one. A number or a collection in it needs a type of its own
   */
  map<Entry, Key extends CrdtKey = string>(entry: Entry): Map<Key, Entry>
  /**
   * A field that had another name in earlier code. It keeps its data and its history, and
   * `onUpgrade` finds it under the new name.
   *
   * The old name is one of the same object or entry, and begins with `#` if the field was private.
   * A rollback moves the field back, except in an ordered single object, which stores no types.
   *
   * @param type the field's type, such as `crdt.counter()`
   */
  renamed<Value>(oldName: string, type: Value): Value
}

interface Extreme {
  (initial: number): number
  (initial: Date): Date
  <Value extends number | Date = number>(initial?: null): Value | null
}

const extreme = ((initial: unknown = null) => initial) as Extreme

/**
 * Declares how a field merges: `likes = crdt.counter()`. In a single object, it is also available
 * as a global.
 */
export const crdt: Crdt = {
  counter: (initial = 0) => initial,
  set: (elements) => new Set(elements),
  latest: (initial) => initial,
  max: extreme,
  min: extreme,
  map: () => new Map(),
  renamed: (_, type) => type
}
