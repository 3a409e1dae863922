// A sweep is the background job that upgrades the idle instances of a class after a deploy, or
// deletes all instances after a removal. Every node that knows of an unfinished sweep tries to take
// its lease, so another node continues if the holder dies. Each step is idempotent: the lease only
// avoids duplicate work. An upgrade may begin migrations, and the sweep lasts until these have
// ended, too.
//
// In an open network a node may list only its own groups and copies. The nodes then take turns:
// each visits what it can list, and notes in the catalog what is still missing (record.ts). The
// sweep ends when nothing is.
//
// A sweep belongs to one rollout: the class's state, its latest version and the share of instances
// that get it. The sweep begins again when the rollout changes, or when its `round` rises, as after
// an import. A stall is the reason why a sweep cannot finish. A class that no longer `takesCalls`
// is being removed.

import { HalleyError, unlessUnmet } from '@halley/local-client'
import { CodedError, isTemporary, parseStub, RESERVED_PREFIX } from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import { hasMigrations } from '@halley/objects'
import type { FailedUpgrade, Migrating } from './api.ts'
import type { Catalog } from './catalog.ts'
import { tried } from './changes.ts'
import { UnfinishedMigrations } from './migrations.ts'
import { type ClassParts, clientOf, type Scan, type ScannedPage, scan, scannerOf } from './parts.ts'
import {
  type ClassRecord,
  isSameRollout,
  latestOf,
  MAX_REPORTED_FAILURES,
  migratingOf,
  progressOf,
  rolloutOf,
  type Stall,
  stallOf,
  swept,
  takesCalls,
  targetOf,
  versionReader,
  withUnknownVersion
} from './record.ts'
import type { SourceParts } from './sources.ts'

const LEASE_MS = 15_000
/**
 * Instances that are upgraded at a time. The limit leaves most of a node's capacity to its clients.
 */
const CONCURRENCY = 16
/**
 * The least time between two updates of the catalog with the number of migrating instances, because
 * every node reads each update.
 */
const NOTE_MS = 5_000
/** How many nodes or groups an error message names. */
const NAMED = 3
/**
 * Between the passes of a sweep that met a failure. A pass over always-writable objects is
 * expensive, so the pause grows.
 */
export const PAUSE_MS = { first: 2_000, longest: 300_000 }

/**
 * Upgrades one instance, or deletes it if its class is removed. Resolves to the failure, if there
 * is one that would only happen again. An object that is no instance is left alone.
 * @throws CodedError if a retry may succeed
 */
export async function visit(
  parts: ClassParts,
  name: string,
  record: ClassRecord,
  key: string
): Promise<FailedUpgrade | undefined> {
  const { version, hash } = takesCalls(record) ? targetOf(record, key) : latestOf(record)
  const terms = { version, hash, mode: takesCalls(record) ? 'upgrade' : 'remove' } as const
  try {
    await clientOf(parts, record).get(key, {}, terms)
    return undefined
  } catch (error) {
    if (!(error instanceof CodedError) || isTemporary(error.code)) throw error
    if (error.code === 'NOT_AN_INSTANCE') return undefined
    return { id: key.slice(name.length + 1), code: error.code, message: shortened(error.message) }
  }
}

function shortened(message: string): string {
  return message.slice(0, 400).toWellFormed()
}

export class Sweeps {
  readonly #parts: SourceParts
  readonly #catalog: Catalog
  /**
   * The classes that this node is sweeping or waiting to sweep. `stage` is how far the sweep was at
   * this node's last turn (`stageOf`), and `wake` ends its pause.
   */
  readonly #running = new Map<string, { readonly stage: string; readonly wake: () => void }>()
  readonly #stalls = new Map<string, Stall>()
  /** The classes in whose latest sweep this node has had a turn. */
  readonly turns = new Set<string>()

  constructor(parts: SourceParts, catalog: Catalog) {
    this.#parts = parts
    this.#catalog = catalog
  }

  /** The catalog has changed. */
  review(): void {
    for (const [name, { stage, wake }] of this.#running)
      if (stage !== stageOf(this.#recordToSweep(name))) wake()
    for (const name of this.#catalog.records.keys())
      if (this.#recordToSweep(name) !== undefined && !this.#running.has(name)) void this.#run(name)
  }

  /** What has last stopped this node's sweep of the class. */
  stallOf(name: string): Stall | undefined {
    return this.#stalls.get(name)
  }

  #recordToSweep(name: string): ClassRecord | undefined {
    const record = this.#catalog.records.get(name)
    const isDue = record?.state === 'upgrading' || record?.state === 'removing'
    return isDue && !this.#parts.stopping.aborted ? record : undefined
  }

  /**
   * Takes this node's turns at a sweep until it ends. Each turn tries for the lease and makes a
   * pass, or waits for an import or for other nodes.
   */
  async #run(name: string): Promise<void> {
    const lease = new Lease(this.#parts, `${RESERVED_PREFIX}sweep/${name}`)
    let failures = 0
    const pauseMs = (): number => backoffMs(failures, PAUSE_MS.first, PAUSE_MS.longest)
    // Whether a change of the catalog has ended the last pause.
    let isWoken = false
    // The rollout for whose import this node has waited already. It waits only once.
    let awaitedImport: string | undefined
    // The round in which it last put back lost sources.
    let checkedRound: number | undefined
    for (
      let record = this.#recordToSweep(name);
      record !== undefined;
      record = this.#recordToSweep(name)
    ) {
      const stage = stageOf(record)
      const woken = new Promise<true>((resolve) =>
        this.#running.set(name, { stage, wake: () => resolve(true) })
      )
      let waitMs = LEASE_MS
      try {
        // A new round may follow a recovery, in which the cluster may have lost sources.
        if (record.round !== checkedRound && !record.isImporting) {
          for (const hash of hashesIn([record])) await this.#parts.sources.putBack(hash)
          checkedRound = record.round
        }
        // During an import, this turn only waits. The importing node begins a new round before the
        // wait is over, unless it has died.
        if (record.isImporting && takesCalls(record) && awaitedImport !== rolloutOf(record))
          awaitedImport = rolloutOf(record)
        // A node that has had its turn leaves the lease to the others, which the same change has
        // woken.
        else if (isWoken && progressOf(record)?.nodes.includes(this.#parts.self)) waitMs = pauseMs()
        else if (await lease.hold())
          await this.#pass(name, record, lease).finally(() => lease.release())
        else await this.#catalog.read()
        this.#stalls.delete(name)
      } catch (error) {
        if (!(error instanceof CodedError)) throw error
        if (this.#recordToSweep(name) === undefined) break
        waitMs = pauseMs()
        failures++
        this.#parts.warn(
          `the sweep of the class ${name} continues in ${waitMs / 1_000} s: ${error.message}`
        )
        await this.#report(name, { rollout: rolloutOf(record), reason: shortened(error.message) })
      }
      isWoken = (await Promise.race([woken, this.#parts.sleep(waitMs)])) === true
    }
    this.#running.delete(name)
    this.#stalls.delete(name)
  }

  /**
   * Notes in the catalog why the sweep cannot finish, so that whichever node an operator asks knows
   * the reason.
   */
  async #report(name: string, stall: Stall): Promise<void> {
    this.#stalls.set(name, stall)
    try {
      await this.#catalog.update(name, (now) =>
        now && stallOf(now, stall) !== undefined && stallOf(now) !== stall.reason
          ? { ...now, stall }
          : now
      )
    } catch (error) {
      // A failed write is ignored, since the log has the reason. A node that cannot write the
      // catalog cannot take the lease either, so each such node has a reason of its own to show.
      if (!(error instanceof CodedError)) throw error
    }
  }

  /**
   * If an instance has a version that the catalog has lost or never had, gives the class a higher
   * one. The instance would otherwise ignore deploys.
   */
  async #overtake(name: string, record: ClassRecord, codes: readonly string[]): Promise<void> {
    const isOpen = this.#parts.open !== undefined
    for (const stub of codes.flatMap((code) => parseStub(code) ?? [])) {
      const version = { ...stub, deployedAt: Math.round(this.#parts.wall()) }
      if (withUnknownVersion(name, record, version, isOpen) !== record)
        await this.#catalog.update(
          name,
          (now) => now && withUnknownVersion(name, now, version, isOpen)
        )
    }
  }

  /**
   * One pass of the sweep. It visits all instances that this node can list, waits for their
   * migrations, records the result in the catalog, and deletes unused sources. It stops if the
   * class changes meanwhile.
   * @throws HalleyError if some instances may have been missed
   */
  async #pass(name: string, record: ClassRecord, lease: Lease): Promise<void> {
    const versionOf = versionReader(record)
    const scanner = scannerOf(this.#parts, record)
    // The stubs themselves (`codes`) are needed only for a version that the record lacks
    // (`#overtake`). Listing them is expensive, so it takes a second read.
    const list: Scan = async (prefix, cursor) => {
      const page = await scanner(prefix, cursor)
      const isClear = page.objects.every(
        ({ codeHashes, codes }) => (codes ?? versionOf(codeHashes)) !== undefined
      )
      return isClear ? page : scanner(prefix, cursor, true)
    }
    const inUse = new Set<number>()
    const failures: FailedUpgrade[] = []
    const missing = new Set<string>()
    let retryableError: CodedError | undefined

    const sweepOne = async ({ key, codeHashes, codes = [] }: ScannedPage['objects'][number]) => {
      // 0 stands for an object whose code is none of the record's versions. It is always visited.
      const version = versionOf(codeHashes) ?? 0
      // A workflow's run keeps its code, so the sweep only notes which versions are still needed.
      const isKept = record.isWorkflow ? version > 0 : version >= targetOf(record, key).version
      if (takesCalls(record) && isKept) return void inUse.add(version)
      try {
        await this.#overtake(name, record, codes)
        const failure = await visit(this.#parts, name, record, key)
        if (failure === undefined) return
        if (failures.length < MAX_REPORTED_FAILURES) failures.push(failure)
      } catch (error) {
        if (!(error instanceof CodedError)) throw error
        retryableError = error
      }
      inUse.add(version)
    }

    for await (const { objects, silent } of scan(list, name)) {
      for (const part of silent) missing.add(part)
      for (let at = 0; at < objects.length; at += CONCURRENCY) {
        if (!isSameRollout(record, this.#recordToSweep(name)) || !(await lease.hold())) return
        await Promise.all(objects.slice(at, at + CONCURRENCY).map(sweepOne))
      }
    }
    if (retryableError !== undefined) throw retryableError
    if (!(await this.#awaitMigrations(name, record, lease))) return
    // The lease is released before the catalog is updated, because the update wakes the other
    // nodes, and the next one needs the lease.
    await lease.release()
    this.turns.add(name)
    const pass = { nodes: [this.#parts.self], missing: [...missing], inUse: [...inUse], failures }
    const updated = await this.#catalog.updateRollout(name, record, (now) => swept(now, pass))
    const left = updated && progressOf(updated)?.missing
    // This node has had a turn before, and parts are still missing.
    if (left !== undefined && progressOf(record)?.nodes.includes(this.#parts.self))
      throw new HalleyError(
        'NO_REPLICA',
        `no node could list the instances at ${left.slice(0, NAMED).join(', ')}${left.length > NAMED ? ` and ${left.length - NAMED} more` : ''}. Start the nodes that are down, and update the older ones`
      )
    await this.#deleteUnusedSources(name, record)
  }

  /** Deletes those of the record's sources that no class needs any longer. */
  async #deleteUnusedSources(name: string, record: ClassRecord): Promise<void> {
    const hashesInUse = hashesIn(this.#catalog.records.values())
    const isNeeded = async (hash: string): Promise<boolean> =>
      hashesIn((await this.#catalog.read()).records.values()).has(hash)
    for (const hash of hashesIn([record])) {
      if (hashesInUse.has(hash)) continue
      if (takesCalls(record)) await this.#keepFields(name, record, hash)
      // The leader of the source's group keeps it until it has heard that the class no longer needs
      // it (guard.ts).
      if (this.#parts.open) await this.#catalog.spread()
      await this.#parts.sources.delete(hash, isNeeded)
    }
  }

  /** Resolves to false if the class has changed meanwhile, or another node has the lease. */
  async #awaitMigrations(name: string, record: ClassRecord, lease: Lease): Promise<boolean> {
    // Listing the timers is expensive, so it is skipped unless the class may have migrations.
    if (!takesCalls(record) || !record.ordered || !(await this.#mayMigrate(record))) return true
    const { scanOrdered, steady } = this.#parts
    const isMine = async () =>
      isSameRollout(record, this.#recordToSweep(name)) && (await lease.hold())
    const unfinished = new UnfinishedMigrations()
    for await (const { objects } of scan(scanOrdered, name, undefined, true)) {
      if (!(await isMine())) return false
      unfinished.add(name, objects)
    }
    let notedAt = Number.NEGATIVE_INFINITY
    return unfinished.follow(this.#parts, async (count) => {
      if (steady() - notedAt >= NOTE_MS) {
        notedAt = steady()
        await this.#noteMigrating(name, record, count)
      }
      return isMine()
    })
  }

  /** Whether a version that instances get has migrations. Code that is lost runs none. */
  async #mayMigrate({ versions, stable }: ClassRecord): Promise<boolean> {
    for (const { version, hash } of versions)
      if (version >= stable && hasMigrations((await this.#parts.sources.getIfKept(hash)) ?? ''))
        return true
    return false
  }

  async #noteMigrating(name: string, record: ClassRecord, count: Migrating): Promise<void> {
    await this.#catalog.updateRollout(name, record, (now) => {
      const noted = migratingOf(now)
      if (noted?.instances === count.instances && noted.failing === count.failing) return now
      // A sweep that has got this far is no longer stalled.
      const { stall: _, ...rest } = now
      return { ...rest, migrating: { ...count, rollout: rolloutOf(record) } }
    })
  }

  /**
   * Runs a version's constructor, and stores the names of its fields before its source is deleted.
   * An instance of that version may still arrive.
   */
  async #keepFields(name: string, record: ClassRecord, hash: string): Promise<void> {
    const code = await this.#parts.sources.getIfKept(hash)
    const trial = await tried(this.#parts, name, { ...record, code })
    if (trial !== undefined) await this.#parts.sources.keepFields(hash, trial.fields)
  }
}

/** Changes whenever a waiting node has something new to do. */
function stageOf(record: ClassRecord | undefined): string {
  return record === undefined ? '' : JSON.stringify([rolloutOf(record), progressOf(record)])
}

/** The sources that these classes need. */
export function hashesIn(records: Iterable<ClassRecord>): Set<string> {
  const versions = [...records].flatMap(({ state, versions }) =>
    state === 'removed' ? [] : versions
  )
  return new Set(versions.map(({ hash }) => hash))
}

/**
 * The lease on the sweep of one class: an ordered value with a lifetime, which its holder renews.
 */
class Lease {
  readonly #parts: ClassParts
  readonly #key: string
  #held: { readonly context: string; readonly since: number } | undefined

  constructor(parts: ClassParts, key: string) {
    this.#parts = parts
    this.#key = key
  }

  /** Takes or renews the lease. Returns false if another node has it. */
  async hold(): Promise<boolean> {
    const { clients, steady, self } = this.#parts
    const [held, since] = [this.#held, steady()]
    if (held !== undefined && since - held.since < LEASE_MS / 3) return true
    this.#held = undefined
    const condition = held === undefined ? { ifAbsent: true } : { ifMatch: held.context }
    const written = await unlessUnmet(
      clients.ordered.put(this.#key, { value: self, ttl: LEASE_MS, ...condition })
    )
    this.#held = written && { context: written.context, since }
    // If the renewal failed, the lease may merely have expired, so try to take it afresh.
    return written !== undefined || (held !== undefined && this.hold())
  }

  async release(): Promise<void> {
    const held = this.#held
    this.#held = undefined
    if (held !== undefined)
      await unlessUnmet(this.#parts.clients.ordered.delete(this.#key, { ifMatch: held.context }))
  }
}
