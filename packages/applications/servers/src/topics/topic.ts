// One topic of the application `topics`, as a class whose instances topics.ts calls. It has a row
// for each message of the last 12 hours, and for each scheduled message. A timer publishes a
// scheduled message when it is due.
import { comet, Refusal } from 'halley-dht/object'

export interface Entry {
  /**
   * The time in milliseconds as 8 base-36 digits, followed by the publisher's random suffix. So ids
   * sort by time.
   */
  id: string
  /** The message as JSON. */
  text: string
}

const messages = comet.rows.within<{ text: string }>('message/')
/** `name` is the publisher's name for the message, or else its id. */
const scheduled = comet.rows.within<{ text: string; name: string }>('later/')
const scheduledIds = comet.rows.within<string>('name/')

const KEPT_MS = 12 * 3_600_000
const SCHEDULED = 10_000
/** The largest messages take 24 KB. These keep an event within its limits. */
const PAGE = { rows: 40, characters: 24_000 }

export default class Topic {
  /** The id of the latest message. */
  last = ''
  /** The number of scheduled messages. */
  waiting = 0
  /** The topic has taken over all its messages of the earlier format (`adopt`). */
  isAdopted = false

  /** Returns the message's id. @param name cancels the scheduled message of that name */
  publish(suffix: string, text: string, name?: string) {
    if (name !== undefined) this.#cancel(name)
    return this.#add(comet.getSystemTime(), suffix, text)
  }

  /**
   * Replaces the scheduled message of that name. Returns the id that it will have, unless another
   * message immediately precedes it.
   */
  schedule(suffix: string, text: string, at: number, name?: string) {
    const id = digitsOf(at) + suffix
    this.#cancel(name ?? id)
    if (++this.waiting > SCHEDULED) throw new Refusal('TOPIC_FULL', 'too many messages for later')
    scheduled.put(id, { text, name: name ?? id })
    scheduledIds.put(name ?? id, id)
    this.#arm()
    return id
  }

  /** The next published messages, or scheduled ones. An empty page is the last one. */
  after(id: string, isScheduled = false) {
    return pageOf((isScheduled ? scheduled : messages).list({ after: id, limit: PAGE.rows }))
  }

  /** The last few messages. Subscribers watch this. */
  recent() {
    return pageOf(messages.list({ reverse: true, limit: 8 })).reverse()
  }

  /** Returns the ids that name messages of this topic. */
  known(ids: string[]) {
    return ids.filter((id) => messages.list({ start: id, limit: 1 })[0]?.key === id)
  }

  /**
   * Takes over a message of the earlier format (../old-data/topic-shelves.ts). A message with a
   * name is a scheduled one. A call without a message says that all have been taken over.
   */
  adopt(entry?: Entry, name?: string) {
    if (this.isAdopted) return
    if (entry === undefined) this.isAdopted = true
    // Another machine may have adopted it already, and the timer may have published it since.
    else if (name !== undefined && entry.id > this.last)
      this.schedule(entry.id.slice(8), entry.text, timeOf(entry.id), name)
    else {
      messages.put(entry.id, { text: entry.text })
      if (entry.id > this.last) this.last = entry.id
    }
  }

  onPut() {
    comet.setTimer('expire', { every: '1h' })
  }

  onTimer({ name }: { name: string }) {
    const now = comet.getSystemTime()
    if (name === 'publish') {
      for (const { key, value } of scheduled.list({
        end: digitsOf(now + 1),
        limit: PAGE.rows / 2
      })) {
        this.#cancel(value.name)
        this.#add(timeOf(key), key.slice(8), value.text)
      }
      return this.#arm()
    }
    const expired = messages.list({ end: digitsOf(now - KEPT_MS), limit: PAGE.rows })
    for (const { key } of expired) messages.delete(key)
    if (comet.rows.count() === 0) comet.deleteSelf()
    else if (expired.length === PAGE.rows) comet.setTimer('expire more', { after: '1s' })
  }

  onDelete() {
    return false
  }

  #add(time: number, suffix: string, text: string) {
    this.last = digitsOf(Math.max(time, timeOf(this.last) + 1)) + suffix
    messages.put(this.last, { text })
    return this.last
  }

  #cancel(name: string) {
    const id = scheduledIds.get(name)
    if (id === undefined) return
    scheduled.delete(id)
    scheduledIds.delete(name)
    this.waiting--
  }

  #arm() {
    const [next] = scheduled.list({ limit: 1 })
    if (next !== undefined) comet.setTimer('publish', { at: timeOf(next.key) })
  }
}

function pageOf(rows: readonly { key: string; value: { text: string } }[]): Entry[] {
  let characters = 0
  const entries = rows.map(({ key, value }) => ({ id: key, text: value.text }))
  return entries.filter(({ text }) => {
    characters += text.length
    return characters <= PAGE.characters
  })
}

function digitsOf(time: number): string {
  return time.toString(36).padStart(8, '0')
}

function timeOf(id: string): number {
  return Number.parseInt(id.slice(0, 8), 36) || 0
}
