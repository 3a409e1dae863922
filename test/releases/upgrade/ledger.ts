// One client keeps calling an ordered instance while the nodes are replaced. Each call writes a row
// and sends a message, and must take effect exactly once.
import { isDeepStrictEqual } from 'node:util'
import type { classCode } from '../../support/class-code.ts'
import { until } from '../../support/wait.ts'
import type { Network } from './network.ts'
import type { Pace } from './pace.ts'

const LEDGER = `import { comet } from 'halley-dht/object'
export default class Ledger {
  static senders = { copy: ['ledger'] }
  count = 0
  add() {
    comet.send('ledger/copy').copy(this.count + 1)
    return this.copy(this.count + 1)
  }
  copy(entry: number) {
    comet.rows.put(String(entry), entry)
    return ++this.count
  }
  read() { return { count: this.count, rows: comet.rows.count() } }
}`

export class Ledger {
  readonly #network: Network
  #count = 0

  constructor(network: Network) {
    this.#network = network
  }

  async deploy(compile: typeof classCode): Promise<void> {
    await this.#network.succeed('any', 'PUT', 'classes/ledger', await compile(LEDGER))
  }

  /** Makes calls until `pace` ends, and then checks both instances. */
  async work(pace: Pace): Promise<void> {
    const network = this.#network
    while (!pace.isOver) {
      const { value } = await network.succeed('any', 'POST', 'classes/ledger/main/add', [])
      network.expect('the next entry of the ledger', value, ++this.#count)
      await pace.pause(100)
    }
    await this.check()
  }

  async check(): Promise<void> {
    const network = this.#network
    for (const id of ['main', 'copy']) {
      let found: unknown
      const isComplete = async () => {
        found = (await network.succeed('any', 'POST', `classes/ledger/${id}/read`, [])).value
        return isDeepStrictEqual(found, { count: this.#count, rows: this.#count })
      }
      await until(
        isComplete,
        () => `${this.#count} entries in ledger/${id}; it has ${JSON.stringify(found)}`
      )
    }
  }

  /** How many calls were acknowledged. */
  get count(): number {
    return this.#count
  }
}
