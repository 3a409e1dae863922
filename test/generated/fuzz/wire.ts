// The fuzzer's end of a connection, a stream or a UDP socket. It records what is sent, and waits
// only briefly for answers, because a node may ignore an odd message.
import { createSocket, type RemoteInfo, type Socket as UdpSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { json, rarelyDamaged } from './odd.ts'
import type { Turn } from './session.ts'
import type { Target } from './target.ts'

/**
 * The node has closed the connection or does not answer. That ends a turn, and is not a failure.
 */
export class Gone extends Error {}

/** For calls of libp2p, which reject with many different errors when the node hangs up. */
export function gone(cause: unknown): never {
  throw new Gone('the node has hung up', { cause })
}

export interface Endpoint {
  readonly host: string
  readonly port: number
}

/**
 * How long to wait for an answer, and for the several round trips of a handshake, in beats
 * (session.ts).
 */
const ANSWER_BEATS = 10
export const HANDSHAKE_BEATS = 50

/** Long answers are not kept. */
const BUFFER_BYTES = 4_000_000

interface Transport {
  write(bytes: Uint8Array): void
  close(): void
  reset(): void
}

export class Wire {
  readonly #turn: Turn
  readonly #transport: Transport
  #buffer: Buffer = Buffer.alloc(0)
  #isConnected = false
  #isOver = false
  #wake = (): void => {}

  private constructor(turn: Turn, transport: Transport) {
    this.#turn = turn
    this.#transport = transport
    turn.atEnd(() => (turn.random.chance(0.5) ? transport.close() : transport.reset()))
  }

  /** A TCP connection, with TLS if the certificate of the node is given. */
  static to(turn: Turn, { host, port }: Endpoint, ca?: Buffer): Wire {
    const tcp = connect({
      host,
      port,
      localAddress: turn.place.hostOf(turn.random.below(8)),
      noDelay: true
    })
    const socket: Socket = ca === undefined ? tcp : connectTls({ socket: tcp, host, ca })
    const wire = new Wire(turn, {
      write: (bytes) => socket.write(bytes),
      close: () => {
        socket.end()
        turn.after(ANSWER_BEATS).onabort = () => socket.destroy()
      },
      reset: () =>
        tcp.connecting || tcp.destroyed || socket.writableEnded
          ? socket.destroy()
          : tcp.resetAndDestroy()
    })
    for (const one of new Set([tcp, socket]))
      one.on('error', () => wire.#end()).on('close', () => wire.#end())
    socket.on(ca === undefined ? 'connect' : 'secureConnect', () => {
      wire.#isConnected = true
      wire.#wake()
    })
    socket.on('data', (bytes: Buffer) => wire.#push(bytes))
    return wire
  }

  static over(turn: Turn, stream: Stream): Wire {
    const wire = new Wire(turn, {
      write: (bytes) => {
        try {
          stream.send(bytes)
        } catch (error) {
          gone(error)
        }
      },
      close: () => {
        stream.close().catch(() => {})
        turn.after(ANSWER_BEATS).onabort = () => stream.abort(new Error('closed'))
      },
      reset: () => stream.abort(new Error('reset'))
    })
    stream.addEventListener('message', ({ data }) => wire.#push(data.subarray()))
    for (const event of ['end', 'close'] as const) stream.addEventListener(event, () => wire.#end())
    return wire
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /** @param shown what the journal shows instead of the bytes */
  write(bytes: Uint8Array, shown: unknown = bytes): void {
    if (this.#isOver) throw new Gone('the connection is closed')
    this.#turn.sent(shown)
    this.#transport.write(bytes)
  }

  /** Writes the bytes prefixed with their length as a varint, as libp2p's protocols do. */
  writePrefixed(bytes: Uint8Array, shown: unknown = bytes): void {
    this.write(Buffer.concat([varint(bytes.length), bytes]), shown)
  }

  /**
   * Writes the bytes prefixed with their length in four bytes, as greetings and the node protocol
   * do.
   */
  writeFrame(bytes: Uint8Array, shown: unknown = bytes): void {
    const length = Buffer.alloc(4)
    length.writeUInt32BE(bytes.length)
    this.write(Buffer.concat([length, bytes]), shown)
  }

  /** Writes a message of the protocols in dht/network/src/reach. */
  say(message: unknown): void {
    const { random, place } = this.#turn
    const text = Buffer.from(json(random, message))
    this.writePrefixed(place.isSealed ? rarelyDamaged(random, text) : text)
  }

  async hear(): Promise<Record<string, unknown>> {
    return JSON.parse(String(await this.readPrefixed()))
  }

  async readPrefixed(beats?: number): Promise<Buffer> {
    const head = await this.#take(
      (buffer) => buffer.findIndex((byte) => byte < 0x80) + 1 || undefined,
      beats
    )
    return this.read(head.reduceRight((length, byte) => length * 0x80 + (byte & 0x7f), 0))
  }

  async readFrame(beats?: number): Promise<Buffer> {
    return this.read((await this.read(4, beats)).readUInt32BE(), beats)
  }

  read(length: number, beats?: number): Promise<Buffer> {
    return this.#take((buffer) => (buffer.length >= length ? length : undefined), beats)
  }

  /** Reads up to the end of the next match. */
  async readUntil(pattern: RegExp): Promise<RegExpExecArray> {
    const taken = await this.#take((buffer) => {
      const found = pattern.exec(buffer.toString('latin1'))
      return found === null ? undefined : found.index + found[0].length
    })
    return pattern.exec(taken.toString('latin1')) as RegExpExecArray
  }

  /** Waits until the node has closed its side. */
  async ended(): Promise<void> {
    await this.#take(() => (this.#isOver ? 0 : undefined))
  }

  /** Waits until the handshakes are over, so that what was written has left. */
  async connected(): Promise<void> {
    await this.#take(() => (this.#isConnected ? 0 : undefined))
  }

  /** Ignores all further bytes, because another reader takes the stream over. */
  release(): void {
    this.#end()
  }

  async #take(
    lengthIn: (buffer: Buffer) => number | undefined,
    beats = ANSWER_BEATS
  ): Promise<Buffer> {
    let late: AbortSignal | undefined
    for (;;) {
      const length = lengthIn(this.#buffer)
      if (length !== undefined) {
        const taken = this.#buffer.subarray(0, length)
        this.#buffer = this.#buffer.subarray(length)
        return taken
      }
      if (this.#isOver || late?.aborted) throw new Gone('no answer')
      await new Promise<void>((resolve) => {
        this.#wake = resolve
        if (beats === Number.POSITIVE_INFINITY) return
        late ??= this.#turn.after(beats)
        late.onabort = () => resolve()
      })
    }
  }

  #push(bytes: Uint8Array): void {
    if (this.#isOver || this.#buffer.length > BUFFER_BYTES) return
    this.#buffer = Buffer.concat([this.#buffer, bytes])
    this.#wake()
  }

  #end(): void {
    this.#isOver = true
    this.#wake()
  }
}

export function dialTo(turn: Turn, node: Target, host: Libp2p): Promise<Connection> {
  const address = node.addresses.find((one) => one.startsWith(`/ip4/${turn.place.host}/`))
  return host
    .dial(multiaddr(address), { force: true, signal: turn.after(HANDSHAKE_BEATS) })
    .catch(gone)
}

export function streamOn(turn: Turn, connection: Connection, protocol: string): Promise<Stream> {
  return connection
    .newStream(protocol, { signal: turn.after(HANDSHAKE_BEATS) })
    .catch((error: Error) => {
      // libp2p still offers a connection whose multiplexer the node has closed.
      if (error.name === 'ConnectionClosedError') connection.abort(error)
      return gone(error)
    })
}

export function varint(number: number): Buffer {
  const bytes: number[] = []
  let rest = BigInt.asUintN(64, BigInt(Number.isFinite(number) ? Math.trunc(number) : -1))
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80)
  return Buffer.from([...bytes, Number(rest)])
}

/** The largest UDP packet. */
const PACKET_BYTES = 65_507

export class Udp {
  readonly socket: UdpSocket

  private constructor(socket: UdpSocket) {
    this.socket = socket
  }

  static async open(host: string, port = 0): Promise<Udp> {
    const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4').setMaxListeners(0)
    socket.bind(port, host)
    await once(socket, 'listening')
    return new Udp(socket.unref())
  }

  get at(): Endpoint {
    const { address: host, port } = this.socket.address()
    return { host, port }
  }

  send(turn: Turn, packet: Uint8Array, { host, port }: Endpoint): void {
    turn.sent(packet)
    this.socket.send(packet.subarray(0, PACKET_BYTES), port, host)
  }

  /** The next packet that is wanted. */
  next(turn: Turn, isWanted: (packet: Buffer) => boolean): Promise<[Buffer, Endpoint]> {
    return new Promise((resolve, reject) => {
      turn.after(ANSWER_BEATS).onabort = () => {
        this.socket.off('message', listener)
        reject(new Gone('no answer'))
      }
      const listener = (packet: Buffer, { address: host, port }: RemoteInfo): void => {
        if (!isWanted(packet)) return
        this.socket.off('message', listener)
        resolve([packet, { host, port }])
      }
      this.socket.on('message', listener)
    })
  }
}

/** `HOST:PORT` or a URL. */
export function endpointOf(address: string): Endpoint {
  const { hostname, port } = new URL(address.includes('//') ? address : `tcp://${address}`)
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port) }
}
