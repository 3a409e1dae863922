// Applies an experiment's delay and loss to the datagrams of real Halley nodes. As with TCP
// (distances.ts), the end that sends the request delays both directions, because only that end
// knows both nodes.
import type { Socket } from 'node:dgram'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Distances } from './distances.ts'

/**
 * The diagnostics channel on which a node publishes each socket that it sends requests from
 * (packages/dht/network/src/datagrams/asker.ts).
 */
const SOCKETS = 'halley.datagram.socket'

/** Applies to all nodes of this process. @returns a function that ends it */
export function delayDatagrams(distances: Distances): () => void {
  const patch = (message: unknown): void => {
    const { socket, self, port } = message as { socket: Socket; self: string; port: number }
    const peer = distances.ports.get(port)
    // The socket stays undelayed if the peer has only just started, and its port is not yet known.
    if (peer !== undefined) delay(socket, self, peer, distances)
  }
  subscribe(SOCKETS, patch)
  return () => unsubscribe(SOCKETS, patch)
}

function delay(socket: Socket, self: string, peer: string, distances: Distances): void {
  const { send, emit, close } = socket
  let isClosed = false
  const carry = (from: string, to: string, packet: unknown, arrive: () => void): void => {
    distances.count(from, to, (packet as Uint8Array).length)
    distances.carryDatagram(from, to, () => {
      // The datagram is dropped if the peer has left, or is behind NAT. Otherwise the kernel would
      // report the closed port at once, whereas such a peer should be silent.
      if (!isClosed && distances.online.has(self) && distances.online.get(peer)?.isOpen) arrive()
    })
  }
  socket.send = (...args: unknown[]) =>
    carry(self, peer, args[0], () => Reflect.apply(send, socket, args))
  socket.emit = (event: string, ...args: unknown[]) => {
    const deliver = () => Reflect.apply(emit, socket, [event, ...args])
    if (event !== 'message') return deliver()
    carry(peer, self, args[0], deliver)
    return true
  }
  socket.close = (callback) => {
    isClosed = true
    return close.call(socket, callback)
  }
}
