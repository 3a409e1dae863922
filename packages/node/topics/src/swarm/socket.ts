// A swarm's socket: the Duplex stream that a program gets for each peer. Its bytes travel in frames
// (wire.ts) on a channel, which moves.ts may replace at any time. Flow control is by credit. All
// counts are running totals of the payload, plus FRAME_COST for each frame.
//
//   data     bytes of the program
//   credit   how much the reader has taken. A writer is at most a window ahead, so the other frames
//            never wait for a slow program
//   end      the program has ended its direction. Only this frame makes a clean end
//   ended    the answer to `end`, which lets the writer emit `finish`
//   moved    the sender's further frames follow on the new channel. The dialler sends it first,
//            once both ends have that channel
//   resumed  the first frame on a channel that replaces a silent one: the count at which the
//            sender's data begins again
//   bye      the sender has closed the socket, and why. The receiver closes the channel, which
//            proves that all before has arrived
//
// `end`, `ended` and `bye` also say how much has arrived. A socket closes without an error only if
// the peer has ended, and has all that was written.
import { addAbortListener } from 'node:events'
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { SwarmChunk, SwarmSocket } from './api.ts'
import { type Clock, LikeTcp, socketError } from './like-tcp.ts'
import { Untaken } from './untaken.ts'
import { dataFramesOf, FRAME, type Frame, HEADER_BYTES, PAYLOAD_BYTES, type Wire } from './wire.ts'

/** How far a writer may be ahead of the reading program: as far as on a stream of libp2p. */
const WINDOW_BYTES = 2 ** 21
/**
 * When the reader sends credit. A fast reader does so every `fastBytes`, because each frame has its
 * cost. If its last credit is `slowMs` ago, `slowBytes` suffice: a slow reader has to show that it
 * is still reading.
 */
const CREDIT = { fastBytes: 2 ** 19, slowBytes: 2 ** 16, slowMs: 100 }
/**
 * What a frame counts besides its payload, so that a window of tiny frames needs no more memory
 * than one of large frames.
 */
const FRAME_COST = 128
const COUNT_BYTES = 6

/**
 * A new socket sends only this much through a relay, and then waits up to PUNCH_MS for a direct
 * connection. Hole punching is coordinated on the same relayed connection, so more data would delay
 * it and spoil its timing.
 */
const EARLY_BYTES = 2 ** 16
const PUNCH_MS = 5_000

/** What may wait on a new channel while the old one is still being read. */
export const UNREAD_BYTES = 2 * WINDOW_BYTES

/**
 * A closing socket gives up when the peer has taken nothing for this long, and after DELIVERY_MS in
 * any case.
 */
const PATIENCE_MS = 20_000
const DELIVERY_MS = 120_000

/** The index is the code in a `bye`. */
const REASONS = [
  'has closed the socket',
  'has left the topic',
  'has dropped this socket for another peer'
] as const
const [CLOSED, LEFT, DROPPED] = [0, 1, 2]

export interface SocketParts extends Clock {
  /** Aborts when the node leaves the topic. No timer may be left then. */
  readonly leaving: AbortSignal
  /**
   * Called once, when the socket no longer links the two peers. The program may still be reading
   * what has arrived.
   */
  readonly onOver: (isOnPurpose: boolean) => void
}

export class Socket extends LikeTcp implements SwarmSocket {
  /** Resolves when the channels are closed, and no timer is left. */
  readonly released: Promise<void>
  readonly #parts: SocketParts
  /** The channels for reading and for writing. They differ only during a move. */
  #in: Wire
  #out: Wire
  /** The channel of a move, until both directions use it. */
  #next: Wire | undefined
  /**
   * The silent channels that a resumption has replaced. They stay open until the peer has resumed
   * too, because an earlier abort would cut its socket.
   */
  #former: Wire[] = []

  /**
   * Counts of the outgoing direction: what was sent, what has arrived, and what the peer's program
   * has taken.
   */
  #sent = 0
  #confirmed = 0
  #credit = 0
  /** The frames for which the peer has sent no credit yet. */
  readonly #untaken = new Untaken()
  #hasEnded = false
  #isEndConfirmed = false
  /** True for the first PUNCH_MS, in which a relayed socket sends at most EARLY_BYTES. */
  #awaitsPunch = true
  /** Continues the one write that waits. */
  #wake = (): void => {}

  /**
   * Counts of the incoming direction: what has arrived, what the program has taken, and what the
   * peer has got credit for.
   */
  #received = 0
  #taken = 0
  #credited = 0
  #creditedAt = Number.NEGATIVE_INFINITY
  /** What the peer sends a second time after it has resumed. */
  #repeated = { count: 0, end: false }
  readonly #unread: Omit<Frame, 'type'>[] = []
  #wantsMore = false
  /** Whether the program waits for more bytes than it has been given. */
  #isStarved = false
  #hasPeerEnded = false

  /** The error that says why the socket no longer links the two peers. Undefined while it does. */
  #over: Error | undefined
  /** Cancel the timers of a socket that is closing. */
  #cancelPatience: (() => void) | undefined
  #cancelDelivery: (() => void) | undefined
  #cancelReading: (() => void) | undefined

  constructor(wire: Wire, parts: SocketParts) {
    super(parts)
    this.#parts = parts
    this.#in = wire
    this.#out = wire
    // Errors are ignored by default. Peers come and go, and must not be able to crash a program
    // that only pipes its sockets.
    this.on('error', () => {})
    this.released = this.#readFrames()
  }

  get isDirect(): boolean {
    return this.#out.channel.isDirect
  }

  protected get isOver(): boolean {
    return this.#over !== undefined
  }

  // ── for the swarm ──

  get isSilent(): boolean {
    return this.#in.channel.isSilent || this.#out.channel.isSilent
  }

  /** Takes the channel to which the socket moves. */
  move(wire: Wire, isDialler: boolean): void {
    if (this.#over !== undefined || this.#out !== this.#in) return wire.abort()
    this.#next?.abort()
    this.#next = wire
    if (isDialler) this.#moveWriting(wire)
  }

  /** Takes the channel that replaces a silent one, and sends again whatever that may have lost. */
  resumeOn(wire: Wire): void {
    if (this.#over !== undefined) return wire.abort()
    // A peer that never resumes must not make this node keep channels.
    this.#abortFormer()
    this.#former = [this.#in, this.#next].filter((one) => one !== undefined)
    ;[this.#in, this.#out, this.#next] = [wire, wire, undefined]
    for (const former of this.#former) former.ignore()
    this.#signal(FRAME.resumed, this.#untaken.start)
    for (const frame of this.#untaken.frames) wire.channel.send(frame)
    this.#signal(FRAME.credit, this.#credited)
    if (this.#hasEnded) this.#signal(FRAME.end, this.#received)
    if (this.#hasPeerEnded) this.#signal(FRAME.ended, this.#received)
    this.#wake()
  }

  #abortFormer(): void {
    for (const wire of this.#former.splice(0)) wire.abort()
  }

  /** Closes the socket after what has been written so far. */
  leave(): void {
    const close = (): void => {
      this.#sayBye(LEFT, 'this node has left the topic')
      // If the peer has ended, the program may first read to that end.
      if (this.#hasPeerEnded && !this.readableEnded)
        this.prependOnceListener('end', () => this.destroy())
      else this.destroy()
    }
    this.#limitClosing()
    while (this.writableCorked > 0) this.uncork()
    if (this.writableFinished) close()
    else if (this.writableEnded) this.once('finish', close)
    else this.write(Buffer.alloc(0), close)
  }

  /** Closes the socket to make room for another peer. */
  evict(): void {
    this.#sayBye(DROPPED, 'this node has dropped the socket for another peer')
    this.#fail()
  }

  /** Ends the socket at once, without a `bye`. */
  cut(why: string): void {
    this.#setOver(why, false)
    for (const wire of [this.#in, this.#next]) wire?.abort()
    this.#fail()
  }

  // ── writing ──

  /** The writes of one turn of the event loop share their frames. */
  override _writev(writes: readonly { chunk: Buffer }[], done: (error?: Error) => void): void {
    this.#send(writes.map(({ chunk }) => chunk)).then(() => done(), done)
  }

  async #send(chunks: readonly Buffer[]): Promise<void> {
    for (const frame of dataFramesOf(chunks, this.#untaken.allocate)) {
      await this.#until(() => this.#hasRoom)
      this.#sent += frame.length - HEADER_BYTES + FRAME_COST
      this.count('bytesWritten', frame.length - HEADER_BYTES)
      if (this.#over === undefined) {
        this.#untaken.add(frame, this.#sent)
        this.#out.channel.send(frame)
        await this.#out.channel.drained()
      }
      // The link is over. If the program has been reading, the write is dropped silently, so that
      // it can read the rest before it gets the error.
      else if (!this.readableDidRead) throw this.#over
    }
  }

  get #hasRoom(): boolean {
    if (this.#awaitsPunch && !this.isDirect && this.#sent >= EARLY_BYTES) return false
    return this.#sent - this.#credit < WINDOW_BYTES
  }

  override _final(done: (error?: Error) => void): void {
    this.#hasEnded = true
    this.#signal(FRAME.end, this.#received)
    const isDelivered = (): boolean =>
      this.#over ? this.#confirmed === this.#sent : this.#isEndConfirmed
    this.#until(isDelivered).then(() => done(), done)
  }

  /**
   * Waits until the condition is met.
   * @throws the socket's error if the link is over first
   */
  async #until(isMet: () => boolean): Promise<void> {
    while (!isMet()) {
      if (this.#over !== undefined) throw this.#over
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
  }

  /** Sends a control frame, whose payload is a count and any further bytes. */
  #signal(type: number, count: number, ...rest: number[]): void {
    const payload = Buffer.from([...Buffer.alloc(COUNT_BYTES), ...rest])
    payload.writeUIntBE(count, 0, COUNT_BYTES)
    if (this.#over === undefined) this.#out.send(type, payload)
  }

  #moveWriting(wire: Wire): void {
    if (this.#out === wire || this.#over !== undefined) return
    this.#out.send(FRAME.moved)
    this.#out = wire
    this.#wake()
  }

  readonly sink = (source: AsyncIterable<SwarmChunk> | Iterable<SwarmChunk>): Promise<void> =>
    pipeline(async function* () {
      for await (const chunk of source) yield typeof chunk === 'string' ? chunk : chunk.subarray()
    }, this)

  // ── reading ──

  async #readFrames(): Promise<void> {
    const cancelPunch = this.#parts.after(PUNCH_MS, () => {
      this.#awaitsPunch = false
      this.#wake()
    })
    for (;;) {
      const wire = this.#in
      const frame = await wire.next()
      if (wire !== this.#in) continue
      if (frame === undefined) break
      if (!this.#onFrame(frame)) this.cut('the peer has broken the protocol')
      this.#wake()
    }
    if (this.#over === undefined) this.cut('the connection to the peer is lost')
    this.#in.channel.close()
    this.#next?.abort()
    this.#abortFormer()
    cancelPunch()
    this.#cancelPatience?.()
    this.#cancelDelivery?.()
  }

  /** Returns false if the peer may not send this frame. */
  #onFrame(frame: Frame): boolean {
    const { type } = frame
    if (type === FRAME.data) return this.#onData(frame)
    if (type === FRAME.moved) return this.#onMoved()
    const payload = frame.pieces[0] as Buffer
    if (payload.length < COUNT_BYTES) return false
    const count = payload.readUIntBE(0, COUNT_BYTES)
    if (type === FRAME.resumed) return this.#onResumed(count)
    // In all other frames, the count is a position in this node's data, up to which that has
    // arrived.
    if (count > this.#sent) return false
    this.#confirmed = Math.max(this.#confirmed, count)
    // A peer may end only once, but repeats its `end` when it resumes. The byte after the count of
    // a `bye` is the reason.
    if (type === FRAME.credit) {
      this.#credit = count
      this.#untaken.dropUpTo(count)
      if (this.#cancelPatience !== undefined) this.#limitClosing()
    } else if (type === FRAME.ended) this.#isEndConfirmed = true
    else if (type === FRAME.end && this.#repeated.end) this.#repeated.end = false
    else if (type === FRAME.end && !this.#hasPeerEnded) {
      this.#hasPeerEnded = true
      this.#signal(FRAME.ended, this.#received)
      this.#deliver()
    } else if (type === FRAME.bye) {
      this.#setOver(`the peer ${REASONS[payload[COUNT_BYTES] ?? CLOSED] ?? REASONS[0]}`, true)
      this.#closeChannel()
      this.#closeWhenRead()
    } else return false
    return true
  }

  /**
   * The peer sends its data again from the count `start`. What has already arrived of that is
   * skipped.
   */
  #onResumed(start: number): boolean {
    this.#abortFormer()
    this.#repeated = { count: this.#received - start, end: this.#hasPeerEnded }
    return start <= this.#received
  }

  #onData({ pieces, length }: Frame): boolean {
    if (this.#repeated.count > 0) {
      this.#repeated.count -= length + FRAME_COST
      return this.#repeated.count >= 0
    }
    if (this.#hasPeerEnded || length > PAYLOAD_BYTES) return false
    if (this.#received - this.#credited >= WINDOW_BYTES) return false
    this.#received += length + FRAME_COST
    this.count('bytesRead', length)
    this.#unread.push({ pieces, length })
    this.#deliver()
    return true
  }

  #onMoved(): boolean {
    const next = this.#next
    if (next === undefined) return false
    this.#moveWriting(next)
    this.#in.channel.close()
    this.#in = next
    this.#next = undefined
    return true
  }

  override _read(): void {
    this.#wantsMore = true
    this.#deliver()
  }

  #deliver(): void {
    while (this.#wantsMore && this.#unread.length > 0) {
      const { pieces, length } = this.#unread.shift() as Frame
      this.#taken += length + FRAME_COST
      this.#wantsMore = false
      this.#isStarved = false
      let hasRoom = false
      for (const piece of pieces) hasRoom = this.#push(piece)
      if (hasRoom) this.#wantsMore = true
    }
    const now = this.#parts.now()
    if (
      this.#taken - this.#credited >=
      (now - this.#creditedAt < CREDIT.slowMs ? CREDIT.fastBytes : CREDIT.slowBytes)
    ) {
      this.#creditedAt = now
      this.#credited = this.#taken
      this.#signal(FRAME.credit, this.#taken)
    }
    if (!this.#hasPeerEnded || this.#unread.length > 0) return
    this.#push(null)
    // As in net.Socket, this emits `end` also to a program that does not read, if there is nothing
    // to read.
    this.read(0)
  }

  /**
   * As with a net.Socket, a listener that throws causes an uncaught exception, and the bytes keep
   * coming.
   */
  #push(chunk: Buffer | null): boolean {
    try {
      return this.push(chunk)
    } catch (error) {
      process.nextTick(() => {
        throw error
      })
      return true
    }
  }

  /**
   * If the peer has gone, the socket closes only when the program has read all its bytes. That is
   * checked after each read.
   */
  override read(size?: number): ReturnType<Duplex['read']> {
    const chunk = super.read(size)
    if (size === 0) return chunk
    this.#isStarved = chunk === null
    if (this.#over !== undefined) process.nextTick(() => this.#closeWhenRead())
    return chunk
  }

  override async *[Symbol.asyncIterator](): AsyncGenerator<Buffer, undefined> {
    try {
      yield* this.iterator({ destroyOnReturn: false })
    } finally {
      if (!this.readableEnded) this.destroy()
    }
  }

  get source(): AsyncGenerator<Buffer, undefined> {
    return this[Symbol.asyncIterator]()
  }

  // ── closing ──

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#sayBye(CLOSED, 'the socket is destroyed')
    this.#cancelReading?.()
    done(error)
  }

  #sayBye(reason: number, why: string): void {
    if (this.#over !== undefined) return
    this.#signal(FRAME.bye, this.#received, reason)
    this.#setOver(why, true)
    this.#closeChannel()
  }

  #setOver(why: string, isOnPurpose: boolean): void {
    if (this.#over !== undefined) return
    this.#over = socketError('ECONNRESET', why)
    this.#untaken.dropUpTo(this.#sent)
    this.stopTimeout()
    this.once('end', () => process.nextTick(() => this.#closeWhenRead()))
    this.#wake()
    this.#parts.onOver(isOnPurpose)
  }

  #closeChannel(): void {
    this.#out.channel.close()
    this.#limitClosing()
  }

  /**
   * Starts the timers that end a closing socket whose peer does not take its data. Each credit
   * restarts the shorter one.
   */
  #limitClosing(): void {
    const giveUp = (): void => this.cut('the peer has not taken what was written')
    this.#cancelPatience?.()
    this.#cancelPatience = this.#parts.after(PATIENCE_MS, giveUp)
    this.#cancelDelivery ??= this.#parts.after(DELIVERY_MS, giveUp)
  }

  /**
   * Destroys the socket with its error. If the peer had ended its direction, the program can first
   * read that to its end.
   */
  #fail(): void {
    if (this.#hasPeerEnded) this.#closeWhenRead()
    else this.destroy(this.#over)
  }

  /**
   * Closes a socket whose link is over, once the program has read what has arrived. It closes with
   * the error if the peer had not ended its direction, or if it lacks some of what was written.
   */
  #closeWhenRead(): void {
    if (!this.#hasPeerEnded) {
      const hasReadAll = this.#unread.length === 0 && (this.readableLength === 0 || this.#isStarved)
      if (hasReadAll) this.destroy(this.#over)
      else this.#limitReading()
    } else if (this.readableEnded) {
      const isLost = this.#confirmed < this.#sent || this.writableLength > 0
      // A socket that was ended closes by itself, after `finish`.
      if (isLost || !this.writableEnded) this.destroy(isLost ? this.#over : undefined)
    }
  }

  /**
   * Destroys the socket if the program reads nothing for PATIENCE_MS. So a program that has stopped
   * reading still learns that its peer has gone.
   */
  #limitReading(): void {
    const { after, leaving } = this.#parts
    this.#cancelReading?.()
    if (this.destroyed) return
    const cancel = after(PATIENCE_MS, () => this.destroy(this.#over))
    const onLeave = addAbortListener(leaving, cancel)
    this.#cancelReading = () => {
      cancel()
      onLeave[Symbol.dispose]()
    }
  }
}
