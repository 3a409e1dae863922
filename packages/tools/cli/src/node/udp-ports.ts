// Reserves the UDP ports of BitTorrent while the node starts (process.ts). The node tries to bind
// the UDP ports that have the numbers of its TCP ports, and can do without them. BitTorrent starts
// after the node, and needs its ports, so the node must not get them first.
import { hostPortArgument } from '@halley/cli-kit'
import { listenUdp } from 'halley/internal'

/**
 * Binds the UDP addresses (HOST:PORT), runs `start`, and releases them. A failure to bind is
 * ignored here, because BitTorrent reports it when it starts.
 */
export async function reserving<T>(
  addresses: readonly string[],
  start: () => Promise<T>
): Promise<T> {
  const ignore = (): undefined => undefined
  const opening = addresses
    .map((address) => hostPortArgument(address))
    .map(({ host, port }) =>
      listenUdp({ ip: host, port }, ignore, { onFault: ignore, isDualStack: true }).catch(ignore)
    )
  const listeners = await Promise.all(opening)
  return start().finally(() => Promise.all(listeners.map((listener) => listener?.close())))
}
