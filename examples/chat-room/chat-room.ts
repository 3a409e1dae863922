// A chat room that keeps its latest messages. Its onMerge makes the class always-writable: both
// sides of a partition keep talking.
import { comet, Refusal, type Sibling } from 'halley-dht/object'

interface Message {
  /**
   * The user, and an id that the client chose at random. So a retry adds nothing, and nobody can
   * replace another user's message.
   */
  key: string
  name: string
  text: string
  user: string
  at: number
}

// Two versions of a full room have to fit into the limits of one onMerge.
const KEPT = 50 // messages
const CHARACTERS = 6_000 // in all of them together

export default class ChatRoom {
  messages: Message[] = []

  read() {
    return this.messages.map(({ name, text, at }) => ({ name, text, at }))
  }

  say(id: string, name: string, text: string) {
    const { user = '' } = comet.caller
    const key = `${user} ${id}`
    if (!fits(id, 40) || !fits(name, 40) || !fits(text, 1_000))
      throw new Refusal(
        'MESSAGE_INVALID',
        'an id or a name has 1 to 40 characters, and a text 1 to 1,000'
      )
    if (this.messages.some((message) => message.key === key)) return
    if (
      this.messages.some((message) => message.name.trim() === name.trim() && message.user !== user)
    )
      throw new Refusal('NAME_TAKEN', `another user has the name ${name}`)
    this.messages = latest([...this.messages, { key, name, text, user, at: Date.now() }])
  }

  onMerge(siblings: Sibling<ChatRoom>[]) {
    const all = new Map<string, Message>()
    for (const { state } of siblings)
      for (const message of state.messages) all.set(message.key, message)
    this.messages = latest([...all.values()])
  }
}

function fits(text: string, max: number): boolean {
  return text.trim() !== '' && text.length <= max
}

/** The latest messages that fit, in order. */
function latest(messages: Message[]): Message[] {
  const kept = messages.sort((a, b) => a.at - b.at || (a.key < b.key ? -1 : 1)).slice(-KEPT)
  let characters = kept.reduce((sum, { name, text }) => sum + name.length + text.length, 0)
  while (characters > CHARACTERS) {
    const { name, text } = kept.shift() as Message
    characters -= name.length + text.length
  }
  return kept
}
