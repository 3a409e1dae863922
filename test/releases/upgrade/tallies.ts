// Objects with `crdt` fields and timers: single ones, and instances of a class. Each request adds a
// new id to a set, and 1 to a counter. No request is retried, so the counter must equal the size of
// the set. A one-shot timer must then see each id, and a repeating timer must keep running.
import type { classCode } from '../../support/class-code.ts'
import { until } from '../../support/wait.ts'
import { type Asked, CLASSES, type Clients, EVERYWHERE } from './clients.ts'
import type { Network } from './network.ts'
import type { Pace } from './pace.ts'

const FIELDS = Object.entries({
  replication: JSON.stringify(EVERYWHERE),
  count: 'crdt.counter()',
  ids: 'crdt.set()',
  noticed: 'crdt.set()',
  beatAt: 'crdt.max(0)'
})

const METHODS = [
  `add(id) {
    if (this.count++ === 0) comet.setTimer('beat', { every: '10s' })
    this.ids.add(id)
    comet.setTimer('notice', { after: '1s' })
  }`,
  `read() {
    return { count: this.count, ids: [...this.ids], noticed: [...this.noticed], beatAt: this.beatAt }
  }`,
  `onTimer({ name }) {
    if (name === 'beat') this.beatAt = Date.now()
    else for (const id of this.ids) this.noticed.add(id)
  }`
]

const SINGLE = `export default {
  ${[...FIELDS.map((field) => field.join(': ')), ...METHODS].join(',\n')},
  onGet({ payload }) { return payload ? this.add(payload) : this.read() }
}`

const CLASS = `import { comet, crdt } from 'halley-dht/object'
export default class Tally {
  ${[...FIELDS.map((field) => field.join(' = ')), ...METHODS].join('\n')}
}`

interface Tally {
  readonly count: number
  readonly ids: readonly number[]
  readonly noticed: readonly number[]
  readonly beatAt: number
}

interface Target {
  /** The path that reads it. */
  readonly key: string
  add(id: number): Asked
}

/** Several of each kind, so that nodes of both releases coordinate some. */
const NAMES = ['tally-1', 'tally-2']

const TARGETS = NAMES.flatMap((name): Target[] => [
  { key: name, add: (id) => ({ method: 'GET', path: `${name}?payload=${id}` }) },
  {
    key: `${CLASSES}tally/${name}/read`,
    add: (id) => ({ method: 'POST', path: `${CLASSES}tally/${name}/add`, body: [id] })
  }
])

export class Tallies {
  readonly #clients: Clients
  #id = 0

  constructor(clients: Clients) {
    this.#clients = clients
  }

  async create(network: Network, compile: typeof classCode): Promise<void> {
    await network.succeed('any', 'PUT', 'classes/tally', await compile(CLASS))
    for (const name of NAMES) await network.succeed('any', 'PUT', `objects/${name}`, SINGLE)
    await this.addToAll()
  }

  async work(pace: Pace): Promise<void> {
    // Two at once, so that their writes are concurrent.
    for (let turn = 0; !pace.isOver; turn++) {
      const target = TARGETS[turn % TARGETS.length] as Target
      await Promise.all([this.#add(target), this.#add(target)])
      await pace.pause(50)
    }
  }

  /** Makes one acknowledged write to each object. @param url the node to ask; default: any */
  async addToAll(url?: string): Promise<void> {
    await Promise.all(
      TARGETS.map((target) => until(() => this.#add(target, url), `a write to ${target.key}`))
    )
  }

  /** Expects each repeating timer to run again from now on. */
  expectBeats(): void {
    const now = Date.now()
    for (const { key } of TARGETS)
      this.#promise(key, `a beat after ${now}`, (one) => one.beatAt > now)
  }

  async #add({ key, add }: Target, url?: string): Promise<boolean> {
    const id = ++this.#id
    const answer = await this.#clients.once(add(id), url)
    if (typeof answer === 'string') return false
    this.#promise(
      key,
      `id ${id}, counted once and noticed`,
      ({ count, ids, noticed }) => count === ids.length && ids.includes(id) && noticed.includes(id)
    )
    return true
  }

  /** The types merge all concurrent writes, so no conflict may remain. */
  #promise(key: string, what: string, holds: (tally: Tally) => boolean): void {
    this.#clients.promise(key, what, (seen) => seen.length === 1 && holds(seen[0] as Tally))
  }
}
