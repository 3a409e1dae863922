// Extra copies: copies of an object at nodes that its handlers name, besides those at its N regular
// replicas (homes). Each is kept under a lease, a promise for a limited time. This file requests
// the leases; leases.ts grants them. The named nodes can also be asked to answer from their own
// copies.
//
//   give     asks each node for a lease. The answer has a digest of the node's copy
//            (model/record/digests.ts).
//   spread   once the object's event is durable: sends the object to the nodes whose copy differs
//   place    both at once, for nodes that the object has chosen with selectReplicas
//
// Only this node remembers who granted a lease, until it expires. A deletion that this node
// coordinates reaches those nodes at once. If another node coordinates the deletion, or the list is
// lost, their copies are dropped when the leases expire.

import { LruMap, type Millis } from '@halley/basics'
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  contentDigest,
  type Failure,
  type Key,
  liveSiblings,
  type Message,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  RECORD_BYTES,
  siblingBytes
} from '@halley/model'
import type { Parts } from '../parts.ts'

/**
 * A node's answer to a request to keep a copy. Without a failure it keeps one, as a home or under a
 * lease.
 */
export interface LeaseAnswer {
  readonly node: NodeId
  readonly failure?: Failure
}

/** A node that granted a lease. */
interface Holder {
  readonly until: Millis
  /** The digest of its copy, as far as it is known. */
  digest: string
}

/** How many objects' holders are remembered. The least recently used object is evicted. */
const OBJECTS_REMEMBERED = 10_000

export class ExtraCopies {
  readonly #init: Parts
  readonly #holders = new LruMap<Key, Map<NodeId, Holder>>(OBJECTS_REMEMBERED)

  constructor(init: Parts) {
    this.#init = init
  }

  /**
   * Asks another node to answer from its own copy. A silent node times out before the calling
   * handler does.
   */
  ask(
    node: NodeId,
    request: ClientRequest,
    caller: Caller,
    answered: (response: ClientResponse) => void
  ): void {
    const { rpcs, now, options } = this.#init
    const done = (answer?: Message): void => {
      if (answer?.type === 'response') answered(answer.response)
      else answered({ ok: false, failure: { code: 'TIMEOUT', message: `no answer from ${node}` } })
    }
    rpcs.query(
      node,
      now() + 2 * options.replicaTimeoutMs,
      { type: 'request', request, caller },
      done,
      false
    )
  }

  /**
   * Asks each of the nodes to keep a copy. Homes keep one anyway, and are not asked.
   *
   * @param background no handler waits for it
   */
  give(
    key: Key,
    nodes: readonly NodeId[],
    onAnswers: (answers: readonly LeaseAnswer[]) => void,
    background = false
  ): void {
    const { replica, preferences, options, now, self } = this.#init
    const all = new Map<NodeId, LeaseAnswer>()
    const onAnswer = (one: LeaseAnswer): void => {
      all.set(one.node, one)
      if (all.size === nodes.length) onAnswers(nodes.map((node) => all.get(node) as LeaseAnswer))
    }
    if (nodes.length === 0) onAnswers([])
    replica.read(key, {
      refused: (failure) => {
        for (const node of nodes) onAnswer({ node, failure })
      },
      onCopy: ({ record }) =>
        preferences.find(key, now(), (list) => {
          const homes = new Set(list.slice(0, ownQuorum(record)?.n ?? options.quorum.n))
          for (const node of nodes) {
            if (node === self || homes.has(node)) onAnswer({ node })
            else this.#askForLease(key, node, record, background, onAnswer)
          }
        })
    })
  }

  /**
   * The event that gave copies to these nodes is over. The object is sent to those whose copies
   * differ. A deletion is sent to all nodes that are known to hold a copy.
   *
   * @param sent gets the number of bytes sent to all of them together
   */
  spread(key: Key, nodes: readonly NodeId[], sent: (bytes: number) => void): void {
    const holders = this.#holders.get(key)
    if (holders === undefined) return
    const { replica, now, wall, counts } = this.#init
    const onCopy = ({ record }: { record: ObjectRecord }): void => {
      if (record.siblings.length === 0) return
      const isDeleted = liveSiblings(record, wall()).length === 0
      const digest = hexOf(contentDigest(record))
      let count = 0
      for (const [node, holder] of [...holders]) {
        // An empty digest means that the node has no copy, so it need not hear of a deletion.
        const isDone = holder.until <= now() || (isDeleted && holder.digest === '')
        // A holder is forgotten when its lease has expired, or the object is deleted.
        if (isDeleted || isDone) holders.delete(node)
        const isAddressed = isDeleted || nodes.includes(node)
        if (isDone || !isAddressed) continue
        if (holder.digest === digest) counts.add('copiesSpared')
        else {
          count++
          this.#send(key, node, holder, record, digest)
        }
      }
      if (holders.size === 0) this.#holders.delete(key)
      if (count > 0) sent(count * bytesOf(record))
    }
    replica.read(key, { onCopy, refused: () => {} })
  }

  /**
   * The object has chosen these nodes. Those whose leases are less than half over are not asked
   * again, so choosing the same nodes again usually sends no message.
   *
   * @param sent gets the number of bytes sent to all of them together
   */
  place(key: Key, nodes: readonly NodeId[], sent: (bytes: number) => void): void {
    const { options, now, isDown } = this.#init
    const holders = this.#holders.get(key)
    const soon = now() + options.leaseMs / 2
    const toRenew = nodes.filter((node) => (holders?.get(node)?.until ?? 0) < soon || isDown(node))
    this.give(key, toRenew, () => this.spread(key, nodes, sent), true)
  }

  /**
   * A version made here is durable. If it is a deletion, all nodes that are known to hold a copy
   * are told.
   */
  stored(key: Key, { siblings }: ObjectRecord): void {
    const isDeleted = siblings.length > 0 && siblings.every(({ kind }) => kind === 'tombstone')
    if (isDeleted) this.spread(key, [], () => {})
  }

  /** Nodes that are known to keep a leased copy. */
  holders(key: Key): NodeId[] {
    const now = this.#init.now()
    return [...(this.#holders.get(key) ?? [])]
      .filter(([, { until }]) => until > now)
      .map(([node]) => node)
  }

  #askForLease(
    key: Key,
    node: NodeId,
    record: ObjectRecord,
    background: boolean,
    onAnswer: (answer: LeaseAnswer) => void
  ): void {
    const { options, rpcs, now, isDown, counts } = this.#init
    const unanswered = (): void => {
      this.#holders.get(key)?.delete(node)
      const message = `${node} is down, or did not answer in time`
      onAnswer({ node, failure: { code: 'NO_REPLICA', message } })
    }
    if (isDown(node)) return unanswered()
    const forMs = options.leaseMs
    const until = now() + forMs
    counts.add('leasesAsked')
    const done = (answer?: Message): void => {
      if (answer === undefined) return unanswered()
      if (answer.type === 'leased')
        this.#holders
          .getOrInsertComputed(key, () => new Map())
          .set(node, { until, digest: hexOf(answer.digest) })
      onAnswer(answer.type === 'failed' ? { node, failure: answer.failure } : { node })
    }
    const bytes = Math.min(RECORD_BYTES, bytesOf(record))
    rpcs.query(
      node,
      now() + options.replicaTimeoutMs,
      { type: 'lease', key, forMs, bytes },
      done,
      background
    )
  }

  // If the copy does not arrive, the next request for the lease finds that it is missing.
  #send(key: Key, node: NodeId, holder: Holder, record: ObjectRecord, digest: string): void {
    const { counts, remote } = this.#init
    counts.add('copiesSpread')
    remote.write(node, { key, record }, Number.POSITIVE_INFINITY, {
      stored: () => {
        holder.digest = digest
      },
      failed: () => counts.add('copiesUnspread')
    })
  }
}

function bytesOf({ siblings }: ObjectRecord): number {
  return siblings.reduce((sum, sibling) => sum + siblingBytes(sibling), 0)
}

function hexOf(digest: Uint8Array): string {
  return Buffer.from(digest).toString('hex')
}
