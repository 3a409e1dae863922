// Decides from the header fields alone what a shared cache may store, and when it may answer from
// it (RFC 9111, 5861 and 9213).
import {
  dateOf,
  directives,
  duration,
  type Fields,
  field,
  only,
  tokens,
  without
} from './fields.ts'

/** A response without its body. All proxies share it in this form. */
export interface Head {
  readonly status: number
  readonly fields: Fields
  /** When its request was sent, and when it arrived. */
  readonly askedAt: number
  readonly answeredAt: number
}

/** How a stored response may be used for one request. */
export type Use = 'fresh' | 'stale while it is revalidated' | 'revalidate'

/** Statuses that may be stored without an explicit lifetime (RFC 9110, section 15.1). */
const HEURISTIC = new Set([200, 203, 204, 300, 301, 308, 404, 405, 410, 414, 501])
/** These answer a condition, a range or an expectation of one client. */
const NEVER_STORED = new Set([206, 304, 412, 416, 417])
/** Without an explicit lifetime a page is fresh for a tenth of its age, but at most for a day. */
const HEURISTIC_MS = 86_400_000
/** For how long a stale page is better than an error, unless the site says otherwise. */
const STALE_IF_ERROR_MS = 86_400_000
/** A 304 does not change these, because they describe the bytes that are stored. */
const OF_THE_BODY = /^(?:content-(?:length|encoding|range|md5|digest)|etag|set-cookie)$/

/**
 * Web frameworks take the host, the path or the method from these headers, and rarely say so in
 * `Vary`. They always select a variant here. Otherwise one client could have a page cached for
 * everybody, with links that lead to that client's own server.
 */
const OVERRIDES =
  /^(?:forwarded|x-(?:forwarded-(?:host|server|proto|scheme|ssl|port|prefix)|host|original-url|rewrite-url|http-method(?:-override)?|method-override))$/

export class Policy {
  readonly head: Head
  /** The request fields that select this variant. */
  readonly #varies: readonly string[]
  readonly #control: ReadonlyMap<string, string>
  readonly #explicitMs: number | undefined
  readonly #lifetimeMs: number
  /** When its age was 0. */
  readonly #bornAt: number

  constructor(head: Head) {
    const { status, fields, askedAt, answeredAt } = head
    this.head = head
    const forCdn = cdnDirectives(field(fields, 'cdn-cache-control'))
    const control = forCdn ?? directives(field(fields, 'cache-control'))
    const date = dateOf(field(fields, 'date')) ?? answeredAt
    const seconds = control.get('s-maxage') ?? control.get('max-age')
    const expires = forCdn === undefined ? field(fields, 'expires') : undefined
    // A malformed lifetime counts as expired.
    if (seconds !== undefined) this.#explicitMs = duration(seconds) ?? 0
    else if (expires !== undefined) this.#explicitMs = (dateOf(expires) ?? date) - date
    // Without an explicit lifetime, a page is fresh for a tenth of the time since it was modified.
    // Where that guess is not allowed, `modified` is `date`, which makes it 0.
    const modified =
      HEURISTIC.has(status) || control.has('public') ? dateOf(field(fields, 'last-modified')) : date
    const lifetimeMs = this.#explicitMs ?? Math.min((date - (modified ?? date)) / 10, HEURISTIC_MS)
    this.#lifetimeMs = control.has('no-cache') ? 0 : Math.max(0, lifetimeMs)
    this.#control = control
    // `Date` has whole seconds, so a page of this moment may seem a second old.
    this.#bornAt = Math.min(date + 999, askedAt - (duration(tokens(field(fields, 'age'))[0]) ?? 0))
    const encoded = field(fields, 'content-encoding') === undefined ? [] : ['accept-encoding']
    this.#varies = [...new Set([...tokens(field(fields, 'vary')), ...encoded])].sort()
  }

  /** Whether the response to this request may be stored for everybody, and would be of use. */
  isStorable(request: Fields): boolean {
    const { status, fields } = this.head
    const control = this.#control
    if (control.has('no-store') || control.has('private') || NEVER_STORED.has(status)) return false
    if (this.#varies.includes('*') || field(fields, 'set-cookie') !== undefined) return false
    // Without the site's explicit permission, a request with a cookie is not stored: many sites say
    // nothing about pages that depend on one.
    const isAllowed =
      control.has('public') || (this.#explicitMs !== undefined && this.#lifetimeMs > 0)
    if (!isAllowed && (field(request, 'cookie') !== undefined || !HEURISTIC.has(status)))
      return false
    return this.#lifetimeMs > 0 || this.validators().length > 0
  }

  /** Whether the response is fresh for some time. If not, each use needs a revalidation. */
  get hasLifetime(): boolean {
    return this.#lifetimeMs > 0
  }

  /** What the request has in the fields that select the variant. */
  variantOf(request: Fields): string {
    // Every request names its protocol. With plain HTTP and nothing else, it gets the page without
    // variants, which is stored more cheaply.
    const isPlain = field(request, 'x-forwarded-proto') === 'http'
    const overrides = only(
      request,
      (name) => OVERRIDES.test(name) && !(isPlain && name === 'x-forwarded-proto')
    )
    if (this.#varies.length + overrides.length === 0) return ''
    const values = this.#varies.map((name) => {
      const value = field(request, name)
      const isList = value !== undefined && /^accept-(?:encoding|language)$/.test(name)
      return isList ? value.toLowerCase().replaceAll(/[ \t]/g, '') : value
    })
    // `Forwarded` also names the client.
    return JSON.stringify([
      values,
      overrides.map((text) => text.replaceAll(/\b(?:for|by)="?[\w.:[\]-]*"?/gi, ''))
    ])
  }

  ageMs(now: number): number {
    return Math.max(0, now - this.#bornAt)
  }

  /** @param wishes the `Cache-Control` of the request */
  use(wishes: string | undefined, now: number): Use {
    const staleMs = this.ageMs(now) - this.#lifetimeMs
    if (wishes !== undefined) {
      const asked = directives(wishes)
      const isTooOld =
        this.ageMs(now) >= (duration(asked.get('max-age')) ?? Number.POSITIVE_INFINITY)
      const freshMs = duration(asked.get('min-fresh')) ?? Number.NEGATIVE_INFINITY
      // `staleMs` is negative while the page is fresh, so `-staleMs` is the freshness that is left.
      if (asked.has('no-cache') || isTooOld || -staleMs < freshMs) return 'revalidate'
    }
    if (staleMs < 0) return 'fresh'
    return this.#mayBeStale(staleMs, 'stale-while-revalidate', 0)
      ? 'stale while it is revalidated'
      : 'revalidate'
  }

  /** Whether the cached response may be served in place of an error of the site. */
  servesOnError(now: number): boolean {
    const staleMs = this.ageMs(now) - this.#lifetimeMs
    return staleMs < 0 || this.#mayBeStale(staleMs, 'stale-if-error', STALE_IF_ERROR_MS)
  }

  /**
   * Whether the site allows a page that has been stale for this long. `defaultMs` applies if it
   * lacks the directive, but not with `s-maxage`, which implies `proxy-revalidate` (RFC 9111).
   */
  #mayBeStale(staleMs: number, directive: string, defaultMs: number): boolean {
    const control = this.#control
    if (['no-cache', 'must-revalidate', 'proxy-revalidate'].some((name) => control.has(name)))
      return false
    return staleMs < (duration(control.get(directive)) ?? (control.has('s-maxage') ? 0 : defaultMs))
  }

  /** The fields of a request that asks whether the page has changed. */
  validators(): string[] {
    const [tag, modified] = [
      field(this.head.fields, 'etag'),
      field(this.head.fields, 'last-modified')
    ]
    return [
      ...(tag ? ['If-None-Match', tag] : []),
      ...(modified ? ['If-Modified-Since', modified] : [])
    ]
  }

  /**
   * The policy after a 304. Fields that the 304 does not repeat stay as they were, except the age.
   */
  confirmedBy({ fields, askedAt, answeredAt }: Head): Policy {
    const updates = without(fields, OF_THE_BODY)
    const kept = only(
      this.head.fields,
      (name) => name !== 'age' && field(updates, name) === undefined
    )
    return new Policy({
      status: this.head.status,
      fields: [...kept, ...updates],
      askedAt,
      answeredAt
    })
  }
}

/**
 * `CDN-Cache-Control` replaces `Cache-Control` and `Expires`, but only if it is a well-formed
 * structured field, without a quoted age: `max-age="60"`.
 */
function cdnDirectives(text = ''): Map<string, string> | undefined {
  const member = /^[a-z*][a-z\d_.*-]*(?:=(?:"[^"\\]*"|[\w.*:/?-]+))?$/
  const isWellFormed =
    text.split(',').every((one) => member.test(one.trim())) && !/age="/.test(text)
  return isWellFormed ? directives(text) : undefined
}
