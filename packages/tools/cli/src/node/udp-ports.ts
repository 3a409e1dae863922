// A node takes the UDP ports that have the numbers of its TCP ports, but can do without them.
// BitTorrent cannot, and starts later.
import { hostPortArgument } from '@halley/cli-kit'
import { listenUdp } from 'halley/internal'

/**
 * Runs `start` while the UDP addresses (HOST:PORT) are taken. If one cannot be taken, its user
 * reports that later.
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
