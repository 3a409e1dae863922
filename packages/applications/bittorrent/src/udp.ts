// Opens the UDP sockets of the DHT node and the tracker, and gives their failures the gateway's
// codes.

import { type Endpoint, showEndpoint } from '@halley/mainline'
import { listenUdp as listen, type UdpListener, type UdpReceiver } from 'halley/internal'
import { listenError } from './errors.ts'

export type UdpSocket = UdpListener
/** The source of a packet, as the socket reports it. */
export type Sender = Parameters<UdpReceiver>[1]
export type Destination = Parameters<UdpListener['send']>[1]

/** @throws BittorrentError PORT_IN_USE, LISTEN_FAILED */
export function listenUdp(
  at: Endpoint,
  received: UdpReceiver,
  onFault: (error: unknown) => void,
  isDualStack = false
): Promise<UdpSocket> {
  return listen(at, received, { onFault, isDualStack }).catch((error: NodeJS.ErrnoException) => {
    throw listenError(showEndpoint(at), error)
  })
}
