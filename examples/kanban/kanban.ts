// A kanban board of any size. Its cards are rows, so an event costs the same with 20,000 cards as
// with ten.
import { comet, Refusal } from 'halley-dht/object'

export type Column = 'todo' | 'doing' | 'done'

const COLUMNS: readonly Column[] = ['todo', 'doing', 'done']
const PAGE = 30
const TITLE_CHARACTERS = 120
/** Each card takes two rows, and an event may write 1,000. */
const CARDS_AT_ONCE = 250

/** By `COLUMN/RANK`. The card with the highest rank is on top. */
const cards = comet.rows.within<{ id: string; title: string }>('card/')
/** The key of each card, by its id. */
const places = comet.rows.within<string>('place/')

export default class Kanban {
  counts: Record<Column, number> = { todo: 0, doing: 0, done: 0 }
  lastRank = 0

  /**
   * One page of each column. `below` has the `next` of the page before, for the columns that are
   * not at their top.
   */
  view(below: { todo?: string; doing?: string; done?: string } = {}) {
    return COLUMNS.map((name) => {
      const rows = cards.list({
        prefix: `${name}/`,
        reverse: true,
        after: below[name],
        limit: PAGE + 1
      })
      const next = rows.length > PAGE ? rows[PAGE - 1]?.key : undefined
      return {
        name,
        count: this.counts[name],
        cards: rows.slice(0, PAGE).map(({ value }) => value),
        next
      }
    })
  }

  /** Returns the ids of the new cards. */
  add(column: Column, titles: string[]) {
    if (titles.length > CARDS_AT_ONCE)
      throw new Refusal('TOO_MANY_CARDS', `add at most ${CARDS_AT_ONCE} cards at once`)
    return titles.map((title) => {
      if (title === '' || title.length > TITLE_CHARACTERS)
        throw new Refusal('TITLE_INVALID', `a title has 1 to ${TITLE_CHARACTERS} characters`)
      const id = String(this.lastRank + 1)
      this.#putOnTop(column, { id, title })
      return id
    })
  }

  /** Puts a card on top of a column, which may be its own. */
  move(id: string, column: Column) {
    this.#putOnTop(column, this.#take(id))
  }

  remove(id: string) {
    this.#take(id)
    places.delete(id)
  }

  #putOnTop(column: Column, card: { id: string; title: string }) {
    const key = `${column}/${String(++this.lastRank).padStart(12, '0')}`
    cards.put(key, card)
    places.put(card.id, key)
    this.counts[column]++
  }

  #take(id: string) {
    const key = places.get(id) ?? ''
    const card = cards.get(key)
    if (card === undefined) throw new Refusal('CARD_UNKNOWN', 'somebody has removed this card')
    cards.delete(key)
    this.counts[key.split('/')[0] as Column]--
    return card
  }
}
