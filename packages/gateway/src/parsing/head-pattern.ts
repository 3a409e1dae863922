// Recognizes the head of an HTTP request that repeats an earlier one, which Node's parser has accepted. Only a few gaps may differ:
//
//   POST /v1/classes/░░░░░░░/░░░░/░░░ HTTP/1.1
//   Host: example.org
//   Content-Length: ░░
//
// All other bytes have to be the same, and a gap takes only characters that mean nothing in HTTP's syntax. So Node's parser would read the
// head in the same way.
import type { IncomingHttpHeaders } from 'node:http'

/** Their values may differ, because they do not decide whether a request is admitted. */
const VARYING_HEADER =
  /\r\n(content-length|idempotency-key|halley-(?:after|elapsed|context|proof)|if-match):[ \t]*([!-~]+)(?=\r\n)/dgi

interface Gap {
  /** The fixed text in front of it. */
  readonly before: string
  /** For each byte, whether the gap may have it. */
  readonly allowed: Uint8Array
  readonly longest: number
  /** Undefined for a parameter of the path. */
  readonly header: string | undefined
  /** What it held last. Equal bytes get the same string, whose hash is known already. */
  text: string
}

function bytesLike(pattern: RegExp): Uint8Array {
  return Uint8Array.from({ length: 256 }, (_, byte) => Number(pattern.test(String.fromCharCode(byte))))
}

/** A parameter that needs no decoding. */
const PARAM = { allowed: bytesLike(/[\w.~-]/), longest: 500 }
const LENGTH = { allowed: bytesLike(/\d/), longest: 9 }
const VALUE = { allowed: bytesLike(/[!-~]/), longest: 16_384 }

/** @param path of a route, such as `/v1/objects/:key` @returns what matches a request line for it with simple parameters */
export function requestLineOf(method: string, path: string): RegExp {
  const param = `([\\w.~-]{1,${PARAM.longest}})`
  return new RegExp(`^${method} ${path.replace(/:\w+/g, () => param)} HTTP/1\\.[01]\r\n`, 'd')
}

export class HeadPattern {
  /** Those of the head that has matched last. */
  params: readonly string[]
  headers: Readonly<IncomingHttpHeaders>
  readonly #gaps: Gap[] = []
  readonly #rest: string

  /**
   * @param line what `requestLineOf` has found in the head
   * @param headers as Node has parsed them
   * @param hasBody whether the length of the body may differ
   */
  constructor(head: string, line: RegExpExecArray, headers: IncomingHttpHeaders, hasBody: boolean) {
    let at = 0
    const addGap = ([start, end]: [number, number], kind: typeof PARAM, header?: string): void => {
      const { allowed, longest } = kind
      this.#gaps.push({ before: head.slice(at, start), allowed, longest, header, text: '' })
      at = end
    }
    for (const place of line.indices?.slice(1) ?? []) addGap(place as [number, number], PARAM)
    for (const { 1: name = '', 2: value, indices } of head.matchAll(VARYING_HEADER)) {
      const header = name.toLowerCase()
      const isLength = header === 'content-length'
      // Node joins the values of a repeated header.
      if (headers[header] === value && (hasBody || !isLength))
        addGap(indices?.[2] as [number, number], isLength ? LENGTH : VALUE, header)
    }
    this.#rest = head.slice(at)
    this.params = line.slice(1)
    this.headers = headers
  }

  /** The length of the head at the start of the bytes, or 0 if they do not begin with one that matches. */
  match(bytes: Buffer): number {
    let at = 0
    for (const gap of this.#gaps) {
      if (!hasText(bytes, at, gap.before)) return 0
      const start = at + gap.before.length
      for (at = start; at < bytes.length && gap.allowed[bytes[at] as number] === 1; ) at++
      if (at === start || at - start > gap.longest) return 0
      if (at - start !== gap.text.length || !hasText(bytes, start, gap.text))
        gap.text = bytes.toString('latin1', start, at)
    }
    if (!hasText(bytes, at, this.#rest)) return 0
    this.#takeGaps()
    return at + this.#rest.length
  }

  /** A route may still hold the earlier parameters and headers, so they are copied if they change. */
  #takeGaps(): void {
    for (let index = 0; index < this.#gaps.length; index++) {
      const { header, text } = this.#gaps[index] as Gap
      if (header === undefined && this.params[index] !== text) this.params = this.params.with(index, text)
      if (header !== undefined && this.headers[header] !== text)
        this.headers = { ...this.headers, [header]: text }
    }
  }
}

function hasText(bytes: Buffer, at: number, text: string): boolean {
  if (at + text.length > bytes.length) return false
  for (let index = 0; index < text.length; index++)
    if (bytes[at + index] !== text.charCodeAt(index)) return false
  return true
}
