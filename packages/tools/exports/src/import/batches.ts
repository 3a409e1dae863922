// Sends the objects of an import in batches, because an HTTP request costs both sides about as much as storing a small object. A batch is
// only a shortcut. An object that it does not store is sent again alone, with retries, so its error is the same as without batches.
import { setImmediate } from 'node:timers/promises'
import { type ApiRequest, ask, CliError, jsonBytesOf, type Target } from '@halley/cli-kit'

/** The answer to one object: the names of its new versions, or an error. */
export interface Imported {
  readonly versions?: readonly string[]
  readonly error?: { readonly code: string }
}

interface Waiting {
  readonly object: object
  readonly resolve: (result: Imported | undefined) => void
}

const OBJECTS = 64

/** Larger objects travel alone. */
const OBJECT_BYTES = 16_000

export class Batches {
  readonly #target: Target
  readonly #path: string
  #open: Waiting[] | undefined

  constructor(target: Target, path: string) {
    this.#target = target
    this.#path = path
  }

  /** Resolves to undefined if the object has to be sent alone. */
  async send(object: object): Promise<Imported | undefined> {
    if (jsonBytesOf(object).length > OBJECT_BYTES) return undefined
    const { promise, resolve } = Promise.withResolvers<Imported | undefined>()
    if (this.#open === undefined || this.#open.length === OBJECTS) {
      this.#open = []
      void this.#post(this.#open)
    }
    this.#open.push({ object, resolve })
    return promise
  }

  async #post(batch: readonly Waiting[]): Promise<void> {
    await setImmediate()
    if (this.#open === batch) this.#open = undefined
    const body = { objects: batch.map(({ object }) => object) }
    const request: ApiRequest = { method: 'POST', path: this.#path, body, isOneOfMany: true }
    let results: readonly Imported[] = []
    try {
      if (batch.length > 1) results = (await ask(this.#target, request)).body.results as Imported[]
    } catch (error) {
      if (!(error instanceof CliError)) throw error
    }
    for (const [at, { resolve }] of batch.entries()) resolve(results[at])
  }
}

const WINDOW_BYTES = 1_000_000

/** The items in groups. A group ends when it has `most` items, or when their JSON has reached a million bytes. */
export async function* windowsOf<T>(
  items: AsyncIterable<T> | Iterable<T>,
  most = Infinity,
  contentOf = (item: T): unknown => item
): AsyncGenerator<T[]> {
  const window: T[] = []
  let bytes = 0
  for await (const item of items) {
    bytes += jsonBytesOf(contentOf(item)).length
    if (window.push(item) < most && bytes < WINDOW_BYTES) continue
    yield window.splice(0)
    bytes = 0
  }
  if (window.length > 0) yield window
}
