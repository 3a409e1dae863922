// Anti-entropy: one exchange with another home, that is, another replica of the same keys (Dynamo,
// section 4.7). The two compare their Merkle trees to find the keys whose copies differ, and then
// each gives the other what it lacks.
//
//   compare   the sums of regions, descending into those that differ until few keys are left
//   list      the keys in those regions, with the digests of their copies, on both sides
//   transfer  read the peer's copy, merge it into the local one, and send back what the peer lacks
//
// A region is a part of the key space, and its sum is the hash and the number of the copies in it
// (replica/hash-tree.ts).
//
// A node that lacks many copies fetches them itself, from one home at a time, so that each arrives
// once. It says so in its answer to a comparison, and is then sent none that it lacks.
//
// The three steps run concurrently, as the throttle allows. Nothing is remembered of an exchange
// that fails: the next one finds what still differs. One that stops at its limits leaves its
// `Rest`, with which the next one begins. Otherwise copies that cannot be transferred would use up
// the limits every time, and hide all differences behind them.

import { defined } from '@halley/basics'
import {
  type Bits64,
  compareBits64,
  digestOf,
  inRegion,
  type Key,
  LISTED_KEYS,
  type NodeId,
  positionOf,
  type Region,
  regionStart
} from '@halley/model'
import type { ListedKey, Listing, Page } from '../effects.ts'
import type { BackgroundParts } from '../parts.ts'
import type { Copy } from '../replica/copy.ts'
import { partsOf, type Sum, sameSum } from '../replica/hash-tree.ts'
import type { Inbound } from './inbound.ts'
import { bytesOf, compareSums, listKeys } from './queries.ts'

/** What to compare: the copies with N = `n` in regions that both nodes are homes of. */
export interface ExchangePlan {
  readonly peer: NodeId
  readonly n: number
  readonly regions: readonly Region[]
  /** If several plans of a round were joined into this one: the original plans. */
  readonly parts?: readonly ExchangePlan[]
}

/** What an exchange has yet to compare and list. */
export interface Rest {
  /** Regions whose sums are still to be compared. It is a stack, so the descent is depth first. */
  readonly toCompare: readonly Region[]
  readonly toList: readonly Region[]
  readonly nextPages: readonly NextPage[]
}

/** The rest of a listing that took more than one page. */
interface NextPage {
  readonly regions: readonly Region[]
  readonly after: Key
}

/** How an exchange ended. */
export interface ExchangeEnd {
  /** The peer was lost, or did not answer as it should. */
  readonly hasFailed: boolean
  /** The sums differed. */
  readonly hasDiffered: boolean
  /** Keys whose copies differed. */
  readonly differing: number
  /** Copies from which this node learned something. */
  readonly learned: number
  /** Keys whose transfer failed. */
  readonly stuck: number
  /** Comparisons and listings. */
  readonly rpcs: number
  /** Set if the exchange stopped at MAX_RPCS or MAX_KEYS, so that differences may remain. */
  readonly rest?: Rest | undefined
  /** This node has ended it early, so it says nothing about the peer. */
  readonly isCancelled?: boolean
}

export interface ExchangeInit extends BackgroundParts {
  readonly inbound: Inbound
  /** The peer has said that it fetches the copies that it lacks. */
  readonly peerFetches: () => void
  /** Makes both copies equal, and then calls `done`, once. */
  readonly transfer: (difference: Difference, done: (outcome: Transfer) => void) => void
  readonly over: (end: ExchangeEnd) => void
}

/**
 * The result of transferring one key: this node learned something, only the peer did, neither did,
 * or it failed.
 */
export type Transfer = 'learned' | 'given' | 'nothing' | 'failed'

/**
 * A region with at most this many keys on both sides is listed, which costs less than the sums of
 * its parts.
 */
const FEW_KEYS = 8

/** The maximum number of regions in one RPC. */
const REGIONS_PER_BATCH = 64

/** From this many copies, a transfer is a bulk transfer: a node is being filled. */
export const BULK_KEYS = 128

/** The limits of one exchange. A peer that lies about its sums costs no more than that. */
const MAX_RPCS = 4_096
const MAX_KEYS = 16_384

export class Exchange {
  readonly plan: ExchangePlan
  readonly #init: ExchangeInit
  readonly #toCompare: Region[]
  readonly #toList: Region[]
  readonly #nextPages: NextPage[]
  /** Whether the rest of the last exchange is done, and the plan itself has begun. */
  #hasBegunPlan = false
  readonly #toTransfer: Difference[] = []
  /** Keys that another node may be sending (inbound.ts). They come last. */
  readonly #postponed: Difference[] = []
  #peerFetches = false
  #pendingRpcs = 0
  #transferring = 0
  #rpcs = 0
  #hasDiffered = false
  #differing = 0
  #learned = 0
  #stuck = 0
  #hasFailed = false
  #isCancelled = false
  #isOver = false

  constructor(plan: ExchangePlan, init: ExchangeInit, rest?: Rest) {
    this.plan = plan
    this.#init = init
    this.#toCompare = [...(rest?.toCompare ?? [])]
    this.#toList = [...(rest?.toList ?? [])]
    this.#nextPages = [...(rest?.nextPages ?? [])]
  }

  /** Starts as much work as the throttle allows. To be called again when it opens. */
  advance(): void {
    if (!this.#hasBegunPlan && this.#isIdle && !this.#hasRegions && this.#transfers.length === 0) {
      this.#hasBegunPlan = true
      this.#toCompare.push(...this.plan.regions.toReversed())
    }
    for (let hasBegun = true; hasBegun && !this.#isOver && this.#hasWork;)
      hasBegun = this.#beginNext()
    if (!this.#isOver && this.#isIdle && !this.#hasWork) this.#end()
  }

  /** Starts no further work. The exchange ends as soon as nothing is in flight. */
  cancel(): void {
    this.#isCancelled = true
    this.advance()
  }

  get #isIdle(): boolean {
    return this.#pendingRpcs === 0 && this.#transferring === 0
  }

  get #isAtLimit(): boolean {
    return this.#rpcs >= MAX_RPCS || this.#differing >= MAX_KEYS
  }

  get #hasWork(): boolean {
    if (this.#hasFailed || this.#isCancelled) return false
    return this.#mayAsk || this.#transfers.length > 0
  }

  /**
   * The queue that the next transfer is taken from. The postponed keys get their turn only when no
   * other key is waiting, and none can still be found.
   */
  get #transfers(): Difference[] {
    const hasFoundAll = this.#pendingRpcs === 0 && (this.#isAtLimit || !this.#hasRegions)
    return hasFoundAll && this.#toTransfer.length === 0 ? this.#postponed : this.#toTransfer
  }

  /**
   * Keys are looked for only as far ahead as the transfers need: one page, and two round trips of
   * the throttle's window (../window.ts). Each RPC in flight counts as a full page of keys.
   */
  get #mayAsk(): boolean {
    const ahead = this.#toTransfer.length + this.#pendingRpcs * LISTED_KEYS
    return (
      this.#hasRegions && !this.#isAtLimit && ahead < LISTED_KEYS + 2 * this.#init.throttle.window
    )
  }

  get #hasRegions(): boolean {
    return this.#nextPages.length > 0 || this.#toList.length > 0 || this.#toCompare.length > 0
  }

  /** Returns false if the throttle has no room. */
  #beginNext(): boolean {
    const { throttle, inbound } = this.#init
    if (this.#mayAsk && throttle.begin()) {
      this.#ask()
      return true
    }
    const queue = this.#transfers
    const [next] = queue
    if (next === undefined) return false
    if (queue !== this.#postponed && this.#isBulkFetch(next) && inbound.isExpected(next.key)) {
      this.#postponed.push(queue.shift() as Difference)
      return true
    }
    const ended = throttle.beginCopy(next.bytes)
    if (ended === undefined) return false
    queue.shift()
    this.#transferring++
    if (queue === this.#postponed) this.#transferUnlessArrived(next, ended)
    else this.#transfer(next, ended)
    return true
  }

  /** Whether this node lacks the copy, and so many keys differ that it is probably being filled. */
  #isBulkFetch({ here }: Difference): boolean {
    return here === undefined && this.#differing >= BULK_KEYS
  }

  /**
   * Sends the next RPC. A listing that has begun is continued first. A new one waits until it has a
   * full batch of regions, or nothing is left to compare.
   */
  #ask(): void {
    const page = this.#nextPages.shift()
    const isTimeToList =
      this.#toList.length >= REGIONS_PER_BATCH ||
      (this.#toList.length > 0 && this.#toCompare.length === 0)
    if (page !== undefined) this.#list(page.regions, page.after)
    else if (isTimeToList) this.#list(this.#toList.splice(0, REGIONS_PER_BATCH).sort(byPosition))
    else this.#compare(this.#toCompare.splice(-REGIONS_PER_BATCH).reverse())
  }

  #compare(regions: readonly Region[]): void {
    this.#beginRpc()
    const { peer, n } = this.plan
    this.#init.counts.add('sumsCompared', regions.length)
    compareSums(this.#init, peer, { n, regions }, (parts, fetches) => {
      if (fetches) {
        this.#peerFetches = true
        this.#init.peerFetches()
      }
      if (parts?.length !== regions.length) this.#hasFailed = true
      else
        for (const [at, region] of regions.entries())
          this.#descend(region, parts[at] as readonly Sum[])
      this.#endRpc()
    })
  }

  /**
   * Compares the peer's sums of a region's parts with this node's, and queues the parts that
   * differ.
   */
  #descend(region: Region, theirs: readonly Sum[]): void {
    // The peer sends no sums for a region that is equal on both sides.
    if (theirs.length === 0) return
    this.#hasDiffered = true
    const parts = partsOf(region)
    // The smallest regions have no parts, and can only be listed.
    if (parts.length === 0) {
      this.#toList.push(region)
      return
    }
    if (theirs.length !== parts.length) {
      this.#hasFailed = true
      return
    }
    for (const [at, part] of parts.entries()) {
      const here = this.#init.trees.tree(this.plan.n).sum(part)
      const there = theirs[at] as Sum
      if (sameSum(here, there) || (there.count === 0 && this.#peerFetches)) continue
      // If one side has nothing, all keys differ. Many are still divided, so that several listings
      // can run at a time.
      const isOneSided = here.count === 0 || there.count === 0
      const isSmall = Math.max(here.count, there.count) <= (isOneSided ? BULK_KEYS : FEW_KEYS)
      if (isSmall || partsOf(part).length === 0) this.#toList.push(part)
      else this.#toCompare.push(part)
    }
  }

  #list(regions: readonly Region[], after?: Key): void {
    this.#beginRpc()
    const { peer, n } = this.plan
    const listing: Listing = { n, regions, max: LISTED_KEYS, ...defined({ after }) }
    listKeys(this.#init, peer, listing, (there) => {
      if (there === undefined) return this.#listed(regions, undefined)
      this.#init.counts.add('keysCompared', there.keys.length)
      this.#init.listings.ask(listing, (here) =>
        this.#listed(regions, comparePages(here, there, regions, after))
      )
    })
  }

  /** @param compared undefined if the peer has sent no valid page */
  #listed(regions: readonly Region[], compared: ComparedPages | undefined): void {
    if (compared === undefined) this.#hasFailed = true
    else {
      // Keys that only this node has are left to a peer that fetches them itself.
      const differences = compared.differences.filter(
        ({ there }) => there !== undefined || !this.#peerFetches
      )
      this.#differing += differences.length
      this.#toTransfer.push(...differences)
      if (compared.after !== undefined) this.#nextPages.push({ regions, after: compared.after })
    }
    this.#endRpc()
  }

  /**
   * Transfers a postponed key, unless this node has received the peer's version of it meanwhile.
   */
  #transferUnlessArrived(difference: Difference, ended: () => void): void {
    const { key, there } = difference
    const transfer = (): void => this.#transfer(difference, ended)
    const onCopy = ({ record }: Copy): void => {
      if (compareBits64(digestOf(key, record), there as Bits64) !== 0) return transfer()
      this.#learned++
      this.#endTransfer(ended)
    }
    this.#init.replica.read(key, { onCopy, refused: transfer })
  }

  /** @param ended frees the place in the throttle */
  #transfer(difference: Difference, ended: () => void): void {
    const { inbound } = this.#init
    if (this.#isBulkFetch(difference)) inbound.fetchBegan(difference.key)
    this.#init.transfer(difference, (outcome) => {
      inbound.fetchEnded(difference.key)
      this.#init.counts.add(outcome === 'failed' ? 'transfersFailed' : 'transfers')
      if (outcome === 'learned') this.#learned++
      if (outcome === 'failed') this.#stuck++
      if (outcome === 'failed' && this.#init.isDown(this.plan.peer)) this.#hasFailed = true
      this.#endTransfer(ended)
    })
  }

  #endTransfer(ended: () => void): void {
    this.#transferring--
    ended()
    this.advance()
  }

  #beginRpc(): void {
    this.#pendingRpcs++
    this.#rpcs++
  }

  #endRpc(): void {
    this.#pendingRpcs--
    this.#init.throttle.ended()
    this.advance()
  }

  #end(): void {
    this.#isOver = true
    const rest = { toCompare: this.#toCompare, toList: this.#toList, nextPages: this.#nextPages }
    this.#init.over({
      hasFailed: this.#hasFailed,
      hasDiffered: this.#hasDiffered,
      differing: this.#differing,
      learned: this.#learned,
      stuck: this.#stuck,
      rpcs: this.#rpcs,
      rest: this.#isAtLimit && !this.#hasFailed ? rest : undefined,
      isCancelled: this.#isCancelled
    })
  }
}

function byPosition(a: Region, b: Region): number {
  return regionStart(a) - regionStart(b)
}

/** A key whose copies differ, with the digest of each side that has it. */
export interface Difference {
  readonly key: Key
  readonly here?: Bits64
  readonly there?: Bits64
  /** Of both copies together. Infinity if the peer has not listed sizes. */
  readonly bytes: number
}

interface ComparedPages {
  readonly differences: readonly Difference[]
  /** After which key the next pages begin. Undefined if these were the last. */
  readonly after: Key | undefined
}

/**
 * Compares one page of each side, both of the same regions. A page that is not the last says
 * nothing about the keys after its end. So the pages are compared up to where the shorter one ends,
 * and the next pages begin there.
 *
 * Returns undefined if the peer's page is not what was asked for, which ends the exchange.
 */
function comparePages(
  here: Page,
  there: Page,
  regions: readonly Region[],
  after?: Key
): ComparedPages | undefined {
  const theirs = there.keys.map((listed) => ({ ...listed, position: positionOf(listed.key) }))
  if (!isInOrder(theirs, regions, after)) return undefined
  const end = endOf(here, there)
  const isPastEnd = (position: Bits64): boolean =>
    end !== undefined && compareBits64(position, end.position) > 0
  const ours = new Map(here.keys.map((listed) => [listed.key, listed]))
  const differences: Difference[] = []
  for (const listed of theirs) {
    const { key, digest, position } = listed
    if (isPastEnd(position)) continue
    const own = ours.get(key)
    ours.delete(key)
    if (own === undefined) differences.push({ key, there: digest, bytes: bytesOf(listed) })
    else if (compareBits64(own.digest, digest) !== 0)
      differences.push({
        key,
        here: own.digest,
        there: digest,
        bytes: bytesOf(own) + bytesOf(listed)
      })
  }
  for (const [key, own] of ours)
    if (!isPastEnd(positionOf(key)))
      differences.push({ key, here: own.digest, bytes: bytesOf(own) })
  return { differences, after: end?.key }
}

interface PositionedKey extends ListedKey {
  readonly position: Bits64
}

/** Whether all keys lie in the regions, are in order, and come after `after`. */
function isInOrder(
  keys: readonly PositionedKey[],
  regions: readonly Region[],
  after?: Key
): boolean {
  if (after !== undefined && keys.at(-1)?.key === after) return false
  let before = after === undefined ? undefined : positionOf(after)
  for (const { position } of keys) {
    if (before !== undefined && compareBits64(before, position) > 0) return false
    if (!regions.some((region) => inRegion(region, position))) return false
    before = position
  }
  return true
}

/** Where the shorter page ends. Undefined if both are the last. */
function endOf(here: Page, there: Page): { key: Key; position: Bits64 } | undefined {
  const [first, second] = [here.more, there.more]
    .filter((key) => key !== undefined)
    .map((key) => ({ key, position: positionOf(key) }))
  if (first === undefined || second === undefined) return first
  return compareBits64(first.position, second.position) <= 0 ? first : second
}
