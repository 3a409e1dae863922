// Reads the counts and the peers of one swarm for the operator. The trackers are one source of
// swarms, and the DHT is another. Each has its peers in a table, in objects, or in both
// (../stores.ts).
import { defined } from '@halley/basics'
import type { SwarmKeeper } from '../swarm/keeper.ts'
import { sumCounts } from '../swarm/swarm.ts'
import type { SwarmCounts } from '../swarms.ts'
import { type ListedPeer, nameOfAddress, type SwarmTable } from '../table/swarm-table.ts'
import { programOf } from './clients.ts'

export interface Source {
  readonly name: 'tracker' | 'dht'
  readonly table?: SwarmTable
  readonly keeper?: SwarmKeeper
}

export interface SwarmView extends SwarmCounts {
  readonly infoHash: string
  readonly source: Source['name']
  /** Why the policy refuses the torrent. */
  readonly refused?: 'denied' | 'not allowed'
}

export interface PeerView {
  readonly source: Source['name']
  /** Absent for a browser, like `port`. */
  readonly ip?: string
  readonly port?: number
  readonly seed: boolean
  readonly client?: string
  /** Percent-encoded. */
  readonly peerId?: string
  /** Milliseconds since 1970. */
  readonly announcedAt?: number
}

export function sizeOf({ seeds, leechers }: SwarmCounts): number {
  return seeds + leechers
}

/**
 * The counts of one swarm at one source.
 * @param inObjects the counts of the source's objects, if the caller has read them
 */
export async function swarmAt(
  source: Source,
  infoHash: Buffer,
  inObjects?: SwarmCounts
): Promise<SwarmView> {
  const { name, table, keeper } = source
  inObjects ??= keeper && sumCounts(Object.values(await keeper.readCounts(infoHash)))
  const inTable = table?.index.countsOf(table.index.find(infoHash))
  const parts = [inObjects, inTable].filter((counts) => counts !== undefined)
  const swarm = { infoHash: infoHash.toString('hex'), ...sumCounts(parts), source: name }
  if (parts.filter((counts) => sizeOf(counts) > 0).length < 2) return swarm
  // A peer may be both in the table and in the objects, so the distinct peers are counted.
  const peers = await peersAt(source, infoHash, '', Number.POSITIVE_INFINITY)
  const seeds = peers.filter(({ seed }) => seed).length
  return { ...swarm, seeds, leechers: peers.length - seeds }
}

/** The first `count` peers whose names follow `after`. */
export async function peersAt(
  { table, keeper }: Source,
  infoHash: Buffer,
  after: string,
  count: number
): Promise<ListedPeer[]> {
  const peers = new Map<string, ListedPeer>()
  for (const { ip, port, seed } of (await keeper?.readPeers(infoHash)) ?? []) {
    const name = nameOfAddress({ ip, port })
    if (name > after) peers.set(name, { name, ip, port, seed })
  }
  // A peer is a seed if either store says so, because many clients of the DHT do not repeat that
  // they are seeds.
  for (const peer of table?.listPeers(infoHash, after, count) ?? [])
    peers.set(peer.name, { ...peer, seed: peer.seed || peers.get(peer.name)?.seed === true })
  return [...peers.values()].sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, count)
}

export function viewOfPeer({ name: source }: Source, peer: ListedPeer): PeerView {
  const { ip, port, seed, peerId, announcedAt } = peer
  const names = peerId && { client: programOf(peerId), peerId: percentEncoded(peerId) }
  return { source, ...defined({ ip, port }), seed, ...names, ...defined({ announcedAt }) }
}

function percentEncoded(bytes: Buffer): string {
  const encode = (character: string) => `%${character.charCodeAt(0).toString(16).padStart(2, '0')}`
  return bytes.toString('latin1').replace(/[^\w.~-]/g, encode)
}
