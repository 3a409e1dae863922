// The gets and puts of owned keys, whose entries are signed by their authors (verifier.ts). The
// client's node serves them itself: signed entries need no coordinator to number them, and a
// coordinator would be one more node to trust.
//
//   get   read a quorum, verifying each answer ──► join ──► answer
//   put   read a quorum, for the rules ──► admit ──► verify ──► join
//         ──► write the changes to the homes ──► answer with the joined entries
//
// A key's record is a set of entries, one of which holds the owner's rules on who may write. A join
// merges such sets: it takes the later rules, and keeps the latest permitted entry of each author
// and name. A put is idempotent, so it needs neither permission nor a memory of answers.

import { type Millis, TransitMap } from '@halley/basics'
import {
  type ClientRequest,
  type ClientResponse,
  type Failure,
  type Key,
  NO_USAGE,
  type NodeId,
  type ObjectRecord,
  type PutRequest,
  type ReadObject,
  type ReadScope,
  type SignedEntry,
  sourceOf,
  withUnknownOutcome
} from '@halley/model'
import { quorumUnmet, type Recipient, tooFewNodes } from '../coordinate/quorum-write.ts'
import { quorumWriteOf, type WriteParts } from '../coordinate/writes.ts'
import type { ReplicationEffect } from '../effects.ts'
import type { PreferenceList } from '../preference-lists.ts'
import { difference } from '../replica/stored-bytes.ts'
import { refusalForRoom, SUPERSEDED } from './put-checks.ts'
import { type EntryVerifier, entriesOfPut, type Joined } from './verifier.ts'

export interface OwnedRequestsInit extends WriteParts {
  readonly verifier: EntryVerifier
  /** Begins a quorum read. Answered by `onRead`. */
  readonly read: (turn: number, key: Key, scope: ReadScope) => void
}

type Answer = (response: ClientResponse) => void
type ReadEffect = ReplicationEffect & { type: 'reconciled' | 'unread' }

/**
 * A put in flight. Its read may miss concurrent puts, and all of them would then count on the same
 * free room. So each put is checked against the entries of the others too.
 */
interface Put {
  /** The put's own entries, once it writes them. */
  written: readonly SignedEntry[]
  /** The entries that concurrent puts of this node write. */
  readonly concurrent: SignedEntry[]
}

const UNSUPPORTED: Failure = {
  code: 'REQUEST_INVALID',
  message:
    'this is an owned key, which takes only signed entries, without any options; see docs/build/owned.md'
}

export class OwnedRequests {
  readonly #init: OwnedRequestsInit
  readonly #reads = new TransitMap<number, (effect: ReadEffect) => void>()
  readonly #puts = new TransitMap<Key, Set<Put>>()
  /**
   * Identifies a quorum read. These ids count down, so that they never collide with those of the
   * objects core, which count up from 1.
   */
  #nextTurn = -1

  constructor(init: OwnedRequestsInit) {
    this.#init = init
  }

  /** @param from the address of the client */
  start(request: ClientRequest, from: string | undefined, answer: Answer): void {
    const { op: _, key, ...terms } = request
    const hasOnly = (...names: string[]): boolean =>
      Object.keys(terms).every((name) => names.includes(name))
    // A lying node can answer quickly with an old version. So a watcher's get, which follows the
    // report of a newer one, waits for all homes. The only options that a get may have are
    // `watching` and `everyHome`, and both ask for that.
    const everyone = Object.keys(terms).length > 0
    if (request.op === 'get' && hasOnly('everyHome', 'watching'))
      this.#get(key, everyone, from, answer)
    else if (request.op === 'put' && (hasOnly('value') || request.restored !== undefined))
      this.#put(request, from, answer)
    else answer({ ok: false, failure: UNSUPPORTED })
  }

  /** The result of a quorum read. Returns false if it was not for an owned key. */
  onRead(effect: ReadEffect): boolean {
    const waiting = this.#reads.get(effect.turn)
    this.#reads.delete(effect.turn)
    waiting?.(effect)
    return waiting !== undefined
  }

  #read(key: Key, scope: ReadScope, answer: Answer, found: (read: ReadObject) => void): void {
    const turn = this.#nextTurn--
    this.#reads.set(turn, (effect) =>
      effect.type === 'unread'
        ? answer({ ok: false, failure: effect.failure })
        : found(effect.reconciled)
    )
    const quorum = this.#init.standings.smallerQuorum
    this.#init.read(turn, key, { ...scope, ...(quorum && { quorum }) })
  }

  #get(key: Key, everyone: boolean, from: string | undefined, answer: Answer): void {
    const { verifier } = this.#init
    this.#read(key, { everyone, maybeNew: false, narrow: true }, answer, (read) =>
      verifier.run(verifier.settle(key, read.record), { from }, (record) => {
        if ('code' in record) return answer({ ok: false, failure: record })
        const replies = record.siblings.map(({ state, dot }) => ({ value: state, dot }))
        answer({ ...this.#success(record), op: 'get', replies })
      })
    )
  }

  #put({ key, value, restored }: PutRequest, from: string | undefined, respond: Answer): void {
    const { verifier, options, now } = this.#init
    const until = now() + options.requestTimeoutMs
    const puts = this.#puts.get(key) ?? new Set()
    const put: Put = { written: [], concurrent: [...puts].flatMap(({ written }) => written) }
    this.#puts.set(key, puts.add(put))
    const answer: Answer = (response) => {
      if (puts.delete(put) && puts.size === 0) this.#puts.delete(key)
      respond(response)
    }
    const refuse = (failure: Failure): void => {
      verifier.report(key, from, failure)
      answer({ ok: false, failure })
    }
    const entries = entriesOfPut(key, value ?? restored?.siblings[0]?.state ?? new Uint8Array(0))
    if ('code' in entries) return refuse(entries)
    const isImport = restored !== undefined
    this.#read(
      key,
      { everyone: false, maybeNew: true, narrow: true },
      answer,
      ({ record, list }) => {
        const work = isImport
          ? verifier.joinImport(key, record, entries)
          : verifier.joinPut(key, record, entries)
        verifier.run(work, { from, isLate: () => !isImport && now() >= until }, (joined) => {
          if ('code' in joined) return refuse(joined)
          const refusal =
            refusalOf(entries, joined, isImport) ??
            (isImport ? undefined : crowdedOut(key, entries, joined, put))
          if (refusal !== undefined) return refuse(refusal)
          const overShare = this.#charge(isImport ? undefined : from, record, joined.record)
          if (overShare !== undefined) return answer({ ok: false, failure: overShare })
          put.written = entries
          for (const other of puts) other.concurrent.push(...entries)
          const [version] = joined.record.siblings
          const written =
            version === undefined
              ? { dots: [] }
              : { dots: [version.dot], value: version.state, entries: joined.kept.entries() }
          this.#write(key, joined, entries, list, until, (failure) =>
            answer(
              failure
                ? { ok: false, failure }
                : { ...this.#success(joined.record), op: 'put', ...written }
            )
          )
        })
      }
    )
  }

  /**
   * Charges the growth to the client's share of the storage. Homes do not learn the client's
   * address, so this node's own storage is checked instead of theirs.
   */
  #charge(
    address: string | undefined,
    before: ObjectRecord,
    after: ObjectRecord
  ): Failure | undefined {
    if (address === undefined) return undefined
    const growth = difference({ record: before, local: null }, { record: after, local: null })
    return this.#init.trees.storage.chargeVisitor(sourceOf(address), growth)
  }

  /**
   * Unlike the coordinator of an ordinary write, this node keeps a copy only if it is a home, or
   * stands in for one.
   */
  #write(
    key: Key,
    joined: Joined,
    entries: readonly SignedEntry[],
    list: PreferenceList,
    until: Millis,
    done: (failure?: Failure) => void
  ): void {
    const { self, options, standings, n, handoff, replica, remote, counts, now, verifier } =
      this.#init
    const quorum = standings.smallerQuorum ?? options.quorum
    const unmet = tooFewNodes(list, quorum)
    if (unmet !== undefined) {
      counts.add('writeQuorumsUnmet')
      return done(unmet)
    }
    const write = quorumWriteOf(this.#init, key, list, quorum)
    const hint = write.ownHint
    // A home may be sent only the put's changes, but if it lacks the key's other entries, a get
    // must not rely on it alone. The put's read has repaired the R homes that it asked. So the
    // changes suffice if any R homes include one of those. Stand-ins always get `recordOfPut`.
    const doReadsOverlap = 2 * quorum.r > n
    const changes = doReadsOverlap ? verifier.changesOfPut(key, joined, entries) : undefined
    const recordFor = (standsInFor: NodeId | undefined): ObjectRecord =>
      standsInFor === undefined && changes !== undefined
        ? changes
        : verifier.recordOfPut(key, joined, entries)
    const keepsCopy = hint !== undefined || list.slice(0, n).includes(self)
    let isAnswered = false
    let ownFailure: Failure | undefined
    const answerOnce = (failure?: Failure): void => {
      if (!isAnswered) done(failure)
      isAnswered = true
    }
    // The write is `replicating` until it has its quorum or that is `unmet`. While `acknowledged`,
    // it still awaits other homes. At its end, hints are kept.
    const advance = (): void => {
      if (write.phase === 'replicating') return
      if (write.phase === 'unmet') counts.add('writeQuorumsUnmet')
      answerOnce(write.phase === 'unmet' ? (ownFailure ?? quorumUnmet(write.count)) : undefined)
      if (write.phase !== 'acknowledged' && keepsCopy && ownFailure === undefined)
        for (const home of write.unserved) handoff.keepForUnserved(home, key)
    }
    const send = (recipients: readonly Recipient[]): void => {
      for (const { node, ...standsIn } of recipients)
        remote.write(node, { key, record: recordFor(standsIn.hint), ...standsIn }, until, {
          stored: () => {
            write.stored(node)
            advance()
          },
          failed: () => {
            if (now() >= until) write.stopAsking()
            send(write.unstored(node))
            advance()
          }
        })
    }
    const stored = (): void => {
      if (hint !== undefined) handoff.keep(hint, key)
      write.storedHere()
      advance()
    }
    const recipients = write.begin()
    // Signed entries need no coordinator, so the copies of other nodes can make up for this one's.
    const refused = (failure: Failure): void => {
      const standIns = write.unstoredHere()
      ownFailure = recipients.length + standIns.length === 0 ? failure : withUnknownOutcome(failure)
      send(standIns)
      advance()
    }
    send(recipients)
    if (keepsCopy) replica.write(key, { record: recordFor(hint), hint }, { stored, refused })
    else stored()
  }

  #success({ context }: ObjectRecord) {
    return { ok: true, coordinator: this.#init.self, context, usage: NO_USAGE } as const
  }
}

/**
 * A put stores all its entries or none. An import skips those that were superseded or revoked since
 * the export.
 */
function refusalOf(
  entries: readonly SignedEntry[],
  { kept, dropped }: Joined,
  isImport: boolean
): Failure | undefined {
  return entries
    .filter((entry) => !kept.has(entry))
    .map(({ signature }) => dropped.get(signature) ?? SUPERSEDED)
    .find(({ code }) => !isImport || code === 'RECORD_FULL')
}

/** A failure if concurrent puts have taken the room that this one has found free. */
function crowdedOut(
  key: Key,
  entries: readonly SignedEntry[],
  { held }: Joined,
  { concurrent }: Put
): Failure | undefined {
  // Concurrent rules are left out: whether they ban the author is not a question of room, and the
  // homes apply them.
  const others = concurrent.filter(({ kind }) => kind !== 'rules')
  return others.length === 0 ? undefined : refusalForRoom(key, held, entries, others)
}
