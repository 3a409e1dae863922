// Lets the BitTorrent gateways of a network find each other's nodes in BitTorrent's Mainline DHT,
// so that each can name the others to its clients.
//
// The list is a shared map (shared-map.ts) from each Mainline node's id to its addresses. A gateway
// writes its own entries, renews them while it runs, and watches those of the others. An entry that
// is not renewed expires.
import { isIP } from 'node:net'
import { every } from '@halley/clock'
import type { Contact } from '@halley/mainline'
import { canonicalIp, type Endpoint, familyOf, isUnicast, scopeOf } from '@halley/mainline'
import { machineAddresses } from 'halley/internal'
import { BittorrentCounts } from './counts.ts'
import type { Mainline } from './mainline/start.ts'
import { type ListNode, watch } from './policy/shared-list.ts'
import { SharedMap, valuesOf } from './shared-map.ts'

export interface GatewayListOptions {
  /** Milliseconds since 1970. */
  now(): number
  /**
   * The multiaddrs of the Halley node. Behind NAT, only they have the machine's public address.
   * Default: none.
   */
  multiaddrs?(): readonly string[]
  /** Counters to increase. Default: none. */
  readonly counts?: BittorrentCounts
}

/** The interval at which a gateway checks whether its entries have to be written. */
const CHECK_MS = 5_000
const RENEW_MS = 20 * 60_000
const EXPIRY_MS = 3 * RENEW_MS
/** Addresses in one entry. */
const MAX_ADDRESSES = 6

/** Lists this gateway, and tells it about the others, until `stop` is called. */
export function joinGatewayList(
  node: ListNode,
  mainline: Pick<Mainline, 'contacts' | 'setGateways'>,
  { now, multiaddrs = () => [], counts = new BittorrentCounts() }: GatewayListOptions
): { stop(): Promise<void> } {
  const list = new SharedMap(node, 'gateways', now)
  const stopping = new AbortController()
  const onFailure = () => counts.add('gatewayListFailures')
  let isRead = false
  let writing: Promise<void> | undefined

  const check = () => {
    // Nothing is written before the list was read once. The first node of a network would log
    // failed writes until the others have started.
    if (!isRead || stopping.signal.aborted) return
    const entries = [...list.entries()].sort((a, b) => b.at - a.at)
    const own = new Map(mainline.contacts().map((contact) => [contact.id.toString('hex'), contact]))
    const others = entries.filter(({ name, at }) => !own.has(name) && now() - at < EXPIRY_MS)
    mainline.setGateways(others.flatMap(({ name, value }) => contactsOf(name, value)))

    // An own entry is written if it is missing, has changed or is due for renewal. That write also
    // removes the expired entries.
    const changes: Record<string, Entry | null> = {}
    for (const [id, contact] of own) {
      const entry = { ips: ipsOf(contact, multiaddrs()), port: contact.port }
      const listed = entries.find(({ name, at }) => name === id && now() - at < RENEW_MS)
      if (JSON.stringify(contactsOf(id, listed?.value)) !== JSON.stringify(contactsOf(id, entry)))
        changes[id] = entry
    }
    if (Object.keys(changes).length === 0) return
    for (const { name, at } of entries) if (now() - at >= EXPIRY_MS) changes[name] ??= null
    writing ??= list
      .write(changes)
      .catch(onFailure)
      .finally(() => {
        writing = undefined
      })
  }

  const stopChecking = every(CHECK_MS, check)
  void watch({ node, onFailure }, list.key, stopping.signal, (state) => {
    for (const value of valuesOf(state)) list.merge(value)
    isRead = true
    check()
  })
  return {
    stop: async () => {
      stopping.abort()
      stopChecking()
      await writing
    }
  }
}

type Entry = { readonly ips: string[]; readonly port: number }

/**
 * The addresses at which others may reach a socket. For a wildcard address these are the machine's,
 * the public ones first.
 */
function ipsOf({ ip }: Endpoint, multiaddrs: readonly string[]): string[] {
  if (isUnicast(ip)) return [ip]
  const direct = multiaddrs.filter((address) => !address.includes('/p2p-circuit'))
  const advertised = direct.flatMap((address) => /^\/ip[46]\/([^/]+)/.exec(address)?.[1] ?? [])
  const interfaces = machineAddresses()
  const all = new Set([...advertised, ...interfaces.map(({ address }) => address)].map(canonicalIp))
  const usable = [...all].filter(
    (one) => familyOf(one) === familyOf(ip) && !one.startsWith('fe80:')
  )
  // Public addresses reach more clients than private ones, and those more than loopback.
  return usable.sort((a, b) => scopeOf(b) - scopeOf(a)).slice(0, MAX_ADDRESSES)
}

/** Parses an entry. Any node of the network may have written it, so malformed parts are skipped. */
function contactsOf(id: string, entry: unknown): Contact[] {
  const { ips, port } = (entry ?? {}) as Partial<Record<keyof Entry, unknown>>
  const isPort = typeof port === 'number' && Number.isInteger(port) && port > 0 && port <= 65_535
  if (!/^[0-9a-f]{40}$/.test(id) || !Array.isArray(ips) || !isPort) return []
  return ips
    .slice(0, MAX_ADDRESSES)
    .filter((ip) => typeof ip === 'string' && isIP(ip) !== 0 && isUnicast(ip))
    .map((ip) => ({ id: Buffer.from(id, 'hex'), ip: canonicalIp(ip), port }))
}
