// Asks the router to forward a port to this machine (UPnP), if the operator has enabled that.
//
//   1. A multicast packet on the local network asks for routers, which answer with the address of
//      their description (SSDP).
//   2. The description names the service that forwards ports, and its address.
//   3. That service is asked to forward the port (SOAP). Where the port belongs to another machine,
//      the next ones are tried.
//
// A mapping is leased for an hour, and renewed after half of that. Each mapping is recorded before
// it is requested, so that none is left behind. It is removed when the node stops, when only one of
// TCP and UDP was granted, or when the node has got another port.
//
// libp2p's UPnP module is not used. It finds only routers that implement version 2 of the standard,
// and forwards only the ports of libp2p's listeners, not the UDP port for hole punching.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { messageOf } from '../errors.ts'
import type { Endpoint } from './messages.ts'
import { OwnNetworks } from './own-networks.ts'

const SSDP_MULTICAST: Endpoint = { host: '239.255.255.250', port: 1900 }
const DEVICES = [1, 2].map(
  (version) => `urn:schemas-upnp-org:device:InternetGatewayDevice:${version}`
)
const ROUTER_MS = 3_000
const LEASE_S = 3_600
const PROTOCOLS = ['TCP', 'UDP']
/** This many ports are tried, if other machines have the first ones. */
const PORTS = 10
/**
 * Any machine of the local network can answer. This many descriptions are fetched, and this much of
 * an answer is read.
 */
const LOCATIONS = 8
const ANSWER_BYTES = 256 * 1024
/**
 * UPnP error codes: another machine has the port, and the router supports only permanent leases.
 */
const TAKEN = '718'
const PERMANENT = '725'

/** The service of a router that forwards ports. */
export interface Forwarder {
  readonly type: string
  readonly url: URL
}

interface Mapping {
  readonly forwarder: Forwarder
  readonly port: number
  readonly protocol: string
  /** The address of this machine that the port leads to. */
  readonly client: string
  /**
   * Whether the router granted it when it was last asked. If not, the port may be another
   * machine's.
   */
  isConfirmed: boolean
}

export class Upnp {
  readonly #port: number
  readonly #search: Endpoint
  readonly #onForwarded: (port: number) => void
  /** The mappings that may exist at a router. */
  readonly #mappings = new Map<string, Mapping>()
  readonly #closing = new AbortController()
  /** The last `open`. They run one at a time. */
  #opening = Promise.resolve()
  #forwarded: number | undefined
  #renewing: NodeJS.Timeout | undefined
  #state = 'no answer yet'

  /**
   * @param port the port of this machine that others shall reach
   * @param onForwarded called with the port of the router
   * @param search where routers are looked for; tests replace it
   */
  constructor(port: number, onForwarded: (port: number) => void, search = SSDP_MULTICAST) {
    this.#port = port
    this.#onForwarded = onForwarded
    this.#search = search
  }

  /** The current status, for the operator. */
  get state(): string {
    return this.#state
  }

  /** Asks the router now, and again before it forgets the port. Never rejects. */
  open(): Promise<void> {
    this.#opening = this.#opening.then(() => this.#open())
    return this.#opening
  }

  /** Removes all mappings, also those that the router is just being asked for. Never rejects. */
  async close(): Promise<void> {
    this.#closing.abort()
    await this.#opening
    clearTimeout(this.#renewing)
    await this.#remove(() => true)
  }

  async #open(): Promise<void> {
    if (this.#closing.signal.aborted) return
    clearTimeout(this.#renewing)
    try {
      const forwarder = await findForwarder(this.#search, this.#closing.signal)
      for (const mapping of this.#mappings.values()) mapping.isConfirmed = false
      this.#forwarded = await this.#forward(forwarder)
      this.#state = `the router forwards its port ${this.#forwarded}`
      this.#onForwarded(this.#forwarded)
      await this.#remove(({ isConfirmed }) => !isConfirmed)
    } catch (error) {
      this.#state = messageOf(error)
    }
    this.#renewing = setTimeout(() => void this.open(), (LEASE_S / 2) * 1_000).unref()
  }

  /** Gets a port forwarded for both TCP and UDP (step 3), and returns that port of the router. */
  async #forward(forwarder: Forwarder): Promise<number> {
    const first = this.#forwarded ?? this.#port
    const last = Math.min(first + PORTS - 1, 65_535)
    for (let port = first; port <= last; port++) {
      this.#closing.signal.throwIfAborted()
      const refusals = await Promise.all(
        PROTOCOLS.map((protocol) => this.#ask(forwarder, port, protocol))
      )
      const refusal = refusals.find((code) => code !== undefined)
      if (refusal === undefined) return port
      // A renewal that fails leaves the port in use until its lease ends.
      if (refusal === TAKEN || port !== this.#forwarded)
        await this.#remove((mapping) => mapping.port === port)
      if (refusal !== TAKEN)
        throw new Error(`the router refuses to forward port ${port}: error ${refusal}`)
    }
    throw new Error(`other machines have the ports ${first} to ${last} of the router`)
  }

  /**
   * Asks the router for one mapping. Resolves to the code of an error, or to undefined if it was
   * granted. Never rejects.
   */
  async #ask(forwarder: Forwarder, port: number, protocol: string): Promise<string | undefined> {
    const client = new OwnNetworks().towards(forwarder.url.hostname) ?? ''
    const name = `${forwarder.url} ${client} ${protocol} ${port}`
    const isRenewal = this.#mappings.has(name)
    const mapping = { forwarder, port, protocol, client, isConfirmed: false }
    this.#mappings.set(name, mapping)
    const ask = (lease: number) =>
      call(forwarder, 'AddPortMapping', {
        ...keyOf(mapping),
        NewInternalPort: this.#port,
        NewInternalClient: client,
        NewEnabled: 1,
        NewPortMappingDescription: 'halley',
        NewLeaseDuration: lease
      })
    try {
      const first = await ask(LEASE_S)
      const { code } = first.code === PERMANENT ? await ask(0) : first
      mapping.isConfirmed = code === undefined
      // The mapping is known not to exist if another machine has the port, or if the first request
      // for it was refused. After a refused renewal, the earlier lease may still run.
      if (code === TAKEN || (code !== undefined && !isRenewal)) this.#mappings.delete(name)
      return code
    } catch (error) {
      // The router may have made the mapping anyway.
      return `(${messageOf(error)})`
    }
  }

  /**
   * Removes these mappings from the router. If the router does not answer, the mapping stays on the
   * list, and removal is retried at shutdown.
   */
  async #remove(isUnwanted: (mapping: Mapping) => boolean): Promise<void> {
    const remove = async ([name, mapping]: [string, Mapping]): Promise<void> => {
      if (mapping.isConfirmed || !(await isForeign(mapping)))
        await call(mapping.forwarder, 'DeletePortMapping', keyOf(mapping))
      this.#mappings.delete(name)
    }
    await Promise.allSettled(
      [...this.#mappings].filter(([, mapping]) => isUnwanted(mapping)).map(remove)
    )
  }
}

function keyOf({ port, protocol }: Mapping): Record<string, string | number> {
  return { NewRemoteHost: '', NewExternalPort: port, NewProtocol: protocol }
}

/**
 * Whether the router says that the port leads to another machine. Many routers would let this node
 * remove that mapping.
 */
async function isForeign(mapping: Mapping): Promise<boolean> {
  const answer = await call(mapping.forwarder, 'GetSpecificPortMappingEntry', keyOf(mapping)).catch(
    () => undefined
  )
  const client = /<NewInternalClient>\s{0,64}([^<\s]+)/.exec(answer?.text ?? '')?.[1]
  return client !== undefined && client !== mapping.client
}

/** @throws Error if no router answers that forwards ports */
async function findForwarder(search: Endpoint, signal: AbortSignal): Promise<Forwarder> {
  const socket = createSocket('udp4')
  try {
    socket.bind()
    await once(socket, 'listening')
    const { promise, resolve, reject } = Promise.withResolvers<Forwarder>()
    const tried = new Set<string>()
    socket.on('error', reject)
    socket.on('message', (bytes, { address }) => {
      const location = URL.parse(/^location: *(\S+)/im.exec(bytes.toString('latin1'))?.[1] ?? '')
      // Accept only a URL on the responder's own address, so that it cannot direct this node
      // elsewhere.
      if (location?.protocol !== 'http:' || location.hostname !== address) return
      if (tried.has(location.href) || tried.size >= LOCATIONS) return
      tried.add(location.href)
      // Other devices answer too, and a router may still follow.
      describe(location).then(
        (found) => found && resolve(found),
        () => {}
      )
    })
    for (const device of DEVICES)
      socket.send(searchRequest(device, search), search.port, search.host)
    const found = await Promise.race([promise, pause(ROUTER_MS, undefined, { ref: false, signal })])
    if (found === undefined) throw new Error('no router answers that forwards ports')
    return found
  } finally {
    socket.close()
  }
}

function searchRequest(device: string, { host, port }: Endpoint): string {
  const lines = [
    'M-SEARCH * HTTP/1.1',
    `HOST: ${host}:${port}`,
    'MAN: "ssdp:discover"',
    'MX: 1',
    `ST: ${device}`
  ]
  return `${lines.join('\r\n')}\r\n\r\n`
}

async function describe(location: URL): Promise<Forwarder | undefined> {
  const answer = await fetch(location, {
    signal: AbortSignal.timeout(ROUTER_MS),
    redirect: 'error'
  })
  return forwarderIn(await textOf(answer), location)
}

/** @throws Error if the answer is too long */
async function textOf({ body }: Response): Promise<string> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of body ?? []) {
    bytes += chunk.length
    if (bytes > ANSWER_BYTES) throw new Error(`the answer has more than ${ANSWER_BYTES} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}

/** Finds the service that forwards ports in the description of a router. */
export function forwarderIn(description: string, location: URL): Forwarder | undefined {
  for (const service of description.split('<service>').slice(1)) {
    const type =
      /<serviceType>\s*(urn:schemas-upnp-org:service:WAN(?:IP|PPP)Connection:\d)\s*</.exec(
        service
      )?.[1]
    const path = /<controlURL>\s*([^<\s]+)\s*</.exec(service)?.[1]
    if (type === undefined || path === undefined || !URL.canParse(path, location.href)) continue
    const url = new URL(path, location)
    if (url.protocol === location.protocol && url.hostname === location.hostname)
      return { type, url }
  }
  return undefined
}

/** Calls the service. `code` is that of an error. @throws Error if there is no answer */
async function call(
  { type, url }: Forwarder,
  action: string,
  values: Readonly<Record<string, string | number>>
): Promise<{ readonly code?: string; readonly text: string }> {
  const parts = Object.entries(values).map(([name, value]) => `<${name}>${value}</${name}>`)
  const answer = await fetch(url, {
    method: 'POST',
    headers: { 'Content-Type': 'text/xml; charset="utf-8"', SOAPAction: `"${type}#${action}"` },
    body: `<?xml version="1.0"?><s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" s:encodingStyle="http://schemas.xmlsoap.org/soap/encoding/"><s:Body><u:${action} xmlns:u="${type}">${parts.join('')}</u:${action}></s:Body></s:Envelope>`,
    signal: AbortSignal.timeout(ROUTER_MS),
    redirect: 'error'
  })
  const text = await textOf(answer)
  return answer.ok
    ? { text }
    : { code: /<errorCode>\s*(\d{1,9})/.exec(text)?.[1] ?? String(answer.status), text }
}
