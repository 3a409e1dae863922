// The addresses of peers. libp2p's peer store keeps them; this file decides what goes into the store, and which peers are dropped from it.
//
// Addresses come from other nodes (`learn`) and from the peers themselves (libp2p's identify protocol). They do not expire, because a
// member of a cluster with fixed membership (a ring) may be offline for days, and because libp2p measures ages by the wall clock, which may
// jump. Instead the number of peers is limited.
import { LruMap } from '@halley/model'
import type { IdentifyResult, Libp2p, Logger, PeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { parseAddress, usable } from '../addresses.ts'
import { messageOf } from '../errors.ts'
import { parsedPeerId } from '../libp2p/dial.ts'
import type { NodeId } from '../port.ts'

/** A peer takes about 1 KB. */
const MAX_PEERS = 8192
/** This many peers from `learn` are protected from eviction, however many others the overlay names. A ring may have as many members. */
const MAX_LEARNED = 4096
/** The limit on the total length of the protocol names that are kept for a peer. A node has about 300 characters. */
const PROTOCOL_CHARACTERS = 1024

export class Directory {
  readonly #libp2p: Libp2p
  readonly #log: Logger
  readonly #isNeeded: (peer: NodeId) => boolean
  /** The peers in the store, in order of eviction. Kept as text, because a `PeerId` keeps a buffer of 8 KB alive. */
  readonly #peers = new Set<NodeId>()
  /** The peers that were last passed to `learn`. */
  readonly #learned = new LruMap<NodeId, true>(MAX_LEARNED)

  /** @param isNeeded whether a peer must stay in the store, even if there are too many */
  constructor(libp2p: Libp2p, isNeeded: (peer: NodeId) => boolean) {
    this.#libp2p = libp2p
    this.#log = libp2p.logger.forComponent('halley:directory')
    this.#isNeeded = isNeeded
    libp2p.addEventListener('peer:identify', ({ detail }) =>
      this.#logFailure(this.#storeOwnAddresses(detail))
    )
    libp2p.addEventListener('peer:discovery', ({ detail }) => this.#logFailure(this.#addAndEvict(detail.id)))
  }

  /** Another node says that the peer can be dialled at these addresses. Addresses that are not valid are ignored. */
  learn(peer: NodeId, addresses: readonly string[]): void {
    this.#learned.set(peer, true)
    this.#logFailure(this.#learn(peer, addresses))
  }

  /** The peer has reported its addresses without a connection. */
  sighted(peer: NodeId, addresses: readonly string[]): void {
    const listenAddrs = addresses.map(parseAddress)
    this.#logFailure(this.#storeOwnAddresses({ peerId: parsedPeerId(peer), listenAddrs, protocols: [] }))
  }

  async #learn(peer: NodeId, addresses: readonly string[]): Promise<void> {
    const multiaddrs = addresses.flatMap((address) => {
      try {
        return [parseAddress(address)]
      } catch (error) {
        this.#log('ignored an address of %s: %s', peer, messageOf(error))
        return []
      }
    })
    if (multiaddrs.length > 0) await this.#libp2p.peerStore.merge(peerIdFromString(peer), { multiaddrs })
  }

  /**
   * The addresses that a connected peer reports for itself replace those that were known. libp2p does this, too, but only if the peer's
   * record has a higher number than the last one. The number is the time of the peer's wall clock, so libp2p would keep old addresses after
   * that clock was set back.
   */
  async #storeOwnAddresses({
    peerId,
    listenAddrs,
    protocols
  }: Omit<IdentifyResult, 'connection'>): Promise<void> {
    const addresses = usable(listenAddrs).map((multiaddr) => ({ multiaddr, isCertified: true }))
    let room = PROTOCOL_CHARACTERS
    const fits = (name: string): boolean => {
      room -= name.length + 1
      return room >= 0
    }
    // libp2p stores everything that the peer reports, which may be 80 KB.
    await this.#libp2p.peerStore.patch(peerId, {
      ...(addresses.length > 0 ? { addresses } : {}),
      ...(protocols.length > 0 ? { protocols: protocols.filter(fits) } : {}),
      metadata: {}
    })
  }

  // Evicts the oldest peers once there are too many. A peer that is still needed moves to the back instead.
  async #addAndEvict(peer: PeerId): Promise<void> {
    this.#peers.add(peer.toString())
    for (const id of this.#peers) {
      if (this.#peers.size <= MAX_PEERS) return
      this.#peers.delete(id)
      if (this.#isNeeded(id) || this.#learned.peek(id)) this.#peers.add(id)
      else await this.#libp2p.peerStore.delete(peerIdFromString(id))
    }
  }

  #logFailure(attempt: Promise<void>): void {
    attempt.catch((error: unknown) => this.#log('failed - %e', error))
  }
}
