// The UDP ports of the servers. Whatever they send to a client leaves from the address that the
// client has asked.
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
