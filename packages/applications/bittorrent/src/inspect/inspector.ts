// Answers the operator's questions about swarms (../admin.ts): the busiest swarms, all swarms, the
// counts of given ones, and the peers of one. It looks at each source of swarms, the trackers and
// the DHT (source.ts). Its reads of objects bypass the gateway's cache, so that they do not evict
// the swarms that clients need.
import type { HalleyNode } from 'halley'
import { invalid } from '../errors.ts'
import type { Rules } from '../policy/rules.ts'
import { holdsAllKeys } from '../swarm/shortcuts.ts'
import { listSwarms, lookUp, MAX_LOOKUPS, type SwarmsPage } from './listing.ts'
import {
  type PeerView,
  peersAt,
  type Source,
  type SwarmView,
  sizeOf,
  swarmAt,
  viewOfPeer
} from './source.ts'

export interface PeersPage {
  readonly peers: readonly PeerView[]
  readonly next?: string
}

export class Inspector {
  readonly #node: HalleyNode
  readonly #rules: Rules
  readonly #sources: () => readonly Source[]

  constructor(node: HalleyNode, rules: Rules, sources: () => readonly Source[]) {
    this.#node = node
    this.#rules = rules
    this.#sources = sources
  }

  async busiest(limit: number): Promise<SwarmsPage> {
    const swarms: SwarmView[] = []
    let isPartial = false
    for (const source of this.#sources()) {
      const { hashes, isComplete } = await this.#candidates(source, limit)
      swarms.push(...(await lookUp(hashes, (infoHash) => swarmAt(source, infoHash))))
      isPartial ||= !isComplete
    }
    const ranked = swarms
      .filter((swarm) => this.#isServed(swarm))
      .sort((a, b) => sizeOf(b) - sizeOf(a))
    return { swarms: ranked.slice(0, limit), ...(isPartial && { partial: true }) }
  }

  async all(after: string | undefined, limit: number): Promise<SwarmsPage> {
    const page = await listSwarms(this.#node, this.#sources(), after, limit)
    return { ...page, swarms: page.swarms.filter((swarm) => this.#isServed(swarm)) }
  }

  /**
   * The counts of these torrents. A torrent has one item for each source that knows it. If no
   * source does, it has one item of zeros.
   */
  async count(hashes: readonly Buffer[]): Promise<SwarmsPage> {
    const asked = hashes.flatMap((infoHash) =>
      this.#sourcesOf(infoHash).map((source) => ({ source, infoHash }))
    )
    const found = await lookUp(asked, ({ source, infoHash }) => swarmAt(source, infoHash))
    const known = found.filter((swarm) => sizeOf(swarm) + swarm.completed > 0)
    const byHash = Map.groupBy(known, ({ infoHash }) => infoHash)
    const names = hashes.map((infoHash) => infoHash.toString('hex'))
    const none = { seeds: 0, leechers: 0, completed: 0, source: 'tracker' } as const
    return { swarms: names.flatMap((infoHash) => byHash.get(infoHash) ?? { infoHash, ...none }) }
  }

  /**
   * A page of a swarm's peers: first the trackers' peers and then the DHT's, each in the order of
   * their addresses. A cursor is the index of a source, a dash, and the name of the last peer.
   */
  async peers(infoHash: Buffer, cursor = '0-', limit: number): Promise<PeersPage> {
    const [, first, after = ''] = /^([01])-([\da-f]*)$/.exec(cursor) ?? []
    if (first === undefined) throw invalid('"after" has to be the "next" of a page')
    // One peer more than `limit` is collected, to learn whether there is a next page.
    const found: { readonly place: string; readonly peer: PeerView }[] = []
    for (const [at, source] of this.#sourcesOf(infoHash).entries()) {
      if (at < Number(first) || found.length > limit) continue
      for (const peer of await peersAt(
        source,
        infoHash,
        at === Number(first) ? after : '',
        limit + 1
      ))
        found.push({ place: `${at}-${peer.name}`, peer: viewOfPeer(source, peer) })
    }
    const peers = found.slice(0, limit).map(({ peer }) => peer)
    return { peers, ...(found.length > limit && { next: found[limit - 1]!.place }) }
  }

  /**
   * The swarms that may be among the busiest. A table has an index by size. Objects have none, and
   * reading all of them would take too long. So the candidates among the objects are the largest
   * swarms in the gateway's cache, and the first ones that its node stores.
   */
  async #candidates({ table, keeper }: Source, limit: number) {
    if (keeper === undefined) return { hashes: table?.index.busiest(limit) ?? [], isComplete: true }
    const count = Math.min(limit, MAX_LOOKUPS)
    const { keys, next } = await this.#node.keys({ prefix: keeper.prefix, limit: MAX_LOOKUPS })
    const stored = keys.flatMap(({ key }) => keeper.rootAt(key)?.infoHash ?? [])
    const all = [...(table?.index.busiest(count) ?? []), ...keeper.busiestCached(count), ...stored]
    const hashes = [
      ...new Map(all.map((infoHash) => [infoHash.toString('hex'), infoHash])).values()
    ]
    const hasAllOfTable = (table?.index.totals.swarms ?? 0) <= count
    return { hashes, isComplete: hasAllOfTable && next === undefined && holdsAllKeys(this.#node) }
  }

  /**
   * The sources to ask about a torrent: none if the policy refuses it. Its objects may still hold
   * peers, but no client is offered them.
   */
  #sourcesOf(infoHash: Buffer): readonly Source[] {
    return this.#rules.admits(infoHash) ? this.#sources() : []
  }

  #isServed(swarm: SwarmView): boolean {
    return sizeOf(swarm) > 0 && this.#rules.admits(Buffer.from(swarm.infoHash, 'hex'))
  }
}
