// Parses, edits and serialises SIP messages (RFC 3261, sections 7 and 25).

/** The largest message in bytes. Those of real phones have about 2,000. */
export const LARGEST = 65_535
const MAX_HEADERS = 200

/** The compact forms of header names (section 7.3.3). */
const SHORT: Record<string, string> = {
  c: 'content-type',
  f: 'from',
  i: 'call-id',
  k: 'supported',
  l: 'content-length',
  m: 'contact',
  t: 'to',
  v: 'via'
}
/** Headers of which one line may have several values. */
const LISTS = /^(?:contact|record-route|route|via|require|proxy-require)$/
const NEEDED = ['Via', 'From', 'To', 'Call-ID', 'CSeq']
/** With two of these, the proxy might check one and the phone show the other. */
const SINGLE = ['From', 'To', 'Call-ID', 'CSeq', 'Content-Length', 'Max-Forwards']
const TOKEN = "[-.!%*_+`'~A-Za-z0-9]+"
const REQUEST = new RegExp(`^(${TOKEN}) (\\S+) (SIP/\\d+\\.\\d+)$`, 'i')
const RESPONSE = /^SIP\/2\.0 ([1-6]\d\d) ?(.*)$/i
const VIA = /^SIP\s*\/\s*[\d.]+\s*\/\s*\w+\s+(\[[^\]]*\]|[^\s:;]+)(?:\s*:\s*(\d{1,5}))?/i
const PARAMETER = new RegExp(`;\\s*(${TOKEN})(?:\\s*=\\s*("(?:[^"\\\\]|\\\\.)*"|[^; \\t]*))?`, 'g')
// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it looks for
const CONTROL = /[\0-\x08\x0a-\x1f\x7f]/
const HEADER = new RegExp(`^(${TOKEN})[ \\t]*:(.*)$`, 's')

export type Header = readonly [name: string, value: string]

export class Message {
  /** For a response: the method of the request that it answers. */
  readonly method: string
  /** Undefined for a request. */
  readonly status: number | undefined
  /** The request URI, or a response's reason phrase. */
  uri: string
  readonly body: Uint8Array
  /**
   * The status and reason if the message is malformed. Such a request can be answered, but not
   * processed.
   */
  fault: readonly [status: number, reason: string] | undefined
  #headers: readonly Header[]

  constructor(
    start: { readonly method: string; readonly status?: number | undefined; readonly uri: string },
    headers: readonly Header[],
    body: Uint8Array = new Uint8Array()
  ) {
    this.method = start.method
    this.status = start.status
    this.uri = start.uri
    this.#headers = headers
    this.body = body
  }

  copy(): Message {
    return new Message(this, this.#headers, this.body)
  }

  /** The first value of a header, or an empty text. */
  get(name: string): string {
    return this.all(name)[0] ?? ''
  }

  all(name: string): string[] {
    const wanted = name.toLowerCase()
    return this.#headers
      .filter(([present]) => longName(present) === wanted)
      .map(([, value]) => value)
  }

  /** Whether the message belongs to a call that has begun: the callee has given it a tag. */
  get isInCall(): boolean {
    return parametersOf(this.get('To')).has('tag')
  }

  /**
   * Replaces all values of a header. The new ones come first in the message, where proxies look for
   * them.
   */
  set(name: string, ...values: readonly string[]): this {
    const wanted = name.toLowerCase()
    const others = this.#headers.filter(([present]) => longName(present) !== wanted)
    this.#headers = [...values.map((value) => [name, value] as const), ...others]
    return this
  }

  /** Puts a value before those that a header has. */
  add(name: string, value: string): this {
    return this.set(name, value, ...this.all(name))
  }

  /**
   * Creates a response to this request.
   * @param tag the responder's tag, used unless the request already has one
   */
  answer(status: number, reason: string, tag: string): Message {
    const to = this.get('To')
    const headers = this.all('Via').map((via): Header => ['Via', via])
    for (const name of ['From', 'Call-ID', 'CSeq', 'Timestamp'])
      if (this.all(name).length > 0) headers.push([name, this.get(name)])
    headers.push(['To', status === 100 || this.isInCall ? to : `${to};tag=${tag}`])
    return new Message({ method: this.method, status, uri: reason }, headers)
  }

  /**
   * Creates the CANCEL of this request, or the ACK of an error response to it. Both repeat the
   * request's `Via`, which shows what they belong to.
   */
  follow(method: 'ACK' | 'CANCEL', to: string): Message {
    const kept = this.#headers.filter(([name]) =>
      /^(?:route|from|call-id|max-forwards)$/.test(longName(name))
    )
    const count = Number.parseInt(this.get('CSeq'), 10)
    return new Message({ method, uri: this.uri }, [
      ['Via', this.get('Via')],
      ...kept,
      ['To', to],
      ['CSeq', `${count} ${method}`]
    ])
  }

  toBytes(): Buffer {
    const start =
      this.status === undefined
        ? `${this.method} ${this.uri} SIP/2.0`
        : `SIP/2.0 ${this.status} ${this.uri}`
    const headers = this.#headers.filter(([name]) => longName(name) !== 'content-length')
    const lines = [start, ...headers.map(([name, value]) => `${name}: ${value}`)]
    const head = `${lines.join('\r\n')}\r\nContent-Length: ${this.body.length}\r\n\r\n`
    return Buffer.concat([Buffer.from(head, 'latin1'), this.body])
  }
}

/**
 * Parses the message at the start of these bytes.
 * @param isDatagram whether the message ends with the bytes. In a stream, Content-Length gives its
 *   length
 * @returns undefined if it is incomplete. After a malformed message, the start of the next one is
 *   unknown
 * @throws Error if this is not a SIP message, or is too malformed to answer
 */
export function readMessage(
  bytes: Buffer,
  isDatagram: boolean
): { message: Message; length: number } | undefined {
  // Latin-1 keeps each byte as it is, whatever the encoding of the text.
  const text = bytes.toString('latin1', 0, LARGEST)
  const end = /\r?\n\r?\n/.exec(text)
  if (end === null && !isDatagram && text.length < LARGEST) return undefined
  // A line that begins with a space continues the one before.
  const [start = '', ...lines] = text
    .slice(0, end?.index)
    .replaceAll(/\r?\n[ \t]+/g, ' ')
    .split(/\r?\n/)
  const [, code, reason = ''] = RESPONSE.exec(start) ?? []
  const [, method = '', uri = '', version] = REQUEST.exec(start) ?? []
  const isRequest = code === undefined
  if (end === null || (isRequest && method === '')) throw new Error('this is no message of SIP')
  if (lines.length > MAX_HEADERS) throw new Error('there are too many headers')

  // What is malformed, as the status and the reason of an error response. The first one counts.
  const faults: [number, string][] = []
  if (isRequest && version?.toUpperCase() !== 'SIP/2.0') faults.push([505, 'Version Not Supported'])
  const headers = lines.flatMap((line) => {
    const [, name = '', text = ''] = HEADER.exec(line) ?? []
    const value = trimmed(text)
    const values = LISTS.test(longName(name)) ? partsOf(value) : [value]
    if (name === '' || values === undefined || CONTROL.test(value))
      faults.push([400, `Bad Header ${name}`.trim()])
    return (values ?? []).map((one) => [name, one] as const)
  })
  const byName = Map.groupBy(headers, ([name]) => longName(name))
  const first = (name: string) => byName.get(name.toLowerCase())?.[0]?.[1]
  for (const name of SINGLE)
    if (byName.get(name.toLowerCase())?.[1] !== undefined) faults.push([400, `Repeated ${name}`])
  for (const name of NEEDED) if (!first(name)) faults.push([400, `Missing ${name}`])
  // `CSeq: 42 INVITE`. A request repeats its method there, and a response has that of its request.
  const [, cseqMethod = ''] = /^\d{1,10}[ \t]+(\S+)$/.exec(first('CSeq') ?? '') ?? []
  if (cseqMethod === '' || (isRequest && cseqMethod !== method)) faults.push([400, 'Bad CSeq'])

  const bodyStart = end.index + end[0].length
  const size = first('Content-Length') ?? (isDatagram ? `${bytes.length - bodyStart}` : '0')
  const length = bodyStart + Number(size)
  if (!/^\d{1,9}$/.test(size) || (isDatagram && length > bytes.length))
    faults.push([400, 'Bad Content-Length'])
  else if (length > LARGEST) faults.push([513, 'Message Too Large'])
  else if (length > bytes.length) return undefined
  // Only a request can get an error response, and only its Via says where to send that.
  if (faults.length > 0 && !(isRequest && first('Via'))) throw new Error(faults[0]![1])

  const what = isRequest
    ? { method, uri }
    : { method: cseqMethod, status: Number(code), uri: reason }
  const message = new Message(what, headers, bytes.subarray(bodyStart, length))
  message.fault = faults[0]
  return { message, length }
}

export type Protocol = 'UDP' | 'TCP' | 'TLS'

export interface Uri {
  readonly user: string
  readonly host: string
  readonly port: number | undefined
  readonly protocol: Protocol
  /** `sips:`, which asks for TLS at every hop. */
  readonly isSecure: boolean
  /** `;lr`. A proxy without it expects its own URI in the request line (RFC 2543). */
  readonly isLoose: boolean
}

/**
 * `sip:bob@10.0.0.1:5070;transport=tcp`, or `tel:+358-9-1234`, whose number is the user.
 * @returns undefined: it is none of these
 */
export function readUri(text: string): Uri | undefined {
  const number = /^tel:(\+?[-.()\d*#]+)(?:;.*)?$/i.exec(text)?.[1]
  const plain = {
    host: '',
    port: undefined,
    protocol: 'UDP',
    isSecure: false,
    isLoose: false
  } as const
  if (number !== undefined) return { ...plain, user: number.replaceAll(/[-.()]/g, '') }
  const parts =
    /^sip(s?):(?:([^@]*)@)?(\[[\d:a-f.]+\]|[-\w.]+)(?::(\d{1,5}))?((?:;[^?]*)?)(?:\?.*)?$/i.exec(
      text
    )
  if (parts === null) return undefined
  const [, secure, userinfo = '', host = '', port, parameters = ''] = parts
  const transport = /;transport=(tcp|tls)(?:;|$)/i.exec(parameters)?.[1]?.toUpperCase() ?? 'UDP'
  try {
    return {
      user: decodeURIComponent(asUtf8(userinfo.split(/[:;]/)[0]!)),
      host: host.replaceAll(/^\[|\]$|\.$/g, '').toLowerCase(),
      port: port === undefined ? undefined : Number(port),
      protocol: secure ? 'TLS' : (transport as Protocol),
      isSecure: secure !== '',
      isLoose: /;lr(?:[;=]|$)/i.test(parameters)
    }
  } catch {
    return undefined
  }
}

/** The port that a URI or a Via names, or else its protocol's usual one. */
export function portOf({ port, protocol }: Pick<Uri, 'port' | 'protocol'>): number {
  return port ?? (protocol === 'TLS' ? 5061 : 5060)
}

/** Where the sender of a Via says that it listens. */
export function sentBy(via: string): Pick<Uri, 'host' | 'port'> {
  const [, host = '', port] = VIA.exec(via) ?? []
  return { host: host.toLowerCase(), port: port === undefined ? undefined : Number(port) }
}

/** Messages are read as Latin-1, but their names are in UTF-8. */
export function asUtf8(text: string): string {
  return Buffer.from(text, 'latin1').toString()
}

/** The URI in a header such as `Bob <sip:bob@10.0.0.1>;tag=7`. */
export function uriOf(value: string): string {
  const [, inBrackets, bare = ''] =
    /^(?:"(?:[^"\\]|\\.)*"|[^"<])*<([^>]*)>|^[ \t]*([^; \t]*)/.exec(value) ?? []
  return inBrackets ?? bare
}

/** The `;name=value` parameters after a header value, excluding those of the URI in brackets. */
export function parametersOf(value: string): Map<string, string> {
  const parts = value.replace(/^(?:"(?:[^"\\]|\\.)*"|[^"<])*<[^>]*>/, '').matchAll(PARAMETER)
  return new Map(
    Array.from(parts, ([, name = '', text = '']) => [name.toLowerCase(), unquoted(text)])
  )
}

export function unquoted(text: string): string {
  return text.startsWith('"') ? text.slice(1, -1).replaceAll(/\\(.)/gs, '$1') : text
}

function longName(name: string): string {
  const lower = name.toLowerCase()
  return Object.hasOwn(SHORT, lower) ? SHORT[lower]! : lower
}

/**
 * Splits a list at commas outside quotes and brackets. Undefined if a quote or bracket is not
 * closed.
 */
function partsOf(value: string): string[] | undefined {
  const parts = [...value.matchAll(/((?:"(?:[^"\\]|\\.)*"|<[^>]*>|[^,"<])+)(?:,|$)/gy)]
  const read = parts.reduce((length, [part]) => length + part.length, 0)
  return read === value.length ? parts.map(([, part = '']) => trimmed(part)) : undefined
}

/**
 * Trims only spaces and tabs. The text is Latin-1, so other whitespace may be part of a UTF-8
 * character.
 */
function trimmed(text: string): string {
  let [start, end] = [0, text.length]
  while (text[start] === ' ' || text[start] === '\t') start++
  while (end > start && (text[end - 1] === ' ' || text[end - 1] === '\t')) end--
  return text.slice(start, end)
}
