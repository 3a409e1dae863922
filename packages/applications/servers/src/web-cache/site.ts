// The web cache's client for a site's origin server, the web server behind the cache. Requests,
// responses and WebSockets pass through as streams.
import {
  Agent,
  type ClientRequest,
  type IncomingMessage,
  request,
  type ServerResponse
} from 'node:http'
import { Agent as TlsAgent } from 'node:https'
import { type Duplex, pipeline } from 'node:stream'
import { forwardedFor, protocolOf } from '../common/forwarded.ts'
import { endToEnd, type Fields, field, without } from './fields.ts'
import type { Head } from './policy.ts'

/**
 * The site may be silent for at least this long within its response, because an event stream may
 * have long pauses.
 */
const BODY_MS = 600_000
/** Many servers close an idle connection after 5 s. */
const IDLE_MS = 4_000
/** When TCP begins to probe a silent WebSocket. */
const KEEP_ALIVE_MS = 60_000

/** The site's response. The body has to be read or destroyed. */
export interface Answer {
  readonly head: Head
  readonly body: IncomingMessage
}

export class Site {
  readonly name: string
  /** The origin's host name or address. */
  readonly host: string
  readonly #target: {
    protocol: string
    hostname: string
    port: string
    agent: Agent
    timeout: number
  }

  /** @param timeoutMs how long the site may be silent before its response */
  constructor(name: string, origin: URL, timeoutMs: number) {
    this.name = name
    const { protocol, hostname, port } = origin
    this.host = hostname.replaceAll(/^\[|\]$/g, '')
    const options = { keepAlive: true, timeout: IDLE_MS }
    const agent =
      protocol === 'https:' ? new TlsAgent({ ...options, servername: name }) : new Agent(options)
    this.#target = { protocol, hostname: this.host, port, agent, timeout: timeoutMs }
  }

  /**
   * The fields with which a client's request goes to the site. `Host` loses its port, which is not
   * part of a page's name here.
   */
  fieldsOf(incoming: IncomingMessage): string[] {
    const passed = withProtocol(incoming, endToEnd(incoming.rawHeaders))
    const own = without(passed, /^(?:host|expect|x-forwarded-for)$/)
    return ['Host', this.name, ...own, 'X-Forwarded-For', forwardedFor(incoming)]
  }

  /**
   * @param client gets the interim responses, and the body of its request is sent along
   * @param isAlone no other client has a use for the response, so the request ends when this one
   *   leaves
   */
  ask(
    method: string,
    path: string,
    fields: Fields,
    client?: ServerResponse,
    isAlone = false
  ): Promise<Answer> {
    const source = client !== undefined && hasBody(client.req) ? client.req : undefined
    const coding = source?.headers['transfer-encoding']
    const headers = coding === undefined ? fields : [...fields, 'Transfer-Encoding', coding]
    return new Promise((resolve, reject) => {
      const askedAt = Date.now()
      const asking = request({ ...this.#target, method, path, headers })
      let isAnswered = false
      asking.on('response', (body) => {
        isAnswered = true
        body.socket.setTimeout(Math.max(BODY_MS, this.#target.timeout))
        const [fields, answeredAt] = [endToEnd(body.rawHeaders), Date.now()]
        if (field(fields, 'date') === undefined)
          fields.push('Date', new Date(answeredAt).toUTCString())
        resolve({ head: { status: body.statusCode!, fields, askedAt, answeredAt }, body })
      })
      asking.on('timeout', () =>
        asking.destroy(Object.assign(new Error('the site is silent'), { code: 'TIMEOUT' }))
      )
      // After the response has begun, its body reports the error.
      asking.on('error', (error: NodeJS.ErrnoException) => {
        // The site may have closed an idle connection just as it was used again.
        const isRace =
          asking.reusedSocket && error.code === 'ECONNRESET' && !isAnswered && !client?.destroyed
        if (isRace && source === undefined && /^(?:GET|HEAD)$/.test(method))
          resolve(this.ask(method, path, fields, client, isAlone))
        else reject(error)
      })
      if (client !== undefined) relayInterim(asking, client)
      if (isAlone) client?.once('close', () => client.writableFinished || asking.destroy())
      if (source === undefined) asking.end()
      else source.pipe(asking)
    })
  }

  /** Passes on a request to open a WebSocket, and then the bytes in both directions. */
  tunnel(incoming: IncomingMessage, client: Duplex, early: Buffer): void {
    const fields = without(this.fieldsOf(incoming), /^content-length$/)
    const headers = [...fields, 'Connection', 'Upgrade', 'Upgrade', 'websocket']
    const asking = request({ ...this.#target, method: 'GET', path: incoming.url, headers }).end()
    // Either side may end the connection at any time, and then the other one ends too.
    const end = (): void => void client.destroy()
    let isAnswered = false
    asking.on('upgrade', (answer, site, first) => {
      site.setTimeout(0).setKeepAlive(true, KEEP_ALIVE_MS).unshift(first)
      client.write(headOf(answer.statusCode!, answer.statusMessage, answer.rawHeaders), 'latin1')
      client.unshift(early)
      pipeline(client, site, end)
      pipeline(site, client, () => site.destroy())
    })
    asking.on('response', (answer) => {
      isAnswered = true
      const fields = [...endToEnd(answer.rawHeaders), 'Connection', 'close']
      client.write(headOf(answer.statusCode!, answer.statusMessage, fields), 'latin1')
      pipeline(answer, client, end)
    })
    asking.on('timeout', () => asking.destroy())
    asking.on('error', () => (isAnswered ? end() : refuse(client, 502, 'Bad Gateway')))
    client.on('close', () => asking.destroy())
  }
}

/**
 * The fields of a request, with the protocol that its client has used. That selects a variant, so
 * HTTPS never gets the redirect for HTTP.
 */
export function withProtocol(
  incoming: IncomingMessage,
  fields: Fields = incoming.rawHeaders
): Fields {
  const others =
    incoming.headers['x-forwarded-proto'] === undefined
      ? fields
      : without(fields, /^x-forwarded-proto$/)
  return [...others, 'X-Forwarded-Proto', protocolOf(incoming)]
}

export function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0
}

function relayInterim(asking: ClientRequest, client: ServerResponse): void {
  asking.on('information', ({ statusCode, statusMessage, rawHeaders }) => {
    if (statusCode !== 100 && client.req.httpVersion === '1.1')
      client.socket?.write(headOf(statusCode, statusMessage, endToEnd(rawHeaders)), 'latin1')
  })
}

/** Sends the site's head to the client. @param how for `Cache-Status` (RFC 9211) */
export function relayHead({ head, body }: Answer, client: ServerResponse, how: string): void {
  try {
    client.writeHead(head.status, body.statusMessage, [
      ...head.fields,
      'Cache-Status',
      `halley; ${how}`
    ])
  } catch (error) {
    // Node.js reads some heads that it refuses to write.
    body.destroy()
    throw error
  }
  // The first event of a stream may be a long time coming.
  if (!body.complete && body.readableLength === 0) client.flushHeaders()
}

/**
 * Sends the rest of the body at the client's pace. If the site breaks off, so does the proxy, and
 * the client notices.
 */
export function relayBody(body: IncomingMessage, client: ServerResponse): void {
  if (client.destroyed || body.errored) {
    body.destroy()
    client.destroy()
  } else if (body.complete) {
    client.end(body.read(body.readableLength) ?? undefined)
    // Only its end frees the connection to the site.
    body.resume()
  } else {
    client.once('close', () => body.destroy())
    body.on('error', () => client.destroy()).pipe(client)
  }
}

/** Answers a request to upgrade with an error. */
export function refuse(client: Duplex, status: number, reason: string): void {
  client.end(headOf(status, reason, ['Connection', 'close', 'Content-Length', '0']), () =>
    client.destroy()
  )
}

function headOf(status: number, reason = '', fields: Fields = []): string {
  const lines = fields.map((text, at) => (at % 2 === 0 ? `${text}: ` : `${text}\r\n`))
  return `HTTP/1.1 ${status} ${reason}\r\n${lines.join('')}\r\n`
}
