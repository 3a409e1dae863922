// The front end: a SIP proxy (RFC 3261, section 16) with a registrar. Every node runs one, and each
// can locate the phones of all users.
//
// `Transactions` sends and retransmits messages, `Users` stores passwords and registered phones,
// and `Targets` decides where a request goes. `Flows` makes the URIs that keep this proxy in a
// call: a flow leads to a phone over the connection that it opened, as behind a NAT, and a passage
// joins two protocols.
import { createHash } from 'node:crypto'
import type { HalleyError, HalleyNode } from 'halley-dht'
import { Flows, needsFlow } from './flows.ts'
import { type Header, type Message, readUri, uriOf } from './message.ts'
import { register } from './registrar.ts'
import type { Binding } from './sockets.ts'
import { type Target, Targets } from './targets.ts'
import { type Cancel, type ServerTransaction, SipError, Transactions } from './transactions.ts'
import type { Users } from './users.ts'

/**
 * Registrations that are stored at once, and that may wait for their turn. More would be refused by
 * the node, or wait until their phones give up.
 */
const REGISTERING = 32
const WAITING = 5_000
/** A phone that is turned away is told to retry after a random time of up to this many seconds. */
const RETRY_WITHIN = 60
/**
 * Headers that are removed from every message that is forwarded. Phones show them as an identity
 * that the proxy vouches for (RFC 3325), and the sender could have forged them. `Message.set`
 * without values removes a header.
 */
const IDENTITIES = ['P-Asserted-Identity', 'P-Preferred-Identity', 'Remote-Party-ID']

export class Telephone {
  /** Resolves when phones can register. */
  readonly listening: Promise<void>
  readonly #id: string
  readonly #users: Users
  readonly #transactions: Transactions
  readonly #flows: Flows
  readonly #targets: Targets
  readonly #waiting: (() => void)[] = []
  #registering = 0

  /** @param redirect whether to redirect callers to the phones instead of proxying the call */
  constructor(
    node: Pick<HalleyNode, 'id' | 'peers'>,
    users: Users,
    binding: Binding,
    redirect = false
  ) {
    this.#id = node.id
    this.#users = users
    this.#transactions = new Transactions(binding, (asked) => void this.#answer(asked))
    this.listening = this.#transactions.sockets.listening
    this.#flows = new Flows(this.#transactions.sockets)
    this.#targets = new Targets(node, users, this.#flows, redirect)
  }

  async #answer(asked: ServerTransaction): Promise<void> {
    const { request } = asked
    try {
      if (request.fault !== undefined) throw new SipError(...request.fault)
      if (request.method === 'INVITE') this.#respond(asked, 100, 'Trying')
      await this.#handle(asked)
    } catch (error) {
      if (error instanceof SipError)
        return this.#respond(asked, error.status, error.message, error.headers)
      console.error(`${request.method} ${request.uri}: ${(error as HalleyError).message}`)
      this.#respond(asked, 500, 'Server Internal Error', [retryAfter()])
    }
  }

  #respond(
    asked: ServerTransaction,
    status: number,
    reason: string,
    headers: readonly Header[] = []
  ): void {
    const { request, respond } = asked
    const response = this.#transactions.answer(request, status, reason)
    for (const [name, value] of headers) response.add(name, value)
    if (request.method !== 'ACK') respond(response)
  }

  async #handle(asked: ServerTransaction): Promise<void> {
    const { request, from } = asked
    const uri = readUri(request.uri)
    if (uri === undefined || (uri.isSecure && from.protocol !== 'TLS'))
      throw new SipError(416, 'Unsupported URI Scheme')
    const isRegister = request.method === 'REGISTER'
    const needed = [...request.all('Proxy-Require'), ...(isRegister ? request.all('Require') : [])]
    if (needed.length > 0)
      throw new SipError(420, 'Bad Extension', ['Unsupported', needed.join(', ')])
    // 70 is the initial value that RFC 3261 recommends, and 255 the largest.
    const hops = request.get('Max-Forwards') || '70'
    if (!/^\d+$/.test(hops) || Number(hops) > 255) throw new SipError(400, 'Bad Max-Forwards')
    // An OPTIONS without a user asks this proxy itself, unless it is on its way through within a
    // call.
    const isRouted = request.all('Route').length > 0 && request.isInCall
    if (request.method === 'OPTIONS' && uri.user === '' && !isRouted)
      return this.#respond(asked, 200, 'OK')
    if (isRegister) return this.#register(asked)
    if (Number(hops) === 0) throw new SipError(483, 'Too Many Hops')
    // Contacts that lead back here would otherwise multiply a request (RFC 5393).
    const mark = markOf(request)
    if (request.all('Via').some((via) => via.includes(`.${mark}.`)))
      throw new SipError(482, 'Loop Detected')
    request.set('Max-Forwards', `${Number(hops) - 1}`)
    const isAllowed = ({ party }: Target) => !uri.isSecure || party.protocol === 'TLS'
    const groups = (await this.#targets.of(asked)).map((group) => group.filter(isAllowed))
    await this.#ring(asked, mark, groups)
  }

  async #register(asked: ServerTransaction): Promise<void> {
    if (this.#waiting.length >= WAITING)
      throw new SipError(503, 'Service Unavailable', retryAfter())
    if (this.#registering < REGISTERING) this.#registering++
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      this.#respond(asked, 200, 'OK', await register(asked, this.#users, this.#flows, this.#id))
    } finally {
      const next = this.#waiting.shift()
      if (next === undefined) this.#registering--
      else next()
    }
  }

  /**
   * Forks a request to one group of targets after the other, until a phone accepts. If none does,
   * the caller gets the best refusal.
   */
  async #ring(asked: ServerTransaction, mark: string, groups: readonly Target[][]): Promise<void> {
    const { request, respond } = asked
    if (request.method === 'ACK') {
      for (const target of groups.flat())
        this.#transactions.send(this.#onward(asked, target), target.party, mark, () => {})
      return
    }
    const cancels: Cancel[] = []
    const refusals: Message[] = []
    let isAccepted = false
    let isOver = false
    const end: Cancel = (reasons) => {
      isOver = true
      for (const cancel of cancels) cancel(reasons)
    }
    /** Resolves at the target's final response. */
    const ring = (target: Target): Promise<void> => {
      const { promise, resolve } = Promise.withResolvers<void>()
      const answered = (response: Message) => {
        // Below 200 a response is provisional, such as 180 Ringing; 100 Trying concerns only one
        // hop. 2xx accepts the request. From 300 on it refuses, and from 600 on for all the user's
        // phones.
        const status = response.status!
        for (const name of IDENTITIES) response.set(name)
        if (status < 200) return void (status > 100 && !isOver && respond(response))
        if (status >= 300) refusals.push(response)
        // If two phones answer at once, both responses are forwarded, and the caller hangs up one.
        else if (!isAccepted || request.method === 'INVITE') respond(response)
        isAccepted ||= status < 300
        // Without a reason, the other phones would list the call as missed.
        if (isAccepted) end(['SIP;cause=200;text="Call completed elsewhere"'])
        else if (status >= 600) end([`SIP;cause=${status}`])
        resolve()
      }
      const onward = this.#onward(asked, target)
      cancels.push(
        this.#transactions.send(onward, target.party, mark, answered, this.#byTcp(asked, target))
      )
      return promise
    }
    asked.onCancel = end
    for (const group of groups) {
      if (isOver || asked.isCancelled) break
      await Promise.all(group.map(ring))
    }
    if (isAccepted) return
    if (asked.isCancelled) throw new SipError(487, 'Request Terminated')
    respond(bestOf(refusals))
  }

  /**
   * Returns a function that makes a TCP copy of the request, in case a long datagram gets no
   * response (transactions.ts). Undefined unless the target is reached by UDP and without a flow: a
   * phone behind a flow can only be reached as it has registered.
   */
  #byTcp(asked: ServerTransaction, target: Target): (() => Message) | undefined {
    if (target.party.protocol !== 'UDP' || target.isFlow) return undefined
    return () => this.#onward(asked, { ...target, party: { ...target.party, protocol: 'TCP' } })
  }

  /** The copy of a request that is forwarded to one target. */
  #onward(asked: ServerTransaction, { uri, party, route, isFlow }: Target): Message {
    const { request, from } = asked
    const message = request.copy()
    message.uri = uri
    this.#users.removeProofs(message)
    for (const name of IDENTITIES) message.set(name)
    if (route !== undefined) message.add('Route', `<${route}>`)
    const [next = '', ...later] = message.all('Route')
    // A strict router expects its own URI in the request line, and the target last.
    if (!isFlow && readUri(uriOf(next))?.isLoose === false)
      message.set('Route', ...later, `<${uri}>`).uri = uriOf(next)
    if (request.isInCall) return message
    // The rest of the call passes through this node only if a phone cannot be reached otherwise, or
    // lacks the other one's protocol. `sides` has the sender and the receiver, each with whether it
    // needs a flow. The sender can need one only if it is the phone itself, whose Via is the only
    // one.
    const isNeighbour = request.all('Via').length === 1
    const sides = [
      [from, isNeighbour && needsFlow(uriOf(request.get('Contact')), asked)],
      [party, isFlow]
    ] as const
    for (const [side, isHidden] of sides)
      if (isHidden) message.add('Record-Route', `<${this.#flows.to(side)}>`)
      else if (from.protocol !== party.protocol)
        message.add('Record-Route', `<${this.#flows.passage(request, side.protocol)}>`)
    return message
  }
}

function retryAfter(): Header {
  return ['Retry-After', `${1 + Math.floor(Math.random() * RETRY_WITHIN)}`]
}

/**
 * A loop detection hash: the same for a request that returns unchanged, and different if it has
 * been retargeted.
 */
function markOf(request: Message): string {
  const parts = [request.uri, ...request.all('Route'), request.get('Call-ID'), request.get('From')]
  return createHash('sha256').update(parts.join('\n')).digest('hex').slice(0, 16)
}

/**
 * Chooses the final response for the caller (RFC 3261, section 16.7).
 * @throws SipError if none of them will do
 */
function bestOf(refusals: readonly Message[]): Message {
  const [best, ...others] = refusals.toSorted((a, b) => rankOf(a.status!) - rankOf(b.status!))
  if (best === undefined) throw new SipError(480, 'Temporarily Unavailable')
  // A 503 would tell the caller that this proxy is unavailable, and the caller would avoid it for
  // all calls.
  if (best.status === 503) throw new SipError(500, 'Server Internal Error')
  if (best.status === 401 || best.status === 407)
    for (const name of ['WWW-Authenticate', 'Proxy-Authenticate'])
      best.set(name, ...[best, ...others].flatMap((refusal) => refusal.all(name)))
  return best
}

/**
 * A lower rank is preferred. An error that the caller can fix comes before the others of its class,
 * and a phone that was not reached (408, 480) comes last. A refusal for all phones (6xx) comes
 * first.
 */
function rankOf(status: number): number {
  if (status >= 600) return 0
  if ([401, 407, 415, 420, 484].includes(status)) return 399
  return status === 408 || status === 480 ? 699 : status
}
