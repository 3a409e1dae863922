// The base class of a swarm's socket (socket.ts). It adds what libraries such as node:http expect
// of a net.Socket besides its being a stream: byte counts, an idle timeout, and some methods that
// do nothing here.
import { Duplex } from 'node:stream'
import type { After } from './wire.ts'

export interface Clock {
  readonly after: After
  /** A monotonic clock. */
  readonly now: () => number
}

export function socketError(
  code: 'ENOTCONN' | 'ECONNREFUSED' | 'ECONNRESET',
  message: string
): Error {
  return Object.assign(new Error(message), { code })
}

export abstract class LikeTcp extends Duplex {
  bytesRead = 0
  bytesWritten = 0
  timeout: number | undefined
  /** When bytes of the program last passed, in either direction. */
  usedAt: number
  readonly #clock: Clock
  #cancelTimeout: (() => void) | undefined

  constructor(clock: Clock) {
    super({ allowHalfOpen: true })
    this.#clock = clock
    this.usedAt = clock.now()
  }

  protected count(counter: 'bytesRead' | 'bytesWritten', bytes: number): void {
    this[counter] += bytes
    this.usedAt = this.#clock.now()
    if (this.timeout && this.#cancelTimeout === undefined) this.#awaitTimeout(this.timeout)
  }

  setTimeout(ms: number, listener?: () => void): this {
    if (!(ms >= 0 && ms < Number.POSITIVE_INFINITY))
      throw new RangeError('the timeout is a number of milliseconds from 0')
    this.stopTimeout()
    this.timeout = ms
    if (listener !== undefined) this[ms > 0 ? 'once' : 'off']('timeout', listener)
    if (ms > 0) this.#awaitTimeout(ms)
    return this
  }

  /**
   * Starts the idle timer. It is not restarted for each write. When it fires after some traffic, it
   * waits for the remaining time instead.
   */
  #awaitTimeout(ms: number): void {
    if (this.isOver) return
    const since = this.usedAt
    this.#cancelTimeout = this.#clock.after(ms, () => {
      this.#cancelTimeout = undefined
      if (this.usedAt === since) this.emit('timeout')
      else
        this.#awaitTimeout(Math.max(0, this.usedAt + (this.timeout as number) - this.#clock.now()))
    })
  }

  protected abstract get isOver(): boolean

  protected stopTimeout(): void {
    this.#cancelTimeout?.()
    this.#cancelTimeout = undefined
  }

  destroySoon(): void {
    if (this.writable) this.end()
    if (this.writableFinished) this.destroy()
    else this.once('finish', () => this.destroy())
  }

  // The node pings its connections, sends at once, and keeps the process alive until it stops.

  setKeepAlive(): this {
    return this
  }

  setNoDelay(): this {
    return this
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }
}
