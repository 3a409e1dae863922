// Topics in a Halley network: any node can publish messages and read them.
import { randomBytes } from 'node:crypto'
import { HalleyError, type HalleyNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { retried } from '../front-end.ts'
import type { Change, Entry, Topic } from './topic.aso.ts'

/** The retention time of messages. */
export const KEPT_MS = 12 * 3_600_000
/** After a partition of up to this long, each reader still gets everything that it missed. */
const SPLIT_MS = 3_600_000
/** The number of delivered ids that a reader remembers, to suppress duplicates. */
const REMEMBERED = 5_000
/** The maximum number of messages, and characters, in one batch. A topic accepts no more at a time. */
const BATCH_MESSAGES = 20
const BATCH_CHARACTERS = 12_000
/** The size of the cache of shelves and texts of scheduled messages, which readers share. */
const VALUES = 100
/** Messages that may wait to be published in one topic. */
const WAITING = 1_000

const code = await readObject(new URL('./topic.aso.ts', import.meta.url))

/** Which earlier messages a reader wants: all, none, the last one, those since a time (ms), or those after these ids. */
export type Since = 'all' | 'none' | 'latest' | number | readonly string[]

interface Shelf extends Pick<Topic, 'entries' | 'shelves'> {}

/** A message that is not published yet. */
interface Waiting extends PromiseWithResolvers<string> {
  readonly drawn: string
  readonly text: string
}

/** A batch of messages for a reader. */
export interface News {
  readonly entries: readonly Entry[]
  /** The ids from which the reader could resume, as of before these entries. */
  readonly latest: readonly string[]
}

export class Topics {
  readonly #node: Pick<HalleyNode, 'get' | 'put' | 'set' | 'watch'>
  readonly #values = new Map<string, Promise<unknown>>()
  readonly #waiting = new Map<string, Waiting[]>()

  constructor(node: Pick<HalleyNode, 'get' | 'put' | 'set' | 'watch'>) {
    this.#node = node
  }

  /** Publishes a message. Returns its id when it is durable. */
  publish(topic: string, text: string): Promise<string> {
    const key = keyOf(topic)
    // An unanswered attempt may have published the message, so all attempts use the same id suffix.
    const message = { drawn: randomBytes(4).toString('hex'), text, ...Promise.withResolvers<string>() }
    const waiting = this.#waiting.get(key)
    if (waiting?.length === WAITING)
      return Promise.reject(new HalleyError('BUDGET_EXCEEDED', 'too many messages'))
    if (waiting !== undefined) waiting.push(message)
    else {
      const first = [message]
      this.#waiting.set(key, first)
      void this.#publishAll(key, first)
    }
    return message.promise
  }

  /**
   * Schedules a message for a later time (ms), replacing scheduled messages with the same name.
   * @param name Default: its id
   * @returns the id that it will have, unless another message immediately precedes it
   */
  async publishLater(topic: string, text: string, at: number, name?: string): Promise<string> {
    const drawn = randomBytes(4).toString('hex')
    const id = idOf(at, drawn)
    const ttl = at - Date.now() + KEPT_MS + SPLIT_MS
    await retried(() => this.#node.set(laterKey(topic, drawn), text, { ttl }))
    const change = { cancel: name ?? id, later: [{ at, drawn, name: name ?? id }] }
    const hasRoom = await retried(() => this.#put(keyOf(topic), change))
    if (hasRoom !== true) throw new HalleyError('BUDGET_EXCEEDED', 'too many messages for later')
    return id
  }

  /** The scheduled messages. */
  async later(topic: string): Promise<Entry[]> {
    const { value } = await retried(() => this.#node.get<Topic>(keyOf(topic)))
    const later = value?.later ?? []
    const entries = later.map(({ at, drawn }) => ({ id: idOf(at, drawn), after: [], text: '' }))
    return this.#withTexts(topic, inOrder(entries))
  }

  /** Cancels the scheduled messages with this name. */
  async cancel(topic: string, name: string): Promise<void> {
    await retried(() => this.#put(keyOf(topic), { cancel: name, later: [] }))
  }

  /** Publishes a topic's queued messages in batches, until the queue is empty. */
  async #publishAll(key: string, waiting: Waiting[]): Promise<void> {
    while (waiting.length > 0) {
      let characters = 0
      const some = waiting.slice(0, BATCH_MESSAGES).filter(({ text }, at) => {
        characters += text.length
        return at === 0 || characters <= BATCH_CHARACTERS
      })
      const messages = some.map(({ drawn, text }) => ({ drawn, text }))
      try {
        const ids = (await retried(() => this.#put(key, { messages }))) as string[]
        for (const id of ids) some.shift()?.resolve(id)
        waiting.splice(0, ids.length)
        if (some.length > 0) await retried(() => this.#shelve(key))
      } catch (error) {
        // Only this batch fails. Later ones may still succeed.
        for (const { reject } of waiting.splice(0, some.length)) reject(error)
      }
    }
    this.#waiting.delete(key)
  }

  async #put(key: string, value: Change, ifMatch?: string): Promise<unknown> {
    const put = () => this.#node.put(key, { value, update: true, ...(ifMatch && { ifMatch }) })
    try {
      return (await put()).value
    } catch (error) {
      if ((error as HalleyError).code !== 'NOT_FOUND') throw error
      await unless('PRECONDITION_FAILED', this.#node.put(key, { code, ifAbsent: true }))
      return (await put()).value
    }
  }

  /** Moves the messages of a full topic to a shelf. */
  async #shelve(key: string): Promise<void> {
    const { value, context } = await this.#node.get<Topic>(key)
    if (value === undefined) return
    const shelf = `topics/shelf/${randomBytes(12).toString('base64url')}`
    const shelved: Shelf = { entries: value.entries, shelves: value.shelves }
    await this.#node.put(shelf, { value: shelved, ttl: KEPT_MS + SPLIT_MS })
    await unless('PRECONDITION_FAILED', this.#put(key, { shelf }, context))
  }

  /** Yields the missed messages, possibly none, and then each new message until the signal is aborted. */
  async *read(topic: string, since: Since, signal: AbortSignal): AsyncGenerator<News, void, void> {
    const had = new Set<string>()
    const shelves = new Set<string>()
    let isFirst = true
    for await (const { value, siblings, error } of this.#node.watch<Topic>(keyOf(topic), { signal })) {
      if (error !== undefined) continue
      const states = siblings?.map((sibling) => sibling.value) ?? (value === undefined ? [] : [value])
      const keys = states.flatMap((state) => state.shelves)
      if (isFirst && (since === 'none' || since === 'latest')) for (const key of keys) shelves.add(key)
      const older = await this.#shelved(keys, shelves, isFirst ? startOf(since) : 0)
      const entries = inOrder([...older, ...states.flatMap((state) => state.entries)])
      const missed = isFirst ? missedOf(entries, since) : entries
      const news = missed.filter(({ id }) => !had.has(suffixOf(id)))
      if (isFirst || news.length > 0)
        yield {
          entries: await this.#withTexts(topic, news),
          latest: isFirst ? latestOf(entries, new Set(missed)) : []
        }
      isFirst = false
      for (const { id } of entries) had.add(suffixOf(id))
      for (const drawn of had) {
        if (had.size <= REMEMBERED) break
        had.delete(drawn)
      }
    }
  }

  /** The entries of these shelves and of those before, without the shelves in `read`, and without those that are too old. */
  async #shelved(keys: readonly string[], read: Set<string>, start: number): Promise<Entry[]> {
    const entries: Entry[] = []
    const next = [...keys]
    for (let key = next.pop(); key !== undefined; key = next.pop()) {
      if (read.has(key)) continue
      read.add(key)
      const shelf = await this.#value<Shelf>(key, { entries: [], shelves: [] })
      entries.push(...shelf.entries)
      if (timeOf(shelf.entries.at(-1)?.id ?? '0') < start) for (const older of shelf.shelves) read.add(older)
      else next.push(...shelf.shelves)
    }
    return entries
  }

  /** Loads the texts of messages that were scheduled. */
  #withTexts(topic: string, entries: readonly Entry[]): Promise<Entry[]> {
    const textOf = ({ id, text }: Entry) =>
      text === '' ? this.#value(laterKey(topic, suffixOf(id)), '{}') : text
    return Promise.all(entries.map(async (entry) => ({ ...entry, text: await textOf(entry) })))
  }

  /** Reads an immutable value through the cache. @param absent the result if it has expired */
  #value<T>(key: string, absent: T): Promise<T> {
    const known = this.#values.get(key)
    if (known !== undefined) return known as Promise<T>
    for (const first of this.#values.keys()) if (this.#values.size >= VALUES) this.#values.delete(first)
    const value = retried(async () => (await this.#node.get<T>(key)).value ?? absent)
    this.#values.set(key, value)
    value.catch(() => this.#values.delete(key))
    return value
  }
}

/** When the message with this id was published, in ms. */
export function timeOf(id: string): number {
  return Number.parseInt(id.slice(0, 8), 36)
}

/** An id for a reader that has all messages up to this time. */
export function idAt(time: number): string {
  return idOf(time, 'zzzzzzzz')
}

function idOf(time: number, drawn: string): string {
  return time.toString(36).padStart(8, '0') + drawn
}

/** The publisher's random suffix. A message that a retry published twice has two ids with the same suffix. */
function suffixOf(id: string): string {
  return id.slice(8)
}

function keyOf(topic: string): string {
  return `topics/topic/${topic}`
}

function laterKey(topic: string, drawn: string): string {
  return `topics/later/${topic}/${drawn}`
}

/** Sorts by id, and removes duplicates. */
function inOrder(entries: readonly Entry[]): Entry[] {
  const sorted = entries.toSorted((a, b) => (a.id < b.id ? -1 : 1))
  return [...new Map(sorted.map((entry) => [entry.id, entry])).values()]
}

/** The time before which shelves hold nothing that the reader missed. */
function startOf(since: Since): number {
  if (since === 'all') return 0
  if (typeof since === 'number') return since
  return typeof since === 'string' ? Number.POSITIVE_INFINITY : Math.min(...since.map(timeOf)) - SPLIT_MS
}

function missedOf(entries: readonly Entry[], since: Since): readonly Entry[] {
  if (since === 'none') return []
  if (since === 'latest') return entries.slice(-1)
  if (since === 'all') return entries
  if (typeof since === 'number') return entries.filter(({ id }) => timeOf(id) >= since)
  const has = new Set(since)
  // These ids may be of other topics, or of messages that are gone.
  if (!entries.some(({ id }) => has.has(id))) {
    const last = since.toSorted().at(-1) ?? ''
    return entries.filter(({ id }) => id > last)
  }
  for (const { id, after } of entries.toReversed())
    if (has.has(id)) for (const before of after) has.add(before)
  const drawn = new Set(Array.from(has, suffixOf))
  return entries.filter(({ id }) => !drawn.has(suffixOf(id)))
}

/** Ids of the entries that the reader has, without those that another one of them names. */
function latestOf(entries: readonly Entry[], missed: ReadonlySet<Entry>): string[] {
  const present = entries.filter((entry) => !missed.has(entry))
  const named = new Set(present.flatMap(({ after }) => after))
  return present.map(({ id }) => id).filter((id) => !named.has(id))
}

/** Waits, and ignores this error. */
async function unless(code: string, done: Promise<unknown>): Promise<void> {
  await done.catch((error: HalleyError) => {
    if (error.code !== code) throw error
  })
}
