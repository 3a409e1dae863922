// Passes HTTP requests (webhooks) to the listeners of a rendezvous name. Nothing stores them, so
// the sender is told of success only after each listener has sent a receipt, which here is a packet
// that confirms the delivery.
//
// A name is an object that forwards packets to all that poll it. `Triggers` sends to names: the
// result is the number of listeners, or `full` if one has no room. The `Inbox` is this machine's
// own name, at which the receipts arrive with the id of their packet.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { request as ask, type IncomingMessage } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { LRUCache } from 'lru-cache'
import { clientOf, hostOf, protocolOf, unmapped } from '../common/forwarded.ts'
import { retried } from '../common/front-end.ts'
import { bodyOf, HttpError } from '../common/http.ts'
import type { Inbox } from './inbox.ts'
import type { Address } from './links.ts'
import { LARGEST } from './sessions.ts'
import type { Packet } from './trigger.aso.ts'
import { type Sent, type Triggers, WAIT_MS } from './triggers.ts'

/** The maximum number of names that a request may pass through. */
const HOPS = 8
const HOPS_HEADER = 'rendezvous-hops'
/** Bytes of the headers and the query. */
const LARGEST_HEAD = 8_000
/** Headers that are not passed on, because they concern one connection, or are set again. */
const OWN_HEADERS =
  /^(?:connection|content-length|content-type|expect|forwarded|host|keep-alive|proxy-.*|rendezvous-.*|te|trailer|transfer-encoding|upgrade|x-forwarded-(?:for|host|port|prefix|proto|protocol|scheme|server|ssl)|x-real-ip)$/i
/** The time for a program to answer, and for all receipts to come. */
const ANSWER_MS = 10_000
const RECEIPTS_MS = 15_000
/** The longest pause before a packet is offered again to a listener that had no room. */
const PAUSE_MS = 100
/** Within this time each listener has polled again: one long poll, and a second for its way. */
const NEXT_POLL_MS = WAIT_MS + 1_000
/** The pause before a packet is sent again to a name that seems to have lost its listeners. */
const NO_LISTENER_PAUSE_MS = 500
/**
 * Packets that found a listener without room are retried in this many queues for each name, one
 * packet at a time in each. Retrying a whole burst at once would leave the name's object no time
 * for its listeners.
 */
const QUEUES = 4
/** How many names are remembered to have had listeners, and for how long. */
const HEARD = { max: 10_000, ttl: 20_000 }

export class Webhooks {
  readonly #triggers: Triggers
  readonly #inbox: Inbox
  /** The last packet in each queue. */
  readonly #queues = new Map<string, Promise<unknown>>()
  #queued = 0
  readonly #heard = new LRUCache<string, true>(HEARD)

  constructor(triggers: Triggers, inbox: Inbox) {
    this.#triggers = triggers
    this.#inbox = inbox
  }

  /** @returns the number of listeners @throws HttpError unless all of them have the packet */
  async send(name: string, request: Packet): Promise<number> {
    const id = randomUUID()
    const packet = { ...request, id, from: await this.#inbox.name() }
    const late = AbortSignal.timeout(RECEIPTS_MS)
    const receipts: string[] = []
    let wake = () => {}
    late.addEventListener('abort', () => wake())
    this.#inbox.waiting.set(id, ({ data }) => {
      receipts.push(Buffer.from(data).toString())
      wake()
    })
    try {
      const sent = await this.#reach(name, packet, late)
      // This means `full`. Only a sender that names a time (`since`), as a UDP port does, can get
      // `removed`. For a webhook, a removed name is one without listeners.
      if (typeof sent !== 'number') throw new HttpError(503, 'a listener does not keep up')
      if (sent === 0) throw new HttpError(404, 'nobody listens to this name')
      while (receipts.length < sent && !late.aborted)
        await new Promise<void>((resolve) => (wake = resolve))
      const failure = receipts.find((receipt) => receipt !== '')
      if (failure !== undefined) throw new HttpError(502, failure)
      if (receipts.length < sent)
        throw new HttpError(503, `only ${receipts.length} of ${sent} listeners have confirmed it`)
      return sent
    } finally {
      this.#inbox.waiting.delete(id)
    }
  }

  /**
   * Delivers a packet at a listener, and sends a receipt if the packet's sender waits for one. A
   * receipt is empty after a success, and otherwise names the failure.
   */
  async confirm({ type, from, id }: Packet, deliver: () => unknown): Promise<void> {
    const failure = await Promise.resolve()
      .then(deliver)
      .then(
        () => '',
        (error: Error) => error.message || 'the program cannot be reached'
      )
    // Datagrams pass through here too. They have no content type, and get no receipt.
    const wantsReceipt = type !== undefined && from !== undefined && id !== undefined
    if (!wantsReceipt) {
      if (failure !== '') console.error(failure)
      return
    }
    const receipt = { data: new TextEncoder().encode(failure), type: 'text/plain', id }
    await this.#offer(from, receipt, AbortSignal.timeout(RECEIPTS_MS))
  }

  /**
   * Sends a packet, and retries for as long as a poll takes if a name that had listeners a moment
   * ago seems to have none. Only the node that runs a name's object knows its listeners. If that
   * node is slow, another one answers, and finds none until they poll again.
   */
  async #reach(name: string, packet: Packet, late: AbortSignal): Promise<Sent> {
    const timeUp = AbortSignal.timeout(NEXT_POLL_MS)
    let sent = await this.#offer(name, packet, late)
    while (sent === 0 && this.#heard.has(name) && !timeUp.aborted) {
      await delay(NO_LISTENER_PAUSE_MS)
      sent = await this.#offer(name, packet, late)
    }
    if (sent !== 0) this.#heard.set(name, true)
    return sent
  }

  /**
   * Sends a packet. While a listener has no room for it, it waits in a queue, until the signal is
   * aborted.
   */
  async #offer(name: string, packet: Packet, late: AbortSignal): Promise<Sent> {
    const send = () => retried(() => this.#triggers.send(name, packet))
    const first = await send()
    if (first !== 'full') return first
    const insist = async () => {
      for (; !late.aborted; await delay(Math.random() * PAUSE_MS)) {
        const sent = await send()
        if (sent !== 'full') return sent
      }
      return first
    }
    const key = `${name} ${this.#queued++ % QUEUES}`
    const turn = (this.#queues.get(key) ?? Promise.resolve()).then(insist, insist)
    this.#queues.set(key, turn)
    return turn.finally(() => {
      const isLastInQueue = this.#queues.get(key) === turn
      if (isLastInQueue) this.#queues.delete(key)
    })
  }
}

/** @throws HttpError */
export async function packetOf(request: IncomingMessage, name: string): Promise<Packet> {
  const hops = Number(request.headers[HOPS_HEADER] ?? 0) + 1
  if (!(hops <= HOPS)) throw new HttpError(508, 'these names lead to each other')
  const headers = [
    ...passedHeaders(request.rawHeaders),
    ...['x-forwarded-for', unmapped(clientOf(request))],
    ...['x-forwarded-proto', protocolOf(request)],
    ...['x-forwarded-host', hostOf(request)],
    ...['rendezvous-name', name]
  ]
  const [, query = ''] = request.url!.split(/\?(.*)/s)
  if (headers.join().length + query.length > LARGEST_HEAD)
    throw new HttpError(431, `at most ${LARGEST_HEAD} bytes of headers and query`)
  const data = new Uint8Array(await buffer(bodyOf(request, LARGEST)))
  const type = request.headers['content-type'] ?? 'application/octet-stream'
  return { data, type, hops, headers, query }
}

/** The headers that go on to the listeners. In both lists, names and values alternate. */
function passedHeaders(rawHeaders: readonly string[]): string[] {
  const passed: string[] = []
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const header = rawHeaders[at]!
    const value = rawHeaders[at + 1]!
    // Basic authentication may hold the password of a user or of a name, even where none is needed.
    const isLogin = /^authorization$/i.test(header) && /^basic\b/i.test(value)
    if (!OWN_HEADERS.test(header) && !isLogin) passed.push(header, value)
  }
  return passed
}

/** Posts a packet to an HTTP server. @throws Error unless that answers with success */
export async function post(
  { data, type, hops = 0, headers = [], query = '' }: Packet,
  { address, port }: Address,
  path: string
): Promise<void> {
  const target = query === '' ? path : `${path}${path.includes('?') ? '&' : '?'}${query}`
  const asking = ask({
    host: address,
    port,
    path: target,
    method: 'POST',
    agent: false,
    signal: AbortSignal.timeout(ANSWER_MS)
  })
  for (let at = 0; at < headers.length; at += 2) asking.appendHeader(headers[at]!, headers[at + 1]!)
  asking.setHeader('content-type', type ?? 'application/octet-stream').setHeader(HOPS_HEADER, hops)
  // Node.js garbles a Content-Disposition that is not ASCII if it knows the body's length when it
  // writes that header. So Content-Length is the last header, and the body goes through `write`:
  // `end(data)` would reveal the length before any header is written.
  asking.setHeader('content-length', data.length).write(data)
  // The original error would reveal the listener's address to the sender, who is a stranger.
  const [answer] = (await once(asking.end(), 'response').catch(({ code }) => {
    throw new Error(`the program does not answer (${code})`)
  })) as [IncomingMessage]
  asking.destroy()
  if (answer.statusCode! >= 300) throw new Error(`the program answered ${answer.statusCode}`)
}
