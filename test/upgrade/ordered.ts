// Ordered objects in a cluster that began with a version without them: refused with a remedy at first, then created without an operator
// while older nodes still run.
import { setTimeout } from 'node:timers/promises'
import type { Network } from './network.ts'

const TICKETS = 'export default { n: 0, onUpdate() { comet.answer(++this.n) } }'

/** The groups are created as soon as this many nodes, a majority, are upgraded. */
export const MEMBERS = 3

/** Time for several heartbeats of each group. */
const HEARTBEATS_MS = 3_000

export class OrderedObjects {
  readonly #network: Network
  #drawn = 0

  constructor(network: Network) {
    this.#network = network
  }

  /** @param at the position of the node that has just been upgraded, after all before it */
  async upgraded(at: number): Promise<void> {
    if (at < MEMBERS - 1) {
      const { error } = await this.#network.ask(at, 'GET', 'ordered/tickets')
      this.#network.expect('the answer while most nodes are older', error?.code, 'FOUNDER_UNREACHABLE')
    }
    if (at === MEMBERS - 1) await this.#network.succeed(at, 'PUT', 'ordered/tickets', { code: TICKETS })
    if (at >= MEMBERS - 1) await this.#draw(at)
    await this.#network.expectAllUnderstood()
  }

  /** Rolls the first node back, which the groups must outlive, and upgrades it again. */
  async rollBack(released: string, current: string): Promise<void> {
    const [name] = this.#network.names
    await this.#network.replace(name as string, released, 'kill')
    await this.#draw(1)
    // Its groups write to it until they have learnt its version. After that they must not.
    await setTimeout(HEARTBEATS_MS)
    const unread = await this.#network.unread(0)
    await this.#draw(1)
    await setTimeout(HEARTBEATS_MS)
    this.#network.expect(
      `the number of messages that ${name} could not read`,
      await this.#network.unread(0),
      unread
    )
    await this.#network.replace(name as string, current, 'stop')
    await this.#draw(0)
  }

  async #draw(at: number): Promise<void> {
    const { value } = await this.#network.succeed(at, 'PUT', 'ordered/tickets', { value: 0 })
    this.#network.expect('the next ticket', value, ++this.#drawn)
  }
}
