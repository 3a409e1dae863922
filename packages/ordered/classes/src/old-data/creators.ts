// Up to 0.9.0, the record of a class without an owner did not say who had deployed it. But each
// deploy stores the class's source, and a stored value names the node that wrote it. So the node
// that stored the latest source is noted in the catalog as the class's creator.
//
// Only the nodes that store the catalog may note that (../classes/guard.ts). Until one has, nobody
// can change the class on an open network.

import { defined } from '@halley/basics'
import { unlessFails } from '@halley/local-client'
import { CodedError } from '@halley/model'
import type { Catalog } from '../classes/catalog.ts'
import type { ClassParts } from '../classes/parts.ts'
import { type ClassRecord, latestOf, takesCalls } from '../classes/record.ts'
import { sourceKeyOf } from '../classes/sources.ts'

const RETRY_MS = 2_000

export class OldCreators {
  readonly #parts: ClassParts
  readonly #catalog: Catalog
  #isRunning = false

  constructor(parts: ClassParts, catalog: Catalog) {
    this.#parts = parts
    this.#catalog = catalog
  }

  /** Notes the missing creators in the background. */
  review(): void {
    if (this.#parts.open && !this.#isRunning) void this.#run()
  }

  /**
   * The record, with its creator if this node could note it.
   * @throws HalleyError if the catalog cannot be reached
   */
  async completed(name: string, record: ClassRecord | undefined): Promise<ClassRecord | undefined> {
    if (!this.#parts.open || !lacksCreator(record)) return record
    const noted = this.#catalog.update(name, async (now) => {
      if (!lacksCreator(now)) return now
      const { versions } = await this.#parts.clients.ordered.inspect(
        sourceKeyOf(latestOf(now).hash)
      )
      const creator = versions[0]?.owner
      return creator === undefined ? now : { ...now, creator }
    })
    return (await unlessFails('NOT_OWNER', noted)) ?? record
  }

  async #run(): Promise<void> {
    const { sleep, stopping } = this.#parts
    this.#isRunning = true
    while (this.#isRunning && !stopping.aborted) {
      try {
        for (const [name, record] of this.#catalog.records) await this.completed(name, record)
        this.#isRunning = false
      } catch (error) {
        // The catalog itself warns when it cannot be read.
        if (!(error instanceof CodedError)) throw error
        await sleep(RETRY_MS)
      }
    }
  }
}

/**
 * The stored record, with the creator that the offered record names if the stored one lacks any.
 */
export function withClaimedCreator(
  stored: ClassRecord,
  offered: ClassRecord | undefined
): ClassRecord {
  return lacksCreator(stored) ? { ...stored, ...defined({ creator: offered?.creator }) } : stored
}

function lacksCreator(
  record: ClassRecord | undefined
): record is ClassRecord & { creator?: never } {
  return takesCalls(record) && record.owner === undefined && record.creator === undefined
}
