// The Kademlia routing table of a Mainline DHT node (BEP 5). It holds many of the nodes near our
// own id, and fewer the farther away they are. It sends nothing itself: its user (client/client.ts,
// or the gateway's node in @halley/bittorrent) reports which nodes answered, and asks it which
// nodes to query. Three rules keep attackers from filling it:
//
//   1. A node enters the table only by answering a query of ours. A query with a forged address is
//      not enough.
//   2. A public address has at most one node in the table.
//   3. A node is secure if its id belongs to its address (BEP 42). Others, such as Transmission,
//      choose their ids freely. They get only the places in the table, and in the result of
//      `nearest`, that no secure node wants.
import { compareDistance, sharedPrefixBits } from '@halley/membership'
import { type Endpoint, isLocal } from './addresses.ts'
import { BUCKET_NODES, MAX_FAILURES, QUIET_MS } from './limits.ts'
import { ID_BYTES, isIdOf } from './node-id.ts'

export interface Contact extends Endpoint {
  readonly id: Buffer
}

export interface KnownNode extends Contact {
  /** Whether its id belongs to its address (BEP 42). */
  readonly isSecure: boolean
}

interface Entry extends KnownNode {
  heardAt: number
  failures: number
}

/**
 * Bucket `i` has the ids that share exactly the first `i` bits with ours. The last bucket also has
 * those that share more.
 */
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
  /** The nodes at public addresses, by address. */
  readonly #addresses = new Map<string, Entry>()
  /** Incremented whenever the result of `nearest` may change. */
  version = 0

  constructor(self: Buffer, now: number) {
    this.self = self
    this.#buckets = [{ entries: [], changedAt: now }]
  }

  get size(): number {
    return this.#known.size
  }

  /** Whether a node would get a new entry if it answered. */
  wants(id: Uint8Array, { ip }: Endpoint): boolean {
    if (this.self.equals(id)) return false
    const isSecure = isIdOf(id, ip)
    if (!this.#rivalsOf(id, ip).every((rival) => yields(rival, isSecure))) return false
    const index = this.#indexOf(id)
    const { entries } = this.#buckets[index]!
    if (entries.length < BUCKET_NODES || index === this.#buckets.length - 1) return true
    return entries.some((entry) => yields(entry, isSecure))
  }

  /** Reports that a node has answered. */
  heard(id: Uint8Array, { ip, port }: Endpoint, now: number): void {
    const known = this.#known.get(hexOf(id))
    if (known?.ip === ip && known.port === port) {
      if (isBad(known)) this.version++
      known.heardAt = now
      known.failures = 0
      this.#buckets[this.#indexOf(id)]!.changedAt = now
      return
    }
    if (!this.wants(id, { ip, port })) return
    for (const rival of this.#rivalsOf(id, ip)) this.#remove(rival)
    const isSecure = isIdOf(id, ip)
    const bucket = this.#makeRoom(id, isSecure, now)
    if (bucket === undefined) return
    const entry: Entry = { id: Buffer.from(id), ip, port, isSecure, heardAt: now, failures: 0 }
    bucket.entries.push(entry)
    bucket.changedAt = now
    this.#known.set(hexOf(id), entry)
    if (!isLocal(ip)) this.#addresses.set(ip, entry)
    this.version++
  }

  /**
   * The bucket of this id, with a free place; undefined if the bucket is full of nodes that keep
   * theirs.
   */
  #makeRoom(id: Uint8Array, isSecure: boolean, now: number): Bucket | undefined {
    for (;;) {
      const index = this.#indexOf(id)
      const bucket = this.#buckets[index]!
      if (bucket.entries.length < BUCKET_NODES) return bucket
      const canSplit = index === this.#buckets.length - 1 && index < ID_BYTES * 8 - 1
      // A node that answers is replaced only as a last resort.
      const replaced =
        bucket.entries.find(isBad) ??
        (canSplit ? undefined : bucket.entries.findLast((entry) => yields(entry, isSecure)))
      if (replaced !== undefined) this.#remove(replaced)
      else if (canSplit) this.#split(now)
      else return undefined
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

  /**
   * The secure nodes nearest to the target, nearest first. If they are too few, the nearest other
   * ones follow. Bad nodes are left out.
   */
  nearest(target: Uint8Array, max = BUCKET_NODES, accepts = (_node: Contact) => true): KnownNode[] {
    const usable = ({ entries }: Bucket) =>
      entries.filter((entry) => !isBad(entry) && accepts(entry))
    const start = this.#indexOf(target)
    // The bucket of the target and all later ones have the nearest nodes. Earlier buckets are
    // farther away, the first one the farthest.
    const near = sortByDistance(this.#buckets.slice(start).flatMap(usable), target)
    const secure = () => near.filter(({ isSecure }) => isSecure)
    for (let index = start - 1; index >= 0 && secure().length < max; index--)
      near.push(...sortByDistance(usable(this.#buckets[index]!), target))
    return [...secure(), ...near.filter(({ isSecure }) => !isSecure)].slice(0, max)
  }

  /** Nodes without a recent sign of life, which should be pinged. */
  questionable(now: number, max: number): Contact[] {
    const quiet = [...this.#known.values()].filter(
      ({ heardAt, failures }) => now - heardAt >= QUIET_MS || failures > 0
    )
    return quiet.sort((a, b) => a.heardAt - b.heardAt).slice(0, max)
  }

  /**
   * Ids to search for: a random one in each bucket that has not changed for a long time. The bucket
   * then counts as changed.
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

  /** The nodes that have this id or this public address. */
  #rivalsOf(id: Uint8Array, ip: string): Entry[] {
    const rivals = new Set([this.#known.get(hexOf(id)), this.#addresses.get(ip)])
    return [...rivals].filter((entry) => entry !== undefined)
  }

  #remove(entry: Entry): void {
    const { entries } = this.#buckets[this.#indexOf(entry.id)]!
    entries.splice(entries.indexOf(entry), 1)
    this.#known.delete(hexOf(entry.id))
    this.#addresses.delete(entry.ip)
    this.version++
  }
}

/** Whether a newcomer may take the place of this entry. */
function yields(entry: Entry, isNewcomerSecure: boolean): boolean {
  return isBad(entry) || (isNewcomerSecure && !entry.isSecure)
}

// A bad node, which has missed several queries in a row, is not returned to others. It stays in its
// bucket until another node replaces it.
function isBad({ failures }: Entry): boolean {
  return failures >= MAX_FAILURES
}

export function hexOf(id: Uint8Array): string {
  return Buffer.from(id.buffer, id.byteOffset, id.byteLength).toString('hex')
}

export function sortByDistance<T extends Contact>(entries: readonly T[], target: Uint8Array): T[] {
  return [...entries].sort((a, b) => compareDistance(target, a.id, b.id))
}

/**
 * An id that shares exactly the first `bits` bits with `self`. The bits after the first different
 * one are those of `rest`.
 */
function withPrefix(self: Uint8Array, bits: number, rest: Uint8Array): Buffer {
  const id = Buffer.from(rest)
  for (let bit = 0; bit <= bits && bit < ID_BYTES * 8; bit++) {
    const mask = 0x80 >> (bit & 7)
    const own = self[bit >> 3]! & mask
    id[bit >> 3] = (id[bit >> 3]! & ~mask) | (bit < bits ? own : own ^ mask)
  }
  return id
}
