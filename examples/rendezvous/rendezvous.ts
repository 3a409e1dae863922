// The rendezvous HTTP front end. Anybody can send to a name, and the packet reaches whoever listens to it, wherever they currently are.
import { once } from 'node:events'
import { request as ask, type IncomingMessage, type ServerResponse } from 'node:http'
import type { HalleyError } from 'halley-dht'
import type { Access } from '../access.ts'
import { HttpError, retried } from '../front-end.ts'
import type { Address, Datagrams } from './datagrams.ts'
import type { Packet } from './trigger.aso.ts'
import type { Triggers } from './triggers.ts'

const NAME = /^\/((?:[-\w.~]+\/)*[-\w.~]+)$/
const MAX_NAME = 200
/** Bytes of a body. */
const LARGEST = 16_000
const TARGETS = 1_000
/** The maximum number of names that a request may pass through. */
const HOPS = 8
const HOPS_HEADER = 'rendezvous-hops'
const ANSWER_MS = 10_000

export class Rendezvous {
  readonly #triggers: Triggers
  readonly #datagrams: Datagrams
  readonly #access: Access
  readonly #stopping: AbortSignal
  /** The controller that stops each forwarding to a program. */
  readonly #targets = new Map<string, AbortController>()

  constructor(triggers: Triggers, datagrams: Datagrams, access: Access, stopping: AbortSignal) {
    this.#access = access
    this.#triggers = triggers
    this.#datagrams = datagrams
    this.#stopping = stopping
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#answer(request, response)
    } catch (error) {
      if (response.headersSent || request.socket.destroyed) return void response.destroy()
      const { code, message } = error as HalleyError
      const status = error instanceof HttpError ? error.status : code === 'HANDLER_THREW' ? 403 : 503
      if (error instanceof HttpError) response.setHeaders(new Map(Object.entries(error.headers)))
      if (status === 503) response.setHeader('retry-after', '5')
      response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(`${message}\n`)
    }
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, headers, socket } = request
    const { pathname, searchParams } = new URL(`http://host${request.url}`)
    const [, name = ''] = NAME.exec(pathname) ?? []
    if (name === '' || name.length > MAX_NAME)
      throw new HttpError(404, 'a name has letters, digits, -_.~ and /, and at most 200 of them')
    const isSender = method === 'POST' || (method === 'PUT' && !searchParams.has('to'))
    this.#access.check(headers, isSender ? 'read' : 'write', name)
    const [, credentials = ''] = /^Basic (\S+)$/i.exec(headers.authorization ?? '') ?? []
    const password = Buffer.from(credentials, 'base64')
      .toString()
      .replace(/^[^:]*:/, '')
    if (method === 'POST') return this.#send(name, request, response)
    if (method === 'GET') return this.#stream(name, password, response)
    if (method !== 'PUT' && method !== 'DELETE') throw new HttpError(405, 'GET, POST, PUT or DELETE')

    const to = searchParams.get('to')
    const [, protocol, port = '', path = '/'] = /^(udp|http):(\d{1,5})(\/.*)?$/.exec(to ?? '') ?? []
    if (to !== null && protocol === undefined) throw new HttpError(400, 'to=udp:PORT, or to=http:PORT/PATH')
    // Packets are forwarded only to the requester's own address, so that nobody can aim them at others.
    if (socket.remoteAddress === undefined) throw new HttpError(400, 'the connection is gone')
    const target = { address: socket.remoteAddress, port: Number(port) }
    const key = `${name} ${target.address} ${to}`
    if (method === 'DELETE') {
      this.#targets.get(key)?.abort()
      this.#targets.delete(key)
      return void response.end('removed\n')
    }
    if (protocol === undefined) {
      const own = { address: socket.localAddress!, port: Number(searchParams.get('port') ?? 0) }
      return void response.end(`${await this.#datagrams.open(name, own)}\n`)
    }
    if (this.#targets.size >= TARGETS && !this.#targets.has(key))
      throw new HttpError(503, 'too many names lead through this machine')
    const ended = new AbortController()
    const signal = AbortSignal.any([ended.signal, this.#stopping])
    const packets = await this.#triggers.listen(name, password, signal)
    this.#targets.get(key)?.abort()
    this.#targets.set(key, ended)
    const deliver = async () => {
      for await (const packet of packets)
        if (protocol === 'udp') this.#datagrams.deliver(packet, target)
        else await post(packet, target, path).catch((error) => console.error(`${key}: ${error.message}`))
    }
    deliver().catch((error) => console.error(`${key}: ${error.message}`))
    response.end('added\n')
  }

  async #send(name: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const hops = Number(request.headers[HOPS_HEADER] ?? 0) + 1
    if (!(hops <= HOPS)) throw new HttpError(508, 'these names lead to each other')
    const chunks: Buffer[] = []
    let size = 0
    for await (const chunk of request.iterator({ destroyOnReturn: false })) {
      chunks.push(chunk)
      size += chunk.length
      if (size > LARGEST) throw new HttpError(413, `at most ${LARGEST} bytes`)
    }
    const type = request.headers['content-type'] ?? 'application/octet-stream'
    const packet = { data: new Uint8Array(Buffer.concat(chunks)), type, hops }
    const reached = await retried(() => this.#triggers.send(name, packet))
    if (reached === 0) throw new HttpError(404, 'nobody listens to this name')
    response.writeHead(202, { 'content-type': 'text/plain' }).end(`sent to ${reached}\n`)
  }

  /** Streams packets to a client, one per line. */
  async #stream(name: string, password: string, response: ServerResponse): Promise<void> {
    const gone = new AbortController()
    response.on('close', () => gone.abort())
    const signal = AbortSignal.any([gone.signal, this.#stopping])
    const packets = await this.#triggers.listen(name, password, signal)
    response.writeHead(200, { 'content-type': 'text/plain; charset=utf-8', 'cache-control': 'no-cache' })
    response.flushHeaders()
    for await (const { data } of packets)
      if (!response.write(Buffer.concat([data, Buffer.from('\n')]))) await once(response, 'drain', { signal })
    response.end()
  }
}

/** Posts a packet to an HTTP server. */
async function post(
  { data, type, hops = 0 }: Packet,
  { address, port }: Address,
  path: string
): Promise<void> {
  const headers = { 'content-type': type ?? 'application/octet-stream', [HOPS_HEADER]: hops }
  const asking = ask({ host: address, port, path, method: 'POST', headers, timeout: ANSWER_MS })
  asking.on('timeout', () => asking.destroy(new Error('the program does not answer')))
  const [answer] = (await once(asking.end(data), 'response')) as [IncomingMessage]
  answer.resume()
  if (answer.statusCode! >= 400) throw new Error(`the program answered ${answer.statusCode}`)
}
