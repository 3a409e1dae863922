// A board of notes. Each id, such as "lobby", names an instance of its own. The fields are its
// state, and the public methods its interface.
import { comet, Refusal } from 'halley-dht/object'

interface Note {
  id: string
  text: string
  author: string
}

export default class Board {
  notes: Note[] = []

  list() {
    return this.notes.map(({ id, text, author }) => ({
      id,
      text,
      isMine: author === comet.caller.user
    }))
  }

  post(text: string) {
    const author = comet.caller.user
    if (author === undefined) throw new Refusal('ANONYMOUS', 'only users may post')
    if (text.trim() === '' || text.length > 200)
      throw new Refusal('BAD_TEXT', 'a note has 1 to 200 characters')
    const id = crypto.randomUUID()
    // The state of an instance is limited, so the oldest notes go.
    this.notes = [...this.notes, { id, text, author }].slice(-50)
    console.log('posted', text)
    return id
  }

  remove(id: string) {
    const note = this.notes.find((one) => one.id === id)
    if (note && note.author !== comet.caller.user)
      throw new Refusal('NOT_YOURS', 'only its author may remove a note')
    this.notes = this.notes.filter((one) => one !== note)
  }
}
