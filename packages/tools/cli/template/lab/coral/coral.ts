// The index of Coral (NSDI 2004), a content distribution network. A node that has fetched a page
// puts its own address under the page's key, so a flash crowd is a storm of gets and puts for one
// key. Two ideas cope with it:
// - Sloppy hashing: a put stops at a node that is full and loaded, and is stored further from the
//   key, where gets then find it.
// - Levels: nearby nodes form clusters, each with a DHT of its own. A get searches the nearest
//   cluster first.
//
// Level 0 is Kademlia, with its maintenance. Clusters and their tables are made from global
// knowledge, at no cost.
import { BITS, type IdSet, Kademlia, type Lookup, parameters, sharedBits } from 'halley-dht/lab'

const { sloppy, levels, values, leakage, ttl } = parameters({
  sloppy: true,
  levels: 3,
  /**
   * A node is full with this many values for a key that have more than half of their lifetime left
   * (M).
   */
  values: 4,
  /** A node is loaded once this many puts for a key have passed it in the last minute (β). */
  leakage: 12,
  ttl: 3_600_000
})

/** The longest round trip within a cluster, by level. */
const DIAMETERS_MS = [Number.POSITIVE_INFINITY, 60, 20]
const MINUTE = 60_000
if (![1, 2, 3].includes(levels)) throw new RangeError(`levels is ${levels}; allowed: 1, 2 or 3`)

interface Cluster {
  readonly members: IdSet
  readonly inner: Cluster[]
}

type Walk = Lookup<{ level?: number }>

/** The clusters of level 1. Each run has its own variables. */
const regions: Cluster[] = []

export default class Coral extends Kademlia {
  static override nodeMetrics = {
    nearestLoad: ({ id, served, network: { members, keys } }: Coral) =>
      members.nearest(keys[0] ?? 0, 1)[0] === id ? served : undefined,
    clusterSize: (node: Coral) => node.#clusters.at(-1)?.members.size
  }

  /** The clusters that this node is in, from level 1 on. */
  #clusters: Cluster[] = []
  /** The node's routing table at each level. */
  #tables: IdSet[] = [this.contacts]
  /** By key: when its values were stored, and when puts passed it. */
  readonly #storedAt = new Map<number, number[]>()
  readonly #passedAt = new Map<number, number[]>()

  // Clusters

  override start(isFirst: boolean) {
    super.start(isFirst)
    this.#clusters = []
    for (const diameter of DIAMETERS_MS.slice(1, levels))
      this.#clusters.push(this.#enter(this.#clusters.at(-1)?.inner ?? regions, diameter))
    // The tables are filled a moment later, when the other initial nodes have their clusters too.
    this.after(0, () => this.#fillTables())
    this.every(10 * MINUTE, () => this.#fillTables())
  }

  /** Joins the largest cluster of which most members are near, or founds one. */
  #enter(clusters: Cluster[], diameter: number): Cluster {
    const isNear = ({ members }: Cluster) => {
      const some = members.sample(10, this.random)
      return some.filter((id) => this.roundTrip(id) < diameter).length >= 0.8 * some.length
    }
    const found = clusters.sort((a, b) => b.members.size - a.members.size).find(isNear)
    const cluster = found ?? { members: this.network.createIds(), inner: [] }
    if (found === undefined) clusters.push(cluster)
    if (this.isListed) cluster.members.add(this.id)
    return cluster
  }

  #fillTables() {
    for (const [at, { members }] of this.#clusters.entries()) {
      const table = this.network.createIds()
      for (let bit = 0; bit < BITS; bit++) {
        const first = ((this.id >> bit) ^ 1) << bit
        for (const id of members
          .between(first, first + 2 ** bit)
          .sample(this.settings.overlay.k, this.random))
          table.add(id)
      }
      this.#tables[at + 1] = table
    }
  }

  override onTimeout(id: number) {
    super.onTimeout(id)
    for (const table of this.#tables.slice(1)) table.delete(id)
  }

  override onLeft() {
    for (const { members } of this.#clusters) members.delete(this.id)
  }

  // Routing

  override route(lookup: Walk) {
    if (lookup.purpose === 'get') this.#get(lookup)
    else if (lookup.purpose === 'put') this.#put(lookup)
    else super.route(lookup)
  }

  /**
   * The best next hops. A hop corrects as few bits as it can, so that the paths to a key merge into
   * a tree with few branches.
   */
  #nextHops(key: number, level: number): number[] {
    const nearer = [...(this.#tables[level] ?? [])].filter((id) => (id ^ key) < (this.id ^ key))
    const byBit = (a: number, b: number) => sharedBits(a, this.id) - sharedBits(b, this.id)
    return nearer.sort((a, b) => byBit(a, b) || (a ^ this.id) - (b ^ this.id)).slice(0, 3)
  }

  /**
   * Asks one node after the other, on the way to the key.
   * @param visit runs at each node, and returns the next hops
   */
  #walk(lookup: Walk, hops: number[], visit: (node: Coral) => number[], done: () => void) {
    const [id, ...others] = hops
    if (id === undefined || !lookup.isRunning) return done()
    this.ask(id, {
      lookup,
      run: visit,
      reply: (next) => this.#walk(lookup, next, visit, done),
      timeout: () => this.#walk(lookup, others, visit, done)
    })
  }

  /** Where a cluster has no nearer node, the search continues on the level below. */
  #get(lookup: Walk) {
    let level = levels - 1
    const visit = (node: Coral) => {
      for (; level >= 0 && !node.holds(lookup.key); level--) {
        const hops = node.#nextHops(lookup.key, level)
        if (hops.length > 0) return hops
      }
      return []
    }
    this.#walk(lookup, visit(this), visit, () => lookup.end())
  }

  /** The node now has the page, and says so in each of its clusters. */
  override onLookupEnd({ purpose, hops, key }: Lookup) {
    if (purpose !== 'get' || hops < 0) return
    for (let level = 0; level < levels; level++)
      this.lookUp(key, { purpose: 'put', state: { level } })
  }

  // Sloppy hashing

  #put(lookup: Walk) {
    const { key, state } = lookup
    /** The last node on the way that is not full. */
    let keeper: number | undefined
    const visit = (node: Coral) => {
      const isFull = sloppy && node.#recent(node.#storedAt, key, ttl / 2).length >= values
      const passed = node.#recent(node.#passedAt, key, MINUTE)
      if (isFull && passed.length >= leakage) return []
      if (sloppy) passed.push(this.now)
      if (!isFull) keeper = node.id
      return node.#nextHops(key, state.level ?? 0)
    }
    this.#walk(lookup, visit(this), visit, () => {
      if (keeper === this.id) this.#keep(key)
      else if (keeper !== undefined) this.send(keeper, { run: (node) => node.#keep(key) })
      lookup.end()
    })
  }

  #keep(key: number) {
    if (sloppy) this.#recent(this.#storedAt, key, ttl / 2).push(this.now)
    this.store(key, ttl)
  }

  /** The times for a key, without those that are older than `ms`. */
  #recent(times: Map<number, number[]>, key: number, ms: number): number[] {
    const recent = (times.get(key) ?? []).filter((time) => time > this.now - ms)
    times.set(key, recent)
    return recent
  }
}
