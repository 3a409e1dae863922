// The front end: a SIP registrar and proxy (RFC 3261, sections 10 and 16). Every node runs one, and each can locate the phones of all
// users.
import { createHash, createHmac, randomBytes } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import type { Server } from 'node:http'
import type { HalleyError, HalleyNode } from 'halley-dht'
import type { Contact, User } from './location.aso.ts'
import { type Message, parametersOf, readUri, type Uri, uriOf } from './message.ts'
import { nameOf, type Party, partyOf } from './sockets.ts'
import { type ServerTransaction, Transactions } from './transactions.ts'
import { NAME, type Users } from './users.ts'

const PORT = 5060
/** The maximum and the default lifetime of a registration, in seconds. */
const LONGEST_LEASE = 86_400
const USUAL_LEASE = 3_600
const MAX_ADDRESS = 300

/** An error response from the proxy itself. */
class SipError extends Error {
  readonly status: number
  readonly headers: readonly (readonly [string, string])[]

  constructor(status: number, reason: string, ...headers: (readonly [string, string])[]) {
    super(reason)
    this.status = status
    this.headers = headers
  }
}

/** Where a request goes. */
interface Target {
  readonly uri: string
  readonly party: Party
  /** The node through which the phone is reached. */
  readonly route?: string
  /** The phone is reached through this node. */
  readonly isFlow?: boolean
}

export class Telephone {
  readonly #node: Pick<HalleyNode, 'id' | 'peers'>
  readonly #users: Users
  readonly #transactions: Transactions
  readonly #isRedirecting: boolean
  readonly #secret = randomBytes(16)

  /** @param isRedirecting whether to redirect callers to the phones instead of proxying the call */
  constructor(
    node: Pick<HalleyNode, 'id' | 'peers'>,
    users: Users,
    server: Server,
    stopping: AbortSignal,
    isRedirecting: boolean
  ) {
    this.#node = node
    this.#users = users
    this.#isRedirecting = isRedirecting
    this.#transactions = new Transactions(server, stopping, (asked) => void this.#answer(asked))
  }

  /** Resolves when phones can register. */
  get listening(): Promise<unknown> {
    return this.#transactions.sockets.listening
  }

  async #answer(asked: ServerTransaction): Promise<void> {
    const { request } = asked
    const answer = (status: number, reason: string) => this.#transactions.answer(request, status, reason)
    try {
      if (request.fault !== undefined) throw new SipError(...request.fault)
      if (request.method === 'INVITE') asked.respond(answer(100, 'Trying'))
      await this.#handle(asked)
    } catch (error) {
      const isKnown = error instanceof SipError
      const { message } = error as HalleyError
      if (!isKnown) console.error(`${request.method} ${request.uri}: ${message}`)
      const response = isKnown ? answer(error.status, message) : answer(500, 'Server Internal Error')
      for (const [name, value] of isKnown ? error.headers : []) response.add(name, value)
      if (request.method !== 'ACK') asked.respond(response)
    }
  }

  async #handle(asked: ServerTransaction): Promise<void> {
    const { request } = asked
    const uri = readUri(request.uri)
    if (uri === undefined) throw new SipError(416, 'Unsupported URI Scheme')
    const needed = request.all('Proxy-Require')
    if (needed.length > 0) throw new SipError(420, 'Bad Extension', ['Unsupported', needed.join(', ')])
    const hops = Number(request.get('Max-Forwards') || 70)
    if (!(hops >= 0 && hops <= 255)) throw new SipError(400, 'Bad Max-Forwards')
    if (request.method === 'OPTIONS' && uri.user === '')
      return asked.respond(this.#transactions.answer(request, 200, 'OK'))
    if (request.method === 'REGISTER') return this.#register(asked)
    if (hops === 0) throw new SipError(483, 'Too Many Hops')
    // Contacts that lead back here would otherwise multiply a request (RFC 5393).
    const mark = markOf(request)
    if (request.all('Via').some((via) => via.includes(`.${mark}.`))) throw new SipError(482, 'Loop Detected')
    request.set('Max-Forwards', `${hops - 1}`)
    await this.#ring(asked, mark, await this.#targets(asked, uri))
  }

  async #register({ request, from, respond }: ServerTransaction): Promise<void> {
    const name = readUri(uriOf(request.get('To')))?.user
    if (name === undefined || !NAME.test(name)) throw new SipError(404, 'Not Found')
    const user = await this.#users.readFor('write', name)
    if (user?.digest && !this.#users.isProven(request, 'Authorization', name, user))
      throw new SipError(401, 'Unauthorized', ['WWW-Authenticate', this.#users.challenge()])

    const values = request.all('Contact')
    const lease = request.get('Expires')
    const by = {
      node: this.#node.id,
      call: request.get('Call-ID'),
      sequence: Number.parseInt(request.get('CSeq'), 10)
    }
    const contacts: User['contacts'] = {}
    for (const value of values) {
      const uri = uriOf(value)
      const parameters = parametersOf(value)
      if (value === '*' && lease === '0' && values.length === 1) {
        for (const [key, contact] of Object.entries(user?.contacts ?? {}))
          contacts[key] = { ...contact, ...by, until: 0 }
        break
      }
      if (readUri(uri) === undefined || uri.length > MAX_ADDRESS) throw new SipError(400, 'Bad Contact')
      const seconds = /^\d+$/.exec(parameters.get('expires') ?? lease)?.[0] ?? USUAL_LEASE
      const instance = /^<urn:.{1,100}>$/.exec(parameters.get('+sip.instance') ?? '')?.[0]
      contacts[instance ?? uri] = {
        uri,
        ...(needsFlow(uri, from) ? { flow: this.#flowTo(from) } : {}),
        ...by,
        preference: Number(parameters.get('q') ?? 1) || 0,
        until: Math.min(Number(seconds), LONGEST_LEASE) * 1_000
      }
    }
    const present = values.length === 0 ? user?.contacts : await this.#users.change(name, { contacts })
    const response = this.#transactions.answer(request, 200, 'OK')
    for (const { uri, until } of Object.values(present ?? {})) {
      const left = Math.ceil((until - Date.now()) / 1_000)
      if (left > 0) response.add('Contact', `<${uri}>;expires=${left}`)
    }
    respond(response.add('Date', new Date().toUTCString()))
  }

  /** Where a request goes. The targets of the first group ring first. */
  async #targets({ request, from }: ServerTransaction, uri: Uri): Promise<Target[][]> {
    const routes = request.all('Route')
    let isFromHere = false
    for (let own = this.#own(routes[0]); own !== undefined; own = this.#own(routes[0])) {
      routes.shift()
      const flow = this.#flowOf(own)
      if (flow !== undefined && nameOf(flow) !== nameOf(from)) {
        request.set('Route', ...routes)
        return [[{ uri: request.uri, party: flow, isFlow: true }]]
      }
      isFromHere ||= flow !== undefined
    }
    request.set('Route', ...routes)
    const isInCall = parametersOf(request.get('To')).has('tag')
    const next = routes[0] === undefined ? uri : readUri(uriOf(routes[0]))
    if (routes.length > 0 || (isInCall && !this.#isSelf(uri))) {
      // Do not act as an open relay.
      if (next === undefined || !(isFromHere || (await this.#isKnown(request, from, uri))))
        throw new SipError(403, 'Forbidden')
      return [[{ uri: request.uri, party: await partyAt(next) }]]
    }

    const isNew = !isInCall && request.method !== 'ACK'
    const [user] = await Promise.all([this.#users.read(uri.user), isNew && this.#checkCaller(request)])
    const all = Object.values(user?.contacts ?? {}).filter(({ until }) => until > Date.now())
    if (all.length === 0)
      throw user?.digest ? new SipError(480, 'Temporarily Unavailable') : new SipError(404, 'Not Found')
    if (this.#isRedirecting && request.method === 'INVITE') {
      const contacts = all.map(({ uri, preference }) => ['Contact', `<${uri}>;q=${preference}`] as const)
      throw new SipError(302, 'Moved Temporarily', ...contacts)
    }
    const groups = Map.groupBy(all, ({ preference }) => preference)
    const inOrder = [...groups].sort(([a], [b]) => b - a)
    return Promise.all(inOrder.map(([, group]) => Promise.all(group.map((one) => this.#targetOf(one)))))
  }

  /** A caller who uses a registered user's name must authenticate. Guests may use names that have no password. */
  async #checkCaller(request: Message): Promise<void> {
    const name = readUri(uriOf(request.get('From')))?.user ?? ''
    const user = await this.#users.readFor('read', name)
    if (user?.digest && !this.#users.isProven(request, 'Proxy-Authorization', name, user))
      throw new SipError(407, 'Proxy Authentication Required', [
        'Proxy-Authenticate',
        this.#users.challenge()
      ])
  }

  async #targetOf({ uri, flow, node }: Contact): Promise<Target> {
    const through = flow === undefined ? undefined : readUri(flow)
    if (flow === undefined || through === undefined) return { uri, party: await partyAt(readUri(uri)!) }
    const party = this.#isSelf(through) ? this.#flowOf(through) : undefined
    if (party !== undefined) return { uri, party, isFlow: true }
    // Without the node at which it registered, the phone may still answer at its own address.
    const isUp = this.#node.peers().some(({ id, connected }) => id === node && connected)
    return isUp
      ? { uri, party: await partyAt(through), route: flow }
      : { uri, party: await partyAt(readUri(uri)!) }
  }

  /** Forks a request to all targets, and returns the best response to the caller. */
  async #ring(asked: ServerTransaction, mark: string, groups: readonly Target[][]): Promise<void> {
    const { request, respond } = asked
    const cancels: (() => void)[] = []
    let best: Message | undefined
    let isOver = false
    const end = () => {
      isOver = true
      for (const cancel of cancels) cancel()
    }
    asked.onCancel = end
    for (const group of groups) {
      if (isOver || asked.isCancelled) break
      const answers = group.map((target) => {
        const { promise, resolve } = Promise.withResolvers<void>()
        const message = this.#onward(asked, target)
        const cancel = this.#transactions.send(message, target.party, mark, (response) => {
          const status = response.status!
          const isSuccess = status >= 200 && status < 300
          // If two phones answer at once, both responses are forwarded, and the caller hangs up one.
          if (isSuccess && (best?.status !== 200 || request.method === 'INVITE')) respond(response)
          else if (status > 100 && status < 200 && !isOver) respond(response)
          if (status < 200) return
          if (best === undefined || rankOf(status) < rankOf(best.status!)) best = response
          if (isSuccess || status >= 600) end()
          resolve()
        })
        cancels.push(cancel)
        return promise
      })
      await Promise.all(answers)
    }
    if (best !== undefined && best.status! < 300) return
    if (asked.isCancelled) respond(this.#transactions.answer(request, 487, 'Request Terminated'))
    else if (best !== undefined) respond(best)
  }

  #onward({ request, from }: ServerTransaction, { uri, party, route, isFlow }: Target): Message {
    const message = request.copy()
    message.uri = uri
    message.set('Proxy-Authorization')
    if (route !== undefined) message.add('Route', `<${route}>`)
    if (parametersOf(request.get('To')).has('tag')) return message
    // The rest of the call passes through this node only if a phone cannot be reached otherwise.
    const isNeighbour = request.all('Via').length === 1
    if (isNeighbour && needsFlow(uriOf(request.get('Contact')), from))
      message.add('Record-Route', `<${this.#flowTo(from)}>`)
    if (isFlow) message.add('Record-Route', `<${this.#flowTo(party)}>`)
    return message
  }

  /** A URI whose user part identifies the connection. It is signed, so that others cannot forge one. */
  #flowTo(party: Party): string {
    const name = Buffer.from(nameOf(party)).toString('hex')
    const way = party.protocol === 'TCP' ? ';transport=tcp' : ''
    return `sip:${name}.${this.#sign(name)}@${this.#transactions.sockets.self};lr${way}`
  }

  #flowOf({ user }: Uri): Party | undefined {
    const [name = '', signature] = user.split('.')
    return signature === this.#sign(name) ? partyOf(Buffer.from(name, 'hex').toString()) : undefined
  }

  #sign(name: string): string {
    return createHmac('sha256', this.#secret).update(name).digest('hex').slice(0, 32)
  }

  #own(route = ''): Uri | undefined {
    const uri = readUri(uriOf(route))
    return uri !== undefined && this.#isSelf(uri) ? uri : undefined
  }

  #isSelf({ host, port = PORT }: Uri): boolean {
    return `${host.includes(':') ? `[${host}]` : host}:${port}` === this.#transactions.sockets.self
  }

  /** Whether the sender or the receiver in a call is a phone that has registered. */
  async #isKnown(request: Message, from: Party, uri: Uri): Promise<boolean> {
    for (const [header, host, port] of [
      ['From', from.address, from.port],
      ['To', uri.host, uri.port ?? PORT]
    ] as const) {
      const user = await this.#users.read(readUri(uriOf(request.get(header)))?.user ?? '')
      for (const contact of Object.values(user?.contacts ?? {})) {
        const at = readUri(contact.uri)
        if (at?.host === host && (at.port ?? PORT) === port) return true
      }
    }
    return false
  }
}

/** Whether a phone can be reached only through the node that it asked: its own address does not lead to it. */
function needsFlow(contact: string, { protocol, address, port }: Party): boolean {
  const uri = readUri(contact)
  return protocol === 'TCP' || uri?.host !== address || (uri.port ?? PORT) !== port
}

async function partyAt({ host, port = PORT, isTcp }: Uri): Promise<Party> {
  try {
    return { protocol: isTcp ? 'TCP' : 'UDP', address: (await lookup(host)).address, port }
  } catch {
    throw new SipError(480, 'Temporarily Unavailable')
  }
}

/** A loop detection hash: the same for a request that returns unchanged, and different if it has been retargeted. */
function markOf(request: Message): string {
  const parts = [request.uri, ...request.all('Route'), request.get('Call-ID'), request.get('From')]
  return createHash('sha256').update(parts.join('\n')).digest('hex').slice(0, 16)
}

/** Ranks final responses, to choose the one for the caller (RFC 3261, section 16.7). */
function rankOf(status: number): number {
  if (status < 300) return 0
  if (status >= 600) return 1
  const isRepairable = [401, 407, 415, 420, 484].includes(status)
  return isRepairable ? 300 : status === 408 || status === 480 ? 699 : status
}
