// Bounds the disk space of receipts (receipts.ts). They cannot be dropped early, or a retry would
// run twice. So a request whose receipt has no room is refused, and its changes are discarded.
// ("Room" here is free space, and is unrelated to ../rooms.) Receipts expire by generation, a
// period of `receiptMs`: only the current and the previous one count.
//
// The receipts of all groups at a node may take as much space as its objects may. Each group is
// guaranteed an equal part of that, and at least RESERVED_BYTES, even if another group has taken
// more.
// A client address is refused when it holds four times what is still free. For a large receipt, it
// is refused when it holds as much as is free. So other addresses still find room, and so do small
// answers at the same address.
import { type Source, sourceOf } from '@halley/model'
import { type Change, changeBytes } from '../disk/journal.ts'
import type { GroupParts } from '../shared-parts.ts'
import { KEYS, RECEIPT_BYTES } from './format.ts'

/** About 10,000 receipts of small answers. */
export const RESERVED_BYTES = 2 * 1024 * 1024

/** A receipt above this size is large. */
export const SMALL_RECEIPT_BYTES = 1_024

/** The count is stored when it has changed by this much, so that few entries carry it. */
const STORED_EVERY_BYTES = 16 * 1024

/** What the database needs for a pair, besides its key and value. */
export const OVERHEAD_BYTES = 32

/**
 * The bytes of one generation's receipts (receipts.ts): their sum, and those of each client
 * address. Only the sum is stored, so a new leader knows only that.
 */
interface Tally {
  bytes: number
  readonly bySource: Map<Source, number>
}

export class ReceiptRoom {
  readonly #parts: GroupParts
  #generation: number
  #current: Tally
  #previous: Tally
  #storedBytes: number

  /** @param stored the stored count of this group */
  constructor(parts: GroupParts, stored: Uint8Array | undefined) {
    const { generation, current, previous } = countOf(stored)
    this.#parts = parts
    this.#generation = generation
    this.#current = tally(current)
    this.#previous = tally(previous)
    this.#storedBytes = current + previous
  }

  /** The size of this group's receipts that had not expired at the last `enter`. */
  get bytes(): number {
    return this.#current.bytes + this.#previous.bytes
  }

  /** Later receipts belong to this generation. */
  enter(generation: number): void {
    const passed = generation - this.#generation
    if (passed <= 0) return
    this.#previous = passed === 1 ? this.#current : tally(0)
    this.#current = tally(0)
    this.#generation = generation
  }

  /** Whether a receipt of this size leaves most of the group's part free. */
  isPlenty(bytes: number): boolean {
    return this.bytes + bytes <= this.#guaranteed / 4
  }

  /**
   * Counts a receipt and returns true, unless there is no room for it.
   * @param isForced counts the receipt even without room
   */
  take(address: string | undefined, receipt: readonly Change[], isForced: boolean): boolean {
    const bytes = receipt.reduce((sum, change) => sum + changeBytes(change) + OVERHEAD_BYTES, 0)
    if (!isForced && !this.admits(address, bytes, receipt[0]?.[1]?.length ?? 0)) return false
    this.charge(sourceOf(address), bytes)
    return true
  }

  /** Whether the address may add these bytes, for an answer of that size. */
  admits(address: string | undefined, bytes: number, answerBytes: number): boolean {
    const here = this.bytes + bytes
    const source = sourceOf(address)
    const heldBefore =
      (this.#current.bySource.get(source) ?? 0) + (this.#previous.bySource.get(source) ?? 0)
    const held = address === undefined ? 0 : heldBefore + bytes
    const needed = answerBytes > SMALL_RECEIPT_BYTES ? held : held / 4
    // While no group has more than its part, the node as a whole is within the limit.
    return here + needed <= this.#guaranteed || here + needed <= this.#allowedHere
  }

  charge(source: Source, bytes: number): void {
    this.#current.bytes += bytes
    this.#current.bySource.set(source, (this.#current.bySource.get(source) ?? 0) + bytes)
  }

  /**
   * Frees bytes of the current generation, when sessions.ts overwrites responses that their sender
   * has received.
   * @param charges who paid for them, if known
   */
  release(bytes: number, charges: readonly (readonly [Source, number])[]): void {
    const { bySource } = this.#current
    this.#current.bytes = Math.max(0, this.#current.bytes - bytes)
    for (const [source, charged] of charges) {
      const left = (bySource.get(source) ?? 0) - charged
      if (left > 0) bySource.set(source, left)
      else bySource.delete(source)
    }
  }

  /** The change that stores the count, if that is due. It has to be appended. */
  changes(): Change[] {
    const { bytes } = this
    const isEmptied = bytes === 0 && this.#storedBytes > 0
    if (!isEmptied && Math.abs(bytes - this.#storedBytes) < STORED_EVERY_BYTES) return []
    this.#storedBytes = bytes
    const count = {
      generation: this.#generation,
      current: this.#current.bytes,
      previous: this.#previous.bytes
    }
    return [[KEYS.receiptBytes, isEmptied ? null : RECEIPT_BYTES.encode(count)]]
  }

  get #guaranteed(): number {
    return Math.max(RESERVED_BYTES, this.#parts.options.storageBytes / this.#parts.groups)
  }

  /** The bytes that this group may use: the node's limit, less the other groups' stored counts. */
  get #allowedHere(): number {
    const { elsewhere, options } = this.#parts
    const allowed = options.storageBytes
    return elsewhere(KEYS.receiptBytes).reduce(
      (left, stored) => left - receiptBytesOf(stored),
      allowed
    )
  }
}

/** The bytes of a group's receipts, by its stored count. */
export function receiptBytesOf(stored: Uint8Array | undefined): number {
  const { current, previous } = countOf(stored)
  return current + previous
}

function tally(bytes: number): Tally {
  return { bytes, bySource: new Map() }
}

/** A damaged count starts again from 0. That only makes the limit more generous. */
function countOf(stored: Uint8Array | undefined): ReturnType<typeof RECEIPT_BYTES.decode> {
  return RECEIPT_BYTES.tryDecode(stored) ?? { generation: 0, current: 0, previous: 0 }
}
