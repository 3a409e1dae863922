// Checks the storage quotas in a simulated run: that of each account (`owner` in the code: the node
// through which an object was put), and that of all objects together. "Room" means space under a
// quota.
//
// A coordinator that has been over a quota for FULL_FOR_MS does not write a version that takes more
// room than the versions it replaces. Deleting is always possible, and nodes with a secret accept
// all copies of other coordinators. The checker computes the sizes from the stores in the trace.
// refusals.ts checks that a refused put has written nothing.
//
// If homes may refuse copies, a run ends with these phases (../run/run.ts): `full look` reads all
// keys while the homes are full, `room` raises the quotas, and `last look` reads again. Every third
// node of such a run has plenty of room (`isRoomy`), and is not checked.

import type { Millis } from '@halley/basics'
import {
  bytesByOwner,
  type Dot,
  NO_OWNER,
  type NodeId,
  type ObjectRecord,
  type OwnerMark,
  type Sibling
} from '@halley/model'
import { hasSmallQuotas, isRoomy, type Plan, quorumOf } from '../plan/plan.ts'
import { type Copy, NO_COPY } from '../world/disk.ts'
import type { EventOf } from '../world/trace.ts'
import { type Checker, type Story, successOf, type Violation } from './story.ts'
import { holds, knows, mayResurrect, nameOf, supersedes } from './versions.ts'

/**
 * A disk has to be over its quota for this long, because a write may wait nearly as long for its
 * disk. A node that starts first has to count what it holds, and one that was paused completes what
 * it had begun.
 */
const FULL_FOR_MS = 10_000

/** Stands for all owners together. */
const ALL: OwnerMark = -1

/** Reports a coordinator that made an object larger although it was over a quota. */
export const room: Checker = function* (story, plan) {
  if (!hasSmallQuotas(plan)) return
  for (const store of storesOf(story))
    if (!isRoomy(plan, store.event.node) && needsRoom(store)) yield* growthOverQuota(store, plan)
}

/** A store, with what is known at its time. */
interface Store {
  readonly event: EventOf<'stored'>
  /** The node's disk, just after the store. */
  readonly usage: DiskUsage
  readonly change: Change
  /** The new versions that the storing node has made itself. */
  readonly madeHere: readonly Sibling[]
  /** All records of the key that any disk has held so far. */
  readonly records: readonly ObjectRecord[]
}

/**
 * The stores until the quotas are raised. Each must be judged before the next is taken, because
 * `usage` and `records` keep changing.
 */
function* storesOf({ only, authors }: Story): Iterable<Store> {
  const disks = new Map<NodeId, DiskUsage>()
  const recordsByKey = new Map<string, ObjectRecord[]>()
  const own = new OwnVersions(authors)
  for (const event of only('started', 'clock', 'paused', 'sent', 'unstored', 'stored', 'phase')) {
    const usage = disks.getOrInsertComputed(event.node, () => new DiskUsage())
    switch (event.type) {
      case 'phase':
        if (event.name === 'room') return
        break
      case 'started':
      case 'clock':
        usage.begin(event.at)
        break
      case 'paused':
        usage.begin(event.at + event.ms)
        break
      case 'sent':
        own.sent(event)
        break
      case 'unstored':
        own.unstored(event)
        break
      case 'stored': {
        const madeHere = own.stored(event)
        const change = usage.store(event)
        const records = recordsByKey.getOrInsert(event.key, [])
        if (event.record !== undefined) records.push(event.record)
        yield { event, usage, change, madeHere, records }
      }
    }
  }
}

/** Whether the quotas apply to a store. They apply to a node's own writes, except its deletes. */
function needsRoom({ event, change, madeHere }: Store): boolean {
  // A store without a record changes the local state, and is always the node's own.
  if (event.record === undefined) return true
  // A store with versions that the node has not made comes from another coordinator.
  if (madeHere.length === 0 || madeHere.length < change.versions) return false
  return madeHere.some(({ kind }) => kind !== 'tombstone')
}

/** Reports each quota under which the store takes more room, although it was exceeded already. */
function* growthOverQuota(store: Store, plan: Plan): Iterable<Violation> {
  const { event, usage, change, madeHere, records } = store
  const { node, key, record, at, askedAt } = event
  const options = plan.world.node
  for (const [owner, bytes] of change.grown) {
    if (owner === NO_OWNER || bytes <= 0) continue
    const allowed = owner === ALL ? options.storageBytes : options.ownerStorageBytes
    // The period begins no later than the store did (`askedAt`), because a store that a broken disk
    // has refused may still turn up after the next crash.
    const min = usage.min(owner, Math.min(at - FULL_FOR_MS, askedAt))
    if (min <= allowed) continue
    // The growth is allowed if the new versions replace at least as much at other nodes.
    // The coordinator can have read only records that do not know its new versions yet.
    const earlier = records.filter(
      ({ context }) => !madeHere.some(({ dot }) => knows(context, dot))
    )
    const replaced = replacedRemotely(
      usage.copyOf(key).record,
      change.before,
      earlier,
      mayResurrect(plan)
    )
    if (bytes <= (sumsOf(replaced, null).get(owner) ?? 0)) continue
    const what =
      record === undefined
        ? `keeps more local state of ${key}`
        : `makes a version of ${key} that takes more`
    const message = `${node} ${what}, though ${min} bytes were there for a while and ${allowed} may be`
    yield { check: 'room', message, at }
  }
}

/**
 * While homes are full, a get must not miss an acknowledged version that the final read finds, if
 * quorums overlap.
 */
export const full: Checker = ({ operations, stores }, plan) => {
  // `acknowledged` has the names of the versions of all successful puts, and `lasting` the versions
  // that the final read has found.
  const acknowledged = new Set<string>()
  const lasting = new Map<string, { readonly key: string; readonly dot: Dot }>()
  for (const operation of operations) {
    const [success, { key }] = [successOf(operation), operation.request]
    if (success?.op === 'put') for (const dot of success.dots) acknowledged.add(nameOf(key, dot))
    if (success?.op === 'get' && operation.phase === 'last look')
      for (const { dot } of success.replies) lasting.set(nameOf(key, dot), { key, dot })
  }
  // The final read may find a superseded version that has come back. A get is right to lack that
  // one.
  if (mayResurrect(plan))
    for (const [name, { key, dot }] of lasting)
      if (stores.some((store) => store.key === key && supersedes(store.record, dot)))
        lasting.delete(name)
  return operations.flatMap((operation): Violation[] => {
    const success = successOf(operation)
    if (success === undefined || operation.phase !== 'full look') return []
    const { n, r, w } = quorumOf(plan, operation.request.key)
    // A read begins with the default N and R, and learns the object's only from a node that has it.
    // So the quorums must overlap for the smaller R and the larger N.
    const usual = plan.world.node.quorum
    if (Math.min(r, usual.r) + w <= Math.max(n, usual.n)) return []
    const { call, askedAt } = operation
    return [...lasting].flatMap(([name, { key, dot }]) =>
      key === operation.request.key && acknowledged.has(name) && !knows(success.context, dot)
        ? {
            check: 'full',
            message: `call ${call}, a get, misses ${name} while homes are full`,
            at: askedAt
          }
        : []
    )
  })
}

/**
 * Versions that the new record replaces, although this disk never held them: the coordinator has
 * read them at other nodes. They count as replaced, because they could have reached this disk a
 * moment earlier.
 */
function replacedRemotely(
  record: ObjectRecord,
  before: ObjectRecord,
  earlier: readonly ObjectRecord[],
  mayValuesResurrect: boolean
): readonly Sibling[] {
  // The records that the coordinator may have read. It may have pruned their vectors.
  const read = earlier.filter(({ siblings }) =>
    siblings.every(({ dot }) => knows(record.context, dot))
  )
  const found = new Map<string, Sibling>()
  for (const sibling of read.flatMap(({ siblings }) => siblings)) {
    const { dot } = sibling
    if (knows(before.context, dot) || !supersedes(record, dot)) continue
    // A version that one of these records had superseded already does not count, unless pruning of
    // the vector may have brought it back. That can happen to a tombstone, and in some plans to a
    // value.
    if (
      mayValuesResurrect ||
      sibling.kind === 'tombstone' ||
      !read.some((one) => supersedes(one, dot))
    )
      found.set(nameOf('', dot), sibling)
  }
  return [...found.values()]
}

/** Bytes by owner, and of all owners together. */
function sumsOf(siblings: readonly Sibling[], local: Uint8Array | null): Map<OwnerMark, number> {
  const sums = new Map<OwnerMark, number>()
  for (const { owner, bytes } of bytesByOwner({ siblings }, local))
    for (const whose of [owner, ALL]) sums.set(whose, (sums.get(whose) ?? 0) + bytes)
  return sums
}

/**
 * The record before a store, how many bytes each owner has gained, and how many versions are new.
 */
interface Change {
  readonly before: ObjectRecord
  readonly grown: ReadonlyMap<OwnerMark, number>
  readonly versions: number
}

/** Tells which versions in a store are new writes of the storing node, their author. */
class OwnVersions {
  readonly #authors: Story['authors']
  /** Versions that are not new to their author: it has stored them, or has failed to. */
  readonly #seen = new Set<string>()
  /** Versions that were sent to other nodes, by `node key` of their authors. */
  readonly #sent = new Map<string, Set<string>>()

  constructor(authors: Story['authors']) {
    this.#authors = authors
  }

  sent({ node, message }: EventOf<'sent'>): void {
    if (message.type !== 'write') return
    const { key, record } = message
    const names = this.#sent.getOrInsertComputed(`${node} ${key}`, () => new Set())
    for (const { dot } of record.siblings)
      if (this.#authors.get(nameOf(key, dot)) === node) names.add(nameOf(key, dot))
  }

  /**
   * After a failed store, a version may come back from the nodes that received it. It is then a
   * copy, and not a new write.
   */
  unstored({ node, key }: EventOf<'unstored'>): void {
    for (const name of this.#sent.get(`${node} ${key}`) ?? []) this.#seen.add(name)
  }

  /** Returns the node's new writes in this store. */
  stored({ node, key, record }: EventOf<'stored'>): Sibling[] {
    const made = (record?.siblings ?? []).filter(({ dot }) => {
      const name = nameOf(key, dot)
      return this.#authors.get(name) === node && !this.#seen.has(name)
    })
    for (const { dot } of made) this.#seen.add(nameOf(key, dot))
    return made
  }
}

/** The sizes of the copies on one disk, and how they changed. */
class DiskUsage {
  readonly #copies = new Map<string, Copy>()
  readonly #sums = new Map<OwnerMark, number>()
  /** The sizes before each change, the oldest first. */
  readonly #past: { at: Millis; sums: ReadonlyMap<OwnerMark, number> }[] = []
  #since: Millis = 0

  /** The node starts or resumes at `at`. Its sizes before that do not count (FULL_FOR_MS). */
  begin(at: Millis): void {
    this.#since = Math.max(this.#since, at)
  }

  copyOf(key: string): Copy {
    return this.#copies.get(key) ?? NO_COPY
  }

  store({ key, at, record, local, forgotten }: EventOf<'stored'>): Change {
    const before = this.copyOf(key)
    this.#past.push({ at, sums: new Map(this.#sums) })
    const written = {
      record: record ?? before.record,
      local: local === undefined ? before.local : local
    }
    const after = forgotten === true ? NO_COPY : written
    this.#copies.set(key, after)
    const grown = new Map<OwnerMark, number>()
    const add = ({ record, local }: Copy, sign: number): void => {
      for (const [whose, bytes] of sumsOf(record.siblings, local)) {
        grown.set(whose, (grown.get(whose) ?? 0) + sign * bytes)
        this.#sums.set(whose, (this.#sums.get(whose) ?? 0) + sign * bytes)
      }
    }
    add(before, -1)
    add(after, 1)
    const came = after.record.siblings.filter(({ dot }) => !holds(before.record, dot))
    return { before: before.record, grown, versions: came.length }
  }

  /** The smallest size of the owner's objects since `from`. */
  min(owner: OwnerMark, from: Millis): number {
    if (from < this.#since) return 0
    const recent = this.#past.filter(({ at }) => at >= from)
    return Math.min(...recent.map(({ sums }) => sums.get(owner) ?? 0))
  }
}
