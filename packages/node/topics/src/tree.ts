// Reads and writes the objects in which a topic's announcements are stored, for topics.ts and
// announcement.ts. The objects are called buckets (bucket.aso.js), and form a tree in which each
// has eight children. Each peer has a path, its own chain of buckets from the root down, and is
// stored in the first of them that has room. So a small topic is one object, and a large one
// spreads over the network.
//
//   halley:topic/CODE/TOPIC/       the root; CODE and TOPIC are hashes
//   halley:topic/CODE/TOPIC/5      the first two digits of a path come from the peer's coordinates,
//                                  so near peers share buckets
//   halley:topic/CODE/TOPIC/507    further digits come from its private key, so nobody can fill its
//                                  path in advance
//
// Nodes treat buckets as soft state (dht/objects/src/events/bucket.ts), and accept no other code
// under these keys. A dishonest node may accept some, so a bucket with other code or with forged
// entries counts as full.
import { readFileSync } from 'node:fs'
import { LruMap } from '@halley/basics'
import { type Client, HalleyError, invalidRequest, unlessFails } from '@halley/local-client'
import { BUCKET_PIN, type Coordinate, sha256, TOPIC_PREFIX } from '@halley/model'
import type { PrivateKey } from '@halley/network'
import { type Entry, isAuthentic, LIFETIME_MS, OVERDUE_MS, WITHDRAWN } from './entries.ts'

// Git may convert line ends, which would change the hash.
const BUCKET_CODE = readFileSync(new URL('./bucket.aso.js', import.meta.url), 'utf8').replaceAll(
  '\r',
  ''
)

const DIGITS = [0, 1, 2, 3, 4, 5, 6, 7]
const DEPTH = 12

/** How many digits of a path come from the coordinates. */
const REGION_DIGITS = 2

/**
 * The second digit of a path says, for each axis, whether the coordinate is further than this from
 * the origin. Continents lie about twice as far from it.
 */
const REGION_MS = 40

/** The most that a bucket holds, after a merge. */
const MAX_ENTRIES = 64

/**
 * A search reads at least this many peers if there are as many, and the nearest are chosen from
 * them.
 */
const SAMPLE = 100

/**
 * Ends a search in a tree that an attacker has grown. A topic with 10,000 peers has about 600
 * buckets.
 */
const MAX_READS = 10_000

/** The key of a topic's root. Text stands for its bytes in UTF-8. */
export function rootOf(topic: string | Uint8Array): string {
  if (!(typeof topic === 'string' || topic instanceof Uint8Array) || topic.length === 0)
    throw invalidRequest('a topic is a string or a Uint8Array, and is not empty')
  return `${TOPIC_PREFIX}${BUCKET_PIN}/${sha256(Buffer.from(topic).toString('hex'))}/`
}

/**
 * How many topics' signatures are cached. A node that uses more topics signs again for each search.
 */
const REMEMBERED_PATHS = 4_096

/**
 * Cache of the signatures from which the digits of a node's paths come, by the topic's root. Each
 * search needs one.
 */
const secrets = new WeakMap<PrivateKey, LruMap<string, ReturnType<PrivateKey['sign']>>>()

/** The keys of the buckets in which a peer may be stored, from the root down. */
export async function pathOf(
  root: string,
  key: PrivateKey,
  place: Coordinate | undefined
): Promise<string[]> {
  const known = secrets.getOrInsertComputed(key, () => new LruMap(REMEMBERED_PATHS))
  const secret = await known.getOrInsertComputed(root, () => key.sign(Buffer.from(`${root} path`)))
  const digits = [...secret.subarray(0, DEPTH)].map((byte) => byte % DIGITS.length)
  if (place !== undefined) {
    // A digit from 0 to 7, with one bit for each of the three axes.
    const octant = (isSet: (ms: number) => boolean): number =>
      place.vector.reduce((digit, ms) => 2 * digit + Number(isSet(ms)), 0)
    digits[0] = octant((ms) => ms < 0)
    digits[1] = octant((ms) => Math.abs(ms) > REGION_MS)
  }
  return digits.map((_, depth) => root + digits.slice(0, depth).join(''))
}

interface Bucket {
  /** The authentic entries that have not expired. */
  readonly entries: readonly Entry[]
  /** Whether peers may be stored below it. */
  readonly spills: boolean
}

export interface TreeParts {
  readonly client: Pick<Client, 'get' | 'put'>
  /** The time on which the nodes agree. */
  readonly now: () => number
}

/**
 * A bucket has refused the time of an entry: a clock is wrong, or the bucket has a later entry of
 * the peer.
 */
export class Untimely extends HalleyError {}

type Pace = (read: () => Promise<void>) => Promise<void>

export type OnShortfall = (error: Error) => void

function rethrow(error: Error): never {
  throw error
}

export class Tree {
  readonly #parts: TreeParts
  readonly #pace: Pace

  /** @param pace runs each read of a search */
  constructor(parts: TreeParts, pace: Pace) {
    this.#parts = parts
    this.#pace = pace
  }

  /**
   * Stores an entry, and creates the bucket if necessary. Returns false if the bucket is full.
   * @param mayBeAbsent sends the bucket's code along, so that one put suffices even for a new
   *   bucket
   */
  async write(key: string, entry: Entry, mayBeAbsent: boolean): Promise<boolean> {
    const { client } = this.#parts
    const put = (code?: { code: string }) =>
      unlessFails('PIN_MISMATCH', client.put(key, { ...code, value: entry, pin: BUCKET_PIN }))
    const result = (mayBeAbsent ? undefined : await put()) ?? (await put({ code: BUCKET_CODE }))
    if (result?.value === 'untimely')
      throw new Untimely(
        'REFUSED',
        `the topic has refused the time ${new Date(entry.at).toISOString()}; check the clocks of this node and of ${result.coordinator}`
      )
    return result?.value === 'stored'
  }

  async read(key: string): Promise<Bucket> {
    const result = await unlessFails(
      'PIN_MISMATCH',
      this.#parts.client.get(key, { pin: BUCKET_PIN })
    )
    // `result` is undefined if the key has other code. Such a bucket counts as full, and so does a
    // malformed one, or one with forged entries: peers may be stored below it.
    if (!result?.found) return { entries: [], spills: result === undefined }
    const now = this.#parts.now()
    const versions = (result.siblings ?? [result]).map(({ value }): Bucket => {
      const { entries, spillsUntil } = Object(value)
      if (!Array.isArray(entries) || typeof spillsUntil !== 'number')
        return { entries: [], spills: true }
      const authentic = entries.slice(0, MAX_ENTRIES).filter((entry) => isAuthentic(key, entry))
      return {
        entries: authentic.filter(({ at }) => Math.abs(now - at) < LIFETIME_MS),
        spills: spillsUntil > now || authentic.length < entries.length
      }
    })
    return {
      entries: versions.flatMap(({ entries }) => entries),
      spills: versions.some(({ spills }) => spills)
    }
  }

  /**
   * Finds the buckets that hold a peer's announcements, each with the time of its entry. The peer
   * may have had other coordinates, so the buckets of all regions are searched.
   */
  async locate(path: readonly string[], peer: string): Promise<Map<string, number>> {
    const times = new Map<string, number>()
    const visit = async (key: string, depth: number): Promise<void> => {
      const { entries, spills } = await this.read(key)
      for (const entry of entries)
        if (entry.peer === peer && entry.body !== WITHDRAWN) times.set(key, entry.at)
      const next = path[depth + 1]
      if (!spills || next === undefined) return
      const digits = depth < REGION_DIGITS ? DIGITS : [next.at(-1) as string]
      await Promise.all(digits.map((digit) => visit(key + digit, depth + 1)))
    }
    await visit(path[0] as string, 0)
    return times
  }

  /**
   * Reads the buckets on a path, and then those nearest to its end, until it has `wanted`
   * announcements that are not overdue.
   * @param onShortfall gets the error of a bucket that could not be read, if the others have too
   *   few. By default, that is thrown
   */
  async collect(
    path: readonly string[],
    wanted: number,
    signal?: AbortSignal,
    onShortfall: OnShortfall = rethrow
  ): Promise<Entry[]> {
    const latest = new Map<string, Entry>()
    const errors: unknown[] = []
    const unread: string[] = []
    // Reads a bucket, and returns whether peers may be stored below it. If so, its children that
    // are not on the path are added to `unread`.
    const visit = async (key: string): Promise<boolean> => {
      signal?.throwIfAborted()
      let bucket: Bucket | undefined
      const read = async (): Promise<void> => {
        signal?.throwIfAborted()
        bucket = await this.read(key)
      }
      await this.#pace(read).catch((error) => errors.push(error))
      for (const entry of bucket?.entries ?? [])
        if (entry.at > (latest.get(entry.peer)?.at ?? 0)) latest.set(entry.peer, entry)
      if (!bucket?.spills) return false
      unread.push(...DIGITS.map((digit) => key + digit).filter((child) => !path.includes(child)))
      return true
    }
    const announced = (): Entry[] => [...latest.values()].filter(({ body }) => body !== WITHDRAWN)
    const renewed = (): Entry[] =>
      announced().filter(({ at }) => this.#parts.now() - at <= OVERDUE_MS)
    // After the path, `unread` serves as a stack, so the children of the deepest buckets come
    // first.
    for (const key of path) if (!(await visit(key))) break
    for (
      let reads = 0;
      unread.length > 0 && reads < MAX_READS && renewed().length < Math.max(wanted, SAMPLE);
      reads += DIGITS.length
    )
      await Promise.all(unread.splice(-DIGITS.length).map(visit))
    if (errors.length > 0 && announced().length < wanted) onShortfall(errors[0] as Error)
    return announced()
  }
}
