// A workload for versions that both have workflows: one client keeps starting runs while the nodes are replaced, and awaits each. One more
// run waits from before the first replacement until after the last. Each call of a run must take effect exactly once.
import { classCode } from '../support/class-code.ts'
import { until } from '../support/wait.ts'
import type { Network } from './network.ts'
import type { Pace } from './pace.ts'

const TILL = `export default class Till {
  count = 0
  add(given?: unknown, at?: Date) { return [++this.count, typeof given, at?.getTime()] }
}`

const VISIT = `import { comet } from 'halley-dht/object'
export default async function visit() {
  const till = comet.object('till', comet.runId)
  const before = await till.add(undefined, new Date(1))
  await comet.sleep(200)
  const signal = await Promise.race([comet.receive('go'), comet.sleep('1h')])
  return [before, signal, await till.add(null, new Date(2))]
}`

export class Runs {
  readonly #network: Network
  #count = 0

  constructor(network: Network) {
    this.#network = network
  }

  /** Makes runs until `pace` ends, and checks their results. */
  async work(pace: Pace): Promise<void> {
    if (this.#count === 0)
      for (const [name, text] of Object.entries({ till: TILL, visit: VISIT }))
        await this.#network.succeed('any', 'PUT', `classes/${name}`, await classCode(text))
    const patient = await this.#start()
    while (!pace.isOver) {
      await this.#finish(await this.#start())
      await pace.pause(200)
    }
    await this.#finish(patient)
  }

  /** How many runs were started. */
  get count(): number {
    return this.#count
  }

  async #start(): Promise<string> {
    const path = `workflows/visit/${++this.#count}`
    await this.#network.succeed('any', 'POST', path, [])
    return path
  }

  async #finish(path: string): Promise<void> {
    const network = this.#network
    await network.succeed('any', 'POST', `${path}/signals/go`, { path })
    const ended = async () => {
      const status = await network.succeed('any', 'GET', `${path}?wait=5s`)
      return status.state === 'completed' && status
    }
    const { result } = await until(ended, `${path} to be completed`)
    network.expect(`the result of ${path}`, result, [[1, 'undefined', 1], { path }, [2, 'object', 2]])
  }
}
