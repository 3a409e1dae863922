// A session is one sender's series of numbered requests (dht/model/src/requests/sessions.ts). This
// file keeps their responses until the sender has them. receipts.ts uses it in place of one receipt
// for each request. Each request carries a mark: the sender needs no response below that number.
//
// The responses that one entry gives to a session form a page, which also has the session's mark. A
// page is stored in a numbered slot, and the next page replaces one whose responses are all below
// the mark:
//
//   slot 0   mark 0, responses 0 1 2   ──►   mark 3, responses 5 6; number 2 is refused from now on
//   slot 1   mark 0, responses 3 4           (unchanged)
//
// So one change drops responses and stores the mark that refuses their numbers. A busy session
// rewrites a few keys, and removes none. Slots belong to a generation, a period of `receiptMs`, and
// expire with it like receipts. Only the current and the previous generation are read.
//
// A session that outgrows its slots continues with ordinary receipts. A page without responses
// records that, and is never replaced.

import { LruMap } from '@halley/basics'
import { type Caller, type Numbered, type Source, sourceOf } from '@halley/model'
import { type Change, numberKey } from '../disk/journal.ts'
import { Damaged } from '../disk/layout.ts'
import { hashedName, KEYS, PAGE } from './format.ts'
import { OVERHEAD_BYTES, type ReceiptRoom } from './receipt-room.ts'
import type { Readable } from './view.ts'

/**
 * The most slots and bytes that one session stores in a generation. A leader reads all of them at
 * the first request of the session.
 */
export const SESSION_SLOTS = 1_024
const SESSION_BYTES = 2 * 1024 * 1024

/**
 * The size of the cache of sessions, for all groups together, in items of about 100 bytes. An item
 * is a slot or a response, and a session itself counts as `SESSION_ITEMS`. A session that is not
 * cached is read from the state again.
 */
const CACHED_ITEMS = 500_000
const SESSION_ITEMS = 8

/** An upper bound on the encoded size of a page's mark, or of a response's number and length. */
const NUMBER_BYTES = 12

interface Page {
  readonly key: string
  /** Whether the page's slot is of the current generation. */
  readonly isReusable: boolean
  readonly numbers: number[]
  highest: number
  bytes: number
  /** Who has been charged for the bytes. Empty for a page of an earlier leader. */
  readonly charges: [Source, number][]
}

class Session {
  /** Requests with a lower number are refused. */
  mark = 0
  /** Some of its responses may be in ordinary receipts. */
  hasReceipts = false
  /**
   * Set if a page cannot be read. A missing response then does not prove that its request has not
   * run.
   */
  damage: Damaged | undefined
  readonly #view: Readable
  readonly #prefix: string
  readonly #pageOf = new Map<number, Page>()
  /** The pages with responses that may still be needed, oldest first. */
  readonly #needed: Page[] = []
  /** The pages whose responses are all below the mark, so that their slots can be reused. */
  readonly #free: Page[] = []
  #slots = 0
  #bytes = 0
  /** Whether the current generation has the page without responses. */
  #isOutgrown = false
  /** The page of the next entry, and its responses. */
  #open: Page | undefined
  readonly #answers: (readonly [number, Uint8Array])[] = []

  constructor(view: Readable, name: string, generation: number) {
    const hash = hashedName(name)
    this.#view = view
    this.#prefix = KEYS.receipt + numberKey(generation) + hash
    if (generation > 0) this.#load(KEYS.receipt + numberKey(generation - 1) + hash, false)
    this.#slots = this.#load(this.#prefix, true)
  }

  /** A measure of its memory. */
  get items(): number {
    return SESSION_ITEMS + this.#slots + this.#pageOf.size
  }

  has(number: number): boolean {
    return this.#pageOf.has(number)
  }

  /** @throws Damaged */
  answer(number: number): Uint8Array | undefined {
    const page = this.#pageOf.get(number)
    if (page === undefined) return undefined
    const answers =
      page === this.#open ? this.#answers : PAGE.decode(this.#view.read(page.key)).answers
    for (const [one, answer] of answers) if (one === number) return answer
    return undefined
  }

  /**
   * Adds a response to the page of the next log entry, which takes a free slot or else a new one.
   * `outgrown`: the session is full. `refused`: `room`, the node's disk quota for receipts, has too
   * little left for the caller's address. A deletion (`isForced`) is never refused.
   */
  add(
    { number, mark }: Numbered,
    answer: Uint8Array,
    { address }: Caller,
    room: ReceiptRoom,
    isForced: boolean
  ): 'added' | 'outgrown' | 'refused' {
    this.#advance(mark)
    const replaced = this.#open === undefined ? this.#free.at(-1) : undefined
    const key = this.#open?.key ?? replaced?.key ?? this.#prefix + slotKey(this.#slots)
    const bytes = NUMBER_BYTES + answer.length + (this.#open === undefined ? emptyBytes(key) : 0)
    const growth = bytes - (replaced?.bytes ?? 0)
    const hasSlot =
      this.#open !== undefined || replaced !== undefined || this.#slots < SESSION_SLOTS
    if (!hasSlot || this.#bytes + growth > SESSION_BYTES) return 'outgrown'
    if (!isForced && growth > 0 && !room.admits(address, growth, answer.length)) return 'refused'
    if (this.#open === undefined) {
      if (replaced === undefined) this.#slots++
      else room.release((this.#free.pop() as Page).bytes, replaced.charges)
      this.#open = replaced ?? newPage(key, true, 0)
      this.#open.highest = this.#open.bytes = 0
      this.#open.charges.length = 0
    }
    const page = this.#open
    const source = sourceOf(address)
    room.charge(source, bytes)
    this.#bytes += growth
    page.bytes += bytes
    const last = page.charges.at(-1)
    if (last?.[0] === source) last[1] += bytes
    else page.charges.push([source, bytes])
    this.#answers.push([number, answer])
    this.#index(page, number)
    return 'added'
  }

  /**
   * Called when a response goes into an ordinary receipt instead. Returns the change that stores
   * the page without responses, unless this generation has that page already.
   */
  outgrow(): Change[] {
    if (this.#isOutgrown) return []
    this.hasReceipts = this.#isOutgrown = true
    return [[this.#prefix + slotKey(this.#slots++), PAGE.encode({ mark: this.mark, answers: [] })]]
  }

  /** The change that stores the page of the next entry. */
  close(): Change | undefined {
    const page = this.#open
    if (page === undefined) return undefined
    const bytes = PAGE.encode({ mark: this.mark, answers: this.#answers })
    this.#answers.length = 0
    this.#open = undefined
    this.#needed.push(page)
    return [page.key, bytes]
  }

  #advance(mark: number): void {
    this.mark = Math.max(this.mark, mark)
    while ((this.#needed[0]?.highest ?? Number.POSITIVE_INFINITY) < this.mark) {
      const page = this.#needed.shift() as Page
      for (const number of page.numbers) this.#pageOf.delete(number)
      page.numbers.length = 0
      if (page.isReusable) this.#free.push(page)
    }
  }

  #index(page: Page, number: number): void {
    page.numbers.push(number)
    page.highest = Math.max(page.highest, number)
    this.#pageOf.set(number, page)
  }

  /**
   * Loads the pages of one generation, and returns the number of its slots. Slots are used from 0
   * upwards, so no scan is needed.
   */
  #load(prefix: string, isReusable: boolean): number {
    for (let slot = 0; ; slot++) {
      const key = prefix + slotKey(slot)
      const value = this.#view.read(key)
      if (value === undefined) {
        this.#needed.sort((a, b) => a.highest - b.highest)
        this.#advance(this.mark)
        return slot
      }
      try {
        this.#loadPage(newPage(key, isReusable, emptyBytes(key)), value)
      } catch (error) {
        if (!(error instanceof Damaged)) throw error
        this.damage = error
        this.hasReceipts = true
      }
    }
  }

  #loadPage(page: Page, value: Uint8Array): void {
    const { mark, answers } = PAGE.decode(value)
    this.mark = Math.max(this.mark, mark)
    if (answers.length === 0) {
      this.hasReceipts = true
      this.#isOutgrown ||= page.isReusable
      return
    }
    for (const [number, answer] of answers) {
      this.#index(page, number)
      page.bytes += NUMBER_BYTES + answer.length
    }
    if (page.isReusable) this.#bytes += page.bytes
    this.#needed.push(page)
  }
}

interface Cached {
  readonly session: Session
  /** The number of items when they were last counted. */
  items: number
  isChanging: boolean
}

/** The sessions that a leader has met lately. */
export class Sessions {
  readonly #view: Readable
  #cached = new LruMap<string, Cached>(Number.POSITIVE_INFINITY)
  #items = 0
  readonly #maxItems: number
  #generation = 0
  /**
   * The sessions with changes for the next entry. They must not be evicted before it is appended.
   */
  readonly #changing: Cached[] = []

  constructor(view: Readable, groups: number) {
    this.#view = view
    this.#maxItems = CACHED_ITEMS / groups
  }

  get(name: string): Session {
    const known = this.#cached.get(name)
    if (known !== undefined) return known.session
    if (!this.isChanging) this.#evict()
    const session = new Session(this.#view, name, this.#generation)
    this.#cached.set(name, { session, items: session.items, isChanging: false })
    this.#items += session.items
    return session
  }

  get isChanging(): boolean {
    return this.#changing.length > 0
  }

  /** The next entry changes the session that `get` has just returned. */
  changed(name: string): void {
    const cached = this.#cached.peek(name) as Cached
    if (!cached.isChanging) this.#changing.push(cached)
    cached.isChanging = true
  }

  /** Later pages belong to this generation. No session may have changes for the next entry. */
  enter(generation: number): void {
    if (generation === this.#generation) return
    this.#generation = generation
    this.#cached = new LruMap(Number.POSITIVE_INFINITY)
    this.#items = 0
  }

  /** Adds the pages of the next entry to its changes. */
  close(changes: Change[]): void {
    for (const cached of this.#changing) {
      const change = cached.session.close()
      if (change !== undefined) changes.push(change)
      this.#items += cached.session.items - cached.items
      cached.items = cached.session.items
      cached.isChanging = false
    }
    this.#changing.length = 0
    this.#evict()
  }

  #evict(): void {
    while (this.#items > this.#maxItems && this.#cached.size > 1)
      this.#items -= this.#cached.shift()?.[1].items ?? 0
  }
}

function newPage(key: string, isReusable: boolean, bytes: number): Page {
  return { key, isReusable, numbers: [], highest: 0, bytes, charges: [] }
}

function slotKey(slot: number): string {
  return String.fromCharCode(slot >> 8, slot & 255)
}

function emptyBytes(key: string): number {
  return key.length + OVERHEAD_BYTES + NUMBER_BYTES
}
