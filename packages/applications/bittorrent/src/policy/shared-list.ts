// A list of up to millions of names that all gateways share: allowed torrents, denied torrents, or
// keys. It is stored as 64 plain values (shard.ts), which each gateway watches and keeps in memory.
// A change rewrites only its shards, and concurrent changes merge.
//
// An edition is one version of the whole list, with its own 64 keys. A list is replaced by writing
// a new edition, and then storing its id in the policy. A gateway switches to the named edition
// when it has all of its shards, so it never applies half a list.
import { randomBytes } from 'node:crypto'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { PLAIN_VALUE_BYTES, TRACKER_PREFIX } from '@halley/model'
import { type GetResult, HalleyError, type HalleyNode } from 'halley'
import { whileSlow } from '../busy.ts'
import { invalid } from '../errors.ts'
import { NEVER } from '../ledger/table.ts'
import { inParallel, ownCopy, Serial, type SharedMap, valuesOf } from '../shared-map.ts'
import { SavedShards } from './saved-shards.ts'
import { type Entry, ShardFormat } from './shard.ts'

export type ListNode = Pick<HalleyNode, 'get' | 'put' | 'delete' | 'watch'>

export interface ListParts {
  readonly node: ListNode
  /** The map that stores the id of the list's current edition, under the list's name. */
  readonly policy: SharedMap
  /** The data folder, in which the list is saved. */
  readonly folder?: string | undefined
  /** Milliseconds since 1970. */
  now(): number
  onChange(): void
  onFailure(): void
}

const SHARDS = 64
/** The edition of a list that was never replaced. Its shards are created as they are needed. */
const FIRST = 'first'
const EMPTY = Buffer.alloc(0)
const RETRY_MS = 1_000

interface Edition {
  readonly id: string
  /** A shard is undefined until it has been read. */
  readonly shards: (Buffer | undefined)[]
  readonly watching: AbortController
  restoring?: Promise<void>
}

export class SharedList {
  readonly #name: string
  readonly #format: ShardFormat
  readonly #parts: ListParts
  readonly #saved: SavedShards | undefined
  readonly #writes = Array.from({ length: SHARDS }, () => new Serial())
  /** The edition that is in force, and the one that the policy names. */
  #current: Edition | undefined
  #named: Edition | undefined

  constructor(name: string, nameBytes: number, parts: ListParts) {
    this.#name = name
    this.#format = new ShardFormat(nameBytes)
    this.#parts = parts
    if (parts.folder !== undefined)
      this.#saved = new SavedShards(parts.folder, name, parts.onFailure)
  }

  get isUpToDate(): boolean {
    return this.#current === this.#named
  }

  /**
   * The second until which a name is listed: 0 if it was removed, and undefined if it never was.
   */
  until(name: Uint8Array): number | undefined {
    const shard = this.#current?.shards[shardOf(name)]
    if (shard === undefined) return undefined
    const at = this.#format.find(shard, name)
    return at < 0 ? undefined : this.#format.untilAt(shard, at)
  }

  entryOf(name: Uint8Array): Entry | undefined {
    const shard = this.#current?.shards[shardOf(name)] ?? EMPTY
    const at = this.#format.find(shard, name)
    return at < 0 ? undefined : this.#format.entryAt(shard, at)
  }

  /** The entries of the names that were removed, or have expired. */
  *ended(): Generator<Entry> {
    const seconds = this.#parts.now() / 1_000
    for (const shard of this.#current?.shards ?? [])
      for (let at = 0; at < shard!.length; at += this.#format.width)
        if (this.#format.untilAt(shard!, at) <= seconds) yield this.#format.entryAt(shard!, at)
  }

  /** The number of names that are listed now. */
  count(): number {
    const seconds = this.#parts.now() / 1_000
    let count = 0
    for (const shard of this.#current?.shards ?? [])
      for (let at = 0; at < shard!.length; at += this.#format.width)
        if (this.#format.untilAt(shard!, at) > seconds) count++
    return count
  }

  /** All entries, in a stable order. */
  *entries(after?: Uint8Array): Generator<Entry> {
    const format = this.#format
    const first = after === undefined ? 0 : shardOf(after)
    for (let index = first; index < SHARDS; index++) {
      const shard = this.#current?.shards[index] ?? EMPTY
      const from = after !== undefined && index === first ? format.seek(shard, after) : 0
      for (let at = from; at < shard.length; at += format.width) {
        const entry = format.entryAt(shard, at)
        if (after === undefined || !entry.name.equals(after)) yield entry
      }
    }
  }

  /** Begins to load the edition that the policy names, if that is a new one. */
  follow(): void {
    const id = this.#parts.policy.get(this.#name)
    if (typeof id !== 'string' || id === this.#named?.id) return
    if (!this.isUpToDate) this.#named?.watching.abort()
    const edition = { id, shards: Array(SHARDS).fill(undefined), watching: new AbortController() }
    this.#named = edition
    const parts = { ...this.#parts, onUnreachable: () => this.restore() }
    // A watch begins with a read. Reading all shards at once would move 30 MB for a million names,
    // and other requests would time out.
    void inParallel(edition.shards.keys(), (index) =>
      watch(parts, this.#keyOf(id, index), edition.watching.signal, (state) => {
        // Every edition but the first was written with all its shards. So a shard that is not found
        // there is unreachable, and must not be taken as empty.
        if (state.found || id === FIRST) this.#take(edition, index, valuesOf(state))
      })
    )
  }

  /**
   * Loads the named edition as this gateway has saved it. The watches add later changes once the
   * network is back.
   */
  async restore(): Promise<void> {
    const edition = this.#named
    if (edition === undefined || this.isUpToDate) return
    edition.restoring ??= inParallel(edition.shards.keys(), async (index) => {
      const saved = await this.#saved?.read(edition.id, index)
      // The node may have stored a change that the gateway had yet to save.
      const values = valuesOf(await ownCopy(this.#parts.node, this.#keyOf(edition.id, index)))
      if (saved !== undefined && saved.length % this.#format.width === 0) values.push(saved)
      if (values.length > 0) this.#take(edition, index, values)
    })
    await edition.restoring
  }

  async stop(): Promise<void> {
    this.#current?.watching.abort()
    this.#named?.watching.abort()
    await this.#saved?.settle()
  }

  /**
   * Lists the names until `until`, in seconds since 1970, or removes them if it is 0. Resolves when
   * that is durable and in force here.
   * @param names concatenated, each of the fixed width
   */
  async change(names: Buffer, until: number): Promise<void> {
    if (names.length === 0) return
    const { node, policy, now } = this.#parts
    await policy.read()
    if (policy.get(this.#name) === undefined) await policy.propose(this.#name, FIRST)
    const edition = await this.#load()
    const format = this.#format
    const changed = (await this.#split(names)).filter((shard) => shard.names().length > 0)
    await inParallel(changed, ({ index, names }) =>
      this.#writes[index]!.run(async () => {
        const key = this.#keyOf(edition.id, index)
        const read = await whileSlow(() => node.get(key))
        const before = this.#merged(edition.shards[index], valuesOf(read))
        // A name that was never listed needs no removal. Any other change is stamped later than the
        // entry that it replaces, so that it wins even if this clock is behind.
        const entries = names().flatMap((name) => {
          const found = format.find(before, name)
          if (found < 0 && until === 0) return []
          return {
            name,
            until,
            at: Math.max(now(), found < 0 ? 0 : format.entryAt(before, found).at + 1)
          }
        })
        const value = this.#checked(format.merge(before, format.of(entries)))
        await whileSlow(() => node.put(key, { value, context: read.context }))
        this.#take(edition, index, [value])
      })
    )
  }

  /**
   * Resolves when the list has exactly these names, durably and here. If it fails, the list is the
   * old one or the new one.
   * @param names as for `change`
   */
  async replace(names: Buffer): Promise<void> {
    const { node, policy, now, onFailure } = this.#parts
    const id = randomBytes(8).toString('hex')
    const at = now()
    const shards = await this.#split(names)
    const values: Buffer[] = []
    // A shard that is left behind only wastes space.
    const discard = (edition: string) =>
      inParallel(shards, ({ index }) => node.delete(this.#keyOf(edition, index))).catch(onFailure)
    try {
      await inParallel(shards, ({ index, names }) => {
        const value = this.#checked(
          this.#format.of(names().map((name) => ({ name, at, until: NEVER })))
        )
        values[index] = value
        return whileSlow(() => node.put(this.#keyOf(id, index), { value }))
      })
      await whileSlow(() => policy.read())
    } catch (error) {
      await discard(id)
      throw error
    }
    const before = policy.get(this.#name)
    await whileSlow(() => policy.write({ [this.#name]: id }))
    this.follow()
    if (this.#named?.id === id)
      for (const [index, value] of values.entries()) this.#take(this.#named, index, [value])
    if (typeof before === 'string') await discard(before)
  }

  /** Reads the shards of the named edition that its watches have not delivered yet. */
  async #load(): Promise<Edition> {
    this.follow()
    const edition = this.#named as Edition
    await inParallel(edition.shards.keys(), async (index) => {
      if (edition.shards[index] !== undefined) return
      const read = await whileSlow(() => this.#parts.node.get(this.#keyOf(edition.id, index)))
      const advice = 'try again, or replace the list'
      if (!read.found && edition.id !== FIRST)
        throw new HalleyError(
          'NO_REPLICA',
          `a part of the list "${this.#name}" was not found; ${advice}`
        )
      this.#take(edition, index, valuesOf(read))
    })
    return edition
  }

  /**
   * Merges stored values into a shard. Once the named edition has all its shards, it comes into
   * force.
   */
  #take(edition: Edition, index: number, values: readonly unknown[]): void {
    const before = edition.shards[index]
    const shard = this.#merged(before, values)
    if (shard === before) return
    edition.shards[index] = shard
    if (edition === this.#named && !edition.watching.signal.aborted)
      this.#saved?.save(edition.id, index, shard)
    if (edition === this.#named && !this.isUpToDate && !edition.shards.includes(undefined)) {
      this.#current?.watching.abort()
      this.#current = edition
    }
    if (edition === this.#current) this.#parts.onChange()
  }

  #merged(shard: Buffer | undefined, values: readonly unknown[]): Buffer {
    return values.reduce<Buffer>(
      (merged, value) => this.#format.merge(merged, value),
      shard ?? EMPTY
    )
  }

  /**
   * Sorts names into their shards. `names` creates the buffers of one shard on demand, because a
   * million of them would take 100 MB.
   */
  async #split(names: Buffer): Promise<{ index: number; names(): Buffer[] }[]> {
    const { nameBytes } = this.#format
    const offsets = Array.from({ length: SHARDS }, (): number[] => [])
    for (let at = 0, count = 1; at < names.length; at += nameBytes, count++) {
      offsets[shardOf(names.subarray(at, at + nameBytes))]!.push(at)
      if (count % 50_000 === 0) await setImmediate()
    }
    return offsets.map((all, index) => ({
      index,
      names: () => all.map((at) => names.subarray(at, at + nameBytes))
    }))
  }

  #checked(shard: Buffer): Buffer {
    // The 16 bytes leave room for the encoding of the value.
    if (shard.length < PLAIN_VALUE_BYTES - 16) return shard
    throw invalid(`the list "${this.#name}" is full; removed entries count until it is replaced`)
  }

  #keyOf(edition: string, index: number): string {
    return `${TRACKER_PREFIX}${this.#name}/${edition}/${index}`
  }
}

interface WatchParts extends Pick<ListParts, 'node' | 'onFailure'> {
  /** Called if the first read fails, after the node's own copy was passed on. */
  onUnreachable?(): Promise<unknown>
}

/**
 * Passes on each state of an object, until the signal aborts. Resolves when the first read has
 * ended, and never rejects.
 */
export function watch(
  { node, onFailure, onUnreachable }: WatchParts,
  key: string,
  signal: AbortSignal,
  onState: (state: GetResult) => void
): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  let hasState = false
  const take = (state: GetResult | undefined) => {
    if (state === undefined) return
    hasState = true
    onState(state)
  }
  // A gateway that starts without a quorum continues from what its node has stored.
  const fail = async () => {
    onFailure()
    if (!hasState && !signal.aborted)
      await ownCopy(node, key).then(take).then(onUnreachable).catch(onFailure)
  }
  const follow = async () => {
    while (!signal.aborted) {
      try {
        for await (const state of node.watch(key, { signal })) {
          if (state.error === undefined) take(state)
          else await fail()
          resolve()
        }
      } catch {
        await fail()
      }
      resolve()
      // A node that has too many watchers ends a new watch.
      await setTimeout(RETRY_MS, undefined, { ref: false })
    }
  }
  void follow().then(resolve)
  return promise
}

/**
 * The shard of a name. Names may differ only in their last bytes, so all bytes are hashed (FNV-1a).
 * The highest six bits select one of the 64 shards.
 */
function shardOf(name: Uint8Array): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name[at]!, 0x01000193)
  return Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d) >>> 26
}
