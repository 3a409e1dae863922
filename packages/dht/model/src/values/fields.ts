// Finds some fields in an encoded state without decoding it, by the heads of its CBOR items
// (cbor.ts explains them). Indexes use this: most calls do not change the indexed fields, and
// comparing their bytes shows that cheaply.
import { areSameRuns } from '../wire/bytes.ts'
import { headOf, MAJOR } from './cbor.ts'
import { decodeBoxed, type EncodedValue, encodeValue, type Value } from './value.ts'

/** The start and the end of each field's value, in turn. Both are 0 for a field that is missing. */
type Places = number[]

export class FieldReader {
  readonly #names: readonly string[]
  readonly #encoded: readonly Uint8Array[]

  /** @param names of properties at the top of a state */
  constructor(names: Iterable<string>) {
    this.#names = [...new Set(names)]
    this.#encoded = this.#names.map((name) => Buffer.from(name))
  }

  /** Whether two states have the same bytes in all these fields. */
  isSame(one: EncodedValue, other: EncodedValue): boolean {
    const [a, b] = [this.#find(one), this.#find(other)]
    for (let at = 0; at < a.length; at += 2) {
      const length = (a[at + 1] as number) - (a[at] as number)
      if (length !== (b[at + 1] as number) - (b[at] as number)) return false
      if (!areSameRuns(one, a[at] as number, a[at + 1] as number, other, b[at] as number))
        return false
    }
    return true
  }

  /** @throws ModelError VALUE_INVALID */
  read(state: EncodedValue): Record<string, Value> {
    const places = this.#find(state)
    const fields: Record<string, Value> = {}
    for (let at = 0; at < this.#names.length; at++) {
      const [name, start] = [this.#names[at] as string, places[2 * at] as number]
      if (start > 0) fields[name] = decodeBoxed(state.subarray(start, places[2 * at + 1]), name)
    }
    return fields
  }

  /** The bytes of each field, in the order of the names. */
  encoded(state: EncodedValue): (EncodedValue | undefined)[] {
    const places = this.#find(state)
    return this.#names.map((_, at) =>
      places[2 * at] === 0
        ? undefined
        : new Uint8Array(state.subarray(places[2 * at], places[2 * at + 1]))
    )
  }

  #find(state: EncodedValue): Places {
    const names = this.#encoded
    const places: Places = []
    for (let at = 0; at < names.length; at++) places.push(0, 0)
    if ((state[0] as number) >> 5 !== MAJOR.map) return places
    for (let at = afterHead(state, 0), missing = names.length; missing > 0 && at < state.length;) {
      // For each property: its name's text begins at `text`, its value at `start`, and the next
      // property at `at`.
      const text = afterHead(state, at)
      const start = afterItem(state, at)
      at = afterItem(state, start)
      for (let index = 0; index < names.length; index++) {
        const name = names[index] as Uint8Array
        if (name.length !== start - text || !areSameRuns(name, 0, name.length, state, text))
          continue
        places[2 * index] = start
        places[2 * index + 1] = at
        missing--
      }
    }
    return places
  }
}

/** The bytes of each field of a well-formed state. Undefined if it is not a plain object. */
export function splitFields(state: EncodedValue): Map<string, EncodedValue> | undefined {
  if ((state[0] as number) >> 5 !== MAJOR.map) return undefined
  const fields = new Map<string, EncodedValue>()
  for (let at = afterHead(state, 0); at < state.length;) {
    const start = afterItem(state, at)
    const name = decodeBoxed(state.subarray(at, start)) as string
    at = afterItem(state, start)
    fields.set(name, state.subarray(start, at))
  }
  return fields
}

/** The reverse of `splitFields`. */
export function joinFields(fields: ReadonlyMap<string, EncodedValue>): EncodedValue {
  const parts = [...fields].flatMap(([name, bytes]) => [encodeValue(name), bytes])
  return new Uint8Array(Buffer.concat([headOf(MAJOR.map, fields.size), ...parts]))
}

function afterHead(bytes: Uint8Array, at: number): number {
  const additional = (bytes[at] as number) & 0x1f
  return at + 1 + (additional < 24 ? 0 : 1 << (additional - 24))
}

/**
 * Where the item that begins at `start` ends, with all that it contains. Malformed bytes end the
 * search at the end of the state.
 */
function afterItem(bytes: Uint8Array, start: number): number {
  let at = start
  for (let items = 1; items > 0 && at < bytes.length; items--) {
    const first = bytes[at] as number
    const [major, end] = [first >> 5, afterHead(bytes, at)]
    // A head of one byte holds its argument itself.
    let argument = end === at + 1 ? first & 0x1f : 0
    for (at++; at < end; at++) argument = 256 * argument + (bytes[at] ?? 0)
    if (major === MAJOR.bytes || major === MAJOR.text) at += argument
    else if (major === MAJOR.array) items += argument
    else if (major === MAJOR.map) items += 2 * argument
    else if (major === MAJOR.tag) items++
  }
  return Math.min(at, bytes.length)
}
