// The crawler of `halley lab crawl`, which maps a live DHT. It asks a node for its routing table, continues with the nodes in it, and
// reports each one. A `Walker` supplies the protocol. The crawler is polite: it sends a node one request at a time, limits its rate, and
// identifies itself.
import { setTimeout } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import { sharedPrefixBits } from '@halley/membership'
import { defined } from '@halley/model'
import { countByBucket, type Runner } from '../rows.ts'

/** A node that the crawler has heard of. */
export interface Contact {
  readonly id: string
  readonly addresses: readonly string[]
}

export interface Visit {
  /** Milliseconds until the node's first reply. Undefined if it never replied. */
  readonly ms?: number
  /** The agent string that the node reports. */
  readonly agent?: string
  /** The nodes in its routing table, as far as it reveals them. */
  readonly contacts: readonly Contact[]
  readonly requests: number
  readonly timeouts: number
}

/** The protocol-specific part of a crawler. */
export interface Walker extends AsyncDisposable {
  /** Where the crawl begins. */
  readonly start: readonly Contact[]
  /** The name of the protocol, if it is negotiated with the first node that answers. */
  protocol?(): string | undefined
  /** A node's position in the key space. */
  positionOf(id: string): Uint8Array
  /** Never rejects. */
  visit(contact: Contact, signal: AbortSignal): Promise<Visit>
}

export interface CrawlOptions {
  /** The maximum number of nodes visited per second. */
  readonly rate: number
  /** The maximum number of nodes visited in total. */
  readonly limit: number
  /** Ends the crawl early. What was found until then is reported. */
  readonly stopEarly: AbortSignal
}

/** Concurrent visits, so that a slow node does not delay the others. */
const CONCURRENCY = 64
const POLL_MS = 50

interface CrawledNode {
  readonly number: number
  readonly contact: Contact
  /** The node's distance from the start of the crawl, in hops. */
  readonly depth: number
  visit?: Visit
}

/** Returns a runner that visits the nodes breadth first, with a row for each visit. At the end it adds a row for each routing table. */
export function crawlBy(walker: Walker, { rate, limit, stopEarly }: CrawlOptions): Runner {
  return async (_settings, _seed, recorder, signal) => {
    const found = new Map<string, CrawledNode>()
    const order: CrawledNode[] = []
    let isLimited = false
    const discover = (contact: Contact, depth: number): void => {
      if (found.has(contact.id)) return
      if (found.size >= limit) isLimited = true
      else {
        const one = { number: order.length, contact, depth }
        found.set(contact.id, one)
        order.push(one)
      }
    }
    for (const contact of walker.start) discover(contact, 0)
    const stopped = AbortSignal.any([signal, stopEarly])
    const running = new Set<Promise<void>>()
    const began = steadyMs()
    let visited = 0
    const visit = async (one: CrawledNode): Promise<void> => {
      const at = steadyMs() - began
      const result = await walker.visit(one.contact, stopped)
      // An aborted visit is not a timeout: the node might still have replied.
      if (stopped.aborted && result.ms === undefined) return
      one.visit = result
      for (const contact of result.contacts) discover(contact, one.depth + 1)
      const { ms, requests, timeouts } = result
      const { id, addresses } = one.contact
      const ok = ms !== undefined
      recorder.lookup({
        ...{ lookup: one.number, at, kind: 'lookup', from: 0, key: id, ok },
        ms: ms ?? steadyMs() - began - at,
        ...{ hops: one.depth, requests, timeouts, found: 0, wanted: 0, addresses },
        ...(!ok && { error: 'UNREACHABLE' })
      })
      recorder.progress(++visited / (order.length + 1))
    }
    for (let next = 0; !stopped.aborted; ) {
      const one = order[next]
      if (one === undefined && running.size === 0) break
      const isDue = steadyMs() - began >= (1_000 * next) / rate
      if (one === undefined || !isDue || running.size >= CONCURRENCY)
        await setTimeout(POLL_MS, undefined, { signal: stopped }).catch(() => {})
      else {
        const work = visit(one).finally(() => running.delete(work))
        running.add(work)
        next++
      }
    }
    await Promise.all(running)
    signal.throwIfAborted()
    if (isLimited) recorder.warn?.(`the crawl ended at its limit of ${limit} nodes; the network has more`)
    if (visited < order.length)
      recorder.warn?.(`the crawl was stopped after ${visited} of the ${order.length} nodes known by then`)
    const isUnreachable = ({ id }: Contact): boolean => {
      const visit = found.get(id)?.visit
      return visit !== undefined && visit.ms === undefined
    }
    for (const { number, contact, visit } of order) {
      if (visit?.ms === undefined) continue
      const own = walker.positionOf(contact.id)
      const table = countByBucket(
        visit.contacts,
        ({ id }) => sharedPrefixBits(own, walker.positionOf(id)),
        isUnreachable
      )
      // Only the node itself knows its traffic.
      const unknown = { served: Number.NaN, sentBytes: Number.NaN, receivedBytes: Number.NaN }
      const { id, addresses } = contact
      recorder.node({ node: number, id, ...unknown, ...table, addresses, ...defined({ agent: visit.agent }) })
    }
  }
}
