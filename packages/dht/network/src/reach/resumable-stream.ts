// A UDX stream (a reliable stream over UDP, used after hole punching) that survives a "gap", a
// temporary loss of the route. UDX gives up after about 13 s without an acknowledgement, and has no
// setting for that, whereas a program's stream has to survive longer (libp2p/stalls.ts).
//
// So both ends keep a spare UDX stream, which sends nothing. An end whose stream has timed out
// changes to the spare one. The peer changes too when data arrives on its own spare stream. On the
// new stream, each end first sends its "count", the number of bytes that it has received so far.
// Then it resends what the other end lacks.
import { EventEmitter } from 'node:events'
import { Uint8ArrayList } from 'uint8arraylist'
import type { Endpoint } from './messages.ts'
import type { ByteStream, UdpSocket, UdxStream } from './udp-socket.ts'

const COUNT_BYTES = 6

/** Begins a stream with a peer that does the same. */
export function resumable(socket: UdpSocket, id: number, peerId: number, to: Endpoint): ByteStream {
  return new ResumableStream((turn) => socket.connect((id + turn) >>> 0, (peerId + turn) >>> 0, to))
}

export class ResumableStream extends EventEmitter implements ByteStream {
  readonly #connect: (turn: number) => UdxStream
  /** The number of the current UDX stream. It is added to the stream ids at both ends. */
  #turn = 0
  #current: UdxStream
  #spare: UdxStream | undefined
  /** What was written, without the first `#acknowledged` bytes. */
  readonly #unacknowledged = new Uint8ArrayList()
  #acknowledged = 0
  #received = 0
  /** The stream whose acknowledgements are awaited. */
  #flushing: UdxStream | undefined
  /**
   * During a change of streams: the bytes of the peer's count that have arrived. Undefined at all
   * other times.
   */
  #count: Uint8ArrayList | undefined
  #keepAliveMs = 0
  #isEnded = false
  #isDestroyed = false

  /** @param connect creates the UDX stream with this number, from 0 */
  constructor(connect: (turn: number) => UdxStream) {
    super()
    this.#connect = connect
    this.#current = this.#open(0)
    this.#spare = this.#open(1)
    // The peer may reset the stream before it has become a connection. An error without a listener
    // would end the process.
    this.on('error', () => {})
  }

  setKeepalive(ms: number): void {
    this.#keepAliveMs = ms
    this.#current.setKeepalive(ms)
  }

  write(bytes: Uint8Array): boolean {
    this.#unacknowledged.append(bytes)
    if (this.#count !== undefined) return false
    const hasRoom = this.#current.write(bytes)
    void this.#forgetAcknowledged()
    return hasRoom
  }

  end(): void {
    this.#isEnded = true
    if (this.#count === undefined) this.#current.end()
  }

  destroy(): void {
    this.#isDestroyed = true
    this.#current.destroy()
  }

  pause(): void {
    this.#current.pause()
  }

  resume(): void {
    this.#current.resume()
  }

  #open(turn: number): UdxStream {
    const stream = this.#connect(turn)
    let failure: NodeJS.ErrnoException | undefined
    stream.on('data', (bytes: Uint8Array) => {
      if (stream === this.#spare) this.#changeStream()
      if (stream === this.#current) this.#onData(bytes)
    })
    for (const event of ['drain', 'end'])
      stream.on(event, () => stream === this.#current && this.emit(event))
    stream.on('error', (error) => (failure = error))
    stream.on('close', () => {
      if (stream === this.#spare) this.#spare = undefined
      if (stream === this.#current) this.#onClose(failure)
    })
    return stream
  }

  #onClose(failure: NodeJS.ErrnoException | undefined): void {
    const isInGap = failure?.code === 'ETIMEDOUT' && !this.#isDestroyed && !this.#isEnded
    // The peer has prepared only one spare stream, so a change that has timed out is repeated with
    // the same number.
    if (isInGap && this.#count !== undefined) return this.#begin(this.#open(this.#turn))
    if (isInGap && this.#spare !== undefined) return this.#changeStream()
    this.#spare?.destroy()
    if (failure !== undefined) this.emit('error', failure)
    this.emit('close')
  }

  #changeStream(): void {
    const [old, next] = [this.#current, this.#spare!]
    this.#spare = undefined
    this.#turn++
    this.#begin(next)
    old.destroy()
  }

  #begin(stream: UdxStream): void {
    this.#current = stream
    this.#count = new Uint8ArrayList()
    const count = Buffer.alloc(COUNT_BYTES)
    count.writeUintBE(this.#received, 0, COUNT_BYTES)
    stream.setKeepalive(this.#keepAliveMs)
    stream.write(count)
  }

  #onData(bytes: Uint8Array): void {
    if (this.#count === undefined) {
      this.#received += bytes.length
      return void this.emit('data', bytes)
    }
    // The streams are being changed, so these bytes begin with the peer's count. When that is
    // complete, the rest of what was written is sent again, and a new spare stream is prepared.
    this.#count.append(bytes)
    if (this.#count.byteLength < COUNT_BYTES) return
    const first = Buffer.from(this.#count.subarray())
    this.#count = undefined
    const peerHas = first.readUintBE(0, COUNT_BYTES)
    // The peer cannot have less than it has acknowledged, or more than was written.
    if (peerHas < this.#acknowledged || peerHas > this.#written) return this.destroy()
    this.#acknowledge(peerHas)
    this.#spare = this.#open(this.#turn + 1)
    const hasRoom =
      this.#unacknowledged.byteLength === 0 || this.#current.write(this.#unacknowledged.slice())
    if (this.#isEnded) this.#current.end()
    else if (hasRoom) this.emit('drain')
    if (first.length > COUNT_BYTES) this.#onData(first.subarray(COUNT_BYTES))
  }

  get #written(): number {
    return this.#acknowledged + this.#unacknowledged.byteLength
  }

  #acknowledge(bytes: number): void {
    this.#unacknowledged.consume(bytes - this.#acknowledged)
    this.#acknowledged = bytes
  }

  /** Drops written bytes from `#unacknowledged` as the peer acknowledges them. */
  async #forgetAcknowledged(): Promise<void> {
    const stream = this.#current
    if (this.#flushing === stream) return
    this.#flushing = stream
    while (this.#unacknowledged.byteLength > 0) {
      const written = this.#written
      if (!(await stream.flush()) || stream !== this.#current) return
      this.#acknowledge(written)
    }
    this.#flushing = undefined
  }
}
