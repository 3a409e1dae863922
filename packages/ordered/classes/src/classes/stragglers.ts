// Upgrades the instances that a sweep (sweep.ts) could not see. Each node is responsible for the
// always-writable copies on its own disk:
//
// - It looks through them when it starts, and when it learns that a sweep has ended. So a node that
//   was away catches up.
// - It notices an outdated copy when it stores one, as in a hand-over or a repair.
// - If it has missed the removal of a class, it deletes the instances that it holds, and those that
//   it handed over before it knew. Their receivers cannot do that: to them such a copy looks like
//   that of an import, which may bring the instances before their class.
//
// An instance that cannot be upgraded now, for example for lack of a quorum, holds up no other. A
// later look through the copies finds it again.
//
// Ordered instances are listed once more some time after a sweep, because a call that began before
// the deploy may have created one.
//
// A class's record in the catalog is `upgrading` or `removing` during a sweep, and `current` or
// `removed` after it. Its rollout is that state, with the latest version and the share of instances
// that get it. A copy is outdated if the version in its stub is below its target under that
// rollout.

import { LruMap } from '@halley/basics'
import { CodedError, type Key, type ObjectRecord, parseStub } from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { Catalog, Records } from './catalog.ts'
import { type ClassParts, type ScannedPage, scan } from './parts.ts'
import {
  type ClassRecord,
  isSameRollout,
  latestOf,
  takesCalls,
  targetOf,
  versionReader,
  withFailure
} from './record.ts'
import { PAUSE_MS, visit } from './sweep.ts'

/** Lets the writes in flight reach the disk. */
const SETTLE_MS = 1_000
/** By then the calls that began before the deploy have ended. */
const RELIST_MS = 15_000
/**
 * Outdated copies of one class that wait in memory. A look through the copies finds further ones.
 */
const MAX_NOTICED = 10_000
const REMEMBERED_FAILURES = 10_000
/** More copies than a node hands over in the seconds before it reads the catalog. */
const REMEMBERED_HANDOVERS = 50_000

export class Stragglers {
  readonly #parts: ClassParts
  readonly #catalog: Catalog
  /** The keys of outdated copies, by class. */
  readonly #noticed = new Map<string, Set<Key>>()
  /** The classes for which `#lookAgain` runs, each with whether it has to look once more. */
  readonly #looks = new Map<string, boolean>()
  /**
   * The version to which an instance failed to upgrade. Its copy is stored again at each call,
   * which has just tried the upgrade, so it is ignored.
   */
  readonly #failed = new LruMap<Key, number>(REMEMBERED_FAILURES)
  /** The keys of the instances whose copies this node has dropped. */
  readonly #handedOver = new LruMap<Key, Key>(REMEMBERED_HANDOVERS)
  /**
   * Whether the catalog has changed since the start. Until then this node's copy of it may be from
   * long ago.
   */
  #hasReviewed = false

  constructor(parts: ClassParts, catalog: Catalog) {
    this.#parts = parts
    this.#catalog = catalog
  }

  /** This node stores a copy of an always-writable object. */
  stored(key: Key, { siblings }: ObjectRecord): void {
    for (const { code } of siblings) {
      const stub = code && parseStub(code.source)
      const target = stub && this.#catalog.classOf(key)
      if (
        stub &&
        target &&
        stub.version < target.version &&
        this.#failed.get(key) !== target.version
      )
        this.#notice(this.#catalog.nameOf(key), key)
    }
  }

  /** This node drops its copy of an always-writable object. */
  dropped(key: Key): void {
    if (this.#catalog.records.has(this.#catalog.nameOf(key))) this.#handedOver.set(key, key)
  }

  /**
   * The node has started, or its catalog has changed.
   * @param turns the classes that this node has helped to sweep. This method deletes from the set
   *   the ordered classes whose sweep has ended
   */
  review(before: Records, turns: Set<string>): void {
    for (const [name, record] of this.#catalog.records) {
      const earlier = before.get(name)
      if (isSameRollout(record, earlier)) continue
      // An ordered class is listed again only by the nodes that have swept it. An always-writable
      // one is looked through by every node, unless it has its first version, which no copy is
      // behind.
      if (record.ordered) {
        if (record.state === 'current' && turns.delete(name))
          void this.#lookThrough(name, record, RELIST_MS)
      } else if (record.state === 'current' && latestOf(record).version > 1)
        void this.#lookThrough(name, record, SETTLE_MS)
      // The copies of a removed class are deleted only if this node has missed the removal.
      // Otherwise they may be those of an import that is about to bring the class back.
      else if (record.state === 'removed' && earlier && (takesCalls(earlier) || !this.#hasReviewed))
        void this.#lookThrough(name, record, 0)
    }
    this.#hasReviewed ||= before.size > 0
  }

  /**
   * Lists the class after the delay, and upgrades or deletes the outdated instances. It stops if
   * the rollout changes.
   */
  #lookThrough(name: string, record: ClassRecord, delayMs: number): Promise<void> {
    const isDue = (): boolean =>
      !this.#parts.stopping.aborted && isSameRollout(record, this.#catalog.records.get(name))
    const versionOf = versionReader(record)
    const isOutdated = ({ key, codeHashes }: ScannedPage['objects'][number]): boolean =>
      record.state === 'removed' || (versionOf(codeHashes) ?? 0) < targetOf(record, key).version
    const { scanOrdered, scanOwn } = this.#parts
    const list = record.ordered ? scanOrdered : scanOwn
    return this.#persist(name, delayMs, async () => {
      if (list === undefined || !isDue()) return
      let obstacle: CodedError | undefined
      for await (const { objects } of scan(list, name))
        for (const { key } of objects.filter(isOutdated)) {
          if (!isDue()) return
          obstacle = (await this.#tryVisit(name, record, key)) ?? obstacle
        }
      // The copies that were handed over come last, because the node continues to hand copies over
      // while it lists them.
      if (record.state === 'removed')
        obstacle = (await this.#deleteHandedOver(name, record, isDue)) ?? obstacle
      // One instance that fails does not hold up the others. The error makes `#persist` try again.
      if (obstacle !== undefined) throw obstacle
    })
  }

  /**
   * Deletes a removed class's instances whose copies this node has handed over. Returns the last
   * error.
   */
  async #deleteHandedOver(
    name: string,
    record: ClassRecord,
    isDue: () => boolean
  ): Promise<CodedError | undefined> {
    let obstacle: CodedError | undefined
    for (const key of this.#handedOver.values()) {
      if (this.#catalog.nameOf(key) !== name || !isDue()) continue
      const error = await this.#tryVisit(name, record, key)
      if (error === undefined) this.#handedOver.delete(key)
      else obstacle = error
    }
    return obstacle
  }

  #notice(name: string, key: Key): void {
    // During a sweep, nothing is noted: when it ends, this node looks through all its copies.
    if (this.#catalog.records.get(name)?.state !== 'current') return
    const noticed = this.#noticed.get(name)
    if (noticed === undefined) void this.#visitNoticed(name, new Set([key]))
    else if (noticed.size < MAX_NOTICED) noticed.add(key)
    else void this.#lookAgain(name)
  }

  /** Makes one attempt at each key, including those that are added meanwhile. */
  async #visitNoticed(name: string, keys: Set<Key>): Promise<void> {
    const { sleep, stopping } = this.#parts
    this.#noticed.set(name, keys)
    await sleep(SETTLE_MS)
    for (const key of keys) {
      const record = this.#catalog.records.get(name)
      if (stopping.aborted || record?.state !== 'current') break
      if ((await this.#tryVisit(name, record, key)) !== undefined) void this.#lookAgain(name)
      keys.delete(key)
    }
    this.#noticed.delete(name)
  }

  /**
   * Looks through the class for outdated copies that are not in memory. One such look runs at a
   * time.
   */
  async #lookAgain(name: string): Promise<void> {
    const isRunning = this.#looks.has(name)
    this.#looks.set(name, true)
    if (isRunning) return
    while (this.#looks.get(name) === true) {
      this.#looks.set(name, false)
      const record = this.#catalog.records.get(name)
      if (record?.state === 'current') await this.#lookThrough(name, record, PAUSE_MS.first)
    }
    this.#looks.delete(name)
  }

  /** Resolves to the error if a retry may succeed. */
  async #tryVisit(name: string, record: ClassRecord, key: Key): Promise<CodedError | undefined> {
    try {
      await this.#visit(name, record, key)
      return undefined
    } catch (error) {
      if (error instanceof CodedError) return error
      throw error
    }
  }

  async #visit(name: string, record: ClassRecord, key: Key): Promise<void> {
    if (record.failures.some(({ id }) => key === `${name}/${id}`)) return
    const failure = await visit(this.#parts, name, record, key)
    if (failure === undefined) return
    this.#failed.set(key, targetOf(record, key).version)
    if (withFailure(record, failure) === record) return
    await this.#catalog.updateRollout(name, record, (now) => withFailure(now, failure))
  }

  /** Repeats the work until it succeeds. */
  async #persist(name: string, delayMs: number, work: () => Promise<void>): Promise<void> {
    const { sleep, stopping, warn } = this.#parts
    if (delayMs > 0) await sleep(delayMs)
    for (let retries = 0; !stopping.aborted; retries++) {
      try {
        return await work()
      } catch (error) {
        if (stopping.aborted) return
        if (!(error instanceof CodedError)) throw error
        const pauseMs = backoffMs(retries, PAUSE_MS.first, PAUSE_MS.longest)
        warn(
          `the check for outdated instances of ${name} continues in ${pauseMs / 1_000} s: ${error.message}`
        )
        await sleep(pauseMs)
      }
    }
  }
}
