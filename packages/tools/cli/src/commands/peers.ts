// halley peers: lists the other nodes that a node knows.

import {
  columns,
  example,
  getJson,
  type NodeOptions,
  oneNode,
  type Terminal,
  withNode
} from '@halley/cli-kit'
import type { Command } from 'commander'
import type { PeerView } from 'halley'

export function addPeers(program: Command, terminal: Terminal): void {
  const command = program
    .command('peers')
    .description('List the other nodes that a node knows.')
    .action(async (options: NodeOptions) => {
      const { json, ...target } = await oneNode(options, terminal)
      const body = await getJson<{ peers: PeerView[] }>(target, '/v1/peers')
      terminal.out(json ? JSON.stringify(body) : show(body.peers))
    })
  example(withNode(command), 'halley peers')
}

function show(peers: readonly PeerView[]): string {
  if (peers.length === 0)
    return 'no other nodes yet; "halley start --bootstrap MULTIADDR" starts one that joins this one'
  return columns(
    peers.map(({ id, connected, relayed, rttMs, estimatedRttMs, version, visitor, addresses }) => [
      id,
      connected ? (relayed ? 'relayed' : 'connected') : 'lost',
      rttMs === undefined ? '' : `${rttMs.toFixed(1)} ms`,
      estimatedRttMs === undefined ? '' : `${estimatedRttMs.toFixed(1)} ms estimated`,
      version ?? '',
      visitor ? 'stores nothing' : (addresses[0] ?? '')
    ])
  )
}
