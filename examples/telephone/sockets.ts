// The SIP transport: UDP and TCP, on the HTTP server's port. The first bytes of a TCP connection show whether it speaks SIP or HTTP.
import { createSocket, type Socket as Datagrams } from 'node:dgram'
import { once } from 'node:events'
import type { Server } from 'node:http'
import { type AddressInfo, connect, isIPv6, type Socket } from 'node:net'
import { reachable } from '../front-end.ts'
import { type Message, readMessage } from './message.ts'

/** The other end of a connection, or of an exchange of datagrams. */
export interface Party {
  readonly protocol: 'UDP' | 'TCP'
  readonly address: string
  readonly port: number
}

/** The idle timeout. Phones send an empty line now and then as a keep-alive. */
const SILENCE_MS = 600_000
const CONNECT_MS = 3_000
const HTTP = /^(?:GET|HEAD|PUT|POST|DELETE|OPTIONS|PATCH) [/*]/

export class Sockets {
  readonly #server: Server
  readonly #receive: (message: Message, from: Party) => void
  readonly #connections = new Map<string, Socket>()
  /** Connections on which nothing has come yet. */
  readonly #silent = new Set<Socket>()
  #datagrams: Datagrams | undefined
  readonly listening: Promise<void>
  /** `10.0.0.1:5060`, where others reach this program. */
  self = ''

  /**
   * @param stopping ends all connections
   * @param receive called with each parsed message
   */
  constructor(server: Server, stopping: AbortSignal, receive: (message: Message, from: Party) => void) {
    this.#server = server
    this.#receive = receive
    const [speakHttp] = server.listeners('connection')
    server.removeAllListeners('connection')
    server.on('connection', (socket: Socket) => {
      socket.setTimeout(SILENCE_MS, () => socket.destroy())
      socket.on('error', () => socket.destroy())
      this.#silent.add(socket)
      socket.on('close', () => this.#silent.delete(socket))
      socket.once('data', (first: Buffer) => {
        this.#silent.delete(socket)
        socket.pause()
        socket.unshift(first)
        if (HTTP.test(first.toString('latin1', 0, 16))) speakHttp!.call(server, socket)
        else this.#read(socket)
        socket.resume()
      })
    })
    this.listening = once(server, 'listening').then(() => this.#bind(server.address() as AddressInfo))
    stopping.addEventListener('abort', () => {
      for (const socket of [...this.#silent, ...this.#connections.values()]) socket.destroy()
    })
  }

  /** Resolves when the message is sent. @throws Error if there is no connection to the party */
  async send(message: Message, to: Party): Promise<void> {
    const bytes = message.toBytes()
    if (to.protocol === 'UDP') {
      const isMapped = this.#datagrams?.address().family === 'IPv6' && !isIPv6(to.address)
      const address = isMapped ? `::ffff:${to.address}` : to.address
      await new Promise<void>((resolve, reject) =>
        this.#datagrams?.send(bytes, to.port, address, (error) => (error ? reject(error) : resolve()))
      )
    } else (await this.#connect(to)).write(bytes)
  }

  async #bind({ address, port }: AddressInfo): Promise<void> {
    this.self = `${inUri(reachable(address))}:${port}`
    this.#datagrams = createSocket(isIPv6(address) ? 'udp6' : 'udp4')
    this.#datagrams.on('message', (bytes, { address, port }) => {
      // Phones send empty lines or four zeros to keep a NAT mapping alive.
      if (bytes.length <= 4) return
      const from = { protocol: 'UDP', address: plain(address), port } as const
      try {
        this.#receive(readMessage(bytes, true)!.message, from)
      } catch {
        // No error is sent, because the source address may be forged.
      }
    })
    this.#datagrams.on('error', (error) => this.#server.emit('error', error))
    this.#datagrams.bind(port, address)
    await once(this.#datagrams, 'listening')
  }

  async #connect(to: Party): Promise<Socket> {
    const present = this.#connections.get(nameOf(to))
    if (present !== undefined) return present
    const socket = connect({ host: to.address, port: to.port, signal: AbortSignal.timeout(CONNECT_MS) })
    await once(socket, 'connect')
    socket.setTimeout(SILENCE_MS, () => socket.destroy())
    socket.on('error', () => socket.destroy())
    this.#read(socket)
    return socket
  }

  #read(socket: Socket): void {
    // The other side may be gone already.
    if (socket.remoteAddress === undefined) return void socket.destroy()
    const from = { protocol: 'TCP', address: plain(socket.remoteAddress), port: socket.remotePort! } as const
    this.#connections.set(nameOf(from), socket)
    socket.on('close', () => this.#connections.delete(nameOf(from)))
    let rest: Buffer = Buffer.alloc(0)
    socket.on('data', (bytes: Buffer) => {
      rest = rest.length === 0 ? bytes : Buffer.concat([rest, bytes])
      try {
        for (;;) {
          const isAsked = rest.subarray(0, 4).equals(EMPTY_LINES)
          if (isAsked) socket.write('\r\n')
          while (rest[0] === 0x0d || rest[0] === 0x0a) rest = rest.subarray(1)
          const read = readMessage(rest, false)
          if (read === undefined) return
          this.#receive(read.message, from)
          if (read.message.fault !== undefined) {
            // The start of the next message is unknown, so stop reading. Stay connected briefly for responses to earlier ones.
            socket.removeAllListeners('data').resume()
            return void socket.setTimeout(CONNECT_MS)
          }
          rest = rest.subarray(read.length)
        }
      } catch {
        socket.destroy()
      }
    })
  }
}

/** A phone's keep-alive ping (RFC 5626). The reply is one empty line. */
const EMPTY_LINES = Buffer.from('\r\n\r\n')

export function nameOf({ protocol, address, port }: Party): string {
  return `${protocol} ${inUri(address)}:${port}`
}

export function partyOf(name: string): Party | undefined {
  const [, protocol, address, port] = /^(UDP|TCP) \[?(.+?)\]?:(\d+)$/.exec(name) ?? []
  return address === undefined ? undefined : { protocol: protocol as 'UDP', address, port: Number(port) }
}

function inUri(address: string): string {
  return isIPv6(address) ? `[${address}]` : address
}

/** A server for both families sees IPv4 addresses as `::ffff:10.0.0.1`. */
function plain(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '')
}
