// Adapts libp2p's services identify and identify push. With identify, peers tell each other their
// addresses and protocols. A push announces a later change.
//
// A visiting node that cannot be dialled does not offer Kademlia, because plain peers would put it
// into their routing tables. It still answers Kademlia's requests, so that others can join through
// it.
import { defined } from '@halley/basics'
import { type IdentifyInit, type IdentifyPushInit, identify, identifyPush } from '@libp2p/identify'
import {
  type Connection,
  type IdentifyResult,
  serviceCapabilities,
  start,
  stop
} from '@libp2p/interface'
import { peerAddresses } from '../addresses.ts'
import { KAD_PROTOCOL } from '../protocol.ts'
import { withParts } from './components.ts'
import { forUnverifiedAddresses } from './transient-peers.ts'
import type { Components } from './types.ts'

/** The factories of both services. */
export function identifyServices(
  init: IdentifyInit,
  pushInit: IdentifyPushInit,
  isVisitor: () => boolean,
  isUnreachable: () => boolean
) {
  /** The connections whose peers are identified. */
  const identified = new WeakSet<Connection>()
  /** The connections whose peers are owed a push. */
  const untold = new WeakSet<Connection>()

  const offered = (protocols: string[]): string[] =>
    isVisitor() && isUnreachable() ? protocols.filter((one) => one !== KAD_PROTOCOL) : protocols

  /**
   * Makes identify report the `offered` protocols. It reads them from this node's own entry in the
   * peer store.
   */
  const withOwnOffer = (components: Components): Components => {
    const { peerId, peerStore } = components
    const get: typeof peerStore.get = async (id, options) => {
      const peer = await peerStore.get(id, options)
      return id.equals(peerId) ? { ...peer, protocols: offered(peer.protocols) } : peer
    }
    return withParts(components, { peerStore: { ...peerStore, get } })
  }

  /**
   * The factory of the push service. libp2p's own service pushes to all connections that it can
   * see, so it is shown only those that are due, each of them once.
   */
  const push = (components: Components) => {
    const { connectionManager, events } = components
    // libp2p skips a peer that is not identified yet, which would never learn of the change. Here
    // its push waits.
    const isDue = (one: Connection): boolean => untold.has(one) && identified.has(one)
    const getConnections = () =>
      connectionManager.getConnections().filter((one) => isDue(one) && untold.delete(one))
    const registrar = {
      handle: components.registrar.handle.bind(components.registrar),
      unhandle: components.registrar.unhandle.bind(components.registrar),
      getProtocols: () => offered(components.registrar.getProtocols())
    }
    const service = identifyPush(pushInit)(
      withParts(checked(components), { connectionManager: { getConnections }, registrar })
    )
    events.addEventListener('peer:identify', ({ detail }) => {
      const { connection } = detail
      identified.add(connection)
      if (isDue(connection)) void service.push()
    })
    return {
      [serviceCapabilities]: ['@libp2p/identify-push'],
      start: () => start(service),
      stop: () => stop(service),
      async push(): Promise<void> {
        const connections = connectionManager.getConnections()
        for (const connection of connections) untold.add(connection)
        if (connections.length > 0) await service.push()
      }
    }
  }
  return { identify: (all: Components) => identify(init)(withOwnOffer(checked(all))), push }
}

/**
 * The components through which identify passes on what a peer says. They leave out the addresses
 * that are not usable.
 */
function checked(components: Components): Components {
  const { addressManager, events, peerStore } = components
  const { merge, patch } = forUnverifiedAddresses(peerStore)
  return withParts(components, {
    addressManager: {
      getAddresses: () => addressManager.getAddresses(),
      addObservedAddr(observed) {
        for (const address of peerAddresses([observed])) addressManager.addObservedAddr(address)
      }
    },
    peerStore: {
      get: (...peer) => peerStore.get(...peer),
      merge,
      // The metadata is left out. It is an earlier copy of the entry's, and would undo what the
      // program has written since.
      patch(peer, { addresses, metadata: _, ...data }) {
        const usable = addresses?.filter(({ multiaddr }) => peerAddresses([multiaddr]).length > 0)
        return patch(peer, { ...data, ...defined({ addresses: usable }) })
      }
    },
    events: {
      addEventListener: events.addEventListener.bind(events),
      // Identify has only this event, whose detail it also returns.
      safeDispatchEvent(type, init) {
        const told = init?.detail as IdentifyResult
        told.listenAddrs = peerAddresses(told.listenAddrs)
        if (peerAddresses([told.observedAddr]).length === 0) delete told.observedAddr
        if (told.signedPeerRecord)
          told.signedPeerRecord.addresses = peerAddresses(told.signedPeerRecord.addresses)
        return events.safeDispatchEvent(type, init)
      }
    }
  })
}
