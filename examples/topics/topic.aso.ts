// A topic, holding its latest messages. Each message names its predecessors, so a subscriber that has one can be sent all that it missed,
// even after a partition.
//
// Older messages are shelved: a front end moves them into a separate value, a shelf, and the topic keeps its key. Scheduled messages are
// stored as separate values from the start, and a timer of the topic publishes them.
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

export interface Entry {
  /** The time in milliseconds as 8 base-36 digits, followed by the publisher's random suffix. So ids sort by time. */
  id: string
  /** Ids of the immediate predecessors: several after a partition. */
  after: string[]
  /** The message as JSON. Empty for a scheduled message, whose text is a separate value. */
  text: string
}

/** A scheduled message. */
export type Later = {
  /** When it is published, in ms. */
  at: number
  drawn: string
  /** The publisher's name for it. */
  name: string
}

export interface Topic {
  /** In the order of their ids. */
  entries: Entry[]
  /** Ids of the entries that have no successor. */
  latest: string[]
  /** Keys of the shelves with the preceding entries. Each shelf has the keys of the shelves before it. */
  shelves: string[]
  later: Later[]
}

/** Adds messages, replaces all entries with a shelf that holds them, or cancels the scheduled messages of a name and schedules others. */
export type Change =
  | { messages: { drawn: string; text: string }[] }
  | { shelf: string }
  | { cancel: string; later: Later[] }

// The merge of two full topics has to stay within the limits of one event.
const CHARACTERS = 12_000
const CHARACTERS_OF_ENTRY = 100
const LATER = 100
/** Nobody asks for messages that are older than 12 hours. */
const KEPT = '13h'

export default {
  entries: [],
  latest: [],
  shelves: [],
  later: [],

  /**
   * Answers with the ids of the added messages. Messages that do not fit until older ones are shelved are left out. For a scheduled
   * message, answers whether there was room.
   */
  onUpdate(change) {
    if ('cancel' in change) {
      this.later = this.later.filter(({ name }) => name !== change.cancel)
      const hasRoom = this.later.length < LATER
      if (hasRoom) this.later.push(...change.later)
      arm(this.later)
      comet.answer(hasRoom)
      return this
    }
    if ('shelf' in change) {
      this.entries = []
      this.shelves = [change.shelf]
      return this
    }
    const ids: string[] = []
    let characters = this.entries.reduce((sum, { text }) => sum + text.length + CHARACTERS_OF_ENTRY, 0)
    for (const { drawn, text } of change.messages) {
      const present = this.entries.find(({ id }) => id.slice(8) === drawn)
      if (present === undefined) {
        characters += text.length + CHARACTERS_OF_ENTRY
        if (this.entries.length > 0 && characters > CHARACTERS) break
        add(this, comet.getSystemTime(), drawn, text)
      }
      ids.push(present?.id ?? (this.latest[0] as string))
    }
    // A full topic stays as it is, so that a front end can replace what it has read.
    if (ids.length > 0) comet.setTimer('end', { after: KEPT })
    comet.answer(ids)
    return this
  },

  onMerge(siblings) {
    const entries = new Map<string, Entry>()
    const latest = new Set<string>()
    const shelves = new Set<string>()
    const later = new Map<string, Later>()
    for (const { state } of siblings) {
      for (const one of state.later) later.set(one.drawn, one)
      for (const entry of state.entries) entries.set(entry.id, entry)
      for (const id of state.latest) latest.add(id)
      for (const key of state.shelves) shelves.add(key)
    }
    this.entries = [...entries.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
    for (const { after } of this.entries) for (const id of after) latest.delete(id)
    this.latest = [...latest]
    this.shelves = [...shelves]
    for (const { id } of this.entries) later.delete(id.slice(8))
    this.later = [...later.values()]
    return this
  },

  onTimer({ name, due }) {
    if (name !== 'later' && this.later.length === 0) return comet.deleteSelf()
    comet.setTimer('end', { after: KEPT })
    const isDue = ({ at }: Later) => at <= Math.max(due, comet.getSystemTime())
    for (const { at, drawn } of this.later.filter(isDue).sort((a, b) => a.at - b.at)) add(this, at, drawn, '')
    this.later = this.later.filter((one) => !isDue(one))
    arm(this.later)
  },

  onDelete() {
    return false
  }
} satisfies ActiveObject<Topic, unknown, Change>

/** Publishes a message. Its id is higher than those of all earlier ones. */
function add(topic: Topic, time: number, drawn: string, text: string): void {
  const before = Math.max(0, ...topic.latest.map((id) => Number.parseInt(id.slice(0, 8), 36)))
  const id =
    Math.max(time, before + 1)
      .toString(36)
      .padStart(8, '0') + drawn
  topic.entries.push({ id, after: topic.latest, text })
  topic.latest = [id]
}

/** Sets the timer for the next scheduled message. */
function arm(later: readonly Later[]): void {
  if (later.length > 0) comet.setTimer('later', { at: Math.min(...later.map(({ at }) => at)) })
}
