// libp2p's identify and identify push, by which peers tell each other their addresses.
//
// A node of 0.3.0 ignores roles (membership/src/overlay/roles.ts), and takes every peer with an address for a home. So a visiting node tells
// its addresses only to peers that it has identified, and that do not run 0.3.0. A peer that asks sooner gets an answer without addresses, and a push later.
//
// A visiting node that cannot be dialled does not offer Kademlia, because plain peers would put it into their routing tables. It still answers, so that others can join through it.
import { defined, LEVELS, parsePeerVersion } from '@halley/model'
import {
  type IdentifyComponents,
  type IdentifyInit,
  type IdentifyPushInit,
  identify,
  identifyPush
} from '@libp2p/identify'
import {
  type Connection,
  type IdentifyResult,
  type StreamHandler,
  serviceCapabilities,
  start,
  stop
} from '@libp2p/interface'
import { peerAddresses } from '../addresses.ts'
import { HALLEY_PROTOCOL, KAD_PROTOCOL } from '../protocol.ts'
import { withHandler, withParts } from './components.ts'
import { forUnverifiedAddresses } from './transient-peers.ts'
import type { Components } from './types.ts'

/** How long a visiting node waits to identify a peer before it answers that peer. Two visiting nodes would otherwise wait for each other. */
const WAIT_MS = 500

/** The factories of both services. */
export function identifyServices(
  init: IdentifyInit,
  pushInit: IdentifyPushInit,
  isVisitor: () => boolean,
  isUnreachable: () => boolean
) {
  /** Has only the connections whose peers are identified. */
  const knowsRoles = new WeakMap<Connection, boolean>()
  /** For each connection whose answer is waiting, the function that ends the wait. */
  const waiting = new WeakMap<Connection, () => void>()
  /** The connections whose peers are owed a push. */
  const untold = new WeakSet<Connection>()
  const mayTell = (connection: Connection): boolean => !isVisitor() || knowsRoles.get(connection) === true

  const offered = (protocols: string[]): string[] =>
    isVisitor() && isUnreachable() ? protocols.filter((one) => one !== KAD_PROTOCOL) : protocols

  /** Identify takes this node's protocols from its own entry in the peer store. */
  const withOwnOffer = (components: Components): Components => {
    const { peerId, peerStore } = components
    const get: typeof peerStore.get = async (id, options) => {
      const peer = await peerStore.get(id, options)
      return id.equals(peerId) ? { ...peer, protocols: offered(peer.protocols) } : peer
    }
    return withParts(components, { peerStore: { ...peerStore, get } })
  }

  // Wraps the handler that answers identify requests.
  const discreet = (answer: StreamHandler, components: Components): StreamHandler => {
    let blank: Promise<StreamHandler> | undefined
    return async (stream, connection) => {
      if (!mayTell(connection))
        await new Promise<void>((resolve) => {
          waiting.set(connection, resolve)
          setTimeout(resolve, WAIT_MS).unref()
        })
      if (mayTell(connection)) return answer(stream, connection)
      untold.add(connection)
      blank ??= withoutAddresses(init, withOwnOffer(checked(components)))
      return (await blank)(stream, connection)
    }
  }

  const push = (components: Components) => {
    const { connectionManager, events } = components
    // libp2p skips a peer that is not identified yet, which would never learn of the change. Here its push waits.
    const isDue = (one: Connection): boolean => untold.has(one) && knowsRoles.has(one) && mayTell(one)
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
      knowsRoles.set(connection, !ignoresRoles(detail))
      waiting.get(connection)?.()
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
  return { identify: withHandler((all) => identify(init)(withOwnOffer(checked(all))), discreet), push }
}

/** The components through which identify passes on what a peer says. They leave out the addresses that are not usable. */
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
      // The metadata is a copy of the entry's, and would undo what the program has written since.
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

function ignoresRoles({ protocols, agentVersion = '' }: IdentifyResult): boolean {
  return protocols.includes(HALLEY_PROTOCOL) && parsePeerVersion(agentVersion).forms < LEVELS.fields
}

/** The handler of a second identify service, which sees no addresses and is not registered. */
function withoutAddresses(init: IdentifyInit, components: IdentifyComponents): Promise<StreamHandler> {
  return new Promise((resolve, reject) => {
    const registrar = { handle: async (_: string, handler: StreamHandler) => resolve(handler) }
    const addressManager = { getAddresses: () => [] }
    start(identify(init)(withParts(components, { registrar, addressManager }))).catch(reject)
  })
}
