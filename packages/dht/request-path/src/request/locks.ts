// Per-key locks that keep two coordinators that are both up from deciding about one object at the
// same time. Each node has a lock for each key, and can lend it to a peer. One node holds a lock at
// a time, for any number of its turns (executions of events).
//
//   - A coordinator holds its own lock during every turn that may write. Its turns can share the
//     lock, because the objects core runs them one at a time. A batch of imports does not
//     queue there, so it shares its locks with no turn.
//   - If the request has conditions, or another node has refused it, the coordinator first borrows
//     the lock of the first node of the key's list that is up. So that node still orders these
//     requests, although it does not serve them.
//   - A lender or a holder that does not answer a ping is passed over, like any node that is down.
//     Then two nodes may write.
//   - On an open network, a stranger (a borrower that is neither a replica of the key nor allowed
//     to export) may keep others waiting only briefly.
//
// Locks are taken in the order of the list, so no two nodes wait for each other.
import {
  type Deadline,
  Deadlines,
  LruMap,
  type Millis,
  type Rate,
  TokenBucket,
  TransitMap
} from '@halley/basics'
import {
  type Failure,
  type Key,
  type Message,
  type MessageId,
  mayExport,
  type NodeId,
  type PeerRules
} from '@halley/model'
import { isAmongFirst, type Replication, type ReplicationOptions } from '@halley/replication'
import type { Parts } from '../parts.ts'

export interface LocksInit extends Pick<Parts, 'self' | 'isDown' | 'now' | 'send'> {
  readonly options: PeerRules &
    Pick<
      ReplicationOptions,
      'quorum' | 'replicaTimeoutMs' | 'coordinatorTimeoutMs' | 'requestTimeoutMs'
    >
  readonly replication: Pick<Replication, 'shared' | 'nodesOf'>
}

/** Why a turn borrows a lock: its request has conditions, or another node has declined it. */
export type Need = 'conditions' | 'refused'

/** A request for a lock: from a turn of this node, or from a peer's `lock` message. */
interface Claim {
  readonly node: NodeId
  readonly id: number
  readonly granted: () => void
  /** While it is granted, the other claims of its node wait too. */
  readonly isExclusive?: true
  /** Present for a stranger: how long it may still keep others waiting (see WAITING). */
  readonly allowance?: TokenBucket | undefined
}

interface Lock {
  readonly key: Key
  holder: NodeId
  allowance?: Claim['allowance']
  isExclusive?: Claim['isExclusive']
  /** The ids of the holder's claims. */
  ids: Set<number>
  /** The end of the holder's lease. After it, the lock passes to the next claim. */
  until: Millis
  waiting: Claim[]
  /** A check of the lock is scheduled (`tick`). */
  isWatched: boolean
  isPinging: boolean
}

/** The locks that a turn holds, or waits for. */
interface Held {
  readonly key: Key
  readonly need: Need | undefined
  loan?: { readonly from: NodeId; readonly id: MessageId }
  /**
   * For a request with conditions: the latest time to begin the write, because the lender takes its
   * lock back soon after.
   */
  writesUntil?: Millis
}

/** How often a lock that is lent or awaited is checked. */
const CHECK_MS = 250

/**
 * The share of a lease within which a borrower may begin to write. The rest is for the messages and
 * the write.
 */
const USABLE_LEASE = 0.8

/** A peer's claim is refused if the lock has this many already. */
const CLAIMS = 4_096

/** Keys whose last loan is remembered. */
const LENT_KEYS = 10_000

/**
 * The milliseconds for which a stranger may keep others waiting, over all keys. A stranger that has
 * used them up is lent no lock.
 */
const WAITING: Rate = { size: 3_000, gain: 10, everyMs: 1_000 }
const STRANGERS = 256

const NOT_LENT: Failure = {
  code: 'BUSY',
  message: 'this node does not lend you its lock of the key now'
}

export class Locks {
  readonly #init: LocksInit
  readonly #locks = new TransitMap<Key, Lock>()
  readonly #turns = new TransitMap<number, Held>()
  /**
   * For each key: when its lock last came back from a peer, and the first turn that has read the
   * object since (`followsAnother`).
   */
  readonly #returned = new LruMap<Key, { readonly at: Millis; firstTurn?: number }>(LENT_KEYS)
  readonly #allowances = new LruMap<NodeId, TokenBucket>(STRANGERS)
  readonly #checks = new Deadlines<Lock>()

  constructor(init: LocksInit) {
    this.#init = init
  }

  // ── for this node's turns ──

  /**
   * Takes the turn's locks, then calls `done`. The caller must call `release`.
   * @param done gets the node that has to decide instead, if the request has conditions and that
   *   node lends no lock
   */
  acquire(turn: number, key: Key, need: Need | undefined, done: (decider?: NodeId) => void): void {
    const { self, replication, now } = this.#init
    const held: Held = { key, need }
    this.#turns.set(turn, held)
    const takeOwn = (): void => this.#claim(key, { node: self, id: turn, granted: done })
    if (need === undefined) return takeOwn()
    replication.nodesOf(key, now(), (list) => {
      const earlier = list.includes(self) ? list.slice(0, list.indexOf(self)) : list
      this.#borrow(held, earlier, need, (decider) =>
        decider === undefined || need === 'refused' ? takeOwn() : done(decider)
      )
    })
  }

  /** Takes this node's lock for one turn alone. Returns false if the lock is in use. */
  acquireAlone(turn: number, key: Key): boolean {
    if (this.#locks.has(key)) return false
    this.#turns.set(turn, { key, need: undefined })
    this.#claim(key, { node: this.#init.self, id: turn, granted: () => {}, isExclusive: true })
    return true
  }

  /** The turn is about to write. Returns false if it has lost its lock. */
  renew(turn: number): boolean {
    const held = this.#turns.get(turn)
    if (held === undefined) return true
    if (this.#init.now() > (held.writesUntil ?? Number.POSITIVE_INFINITY)) return false
    const lock = this.#locks.get(held.key)
    if (lock?.holder !== this.#init.self || !lock.ids.has(turn)) return false
    lock.until = this.#leaseEnd
    return true
  }

  /**
   * Whether the turn has to read all homes, because another node may have coordinated the key just
   * before it. That node's write need not be in this node's copy yet. Of the turns without
   * conditions, only the first reads all homes: such reads are slow, and on a busy key they would
   * cause more loans.
   */
  followsAnother(turn: number): boolean {
    const held = this.#turns.get(turn)
    if (held === undefined) return false
    if (held.loan !== undefined) return true
    const { now, options } = this.#init
    const returned = this.#returned.get(held.key)
    if (returned === undefined || now() - returned.at >= options.requestTimeoutMs) return false
    returned.firstTurn ??= turn
    return returned.firstTurn === turn || held.need === 'conditions'
  }

  release(turn: number): void {
    const held = this.#turns.get(turn)
    if (held === undefined) return
    this.#turns.delete(turn)
    this.#giveBack(held)
    this.#withdraw(held.key, this.#init.self, turn)
  }

  /** Borrows the lock of the first earlier node that answers. `done` gets that node if it refuses.
   * @param earlier the nodes that precede this one in the key's list */
  #borrow(
    held: Held,
    earlier: readonly NodeId[],
    need: Need,
    done: (decider?: NodeId) => void
  ): void {
    const { replication, options, isDown, now } = this.#init
    const lender = earlier.find((node) => !isDown(node))
    if (lender === undefined) return done()
    const message = (id: MessageId): Message => {
      held.loan = { from: lender, id }
      return { type: 'lock', id, key: held.key }
    }
    replication.shared.rpcs.ask(lender, now() + options.requestTimeoutMs, message, {
      answered: ({ type }) => {
        if (type !== 'confirmed') return done(lender)
        if (need === 'conditions')
          held.writesUntil = now() + USABLE_LEASE * options.coordinatorTimeoutMs
        done()
      },
      unanswered: () => {
        this.#giveBack(held)
        this.#borrow(held, earlier.slice(earlier.indexOf(lender) + 1), need, done)
      }
    })
    // The lender may take long to answer. If the ping times out, the lender is suspected, and that
    // ends the wait (Rpcs.silent). Later lenders that are known to be slow are pinged now too, so
    // that they do not take a second each.
    for (const node of earlier)
      if (node === lender || (!isDown(node) && replication.shared.rpcs.isSlow(node)))
        this.#ping(node, () => {})
  }

  #giveBack(held: Held): void {
    const { key, loan } = held
    delete held.loan
    if (loan !== undefined) this.#init.send(loan.from, { type: 'unlock', id: loan.id, key })
  }

  #ping(node: NodeId, done: (isUp: boolean) => void): void {
    const { replication, options, now } = this.#init
    const until = now() + options.replicaTimeoutMs
    replication.shared.rpcs.query(node, until, { type: 'ping' }, (pong) => done(pong !== undefined))
  }

  // ── for peers ──

  /** Only a node of the key's list may borrow its lock, because a borrower delays all others. */
  receive(from: NodeId, { type, id, key }: Message & { type: 'lock' | 'unlock' }): void {
    const { replication, now, send } = this.#init
    // An `unlock` waits for the list too, so that it does not overtake its `lock`.
    replication.nodesOf(key, now(), (list) => {
      if (type === 'unlock') return this.#withdraw(key, from, id)
      const lock = this.#locks.get(key)
      const isFull = lock !== undefined && lock.ids.size + lock.waiting.length >= CLAIMS
      const refuse = (): void => send(from, { type: 'failed', id, failure: NOT_LENT })
      if (isFull || !list.includes(from)) return refuse()
      const allowance = this.#allowanceOf(from, list)
      if (allowance !== undefined && allowance.refill(now()) <= 0) return refuse()
      this.#claim(key, {
        node: from,
        id,
        allowance,
        granted: () => send(from, { type: 'confirmed', id })
      })
    })
  }

  /** The stranger's allowance (see WAITING). Undefined for a node that is no stranger. */
  #allowanceOf(node: NodeId, list: readonly NodeId[]): TokenBucket | undefined {
    const { options, isDown, now } = this.#init
    if (mayExport(options, node) || isAmongFirst(options.quorum.n, list, node, isDown))
      return undefined
    return this.#allowances.getOrInsertComputed(node, () => new TokenBucket(WAITING, now()))
  }

  // ── this node's locks ──

  get #leaseEnd(): Millis {
    return this.#init.now() + this.#init.options.coordinatorTimeoutMs
  }

  #claim(key: Key, claim: Claim): void {
    let lock = this.#locks.get(key)
    if (lock === undefined) {
      const holder = claim.node
      lock = {
        key,
        holder,
        ids: new Set(),
        until: 0,
        waiting: [],
        isWatched: false,
        isPinging: false
      }
      this.#locks.set(key, lock)
    }
    // The holder's further claims share the lock, unless another claim is waiting for it.
    const mayShare = lock.holder === claim.node && !lock.isExclusive && lock.waiting.length === 0
    if (mayShare) return this.#grant(lock, [claim])
    lock.waiting.push(claim)
    this.#watch(lock)
  }

  #grant(lock: Lock, claims: readonly Claim[]): void {
    lock.until = this.#leaseEnd
    lock.allowance = claims[0]?.allowance
    lock.isExclusive = claims[0]?.isExclusive
    for (const { id } of claims) lock.ids.add(id)
    this.#watch(lock)
    for (const { granted } of claims) granted()
  }

  #withdraw(key: Key, node: NodeId, id: number): void {
    const lock = this.#locks.get(key)
    if (lock === undefined) return
    if (lock.holder === node && lock.ids.delete(id)) {
      if (lock.ids.size === 0) this.#pass(lock)
    } else lock.waiting = lock.waiting.filter((claim) => claim.node !== node || claim.id !== id)
  }

  /** The node that has waited longest gets the lock, for all its claims. */
  #pass(lock: Lock): void {
    const { key, waiting } = lock
    if (lock.holder !== this.#init.self) this.#returned.set(key, { at: this.#init.now() })
    const next = waiting[0]?.node
    if (next === undefined) return void this.#locks.delete(key)
    lock.holder = next
    lock.ids = new Set()
    lock.waiting = waiting.filter(({ node }) => node !== next)
    const claims = waiting.filter(({ node }) => node === next)
    this.#grant(lock, claims)
  }

  /** Schedules a check of the lock, if it is lent to a peer or a claim waits for it. */
  #watch(lock: Lock): void {
    if (lock.isWatched || (lock.holder === this.#init.self && lock.waiting.length === 0)) return
    lock.isWatched = true
    this.#checks.set(this.#init.now() + CHECK_MS, 'a lock is lent or awaited', lock)
  }

  deadline(): Deadline | undefined {
    return this.#checks.next()
  }

  tick(now: Millis): void {
    for (const lock of this.#checks.due(now)) {
      lock.isWatched = false
      const [isLent, isAwaited] = [lock.holder !== this.#init.self, lock.waiting.length > 0]
      if (this.#locks.get(lock.key) !== lock || !(isLent || isAwaited)) continue
      // A stranger pays for the time in which it keeps others waiting, even if that overdraws its
      // allowance.
      if (isAwaited && lock.allowance?.take(now, CHECK_MS) === false)
        lock.allowance.charge(CHECK_MS)
      if (now >= lock.until) this.#pass(lock)
      else {
        this.#watch(lock)
        if (isLent && isAwaited && !lock.isPinging) this.#checkHolder(lock)
      }
    }
  }

  #checkHolder(lock: Lock): void {
    const { holder } = lock
    lock.isPinging = true
    this.#ping(holder, (isUp) => {
      lock.isPinging = false
      if (!isUp && this.#locks.get(lock.key) === lock && lock.holder === holder) this.#pass(lock)
    })
  }
}
