// The feed: a numbered list of entries from which a private tracker's web site learns what each
// user has uploaded, downloaded and seeded of each torrent. An entry takes two steps:
//
// 1. It is written to the ledger (../ledger/ledger.ts) together with the client's report that
//    caused it. So a crash keeps both or neither, and an announcement never waits for a majority.
//    Each start of a gateway has a random id, called its source, and numbers its own entries.
// 2. It is published: appended to an ordered object (feed.aso.js). That object gives the entry its
//    position in the feed, and accepts each number of a source only once. Every gateway has all
//    entries in its ledger, so any gateway can publish the entries of one that has crashed.
import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { TRACKER_PREFIX } from '@halley/model'
import type { HalleyNode, Value } from 'halley'
import { hasCode, invalid } from '../errors.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { NEVER, Table } from '../ledger/table.ts'
import { KEY_BYTES, keyBytes, keyText } from '../policy/keys.ts'
import { Serial } from '../shared-map.ts'
import { type Totals, totalsAt, writeTotals } from '../table/sessions.ts'

/**
 * The amounts are increases. A negative amount corrects an increase that two gateways have both
 * credited.
 */
export interface FeedEntry {
  /** 1 for the first entry of the feed, and one more for each. */
  readonly position: number
  /** Milliseconds since 1970. */
  readonly at: number
  readonly key: string
  readonly infoHash: string
  readonly uploaded: number
  readonly downloaded: number
  readonly seedingSeconds: number
  readonly completed: number
}

export interface FeedPage {
  readonly entries: FeedEntry[]
  /** The `after` of the next page. */
  readonly next: number
}

export type FeedStore = Pick<HalleyNode['ordered'], 'deploy' | 'put' | 'rows'>

const KEY = `${TRACKER_PREFIX}feed`
const BATCH_PREFIX = 'batch/'

/** Byte offsets in the record of an entry. Its key is the source (8 bytes) and its number there. */
const ENTRY = {
  number: 8,
  at: 14,
  infoHash: 20,
  bytes: 40,
  seeding: 56,
  key: 72,
  expiry: 72 + KEY_BYTES
} as const
const ENTRY_BYTES = ENTRY.expiry - ENTRY.at

/** Entries in a batch. Even if they cannot be compressed, they fit into a row of 64 KiB. */
const BATCH_ENTRIES = 500
/**
 * The size of the feed beyond which its oldest batches are deleted: half of what the rows of an
 * object may take.
 */
const KEPT_BYTES = 512 * 1_024 * 1_024
/** Entries that wait to be published: 150 bytes each. */
const MAX_UNPUBLISHED = 4_000_000

export class Feed {
  readonly #ledger: Ledger
  readonly #store: FeedStore
  readonly #keptBytes: number
  readonly #entries: Entries
  readonly #source = randomBytes(ENTRY.number).toString('hex')
  readonly #publishing = new Serial()
  #written = 0

  constructor(ledger: Ledger, store: FeedStore, keptBytes = KEPT_BYTES) {
    this.#ledger = ledger
    this.#store = store
    this.#keptBytes = keptBytes
    this.#entries = ledger.add(new Entries())
  }

  get isFull(): boolean {
    return this.#entries.size >= MAX_UNPUBLISHED
  }

  get hasUnpublished(): boolean {
    return this.#entries.sources.values().some(({ published, last }) => published < last)
  }

  /** Call this only within `Ledger.commit`. @param seeding seconds, and completed downloads */
  add(key: string, infoHash: Uint8Array, bytes: Totals, seeding: Totals): void {
    const { draft } = this.#entries
    draft.write(this.#source, 'hex')
    draft.writeUIntBE(++this.#written, ENTRY.number, 6)
    draft.writeUIntBE(this.#ledger.now, ENTRY.at, 6)
    draft.set(infoHash, ENTRY.infoHash)
    writeTotals(bytes, draft, ENTRY.bytes)
    writeTotals(seeding, draft, ENTRY.seeding)
    draft.set(keyBytes(key), ENTRY.key)
    draft.writeUInt32BE(NEVER, ENTRY.expiry)
    this.#ledger.write(this.#entries)
  }

  /**
   * Publishes the entries of all gateways.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE, and HalleyError
   */
  publish(): Promise<void> {
    return this.#publishing.run(async () => {
      // Only durable entries are published. If a crash lost an entry that was already published,
      // its client would be credited again.
      let durable: (readonly [string, number])[] = []
      await this.#ledger.commit(() => {
        durable = [...this.#entries.sources].map(([source, { last }]) => [source, last])
      })
      for (const [source, last] of durable) await this.#publish(source, last)
    })
  }

  /**
   * @param after a position; without it, the page begins with the oldest entry that is kept
   * @throws ModelError REQUEST_INVALID
   */
  async read(after: number | undefined, limit: number): Promise<FeedPage> {
    await this.publish()
    const entries: FeedEntry[] = []
    // The batch that holds `after` itself is read too. It shows that the feed has got that far.
    let hasReachedAfter = after === undefined || after <= 0
    let next = after
    for await (const entry of this.#from(after ?? 0)) {
      // `next` is the position of the last entry that the reader has. A jump beyond it means that
      // the oldest batches were deleted.
      next ??= entry.position - 1
      if (entry.position > next + 1)
        throw invalid(
          `the entries after ${next} are no longer kept; continue after ${entry.position - 1}`
        )
      hasReachedAfter ||= entry.position === after
      if (entry.position <= next) continue
      next = entry.position
      if (entries.push(entry) === limit) break
    }
    if (entries.length === 0 && !hasReachedAfter)
      throw invalid(`the feed has no entry ${after}; was the network restored from a backup?`)
    return { entries, next: next ?? 0 }
  }

  /**
   * The entries of the batch that holds this position, and all later ones. A batch is a row, named
   * by the position of its last entry.
   */
  async *#from(position: number): AsyncGenerator<FeedEntry> {
    const range = { prefix: BATCH_PREFIX, start: BATCH_PREFIX + String(position).padStart(16, '0') }
    for (let after: string | undefined; ;) {
      const page = await this.#store
        .rows(KEY, { ...range, ...(after && { after }) })
        .catch(unlessAbsent)
      for (const { key, value } of page?.rows ?? []) {
        const bytes = inflateRawSync(value as Uint8Array, {
          maxOutputLength: BATCH_ENTRIES * ENTRY_BYTES
        })
        // The row is named by its last entry, so this is the position before its first one.
        let position = Number(key.slice(BATCH_PREFIX.length)) - bytes.length / ENTRY_BYTES
        for (let at = 0; at < bytes.length; at += ENTRY_BYTES)
          yield entryAt(bytes, at - ENTRY.at, ++position)
      }
      after = page?.next
      if (after === undefined) return
    }
  }

  /** Publishes the entries of one source, up to the number `last`. */
  async #publish(source: string, last: number): Promise<void> {
    const progress = this.#entries.sources.get(source) as Progress
    if (progress.published >= last) return
    for (let after = await this.#send({ source }); ;) {
      // `after` is the source's last number that the object has. It can be lower than a number that
      // the object has confirmed before, but only if the object was restored from a backup.
      progress.published = Math.max(progress.published, after)
      const records = this.#entries.batch(source, progress.published, last)
      const count = records.length / ENTRY_BYTES
      if (count === 0) return
      const entries = new Uint8Array(deflateRawSync(records))
      const batch = {
        after,
        last: progress.published + count,
        count,
        entries,
        keptBytes: this.#keptBytes
      }
      after = await this.#send({ source, batch })
    }
  }

  /**
   * Appends a batch to the feed's object. Without a batch, this only asks how far the source has
   * got. Deploys the object at first use.
   * @returns the number of the source's last entry in the feed
   */
  async #send(value: Value & {}): Promise<number> {
    const put = () => this.#store.put(KEY, { value, update: true })
    const answer = await put().catch(unlessAbsent)
    if (answer !== undefined) return answer.value as number
    const code = await readFile(new URL('./feed.aso.js', import.meta.url), 'utf8')
    // The deploy may be refused because another gateway was first.
    const [deployed] = await Promise.allSettled([this.#store.deploy(KEY, { code })])
    const again = await put().catch((error) => {
      throw deployed.status === 'rejected' ? deployed.reason : error
    })
    return again.value as number
  }
}

/** The numbers of a source's last entry, and of its last one that is known to be in the feed. */
interface Progress {
  last: number
  published: number
}

/**
 * The entries in the ledger. One expires as soon as it is known to be published. A `row` is a
 * record's offset in `bytes`, or 0 for none. A new record is assembled in `draft`, which
 * `Ledger.write` stores. The table calls `tally` for each record that comes or goes, from any
 * gateway.
 */
class Entries extends Table {
  readonly sources = new Map<string, Progress>()

  constructor() {
    super({ type: 6, keyBytes: ENTRY.at, recordBytes: ENTRY.expiry + 4 })
  }

  /**
   * Consecutive entries of a source after a number, without their keys. They end where a page of a
   * log could not be read yet.
   */
  batch(source: string, after: number, last: number): Buffer {
    const key = Buffer.alloc(ENTRY.at, source, 'hex')
    const records: Buffer[] = []
    for (let number = after + 1; number <= Math.min(last, after + BATCH_ENTRIES); number++) {
      key.writeUIntBE(number, ENTRY.number, 6)
      const row = this.find(key)
      if (row === 0) break
      records.push(this.bytes.subarray(row + ENTRY.at, row + ENTRY.expiry))
    }
    return Buffer.concat(records)
  }

  override expiryOf(row: number): number {
    return this.#numberOf(row) <= this.#progressOf(row).published ? 0 : NEVER
  }

  protected override tally(row: number): void {
    const progress = this.#progressOf(row)
    progress.last = Math.max(progress.last, this.#numberOf(row))
  }

  #numberOf(row: number): number {
    return this.bytes.readUIntBE(row + ENTRY.number, 6)
  }

  #progressOf(row: number): Progress {
    const source = this.bytes.toString('hex', row, row + ENTRY.number)
    const progress = this.sources.get(source) ?? { last: 0, published: 0 }
    this.sources.set(source, progress)
    return progress
  }
}

/**
 * Decodes one entry of a batch.
 * @param record the offset at which the entry's whole record would begin. It may be negative,
 *   because a batch omits the key at the start of each record
 */
function entryAt(bytes: Buffer, record: number, position: number): FeedEntry {
  const [uploaded, downloaded] = totalsAt(bytes, record + ENTRY.bytes)
  const [seedingSeconds, completed] = totalsAt(bytes, record + ENTRY.seeding)
  return {
    position,
    at: bytes.readUIntBE(record + ENTRY.at, 6),
    key: keyText(bytes.subarray(record + ENTRY.key, record + ENTRY.expiry)),
    infoHash: bytes.toString('hex', record + ENTRY.infoHash, record + ENTRY.bytes),
    ...{ uploaded, downloaded, seedingSeconds, completed }
  }
}

function unlessAbsent(error: unknown): undefined {
  if (hasCode(error, 'NOT_FOUND')) return undefined
  throw error
}
