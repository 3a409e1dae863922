// Closes the connections of a node that stops. Relayed connections end first, because their last frames travel on the others.
import type { Connection, Libp2p } from '@libp2p/interface'
import { RELAY_PROTOCOL, RELAYED_PROTOCOL } from '../protocol.ts'
import { byTimeline } from './muxer.ts'

/** How long each step of a stop waits, in milliseconds. */
const CLOSE_MS = 300

export async function closeInOrder(host: Pick<Libp2p, 'getConnections'>): Promise<void> {
  const relayed = host.getConnections().filter(({ direct }) => !direct)
  const carriers = relayed.length > 0 ? host.getConnections().filter(carriesRelayed) : []
  await closeAll(relayed)
  await untilRead(carriers)
  await closeAll(host.getConnections())
}

function carriesRelayed({ streams }: Connection): boolean {
  return streams.some(({ protocol }) => protocol === RELAY_PROTOCOL || protocol === RELAYED_PROTOCOL)
}

/**
 * Waits until the relays have read all that was sent to them, which the answer to a ping proves. A relay that forwards a peer's bytes to a closed
 * socket gets an error, and loses what it has not read. That peer would take its streams for cut off.
 */
async function untilRead(connections: readonly Connection[]): Promise<void> {
  const signal = AbortSignal.timeout(CLOSE_MS)
  await Promise.allSettled(
    connections.map(({ timeline }) => byTimeline.get(timeline)?.muxer.ping?.({ signal }))
  )
}

async function closeAll(connections: readonly Connection[]): Promise<void> {
  // Without a limit libp2p would wait half a second for each connection that the other side has ended already.
  const signal = AbortSignal.timeout(CLOSE_MS)
  await Promise.allSettled(connections.map((connection) => connection.close({ signal })))
}
