// Measures JSON text without parsing it. Parsing takes about 50 bytes of heap for each value, and
// `{},` is a value in three bytes. So the gateway and the commands count values first, and refuse a
// text that has more than they could accept.
//
// The text need not be valid. The parser decides that later, and builds no more values than were
// counted.

const [QUOTE, COMMA, COLON, BACKSLASH] = [0x22, 0x2c, 0x3a, 0x5c]
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d]
const SPACE = 0x20

export interface Outline {
  /** Where the value ends: at the comma or bracket that follows it, or at the end of the text. */
  readonly end: number
  /** The value itself, and all that it contains. Names of properties do not count. */
  readonly values: number
  /** The arrays and objects among them. */
  readonly containers: number
}

/** The outline of the value that begins at `from`. */
export function outlineOf(text: string, from = 0): Outline {
  let values = 1
  let containers = 0
  let depth = 0
  let isOpened = false
  for (let at = from; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code <= SPACE) continue
    const closes = code === CLOSE_ARRAY || code === CLOSE_OBJECT
    if (depth === 0 && (closes || code === COMMA)) return { end: at, values, containers }
    // A value begins after each comma, and after an opening bracket unless that closes at once.
    if (code === COMMA || (isOpened && !closes)) values++
    isOpened = code === OPEN_ARRAY || code === OPEN_OBJECT
    if (isOpened) {
      containers++
      depth++
    } else if (closes) depth--
    else if (code === QUOTE) at = endOfString(text, at)
  }
  return { end: text.length, values, containers }
}

/** An estimate of the heap that parsing the text takes. */
export function parsedBytesOf(text: string): number {
  const { values, containers } = outlineOf(text)
  return text.length + 24 * values + 32 * containers
}

export interface OutlinedPart extends Outline {
  /** The name of a property, as it is written. The items of an array have none. */
  readonly name: string | undefined
  readonly start: number
}

/** The properties of the object, or the items of the array, that begins at `from`. */
export function* partsOf(text: string, from: number): Generator<OutlinedPart> {
  let at = afterSpaces(text, from)
  const opening = text.charCodeAt(at)
  if (opening !== OPEN_OBJECT && opening !== OPEN_ARRAY) return
  do {
    at = afterSpaces(text, at + 1)
    let name: string | undefined
    if (opening === OPEN_OBJECT) {
      if (text.charCodeAt(at) !== QUOTE) return
      const end = endOfString(text, at)
      name = text.slice(at + 1, end)
      at = afterSpaces(text, end + 1)
      if (text.charCodeAt(at++) !== COLON) return
    }
    const { end, values, containers } = outlineOf(text, at)
    if (end === at) return
    yield { name, start: at, end, values, containers }
    at = end
  } while (text.charCodeAt(at) === COMMA)
}

function afterSpaces(text: string, from: number): number {
  let at = from
  while (text.charCodeAt(at) <= SPACE) at++
  return at
}

/**
 * Where the value of the object's property `name` begins. Undefined if that is not among the first
 * `most` properties.
 */
export function startOfProperty(text: string, name: string, most: number): number | undefined {
  for (let [at, left] = [0, most]; left > 0; left--) {
    const start = text.indexOf('"', at)
    if (start < 0) return undefined
    at = endOfString(text, start) + 1
    // The name is between its two quotes.
    const isWanted = at - start === name.length + 2 && text.startsWith(name, start + 1)
    while (text.charCodeAt(at) <= SPACE) at++
    if (text.charCodeAt(at++) !== COLON) return undefined
    if (isWanted) return at
    at = outlineOf(text, at).end
  }
  return undefined
}

/**
 * The position of the quote that closes the string. An odd number of backslashes escapes a quote.
 */
export function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end >= 0; end = text.indexOf('"', end + 1)) {
    let from = end
    while (text.charCodeAt(from - 1) === BACKSLASH) from--
    if ((end - from) % 2 === 0) return end
  }
  return text.length
}
