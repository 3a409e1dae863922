// Moves the streams of services such as gossipsub to a working connection when theirs goes silent.
//
// Such a service registers a topology, which is libp2p's listener for the peers of a protocol. It
// opens a stream when it is told of a connection, and keeps that stream until it ends. A program's
// other streams wait on a silent connection (stalls.ts). These are marked as `replaceable` instead.
// So they end at once, and their service is told of another connection.
import { setImmediate } from 'node:timers/promises'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { isProgramStream } from '../protocol.ts'
import { isLive, isStalled, onStall, replaceable } from './stalls.ts'
import type { Components } from './types.ts'

export function replaceServiceStreams(host: Libp2p, registrar: Components['registrar']): void {
  function offerConnection({ protocol }: Stream, { remotePeer }: Connection): void {
    const live = host
      .getConnections(remotePeer)
      .find((one) => isLive(one) && one.limits === undefined)
    if (live === undefined) return
    // registrar.ts checks the peer's admission, and reports a failure.
    for (const topology of registrar.getTopologies(protocol))
      void topology.onConnect?.(remotePeer, live)
  }

  // Offers the service a live connection after its stream has ended. The service may have ignored a
  // newer connection, because it still had this stream.
  async function replace(stream: Stream, connection: Connection): Promise<void> {
    // The service has to see the end of its stream first.
    await setImmediate()
    if (isLive(connection)) return
    offerConnection(stream, connection)
    // The old connection may come back, and can then be offered again.
    if (isStalled(connection))
      onStall(connection, (is) => is || offerConnection(stream, connection))
  }

  host.use((stream, connection, next) => {
    if (isProgramStream(stream) && registrar.getTopologies(stream.protocol).length > 0) {
      replaceable.add(stream)
      stream.addEventListener('close', () => void replace(stream, connection))
    }
    return next(stream, connection)
  })
}
