// The peers of swarms, in memory. Two tables of the ledger (../ledger/ledger.ts), which replicates
// them between gateways, hold the peers and the counts of completed downloads. Both keep a local
// index up to date, which finds the peers and counts of a swarm.
//
// All three are hash tables in one buffer each (../ledger/rows.ts). A row is named by its byte
// offset, and 0 is no row. A word has 4 bytes, so `row >> 2` is the index of a row's first word.
//
// A row of `Peers`, with the offsets in bytes. Only the key and the value are replicated. `ours`
// says whether this gateway's log keeps the row:
//
//   key     0 info-hash · 20 kind · 21 address
//   value   39 at · 45 flags · 46 peer id · 66 gateway · 70 expiry
//   local   74 ours · 76 PREVIOUS · 80 NEXT
//
// A row of `SwarmIndex`, with the offsets in words. It has ten lists: the leechers and the seeds of
// each kind of peer, and the spares.
//
//   key      0 info-hash
//   lists    5 IPv4 · 9 IPv6 · 13 browsers · 17 spares of IPv4 · 21 spares of IPv6
//            Each has four words: the head and length of its leechers, and then of its seeds.
//   counts   25 SEEDS · 26 LEECHERS · 27 PUBLIC · 28 COMPLETED
//
// A list has one peer of each address or IPv6 /64: the one that announced itself last. The others
// are in the lists of spares, which come last in an answer. So "spare" means more peers here than
// in ../address-limit.ts, where an address has four places.
//
// A list is circular and doubly linked, through PREVIOUS and NEXT in the rows of its peers. Its
// head is the peer to offer next:
//
//   head ──▶ A ⇄ B ⇄ C ⇄ (A)
//   head ──▶ C ⇄ A ⇄ B ⇄ (C)    after `take` has offered two peers
import type { Family } from '@halley/mainline'
import type { Supply } from '../dual-stack.ts'
import { copy, Rows } from '../ledger/rows.ts'
import { localWordOf, Table } from '../ledger/table.ts'
import { KEY_BYTES } from '../policy/keys.ts'
import { HASH_BYTES, type SwarmCounts } from '../swarms.ts'
import type { Sessions } from './sessions.ts'

/** How a peer is reached. Each kind has its own lists. */
export const KINDS = { 4: 0, 6: 1, browser: 2 } as const
/** Added to the kind of an address, this gives the kind of its spares. */
export const SPARE = 3
export const LIST_KINDS = 5

/**
 * Offsets in the record of a peer, after its info-hash. `address` is in compact form; for a browser
 * it is a hash of its peer id. `at` is the time of the announcement in milliseconds, and `gateway`
 * the one that took it.
 */
export const PEER = {
  kind: 20,
  address: 21,
  at: 39,
  flags: 45,
  id: 46,
  gateway: 66,
  expiry: 70
} as const
/**
 * GONE is a tombstone: without it, the announcement in another gateway's log would bring a departed
 * peer back. PUBLIC means that the peer was announced through the DHT.
 */
export const FLAGS = { SEED: 1, GONE: 2, COMPLETED: 4, PUBLIC: 8, HAS_ID: 16 } as const

/**
 * Offsets in the record that says with which user's key a peer has announced itself. Its table has
 * the same keys as that of the peers.
 */
export const PEER_KEY = { at: PEER.at, key: PEER.at + 6, expiry: PEER.at + 6 + KEY_BYTES } as const
export const PEER_KEYS = { keyBytes: PEER.at, recordBytes: PEER_KEY.expiry + 4 }

const PEERS = { keyBytes: PEER.at, recordBytes: PEER.expiry + 4, localWords: 2 }
// The words in a peer's row that link it into its list.
const PREVIOUS = localWordOf(PEERS)
const NEXT = PREVIOUS + 1

// The words in a swarm's row. The last four are counts: of seeds, leechers, peers with the flag
// PUBLIC, and completed downloads.
const LISTS = 5
const SEEDS = LISTS + 4 * LIST_KINDS
const LEECHERS = SEEDS + 1
const PUBLIC = SEEDS + 2
const COMPLETED = SEEDS + 3

/**
 * Offsets in a row of `Peers.#places`, which finds the one peer that an address has in a list. Its
 * key is the list and the address.
 */
const PLACE = { address: 4, peer: 12 } as const

type Downloads = Pick<Sessions, 'hasExcess' | 'excessOf'>

/** The swarms that have peers or completed downloads. */
export class SwarmIndex extends Rows {
  /** Sums over all swarms that have peers. */
  readonly totals = { swarms: 0, seeds: 0, leechers: 0 }

  readonly #downloads: Downloads

  constructor(downloads: Downloads) {
    super(HASH_BYTES, 4 * (COMPLETED + 1))
    this.#downloads = downloads
  }

  /** @param swarm the swarm's row. For an unknown swarm it is 0, and that row has only zeros. */
  countsOf(swarm: number): SwarmCounts {
    const { words } = this
    const at = swarm >> 2
    // Two gateways may have counted the same download (sessions.ts).
    const countedTwice = this.#downloads.hasExcess
      ? this.#downloads.excessOf(this.hashOf(swarm).toString('latin1'))[0]
      : 0
    const completed = Math.max(0, words[at + COMPLETED]! - countedTwice)
    return { seeds: words[at + SEEDS]!, leechers: words[at + LEECHERS]!, completed }
  }

  peersOf(swarm: number): number {
    return this.words[(swarm >> 2) + SEEDS]! + this.words[(swarm >> 2) + LEECHERS]!
  }

  /** The info-hashes of the swarms with the most peers. */
  busiest(count: number): Buffer[] {
    return this.#first(count, (a, b) => this.peersOf(b) - this.peersOf(a))
  }

  /** The first info-hashes after this one, of swarms that have peers. An empty one precedes all. */
  hashesAfter(after: Buffer, count: number): Buffer[] {
    const { bytes } = this
    // Nearly all info-hashes differ in their first word, which is far cheaper to compare.
    const compare = (swarm: number, other: Buffer, at: number) =>
      bytes.readUInt32BE(swarm) - other.readUInt32BE(at) ||
      bytes.compare(other, at, at + HASH_BYTES, swarm, swarm + HASH_BYTES)
    const isWanted = (swarm: number) => after.length < HASH_BYTES || compare(swarm, after, 0) > 0
    return this.#first(count, (a, b) => compare(a, bytes, b), isWanted)
  }

  /**
   * The info-hashes of the first `count` swarms in the order of `compare`. It takes one pass, and
   * holds at most twice `count` swarms.
   */
  #first(
    count: number,
    compare: (a: number, b: number) => number,
    isWanted = (_: number) => true
  ): Buffer[] {
    let best: number[] = []
    let last: number | undefined
    const trim = () => {
      best = best.sort(compare).slice(0, count)
      last = best[count - 1]
    }
    for (let swarm = this.after(0); swarm !== 0; swarm = this.after(swarm)) {
      if (this.peersOf(swarm) === 0 || (last !== undefined && compare(swarm, last) >= 0)) continue
      if (isWanted(swarm)) best.push(swarm)
      if (best.length > 2 * count) trim()
    }
    trim()
    return best.map((swarm) => this.hashOf(swarm))
  }

  supplyOf(swarm: number, family: Family): Supply {
    const lengthOf = (kind: number, isSeed: boolean) =>
      this.words[this.listOf(swarm, kind, isSeed) + 1]!
    const count = (isSeed: boolean) =>
      lengthOf(KINDS[family], isSeed) + lengthOf(KINDS[family] + SPARE, isSeed)
    const seeds = count(true)
    return { peers: seeds + count(false), hasSeed: seeds > 0 }
  }

  isPublic(swarm: number): boolean {
    return this.words[(swarm >> 2) + PUBLIC]! > 0
  }

  hashOf(swarm: number): Buffer {
    return Buffer.from(this.bytes.subarray(swarm, swarm + HASH_BYTES))
  }

  /** The index in `words` of a list's head. The next word holds the length of the list. */
  listOf(swarm: number, kind: number, isSeed: boolean): number {
    return (swarm >> 2) + LISTS + 4 * kind + (isSeed ? 2 : 0)
  }

  /**
   * The row of the swarm whose info-hash is at this offset of `source`. It is added if there is
   * none.
   */
  open(source: Uint8Array, at: number): number {
    return this.find(source, at) || this.add(source, at)
  }

  countPeer(swarm: number, flags: number, change: 1 | -1): void {
    const { words, totals } = this
    const before = this.peersOf(swarm)
    words[(swarm >> 2) + (flags & FLAGS.SEED ? SEEDS : LEECHERS)]! += change
    if (flags & FLAGS.PUBLIC) words[(swarm >> 2) + PUBLIC]! += change
    if (flags & FLAGS.SEED) totals.seeds += change
    else totals.leechers += change
    if (before === 0 || before + change === 0) totals.swarms += change
    this.#removeIfEmpty(swarm)
  }

  countCompleted(swarm: number, change: number): void {
    this.words[(swarm >> 2) + COMPLETED]! += change
    this.#removeIfEmpty(swarm)
  }

  #removeIfEmpty(swarm: number): void {
    if (this.peersOf(swarm) === 0 && this.words[(swarm >> 2) + COMPLETED] === 0) this.remove(swarm)
  }
}

export class Peers extends Table {
  readonly #swarms: SwarmIndex
  readonly #places = new Rows(PLACE.peer, PLACE.peer + 4)
  readonly #placeKey = Buffer.alloc(PLACE.peer)

  constructor(swarms: SwarmIndex, type: number) {
    super({ ...PEERS, type })
    this.#swarms = swarms
  }

  /**
   * Appends up to `count` peers of a list to `rows`, and moves the head past them, so that all
   * peers are offered equally often.
   * @param list as `listOf` returns it
   * @param except the row of the peer that asks
   */
  take(list: number, count: number, except: number, rows: number[]): void {
    const { words } = this
    const lists = this.#swarms.words
    let row = lists[list]!
    for (let left = lists[list + 1]!; left > 0 && count > 0; left--) {
      if (row !== except) {
        rows.push(row)
        count--
      }
      row = words[(row >> 2) + NEXT]!
    }
    lists[list] = row
  }

  /** Moves the head of a list to its next peer. */
  rotate(list: number): void {
    const lists = this.#swarms.words
    lists[list] = this.words[(lists[list]! >> 2) + NEXT]!
  }

  /**
   * The table calls this with 1 after it has written a row, and with -1 before it replaces or
   * removes one. It links or unlinks the peer.
   */
  protected override tally(row: number, sign: 1 | -1): void {
    const { bytes } = this
    // A tombstone is in no list, and neither is a kind of peer that this code does not know.
    const flags = bytes[row + PEER.flags]!
    const kind = bytes[row + PEER.kind]!
    if (flags & FLAGS.GONE || kind > KINDS.browser) return
    const swarms = this.#swarms
    const swarm = swarms.open(bytes, row)
    const isSeed = (flags & FLAGS.SEED) !== 0
    const list = swarms.listOf(swarm, kind, isSeed)
    if (kind === KINDS.browser) this.#change(list, row, sign)
    else this.#changeAtAddress(list, swarms.listOf(swarm, kind + SPARE, isSeed), row, sign)
    swarms.countPeer(swarm, flags, sign)
  }

  /**
   * Links or unlinks a peer that has an address. A new peer moves the address's earlier peer from
   * `list` to `spares`.
   */
  #changeAtAddress(list: number, spares: number, row: number, sign: 1 | -1): void {
    const places = this.#places
    const key = this.#placeKey
    key.writeInt32LE(list)
    copy(this.bytes, row + PEER.address, key, PLACE.address, 8)
    // The 8 bytes are the /64 of an IPv6 address. An IPv4 address has only 4, so the port that
    // follows it is zeroed.
    if (this.bytes[row + PEER.kind] === KINDS[4]) key.writeInt32LE(0, PLACE.address + 4)
    // `listed` is the peer that the address has in `list`, or 0. If it leaves, no spare moves up.
    let place = places.find(key)
    const listed = places.words[(place + PLACE.peer) >> 2]!
    if (sign === -1) {
      this.#change(listed === row ? list : spares, row, -1)
      if (listed === row) places.remove(place)
      return
    }
    if (place === 0) place = places.add(key)
    else {
      this.#change(list, listed, -1)
      this.#change(spares, listed, 1)
    }
    places.words[(place + PLACE.peer) >> 2] = row
    this.#change(list, row, 1)
  }

  /** Links a peer into a list (1), or unlinks it (-1). */
  #change(list: number, row: number, sign: 1 | -1): void {
    const { words } = this
    const swarms = this.#swarms
    if (sign === 1) {
      // The peer joins the end of its list, which is just before the head.
      const head = swarms.words[list] || row
      this.#link(head === row ? row : words[(head >> 2) + PREVIOUS]!, row)
      this.#link(row, head)
      swarms.words[list] = head
    } else {
      const next = words[(row >> 2) + NEXT]!
      this.#link(words[(row >> 2) + PREVIOUS]!, next)
      if (swarms.words[list] === row) swarms.words[list] = next === row ? 0 : next
    }
    swarms.words[list + 1]! += sign
  }

  #link(previous: number, next: number): void {
    this.words[(previous >> 2) + NEXT] = next
    this.words[(next >> 2) + PREVIOUS] = previous
  }
}

/**
 * Offsets in a record of `Completions`, after its info-hash. The record says how many downloads of
 * a swarm one gateway has counted. `changes` is its version: `count` can fall when a download was
 * counted twice, but `changes` only grows, so the latest record wins.
 */
export const COMPLETION = { gateway: 20, changes: 24, count: 28, expiry: 32 } as const
/** How long the count outlives the swarm's last peer. */
export const COMPLETED_SECONDS = 7 * 86_400

export class Completions extends Table {
  readonly #swarms: SwarmIndex

  constructor(swarms: SwarmIndex, type: number) {
    super({ type, keyBytes: COMPLETION.changes, recordBytes: COMPLETION.expiry + 4 })
    this.#swarms = swarms
  }

  override renew(row: number, now: number): void {
    if (this.#swarms.peersOf(this.#swarms.find(this.bytes, row)) > 0)
      this.bytes.writeUInt32BE(now + COMPLETED_SECONDS, row + COMPLETION.expiry)
  }

  protected override tally(row: number, sign: 1 | -1): void {
    const count = this.bytes.readUInt32BE(row + COMPLETION.count)
    if (count > 0) this.#swarms.countCompleted(this.#swarms.open(this.bytes, row), sign * count)
  }
}
