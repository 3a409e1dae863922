// The Kademlia routing table of the Mainline DHT node (BEP 5). It holds many of the nodes near our own id, and fewer the farther away they
// are. It sends nothing itself: node.ts reports which nodes answered, and asks it which nodes to query. Three rules keep attackers from
// filling it:
//
//   1. A node enters the table only by answering a query of ours. A query with a forged address is not enough.
//   2. The id of a node must belong to its address (BEP 42).
//   3. A public address has at most one node in the table.
import { compareDistance, sharedPrefixBits } from '@halley/membership'
import { type Endpoint, isLocal } from '../addresses.ts'
import { BUCKET_NODES, MAX_FAILURES, QUIET_MS } from './limits.ts'
import { ID_BYTES, isIdOf } from './node-id.ts'

export interface Contact extends Endpoint {
  readonly id: Buffer
}

interface Entry extends Contact {
  heardAt: number
  failures: number
}

/** Bucket `i` has the ids that share exactly the first `i` bits with ours. The last bucket also has those that share more. */
interface Bucket {
  readonly entries: Entry[]
  changedAt: number
}

export class RoutingTable {
  /** Our own id. */
  self: Buffer
  #buckets: Bucket[]
  /** All nodes by id, in hex. */
  readonly #known = new Map<string, Entry>()
  /** The public addresses that have a node. */
  readonly #addresses = new Set<string>()
  /** Incremented whenever the result of `nearest` may change. */
  version = 0

  constructor(self: Buffer, now: number) {
    this.self = self
    this.#buckets = [{ entries: [], changedAt: now }]
  }

  get size(): number {
    return this.#known.size
  }

  /** Whether an unknown node would enter the table if it answered. */
  wants(id: Uint8Array, { ip }: Endpoint): boolean {
    if (this.self.equals(id) || this.#known.has(hexOf(id)) || !isIdOf(id, ip)) return false
    if (this.#addresses.has(ip)) return false
    const index = this.#indexOf(id)
    const { entries } = this.#buckets[index]!
    if (entries.length < BUCKET_NODES || index === this.#buckets.length - 1) return true
    return entries.some(isBad)
  }

  /** Reports that a node has answered. */
  heard(id: Uint8Array, { ip, port }: Endpoint, now: number): void {
    const known = this.#known.get(hexOf(id))
    if (known !== undefined) {
      // Another node cannot take over the id of a known one.
      if (known.ip !== ip || known.port !== port) return
      if (isBad(known)) this.version++
      known.heardAt = now
      known.failures = 0
      this.#buckets[this.#indexOf(id)]!.changedAt = now
      return
    }
    if (!this.wants(id, { ip, port })) return
    const entry: Entry = { id: Buffer.from(id), ip, port, heardAt: now, failures: 0 }
    for (;;) {
      const index = this.#indexOf(id)
      const bucket = this.#buckets[index]!
      const bad = bucket.entries.findIndex(isBad)
      if (bucket.entries.length < BUCKET_NODES || bad >= 0) {
        if (bucket.entries.length >= BUCKET_NODES) this.#remove(bucket, bad)
        bucket.entries.push(entry)
        bucket.changedAt = now
        this.#known.set(hexOf(id), entry)
        this.version++
        if (!isLocal(ip)) this.#addresses.add(ip)
        return
      }
      if (index < this.#buckets.length - 1 || index >= ID_BYTES * 8 - 1) return
      this.#split(now)
    }
  }

  /** Reports that a node has sent a query. If it is in the table, that is a sign of life. */
  asked(id: Uint8Array, { ip, port }: Endpoint, now: number): void {
    const known = this.#known.get(hexOf(id))
    if (known !== undefined && known.ip === ip && known.port === port && known.failures === 0)
      known.heardAt = now
  }

  /** Reports that a node has not answered. */
  silent(id: Uint8Array): void {
    const known = this.#known.get(hexOf(id))
    if (known === undefined) return
    known.failures++
    this.version++
  }

  /** The nodes nearest to the target, without bad ones, nearest first. */
  nearest(target: Uint8Array, max = BUCKET_NODES): Contact[] {
    const start = this.#indexOf(target)
    // The bucket of the target and all later ones have the nearest nodes. Earlier buckets are farther away, the first one the farthest.
    const later = this.#buckets.slice(start).flatMap(({ entries }) => entries)
    const near = sortByDistance(later.filter(isAlive), target)
    for (let index = start - 1; index >= 0 && near.length < max; index--)
      near.push(...sortByDistance(this.#buckets[index]!.entries.filter(isAlive), target))
    return near.slice(0, max)
  }

  /** Nodes without a recent sign of life, which should be pinged. */
  questionable(now: number, max: number): Contact[] {
    const quiet = [...this.#known.values()].filter(
      ({ heardAt, failures }) => now - heardAt >= QUIET_MS || failures > 0
    )
    return quiet.sort((a, b) => a.heardAt - b.heardAt).slice(0, max)
  }

  /**
   * Ids to search for: a random one in each bucket that has not changed for a long time. The bucket then counts as changed.
   * @param random returns 20 random bytes
   */
  refreshed(now: number, random: () => Uint8Array): Buffer[] {
    return this.#buckets.flatMap((bucket, index) => {
      if (now - bucket.changedAt < QUIET_MS) return []
      bucket.changedAt = now
      return [withPrefix(this.self, index, random())]
    })
  }

  /** Changes our own id, and sorts the nodes into new buckets. */
  rename(self: Buffer, now: number): void {
    const entries = [...this.#known.values()]
    this.self = self
    this.#buckets = [{ entries: [], changedAt: now }]
    this.#known.clear()
    this.#addresses.clear()
    for (const entry of entries) this.heard(entry.id, entry, entry.heardAt)
  }

  #indexOf(id: Uint8Array): number {
    return Math.min(sharedPrefixBits(this.self, id), this.#buckets.length - 1)
  }

  #split(now: number): void {
    const index = this.#buckets.length - 1
    const last = this.#buckets[index]!
    const nearer = last.entries.filter(({ id }) => sharedPrefixBits(this.self, id) > index)
    const farther = last.entries.filter(({ id }) => sharedPrefixBits(this.self, id) === index)
    this.#buckets[index] = { entries: farther, changedAt: last.changedAt }
    this.#buckets.push({ entries: nearer, changedAt: now })
  }

  #remove({ entries }: Bucket, at: number): void {
    const [entry] = entries.splice(at, 1)
    this.#known.delete(hexOf(entry!.id))
    this.#addresses.delete(entry!.ip)
  }
}

// A bad node, which has missed several queries in a row, is not returned to others. It stays in its bucket until another node replaces it.
function isBad({ failures }: Entry): boolean {
  return failures >= MAX_FAILURES
}

function isAlive(entry: Entry): boolean {
  return !isBad(entry)
}

export function hexOf(id: Uint8Array): string {
  return Buffer.from(id.buffer, id.byteOffset, id.byteLength).toString('hex')
}

export function sortByDistance(entries: readonly Contact[], target: Uint8Array): Contact[] {
  return [...entries].sort((a, b) => compareDistance(target, a.id, b.id))
}

/** An id that shares exactly the first `bits` bits with `self`. The bits after the first different one are those of `rest`. */
function withPrefix(self: Uint8Array, bits: number, rest: Uint8Array): Buffer {
  const id = Buffer.from(rest)
  for (let bit = 0; bit <= bits && bit < ID_BYTES * 8; bit++) {
    const mask = 0x80 >> (bit & 7)
    const own = self[bit >> 3]! & mask
    id[bit >> 3] = (id[bit >> 3]! & ~mask) | (bit < bits ? own : own ^ mask)
  }
  return id
}
