// The bootstrap nodes, through which a program enters the Mainline DHT. Their names are resolved
// when a lookup (client.ts) needs them, and cached.
import { lookup } from 'node:dns/promises'
import { canonicalIp, type Endpoint, parseEndpoint } from '../addresses.ts'
import { invalidAddress, MainlineError } from '../errors.ts'
import type { Clock } from './clock.ts'

/** The well-known routers of BitTorrent, µTorrent, Transmission and libtorrent. */
const PUBLIC_NODES = [
  'router.bittorrent.com:6881',
  'router.utorrent.com:6881',
  'dht.transmissionbt.com:6881',
  'dht.libtorrent.org:25401'
]
const RESOLVED_MS = 10 * 60_000

export class Bootstrap {
  readonly #names: readonly string[]
  readonly #entries: readonly { host: string; port: number }[]
  readonly #clock: Clock
  #resolved: Promise<Endpoint[]> = Promise.resolve([])
  #validUntil = Number.NEGATIVE_INFINITY

  /** @param given HOST:PORT of one node or several @throws MainlineError ADDRESS_INVALID */
  constructor(given: string | readonly string[] | undefined, clock: Clock) {
    this.#names = [given ?? PUBLIC_NODES].flat().map((name) => String(name).trim())
    if (this.#names.length === 0) throw invalidAddress('', 'the list of bootstrap nodes is empty')
    this.#entries = this.#names.map(parseNode)
    this.#clock = clock
  }

  /** The addresses of the bootstrap nodes. Names that cannot be resolved are omitted. */
  endpoints(): Promise<Endpoint[]> {
    if (this.#clock.now() >= this.#validUntil) this.#resolved = this.#resolve()
    return this.#resolved
  }

  unreachable(): MainlineError {
    const message = `no node of Mainline answers through ${this.#names.join(', ')}: check that UDP gets out, or name other bootstrap nodes`
    return new MainlineError('MAINLINE_UNREACHABLE', message)
  }

  async #resolve(): Promise<Endpoint[]> {
    this.#validUntil = this.#clock.now() + RESOLVED_MS
    const found = await Promise.allSettled(
      this.#entries.map(async ({ host, port }) =>
        (await lookup(host, { all: true })).map(({ address }) => ({
          ip: canonicalIp(address),
          port
        }))
      )
    )
    const endpoints = found.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
    if (endpoints.length === 0) this.#validUntil = Number.NEGATIVE_INFINITY
    return endpoints
  }
}

/** HOST:PORT of a node to join. @throws MainlineError ADDRESS_INVALID */
export function parseNode(text: string): { host: string; port: number } {
  const entry = parseEndpoint(text)
  if (entry.port > 0) return entry
  throw invalidAddress(text, `a node to join cannot have port 0: ${text}`)
}
