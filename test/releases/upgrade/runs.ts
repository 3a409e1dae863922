// One client keeps starting runs while the nodes are replaced, and awaits each. Further runs wait
// from before the first replacement until after the last, and are then completed or cancelled. Each
// call of a run must take effect exactly once.
import { basename } from 'node:path'
import { classCode } from '../../support/class-code.ts'
import { until } from '../../support/wait.ts'
import type { Network } from './network.ts'
import type { Pace } from './pace.ts'

const TILL = `export default class Till {
  count = 0
  add(given?: unknown, at?: Date) { return [++this.count, typeof given, at?.getTime()] }
  read() { return this.count }
}`

const visit = (rules: string, cleanup: string): string => `import { comet } from 'halley-dht/object'
${rules}
export default async function visit() {
  const till = comet.object('till', comet.runId)
  const before = await till.add(undefined, new Date(1))
  try {
    await comet.sleep(200)
    const signal = await Promise.race([comet.receive('go'), comet.sleep('1h')])
    return [before, signal, await till.add(null, new Date(2))]
  } catch (error) {
    await ${cleanup}
    throw error
  }
}`

const WORKFLOWS = {
  // The previous release compiles a file that names no rules for those of 0.4, which infer the
  // cleanup.
  inferred: visit('', 'till.add(null, new Date(3))'),
  declared: visit("export const rules = '0.5'", 'comet.cleanup(() => till.add(null, new Date(3)))')
}

const NAMES = Object.keys(WORKFLOWS)

export class Runs {
  readonly #network: Network
  #count = 0

  constructor(network: Network) {
    this.#network = network
  }

  async deploy(compile: typeof classCode): Promise<void> {
    for (const [name, text] of Object.entries({ till: TILL, ...WORKFLOWS }))
      await this.#network.succeed('any', 'PUT', `classes/${name}`, await compile(text))
  }

  /** Replaces a workflow with today's compiler, while runs of its first version wait. */
  async redeploy(): Promise<void> {
    await this.#network.succeed(
      'any',
      'PUT',
      'classes/declared',
      await classCode(WORKFLOWS.declared)
    )
  }

  /** Makes runs until `pace` ends, and checks their results. */
  async work(pace: Pace): Promise<void> {
    const startAll = () => Promise.all(NAMES.map((name) => this.start(name)))
    const [patient, unwanted] = [await startAll(), await startAll()]
    while (!pace.isOver) {
      for (const path of await startAll()) await this.finish(path)
      await pace.pause(400)
    }
    for (const path of patient) await this.finish(path)
    for (const path of unwanted) await this.#cancel(path)
  }

  /** How many runs were started. */
  get count(): number {
    return this.#count
  }

  /** Starts a run, which waits for `finish`. Returns its path. */
  async start(name: string): Promise<string> {
    const path = `workflows/${name}/${++this.#count}`
    await this.#network.succeed('any', 'POST', path, [])
    return path
  }

  async finish(path: string): Promise<void> {
    const network = this.#network
    await network.succeed('any', 'POST', `${path}/signals/go`, { path })
    const { result } = await this.#reached(path, 'completed')
    network.expect(`the result of ${path}`, result, [
      [1, 'undefined', 1],
      { path },
      [2, 'object', 2]
    ])
  }

  async #cancel(path: string): Promise<void> {
    const network = this.#network
    await network.succeed('any', 'POST', `${path}/cancel`, {})
    await this.#reached(path, 'cancelled')
    const { value } = await network.succeed(
      'any',
      'POST',
      `classes/till/${basename(path)}/read`,
      []
    )
    network.expect(`the number of calls of ${path}, with its cleanup,`, value, 2)
  }

  #reached(path: string, state: string) {
    const hasReached = async () => {
      const status = await this.#network.succeed('any', 'GET', `${path}?wait=5s`)
      return status.state === state && status
    }
    return until(hasReached, `${path} to be ${state}`)
  }
}
