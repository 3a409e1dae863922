// Starts a node (node.ts) at a machine of the simulated Internet, and sends it requests.
import { createInterface } from 'node:readline'
import type { CreateNodeOptions } from 'halley'
import type { Internet, Machine } from '../../support/internet.ts'
import { fail } from '../../support/parts.ts'
import type { Answer, Request, Scope } from './node.ts'

export class TestNode {
  readonly machine: Machine
  id = ''
  addresses: string[] = []
  readonly #process: ReturnType<Internet['start']>
  readonly #waiting = new Map<number, (answer: Answer) => void>()
  #number = 0

  /** @param from the module of Halley, if it is that of another checkout */
  constructor(internet: Internet, machine: Machine, given: CreateNodeOptions, from = 'halley') {
    this.machine = machine
    const options = { listen: ['/ip4/0.0.0.0/tcp/4001'], workers: 1, ...given }
    this.#process = internet.start(machine, [
      `${import.meta.dirname}/node.ts`,
      JSON.stringify(options),
      from
    ])
  }

  async started(): Promise<this> {
    const lines = createInterface({ input: this.#process.stdout! })
    await new Promise<void>((resolve) => {
      this.#process.once('exit', (code, signal) => {
        if (!this.#process.killed) fail(`${this.machine.name} ended with ${code ?? signal}`)
      })
      lines.on('line', (line) => {
        const said = JSON.parse(line)
        if (said.number !== undefined) return this.#waiting.get(said.number)?.(said)
        this.id = said.id
        this.addresses = said.addresses.filter(
          (address: string) => !/\/(127\.0\.0\.1|::1)\//.test(address)
        )
        resolve()
      })
    })
    return this
  }

  /** @throws Error with the code of the failure */
  async ask<T>(call: Request['call'], rest: Partial<Request> = {}): Promise<T> {
    const number = ++this.#number
    const answer = await new Promise<Answer>((resolve) => {
      this.#waiting.set(number, resolve)
      this.#process.stdin!.write(`${JSON.stringify({ number, call, ...rest })}\n`)
    })
    this.#waiting.delete(number)
    if (answer.error !== undefined) throw new Error(answer.error)
    return answer.result as T
  }

  /**
   * Runs a function in the node's process. It has no closure, and its arguments and its result
   * travel as JSON.
   */
  run<Args extends unknown[], Result, Kept = object>(
    act: (scope: Scope<Kept>, ...args: Args) => Result,
    ...args: Args
  ): Promise<Awaited<Result>> {
    return this.ask('run', { source: String(act), args })
  }

  kill(signal: NodeJS.Signals = 'SIGKILL'): void {
    this.#process.kill(signal)
  }
}
