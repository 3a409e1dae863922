// Guards the modules of libp2p that read the machine's interfaces by themselves. They do so in
// timers and listeners, and would end the process when no file descriptor is free.
import type { PeerInfo } from '@libp2p/interface'
import { withLastAnswer } from '../machine.ts'
import type { TransportFactory } from './types.ts'

/**
 * Makes a transport's listeners return their last addresses if reading the interfaces fails. A
 * listener on a wildcard address reads the interfaces whenever libp2p asks for its addresses.
 */
export function withLastAddresses(create: TransportFactory): TransportFactory {
  return (components) => {
    const transport = create(components)
    const createListener = transport.createListener.bind(transport)
    transport.createListener = (options) => {
      const listener = createListener(options)
      listener.getAddrs = withLastAnswer(listener.getAddrs.bind(listener), [])
      return listener
    }
    return transport
  }
}

interface MdnsService {
  start(): Promise<void>
  readonly mdns?: { update(): void }
}

/**
 * Loads mDNS, and ignores a failure of its search for new interfaces, which runs every five
 * seconds.
 */
export async function guardedMdns(
  onPeer?: (peer: PeerInfo) => void
): Promise<ReturnType<typeof import('@libp2p/mdns').mdns>> {
  const { mdns } = await import('@libp2p/mdns')
  return (components) => {
    const discovery = mdns()(components)
    discovery.addEventListener('peer', ({ detail }) => onPeer?.(detail))
    const service = discovery as unknown as MdnsService
    const start = service.start.bind(service)
    service.start = () => {
      const started = start()
      // This cannot wait for the start, because the timer takes the function as soon as the socket
      // listens.
      if (service.mdns !== undefined)
        service.mdns.update = withLastAnswer(service.mdns.update, undefined)
      return started
    }
    return discovery
  }
}
