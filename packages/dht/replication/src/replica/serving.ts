// Serves other nodes' RPCs about this node's copies. An RPC that a request waits for is answered at
// once. Background RPCs wait in a queue (throttle.ts). No state is kept between two RPCs. A node is
// a home of a key if it is one of the key's N replicas.
//
// `roles` decides what a peer may read, list and store here, and `senders` whether its record may
// be merged. `handoff` keeps the copies for homes that are down. `leases` grants extra copies:
// those that an object's handlers have chosen this node for. `trees` are the hash trees of
// anti-entropy.

import type { Millis } from '@halley/basics'
import {
  contentDigest,
  type Failure,
  isEmptyRecord,
  type Key,
  LISTED_KEYS,
  type Message,
  type NodeId,
  type ObjectRecord,
  packBits64,
  type Region,
  sameRecord
} from '@halley/model'
import type { Agreement } from '../ending/agreement.ts'
import type { Handoff } from '../hints/handoff.ts'
import type { BackgroundParts } from '../parts.ts'
import { FETCHING, type Inbound } from '../repair/inbound.ts'
import { HOMES_MISSING, homesMissing, type MissingHomes } from '../repair/missing-homes.ts'
import { bytesOf } from '../repair/queries.ts'
import type { SentCopy } from '../rpc.ts'
import { BackgroundQueue } from '../throttle.ts'
import { readOwnBatch } from './batch-reads.ts'
import type { Change, Copy, Reader } from './copy.ts'
import { packSums, partsOf, type Sum, sameSum, unpackSums } from './hash-tree.ts'
import type { Decided, Roles } from './roles.ts'
import type { Senders } from './senders.ts'

export interface ServingInit extends BackgroundParts {
  readonly roles: Roles
  readonly senders: Senders
  readonly handoff: Handoff
  readonly inbound: Inbound
  /**
   * The peer has so many more copies than this node in each region. Returns whether this node is
   * going to fetch them.
   */
  readonly offered: (peer: NodeId, n: number, surplus: ReadonlyMap<Region, number>) => boolean
  readonly agreement: Agreement
  /** A request at another node needs this one. */
  readonly requestBegan: () => void
  readonly isServing: () => boolean
  /**
   * The record of a copy that is in doubt after a long absence, while the other homes are asked
   * about it (see repair/long-absence.ts).
   */
  readonly doubted: (key: Key) => ObjectRecord | undefined
  /** Whether the other homes have yet to confirm that record. */
  readonly isUnconfirmed: (key: Key, record: ObjectRecord) => boolean
  /** The missing nodes at which the key may exist (see repair/outages.ts). */
  readonly missingFor: (key: Key) => MissingHomes | undefined
  /**
   * When this database was created, the node returned from its latest long absence, or it may last
   * have missed a copy of the key.
   */
  readonly since: (key: Key) => Millis
}

type Rpc<T extends Message['type']> = Message & { type: T }

/** A write has usually reached all homes after this time. */
const SETTLED_MS = 1_000

export class Serving {
  readonly #init: ServingInit
  readonly queue: BackgroundQueue

  constructor(init: ServingInit) {
    this.#init = init
    this.queue = new BackgroundQueue({
      ...init,
      serve: (from, message) => this.#serve(from, message)
    })
  }

  /** Returns false if the message is not an RPC about this node's copies. */
  receive(from: NodeId, message: Message): boolean {
    switch (message.type) {
      case 'read':
      case 'write':
        if (message.background) this.queue.arrived(from, message)
        else {
          this.#init.requestBegan()
          this.#serve(from, message)
        }
        return true
      case 'read-many':
        this.#readMany(from, message)
        return true
      case 'probe-many':
      case 'write-many':
        this.#serveBatch(from, message)
        return true
      case 'lease':
        this.#lease(from, message)
        return true
      case 'compare':
      case 'list':
      case 'versions':
      case 'end':
        this.queue.arrived(from, message)
        return true
      default:
        return false
    }
  }

  #serve(from: NodeId, message: Message): void {
    switch (message.type) {
      case 'read':
        return this.#read(from, message)
      case 'write':
        return this.#writeOne(from, message)
      case 'compare':
        return this.#compare(from, message)
      case 'list':
        return this.#list(from, message)
      case 'versions':
        return this.#versions(from, message)
      case 'end':
        return this.#init.agreement.answer(from, message, (agrees) =>
          this.#answer(from, { type: 'ended', id: message.id, agrees })
        )
    }
  }

  #answer(to: NodeId, message: Message): void {
    this.#init.send(to, message)
    this.queue.answered(to, message.id)
  }

  /**
   * Answered by `record`, `same`, `history` or `failed`. `full`: this node has lately refused
   * copies. `early`: it is new, but became a home before its neighbours held any.
   */
  #read(from: NodeId, { id, key, background, knows, brief }: Rpc<'read'>): void {
    const { replica, roles, standings } = this.#init
    const reader: Reader = {
      onCopy: ({ record }) =>
        roles.mayRead(from, key, record, (refusal) => {
          // The reader may need less than the record: `same` if it has the same versions (`knows`),
          // or `history` if it gets the values from another home (`brief`).
          const failure = isEmptyRecord(record) ? this.#whyUnconfirmed(key, background) : refusal
          if (failure !== undefined) this.#answer(from, { type: 'failed', id, failure })
          else if (replica.isFull) this.#answer(from, { type: 'record', id, record, full: true })
          else if (knows !== undefined && sameRecord(record, knows))
            this.#answer(from, { type: 'same', id })
          else if (brief && this.#isSettled(record))
            this.#answer(from, { type: 'history', id, history: record })
          else if (isEmptyRecord(record) && standings.isEarly())
            this.#answer(from, { type: 'record', id, record, early: true })
          else this.#answer(from, { type: 'record', id, record })
        }),
      refused: (failure) => this.#answer(from, { type: 'failed', id, failure })
    }
    if (background) replica.read(key, reader)
    else replica.readForRequest(key, reader)
  }

  /** Answered by `records`, or `failed`. */
  #readMany(from: NodeId, { id, keys }: Rpc<'read-many'>): void {
    const { replica, roles, requestBegan } = this.#init
    const failure = roles.whyNotAll(from)
    if (failure !== undefined) return this.#answer(from, { type: 'failed', id, failure })
    requestBegan()
    readOwnBatch(replica, keys, (records) => this.#answer(from, { type: 'records', id, records }))
  }

  /** Answered by `flags`, or `failed`. */
  #serveBatch(from: NodeId, message: Rpc<'probe-many' | 'write-many'>): void {
    const { id } = message
    const failure = this.#init.roles.whyNotAll(from)
    if (failure !== undefined) return this.#answer(from, { type: 'failed', id, failure })
    const answer: OnFlags = (flags) => this.#answer(from, { type: 'flags', id, flags })
    if (message.type === 'probe-many') return this.probe(message.keys, answer)
    this.#init.requestBegan()
    gatherFlags(message.copies, answer, (copy, done) =>
      this.#admit(from, copy, (refusal) => done(refusal === undefined), true)
    )
  }

  /** For each key: whether the answer to a `read` would be an empty record, without any doubt. */
  probe(keys: readonly Key[], answer: OnFlags): void {
    const { replica, requestBegan } = this.#init
    requestBegan()
    if (replica.isFull) return answer([])
    gatherFlags(keys, answer, (key, done) => {
      const onCopy = ({ record }: Copy): void =>
        done(isEmptyRecord(record) && this.#whyUnconfirmed(key) === undefined)
      replica.readForRequest(key, { onCopy, refused: () => done(false) }, 'import')
    })
  }

  /**
   * Whether the other homes probably have the record too. A reader that misses a recent write would
   * otherwise have to ask again for its value.
   */
  #isSettled({ siblings }: ObjectRecord): boolean {
    const settledAt = this.#init.wall() - SETTLED_MS
    return siblings.length > 0 && siblings.every(({ writtenAt }) => writtenAt < settledAt)
  }

  /**
   * Why this node does not confirm that there is no object. A visiting node may have handed its
   * copy over.
   */
  #whyUnconfirmed(key: Key, isBackground = false): Failure | undefined {
    const { isVisitor, standings, missingFor, wall } = this.#init
    if (isVisitor()) return CLOSED
    if (isBackground) return undefined
    if (standings.isStranded) return HOMES_MISSING
    const missing = missingFor(key)
    return missing && homesMissing(missing, wall())
  }

  /** Answered by `stored`, or `failed`. */
  #writeOne(from: NodeId, message: Rpc<'write'>): void {
    const { id } = message
    this.#admit(from, message, (failure) =>
      this.#answer(from, failure ? { type: 'failed', id, failure } : { type: 'stored', id })
    )
  }

  /** Calls `done` once the copy and its hint are durable, or with the refusal. */
  #admit(
    from: NodeId,
    copy: SentCopy & { background?: true },
    done: Decided,
    isBulk = false
  ): void {
    const { roles, senders } = this.#init
    const { key, record, background } = copy
    roles.mayStore(copy, (notHeldHere) => {
      if (notHeldHere !== undefined) return done(notHeldHere)
      senders.admit({ from, key, record, background }, (refusal) =>
        refusal === undefined ? this.#write(from, copy, done, isBulk) : done(refusal)
      )
    })
  }

  #write(from: NodeId, { key, record, hint }: SentCopy, done: Decided, isBulk: boolean): void {
    const { self, handoff, leases, replica } = this.#init
    // A hint for this node itself means that the copy has reached its home.
    const keptFor = hint === self ? undefined : hint
    const refusal = keptFor === undefined ? undefined : handoff.refusal(keptFor, key)
    const failure = this.#init.isClosed() ? CLOSED : refusal
    if (failure !== undefined) return done(failure)
    const change: Change = { record, from, hint: keptFor, isBulk }
    replica.write(key, change, {
      stored: (merged) => {
        done()
        leases.stored(key, merged, from, record)
        if (keptFor !== undefined) handoff.keep(keptFor, key)
      },
      refused: done
    })
  }

  /** Answered by `leased`, or `failed`. */
  #lease(from: NodeId, { id, key, forMs, bytes }: Rpc<'lease'>): void {
    const { replica, leases } = this.#init
    const failure = this.#init.isClosed() ? CLOSED : leases.refusal(from, key, forMs, bytes)
    if (failure !== undefined) return this.#answer(from, { type: 'failed', id, failure })
    // An empty write instead of a read, because it waits for the writes before it. If the copy is
    // being forgotten just now, it counts as gone.
    const writer = {
      stored: (record: ObjectRecord) =>
        this.#answer(from, { type: 'leased', id, digest: contentDigest(record) }),
      refused: (failure: Failure) => this.#answer(from, { type: 'failed', id, failure })
    }
    replica.write(key, {}, writer)
  }

  /** Answered by `sums`: for each region whose sum differs, the sums of its parts. */
  #compare(from: NodeId, { id, n, regions, sums }: Rpc<'compare'>): void {
    const { trees, offered } = this.#init
    if (!trees.ready) return this.#answer(from, { type: 'failed', id, failure: READING_INDEX })
    const tree = trees.tree(n)
    const theirs = unpackSums(sums)
    const surplus = new Map<Region, number>()
    const parts = regions.map((region, at) => {
      const here = tree.sum(region)
      const there = theirs[at] as Sum
      if (sameSum(here, there)) return new Uint8Array(0)
      if (there.count > here.count) surplus.set(region, there.count - here.count)
      const below = partsOf(region)
      return packSums(below.length === 0 ? [here] : below.map((part) => tree.sum(part)))
    })
    const fetches = offered(from, n, surplus)
    this.#answer(from, { type: 'sums', id, parts, ...(fetches && { fetches }) })
  }

  /** Answered by `listing`, or `failed`. */
  #list(from: NodeId, { id, n, regions: asked, after }: Rpc<'list'>): void {
    const regions = this.#init.roles.listable(from, n, asked)
    if ('code' in regions) return this.#answer(from, { type: 'failed', id, failure: regions })
    const listing = { n, regions, ...(after === undefined ? {} : { after }), max: LISTED_KEYS }
    this.#init.listings.ask(listing, ({ keys, more }) => {
      const sizes = keys.map((listed) => Math.min(bytesOf(listed), Number.MAX_SAFE_INTEGER))
      this.#answer(from, {
        type: 'listing',
        id,
        keys: keys.map(({ key }) => key),
        digests: packBits64(keys.map(({ digest }) => digest)),
        more: more !== undefined,
        sizes
      })
    })
  }

  /** What this node knows of the key. Answered by `known`, or `failed`. */
  #versions(from: NodeId, { id, n, key }: Rpc<'versions'>): void {
    const { replica, inbound, roles, doubted, isUnconfirmed, since } = this.#init
    const answerWith = (record: ObjectRecord): void =>
      this.#answer(from, {
        type: 'known',
        id,
        // A copy in doubt may yet be set aside, so nobody may rely on it.
        home: roles.rangeOf(n, key) !== undefined && !isUnconfirmed(key, record),
        since: since(key),
        context: record.context,
        dots: record.siblings.map(({ dot }) => dot)
      })
    // The caller may be in doubt about its own copy. So this node answers even if its copy is in
    // doubt too, including a doubt that arose while the copy was being loaded.
    const known = doubted(key)
    if (known !== undefined) return answerWith(known)
    const refused = (failure: Failure): void => {
      const found = doubted(key)
      if (found === undefined) this.#answer(from, { type: 'failed', id, failure })
      else answerWith(found)
    }
    // The other node may drop its copy because of this one, so it is read from the disk itself.
    const onCopy = ({ record }: Copy): void =>
      isEmptyRecord(record) && !inbound.expect(key) ? refused(FETCHING) : answerWith(record)
    replica.read(key, { onCopy, refused }, true)
  }
}

type OnFlags = (flags: readonly boolean[]) => void

/** Calls `answer` when `decide` has given each item its flag. */
function gatherFlags<Item>(
  items: readonly Item[],
  answer: OnFlags,
  decide: (item: Item, done: (flag: boolean) => void) => void
): void {
  const flags = items.map(() => false)
  let pending = items.length
  if (pending === 0) return answer(flags)
  items.forEach((item, at) => {
    decide(item, (flag) => {
      flags[at] = flag
      if (--pending === 0) answer(flags)
    })
  })
}

const CLOSED: Failure = { code: 'STOPPING', message: 'this node is leaving, or is a visitor' }
const READING_INDEX: Failure = { code: 'BUSY', message: 'this node still reads its index' }
