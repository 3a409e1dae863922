// In-memory stores of swarms and items, which behave like the real ones behind a gateway.
import type { Endpoint } from '@halley/mainline'
import type { Item, Items, PutResult } from '../../src/items/item.ts'
import type { SwarmPeer, Swarms } from '../../src/swarms.ts'

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')

export class MemorySwarms implements Swarms {
  readonly #swarms = new Map<string, Map<string, SwarmPeer>>()
  /** If set, announcements fail with this error. With `late`, peers are returned in a promise. */
  failing: Error | undefined
  late = false

  async announce(
    infoHash: Uint8Array,
    { ip, port }: Endpoint,
    what: { seed?: boolean }
  ): Promise<void> {
    if (this.failing !== undefined) throw this.failing
    const swarm = this.#swarms.get(hex(infoHash)) ?? new Map<string, SwarmPeer>()
    this.#swarms.set(
      hex(infoHash),
      swarm.set(`${ip} ${port}`, { ip, port, seed: what.seed === true })
    )
  }

  peers(infoHash: Uint8Array, _asker: Endpoint, { max, family }: { max: number; family: 4 | 6 }) {
    const all = [...(this.#swarms.get(hex(infoHash))?.values() ?? [])]
    const found = all.filter(({ ip }) => ip.includes(':') === (family === 6)).slice(0, max)
    return this.late ? Promise.resolve(found) : found
  }

  async allPeers(infoHash: Uint8Array, family: 4 | 6, max: number) {
    return this.peers(infoHash, { ip: '0.0.0.0', port: 0 }, { max, family })
  }

  async scrape(infoHash: Uint8Array) {
    const all = [...(this.#swarms.get(hex(infoHash))?.values() ?? [])]
    const seeds = all.filter(({ seed }) => seed).length
    return { seeds, leechers: all.length - seeds, completed: 0 }
  }

  sample(max: number) {
    return [...this.#swarms.keys()].slice(0, max).map((name) => Buffer.from(name, 'hex'))
  }
}

export class MemoryItems implements Items {
  readonly #items = new Map<string, Item>()

  async get(target: Uint8Array): Promise<Item | undefined> {
    return this.#items.get(hex(target))
  }

  async put(target: Uint8Array, item: Item, cas?: number | bigint): Promise<PutResult> {
    const stored = this.#items.get(hex(target))
    if (stored?.seq !== undefined && cas !== undefined && cas !== stored.seq) return 'casMismatch'
    if (stored?.seq !== undefined && item.seq! < stored.seq) return 'sequenceOld'
    this.#items.set(hex(target), item)
    return 'stored'
  }
}
