// A cached page in this proxy's memory (pages.ts), and how a client is answered from it: in whole,
// with a range, or with 304.
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import { rangeOf } from '../common/http.ts'
import { dateOf, type Fields, field, only, without } from './fields.ts'
import type { Policy } from './policy.ts'

/** What a 304 repeats (RFC 9110, section 15.4.5). */
const REPEATED = /^(?:cache-control|content-location|date|etag|expires|last-modified|vary)$/

export class Copy {
  readonly policy: Policy
  readonly body: Buffer
  /**
   * Identifies the variant: what the page's request had in the header fields that select it, such
   * as those in `Vary`.
   */
  readonly variant: string
  /**
   * The site's count of purges when the page was requested, or when it was last found to be
   * unaffected.
   */
  purges: number
  readonly #fields: Fields

  constructor(policy: Policy, body: Buffer, variant: string, purges: number) {
    this.policy = policy
    this.body = body
    this.variant = variant
    this.purges = purges
    this.#fields = without(policy.head.fields, /^(?:age|content-length)$/)
  }

  /**
   * Answers a client from this copy.
   * @param how for `Cache-Status` (RFC 9211)
   * @param own further fields for this client only
   */
  send(
    { headers, method }: IncomingMessage,
    response: ServerResponse,
    how: string,
    own: Fields = []
  ): void {
    const { status } = this.policy.head
    const age = `${Math.floor(this.policy.ageMs(Date.now()) / 1_000)}`
    const added = [...own, 'Age', age, 'Cache-Status', `halley; ${how}`]
    if (status < 300 && this.#isKnown(headers))
      return void response
        .writeHead(304, [...only(this.#fields, (name) => REPEATED.test(name)), ...added])
        .end()
    const { length } = this.body
    const range = status === 200 && method === 'GET' ? this.#rangeFor(headers) : undefined
    if (range === 'unsatisfiable')
      return void response
        .writeHead(416, [...added, 'Content-Range', `bytes */${length}`, 'Content-Length', '0'])
        .end()
    const body = range === undefined ? this.body : this.body.subarray(range.start, range.end)
    if (range !== undefined) added.push('Content-Range', range.text)
    if (status !== 204) added.push('Content-Length', `${body.length}`)
    response.writeHead(range === undefined ? status : 206, [...this.#fields, ...added]).end(body)
  }

  /** Whether the client's conditions show that it already has this version of the page. */
  #isKnown({ 'if-none-match': tags, 'if-modified-since': since }: IncomingHttpHeaders): boolean {
    if (tags !== undefined) {
      const own = field(this.#fields, 'etag')?.replace(/^W\//, '')
      return tags === '*' || (tags.match(/"[^"]*"/g)?.some((tag) => tag === own) ?? false)
    }
    if (since === undefined) return false
    const modified = field(this.#fields, 'last-modified') ?? field(this.#fields, 'date')
    return (dateOf(since) ?? Number.NaN) >= (dateOf(modified) ?? Number.NaN)
  }

  /** Undefined if the whole page is sent. */
  #rangeFor({ range, 'if-range': known }: IncomingHttpHeaders) {
    if (range === undefined) return undefined
    const validators = [field(this.#fields, 'etag'), field(this.#fields, 'last-modified')]
    if (known !== undefined && (`${known}`.startsWith('W/') || !validators.includes(`${known}`)))
      return undefined
    return rangeOf(range, this.body.length)
  }
}
