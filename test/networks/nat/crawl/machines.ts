// Machines with nodes of a foreign DHT, for the trials of the crawler and of swarms. On each, a
// program runs many nodes, and answers each of these lines with a line of JSON:
//
//   ["start", name, ip, port]     its address; a name that has run before keeps its state
//   ["meet", name, addresses]
//   ["tell", name]                its id, and the ids in its routing table
//   ["stop", name]
//   ["seek", name, info-hash]     libtorrent adds the torrent, and announces itself
//   ["peers", name, info-hash]    the addresses that a lookup of libtorrent finds
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { type Internet, ip4 } from '../../../support/internet.ts'
import { PYTHON } from '../../interop/clients.ts'

export const PROGRAMS = {
  libtorrent: { flag: '--mainline', program: PYTHON, file: 'libtorrent-nodes.py' },
  'kad-dht': { flag: '--bootstrap', program: process.execPath, file: 'kad-dht-nodes.ts' }
}
export type Kind = keyof typeof PROGRAMS
export const MACHINES = 3
export const PORT = 6_881

export async function startMachines(internet: Internet, kind: Kind) {
  const { program, file } = PROGRAMS[kind]
  const machines = await Array.fromAsync({ length: MACHINES }, async (_, at) => {
    const machine = await internet.server(`nodes ${at}`, 2 + at)
    const child = internet.start(machine, [join(import.meta.dirname, file)], program)
    return {
      machine,
      child,
      lines: createInterface({ input: child.stdout! })[Symbol.asyncIterator]()
    }
  })
  const call = async (command: string, name: number, ...args: unknown[]) => {
    const { child, lines } = machines[name % MACHINES]!
    child.stdin!.write(`${JSON.stringify([command, name, ...args])}\n`)
    return JSON.parse((await lines.next()).value ?? assert.fail(`${file} has ended`))
  }
  let host = 10
  const start = async (name: number, ip = ip4(host++), port = PORT) => {
    internet.addAddress(machines[name % MACHINES]!.machine, ip)
    return { name, ip, address: (await call('start', name, ip, port)) as string }
  }
  return { call, start }
}
