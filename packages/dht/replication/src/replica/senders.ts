// On an open network, only an object's replicas may change it without its handlers. This file
// decides whose records this node merges, on every path: writes, hints, handovers, leftovers, read
// repair and anti-entropy. coordinate/screening.ts does the same for the answers to reads.
//
// A replica is one of the first N nodes of the key's list that are up. Its records are always
// merged. Any other node may hold an acknowledged write too, as a former home or stand-in, so its
// record is judged by what it would do to the live versions with code:
//
//   unguarded   It finds no such version, like an import under a free key.
//               Only a home merges it, once it has read the other homes.
//   proved      It is not forged, and names the incarnation of one, like an update that a stand-in
//               delivers. It is merged if the sender has ever stored copies, and it is not late.
//   beside      It supersedes none, and adds an object of its own, like a put during a partition.
//               It is merged as `unguarded`, if a partition can explain it.
//   forged      It supersedes one without naming its incarnation, like a visitor's import over a
//               guard. It is never merged.
//
// The incarnation id (`born`) is 64 random bits that only copies contain. So it proves that the
// sender has had a copy. But the record is "late" if the sender has not been one of its replicas
// lately (membership/src/peers/tenures.ts).
//
// Only methods may create an instance of a class. So a node that is far from the key, and was not
// its replica lately, cannot bring in a new one.
//
// A refused record stays with its sender, which offers it again. If all homes refuse it as late, it
// becomes a separate object (a rival, ../repair/vouching.ts). An object that was deleted and put
// again out of the homes' reach has a new incarnation, and so looks forged. Such a record is
// refused as late too, if its sender could add a rival anyway. Only an object that its owner has
// put again names the former incarnation too.

import { LruMap, type Millis } from '@halley/basics'
import {
  CLOCK_SKEW_MS,
  EMPTY_RECORD,
  type Failure,
  isOwned,
  type Key,
  liveSiblings,
  mayExport,
  merge,
  mergeToFit,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  parseStub,
  predecessorsOf,
  sameDot,
  writesOf
} from '@halley/model'
import type { Parts } from '../parts.ts'
import { isAmongFirst, type PreferenceList } from '../preference-lists.ts'
import type { Decided, Roles } from './roles.ts'

export type Verdict = 'unguarded' | 'proved' | 'beside' | 'forged'

/** What the offered record would do to the versions with code that are known. */
export function judge(known: ObjectRecord, offered: ObjectRecord, wall: Millis): Verdict {
  const guarded = liveSiblings(known, wall).filter(({ code }) => code !== undefined)
  if (guarded.length === 0) return 'unguarded'
  const { siblings } = merge(known, offered)
  const named = new Set(
    offered.siblings.flatMap((version) => [version.born, ...predecessorsOf(version)])
  )
  const unnamed = guarded.filter(({ born }) => !named.has(born))
  // A record can also replace a version by claiming its dot, or make it a remnant by claiming the
  // writes that it continues.
  const survive = unnamed.every((version) =>
    siblings.some(
      (one) =>
        one.born === version.born &&
        sameDot(one.dot, version.dot) &&
        writesOf(one).length >= writesOf(version).length
    )
  )
  if (!survive) return 'forged'
  return unnamed.length < guarded.length ? 'proved' : 'beside'
}

/** Whether the offered record has an instance of a class that is not among the known ones. */
function addsInstance(known: ObjectRecord, offered: ObjectRecord): boolean {
  const instancesIn = ({ siblings }: ObjectRecord) =>
    siblings.filter(({ code }) => parseStub(code?.source))
  return instancesIn(offered).some(
    ({ born }) => !instancesIn(known).some((one) => one.born === born)
  )
}

/**
 * `tenures` knows who has been a replica lately, `roles` the homes of this node's keys, and
 * `standings` which nodes store nothing or are leaving.
 */
export interface SendersInit extends Parts {
  readonly roles: Roles
}

export interface Offer {
  readonly from: NodeId
  readonly key: Key
  readonly record: ObjectRecord
  /** No request waits for the answer. */
  readonly background?: boolean | undefined
}

/** What the nodes before the sender, and the homes, have said. */
interface Findings {
  known: ObjectRecord
  /** The nodes that are silent, or take no copies, so that others stand in for them. */
  readonly absent: Set<NodeId>
  /** A home has refused to show its copy, so `known` may lack an object. */
  isWithheld: boolean
}

/** Nodes that are remembered as having been down. */
const PEERS = 4_096

/** The maximum number of offers that are being checked with other nodes at a time. */
const INQUIRIES = 256

/**
 * Background work may use only this many of the INQUIRIES, and then waits, so that some are left
 * for requests. The throttles limit how many offers wait.
 */
const BACKGROUND_INQUIRIES = 224

export class Senders {
  readonly #init: SendersInit
  /** The nodes that have been down, and whether each still is. */
  readonly #missed = new LruMap<NodeId, boolean>(PEERS)
  /** Objects written before this time may come from nodes that were out of this node's reach. */
  #apartUntil: Millis | undefined
  #inquiries = 0
  readonly #waitingInquiries: (() => void)[] = []

  constructor(init: SendersInit) {
    this.#init = init
  }

  // ── what this node has seen of the others ──

  down(node: NodeId): void {
    if (this.#init.standings.isVisitor(node)) return
    this.#missed.set(node, true)
    this.wasApart()
  }

  up(node: NodeId): void {
    // The first peer to come up ends the time since the start, in which this node knew nobody.
    if (this.#apartUntil === undefined) this.wasApart()
    if (this.#missed.peek(node) !== true) return
    this.#missed.set(node, false)
    this.wasApart()
  }

  /** This node has been out of touch with nodes that store. */
  wasApart(): void {
    this.#apartUntil = Math.max(this.#apartUntil ?? 0, this.#init.wall() + CLOCK_SKEW_MS)
  }

  // ── offers ──

  /** Whether this node may merge the record. The entries of owned keys are verified instead. */
  admit(offer: Offer, decided: Decided): void {
    const { options, replica, preferences, roles, isDown, now, wall } = this.#init
    const { from, key, record } = offer
    if (mayExport(options, from) || isOwned(key)) return decided()
    if (roles.rangeOf(this.#nOf(EMPTY_RECORD), key)?.homes.includes(from)) return decided()
    replica.read(key, {
      refused: decided,
      onCopy: ({ record: own }) => {
        // A record that adds nothing is harmless.
        if (merge(own, record) === own) return decided()
        const isNew = addsInstance(own, record)
        const isProved = !isNew && judge(own, record, wall()) === 'proved'
        if (isProved && this.#hasStored(from) && !this.isLate(from, key, own)) return decided()
        const n = this.#nOf(own)
        preferences.find(key, now(), (list) => {
          if (isAmongFirst(n, list, from, isDown)) decided()
          else if (isNew && this.#isFar(offer, list, n)) decided(NOT_A_REPLICA)
          else this.#inquire(offer, own, list, n, decided)
        })
      }
    })
  }

  /**
   * Whether the node has lost its right to change the known object. Never true for a plain value,
   * which any client could replace anyway.
   * @param absent nodes that are up, but take no copies
   */
  isLate(node: NodeId, key: Key, known: ObjectRecord, absent?: ReadonlySet<NodeId>): boolean {
    const { self, options, replica, tenures, wall } = this.#init
    const isGuarded = liveSiblings(known, wall()).some(({ code }) => code !== undefined)
    const isAbsent = (other: NodeId): boolean =>
      other === self ? replica.isFull : absent?.has(other) === true
    return (
      isGuarded &&
      !mayExport(options, node) &&
      tenures.isOver(node, key, this.#nOf(known), isAbsent)
    )
  }

  /**
   * The N of the known record, but at least the default. The N of an offered record is only its
   * sender's claim, and is not used.
   */
  #nOf(known: ObjectRecord): number {
    return Math.max(ownQuorum(known)?.n ?? 0, this.#init.standings.largerQuorum?.n ?? this.#init.n)
  }

  // Asks other nodes before judging an offer. A home reads the other homes, because it may lack the
  // object itself. The sender of a request's write may have been the first to notice that nodes are
  // down, so all nodes before it on the list are asked too, with half the sender's timeout.
  #inquire(
    offer: Offer,
    own: ObjectRecord,
    list: PreferenceList,
    n: number,
    decided: Decided
  ): void {
    const { self, options, replica, rpcs, isDown, counts, now, wall } = this.#init
    const { from, key, background = false } = offer
    if (background && this.#inquiries >= BACKGROUND_INQUIRIES)
      return void this.#waitingInquiries.push(() => this.#inquire(offer, own, list, n, decided))
    if (this.#inquiries >= INQUIRIES) return decided(TOO_MANY)
    const isHome = isAmongFirst(n, list, self, isDown)
    const up = list.filter((node) => !isDown(node))
    const count = Math.max(isHome ? n : 0, background ? 0 : up.indexOf(from))
    const asked = up.slice(0, count).filter((node) => node !== self)
    const findings: Findings = { known: own, absent: new Set(), isWithheld: false }
    if (replica.isFull) findings.absent.add(self)
    // The extra one is for the call at the end, which decides if there is nobody to ask.
    let pending = asked.length + 1
    this.#inquiries++
    const answered = (): void => {
      if (--pending > 0) return
      this.#inquiries--
      this.#resumeInquiries()
      const isReplica = isAmongFirst(
        n,
        list,
        from,
        (node) => findings.absent.has(node) || isDown(node)
      )
      const refusal = isReplica
        ? undefined
        : isHome
          ? this.#refusalOf(offer, findings, list)
          : NOT_A_REPLICA
      if (refusal !== undefined) counts.add('peersRefused')
      const { known } = findings
      if (refusal !== undefined || known === own || judge(known, offer.record, wall()) !== 'beside')
        return decided(refusal)
      // A home that lacks the object stores it first, or it would vote for the rival
      // (model/record/seniority.ts).
      replica.write(key, { record: known }, { stored: () => decided(), refused: decided })
    }
    const until = now() + options.replicaTimeoutMs / (background ? 1 : 2)
    for (const node of asked)
      rpcs.query(node, until, { type: 'read', key }, (answer) => {
        const isOfHome = up.indexOf(node) < n
        if (answer?.type === 'record' && isOfHome)
          findings.known = mergeToFit(findings.known, answer.record)
        if (answer?.type === 'failed' && answer.failure.code === 'NOT_A_HOME')
          findings.isWithheld ||= isOfHome
        else if (answer?.type !== 'record' || answer.full) findings.absent.add(node)
        answered()
      })
    answered()
  }

  #resumeInquiries(): void {
    while (this.#inquiries < BACKGROUND_INQUIRIES && this.#waitingInquiries.length > 0)
      this.#waitingInquiries.shift()?.()
  }

  /** Applies the table at the top, at a home, to the offer of a node that is no replica. */
  #refusalOf(offer: Offer, findings: Findings, list: PreferenceList): Failure | undefined {
    const { from, key, record } = offer
    const { known, absent, isWithheld } = findings
    const verdict = judge(known, record, this.#init.wall())
    if (verdict === 'proved' && this.#hasStored(from))
      return merge(known, record) !== known && this.isLate(from, key, known, absent)
        ? LATE
        : undefined
    if (verdict === 'forged' && this.#mayBeRival(offer, list)) return LATE
    const isHarmless =
      verdict === 'unguarded' || (verdict === 'beside' && this.#mayBeRival(offer, list))
    return isHarmless && !isWithheld ? undefined : NOT_A_REPLICA
  }

  /**
   * Whether a partition can explain the sender's object: the sender is near the key, and was seen
   * down, or the versions date from before `#apartUntil`.
   */
  #mayBeRival({ from, record }: Offer, list: PreferenceList): boolean {
    const { standings } = this.#init
    // A member that leaves a ring is on no list, and cannot finish before it has handed over.
    if (!list.includes(from) && !standings.leaving.includes(from))
      return standings.wasMember?.(from) === true
    const isEarly = record.siblings.every(({ writtenAt }) => writtenAt < (this.#apartUntil ?? 0))
    return this.#missed.peek(from) !== undefined || (isEarly && record.siblings.length > 0)
  }

  /**
   * Whether the sender is neither on the key's list nor leaving, and was not its replica lately.
   */
  #isFar({ from, key }: Offer, list: PreferenceList, n: number): boolean {
    const { standings, tenures } = this.#init
    if (list.includes(from) || standings.leaving.includes(from)) return false
    return !this.#hasStored(from) || tenures.isOver(from, key, n, () => false)
  }

  /** Whether the node stores copies, or did before it became a visitor. */
  #hasStored(node: NodeId): boolean {
    return !this.#init.standings.isVisitor(node) || this.#init.tenures.wasHome(node)
  }
}

const NOT_A_REPLICA: Failure = {
  code: 'NOT_A_HOME',
  message:
    'this node takes such a copy only from a replica of the key, or from a node named by --allow-export'
}

const LATE: Failure = { ...NOT_A_REPLICA, details: { late: 1 } }

export function isRefusedAsLate(failure: Failure | undefined): boolean {
  return failure?.details?.late !== undefined
}

const TOO_MANY: Failure = {
  code: 'BUSY',
  message: 'this node is checking too many copies from nodes that are no homes'
}
