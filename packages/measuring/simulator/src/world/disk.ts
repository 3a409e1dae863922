// A simulated disk. It holds a node's copies of objects, and a "store" is one atomic write to it.
//
// 1. A store that was acknowledged survives every crash.
// 2. A store that was in progress during a crash is there completely, or not at all.
// 3. Stores become durable one by one or in batches, as in a group commit. A crash leaves the whole
//    batch or nothing of it. A disk that tears batches may also leave the first stores of one.
//
// Faults make the disk slow, hung, full or broken, and damage copies.

import type { Cancel, Millis, Prng } from '@halley/basics'
import {
  EMPTY_RECORD,
  type Key,
  type Membership,
  mergeToFit,
  type NodeId,
  type ObjectRecord
} from '@halley/model'
import {
  type Effect,
  type Input,
  type OrderChange,
  type StoredSources,
  type StoredVersions,
  withoutMembers
} from '@halley/node/cores'
import type { Agenda } from './agenda.ts'
import { KeyIndex, TimerIndex } from './disk-indexes.ts'
import { Hang } from './hang.ts'
import { draw, type Latency, steady } from './latency.ts'
import { SimulatedOrderDisk } from './order-disk.ts'
import type { Trace } from './trace.ts'

export interface DiskOptions {
  readonly storing: Latency
  readonly loading: Latency
  /** Probability that a store, or a batch of stores, fails. Nothing of it is written then. */
  readonly storeFails: number
  readonly loadFails: number
  /**
   * How stores become durable. `alone`: one by one, in any order. `batches`: all that arrive during
   * one sync go into the next one. `torn`: as `batches`, but a crash may leave a part of a batch.
   */
  readonly commits: 'alone' | 'batches' | 'torn'
  /**
   * Code of at least this many characters counts as stored by its hash, so messages omit it. By
   * default, none does.
   */
  readonly sharedCode?: number
  /**
   * Whether requests can read a copy synchronously, as from a real disk. By default, every read
   * takes time.
   */
  readonly loadsAtOnce?: boolean
}

export type Copy = Extract<Input, { type: 'storage.loaded' }>['copy']

type Debt = Extract<Effect, { type: 'storage.owe' }>['debts'][number]

/** Why a copy cannot be read, as packages/dht/storage says it. */
export type Unreadable = 'CORRUPT_VALUE' | 'READ_FAILED'

/**
 * One atomic change. An absent `record` or `local` stays as it is, and `forgotten` removes the
 * copy. `un…` removes a hint, an index entry or a timer.
 */
export type Store = Extract<Effect, { type: 'storage.store' }>['store'] & {
  /** The members of the ring. Such a store contains nothing else. */
  readonly membership?: Membership
  /** Changes to the groups of ordered objects. Such a store contains nothing else. */
  readonly order?: readonly OrderChange[]
}

type Done = (durable: boolean) => void

interface Pending {
  readonly store: Store
  readonly askedAt: Millis
  readonly done: Done
}

export const NO_COPY: Copy = { record: { context: {}, siblings: [] }, local: null }

export class Disk {
  readonly #node: NodeId
  #options: DiskOptions
  readonly #agenda: Agenda
  readonly #trace: Trace
  readonly #prng: Prng
  readonly hang: Hang
  index = new KeyIndex()
  timers = new TimerIndex()
  order = new SimulatedOrderDisk()
  /** Whether the disk was restored from a backup, or replaced by an empty one. */
  isReplaced = false
  /** When the node last recorded that it was up. */
  uptime: Extract<Effect, { type: 'storage.remember' }>['uptime'] | undefined
  membership: Membership | undefined
  versions: StoredVersions | undefined
  /**
   * The highest epoch of any copy. A disk may drop its copy of a key and later get another, which
   * then has a higher epoch (dht/model/src/record/version.ts). A copy's `mark` holds its epoch and
   * its N.
   */
  epoch = 0
  /** How many stores have changed a copy. */
  copiesWritten = 0
  /** If set, every store fails until the node has crashed. */
  isBroken = false
  /** While the disk is full, every store fails. */
  isFull = false
  /** By how much a fault delays every store. */
  addMs: Millis = 0
  /** The records that the node has set aside for its operator, because no home confirmed them. */
  aside = new Map<Key, ObjectRecord>()
  #copies = new Map<Key, Copy>()
  /** The overdrafts of CPU budgets (see `owe`). */
  #debts = new Map<string, Debt>()
  #hints = new Map<NodeId, Set<Key>>()
  #damaged = new Set<Key>()
  /** For each hash, the keys whose copies have had that code. */
  readonly #uses = new Map<string, Set<Key>>()
  /** The batches that are being written, each with the function that cancels its completion. */
  readonly #syncs = new Map<readonly Pending[], Cancel>()
  /** Stores for the next batch. */
  #waiting: Pending[] = []
  /** Stores that failed on a broken disk. They may still be there after the next start. */
  readonly #unsure: Pending[] = []

  constructor(node: NodeId, options: DiskOptions, agenda: Agenda, trace: Trace, prng: Prng) {
    this.#node = node
    this.#options = options
    this.#agenda = agenda
    this.hang = new Hang(agenda)
    this.#trace = trace
    this.#prng = prng
  }

  /**
   * Calls `done` with true once the store is durable, or with false if nothing of it was written.
   */
  store(store: Store, done: Done): void {
    const pending = { store, askedAt: this.#agenda.now, done }
    if (this.#options.commits === 'alone') return this.#sync([pending])
    this.#waiting.push(pending)
    if (this.#syncs.size === 0) this.#sync(this.#waiting.splice(0))
  }

  /** Calls `done` with the copy, or with the reason why it cannot be read. */
  load(key: Key, done: (found: Copy | Unreadable) => void): void {
    const fails = this.#prng.chance(this.#options.loadFails)
    this.#agenda.after(draw(this.#options.loading, this.#prng), () => {
      const damaged = this.#damaged.has(key)
      if (fails || damaged) this.#trace.add(this.#node, { type: 'unloaded', key })
      done(damaged ? 'CORRUPT_VALUE' : fails ? 'READ_FAILED' : this.copy(key))
    })
  }

  /** The copy, if the disk can read it synchronously. */
  loadAtOnce(key: Key): Copy | undefined {
    return this.#options.loadsAtOnce && !this.#damaged.has(key) ? this.copy(key) : undefined
  }

  /** The power fails. Returns how many stores are lost. */
  crash(): number {
    let lost = this.#waiting.length
    for (const [stores, cancel] of this.#syncs) {
      cancel()
      // How many stores of the interrupted batch are on the disk: none if that is broken, and
      // otherwise all of them in 30 % of the crashes.
      const kept = this.isBroken
        ? 0
        : this.#prng.chance(0.3)
          ? stores.length
          : this.#torn(stores.length)
      for (const pending of stores.slice(0, kept)) this.#apply(pending)
      lost += stores.length - kept
    }
    this.#syncs.clear()
    this.#waiting = []
    // In half of the crashes, the stores that a broken disk had reported as failed are there after
    // all.
    if (this.#prng.chance(0.5)) for (const pending of this.#unsure) this.#apply(pending)
    this.#unsure.length = 0
    this.isBroken = false
    return lost
  }

  /** Damages the copy. It cannot be read until it is written again. */
  corrupt(key: Key): void {
    if (!this.#copies.has(key)) return
    this.#damaged.add(key)
    this.#trace.add(this.#node, { type: 'damaged', key })
  }

  /**
   * Makes a backup. The returned function restores it, while the node is down. In the trace, each
   * copy that has changed since the backup is first damaged, and then stored as it was in the
   * backup. It is damaged again if it was so in the backup.
   * @param options `from` is the disk to copy. `isNoticed` is false for a snapshot of the whole
   *   disk, which the node cannot tell from the original.
   */
  backUp({ from = this, isNoticed = true }: { from?: Disk; isNoticed?: boolean } = {}): () => void {
    const { uptime, membership, versions, epoch } = from
    const [index, timers, order] = [from.index.copy(), from.timers.copy(), from.order.copy()]
    // A real node gives up its memberships of Raft groups when it notices that its files are a
    // backup, a copy, or were overwritten.
    if (isNoticed) order.apply(withoutMembers(order))
    const isReplaced = isNoticed || this.isReplaced
    const [copies, debts, damaged] = [
      new Map(from.#copies),
      new Map(from.#debts),
      new Set(from.#damaged)
    ]
    const hints = new Map([...from.#hints].map(([home, keys]) => [home, new Set(keys)]))
    const aside = new Map(from.aside)
    return () => {
      const keys = new Set([...this.#copies.keys(), ...copies.keys()])
      const changed = [...keys].filter((key) => copies.get(key) !== this.#copies.get(key))
      Object.assign(this, {
        index,
        timers,
        order,
        uptime,
        membership,
        versions,
        epoch,
        isReplaced,
        aside
      })
      this.#copies = copies
      this.#debts = debts
      this.#damaged = damaged
      this.#hints = hints
      const askedAt = this.#agenda.now
      for (const key of changed) {
        this.#trace.add(this.#node, { type: 'damaged', key })
        const { record, local } = this.copy(key)
        const former = copies.has(key) ? { record, local } : { forgotten: true as const }
        this.#trace.add(this.#node, {
          type: 'stored',
          key,
          ...former,
          hints: [],
          unhints: [],
          askedAt
        })
        if (damaged.has(key)) this.#trace.add(this.#node, { type: 'damaged', key })
      }
    }
  }

  /** Empties the disk, while the node is down. */
  wipe(): void {
    this.backUp({
      from: new Disk(this.#node, this.#options, this.#agenda, this.#trace, this.#prng)
    })()
  }

  /** Ends all faults of the disk. Damaged copies stay damaged. */
  heal(): void {
    const [storing, loading] = [steady(this.#options.storing), steady(this.#options.loading)]
    this.#options = { ...this.#options, storing, loading, storeFails: 0, loadFails: 0 }
    this.addMs = 0
    this.isFull = false
  }

  copy(key: Key): Copy {
    return this.#copies.get(key) ?? NO_COPY
  }

  /** Finds the source of code by its hash, in the undamaged copies on this disk. */
  readonly sources: StoredSources = {
    has: ({ hash }) => this.sources.read(hash) !== undefined,
    read: (hash) => {
      for (const key of this.#uses.get(hash) ?? []) {
        const version = this.copy(key).record.siblings.find(({ code }) => code?.hash === hash)
        if (version !== undefined && !this.#damaged.has(key)) return version.code?.source
      }
      return undefined
    }
  }

  keys(): IterableIterator<Key> {
    return this.#copies.keys()
  }

  /** What decides whether a node that has left starts again. */
  get state(): { readonly membership: Membership | undefined; readonly keys: number } {
    return { membership: this.membership, keys: this.#copies.size }
  }

  isDamaged(key: Key): boolean {
    return this.#damaged.has(key)
  }

  /**
   * Stores the overdrafts of objects' CPU budgets. This takes no time, because no node waits for
   * it.
   */
  owe(debts: readonly Debt[]): void {
    if (this.isFull || this.isBroken) return
    for (const debt of debts) {
      const name = `${debt.kind} ${debt.name}`
      if (debt.state === undefined) this.#debts.delete(name)
      else this.#debts.set(name, debt)
    }
  }

  debts(): readonly Debt[] {
    return [...this.#debts.values()]
  }

  /** The hints: for each unreachable replica, the keys whose copies are kept for it. */
  hints(): ReadonlyMap<NodeId, ReadonlySet<Key>> {
    return this.#hints
  }

  #sync(stores: readonly Pending[]): void {
    const { storing, storeFails } = this.#options
    const fails = this.#prng.chance(storeFails)
    const complete = (): void => {
      this.#syncs.delete(stores)
      const durable = !fails && !this.isFull && !this.isBroken
      // A kernel reports a failed sync once, and does not say which of its stores reached the disk.
      if (this.isBroken && this.#unsure.length === 0) this.#unsure.push(...stores)
      for (const pending of stores) {
        if (durable) this.#apply(pending)
        else this.#trace.add(this.#node, { type: 'unstored', key: pending.store.key })
      }
      for (const { done } of stores) done(durable)
      if (this.#waiting.length > 0 && this.#syncs.size === 0) this.#sync(this.#waiting.splice(0))
    }
    const cancel = this.#agenda.after(draw(storing, this.#prng) + this.addMs, () =>
      this.hang.pass(complete)
    )
    this.#syncs.set(stores, cancel)
  }

  /** How many of a batch's stores survive a crash that interrupts the batch. */
  #torn(stores: number): number {
    return this.#options.commits === 'torn' ? this.#prng.below(stores) : 0
  }

  /** Makes a store durable. A change of a Raft log or of the membership comes on its own. */
  #apply({ store, askedAt }: Pending): void {
    const { key, record, local, hints, unhints, forgotten, membership } = store
    if (store.order !== undefined) return this.order.apply(store.order)
    if (membership !== undefined) {
      this.membership = membership
      return
    }
    this.#applyCopy(store)
    this.#applyIndexes(store)
    this.#applyHints(store)
    this.#trace.add(this.#node, {
      type: 'stored',
      key,
      ...(record === undefined ? {} : { record }),
      ...(local === undefined ? {} : { local }),
      ...(forgotten === undefined ? {} : { forgotten }),
      ...(store.aside === undefined ? {} : { isSetAside: true }),
      hints,
      unhints,
      askedAt
    })
  }

  #applyCopy({ key, record, local, index, forgotten, aside }: Store): void {
    const replacesRecord = record !== undefined || forgotten === true
    if (replacesRecord) this.copiesWritten++
    if (aside !== undefined)
      this.aside.set(key, mergeToFit(this.aside.get(key) ?? EMPTY_RECORD, aside))
    const before = this.copy(key)
    const mark = index ?? before.mark
    if (forgotten === true) this.#copies.delete(key)
    else
      this.#copies.set(key, {
        record: record ?? before.record,
        local: local === undefined ? before.local : local,
        ...(mark === undefined ? {} : { mark: { n: mark.n, epoch: mark.epoch } })
      })
    const sharedFrom = this.#options.sharedCode ?? Number.POSITIVE_INFINITY
    for (const { code } of record?.siblings ?? [])
      if (code !== undefined && code.source.length >= sharedFrom)
        this.#uses.set(code.hash, (this.#uses.get(code.hash) ?? new Set<Key>()).add(key))
    if (replacesRecord) this.#damaged.delete(key)
  }

  #applyIndexes({ key, index, unindex, schedule, unschedule, epoch }: Store): void {
    if (unindex !== undefined) this.index.remove(key, unindex)
    if (index !== undefined) this.index.put(key, index)
    if (unschedule !== undefined) this.timers.remove({ due: unschedule, key })
    if (schedule !== undefined) this.timers.put({ due: schedule, key })
    // Stores may become durable in another order than they arrived in, so the highest epoch stays.
    this.epoch = Math.max(this.epoch, epoch ?? 0)
  }

  #applyHints({ key, hints, unhints }: Store): void {
    for (const home of hints)
      this.#hints.set(home, (this.#hints.get(home) ?? new Set<Key>()).add(key))
    for (const home of unhints) {
      const keys = this.#hints.get(home)
      keys?.delete(key)
      if (keys?.size === 0) this.#hints.delete(home)
    }
  }
}
