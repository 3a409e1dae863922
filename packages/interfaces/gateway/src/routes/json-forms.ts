// Chooses the JSON in which a client gets dates, maps and sets: typed forms such as {"$object":
// ["Set", [1, 2]]}, or plain text, objects and arrays. Other programs, and old clients that are
// bundled in published pages, expect plain JSON. So a client gets the typed forms only if it asks:
// with a header, or for a whole WebSocket with a subprotocol.
import {
  DECODER,
  decodeResult,
  type EncodedValue,
  encodedToJson,
  PLAIN_VALUE_BYTES,
  type ResultDecoder,
  toJson,
  toPlainJson,
  unreadBytesOf,
  type Value,
  type WithValue,
  type WrittenJson
} from '@halley/model'
import type { Call } from '../call.ts'
import { JsonText } from '../json-text.ts'

export const TYPES_HEADER = {
  'Halley-Types':
    '`true`: the response has [the forms of dates, maps and sets](../build/objects/values.md#in-json). Otherwise they are plain text, objects and arrays'
}

/**
 * A client offers this subprotocol after `halley.pieces`, which is the one that the node selects.
 */
const TYPES_PROTOCOL = 'halley.types'

export type JsonWriter = (value: Value) => unknown

export function jsonWriterFor(call: Call): JsonWriter {
  return takesTypes(call) ? writeTyped : writePlain
}

const writeTyped: JsonWriter = (value) => (value instanceof JsonText ? value : toJson(value))
const writePlain: JsonWriter = (value) => (value instanceof JsonText ? value : toPlainJson(value))

/**
 * The JSON of a version's or a row's value. A value that is still encoded is converted without
 * being decoded.
 */
export function jsonOfValueIn(holder: WithValue, withTypes: boolean): unknown {
  const bytes = unreadBytesOf(holder)
  const text = bytes && jsonTextOf(bytes, withTypes)
  return text ?? (withTypes ? toJson(holder.value) : toPlainJson(holder.value))
}

function jsonTextOf(bytes: EncodedValue, withTypes: boolean): JsonText | undefined {
  const written = encodedToJson(bytes, withTypes)
  return (
    written && new JsonText(written, () => (encodedToJson(bytes, withTypes) as WrittenJson).text)
  )
}

/** A result of up to this many bytes is decoded within a millisecond, whatever its shape. */
const SMALL_RESULT_BYTES = 2_048

/**
 * Makes the node return a large result as JSON text (`JsonText`) instead of decoding it. Only the
 * writer of `jsonWriterFor` may look at such a result.
 */
export function resultsAsJson<Options extends object>(call: Call, options: Options): Options {
  const decoding: Options & { [DECODER]?: ResultDecoder } = options
  decoding[DECODER] = jsonDecoderFor(call)
  return options
}

export function jsonDecoderFor(call: Call): ResultDecoder {
  return takesTypes(call) ? decodeTyped : decodePlain
}

const [decodeTyped, decodePlain] = [true, false].map(
  (withTypes): ResultDecoder =>
    (bytes, what) => {
      const isLarge = bytes.length > SMALL_RESULT_BYTES && bytes.length <= PLAIN_VALUE_BYTES
      const text = isLarge ? jsonTextOf(bytes, withTypes) : undefined
      return text === undefined ? decodeResult(bytes, what) : (text as unknown as Value)
    }
) as [ResultDecoder, ResultDecoder]

export function takesTypes({ headers }: Call): boolean {
  return headers['halley-types'] === 'true'
}

/** Whether the request that opens a WebSocket asks for the typed forms. */
export function offersTypes({ headers }: Call): boolean {
  return (
    headers['sec-websocket-protocol']?.split(',').some((name) => name.trim() === TYPES_PROTOCOL) ===
    true
  )
}
