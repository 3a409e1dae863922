// Masks the credentials of a destination if its response to a webhook or a `fetch` repeats them.
// Each is replaced with `***`, and every other byte stays as it is.
//
// A service may escape what it repeats, for a URL, JSON or HTML, and may do so more than once. So
// the body is unescaped step by step, and searched after each step. Each step remembers where its
// characters came from. A service may also encode an escaped credential, so the usual escaped
// spellings are searched in hex and base64 as well. All texts here have one character for each
// byte.

/** A shorter credential would match ordinary words. */
export const SHORTEST_CREDENTIAL = 6

/** A credential shorter than this is masked only where it is a whole word. */
const UNMISTAKABLE = 12

/** Rounds of unescaping. Three are enough for a URL in JSON that is quoted in HTML. */
const STEPS = 3

const ESCAPE =
  /%[0-9a-f]{2}|\\x[0-9a-f]{2}|\\ud[89ab][0-9a-f]{2}\\ud[c-f][0-9a-f]{2}|\\u[0-9a-f]{4}|\\[\\/"'nrt]|&#x[0-9a-f]{1,5};|&#\d{1,6};|&(?:amp|lt|gt|quot|apos|sol|plus|equals);/iy

/** The start of an escape, at the end of a text. */
const OPEN_ESCAPE =
  /(?:%[0-9a-f]?|\\x[0-9a-f]?|\\ud[89ab][0-9a-f]{2}(?:\\(?:u[0-9a-f]{0,3})?)?|\\(?:u[0-9a-f]{0,3})?|&#?[a-z0-9]{0,6})$/i

/**
 * A streamed response fails if more than this many bytes have to be held back as the possible start
 * of a credential.
 */
const HELD_BYTES = 64 * 1024

const STARS = Buffer.from('***')

const ENTITIES = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
  sol: '/',
  plus: '+',
  equals: '='
}

interface Decoded {
  readonly text: string
  /** For each character, and for the end: its position in the body. */
  readonly origins: Int32Array
  /**
   * The result of the next step of unescaping, once it is known. For a text without escapes, it is
   * this same object.
   */
  next?: Decoded
}

type Range = readonly [start: number, end: number]

export class Mask {
  /** Each credential in every spelling and encoding that is searched for. */
  readonly #forms: readonly string[]

  constructor(credentials: readonly string[]) {
    const forms = credentials
      .filter(({ length }) => length >= SHORTEST_CREDENTIAL)
      // A header is sent as Latin-1.
      .flatMap((credential) => [bytesOf(credential), credential])
      .flatMap((credential) => decodings(undecoded(credential)).map(({ text }) => text))
      .flatMap((credential) => [...new Set(spellingsOf(credential))].flatMap(formsOf))
    this.#forms = [...new Set(forms.map(withPluses))]
  }

  get isEmpty(): boolean {
    return this.#forms.length === 0
  }

  apply(body: Buffer): Buffer {
    return this.isEmpty
      ? body
      : hidden(body, this.#marks(decodings(undecoded(body.toString('latin1')))))
  }

  /**
   * For the start of a stream: masks the part that no further bytes can change, and returns the
   * rest separately.
   */
  applyToStart(start: Buffer): { readonly masked: Buffer; readonly rest: Buffer } {
    const original = undecoded(start.toString('latin1'))
    const steps = decodings(original)
    const isMasked = this.#marks(steps)
    // `end` splits the start. It is the first byte at which, after any step of unescaping, a
    // credential or an escape may have begun that further bytes would complete.
    let end = Math.min(
      ...decodings(original, true).map((step) => step.origins[this.#openAt(step.text)] as number)
    )
    // Move the split back until the rest begins neither inside an escape nor inside a credential.
    const { origins } = steps.at(-1) as Decoded
    for (let at = origins.length - 1; at >= 0; at--) {
      const origin = origins[at] as number
      if (origin > end || (isMasked[origin] && isMasked[origin - 1])) continue
      end = origin
      break
    }
    return { masked: hidden(start.subarray(0, end), isMasked), rest: start.subarray(end) }
  }

  /** A 1 for each byte of the body that belongs to a credential. */
  #marks(steps: readonly Decoded[]): Uint8Array {
    const isMasked = new Uint8Array(steps[0]?.text.length ?? 0)
    for (const { text, origins } of steps) {
      for (const [at, end] of [...this.#find(text), ...this.#findWrapped(text)])
        isMasked.fill(1, origins[at], origins[end])
    }
    return isMasked
  }

  /**
   * The earliest position from which the rest of the text may be the start of a credential,
   * ignoring line breaks. If there is none, the text's length.
   */
  #openAt(text: string): number {
    const { joined: searched, positions } = unwrapped(text)
    let earliest = searched.length
    for (const form of this.#forms) {
      const first = form.charAt(0)
      let at = searched.indexOf(first, searched.length - form.length)
      while (at >= 0 && at < earliest && !form.startsWith(searched.slice(at)))
        at = searched.indexOf(first, at + 1)
      if (at >= 0) earliest = Math.min(earliest, at)
    }
    return positions[earliest] ?? text.length
  }

  *#find(text: string): Generator<Range> {
    const searched = withPluses(text)
    for (const form of this.#forms)
      for (
        let at = searched.indexOf(form);
        at >= 0;
        at = searched.indexOf(form, at + form.length)
      ) {
        const end = at + form.length
        const isInWord = /[a-z0-9]/i.test(text.charAt(at - 1) + text.charAt(end))
        if (form.length >= UNMISTAKABLE || !isInWord) yield [at, end]
      }
  }

  /** MIME, PEM and hex dumps break their lines anywhere. */
  *#findWrapped(text: string): Generator<Range> {
    if (!text.includes('\n')) return
    const { joined, positions } = unwrapped(text)
    for (const [at, end] of this.#find(joined))
      if (end - at >= UNMISTAKABLE)
        yield [positions[at] as number, (positions[end - 1] as number) + 1]
  }
}

/**
 * Masks a body that arrives in chunks. It holds back only what may be the start of a credential, so
 * a stream is not delayed.
 */
export class StreamMask {
  readonly #mask: Mask
  #held: Buffer = Buffer.alloc(0)

  constructor(mask: Mask) {
    this.#mask = mask
  }

  /** @throws RangeError if too much would be held back */
  push(chunk: Buffer): Buffer {
    if (this.#mask.isEmpty) return chunk
    const { masked, rest } = this.#mask.applyToStart(Buffer.concat([this.#held, chunk]))
    if (rest.length > HELD_BYTES) throw new RangeError('the body cannot be masked')
    this.#held = rest
    return masked
  }

  end(): Buffer {
    return this.#mask.apply(this.#held)
  }
}

/** The body with `***` in place of each run of masked bytes. */
function hidden(body: Buffer, isMasked: Uint8Array): Buffer {
  if (!isMasked.includes(1)) return body
  const parts: Buffer[] = []
  for (let at = 0; at >= 0;) {
    const start = isMasked.indexOf(1, at)
    if (start < 0 || start >= body.length) return Buffer.concat([...parts, body.subarray(at)])
    parts.push(body.subarray(at, start), STARS)
    at = isMasked.indexOf(0, start)
  }
  return Buffer.concat(parts)
}

/**
 * The text without its line breaks and the indentation after them, with pluses for spaces, and
 * where each character that is left came from.
 */
function unwrapped(text: string): { joined: string; positions: Int32Array } {
  const [kept, positions] = [Buffer.allocUnsafe(text.length), new Int32Array(text.length)]
  let [length, isInBreak] = [0, false]
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    isInBreak = code === 0x0a || code === 0x0d || (isInBreak && (code === 0x20 || code === 0x09))
    if (isInBreak) continue
    positions[length] = at
    kept[length++] = code === 0x20 ? 0x2b : code
  }
  return { joined: kept.toString('latin1', 0, length), positions: positions.subarray(0, length) }
}

/** The credential as it is, and as the usual libraries escape it for JSON, a URL or HTML. */
function spellingsOf(credential: string): string[] {
  const inJson = (text: string) => JSON.stringify(text).slice(1, -1)
  const hex = (character: string) => character.charCodeAt(0).toString(16).padStart(2, '0')
  const json = inJson(credential)
  return [
    credential,
    json,
    inJson(json),
    // PHP, Go and .NET escape more than JSON requires.
    json.replaceAll('/', '\\/'),
    json.replace(/[<>&]/g, (one) => `\\u00${hex(one)}`),
    credential.replace(/[\\<>&'"+`]/g, (one) =>
      one === '\\' ? '\\\\' : `\\u00${hex(one).toUpperCase()}`
    ),
    credential.replace(/[^\w.~-]/g, (one) => `%${hex(one).toUpperCase()}`),
    credential.replace(/[^\w.~!*'()-]/g, (one) => `%${hex(one).toUpperCase()}`),
    credential.replace(
      /[&<>"]/g,
      (one) => `&${Object.entries(ENTITIES).find(([, meant]) => meant === one)?.[0]};`
    )
  ]
}

/**
 * The credential as it is, in hex, and in base64: alone, and at each of the three offsets that it
 * can have in a longer text.
 */
function formsOf(credential: string): string[] {
  const bytes = Buffer.from(credential, 'latin1')
  // Base64 turns three bytes into four characters. The slice keeps only the characters that depend
  // on the credential alone, and not on the unknown bytes before or after it.
  const embedded = [0, 1, 2].map((offset) =>
    Buffer.concat([Buffer.alloc(offset), bytes])
      .toString('base64')
      .slice(Math.ceil((offset * 4) / 3), Math.floor(((offset + bytes.length) * 4) / 3))
  )
  const base64 = [
    bytes.toString('base64'),
    ...embedded.filter(({ length }) => length >= UNMISTAKABLE)
  ]
  const urlSafe = base64.map((text) => text.replaceAll('+', '-').replaceAll('/', '_'))
  const hex = bytes.toString('hex')
  return [credential, hex, hex.toUpperCase(), ...base64, ...urlSafe]
    .flatMap((form) => [form, form.replace(/=+$/, '')])
    .filter(({ length }) => length >= SHORTEST_CREDENTIAL)
}

function undecoded(text: string): Decoded {
  const origins = new Int32Array(text.length + 1)
  for (let at = 0; at < origins.length; at++) origins[at] = at
  return { text, origins }
}

/**
 * The text, and what each step of unescaping makes of it.
 * @param isStart more may follow, so an unfinished escape is left out
 */
function decodings(original: Decoded, isStart = false): Decoded[] {
  const trimmed = (step: Decoded): Decoded => {
    // The longest escape, a surrogate pair, has 12 characters.
    const open = isStart ? OPEN_ESCAPE.exec(step.text.slice(-12))?.[0] : undefined
    return open === undefined
      ? step
      : { text: step.text.slice(0, -open.length), origins: step.origins }
  }
  const all = [trimmed(original)]
  for (let last = all[0] as Decoded; all.length <= STEPS; all.push(last)) {
    last.next ??= unescaped(last)
    const next = trimmed(last.next)
    if (next === last) break
    last = next
  }
  return all
}

/**
 * One step of unescaping. It runs on the main thread for each byte of a response, so it allocates
 * nothing for a character. The buffers suffice, because each escape is longer than its meaning.
 */
function unescaped(before: Decoded): Decoded {
  const { text } = before
  if (!/[%\\&]/.test(text)) return before
  const [bytes, origins] = [Buffer.allocUnsafe(text.length), new Int32Array(text.length + 1)]
  const meanings = new Map<string, string>()
  let length = 0
  for (let at = 0; at < text.length;) {
    const code = text.charCodeAt(at)
    const origin = before.origins[at] as number
    const mayBeEscape = code === 0x25 || code === 0x5c || code === 0x26
    if (mayBeEscape) ESCAPE.lastIndex = at
    if (!mayBeEscape || !ESCAPE.test(text)) {
      origins[length] = origin
      bytes[length++] = code
      at++
      continue
    }
    const sequence = text.slice(at, ESCAPE.lastIndex)
    let meant = meanings.get(sequence)
    if (meant === undefined) {
      meant = meaningOf(sequence)
      meanings.set(sequence, meant)
    }
    for (let index = 0; index < meant.length; index++) {
      origins[length] = origin
      bytes[length++] = meant.charCodeAt(index)
    }
    at += sequence.length
  }
  if (length === text.length) return before
  origins[length] = before.origins[text.length] as number
  return { text: bytes.toString('latin1', 0, length), origins: origins.subarray(0, length + 1) }
}

function meaningOf(sequence: string): string {
  const lower = sequence.toLowerCase()
  if (/^(%|\\x)/.test(lower)) return String.fromCharCode(Number.parseInt(lower.slice(-2), 16))
  // The leading 0 makes `x41` the number `0x41`, and leaves `65` decimal.
  if (lower.startsWith('&#')) return bytesOf(String.fromCodePoint(Number(`0${lower.slice(2, -1)}`)))
  if (lower.startsWith('&')) return ENTITIES[lower.slice(1, -1) as keyof typeof ENTITIES]
  return lower === "\\'" ? "'" : bytesOf(JSON.parse(`"${lower}"`))
}

function bytesOf(text: string): string {
  return Buffer.from(text).toString('latin1')
}

/** In a query, a plus stands for a space. */
function withPluses(text: string): string {
  return text.replaceAll(' ', '+')
}
