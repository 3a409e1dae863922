// A sweep is the background job that upgrades the idle instances of a class after a deploy, or deletes all instances after a removal. Every
// node that knows of an unfinished sweep tries to take its lease, so another node continues if the holder dies. Each step is idempotent:
// the lease only avoids duplicate work.
//
// In an open network a node may list only its own groups and copies. The nodes then take turns: each visits what it can list, and notes in
// the catalog what is still missing (record.ts). The sweep ends when nothing is.
import { CodedError, FAILURES, type FailureCode, RESERVED_PREFIX } from '@halley/model'
import { HalleyError } from '../errors.ts'
import type { FailedUpgrade } from './api.ts'
import { clientOf } from './calls.ts'
import type { Catalog } from './catalog.ts'
import type { ClassParts, ScannedPage } from './parts.ts'
import {
  type ClassRecord,
  isSameRollout,
  MAX_REPORTED_FAILURES,
  progressOf,
  swept,
  targetOf,
  versionReader
} from './record.ts'
import type { Sources } from './sources.ts'
import { unlessUnmet } from './unmet.ts'

const LEASE_MS = 15_000
/** Instances that are upgraded at a time. The limit leaves most of a node's capacity to its clients. */
const CONCURRENCY = 16
/** Between the passes of a sweep that met a failure. A pass over always-writable objects is expensive, so the pause grows. */
const PAUSE_MS = { first: 2_000, longest: 300_000 }

/** The objects under the keys of a class's instances. */
export async function* scan(
  parts: ClassParts,
  name: string,
  { ordered }: ClassRecord,
  from?: string,
  withTimers = false
): AsyncIterable<ScannedPage> {
  let cursor = from
  do {
    const page: ScannedPage = await (ordered ? parts.scanOrdered : parts.scanPlain)(
      `${name}/`,
      cursor,
      withTimers
    )
    yield page
    cursor = page.next
  } while (cursor !== undefined)
}

export class Sweeps {
  readonly #parts: ClassParts
  readonly #catalog: Catalog
  readonly #sources: Sources
  /** For each class that this node is sweeping or waiting to sweep, the function that ends its pause. */
  readonly #running = new Map<string, () => void>()

  constructor(parts: ClassParts, catalog: Catalog, sources: Sources) {
    this.#parts = parts
    this.#catalog = catalog
    this.#sources = sources
  }

  /** The catalog has changed. */
  review(): void {
    for (const wake of this.#running.values()) wake()
    for (const name of this.#catalog.records.keys())
      if (this.#recordToSweep(name) !== undefined && !this.#running.has(name)) void this.#run(name)
  }

  #recordToSweep(name: string): ClassRecord | undefined {
    const record = this.#catalog.records.get(name)
    const isDue = record?.state === 'upgrading' || record?.state === 'removing'
    return isDue && !this.#parts.stopping.aborted ? record : undefined
  }

  async #run(name: string): Promise<void> {
    const lease = new Lease(this.#parts, `${RESERVED_PREFIX}sweep/${name}`)
    let pauseMs = PAUSE_MS.first
    let isWoken = false
    for (let record = this.#recordToSweep(name); record !== undefined; record = this.#recordToSweep(name)) {
      const woken = new Promise<true>((resolve) => this.#running.set(name, () => resolve(true)))
      let waitMs = LEASE_MS
      try {
        // A node that has had its turn leaves the lease to the others, which the same change has woken.
        if (isWoken && progressOf(record)?.nodes.includes(this.#parts.self)) waitMs = pauseMs
        else if (await lease.hold()) await this.#pass(name, record, lease).finally(() => lease.release())
        else await this.#catalog.read()
      } catch (error) {
        if (!(error instanceof CodedError)) throw error
        if (this.#recordToSweep(name) === undefined) break
        waitMs = pauseMs
        pauseMs = Math.min(2 * pauseMs, PAUSE_MS.longest)
        this.#parts.warn(`the sweep of the class ${name} continues in ${waitMs / 1_000} s: ${error.message}`)
      }
      isWoken = (await Promise.race([woken, this.#parts.sleep(waitMs)])) === true
    }
    this.#running.delete(name)
  }

  /** Visits all instances that this node can list, unless the class changes meanwhile. @throws HalleyError if some may have been missed */
  async #pass(name: string, record: ClassRecord, lease: Lease): Promise<void> {
    const client = clientOf(this.#parts, record)
    const versionOf = versionReader(record)
    const mode = record.state === 'removing' ? 'remove' : 'upgrade'
    const inUse = new Set<number>()
    const failures: FailedUpgrade[] = []
    const missing = new Set<string>()
    let retryableError: CodedError | undefined

    const visit = async ({ key, codeHashes }: ScannedPage['objects'][number]): Promise<void> => {
      const version = versionOf(codeHashes) ?? 0
      const target = targetOf(mode === 'remove' ? { ...record, percent: 100 } : record, key)
      if (mode === 'upgrade' && version >= target.version) return void inUse.add(version)
      try {
        await client.get(key, {}, { ...target, mode })
      } catch (error) {
        if (!(error instanceof CodedError)) throw error
        const { code, message } = error
        if (code === 'NOT_AN_INSTANCE') return
        inUse.add(version)
        if (FAILURES[code as FailureCode]?.retry) retryableError = error
        else if (failures.length < MAX_REPORTED_FAILURES)
          failures.push({
            id: key.slice(name.length + 1),
            code,
            message: message.slice(0, 300).toWellFormed()
          })
      }
    }

    for await (const { objects, silent } of scan(this.#parts, name, record)) {
      for (const part of silent) missing.add(part)
      for (let at = 0; at < objects.length; at += CONCURRENCY) {
        if (!isSameRollout(record, this.#recordToSweep(name)) || !(await lease.hold())) return
        await Promise.all(objects.slice(at, at + CONCURRENCY).map(visit))
      }
    }
    if (retryableError !== undefined) throw retryableError
    // The update wakes the other nodes, and the next one needs the lease.
    await lease.release()
    const pass = { nodes: [this.#parts.self], missing: [...missing], inUse: [...inUse], failures }
    const updated = await this.#catalog.update(name, (now) =>
      now && isSameRollout(record, now) ? swept(now, pass) : now
    )
    const left = updated && progressOf(updated)?.missing
    if (left !== undefined && progressOf(record)?.nodes.includes(this.#parts.self))
      throw new HalleyError(
        'NO_REPLICA',
        `nobody has listed the instances of ${left.join(', ')}. Start the nodes that are down, and update the older ones`
      )
    const hashesInUse = hashesIn(this.#catalog.records.values())
    const isNeeded = async (hash: string): Promise<boolean> =>
      hashesIn((await this.#catalog.read()).records.values()).has(hash)
    for (const hash of hashesIn([record]))
      if (!hashesInUse.has(hash)) await this.#sources.delete(hash, isNeeded)
  }
}

/** The sources that these classes need. */
export function hashesIn(records: Iterable<ClassRecord>): Set<string> {
  const versions = [...records].flatMap(({ state, versions }) => (state === 'removed' ? [] : versions))
  return new Set(versions.map(({ hash }) => hash))
}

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
