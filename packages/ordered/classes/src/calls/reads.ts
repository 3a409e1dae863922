// Follows what a watched method or query function has read of other instances
// (ordered/order/src/events/reads.ts). The watcher's node watches each read like any method,
// and runs the reader again when one gives another result than the reader has seen.

import { HalleyError, type MethodChange, readsThrough } from '@halley/local-client'
import {
  type Caller,
  type ClientResponse,
  CodedError,
  type Failure,
  type InstanceRead,
  priceOfWork,
  type SeenRead
} from '@halley/model'
import { retryOf } from '@halley/model/retries'
import { READ_STEPS, type ReadTarget, requestOfRead, seenRead, versionToRetry } from '@halley/order'
import { type Catalog, usable } from '../classes/catalog.ts'
import type { ClassParts } from '../classes/parts.ts'
import { latestOf, targetOf } from '../classes/record.ts'

/**
 * The reader: `object` is the key of the instance or of the query functions that read. `address` is
 * that of the watcher, who pays for following the reads.
 */
export type Reader = Pick<Caller, 'address'> & { readonly object: string }

/**
 * The pause before the reader runs again if a read differs as soon as it is watched. That may
 * happen each time, as when the node has no room for the read's watch.
 */
const REPEAT_MS = 250

export class InstanceReads {
  readonly #parts: ClassParts
  readonly #catalog: Catalog

  constructor(parts: ClassParts, catalog: Catalog) {
    this.#parts = parts
    this.#catalog = catalog
  }

  /**
   * Makes a read for a query function. The reads of a method do not pass here: they begin at its
   * leader (node/node/src/cores/ordered.ts).
   */
  async read(read: InstanceRead, object: string): Promise<ClientResponse> {
    const found = await receiverOf(this.#catalog, read.key)
    if ('code' in found) return { ok: false, failure: found }
    const reads = readsThrough(this.#parts.clients.ordered)
    const response = await reads.read(requestOfRead(read, found), object)
    const latest = versionToRetry(found, response)
    return latest === undefined ? response : reads.read(requestOfRead(read, latest), object)
  }

  /**
   * Charges a visitor for one run of a watched method that has read other instances. It is charged
   * even if the result is the same as before.
   * @param path `CLASS/ID/METHOD`
   */
  charge(
    { reads, usage, error }: Partial<Pick<MethodChange, 'reads' | 'usage' | 'error'>>,
    path: string,
    address: string | undefined
  ): void {
    if (reads === undefined || address === undefined) return
    // A failure has no usage, and names its steps only if they are many.
    const steps = Math.max(Number(error?.details.steps ?? 0), reads.length * READ_STEPS)
    const ms = priceOfWork(error === undefined && usage ? usage : { instructions: 0, steps })
    this.#parts.queries?.onPrice?.({ node: this.#parts.self, address, path, isWatch: true, ms })
  }

  /**
   * Watches a read until the reader has to run again. Resolves with true when the read gives
   * another result or a final failure. Resolves with false on a temporary failure, when the watch
   * ends, or when `stop` aborts.
   */
  async untilChanged(seen: SeenRead, reader: Reader, stop: AbortSignal): Promise<boolean> {
    for (let isFirst = true; !stop.aborted;) {
      // A deploy may change the result without changing the instance.
      const deployed = new AbortController()
      const unfollow = this.#catalog.follow(() => deployed.abort())
      try {
        const signal = AbortSignal.any([stop, deployed.signal])
        for await (const response of this.#responses(seen, reader, signal)) {
          const { digest, revision } = seenRead(seen, response)
          let isSame = digest === seen.digest
          if (!isSame && isFirst) {
            await this.#parts.sleep(REPEAT_MS)
            // Another result at the same revision comes from a deploy, or from a method that reads
            // the clock. A second read tells them apart: if it differs again, the method reads the
            // clock, which does not count as a change.
            if (response.ok && revision === seen.revision) {
              const again = await this.read(seen, reader.object)
              isSame = again.ok && seenRead(seen, again).digest !== digest
            }
          }
          if (!isSame) return response.ok || retryOf(response.failure) === 'no'
          isFirst = false
        }
      } finally {
        unfollow()
      }
      if (!deployed.signal.aborted) break
    }
    return false
  }

  /**
   * The responses of a watch of the read. If its class cannot be found, that failure is the only
   * one, and the watch idles until `signal` aborts.
   */
  async *#responses(
    read: InstanceRead,
    reader: Reader,
    signal: AbortSignal
  ): AsyncGenerator<ClientResponse> {
    const found = await receiverOf(this.#catalog, read.key)
    if ('code' in found) {
      yield { ok: false, failure: found }
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
      return
    }
    const reads = readsThrough(this.#parts.clients.ordered)
    for await (const response of reads.follow(requestOfRead(read, found), reader, signal)) {
      const latest = versionToRetry(found, response)
      if (latest !== undefined)
        return yield* reads.follow(requestOfRead(read, latest), reader, signal)
      yield response
    }
  }
}

/**
 * The version that an instance should have when it gets a message. If the catalog is unreadable:
 * CLASS_UNAVAILABLE, and the message is retried.
 */
export async function receiverOf(catalog: Catalog, key: string): Promise<ReadTarget | Failure> {
  const name = key.slice(0, key.indexOf('/'))
  try {
    const record = usable(name, await catalog.find(name), catalog.records)
    const [target, { version, hash }] = [targetOf(record, key), latestOf(record)]
    if (record.ordered)
      return target.version === version ? target : { ...target, latest: { version, hash } }
    return {
      code: 'OUTBOX_UNSUPPORTED',
      message: `the class ${name} is always-writable, so it takes no messages`
    }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    return {
      code: error.code === 'CLASS_UNKNOWN' ? error.code : 'CLASS_UNAVAILABLE',
      message: error.message
    }
  }
}

/** The reads of one watch. */
export class FollowedReads {
  readonly #reads: Pick<InstanceReads, 'untilChanged'>
  readonly #changed: () => void
  readonly #followed = new Map<string, AbortController>()
  #isStopped = false

  /** @param changed is called when the reader has to run again */
  constructor(reads: Pick<InstanceReads, 'untilChanged'>, changed: () => void) {
    this.#reads = reads
    this.#changed = changed
  }

  get size(): number {
    return this.#followed.size
  }

  /** Follows the reads of the reader's latest run, and no others. */
  update(reads: readonly SeenRead[], reader: Reader): void {
    if (this.#isStopped) return
    const wanted = new Map(reads.map((read) => [nameOf(read), read]))
    for (const [name, following] of this.#followed) {
      // A read that is followed already is taken out of `wanted`, which leaves only the new ones.
      if (wanted.delete(name)) continue
      following.abort()
      this.#followed.delete(name)
    }
    for (const [name, read] of wanted) void this.#follow(name, read, reader)
  }

  stop(): void {
    for (const following of this.#followed.values()) following.abort()
    this.#followed.clear()
    this.#isStopped = true
  }

  async #follow(name: string, read: SeenRead, reader: Reader): Promise<void> {
    const following = new AbortController()
    this.#followed.set(name, following)
    await this.#reads.untilChanged(read, reader, following.signal)
    if (following.signal.aborted) return
    this.#followed.delete(name)
    this.#changed()
  }
}

function nameOf({ key, payload, digest }: SeenRead): string {
  return `${digest} ${Buffer.from(payload).toString('base64')} ${key}`
}

/**
 * Marks an error that a method or a query function has thrown after reading other instances. Such
 * an error withdraws the last value of a watch (`withdrawsValue`).
 */
export function afterReads(error: HalleyError, reads: number): HalleyError {
  if (reads === 0 || error.details.method === undefined) return error
  return new HalleyError(error.code, error.message, { ...error.details, reads })
}

export function withdrawsValue({ details }: HalleyError): boolean {
  return details.reads !== undefined
}

export function isSameError(one: HalleyError | undefined, other: HalleyError): boolean {
  return one?.code === other.code && one.message === other.message
}
