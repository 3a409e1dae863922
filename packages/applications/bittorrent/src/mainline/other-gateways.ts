// The Mainline nodes of the other gateways of this network (../gateway-list.ts), and which of them
// answer. They are kept apart from the routing table, whose buckets may be full of clients.
//
// A listed address counts only while the node there answers pings with the listed id. The gateway
// may have stopped, and a private address may lead to another machine from here.

import type { Contact } from '@halley/mainline'
import { type Endpoint, type Family, familyOf, MAX_FAILURES, showEndpoint } from '@halley/mainline'
import { GATEWAY_ADDRESSES } from './limits.ts'

interface Entry {
  readonly contact: Contact
  /** Unanswered pings in a row. An address that has never answered begins at the limit. */
  failures: number
}

export class OtherGateways {
  /** Incremented whenever the result of `answering` may change. */
  version = 0
  #entries = new Map<string, Entry>()
  /** The bootstrap nodes that are not known to be gateways. */
  #bootstrap: readonly Endpoint[] = []

  get listed(): Contact[] {
    return [...this.#entries.values()].map(({ contact }) => contact)
  }

  /**
   * @param listed the addresses of each gateway, the best one first
   * @returns the contacts that were not listed before
   */
  replace(listed: readonly Contact[]): Contact[] {
    const before = this.#entries
    this.#entries = new Map()
    for (const contact of listed.slice(0, GATEWAY_ADDRESSES)) {
      const name = nameOf(contact)
      this.#entries.set(name, before.get(name) ?? { contact, failures: MAX_FAILURES })
    }
    this.version++
    this.addBootstrap([])
    return this.listed.filter((contact) => !before.has(nameOf(contact)))
  }

  /** Adds bootstrap nodes, and drops those that turn out to be listed gateways. */
  addBootstrap(nodes: readonly Endpoint[]): void {
    const all = new Map([...this.#bootstrap, ...nodes].map((node) => [showEndpoint(node), node]))
    for (const gateway of this.listed) all.delete(showEndpoint(gateway))
    this.#bootstrap = [...all.values()]
  }

  /**
   * Whether a bootstrap node leads to the rest of Mainline. Otherwise the gateways and their
   * clients are a DHT of their own.
   */
  get leadsOutside(): boolean {
    return this.#bootstrap.length > 0
  }

  /** Records the result of a ping. */
  report(contact: Contact, hasAnswered: boolean): void {
    const entry = this.#entries.get(nameOf(contact))
    if (entry === undefined) return
    entry.failures = hasAnswered ? 0 : entry.failures + 1
    this.version++
  }

  /** Each gateway that answers, with the best address at which it does. */
  answering(family: Family): Contact[] {
    const found: Contact[] = []
    for (const { contact, failures } of this.#entries.values()) {
      if (failures >= MAX_FAILURES || familyOf(contact.ip) !== family) continue
      if (!found.some(({ id }) => id.equals(contact.id))) found.push(contact)
    }
    return found
  }
}

function nameOf(contact: Contact): string {
  return `${contact.id.toString('hex')} ${showEndpoint(contact)}`
}
