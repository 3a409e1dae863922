// The storage of all Raft groups at this node: a sorted map that is read synchronously, and a queue
// of changes to it.
//
// One write is in flight at a time, and carries whatever has queued up, so all groups share one
// sync. The queue may be cut anywhere. Callers therefore order their changes so that every prefix
// is a valid state to restart from.
//
// Full disk. A Raft member cannot continue after a refused write, and even a deletion takes writes:
// an entry, a checkpoint, perhaps a vote. So the groups check for room before they queue much. The
// storage keeps a reserve of space, which they share like this:
//
//   less than all of it is free   the disk `isFull`: leaders refuse what grows the data, and
//                                 followers tell their leaders
//   less than half                followers take only small entries
//   the rest                      votes, deletions, sweeps and checkpoints
import type { Span } from '@halley/model'

/**
 * Sets a key, or removes it with `null`. Keys are bytes, written as Latin-1 text so that they can
 * be compared and used in maps. `new` promises that the key has no value yet, which makes its early
 * removal cheaper.
 */
export type Change = readonly [key: string, value: Uint8Array | null, hint?: 'new']

export type Pair = readonly [key: string, value: Uint8Array]

/** What is durable. A value whose checksum is wrong is read as no bytes; no real value is empty. */
export interface Disk {
  read(key: string): Uint8Array | undefined
  /** In the order of the keys. */
  scan(span: Span): Iterable<Pair>
  /**
   * Undefined while the disk has room. The journal's writes may use the reserve, which `freeBytes`
   * includes.
   */
  room?(): { readonly freeBytes: number; readonly reserveBytes: number } | undefined
}

/** A number below 2^48 as a part of a key. Such keys sort as their numbers do. */
export function numberKey(number: number): string {
  const high = Math.floor(number / 2 ** 24)
  const low = number % 2 ** 24
  return String.fromCharCode(
    high >> 16,
    (high >> 8) & 255,
    high & 255,
    low >> 16,
    (low >> 8) & 255,
    low & 255
  )
}

export const NUMBER_KEY_BYTES = 6

export function keyNumber(key: string, from: number): number {
  let number = 0
  for (let at = from; at < from + NUMBER_KEY_BYTES; at++) number = number * 256 + key.charCodeAt(at)
  return number
}

export function changeBytes(change: Change): number {
  return change[0].length + (change[1]?.length ?? 0)
}

/** The default limits of one sweep: the keys that it removes, and the bytes that it reads. */
const SWEEP = { keys: 1_000, bytes: 4 * 1024 * 1024 }

/**
 * Adds a removal of each pair to `changes`, up to the limit. Returns whether it stopped at the
 * limit, in which case more pairs may be left.
 */
export function addRemovals(changes: Change[], pairs: Iterable<Pair>, limit = SWEEP): boolean {
  let bytes = 0
  for (const pair of pairs) {
    bytes += changeBytes(pair)
    if (changes.push([pair[0], null]) === limit.keys || bytes >= limit.bytes) return true
  }
  return false
}

function valueBytes(changes: Iterable<Change>): number {
  let bytes = 0
  for (const change of changes) bytes += change[1]?.length ?? 0
  return bytes
}

/** A position in the queue: the number of changes that were queued up to there. */
export type Ticket = number

/**
 * Well within the storage's limits for one batch, and small enough that other writers do not wait
 * long.
 */
const BATCH_CHANGES = 4_000
const BATCH_BYTES = 4 * 1024 * 1024

/** Values up to this size may use the second half of the reserve. */
const SMALL_BYTES = 4 * 1024

export class Journal {
  readonly disk: Disk
  #queue: Change[] = []
  #waiting: { readonly ticket: Ticket; readonly then: () => void }[] = []
  /**
   * `#durable <= #taken <= #queued`. The changes between the first two are in flight, and those
   * after `#taken` are in `#queue`.
   */
  #queued: Ticket = 0
  #taken: Ticket = 0
  #durable: Ticket = 0
  /** Bytes of the values that are not durable yet, and of those among them that are in flight. */
  #owedBytes = 0
  #takenBytes = 0

  constructor(disk: Disk) {
    this.disk = disk
  }

  /** Queues the changes. Without any, it returns the ticket of all that is queued so far. */
  write(changes: Iterable<Change>): Ticket {
    for (const change of changes) this.add(change)
    return this.#queued
  }

  add(change: Change): Ticket {
    this.#queue.push(change)
    this.#owedBytes += change[1]?.length ?? 0
    return ++this.#queued
  }

  /**
   * Calls `then` when all changes up to the ticket are durable: at once if they are, and not at all
   * if the disk refuses them.
   */
  after(ticket: Ticket, then: () => void): void {
    if (this.isDurable(ticket)) then()
    else this.#waiting.push({ ticket, then })
  }

  isDurable(ticket: Ticket): boolean {
    return ticket <= this.#durable
  }

  /** Whether the disk has room, so that any write fits. */
  get hasRoom(): boolean {
    return this.disk.room?.() === undefined
  }

  get isFull(): boolean {
    return this.#roomAbove(1) < 0
  }

  /**
   * Whether there is room for these changes twice: in the log and in the state. Half of the reserve
   * must stay free, or a quarter if they are small.
   */
  fits(changes: Iterable<Change>): boolean {
    if (this.hasRoom) return true
    const bytes = valueBytes(changes)
    return 2 * bytes <= this.#roomAbove(bytes <= SMALL_BYTES ? 1 / 4 : 1 / 2)
  }

  /** The bytes of values that a checkpoint may write now. */
  get checkpointRoom(): number {
    return Math.max(SMALL_BYTES, this.#roomAbove(1 / 8))
  }

  /** The bytes that can still be queued if this share of the reserve is to stay free. */
  #roomAbove(shareOfReserve: number): number {
    const room = this.disk.room?.()
    if (room === undefined) return Number.POSITIVE_INFINITY
    return room.freeBytes - this.#owedBytes - shareOfReserve * room.reserveBytes
  }

  get isWriting(): boolean {
    return this.#taken > this.#durable
  }

  /** The next batch to write, unless one is in flight or nothing is queued. */
  take(): Change[] | undefined {
    if (this.isWriting || this.#queue.length === 0) return undefined
    const queue = this.#queue
    let count = 0
    this.#takenBytes = 0
    for (
      let bytes = 0;
      count < queue.length && count < BATCH_CHANGES && bytes < BATCH_BYTES;
      count++
    ) {
      const change = queue[count] as Change
      bytes += changeBytes(change)
      this.#takenBytes += change[1]?.length ?? 0
    }
    this.#taken += count
    this.#queue = queue.splice(count)
    return queue
  }

  /** The batch in flight is durable. */
  written(): void {
    this.#durable = this.#taken
    this.#owedBytes -= this.#takenBytes
    const waiting = this.#waiting
    this.#waiting = waiting.filter(({ ticket }) => !this.isDurable(ticket))
    for (const { ticket, then } of waiting) if (this.isDurable(ticket)) then()
  }
}
