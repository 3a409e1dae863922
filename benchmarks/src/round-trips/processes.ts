// Starts a system's process (machine.ts) at a machine of the simulated Internet, and calls it.
import { createInterface } from 'node:readline'
import type { Internet, Machine } from '../../../test/nat/internet.ts'
import type { Calls } from './machine.ts'

/** Each system has its own range of ports. */
export const PORTS = { halley: 4_000, hyperdht: 5_000, 'kad-dht': 6_000 }
export const ipOf = (server: number): string => `203.0.113.${11 + server}`

/** @param from the module of Halley */
export function startAt(internet: Internet, machine: Machine, system: keyof typeof PORTS, from: string) {
  const settings = JSON.stringify([system, { host: ipOf(0), port: PORTS[system] }, from])
  const child = internet.start(machine, [`${import.meta.dirname}/machine.ts`, settings])
  const lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]()
  return async <Name extends keyof Calls>(
    name: Name,
    ...args: Parameters<Calls[Name]>
  ): Promise<Awaited<ReturnType<Calls[Name]>>> => {
    child.stdin!.write(`${JSON.stringify([name, ...args])}\n`)
    const { value, done } = await lines.next()
    if (done) throw new Error(`${system} has ended at ${machine.name}`)
    return JSON.parse(value)
  }
}
