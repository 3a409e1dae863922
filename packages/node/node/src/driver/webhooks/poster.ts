// Makes the HTTP request of one attempt at a webhook. Whether and when there is another is decided
// in packages/ordered/order/src/outbox.
//
// Objects and operators read the result. So it never names the destination's address, and a
// credential that the response repeats is masked.
import { isUtf8 } from 'node:buffer'
import { lookup } from 'node:dns/promises'
import type { ClientRequest, IncomingMessage } from 'node:http'
import { wallMs } from '@halley/clock'
import {
  checkAnswer,
  type DestinationUsers,
  encodeValue,
  type MissingBody,
  parseJsonText,
  SEND_BYTES,
  unlessInvalid
} from '@halley/model'
import { baseOf, type DestinationUrls, route, urlOf } from '@halley/order'
import type { HttpRequest, ResponseEvent, Webhook, WebhookResult } from '../../cores/index.ts'
import type { Resolve } from './addresses.ts'
import type { Destination, Destinations } from './destinations.ts'
import { exchange } from './requests.ts'
import { headersOf, problemOf, send, type Target, targetOf } from './sending.ts'

/**
 * The limit on a response's headers, as in Chromium. Node.js stops at 16 KiB, which cookies and
 * traces can exceed.
 */
const HEADER_BYTES = 256 * 1_024

/**
 * The final status line is expected within this much of a response. Only interim responses come
 * before it.
 */
const START_BYTES = 16_384

export class Poster {
  readonly #targets: ReadonlyMap<string, Target>
  /** The real URL of each destination, not its alias. */
  readonly #urls: DestinationUrls
  readonly #users: DestinationUsers
  /** The requests of workflows that are in flight, by id. */
  readonly #open = new Map<number, AbortController>()

  constructor(
    destinations: Destinations,
    resolve: Resolve = (host) => lookup(host, { all: true })
  ) {
    this.#targets = new Map([...destinations].map(([name, one]) => [name, targetOf(one, resolve)]))
    this.#urls = new Map([...destinations].map(([name, { url }]) => [name, baseOf(url)]))
    this.#users = Object.fromEntries(
      [...destinations].map(([name, { classes }]) => [name, classes])
    )
  }

  /**
   * The URL to connect to, or a sentence on why the request is refused. The check is made here,
   * because the cores know neither the real URL of a webhook, nor what is behind an alias.
   */
  #urlOf({ path, sender }: Webhook | HttpRequest, target: Target, of?: 'a request'): URL | string {
    const url = urlOf(target.url, path, of)
    if (typeof url === 'string' || route(baseOf(url), this.#urls, this.#users, sender)) return url
    return 'the path leads to another destination, which this sender may not use'
  }

  /**
   * Never rejects.
   * @param now the time that most nodes agree on. Receivers refuse a timestamp that is far off.
   */
  async post(webhook: Webhook, now = wallMs): Promise<WebhookResult> {
    const { destination, method, body, contentType, timeoutMs } = webhook
    const target = this.#targets.get(destination)
    if (target === undefined) return { problem: `there is no destination ${destination}` }
    const url = this.#urlOf(webhook, target)
    if (typeof url === 'string') return { problem: url, isFinal: true }
    const signal = AbortSignal.timeout(timeoutMs)
    let responseStart = () => ''
    try {
      const own: Record<string, string> =
        body === undefined ? {} : { 'content-type': String(contentType) }
      const options = {
        method,
        headers: headersOf(webhook, target, now(), own),
        maxHeaderSize: HEADER_BYTES
      }
      const { sent, response: arriving } = send(url, target, { ...options, signal }, body)
      responseStart = recordStart(sent)
      const response = await arriving
      const received = await bodyOf(response)
      // A body without a length ends with its connection, also if the time-out has closed that.
      return resultOf(response, signal.aborted ? 'cut-off' : received, target, now())
    } catch (error) {
      // A response with a 2xx status counts as a success even if the HTTP parser refuses its
      // headers, because the destination has done its work.
      const isParserError = /^HPE_/.test((error as NodeJS.ErrnoException).code ?? '')
      const status = isParserError ? successIn(responseStart()) : undefined
      if (status !== undefined) return { status, missingBody: 'cut-off' }
      return signal.aborted
        ? { problem: `the destination gave no answer within ${timeoutMs} ms` }
        : problemOf(error)
    }
  }

  /** Makes the request of a workflow, until it ends or `disconnect` is called with its id. */
  request(
    id: number,
    request: HttpRequest,
    now: number,
    report: (event: ResponseEvent) => void
  ): void {
    const controller = new AbortController()
    this.#open.set(id, controller)
    const target = this.#targets.get(request.destination) as Target
    const whileOpen = (event: ResponseEvent): void => void (this.#open.has(id) && report(event))
    const url = this.#urlOf(request, target, 'a request')
    void exchange(request, url, target, { now, signal: controller.signal }, whileOpen).then(() =>
      this.#open.delete(id)
    )
  }

  disconnect(id: number): void {
    this.#open.get(id)?.abort()
    this.#open.delete(id)
  }

  close(): void {
    this.#open.clear()
    for (const { agent } of this.#targets.values()) agent.destroy()
  }
}

/**
 * Keeps the first bytes of the response, because an error of the parser does not tell the status.
 */
function recordStart(request: ClientRequest): () => string {
  let start = ''
  const record = (chunk: Buffer) => {
    start += chunk.toString('latin1', 0, START_BYTES - start.length)
  }
  request.once('socket', (socket) => {
    socket.prependListener('data', record)
    request.once('response', () => socket.off('data', record))
  })
  return () => start
}

/** The final status in the start of a response, if it is a 2xx. */
function successIn(start: string): number | undefined {
  const head = start.split(/\r?\n\r?\n/).find((one) => !/^HTTP\/1\.[01] 1/.test(one))
  const status = /^HTTP\/1\.[01] (2\d\d)\s/.exec(head ?? '')?.[1]
  return status === undefined ? undefined : Number(status)
}

/**
 * Reads the body, or says why it is missing. Without a body the response's status still counts, and
 * its connection is closed.
 */
async function bodyOf(response: IncomingMessage): Promise<Buffer | MissingBody> {
  const chunks: Buffer[] = []
  let bytes = 0
  try {
    for await (const chunk of response) {
      bytes += chunk.length
      if (bytes > SEND_BYTES) return 'too-large'
      chunks.push(chunk)
    }
  } catch {
    // A part of a body would mislead the handler, and may end in a part of a credential, which no
    // mask finds.
    return 'cut-off'
  }
  return Buffer.concat(chunks)
}

function resultOf(
  { statusCode: status = 0, headers }: IncomingMessage,
  body: Buffer | MissingBody,
  { mask }: Destination,
  now: number
): WebhookResult {
  const head = { status, retryAfterMs: retryAfterOf(headers['retry-after'] ?? '', now) }
  if (typeof body === 'string') return { ...head, missingBody: body }
  if (body.length === 0) return head
  return { ...head, body: encodedBody(mask.apply(body), headers['content-type'] ?? '') }
}

/** The wait in milliseconds that a Retry-After header asks for. It holds seconds, or a date. */
function retryAfterOf(header: string, now: number): number | undefined {
  const ms = /^\d+$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - now
  return Number.isNaN(ms) ? undefined : Math.max(0, ms)
}

/**
 * The body as the handler gets it: parsed, if its content type is JSON and a handler can receive
 * the value without loss. Otherwise text, or bytes if it is not UTF-8.
 */
function encodedBody(bytes: Buffer, contentType: string): Uint8Array {
  if (!isUtf8(bytes)) return encodeValue(new Uint8Array(bytes))
  const text = bytes.toString()
  const encoded = unlessInvalid(() => {
    const isJson = /^application\/([\w.-]+\+)?json\b/i.test(contentType)
    const value = isJson ? parseJsonText(text.replace(/^\ufeff/, ''), 'the body', 'exact') : text
    checkAnswer(value)
    return encodeValue(value)
  })
  return encoded ?? encodeValue(text)
}
