// Sets a node's Raft groups aside when its cluster yields to an older one (packages/dht/network/src/cluster/greeting.ts). They go into a folder that
// `halley restore` reads, and `halley health` names that folder until the operator removes it.
//
//   1. Copy the groups into the folder.
//   2. In one write, give up the group set and store the new cluster id. A node that stops before that still has its groups, and yields again.
//   3. Remove the groups' data. If the node stops meanwhile, the core does that.
import { existsSync, readdirSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { type Change, openLmdbStorage, type Storage, StorageError } from '@halley/storage'
import type { UntimedEvent } from '../../health/event-monitor.ts'
import { writeInBatches } from './batches.ts'
import { diskForm } from './disk-form.ts'
import { groupRemovals, groupSetRemovals, orderContents } from './order-disk.ts'

const PREFIX = 'halley-set-aside-'

/** Removes the node's copy of the catalog of classes (start/class-parts.ts). */
const NO_CATALOG: Change = { space: 'meta', key: 'class catalog', value: null }

const RETRY_MS = 10_000

export class SetAside {
  readonly #storage: Storage
  readonly #parent: string
  readonly #log: (event: UntimedEvent) => void
  readonly #folders: string[]

  /** @param data the data folder. A node without one uses the system's folder for temporary files */
  constructor(storage: Storage, data: string | undefined, log: (event: UntimedEvent) => void) {
    this.#storage = storage
    this.#parent = data ?? tmpdir()
    this.#log = log
    const names = data === undefined ? [] : readdirSync(data).filter((name) => name.startsWith(PREFIX))
    this.#folders = names.map((name) => join(this.#parent, name))
  }

  get warnings(): string[] {
    return this.#folders.filter(existsSync).map((folder) => `${messageOf(folder)}. ${REMEDY}`)
  }

  /**
   * To be called when the core has left the disk alone. Retries while the disk refuses, until the node stops.
   * @param note stores the new cluster id
   */
  async run(note: Change): Promise<void> {
    let isCopied = false
    for (;;) {
      try {
        // Writes are applied in order, so the core's last one is durable after this one.
        await this.#storage.write([NO_CATALOG])
        const removals = groupSetRemovals(this.#storage)
        if (removals.length > 0 && !isCopied) await this.#copy()
        isCopied = true
        await this.#storage.write([...removals, note])
        await writeInBatches(this.#storage, groupRemovals(this.#storage))
        return
      } catch (error) {
        if (!(error instanceof StorageError) && !(error instanceof Error && 'syscall' in error)) throw error
        if (error instanceof StorageError && error.code === 'CLOSED') return
        this.#log({ ...FAILED, cause: error.message })
        await setTimeout(RETRY_MS, undefined, { ref: false })
      }
    }
  }

  async #copy(): Promise<void> {
    const folder = await mkdtemp(join(this.#parent, PREFIX))
    try {
      const copy = await openLmdbStorage({ folder })
      await writeInBatches(diskForm(copy), orderContents(this.#storage)).finally(() => copy.close())
    } catch (error) {
      await rm(folder, { recursive: true, force: true })
      throw error
    }
    this.#folders.push(folder)
    const message = messageOf(folder)
    this.#log({ level: 'error', event: 'groups-set-aside', message, remedy: REMEDY, details: { folder } })
  }
}

function messageOf(folder: string): string {
  return `this node has rejoined an older cluster. The ordered objects and classes that it had until then are no longer served, and are kept in ${folder}`
}

const REMEDY =
  'Move these folders of all nodes into one, and run "halley restore --if-absent" on it. Delete them if they are not needed'

const FAILED = {
  level: 'error',
  event: 'set-aside-failed',
  message:
    'this node has rejoined an older cluster, but serves no ordered objects until it has set its own aside',
  remedy: 'Make room on the disk. The node keeps trying'
} as const
