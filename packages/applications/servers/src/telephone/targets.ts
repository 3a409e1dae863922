// Decides where the SIP proxy sends a request (RFC 3261, sections 16.4 and 16.5): along its route,
// or to the phones of a user. A flow is a route that leads to a phone over the connection that the
// phone opened (flows.ts).
//
// The proxy signs every route that names it. Such a route is either a flow, or only keeps the proxy
// in a call. `endOf` tells them apart: it returns the phone of a flow, and undefined for any other
// route.
import { lookup } from 'node:dns/promises'
import type { HalleyNode } from 'halley-dht'
import { endOf, type Flows } from './flows.ts'
import type { Contact } from './location.aso.ts'
import { type Message, portOf, readUri, type Uri, uriOf } from './message.ts'
import { nameOf, type Party } from './sockets.ts'
import { type ServerTransaction, SipError } from './transactions.ts'
import type { Users } from './users.ts'

/** Where a request goes. */
export interface Target {
  readonly uri: string
  readonly party: Party
  /** The flow at another node, if the phone has registered there. */
  readonly route?: string
  /** The phone is reached over a flow at this node. */
  readonly isFlow?: boolean
}

export class Targets {
  readonly #node: Pick<HalleyNode, 'peers'>
  readonly #users: Users
  readonly #flows: Flows
  readonly #isRedirecting: boolean

  /** @param isRedirecting whether to redirect callers to the phones instead of proxying the call */
  constructor(node: Pick<HalleyNode, 'peers'>, users: Users, flows: Flows, isRedirecting: boolean) {
    this.#node = node
    this.#users = users
    this.#flows = flows
    this.#isRedirecting = isRedirecting
  }

  /** The targets of a request, in groups that ring one after the other. @throws SipError */
  async of({ request, from }: ServerTransaction): Promise<Target[][]> {
    const ownRoutes = this.#flows.take(request)
    const uri = readUri(request.uri)
    if (uri === undefined) throw new SipError(416, 'Unsupported URI Scheme')
    const signedRoutes = ownRoutes.filter((route) => this.#flows.isSigned(route, request))

    // Of two routes, the first faces the sender and the second the receiver (RFC 5658).
    const lastRoute = ownRoutes.at(-1)
    const phone = lastRoute && endOf(lastRoute)
    if (lastRoute !== undefined && phone !== undefined) {
      // A flow leads on to its phone, unless the request has just come from that phone. With two
      // signed routes, the last is always the receiver's.
      const isForPhone = signedRoutes.length > 1 || nameOf(phone) !== nameOf(from)
      if (
        isForPhone &&
        (signedRoutes.includes(lastRoute) || (await this.#isRegistered(lastRoute, request)))
      )
        return [[{ uri: request.uri, party: phone, isFlow: true }]]
    }

    const [route] = request.all('Route')
    // Without a further route, a new call is for a user of this proxy, whatever host it names.
    if (route === undefined && (!request.isInCall || this.#flows.isOwn(uri)))
      return this.#phonesOf(uri.user, request)
    // Do not act as an open relay: forward only along a route that this proxy has signed, or from
    // or to a registered phone.
    const nextUri = route === undefined ? uri : readUri(uriOf(route))
    if (nextUri === undefined) throw new SipError(403, 'Forbidden')
    const mayRelay = signedRoutes.length > 0 || (await this.#isKnown(request, from, uri))
    if (!mayRelay) throw new SipError(403, 'Forbidden')
    const nextHop = await partyAt(nextUri)
    if (nextHop === undefined) throw new SipError(480, 'Temporarily Unavailable')
    // The request's host name may resolve to this proxy.
    const isForUs = route === undefined && this.#flows.isOwn({ ...uri, host: nextHop.address })
    return isForUs ? this.#phonesOf(uri.user, request) : [[{ uri: request.uri, party: nextHop }]]
  }

  async #phonesOf(name: string, request: Message): Promise<Target[][]> {
    // An ACK cannot be challenged. Guests may call under names that have no password.
    const caller =
      request.method !== 'ACK' && this.#users.authenticate(request, userOf(request, 'From'))
    const [user] = await Promise.all([this.#users.read(name), caller])
    const all = Object.values(user?.contacts ?? {}).filter(({ until }) => until > Date.now())
    if (all.length === 0 && !user?.digest) throw new SipError(404, 'Not Found')
    if (all.length > 0 && this.#isRedirecting && request.method === 'INVITE') {
      const contacts = all.map(
        ({ uri, preference }) => ['Contact', `<${uri}>;q=${preference}`] as const
      )
      throw new SipError(302, 'Moved Temporarily', ...contacts)
    }
    const groups = [...Map.groupBy(all, ({ preference }) => preference)].sort(([a], [b]) => b - a)
    const targets = groups.map(([, group]) =>
      Promise.all(group.map((contact) => this.#targetOf(contact)))
    )
    return (await Promise.all(targets)).map((group) =>
      group.filter((target) => target !== undefined)
    )
  }

  async #targetOf({ uri: written, flow = '', node }: Contact): Promise<Target | undefined> {
    // A request line has no place for the headers of a URI.
    const uri = written.replace(/\?[^@]*$/, '')
    const flowUri = readUri(flow)
    const phone = flowUri && this.#flows.isOwn(flowUri) ? endOf(flowUri) : undefined
    if (phone !== undefined) return { uri, party: phone, isFlow: true }
    // The phone has registered at another node, so the request goes through that one. If it is
    // down, the phone may still answer at its own address.
    const isNodeUp =
      flowUri && this.#node.peers().some(({ id, connected }) => id === node && connected)
    const party = await partyAt(isNodeUp ? flowUri : readUri(uri)!)
    return party && { uri, party, ...(isNodeUp && { route: flow }) }
  }

  /**
   * Whether the receiver has registered with this flow. After a restart of the proxy, the
   * signatures of earlier flows no longer verify.
   */
  async #isRegistered({ user }: Uri, request: Message): Promise<boolean> {
    return (await this.#contactsOf(request, 'To')).some(
      ({ flow = '' }) => readUri(flow)?.user === user
    )
  }

  /** Whether the sender or the receiver in a call is a phone that has registered. */
  async #isKnown(request: Message, from: Party, uri: Uri): Promise<boolean> {
    const isAt = (host: string, port: number) => (contact: Contact) => {
      const at = readUri(contact.uri)
      return at?.host === host && portOf(at) === port
    }
    return (
      (await this.#contactsOf(request, 'From')).some(isAt(from.address, from.port)) ||
      (await this.#contactsOf(request, 'To')).some(isAt(uri.host, portOf(uri)))
    )
  }

  async #contactsOf(request: Message, header: 'From' | 'To'): Promise<Contact[]> {
    return Object.values((await this.#users.read(userOf(request, header)))?.contacts ?? {})
  }
}

function userOf(request: Message, header: 'From' | 'To'): string {
  return readUri(uriOf(request.get(header)))?.user ?? ''
}

/** Undefined if the host has no address. */
async function partyAt(uri: Uri): Promise<Party | undefined> {
  const { host, protocol } = uri
  const found = await lookup(host, { order: 'ipv4first' }).catch(() => undefined)
  return found?.address ? { protocol, host, address: found.address, port: portOf(uri) } : undefined
}
