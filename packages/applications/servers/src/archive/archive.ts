// Stores the content of files in a Halley network, split into pieces. Any node can read and write
// them. catalog.ts gives the files names.
//
// An upload is a string that says where a file's pieces are: `ID.BYTES.ALTERNATIVE_KEYS`. A piece
// whose nodes are full is stored under an alternative key, and the last number is the most such
// keys that any piece of the file has needed.
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { Readable } from 'node:stream'
import { HalleyError, type HalleyNode, type SetOptions } from 'halley-dht'
import { isTransient, retried } from '../common/front-end.ts'

/** Bytes per piece. A Halley value holds at most 1 MiB, including a little encoding overhead. */
const PIECE = 1_047_552
/**
 * Concurrent requests for one file, and for all. A busy node accepts this many from one peer, and
 * answers BUSY to more.
 */
const CONCURRENCY = 12
/** If the nodes for a piece are full, up to this many alternative keys are tried. */
const ALTERNATIVE_KEYS = 3
/** A piece that is missing so many times, which takes about 5 s, counts as lost. */
const LOOKUPS = 6

export class Archive {
  readonly #node: Pick<HalleyNode, 'get' | 'set' | 'delete'>
  /**
   * The current limit of concurrent requests. It halves after each transient failure, and grows
   * again slowly.
   */
  #limit = CONCURRENCY
  #inFlight = 0
  readonly #waiting: (() => void)[] = []

  constructor(node: Pick<HalleyNode, 'get' | 'set' | 'delete'>) {
    this.#node = node
  }

  /** Stores a file's pieces. @returns the upload, and the content's SHA-256 in hex */
  async write(chunks: AsyncIterable<Uint8Array>, lifetime: SetOptions = {}) {
    const [id, hash] = [randomBytes(12).toString('base64url'), createHash('sha256')]
    const writes: Promise<number>[] = []
    let size = 0
    const uploadOf = (alternatives: number[]) => `${id}.${size}.${Math.max(0, ...alternatives)}`
    try {
      for await (const value of inPieces(chunks)) {
        hash.update(value)
        size += value.length
        const written = this.#writePiece(id, writes.length, value, lifetime)
        // The error of the write is thrown later, when the write is awaited.
        written.catch(() => {})
        writes.push(written)
        // Waiting for an earlier write keeps at most CONCURRENCY pieces in memory.
        await writes[writes.length - CONCURRENCY]
      }
      return { upload: uploadOf(await Promise.all(writes)), hash: hash.digest('hex') }
    } catch (error) {
      await this.discard(
        uploadOf(await Promise.all(writes.map((written) => written.catch(() => 0))))
      )
      throw error
    }
  }

  /** Deletes the pieces of files. */
  async discard(...uploads: readonly string[]): Promise<void> {
    const keys = uploads.flatMap((upload) =>
      piecesOf(0, sizeOf(upload)).flatMap((at) => keysOf(upload, at))
    )
    await each(keys, (key) => this.#ask(() => this.#node.delete(key)))
  }

  /**
   * A stream of the bytes from `start` up to `end`, which is not included. Resolves when the first
   * piece has been read, so that a client can still be told of an error.
   */
  async read(upload: string, start = 0, end = sizeOf(upload)): Promise<Readable> {
    const readPiece = (at: number) => {
      let misses = 0
      return this.#ask(async () => {
        const piece = await this.#find(upload, at)
        if (piece !== undefined)
          return piece.subarray(Math.max(start - at * PIECE, 0), end - at * PIECE)
        const message = `piece ${at} of ${upload} cannot be found`
        // Nodes that have just replaced others may not have their copies yet.
        throw ++misses < LOOKUPS ? new HalleyError('NO_REPLICA', message) : new Error(message)
      })
    }
    // Up to CONCURRENCY pieces are read ahead of the client, and are passed on in order.
    const ahead = { concurrency: CONCURRENCY, highWaterMark: 0 }
    const body = Readable.from(piecesOf(start, end)).map((at) => readPiece(at), ahead)
    await once(body, 'readable')
    return body
  }

  /** Whether the file exists, judging by its first piece. */
  async exists(upload: string): Promise<boolean> {
    return sizeOf(upload) === 0 || (await this.#find(upload, 0)) !== undefined
  }

  async #find(upload: string, at: number): Promise<Uint8Array | undefined> {
    let piece: Uint8Array | undefined
    for (const key of keysOf(upload, at)) piece ??= (await this.#node.get<Uint8Array>(key)).value
    return piece
  }

  /** @returns how many keys were tried in vain, because their nodes had no room for the piece */
  async #writePiece(
    id: string,
    at: number,
    value: Uint8Array,
    lifetime: SetOptions
  ): Promise<number> {
    for (let other = 0; ; other++) {
      const key = keyOf(id, at, other)
      try {
        await this.#ask(() => this.#node.set(key, value, lifetime).catch(asExceeded))
        return other
      } catch (error) {
        if (other === ALTERNATIVE_KEYS || (error as HalleyError).code !== 'STORAGE_EXCEEDED')
          throw error
      }
    }
  }

  /** Runs a request for a piece within the concurrency limit, with retries. */
  #ask<T>(act: () => Promise<T>): Promise<T> {
    return retried(async () => {
      while (this.#inFlight >= this.#limit)
        await new Promise<void>((resolve) => this.#waiting.push(resolve))
      this.#inFlight++
      try {
        const result = await act()
        this.#limit = Math.min(CONCURRENCY, this.#limit + 1 / this.#limit)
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

/** Maps over items with limited concurrency. */
export function each<T, R>(items: readonly T[], act: (item: T) => Promise<R>): Promise<R[]> {
  return Readable.from(items).map(act, { concurrency: CONCURRENCY }).toArray()
}

/**
 * Turns the error for a full disk into STORAGE_EXCEEDED. Retrying does not help then, but another
 * key may map to other nodes.
 */
function asExceeded(error: HalleyError): never {
  const isFull = error.code === 'STORAGE_FAILED' && error.message.includes('no room')
  throw isFull ? new HalleyError('STORAGE_EXCEEDED', error.message) : error
}

/** Bytes of the file. */
export function sizeOf(upload: string): number {
  return Number(upload.split('.')[1])
}

/** The numbers of the pieces that hold these bytes. */
function piecesOf(start: number, end: number): number[] {
  const first = Math.floor(start / PIECE)
  return Array.from({ length: Math.ceil(end / PIECE) - first }, (_, at) => first + at)
}

/** The keys that a piece may have. */
function keysOf(upload: string, at: number): string[] {
  const [id = '', , others] = upload.split('.')
  return Array.from({ length: Number(others) + 1 }, (_, other) => keyOf(id, at, other))
}

/** @param other how many keys of the piece were tried before */
function keyOf(id: string, at: number, other: number): string {
  return `archive/piece/${id}/${at}${other === 0 ? '' : `/${other}`}`
}

/** Regroups chunks of any size into pieces of PIECE bytes. The last one may be shorter. */
async function* inPieces(
  chunks: AsyncIterable<Uint8Array>
): AsyncGenerator<Uint8Array, void, void> {
  let [parts, length] = [[] as Uint8Array[], 0]
  for await (const chunk of chunks) {
    parts.push(chunk)
    for (length += chunk.length; length >= PIECE; length -= PIECE) {
      yield Buffer.concat(parts, PIECE)
      // `concat` has cut the piece at PIECE bytes. The rest is the end of the last chunk.
      parts = [chunk.subarray(chunk.length - (length - PIECE))]
    }
  }
  if (length > 0) yield Buffer.concat(parts)
}
