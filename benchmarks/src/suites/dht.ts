// The comparison of peers.ts in larger networks. Starting them takes long, so only the hash tables
// take part.
import { showMedian, table } from '../figures.ts'
import {
  bench as benchPeers,
  IN_FLIGHT,
  type OneSize,
  type PeersResult,
  rowOf,
  tableOf
} from './peers.ts'

const NODES = 20
const SYSTEMS = ['halley', 'kad-dht', 'hyperdht', 'bittorrent-dht', 'opendht']

export function bench(_input?: string, isShort = false): Promise<PeersResult> {
  return benchPeers([NODES, ...SYSTEMS].join(), isShort)
}

export function show({ networks, rounds }: PeersResult): string {
  return [
    `This is the comparison of the suite \`peers\` among ${NODES} nodes, in ${rounds} rounds. Each node of Halley still knows all others, so it needs no lookup, as it would in the suite \`unseen\`.`,
    ...networks.flatMap((network) => [tableOf(network), cpuOf(network)])
  ].join('\n\n')
}

function cpuOf({ rows }: OneSize): string {
  const cellsOf = (step: string) =>
    SYSTEMS.map((name) => rowOf(rows, name, step, IN_FLIGHT[0])).map(
      (row) => row && showMedian(row, 'cpuMs')
    )
  return table(
    ['CPU of all nodes, ms', ...SYSTEMS],
    ['get', 'put'].map((step) => [`a lone ${step}`, ...cellsOf(step)])
  )
}
