// Sends the objects of an import in batches, because an HTTP request costs both sides about as much
// as storing a small object. A batch is only a shortcut. An object that it does not store is sent
// again alone, with retries, so its error is the same as without batches.
import { type ApiRequest, asJson, ask, CliError, jsonBytesOf, type Target } from '@halley/cli-kit'
import { encodeJson, outlineOf, PLAIN_VALUE_BYTES, unlessInvalid } from '@halley/model'

/** The answer to one object: the names of its new versions, or an error. */
export interface Imported {
  readonly versions?: readonly string[]
  readonly error?: { readonly code: string }
}

interface Waiting {
  readonly json: Buffer
  readonly resolve: (result: Imported | undefined) => void
}

/** A node of any release takes so many objects in one request, and admits as many requests. */
export const BATCH_OBJECTS = 128

/** A node stores small plain values together, and so takes more of them. */
export const BATCH_VALUES = 512

/** Larger objects travel alone. */
const OBJECT_BYTES = 16_000

/** An object waits this long for others, so that a slow pipe is imported as it arrives. */
const GATHER_MS = 20

const [START, COMMA, END] = [Buffer.from('{"objects":['), Buffer.from(','), Buffer.from(']}')]

/**
 * A node refuses a body with more bytes, or with more JSON values. A value takes at least two bytes
 * with its comma, so the values of a body up to twice that length need not be counted.
 */
const BODY = { bytes: 24 * 1024 * 1024, values: 4 * 1024 * 1024 }

/**
 * The object as `POST /v1/import` takes it. Siblings whose JSON would be refused travel as CBOR,
 * which may be 14 times smaller.
 */
export function bodyOf(object: object): Buffer {
  const json = jsonBytesOf(object)
  if (json.length <= 2 * BODY.values) return json
  if (json.length <= BODY.bytes && outlineOf(json.toString('latin1')).values <= BODY.values)
    return json
  const { versions } = object as { readonly versions?: unknown }
  if (!Array.isArray(versions)) return json
  // The node explains what is wrong with a line that cannot be converted.
  const converted = unlessInvalid(() => versions.map(withCbor))
  return converted === undefined ? json : jsonBytesOf({ ...object, versions: converted })
}

function withCbor(version: unknown): object {
  const { value, ...others } = Object(version)
  const bytes = encodeJson(value, 'the value', PLAIN_VALUE_BYTES)
  return { ...others, cbor: Buffer.from(bytes).toString('base64') }
}

export class Batches {
  readonly #target: Target
  readonly #path: string
  readonly #open: Waiting[] = []
  #timer: NodeJS.Timeout | undefined
  /** Whether a batch has failed as a whole, as a large one does at an older node. */
  hasFailed = false

  constructor(target: Target, path: string) {
    this.#target = target
    this.#path = path
  }

  /** Resolves to undefined if the object has to be sent alone. */
  send(json: Buffer): Promise<Imported | undefined> {
    if (json.length > OBJECT_BYTES) return Promise.resolve(undefined)
    return new Promise((resolve) => {
      this.#open.push({ json, resolve })
      this.#timer ??= setTimeout(() => this.flush(), GATHER_MS)
    })
  }

  /** Sends the objects that wait for others. */
  flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    void this.#post(this.#open.splice(0))
  }

  async #post(batch: readonly Waiting[]): Promise<void> {
    const list = batch.flatMap(({ json }) => [COMMA, json]).slice(1)
    const body = asJson(Buffer.concat([START, ...list, END]))
    const request: ApiRequest = { method: 'POST', path: this.#path, body, isOneOfMany: true }
    let results: readonly Imported[] = []
    try {
      // A batch of one saves nothing, so its object is left to be sent alone.
      if (batch.length > 1) results = (await ask(this.#target, request)).body.results as Imported[]
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      this.hasFailed = true
    }
    for (const [at, { resolve }] of batch.entries()) resolve(results[at])
  }
}

/** A window is a group of lines or sends that go to the node together. It ends at this size. */
export const WINDOW_BYTES = 1_000_000

/**
 * The items in groups. A group ends when it has `most` items, or when their JSON has reached a
 * million bytes.
 */
export function* windowsOf<T>(items: Iterable<T>, most = Infinity): Generator<T[]> {
  const window: T[] = []
  let bytes = 0
  for (const item of items) {
    bytes += jsonBytesOf(item).length
    if (window.push(item) < most && bytes < WINDOW_BYTES) continue
    yield window.splice(0)
    bytes = 0
  }
  if (window.length > 0) yield window
}
