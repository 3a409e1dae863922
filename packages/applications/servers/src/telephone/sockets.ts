// The SIP transport (RFC 3261, section 18): UDP, TCP and TLS, all on the HTTP server's port. The
// first bytes of a connection show what it speaks.
import { once } from 'node:events'
import type { Server } from 'node:http'
import { type AddressInfo, connect, isIP, isIPv6, type Socket } from 'node:net'
import { connect as connectTls, Server as TlsServer } from 'node:tls'
import { machineAddresses } from '@halley/network/machine'
import type { UdpListener, UdpReceiver } from '@halley/network/udp'
import { unmapped } from '../common/forwarded.ts'
import { ownAddresses } from '../common/front-end.ts'
import { serveUdp } from '../common/udp.ts'
import { type Message, type Protocol, readMessage } from './message.ts'

/** The other end of a connection, or of an exchange of datagrams. */
export interface Party {
  readonly protocol: Protocol
  readonly address: string
  readonly port: number
  /** The name that its certificate must have, if that is not the address. */
  readonly host?: string
}

export interface Binding {
  readonly server: Server
  /** Ends all connections. */
  readonly stopping: AbortSignal
  /**
   * The name or address under which others reach this program, if it is not the one at which it
   * listens.
   */
  readonly host?: string | undefined
}

/**
 * The longest registration, in seconds. A phone may be silent on its connection for so long, and is
 * still called through it.
 */
export const LONGEST_LEASE = 86_400
/** The time for a new connection to say something. */
const FIRST_MS = 600_000
/** TCP's own probes find dead phones, and keep a router's mapping alive. */
const PROBE_MS = 60_000
const CONNECT_MS = 3_000
/** Bytes that may wait for a party that does not read. */
const UNSENT = 1_000_000
const HTTP = /^(?:GET|HEAD|PUT|POST|DELETE|OPTIONS|PATCH) [/*]/
const TLS_HANDSHAKE = 0x16

export class Sockets {
  readonly #server: Server
  readonly #receive: (message: Message, from: Party) => void
  readonly #connections = new Map<string, Socket>()
  readonly #connecting = new Map<string, Promise<Socket>>()
  /** All connections but those of HTTP, which the server ends itself. */
  readonly #open = new Set<Socket>()
  #datagrams: UdpListener | undefined
  readonly listening: Promise<void>
  /** `10.0.0.1:5060`, where others reach this program. */
  self = ''

  constructor(
    { server, stopping, host }: Binding,
    receive: (message: Message, from: Party) => void
  ) {
    this.#server = server
    this.#receive = receive
    const isHttp = (first: Buffer) => HTTP.test(first.toString('latin1', 0, 16))
    if (server instanceof TlsServer) {
      this.#share('connection', 'TCP', (first) => first[0] === TLS_HANDSHAKE)
      this.#share('secureConnection', 'TLS', isHttp)
    } else this.#share('connection', 'TCP', isHttp)
    this.listening = once(server, 'listening').then(() =>
      this.#bind(server.address() as AddressInfo, stopping, host)
    )
    stopping.addEventListener('abort', () => {
      for (const socket of this.#open) socket.destroy()
    })
  }

  /** Whether what is sent there comes to this program. */
  isOwn(host: string, port: number): boolean {
    const own = this.#server.address() as AddressInfo
    if (port !== own.port) return false
    if (`${inUri(host)}:${port}` === this.self || host === own.address) return true
    const all = own.address === '::' || own.address === '0.0.0.0' ? machineAddresses() : []
    return all.some((one) => one.address === host)
  }

  isOpen(party: Party): boolean {
    return this.#connections.has(nameOf(party))
  }

  /** Resolves when the message is sent. @throws Error if there is no connection to the party */
  async send(message: Message, to: Party): Promise<void> {
    const bytes = message.toBytes()
    if (to.protocol === 'UDP')
      return new Promise<void>((resolve, reject) =>
        this.#datagrams?.send(bytes, { ip: to.address, port: to.port }, (error) =>
          error ? reject(error) : resolve()
        )
      )
    write(this.#connections.get(nameOf(to)) ?? (await this.#connect(to)), bytes)
  }

  /**
   * Intercepts the HTTP server's new connections. Those that `isServers` recognises by their first
   * bytes go back to that server, and the others are read as SIP.
   */
  #share(event: string, protocol: Protocol, isServers: (first: Buffer) => boolean): void {
    const [giveBack] = this.#server.listeners(event)
    this.#server.removeAllListeners(event).on(event, (socket: Socket) => {
      this.#keep(socket.setTimeout(FIRST_MS))
      socket.once('data', (first: Buffer) => {
        socket.pause().unshift(first)
        const { remoteAddress, remotePort = 0 } = socket
        // The other side is gone already.
        if (remoteAddress === undefined) return void socket.destroy()
        if (isServers(first)) {
          this.#open.delete(socket.setTimeout(0))
          giveBack!.call(this.#server, socket)
        } else this.#read(socket, { protocol, address: unmapped(remoteAddress), port: remotePort })
        // A TLS handshake takes the bytes out of the paused socket by itself.
        if (first[0] !== TLS_HANDSHAKE) socket.resume()
      })
    })
  }

  #keep(socket: Socket): void {
    this.#open.add(socket)
    for (const event of ['timeout', 'error']) socket.on(event, () => socket.destroy())
    socket.on('close', () => this.#open.delete(socket))
  }

  async #bind(
    at: AddressInfo,
    stopping: AbortSignal,
    host = ownAddresses(at.address)[0]!
  ): Promise<void> {
    this.self = `${inUri(host.toLowerCase())}:${at.port}`
    const received: UdpReceiver = (bytes, { address, port }) => {
      // Phones send empty lines or four zeros to keep a NAT mapping alive.
      if (bytes.length <= 4) return
      const from = { protocol: 'UDP', address: unmapped(address), port } as const
      try {
        this.#receive(readMessage(bytes, true)!.message, from)
      } catch {
        // No error is sent, because the source address may be forged.
      }
    }
    this.#datagrams = await serveUdp(at, received, stopping).catch((error: unknown) => {
      this.#server.emit('error', error)
      throw error
    })
  }

  /**
   * Connects to a party. Messages that wait for the same connection share one dial, and so keep
   * their order.
   */
  #connect(to: Party): Promise<Socket> {
    const name = nameOf(to)
    const connecting =
      this.#connecting.get(name) ?? this.#dial(to).finally(() => this.#connecting.delete(name))
    this.#connecting.set(name, connecting)
    return connecting
  }

  async #dial(to: Party): Promise<Socket> {
    const { protocol, address: host, port, host: name = host } = to
    const socket =
      protocol === 'TLS'
        ? connectTls({ host, port, ...(isIP(name) ? {} : { servername: name }) })
        : connect(port, host)
    this.#keep(socket)
    try {
      await once(socket, protocol === 'TLS' ? 'secureConnect' : 'connect', {
        signal: AbortSignal.timeout(CONNECT_MS)
      })
    } catch (error) {
      socket.destroy()
      // Phones come and go, but a certificate that is refused needs the operator.
      if ('authorizationError' in socket && socket.authorizationError)
        console.error(`the certificate of ${name}:${port} is refused: ${(error as Error).message}`)
      throw error
    }
    this.#read(socket, to)
    return socket
  }

  #read(socket: Socket, from: Party): void {
    const name = nameOf(from)
    this.#connections.set(name, socket)
    socket.setKeepAlive(true, PROBE_MS).setTimeout(LONGEST_LEASE * 1_000)
    for (const event of ['end', 'close'])
      socket.on(event, () => {
        if (this.#connections.get(name) === socket) this.#connections.delete(name)
        socket.end()
      })
    let rest: Buffer = Buffer.alloc(0)
    socket.on('data', (bytes: Buffer) => {
      rest = rest.length === 0 ? bytes : Buffer.concat([rest, bytes])
      try {
        for (;;) {
          // Two line ends are a phone's ping, and one is the answer (RFC 5626). All line ends
          // between messages are then skipped.
          if (rest.subarray(0, 4).equals(EMPTY_LINES)) write(socket, '\r\n')
          while (rest[0] === 0x0d || rest[0] === 0x0a) rest = rest.subarray(1)
          const read = readMessage(rest, false)
          if (read === undefined) return
          this.#receive(read.message, from)
          if (read.message.fault !== undefined) {
            // The start of the next message is unknown, so stop reading. Stay connected briefly for
            // responses to earlier ones.
            socket.removeAllListeners('data').resume()
            return void setTimeout(() => socket.destroy(), CONNECT_MS).unref()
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

function write(socket: Socket, bytes: Buffer | string): void {
  if (socket.writableLength > UNSENT) socket.destroy()
  else socket.write(bytes)
}

export function nameOf({ protocol, address, port }: Party): string {
  return `${protocol} ${inUri(address)}:${port}`
}

export function partyOf(name: string): Party | undefined {
  const [, protocol, address, port] = /^(UDP|TCP|TLS) \[?(.+?)\]?:(\d+)$/.exec(name) ?? []
  return address === undefined
    ? undefined
    : { protocol: protocol as Protocol, address, port: Number(port) }
}

function inUri(address: string): string {
  return isIPv6(address) ? `[${address}]` : address
}
