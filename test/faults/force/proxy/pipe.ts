// One direction of a connection. The bytes arrive in order, with the delay that the link conditions
// give (weather.ts). The end of a connection is delayed in the same way: if the link is cut, the
// other side does not learn that a node has died.
import type { Socket } from 'node:net'
import type { Prng } from '@halley/basics'
import { type Weather, wayMs } from './weather.ts'

type Piece = { readonly dueMs: number; readonly what: Buffer | 'end' | 'broken' }

/**
 * How much a pipe holds back before it stops reading. This is about the size of the buffers of two
 * kernels.
 */
const HELD_BYTES = 1 << 20

export class Pipe {
  readonly #source: Socket
  readonly #sink: Socket
  readonly #weather: () => Weather
  readonly #prng: Prng
  readonly #pieces: Piece[] = []
  #held = 0
  #lastDueMs = 0
  #timer: NodeJS.Timeout | undefined

  constructor(source: Socket, sink: Socket, weather: () => Weather, prng: Prng) {
    this.#source = source
    this.#sink = sink
    this.#weather = weather
    this.#prng = prng
    source.on('data', (bytes: Buffer) => this.#take(bytes))
    source.on('end', () => this.#take('end'))
    source.on('close', () => this.#take('broken'))
    sink.on('drain', () => this.flow())
  }

  /** Sends all pieces that are due. To be called when the link conditions change. */
  flow(): void {
    clearTimeout(this.#timer)
    for (let piece = this.#pieces[0]; piece !== undefined; piece = this.#pieces[0]) {
      if (this.#weather().cut || (this.#sink.writableNeedDrain && !this.#sink.destroyed)) return
      const waitMs = piece.dueMs - performance.now()
      if (waitMs > 0) {
        this.#timer = setTimeout(() => this.flow(), waitMs)
        return
      }
      this.#pieces.shift()
      this.#pass(piece.what)
    }
  }

  #take(what: Piece['what']): void {
    this.#lastDueMs = Math.max(
      this.#lastDueMs,
      performance.now() + wayMs(this.#weather(), this.#prng)
    )
    this.#pieces.push({ dueMs: this.#lastDueMs, what })
    if (typeof what !== 'string') this.#held += what.length
    if (this.#held > HELD_BYTES) this.#source.pause()
    this.flow()
  }

  #pass(what: Piece['what']): void {
    if (what === 'broken') this.#sink.destroy()
    else if (what === 'end') this.#sink.end()
    else {
      if (this.#sink.writable) this.#sink.write(what)
      this.#held -= what.length
      if (this.#held <= HELD_BYTES && this.#source.isPaused()) this.#source.resume()
    }
  }
}
