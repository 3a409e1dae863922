// A chat room. Its state is the list of the latest messages, which clients get and watch.
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

interface Message {
  /** Chosen at random by the client, so that a retried put is idempotent. */
  id: string
  name: string
  text: string
  /** Public key of the user who said it, if the client has signed it. */
  user?: string
  at: number
}

interface Room {
  messages: Message[]
}

/** What clients put. They can send anything, so it is checked. */
type Said = { id?: unknown; name?: unknown; text?: unknown } | null

// Two versions of a full room have to fit into the limits of one onMerge.
const KEPT = 50 // messages
const CHARACTERS = 6_000 // in all of them together

export default {
  messages: [],

  onUpdate(said, { user }) {
    const { id, name, text } = said ?? {}
    if (!isText(id, 40) || !isText(name, 40) || !isText(text, 1_000)) return null
    if (this.messages.some((message) => message.id === id && message.user === user)) return this
    // Prevent impersonation: a name belongs to the user who has messages under it.
    if (this.messages.some((message) => message.name.trim() === name.trim() && message.user !== user))
      return null
    const message = { id, name, text, ...(user === undefined ? {} : { user }), at: comet.getSystemTime() }
    this.messages = latest([...this.messages, message])
    return this
  },

  onMerge(siblings) {
    const all = new Map<string, Message>()
    for (const { state } of siblings) for (const message of state.messages) all.set(keyOf(message), message)
    this.messages = latest([...all.values()])
    return this
  },

  onDelete() {
    return false
  }
} satisfies ActiveObject<Room, unknown, Said>

function isText(thing: unknown, most: number): thing is string {
  return typeof thing === 'string' && thing.trim() !== '' && thing.length <= most
}

/** Ids are scoped to a user, so that nobody can replace another user's message. */
function keyOf({ id, user = '' }: Message): string {
  return `${user} ${id}`
}

/** The latest messages that fit, in order. */
function latest(messages: Message[]): Message[] {
  const kept = messages.sort((a, b) => a.at - b.at || (keyOf(a) < keyOf(b) ? -1 : 1)).slice(-KEPT)
  let characters = kept.reduce((sum, { name, text }) => sum + name.length + text.length, 0)
  while (characters > CHARACTERS) {
    const { name, text } = kept.shift() as Message
    characters -= name.length + text.length
  }
  return kept
}
