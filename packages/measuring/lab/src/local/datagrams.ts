// Gives the datagrams of real Halley nodes the delay and loss of an experiment. As with TCP
// (distances.ts), the asking end delays both directions, because only it knows both nodes.
import type { Socket } from 'node:dgram'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Distances } from './distances.ts'

/**
 * A node publishes there each socket with which it asks another
 * (packages/dht/network/src/datagrams/asker.ts).
 */
const SOCKETS = 'halley.datagram.socket'

/** Applies to all nodes of this process. @returns a function that ends it */
export function delayDatagrams(distances: Distances): () => void {
  const patch = (message: unknown): void => {
    const { socket, self, port } = message as { socket: Socket; self: string; port: number }
    const peer = distances.ports.get(port)
    // A node that has only just started is not located yet.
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
      // A node that has left, or is behind NAT, is silent. The kernel would report its closed port
      // at once.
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
