// Clients for tests on real sockets: a raw one, and a node of another implementation. The latter
// gets an explicit bootstrap node, because it would otherwise contact public routers.
import { createPublicKey, verify } from 'node:crypto'
import { createSocket } from 'node:dgram'
import type { EventEmitter } from 'node:events'
import { decode, encode } from '@halley/mainline'
import { Client } from 'bittorrent-dht'
import { plain } from './wired.ts'

export interface Raw {
  // biome-ignore lint/suspicious/noExplicitAny: what a test expects to find there
  ask(method: string, args?: object, more?: object): Promise<any>
  /** Sends a packet, and resolves to the next packet that is no query. */
  send(packet: Uint8Array): Promise<Buffer>
  close(): void
}

/**
 * A client that queries one node. It answers the node's own queries, which are pings, only if
 * `pongs` is set.
 */
export async function rawClient(
  to: string,
  { pongs = true, from = '', id: chosen = undefined as Buffer | undefined } = {}
): Promise<Raw> {
  const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(to)!
  const socket = createSocket(host!.includes(':') ? 'udp6' : 'udp4')
  await new Promise<void>((resolve) => socket.bind(0, from === '' ? host! : from, resolve))
  const id = chosen ?? Buffer.from(`client ${socket.address().port}`.padEnd(20))
  const waiting: ((packet: Buffer) => void)[] = []
  socket.on('message', (packet, { address, port }) => {
    const message = plain(decode(packet)) as { y: Buffer; t: Buffer }
    if (message.y.toString() !== 'q') waiting.shift()?.(packet)
    else if (pongs) socket.send(encode({ r: { id }, t: message.t, y: 'r' }), port, address)
  })
  const send = (packet: Uint8Array) =>
    new Promise<Buffer>((resolve) => {
      waiting.push(resolve)
      socket.send(packet, Number(port), host!)
    })
  return {
    send,
    ask: async (method, args = {}, more = {}) =>
      plain(
        decode(await send(encode({ a: { id, ...args }, q: method, t: 'aa', y: 'q', ...more })))
      ),
    close: () => void socket.close()
  }
}

export interface ForeignNode extends EventEmitter {
  listen(port: number, host: string, done: () => void): void
  address(): { readonly port: number }
  announce(infoHash: Buffer, port: number, done: (error?: Error | null) => void): void
  lookup(infoHash: Buffer, done: (error?: Error | null) => void): void
  put(item: object, done: (error: Error | null, target: Buffer, stored: number) => void): void
  get(
    target: Buffer,
    options: object,
    done: (error: Error | null, item?: { v: Buffer; seq?: number }) => void
  ): void
  toJSON(): { readonly nodes: readonly { readonly host: string; readonly port: number }[] }
  destroy(done: () => void): void
}

/** A node of bittorrent-dht on loopback, which knows only these bootstrap nodes. */
export async function foreignNode(bootstrap: readonly string[]): Promise<ForeignNode> {
  const node = new Client({
    bootstrap: bootstrap.length === 0 ? false : bootstrap,
    maxValues: 100,
    verify: (signature: Buffer, message: Buffer, k: Buffer) => {
      const key = Buffer.concat([Buffer.from('302a300506032b6570032100', 'hex'), k])
      return verify(null, message, createPublicKey({ key, format: 'der', type: 'spki' }), signature)
    }
  }) as unknown as ForeignNode
  await new Promise<void>((resolve) => node.listen(0, '127.0.0.1', resolve))
  if (bootstrap.length > 0) await new Promise<void>((resolve) => node.once('ready', resolve))
  return node
}

export function destroy(node: ForeignNode): Promise<void> {
  return new Promise((resolve) => node.destroy(resolve))
}
