// Stores the content of files in a Halley network, split into pieces. Any node can read and write them. catalog.ts gives them names.
import { createHash, randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { HalleyError, type HalleyNode, type SetOptions } from 'halley-dht'
import { isTransient, retried } from '../front-end.ts'

/** Bytes per piece. A Halley value holds at most 1 MiB, including a little encoding overhead. */
const PIECE = 1_047_552
/** Concurrent requests for the pieces of one file. */
const CONCURRENCY_PER_FILE = 16
/**
 * Concurrent requests for all files. A busy node accepts this many from one peer, and answers BUSY to more. The actual limit adapts: it
 * halves after each failure, and grows again slowly.
 */
const TOTAL_CONCURRENCY = 12
/** If the nodes for a piece are full, up to this many alternative keys are tried. */
const ALTERNATIVE_KEYS = 3

export interface Written {
  /** Where the pieces are: `ID.BYTES.ALTERNATIVE_KEYS`. */
  readonly upload: string
  /** SHA-256 of the content, in hex. */
  readonly hash: string
}

export class Archive {
  readonly #node: Pick<HalleyNode, 'get' | 'put' | 'set' | 'delete'>
  #limit = TOTAL_CONCURRENCY
  #inFlight = 0
  readonly #waiting: (() => void)[] = []

  constructor(node: Pick<HalleyNode, 'get' | 'put' | 'set' | 'delete'>) {
    this.#node = node
  }

  /**
   * Stores a file's pieces.
   * @param ttl its lifetime in ms. Default: until it is discarded
   */
  async write(chunks: AsyncIterable<Uint8Array>, ttl?: number): Promise<Written> {
    const lifetime = ttl === undefined ? {} : { ttl }
    const id = randomBytes(12).toString('base64url')
    const hash = createHash('sha256')
    let [size, count, others] = [0, 0, 0]
    const writing = new Set<Promise<unknown>>()
    try {
      for await (const value of inPieces(chunks)) {
        hash.update(value)
        size += value.length
        const written = this.#writePiece(id, count++, value, lifetime).then((other) => {
          others = Math.max(others, other)
        })
        writing.add(written)
        // A failed write stays in the set, so that the next wait throws its error.
        written.then(
          () => writing.delete(written),
          () => {}
        )
        if (writing.size === CONCURRENCY_PER_FILE) await Promise.race(writing)
      }
      await Promise.all(writing)
      return { upload: `${id}.${size}.${others}`, hash: hash.digest('hex') }
    } catch (error) {
      await Promise.allSettled(writing)
      await this.discard(`${id}.${count * PIECE}.${others}`)
      throw error
    }
  }

  /** Deletes the pieces of a file. */
  async discard(upload: string): Promise<void> {
    const [id = '', size, others] = upload.split('.')
    const pieces = Array.from({ length: Math.ceil(Number(size) / PIECE) }, (_, at) => at)
    await each(pieces, async (at) => {
      for (let other = 0; other <= Number(others); other++)
        await this.#ask(() => this.#node.delete(keyOf(id, at, other)))
    })
  }

  /** The bytes from `start` up to `end`, which is not included. */
  async *read(upload: string, start: number, end: number): AsyncGenerator<Uint8Array, void, void> {
    const reading: Promise<Uint8Array>[] = []
    let next = Math.floor(start / PIECE)
    for (let at = next; at * PIECE < end; at++) {
      for (; reading.length < CONCURRENCY_PER_FILE && next * PIECE < end; next++) {
        const piece = this.#readPiece(upload, next)
        // Avoid an unhandled rejection if the reader has already stopped.
        piece.catch(() => {})
        reading.push(piece)
      }
      const piece = (await reading.shift()) as Uint8Array
      yield piece.subarray(Math.max(start - at * PIECE, 0), end - at * PIECE)
    }
  }

  /** Like `read`, but as a stream. Waits for the first piece, so that a missing file can still be reported to the client. */
  async stream(upload: string, start: number, end: number): Promise<Readable> {
    const body = Readable.from(this.read(upload, start, end))
    await new Promise((resolve, reject) => body.once('readable', resolve).once('error', reject))
    return body
  }

  /** Whether the file exists, judging by its first piece. */
  async exists(upload: string): Promise<boolean> {
    return sizeOf(upload) === 0 || (await this.#find(upload, 0)) !== undefined
  }

  #readPiece(upload: string, at: number): Promise<Uint8Array> {
    return this.#ask(async () => {
      const piece = await this.#find(upload, at)
      if (piece !== undefined) return piece
      // Nodes that have just replaced others may not have their copies yet.
      throw new HalleyError('NO_REPLICA', `piece ${at} of ${upload} cannot be found`)
    })
  }

  async #find(upload: string, at: number): Promise<Uint8Array | undefined> {
    const [id = '', , others] = upload.split('.')
    for (let other = 0; other <= Number(others); other++) {
      const { value } = await this.#node.get<Uint8Array>(keyOf(id, at, other))
      if (value !== undefined) return value
    }
    return undefined
  }

  /** @returns how many keys had no room for it */
  async #writePiece(id: string, at: number, value: Uint8Array, lifetime: SetOptions): Promise<number> {
    for (let other = 0; ; other++) {
      const key = keyOf(id, at, other)
      let attempts = 0
      try {
        // A put is cheaper than a set, but retrying it would create a sibling.
        await this.#ask(() => {
          const isFirst = attempts++ === 0
          const put = isFirst
            ? this.#node.put(key, { value, ...lifetime })
            : this.#node.set(key, value, lifetime)
          return put.catch(asExceeded)
        })
        return other
      } catch (error) {
        if (other === ALTERNATIVE_KEYS || (error as HalleyError).code !== 'STORAGE_EXCEEDED') throw error
      }
    }
  }

  /** Runs a request for a piece within the concurrency limit, with retries. */
  #ask<T>(act: () => Promise<T>): Promise<T> {
    return retried(async () => {
      while (this.#inFlight >= this.#limit) await new Promise<void>((resolve) => this.#waiting.push(resolve))
      this.#inFlight++
      try {
        const result = await act()
        this.#limit = Math.min(TOTAL_CONCURRENCY, this.#limit + 1 / this.#limit)
        return result
      } catch (error) {
        if (isTransient(error as HalleyError)) this.#limit = Math.max(1, this.#limit / 2)
        throw error
      } finally {
        this.#inFlight--
        for (let free = this.#limit - this.#inFlight; free > 0; free--) this.#waiting.shift()?.()
      }
    })
  }
}

/** Maps over items with limited concurrency. The results are in the order of the items. */
export async function each<T, R>(items: readonly T[], act: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  const rest = items.entries()
  const actOnRest = async () => {
    for (const [at, item] of rest) results[at] = await act(item)
  }
  await Promise.all(Array.from({ length: CONCURRENCY_PER_FILE }, actOnRest))
  return results
}

/** Retrying does not help if a disk is full, but another key may map to other nodes. */
function asExceeded(error: HalleyError): never {
  const isFull = error.code === 'STORAGE_FAILED' && error.message.includes('no room')
  throw isFull ? new HalleyError('STORAGE_EXCEEDED', error.message) : error
}

/** Bytes of the file. */
export function sizeOf(upload: string): number {
  return Number(upload.split('.')[1])
}

/** @param other how many keys of the piece were tried before */
function keyOf(id: string, at: number, other: number): string {
  return `archive/piece/${id}/${at}${other === 0 ? '' : `/${other}`}`
}

async function* inPieces(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  let piece = new Uint8Array(PIECE)
  let length = 0
  for await (let chunk of chunks) {
    while (chunk.length > 0) {
      const part = chunk.subarray(0, PIECE - length)
      piece.set(part, length)
      length += part.length
      chunk = chunk.subarray(part.length)
      if (length < PIECE) continue
      yield piece
      piece = new Uint8Array(PIECE)
      length = 0
    }
  }
  if (length > 0) yield piece.subarray(0, length)
}
