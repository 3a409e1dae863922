// Adapts libp2p's registrar, which keeps the stream handlers and topologies of all protocols. A
// topology is a listener for the peers that speak a protocol. For the protocols that the embedding
// program adds, three things change:
//
//   - An error of a handler is reported. libp2p would only reset the stream.
//   - A topology hears only of peers that may use its protocol (cluster/access-control.ts).
//   - A new topology hears of the peers that are connected already. A node has joined its network
//     by the time that the program gets it.
import type { Connection, Stream, StreamHandler, Topology } from '@libp2p/interface'
import { messageOf, NetworkError } from '../errors.ts'
import { isOwnProtocol } from '../protocol.ts'
import type { Components } from './types.ts'

export interface RegistrarHooks {
  /** Resolves to whether the peer may use the program's protocols. */
  mayUse(connection: Connection): Promise<boolean>
  onFailure(failure: NetworkError): void
}

export function adaptRegistrar(
  { registrar, events, connectionManager }: Components,
  hooks: RegistrarHooks
): Components['registrar'] {
  const protocolsOf = new WeakMap<Connection, readonly string[]>()
  events.addEventListener('peer:identify', ({ detail }) =>
    protocolsOf.set(detail.connection, detail.protocols)
  )

  const handle = registrar.handle.bind(registrar)
  registrar.handle = (protocol, handler, options) =>
    handle(protocol, isOwnProtocol(protocol) ? handler : reporting(handler, hooks), options)

  const register = registrar.register.bind(registrar)
  registrar.register = async (protocol, topology, options) => {
    if (isOwnProtocol(protocol)) return register(protocol, topology, options)
    const notify = async (connection: Connection): Promise<void> => {
      try {
        if ((await hooks.mayUse(connection)) && connection.status === 'open')
          await topology.onConnect?.(connection.remotePeer, connection)
      } catch (error) {
        hooks.onFailure(failure('topology', protocol, connection, error))
      }
    }
    const known = connectionManager
      .getConnections()
      .filter((one) => protocolsOf.get(one)?.includes(protocol))
    const adapted: Topology = {
      ...topology,
      onConnect: (_peer, connection) => void notify(connection),
      onDisconnect: (peer) => topology.onDisconnect?.(peer)
    }
    const id = await register(protocol, adapted, options)
    for (const connection of known) if (passesFilter(topology, connection)) void notify(connection)
    return id
  }
  return registrar
}

function reporting(handler: StreamHandler, hooks: RegistrarHooks): StreamHandler {
  return async (stream, connection) => {
    try {
      await handler(stream, connection)
    } catch (error) {
      if (!isCutOff(stream, connection, error))
        hooks.onFailure(failure('handler', stream.protocol, connection, error))
      throw error
    }
  }
}

/**
 * Whether a handler has thrown only because its stream is over. The handler of kad-dht always
 * ends so, because it reads until there is nothing left.
 */
function isCutOff({ status }: Stream, connection: Connection, error: unknown): boolean {
  const isAtEnd = error instanceof Error && error.name === 'UnexpectedEOFError'
  return isAtEnd || status === 'reset' || status === 'aborted' || connection.status !== 'open'
}

/** The checks that libp2p makes before it notifies a topology. */
function passesFilter(
  { filter, notifyOnLimitedConnection }: Topology,
  connection: Connection
): boolean {
  if (connection.limits !== undefined && notifyOnLimitedConnection !== true) return false
  if (filter?.has(connection.remotePeer) === true) return false
  filter?.add(connection.remotePeer)
  return true
}

function failure(
  part: string,
  protocol: string,
  { remotePeer }: Connection,
  error: unknown
): NetworkError {
  const message = `the ${part} of ${protocol} failed: ${messageOf(error)}`
  return new NetworkError(
    'SERVICE_FAILED',
    message,
    { protocol, peer: remotePeer.toString() },
    error
  )
}
