// Reuses the previous run's ports where the operator specified port 0. So other nodes find this one
// again after a restart, even if all nodes were down.
import { multiaddr } from '@multiformats/multiaddr'
import type { TransportFactory } from './types.ts'

/**
 * If another program has taken such a port, the system chooses a new one. The port is tested by
 * listening on it, because a separate check would be a race.
 * @param ports the previous run's ports, in the order of `addresses`; replaced by the current ones
 */
export function withLastPorts(
  create: TransportFactory,
  addresses: readonly string[],
  ports: number[]
): TransportFactory {
  return (components) => {
    const transport = create(components)
    const createListener = transport.createListener.bind(transport)
    // `previous` is the index in `addresses` of this transport's last listener. libp2p passes the
    // addresses in their order, so the next one is searched behind it. That tells apart two equal
    // addresses with port 0.
    let previous = -1
    transport.createListener = (options) => {
      const listener = createListener(options)
      const listen = listener.listen.bind(listener)
      listener.listen = async (address) => {
        const at = addresses.indexOf(address.toString(), previous + 1)
        // The program has called `libp2p.listen`.
        if (at === -1) return listen(address)
        previous = at
        const last = address.toString().replace(/\/tcp\/0(?=\/|$)/, `/tcp/${ports[at] ?? 0}`)
        try {
          await listen(multiaddr(last))
        } catch (error) {
          if (last === address.toString()) throw error
          await listen(address)
        }
        ports[at] = Number(/\/tcp\/(\d+)/.exec(String(listener.getAddrs()[0]))?.[1] ?? 0)
      }
      return listener
    }
    return transport
  }
}
