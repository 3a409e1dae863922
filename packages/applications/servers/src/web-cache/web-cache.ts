// The front end: a streaming reverse proxy for one site, with a cache beside it. The site's
// response reaches the client as it arrives, and a copy is kept if its header fields allow that
// (policy.ts).
//
//   not a plain GET or HEAD         the request goes to the site
//   a fresh copy is in memory       it is answered with that
//   lately uncacheable              it goes to the site
//   another client is fetching it   it waits for that, and then gets a copy or goes to the site
//   otherwise                       it looks in the network, takes the lease or waits for its
//                                   holder, and then gets a copy or goes to the site
//
// Several proxies serve one site. `Pages` has this proxy's copies in memory (`remembered`), and
// those that all share in Halley (`find`). The lease on a path lets one proxy fetch it for all.
// `forget` drops a page here, and `changed` at every proxy.
import { lookup } from 'node:dns/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { LRUCache } from 'lru-cache'
import { clientOf, isFromUnlistedProxy, unmapped } from '../common/forwarded.ts'
import { Copy } from './copy.ts'
import { directives, type Fields, field, only, without } from './fields.ts'
import { FETCH_MS, inTime, type Moment, type Pages, withoutQuery } from './pages.ts'
import { Policy } from './policy.ts'
import { LARGEST } from './shelves.ts'
import { type Answer, hasBody, relayBody, relayHead, type Site, withProtocol } from './site.ts'

/**
 * The conditional and range fields of a request. The response to them is useless to other clients.
 */
const CONDITIONS = /^(?:if-(?:none-match|modified-since|range)|range)$/
const SAFE = /^(?:GET|HEAD|OPTIONS|TRACE)$/

/**
 * For this long, and for this many paths, clients do not wait for each other at a path whose last
 * response was uncacheable.
 */
const UNCACHEABLE = { ttl: 120_000, max: 10_000, maxSize: 4_000_000 }

/** A body that takes longer is a stream, and is not kept. */
const COLLECT_MS = 60_000
/** The bytes of all bodies that are collected at a time. Further ones pass through. */
const COLLECTED_BYTES = 256 * 1024 * 1024

/** One request to the site whose response may be kept. */
interface Fetch {
  readonly path: string
  readonly request: Fields
  /** A stale copy to revalidate. */
  readonly stale: Copy | undefined
  /** Absent if the page is fetched in the background. */
  readonly client?: ServerResponse
  /** The client's own conditions and range go to the site. */
  readonly isVerbatim?: boolean
}

export class WebCache {
  readonly #site: Site
  readonly #pages: Pages
  /** Fetches that other clients may wait for, by path. They never reject. */
  readonly #fetching = new Map<string, Promise<unknown>>()
  readonly #uncacheable = new LRUCache<string, true>({
    ...UNCACHEABLE,
    sizeCalculation: (_, path) => path.length
  })
  #collectedBytes = 0

  constructor(site: Site, pages: Pages) {
    this.#site = site
    this.#pages = pages
  }

  answer(request: IncomingMessage, response: ServerResponse): void {
    const { method, url: path = '', headers } = request
    const wishes = headers['cache-control']
    const failed = (error: Error): void => this.#failed(error, response)
    if (method === 'PURGE') return void this.#purge(request, response).catch(failed)
    const isPersonal =
      (headers.authorization ?? headers['if-match'] ?? headers['if-unmodified-since']) !== undefined
    const isUnstored = wishes !== undefined && directives(wishes).has('no-store')
    if ((method !== 'GET' && method !== 'HEAD') || isPersonal || isUnstored || hasBody(request))
      return void this.#forward(request, response).catch(failed)
    try {
      if (!this.#serves(this.#pages.remembered(path, withProtocol(request)), response))
        this.#miss(response).catch(failed)
    } catch (error) {
      failed(error as Error)
    }
  }

  /**
   * Answers from the copy if it may be used without waiting for the site, and returns whether it
   * did.
   */
  #serves(copy: Copy | undefined, client: ServerResponse): boolean {
    if (copy === undefined) return false
    const { url: path = '', headers } = client.req
    const use = copy.policy.use(headers['cache-control'], Date.now())
    if (use === 'revalidate') return false
    if (use !== 'fresh')
      this.#refresh({ path, request: this.#site.fieldsOf(client.req), stale: copy })
    copy.send(client.req, client, use === 'fresh' ? 'hit' : 'hit; fwd=stale')
    return true
  }

  /**
   * Serves a request that has no usable copy in memory. It waits up to twice for another client's
   * fetch of the page, and otherwise fetches.
   */
  async #miss(client: ServerResponse): Promise<void> {
    const { url: path = '', method, headers } = client.req
    const fields = withProtocol(client.req)
    const request = this.#site.fieldsOf(client.req)
    const hasConditions =
      method === 'HEAD' ||
      (headers.range ?? headers['if-none-match'] ?? headers['if-modified-since']) !== undefined
    const fetch = (stale: Copy | undefined): Fetch => {
      // With a copy that can be revalidated, the proxy asks with its own validators, and answers
      // the client's conditions from the result. Without one, the request goes to the site as it
      // is.
      const isVerbatim = hasConditions && !stale?.policy.validators().length
      return { path, request, stale, client, isVerbatim }
    }
    if (directives(headers['cache-control']).has('only-if-cached'))
      return fail(client, 504, 'the page is not in the cache')
    const until = performance.now() + FETCH_MS
    for (let waits = 0; ; waits++) {
      const known = this.#pages.remembered(path, fields)
      if (waits > 0 && this.#serves(known, client)) return
      if (this.#needsOwnRequest(path, known)) return this.#fetch(fetch(known))
      const other = this.#fetching.get(path)
      if (other === undefined)
        return this.#inTurn(path, fields, (copy) => this.#serves(copy, client), fetch)
      // The first wait may have been for another variant.
      if (waits === 2 || performance.now() >= until) return this.#fetch(fetch(known))
      // If the wait times out, the next round fetches the page.
      await inTime(until - performance.now(), () => other).catch(() => {})
    }
  }

  /**
   * Whether no other client's request can answer this one: the page was lately uncacheable or is
   * always revalidated, or this client has rejected a fresh copy with its `Cache-Control`.
   */
  #needsOwnRequest(path: string, known: Copy | undefined): boolean {
    if (known === undefined) return this.#uncacheable.has(withoutQuery(path))
    return !known.policy.hasLifetime || isFresh(known)
  }

  /** Fetches a page in the background, unless it is already being fetched. */
  #refresh(fetch: Fetch): void {
    const { path, request } = fetch
    if (this.#fetching.has(path)) return
    this.#inTurn(path, request, isFresh, (stale) => ({ ...fetch, stale })).catch((error) =>
      this.#report(path, error)
    )
  }

  /**
   * Fetches a page for all proxies, under its lease (`Pages.lease`). It fetches nothing if `isDone`
   * accepts a copy that another proxy has fetched.
   */
  async #inTurn(
    path: string,
    request: Fields,
    isDone: (copy: Copy | undefined) => boolean,
    fetchOf: (stale: Copy | undefined) => Fetch
  ): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#fetching.set(path, promise)
    const leave = (): void => {
      if (this.#fetching.get(path) === promise) this.#fetching.delete(path)
      resolve()
    }
    let release: Awaited<ReturnType<Pages['lease']>>
    try {
      if (isDone(await this.#pages.find(path, request))) return
      release = await this.#pages.lease(path)
      // An earlier holder of the lease may have stored the page.
      const copy = await this.#pages.find(path, request)
      if (!isDone(copy)) await this.#fetch(fetchOf(copy), leave)
    } finally {
      leave()
      await release?.()
    }
  }

  /**
   * Asks the site, answers the client, and keeps the page if it may. The outcomes, in order: an
   * error, for which a stale copy may stand in; a 304 that confirms the stale copy; a new response.
   * Resolves when the page is shared, or known to be uncacheable.
   * @param onKnown is called as soon as this proxy has the page, or knows that it is uncacheable
   */
  async #fetch(fetch: Fetch, onKnown = (): void => {}): Promise<void> {
    const { path, request, stale, client, isVerbatim } = fetch
    // The counts of purges and changes so far. The response is kept only if none has hit the page
    // in the meantime.
    const since = this.#pages.now
    const validators = stale?.policy.validators() ?? []
    const fields = isVerbatim ? request : [...without(request, CONDITIONS), ...validators]
    const servesStale = (): boolean => stale?.policy.servesOnError(Date.now()) === true
    let answer: Answer
    try {
      const method = isVerbatim ? client!.req.method! : 'GET'
      answer = await this.#site.ask(method, path, fields, client, isVerbatim)
    } catch (error) {
      if (client === undefined || !servesStale()) throw error
      this.#report(path, error as Error)
      return stale?.send(client.req, client, 'hit; fwd=stale')
    }
    const { head, body } = answer
    // 500, 502, 503 and 504 are the errors for which a stale copy may stand in (RFC 5861).
    const isSiteError = /^50[0234]$/.test(`${head.status}`)
    if (isSiteError && servesStale()) {
      body.destroy()
      return client && stale?.send(client.req, client, `hit; fwd=stale; fwd-status=${head.status}`)
    }
    const isConfirmed = head.status === 304 && stale !== undefined && !isVerbatim
    const policy = isConfirmed ? stale.policy.confirmedBy(head) : new Policy(head)
    const copyOf = (bytes: Buffer) =>
      new Copy(policy, bytes, policy.variantOf(request), since.purges)
    if (isConfirmed) {
      body.resume()
      const copy = copyOf(stale.body)
      const kept = policy.isStorable(request)
        ? this.#keep(path, copy, since)
        : this.#drop(path, stale)
      onKnown()
      const cookies = only(head.fields, (name) => name === 'set-cookie')
      if (client) copy.send(client.req, client, 'fwd=stale; fwd-status=304', cookies)
      return kept
    }
    // The proxy's own request asks for the whole page. A client's request that is passed on
    // verbatim may get less: a range (206), a 304, or only the head.
    const isWhole =
      !isVerbatim || (client?.req.method === 'GET' && head.status !== 206 && head.status !== 304)
    // A range, a 304 or the response to a HEAD is judged as the whole page would be.
    const mayKeep =
      lengthOf(answer) <= LARGEST &&
      (isWhole ? policy : new Policy({ ...head, status: 200 })).isStorable(request)
    if (!mayKeep) this.#uncacheable.set(withoutQuery(path), true)
    // An error of the site does not show that the page has changed, so the copy stays then.
    if (!mayKeep && head.status < 500) this.#drop(path, stale)
    if (client) relayHead(answer, client, mayKeep ? 'fwd=miss' : 'fwd=bypass')
    const bytes = mayKeep && isWhole ? await this.#collect(answer, client) : undefined
    const kept = bytes && this.#keep(path, copyOf(bytes), since)
    onKnown()
    // `#collect` has passed on what it has read. Without `bytes`, the rest is still in `body`.
    if (bytes) client?.end()
    else if (client) relayBody(body, client)
    else body.destroy()
    // The client got a part of a page that may be kept. The next one should find all of it.
    if (mayKeep && !isWhole && head.status < 400 && client?.req.method === 'GET')
      this.#refresh({ path, request, stale })
    await kept
  }

  #keep(path: string, copy: Copy, since: Moment): Promise<void> {
    this.#uncacheable.delete(withoutQuery(path))
    return this.#pages.keep(path, copy, since)
  }

  /**
   * Drops the copy of a page that has become uncacheable. A fresh copy stays, since the page may be
   * uncacheable only for the client that forced the request. A copy without a lifetime was never
   * shared (`Pages.keep`), so only this proxy forgets it.
   */
  #drop(path: string, copy: Copy | undefined): void {
    if (copy?.policy.hasLifetime === false) this.#pages.forget(path)
    else if (copy !== undefined && !isFresh(copy)) this.#pages.changed(path)
  }

  /**
   * Reads the body at the site's pace, so that a slow client delays no other, and passes it on
   * meanwhile. Resolves to undefined if it turns out too large or too slow, or breaks off. The rest
   * is then left unread.
   */
  #collect({ body }: Answer, client: ServerResponse | undefined): Promise<Buffer | undefined> {
    const chunks: Buffer[] = []
    let length = 0
    return new Promise((resolve) => {
      const stop = (bytes?: Buffer): void => {
        clearTimeout(timer)
        body.pause().off('data', add).off('end', end).off('close', giveUp)
        // What a slow client has not taken yet stays in memory.
        const free = (): void => {
          this.#collectedBytes -= length
        }
        if (client === undefined || client.destroyed) free()
        else client.once('close', free)
        resolve(bytes)
      }
      const add = (chunk: Buffer): void => {
        chunks.push(chunk)
        length += chunk.length
        this.#collectedBytes += chunk.length
        client?.write(chunk)
        if (length > LARGEST || this.#collectedBytes > COLLECTED_BYTES) stop()
      }
      const [end, giveUp] = [() => stop(Buffer.concat(chunks)), () => stop()]
      const timer = setTimeout(giveUp, COLLECT_MS)
      if (body.destroyed) giveUp()
      else body.on('data', add).on('end', end).on('close', giveUp)
    })
  }

  /**
   * Passes on a request that the cache has no part in, except that it may change pages (RFC 9111,
   * section 4.4).
   */
  async #forward(request: IncomingMessage, client: ServerResponse): Promise<void> {
    const { method = '', url: path = '' } = request
    const answer = await this.#site.ask(method, path, this.#site.fieldsOf(request), client, true)
    if (!SAFE.test(method) && answer.head.status < 400) {
      this.#pages.changed(path)
      for (const name of ['location', 'content-location']) {
        const target = field(answer.head.fields, name)
        const url =
          target === undefined ? null : URL.parse(target, `http://${this.#site.name}${path}`)
        if (url?.hostname === this.#site.name) this.#pages.changed(url.pathname + url.search)
      }
    }
    relayHead(answer, client, 'fwd=bypass')
    relayBody(answer.body, client)
  }

  async #purge(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { url = '', socket } = request
    if (isFromUnlistedProxy(request))
      return fail(response, 403, 'this has come through a proxy that --http-proxy does not list')
    const [from, here] = [clientOf(request), socket.localAddress].map(
      (address) => address && unmapped(address)
    )
    const isSite = async () =>
      (await lookup(this.#site.host, { all: true })).some(({ address }) => address === from)
    if (from === undefined || !([here, '127.0.0.1'].includes(from) || (await isSite())))
      return fail(response, 403, 'only the site, and the machine of the proxy, may purge')
    if (url.slice(0, -1).includes('*'))
      return fail(response, 400, 'a * can only end the path; write %2A for the character itself')
    try {
      await this.#pages.purge(url)
      response.end('purged\n')
    } catch (error) {
      fail(response, 503, `the purge may not have reached all proxies: ${(error as Error).message}`)
    }
  }

  #failed(error: NodeJS.ErrnoException, response: ServerResponse): void {
    // The client has gone, or notices that something is missing.
    if (response.headersSent || response.destroyed) return void response.destroy()
    this.#report(response.req.url, error)
    fail(response, error.code === 'TIMEOUT' ? 504 : 502, 'the site cannot be reached')
  }

  #report(path: string | undefined, { message }: Error): void {
    console.error(`${this.#site.name}${path}: ${message}`)
  }
}

export function fail(response: ServerResponse, status: number, message: string): void {
  response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(`${message}\n`)
}

function isFresh(copy: Copy | undefined): boolean {
  return copy?.policy.use(undefined, Date.now()) === 'fresh'
}

/** The length of the whole page, or 0 if the site does not say. */
function lengthOf({ head: { fields } }: Answer): number {
  const [, ofWhole] = /\/(\d+)$/.exec(field(fields, 'content-range') ?? '') ?? []
  return Number(ofWhole ?? field(fields, 'content-length') ?? 0)
}
