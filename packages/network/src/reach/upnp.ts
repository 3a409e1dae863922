// Asks the router to forward a port to this machine (UPnP), on request only.
//
//   1. A packet to everybody in the local network asks for routers, which answer with the address of their description (SSDP).
//   2. The description names the service that forwards ports, and its address.
//   3. That service is asked to forward the port (SOAP). Where the port belongs to another machine, the next ones are tried.
//
// The router forgets the port after an hour, so it is asked again in time. At a stop the port is closed.
//
// This is not done by a library, because that of libp2p knows only routers of version 2 of the standard, and does not close the port.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { messageOf } from '../errors.ts'
import type { Endpoint } from './messages.ts'
import { OwnNetworks } from './own-networks.ts'

const EVERYBODY: Endpoint = { host: '239.255.255.250', port: 1900 }
const DEVICES = [1, 2].map((version) => `urn:schemas-upnp-org:device:InternetGatewayDevice:${version}`)
const ROUTER_MS = 3_000
const LEASE_S = 3_600
const PROTOCOLS = ['TCP', 'UDP']
/** So many ports are tried, if other machines have the first ones. */
const PORTS = 10
/** Codes by which routers say that another machine has the port, and that they forward ports for ever only. */
const TAKEN = '718'
const PERMANENT = '725'

/** The service of a router that forwards ports. */
export interface Forwarder {
  readonly type: string
  readonly url: URL
}

export class Upnp {
  readonly #port: number
  readonly #search: Endpoint
  readonly #onForwarded: (port: number) => void
  #forwarder: Forwarder | undefined
  #forwarded: number | undefined
  #renewing: NodeJS.Timeout | undefined
  #state = 'no answer yet'

  /**
   * @param port the port of this machine that others shall reach
   * @param onForwarded called with the port of the router
   * @param search where routers are looked for; tests replace it
   */
  constructor(port: number, onForwarded: (port: number) => void, search = EVERYBODY) {
    this.#port = port
    this.#onForwarded = onForwarded
    this.#search = search
  }

  /** What came of it, for the operator. */
  get state(): string {
    return this.#state
  }

  /** Asks the router now, and again before it forgets the port. Never rejects. */
  async open(): Promise<void> {
    clearTimeout(this.#renewing)
    try {
      this.#forwarder = await findForwarder(this.#search)
      this.#forwarded = await this.#forward(this.#forwarder)
      this.#state = `the router forwards its port ${this.#forwarded}`
      this.#onForwarded(this.#forwarded)
    } catch (error) {
      this.#state = messageOf(error)
    }
    this.#renewing = setTimeout(() => void this.open(), (LEASE_S / 2) * 1_000).unref()
  }

  async close(): Promise<void> {
    clearTimeout(this.#renewing)
    const [forwarder, port] = [this.#forwarder, this.#forwarded]
    if (forwarder === undefined || port === undefined) return
    const close = (protocol: string) =>
      call(forwarder, 'DeletePortMapping', {
        NewRemoteHost: '',
        NewExternalPort: port,
        NewProtocol: protocol
      })
    // If the router does not answer any more, it forgets the port by itself.
    await Promise.allSettled(PROTOCOLS.map(close))
  }

  async #forward(forwarder: Forwarder): Promise<number> {
    const first = this.#forwarded ?? this.#port
    for (let port = first; port < first + PORTS; port++) {
      const refusals = await Promise.all(PROTOCOLS.map((protocol) => this.#ask(forwarder, port, protocol)))
      const refusal = refusals.find((code) => code !== undefined)
      if (refusal === undefined) return port
      if (refusal !== TAKEN) throw new Error(`the router refuses to forward port ${port}: error ${refusal}`)
    }
    throw new Error(`other machines have the ports ${first} to ${first + PORTS - 1} of the router`)
  }

  /** Resolves to the code of an error, if there is one. */
  async #ask(forwarder: Forwarder, port: number, protocol: string): Promise<string | undefined> {
    const ask = (lease: number) =>
      call(forwarder, 'AddPortMapping', {
        NewRemoteHost: '',
        NewExternalPort: port,
        NewProtocol: protocol,
        NewInternalPort: this.#port,
        NewInternalClient: new OwnNetworks().towards(forwarder.url.hostname) ?? '',
        NewEnabled: 1,
        NewPortMappingDescription: 'halley',
        NewLeaseDuration: lease
      })
    const code = await ask(LEASE_S)
    return code === PERMANENT ? ask(0) : code
  }
}

/** @throws Error if no router answers that forwards ports */
async function findForwarder(search: Endpoint): Promise<Forwarder> {
  const socket = createSocket('udp4')
  try {
    socket.bind()
    await once(socket, 'listening')
    const { promise, resolve } = Promise.withResolvers<Forwarder>()
    socket.on('message', (bytes, { address }) => {
      const location = /^location: *(\S+)/im.exec(bytes.toString('latin1'))?.[1]
      // Nobody can send this node to another machine than his own.
      if (location === undefined || !URL.canParse(location) || new URL(location).hostname !== address) return
      describe(new URL(location)).then(
        (found) => found && resolve(found),
        () => {}
      )
    })
    for (const device of DEVICES) socket.send(question(device, search), search.port, search.host)
    const found = await Promise.race([promise, pause(ROUTER_MS, undefined, { ref: false })])
    if (found === undefined) throw new Error('no router answers that forwards ports')
    return found
  } finally {
    socket.close()
  }
}

function question(device: string, { host, port }: Endpoint): string {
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
  const answer = await fetch(location, { signal: AbortSignal.timeout(ROUTER_MS), redirect: 'error' })
  return forwarderIn(await answer.text(), location)
}

/** Finds the service that forwards ports in the description of a router. */
export function forwarderIn(description: string, location: URL): Forwarder | undefined {
  for (const [service] of description.matchAll(/<service>.*?<\/service>/gs)) {
    const type = /<serviceType>\s*(urn:schemas-upnp-org:service:WAN(?:IP|PPP)Connection:\d)\s*</.exec(
      service
    )?.[1]
    const path = /<controlURL>\s*([^<\s]+)\s*</.exec(service)?.[1]
    if (type === undefined || path === undefined || !URL.canParse(path, location.href)) continue
    const url = new URL(path, location)
    if (url.hostname === location.hostname) return { type, url }
  }
  return undefined
}

/** Calls the service. Resolves to the code of an error, if there is one. */
async function call(
  { type, url }: Forwarder,
  action: string,
  values: Readonly<Record<string, string | number>>
): Promise<string | undefined> {
  const parts = Object.entries(values).map(([name, value]) => `<${name}>${value}</${name}>`)
  const answer = await fetch(url, {
    method: 'POST',
    headers: { 'Content-Type': 'text/xml; charset="utf-8"', SOAPAction: `"${type}#${action}"` },
    body: `<?xml version="1.0"?><s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" s:encodingStyle="http://schemas.xmlsoap.org/soap/encoding/"><s:Body><u:${action} xmlns:u="${type}">${parts.join('')}</u:${action}></s:Body></s:Envelope>`,
    signal: AbortSignal.timeout(ROUTER_MS),
    redirect: 'error'
  })
  const text = await answer.text()
  return answer.ok ? undefined : (/<errorCode>\s*(\d+)/.exec(text)?.[1] ?? String(answer.status))
}
