// Tracks which version of Halley each peer runs, and the lowest protocol level among the members. A
// node's status shows both. A release that adds formats may store data in them only once
// `readByAll` has reached that release's level.
//
// A node counts with the level that it announced last. The members' levels are stored, so neither
// their being down nor a restart of this node changes an answer. These are the members:
//
//   ring              the nodes that have joined, until they leave or are removed
//   private overlay   the connected nodes, and those that were lost less than a minute ago; then
//                     the overlay forgets them, too
//   open overlay      the connected nodes. Nothing is stored, so a stranger has no influence once
//                     it is gone
import { type Deadline, LruMap, type Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { OLDEST_PEER, OWN_LEVEL, type PeerVersion } from './peer-version.ts'

export type StoredVersions = ReadonlyMap<NodeId, PeerVersion>

export interface PeerVersionsInit {
  readonly self: NodeId
  readonly cluster: 'ring' | 'private overlay' | 'open overlay'
  /** What `stored` was when the node last ran. */
  readonly stored?: StoredVersions | undefined
}

/** Nodes whose handshake is remembered: twice as many as a ring may have members. */
const NODES = 8_192

/** How long a lost node remains a member of a private overlay. */
const ABSENT_MS = 60_000

export class PeerVersions {
  #init: PeerVersionsInit
  readonly #ownLevel: number
  readonly #met = new LruMap<NodeId, PeerVersion>(NODES)
  /** The other members. A member that this node has never met has no version. */
  #members: Map<NodeId, PeerVersion | undefined>
  /** When each lost member of a private overlay is forgotten, the earliest first. */
  readonly #absent = new Map<NodeId, Millis>()
  /** Derived from the members on demand. */
  #summary: { readonly readByAll: number; readonly stored: StoredVersions } | undefined

  constructor(init: PeerVersionsInit, ownLevel = OWN_LEVEL) {
    this.#ownLevel = ownLevel
    this.#init = init
    this.#members = new Map(init.cluster === 'open overlay' ? [] : init.stored)
    this.#members.delete(init.self)
  }

  /** The highest protocol level that this node and all other members have. */
  readByAll(): number {
    return this.#summarize().readByAll
  }

  /** The other members. */
  get members(): NodeId[] {
    return [...this.#members.keys()]
  }

  /** The version that the node announced last, perhaps before this node's start. */
  of(node: NodeId): PeerVersion | undefined {
    return this.#members.get(node) ?? this.#met.get(node)
  }

  /** Whether the node has completed a handshake since the start. */
  hasMet(node: NodeId): boolean {
    return this.#met.get(node) !== undefined
  }

  /** What the disk should hold. It is the same object until something changes. */
  get stored(): StoredVersions {
    return this.#summarize().stored
  }

  /** This node has started. The stored members count as lost until they connect. */
  started(now: Millis): void {
    for (const node of this.members) this.lost(node, now)
  }

  met(node: NodeId, version: PeerVersion): void {
    this.#met.set(node, version)
    if (this.#init.cluster === 'ring' && !this.#members.has(node)) return
    this.#members.set(node, version)
    this.#absent.delete(node)
    this.#summary = undefined
  }

  lost(node: NodeId, now: Millis): void {
    const { cluster } = this.#init
    if (cluster === 'ring' || !this.#members.has(node) || this.#absent.has(node)) return
    if (cluster === 'open overlay') this.#forget(node)
    else this.#absent.set(node, now + ABSENT_MS)
  }

  /** The private cluster has become an open network. */
  opened(): void {
    if (this.#init.cluster !== 'ring') this.#init = { ...this.#init, cluster: 'open overlay' }
    this.#summary = undefined
  }

  ringChanged(joined: readonly NodeId[]): void {
    const others = joined.filter((node) => node !== this.#init.self)
    this.#members = new Map(others.map((node) => [node, this.of(node)]))
    this.#summary = undefined
  }

  deadline(): Deadline | undefined {
    if (this.#absent.size === 0) return undefined
    const [at] = this.#absent.values()
    return { at: at as Millis, reason: 'forget the version of a lost node' }
  }

  tick(now: Millis): void {
    for (const [node, at] of this.#absent) if (at <= now) this.#forget(node)
  }

  #forget(node: NodeId): void {
    this.#members.delete(node)
    this.#absent.delete(node)
    this.#summary = undefined
  }

  #summarize() {
    if (this.#summary !== undefined) return this.#summary
    const stored = new Map<NodeId, PeerVersion>()
    let readByAll = this.#ownLevel
    for (const [node, version] of this.#members) {
      // A level that is unknown or below OLDEST_PEER counts as that of OLDEST_PEER. Such a member
      // is refused until it has been upgraded.
      readByAll = Math.min(readByAll, Math.max(version?.forms ?? 0, OLDEST_PEER.forms))
      if (version !== undefined && this.#init.cluster !== 'open overlay') stored.set(node, version)
    }
    this.#summary = { readByAll, stored }
    return this.#summary
  }
}
