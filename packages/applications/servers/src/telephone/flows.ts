// The URIs with which this SIP proxy names itself in Route headers. There are two kinds. A flow
// (RFC 5626) leads on to a phone that can be reached only over the connection that it opened, as
// behind a NAT. A passage just keeps the proxy in a call whose phones use different protocols. Both
// are signed, so that strangers cannot use the proxy as a relay.
//
//   flow      sip:PHONE.SIGNATURE@PROXY;lr    PHONE is its protocol, address and port, in hex
//   passage   sip:SIGNATURE@PROXY;lr          the signature is that of the Call-ID
import { isIP } from 'node:net'
import { type Message, type Protocol, portOf, readUri, type Uri, uriOf } from './message.ts'
import { nameOf, type Party, partyOf, type Sockets } from './sockets.ts'
import type { ServerTransaction } from './transactions.ts'
import { signer } from './users.ts'

export class Flows {
  readonly #sockets: Pick<Sockets, 'self' | 'isOwn'>
  readonly #sign = signer()

  constructor(sockets: Pick<Sockets, 'self' | 'isOwn'>) {
    this.#sockets = sockets
  }

  /** The URI of a flow that leads to this phone. */
  to(party: Party): string {
    const name = Buffer.from(nameOf(party)).toString('hex')
    return this.#uri(`${name}.${this.#sign(name)}`, party.protocol)
  }

  /** The URI of a passage for the request's call. */
  passage(request: Message, protocol: Protocol): string {
    return this.#uri(this.#sign(`call ${request.get('Call-ID')}`), protocol)
  }

  /** Whether this process made the URI: a flow, or a passage for the request's call. */
  isSigned({ user }: Uri, request: Message): boolean {
    const [name = '', signature] = user.split('.')
    return signature === this.#sign(name) || user === this.#sign(`call ${request.get('Call-ID')}`)
  }

  isOwn(uri: Uri): boolean {
    return this.#sockets.isOwn(uri.host, portOf(uri))
  }

  /**
   * Removes the routes that name this proxy from a request (RFC 3261, section 16.4), and returns
   * them. A request is sent to its first route, so a host name there is assumed to be ours: a phone
   * may know it from an SRV record, or from a DNS server that we do not ask.
   */
  take(request: Message): Uri[] {
    const routes = request.all('Route')
    const target = readUri(request.uri)
    if (target?.isLoose && this.isOwn(target) && routes.length > 0) {
      // A strict router has put our route into the request line, and the target last.
      routes.unshift(`<${request.uri}>`)
      request.uri = uriOf(routes.pop()!)
    }
    const own: Uri[] = []
    for (const route of routes) {
      const uri = readUri(uriOf(route))
      if (
        uri === undefined ||
        !(this.isOwn(uri) || (own.length === 0 && !isIP(uri.host) && uri.user === ''))
      )
        break
      own.push(uri)
    }
    request.set('Route', ...routes.slice(own.length))
    return own
  }

  #uri(user: string, protocol: Protocol): string {
    return `sip:${user}@${this.#sockets.self};lr${protocol === 'UDP' ? '' : `;transport=${protocol.toLowerCase()}`}`
  }
}

/** The phone to which a flow's URI leads. This does not check the signature. */
export function endOf({ user }: Uri): Party | undefined {
  return partyOf(Buffer.from(user.split('.')[0]!, 'hex').toString())
}

/**
 * Whether the sender of a request can be reached only through this proxy: its own address does not
 * lead to it.
 */
export function needsFlow(contact: string, { from, isSymmetric }: ServerTransaction): boolean {
  const uri = readUri(contact)
  return (
    from.protocol !== 'UDP' ||
    uri?.host !== from.address ||
    (isSymmetric && portOf(uri) !== from.port)
  )
}
