// Builds the row of each node in the results of the overlay simulation (`NodeRow` in ../rows.ts):
// its traffic and its routing table. A node is reported when it leaves, or when the run ends.
import { Halley } from '../protocols/halley.ts'
import { Kademlia } from '../protocols/kademlia.ts'
import { Pastry } from '../protocols/pastry.ts'
import { Ring } from '../protocols/ring.ts'
import { countByBucket, type NodeRow, rounded, UNKNOWN_TABLE } from '../rows.ts'
import type { Host } from './host.ts'
import { brief } from './ids.ts'
import { measure } from './measure.ts'
import { observedSessions } from './observe.ts'
import { sharesIn } from './shares.ts'
import { hex } from './space.ts'
import type { World } from './world.ts'

const MAX_BUCKETS = 1_000

/** With `overlay.halley`, a node has no table until it needs one. */
function hasTable({ peer }: Host): boolean {
  return !(peer instanceof Halley) || peer.isFilled
}

export class Report {
  /** Whether nodes that leave are reported. */
  isMeasuring = false
  readonly #world: World
  #measuredSince: number | undefined

  constructor(world: World) {
    this.#world = world
  }

  /** A measured phase begins. Only the first one resets the counters. */
  begin(): void {
    if (this.#measuredSince !== undefined) return
    this.#measuredSince = this.#world.now
    for (const host of this.#world.online) {
      this.resetTraffic(host)
      this.arrived(host)
    }
  }

  arrived(host: Host): void {
    host.broadcastBefore = this.#world.broadcast
    host.since = this.#world.now
  }

  resetTraffic(host: Host): void {
    host.served = 0
    host.sent = 0
    host.received = 0
  }

  leaving(host: Host): void {
    if (this.isMeasuring) this.#node(host, Math.min(this.#world.now, this.#world.endsAt))
  }

  /** Reports the nodes that are online at the end. It yields after each. */
  *finish(): Generator<void> {
    const world = this.#world
    const { members, online, protocol } = world
    const known = new Int32Array(world.hosts.length)
    for (const { peer } of online) {
      for (const id of peer instanceof Ring ? [] : peer.contacts) {
        const node = world.nodeOf(id, 'a contact')
        known[node] = (known[node] as number) + 1
      }
      yield
    }
    // `known` counts the tables that list each node. It is reported only if all tables are filled.
    const hasAllTables = online.every(hasTable)
    // `keys` is a node's share of the key space, relative to the `mean` share of all members.
    const living = members.list.subarray(0, members.size)
    const { replicas } = world.settings.overlay
    const shares = sharesIn(protocol.space, living, replicas)
    const mean = Math.min(1, replicas / members.size)
    for (const host of online.toSorted((a, b) => a.node - b.node))
      yield this.#node(host, world.endsAt, {
        ...(hasAllTables && !(host.peer instanceof Ring) && { known: known[host.node] as number }),
        ...(host.answersForKeys &&
          shares && { keys: rounded((shares[members.rankOf(host.id)] as number) / mean) })
      })
  }

  /**
   * @param to the end of its measured time online
   * @param more columns that are known only at the end of the run
   */
  #node(host: Host, to: number, more: Pick<NodeRow, 'known' | 'keys'> = {}): void {
    const world = this.#world
    const { node, peer, since: from } = host
    const { observe } = world.settings
    // Bytes that every node receives and passes on, such as the ring's gossip, are counted once for
    // the whole world.
    const broadcast = world.broadcast - host.broadcastBefore
    const misjudged = world.estimates?.errorOf(node, world.online, world.latency)
    const measured = { from: this.#measuredSince ?? 0, to: world.endsAt }
    const own = measure(world.protocol.nodeMetrics, peer)
    world.recorder.node({
      node,
      id: hex(host.id),
      ms: rounded(to - from),
      ...(observe.from !== 'nobody' && {
        seen: observedSessions(
          { from, to },
          measured,
          host.isBehindNat,
          observe,
          world.random.observer
        )
      }),
      ...(peer instanceof Kademlia && hasTable(host) && { near: this.#countNear(peer) }),
      ...more,
      ...(world.objects.all.length > 0 && { stored: world.objects.heldBy(host).length }),
      served: host.served,
      sentBytes: host.sent + broadcast,
      receivedBytes: host.received + broadcast,
      ...(misjudged !== undefined && { misjudged: rounded(misjudged) }),
      ...(hasTable(host) ? this.#buckets(host) : UNKNOWN_TABLE),
      ...(own !== undefined && { own })
    })
  }

  #buckets({ peer }: Host): Pick<NodeRow, 'entries' | 'stale'> {
    // Counting the shared list for each node would take quadratic time.
    if (peer instanceof Ring) return { entries: [peer.contacts.size], stale: [peer.departed] }
    const bucketOf = (id: number): number => {
      const bucket = peer.bucketOf(id)
      if (Number.isInteger(bucket) && bucket >= 0 && bucket < MAX_BUCKETS) return bucket
      throw new RangeError(
        `bucketOf() returned ${brief(bucket)}, not a whole number below ${MAX_BUCKETS}`
      )
    }
    return countByBucket(
      peer.contacts,
      bucketOf,
      (id) => !this.#world.host(id, 'a contact').isOnline
    )
  }

  /** How many of the nodes that are nearest to this peer are in its table. */
  #countNear(peer: Kademlia): number {
    const { members, geometry, settings } = this.#world
    const wanted = peer instanceof Pastry ? settings.overlay.siblings : settings.overlay.k
    // The node itself may be among them.
    return members
      .nearest(peer.id, wanted + 1)
      .filter((id) => id !== peer.id)
      .sort((a, b) => geometry.distance(peer.id, a) - geometry.distance(peer.id, b))
      .slice(0, wanted)
      .filter((id) => peer.contacts.has(id)).length
  }
}
