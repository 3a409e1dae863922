// Opens the UDP ports of the applications. Whatever a port sends to a client leaves from the
// address to which that client has sent, even on a machine with several addresses.
import { listenUdp, type UdpListener, type UdpReceiver } from '@halley/network/udp'

/** @param signal closes the port */
export function serveUdp(
  { address, port }: { readonly address: string; readonly port: number },
  received: UdpReceiver,
  signal: AbortSignal
): Promise<UdpListener> {
  const options = { onFault: console.error, isDualStack: true, remembers: true, signal }
  return listenUdp({ ip: address, port }, received, options)
}
