// The crawler of `halley lab crawl`, which maps a live DHT. It visits an address, reads the routing
// table of the node that answers there, and continues with the addresses in that table. It only
// records what it observes: census.ts draws the conclusions.
import { setMaxListeners } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import { rounded } from '../rows.ts'
import { readRoutingTable } from './table.ts'
import type { Contact, Failure, Link, Traffic, Walker } from './walker.ts'

export interface CrawlOptions {
  /** The maximum number of visits per second. */
  readonly rate: number
  /** The maximum number of nodes visited in total. */
  readonly limit: number
  /** Ends the crawl early. What was found until then is reported. */
  readonly stopEarly: AbortSignal
  /** Called as soon as a visit has ended. What it throws ends the crawl. */
  readonly record?: (visit: Visit) => void
}

/** A line of visits.jsonl. */
export interface Visit extends Readonly<Traffic> {
  /** Milliseconds since the start of the crawl. */
  readonly at: number
  readonly address: string
  /** The id under which the address was listed, and the id that answered there. */
  readonly expected?: string | undefined
  readonly id?: string
  /**
   * `READ`: the whole table was read. `ANSWERED`: the node has answered, but its table was not
   * read, because another visit reads it or because the crawl has reached its limit.
   */
  readonly outcome: 'READ' | 'ANSWERED' | Failure['outcome']
  readonly detail?: string
  /** The crawl had reached its limit, and so does not count the node that answered. */
  readonly isBeyondLimit?: true
  /** Milliseconds until the first reply, or else until the failure. */
  readonly ms: number
  readonly agent?: string | undefined
  /** The ids in its routing table, as far as that was read. */
  readonly neighbors?: readonly string[]
}

/** A node that the crawler has heard of. */
export interface FoundNode {
  readonly id: string
  /** The number of routing tables through which it was found, counted from the start addresses. */
  readonly hops: number
  readonly addresses: string[]
}

export interface Observations {
  readonly nodes: ReadonlyMap<string, FoundNode>
  readonly visits: readonly Visit[]
  /** Whether nodes were left out because of the limit. */
  readonly isLimited: boolean
}

/** An address to visit, with the id under which it was listed. */
interface Lead {
  readonly address: string
  readonly id?: string | undefined
  readonly hops: number
  /** Set for a second visit if the first one has timed out. The second then gives up sooner. */
  readonly wasSilent?: boolean
}

/**
 * This many visits may always be in flight. More begin only if the machine has CPU and sockets to
 * spare.
 */
const ASSURED_VISITS = 128
/**
 * If the event loop lags by more than this, the crawler is short of CPU. Further visits would time
 * out, and make live nodes look dead.
 */
const MAX_LAG_MS = 200
const POLL_MS = 50
/**
 * A node's addresses beyond this number are ignored, so that one false entry cannot keep the
 * crawler busy.
 */
const MAX_ADDRESSES = 64
/** Outcomes that a second visit would not change. */
const FINAL: readonly Visit['outcome'][] = [
  'READ',
  'ANSWERED',
  'NO_ROUTE',
  'NO_PROTOCOL',
  'NO_ENTRIES',
  'TABLE_TOO_LARGE'
]

/** One crawl. It visits the addresses breadth first, and then retries each failed visit once. */
export class Crawl implements Observations {
  readonly nodes = new Map<string, FoundNode>()
  readonly visits: Visit[] = []
  isLimited = false
  readonly #walker: Walker
  readonly #options: CrawlOptions
  readonly #began = steadyMs()
  /** The queues of first and of second visits. */
  readonly #leads: Lead[] = []
  readonly #failed: Lead[] = []
  /** The addresses that have had a first visit, or will get none. */
  readonly #tried = new Set<string>()
  /** The nodes whose table has been read, or is being read. */
  readonly #read = new Set<string>()

  constructor(walker: Walker, options: CrawlOptions) {
    this.#walker = walker
    this.#options = options
    setMaxListeners(0, options.stopEarly)
    for (const { address, id } of walker.start)
      if (id === undefined) this.#follow({ address, hops: 0 })
      else this.#discover({ id, addresses: [address] }, 0)
  }

  async run(progress: (share: number) => void): Promise<void> {
    const { rate, stopEarly } = this.#options
    const running = new Set<Promise<unknown>>()
    const errors: unknown[] = []
    let firstVisits = 0
    let secondVisits = 0
    let dueAt = steadyMs()
    let pollEndsAt = dueAt
    while (!stopEarly.aborted && errors.length === 0) {
      const isFirst = firstVisits < this.#leads.length
      const lead = isFirst ? this.#leads[firstVisits] : this.#failed[secondVisits]
      if (lead === undefined && running.size === 0) break
      if (lead === undefined || steadyMs() < dueAt || !this.#hasRoom(running.size, pollEndsAt)) {
        progress(
          (firstVisits - running.size + secondVisits) / (this.#leads.length + this.#failed.length)
        )
        pollEndsAt = steadyMs() + POLL_MS
        await setTimeout(POLL_MS)
        continue
      }
      if (isFirst) firstVisits++
      else secondVisits++
      // A lead is skipped if its address was visited while it waited, or its node was read at
      // another address.
      if (isFirst && (this.#tried.has(lead.address) || this.#read.has(lead.id ?? ''))) continue
      this.#tried.add(lead.address)
      // The next visit is due one interval later. Time in which the crawler was idle is not made up
      // for by a burst of visits.
      dueAt = Math.max(dueAt, steadyMs() - POLL_MS) + 1_000 / rate
      const work = this.#visit(lead)
        .then((visit) => {
          this.#record(visit)
          const wasSilent = visit.id === undefined && visit.timeouts > 0
          if (isFirst && !FINAL.includes(visit.outcome)) this.#failed.push({ ...lead, wasSilent })
        })
        .catch((error) => errors.push(error))
        .finally(() => running.delete(work))
      running.add(work)
    }
    await Promise.all(running)
    if (errors.length > 0) throw errors[0]
  }

  /**
   * Whether another visit may begin. There is no fixed maximum: a visit to a dead address waits for
   * seconds and costs next to nothing, so a maximum would keep the crawl below its rate.
   */
  #hasRoom(inFlight: number, pollEndsAt: number): boolean {
    if (inFlight < ASSURED_VISITS) return true
    const lagMs = steadyMs() - pollEndsAt
    return lagMs < MAX_LAG_MS && (this.#walker.hasSpareSockets?.() ?? true)
  }

  #record(visit: Visit): void {
    this.visits.push(visit)
    this.#options.record?.(visit)
  }

  get #now(): number {
    return rounded(steadyMs() - this.#began)
  }

  /**
   * Records a node, and queues its new addresses. Returns undefined if the node is new and the
   * crawl has reached its limit.
   */
  #discover({ id, addresses }: Contact, hops: number): FoundNode | undefined {
    if (!this.nodes.has(id) && this.nodes.size >= this.#options.limit) {
      this.isLimited = true
      return undefined
    }
    const node = this.nodes.get(id) ?? { id, hops, addresses: [] }
    this.nodes.set(id, node)
    for (const address of addresses) {
      if (node.addresses.includes(address) || node.addresses.length >= MAX_ADDRESSES) continue
      node.addresses.push(address)
      this.#follow({ address, id, hops })
    }
    return node
  }

  /** Queues an address for a visit. If it cannot be dialled, records the reason at once. */
  #follow(lead: Lead): void {
    const { address, id: expected } = lead
    if (this.#tried.has(address)) return
    const outcome = this.#walker.obstacleTo(address)
    if (outcome === undefined) this.#leads.push(lead)
    else {
      this.#tried.add(address)
      this.#record({ at: this.#now, address, expected, outcome, ms: 0, requests: 0, timeouts: 0 })
    }
  }

  async #visit(lead: Lead): Promise<Visit> {
    const { stopEarly } = this.#options
    const at = this.#now
    const traffic = { requests: 0, timeouts: 0 }
    const link = await this.#walker.open(lead.address, traffic, stopEarly, lead.wasSilent)
    const seen =
      'outcome' in link
        ? { ...link, ms: rounded(this.#now - at) }
        : {
            id: link.id,
            agent: link.agent,
            ms: rounded(link.ms),
            ...(await this.#readTable(link, lead).finally(link.close))
          }
    // An aborted visit is not a timeout: the node might still have replied.
    const outcome = stopEarly.aborted && !FINAL.includes(seen.outcome) ? 'STOPPED' : seen.outcome
    return { at, address: lead.address, expected: lead.id, ...traffic, ...seen, outcome }
  }

  async #readTable(
    link: Link,
    { address, hops }: Lead
  ): Promise<Pick<Visit, 'outcome' | 'detail' | 'neighbors' | 'isBeyondLimit'>> {
    const { id } = link
    if (this.#discover({ id, addresses: [address] }, hops) === undefined)
      return { outcome: 'ANSWERED', isBeyondLimit: true }
    if (this.#read.has(id)) return { outcome: 'ANSWERED' }
    this.#read.add(id)
    const { contacts, failure } = await readRoutingTable(link, this.#walker.positionOf)
    if (failure !== undefined) this.#read.delete(id)
    // The id is taken from the known node, so that all tables share one string for it. That saves
    // most of their memory.
    const neighbors = contacts.map((contact) => (this.#discover(contact, hops + 1) ?? contact).id)
    // An empty table proves nothing if the protocol's nodes may withhold their entries.
    const mayBeHidden = neighbors.length === 0 && this.#walker.withholding !== undefined
    return { outcome: mayBeHidden ? 'NO_ENTRIES' : 'READ', ...failure, neighbors }
  }
}
