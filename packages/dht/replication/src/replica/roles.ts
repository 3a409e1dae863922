// Least privilege between nodes: decides what a peer may list and read here, and which copies this
// node accepts. Nodes that have proved the cluster's secret trust each other, and need none of
// this.
//
//   list    only regions of which the peer is a home, like this node
//   read    only if the peer is a home of the key, stands in for one that is down, or is nearer to
//           the key than this node
//   write   only keys that this node holds already, or is a home of, or may have to stand in for;
//           senders.ts says from whom
//
// Nodes can disagree for a while about who is where. A refused read makes the peer ask another
// node, and a refused copy stays with its sender, so no write is lost. stored-bytes.ts limits the
// bytes that peers send.
//
// A range or a region is all key hashes with one prefix. `trees` count this node's copies by N and
// region, and `leases` are its extra copies, which objects have chosen. `mayExport` holds for the
// peers that the operator has exempted, and for all peers of a private cluster.
import {
  EVERYWHERE,
  type Failure,
  inRegion,
  isEmptyRecord,
  isOwned,
  type Key,
  mayExport,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  positionOf,
  type Range,
  type Ranges,
  type Region,
  regionBits,
  regionOf
} from '@halley/model'
import type { BackgroundParts } from '../parts.ts'
import { isAmongFirst } from '../preference-lists.ts'
import { plansOf } from '../repair/exchange-queue.ts'
import type { SentCopy } from '../rpc.ts'

export interface RolesInit extends BackgroundParts {
  /** The keys that this node is a home of. */
  readonly ranges: () => Ranges | undefined
}

/** Gets the refusal, or nothing if the peer may proceed. */
export type Decided = (refusal?: Failure) => void

/**
 * A sender may not know of the latest nodes yet, so this node accepts copies as if there were this
 * many times as many homes.
 */
const SLACK = 2

export class Roles {
  readonly #init: RolesInit

  constructor(init: RolesInit) {
    this.#init = init
  }

  /** The range that the key lies in, if this node counts itself among its `n` homes. */
  rangeOf(n: number, key: Key): Range | undefined {
    const position = positionOf(key)
    return this.#init
      .ranges()
      ?.of(n)
      .find(({ prefix, bits }) => inRegion(regionOf(prefix, bits), position))
  }

  /** The parts of the regions that the peer may list. */
  listable(peer: NodeId, n: number, regions: readonly Region[]): readonly Region[] | Failure {
    const { self, options, ranges, trees } = this.#init
    if (mayExport(options, peer)) return regions
    const shared = plansOf(self, n, ranges()?.of(n) ?? []).flatMap((plan) =>
      plan.peer === peer ? plan.regions : []
    )
    // The intersection of the regions with those that both nodes are homes of.
    const allowed = regions.flatMap((region) =>
      shared.some((other) => contains(other, region))
        ? region
        : shared.filter((other) => contains(region, other))
    )
    // An export asks for everything. It is refused unless the peer may list all copies here,
    // because it would take a partial list for the whole.
    if (!regions.includes(EVERYWHERE) || (trees.ready && !trees.nValues.includes(n))) return allowed
    const count = (some: readonly Region[]): number =>
      some.reduce((sum, one) => sum + trees.tree(n).sum(one).count, 0)
    return trees.ready && count(allowed) === count([EVERYWHERE])
      ? allowed
      : this.#refused(NOT_A_HOME)
  }

  /**
   * Whether the peer may have this node's copy. Owned keys are verified by their readers, so any
   * node reads them itself.
   */
  mayRead(peer: NodeId, key: Key, record: ObjectRecord, decided: Decided): void {
    const { self, options, leases, preferences, now } = this.#init
    if (mayExport(options, peer) || isOwned(key) || isEmptyRecord(record)) return decided()
    // A reader learns that the object has fewer homes only from the copy. If it were refused, it
    // would take the object for absent.
    const n = Math.max(ownQuorum(record)?.n ?? 0, this.#defaultN)
    if (this.rangeOf(n, key)?.homes.includes(peer)) return decided()
    preferences.find(key, now(), (list) => {
      // Being nearer gives no right to an extra copy, whose node may be anywhere in the key space.
      const isNearer = list.includes(peer) && !list.slice(0, list.indexOf(peer)).includes(self)
      const hasRole =
        isAmongFirst(n, list, peer, this.#init.isDown) || (isNearer && !leases.holds(key))
      decided(hasRole ? undefined : this.#refused(NOT_A_HOME))
    })
  }

  /** A failure unless the peer may read every copy here. */
  whyNotAll(peer: NodeId): Failure | undefined {
    return mayExport(this.#init.options, peer) ? undefined : NOT_A_HOME
  }

  /** Whether this node should hold the copy. */
  mayStore({ key, record, hint }: SentCopy, decided: Decided): void {
    const { self, options, leases, preferences, replica, now } = this.#init
    const n = ownQuorum(record)?.n ?? this.#defaultN
    if (options.limitsCopies !== true || leases.holds(key) || this.rangeOf(n, key) !== undefined)
      return decided()
    preferences.find(key, now(), (list) => {
      // The sender of a hint may see more nodes down than this one does.
      const standsIn =
        hint !== undefined && list.includes(self) && list.slice(0, SLACK * n).includes(hint)
      if (standsIn || isAmongFirst(SLACK * n, list, self, this.#init.isDown)) return decided()
      // A node that has a copy already, such as a former home, accepts the write, so that it learns
      // that the object has changed.
      replica.read(key, {
        onCopy: (copy) =>
          decided(isEmptyRecord(copy.record) ? this.#refused(NOT_HELD_HERE) : undefined),
        refused: decided
      })
    })
  }

  get #defaultN(): number {
    return this.#init.standings.largerQuorum?.n ?? this.#init.n
  }

  #refused(failure: Failure): Failure {
    this.#init.counts.add('peersRefused')
    return failure
  }
}

export function contains(outer: Region, inner: Region): boolean {
  const levels = regionBits(inner) - regionBits(outer)
  return levels >= 0 && inner >>> levels === outer
}

const NOT_A_HOME: Failure = {
  code: 'NOT_A_HOME',
  message:
    'this node shows its copies only to their other homes, unless it is started with --allow-export'
}

const NOT_HELD_HERE: Failure = {
  code: 'NOT_A_HOME',
  message: 'this node is neither a home of the key nor near enough to stand in for one'
}
