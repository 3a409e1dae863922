// The values of an aged cluster, and what each of them must be. Some last, some are deleted, and some expire. A few are objects with code
// that has changed them, because those shrink only when all their homes agree.
import { randomInt } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import type { Asked, Clients } from '../clients.ts'
import type { Pace } from '../pace.ts'
import type { Calendar } from './calendar.ts'

/** Each client has keys of its own, so no two requests for a key overlap. */
const CLIENTS = 16
const PAUSE_MS = 1_000

/** Lifetimes end on one of so many following days. */
const DAYS_AHEAD = 12

const SESSION = `export default {
  edition: 0,
  onGet({ payload }) {
    if (payload) this.edition = payload
    return { edition: this.edition }
  }
}`

export interface State {
  readonly edition: number
}

/** The last acknowledged write of a key. A node sets the time of an expiry or a deletion, so the client knows only its bounds. */
interface Item {
  readonly edition: number
  readonly endsFrom: number
  readonly endsBy: number
}

export class Stock {
  /** Keys that were lost, or have come back. */
  readonly faults: string[] = []
  readonly #clients: Clients
  readonly #calendar: Calendar
  readonly #size: number
  readonly #items = new Map<string, Item>()
  #editions = 0

  constructor(clients: Clients, calendar: Calendar, size: number) {
    this.#clients = clients
    this.#calendar = calendar
    this.#size = size
  }

  fill(): Promise<void> {
    return eachClient(async (client) => {
      for (let number = client; number < this.#size; number += CLIENTS) await this.#write(number)
    })
  }

  /** Deletes or writes a share of the keys. */
  churn(share: number): Promise<void> {
    return eachClient(async (client) => {
      for (let count = 0; count < (share * this.#size) / CLIENTS; count++)
        await this.#change(this.#pick(client))
    })
  }

  /** Reads and changes random keys until `pace` ends. */
  work(pace: Pace): Promise<void> {
    return eachClient(async (client) => {
      while (!pace.isOver) {
        const number = this.#pick(client)
        await this.#read(keyOf(number))
        if (randomInt(2) === 0) await this.#change(number)
        await setTimeout(randomInt(2 * PAUSE_MS))
      }
    })
  }

  /** Compares every key with an export that began at `since`. */
  check(exported: ReadonlyMap<string, readonly State[]>, since: number): void {
    for (const key of this.#items.keys()) this.#compare(key, exported.get(key) ?? [], since)
  }

  /** How many keys have not ended by that time. */
  outlasting(time: number): number {
    return this.#items.values().reduce((count, { endsBy }) => count + Number(endsBy > time), 0)
  }

  #pick(client: number): number {
    return client + CLIENTS * randomInt(Math.floor(this.#size / CLIENTS))
  }

  async #change(number: number): Promise<void> {
    const key = keyOf(number)
    if (randomInt(2) === 0 && !isSession(number)) return this.#write(number)
    const endsFrom = this.#calendar.now
    await this.#ask({ method: 'DELETE', path: key, fine: [404] })
    const item = this.#items.get(key) as Item
    this.#items.set(key, {
      edition: item.edition,
      endsFrom: Math.min(item.endsFrom, endsFrom),
      endsBy: Math.min(item.endsBy, this.#calendar.now)
    })
  }

  async #write(number: number): Promise<void> {
    const calendar = this.#calendar
    const key = keyOf(number)
    const edition = ++this.#editions
    const today = Math.floor(calendar.day)
    const endsFrom = number % 2 === 0 ? calendar.momentOn(today + 1 + randomInt(DAYS_AHEAD)) : Infinity
    const ttl = endsFrom - calendar.now
    const lifetime = endsFrom === Infinity ? {} : { ttl }
    if (isSession(number)) {
      await this.#ask({ method: 'PUT', path: key, body: { code: SESSION, ...lifetime } })
      await this.#ask({ method: 'GET', path: `${key}?payload=${edition}` })
    } else {
      const value = { edition, text: 'v'.repeat(100) }
      await this.#ask({ method: 'PUT', path: `${key}?set=true`, body: { value, ...lifetime } })
    }
    this.#items.set(key, { edition, endsFrom, endsBy: calendar.now + ttl })
  }

  async #read(key: string): Promise<void> {
    const since = this.#calendar.now
    const { status, body } = await this.#ask({ method: 'GET', path: key, fine: [404] })
    const versions = status === 404 ? [] : (body.siblings ?? [body])
    const states = versions.map(({ value }) => value as State)
    this.#compare(key, states, since)
  }

  #compare(key: string, states: readonly State[], since: number): void {
    const { edition, endsFrom, endsBy } = this.#items.get(key) as Item
    const { now, day } = this.#calendar
    const editions = states.map((state) => state.edition)
    if (endsBy < since && editions.length > 0) this.faults.push(`day ${day}: ${key} has come back`)
    if (endsFrom > now && !editions.includes(edition))
      this.faults.push(`day ${day}: ${key} has the editions [${editions}], not ${edition}`)
  }

  async #ask(asked: Asked) {
    const answer = await this.#clients.ask(asked)
    if (answer === undefined) throw new Error(`no node has answered ${asked.method} ${asked.path}`)
    return answer
  }
}

const keyOf = (number: number): string => `item-${number}`
const isSession = (number: number): boolean => number % 50 === 0

async function eachClient(act: (client: number) => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: CLIENTS }, (_, client) => act(client)))
}
