// Writes one batch of announcements (writes.ts) to the Halley object that holds their swarm. The
// put creates the object if there is none. If the object is full and has split into branches
// (swarm.ts), the announcements are queued again for those.

import type { HalleyNode } from 'halley'
import { whileBusy } from '../busy.ts'
import type { BittorrentCounts } from '../counts.ts'
import { hasCode, type swarmError } from '../errors.ts'
import { VIEW_STALE_MS } from './limits.ts'
import type { ObjectReads } from './reads.ts'
import { mark, NOTHING } from './record.ts'
import type { SwarmObject } from './swarm.ts'
import type { Batch, Write } from './writes.ts'

export interface PutsParts {
  readonly node: Pick<HalleyNode, 'put'>
  /** The code of new objects. */
  readonly code: string
  /** Whether that code is the operator's, which may hold peers that it does not return. */
  readonly isOperatorsCode: boolean
  readonly reads: ObjectReads
  readonly counts: BittorrentCounts
  readonly failure: typeof swarmError
  now(): number
  /** Adds a write to the queue again. */
  requeue(object: SwarmObject, name: string, write: Write): Promise<void>
}

export class ObjectPuts {
  readonly #parts: PutsParts

  constructor(parts: PutsParts) {
    this.#parts = parts
  }

  /**
   * Resolves the batch's `done` once its announcements are durable.
   * @throws BittorrentError SWARM_BUSY, SWARM_REFUSED, SWARM_UNREACHABLE
   */
  async put(object: SwarmObject, batch: Batch): Promise<void> {
    const writes = [...batch.peers.values()]
    try {
      await whileBusy(() => this.#send(object, batch))
      // Only the DHT's announcements have `retryUntil`, because only they are retried in an outage.
      const isFromDht = writes.some(({ retryUntil }) => retryUntil !== undefined)
      object.swarm.isPublic ||= isFromDht
      batch.done.resolve()
      // A tracker's client needs a get after its put, but a busy node prefers puts. So the next put
      // waits for the gets that are being retried. Otherwise the gateway would store all clients,
      // and answer none.
      if (!isFromDht) await this.#parts.reads.settleRetries()
    } catch (error) {
      const addsPeers = writes.some(({ record }) => record !== undefined)
      const isFull = hasCode(error, 'REFUSED') && addsPeers && (await this.#hasSplit(object))
      if (!isFull) throw this.#parts.failure(object.key, error)
      this.#moveToBranches(object, batch)
    }
  }

  async #send(object: SwarmObject, batch: Batch): Promise<void> {
    const { node, code, counts } = this.#parts
    const { key, swarm } = object
    counts.add('swarmPuts')
    const news = newsOf(batch)
    const update = () => node.put(key, { value: { news }, update: true })
    if (!this.#isKnownAbsent(object)) {
      try {
        await update()
        return
      } catch (error) {
        if (!hasCode(error, 'NOT_FOUND')) throw error
      }
    }
    const addressBytes = swarm.family === 4 ? 4 : 16
    try {
      await node.put(key, { code, value: { bytes: addressBytes, news }, ifAbsent: true })
    } catch (error) {
      if (!hasCode(error, 'PRECONDITION_FAILED')) throw error
      // Another gateway has just created the object.
      await update()
    }
  }

  /**
   * Whether a recent get has found no object. That is usual for a new swarm, because a client of
   * the DHT looks a swarm up before it announces itself.
   */
  #isKnownAbsent({ view, viewedAt, swarm }: SwarmObject): boolean {
    if (this.#parts.isOperatorsCode) return false
    return view === NOTHING && swarm.cached === 0 && this.#parts.now() - viewedAt < VIEW_STALE_MS
  }

  async #hasSplit(object: SwarmObject): Promise<boolean> {
    // If the object cannot be read, it counts as not split, and its refusal is passed on.
    await this.#parts.reads.read(object).catch(() => {})
    return object.branches.length > 0
  }

  /**
   * Queues the new peers for the branches of the full object. Departures go to the object itself
   * again, because it still holds those peers.
   */
  #moveToBranches(full: SwarmObject, batch: Batch): void {
    const moved = [...batch.peers].map(async ([name, write]) => {
      const to =
        write.record === undefined ? full : (full.swarm.objectsOf({ name }).at(-1) as SwarmObject)
      await this.#parts.requeue(to, name, { ...write, onPut: undefined })
    })
    Promise.all(moved).then(() => batch.done.resolve(), batch.done.reject)
  }
}

/**
 * The batch as the object's onUpdate takes it (swarm.aso.js): the records of present peers, the
 * names of those that left, and the completed downloads.
 */
function newsOf({ peers }: Batch): { peers: Uint8Array; gone: Uint8Array; completed: number } {
  const present: Uint8Array[] = []
  const gone: Uint8Array[] = []
  let completed = 0
  for (const [name, { record, hasCompleted }] of peers) {
    if (hasCompleted) completed++
    if (record === undefined) gone.push(Buffer.from(name, 'latin1'))
    else {
      if (hasCompleted) mark(record, 'completed')
      present.push(record)
    }
  }
  return { peers: joined(present), gone: joined(gone), completed }
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(parts))
}
