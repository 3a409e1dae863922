// The lease on a node's copy of the catalog of classes. Once `deploy` returns, every node uses the
// new revision, although calls only read their node's copy. This core decides;
// ordered/classes/src/classes/catalog-lease.ts and the simulator carry out its effects.
//
// 1. A node uses its copy for LEASE_MS after it last began to check it. While it serves calls, it
//    renews this lease in the background. A call waits only if the lease has run out, as after a
//    restart, a pause or a partition, or if a peer has announced a later revision.
// 2. A deploy returns when all nodes have announced its revision, or else when every earlier lease
//    has run out.
//
// If the catalog cannot be read, a call fails, with two exceptions:
//
// - An always-writable class has to work without a majority, so its calls use the copy after a
//   short wait, the grace.
// - One lost Raft group must not stop the instances in all others. A node that reaches most nodes
//   and most groups would have heard of a deploy from them, so it uses its copy too. A paused node
//   hears nothing, so a pause as long as the lease ends this exception.

import { LruMap, type Millis } from '@halley/basics'
import type { Failure, NodeId } from '@halley/model'

/**
 * How long a lease lasts. That is also the longest that a node which is down delays a deploy. If
 * the catalog's group takes longer than this to elect a leader, calls wait for it.
 */
const LEASE_MS = 3_000
/** A deploy waits this much longer than a lease, because clocks run at slightly different rates. */
const DRIFT_MS = 100
const RENEW_MS = 1_000
/**
 * A node that has had no call for this long stops renewing, so that the catalog's group can
 * quiesce.
 */
const IDLE_MS = 30_000
/** How long the calls of always-writable classes wait for a check. */
const GRACE_MS = 1_000
/**
 * The most checks in a row for waiting calls. A check that takes longer than the lease proves
 * nothing, so it is repeated.
 */
const CHECKS = 3
/** A Kademlia bucket holds this many peers. A node that knows as many may not know all nodes. */
const BUCKET = 20

/**
 * A moment on both clocks. A lease needs both, because the monotonic clock stops while a machine is
 * suspended, and the wall clock can be set back.
 */
export interface LeaseTime {
  readonly steady: Millis
  readonly wall: Millis
}

/** A deploy that waits until its revision is in use everywhere. */
export interface Spreading {
  readonly revision: number
  readonly peers: readonly NodeId[]
}

type Timer =
  | { readonly of: 'renewal' | 'grace' | 'pulse' }
  | { readonly of: 'deploy'; readonly deploy: Spreading }

export type LeaseEffect =
  /**
   * Bring the copy up to date. Report a success to `renewed`, and then either outcome to `checked`.
   */
  | { readonly type: 'check'; readonly isForCalls: boolean }
  /** Pass the timer to `fired` after this time. */
  | { readonly type: 'timer'; readonly ms: Millis; readonly timer: Timer }
  /** The waiting calls of ordered or of always-writable classes use the copy now, or fail. */
  | {
      readonly type: 'release'
      readonly isOrdered: boolean
      readonly failure?: Failure | undefined
    }
  /** The deploy may return. */
  | { readonly type: 'spread'; readonly deploy: Spreading }

export interface LeaseInit {
  /** The revision of this node's copy. */
  readonly revision: () => number
  /** The other nodes that this one knows, and whether each is up. */
  readonly others: () => ReadonlyMap<NodeId, boolean>
  readonly emit: (effect: LeaseEffect) => void
}

export interface FailedCheck {
  readonly failure: Failure
  /** Whether most nodes were up after the failure, and most groups had a leader. */
  readonly reachesMost: boolean
}

export class Lease {
  readonly #init: LeaseInit
  #end: LeaseTime = { steady: Number.NEGATIVE_INFINITY, wall: Number.NEGATIVE_INFINITY }
  #usedAt = Number.NEGATIVE_INFINITY
  #isRenewing = false
  /** A peer's claim of a later revision. It stands until a check that began after it has ended. */
  #claim: { readonly revision: number; readonly at: Millis } | undefined
  /**
   * Set while the second exception in the header applies: the last check failed, but most of the
   * cluster is reachable. The timer `pulse` keeps extending `end`, so only a pause lets it pass.
   */
  #loss: { readonly pulse: Timer; readonly end: LeaseTime } | undefined
  /** How many checks in a row have begun for the calls that wait. 0 if none is in flight. */
  #checks = 0
  /** Set while calls of always-writable classes wait: the timer that ends their grace. */
  #grace: Timer | undefined
  /** The grace has ended without a check, so calls of always-writable classes do not wait again. */
  #isGraceOver = false
  /** The revision that each peer has announced last. */
  readonly #announced = new LruMap<NodeId, number>(4 * BUCKET)
  readonly #deploys = new Set<Spreading>()

  constructor(init: LeaseInit) {
    this.#init = init
  }

  /**
   * A call needs the copy. Returns whether the call must wait for a `release`. It never overtakes
   * waiting calls of its kind.
   */
  called(isOrdered: boolean, now: LeaseTime): boolean {
    this.#usedAt = now.steady
    if (!this.#isRenewing) this.#beginRenewing(now)
    // Calls of this kind are waiting already, so this one waits behind them. Otherwise it passes if
    // the lease holds, or if the exception for its kind applies (see the header).
    if (isOrdered ? this.#checks > 0 : this.#grace !== undefined) return true
    if (this.#isCurrent(now) || (isOrdered ? this.#mayDoWithout(now) : this.#isGraceOver))
      return false
    if (this.#checks === 0) this.#checkForCalls()
    if (isOrdered) return true
    this.#grace = { of: 'grace' }
    this.#init.emit({ type: 'timer', ms: GRACE_MS, timer: this.#grace })
    return true
  }

  /** A read of the catalog has succeeded, whoever asked for it. */
  renewed(began: LeaseTime): void {
    if (began.steady + LEASE_MS >= this.#end.steady) this.#end = endOf(began)
    if (this.#claim !== undefined && this.#claim.at <= began.steady) this.#claim = undefined
    this.#endExceptions()
  }

  /**
   * A `check` has ended. A failed background check fails no call: calls check for themselves once
   * the lease has run out.
   */
  checked(isForCalls: boolean, failed: FailedCheck | undefined, now: LeaseTime): void {
    if (failed?.reachesMost) this.#extendLoss(now)
    else if (failed !== undefined) this.#loss = undefined
    if (!isForCalls) this.#renewLater()
    else if (this.#mayDoWithout(now) || this.#isCurrent(now)) this.#release(undefined, now)
    else if (failed !== undefined) this.#release(failed.failure, now)
    else if (this.#checks < CHECKS) this.#checkForCalls()
    // An untrusted peer could keep announcing later revisions, so after the last check a valid
    // lease is enough.
    else this.#release(isBefore(now, this.#end) ? undefined : TOO_SLOW, now)
  }

  /** A peer has announced the revision of its copy. */
  heard(revision: number, from: NodeId | undefined, now: LeaseTime): void {
    if (from !== undefined) this.#announced.set(from, revision)
    for (const deploy of this.#deploys) if (this.#isEverywhere(deploy)) this.#spread(deploy)
    if (revision <= this.#init.revision()) return
    this.#claim = { revision, at: now.steady }
    this.#isGraceOver = false
  }

  /**
   * This node has stored a deploy. Returns what a later `spread` will name, or undefined if the
   * deploy may return at once.
   */
  deployed(): Spreading | undefined {
    const deploy = { revision: this.#init.revision(), peers: [...this.#init.others().keys()] }
    if (this.#isEverywhere(deploy)) return undefined
    this.#deploys.add(deploy)
    this.#init.emit({ type: 'timer', ms: LEASE_MS + DRIFT_MS, timer: { of: 'deploy', deploy } })
    return deploy
  }

  fired(timer: Timer, now: LeaseTime): void {
    if (timer.of === 'deploy') this.#spread(timer.deploy)
    else if (timer.of === 'renewal') this.#renew(now)
    else if (timer === this.#loss?.pulse && isBefore(now, this.#loss.end)) this.#extendLoss(now)
    // If the copy is known to be outdated and a majority is within reach, the grace lasts until the
    // check has ended.
    else if (timer === this.#grace && !(this.#isBehind && this.reachesMostNodes()))
      this.#endGrace(now)
  }

  reachesMostNodes(): boolean {
    const areUp = [true, ...this.#init.others().values()]
    return 2 * areUp.filter((isUp) => isUp).length > areUp.length
  }

  #isCurrent(now: LeaseTime): boolean {
    return isBefore(now, this.#end) && !this.#isBehind
  }

  get #isBehind(): boolean {
    return this.#claim !== undefined && this.#claim.revision > this.#init.revision()
  }

  /** Whether calls may use the copy without a lease, by the second exception in the header. */
  #mayDoWithout(now: LeaseTime): boolean {
    return this.#loss !== undefined && isBefore(now, this.#loss.end) && !this.#isBehind
  }

  #extendLoss(now: LeaseTime): void {
    this.#loss = { pulse: { of: 'pulse' }, end: endOf(now) }
    this.#init.emit({ type: 'timer', ms: RENEW_MS, timer: this.#loss.pulse })
  }

  #checkForCalls(): void {
    this.#checks++
    this.#init.emit({ type: 'check', isForCalls: true })
  }

  #release(failure: Failure | undefined, now: LeaseTime): void {
    this.#checks = 0
    this.#init.emit({ type: 'release', isOrdered: true, failure })
    if (this.#grace !== undefined) this.#endGrace(now)
  }

  #endGrace(now: LeaseTime): void {
    this.#grace = undefined
    this.#isGraceOver = !this.#isCurrent(now)
    this.#init.emit({ type: 'release', isOrdered: false })
  }

  #endExceptions(): void {
    this.#loss = undefined
    this.#isGraceOver = false
  }

  #beginRenewing(now: LeaseTime): void {
    this.#isRenewing = true
    // If the lease has run out, the call starts a check itself, so none is needed here.
    const isAging = isBefore(now, this.#end) && this.#end.steady - now.steady < LEASE_MS - RENEW_MS
    if (isAging) this.#renew(now)
    else this.#renewLater()
  }

  #renewLater(): void {
    this.#init.emit({ type: 'timer', ms: RENEW_MS, timer: { of: 'renewal' } })
  }

  #renew(now: LeaseTime): void {
    this.#isRenewing = now.steady - this.#usedAt < IDLE_MS
    if (this.#isRenewing) this.#init.emit({ type: 'check', isForCalls: false })
    else this.#endExceptions()
  }

  #isEverywhere({ revision, peers }: Spreading): boolean {
    return (
      peers.length < BUCKET && peers.every((peer) => (this.#announced.get(peer) ?? 0) >= revision)
    )
  }

  #spread(deploy: Spreading): void {
    if (this.#deploys.delete(deploy)) this.#init.emit({ type: 'spread', deploy })
  }
}

function endOf(began: LeaseTime): LeaseTime {
  return { steady: began.steady + LEASE_MS, wall: began.wall + LEASE_MS }
}

function isBefore({ steady, wall }: LeaseTime, end: LeaseTime): boolean {
  return steady < end.steady && wall < end.wall
}

const TOO_SLOW: Failure = {
  code: 'CLASS_UNAVAILABLE',
  message: 'the catalog of classes answers too slowly; nothing was done'
}
