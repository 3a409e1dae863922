// A node takes the UDP ports that have the numbers of its TCP ports, but can do without them. BitTorrent cannot, and starts later.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { hostPortArgument } from '@halley/cli-kit'

/** Runs `start` while the UDP addresses (HOST:PORT) are taken. If one cannot be taken, its user reports that later. */
export async function reserving<T>(addresses: readonly string[], start: () => Promise<T>): Promise<T> {
  const sockets = addresses.map((address) => {
    const { host, port } = hostPortArgument(address)
    return createSocket(host.includes(':') ? 'udp6' : 'udp4').bind(port, host)
  })
  await Promise.allSettled(sockets.map((socket) => once(socket, 'listening')))
  return start().finally(() => Promise.all(sockets.map((socket) => once(socket.close(), 'close'))))
}
