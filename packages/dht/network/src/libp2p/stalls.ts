// Keeps a silent connection for the streams of the embedding program, while the node itself
// continues without it.
//
// Halley gives up a connection after a few silent seconds, because its requests can fail over, and
// a new connection recovers sooner than TCP's backoff. A program's stream cannot move to another
// connection. So a connection that carries one is "stalled" instead of closed:
//
//   1. The node treats the connection as gone. Its own streams there end, the peer is reported as
//      lost, and a dial opens another connection.
//   2. The connection is back when it answers a ping. It is closed when it has been silent for
//      another STALL_MS (heartbeats.ts).
//
// A relay cannot see what its connections carry, so it keeps them all.
import { type Connection, isPeerId, type Libp2p, type Stream } from '@libp2p/interface'
import { HALLEY_PROTOCOLS, isProgramStream, RELAY_PROTOCOL, RELAYED_PROTOCOL } from '../protocol.ts'
import { hasUnconfirmedWrites, withUnconfirmedWrites } from './unconfirmed.ts'

/**
 * How long a connection may stay stalled. TCP doubles its pause after each retransmission, so a
 * route that is gone for 20 s (a "gap") can silence a connection for 40 s.
 */
export const STALL_MS = 45_000

/**
 * The streams of the program that its services open again on the next connection
 * (service-streams.ts). They end like the node's own.
 */
export const replaceable = new WeakSet<Stream>()

const stalled = new WeakSet<Connection>()
const listeners = new WeakMap<Connection, ((isStalled: boolean) => void)[]>()

export function isStalled(connection: Connection): boolean {
  return stalled.has(connection)
}

export function isLive(connection: Connection): boolean {
  return connection.status === 'open' && !isStalled(connection)
}

/** Calls the listener when the connection stalls, and when it is back. */
export function onStall(connection: Connection, listener: (isStalled: boolean) => void): void {
  listeners.getOrInsertComputed(connection, () => []).push(listener)
}

export function setStalled(connection: Connection, isNowStalled: boolean): void {
  if (isNowStalled) {
    stalled.add(connection)
    for (const stream of connection.streams.filter(
      (one) => carriesMessages(one) || replaceable.has(one)
    ))
      stream.abort(new Error('the connection is silent'))
  } else stalled.delete(connection)
  for (const listener of listeners.get(connection) ?? []) listener(isNowStalled)
}

/** Whether closing the connection may end a stream of a program, or lose its last bytes. */
export function carriesProgram(connection: Connection): boolean {
  const hasStream = connection.streams.some(
    (stream) => isProgramStream(stream) || isRelaying(stream)
  )
  return hasStream || hasUnconfirmedWrites(connection)
}

/** Whether a silent connection is stalled instead of closed. */
export function isIrreplaceable(connection: Connection): boolean {
  return [...connection.streams, ...withUnconfirmedWrites(connection)].some(
    (stream) => isRelaying(stream) || (isProgramStream(stream) && !replaceable.has(stream))
  )
}

function isRelaying({ protocol }: Stream): boolean {
  return protocol === RELAY_PROTOCOL || protocol === RELAYED_PROTOCOL
}

function carriesMessages(stream: Stream): boolean {
  return HALLEY_PROTOCOLS.has(stream.protocol) && !isRelaying(stream)
}

/**
 * Calls the listener when a peer has no connection left, and not for the events that only the
 * program is meant to get (peer-events.ts).
 */
export function onDisconnect(
  host: Pick<Libp2p, 'addEventListener' | 'getConnections'>,
  listener: (peer: string) => void
): void {
  host.addEventListener('peer:disconnect', ({ detail: peer }) => {
    if (host.getConnections(peer).length === 0) listener(peer.toString())
  })
}

/** Lets a dial pass over stalled connections, which libp2p would reuse. */
export function avoidingStalled(
  host: Pick<Libp2p, 'getConnections'>,
  open: Libp2p['dial']
): Libp2p['dial'] {
  /**
   * The forced dials in flight, which concurrent callers share. libp2p would open a connection for
   * each caller. Several new connections would keep the peer from being told that the old ones are
   * dead (reach/moves.ts).
   */
  const dials = new Map<string, Promise<Connection>>()
  return async (target, options = {}) => {
    // The target is a peer id, or addresses with or without one. Unless it has a stalled
    // connection, libp2p dials as usual. Otherwise a live connection is reused, or a new one is
    // forced.
    const names = [target].flat().map(String)
    const isTarget = ({ remotePeer, remoteAddr }: Connection): boolean =>
      names.some(
        (name) => name.endsWith(`${remotePeer}`) || `${remoteAddr}` === `${name}/p2p/${remotePeer}`
      )
    const candidates = host.getConnections(isPeerId(target) ? target : undefined)
    const peer = candidates.find((one) => isStalled(one) && isTarget(one))?.remotePeer
    if (peer === undefined || options.force === true) return open(target, options)
    const live = host.getConnections(peer).filter(isLive)
    // As in libp2p, addresses are tried for a direct connection even if there is a relayed one.
    const best =
      live.find(({ direct }) => direct) ?? live.find(({ limits }) => isPeerId(target) && !limits)
    if (best !== undefined) return best
    const key = names.some((name) => name.includes('/p2p-circuit'))
      ? `${peer} by a relay`
      : `${peer}`
    return dials.getOrInsertComputed(key, () =>
      open(target, { ...options, force: true }).finally(() => dials.delete(key))
    )
  }
}
