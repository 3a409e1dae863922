// Reads a topology file of the simulator p2psim, in which the King data set is published as mking-t
// and uking-t. PeerSim and Bamboo read the same files. A delay is one way, and negative if it was
// not measured.
//
//   topology E2EGraph 3
//   node 1
//   node 2
//   node 3
//   1,2 20
//   1,3 45
//   2,3 -1
import { TableError } from '../spreadsheet/table.ts'
import type { Line } from './data-text.ts'

const NODE = /^node\s+(\d+)(?:\s|$)/
const PAIR = /^(\d+)[,\s]\s*(\d+)[,\s]\s*(-?\d+(?:\.\d*)?(?:e[-+]?\d+)?)$/i

/** Whether one of these lines lists a node. This only improves the message of a refusal. */
export function looksLikeTopology(lines: readonly string[]): boolean {
  return lines.some((line) => NODE.test(line))
}

/**
 * The round trips in milliseconds, row by row, with 0 for those that the file lacks.
 * @param unitMs of its delays
 * @throws TableError
 */
export function readTopology(
  lines: Iterable<Line>,
  unitMs: number,
  limits: { readonly hosts: number; readonly ms: number }
): { readonly size: number; readonly rtt: Float32Array } {
  const hosts = new Map<number, number>()
  let rtt: Float32Array | undefined
  for (const { line, text } of lines) {
    const refusal = (why: string) => new TableError(line, `'${text.slice(0, 100)}' ${why}`)
    const pair = PAIR.exec(text)
    if (pair !== null) {
      const [from, to] = [hosts.get(Number(pair[1])), hosts.get(Number(pair[2]))]
      if (from === undefined || to === undefined)
        throw refusal('has a host that no line such as node 1 lists')
      const ms = 2 * unitMs * Math.max(0, Number(pair[3]))
      if (ms > limits.ms) throw refusal('has no round trip from 0 to 10 min')
      rtt ??= new Float32Array(hosts.size ** 2)
      if (rtt[from * hosts.size + to] !== 0) throw refusal('repeats a pair')
      rtt[from * hosts.size + to] = ms
      continue
    }
    const node = NODE.exec(text)
    if (node !== null && rtt === undefined) hosts.getOrInsert(Number(node[1]), hosts.size)
    else if (hosts.size > 0) throw refusal('is no pair with its delay, such as 1,2 40')
    // The other lines of the head set up p2psim.
    else if (/^topology\s+(?!E2E(?:Asym)?Graph\b)\S/.test(text))
      throw refusal('is no topology E2EGraph')
    if (hosts.size > limits.hosts)
      throw refusal(`is one host too many; allowed are ${limits.hosts}`)
  }
  if (rtt === undefined) throw new TableError(1, 'no lines such as node 1 and 1,2 40 follow')
  return { size: hosts.size, rtt }
}
