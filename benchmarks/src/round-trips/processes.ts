// Starts a system's process (machine.ts) at a machine of the simulated Internet, and calls it.
import { createInterface } from 'node:readline'
import { BACKBONE, type Internet, type Machine } from '../../../test/support/internet.ts'
import type { Calls } from './machine.ts'

/** Each system has its own range of ports. */
export const PORTS = { halley: 4_000, hyperdht: 5_000, 'kad-dht': 6_000 }
/**
 * The address of a server's nodes. It is in a range for documentation, which counts as private. A
 * machine runs many nodes, and a routing table would take only a few from one public range.
 */
export const ipOf = (server: number): string => `203.0.113.${11 + server}`

export async function addServer(internet: Internet, server: number): Promise<Machine> {
  const machine = await internet.server(`server ${server}`, 11 + server)
  internet.addAddress(machine, ipOf(server))
  internet.run(
    machine,
    `ip route replace default via ${BACKBONE[4]} dev eth0 onlink src ${ipOf(server)}`
  )
  return machine
}

/**
 * Starts the process, and returns a function that makes one of its `Calls`.
 * @param from the module of Halley
 * @param first the address of the server that founds the network
 */
export function startAt(
  internet: Internet,
  machine: Machine,
  system: keyof typeof PORTS,
  from: string,
  first = ipOf(0)
) {
  const settings = JSON.stringify([system, { host: first, port: PORTS[system] }, from])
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
