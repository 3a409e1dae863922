// A Halley network whose nodes are gateways of the Mainline DHT, and a swarm whose peers find each other through them.
//
//   peer ── UDP on loopback ──► gateway (Mainline) ──► node ── simulated links ──► the tracker object at three nodes
//
// The sockets, packets, gateways, nodes and the object with its sandbox are real. Simulated are the clock, and the time that messages take
// between nodes, from which the nodes compute their coordinates.
import { readFile } from 'node:fs/promises'
import { HalleyItems, type Mainline, SwarmKeeper, startMainline } from '@halley/bittorrent'
import { createTestNetwork, type TestNetwork } from 'halley-dht/testing'
import { MainlineClient } from './client.ts'
import type { World } from './world.ts'

const INFO_HASH = Buffer.alloc(20, 'trackerless')

export class Swarm {
  readonly #network: TestNetwork
  readonly #mainlines: Mainline[] = []
  readonly #clients: MainlineClient[] = []
  /** The peers by their ports. */
  readonly #peers = new Map<number, number>()
  /** The nearest gateway of each peer. */
  readonly #gatewayOf: readonly number[]

  /** @param seed of the simulation */
  static async open(world: World, seed: string): Promise<Swarm> {
    const { gateways, peers } = world
    const at = (name: string) => Number(name.slice(1))
    const latencyMs = (from: string, to: string) => world.betweenGateways(at(from), at(to)) / 2
    const network = await createTestNetwork({ nodes: gateways.length, seed, latencyMs, story: false })
    const file = new URL('../../packages/bittorrent/src/swarm/swarm.aso.js', import.meta.url)
    const code = await readFile(file, 'utf8')
    const swarm = new Swarm(world, network)
    try {
      await network.advance('10m')
      for (const node of network.nodes) {
        const swarms = new SwarmKeeper(node, { code, now: () => network.time })
        const items = new HalleyItems(node)
        swarm.#mainlines.push(await startMainline({ swarms, items, listen: ['127.0.0.1:0'] }))
      }
      for (const peer of peers.keys()) {
        const client = await MainlineClient.open(`peer ${peer}`)
        swarm.#clients.push(client)
        swarm.#peers.set(client.port, peer)
      }
    } catch (error) {
      await swarm.close()
      throw error
    }
    return swarm
  }

  private constructor(world: World, network: TestNetwork) {
    this.#network = network
    this.#gatewayOf = world.peers.map((_, peer) => {
      const ways = world.gateways.map((_, gateway) => world.toGateway(peer, gateway))
      return ways.indexOf(Math.min(...ways))
    })
  }

  /** Announces each peer at its gateway. They go one at a time, so that the same seed gives the same result. */
  async announce(): Promise<void> {
    const tokens: Buffer[] = []
    for (const gateway of this.#mainlines.keys())
      for (const peer of this.#clients.keys())
        if (this.#gatewayOf[peer] === gateway) tokens[peer] = (await this.#ask(peer, gateway)).token
    for (const [peer, client] of this.#clients.entries()) {
      // Announcements in quick succession would be collected into batches by the real clock, which is not reproducible.
      await this.#network.advance(GATHERED_MS)
      const address = this.#addressOf(this.#gatewayOf[peer]!)
      await client.announce(address, INFO_HASH, tokens[peer]!)
    }
  }

  /** The peers that each peer is offered by its gateway. */
  async offers(): Promise<number[][]> {
    const offers: number[][] = []
    for (const gateway of this.#mainlines.keys()) {
      await this.#network.advance(STALE_MS)
      for (const peer of this.#clients.keys())
        if (this.#gatewayOf[peer] === gateway) offers[peer] = (await this.#ask(peer, gateway)).peers
    }
    return offers
  }

  /**
   * Asks gateways in turn until each peer was found at a gateway other than its own. Returns the number of queries, and the peers not
   * found.
   */
  async findAll(most: number): Promise<{ questions: number; missing: number[] }> {
    const missing = new Set(this.#clients.keys())
    let questions = 0
    while (missing.size > 0 && questions < most) {
      const gateway = questions++ % this.#mainlines.length
      await this.#network.advance(STALE_MS)
      const asker = this.#gatewayOf.indexOf(gateway)
      for (const peer of (await this.#ask(asker, gateway)).peers)
        if (this.#gatewayOf[peer] !== gateway) missing.delete(peer)
    }
    return { questions, missing: [...missing] }
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.close()
    await Promise.all(this.#mainlines.map((mainline) => mainline.stop()))
    await this.#network.close()
  }

  async #ask(peer: number, gateway: number): Promise<{ peers: number[]; token: Buffer }> {
    const { peers, token } = await this.#clients[peer]!.getPeers(this.#addressOf(gateway), INFO_HASH)
    // A gateway orders the last quarter at random. Sorting makes the result reproducible.
    return { token, peers: peers.map((port) => this.#peers.get(port)!).sort((a, b) => a - b) }
  }

  #addressOf(gateway: number): string {
    return this.#mainlines[gateway]!.addresses[0]!
  }
}

/** Simulated time after which a gateway writes the next announcement at once. */
const GATHERED_MS = 100
/** Simulated time after which the cache of a gateway is too old to answer, so that it reads the object. */
const STALE_MS = 6_000
