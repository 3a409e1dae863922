// The HTTP front end of the application `rendezvous`. Anybody can send to a name, and the packet
// reaches whoever listens to it, wherever they currently are. The owner of a name is whoever first
// listened to it with a password.
//
//   Triggers    sends to names and listens to them; each name is an object
//   Inbox       the name at which this machine gets its answers
//   Webhooks    passes HTTP requests on; listeners `confirm` each delivery
//   Links       direct UDP paths, which bypass the name's object
//   Ports       the caller's side of UDP
//   Datagrams   the listener's side of UDP
//   Relays      forward for links whose ends cannot reach each other
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { HalleyNode } from 'halley-dht'
import type { Access } from '../common/access.ts'
import { clientOf, isFromUnlistedProxy } from '../common/forwarded.ts'
import { HttpError, loginOf, UNBUFFERED } from '../common/http.ts'
import { Datagrams } from './datagrams.ts'
import { Inbox } from './inbox.ts'
import type { Address, Links } from './links.ts'
import { Ports } from './ports.ts'
import { Relays } from './relays.ts'
import type { Packet } from './trigger.aso.ts'
import { Triggers } from './triggers.ts'
import { packetOf, post, Webhooks } from './webhooks.ts'

const NAME = /^\/((?:[-\w.~]+\/)*[-\w.~]+)$/
const MAX_NAME = 200
/** The most programs to which this machine forwards packets. */
const TARGETS = 1_000
/** The most HTTP requests in flight to one program. */
const POSTS = 100

export class Rendezvous {
  readonly #triggers: Triggers
  readonly #ports: Ports
  readonly #datagrams: Datagrams
  readonly #webhooks: Webhooks
  readonly #access: Access
  readonly #stopping: AbortSignal
  /**
   * The controller that stops each forwarding to a program, and the hash of the password that began
   * it.
   */
  readonly #targets = new Map<string, { ended: AbortController; owner: string }>()

  constructor(node: HalleyNode, links: Links, access: Access, stopping: AbortSignal) {
    this.#triggers = new Triggers(node)
    const inbox = new Inbox(this.#triggers, stopping)
    const relays = new Relays(this.#triggers, inbox)
    void relays.serve(node, links, stopping)
    this.#ports = new Ports(this.#triggers, inbox, links, relays, stopping)
    this.#datagrams = new Datagrams(this.#triggers, links)
    this.#webhooks = new Webhooks(this.#triggers, inbox)
    this.#access = access
    this.#stopping = stopping
  }

  /**
   * POST sends to a name, and GET streams its packets. With `?to=`, PUT forwards them to a program,
   * and DELETE stops that. Without it, PUT opens a UDP port that sends to the name, and DELETE
   * closes that port (`?port=`) or removes the name.
   * @throws HttpError, or HalleyError HANDLER_THREW if somebody else owns the name
   */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, headers, socket } = request
    const { pathname, searchParams } = new URL(`http://host${request.url}`)
    const [, name = ''] = NAME.exec(pathname) ?? []
    if (name === '' || name.length > MAX_NAME)
      throw new HttpError(404, 'a name has letters, digits, -_.~ and /, and at most 200 of them')
    const [to, port] = [searchParams.get('to'), searchParams.get('port')]
    // Sending to a name, also through a port, needs the right `read`. Listening to it or removing
    // it needs `write`.
    const opensPort = method === 'PUT' && to === null
    const closesPort = method === 'DELETE' && to === null && port !== null
    const isSender = method === 'POST' || opensPort || closesPort
    const check = () => this.#access.check(headers, isSender ? 'read' : 'write', name)
    check()
    const [, password] = loginOf(this.#access.ownerOf(headers))
    if (method === 'POST') {
      const packet = await packetOf(request, name)
      const reached = await this.#webhooks.send(name, packet)
      return void response
        .writeHead(202, { 'content-type': 'text/plain' })
        .end(`sent to ${reached}\n`)
    }
    if (method === 'GET') return this.#stream(name, password, check, response)
    if (method !== 'PUT' && method !== 'DELETE')
      throw new HttpError(405, 'GET, POST, PUT or DELETE')

    // Packets are forwarded only to the requester's own address, so that nobody can aim them at
    // others.
    const address = clientOf(request)
    if (address === undefined) throw new HttpError(400, 'your address is unknown')
    if (to !== null && isFromUnlistedProxy(request))
      throw new HttpError(
        403,
        'this would lead to a proxy, not to you; the operator has to list it with --http-proxy'
      )
    const owner = createHash('sha256').update(password).digest('hex')
    const opener = `${address} ${owner}`
    if (opensPort) {
      const own = { address: socket.localAddress!, port: Number(port) === 0 ? 0 : portOf(port!) }
      const closing = new AbortController()
      const opened = await this.#ports.open(name, opener, own, closing)
      this.#access.abortUnless(check, closing)
      return void response.end(`${opened}\n`)
    }
    if (closesPort) {
      if (!this.#ports.close(name, { opener, port: portOf(port) }))
        throw new HttpError(404, 'there is no such port of yours')
      return void response.end('removed\n')
    }
    if (to === null) {
      // A DELETE without parameters removes the name itself.
      if (!(await this.#triggers.remove(name, password)))
        throw new HttpError(404, 'there is no such name that can be removed')
      this.#ports.close(name)
      return void response.end('removed\n')
    }

    // What remains has `?to=`: it starts or stops the forwarding to a program.
    const [, protocol, number = '', path = '/'] = /^(udp|http):(\d+)(\/[!-~]*)?$/.exec(to) ?? []
    if (protocol === undefined) throw new HttpError(400, 'to=udp:PORT, or to=http:PORT/PATH')
    const program = { address, port: portOf(number) }
    const key = `${name} ${address} ${to}`
    const present = this.#targets.get(key)
    if (method === 'DELETE') {
      if (present !== undefined && present.owner !== owner)
        throw new HttpError(403, 'only the owner may remove this')
      present?.ended.abort()
      return void response.end('removed\n')
    }
    if (this.#targets.size >= TARGETS && present === undefined)
      throw new HttpError(503, 'too many names lead through this machine')
    const ended = new AbortController()
    const signal = AbortSignal.any([ended.signal, this.#stopping])
    const packets = await this.#triggers.listen(name, password, signal)
    // The new forwarding replaces an earlier one. That is looked up again, because another request
    // may have replaced `present` during the wait.
    this.#targets.get(key)?.ended.abort()
    this.#targets.set(key, { ended, owner })
    ended.signal.addEventListener('abort', () => this.#targets.delete(key))
    const deliver = protocol === 'udp' ? this.#datagrams.to(program, signal) : poster(program, path)
    this.#access.abortUnless(check, ended)
    this.#forward(packets, deliver)
      .catch((error) => console.error(`${key}: ${error.message}`))
      .finally(() => ended.abort())
    response.end('added\n')
  }

  /**
   * Delivers packets to a program. It takes the next packets while earlier ones are being
   * delivered, because the name's object has room for only a few.
   */
  async #forward(
    packets: AsyncIterable<Packet>,
    deliver: (packet: Packet) => unknown
  ): Promise<void> {
    for await (const packet of packets)
      this.#webhooks
        .confirm(packet, () => deliver(packet))
        .catch((error) => console.error(`no receipt: ${error.message}`))
  }

  /** Streams packets to a client, one per line. */
  async #stream(
    name: string,
    password: string,
    check: () => void,
    response: ServerResponse
  ): Promise<void> {
    const gone = new AbortController()
    response.on('close', () => gone.abort())
    const signal = AbortSignal.any([gone.signal, this.#stopping])
    const packets = await this.#triggers.listen(name, password, signal)
    this.#access.abortUnless(check, gone)
    response.writeHead(200, {
      'content-type': 'text/plain; charset=utf-8',
      'cache-control': 'no-cache',
      ...UNBUFFERED,
      connection: 'close'
    })
    response.flushHeaders()
    for await (const packet of packets) {
      if (isOnlyOffer(packet)) continue
      await this.#webhooks.confirm(packet, async () => {
        if (!response.write(Buffer.concat([packet.data, Buffer.from('\n')])))
          await once(response, 'drain', { signal })
      })
    }
    response.end()
  }
}

/** Returns a function that posts each packet to a program's HTTP server. */
function poster(program: Address, path: string): (packet: Packet) => Promise<void> {
  let posts = 0
  return async (packet) => {
    if (isOnlyOffer(packet)) return
    if (posts >= POSTS) throw new Error('the program does not keep up')
    posts++
    await post(packet, program, path).finally(() => posts--)
  }
}

/** Whether the packet only offers a direct UDP path, and has nothing to deliver. */
function isOnlyOffer({ offer, id }: Packet): boolean {
  return offer !== undefined && id === undefined
}

function portOf(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) < 1 || Number(text) > 65_535)
    throw new HttpError(400, 'a port is a number from 1 to 65535')
  return Number(text)
}
