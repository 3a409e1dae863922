// A peer's DHT node: `bittorrent-dht`, the package that WebTorrent uses, unmodified. Only its
// socket leads to the simulated internet.
import { EventEmitter, once } from 'node:events'
import { promisify } from 'node:util'
import { Client } from 'bittorrent-dht'
import type { Internet } from './internet.ts'

export const PORT = 6881

/**
 * The package times queries by the real clock, which says nothing about the simulated one. No
 * packet is lost here.
 */
const TIMEOUT_MS = 3_600_000

export class Peer {
  readonly #dht: Client

  /** @param bootstrap HOST:PORT of the only DHT node that the peer knows */
  static async join(internet: Internet, ip: string, bootstrap: string): Promise<Peer> {
    const events = new EventEmitter()
    const udp = await internet.listen({ ip, port: PORT }, (...packet) =>
      events.emit('message', ...packet)
    )
    // The part of a socket of `node:dgram` that the package uses.
    const socket = Object.assign(events, {
      send: (packet: Buffer, _offset: number, _length: number, port: number, to: string) =>
        udp.send(packet, { ip: to, port }),
      close: () => udp.close().then(() => events.emit('close'))
    })
    const dht = new Client({ socket, bootstrap: [bootstrap], timeout: TIMEOUT_MS })
    await once(dht, 'ready')
    return new Peer(dht)
  }

  private constructor(dht: Client) {
    this.#dht = dht
  }

  /** Resolves with the number of nodes that have accepted the announcement. */
  announce(infoHash: Buffer): Promise<number | undefined> {
    return promisify(this.#dht.announce).call(this.#dht, infoHash, PORT)
  }

  /** The addresses of the peers in all answers, and the number of nodes that have answered. */
  async lookUp(infoHash: Buffer): Promise<{ ips: string[]; nodes: number | undefined }> {
    const ips = new Set<string>()
    const found = ({ host }: { readonly host: string }) => ips.add(host)
    this.#dht.on('peer', found)
    const nodes = await promisify(this.#dht.lookup).call(this.#dht, infoHash)
    this.#dht.off('peer', found)
    return { ips: [...ips], nodes }
  }

  close(): Promise<void> {
    return new Promise((resolve) => this.#dht.destroy(() => resolve()))
  }
}
