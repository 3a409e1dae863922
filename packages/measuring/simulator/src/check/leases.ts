// Checks leases in a simulated run. By a lease, a node that is not one of a key's N replicas
// (homes) promises to keep an extra copy (dht/replication/src/leases/leases.ts). It must keep the
// copy until the lease ends, unless the object is deleted or the node leaves the ring. The check
// `healing` (convergence.ts) makes sure that the copy is dropped afterwards.

import type { Millis } from '@halley/basics'
import type { Key, NodeId, ObjectRecord } from '@halley/model'
import type { Plan } from '../plan/plan.ts'
import type { TraceEvent } from '../world/trace.ts'
import type { Checker, Story } from './story.ts'

interface Lease {
  /** The node must keep the copy until then. */
  keepUntil: Millis
  /** After this time, the lease is no reason to keep the copy. */
  readonly endsBy: Millis
}

/** A request for a lease. */
interface LeaseRequest {
  readonly key: Key
  readonly leaseMs: Millis
  /** The node must keep the copy until then, if it grants the lease. */
  readonly keepUntil: Millis
}

export const leases: Checker = function* (story, plan) {
  const granted = new GrantedLeases(plan)
  for (const event of story.only('sent', 'received', 'stored', 'crashed')) {
    if (event.type === 'stored' && event.forgotten === true) {
      const { node, key, at } = event
      const left = (granted.of(node, key)?.keepUntil ?? 0) - at
      if (left > 0 && !story.left.has(node) && !story.damages.has(`${node} ${key}`)) {
        const message = `${node} drops its copy of ${key}, though its lease lasts for ${Math.ceil(left)} ms more`
        yield { check: 'leases', message, at }
      }
    }
    granted.note(event)
  }
}

/**
 * Returns a function that says until when a node may keep its copy of a key because of a lease, as
 * of the end of the healing phase.
 */
export function promisedWhenHealed(
  { only }: Story,
  plan: Plan
): (node: NodeId, key: Key) => Millis {
  const granted = new GrantedLeases(plan)
  for (const event of only('sent', 'received', 'stored', 'crashed', 'phase')) {
    if (event.type === 'phase' && event.name === 'reading') break
    granted.note(event)
  }
  return (node, key) => granted.of(node, key)?.endsBy ?? 0
}

/** All leases that nodes have granted. */
class GrantedLeases {
  readonly #leaseMs: Millis
  /** Requests for leases, by `receiver sender message`. */
  readonly #asked = new Map<string, LeaseRequest>()
  readonly #leases = new Map<NodeId, Map<Key, Lease>>()
  /**
   * Copies that will be purged because the object was deleted or expires, by `node key`. A lease
   * does not keep those.
   */
  readonly #ending = new Set<string>()

  constructor({ world }: Plan) {
    this.#leaseMs = world.node.leaseMs
  }

  of(node: NodeId, key: Key): Lease | undefined {
    return this.#leases.get(node)?.get(key)
  }

  note(event: TraceEvent): void {
    const { node, at } = event
    if (event.type === 'received' && event.message.type === 'lease')
      this.#ask(`${node} ${event.from} ${event.message.id}`, event.message, at)
    else if (event.type === 'sent' && event.message.type === 'leased') {
      const asked = this.#asked.get(`${node} ${event.to} ${event.message.id}`)
      if (asked !== undefined) this.#grant(node, asked, at)
    } else if (event.type === 'crashed') this.#leases.delete(node)
    else if (event.type === 'stored' && event.record !== undefined)
      this.#stored(node, event.key, event.record)
  }

  #stored(node: NodeId, key: Key, record: ObjectRecord): void {
    const name = `${node} ${key}`
    if (isLasting(record)) this.#ending.delete(name)
    else this.#ending.add(name)
    const lease = this.of(node, key)
    if (lease !== undefined && !isLasting(record)) lease.keepUntil = 0
  }

  // A lease runs from the arrival of its request. The answer may come much later, after a slow disk
  // has read the copy. If the request arrives twice, the first arrival counts. The factor 0.9
  // allows for clock drift.
  #ask(name: string, { key, forMs }: { key: Key; forMs: Millis }, at: Millis): void {
    const leaseMs = Math.min(forMs, this.#leaseMs)
    if (!this.#asked.has(name))
      this.#asked.set(name, { key, leaseMs, keepUntil: at + 0.9 * leaseMs })
  }

  // Like the 0.9 above, the factor 1.1 allows for clock drift.
  #grant(node: NodeId, { key, leaseMs, keepUntil: promised }: LeaseRequest, at: Millis): void {
    const keepUntil = this.#ending.has(`${node} ${key}`) ? 0 : promised
    this.#leases
      .getOrInsertComputed(node, () => new Map())
      .set(key, { keepUntil, endsBy: at + 1.1 * leaseMs })
  }
}

/** Whether the record has a version that neither was deleted nor expires. */
function isLasting({ siblings }: ObjectRecord): boolean {
  return siblings.some(({ kind, expiresAt }) => kind === 'value' && expiresAt === undefined)
}
