// halley peers: lists the other nodes that a node knows.

import { type Command, columns, type Terminal } from '@halley/cli-kit'
import type { PeerView } from 'halley'

export function addPeers(program: Command, terminal: Terminal): void {
  program
    .command('peers')
    .description('List a node’s known peers.')
    .withOneNode(terminal)
    .examples('halley peers')
    .prints(terminal, '/v1/peers', show)
}

function show({ peers }: { readonly peers: readonly PeerView[] }): string {
  if (peers.length === 0)
    return 'no other nodes yet; "halley start --bootstrap MULTIADDR" starts one that joins this one'
  return columns(
    peers.map(({ id, connected, relayed, rttMs, estimatedRttMs, version, visitor, addresses }) => [
      id,
      connected ? (relayed ? 'relayed' : 'connected') : 'lost',
      rttMs === undefined ? '' : `${rttMs.toFixed(1)} ms`,
      estimatedRttMs === undefined ? '' : `${estimatedRttMs.toFixed(1)} ms estimated`,
      version ?? '',
      visitor ? 'stores nothing' : shownAddress(addresses)
    ])
  )
}

/**
 * The first address that is not on loopback, if there is one. A node that listens on all interfaces
 * lists its loopback addresses first, which do not tell where it is.
 */
function shownAddress(addresses: readonly string[]): string {
  return (
    addresses.find((address) => !/^\/ip[46]\/(127\.|::1\/)/.test(address)) ?? addresses[0] ?? ''
  )
}
