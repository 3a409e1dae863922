// Tells the program of peers whose connections are stalled (stalls.ts). libp2p reports nothing
// about them, because those connections are open.
//
//   1. A peer with only stalled connections is missing from `getPeers()`. If the program listens
//      for `peer:disconnect`, it gets that event then, and `peer:connect` when the peer is back.
//      A program without such a listener gets neither event. It would not know of the loss, and
//      would open streams that it still has.
//   2. If stalled connections end beside a newer one, the program gets both events. Otherwise one
//      that opens its streams on `peer:connect` would be left without any.
//   3. A protocol that the program dials in its listener of such a `peer:connect` replaces its
//      earlier streams to that peer. The program considers those streams lost, and would otherwise
//      receive the same data twice.
import type { Connection, Libp2p, PeerId, Stream } from '@libp2p/interface'
import { isProgramStream } from '../protocol.ts'
import { isIrreplaceable, isLive, isStalled, onStall } from './stalls.ts'

/**
 * To be called after the node's own parts have added their listeners, and before the program can
 * add any.
 */
export function reportStalls(host: Libp2p): void {
  /** The peers that were reported as disconnected while they had connections. */
  const gone = new Set<string>()
  /** The stalled connections beside which a new one has opened. */
  const superseded = new WeakSet<Connection>()
  /** The program's streams to the peer whose `peer:connect` is being dispatched. */
  let outlived: readonly Stream[] = []

  // Suppresses libp2p's own event for a peer that was reported as disconnected already.
  host.addEventListener('peer:disconnect', (event) => {
    const hasEnded = host.getConnections(event.detail).length === 0
    if (hasEnded && gone.delete(`${event.detail}`)) event.stopImmediatePropagation()
  })
  const ownListeners = host.listenerCount('peer:disconnect')
  const isListening = (): boolean => host.listenerCount('peer:disconnect') > ownListeners

  function isSilent(peer: PeerId): boolean {
    const connections = host.getConnections(peer)
    return connections.length > 0 && connections.every(isStalled)
  }

  function reportReturn(peer: PeerId): void {
    const streams = host.getConnections(peer).flatMap((connection) => connection.streams)
    outlived = streams.filter(
      (stream) => stream.direction === 'outbound' && isProgramStream(stream)
    )
    host.safeDispatchEvent('peer:connect', { detail: peer })
    outlived = []
  }

  /** Applies rule 1. */
  function reportChange(peer: PeerId): void {
    if (gone.has(`${peer}`)) {
      if (!host.getConnections(peer).some(isLive)) return
      gone.delete(`${peer}`)
      reportReturn(peer)
    } else if (isSilent(peer) && isListening()) {
      gone.add(`${peer}`)
      host.safeDispatchEvent('peer:disconnect', { detail: peer })
    }
  }

  /** Applies rule 2. */
  function reportReconnection(peer: PeerId): void {
    // The events come once, after the last superseded connection has ended. They are left out if
    // the program has heard of the loss by rule 1, and has streams on the new connection already.
    const left = host.getConnections(peer)
    if (!left.some(isLive) || left.some((one) => superseded.has(one))) return
    const hasReopenedStreams = isListening() && left.some(isIrreplaceable)
    if (hasReopenedStreams) return
    host.safeDispatchEvent('peer:disconnect', { detail: peer })
    reportReturn(peer)
  }

  host.addEventListener('connection:open', ({ detail: opened }) => {
    const peer = opened.remotePeer
    const older = host.getConnections(peer).filter((one) => one !== opened)
    if (older.every(isStalled)) for (const one of older) superseded.add(one)
    onStall(opened, (isNowStalled) => {
      if (!isNowStalled) for (const one of host.getConnections(peer)) superseded.delete(one)
      reportChange(peer)
    })
    reportChange(peer)
  })
  host.addEventListener('connection:close', ({ detail: closed }) => {
    if (superseded.has(closed)) reportReconnection(closed.remotePeer)
    reportChange(closed.remotePeer)
  })

  const getPeers = host.getPeers.bind(host)
  host.getPeers = () => getPeers().filter((peer) => !isSilent(peer))

  // Rule 3.
  const dialProtocol = host.dialProtocol.bind(host)
  host.dialProtocol = (target, protocols, options) => {
    const replaced = outlived.filter(({ protocol }) => [protocols].flat().includes(protocol))
    for (const stream of replaced)
      stream.abort(new Error('the program has opened the stream again'))
    return dialProtocol(target, protocols, options)
  }
}
