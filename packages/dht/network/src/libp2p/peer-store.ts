// Keeps the entries of libp2p's peer store as plain objects.
//
// libp2p updates the store about seven times for each connection. Its own store then takes a lock, decodes the entry, parses its addresses
// three times and encodes it again, which is a quarter of the cost of the connection. Here the methods that read and write are replaced.
// The others, such as the check of signed records, are built on them.
//
// Nothing expires by age, because the wall clock may jump. The directory (peers/directory.ts) limits the number of peers instead.
import { isDeepStrictEqual } from 'node:util'
import { wallMs } from '@halley/clock'
import { publicKeyFromProtobuf, publicKeyToProtobuf } from '@libp2p/crypto/keys'
import {
  InvalidParametersError,
  NotFoundError,
  type Peer,
  type PeerData,
  type PeerId,
  type PeerQuery,
  type PeerStore
} from '@libp2p/interface'
import { peerIdFromPublicKey, peerIdFromString } from '@libp2p/peer-id'
import { CODE_P2P, type Multiaddr } from '@multiformats/multiaddr'
import { isUsable, PEER_ADDRESSES, parsedAddress } from '../addresses.ts'
import type { NodeId } from '../port.ts'
import type { Components } from './types.ts'

/** Holds only text and copies, because libp2p's ids, addresses and bytes each keep a pooled buffer of 8 KB alive. */
interface Entry {
  /** For each address, whether the peer itself has reported it. */
  readonly addresses: ReadonlyMap<string, boolean>
  readonly protocols: readonly string[]
  readonly metadata: ReadonlyMap<string, Uint8Array>
  readonly tags: ReadonlyMap<string, { readonly value: number; readonly untilMs: number }>
  readonly envelope?: Uint8Array | undefined
  /** Only for an RSA id, which does not contain its key. */
  readonly publicKey?: Uint8Array | undefined
}

const NONE = new Map<string, never>()
const EMPTY: Entry = { addresses: NONE, protocols: [], metadata: NONE, tags: NONE }

export function keepPeersInMemory({ peerStore, peerId, events }: Components): PeerStore {
  const self = peerId.toString()
  const entries = new Map<NodeId, Entry>()

  /** @param isAdded whether the lists in `data` are added to those of `base`, or replace them */
  function write(id: PeerId, base: Entry | undefined, data: PeerData, isAdded: boolean): Peer {
    const name = id.toString()
    const [before, entry] = [entries.get(name), changed(id, base ?? EMPTY, data, isAdded, name === self)]
    if (before !== undefined && isSame(before, entry)) return peerOf(id, before)
    entries.set(name, entry)
    const detail = { peer: peerOf(id, entry), ...(before && { previous: peerOf(id, before) }) }
    events.safeDispatchEvent(name === self ? 'self:peer:update' : 'peer:update', { detail })
    return detail.peer
  }

  function select({ filters = [], orders = [], offset = 0, limit }: PeerQuery = {}): Peer[] {
    const peers = [...entries]
      .flatMap(([id, entry]) => (id === self ? [] : peerOf(peerIdFromString(id), entry)))
      .filter((peer) => filters.every((passes) => passes(peer)))
    for (const order of orders) peers.sort(order)
    return peers.slice(offset).slice(0, limit)
  }

  return Object.assign(peerStore, {
    has: async (id) => entries.has(id.toString()),
    async get(id) {
      const entry = entries.get(id.toString())
      if (entry === undefined) throw new NotFoundError()
      return peerOf(id, entry)
    },
    all: async (query) => select(query),
    async forEach(visit, query) {
      for (const peer of select(query)) visit(peer)
    },
    save: async (id, data) => write(id, undefined, data, false),
    patch: async (id, data) => write(id, entries.get(id.toString()), data, false),
    merge: async (id, data) => write(id, entries.get(id.toString()), data, true),
    delete: async (id) => void (id.toString() !== self && entries.delete(id.toString()))
  } satisfies Partial<PeerStore>)
}

function changed(id: PeerId, base: Entry, data: PeerData, isAdded: boolean, isSelf: boolean): Entry {
  const {
    multiaddrs,
    addresses,
    protocols,
    metadata,
    tags,
    peerRecordEnvelope,
    publicKey = id.publicKey
  } = data
  if (data.publicKey !== undefined && !id.equals(data.publicKey.toMultihash().bytes))
    throw new InvalidParametersError('publicKey does not match peer id')
  const kept = isAdded ? base : EMPTY
  return {
    ...base,
    ...((multiaddrs ?? addresses) && { addresses: withAddresses(id, kept.addresses, data, isSelf) }),
    ...(protocols && { protocols: withNames(kept.protocols, protocols) }),
    ...(metadata && { metadata: withValues(kept.metadata, metadata, (bytes) => new Uint8Array(bytes)) }),
    ...(tags && {
      tags: withValues(kept.tags, tags, ({ value = 0, ttl = Number.POSITIVE_INFINITY }) => ({
        value,
        untilMs: wallMs() + ttl
      }))
    }),
    ...(peerRecordEnvelope && { envelope: new Uint8Array(peerRecordEnvelope) }),
    ...(id.type === 'RSA' && publicKey && { publicKey: new Uint8Array(publicKeyToProtobuf(publicKey)) })
  }
}

/** Most updates change nothing, and then keep the parts of the entry. */
function isSame(a: Entry, b: Entry): boolean {
  const parts = Object.keys(b) as (keyof Entry)[]
  return (
    parts.length === Object.keys(a).length &&
    parts.every((part) => a[part] === b[part] || isDeepStrictEqual(a[part], b[part]))
  )
}

function withNames(kept: readonly string[], names: readonly string[]): readonly string[] {
  return names.every((name) => kept.includes(name)) ? kept : [...new Set([...kept, ...names])].sort()
}

/** Every answer in the overlay can add addresses to a peer. If there are too many, only those that the peer itself reported stay. */
function withAddresses(id: PeerId, kept: Entry['addresses'], data: PeerData, isSelf: boolean) {
  const all = new Map(kept)
  const add = (address: Multiaddr, isCertified: boolean): void => {
    const text = (
      address.toString().endsWith(`/p2p/${id}`) ? address.decapsulateCode(CODE_P2P) : address
    ).toString()
    if (all.has(text) || isUsable(address)) all.set(text, isCertified || all.get(text) === true)
  }
  for (const address of data.multiaddrs ?? []) add(address, false)
  for (const { multiaddr, isCertified = false } of data.addresses ?? []) add(multiaddr, isCertified)
  const most = isSelf ? Number.POSITIVE_INFINITY : 2 * PEER_ADDRESSES
  const chosen = [...all].filter(([, isCertified]) => isCertified || all.size <= most).slice(0, most)
  return new Map(chosen.sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** An undefined value removes its name. */
function withValues<Given, Value>(
  kept: ReadonlyMap<string, Value>,
  given: Map<string, Given | undefined> | Record<string, Given | undefined>,
  convert: (given: Given) => Value
): ReadonlyMap<string, Value> {
  const all = new Map(kept)
  for (const [name, value] of given instanceof Map ? given : Object.entries(given))
    if (value === undefined) all.delete(name)
    else all.set(name, convert(value))
  return all.size === 0 ? NONE : all
}

function peerOf(id: PeerId, { addresses, protocols, metadata, tags, envelope, publicKey }: Entry): Peer {
  const lasting = [...tags].filter(([, { untilMs }]) => untilMs >= wallMs())
  return {
    id: publicKey === undefined ? id : peerIdFromPublicKey(publicKeyFromProtobuf(publicKey)),
    addresses: Array.from(addresses, ([text, isCertified]) => ({
      multiaddr: parsedAddress(text),
      isCertified
    })),
    protocols: [...protocols],
    metadata: new Map(metadata),
    tags: new Map(lasting.map(([name, { value }]) => [name, { value }])),
    ...(envelope && { peerRecordEnvelope: envelope })
  }
}
