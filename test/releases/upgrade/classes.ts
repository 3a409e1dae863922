// Classes in a cluster that has nodes of two versions. Their instances work, and are upgraded.
import { classCode, MERGING } from '../../support/class-code.ts'
import type { Network } from './network.ts'

const IDS = Array.from({ length: 24 }, (_, at) => `i${at}`)

const counter = (edition: number, members: string): string => `export default class Counter {
  count = 0
  add() { return ++this.count }
  edition() { return ${edition} }
  ${members}
}`

export class Classes {
  readonly #network: Network
  /** The calls of `add` that each instance has acknowledged. */
  readonly #counts = new Map<string, number>()
  #edition = 0

  constructor(network: Network) {
    this.#network = network
  }

  /** Deploys a new version through a node, and calls all instances through the first. */
  async deploy(at: number, compile = classCode): Promise<void> {
    const network = this.#network
    this.#edition++
    for (const [name, members] of [
      ['ordered', ''],
      ['merging', MERGING]
    ] as const) {
      await network.succeed(
        at,
        'PUT',
        `classes/${name}`,
        await compile(counter(this.#edition, members))
      )
      for (const id of IDS) await this.#add(`${name}/${id}`)
      await this.#checkSwept(name)
    }
  }

  /** Calls all instances, which must have their counts. */
  async check(): Promise<void> {
    for (const key of [...this.#counts.keys()]) await this.#add(key)
  }

  async #add(key: string): Promise<void> {
    const network = this.#network
    const { value } = await network.succeed(0, 'POST', `classes/${key}/add`, [])
    const count = (this.#counts.get(key) ?? 0) + 1
    this.#counts.set(key, count)
    network.expect(`the count of ${key}`, value, count)
  }

  async #checkSwept(name: string): Promise<void> {
    await this.#network.poll(
      0,
      `classes/${name}`,
      ({ instances, outdated }) => instances === IDS.length && outdated === 0
    )
    const { value } = await this.#network.succeed(1, 'POST', `classes/${name}/i0/edition`, [])
    this.#network.expect(`the edition of ${name}`, value, this.#edition)
  }
}
