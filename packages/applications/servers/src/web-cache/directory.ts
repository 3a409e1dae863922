// The web cache's machines that are up, for its DNS server (dns.ts). Each writes its address and
// network coordinates into a shared list (proxies.aso.ts).
import { type Coordinate, distance, type HalleyNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { ownAddresses, update } from '../common/front-end.ts'
import type { Proxies } from './proxies.aso.ts'

const RENEW_MS = 20_000
/**
 * Round-trip thresholds, like the cluster levels of the Coral CDN. The proxies within the first
 * threshold that has any count as near.
 */
const LEVELS_MS = [20, 60, Number.POSITIVE_INFINITY]
const ANSWERS = 4

const code = await readObject(new URL('./proxies.aso.ts', import.meta.url))

export class Directory {
  readonly #node: HalleyNode
  readonly #key: string
  readonly #address: string
  #proxies: Proxies['proxies'] = {}

  /** @param address at which this machine listens */
  constructor(node: HalleyNode, key: string, address: string, stopping: AbortSignal) {
    this.#node = node
    this.#key = key
    this.#address = ownAddresses(address)[0]!
    const renewing = setInterval(() => void this.#renew(), RENEW_MS)
    stopping.addEventListener('abort', () => clearInterval(renewing))
    void this.#renew()
  }

  /**
   * The addresses of the nearest proxies that are up, in any order.
   * @param levels thresholds of distance
   */
  nearest(levels: readonly number[] = LEVELS_MS): string[] {
    const own = this.#node.coordinates()
    const away = new Set(this.#node.peers().flatMap(({ id, connected }) => (connected ? [] : [id])))
    const up = Object.entries(this.#proxies).filter(
      ([id, { until }]) => until > Date.now() && !away.has(id)
    )
    const known = up.map(([id, { address, place }]) => ({
      address,
      ms: id === this.#node.id ? 0 : own && place ? distance(own, place) : Number.POSITIVE_INFINITY
    }))
    const level = levels.find((limit) => known.some(({ ms }) => ms <= limit)) ?? 0
    const near = known.filter(({ ms }) => ms <= level).map(({ address }) => address)
    // A shuffle (Fisher-Yates), so that the near proxies share the clients.
    for (let at = near.length - 1; at > 0; at--) {
      const other = Math.floor(Math.random() * (at + 1))
      ;[near[at], near[other]] = [near[other]!, near[at]!]
    }
    return near.length === 0 ? [this.#address] : near.slice(0, ANSWERS)
  }

  async #renew(): Promise<void> {
    const place = this.#node.coordinates() as Coordinate | undefined
    const value = { id: this.#node.id, address: this.#address, ...(place && { place }) }
    try {
      this.#proxies = (await update(this.#node, this.#key, code, value)) as Proxies['proxies']
    } catch (error) {
      // The next attempt follows soon, and proxies stay in the list for three of them.
      console.error(`list of proxies: ${(error as Error).message}`)
    }
  }
}
