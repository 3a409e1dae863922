// One shard of a shared list (shared-list.ts): entries of a fixed width in one buffer, sorted by
// name.
//
//   name │ time of the change in ms (6 bytes) │ the second until which it is listed (4 bytes)
//
// A removed name keeps its entry, with 0 as its last second. Of two entries for a name, the later
// one wins.

const STAMP_BYTES = 6

export interface Entry {
  readonly name: Buffer
  readonly at: number
  readonly until: number
}

export class ShardFormat {
  readonly nameBytes: number
  readonly width: number

  constructor(nameBytes: number) {
    this.nameBytes = nameBytes
    this.width = nameBytes + STAMP_BYTES + 4
  }

  /** The offset of the first entry whose name is not less than this one. */
  seek(shard: Buffer, name: Uint8Array): number {
    let [low, high] = [0, shard.length / this.width]
    while (low < high) {
      const middle = (low + high) >> 1
      if (compare(shard, middle * this.width, name, 0, this.nameBytes) < 0) low = middle + 1
      else high = middle
    }
    return low * this.width
  }

  /** The offset of the name's entry, or -1. */
  find(shard: Buffer, name: Uint8Array): number {
    const at = this.seek(shard, name)
    return at < shard.length && compare(shard, at, name, 0, this.nameBytes) === 0 ? at : -1
  }

  untilAt(shard: Buffer, at: number): number {
    return shard.readUInt32BE(at + this.width - 4)
  }

  entryAt(shard: Buffer, at: number): Entry {
    const name = shard.subarray(at, at + this.nameBytes)
    return {
      name,
      at: shard.readUIntBE(at + this.nameBytes, STAMP_BYTES),
      until: this.untilAt(shard, at)
    }
  }

  /** A shard of these entries. A name that is repeated occurs once. */
  of(entries: Entry[]): Buffer {
    const order = (a: Entry, b: Entry) => compare(a.name, 0, b.name, 0, this.nameBytes)
    const distinct = entries
      .sort(order)
      .filter((entry, at) => at === 0 || order(entry, entries[at - 1]!) !== 0)
    const shard = Buffer.alloc(distinct.length * this.width)
    for (const [index, { name, at, until }] of distinct.entries()) {
      const start = index * this.width
      shard.set(name, start)
      shard.writeUIntBE(at, start + this.nameBytes, STAMP_BYTES)
      shard.writeUInt32BE(until, start + this.width - 4)
    }
    return shard
  }

  /**
   * Merges two versions of a shard. For a name that both have, the later entry wins.
   * @param other anything but a shard is ignored
   */
  merge(shard: Buffer, other: unknown): Buffer {
    const { width, nameBytes } = this
    if (!(other instanceof Uint8Array) || other.length % width !== 0 || shard.equals(other))
      return shard
    const second = Buffer.from(other.buffer, other.byteOffset, other.length)
    if (shard.length === 0) return second
    const merged = Buffer.allocUnsafe(shard.length + second.length)
    let [a, b, end] = [0, 0, 0]
    while (a < shard.length && b < second.length) {
      const order = compare(shard, a, second, b, nameBytes)
      // For equal names the whole entries are compared. The time follows the name, so the greater
      // entry is the later one.
      const isFirst = order === 0 ? compare(shard, a, second, b, width) > 0 : order < 0
      end += isFirst
        ? shard.copy(merged, end, a, a + width)
        : second.copy(merged, end, b, b + width)
      if (order <= 0) a += width
      if (order >= 0) b += width
    }
    end += shard.copy(merged, end, a)
    end += second.copy(merged, end, b)
    return Buffer.from(merged.subarray(0, end))
  }
}

/**
 * For names that differ in their first bytes, this is several times faster than `Buffer.compare`.
 */
function compare(a: Uint8Array, atA: number, b: Uint8Array, atB: number, length: number): number {
  for (let index = 0; index < length; index++) {
    const difference = a[atA + index]! - b[atB + index]!
    if (difference !== 0) return difference
  }
  return 0
}
