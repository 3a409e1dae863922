// A libp2p transport without sockets, for addresses such as /memory/a. Tests use it as an example
// of a transport that a program passes to `createNode`.
import {
  type Listener,
  type ListenerEvents,
  type Transport,
  TypedEventEmitter,
  transportSymbol,
  type Upgrader
} from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { CODE_P2P, type Multiaddr, multiaddr } from '@multiformats/multiaddr'

/** Nodes that are given the same factory can dial each other. */
export function inProcess(): () => Transport {
  const listening = new Map<string, Upgrader>()
  const filter = (addresses: Multiaddr[]) =>
    addresses.filter((one) => String(one).startsWith('/memory/'))
  return () => ({
    [transportSymbol]: true,
    [Symbol.toStringTag]: 'in-process',
    listenFilter: filter,
    dialFilter: filter,
    async dial(address, options) {
      const upgrader = listening.get(address.decapsulateCode(CODE_P2P).toString())
      if (upgrader === undefined) throw new Error(`nobody listens on ${address}`)
      const [outbound, inbound] = multiaddrConnectionPair({
        outbound: { remoteAddr: address },
        inbound: { remoteAddr: multiaddr('/memory/dialler') }
      })
      const [connection] = await Promise.all([
        options.upgrader.upgradeOutbound(outbound, options),
        upgrader.upgradeInbound(inbound, { signal: options.signal })
      ])
      return connection
    },
    createListener({ upgrader }): Listener {
      const addresses: Multiaddr[] = []
      return Object.assign(new TypedEventEmitter<ListenerEvents>(), {
        async listen(address: Multiaddr) {
          addresses.push(address)
          listening.set(address.toString(), upgrader)
        },
        async close() {
          for (const address of addresses) listening.delete(address.toString())
        },
        getAddrs: () => addresses,
        updateAnnounceAddrs() {}
      })
    }
  })
}
