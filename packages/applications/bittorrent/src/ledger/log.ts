// The log of one gateway's changes (ledger.ts), stored as plain values in Halley. Only that gateway
// writes it, and all others read it. Each start of a gateway begins a new log, under a new random
// id (RUN).
//
//   log/RUN          the head: how many pages there are, and the records after the last page (the
//                    tail)
//   log/RUN/0/7      page 7 of an even generation
//
// A record is its type (1 byte), its length (2), and its bytes. A compaction begins a new
// generation of pages, appends the records that are still needed, and then drops the previous
// generation. Even and odd generations have separate keys, and each overwrites the pages of the one
// before last. So a compaction deletes no key, and leaves no tombstones.
import {
  type Coordinate,
  EMPTY_VECTOR,
  encodeContext,
  isPlainObject,
  TRACKER_PREFIX
} from '@halley/model'
import type { GetResult, HalleyNode, Value } from 'halley'
import { whileBusy } from '../busy.ts'
import { hasCode } from '../errors.ts'
import { inParallel, valuesOf } from '../shared-map.ts'
import { MAX_PAGES, PAGE_BYTES, TAIL_BYTES } from './limits.ts'
import { copy } from './rows.ts'

export type LogNode = Pick<HalleyNode, 'get' | 'put' | 'delete' | 'coordinates'>

interface Head {
  /**
   * Grows with each write, so that readers can pick the latest head. A write that failed may still
   * appear, as a sibling.
   */
  readonly serial: number
  readonly generation: number
  readonly pages: number
  /** Pages of the previous generation. It is 0 once the compaction has ended. */
  readonly older: number
  /** The most pages that a generation has had, which tells how many keys to delete with the log. */
  readonly most: number
  readonly tail: Uint8Array
  /** The gateway's network coordinates. */
  readonly place?: Coordinate
}

interface Page {
  readonly generation: number
  readonly index: number
  readonly records: Uint8Array
}

/** Bytes in front of each record: its type and its length. */
const FRAME_BYTES = 3
/**
 * Marks a key whose context has to be read again, because a put failed and may have left a version.
 */
const UNKNOWN = Symbol()

export class LogWriter {
  /** Bytes that were appended in this generation. */
  bytes = 0
  /** Whether there are changes that are not durable. */
  isDirty = false
  readonly #node: LogNode
  readonly #run: string
  readonly #head = { serial: 0, generation: 0, pages: 0, older: 0, most: 0 }
  readonly #tail = Buffer.alloc(PAGE_BYTES)
  #tailBytes = 0
  readonly #unwritten = new Set<Page>()
  /** The context of the last write of each key, with which the next put replaces that version. */
  readonly #contexts = new Map<string, string | typeof UNKNOWN>()

  constructor(node: LogNode, run: string) {
    this.#node = node
    this.#run = run
  }

  /** Whether records fill a page that is not durable. */
  get hasFullPage(): boolean {
    return this.#unwritten.size > 0
  }

  /** @param length below 65,536 */
  append(type: number, source: Uint8Array, from: number, length: number): void {
    if (this.#tailBytes + FRAME_BYTES + length > PAGE_BYTES) this.#seal()
    const at = this.#tailBytes
    this.#tail[at] = type
    this.#tail.writeUInt16BE(length, at + 1)
    copy(source, from, this.#tail, at + FRAME_BYTES, length)
    this.#tailBytes += FRAME_BYTES + length
    this.bytes += FRAME_BYTES + length
    this.isDirty = true
  }

  /**
   * Begins a new generation. The end of the previous compaction has to be durable by now, because
   * the new generation overwrites the pages that it dropped.
   */
  beginCompaction(): void {
    this.#seal()
    const head = this.#head
    Object.assign(head, { generation: head.generation + 1, older: head.pages, pages: 0 })
    this.bytes = 0
  }

  endCompaction(): void {
    if (this.#head.older > 0) this.isDirty = true
    this.#head.older = 0
  }

  /** Resolves when the records so far are durable. After a failure it can be called again. */
  async flush(): Promise<void> {
    if (this.#tailBytes >= TAIL_BYTES) this.#seal()
    // Records that are appended meanwhile may fill another page, which has to be written before the
    // head counts it.
    while (this.#unwritten.size > 0)
      await inParallel([...this.#unwritten], async (page) => {
        await this.#store(pageKey(this.#run, page.generation, page.index), page)
        this.#unwritten.delete(page)
      })
    this.#head.serial++
    const { bytes } = this
    const place = this.#node.coordinates()
    const head = { ...this.#head, tail: this.#records(), ...(place && { place }) }
    await whileBusy(() => this.#store(headKey(this.#run), head))
    // The log is still dirty if records were appended during the write.
    this.isDirty = this.bytes !== bytes
  }

  // Each put has a context, if only an empty one. Without one, a put that arrives late would
  // replace a later version, and puts would fail for seconds while nodes disagree on who
  // coordinates the key.
  async #store(key: string, part: Head | Page): Promise<void> {
    const known = this.#contexts.get(key)
    const seen = known === UNKNOWN ? await this.#readContext(key) : known
    const context = seen ?? encodeContext(key, EMPTY_VECTOR)
    this.#contexts.set(key, UNKNOWN)
    const result = await this.#node.put(key, { value: part as unknown as Value, context })
    // If the put has left siblings, the context stays UNKNOWN. The next put then reads one that
    // covers them all.
    if (result.concurrent === undefined) this.#contexts.set(key, result.context)
  }

  async #readContext(key: string): Promise<string | undefined> {
    try {
      return (await this.#node.get(key)).context
    } catch (error) {
      // The minority side of a partition cannot confirm that a key is unused. The put is then made
      // with an empty context. That may add a sibling, and readers take the latest version.
      if (hasCode(error, 'READ_QUORUM_UNMET')) return undefined
      throw error
    }
  }

  /** Turns the tail into a page. */
  #seal(): void {
    if (this.#tailBytes === 0) return
    const head = this.#head
    this.#unwritten.add({
      generation: head.generation,
      index: head.pages++,
      records: this.#records()
    })
    head.most = Math.max(head.most, head.pages)
    this.#tailBytes = 0
  }

  #records(): Uint8Array {
    return new Uint8Array(this.#tail.subarray(0, this.#tailBytes))
  }
}

export type OnRecord = (type: number, source: Buffer, at: number, length: number) => void

type ReaderNode = { get(key: string): Promise<GetResult | undefined> }

export class LogReader {
  /** Whether the last read found the head and all pages. */
  isComplete = false
  head: Head | undefined
  readonly #node: ReaderNode
  readonly #run: string
  readonly #onRecord: OnRecord
  readonly #progress = new Map<number, Progress>()
  #reading: Promise<void> | undefined

  constructor(node: ReaderNode, run: string, onRecord: OnRecord) {
    this.#node = node
    this.#run = run
    this.#onRecord = onRecord
  }

  /**
   * Passes on the records that are new, in any order. A page that is missing is tried again by the
   * next read.
   */
  read(): Promise<void> {
    this.#reading ??= this.#read().finally(() => {
      this.#reading = undefined
    })
    return this.#reading
  }

  async delete(node: LogNode): Promise<void> {
    const pages = Array.from({ length: this.head?.most ?? 0 }, (_, index) => index)
    const keys = [0, 1].flatMap((half) => pages.map((index) => pageKey(this.#run, half, index)))
    await inParallel([...keys, headKey(this.#run)], (key) => node.delete(key))
  }

  async #read(): Promise<void> {
    this.isComplete = false
    for (const value of valuesOf(await this.#node.get(headKey(this.#run))))
      if (isHead(value) && value.serial > (this.head?.serial ?? 0)) this.head = value
    if (this.head === undefined) return
    const { generation, pages, older, tail } = this.head
    // A reader needs only the current generation and the previous one.
    for (const known of this.#progress.keys())
      if (known < generation - 1) this.#progress.delete(known)
    // The tail is the beginning of the next page.
    this.#take({ generation, index: pages, records: tail })
    const hasOlder = await this.#readPages(generation - 1, older)
    this.isComplete = (await this.#readPages(generation, pages)) && hasOlder
  }

  /** @returns whether all were found */
  async #readPages(generation: number, pages: number): Promise<boolean> {
    const progress = this.#progressOf(generation)
    const { missing, taken } = progress
    while (progress.pages < pages) missing.add(progress.pages++)
    if (pages === 0) return true
    await inParallel([...missing], async (index) => {
      const values: unknown[] = valuesOf(
        await this.#node.get(pageKey(this.#run, generation, index))
      )
      const page = values
        .filter(isPage)
        .find((one) => one.generation === generation && one.index === index)
      if (page === undefined) return
      this.#take(page)
      missing.delete(index)
      taken.delete(index)
    })
    return missing.size === 0
  }

  /** Passes on the records of a page, except those that an earlier read has passed on. */
  #take({ generation, index, records }: Page): void {
    const { taken } = this.#progressOf(generation)
    const source = Buffer.from(records.buffer, records.byteOffset, records.length)
    let at = taken.get(index) ?? 0
    while (at + FRAME_BYTES <= source.length) {
      const length = source.readUInt16BE(at + 1)
      if (at + FRAME_BYTES + length > source.length) break
      this.#onRecord(source[at]!, source, at + FRAME_BYTES, length)
      at += FRAME_BYTES + length
    }
    taken.set(index, at)
  }

  #progressOf(generation: number): Progress {
    const progress = this.#progress.get(generation) ?? {
      pages: 0,
      missing: new Set(),
      taken: new Map()
    }
    this.#progress.set(generation, progress)
    return progress
  }
}

/** How far a generation was read. */
interface Progress {
  /** Pages that are known to exist. */
  pages: number
  readonly missing: Set<number>
  /** Bytes of a page that were passed on while it was the tail. */
  readonly taken: Map<number, number>
}

function headKey(run: string): string {
  return `${TRACKER_PREFIX}log/${run}`
}

function pageKey(run: string, generation: number, index: number): string {
  return `${headKey(run)}/${generation % 2}/${index}`
}

function isHead(value: unknown): value is Head {
  if (!isPlainObject(value)) return false
  const { serial, generation, pages, older, most, tail } = value as Partial<Head>
  const isPages = (count = -1) => Number.isInteger(count) && count >= 0 && count <= MAX_PAGES
  return (
    [serial, generation].every(Number.isSafeInteger) &&
    [pages, older, most].every(isPages) &&
    tail instanceof Uint8Array
  )
}

function isPage(value: unknown): value is Page {
  return isPlainObject(value) && (value as Partial<Page>).records instanceof Uint8Array
}
